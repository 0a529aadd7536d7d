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

use std::net::IpAddr;
use std::rc::Rc;

use ailurus_model::NodeId;
use ailurus_rpc::Channel;
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_wire::{ApiKey, LENGTH_BYTES};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::abortable::Abortable;
pub use self::calls::RelayCalls;
pub use self::error::RelayError;
use crate::connection::client_context::ClientContext;
use crate::request::Answer;
use crate::shard::KafkaShard;
use crate::{dispatch, in_process};

/// Bytes of a response that are copied before the task may yield.
const COPY_STEP_BYTES: usize = 64 << 10;

/// The user for whom a request is made.
#[derive(Clone, Debug)]
pub struct RelayedUser {
    /// The identity that the HTTP API has verified.
    pub principal: Principal,
    /// The address from which the user has connected.
    pub address: IpAddr,
}

/// A [`RelayedUser`] in a call. The request follows, without its length.
#[derive(Serialize, Deserialize)]
struct CallHead {
    /// `None` for the anonymous principal.
    user: Option<String>,
    address: IpAddr,
}

/// Sends the requests of this broker's HTTP API, and serves those of other brokers. Only the relay
/// on the first shard gets calls.
pub struct Relay {
    shard: Rc<KafkaShard>,
    calls: Rc<RelayCalls>,
    work: Abortable,
}

impl Relay {
    /// Starts to serve the requests of other brokers.
    pub fn start(shard: Rc<KafkaShard>) -> Rc<Relay> {
        let relay = Rc::new(Relay { calls: RelayCalls::new(shard.clone()), shard, work: Abortable::default() });
        let served = Rc::downgrade(&relay);
        relay.calls.serve(Channel::Relay, move |call| {
            let relay = served.upgrade();
            Box::pin(async move { relay?.serve(call).await })
        });
        relay
    }

    /// Drops all running requests, and waits until they are gone.
    pub async fn stop(&self) {
        self.calls.stop().await;
        self.work.abort().await;
    }

    /// Returns the calls to other brokers, which other channels of the HTTP API share.
    pub fn calls(&self) -> &Rc<RelayCalls> {
        &self.calls
    }

    /// Sends a request of `user` to a node, or with `None` to this broker. Neither the request nor
    /// the response has the length of its frame in front.
    ///
    /// # Errors
    /// [`RelayError`]
    pub async fn ask(&self, user: &RelayedUser, node: Option<i32>, request: Bytes) -> Result<Bytes, RelayError> {
        let this = self.shard.cluster().node();
        let broker = match node {
            Some(node) => NodeId(self.shard.brokers().behind(&[node]).map_err(RelayError::UnknownNode)?[0]),
            None => this,
        };
        if broker == this {
            return self.handle(user, request).await;
        }
        let name = (!user.principal.is_anonymous()).then(|| user.principal.name().to_owned());
        let call = calls::encode(&CallHead { user: name, address: user.address }, &request);
        self.calls.call(broker, Channel::Relay, &call).await
    }

    async fn serve(&self, call: Bytes) -> Option<Bytes> {
        let (CallHead { user, address }, request) = postcard::take_from_bytes(&call).ok()?;
        let user = RelayedUser { principal: user.as_deref().map_or(Principal::ANONYMOUS, Principal::user), address };
        self.handle(&user, call.slice_ref(request)).await.ok()
    }

    async fn handle(&self, user: &RelayedUser, request: Bytes) -> Result<Bytes, RelayError> {
        let listener = self.shard.listeners()[0].clone();
        let origin = Rc::new(ClientContext::relayed((user.address, 0).into(), user.principal.clone(), listener));
        let is_fetch = request.starts_with(&(ApiKey::Fetch as i16).to_be_bytes());
        let mut handled = Box::pin(async {
            let accounts = self.shard.accounts();
            if accounts.is_active() {
                origin.throttle().until_readable(accounts, user.principal.clone(), request.len()).await;
                // The request is here already, and is charged when it is dispatched.
                origin.throttle().release(accounts, request.len());
            }
            let request = in_process::admit(origin, self.shard.clone(), request).await.ok()?;
            match dispatch::answer(request).await {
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
