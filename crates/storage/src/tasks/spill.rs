//! The part of the drain task that writes [spill files](crate::spill).
//!
//! *Busy* logs wait until they have enough bytes together, and then leave their batches in the
//! journal. *Slow* logs are copied, if there are so many that a drain would write only a few KiB to
//! each segment.

use std::rc::Rc;

use ailurus_rt as rt;

use crate::Log;
use crate::log::budget::Hold;
use crate::log::maintenance::spill::Spilling;
use crate::segment::SegmentError;
use crate::shared::SharedStorage;
use crate::spill::SpillWriter;

/// A round of busy logs needs at most the memory of the tails divided by this number, so that it
/// also fills on a shard with little memory.
const ROUND_SHARE: u64 = 4;
/// A spill with less than a round divided by this number copies its batches, because it would keep
/// a journal file for a few of them.
const KEPT_SHARE: u64 = 4;
/// A busy log waits for the others for this many times [`crate::StorageConfig::drain_idle`].
const WAIT_FACTOR: u32 = 2;
/// Gathering reads a few hundred logs at a time. With commits of this many bytes for each active
/// log, they have several KiB in each commit, whatever the size of their runs.
const COMMIT_BYTES_PER_LOG: u64 = 32;
/// With smaller commits, runs must be this many times as large.
const SPARSE_FACTOR: u64 = 4;

fn round_bytes(shared: &SharedStorage) -> u64 {
    shared.config.kept_round_bytes.min(shared.config.tail_bytes_max / ROUND_SHARE)
}

/// Returns the bytes from which a spill leaves its batches in the journal.
pub(super) fn kept_bytes_min(shared: &SharedStorage) -> u64 {
    round_bytes(shared) / KEPT_SHARE
}

/// The logs of a shard that leave their batches in the journal.
struct BusyLogs<'a> {
    shared: &'a SharedStorage,
    /// The logs with a [backlog](Log::has_backlog), and those that are worth keeping. Each comes
    /// with the answer to the latter.
    logs: Vec<(&'a Rc<Log>, bool)>,
}

impl<'a> BusyLogs<'a> {
    /// Finds the busy ones among `logs`, which are ordered by replica id. Returns `None` unless one
    /// of them is `wanted`.
    fn among<'b>(
        shared: &'a SharedStorage,
        logs: &'a [Rc<Log>],
        mut wanted: impl Iterator<Item = &'b Rc<Log>>,
    ) -> Option<Self> {
        let active = || logs.iter().filter(|log| log.drainer().is_tail_drainable());
        let is_dense = shared.journal.commit_bytes_mean() >= COMMIT_BYTES_PER_LOG * active().count() as u64;
        let run_bytes_min = shared.config.kept_run_bytes_min * if is_dense { 1 } else { SPARSE_FACTOR };
        let may_keep = shared.spill.may_keep();
        let judge = |log: &Rc<Log>| {
            let is_worth = (may_keep || log.has_backlog()) && log.spiller().is_worth_keeping(run_bytes_min);
            (is_worth || log.has_backlog()).then_some(is_worth)
        };
        wanted.find_map(judge)?;
        Some(BusyLogs { shared, logs: active().filter_map(|log| Some((log, judge(log)?))).collect() })
    }

    fn contains(&self, log: &Log) -> bool {
        self.logs.binary_search_by_key(&log.id().replica, |(log, _)| log.id().replica).is_ok()
    }

    fn bytes(&self, hold: Hold) -> u64 {
        self.logs.iter().map(|(log, _)| log.spiller().movable_bytes(hold)).sum()
    }

    /// Returns whether the logs have enough bytes for a spill. Each log costs a row and a
    /// checkpoint, so many logs need more.
    fn is_full(&self) -> bool {
        let of_logs = self.logs.len() as u64 * 2 * self.shared.config.spill_tail_bytes_max;
        self.bytes(Hold::Respect) >= round_bytes(self.shared).max(of_logs)
    }

    /// Spills the logs, or only those with extents if they have few bytes together. Returns
    /// whether a file was written.
    async fn spill(&self, hold: Hold) -> bool {
        let keeps = self.bytes(hold) >= kept_bytes_min(self.shared);
        let chosen = self.logs.iter().filter(|(log, _)| keeps || log.spiller().spilled_bytes() > 0);
        let chosen = chosen.map(|(log, is_worth)| (*log, hold, keeps && *is_worth, log.spiller().movable_bytes(hold)));
        spill(self.shared, chosen, 1, u64::MAX).await
    }
}

