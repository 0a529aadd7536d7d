//! The background task that drains tails to segments and frees journal files.
//!
//! The number of flushes depends on bytes and time, not on the number of logs: a few files are
//! flushed one by one, many files by a single flush of the file system. Where that flush cannot be
//! trusted, every file is flushed, several at once.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Units;
use ailurus_rt as rt;

use super::spill::{self, ReadAhead};
use crate::Log;
use crate::disk_error::disk_failed;
use crate::log::budget::Hold;
use crate::log::maintenance::drain::Drained;
use crate::logs::ShardLogs;
use crate::segment::{DrainRound, PendingFlush};
use crate::shared::SharedStorage;

/// Maximum number of files that are flushed one by one. For more files, one flush of the file
/// system is cheaper.
const FLUSH_EACH_MAX: usize = 3;
/// Number of logs whose files are flushed at the same time if the file system cannot be flushed as
/// a whole. They share the file system's commits, and their files stay open meanwhile.
const FLUSHES_AT_ONCE: usize = 8;
/// The drain is behind if the tails have this many times [`crate::StorageConfig::drain_bytes`].
const BEHIND_FACTOR: u64 = 4;
/// Tails that are too large together are drained by [`crate::StorageConfig::drain_bytes`] divided
/// by this number beyond their excess. Each round sorts all logs, and with thousands of small
/// tails it would otherwise drain only one or two of them.
const HEADROOM_SHARE: u64 = 4;
/// Interval at which the drain task checks tails that should be drained as soon as this is allowed.
const SOON: Duration = Duration::from_millis(50);
/// Time that the drain task waits for free disk space or for a file handle before it tries again.
const FULL_RETRY: Duration = Duration::from_millis(200);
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
        }
        let mut worked = move_entries(&shared, &candidates).await;
        drop(candidates);
        spill::remove_unused(&shared).await;
        worked |= make_space(&logs).await;
        if worked {
            rt::yield_if_needed().await;
            continue;
        }
        // Logs can become due without a notification: an idle tail after some time, and any tail
        // after its commit while the tails are too large.
        if !is_scan || shared.tail_bytes() > 0 || !shared.spill.is_empty() {
            let soon = !is_scan || shared.is_pressed() || shared.has_full_round();
            let _ = rt::timeout(if soon { SOON } else { shared.config.drain_idle / 2 }, turned).await;
        } else {
            turned.await;
        }
    }
}

/// Returns whether memory or spill files must be freed, and the large tails are not enough for it.
fn needs_small_tails(shared: &SharedStorage) -> bool {
    (shared.is_pressed() && !shared.has_full_round()) || shared.spill.is_emptying()
}

