//! The console's state on a shard, and the context in which the work of a request runs there.

use std::any::{Any, TypeId};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_cluster::ClusterShard;
use ailurus_kafka::KafkaShard;
use ailurus_kafka::relay::{Abortable, Relay, RelayedUser};
use ailurus_rt::{self as rt, Sharded};
use ailurus_security::Principal;

/// The client id of the console's requests, which quotas and audit records show.
const CLIENT_ID: &str = "ailurus-console";

/// Time limit of one operation of a request's client, including its retries.
const OPERATION_TIME_MAX: Duration = Duration::from_secs(5);

/// The console's part on one shard. Requests run on the first shard.
pub(crate) struct ConsoleShard {
    all: OnceCell<Sharded<ConsoleShard>>,
    kafka: Rc<KafkaShard>,
    relay: Rc<Relay>,
    parts: RefCell<BTreeMap<TypeId, Rc<dyn Any>>>,
    tasks: RefCell<Vec<rt::Task<()>>>,
    work: Abortable,
}

impl ConsoleShard {
    pub(crate) fn new(kafka: Rc<KafkaShard>, relay: Rc<Relay>) -> Self {
        let (parts, tasks, work) = Default::default();
        ConsoleShard { all: OnceCell::new(), kafka, relay, parts, tasks, work }
    }

    /// Sets the handle to the parts on all shards. Must be called once, before any work.
    pub(crate) fn join(&self, all: Sharded<ConsoleShard>) {
        assert!(self.all.set(all).is_ok(), "a shard is started once");
    }

    /// Returns the Kafka server's part on this shard.
    pub(crate) fn kafka(&self) -> Rc<KafkaShard> {
        self.kafka.clone()
    }

    /// Runs `ask` on every shard, and returns the results of those that are not stopping.
    pub(crate) async fn on_all<T: Send + 'static, F: Future<Output = T> + 'static>(
        &self,
        ask: impl Fn(&ConsoleShard) -> F + Clone + Send + 'static,
    ) -> Vec<T> {
        let run = move |shard: Rc<ConsoleShard>| {
            let asked = ask(&shard);
            async move { shard.work.run(asked).await }
        };
        let all = self.all.get().expect("the handle is set before any work");
        all.map_async(rt::Lane::Admin, run).await.into_iter().flatten().collect()
    }

    /// Returns this shard's view of the cluster.
    pub(crate) fn cluster(&self) -> Rc<ClusterShard> {
        self.kafka.cluster().clone()
    }

    /// Returns whether there is a controller, by the same source as the report of health.
    pub(crate) async fn has_controller(&self) -> bool {
        self.cluster().quorum().await.is_ok_and(|quorum| quorum.leader.is_some())
    }

    /// Returns the way to other brokers.
    pub(crate) fn relay(&self) -> &Relay {
        &self.relay
    }

    /// Returns the work for requests and other brokers, which a stop drops.
    pub(crate) fn work(&self) -> &Abortable {
        &self.work
    }

    /// Returns the only value of type `T`, and creates it on first use.
    pub(crate) fn part<T: Default + 'static>(&self) -> Rc<T> {
        let part = self.parts.borrow_mut().entry(TypeId::of::<T>()).or_insert_with(|| Rc::new(T::default())).clone();
        part.downcast().expect("a part is stored under its type")
    }

    /// Runs `work` in the background, until the console stops.
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + 'static) {
        self.tasks.borrow_mut().push(rt::spawn(rt::TaskClass::Admin, work));
    }

    /// Drops all work, and waits until it is gone.
    pub(crate) async fn stop(&self) {
        self.work.abort().await;
        for task in self.tasks.take() {
            task.cancel().await;
        }
        drop(self.parts.take());
    }
}

/// The means of one request on the shard.
#[derive(Clone)]
pub(crate) struct WorkContext {
    /// A client whose requests are those of the caller.
    pub(crate) client: Client,
    pub(crate) principal: Principal,
    /// The address from which the caller has connected.
    pub(crate) address: IpAddr,
    pub(crate) shard: Rc<ConsoleShard>,
}

impl WorkContext {
    pub(crate) fn new(shard: Rc<ConsoleShard>, user: RelayedUser) -> Self {
        let RelayedUser { principal, address, .. } = user.clone();
        let config = ClientConfig { client_id: CLIENT_ID.into(), timeout: OPERATION_TIME_MAX, ..Default::default() };
        let client = Client::over(Rc::new(shard.relay.transport(user)), config);
        WorkContext { client, principal, address, shard }
    }
}
