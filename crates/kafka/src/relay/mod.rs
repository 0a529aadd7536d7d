//! Kafka requests that a broker makes for a user whom its HTTP API has authenticated.
//!
//! A request goes to the handlers of this broker, or over the connection between brokers to those
//! of another one. It is handled like the first request of a connection of this user, so the same
//! rights, quotas and audit apply, whatever the listeners for clients demand and advertise.
//!
//! No handler runs after [`Relay::stop`]. `calls` carries the requests between brokers.

mod abortable;
mod calls;
mod error;

use std::net::{IpAddr, Ipv4Addr};
use std::pin::pin;
use std::rc::Rc;

use ailurus_model::NodeId;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_security::Principal;
use ailurus_wire::{ApiKey, LENGTH_BYTES};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::abortable::Abortable;
pub use self::calls::RelayCalls;
pub use self::error::RelayError;
use crate::connection::client_context::ClientContext;
use crate::listener::HttpListener;
use crate::request::Answer;
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;
use crate::{dispatch, in_process};

/// Bytes of a response that are copied before the task may yield.
const COPY_STEP_BYTES: usize = 64 << 10;

/// Sends a request to a node, or with `None` to this broker, and returns the response.
pub type RelayTransport = Box<dyn Fn(Option<i32>, Bytes) -> rt::LocalBoxFuture<Result<Bytes, String>>>;

/// The user for whom a request is made.
#[derive(Clone, Debug)]
pub struct RelayedUser {
    /// The identity that the HTTP API has verified.
    pub principal: Principal,
    /// The address from which the user has connected.
    pub address: IpAddr,
    /// The listener to which the user has connected.
    pub listener: HttpListener,
}

impl RelayedUser {
    /// Returns the broker itself, which has all rights. No connection comes from its address.
    pub fn broker() -> RelayedUser {
        RelayedUser {
            principal: Principal::broker(),
            address: Ipv4Addr::UNSPECIFIED.into(),
            listener: HttpListener::Admin,
        }
    }

    /// Returns the user that a call names. The broker has the name of its whole principal, together
    /// with its address. To an older release, that is a user without rights.
    fn of_call(CallHead { user, address, listener }: CallHead) -> RelayedUser {
        let principal = match user {
            Some(name) if address.is_unspecified() && name == Principal::broker().as_str() => Principal::broker(),
            Some(name) => Principal::user(&name),
            None => Principal::ANONYMOUS,
        };
        RelayedUser { principal, address, listener }
    }

    fn to_call(&self) -> CallHead {
        let name = if self.principal.is_broker() { self.principal.as_str() } else { self.principal.name() };
        let user = (!self.principal.is_anonymous()).then(|| name.to_owned());
        CallHead { user, address: self.address, listener: self.listener }
    }
}

/// A [`RelayedUser`] in a call. The request follows, without its length.
#[derive(Serialize, Deserialize)]
struct CallHead {
    /// `None` for the anonymous principal.
    user: Option<String>,
    address: IpAddr,
    listener: HttpListener,
}

/// Sends the requests of this broker's HTTP API, and serves those of other brokers. Only the relay
/// on the first shard gets calls.
pub struct Relay {
    shard: Rc<KafkaShard>,
    calls: Rc<RelayCalls>,
    work: Abortable,
}

impl Relay {
    /// Starts the relay on each shard, and serves the requests of other brokers. A broker does this
    /// once, on shard 0, and all its HTTP listeners share the result.
    pub fn start(kafka: Sharded<KafkaShard>) -> rt::LocalBoxFuture<Sharded<Relay>> {
        let create =
            move |_| Relay { calls: RelayCalls::new(kafka.local()), shard: kafka.local(), work: Abortable::default() };
        Box::pin(async move {
            let all = Sharded::start(create).await;
            all.map(Lane::Admin, |relay| relay.listen()).await;
            all
        })
    }

    fn listen(self: &Rc<Self>) {
        let served = Rc::downgrade(self);
        self.calls.serve(Channel::Relay, move |call| {
            let relay = served.upgrade();
            Box::pin(async move { relay?.serve(call).await })
        });
    }

    /// Drops the running requests and calls on all shards, and waits until they are gone.
    pub fn stop(all: Sharded<Relay>) -> rt::LocalBoxFuture<()> {
        let stop = |relay: Rc<Relay>| async move {
            relay.calls.stop().await;
            relay.work.abort().await;
        };
        Box::pin(async move {
            all.map_async(Lane::Admin, stop).await;
            all.stop().await;
        })
    }

