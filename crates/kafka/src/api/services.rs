//! Passes a private request to the service that serves it.

use std::net::IpAddr;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_model::{NodeId, TopicIdPartition};
use ailurus_rt::BorrowingFuture;
use ailurus_security::Principal;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_service::{BodyDecoder, ServiceRequest};
use ailurus_wire::{ApiKey, ErrorCode, RequestHeader, WireError};

use crate::request::{Answer, RequestContext};

/// Without a service for the request, the connection is closed as for any unknown API.
pub async fn serve(api: ApiKey, request: &mut RequestContext) -> Result<Answer, WireError> {
    let shard = request.shard().clone();
    for service in shard.services().iter() {
        let frame = match service.serve(api, request) {
            Some(answering) => answering.await?,
            None => continue,
        };
        return Ok(request.reply_encoded(frame));
    }
    request.log_refusal(format!("this broker was built without the service for {api}"));
    Ok(Answer::Close)
}

impl ServiceRequest for RequestContext {
    fn cluster(&self) -> &Rc<ClusterShard> {
        RequestContext::cluster(self)
    }

    fn client(&self) -> (Principal, IpAddr) {
        (self.client().principal().clone(), self.client_host())
    }

    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        RequestContext::allows(self, operation, resource_type, name)
    }

    fn is_granted(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        RequestContext::is_granted(self, operation, resource_type, name)
    }

    fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        RequestContext::check_cluster(self, operation)
    }

    fn until_audited(&self) -> BorrowingFuture<'_, bool> {
        Box::pin(RequestContext::until_audited(self))
    }

    fn submit(&self, command: Command) -> BorrowingFuture<'_, Result<Reply, Unavailable>> {
        Box::pin(RequestContext::submit(self, command))
    }

    fn close_if_cut_off(&self) {
        RequestContext::close_if_cut_off(self);
    }

    fn node_of(&self, broker: NodeId, partition: TopicIdPartition) -> i32 {
        self.brokers().node_of(broker, partition)
    }

    fn let_go_of_frame(&mut self) {
        RequestContext::let_go_of_frame(self);
    }

    fn decode<'a>(&'a mut self, decoder: BodyDecoder<'a>) -> BorrowingFuture<'a, Result<(), WireError>> {
        Box::pin(self.take_with(move |body, version, budget| Ok(((), decoder(body, version, budget)?))))
    }

    fn reply_to(&self) -> (&RequestHeader, i32) {
        (self.header(), self.throttle_time_ms())
    }
}
