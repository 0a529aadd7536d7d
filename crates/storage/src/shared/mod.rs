//! The state that all logs of a shard share and that belongs to no single log: the journal, the
//! cache and the open files of the segments, the spill files, the memory budget of the tails, and
//! the signals between the logs and the background tasks of the shard.
//!
//! Every log holds a reference to it. It does not know the logs: a log reports by how much its own
//! numbers changed, and this module adds them up.

pub(crate) mod interval;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore, Watch};
use ailurus_model::{ReplicaId, ShardId};
use ailurus_rt as rt;

use crate::config::StorageConfig;
use crate::erasures::Erasures;
use crate::journal::Journal;
use crate::offline::OfflineReports;
use crate::segment::SegmentShard;
use crate::spill::SpillFiles;

/// Stalled logs together may fill one part in this many of the tails' memory. A log is stalled if
/// its entries are flushed here and not committed, for example because too few replicas are
/// reachable. Its tail cannot be drained, so without a limit it would take the memory of all other
/// logs.
const STALLED_SHARE: u64 = 2;
const _: () = assert!(STALLED_SHARE >= 2, "logs that make progress keep at least half of the memory");

/// Commits are delayed so that the free memory of the tails would last for this time.
const FREE_MEMORY_LASTS: Duration = Duration::from_millis(200);

/// Time from a restart until the first round of retention and compaction. The logs have their
/// settings and their leaders by then.
const FIRST_CLEAN_AFTER: Duration = Duration::from_secs(2);

/// The state that all logs of a shard share.
pub(crate) struct SharedStorage {
    /// Number of shards that share the disk.
    pub(crate) shards: u16,
    /// Whether the previous run ended with a clean stop, as the journal shows it.
    pub(crate) found_clean: bool,
    pub(crate) config: Rc<StorageConfig>,
    pub(crate) journal: Rc<Journal>,
    pub(crate) segments: Rc<SegmentShard>,
    pub(crate) spill: SpillFiles,
    /// Memory of all tails in bytes.
    tail_bytes: Cell<u64>,
    /// Uncommitted bytes of all stalled logs.
    stalled_bytes: Cell<u64>,
    /// Bytes that can be drained from large tails; see [`SharedStorage::has_full_round`].
    ready_bytes: Cell<u64>,
    /// The logs with these tails.
    large: RefCell<BTreeSet<ReplicaId>>,
    /// Notified when a log should be compacted before the next round.
    pub(crate) compact: Notify,
    /// Whether a shared log start has moved, and the records before it are not removed yet.
    pub(crate) start_moved: Watch<bool>,
    /// Held while logs are drained together. Each log stays locked until the shared flush has
    /// ended, so two such rounds at the same time could wait for each other forever.
    pub(crate) drains: Rc<Semaphore>,
    /// Held while journal files are retired, so that entries are not carried forward twice.
    pub(crate) retiring: Rc<Semaphore>,
    /// The file system of the segments, if it can be flushed as a whole.
    pub(crate) volume: Option<rt::fs::Volume>,
    pub(crate) erasures: Erasures,
    /// The time of the first round of retention and compaction, if it is earlier than usual.
    first_clean: Cell<Option<rt::Instant>>,
    /// Interval at which retention, overdue segments and compaction are checked.
    clean_interval: Cell<Duration>,
    /// Notified when `clean_interval` has changed.
    clean_interval_changed: Notify,
    /// Whether appends of clients are refused because the free disk space is below its reserve.
    full: Cell<bool>,
    counts: Cell<DrainCounts>,
    pub(crate) offline: OfflineReports,
}

/// Counters of the work that moves entries from tails to segments, since the start of the process.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DrainCounts {
    /// Number of times a log was drained.
    pub logs: u64,
    /// Bytes written to segments.
    pub bytes: u64,
    /// Bytes written to spill files.
    pub spilled_bytes: u64,
    /// Bytes that have left the tails and stay in the journal's files.
    pub kept_bytes: u64,
    /// Number of times all logs were checked for a drain.
    pub scans: u64,
    /// Number of flushes of a single segment file.
    pub flushes: u64,
    /// Number of flushes of the whole file system, each for many logs at once.
    pub fs_flushes: u64,
    /// Bytes of entries that were written again at the journal's head instead of being drained.
    pub carried_bytes: u64,
    /// Checkpoints that were written only to free a journal file.
    pub checkpoints: u64,
}

