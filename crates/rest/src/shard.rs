//! The state of the listeners on the first shard.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_http::CallTarget;
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::{Abortable, Relay, RelayedUser};
use ailurus_registry_client::Registry;
use ailurus_rt as rt;
use ailurus_security::Principal;

use crate::error::RestError;

/// Time limit of one operation of a caller's client, including its retries.
const OPERATION_TIME_MAX: Duration = Duration::from_secs(10);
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
    pub(crate) principal: Principal,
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
        let (principal, schemas) = (user.principal.clone(), Registry::of(client.clone()));
        let created = Rc::new(CallerClient { principal, schemas, client, created_at: now });
        clients.insert(key, created.clone());
        created
    }
}

impl CallTarget for RestShard {
    type Error = RestError;

    const PLACE_WAIT_MAX: Option<Duration> = Some(Duration::from_secs(10));
    /// The work of one call may have several operations.
    const WORK_TIME_MAX: Duration = Duration::from_secs(30);

    fn until_stop<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        self.work.run(work)
    }
}
