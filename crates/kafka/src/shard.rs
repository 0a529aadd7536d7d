//! The state of the Kafka API on one shard, which connections and handlers share.

use std::any::Any;
use std::cell::{OnceCell, RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::Semaphore;
use ailurus_cluster::ClusterShard;
use ailurus_coordinator::share::SharePartitions;
use ailurus_coordinator::transaction::{TransactionCounts, Transactions};
use ailurus_coordinator::{GroupLag, Groups, Readable};
use ailurus_rt::{self as rt, Sharded};
use ailurus_security::quota::Ledger;
use ailurus_service::ServiceList;
use ailurus_settings::BrokerConfig;

use crate::api::fetch::session::Sessions;
use crate::api::fetch::waits::Waits;
use crate::api::fetch::watcher::SessionWatchers;
use crate::api::fetch::watchlist::Watchlists;
use crate::api::share::table::SessionTable;
use crate::audit::log::AuditLog;
use crate::audit::recorder::Recorder;
use crate::authorization::denials::{DenialCounts, Denials};
use crate::connection::addresses::AddressCounts;
use crate::connection::affinity::ShardCpuLoad;
use crate::connection::connections::Connections;
use crate::connection::refusals::Refusals;
use crate::listener::ClientListener;
use crate::request::request_memory::RequestMemory;
use crate::routing::brokers::BrokerDirectory;
use crate::routing::nodes::Nodes;
use crate::sasl::state::{SaslCounts, SaslState};
use crate::slow::log::SlowLog;
use crate::stats::KafkaStats;
use crate::telemetry::{self, Instances};
use crate::throttling::accounts::Accounts;

/// The parts of the Kafka API that have their own start and stop. They start before the server, and
/// stop after it is closed.
#[derive(Clone, Copy)]
pub struct KafkaParts {
    /// The coordinator of groups.
    pub groups: Groups,
    /// The coordinator of transactions.
    pub transactions: Transactions,
    /// The audit log.
    pub audit: AuditLog,
}

/// The part of the Kafka server that runs on one shard.
pub struct KafkaShard {
    cluster: Rc<ClusterShard>,
    groups: Groups,
    transactions: Transactions,
    /// The `ControlHandlers`. Their type names a request, which holds this shard, so only
    /// `dispatch` knows it.
    control: Box<dyn Any>,
    services: ServiceList,
    nodes: Arc<Nodes>,
    listeners: Vec<Arc<ClientListener>>,
    handle: OnceCell<Sharded<KafkaShard>>,
    admission: RequestMemory,
    connections: Rc<Connections>,
    address_counts: Rc<AddressCounts>,
    sessions: RefCell<Sessions>,
    watchers: Rc<SessionWatchers>,
    watchlists: Rc<Watchlists>,
    waits: Waits,
    load: RefCell<ShardCpuLoad>,
    share_partitions: Rc<SharePartitions>,
    share_sessions: RefCell<SessionTable>,
    share_session_places: Rc<Semaphore>,
    denials: Denials,
    accounts: Rc<Accounts>,
    all_accounts: Sharded<Accounts>,
    stats: KafkaStats,
    slow_log: Rc<SlowLog>,
    refusals: Refusals,
    sasl: SaslState,
    recorder: Option<Rc<Recorder>>,
    /// Used only on the shard [`telemetry::OWNER`].
    telemetry: RefCell<Instances>,
}

impl KafkaShard {
    pub(crate) fn new(
        cluster: Rc<ClusterShard>,
        KafkaParts { groups, transactions, audit }: KafkaParts,
        control: Box<dyn Any>,
        services: ServiceList,
        nodes: Arc<Nodes>,
        listeners: Vec<Arc<ClientListener>>,
        all_accounts: Sharded<Accounts>,
    ) -> Self {
        let slots = cluster.settings().max_incremental_fetch_session_cache_slots as usize;
        let share_partitions = groups.new_share_partitions();
        KafkaShard {
            telemetry: RefCell::new(Instances::new(cluster.settings().telemetry_memory_bytes as usize)),
            share_sessions: RefCell::new(SessionTable::new(share_partitions.budget().clone())),
            share_session_places: Semaphore::new(
                cluster.settings().group_share_max_share_sessions.unsigned_abs().into(),
            ),
            share_partitions,
            sessions: RefCell::new(Sessions::new(
                slots / usize::from(rt::shard_count()),
                cluster.limits().session_bytes,
            )),
            slow_log: Rc::new(SlowLog::new(cluster.clone())),
            cluster,
            groups,
            transactions,
            control,
            services,
            nodes,
            listeners,
            handle: OnceCell::new(),
            // All of the free memory can be taken, because nothing else uses the memory for
            // requests.
            admission: RequestMemory::of(rt::memory().free()),
            connections: Rc::default(),
            address_counts: Rc::default(),
            watchers: Rc::default(),
            watchlists: Rc::default(),
            waits: Waits::default(),
            load: RefCell::default(),
            denials: Denials::new(),
            accounts: all_accounts.local(),
            all_accounts,
            stats: KafkaStats::default(),
            refusals: Refusals::new(),
            sasl: SaslState::new(),
            recorder: audit.recorder(),
        }
    }

    /// Sets the handle to the server's parts on all shards. Must be called once, before the first
    /// request.
    pub(crate) fn join(&self, handle: Sharded<KafkaShard>) {
        assert!(self.handle.set(handle).is_ok(), "a shard is started once");
    }

    /// Returns the handle to the server's parts on all shards.
    pub(crate) fn sharded(&self) -> Sharded<KafkaShard> {
        *self.handle.get().expect("the handle is set before the first connection")
    }

    /// Returns this shard's view of the cluster.
    pub fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    /// Returns the limit for the length of names.
    pub fn name_limit(&self) -> ailurus_security::NameLimit {
        ailurus_cluster::name_limit(&self.settings())
    }

    /// Returns the current settings of this broker.
    pub fn settings(&self) -> Rc<BrokerConfig> {
        self.cluster.settings()
    }

    pub(crate) fn groups(&self) -> Groups {
        self.groups
    }

    /// Returns the nodes of this broker.
    pub fn nodes(&self) -> &Arc<Nodes> {
        &self.nodes
    }

    /// Returns the listeners of this broker, in the order of their indexes.
    pub fn listeners(&self) -> &[Arc<ClientListener>] {
        &self.listeners
    }

    /// Returns the cluster's brokers, as responses describe them.
    pub fn brokers(&self) -> BrokerDirectory<'_> {
        BrokerDirectory::new(&self.cluster, &self.nodes)
    }

    pub(crate) fn admission(&self) -> &RequestMemory {
        &self.admission
    }

    pub(crate) fn connections(&self) -> &Rc<Connections> {
        &self.connections
    }

    /// Returns the count of the connections from the addresses for which this shard is responsible.
    pub(crate) fn address_counts(&self) -> &Rc<AddressCounts> {
        &self.address_counts
    }

    /// Borrows the fetch sessions. The borrow must not be held across an await.
    pub(crate) fn sessions(&self) -> RefMut<'_, Sessions> {
        self.sessions.borrow_mut()
    }

    /// Returns the watchers of this shard's fetch sessions.
    pub(crate) fn watchers(&self) -> &Rc<SessionWatchers> {
        &self.watchers
    }

    /// Returns the watchlists of the partitions that this shard owns.
    pub(crate) fn watchlists(&self) -> &Rc<Watchlists> {
        &self.watchlists
    }

    pub(crate) fn denials(&self) -> &Denials {
        &self.denials
    }

    /// Returns the numbers of operations for which clients lacked the right.
    pub fn denial_counts(&self) -> DenialCounts {
        self.denials.counts()
    }

    /// Returns the state of quotas on this shard.
    pub fn accounts(&self) -> &Rc<Accounts> {
        &self.accounts
    }

    pub(crate) fn all_accounts(&self) -> Sharded<Accounts> {
        self.all_accounts
    }

    /// Borrows the ledger of quotas, which covers all shards.
    pub fn quota_ledger(&self) -> RefMut<'_, Ledger> {
        self.accounts.ledger()
    }

    pub(crate) fn waits(&self) -> &Waits {
        &self.waits
    }

    /// Borrows the recent load of this shard. The borrow must not be held across an await.
    pub(crate) fn load(&self) -> RefMut<'_, ShardCpuLoad> {
        self.load.borrow_mut()
    }

    pub(crate) fn share_partitions(&self) -> &SharePartitions {
        &self.share_partitions
    }

    /// Borrows the share sessions whose home is this shard. The borrow must not be held across an
    /// await.
    pub(crate) fn share_sessions(&self) -> RefMut<'_, SessionTable> {
        self.share_sessions.borrow_mut()
    }

    /// Returns the free places for share sessions. Those of shard 0 count for the whole broker.
    pub(crate) fn share_session_places(&self) -> &Rc<Semaphore> {
        &self.share_session_places
    }

    pub(crate) fn transactions(&self) -> Transactions {
        self.transactions
    }

    pub(crate) fn control(&self) -> &dyn Any {
        &*self.control
    }

    /// Returns the services of the broker.
    pub fn services(&self) -> &ServiceList {
        &self.services
    }

    pub(crate) fn sasl(&self) -> &SaslState {
        &self.sasl
    }

    /// Returns the metrics of SASL on this shard.
    pub fn sasl_counts(&self) -> SaslCounts {
        self.sasl.counts()
    }

    pub(crate) fn refusals(&self) -> &Refusals {
        &self.refusals
    }

    /// Returns the recorder of this shard's audit events, if `audit.enable` is set.
    pub fn recorder(&self) -> Option<&Recorder> {
        self.recorder.as_deref()
    }

    /// Borrows the clients that send metrics. The borrow must not be held across an await.
    ///
    /// # Panics
    /// On a shard other than [`telemetry::OWNER`].
    pub fn telemetry(&self) -> RefMut<'_, Instances> {
        assert_eq!(rt::this_shard(), telemetry::OWNER, "one shard knows all client instances");
        self.telemetry.borrow_mut()
    }

    /// Returns the metrics of this shard since the broker started.
    pub fn stats(&self) -> &KafkaStats {
        &self.stats
    }

    pub(crate) fn slow_log(&self) -> &Rc<SlowLog> {
        &self.slow_log
    }

    /// Returns the number of connections that this shard serves.
    pub fn connection_count(&self) -> usize {
        self.connections.count()
    }

    /// Returns the number of this shard's connections that are not authenticated yet.
    pub fn unauthenticated_count(&self) -> usize {
        self.connections.unauthenticated().count()
    }

    /// Returns the number of bytes that were read to load the groups that this shard serves now.
    pub fn group_loaded_bytes(&self) -> u64 {
        self.groups.loaded_bytes()
    }

    /// Returns the numbers of transactional ids and transactions that this shard coordinates.
    pub fn transaction_counts(&self) -> TransactionCounts {
        self.transactions.counts_here()
    }

    /// Returns the lag of the consumer groups that this shard serves.
    pub fn group_lags<'a>(&'a self, readable: &'a Readable) -> rt::BorrowingFuture<'a, Vec<GroupLag>> {
        Box::pin(async move { self.groups.lag_here(readable).await })
    }

    /// Returns the groups of this shard whose members read or wait for topics, with these topics.
    pub fn group_topics(&self) -> rt::BorrowingFuture<'_, Vec<(String, std::collections::BTreeSet<String>)>> {
        Box::pin(self.groups.member_topics_here())
    }

    /// Returns the free bytes of this shard's memory for requests, by what they are reserved for.
    pub fn request_memory_free(&self) -> [(&'static str, u64); 7] {
        self.admission.free()
    }
}
