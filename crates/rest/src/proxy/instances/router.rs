//! Creates instances, and takes each request to the broker that has its instance.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{ClientError, Target};
use ailurus_kafka::relay::RelayError;
use ailurus_model::NodeId;
use ailurus_rpc::{CallError, Channel};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use bytes::Bytes;
use serde_json::json;

use super::call::{InstanceCall, InstanceKey, decode_outcome, encode_outcome};
use super::consumer::RestConsumer;
use super::options::ConsumerOptions;
use super::share::ShareWorker;
use super::table::{InstanceState, InstanceTable};
use crate::error::RestError;
use crate::proxy::context::ProxyResources;
use crate::proxy::read::page::TEXT_BYTES_MAX;
use crate::proxy::request::{ProxyReply, ProxyRequest};
use crate::proxy::route::{InstanceAction, escape};

/// The number of instances of other brokers whose place is remembered.
const OWNERS_MAX: usize = 1024;
/// The interval at which a broker is tried that could not be asked about a new instance.
const SUPERSEDE_INTERVAL: Duration = Duration::from_secs(1);

/// Routes requests to the instances of the cluster.
pub(in crate::proxy) struct InstanceRouter {
    resources: Rc<ProxyResources>,
    table: Rc<InstanceTable>,
    /// The broker that has answered last for each instance. It is asked first.
    owners: RefCell<BTreeMap<InstanceKey, NodeId>>,
}

/// The result of asking the other brokers.
enum InstanceSearch {
    Found(Result<ProxyReply, RestError>),
    /// No broker has the instance. Those that could not be asked may have had it.
    Missing {
        unreachable: Vec<NodeId>,
    },
}

impl InstanceRouter {
    pub(in crate::proxy) fn new(resources: Rc<ProxyResources>, instances_max: usize) -> Rc<Self> {
        let table = InstanceTable::new(resources.clone(), instances_max);
        Rc::new(InstanceRouter { resources, table, owners: RefCell::default() })
    }

    /// Serves the calls of other brokers.
    pub(in crate::proxy) fn listen(self: &Rc<Self>) {
        let served = Rc::downgrade(self);
        self.resources.shard.relay.calls().serve(Channel::Proxy, move |call| {
            let router = served.upgrade();
            Box::pin(async move {
                let (router, (call, body)) = router.zip(InstanceCall::decode(&call))?;
                Some(encode_outcome(router.resources.shard.work.run(router.table.handle(&call, &body)).await?))
            })
        });
    }

    pub(in crate::proxy) async fn close_all(&self) {
        self.table.close_all().await;
    }

    pub(in crate::proxy) async fn create_consumer(
        &self,
        request: &ProxyRequest,
        group: &str,
    ) -> Result<ProxyReply, RestError> {
        let (name, options) = ConsumerOptions::parse(&request.body)?;
        let name = name.unwrap_or_else(|| format!("rest-consumer-{:032x}", rt::random_u128()));
        let consumer = InstanceState::Consumer(RestConsumer::new(group.to_owned(), options));
        if !self.create(InstanceCall::new(request, group, &name, InstanceAction::Find), consumer).await? {
            return Err(RestError::new(40902, format_args!("group {group} already has an instance named {name}")));
        }
        let base_uri = format!("{}/consumers/{}/instances/{}", request.base_url, escape(group), escape(&name));
        Ok(ProxyReply::json(&json!({ "instance_id": name, "base_uri": base_uri })))
    }

    /// Carries out a request wherever its instance is. A first take creates its member.
    pub(in crate::proxy) async fn route(
        &self,
        request: &ProxyRequest,
        group: &str,
        name: &str,
        action: InstanceAction,
    ) -> Result<ProxyReply, RestError> {
        let call = InstanceCall::new(request, group, name, action);
        if let Some(outcome) = self.table.handle(&call, &request.body).await {
            return outcome;
        }
        // Records that another broker has handed out should not be dropped for a lack of memory.
        let responses = &self.resources.responses;
        let mut grant = responses.try_take(if request.route.waits() { TEXT_BYTES_MAX } else { 0 })?;
        let unreachable = match self.ask_others(&call, &request.body).await {
            InstanceSearch::Found(outcome) => {
                let reply = outcome?;
                responses.try_grow(&mut grant, reply.body.len()).map_err(|error| lost(action, &error.message))?;
                return Ok(ProxyReply { body: grant.attach(reply.body.clone(), reply.body.len()), ..reply });
            }
            InstanceSearch::Missing { unreachable } => unreachable,
        };
        drop(grant);
        if action != InstanceAction::Take {
            let cause = unreachable.first().map_or_else(
                || "it was deleted, has expired, or its broker has restarted".to_owned(),
                |broker| format!("if it was on broker {broker}, which is unreachable, create it again"),
            );
            return Err(RestError::new(40403, format_args!("consumer instance {name} was not found; {cause}")));
        }
        let worker = InstanceState::Share(ShareWorker::new(&call)?);
        self.create(InstanceCall { action: InstanceAction::Find, ..call.clone() }, worker).await?;
        let contested = || Err(RestError::unavailable("another request creates this member at the same time"));
        self.table.handle(&call, &request.body).await.unwrap_or_else(contested)
    }

