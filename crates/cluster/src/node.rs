//! Starts and stops the cluster service of a broker.
//!
//! Start: the storage of each shard finds its logs. Shard 0 opens the controller's log and reads
//! the state of the cluster. Every replica on this broker is placed on a shard, if possible on the
//! one where its log was found. Then all shards apply the state and open their replicas, and the
//! broker registers with the controller. Last, the files of removed replicas are deleted. A stop
//! does the reverse.
//!
//! Invariants:
//!
//! - A broker that was started before has its identity and its controller's log, or it does not
//!   start.
//! - Files are deleted only after the registration of this start was applied here. The state that
//!   a broker finds on its own disk may be old, and lack the delta that placed a replica.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::{NodeId, OwnerEpoch, ReplicaId, ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, TopicOverrides};
use ailurus_storage::{DataDir, LogConfig, LogId, Storage, StorageConfig, StorageError};

use crate::change::{CONTROLLER, CONTROLLER_REPLICA, Delta};
use crate::cluster::{Cluster, ClusterOptions, Opened};
use crate::command::Command;
use crate::controller::{Controller, ReplayError, Unavailable};
use crate::events::{Event, events};
use crate::housekeeping;
use crate::identity::{Identity, IdentityError, PartialIdentity};
use crate::placement::Placement;
use crate::state::ClusterState;
use crate::view::View;

/// Value of `segment.bytes` for the controller's log.
const CONTROLLER_SEGMENT_BYTES: u64 = 4 << 20;
/// Limit for the time that a start waits for partitions. A partition that cannot be opened is
/// retried forever.
const OPENED_MAX: Duration = Duration::from_secs(10);

/// The reason why a broker did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The storage could not be opened, or reported an error later.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The broker's identity could not be loaded or stored.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The controller's log could not be opened.
    #[error("the controller's log could not be opened: {0}")]
    Open(#[from] ailurus_partition::OpenError),
    /// This broker could not become the controller.
    #[error("the controller could not become the leader of its log: {0}")]
    Lead(#[from] ailurus_partition::LeadError),
    /// The controller's log could not be replayed.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// The controller's log is missing from a data directory that contained it.
    #[error(
        "the controller's log, which lists all topics, is missing from the data directory; a part of journal/0 or \
         topics/ was removed or not copied"
    )]
    HistoryMissing,
    /// The controller's log did not accept an entry.
    #[error("the controller's log could not be written")]
    Unavailable,
}

/// Starts the cluster service on all shards. Must be called on shard 0. When this function returns,
/// all partitions are open, except those that cannot be opened or take longer than ten seconds.
///
/// # Errors
/// [`StartError`].
pub async fn start(options: ClusterOptions) -> Result<Sharded<Cluster>, StartError> {
    assert_eq!(rt::this_shard(), ShardId(0), "the controller runs on shard 0");
    let data_dir = Rc::new(DataDir::open(&options.storage, rt::shard_count()).await?);
    let (dir, wanted) = (options.storage.dir.clone(), wanted_node(options.settings.config().node_id));
    let stored = PartialIdentity::load(&dir, wanted).await?;
    let is_new = stored.is_none();
    let stored = stored.unwrap_or_else(|| PartialIdentity::invent(wanted));
    let has_directory_id = stored.directory.is_some();
    let stores = Sharded::start(|_| Store::default()).await;
    let store = stores.local();
    *store.data_dir.borrow_mut() = Some(data_dir.clone());
    let logs = open_storage(stores, &options.storage).await?;
    let snapshot = store.open_controller(stored.node, is_new, &options.storage).await?;
    let state = state_of(&snapshot);
    let registered = state.broker(stored.node).and_then(|broker| broker.directory);
    let identity = stored.complete(registered);
    let unknown = data_dir.logs_except(kept_logs(&state, identity.node, &logs)).await?;
    if is_new {
        check_unused(&identity, &state, !unknown.is_empty() || logs.iter().any(is_users))?;
    }
    let placed = place_all(&state, identity.node, &logs);
    let cluster = start_service(&identity, options, stores).await;
    cluster
        .map_async(Lane::Cluster, move |local: Rc<Cluster>| {
            let (snapshot, placed) = (snapshot.clone(), placed.clone());
            async move { take_up(&local, &snapshot, &placed).await }
        })
        .await;
    if !is_new && !has_directory_id {
        // The directory id must be durable before the controller learns it.
        identity.keep(&dir).await?;
    }
    let local = cluster.local();
    start_controller(&local);
    let register = Command::RegisterBroker(local.registration());
    local.submit(register).await.map_err(|Unavailable| StartError::Unavailable)?;
    if is_new {
        identity.keep(&dir).await?;
    }
    remove_leftovers(cluster, &data_dir, unknown, &logs).await;
    Ok(cluster)
}

