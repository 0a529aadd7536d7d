//! One round of the drain: writes the entries of several logs to their segments, and flushes them.
//!
//! The number of flushes depends on bytes and time, not on the number of logs: a few files are
//! flushed one by one, many files by a single flush of the file system. Where that flush cannot be
//! trusted, every file is flushed, several at once.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt as rt;

use super::spread::RoundSchedule;
use crate::Log;
use crate::disk_error::disk_failed;
use crate::log::budget::Hold;
use crate::log::maintenance::drain::{Drained, DrainedExtents};
use crate::segment::{DrainRound, PendingFlush, SegmentError};
use crate::shared::SharedStorage;
use crate::spill::{ExtentContent, read_contents};

/// Maximum number of files that are flushed one by one. For more files, one flush of the file
/// system is cheaper.
const FLUSH_EACH_MAX: usize = 3;
/// Number of logs whose files are flushed at the same time if the file system cannot be flushed as
/// a whole. They share the file system's commits, and their files stay open meanwhile.
const FLUSHES_AT_ONCE: usize = 8;
/// Maximum number of logs that are written at the same time. A small write spends most of its time
/// waiting: for its file to be opened, to be extended, and for the disk.
const WRITES_AT_ONCE: usize = 8;
/// Concurrent writes total at most [`crate::StorageConfig::drain_bytes`] divided by this number,
/// because their buffers count towards no budget. A single write may be larger.
const WRITES_SHARE: u64 = 2;
/// The drain is behind if the tails have this many times [`crate::StorageConfig::drain_bytes`].
const BEHIND_FACTOR: u64 = 4;
/// Time that the drain task waits for free disk space or for a file handle before it tries again.
pub(super) const FULL_RETRY: Duration = Duration::from_millis(200);
/// The extents that are read ahead take the memory of the tails divided by this number.
const READ_AHEAD_SHARE: u64 = 16;
/// A round drains extents of at most this many times [`crate::StorageConfig::drain_bytes`]. The
/// next spill waits for it, and producers may wait for that spill.
pub(super) const ROUND_FACTOR: u64 = 4;
/// For the same reason, a round drains the extents of at most this many logs.
const ROUND_LOGS_MAX: usize = 256;

/// The result of writing one log, with its open files that are not flushed.
type Written = Result<Option<(Drained, Vec<rt::File>)>, SegmentError>;

/// Drains these logs with as few flushes as possible, whatever their holds. Returns false if
/// nothing could be drained. A log with a [backlog](Log::has_backlog) only closes a segment that is
/// due.
pub(crate) async fn drain_together(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    drain_round(shared, &ignoring_holds(logs), 0).await
}

/// Like [`drain_together`], and a log with a backlog drains its first extent.
pub(super) async fn drain_first_extents(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    drain_round(shared, &ignoring_holds(logs), 1).await
}

/// Drains a log that is about to leave the shard. Its backlog is gathered first, and a spill in
/// between adds less than the last round takes.
///
/// # Errors
/// As [`crate::log::maintenance::drain::Drainer::drain`].
pub(crate) async fn drain_whole(shared: &SharedStorage, log: &Rc<Log>) -> Result<(), SegmentError> {
    log.drainer().drain_backlog(Offset(i64::MAX)).await?;
    drain_round(shared, &[(log.clone(), Hold::Ignore)], 2 * shared.config.tail_bytes_max).await;
    Ok(())
}

pub(super) fn ignoring_holds(logs: &[Rc<Log>]) -> Vec<(Rc<Log>, Hold)> {
    logs.iter().map(|log| (log.clone(), Hold::Ignore)).collect()
}

/// Returns the number of the first `logs` that make a round with extents of about `bytes`; see
/// [`drain_round`].
pub(super) fn count_for_round(logs: &[(Rc<Log>, Hold)], bytes: u64, step_bytes: u64) -> usize {
    count_with(&logs[..logs.len().min(ROUND_LOGS_MAX)], bytes, step_bytes)
}

