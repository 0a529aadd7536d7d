//! One shard's part of tiered storage: the store, the memory for it, and its counters.

pub(crate) mod standing;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Deref;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore, Units};
use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, Revision, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError, Sharded};
use ailurus_tier::{ByteQuota, LoanClaim, ObjectSizes, SectionCache};
use bytes::Bytes;

use self::standing::StoreStanding;

/// Objects that a shard builds or writes at the same time. They share half of its memory.
const UPLOADS_MAX: u64 = 2;
/// The pause after a failed write. It doubles with each further one.
const RETRY_MIN: Duration = Duration::from_millis(200);
/// The longest pause after failures.
pub(crate) const RETRY_MAX: Duration = Duration::from_secs(10);
/// The least time between two log lines about the failures of one activity.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Time for which health shows a failure. A request that hangs fails again within this time.
const FAILURE_TIME: Duration = Duration::from_secs(150);

/// A write that fails after this time has met a slow link, and one that succeeds sooner has not.
const QUICK_WRITE_TIME: Duration = Duration::from_secs(10);
/// A write that succeeds after this time makes the next objects smaller.
const SLOW_WRITE_TIME: Duration = Duration::from_secs(60);
/// The size below which a slow link or a low rate does not shrink objects.
const SLOW_OBJECT_BYTES_MIN: usize = 64 << 10;
/// Under a byte rate, an object has at most the bytes of this many seconds.
const RATE_SECONDS: u64 = 2;

/// The object store of a broker, and each shard's limits for it.
#[derive(Clone)]
pub struct TieringOptions {
    /// The store.
    pub store: ObjectStore,
    /// The sizes of objects.
    pub sizes: ObjectSizes,
    /// The memory for sections that were read, in bytes. Uploads have as much, and lend it to the
    /// cache while they do not need it.
    pub cache_bytes: u64,
}

impl TieringOptions {
    /// Divides the `memory_bytes` of a shard evenly between uploads and reads.
    pub fn new(store: ObjectStore, memory_bytes: u64) -> TieringOptions {
        let sizes = ObjectSizes::within((memory_bytes / 2 / UPLOADS_MAX) as usize);
        TieringOptions { store, sizes, cache_bytes: memory_bytes / 2 }
    }

    /// Returns the options with a store that sends no write and no deletion, if it `is_read_only`.
    pub(crate) fn with_access(self, is_read_only: bool) -> TieringOptions {
        TieringOptions { store: if is_read_only { self.store.read_only() } else { self.store }, ..self }
    }
}

/// The counters of a shard since its start, and its standing with the store.
#[derive(Clone, Copy, Default, Debug)]
pub struct TieringStats {
    /// Objects written.
    pub uploads: u64,
    /// Bytes written.
    pub uploaded_bytes: u64,
    /// Bytes read.
    pub read_bytes: u64,
    /// Objects deleted.
    pub deletions: u64,
    /// Bytes read for checks of objects.
    pub scrubbed_bytes: u64,
    /// Passes of the scrubber over one partition that have ended.
    pub scrub_passes: u64,
    /// Damaged objects that were replaced.
    pub repairs: u64,
    /// Uploads, sweeps and checks of the store's owner that have failed.
    pub failures: u64,
    /// Whether the shard, or one of its leaders, must leave the store alone until an operator acts.
    pub is_refused: bool,
    /// Objects that the last sweep of this shard has left for lack of evidence.
    pub unknown_objects: u64,
}

/// Tiered storage on one shard. It dereferences to the shard's part of the cluster.
///
/// A broker without a store has one too, because it may lead tiered partitions, and reports that.
pub struct TieringShard {
    pub(crate) cluster: Rc<ClusterShard>,
    pub(crate) tiering: Option<Rc<Tiering>>,
    pub(crate) handle: OnceCell<Sharded<TieringShard>>,
    pub(crate) tasks: RefCell<Vec<rt::Task<()>>>,
    /// Set on shard 0 when the other shards must no longer be called.
    pub(crate) is_stopping: Cell<bool>,
}

