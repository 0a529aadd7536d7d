//! A cache of batches that were recently read or drained, shared by all readers of the shard.
//!
//! The cache stores runs. A run is a sequence of consecutive batches of a log that share memory,
//! because they come from one read or one drain. A run covers a range of offsets and has every
//! batch of the log in that range, so a reader can be served from the run alone.
//!
//! Invariants:
//! - Runs of the same log do not overlap.
//! - The total cost of all runs is within the budget. Runs that all consumers have read are evicted
//!   first, and otherwise the least recently used run.
//!
//! The budget is a limit, not a goal: each run has a [`RunUse`], which limits its share of the
//! budget and its time. Batches that were returned stay valid after their run has left.
//!
//! A *large* cache also keeps recent batches for consumers that are behind or not known yet. Its
//! memory is costly only when it is first touched. So a run that was read stays until a new run
//! takes its place, or until it expires.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use ailurus_model::{Offset, ReplicaId};
use bytes::Bytes;

/// Cost of a run in bytes, in addition to the memory that its batches keep allocated: its entries
/// in both maps.
const RUN_OVERHEAD: u64 = 256;
/// Cost of each batch of a run in bytes: its handle and the reference count of its memory.
const BATCH_OVERHEAD: u64 = 112;

/// A cache is large from this budget on, in bytes.
const LARGE_BYTES: u64 = 64 << 20;

/// The cache grows for [`RunUse::Passed`] up to its budget divided by this number. So a small topic
/// that many clients read from its start is served from memory, and so is a consumer that returns
/// to its committed offset.
const PASSED_SHARE: u64 = 16;
/// [`RunUse::Wanted`] may take the budget divided by this number, or [`WANTED_BYTES`] if that is
/// more. A scan of a long log would otherwise displace all recent batches.
const WANTED_SHARE: u64 = 4;
/// Enough to read ahead for a hundred readers, in bytes.
const WANTED_BYTES: u64 = 256 << 20;

/// Runs of [`RunUse::Unread`] stay for this many calls of [`BatchCache::expire`] without use.
const UNREAD_PERIODS: usize = 30;

/// The reason why a run is in the cache.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RunUse {
    /// No known consumer needs the run.
    Passed,
    /// A reader is about to read the run.
    Wanted,
    /// The run was written recently, and a consumer may read it minutes later. Only a large cache
    /// has such runs.
    Unread,
}

/// A batch in the cache.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CachedBatch {
    /// The base offset of the batch.
    pub base: Offset,
    /// The offset after the last record of the batch.
    pub end: Offset,
    /// The encoded batch. Its CRC was checked, or it comes from the log's own tail.
    pub bytes: Bytes,
}

/// Statistics of a cache since its creation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CacheStats {
    /// Number of lookups that found their first batch.
    pub hits: u64,
    /// Number of lookups that did not find their first batch.
    pub misses: u64,
    /// Number of runs that were evicted to free memory.
    pub evictions: u64,
    /// Current size in bytes.
    pub bytes: u64,
}

/// The batch cache of one shard.
pub struct BatchCache {
    budget: u64,
    runs: BTreeMap<(ReplicaId, Offset), CachedRun>,
    /// The runs of each [`RunUse`].
    queues: [RunQueue; 3],
    clock: u64,
    /// The values of `clock` at the latest calls of [`BatchCache::expire`], oldest first.
    expired_at: VecDeque<u64>,
    stats: CacheStats,
}

#[derive(Default)]
struct RunQueue {
    /// Runs by time of last use, oldest first.
    recency: BTreeMap<u64, (ReplicaId, Offset)>,
    /// The total cost of these runs.
    bytes: u64,
}

struct CachedRun {
    batches: Vec<CachedBatch>,
    end: Offset,
    cost: u64,
    used: u64,
    reason: RunUse,
}

impl BatchCache {
    /// Creates a cache that holds at most `budget` bytes. With 0 it stays empty.
    pub fn new(budget: u64) -> Self {
        BatchCache {
            budget,
            runs: BTreeMap::new(),
            queues: Default::default(),
            clock: 0,
            expired_at: VecDeque::new(),
            stats: CacheStats::default(),
        }
    }

