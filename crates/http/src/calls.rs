//! The way from an HTTP thread to the first shard, where the work of requests runs.

use std::any::Any;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, CallRefused, LocalBoxFuture, Outside, Sharded};
use ailurus_security::http::{Credentials, Visit};
use ailurus_security::sasl::Failure;
use tokio::sync::Semaphore;

use crate::connections::HttpPeer;
use crate::gate::HttpRefusal;

/// The time for which wrong credentials delay their response, and further checks for their address.
pub const FAILURE_DELAY: Duration = Duration::from_millis(100);

/// The part of an HTTP server on a shard.
pub trait CallTarget: 'static {
    /// The server's error.
    type Error: From<CallFailure> + From<HttpRefusal> + Send + 'static;

    /// The longest wait of a call for its place. `None` if the connection's time limit ends it.
    const PLACE_WAIT_MAX: Option<Duration>;
    /// Time limit for the work of one call.
    const WORK_TIME_MAX: Duration;

    /// Runs `work`. Returns `None` if the server stops before it has ended.
    fn until_stop<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>>;
}

/// The reason why a call has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallFailure {
    /// The work has not begun.
    Refused(CallRefused),
    /// The broker stops. The work may be partly done.
    Interrupted(CallRefused),
    /// The work has exceeded its time limit, and may be partly done.
    Late,
}

/// The result of any work. Without its type, the way to the shard is compiled once for a server.
type AnyOutcome = Box<dyn Any + Send>;
type AnyWork<S> = Box<dyn FnOnce(Rc<S>) -> LocalBoxFuture<AnyOutcome> + Send>;

/// Runs work on the first shard, a limited number of calls at a time. Clones share the limit.
pub struct ShardCalls<S: 'static> {
    outside: Outside,
    shards: Sharded<S>,
    places: Arc<Semaphore>,
}

impl<S> Clone for ShardCalls<S> {
    fn clone(&self) -> Self {
        ShardCalls { outside: self.outside.clone(), shards: self.shards, places: self.places.clone() }
    }
}

impl<S: CallTarget> ShardCalls<S> {
    /// Creates `calls_max` places for calls. Must be called on a shard.
    pub fn new(shards: Sharded<S>, calls_max: usize) -> Self {
        ShardCalls { outside: Outside::get(), shards, places: Arc::new(Semaphore::new(calls_max)) }
    }

    /// Runs `work`. It keeps its place even if the client leaves, so that no client can queue more
    /// work by leaving.
    ///
    /// # Errors
    /// The error of `work`, or a [`CallFailure`].
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(Rc<S>) -> Result<T, S::Error> + Send + 'static,
    ) -> Result<T, S::Error> {
        let work: AnyWork<S> =
            Box::new(move |shard| Box::pin(async move { Box::new(work(shard).await) as AnyOutcome }));
        let outcome = self.run_any(work).await?;
        *outcome.downcast::<Result<T, S::Error>>().expect("a call returns the result of its own work")
    }

    async fn run_any(&self, work: AnyWork<S>) -> Result<AnyOutcome, CallFailure> {
        let place = self.places.clone().acquire_owned();
        let place = match S::PLACE_WAIT_MAX {
            Some(wait) => {
                tokio::time::timeout(wait, place).await.or(Err(CallFailure::Refused(CallRefused::Overloaded)))?
            }
            None => place.await,
        };
        let place = place.expect("the semaphore is never closed");
        let call = self.outside.call(self.shards, ShardId(0), move |shard| {
            Box::pin(async move {
                let outcome = shard.until_stop(rt::timeout(S::WORK_TIME_MAX, work(shard.clone()))).await;
                drop(place);
                outcome.ok_or(CallFailure::Interrupted(CallRefused::Stopped))?.or(Err(CallFailure::Late))
            })
        });
        call.map_err(CallFailure::Refused)?.await.map_err(CallFailure::Interrupted)?
    }

    /// Verifies `credentials` with `authenticate`, one check at a time for each address. `path` is
    /// the path that audit records show.
    ///
    /// # Errors
    /// An [`HttpRefusal`], or a [`CallFailure`].
    pub async fn verify<T: Send + 'static>(
        &self,
        peer: &HttpPeer,
        credentials: Credentials,
        path: &'static str,
        authenticate: impl AsyncFnOnce(Rc<S>, Visit) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, S::Error> {
        let are_missing = credentials == Credentials::None;
        let visit = Visit { address: peer.address, credentials, may_be_anonymous: false, path };
        // The work on the shard keeps the turn of the address, even if the client leaves.
        let turn = peer.turn.clone().lock_owned().await;
        let verified = self.run(async move |shard| {
            let _turn = turn;
            let refusal = match authenticate(shard, visit).await {
                Ok(proven) => return Ok(proven),
                Err(Failure::NoKeys) => HttpRefusal::NoKeys,
                Err(_) if are_missing => HttpRefusal::ClusterClosed,
                Err(_) => {
                    rt::sleep(FAILURE_DELAY).await;
                    HttpRefusal::WrongCredentials
                }
            };
            Err(refusal.into())
        });
        verified.await
    }
}