/// Spills the busy ones among `logs` if that is due, and removes those from the logs that are `due`
/// for a drain which must not be drained. `logs` are ordered by replica id. Returns whether a spill
/// file was written.
pub(super) async fn spill_busy(shared: &SharedStorage, logs: &[Rc<Log>], due: &mut Vec<(Rc<Log>, Hold)>) -> bool {
    if due.is_empty() {
        return false;
    }
    let _turn = shared.drains.acquire(1).await;
    let Some(busy) = BusyLogs::among(shared, logs, due.iter().map(|(log, _)| log)) else { return false };
    let (is_pressed, idle) = (shared.excess_bytes() > 0, shared.config.drain_idle);
    let may_wait = |log: &Rc<Log>| log.drainer().tail_age() < idle.saturating_mul(WAIT_FACTOR);
    // A few bytes are spilled for memory only if no other log can free it.
    let is_needed = is_pressed
        && (busy.bytes(Hold::Ignore) >= kept_bytes_min(shared) || due.iter().all(|(log, _)| busy.contains(log)));
    let is_due = is_needed || busy.is_full() || due.iter().any(|(log, _)| log.has_backlog() && !may_wait(log));
    let hold = if is_pressed { hold_for_memory(|hold| busy.bytes(hold)) } else { Hold::Respect };
    let has_spilled = is_due && !shared.spill.is_behind() && busy.spill(hold).await;
    let is_waiting = |log: &Rc<Log>| (has_spilled || !is_pressed) && may_wait(log) && log.drainer().idle_time() < idle;
    due.retain(|(log, _)| !(log.has_backlog() || busy.contains(log) && is_waiting(log)));
    has_spilled
}

/// Spills the busy ones among `logs` if one of them is `needed`, because a journal file with its
/// entries is to be freed. `logs` are ordered by replica id.
pub(super) async fn spill_busy_now(shared: &SharedStorage, logs: &[Rc<Log>], needed: &[Rc<Log>]) {
    let _turn = shared.drains.acquire(1).await;
    if let Some(busy) = BusyLogs::among(shared, logs, needed.iter()) {
        busy.spill(hold_for_memory(|hold| busy.bytes(hold))).await;
    }
}

/// Returns whether the entries that leaders still have to send stay in the tails. They do unless
/// they are the larger part of the `bytes`.
fn hold_for_memory(bytes: impl Fn(Hold) -> u64) -> Hold {
    if 2 * bytes(Hold::Respect) >= bytes(Hold::Ignore) { Hold::Respect } else { Hold::Ignore }
}

/// Spills small tails if enough of them are among the logs that are `due` for a drain. `logs` are
/// the candidates, ordered by replica id. Returns whether a spill file was written.
pub(super) async fn spill_slow(shared: &SharedStorage, logs: &[Rc<Log>], due: &[(Rc<Log>, Hold)]) -> bool {
    if due.is_empty() || shared.spill.space() == 0 {
        return false;
    }
    let _turn = shared.drains.acquire(1).await;
    let chosen = if shared.excess_bytes() > 0 { for_memory(logs, due) } else { for_idleness(due) };
    if chosen.len() < shared.config.spill_logs_min {
        return false;
    }
    let chosen = chosen.into_iter().map(|(log, hold)| (log, hold, false, log.spiller().copyable_bytes(hold)));
    spill(shared, chosen, shared.config.spill_logs_min, shared.spill.space()).await
}