    /// Returns whether the cache keeps runs of [`RunUse::Unread`].
    pub(crate) fn is_large(&self) -> bool {
        self.budget >= LARGE_BYTES
    }

    /// Returns whether the cache holds more than a cache that is not large ever does.
    pub(crate) fn holds_much(&self) -> bool {
        self.stats.bytes > LARGE_BYTES
    }

    /// Returns the statistics since the creation of the cache.
    pub fn stats(&self) -> CacheStats {
        self.stats
    }

    /// Adds `batches` as a run. They must be all batches of the log between `start` and the end of
    /// the last one. `memory` is the number of bytes that they keep allocated. Batches that are
    /// already in the cache are not replaced.
    pub fn insert(&mut self, replica: ReplicaId, start: Offset, batches: Vec<CachedBatch>, memory: u64) {
        self.insert_as(RunUse::Wanted, replica, start, batches, memory);
    }

    /// Like [`BatchCache::insert`], for a run with any use.
    pub(crate) fn insert_as(
        &mut self,
        reason: RunUse,
        replica: ReplicaId,
        start: Offset,
        mut batches: Vec<CachedBatch>,
        memory: u64,
    ) {
        let cost = memory + RUN_OVERHEAD + BATCH_OVERHEAD * batches.len() as u64;
        let start = self.covered_until(replica, start);
        batches.retain(|batch| batch.end > start);
        let Some(end) = batches.last().map(|batch| batch.end) else { return };
        if cost > self.budget || batches[0].base < start {
            return;
        }
        for inner in self.keys(replica, start, end) {
            self.remove(inner);
        }
        let size_before = self.stats.bytes;
        self.add((replica, start), CachedRun { batches, end, cost, used: 0, reason });
        self.remove_passed(size_before);
        self.evict();
    }

    /// Returns the batches from the one that contains `from`, or from the next one if compaction
    /// removed that offset, up to `below` and `max_bytes`. The first batch is returned even if it
    /// is larger. The result is empty if the first batch is not in the cache.
    pub fn get(&mut self, replica: ReplicaId, from: Offset, below: Offset, max_bytes: usize) -> Vec<CachedBatch> {
        let (mut found, mut at, mut left) = (Vec::new(), from, max_bytes);
        while let Some(key) = self.run_at(replica, at) {
            self.touch(key);
            let run = &self.runs[&key];
            let first = run.batches.partition_point(|batch| batch.end <= at);
            for batch in &run.batches[first..] {
                if batch.base >= below || (batch.bytes.len() > left && !found.is_empty()) {
                    return self.count(found);
                }
                left = left.saturating_sub(batch.bytes.len());
                found.push(batch.clone());
            }
            at = run.end;
        }
        self.count(found)
    }

    /// Removes the runs of the log that overlap `from..to`, because retention removed or compaction
    /// rewrote these offsets.
    pub fn forget(&mut self, replica: ReplicaId, from: Offset, to: Offset) {
        let first = self.run_at(replica, from).map_or(from, |(_, start)| start);
        for key in self.keys(replica, first, to) {
            self.remove(key);
        }
    }

    /// Returns whether `bytes` more may be kept although no known consumer wants them.
    pub fn has_space_for_unwanted(&self, bytes: u64) -> bool {
        self.stats.bytes + bytes <= self.budget / PASSED_SHARE
    }

    /// Returns whether a run of the log covers `offset`.
    pub fn covers(&self, replica: ReplicaId, offset: Offset) -> bool {
        self.run_at(replica, offset).is_some()
    }

    /// Records that all known consumers have read the runs of the log that end after `from` and not
    /// after `to`.
    pub fn release(&mut self, replica: ReplicaId, from: Offset, to: Offset) {
        let first = self.run_at(replica, from).map_or(from, |(_, start)| start);
        for key in self.keys(replica, first, to) {
            if self.runs[&key].end <= to {
                let run = self.remove(key);
                if self.is_large() || self.has_space_for_unwanted(run.cost) {
                    self.add(key, CachedRun { reason: RunUse::Passed, ..run });
                }
            }
        }
    }

