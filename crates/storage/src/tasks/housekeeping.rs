//! Periodic background tasks: the check of free disk space, retention and compaction.

use std::cmp::Reverse;
use std::rc::Rc;

use ailurus_rt as rt;

use super::round::drain_together;
use crate::Log;
use crate::logs::ShardLogs;
use crate::shared::SharedStorage;
use crate::shared::interval;

/// Maximum number of overdue logs that are drained together. They share a flush. Until it has
/// ended, no other log of the shard is drained, although producers may wait for that.
const OVERDUE_MAX: usize = 256;

/// Batches leave the cache if they are not used for this many
/// [housekeeping intervals](crate::StorageConfig::housekeeping_interval), or twice as many at most.
/// Unread batches of a large cache stay longer.
const CACHE_IDLE_INTERVALS: u32 = 2;

/// Spilling needs free disk space of this many times the spill files and the next one. Their
/// entries take space twice while the files are emptied, and still count as not in segments.
const SPILL_SPACE_FACTOR: u64 = 3;

/// Refuses appends of clients while free disk space is below `storage.min.free.bytes`, and accepts
/// them again when there is enough.
///
/// Accepted entries that are not in segments yet, and the next journal file, count as used space.
/// All shards see the same free space, so each shard plans with its share only. The check is
/// repeated whenever the journal changes files, because a fast disk can fill up within one
/// interval.
///
/// This task also removes unused batches from the cache, so that an idle shard does not wake up for
/// that, and shrinks a large cache while the machine is short of memory.
pub(crate) async fn check_space(shared: Rc<SharedStorage>) {
    let mut expired = rt::now();
    loop {
        if expired.elapsed() >= CACHE_IDLE_INTERVALS * shared.config.housekeeping_interval {
            shared.segments.cache.borrow_mut().expire();
            expired = rt::now();
        }
        if shared.segments.cache.borrow().holds_much() && rt::memory::is_scarce() {
            shared.segments.cache.borrow_mut().halve();
        }
        let turned = shared.journal.turned().notified();
        let short = match rt::fs::free_space(&shared.config.dir).await {
            Ok(free) => {
                plan_spills(&shared, free);
                shared.segments.reservations.set_free_space(own_share(&shared, free).unwrap_or(0));
                is_short(&shared, free)
            }
            Err(error) => {
                tracing::warn!(%error, "cannot determine the free disk space");
                false
            }
        };
        if !short {
            shared.journal.on_enough_space();
        }
        shared.set_full(short || shared.journal.out_of_space());
        interval::wait(shared.config.housekeeping_interval, turned).await;
    }
}

fn is_short(shared: &SharedStorage, free: u64) -> bool {
    let needed = shared.tail_bytes() + shared.spill.bytes() + shared.journal.unprepared_bytes();
    own_share(shared, free).is_none_or(|share| share < needed)
}

/// Ends spilling long before producers would be refused because of it.
fn plan_spills(shared: &SharedStorage, free: u64) {
    let wanted = SPILL_SPACE_FACTOR
        * (shared.spill.bytes() + shared.config.tail_bytes_max.max(shared.config.journal_file_bytes));
    shared.spill.set_space_short(own_share(shared, free).is_none_or(|share| share < wanted));
}

/// Returns this shard's share of the `free` bytes beyond the reserve, unless the reserve is used.
fn own_share(shared: &SharedStorage, free: u64) -> Option<u64> {
    Some(free.checked_sub(shared.config.min_free_bytes)? / u64::from(shared.shards))
}

/// Applies retention, closes overdue segments, and deletes directories that a removal left behind.
/// All logs share the flushes of a round.
pub(crate) async fn clean(logs: Rc<ShardLogs>) {
    loop {
        logs.shared().until_clean_is_due().await;
        logs.clear_away_all().await;
        close_overdue(&logs).await;
        retain(&logs).await;
    }
}

/// Closes the growing segments of overdue logs after draining their tails, because compaction and
/// retention process only closed segments.
async fn close_overdue(logs: &ShardLogs) {
    let mut overdue = logs.all();
    overdue.retain(|log| log.drainer().is_overdue(rt::unix_ms()));
    for part in overdue.chunks(OVERDUE_MAX) {
        if drain_together(logs.shared(), part).await {
            part.iter().filter(|log| log.compactor().dirty_permille() > 0).for_each(|log| log.compact_soon());
        }
        rt::yield_if_needed().await;
    }
}

