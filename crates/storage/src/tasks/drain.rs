//! The background task that drains tails to segments and frees journal files.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Units;
use ailurus_rt as rt;

use super::round::{FULL_RETRY, ROUND_FACTOR, count_for_round, drain_gently, ignoring_holds};
use super::spill;
use crate::Log;
use crate::log::budget::Hold;
use crate::logs::ShardLogs;
use crate::shared::SharedStorage;
use crate::shared::interval;

/// Tails that are too large together are drained by [`crate::StorageConfig::drain_bytes`] divided
/// by this number beyond their excess. Each round sorts all logs, and with thousands of small
/// tails it would otherwise drain only one or two of them.
const HEADROOM_SHARE: u64 = 4;
/// Interval at which the drain task checks tails that should be drained as soon as this is allowed.
const SOON: Duration = Duration::from_millis(50);
/// While more logs than this have entries to drain, small tails may be idle for longer. Thousands
/// of logs that each get a record every few seconds would otherwise write a file for most records,
/// and the commits of the journal would wait behind these writes. Small tails without records are
/// then not drained for idleness at all: each election leaves one, and it takes hardly any memory.
const CROWD: usize = 1024;
/// Factor by which small tails may then be idle for longer. Their memory is still free within a
/// minute.
const SMALL_IDLE_FACTOR: u32 = 6;
/// Pause per log between two checks of all logs, if there are more than [`CROWD`]. Only large tails
/// are drained meanwhile. One busy log would otherwise cause a check for each round.
const SCAN_PAUSE_PER_LOG: Duration = Duration::from_micros(20);

/// Runs the drain task until it is dropped. There is one such task per shard.
pub(crate) async fn run(logs: Rc<ShardLogs>) {
    let shared = logs.shared().clone();
    let mut scan_at = rt::Instant::ZERO;
    loop {
        let turned = shared.journal.turned().notified();
        let is_scan = rt::now() >= scan_at || needs_small_tails(&shared);
        let candidates = if is_scan { logs.all() } else { logs.large() };
        if is_scan {
            shared.count(|counts| counts.scans += 1);
            let paused = if candidates.len() > CROWD { candidates.len() as u32 } else { 0 };
            scan_at = rt::now() + paused * SCAN_PAUSE_PER_LOG;
            if shared.journal.is_enlarged_by_live_bytes() {
                count_live_bytes(&logs);
            }
        }
        let mut worked = move_entries(&shared, &candidates).await;
        drop(candidates);
        worked |= make_space(&logs).await;
        if worked {
            rt::yield_if_needed().await;
            continue;
        }
        // Logs can become due without a notification: an idle tail after some time, and any tail
        // after its commit while the tails are too large.
        if !is_scan || shared.tail_bytes() > 0 {
            let soon = !is_scan || shared.is_pressed() || shared.has_full_round();
            interval::wait(if soon { SOON } else { shared.config.drain_idle / 2 }, turned).await;
        } else {
            turned.await;
        }
    }
}

/// Returns whether memory must be freed, and the large tails are not enough for it.
fn needs_small_tails(shared: &SharedStorage) -> bool {
    shared.is_pressed() && !shared.has_full_round()
}

/// Spills and drains those of `logs` that are due. Small tails wait while the gathering of extents
/// is behind. Returns false if nothing was moved.
async fn move_entries(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    let mut due = due(shared, logs);
    let has_kept = spill::spill_busy(shared, logs, &mut due).await;
    let is_behind = shared.spill.is_behind();
    let has_spilled = !is_behind && spill::spill_slow(shared, logs, &due).await;
    if has_spilled || is_behind {
        due.retain(|(log, _)| log.drainer().tail_cost() >= shared.config.spill_tail_bytes_max);
    }
    // Logs with extents come last, in the order of the files, and only as many as fill a round.
    let (mut spilled, mut round): (Vec<_>, Vec<_>) =
        due.into_iter().partition(|(log, _)| log.spiller().spilled_bytes() > 0);
    spilled.truncate(count_for_round(&spilled, ROUND_FACTOR * shared.config.drain_bytes, 0));
    spilled.sort_by_key(|(log, _)| log.id().replica);
    round.append(&mut spilled);
    drain_gently(shared, &round, None).await || has_spilled || has_kept
}

/// Returns the logs to drain: those whose tail is full or has been idle for long enough, the large
/// ones if they fill a round, and the largest ones while all tails together are too large.
fn due(shared: &SharedStorage, logs: &[Rc<Log>]) -> Vec<(Rc<Log>, Hold)> {
    let mut logs: Vec<(u64, &Rc<Log>)> = logs
        .iter()
        .filter(|log| log.drainer().is_tail_drainable())
        .map(|log| (log.drainer().tail_cost(), log))
        .collect();
    let (now, is_crowded) = (rt::now(), logs.len() > CROWD);
    let due_drain = |cost, log: &Rc<Log>| log.drainer().due_drain(now, idle_max(shared, log, cost, is_crowded));
    let mut excess = shared.excess_bytes();
    if excess == 0 {
        logs.retain(|(cost, log)| due_drain(*cost, log).is_some());
    } else {
        excess += shared.config.drain_bytes / HEADROOM_SHARE;
    }
    // Logs with a backlog come last while they have too few bytes to keep them in the journal.
    let of_backlogs: u64 = logs.iter().filter(|(_, log)| log.has_backlog()).map(|(cost, _)| cost).sum();
    let are_few = of_backlogs < spill::kept_bytes_min(shared);
    logs.sort_by_cached_key(|(cost, log)| (are_few && log.has_backlog(), std::cmp::Reverse(*cost), log.id().replica));
    let mut due = Vec::new();
    for (cost, log) in logs {
        let hold = if excess > 0 { Some(Hold::Ignore) } else { due_drain(cost, log) };
        if let Some(hold) = hold {
            excess = excess.saturating_sub(cost);
            due.push((log.clone(), hold));
        }
    }
    due
}

