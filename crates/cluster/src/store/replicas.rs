//! The reconciler's access to the object store: sections for the replicas that it opens, and the
//! lists from which refounded partitions continue.

use std::any::Any;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_model::{Term, TopicIdPartition};
use ailurus_partition::TierEntry;
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;
use ailurus_storage::{Log, StorageError};
use ailurus_tier::{SectionCache, TierCompaction, TierRoot};

use crate::metadata::restore::RestorePoint;

/// Creates a shard's [`ReplicaStore`]. It is called once on each shard, before a replica opens.
pub type StoreOpener = Arc<dyn Fn(&BrokerConfig) -> Rc<dyn ReplicaStore> + Send + Sync>;

/// The object store, as far as a shard needs it to open replicas.
pub trait ReplicaStore: Any {
    /// Returns the cache through which the shard's partitions read the store.
    fn sections(&self) -> &Rc<SectionCache>;

    /// Returns the root that the store has for a partition, if the founder may continue it.
    ///
    /// # Errors
    /// The reason why the founder must wait.
    fn find_root(&self, request: ListRequest) -> rt::BorrowingFuture<'_, Result<Option<TierRoot>, String>>;
}

/// A founder's request for the list of its partition.
#[derive(Clone, Copy)]
pub struct ListRequest {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The refounding that the founder is about to perform.
    pub refoundings: u16,
    /// Set if the partition was restored.
    pub restore_point: Option<RestorePoint>,
    /// The id under which this cluster owns the store. A read-only cluster has none.
    pub owner: Option<u128>,
}

/// Gives `log` the `stored` root, unless its own list is at least as far. The log must be refounded
/// afterwards, with this number of `refoundings`.
pub(crate) async fn adopt(log: &Rc<Log>, mut stored: TierRoot, refoundings: u16) -> Result<(), StorageError> {
    let progress = |root: &TierRoot| (root.end(), root.compaction().steps, root.own_end(), root.start());
    let own = TierEntry::last_in(log).and_then(|tier| TierRoot::decode(log.id().topic, &tier.list));
    let is_ahead = own.as_ref().map_or(stored.end().0 > 0, |own| progress(&stored) > progress(own));
    // No replica has deleted a record for a tentative list, and only one may continue it.
    if !is_ahead || (stored.is_tentative() && log.end_offset() >= stored.end()) {
        return Ok(());
    }
    if stored.is_tentative() {
        stored = stored.with_compaction(TierCompaction::default());
    }
    if let Some(own) = own {
        stored = stored.trimmed(own.start());
    }
    rt::rare!("tiering: a refounded partition continues from the store");
    let (start, end, term) = (stored.start(), stored.end(), stored.term_of(stored.end()).unwrap_or(Term(0)));
    tracing::warn!(partition = %log.id().topic, %start, %end, "a partition continues with its records in the object store");
    TierEntry { start, end, list: stored.encode() }.adopt(log, term, refoundings).await
}