/// Asks all shards to flush all appended entries as soon as possible, ahead of the first steps of
/// [`stop`]. Does not wait for the flushes, because on a full disk they may never complete.
pub fn hasten(cluster: Sharded<Cluster>) {
    let flush = |local: Rc<Cluster>| {
        // Hold only the storage, because the service may be dropped before the flush completes.
        let storage = local.storage().clone();
        async move { storage.flush_all().await }
    };
    for shard in 0..rt::shard_count() {
        drop(cluster.on_async(ShardId(shard), Lane::Cluster, flush));
    }
}

/// Stops the service: first the partitions, then the controller, then the storage, which flushes
/// its journals and marks them as cleanly closed.
pub async fn stop(cluster: Sharded<Cluster>) {
    let views = cluster.local().views();
    cluster.map_async(Lane::Cluster, |local: Rc<Cluster>| async move { local.close_partitions().await }).await;
    cluster.local().close_controller();
    // Reports about leaders may still be in the queues between shards. A message from each shard to
    // all shards arrives behind them.
    let behind = move |_: Rc<Cluster>| async move { cluster.map(Lane::Cluster, |_: &Rc<Cluster>| ()).await };
    cluster.map_async(Lane::Cluster, behind).await;
    let shut = |local: Rc<Cluster>| async move { local.storage().shutdown().await };
    cluster.map_async(Lane::Cluster, shut).await;
    cluster.stop().await;
    views.stop().await;
}

/// The storage of one shard, from its opening until the cluster service takes it over. If the start
/// fails, the storage runs until the process ends.
#[derive(Default)]
struct Store {
    /// The lock on the data directory. Only shard 0 has it.
    data_dir: RefCell<Option<Rc<DataDir>>>,
    opened: RefCell<Option<Opened>>,
}

impl Store {
    /// Opens this shard's storage and returns the logs that it found.
    async fn open(&self, config: StorageConfig) -> Result<Vec<(ReplicaId, TopicIdPartition)>, StorageError> {
        let (storage, logs) = Storage::open(config, rt::this_shard()).await?;
        let named = logs.iter().map(|log| (log.id().replica, log.id().topic)).collect();
        let logs = logs.into_iter().filter(|log| log.id().replica != CONTROLLER_REPLICA).collect();
        *self.opened.borrow_mut() = Some(Opened { storage, logs, controller: None, data_dir: None });
        Ok(named)
    }

    /// Opens the controller on this shard, which is shard 0, and returns the state that its log
    /// describes. The log may be missing only if the broker `is_new`.
    async fn open_controller(
        &self,
        node: NodeId,
        is_new: bool,
        config: &StorageConfig,
    ) -> Result<Arc<Delta>, StartError> {
        let storage = self.opened.borrow().as_ref().expect("the storage was opened").storage.clone();
        match open_controller(&storage, node, is_new, config).await {
            Ok((controller, snapshot)) => {
                self.opened.borrow_mut().as_mut().expect("the storage was opened").controller = Some(controller);
                Ok(snapshot)
            }
            Err(error) => {
                // Logs why the controller's log cannot be read. Other offline logs are reported
                // later, when the names of their topics are known.
                housekeeping::log_offline(&storage, &ClusterState::default());
                Err(error)
            }
        }
    }

