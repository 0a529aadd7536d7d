//! The client of a cluster: bootstrapping, one connection per broker, routing to leaders and
//! coordinators, and retries until a deadline.
//!
//! `watch`, `availability` and `obstacle` keep commands from waiting for missing brokers. With
//! [`interceptor`], the simulator delays chosen requests.

pub(crate) mod availability;
pub mod interceptor;
pub(crate) mod obstacle;
mod retries;
mod watch;

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::Semaphore;
use ailurus_rt as rt;
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::{ApiKey, ErrorCode, Request};

use crate::client::availability::AvailabilityWatch;
use crate::client::interceptor::{HeldRequest, Interceptor};
use crate::client::obstacle::unless;
use crate::client::retries::Retries;
use crate::connection::{AdmitResponse, BrokerConnection};
use crate::error::check;
use crate::exchange::{Exchange, TypedExchange};
use crate::metadata::{Cache, Metadata, TopicMetadata};
use crate::race::take_first;
use crate::{ClientError, RequestTransport, Security, address};

/// Configuration of a client.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// Bootstrap addresses, each as `host:port`.
    pub bootstrap: Vec<String>,
    /// The client id sent with every request. Brokers use it in logs and for quotas.
    pub client_id: String,
    /// Time limit of one operation, including its retries.
    pub timeout: Duration,
    /// Time limit of one connection attempt.
    pub connect_timeout: Duration,
    /// The pause before the first retry. It doubles with each retry, up to one second.
    pub retry_pause: Duration,
    /// The largest response that the client accepts, in bytes.
    pub frame_max: usize,
    /// TLS and SASL.
    pub security: Security,
    /// Whether the client sends nothing to a broker during a throttle time (KIP-219).
    pub honors_throttle: bool,
    /// Whether the client asks a broker that has closed a new connection whether it requires SASL.
    /// This gives people a better error than a timeout.
    pub probes_for_sasl: bool,
    /// Whether the client asks which brokers are missing, and fails at once if it needs them.
    /// Otherwise it retries until its time limit.
    pub watches_cluster: bool,
}

impl Default for ClientConfig {
    fn default() -> Self {
        ClientConfig {
            bootstrap: vec![format!("127.0.0.1:{}", address::DEFAULT_PORT)],
            client_id: "ailurus".to_owned(),
            timeout: Duration::from_secs(30),
            connect_timeout: Duration::from_secs(5),
            retry_pause: Duration::from_millis(50),
            frame_max: 128 << 20,
            security: Security::default(),
            honors_throttle: true,
            probes_for_sasl: false,
            watches_cluster: false,
        }
    }
}

impl ClientConfig {
    /// Returns the timeout in milliseconds, as requests carry it.
    pub(crate) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.timeout.as_millis()).unwrap_or(i32::MAX)
    }
}

/// A change of the connection to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConnectionChange {
    /// A request failed because its connection was lost or could not be opened, and is being
    /// retried. Holds the reason.
    Lost(String),
    /// A request has succeeded after the connection had been lost.
    Restored,
    /// The cluster has lost its majority while records are produced or fetched, and the client
    /// waits for its return. Holds the evidence.
    NoMajority(String),
}

/// A boxed call. An `async fn` is compiled again in each crate that awaits it, with all that
/// it awaits in turn. The code behind this type is compiled once.
type BoxedCall<'a, T> = rt::BorrowingFuture<'a, Result<T, ClientError>>;

type Observer = Rc<dyn Fn(ConnectionChange)>;

/// Time after which a client that watches its cluster tries the next bootstrap address as well.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(500);