/// Applies retention: moves the log starts, then removes the records before them. Also removes the
/// files of copies that were dropped, and frees the space of early writes that have become rare.
async fn retain(logs: &ShardLogs) {
    let mut moved = false;
    for log in logs.all() {
        if or_warn(&log, log.retention().retain(rt::unix_ms()).await).unwrap_or(false) {
            tracing::debug!(partition = %log.id().topic, start = %log.log_start().offset, "retention deletes records");
            moved = true;
        }
        rt::yield_if_needed().await;
    }
    if moved {
        logs.shared().journal.flush_all().await;
    }
    for log in logs.all() {
        or_warn(&log, log.retention().drop_before_start().await);
        or_warn(&log, log.segments().files().dir().remove_abandoned().await);
        or_warn(&log, log.drainer().free_reservation(logs.shared().config.drain_idle).await);
        rt::yield_if_needed().await;
    }
}

/// Removes the records before a shared log start soon after it has moved. The replicas agree on
/// the start after the round of retention, and the next round may be minutes away.
pub(crate) async fn follow_shared_starts(logs: Rc<ShardLogs>) {
    let shared = logs.shared().clone();
    loop {
        shared.start_moved.until(|has_moved| has_moved).await;
        // The starts of one round move at about the same time, and share this pass over the logs.
        rt::sleep_coarse(shared.config.housekeeping_interval / 5).await;
        shared.start_moved.set(false);
        shared.journal.flush_all().await;
        for log in logs.all() {
            or_warn(&log, log.retention().drop_before_start().await);
            rt::yield_if_needed().await;
        }
    }
}

/// Compacts logs, beginning with the log that has the largest share of uncompacted bytes. Each log
/// gets one pass per round, so that no log waits until a large one is completely compacted. This is
/// a separate task, so that compaction never delays retention.
pub(crate) async fn compact(logs: Rc<ShardLogs>) {
    let mut worked = false;
    loop {
        if !worked {
            logs.shared().until_clean_is_due().await;
        }
        worked = false;
        let mut dirty: Vec<(Reverse<u64>, Rc<Log>)> =
            logs.all().into_iter().map(|log| (Reverse(log.compactor().dirty_permille()), log)).collect();
        dirty.retain(|(dirty, _)| dirty.0 > 0);
        dirty.sort_by_key(|(dirty, _)| *dirty);
        for (_, log) in dirty {
            if or_warn(&log, log.compactor().compact().await).unwrap_or(false) {
                tracing::debug!(partition = %log.id().topic, "log compacted");
                worked = true;
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Compacts logs at once instead of in the next round. With `loaded_whole` these are the logs that
/// a coordinator loads completely: they must stay small, so that loading is fast. Otherwise these
/// are the logs whose segments have just been closed because of their age, or whose pause has
/// ended. Each kind has its own task, so that a coordinator's log does not wait for a large topic.
pub(crate) async fn compact_at_once(logs: Rc<ShardLogs>, loaded_whole: bool) {
    let shared = logs.shared().clone();
    loop {
        let notified = shared.compact.notified();
        let candidates = logs.all().into_iter().filter(|log| log.is_loaded_whole() == loaded_whole);
        let wanted: Vec<_> = candidates.filter(|log| log.maintenance().take_compaction_request()).collect();
        for log in &wanted {
            while or_warn(log, log.compactor().compact_if_it_pays(rt::unix_ms()).await).unwrap_or(false) {
                tracing::debug!(partition = %log.id().topic, "log compacted");
                rt::yield_if_needed().await;
            }
        }
        if wanted.is_empty() {
            notified.await;
        }
    }
}

/// Logs the error of one log, so that the caller can continue with the other logs.
fn or_warn<T>(log: &Log, result: Result<T, crate::SegmentError>) -> Option<T> {
    result.inspect_err(|error| log.warn("a log could not be cleaned", error)).ok()
}