    /// Adds an instance to this broker. Returns false if a broker already has one with this key.
    async fn create(&self, find: InstanceCall, state: InstanceState) -> Result<bool, RestError> {
        self.check_right(&find).await?;
        // The instance is added before others are asked, so that a concurrent creation finds it.
        if !self.table.insert(&find, state)? {
            return Ok(false);
        }
        match self.ask_others(&find, &Bytes::new()).await {
            InstanceSearch::Found(outcome) => {
                self.table.close(&find.key).await;
                outcome.map(|_| false)
            }
            InstanceSearch::Missing { unreachable } => {
                unreachable.into_iter().for_each(|broker| self.supersede(broker, find.clone()));
                Ok(true)
            }
        }
    }

    /// Ends an older instance on `broker` when that can be reached again.
    fn supersede(&self, broker: NodeId, find: InstanceCall) {
        let (shard, table) = (self.resources.shard.clone(), self.table.clone());
        let encoded = InstanceCall { action: InstanceAction::Supersede, ..find.clone() }.encode(&[]);
        let task = async move {
            let attempts = async {
                while table.contains(&find.key) {
                    match shard.relay.calls().call(broker, Channel::Proxy, &encoded).await {
                        Ok(_) | Err(RelayError::Call(CallError::Unserved)) => break,
                        Err(_) => rt::sleep(SUPERSEDE_INTERVAL).await,
                    }
                }
            };
            shard.work.run(Box::pin(attempts)).await
        };
        rt::spawn(rt::TaskClass::Admin, task).detach();
    }

    /// Checks that the caller may describe the group, so that others cannot fill the table.
    async fn check_right(&self, call: &InstanceCall) -> Result<(), RestError> {
        let (caller, group) = (self.resources.shard.client_of(&call.user()), &call.key.group);
        let request = FindCoordinatorRequest { key: group.into(), ..Default::default() };
        // From version 4 on, the request holds a list of keys.
        match caller.client.call_in(Target::Any, 0..=3, &request).await?.error_code {
            code @ ErrorCode::GroupAuthorizationFailed => {
                Err(ClientError::refused(format!("group {group}"), code, None).into())
            }
            _ => Ok(()),
        }
    }

    /// Sends a request to one broker after the other, until one has the instance.
    async fn ask_others(&self, call: &InstanceCall, body: &Bytes) -> InstanceSearch {
        let (shard, encoded) = (&self.resources.shard, call.encode(body));
        let (cluster, known) = (shard.kafka.cluster(), self.owners.borrow().get(&call.key).copied());
        let mut others: Vec<NodeId> = cluster.state().nodes().filter(|broker| *broker != cluster.node()).collect();
        others.sort_by_key(|broker| Some(*broker) != known);
        let mut unreachable = Vec::new();
        for broker in others {
            match shard.relay.calls().call(broker, Channel::Proxy, &encoded).await.map(|it| decode_outcome(&it)) {
                Ok(Some(outcome)) => {
                    self.remember(&call.key, broker);
                    return InstanceSearch::Found(outcome);
                }
                // A broker without a proxy does not serve the channel.
                Ok(None) | Err(RelayError::Call(CallError::Unserved)) => {}
                Err(RelayError::Unreachable(_) | RelayError::Call(CallError::Unconnected(_))) => {
                    unreachable.push(broker)
                }
                Err(error) => {
                    let message = format!("broker {broker} may have this instance, and has failed: {error}");
                    return InstanceSearch::Found(Err(lost(call.action, &message)));
                }
            }
        }
        self.owners.borrow_mut().remove(&call.key);
        InstanceSearch::Missing { unreachable }
    }

    fn remember(&self, key: &InstanceKey, broker: NodeId) {
        let mut owners = self.owners.borrow_mut();
        if owners.insert(key.clone(), broker).is_none() && owners.len() > OWNERS_MAX {
            owners.clear();
        }
    }
}

/// Returns the error for a request whose answer has not arrived from another broker.
fn lost(action: InstanceAction, why: &str) -> RestError {
    match action {
        // The next poll would confirm the lost records.
        InstanceAction::Poll => RestError::new(
            50004,
            format_args!("{why}; seek to the committed offsets, because records may have been lost"),
        ),
        _ => RestError::uncertain(why),
    }
}