/// The internal topic whose leaders coordinate groups.
pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The internal topic whose leaders coordinate transactions.
const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The broker that a request is sent to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target<'a> {
    /// Any broker.
    Any,
    /// The controller. Older brokers require this for requests that change topics; newer ones
    /// forward such requests.
    Controller,
    /// The broker with this node id.
    Node(i32),
    /// The leader of this partition.
    Leader(&'a str, i32),
    /// The coordinator of this group.
    Coordinator(&'a str),
    /// The coordinator of this transactional id.
    TransactionCoordinator(&'a str),
}

/// The kind of id that a coordinator is responsible for, with its number in FindCoordinator.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum KeyType {
    Group = 0,
    Transaction = 1,
}

/// A client of one cluster. Clones are cheap and share connections and cached metadata. A client
/// stays on one shard.
#[derive(Clone)]
pub struct Client(Rc<ClientShared>);

struct ClientShared {
    config: ClientConfig,
    /// If set, it replaces the addresses of all brokers.
    transport: Option<Rc<dyn RequestTransport>>,
    bootstrapped: RefCell<Option<Rc<BrokerConnection>>>,
    nodes: RefCell<HashMap<i32, Rc<BrokerConnection>>>,
    /// Allows one bootstrap connection attempt at a time, so that concurrent requests share the new
    /// connection.
    dialling: Rc<Semaphore>,
    /// Number of bootstrap attempts so far. It selects the next address.
    bootstraps: Cell<usize>,
    cache: RefCell<Cache>,
    coordinators: RefCell<HashMap<(KeyType, String), i32>>,
    interceptor: RefCell<Option<Rc<dyn Interceptor>>>,
    admit: RefCell<Option<AdmitResponse>>,
    observers: RefCell<Vec<Observer>>,
    is_lost: Cell<bool>,
    /// Whether a broker has answered a request that a listener with SASL serves only after a login.
    was_served: Cell<bool>,
    /// See [`Client::create_nothing`].
    creates_nothing: Cell<bool>,
    watch: AvailabilityWatch,
}

impl Client {
    /// Creates a client. The first request opens the first connection.
    pub fn new(config: ClientConfig) -> Client {
        Client::with(config, None)
    }

    /// Creates a client whose requests go through `transport`. It opens no sockets, ignores
    /// [`ClientConfig::bootstrap`] and [`ClientConfig::security`], and cannot produce with acks=0.
    pub fn over(transport: Rc<dyn RequestTransport>, config: ClientConfig) -> Client {
        Client::with(config, Some(transport))
    }

    fn with(config: ClientConfig, transport: Option<Rc<dyn RequestTransport>>) -> Client {
        Client(Rc::new(ClientShared {
            config,
            transport,
            bootstrapped: RefCell::default(),
            nodes: RefCell::default(),
            dialling: Semaphore::new(1),
            bootstraps: Cell::new(0),
            cache: RefCell::default(),
            coordinators: RefCell::default(),
            interceptor: RefCell::default(),
            admit: RefCell::default(),
            observers: RefCell::default(),
            is_lost: Cell::new(false),
            was_served: Cell::new(false),
            creates_nothing: Cell::new(false),
            watch: AvailabilityWatch::new(),
        }))
    }

    /// Returns the configuration of this client.
    pub fn config(&self) -> &ClientConfig {
        &self.0.config
    }

    /// Calls `observer` whenever the connection to the cluster is lost and whenever it is restored.
    pub fn observe_connection(&self, observer: impl Fn(ConnectionChange) + 'static) {
        self.0.observers.borrow_mut().push(Rc::new(observer));
    }

    /// Keeps questions about groups from creating the topic of their coordinators, as the first
    /// search for a coordinator does.
    pub fn create_nothing(&self) {
        self.0.creates_nothing.set(true);
    }

    pub(crate) fn creates_nothing(&self) -> bool {
        self.0.creates_nothing.get()
    }

    /// Lets `interceptor` hold requests of this client.
    pub fn intercept(&self, interceptor: Rc<dyn Interceptor>) {
        self.0.interceptor.replace(Some(interceptor));
    }

    /// Lets `admit` delay the responses on all connections that are opened from now on.
    pub fn admit_responses(&self, admit: AdmitResponse) {
        self.0.admit.replace(Some(admit));
    }

    fn report_connection(&self, failure: Option<&ClientError>) {
        let change = match failure {
            None => ConnectionChange::Restored,
            Some(ClientError::Lost { why, .. }) => ConnectionChange::Lost(why.clone()),
            Some(_) => return,
        };
        let is_lost = failure.is_some();
        if self.0.is_lost.replace(is_lost) != is_lost {
            self.notify(&change);
        }
    }

    fn notify(&self, change: &ConnectionChange) {
        let observers = self.0.observers.borrow().clone();
        observers.into_iter().for_each(|observer| observer(change.clone()));
    }

    /// Repeats `attempt` until it succeeds, fails with an error that is not retriable, or
    /// [`ClientConfig::timeout`] has passed.
    pub async fn retry<T>(
        &self,
        what: &str,
        attempt: impl AsyncFnMut() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        self.retry_if(what, ClientError::is_retriable, attempt).await
    }

    /// Like [`Client::retry`], but `retriable` decides which errors are retried.
    pub(crate) async fn retry_if<T>(
        &self,
        what: &str,
        retriable: impl Fn(&ClientError) -> bool,
        attempt: impl AsyncFnMut() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        self.retry_for(self.0.config.timeout, what, retriable, attempt).await
    }

    /// Like [`Client::retry_if`], but with the time limit `after`, for requests that a broker may
    /// answer late by design.
    pub(crate) async fn retry_for<T>(
        &self,
        after: Duration,
        what: &str,
        retriable: impl Fn(&ClientError) -> bool,
        attempt: impl AsyncFnMut() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        unless(pin!(self.repeat(after, what, &retriable, attempt)), self.watching()).await
    }

    async fn repeat<T>(
        &self,
        after: Duration,
        what: &str,
        retriable: &dyn Fn(&ClientError) -> bool,
        mut attempt: impl AsyncFnMut() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut retries = Retries::new(what, after, self.0.config.retry_pause);
        loop {
            // An attempt that begins with this knowledge asks for the broker's own state.
            let was_hopeless = self.0.watch.hopeless().is_some();
            let pause = match rt::timeout(retries.time_left(), attempt()).await.map_err(|_| retries.timeout())? {
                Ok(done) => {
                    self.report_connection(None);
                    return Ok(done);
                }
                Err(error) if retriable(&error) => self.prepare_retry(&mut retries, error, was_hopeless)?,
                Err(error) => return Err(error),
            };
            rt::sleep(pause).await;
        }
    }

    /// Returns the pause after a retriable error, or the error that ends the operation.
    fn prepare_retry(
        &self,
        retries: &mut Retries<'_>,
        error: ClientError,
        was_hopeless: bool,
    ) -> Result<Duration, ClientError> {
        if let Some(why) = self.0.watch.hopeless().filter(|_| was_hopeless) {
            return Err(ClientError::NoMajority(why));
        }
        self.report_connection(Some(&error));
        self.distrust(&error);
        retries.pause_after(error)
    }

    /// Sends one request to one broker, without retries, in the highest version that both support.
    pub async fn call<R: Request>(&self, target: Target<'_>, request: &R) -> Result<R::Response, ClientError> {
        self.call_in(target, R::API.versions(), request).await
    }

    /// Like [`Client::call`], but restricted to `versions`, for requests whose fields differ
    /// between versions.
    pub async fn call_in<R: Request>(
        &self,
        target: Target<'_>,
        versions: RangeInclusive<i16>,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let mut exchange = TypedExchange::new(request);
        self.complete(target, versions, &mut exchange).await?;
        Ok(exchange.into_response())
    }

    fn complete<'a>(
        &'a self,
        target: Target<'a>,
        versions: RangeInclusive<i16>,
        exchange: &'a mut dyn Exchange,
    ) -> BoxedCall<'a, ()> {
        Box::pin(async move {
            let api = exchange.api();
            self.prepare().await?;
            unless(pin!(self.route_and_complete(target, versions, exchange)), self.majority_for(api)).await?;
            self.note_success(api);
            Ok(())
        })
    }

    /// Learns which brokers are missing before a request, if the client watches its cluster.
    async fn prepare(&self) -> Result<(), ClientError> {
        if self.0.config.watches_cluster { Box::pin(self.connect_and_refresh()).await } else { Ok(()) }
    }

    fn note_success(&self, api: ApiKey) {
        self.0.watch.is_streaming.update(|is| is || matches!(api, ApiKey::Produce | ApiKey::Fetch));
    }

    async fn route_and_complete(
        &self,
        target: Target<'_>,
        versions: RangeInclusive<i16>,
        exchange: &mut dyn Exchange,
    ) -> Result<(), ClientError> {
        let (api, connection) = (exchange.api(), self.connection(target).await?);
        let version = connection.version(api, &versions)?;
        let interceptor = self.0.interceptor.borrow().clone();
        if let Some(interceptor) = interceptor.filter(|interceptor| interceptor.holds(api)) {
            let frame = connection.frame(version, exchange)?;
            self.forget(&connection);
            return Err(interceptor.hold(api, HeldRequest { connection, frame }));
        }
        let has_alternative = self.0.config.bootstrap.len() > 1 || self.0.cache.borrow().brokers.len() > 1;
        if has_alternative && is_answered_promptly(api) && connection.is_idle() {
            let outcome = connection.complete_within(self.0.config.timeout / 3, version, exchange).await;
            return self.explained(&connection, outcome).await;
        }
        let outcome = connection.complete(version, exchange).await;
        self.explained(&connection, outcome).await
    }

    /// Replaces the loss of a connection by its cause, if that is a missing login. The broker logs
    /// the probe as an attempt to use SASL, so a listener that has served this client gets none.
    async fn explained(
        &self,
        connection: &BrokerConnection,
        outcome: Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        let config = &self.0.config;
        self.0.was_served.update(|was| was || outcome.is_ok());
        let is_suspect = config.probes_for_sasl && config.security.login.is_none() && !self.0.was_served.get();
        if !is_suspect || !matches!(outcome, Err(ClientError::Lost { .. })) {
            return outcome;
        }
        let Some((host, addr)) = connection.address() else { return outcome };
        let probe = async { self.open(host, addr).await.ok()?.required_mechanisms().await };
        let Ok(Some(mechanisms)) = rt::timeout(config.connect_timeout, Box::pin(probe)).await else { return outcome };
        let why = format!("this listener requires SASL with {mechanisms}");
        Err(ClientError::Authentication { peer: addr.to_string(), why })
    }

    /// Like [`Client::call`], for a request that brokers do not advertise. A broker that does not
    /// know the request closes the connection.
    pub(crate) async fn call_unadvertised<R: Request>(
        &self,
        target: Target<'_>,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let mut exchange = TypedExchange::new(request);
        self.complete_unadvertised(target, version, &mut exchange).await?;
        Ok(exchange.into_response())
    }

    fn complete_unadvertised<'a>(
        &'a self,
        target: Target<'a>,
        version: i16,
        exchange: &'a mut dyn Exchange,
    ) -> BoxedCall<'a, ()> {
        Box::pin(async move {
            let api = exchange.api();
            self.prepare().await?;
            let completed = async {
                let connection = self.connection(target).await?;
                self.explained(&connection, connection.complete(version, exchange).await).await
            };
            unless(pin!(completed), self.majority_for(api)).await
        })
    }

    /// Sends a request that is never answered (Produce with acks=0).
    pub async fn send<R: Request>(&self, target: Target<'_>, request: &R) -> Result<(), ClientError> {
        let connection = self.connection(target).await?;
        let version = connection.version(R::API, &R::API.versions())?;
        connection.send(version, request).await.inspect(|()| self.note_success(R::API))
    }

    /// Returns the address of one broker and the versions that it advertises, by API key.
    pub async fn broker_versions(&self) -> Result<(String, Vec<(i16, RangeInclusive<i16>)>), ClientError> {
        let connection = self.connection(Target::Any).await?;
        let mut versions: Vec<_> = connection.versions().into_iter().collect();
        versions.sort_by_key(|(key, _)| *key);
        Ok((connection.peer().to_owned(), versions))
    }

    /// Requests the metadata of `topics`, or of all topics if `None`, from any broker. Topics with
    /// errors are included. With `create`, the broker may create missing topics if its
    /// configuration allows that.
    pub async fn metadata(&self, topics: Option<&[String]>, create: bool) -> Result<Metadata, ClientError> {
        self.retry("asking for metadata", async || self.ask_metadata(topics, create).await).await
    }

    /// Returns the metadata of one existing topic, from the cache if possible. With `create`, the
    /// broker may create the topic if its configuration allows that.
    pub async fn topic(&self, name: &str, create: bool) -> Result<TopicMetadata, ClientError> {
        if let Some(known) = self.0.cache.borrow().topics.get(name) {
            return Ok(known.clone());
        }
        let names = [name.to_owned()];
        // A topic that is being created is unknown at first, so that retrying helps. Without
        // `create` it stays unknown.
        let retriable = |error: &ClientError| {
            error.is_retriable() && (create || error.code() != Some(ErrorCode::UnknownTopicOrPartition))
        };
        let what = format!("topic {name}");
        self.retry_if(&what, retriable, async || {
            let metadata = self.ask_metadata(Some(&names), create).await?;
            let topic = metadata.topic(name).ok_or_else(|| incomplete(ApiKey::Metadata, &what))?;
            let reason = match topic.error {
                ErrorCode::PolicyViolation => Box::pin(self.broken_policy(name)).await,
                _ => None,
            };
            check(|| what.clone(), topic.error, reason.as_deref())?;
            Ok(topic.clone())
        })
        .await
    }

    /// Asks which policy forbids a topic with the broker's defaults, because Metadata has no field
    /// for a message. Creates nothing.
    async fn broken_policy(&self, name: &str) -> Option<String> {
        let topic =
            CreatableTopic { name: name.into(), num_partitions: -1, replication_factor: -1, ..Default::default() };
        let timeout_ms = self.config().timeout_ms();
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms, validate_only: true };
        // Version 4 is the first with defaults.
        let answer = self.call_in(Target::Any, 4..=7, &request).await.ok()?.topics.pop()?;
        answer.error_message.filter(|_| answer.error_code == ErrorCode::PolicyViolation).map(|text| text.to_string())
    }

    /// Returns the node id and the leader epoch of a partition's leader, from the cache if
    /// possible. Does not retry.
    pub(crate) async fn leader(&self, topic: &str, partition: i32) -> Result<(i32, i32), ClientError> {
        if let Some(leader) = self.0.cache.borrow().leader(topic, partition) {
            return Ok(leader);
        }
        let metadata = self.ask_metadata(Some(&[topic.to_owned()]), false).await?;
        let what = || format!("{topic} partition {partition}");
        let found = metadata.topic(topic).ok_or_else(|| incomplete(ApiKey::Metadata, topic))?;
        check(|| format!("topic {topic}"), found.error, None)?;
        let known = found.partitions.iter().find(|known| known.partition == partition);
        let known = known.ok_or_else(|| ClientError::refused(what(), ErrorCode::UnknownTopicOrPartition, None))?;
        if known.leader < 0 {
            Box::pin(self.check_electable(&what(), known)).await?;
            return Err(ClientError::refused(what(), ErrorCode::LeaderNotAvailable, None));
        }
        Ok((known.leader, known.leader_epoch))
    }

    /// Clears the cached topics, controller and coordinators if `error` shows that they are old.
    pub(crate) fn distrust(&self, error: &ClientError) {
        if error.is_stale() {
            self.forget_routes();
        }
    }

    fn forget_routes(&self) {
        self.0.cache.borrow_mut().topics.clear();
        self.0.cache.borrow_mut().controller = -1;
        self.0.coordinators.borrow_mut().clear();
    }

    /// Closes the connection to a node that does not respond.
    pub(crate) fn hang_up(&self, node: i32, why: &str) {
        if let Some(connection) = self.0.nodes.borrow_mut().remove(&node) {
            connection.close(why);
        }
    }

    /// Stops using a connection without closing it.
    fn forget(&self, connection: &Rc<BrokerConnection>) {
        self.0.nodes.borrow_mut().retain(|_, open| !Rc::ptr_eq(open, connection));
        self.0.bootstrapped.borrow_mut().take_if(|open| Rc::ptr_eq(open, connection));
    }

    fn ask_metadata<'a>(&'a self, topics: Option<&'a [String]>, create: bool) -> BoxedCall<'a, Metadata> {
        let named = |name: &String| MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
        let request = MetadataRequest {
            topics: topics.map(|names| names.iter().map(named).collect()),
            allow_auto_topic_creation: create,
            ..Default::default()
        };
        Box::pin(async move {
            self.prepare().await?;
            let Some(why) = self.0.watch.hopeless() else {
                let metadata = Metadata::from(self.call(Target::Any, &request).await?);
                self.0.cache.borrow_mut().learn(&metadata);
                self.0.watch.abandoned.borrow_mut().clear();
                return Ok(metadata);
            };
            let metadata = Box::pin(self.own_metadata(topics)).await?;
            self.0.cache.borrow_mut().learn(&metadata);
            match create && metadata.topics.iter().any(|topic| topic.error == ErrorCode::UnknownTopicOrPartition) {
                true => Err(ClientError::NoMajority(why)),
                false => Ok(metadata),
            }
        })
    }

    /// Returns the connection to `target`, once a request may be sent on it.
    pub(crate) fn connection<'a>(&'a self, target: Target<'a>) -> BoxedCall<'a, Rc<BrokerConnection>> {
        Box::pin(async move {
            let connection = self.route(target).await?;
            if self.0.config.honors_throttle {
                connection.until_unthrottled().await;
            }
            Ok(connection)
        })
    }

    async fn route(&self, target: Target<'_>) -> Result<Rc<BrokerConnection>, ClientError> {
        match target {
            Target::Any => self.any().await,
            Target::Node(id) => self.node(id).await,
            Target::Leader(topic, partition) => self.node(self.leader(topic, partition).await?.0).await,
            Target::Coordinator(group) => self.node(self.coordinator(group).await?).await,
            Target::TransactionCoordinator(id) => self.node(self.transaction_coordinator(id).await?).await,
            Target::Controller => match self.controller().await? {
                -1 => self.any().await,
                id => self.node(id).await,
            },
        }
    }

    async fn controller(&self) -> Result<i32, ClientError> {
        if self.0.cache.borrow().brokers.is_empty() || self.0.cache.borrow().controller < 0 {
            self.ask_metadata(Some(&[]), false).await?;
        }
        Ok(self.0.cache.borrow().controller)
    }

    pub(crate) async fn coordinator(&self, group: &str) -> Result<i32, ClientError> {
        self.coordinator_of(KeyType::Group, group).await
    }

    pub(crate) async fn transaction_coordinator(&self, id: &str) -> Result<i32, ClientError> {
        self.coordinator_of(KeyType::Transaction, id).await
    }

    async fn coordinator_of(&self, key_type: KeyType, id: &str) -> Result<i32, ClientError> {
        let key = (key_type, id.to_owned());
        if let Some(node) = self.0.coordinators.borrow().get(&key)
            && self.0.cache.borrow().brokers.contains_key(node)
        {
            return Ok(*node);
        }
        let request = FindCoordinatorRequest { key: id.into(), key_type: key_type as i8, ..Default::default() };
        // From version 4 on, the request holds a list of keys.
        let found = self.call_in(Target::Any, 0..=3, &request).await?;
        let (noun, topic) = match key_type {
            KeyType::Group => ("group", OFFSETS_TOPIC),
            KeyType::Transaction => ("transactional id", TRANSACTIONS_TOPIC),
        };
        let what = || format!("the coordinator of {noun} {id}");
        if found.error_code == ErrorCode::CoordinatorNotAvailable {
            Box::pin(self.check_coordinator(&what(), topic, id)).await?;
        }
        check(what, found.error_code, found.error_message.as_deref())?;
        let known = self.0.cache.borrow().brokers.contains_key(&found.node_id);
        if !known {
            self.ask_metadata(Some(&[]), false).await?;
        }
        self.0.coordinators.borrow_mut().insert(key, found.node_id);
        Ok(found.node_id)
    }

    /// Returns a connection to any broker: an open one if possible, otherwise a new one.
    async fn any(&self) -> Result<Rc<BrokerConnection>, ClientError> {
        let alive = |connection: &&Rc<BrokerConnection>| !connection.is_closed();
        if let Some(open) = self.0.bootstrapped.borrow().as_ref().filter(alive) {
            return Ok(open.clone());
        }
        // With a transport, the broker in the same process is nearer than any other.
        if let Some(open) = self.0.nodes.borrow().values().find(alive).filter(|_| self.0.transport.is_none()) {
            return Ok(open.clone());
        }
        let _dialling = self.0.dialling.acquire(1).await;
        if let Some(open) = self.0.bootstrapped.borrow().as_ref().filter(alive) {
            return Ok(open.clone());
        }
        let mut connection = self.dial_any().await?;
        if self.0.config.watches_cluster {
            connection = Box::pin(self.assess(connection)).await;
        }
        self.0.bootstrapped.replace(Some(connection.clone()));
        Ok(connection)
    }

    /// Opens a connection to one of the bootstrap addresses, or to another known broker.
    async fn dial_any(&self) -> Result<Rc<BrokerConnection>, ClientError> {
        if let Some(transport) = self.0.transport.clone() {
            return Box::pin(BrokerConnection::over(transport, None, &self.0.config.client_id)).await;
        }
        let mut candidates = Vec::new();
        for text in &self.0.config.bootstrap {
            candidates.push(address::parse(text)?);
        }
        // Brokers known from metadata may be reachable when the bootstrap brokers are not.
        let known = self
            .0
            .cache
            .borrow()
            .brokers
            .values()
            .map(|broker| (broker.host.clone(), broker.port as u16))
            .collect::<Vec<_>>();
        candidates.extend(known);
        let mut last = "no address was given".to_owned();
        // A broker that is cut off from its cluster accepts connections, and closes them later.
        let first = self.0.bootstraps.get() % candidates.len().max(1);
        candidates.rotate_left(first);
        let (mut untried, mut attempts) = (candidates.iter(), Vec::new());
        while untried.len() > 0 || !attempts.is_empty() {
            if let Some((host, port)) = untried.next() {
                self.0.bootstraps.update(|count| count + 1);
                attempts.push(Box::pin(self.dial(host, *port)));
            }
            // A stopped process accepts connections and never answers.
            let outcome = match self.0.config.watches_cluster && untried.len() > 0 {
                true => rt::timeout(NEXT_ADDRESS_AFTER, take_first(&mut attempts)).await,
                false => Ok(take_first(&mut attempts).await),
            };
            let Ok(outcome) = outcome else { continue };
            match outcome {
                Ok(connection) => return Ok(connection),
                Err(error) if error.is_of_security() => return Err(error),
                Err(ClientError::Lost { why, .. }) => last = why,
                Err(error) => last = error.to_string(),
            }
        }
        let addresses: Vec<String> = self.0.config.bootstrap.clone();
        let error = ClientError::Unreachable { addresses: addresses.join(", "), last };
        // If the cluster has answered before, it is expected to return, so the error is retriable.
        // Otherwise the address is probably wrong.
        let met = !self.0.cache.borrow().brokers.is_empty();
        Err(if met { ClientError::Lost { peer: addresses.join(", "), why: error.to_string() } } else { error })
    }

    async fn node(&self, id: i32) -> Result<Rc<BrokerConnection>, ClientError> {
        let open =
            |nodes: &HashMap<i32, Rc<BrokerConnection>>| nodes.get(&id).filter(|open| !open.is_closed()).cloned();
        if let Some(open) = open(&self.0.nodes.borrow()) {
            return Ok(open);
        }
        if let Some(transport) = self.0.transport.clone() {
            let connection = Box::pin(BrokerConnection::over(transport, Some(id), &self.0.config.client_id)).await?;
            self.0.nodes.borrow_mut().insert(id, connection.clone());
            return Ok(connection);
        }
        let known = self.0.cache.borrow().brokers.get(&id).cloned();
        let broker = match known {
            Some(broker) => broker,
            None => {
                self.ask_metadata(Some(&[]), false).await?;
                let unknown =
                    || ClientError::refused(format!("broker {id}"), ErrorCode::BrokerNotAvailable, self.absence(id));
                self.0.cache.borrow().brokers.get(&id).cloned().ok_or_else(unknown)?
            }
        };
        let _dialling = self.0.dialling.acquire(1).await;
        if let Some(open) = open(&self.0.nodes.borrow()) {
            return Ok(open);
        }
        let port = u16::try_from(broker.port).map_err(|_| {
            ClientError::Address(format!("broker {id} advertises port {}, which does not exist", broker.port))
        })?;
        let connection = unless(pin!(self.dial(&broker.host, port)), self.reachability_of(id)).await?;
        self.0.nodes.borrow_mut().insert(id, connection.clone());
        Ok(connection)
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Rc<BrokerConnection>, ClientError> {
        // The wait for an issuer or a KDC is no part of the time to connect.
        Box::pin(self.0.config.security.login_for(host, port)).await?;
        let mut last = ClientError::Address(format!("host `{host}` has no address"));
        for addr in address::resolve(host, port).await? {
            let config = &self.0.config;
            last = match rt::timeout(config.connect_timeout, Box::pin(self.open(host, addr))).await {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(error)) if error.is_of_security() => return Err(error),
                Ok(Err(error)) => error,
                Err(_) => ClientError::Lost {
                    peer: addr.to_string(),
                    why: format!("no response to Kafka's handshake within {} s", config.connect_timeout.as_secs()),
                },
            };
        }
        Err(last)
    }

    async fn open(&self, host: &str, addr: SocketAddr) -> Result<Rc<BrokerConnection>, ClientError> {
        let (config, admit) = (&self.0.config, self.0.admit.borrow().clone());
        BrokerConnection::open(host, addr, &config.client_id, config.frame_max, admit, &config.security).await
    }
}

/// Returns whether a broker that works answers requests of `api` within seconds. If it does not,
/// another broker has probably taken over.
fn is_answered_promptly(api: ApiKey) -> bool {
    use ApiKey::{AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, TxnOffsetCommit};
    use ApiKey::{FindCoordinator, Heartbeat, ListOffsets, Metadata, OffsetCommit, OffsetFetch, Produce};
    matches!(api, Metadata | FindCoordinator | Produce | ListOffsets | Heartbeat | OffsetCommit | OffsetFetch)
        || matches!(api, AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | EndTxn)
        || api == ApiKey::ConsumerGroupHeartbeat
}

pub(crate) fn incomplete(api: ApiKey, what: &str) -> ClientError {
    ClientError::Incomplete { peer: "the broker".to_owned(), api, what: what.to_owned() }
}