/// Spills and drains those of `logs` that are due. Returns false if nothing was moved.
async fn move_entries(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    let mut due = due(shared, logs);
    let has_spilled = spill::spill_if_it_pays(shared, logs, &due).await;
    if has_spilled {
        due.retain(|(log, _)| log.drainer().tail_cost() >= shared.config.spill_tail_bytes_max);
    }
    drain_round(shared, &spill::plan_round(shared, logs, due)).await || has_spilled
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
    logs.sort_by_key(|(cost, log)| (std::cmp::Reverse(*cost), log.id().replica));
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

/// Drains these logs with as few flushes as possible, whatever their holds. Returns false if
/// nothing could be drained.
pub(crate) async fn drain_together(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    let logs: Vec<_> = logs.iter().map(|log| (log.clone(), Hold::Ignore)).collect();
    drain_round(shared, &logs).await
}

async fn drain_round(shared: &Rc<SharedStorage>, logs: &[(Rc<Log>, Hold)]) -> bool {
    let _turn = shared.drains.acquire(1).await;
    let is_behind = shared.tail_bytes() > BEHIND_FACTOR * shared.config.drain_bytes;
    let (mut drained, mut round, mut finished) = (Vec::new(), DrainRound::new(is_behind), false);
    let (mut open_files, mut ahead) = (Vec::new(), ReadAhead::new(shared));
    for (place, (log, hold)) in logs.iter().enumerate() {
        match log.drainer().drain(*hold, ahead.take(&logs[place..]).await, &mut round).await {
            Ok(Some(one)) => {
                shared.count(|counts| {
                    counts.logs += 1;
                    counts.bytes += one.bytes;
                });
                // The kernel may forget a failed write of a file that is closed before its flush.
                if shared.volume.is_none() || drained.len() < FLUSH_EACH_MAX {
                    open_files.extend(one.log.segments().flusher().open_unflushed());
                }
                drained.push((one.log.segments().flusher().begin_flush(), one));
            }
            Ok(None) => {}
            Err(error) if error.is_passing() => {
                if error.is_full() {
                    rt::rare!("storage: a drain meets a full disk");
                    shared.set_full(true);
                }
                rt::sleep(FULL_RETRY).await;
                break;
            }
            // The log is offline now and has reported the error itself.
            Err(_) => {}
        }
        if shared.volume.is_none() && drained.len() == FLUSHES_AT_ONCE {
            finished |= flush_at_once(shared, std::mem::take(&mut drained)).await;
            open_files.clear();
        }
        rt::yield_if_needed().await;
    }
    drop(ahead);
    let files: usize = drained.iter().map(|(_, one)| one.log.segments().flusher().unflushed_files()).sum();
    let flushed = match &shared.volume {
        Some(volume) if files > FLUSH_EACH_MAX => flush_file_system(shared, volume, drained).await,
        Some(_) => flush_each(shared, drained).await,
        None => flush_at_once(shared, drained).await,
    };
    finished || flushed
}

async fn flush_each(shared: &SharedStorage, drained: Vec<(PendingFlush, Drained)>) -> bool {
    let mut finished = false;
    for (_, one) in drained {
        let has_files = one.log.segments().flusher().unflushed_files() > 0;
        shared.count(|counts| counts.flushes += u64::from(has_files));
        finished |= flush_one(one).await;
    }
    finished
}

async fn flush_at_once(shared: &SharedStorage, drained: Vec<(PendingFlush, Drained)>) -> bool {
    let with_files = drained.iter().filter(|(_, one)| one.log.segments().flusher().unflushed_files() > 0).count();
    shared.count(|counts| counts.flushes += with_files as u64);
    let flushes: Vec<_> =
        drained.into_iter().map(|(_, one)| rt::spawn(rt::TaskClass::Compaction, flush_one(one))).collect();
    let mut finished = false;
    for flush in flushes {
        finished |= flush.await;
    }
    finished
}

/// Flushes the files and directories of one log. Returns whether its drain is complete.
async fn flush_one(one: Drained) -> bool {
    one.log.drainer().flush_segments().await.map(|checkpoint| one.log.checkpointer().finish_drain(checkpoint)).is_ok()
}

async fn flush_file_system(
    shared: &SharedStorage,
    volume: &rt::fs::Volume,
    drained: Vec<(PendingFlush, Drained)>,
) -> bool {
    if let Err(error) = volume.flush().await {
        // The error does not show which bytes are lost, and bytes of the journal may be among them.
        // Later flushes might skip these bytes and report success.
        disk_failed("a flush of the file system", &shared.config.dir, &error);
    }
    shared.count(|counts| counts.fs_flushes += 1);
    for (pending, one) in drained {
        match one.log.segments().flusher().end_flush(pending) {
            Some(checkpoint) => one.log.checkpointer().finish_drain(checkpoint),
            // A compaction changed the files meanwhile, so the started flush does not cover them.
            // This log is flushed separately.
            None => _ = flush_one(one).await,
        }
        rt::yield_if_needed().await;
    }
    true
}

/// Frees the journal's oldest file if the journal needs the space.
async fn make_space(logs: &ShardLogs) -> bool {
    let shared = logs.shared();
    if shared.journal.wants_space().is_none() {
        return false;
    }
    let turn = shared.retiring.acquire(1).await;
    shared.journal.set_live_bytes(logs.all().iter().map(|log| log.recycler().live_bytes()).sum());
    let Some(oldest) = shared.journal.wants_space() else { return true };
    if !retire_files(logs, oldest, turn).await {
        rt::sleep(FULL_RETRY).await;
    }
    true
}

/// Frees the journal files up to the sequence number `last`, which is not the head: the entries in
/// them that are still needed are drained or written again at the head. Returns false if an entry
/// changed meanwhile or the disk is full; the caller tries again later. `_turn` is that of
/// [`SharedStorage::retiring`].
pub(crate) async fn retire_files(logs: &ShardLogs, last: u64, _turn: Units) -> bool {
    let shared = logs.shared();
    assert!(last < shared.journal.newest_file(), "the head of the journal may get further entries");
    let mut needing = logs.all();
    needing.extend(logs.removing());
    needing.extend(logs.departed());
    needing.retain(|log| log.recycler().needs(last));
    let (small, large): (Vec<_>, Vec<_>) = needing.iter().cloned().partition(|log| is_small(shared, log, last));
    drain_together(shared, &large).await;
    shared.journal.flush_all().await;
    for log in small.iter().chain(&large).filter(|log| log.recycler().needs(last)) {
        renew(shared, log, last).await;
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
async fn renew(shared: &SharedStorage, log: &Rc<Log>, oldest: u64) {
    if log.handover().repeat_end() {
        return;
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
}

fn is_small(shared: &SharedStorage, log: &Rc<Log>, oldest: u64) -> bool {
    let reach = log.recycler().reach(oldest);
    !log.drainer().is_tail_drainable()
        || reach.is_none_or(|reach| log.recycler().tail_cost_until(reach) <= shared.config.carry_bytes_max)
}