/// Returns the length of the shortest prefix of `logs` that drains extents of at least `bytes`, or
/// the number of all logs.
fn count_with(logs: &[(Rc<Log>, Hold)], bytes: u64, step_bytes: u64) -> usize {
    let mut sum = 0;
    let last = logs.iter().position(|(log, _)| {
        sum += log.spiller().bytes_to_drain(step_bytes);
        sum >= bytes
    });
    last.map_or(logs.len(), |last| last + 1)
}

/// Like [`drain_together`], with a choice for the hold of each log. A log with a backlog drains
/// extents of `step_bytes`.
pub(super) async fn drain_round(shared: &SharedStorage, logs: &[(Rc<Log>, Hold)], step_bytes: u64) -> bool {
    run_round(shared, logs, step_bytes, Some(rt::Instant::ZERO)).await
}

/// Like [`drain_round`] for tails, and gives way to producers while memory is not short, until
/// `hurry_at` at the latest.
pub(super) async fn drain_gently(
    shared: &SharedStorage,
    logs: &[(Rc<Log>, Hold)],
    hurry_at: Option<rt::Instant>,
) -> bool {
    run_round(shared, logs, 0, hurry_at).await
}

async fn run_round(
    shared: &SharedStorage,
    logs: &[(Rc<Log>, Hold)],
    step_bytes: u64,
    hurry_at: Option<rt::Instant>,
) -> bool {
    if logs.is_empty() {
        return false;
    }
    let _turn = shared.drains.acquire(1).await;
    let mut spread = RoundSchedule::of(shared, logs, hurry_at);
    let (mut round, mut ahead) =
        (Round::new(shared), ReadAhead { shared, step_bytes, next: VecDeque::new(), charged: 0 });
    for (place, (log, hold)) in logs.iter().enumerate() {
        spread.until_due(shared).await;
        let in_tail = if log.has_backlog() { 0 } else { log.drainer().tail_cost() };
        let bytes = in_tail + log.spiller().bytes_to_drain(step_bytes);
        while !round.has_space(bytes) {
            round.end_write().await;
        }
        if round.must_pause {
            break;
        }
        let write = write(log.clone(), *hold, ahead.take(&logs[place..]).await, round.state.clone());
        round.writes.push_back((bytes, rt::spawn(rt::TaskClass::Compaction, write)));
        rt::yield_if_needed().await;
    }
    while !round.writes.is_empty() {
        round.end_write().await;
    }
    drop(ahead);
    if round.must_pause {
        rt::sleep(FULL_RETRY).await;
    }
    round.flush().await
}

async fn write(log: Rc<Log>, hold: Hold, spilled: DrainedExtents, round: Rc<DrainRound>) -> Written {
    let drained = log.drainer().drain(hold, spilled, &round).await?;
    Ok(drained.map(|drained| (drained, log.segments().flusher().open_unflushed())))
}

/// Reads the extents of the logs of a round, several logs at a time. The memory counts as that of
/// tails.
struct ReadAhead<'a> {
    shared: &'a SharedStorage,
    step_bytes: u64,
    /// The entries of the next logs; `None` if a log is to read them itself.
    next: VecDeque<Option<ExtentContent>>,
    charged: u64,
}