impl Deref for TieringShard {
    type Target = ClusterShard;

    fn deref(&self) -> &ClusterShard {
        &self.cluster
    }
}

impl TieringShard {
    /// Returns this shard's counters, if the broker has an object store.
    pub fn stats(&self) -> Option<TieringStats> {
        self.tiering.as_deref().map(Tiering::stats)
    }

    pub(crate) fn tiering(&self) -> Option<&Rc<Tiering>> {
        self.tiering.as_ref()
    }

    pub(crate) fn shards(&self) -> Sharded<TieringShard> {
        *self.handle.get().expect("the handle was set at the start")
    }
}

/// One shard's cache, limits for uploads, and counters.
pub(crate) struct Tiering {
    pub(crate) cache: Rc<SectionCache>,
    pub(crate) sizes: ObjectSizes,
    /// One unit for each upload that may run.
    upload_turns: Rc<Semaphore>,
    /// The memory of one upload, in bytes.
    turn_bytes: u64,
    pub(crate) upload_quota: ByteQuota,
    /// The size of the objects that the link has carried in time.
    link_object_bytes: Cell<usize>,
    /// The partitions that upload without waiting for more records, each until this time.
    pub(crate) urgent: RefCell<BTreeMap<TopicIdPartition, rt::Instant>>,
    /// Notified when the offsets of groups must be saved before their interval has passed.
    pub(crate) groups_wanted: Notify,
    /// The cluster's revision when the offsets of groups were last saved, and the end that each
    /// partition of `__consumer_offsets` had then.
    pub(crate) saved_groups: RefCell<(Revision, BTreeMap<TopicIdPartition, Offset>)>,
    /// When the store last showed that it belongs to this cluster.
    pub(crate) ownership_checked_at: Cell<Option<rt::Instant>>,
    /// The results of the checks of the store's owner and of its saved state.
    pub(crate) standing: StoreStanding,
    /// The compacted partitions that have missed a round of uploads, because they were writing.
    pub(crate) missed_round: RefCell<BTreeSet<TopicIdPartition>>,
    /// Held while a manifest is written. Manifests must not wait for a backlog of uploads.
    pub(crate) manifest_turn: Rc<Semaphore>,
    /// Held while the owner of the store is checked, so that all writers share one check.
    pub(crate) ownership_turn: Rc<Semaphore>,
    /// The store has the cluster's state of this revision, as far as the controller has saved it.
    pub(crate) saved_revision: Cell<Revision>,
    /// The pause after the next failed write.
    retry_after: Cell<Duration>,
    /// The latest failure, with its time.
    failure: RefCell<Option<(rt::Instant, String)>>,
    stats: Cell<TieringStats>,
    /// The activities whose failures were logged in the window that began at this time.
    logged: RefCell<(rt::Instant, BTreeSet<&'static str>)>,
}

impl Tiering {
    pub(crate) fn new(options: &TieringOptions) -> Rc<Tiering> {
        Rc::new(Tiering {
            cache: SectionCache::borrowing(options.store.clone(), options.cache_bytes, options.cache_bytes),
            sizes: options.sizes,
            upload_turns: Semaphore::new(UPLOADS_MAX),
            turn_bytes: options.cache_bytes / UPLOADS_MAX,
            upload_quota: ByteQuota::default(),
            link_object_bytes: Cell::new(options.sizes.object_bytes),
            urgent: RefCell::default(),
            groups_wanted: Notify::new(),
            saved_groups: RefCell::default(),
            ownership_checked_at: Cell::new(None),
            standing: StoreStanding::default(),
            missed_round: RefCell::default(),
            manifest_turn: Semaphore::new(1),
            ownership_turn: Semaphore::new(1),
            saved_revision: Cell::default(),
            retry_after: Cell::new(RETRY_MIN),
            failure: RefCell::default(),
            stats: Cell::default(),
            logged: RefCell::new((rt::now(), BTreeSet::new())),
        })
    }

    pub(crate) fn store(&self) -> &ObjectStore {
        self.cache.store()
    }