    /// Removes the runs that were not used since the previous call. Unread runs stay longer.
    pub fn expire(&mut self) {
        let previous = self.expired_at.back().copied().unwrap_or(0);
        let long_ago = if self.expired_at.len() == UNREAD_PERIODS { self.expired_at.pop_front() } else { None };
        self.expired_at.push_back(self.clock);
        let limits = [(RunUse::Passed, previous), (RunUse::Wanted, previous), (RunUse::Unread, long_ago.unwrap_or(0))];
        for (reason, unused_until) in limits {
            while let Some((_, key)) = self.oldest(reason).filter(|(used, _)| *used <= unused_until) {
                self.remove(key);
            }
        }
    }

    /// Evicts half of the bytes, because the machine needs the memory.
    pub(crate) fn halve(&mut self) {
        self.evict_down_to(self.stats.bytes / 2);
    }

    fn count(&mut self, found: Vec<CachedBatch>) -> Vec<CachedBatch> {
        if found.is_empty() {
            self.stats.misses += 1
        } else {
            self.stats.hits += 1
        }
        found
    }

    fn run_at(&self, replica: ReplicaId, offset: Offset) -> Option<(ReplicaId, Offset)> {
        let (key, run) = self.runs.range(..=(replica, offset)).next_back()?;
        (key.0 == replica && run.end > offset).then_some(*key)
    }

    fn covered_until(&self, replica: ReplicaId, mut start: Offset) -> Offset {
        while let Some(key) = self.run_at(replica, start) {
            start = self.runs[&key].end;
        }
        start
    }

    fn keys(&self, replica: ReplicaId, from: Offset, to: Offset) -> Vec<(ReplicaId, Offset)> {
        let range = (Bound::Included((replica, from)), Bound::Excluded((replica, to.max(from))));
        self.runs.range(range).map(|(key, _)| *key).collect()
    }

    fn touch(&mut self, key: (ReplicaId, Offset)) {
        self.clock += 1;
        let run = self.runs.get_mut(&key).expect("found just now");
        let recency = &mut self.queues[run.reason as usize].recency;
        recency.remove(&run.used);
        run.used = self.clock;
        recency.insert(self.clock, key);
    }

    /// Adds `run` as the most recently used one.
    fn add(&mut self, key: (ReplicaId, Offset), run: CachedRun) {
        self.clock += 1;
        let queue = &mut self.queues[run.reason as usize];
        queue.recency.insert(self.clock, key);
        queue.bytes += run.cost;
        self.stats.bytes += run.cost;
        self.runs.insert(key, CachedRun { used: self.clock, ..run });
    }

    fn remove(&mut self, key: (ReplicaId, Offset)) -> CachedRun {
        let run = self.runs.remove(&key).expect("keys come from the map");
        let queue = &mut self.queues[run.reason as usize];
        queue.recency.remove(&run.used);
        queue.bytes -= run.cost;
        self.stats.bytes -= run.cost;
        run
    }

    /// Returns the time of the last use and the key of the least recently used run of a queue.
    fn oldest(&self, reason: RunUse) -> Option<(u64, (ReplicaId, Offset))> {
        self.queues[reason as usize].recency.first_key_value().map(|(used, key)| (*used, *key))
    }

    /// Removes passed runs beyond their share, until the cache is no larger than `size` bytes.
    fn remove_passed(&mut self, size: u64) {
        while self.stats.bytes > size && self.queues[RunUse::Passed as usize].bytes > self.budget / PASSED_SHARE {
            let (_, key) = self.oldest(RunUse::Passed).expect("bytes are held by runs");
            self.remove(key);
        }
    }

    fn evict(&mut self) {
        while self.queues[RunUse::Wanted as usize].bytes > WANTED_BYTES.max(self.budget / WANTED_SHARE) {
            let (_, key) = self.oldest(RunUse::Wanted).expect("bytes are held by runs");
            self.remove(key);
            self.stats.evictions += 1;
        }
        self.evict_down_to(self.budget);
    }