impl SharedStorage {
    /// Creates the shared state. The tails are still empty.
    pub(crate) fn new(
        shards: u16,
        found_clean: bool,
        config: Rc<StorageConfig>,
        journal: Rc<Journal>,
        segments: Rc<SegmentShard>,
        spill: SpillFiles,
        volume: Option<rt::fs::Volume>,
    ) -> Rc<Self> {
        Rc::new(SharedStorage {
            shards,
            found_clean,
            clean_interval: Cell::new(config.clean_interval),
            clean_interval_changed: Notify::new(),
            config,
            journal,
            segments,
            spill,
            tail_bytes: Cell::new(0),
            stalled_bytes: Cell::new(0),
            ready_bytes: Cell::new(0),
            large: RefCell::default(),
            compact: Notify::new(),
            start_moved: Watch::new(false),
            drains: Semaphore::new(1),
            retiring: Semaphore::new(1),
            volume,
            erasures: Erasures::default(),
            first_clean: Cell::new(None),
            full: Cell::new(false),
            counts: Cell::default(),
            offline: OfflineReports::default(),
        })
    }

    /// Sets the interval at which retention, overdue segments and compaction are checked.
    pub(crate) fn set_clean_interval(&self, interval: Duration) {
        self.clean_interval.set(interval);
        self.clean_interval_changed.notify_all();
    }

    /// Lets the first round of retention and compaction begin soon. A broker that is restarted
    /// within each interval would otherwise never have one.
    pub(crate) fn clean_soon(&self) {
        self.first_clean.set(Some(rt::now() + FIRST_CLEAN_AFTER));
    }

    /// Waits for one interval. If the interval changes meanwhile, the new one counts from the
    /// beginning of the wait.
    pub(crate) async fn until_clean_is_due(&self) {
        let begun = rt::now();
        loop {
            let changed = self.clean_interval_changed.notified();
            let due = begun + self.clean_interval.get();
            let left = self.first_clean.get().filter(|first| begun < *first && *first < due).unwrap_or(due) - rt::now();
            if !interval::wait(left, changed).await {
                return;
            }
        }
    }

    /// Updates the memory budget after the memory of one tail changed from `before` to `after`
    /// bytes.
    pub(crate) fn tail_changed(&self, before: u64, after: u64) {
        let held = self.tail_bytes.get();
        assert!(before <= held, "a tail gives back {before} bytes, but all tails have {held}");
        let now = held + after - before;
        self.tail_bytes.set(now);
        if (held == 0 && now > 0) || (!self.is_pressing(held) && self.is_pressing(now)) {
            self.wake_drain();
        }
        if held >= self.config.tail_bytes_max && now < self.config.tail_bytes_max {
            self.journal.space_freed().notify_all();
        }
    }

    /// Returns the memory of all tails in bytes.
    pub(crate) fn tail_bytes(&self) -> u64 {
        self.tail_bytes.get()
    }

    /// Returns the delay of commits for an append of `bytes` bytes, or `None` if none is needed.
    /// While spills wait for the gathering of extents, the rate of producers settles at that of the
    /// gathering. Without the delay, they would stop for a whole spill.
    pub(crate) fn delay_for(&self, bytes: usize) -> Option<Duration> {
        let free = self.config.tail_bytes_max.saturating_sub(self.tail_bytes.get());
        (free < self.config.tail_bytes_max / 2 && self.spill.is_behind())
            .then(|| FREE_MEMORY_LASTS.mul_f64(bytes as f64 / free.max(bytes as u64).max(1) as f64))
    }

    /// Updates the budget of stalled logs after the uncommitted bytes of one of them changed from
    /// `before` to `after`.
    pub(crate) fn stalled_changed(&self, before: u64, after: u64) {
        let held = self.stalled_bytes.get();
        assert!(before <= held, "a stalled log gives back {before} bytes, but all of them have {held}");
        self.stalled_bytes.set(held + after - before);
    }

    /// Returns how many uncommitted bytes a stalled log may have: as many as all stalled logs leave
    /// free of their share. So one log may take half of the share, two logs a third each, and so
    /// on.
    pub(crate) fn stalled_bytes_max(&self) -> u64 {
        (self.config.tail_bytes_max / STALLED_SHARE).saturating_sub(self.stalled_bytes.get())
    }