    fn take(&self) -> Opened {
        let opened = self.opened.take().expect("the storage was opened");
        Opened { data_dir: self.data_dir.take(), ..opened }
    }
}

/// Starts the service on all shards, with the storage that was opened there.
async fn start_service(identity: &Identity, options: ClusterOptions, stores: Sharded<Store>) -> Sharded<Cluster> {
    let (node, settings) = (identity.node, options.settings.clone());
    let views = Sharded::start(move |_| View::new(node, settings.clone())).await;
    let identity = identity.clone();
    let make = move |_| Cluster::new(identity.clone(), options.clone(), views, stores.local().take());
    let cluster = Sharded::start(make).await;
    cluster.map(Lane::Cluster, move |local: &Rc<Cluster>| local.connect(cluster)).await;
    stores.stop().await;
    cluster
}

async fn open_controller(
    storage: &Storage,
    node: NodeId,
    is_new: bool,
    config: &StorageConfig,
) -> Result<(Rc<Controller>, Arc<Delta>), StartError> {
    // The cluster's history is never deleted by age or size, only by a snapshot that covers it. A
    // segment file is deleted when the snapshot covers all of it.
    let log_config = LogConfig {
        retention_ms: None,
        retention_bytes: None,
        segment_bytes: CONTROLLER_SEGMENT_BYTES,
        internal: true,
        ..LogConfig::default()
    };
    let id = LogId { replica: CONTROLLER_REPLICA, topic: CONTROLLER, owner_epoch: OwnerEpoch(1) };
    let log = match storage.find_log(id, log_config.clone()).await {
        Ok(Some(log)) => log,
        Ok(None) if is_new => storage.create_log(id, log_config).await?,
        // The directory of the log exists, but the journal that refers to it does not.
        Ok(None) | Err(StorageError::NotHere(_)) => return Err(StartError::HistoryMissing),
        Err(error) => return Err(error.into()),
    };
    // Use Kafka's defaults regardless of the broker's settings. The latter are meant for users'
    // topics and may not suit this log, whose records have no keys, for example.
    let settings = Rc::new(TopicOverrides::default().config(&BrokerSettings::default()));
    let partition = Partition::open_alone(log, node, settings).await?;
    partition.lead().await?;
    // A start reads the journal anyway. The history of the controller's log must be short in
    // comparison.
    let history_bytes_min = config.journal_file_bytes / 64;
    Ok(Controller::open(partition, history_bytes_min).await?)
}

/// Applies the state that the controller's log describes to one shard, and opens the replicas that
/// the shard owns.
async fn take_up(cluster: &Rc<Cluster>, snapshot: &Delta, placed: &[(TopicIdPartition, ShardId)]) {
    cluster.view().apply(snapshot, placed);
    cluster.reconciler().reconfigure(snapshot);
    cluster.run_in_background(housekeeping::start(cluster));
    cluster.reconciler().reconcile(placed.iter().map(|(partition, _)| *partition));
    cluster.reconciler().until_opened(OPENED_MAX).await;
}

/// Starts the controller. From now on, each committed delta is sent to all shards, with the
/// shards of the replicas that it places on this broker.
fn start_controller(cluster: &Rc<Cluster>) {
    let controller = cluster.controller().expect("the controller is opened before it is started");
    let cluster = cluster.clone();
    controller.start(move |delta| {
        let cluster = cluster.clone();
        async move { publish(&cluster, delta).await }
    });
}

async fn publish(cluster: &Cluster, delta: Arc<Delta>) {
    let placed = Arc::new(cluster.view().place(&delta));
    let events = events(&cluster.state(), &cluster.layers(), cluster.node(), &delta);
    let take_in = move |local: &Rc<Cluster>| local.apply(&delta, &placed);
    cluster.sharded().map(Lane::Cluster, take_in).await;
    events.iter().for_each(Event::log);
}

