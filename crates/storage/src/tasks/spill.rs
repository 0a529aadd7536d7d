//! The part of the drain task that concerns [spill files](crate::spill): it writes them, reads
//! them for the drain, and removes them.

use std::collections::VecDeque;
use std::rc::Rc;

use ailurus_rt::{self as rt, IoClass};

use crate::Log;
use crate::log::budget::Hold;
use crate::log::maintenance::spill::Spilling;
use crate::segment::{SegmentError, SegmentFrame};
use crate::shared::SharedStorage;
use crate::spill::{HeldExtent, SpillWriter, read_extents};

/// The extents that are read ahead take the memory of the tails divided by this number.
const READ_AHEAD_SHARE: u64 = 16;
/// A round drains extents of this many times [`crate::StorageConfig::drain_bytes`]. The next spill
/// waits for it, and producers may wait for that spill.
const ROUND_FACTOR: u64 = 4;
/// For the same reason, a round drains the extents of at most this many logs.
const ROUND_LOGS_MAX: usize = 256;

/// Spills small tails if enough of them are among the logs that are `due` for a drain. `logs` are
/// the candidates, ordered by replica id. Returns whether a spill file was written.
pub(super) async fn spill_if_it_pays(shared: &SharedStorage, logs: &[Rc<Log>], due: &[(Rc<Log>, Hold)]) -> bool {
    if due.is_empty() || shared.spill.space() == 0 || shared.extra_memory().replaces_spills() {
        return false;
    }
    let _turn = shared.drains.acquire(1).await;
    let chosen = if shared.excess_bytes() > 0 { for_memory(logs, due) } else { for_idleness(due) };
    if chosen.len() < shared.config.spill_logs_min {
        return false;
    }
    // Extra memory that is no longer planned is freed in several steps.
    let most = if shared.extra_memory().is_in_use() { shared.config.tail_bytes_max / 2 } else { u64::MAX };
    let (mut spills, mut bytes, space) = (Vec::new(), 0, shared.spill.space().min(most));
    for (log, hold) in chosen {
        let more = log.spiller().spillable_bytes(hold);
        if more > 0
            && bytes + more <= space
            && let Some(spilling) = log.spiller().begin(hold)
        {
            bytes += more;
            spills.push(spilling);
        }
        rt::yield_if_needed().await;
    }
    if spills.len() < shared.config.spill_logs_min {
        return false;
    }
    let number = shared.spill.next_number();
    let Err(error) = spill(shared, spills, bytes).await else { return true };
    tracing::warn!(%error, "a spill file could not be written; its logs are drained");
    // On a full disk, the next flush of the journal may need this space.
    remove(shared, number).await;
    false
}

/// Returns all small tails, if the memory cannot be freed without draining a small one. Entries
/// that leaders still have to send stay, unless they are the larger part.
fn for_memory<'a>(logs: &'a [Rc<Log>], due: &[(Rc<Log>, Hold)]) -> Vec<(&'a Rc<Log>, Hold)> {
    if due.iter().all(|(log, hold)| log.spiller().spillable_bytes(*hold) == 0) {
        return Vec::new();
    }
    let sizes = |log: &'a Rc<Log>| {
        let all = Some(log.spiller().spillable_bytes(Hold::Ignore)).filter(|all| *all > 0)?;
        Some((log, all, log.spiller().spillable_bytes(Hold::Respect)))
    };
    let small: Vec<_> = logs.iter().filter_map(sizes).collect();
    let (all, sent) = small.iter().fold((0, 0), |sum, (_, all, sent)| (sum.0 + all, sum.1 + sent));
    let hold = if 2 * sent >= all { Hold::Respect } else { Hold::Ignore };
    small.into_iter().filter(|(_, _, sent)| hold == Hold::Ignore || *sent > 0).map(|(log, ..)| (log, hold)).collect()
}

/// Returns the idle tails of logs that have extents. Draining them would read the files in small
/// pieces.
fn for_idleness(due: &[(Rc<Log>, Hold)]) -> Vec<(&Rc<Log>, Hold)> {
    let mut logs: Vec<_> = due.iter().map(|(log, hold)| (log, *hold)).collect();
    logs.retain(|(log, hold)| log.spiller().spilled_bytes() > 0 && log.spiller().spillable_bytes(*hold) > 0);
    logs.sort_unstable_by_key(|(log, _)| log.id().replica);
    logs
}

async fn spill(shared: &SharedStorage, spills: Vec<Spilling>, bytes: u64) -> Result<(), SegmentError> {
    rt::rare!("storage: small tails are spilled");
    let mut writer = SpillWriter::create(&shared.spill, bytes, shared.journal.next_commit_number()).await?;
    let mut written = Vec::with_capacity(spills.len());
    for spilling in spills {
        let frames = spilling.frames();
        if !frames.is_empty() {
            written.push((writer.append(spilling.log().id().replica, &frames).await?, spilling));
        }
        rt::yield_if_needed().await;
    }
    writer.finish().await?;
    shared.count(|counts| counts.spilled_bytes += bytes);
    for (extent, spilling) in written {
        spilling.finish(extent);
        // Each log writes a checkpoint, and producers share the journal's memory.
        if !shared.journal.has_space() {
            shared.journal.flush_now();
            // On a full disk, retention may need the locks of the remaining logs to free space.
            let may_continue = || (shared.journal.has_space() || shared.is_full()).then_some(());
            shared.journal.space_freed().until(may_continue).await;
        }
        rt::yield_if_needed().await;
    }
    // This wakes the free-space check, because the new file has taken space.
    shared.wake_drain();
    Ok(())
}

