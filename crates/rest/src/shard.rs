//! The state of the listeners on the first shard, and the way from the HTTP thread to it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::{Abortable, Relay, RelayedUser};
use ailurus_model::ShardId;
use ailurus_registry_client::Registry;
use ailurus_rt::{self as rt, CallRefused, LocalBoxFuture, Outside, Sharded};
use ailurus_security::Principal;
use tokio::sync::Semaphore;

use crate::error::RestError;

/// Time limit of one operation of a caller's client, including its retries.
const OPERATION_TIME_MAX: Duration = Duration::from_secs(10);
/// Time limit for the work of one call, which may have several operations.
const WORK_TIME_MAX: Duration = Duration::from_secs(30);
/// The longest wait of a call for its place.
const PLACE_WAIT_MAX: Duration = Duration::from_secs(10);
/// The age at which a caller's client is replaced. It then sees new partitions, and must prove its
/// right to the schemas that it had cached.
const CLIENT_AGE_MAX: Duration = Duration::from_secs(30);
/// The number of clients that are kept. Beyond it the oldest one is dropped.
const CLIENTS_MAX: usize = 128;

/// The part of the listeners on one shard. Only that of the first shard gets work.
pub(crate) struct RestShard {
    pub(crate) kafka: Rc<KafkaShard>,
    pub(crate) relay: Rc<Relay>,
    /// The work that a stop drops.
    pub(crate) work: Abortable,
    clients: RefCell<BTreeMap<(HttpListener, Principal, IpAddr), Rc<CallerClient>>>,
}

/// The clients whose requests are those of one caller.
pub(crate) struct CallerClient {
    pub(crate) client: Client,
    pub(crate) schemas: Registry,
    created_at: rt::Instant,
}

impl RestShard {
    pub(crate) fn new(kafka: Rc<KafkaShard>, relay: Rc<Relay>) -> Self {
        RestShard { kafka, relay, work: Abortable::default(), clients: RefCell::default() }
    }

    /// Returns the clients of `user`. Requests share them, with their routes and cached schemas.
    pub(crate) fn client_of(&self, user: &RelayedUser) -> Rc<CallerClient> {
        let (key, now) = ((user.listener, user.principal.clone(), user.address), rt::now());
        let is_young = |known: &CallerClient| now - known.created_at < CLIENT_AGE_MAX;
        let mut clients = self.clients.borrow_mut();
        if let Some(known) = clients.get(&key).filter(|known| is_young(known)) {
            return known.clone();
        }
        clients.retain(|_, known| is_young(known));
        let oldest = clients.iter().min_by_key(|(_, known)| known.created_at).map(|(key, _)| key.clone());
        if let Some(oldest) = oldest.filter(|_| clients.len() >= CLIENTS_MAX) {
            clients.remove(&oldest);
        }
        let client_id = format!("ailurus-{}", user.listener.name());
        let config = ClientConfig { client_id, timeout: OPERATION_TIME_MAX, ..Default::default() };
        let client = Client::over(Rc::new(self.relay.transport(user.clone())), config);
        let created = Rc::new(CallerClient { schemas: Registry::of(client.clone()), client, created_at: now });
        clients.insert(key, created.clone());
        created
    }
}

/// Work for the first shard.
pub(crate) type ShardWork<T> = Box<dyn FnOnce(Rc<RestShard>) -> LocalBoxFuture<Result<T, RestError>> + Send>;

/// Runs work on the first shard, a limited number of calls at a time.
pub(crate) struct ShardCalls {
    outside: Outside,
    shards: Sharded<RestShard>,
    places: Arc<Semaphore>,
}

impl ShardCalls {
    /// Must be called on a shard.
    pub(crate) fn new(shards: Sharded<RestShard>, calls_max: usize) -> Self {
        ShardCalls { outside: Outside::get(), shards, places: Arc::new(Semaphore::new(calls_max)) }
    }

    /// Runs `work`. It keeps its place even if the client leaves, so that no client can queue more
    /// work by leaving. The time limit or a stop can interrupt it.
    pub(crate) async fn run<T: Send + 'static>(&self, work: ShardWork<T>) -> Result<T, RestError> {
        let place = tokio::time::timeout(PLACE_WAIT_MAX, self.places.clone().acquire_owned()).await;
        let place = place.map_err(|_| RestError::unavailable(CallRefused::Overloaded))?;
        let call = self.outside.call(self.shards, ShardId(0), move |shard| {
            Box::pin(async move {
                let outcome = shard.work.run(async { rt::timeout(WORK_TIME_MAX, work(shard.clone())).await }).await;
                drop(place);
                let late = "the cluster has not answered in time; the request may be partly carried out";
                outcome
                    .ok_or_else(|| RestError::uncertain(CallRefused::Stopped))?
                    .map_err(|_| RestError::uncertain(late))?
            })
        });
        call.map_err(RestError::unavailable)?.await.map_err(RestError::uncertain)?
    }
}
