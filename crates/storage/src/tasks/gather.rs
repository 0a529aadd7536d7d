//! The background task that *gathers* old [extents](crate::spill): it moves them to segments.
//!
//! It begins with the oldest spill file, and takes the logs in its order, so neighbours share their
//! reads. It gives way to producers until the files are close to their limits.

use std::rc::Rc;

use ailurus_rt as rt;

use super::round::{drain_round, take_round};
use crate::Log;
use crate::log::budget::Hold;
use crate::logs::ShardLogs;
use crate::shared::SharedStorage;

/// A round gathers at most the memory of the tails divided by this number from one log.
const STEP_SHARE: u64 = 8;

/// Runs the task until it is dropped. There is one such task per shard.
pub(crate) async fn run(logs: Rc<ShardLogs>) {
    let shared = logs.shared().clone();
    loop {
        let turned = shared.journal.turned().notified();
        let Some(file) = shared.spill.newest_due() else {
            match shared.spill.is_empty() {
                true => turned.await,
                false => _ = rt::timeout(shared.config.housekeeping_interval, turned).await,
            }
            continue;
        };
        let (begun, is_hurried) = (rt::now(), shared.spill.is_hurried());
        let (round, step_bytes) = next_round(&shared, logs.all(), file, is_hurried);
        let bytes = round.iter().map(|(log, _)| log.spiller().bytes_to_drain(step_bytes)).sum();
        if drain_round(&shared, &round, step_bytes).await {
            shared.spill.on_gathered(bytes);
            shared.wake_drain();
            drop(round);
            shared.journal.pace.rest(begun, 2 * bytes, is_hurried.then_some(begun)).await;
        } else {
            // The logs are offline or the disk is full, so no spill may wait for this task.
            shared.spill.on_gathered(u64::MAX);
            drop(round);
            rt::sleep(shared.config.erase_within_min).await;
        }
    }
}

/// Returns the next logs with extents in the files up to `file`, and the bytes to take from each.
fn next_round(shared: &SharedStorage, logs: Vec<Rc<Log>>, file: u64, is_hurried: bool) -> (Vec<(Rc<Log>, Hold)>, u64) {
    let config = &shared.config;
    let mut due: Vec<_> = logs.into_iter().filter_map(|log| Some((log.spiller().oldest_file()?, log))).collect();
    due.retain(|(oldest, log)| *oldest <= file && log.drainer().is_drainable());
    due.sort_by_key(|(oldest, _)| *oldest);
    let round_bytes = if is_hurried { super::round::ROUND_FACTOR * config.drain_bytes } else { config.drain_bytes };
    // Files are freed only behind the slowest log, so larger steps need more disk space.
    let step_bytes = match shared.spill.is_space_short() {
        true => 1,
        false => {
            (round_bytes / due.len().max(1) as u64).max(config.extent_bytes).min(config.tail_bytes_max / STEP_SHARE)
        }
    };
    let mut round: Vec<_> = due.into_iter().map(|(_, log)| (log, Hold::Respect)).collect();
    take_round(&mut round, round_bytes, step_bytes.max(1));
    round.sort_by_key(|(log, _)| log.id().replica);
    (round, step_bytes.max(1))
}