/// Returns the next round of the drain: the logs that are `due`, and those whose spill files are to
/// be emptied. Logs with extents come last, in the order of the files, and only as many as fill a
/// round.
pub(super) fn plan_round(shared: &SharedStorage, logs: &[Rc<Log>], due: Vec<(Rc<Log>, Hold)>) -> Vec<(Rc<Log>, Hold)> {
    let (mut spilled, mut round): (Vec<_>, Vec<_>) =
        due.into_iter().partition(|(log, _)| log.spiller().spilled_bytes() > 0);
    take_round(shared, &mut spilled);
    spilled.append(&mut next_to_empty(shared, logs));
    spilled.sort_by_key(|(log, _)| log.id().replica);
    spilled.dedup_by_key(|(log, _)| log.id().replica);
    round.append(&mut spilled);
    round
}

/// Returns one round of the logs that have extents in the files that are being emptied.
fn next_to_empty(shared: &SharedStorage, logs: &[Rc<Log>]) -> Vec<(Rc<Log>, Hold)> {
    while let Some(file) = shared.spill.emptying() {
        let mut spilled: Vec<_> = logs.iter().filter_map(|log| Some((log.spiller().oldest_file()?, log))).collect();
        let spilled_logs = spilled.len();
        spilled.retain(|(oldest, log)| *oldest <= file && log.drainer().is_drainable());
        shared.spill.on_logs_left(spilled.len(), spilled_logs);
        // The oldest files become free first. The logs of one file stay in its order.
        spilled.sort_by_key(|(oldest, _)| *oldest);
        let mut round: Vec<_> =
            spilled.iter().take(ROUND_LOGS_MAX).map(|(_, log)| (Rc::clone(log), Hold::Respect)).collect();
        take_round(shared, &mut round);
        shared.spill.on_round(round.iter().map(|(log, _)| log.spiller().spilled_bytes()).sum());
        if !round.is_empty() || !shared.spill.on_emptied() {
            return round;
        }
    }
    Vec::new()
}

fn take_round(shared: &SharedStorage, logs: &mut Vec<(Rc<Log>, Hold)>) {
    logs.truncate(count_with(logs, ROUND_FACTOR * shared.config.drain_bytes).min(ROUND_LOGS_MAX));
}

/// Returns the length of the shortest prefix of `logs` whose extents have at least `bytes` bytes,
/// or the number of all logs.
fn count_with(logs: &[(Rc<Log>, Hold)], bytes: u64) -> usize {
    let mut sum = 0;
    let last = logs.iter().position(|(log, _)| {
        sum += log.spiller().spilled_bytes();
        sum >= bytes
    });
    last.map_or(logs.len(), |last| last + 1)
}

/// Reads the extents of the logs of a round, several logs at a time. The memory counts as that of
/// tails.
pub(super) struct ReadAhead<'a> {
    shared: &'a SharedStorage,
    /// The entries of the next logs; `None` if a log is to read them itself.
    next: VecDeque<Option<Vec<SegmentFrame>>>,
    charged: u64,
}

impl<'a> ReadAhead<'a> {
    pub(super) fn new(shared: &'a SharedStorage) -> Self {
        ReadAhead { shared, next: VecDeque::new(), charged: 0 }
    }

    /// Returns the spilled entries of the first of the remaining `logs`. Must be called once for
    /// each log of the round, in order. After an error it returns `None`, so that only the log
    /// whose own read fails goes offline.
    pub(super) async fn take(&mut self, logs: &[(Rc<Log>, Hold)]) -> Option<Vec<SegmentFrame>> {
        if self.next.is_empty() && logs[0].0.spiller().spilled_bytes() > 0 {
            let count = count_with(logs, self.shared.config.tail_bytes_max / READ_AHEAD_SHARE);
            Box::pin(self.read(&logs[..count])).await;
        }
        self.next.pop_front().flatten()
    }

    async fn read(&mut self, logs: &[(Rc<Log>, Hold)]) {
        let extents: Vec<Vec<HeldExtent>> = logs.iter().map(|(log, _)| log.spiller().extents()).collect();
        self.charge(logs.iter().map(|(log, _)| log.spiller().spilled_bytes()).sum());
        let Ok(found) = read_extents(&self.shared.spill, &extents.concat(), IoClass::Raft).await else {
            return self.next.resize(logs.len(), None);
        };
        let mut found = found.into_iter();
        for ((log, _), extents) in logs.iter().zip(extents) {
            let own: Vec<_> = found.by_ref().take(extents.len()).collect();
            let decoded = extents.iter().zip(&own).map(|(held, bytes)| held.decode(bytes, log.id().replica).ok());
            self.next.push_back(decoded.collect::<Option<Vec<_>>>().map(|all| all.into_iter().flatten().collect()));
            rt::yield_if_needed().await;
        }
    }

    fn charge(&mut self, bytes: u64) {
        self.shared.tail_changed(std::mem::replace(&mut self.charged, bytes), bytes);
    }
}

impl Drop for ReadAhead<'_> {
    fn drop(&mut self) {
        if self.charged > 0 {
            self.charge(0);
        }
    }
}

/// Removes the files to which no log refers.
pub(super) async fn remove_unused(shared: &SharedStorage) {
    let unused = shared.spill.unused();
    if unused.is_empty() {
        return;
    }
    // The checkpoints that have dropped the extents may still wait for their commit.
    if !rt::planted!("remove a spill file before its checkpoints are durable") {
        shared.journal.flush_all().await;
    }
    for number in unused {
        remove(shared, number).await;
    }
}

async fn remove(shared: &SharedStorage, number: u64) {
    if let Err(error) = shared.spill.remove(number).await {
        tracing::warn!(%error, "a spill file could not be removed; trying again");
    }
}