    /// Updates the bytes that can be drained from large tails, after those of `replica` changed
    /// from `before` to `after`.
    pub(crate) fn ready_changed(&self, replica: ReplicaId, before: u64, after: u64) {
        match (before, after) {
            (_, 0) => _ = self.large.borrow_mut().remove(&replica),
            (0, _) => _ = self.large.borrow_mut().insert(replica),
            _ => {}
        }
        let (held, was_full) = (self.ready_bytes.get(), self.has_full_round());
        assert!(before <= held, "a large tail gives back {before} bytes, but all of them have {held}");
        self.ready_bytes.set(held + after - before);
        if !was_full && self.has_full_round() {
            self.wake_drain();
        }
    }

    /// Returns the logs with large tails, in ascending order.
    pub(crate) fn large_tails(&self) -> Vec<ReplicaId> {
        self.large.borrow().iter().copied().collect()
    }

    /// Returns whether the large tails together are worth the flush of a drain.
    pub(crate) fn has_full_round(&self) -> bool {
        self.ready_bytes.get() >= self.config.drain_bytes
    }

    /// Returns whether the tails are so large that the largest ones are drained even while they are
    /// written to.
    pub(crate) fn is_pressed(&self) -> bool {
        self.is_pressing(self.tail_bytes.get())
    }

    /// Returns by how many bytes the tails exceed half of their memory. Stalled logs cannot be
    /// drained, so neither their bytes nor the memory that they take counts.
    pub(crate) fn excess_bytes(&self) -> u64 {
        let (drainable, aim) = self.drainable(self.tail_bytes.get());
        drainable.saturating_sub(aim)
    }

    fn is_pressing(&self, tail_bytes: u64) -> bool {
        let (drainable, aim) = self.drainable(tail_bytes);
        drainable >= aim
    }

    /// Returns the part of `tail_bytes` that is not of stalled logs, and the size to which the
    /// drain limits it.
    fn drainable(&self, tail_bytes: u64) -> (u64, u64) {
        let stalled = self.stalled_bytes.get();
        (tail_bytes.saturating_sub(stalled), self.config.tail_bytes_max.saturating_sub(stalled) / 2)
    }

    /// Returns whether appends of clients are refused because the disk is full.
    pub(crate) fn is_full(&self) -> bool {
        self.full.get()
    }

    /// Sets whether appends of clients are refused because the disk is full.
    pub(crate) fn set_full(&self, full: bool) {
        if self.full.replace(full) != full {
            // All shards use the same disk, so one shard logs for all.
            if rt::this_shard() == ShardId(0) {
                let reserve = self.config.min_free_bytes;
                match full {
                    true => {
                        tracing::warn!(
                            reserve,
                            "disk is full; records of clients are refused until enough space is free"
                        )
                    }
                    false => tracing::info!(reserve, "disk is no longer full; records of clients are accepted again"),
                }
            }
            self.journal.space_freed().notify_all();
            self.wake_drain();
        }
    }

    /// Returns whether there is memory for more appends, both in the tails and in the journal.
    pub(crate) fn has_space(&self) -> bool {
        self.tail_bytes.get() < self.config.tail_bytes_max && self.journal.has_space()
    }

    /// Returns whether the tails are below their limit without the bytes of stalled logs.
    pub(crate) fn has_space_without_stalled(&self) -> bool {
        self.tail_bytes.get().saturating_sub(self.stalled_bytes.get()) < self.config.tail_bytes_max
    }

    /// Waits until there is memory for more appends. Also returns when the disk is full: appends
    /// are then refused, because nothing can be drained.
    pub(crate) async fn until_space(&self) {
        let space_or_full = || {
            let ready = self.has_space() || self.full.get();
            if !ready {
                // Only flushed entries can be drained, so the flush must not be delayed. This is
                // needed on every turn, because logs with write caching may have filled the memory
                // again.
                self.journal.flush_now();
            }
            ready.then_some(())
        };
        self.journal.space_freed().until(space_or_full).await;
    }

    /// Wakes the drain task and the free-space check: there may be a log to drain or a journal file
    /// to recycle.
    pub(crate) fn wake_drain(&self) {
        self.journal.turned().notify_all();
    }

    /// Returns the counters of the work that moves entries to segments.
    pub(crate) fn counts(&self) -> DrainCounts {
        self.counts.get()
    }

    /// Changes these counters.
    pub(crate) fn count(&self, change: impl FnOnce(&mut DrainCounts)) {
        let mut counts = self.counts.get();
        change(&mut counts);
        self.counts.set(counts);
    }
}
