//! The background task that *gathers* old [extents](crate::spill): it moves them to segments.
//!
//! It begins with the oldest spill file, and takes the logs in its order, so neighbours share their
//! reads. It gives way to producers until the files are close to their limits.

use std::rc::Rc;

use ailurus_rt as rt;

use super::round::{ROUND_FACTOR, count_for_round, drain_round};
use crate::Log;
use crate::log::budget::Hold;
use crate::logs::ShardLogs;
use crate::shared::SharedStorage;
use crate::spill::Garbage;

/// A round gathers at most the memory of the tails divided by this number from one log.
const STEP_SHARE: u64 = 8;
/// A pass takes the logs of the oldest file, and further ones up to this number.
const PASS_LOGS_MIN: usize = 4;
/// While no log can be gathered, the task looks again after this many
/// [housekeeping intervals](crate::StorageConfig::housekeeping_interval), unless it is woken.
const QUIET_INTERVALS: u32 = 6;

/// Runs the task until it is dropped. There is one such task per shard.
pub(crate) async fn run(logs: Rc<ShardLogs>) {
    let shared = logs.shared().clone();
    loop {
        let turned = shared.journal.turned().notified();
        let (file, has_compacted) = (shared.spill.newest_due(), shared.spill.has_compacted_logs.take());
        if file.is_some() || has_compacted {
            if gather(&shared, next_pass(&shared, logs.all(), file)).await {
                continue;
            }
            // The logs are offline or the disk is full, so no spill may wait for this task.
            shared.spill.on_gathered(u64::MAX);
            rt::sleep(shared.config.erase_within_min).await;
        }
        match shared.spill.is_empty() {
            true => turned.await,
            false => _ = rt::timeout(shared.config.housekeeping_interval.saturating_mul(QUIET_INTERVALS), turned).await,
        }
    }
}

/// Returns the logs with the oldest extents in the files up to `file`, and those that compaction
/// waits for, ordered by replica id.
fn next_pass(shared: &SharedStorage, logs: Vec<Rc<Log>>, file: Option<u64>) -> Vec<(Rc<Log>, Hold)> {
    let age_of = |log: &Rc<Log>| match log.has_backlog_to_compact() {
        true => Some(0),
        false => log.spiller().oldest_file().filter(|oldest| Some(*oldest) <= file),
    };
    let mut due: Vec<_> = logs.into_iter().filter_map(|log| Some((age_of(&log)?, log))).collect();
    due.retain(|(_, log)| log.drainer().is_drainable());
    due.sort_by_key(|(oldest, _)| *oldest);
    let compacted = due.partition_point(|(oldest, _)| *oldest == 0);
    shared.spill.has_compacted_logs.update(|has| has || compacted > 0);
    let first = due.get(compacted).map_or(0, |(oldest, _)| *oldest);
    due.truncate(due.partition_point(|(oldest, _)| *oldest <= first).max(PASS_LOGS_MIN));
    due.sort_by_key(|(_, log)| log.id().replica);
    due.into_iter().map(|(_, log)| (log, Hold::Respect)).collect()
}

/// Gathers one step of each log of the `pass`. Returns false if a round has made no progress.
async fn gather(shared: &SharedStorage, pass: Vec<(Rc<Log>, Hold)>) -> bool {
    let (config, mut rest) = (&shared.config, &pass[..]);
    while !rest.is_empty() {
        // On a full disk, the space that this task has freed so far must come back first. An
        // erasure that has failed may succeed only after the gathering, so it is not waited for.
        if shared.is_full() && Garbage::is_erasable(&shared.spill) {
            shared.wake_drain();
            return false;
        }
        let (begun, is_hurried) = (rt::now(), shared.spill.is_hurried());
        let round_bytes = config.drain_bytes * if is_hurried { ROUND_FACTOR } else { 1 };
        // Files are freed only behind the slowest log, so larger steps need more disk space.
        let step_bytes_max = if shared.spill.is_space_short() { 1 } else { config.tail_bytes_max / STEP_SHARE };
        let step_bytes = (round_bytes / pass.len() as u64).max(config.extent_bytes).min(step_bytes_max).max(1);
        let round;
        (round, rest) = rest.split_at(count_for_round(rest, round_bytes, step_bytes));
        let bytes = round.iter().map(|(log, _)| log.spiller().bytes_to_drain(step_bytes)).sum();
        let was_behind = shared.spill.is_behind();
        if !drain_round(shared, round, step_bytes).await && bytes > 0 {
            return false;
        }
        shared.spill.on_gathered(bytes);
        if was_behind && !shared.spill.is_behind() {
            shared.wake_drain();
        }
        shared.journal.pace.rest(begun, 2 * bytes, is_hurried.then_some(begun)).await;
    }
    !pass.is_empty()
}