impl ReadAhead<'_> {
    /// Returns the extents of the first of the remaining `logs`. Must be called once for each log
    /// of the round, in order. After an error they are unread, so that only the log whose own read
    /// fails goes offline.
    async fn take(&mut self, logs: &[(Rc<Log>, Hold)]) -> DrainedExtents {
        if self.next.is_empty() && logs[0].0.spiller().bytes_to_drain(self.step_bytes) > 0 {
            let count = count_with(logs, self.shared.config.tail_bytes_max / READ_AHEAD_SHARE, self.step_bytes);
            Box::pin(self.read(&logs[..count])).await;
        }
        self.next.pop_front().flatten().map_or(DrainedExtents::Unread(self.step_bytes), DrainedExtents::Read)
    }

    async fn read(&mut self, logs: &[(Rc<Log>, Hold)]) {
        let spans: Vec<_> = logs.iter().map(|(log, _)| log.spiller().next_to_drain(self.step_bytes)).collect();
        self.charge(spans.iter().flatten().map(|span| span.bytes()).sum());
        let wanted = logs.iter().zip(&spans);
        let wanted: Vec<_> =
            wanted.filter_map(|((log, _), span)| Some((log.id().replica, &span.as_ref()?.extents[..]))).collect();
        let mut found = read_contents(&wanted, rt::IoClass::Raft).await.unwrap_or_default().into_iter();
        self.next.extend(spans.iter().map(|span| span.as_ref().and_then(|_| found.next())));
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

/// A round in progress.
struct Round<'a> {
    shared: &'a SharedStorage,
    state: Rc<DrainRound>,
    /// The writes in progress, oldest first, each with its bytes.
    writes: VecDeque<(u64, rt::Task<Written>)>,
    /// The logs that wait for their flush.
    written: Vec<(PendingFlush, Drained)>,
    /// The kernel may forget a failed write of a file that is closed before its flush.
    open_files: Vec<rt::File>,
    /// Whether the drain of a log is complete.
    has_finished: bool,
    /// Whether disk space or file handles are lacking.
    must_pause: bool,
}

impl<'a> Round<'a> {
    fn new(shared: &'a SharedStorage) -> Self {
        let state = Rc::new(DrainRound::new(shared.tail_bytes() > BEHIND_FACTOR * shared.config.drain_bytes));
        let (writes, written, open_files) = Default::default();
        Round { shared, state, writes, written, open_files, has_finished: false, must_pause: false }
    }

    /// Returns whether a write of `bytes` bytes may begin.
    fn has_space(&self, bytes: u64) -> bool {
        let bytes = bytes + self.writes.iter().map(|(bytes, _)| bytes).sum::<u64>();
        // Each write keeps a file open, whether or not the shard has a handle for it.
        let count_max = WRITES_AT_ONCE.min(self.shared.config.handles_max / 2);
        self.writes.is_empty()
            || (self.writes.len() < count_max && bytes <= self.shared.config.drain_bytes / WRITES_SHARE)
    }

    /// Waits for the oldest write.
    async fn end_write(&mut self) {
        let shared = self.shared;
        match self.writes.pop_front().expect("a write is in progress").1.await {
            Ok(Some((one, files))) => {
                shared.count(|counts| {
                    counts.logs += 1;
                    counts.bytes += one.bytes;
                });
                if shared.volume.is_none() || self.written.len() < FLUSH_EACH_MAX {
                    self.open_files.extend(files);
                }
                self.written.push((one.log.segments().flusher().begin_flush(), one));
            }
            Err(error) if error.is_passing() => {
                if error.is_full() {
                    rt::rare!("storage: a drain meets a full disk");
                    shared.set_full(true);
                }
                self.must_pause = true;
            }
            // After another error, the log is offline and has reported the error itself.
            Ok(None) | Err(_) => {}
        }
        if shared.volume.is_none() && self.written.len() == FLUSHES_AT_ONCE {
            self.has_finished |= flush_at_once(shared, std::mem::take(&mut self.written)).await;
            self.open_files.clear();
        }
    }

    /// Flushes the remaining logs. Returns whether the drain of a log of this round is complete.
    async fn flush(self) -> bool {
        let files: usize = self.written.iter().map(|(_, one)| one.log.segments().flusher().unflushed_files()).sum();
        let flushed = match &self.shared.volume {
            Some(volume) if files > FLUSH_EACH_MAX => flush_file_system(self.shared, volume, self.written).await,
            Some(_) => flush_each(self.shared, self.written).await,
            None => flush_at_once(self.shared, self.written).await,
        };
        self.has_finished || flushed
    }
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