/// Deletes what interrupted removals have left: logs that belong to no replica, and the directories
/// `unknown`, which belonged to none when the start began. The state must be current.
async fn remove_leftovers(cluster: Sharded<Cluster>, data_dir: &DataDir, unknown: Vec<PathBuf>, logs: &[FoundLog]) {
    cluster
        .map_async(Lane::Cluster, |local: Rc<Cluster>| async move { local.reconciler().remove_orphans().await })
        .await;
    if unknown.is_empty() {
        return;
    }
    rt::rare!("cluster: a start finds files of a removed replica");
    let local = cluster.local();
    let kept = kept_logs(&local.state(), local.node(), logs);
    let removed = match data_dir.logs_except(kept).await {
        Ok(leftovers) => {
            data_dir.remove_logs(leftovers.into_iter().filter(|dir| unknown.contains(dir)).collect()).await
        }
        Err(error) => Err(error),
    };
    if let Err(error) = removed {
        tracing::error!(%error, "files of removed replicas could not be deleted");
    }
}

/// A log that storage found, with the shard that has it.
type FoundLog = (ReplicaId, TopicIdPartition, ShardId);

/// Opens the storage of all shards. Returns the logs in their journals.
async fn open_storage(stores: Sharded<Store>, config: &StorageConfig) -> Result<Vec<FoundLog>, StorageError> {
    let config = config.clone();
    let open = move |store: Rc<Store>| {
        let config = config.clone();
        async move { store.open(config).await }
    };
    let found = stores.map_async(Lane::Cluster, open).await;
    let mut logs = Vec::new();
    for (shard, found) in found.into_iter().enumerate() {
        logs.extend(found?.into_iter().map(|(replica, partition)| (replica, partition, ShardId(shard as u16))));
    }
    Ok(logs)
}

/// Returns the state that results from a first delta.
fn state_of(delta: &Delta) -> ClusterState {
    let mut state = ClusterState::default();
    state.apply(delta);
    state
}

/// Checks that a data directory without an identity has never been used. The directory is new, or
/// its first start ended before it stored the identity. In the latter case the state may contain
/// the registration of this broker, but nothing else.
fn check_unused(identity: &Identity, state: &ClusterState, has_logs: bool) -> Result<(), IdentityError> {
    let other = state.nodes().find(|node| *node != identity.node);
    match other {
        _ if has_logs || !state.is_unused() => Err(IdentityError::Missing),
        Some(kept) => Err(IdentityError::OtherNode { wanted: identity.node, kept }),
        None => Ok(()),
    }
}

fn is_users(log: &FoundLog) -> bool {
    log.0 != CONTROLLER_REPLICA
}

/// Returns the logs whose directories must be kept: those of the replicas on `node`, and those that
/// a journal still refers to. Any other directory belongs to a replica whose removal was
/// interrupted, and the journal files that referred to it have been retired since.
fn kept_logs(state: &ClusterState, node: NodeId, logs: &[FoundLog]) -> Vec<(TopicIdPartition, ReplicaId)> {
    let found = logs.iter().map(|(replica, partition, _)| (*partition, *replica));
    replicas_on(node, state).chain(found).chain([(CONTROLLER, CONTROLLER_REPLICA)]).collect()
}

/// Places every replica on this broker, `node`: on the shard where its log was found, or else where
/// [`Placement`] puts it.
fn place_all(state: &ClusterState, node: NodeId, logs: &[FoundLog]) -> Arc<Vec<(TopicIdPartition, ShardId)>> {
    let mut placement = Placement::new(rt::shard_count());
    for (replica, partition, shard) in logs {
        if state.partition(*partition).and_then(|placed| placed.replica_on(node)) == Some(*replica) {
            placement.put(*partition, *shard);
        }
    }
    Arc::new(replicas_on(node, state).map(|(partition, _)| (partition, placement.place(partition))).collect())
}

fn replicas_on(node: NodeId, state: &ClusterState) -> impl Iterator<Item = (TopicIdPartition, ReplicaId)> + '_ {
    let partitions = state.topics().flat_map(|topic| topic.iter());
    partitions.filter_map(move |(partition, placed)| Some((partition, placed.replica_on(node)?)))
}

/// Returns the node id in the settings, if there is one.
fn wanted_node(node_id: i32) -> Option<NodeId> {
    (node_id >= 0).then_some(NodeId(node_id))
}