    /// Returns a function that sends requests of `user`, as the transport of a client.
    ///
    /// It is boxed and never inlined. Otherwise, each calling crate would compile its own copy of
    /// all handlers.
    #[inline(never)]
    pub fn transport(self: &Rc<Self>, user: RelayedUser) -> RelayTransport {
        let relay = self.clone();
        Box::new(move |node, request| {
            let (relay, user) = (relay.clone(), user.clone());
            Box::pin(async move { relay.ask(&user, node, request).await.map_err(|error| error.to_string()) })
        })
    }

    /// Returns the calls to other brokers, which other channels of the HTTP API share.
    pub fn calls(&self) -> &Rc<RelayCalls> {
        &self.calls
    }

    /// Sends a request of `user` to a node, or with `None` to this broker. Neither the request nor
    /// the response has the length of its frame in front.
    async fn ask(&self, user: &RelayedUser, node: Option<i32>, request: Bytes) -> Result<Bytes, RelayError> {
        let this = self.shard.cluster().node();
        let broker = match node {
            Some(node) => NodeId(self.shard.brokers().behind(&[node]).map_err(RelayError::UnknownNode)?[0]),
            None => this,
        };
        if broker == this {
            return self.handle(user, request).await;
        }
        let call = calls::encode(&user.to_call(), &request);
        self.calls.call(broker, Channel::Relay, &call).await
    }

    async fn serve(&self, call: Bytes) -> Option<Bytes> {
        let (head, request) = postcard::take_from_bytes(&call).ok()?;
        self.handle(&RelayedUser::of_call(head), call.slice_ref(request)).await.ok()
    }

    async fn handle(&self, user: &RelayedUser, request: Bytes) -> Result<Bytes, RelayError> {
        let listener = self.shard.listeners()[0].clone();
        let client =
            Rc::new(ClientContext::relayed((user.address, 0).into(), user.principal.clone(), user.listener, listener));
        let is_fetch = request.starts_with(&(ApiKey::Fetch as i16).to_be_bytes());
        let mut handled = Box::pin(async {
            let (accounts, trace) = (self.shard.accounts(), RequestTrace::new(self.shard.slow_log(), &client));
            if accounts.is_active() {
                let readable = client.throttle().until_readable(accounts, user.principal.clone(), request.len());
                trace.waiting_in(Stage::Quota, pin!(readable)).await;
                // The request is here already, and is charged when it is dispatched.
                client.throttle().release(accounts, request.len());
            }
            let request = in_process::admit(client, self.shard.clone(), request, trace).await.ok()?;
            let (answer, trace) = dispatch::answer(request).await;
            trace.set_response_bytes(answer.len());
            trace.end_now();
            match answer {
                // The copy lets go of the memory that the shards have granted for the response.
                Answer::Send(parts, _held) => Some(joined(&parts).await.slice(LENGTH_BYTES..)),
                Answer::Silence | Answer::Close | Answer::Reset => None,
            }
        });
        // A search reads as fast as it can, and must not delay producers.
        let handled = async { if is_fetch { rt::deferring(handled.as_mut()).await } else { handled.await } };
        let refusal = || if self.shard.cluster().is_cut_off() { RelayError::CutOff } else { RelayError::Refused };
        self.work.run(handled).await.ok_or(RelayError::Stopping)?.ok_or_else(refusal)
    }
}

/// Copies the parts of a response into one buffer. Other tasks run in between.
async fn joined(parts: &[Bytes]) -> Bytes {
    let mut whole = Vec::with_capacity(parts.iter().map(Bytes::len).sum());
    for piece in parts.iter().flat_map(|part| part.chunks(COPY_STEP_BYTES)) {
        whole.extend_from_slice(piece);
        rt::yield_if_needed().await;
    }
    whole.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_with_the_name_of_the_broker_stays_a_user() {
        let relayed = |user: &RelayedUser| RelayedUser::of_call(user.to_call()).principal;
        assert!(relayed(&RelayedUser::broker()).is_broker());
        for name in ["ailurus", "Node:ailurus"] {
            let (principal, address) = (Principal::user(name), Ipv4Addr::LOCALHOST.into());
            assert_eq!(relayed(&RelayedUser { principal, address, ..RelayedUser::broker() }), Principal::user(name));
        }
    }
}