    fn evict_down_to(&mut self, size: u64) {
        while self.stats.bytes > size {
            let needed = || self.oldest(RunUse::Wanted).into_iter().chain(self.oldest(RunUse::Unread)).min();
            let (_, key) = self.oldest(RunUse::Passed).or_else(needed).expect("bytes are held by runs");
            self.remove(key);
            self.stats.evictions += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLICA: ReplicaId = ReplicaId(1);

    fn batches(from: i64, count: i64) -> Vec<CachedBatch> {
        (0..count)
            .map(|n| {
                let base = from + n * 10;
                CachedBatch { base: Offset(base), end: Offset(base + 10), bytes: Bytes::from(vec![base as u8; 100]) }
            })
            .collect()
    }

    fn put(cache: &mut BatchCache, from: i64, count: i64) {
        cache.insert(REPLICA, Offset(from), batches(from, count), 100 * count as u64);
    }

    /// Returns the cost of a run of `count` batches.
    fn cost(count: u64) -> u64 {
        RUN_OVERHEAD + count * (100 + BATCH_OVERHEAD)
    }

    fn get(cache: &mut BatchCache, from: i64, below: i64, max: usize) -> Vec<i64> {
        cache.get(REPLICA, Offset(from), Offset(below), max).iter().map(|batch| batch.base.0).collect()
    }

    #[test]
    fn a_lookup_includes_adjacent_runs() {
        let mut cache = BatchCache::new(10_000);
        put(&mut cache, 0, 3);
        put(&mut cache, 30, 2);
        put(&mut cache, 60, 1);
        assert_eq!(get(&mut cache, 15, 1000, 1000), [10, 20, 30, 40]);
        assert_eq!(get(&mut cache, 15, 30, 1000), [10, 20]);
        assert_eq!(get(&mut cache, 15, 1000, 250), [10, 20]);
        assert_eq!(get(&mut cache, 15, 1000, 1), [10], "the first comes whatever its size");
        assert_eq!(get(&mut cache, 50, 1000, 1000), [] as [i64; 0]);
        assert_eq!((cache.stats().hits, cache.stats().misses), (4, 1));
    }

    #[test]
    fn other_logs_are_not_affected() {
        let mut cache = BatchCache::new(10_000);
        put(&mut cache, 0, 3);
        assert!(cache.get(ReplicaId(0), Offset(0), Offset(1000), 1000).is_empty());
        assert!(cache.get(ReplicaId(2), Offset(0), Offset(1000), 1000).is_empty());
        cache.forget(ReplicaId(2), Offset(0), Offset(i64::MAX));
        assert_eq!(get(&mut cache, 0, 1000, 1000), [0, 10, 20]);
    }

    #[test]
    fn batches_are_cached_only_once() {
        let mut cache = BatchCache::new(10_000);
        put(&mut cache, 10, 2);
        put(&mut cache, 0, 5);
        assert_eq!(cache.stats().bytes, cost(5), "the small run inside gave way");
        put(&mut cache, 20, 2);
        assert_eq!(cache.stats().bytes, cost(5));
        put(&mut cache, 40, 2);
        assert_eq!(get(&mut cache, 0, 1000, 1000), [0, 10, 20, 30, 40, 50]);
    }

    #[test]
    fn the_least_recently_used_run_is_removed_first() {
        let mut cache = BatchCache::new(3 * cost(2) - 1);
        put(&mut cache, 0, 2);
        put(&mut cache, 100, 2);
        get(&mut cache, 0, 1000, 1000);
        put(&mut cache, 200, 2);
        assert_eq!(get(&mut cache, 100, 1000, 1000), [] as [i64; 0]);
        assert_eq!(get(&mut cache, 0, 1000, 1000), [0, 10]);
        assert_eq!(cache.stats().bytes, 2 * cost(2));
        assert_eq!(cache.stats().evictions, 1);
    }

    #[test]
    fn runs_that_overlap_a_removed_range_are_removed() {
        let mut cache = BatchCache::new(10_000);
        put(&mut cache, 0, 3);
        put(&mut cache, 30, 2);
        put(&mut cache, 60, 2);
        cache.forget(REPLICA, Offset(40), Offset(i64::MAX));
        assert_eq!(get(&mut cache, 0, 1000, 10_000), [0, 10, 20]);
        assert_eq!(cache.stats().bytes, cost(3));
        cache.forget(REPLICA, Offset(5), Offset(6));
        assert_eq!(cache.stats().bytes, 0);
    }

    #[test]
    fn a_run_covers_the_gap_before_it() {
        let mut cache = BatchCache::new(10_000);
        cache.insert(REPLICA, Offset(3), batches(8, 1), 100);
        assert_eq!(get(&mut cache, 3, 1000, 1000), [8]);
        assert_eq!(get(&mut cache, 2, 1000, 1000), [] as [i64; 0]);
    }

    #[test]
    fn only_runs_that_were_just_passed_are_released() {
        let mut cache = BatchCache::new(PASSED_SHARE * cost(2));
        [0, 20, 40].into_iter().for_each(|from| put(&mut cache, from, 2));
        cache.release(REPLICA, Offset(30), Offset(50));
        assert_eq!([0, 20, 40].map(|at| cache.covers(REPLICA, Offset(at))), [true, false, true]);
        cache.release(REPLICA, Offset(0), Offset(60));
        assert_eq!(cache.stats().bytes, cost(2), "a nearly empty cache keeps its runs");
    }

    #[test]
    fn runs_expire_unless_they_are_used() {
        let mut cache = BatchCache::new(10_000);
        [0, 100].into_iter().for_each(|from| put(&mut cache, from, 2));
        cache.expire();
        get(&mut cache, 0, 1000, 1000);
        cache.expire();
        assert_eq!([0, 100].map(|at| cache.covers(REPLICA, Offset(at))), [true, false]);
        cache.expire();
        assert_eq!(cache.stats().bytes, 0);
    }

    /// Adds a run of one batch that costs `mib` MiB.
    fn put_as(cache: &mut BatchCache, reason: RunUse, from: i64, mib: u64) {
        cache.insert_as(reason, REPLICA, Offset(from), batches(from, 1), (mib << 20) - RUN_OVERHEAD - BATCH_OVERHEAD);
    }

    fn starts(cache: &BatchCache) -> Vec<i64> {
        cache.runs.keys().map(|(_, start)| start.0).collect()
    }

    #[test]
    fn unread_runs_expire_later_than_others() {
        let mut cache = BatchCache::new(LARGE_BYTES);
        put_as(&mut cache, RunUse::Passed, 0, 1);
        put_as(&mut cache, RunUse::Wanted, 10, 1);
        put_as(&mut cache, RunUse::Unread, 20, 1);
        (0..UNREAD_PERIODS).for_each(|_| cache.expire());
        assert_eq!(starts(&cache), [20]);
        cache.expire();
        assert_eq!(cache.stats().bytes, 0);
    }

    #[test]
    fn new_runs_take_the_place_of_those_that_were_read() {
        let mut cache = BatchCache::new(LARGE_BYTES);
        [0, 10, 20, 30].into_iter().for_each(|from| put_as(&mut cache, RunUse::Unread, from, 4));
        cache.release(REPLICA, Offset(10), Offset(40));
        assert_eq!(starts(&cache), [0, 10, 20, 30], "a second consumer may follow");
        put_as(&mut cache, RunUse::Passed, 40, 4);
        assert_eq!(starts(&cache), [0, 20, 30, 40]);
        [50, 60, 70].into_iter().for_each(|from| put_as(&mut cache, RunUse::Unread, from, 4));
        assert_eq!(starts(&cache), [0, 40, 50, 60, 70], "passed runs keep their share");
        put_as(&mut cache, RunUse::Unread, 80, 48);
        assert_eq!(starts(&cache), [0, 50, 60, 70, 80], "they are the first to leave a full cache");
    }

    #[test]
    fn a_scan_does_not_displace_unread_runs() {
        let mut cache = BatchCache::new(1 << 30);
        put_as(&mut cache, RunUse::Unread, 0, 512);
        (1..=20).for_each(|run| put_as(&mut cache, RunUse::Wanted, run * 10, 128));
        assert_eq!(starts(&cache), [0, 190, 200]);
    }

    #[test]
    fn halving_removes_the_oldest_runs() {
        let mut cache = BatchCache::new(1 << 30);
        [0, 10, 20, 30].into_iter().for_each(|from| put_as(&mut cache, RunUse::Unread, from, 32));
        assert!(cache.holds_much());
        cache.halve();
        assert_eq!((starts(&cache), cache.holds_much()), (vec![20, 30], false));
    }

    #[test]
    fn without_a_budget_nothing_is_cached() {
        let mut cache = BatchCache::new(0);
        put(&mut cache, 0, 1);
        assert_eq!(cache.stats().bytes, 0);
    }
}