/// Returns all small tails, if the memory cannot be freed without draining a small one.
fn for_memory<'a>(logs: &'a [Rc<Log>], due: &[(Rc<Log>, Hold)]) -> Vec<(&'a Rc<Log>, Hold)> {
    if due.iter().all(|(log, hold)| log.spiller().copyable_bytes(*hold) == 0) {
        return Vec::new();
    }
    let sizes = |log: &'a Rc<Log>| {
        let all = Some(log.spiller().copyable_bytes(Hold::Ignore)).filter(|all| *all > 0)?;
        Some((log, all, log.spiller().copyable_bytes(Hold::Respect)))
    };
    let small: Vec<_> = logs.iter().filter_map(sizes).collect();
    let hold =
        hold_for_memory(|hold| small.iter().map(|(_, all, sent)| if hold == Hold::Ignore { all } else { sent }).sum());
    small.into_iter().filter(|(_, _, sent)| hold == Hold::Ignore || *sent > 0).map(|(log, ..)| (log, hold)).collect()
}

/// Returns the idle tails of logs that have extents. Draining them would read the files in small
/// pieces.
fn for_idleness(due: &[(Rc<Log>, Hold)]) -> Vec<(&Rc<Log>, Hold)> {
    let mut logs: Vec<_> = due.iter().map(|(log, hold)| (log, *hold)).collect();
    logs.retain(|(log, hold)| log.spiller().spilled_bytes() > 0 && log.spiller().copyable_bytes(*hold) > 0);
    logs.sort_unstable_by_key(|(log, _)| log.id().replica);
    logs
}

/// Spills the `chosen` logs up to `bytes_max`, if at least `logs_min` of them are ready. Each comes
/// with its hold, whether it keeps its batches, and its bytes. Returns whether a file was written.
async fn spill<'a>(
    shared: &SharedStorage,
    chosen: impl Iterator<Item = (&'a Rc<Log>, Hold, bool, u64)>,
    logs_min: usize,
    bytes_max: u64,
) -> bool {
    let (mut spills, mut bytes) = (Vec::new(), 0);
    for (log, hold, keeps, more) in chosen {
        if more > 0
            && bytes + more <= bytes_max.min(SpillWriter::BYTES_MAX)
            && let Some(spilling) = log.spiller().begin(hold, keeps)
        {
            bytes += more;
            spills.push(spilling);
        }
        rt::yield_if_needed().await;
    }
    if spills.len() < logs_min {
        return false;
    }
    let written = write(shared, spills).await;
    // This wakes the removal of a file that has failed, the gathering, and the free-space check.
    shared.wake_drain();
    if let Err(error) = &written {
        tracing::warn!(%error, "a spill file could not be written");
        rt::sleep(super::round::FULL_RETRY).await;
    }
    written.is_ok()
}

async fn write(shared: &SharedStorage, spills: Vec<Spilling>) -> Result<(), SegmentError> {
    rt::rare!("storage: small tails are spilled");
    let mut writer = SpillWriter::create(&shared.spill, &shared.journal).await?;
    let mut written = Vec::with_capacity(spills.len());
    for spilling in spills {
        let (log, mut extents) = ((spilling.log().id().replica, spilling.previous_file()), Vec::new());
        writer.append(log, &spilling.entries(), &mut extents).await?;
        written.push((extents, spilling));
        rt::yield_if_needed().await;
    }
    writer.finish().await?;
    let extents = || written.iter().flat_map(|(extents, _)| extents);
    let (bytes, kept_bytes) =
        extents().fold((0, 0), |sum, held| (sum.0 + u64::from(held.bytes), sum.1 + held.kept_bytes()));
    shared.spill.on_spilled(bytes);
    shared.count(|counts| {
        counts.spilled_bytes += bytes - kept_bytes;
        counts.kept_bytes += kept_bytes;
    });
    for (extents, spilling) in written {
        spilling.finish(extents);
        // Each log writes a checkpoint, and producers share the journal's memory.
        if !shared.journal.has_space() {
            shared.journal.flush_now();
            // On a full disk, retention may need the locks of the remaining logs to free space.
            let may_continue = || (shared.journal.has_space() || shared.is_full()).then_some(());
            shared.journal.space_freed().until(may_continue).await;
        }
        rt::yield_if_needed().await;
    }
    Ok(())
}
