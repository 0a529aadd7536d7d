//! A private request, as the service that serves it sees it.

use std::net::IpAddr;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_model::{NodeId, TopicIdPartition};
use ailurus_rt::BorrowingFuture;
use ailurus_security::Principal;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::{ErrorCode, Request, RequestHeader, Response, WireError, encode_response};
use bytes::Bytes;

/// A client's request: its principal, its rights and its audit records. The Kafka API implements
/// this trait.
pub trait ServiceRequest {
    /// Returns this shard's view of the cluster.
    fn cluster(&self) -> &Rc<ClusterShard>;

    /// Returns the principal and the address of the client.
    fn client(&self) -> (Principal, IpAddr);

    /// Returns whether the client has a right. The decision is audited, and a denial is logged.
    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool;

    /// Returns whether the ACLs grant a right, and records nothing. Use this to choose between two
    /// alternative rights, and then check the chosen one.
    fn is_granted(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool;

    /// Like [`ServiceRequest::allows`], for a right on the cluster.
    ///
    /// # Errors
    /// Kafka's code for the denial.
    fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode>;

    /// Waits until the audit records of the request are durable, if `audit.lossless` requires it.
    /// If this returns false, the request must do nothing more; it will not be answered.
    fn until_audited(&self) -> BorrowingFuture<'_, bool>;

    /// Sends a command to the controller, and audits its items.
    fn submit(&self, command: Command) -> BorrowingFuture<'_, Result<Reply, Unavailable>>;

    /// Closes the connection in place of the response if this broker is cut off from the cluster,
    /// so that the client asks another one.
    fn close_if_cut_off(&self);

    /// Returns the node of `broker` that clients ask about `partition`.
    fn node_of(&self, broker: NodeId, partition: TopicIdPartition) -> i32;

    /// Releases the memory of the request, whose body must have been dropped. Call this before a
    /// long wait.
    fn let_go_of_frame(&mut self);

    /// Calls `decoder` once the memory for it is granted. Only [`answer`] needs this.
    fn decode<'a>(&'a mut self, decoder: BodyDecoder<'a>) -> BorrowingFuture<'a, Result<(), WireError>>;

    /// Returns the header, and the time in milliseconds for which quotas require the client to
    /// wait. Only [`answer`] needs this.
    fn reply_to(&self) -> (&RequestHeader, i32);
}

/// A function that decodes a body of a version within a budget of bytes, and returns the bytes that
/// it has spent.
pub type BodyDecoder<'a> = &'a mut dyn FnMut(&mut Bytes, i16, usize) -> Result<usize, WireError>;

/// The handling of a request. It ends with the frame of the response, and fails if the request is
/// malformed.
pub type Answering<'a> = BorrowingFuture<'a, Result<Vec<Bytes>, WireError>>;

/// Decodes the request, calls `handler` with `service` and the body, and encodes its response.
pub fn answer<'a, S: 'a, R: Request + 'a>(
    service: S,
    request: &'a mut dyn ServiceRequest,
    handler: impl AsyncFnOnce(S, &mut dyn ServiceRequest, R) -> R::Response + 'a,
) -> Answering<'a> {
    Box::pin(async move {
        let mut body = R::default();
        let mut decoder = |frame: &mut Bytes, version: i16, budget: usize| -> Result<usize, WireError> {
            let (decoded, spent) = R::decode_within(frame, version, budget)?;
            body = decoded;
            Ok(spent)
        };
        request.decode(&mut decoder).await?;
        let mut response = handler(service, &mut *request, body).await;
        let (header, throttle_time_ms) = request.reply_to();
        response.set_throttle_time_ms(throttle_time_ms);
        encode_response(header.correlation_id, header.api_version, &response)
    })
}

/// Like [`answer`], for a request that should see a change that its client has just made through
/// another broker. Without a controller, it is answered from the state that this broker has.
pub fn answer_after_catch_up<'a, S: 'a, R: Request + 'a>(
    service: S,
    request: &'a mut dyn ServiceRequest,
    handler: impl AsyncFnOnce(S, &mut dyn ServiceRequest, R) -> R::Response + 'a,
) -> Answering<'a> {
    Box::pin(async move {
        request.cluster().catch_up().await;
        answer(service, request, handler).await
    })
}