    /// Waits for the memory of one object, which the caller has until it drops the result.
    pub(crate) async fn upload_turn(&self) -> (LoanClaim, Units) {
        let turn = self.upload_turns.acquire(1).await;
        (self.cache.reclaim(self.turn_bytes).await, turn)
    }

    pub(crate) fn stats(&self) -> TieringStats {
        let is_refused = self.standing.refusal.borrow().is_some() || !self.standing.behind.borrow().is_empty();
        let (read_bytes, unknown_objects) = (self.cache.read_bytes(), self.standing.unknown.borrow().count);
        TieringStats { read_bytes, is_refused, unknown_objects, ..self.stats.get() }
    }

    pub(crate) fn count(&self, change: impl FnOnce(&mut TieringStats)) {
        let mut stats = self.stats.get();
        change(&mut stats);
        self.stats.set(stats);
    }

    /// Returns the sizes for new objects, which are smaller on a slow link and under a low `rate`.
    pub(crate) fn upload_sizes(&self, rate: Option<u64>) -> ObjectSizes {
        let of_rate = rate.map_or(usize::MAX, |rate| rate.saturating_mul(RATE_SECONDS) as usize);
        self.sizes.at_most(self.link_object_bytes.get().min(of_rate).max(self.slow_object_bytes()))
    }

    fn slow_object_bytes(&self) -> usize {
        SLOW_OBJECT_BYTES_MIN.min(self.sizes.object_bytes / 4)
    }

    /// Writes an object once, and adapts the size of the next ones to the time that it took.
    pub(crate) async fn write(&self, name: &str, parts: Vec<Bytes>) -> Result<(), ObjectStoreError> {
        let (bytes, begun) = (parts.iter().map(Bytes::len).sum::<usize>(), rt::now());
        let result = self.store().put(name.to_owned(), parts).await;
        let (took, size) = (begun.elapsed(), self.link_object_bytes.get());
        let size = match result {
            // A much smaller object shows nothing about the right size.
            _ if bytes < size / 16 => size,
            Err(_) if took >= QUICK_WRITE_TIME => size.min(bytes / 4),
            Ok(()) if took >= SLOW_WRITE_TIME => size.min(bytes / 2),
            Ok(()) if took < QUICK_WRITE_TIME => size.max(2 * bytes),
            _ => size,
        };
        self.link_object_bytes.set(size.clamp(self.slow_object_bytes(), self.sizes.object_bytes));
        result
    }

    /// Counts an object of this size that the store has confirmed.
    pub(crate) fn note_write(&self, bytes: u64) {
        self.retry_after.set(RETRY_MIN);
        self.count(|stats| {
            stats.uploads += 1;
            stats.uploaded_bytes += bytes;
        });
    }

    /// Waits after a failure. The time is spread, so that shards do not return all at once.
    pub(crate) async fn pause(&self) {
        let pause = self.retry_after.replace((2 * self.retry_after.get()).min(RETRY_MAX));
        rt::sleep(pause / 2 + Duration::from_millis(rt::random_below(pause.as_millis() as u64 / 2))).await;
    }

    /// Returns the latest failure as a sentence, if it was recent.
    pub(crate) fn recent_failure(&self) -> Option<String> {
        self.failure.borrow().as_ref().filter(|(at, _)| at.elapsed() < FAILURE_TIME).map(|(_, text)| text.clone())
    }

    /// Counts a failure of `activity`, and logs it unless one was logged recently.
    pub(crate) fn note_failure(&self, activity: &'static str, error: &dyn Display) {
        self.count(|stats| stats.failures += 1);
        self.failure.replace(Some((rt::now(), format!("{activity} has failed: {error}"))));
        let mut logged = self.logged.borrow_mut();
        if logged.0.elapsed() >= LOG_INTERVAL {
            *logged = (rt::now(), BTreeSet::new());
        }
        if logged.1.insert(activity) {
            tracing::warn!(%error, "{activity} has failed, and is repeated");
        }
    }
}