/// Returns the time without appends after which a tail of `cost` bytes is drained; see [`CROWD`].
fn idle_max(shared: &SharedStorage, log: &Log, cost: u64, is_crowded: bool) -> Duration {
    if !is_crowded || cost > shared.config.carry_bytes_max {
        return shared.config.drain_idle;
    }
    let has_records = log.drained().offset < log.end_offset();
    if has_records { SMALL_IDLE_FACTOR * shared.config.drain_idle } else { Duration::MAX }
}

/// Frees the journal's oldest file if the journal needs the space.
async fn make_space(logs: &ShardLogs) -> bool {
    let shared = logs.shared();
    if shared.journal.wants_space().is_none() {
        return false;
    }
    let turn = shared.retiring.acquire(1).await;
    count_live_bytes(logs);
    let Some(oldest) = shared.journal.wants_space() else { return true };
    if !retire_files(logs, oldest, turn, rt::now()).await {
        rt::sleep(FULL_RETRY).await;
    }
    true
}

fn count_live_bytes(logs: &ShardLogs) {
    logs.shared().journal.set_live_bytes(logs.all().iter().map(|log| log.recycler().live_bytes()).sum());
}

/// Frees the journal files up to the sequence number `last`, which is not the head: the entries in
/// them that are still needed are drained or written again at the head. Returns false if an entry
/// changed meanwhile or the disk is full; the caller tries again later. `_turn` is that of
/// [`SharedStorage::retiring`]. The drain gives way to producers until `hurry_at`.
pub(crate) async fn retire_files(logs: &ShardLogs, last: u64, _turn: Units, hurry_at: rt::Instant) -> bool {
    let shared = logs.shared();
    assert!(last < shared.journal.newest_file(), "the head of the journal may get further entries");
    let mut needing = logs.all();
    needing.extend(logs.removing());
    needing.extend(logs.departed());
    needing.retain(|log| log.recycler().needs(last));
    let large: Vec<_> = needing.iter().filter(|log| !is_small(shared, log, last)).cloned().collect();
    spill::spill_busy_now(shared, &logs.all(), &large).await;
    let (small, large): (Vec<_>, Vec<_>) = needing.iter().cloned().partition(|log| is_small(shared, log, last));
    drain_gently(shared, &ignoring_holds(&large), Some(hurry_at)).await;
    shared.journal.flush_all().await;
    let mut copied_bytes = 0;
    for log in small.iter().chain(&large).filter(|log| log.recycler().needs(last)) {
        copied_bytes += renew(shared, log, last).await;
        // The copies share the journal's memory with producers, who can keep it full by themselves.
        if copied_bytes >= shared.config.commit_bytes_max && !shared.journal.has_space() {
            shared.journal.flush_all().await;
            copied_bytes = 0;
        }
        rt::yield_if_needed().await;
    }
    shared.journal.flush_all().await;
    if needing.iter().any(|log| log.recycler().needs(last)) {
        return false;
    }
    shared.journal.retire_before(last + 1);
    logs.forget_removed(last);
    shared.journal.nudge();
    shared.journal.flush_all().await;
    true
}

/// Writes the data again that `log` still needs from journal files up to `oldest`: its checkpoint,
/// and entries that are few or cannot be drained. For a removed log, writes the entry again that
/// records the removal. The journal keeps that entry as long as the log's directory may exist.
/// Returns the bytes of the entries that were copied.
async fn renew(shared: &SharedStorage, log: &Rc<Log>, oldest: u64) -> u64 {
    if log.handover().repeat_end() {
        return 0;
    }
    let _maintenance = log.maintenance().lock().await;
    let carried = log.recycler().carry_forward(oldest);
    match log.checkpointer().checkpoint().await {
        Ok(()) => {}
        Err(_) if log.failed() => log.checkpointer().repeat_checkpoint(),
        Err(error) => tracing::warn!(%error, replica = %log.id().replica, "a checkpoint could not be written"),
    }
    shared.count(|counts| {
        counts.carried_bytes += carried;
        counts.checkpoints += 1;
    });
    carried
}

/// Returns whether the entries of `log` in the files up to `oldest` are written to the journal
/// again, instead of drained.
fn is_small(shared: &SharedStorage, log: &Rc<Log>, oldest: u64) -> bool {
    let is_few = |reach| log.recycler().tail_cost_until(reach) <= shared.config.carry_bytes_max;
    !log.drainer().is_tail_drainable() || log.recycler().reach(oldest).is_none_or(is_few)
}
