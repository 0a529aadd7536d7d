//! The storage of all shards during a start, and the logs that it has found.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_model::{NodeId, Offset, OwnerEpoch, ReplicaId, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_storage::{DataDir, LogConfig, LogId, ScannedJournal, Storage, StorageConfig, StorageError};

use crate::metadata::change::CONTROLLER;
use crate::metadata::state::{ClusterState, PartitionState};
use crate::node::identity::Identity;
use crate::shard::shard_assignment::Placement;

/// A log that storage found in a journal.
pub(super) struct FoundLog {
    pub(super) partition: TopicIdPartition,
    pub(super) replica: ReplicaId,
    pub(super) shard: ShardId,
    pub(super) end: Offset,
}

/// The journal of one shard, once it was read.
type Scan = RefCell<Option<ScannedJournal>>;

/// The storage of one shard, once it is open.
pub(super) type StorageSlot = RefCell<Option<Rc<Storage>>>;

/// The storage of all shards, from its opening until the cluster service takes it over. If the
/// start fails later, the storage runs until the process ends.
pub(super) struct Stores {
    /// The lock on the data directory.
    pub(super) data_dir: Rc<DataDir>,
    pub(super) shards: Sharded<StorageSlot>,
    pub(super) logs: Vec<FoundLog>,
}

impl Stores {
    /// Opens the storage of all shards. After an error, no storage runs.
    pub(super) async fn open(config: &StorageConfig) -> Result<Stores, StorageError> {
        let data_dir = Rc::new(DataDir::open(config, rt::shard_count()).await?);
        let (shards, scans) =
            (Sharded::start(|_| StorageSlot::default()).await, Sharded::start(|_| Scan::default()).await);
        let found = open_shards(shards, scans, config.clone()).await;
        scans.stop().await;
        match found {
            Ok(found) => Ok(Stores { data_dir, shards, logs: found.into_iter().flatten().collect() }),
            Err(error) => {
                // Dropping a storage ends its tasks without marking its journal as cleanly closed.
                shards.stop().await;
                Err(error)
            }
        }
    }

    /// Returns the storage of shard 0.
    pub(super) fn storage(&self) -> Rc<Storage> {
        self.shards.local().borrow().clone().expect("the storage was opened")
    }

    /// Returns whether the data directory has the log of a partition, in a journal or in segments.
    pub(super) async fn has_partitions(&self, controller: ReplicaId) -> Result<bool, StorageError> {
        let found = self.logs.iter().map(|log| (log.partition, log.replica));
        let unknown = self.data_dir.logs_except(found.chain([(CONTROLLER, controller)]).collect::<Vec<_>>()).await?;
        Ok(!unknown.is_empty() || self.logs.iter().any(|log| log.partition != CONTROLLER || log.replica != controller))
    }

    /// Returns the end offset of a replica, or `None` if the data directory has no log of it.
    pub(super) async fn end_of(
        &self,
        topic: TopicIdPartition,
        replica: ReplicaId,
    ) -> Result<Option<Offset>, StorageError> {
        if let Some(log) = self.logs.iter().find(|log| log.replica == replica) {
            return Ok(Some(log.end));
        }
        // After a change of the number of shards, no journal has the log yet.
        let log =
            self.storage().find_log(LogId { replica, topic, owner_epoch: OwnerEpoch(1) }, LogConfig::keeping()).await?;
        Ok(log.map(|log| log.end_offset()))
    }

    /// Returns the directories of replicas whose removal was interrupted: neither `state` nor a
    /// journal refers to them.
    pub(super) async fn leftovers(&self, state: &ClusterState, own: &Identity) -> Result<Vec<PathBuf>, StorageError> {
        let found = self.logs.iter().map(|log| (log.partition, log.replica));
        let kept = state.replicas_on(own.node).chain(found).chain([(CONTROLLER, own.controller_replica)]);
        self.data_dir.logs_except(kept.collect::<Vec<_>>()).await
    }

    /// Places every replica on this broker, `node`: on the shard where its log was found, or else
    /// where [`Placement`] puts it.
    pub(super) fn place_all(&self, state: &ClusterState, node: NodeId) -> Arc<Vec<(TopicIdPartition, ShardId)>> {
        let mut placement = Placement::new(rt::shard_count());
        placement.set_open((0..rt::active_shards().into()).collect());
        for log in &self.logs {
            if state.partition(log.partition).and_then(|placed| placed.replica_on(node)) == Some(log.replica) {
                placement.put(log.partition, log.shard);
            }
        }
        let partitions = state.topics().flat_map(|topic| topic.iter());
        let rank = |(partition, placed): (_, &PartitionState)| {
            Some((partition, placed.brokers().position(|broker| broker == node)?))
        };
        Arc::new(placement.place_all(partitions.filter_map(rank).collect()))
    }
}

/// Reads the journals of all shards, and opens each log on the shard that owned it last.
async fn open_shards(
    shards: Sharded<StorageSlot>,
    scans: Sharded<Scan>,
    config: StorageConfig,
) -> Result<Vec<Vec<FoundLog>>, StorageError> {
    let epochs = scans.map_async(Lane::Cluster, move |scan| scan_shard(scan, config.clone())).await;
    let mut epochs = epochs.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    epochs.sort_unstable();
    let outdated: Vec<_> =
        epochs.windows(2).filter(|pair| pair[0].0 == pair[1].0 && pair[0] < pair[1]).map(|pair| pair[0]).collect();
    let open = move |slot| open_shard(slot, scans.local().take().expect("the journal was read"), outdated.clone());
    shards.map_async(Lane::Cluster, open).await.into_iter().collect()
}

async fn scan_shard(scan: Rc<Scan>, config: StorageConfig) -> Result<Vec<(ReplicaId, OwnerEpoch)>, StorageError> {
    let scanned = Storage::scan(config, rt::this_shard()).await?;
    Ok(scan.borrow_mut().insert(scanned).owner_epochs())
}

async fn open_shard(
    slot: Rc<StorageSlot>,
    scanned: ScannedJournal,
    outdated: Vec<(ReplicaId, OwnerEpoch)>,
) -> Result<Vec<FoundLog>, StorageError> {
    let storage = scanned.open(&outdated).await?;
    let (shard, logs) = (rt::this_shard(), storage.logs());
    slot.replace(Some(storage));
    let found = logs.iter().map(|log| FoundLog {
        partition: log.id().topic,
        replica: log.id().replica,
        shard,
        end: log.end_offset(),
    });
    Ok(found.collect())
}
