//! One round of the drain: writes the entries of several logs to their segments, and flushes them.
//!
//! The number of flushes depends on bytes and time, not on the number of logs: a few files are
//! flushed one by one, many files by a single flush of the file system. Where that flush cannot be
//! trusted, every file is flushed, several at once.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;

use super::spill::ReadAhead;
use crate::Log;
use crate::disk_error::disk_failed;
use crate::log::budget::Hold;
use crate::log::maintenance::drain::Drained;
use crate::segment::{DrainRound, PendingFlush, SegmentError, SegmentFrame};
use crate::shared::SharedStorage;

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

/// The result of writing one log, with its open files that are not flushed.
type Written = Result<Option<(Drained, Vec<rt::File>)>, SegmentError>;

/// Drains these logs with as few flushes as possible, whatever their holds. Returns false if
/// nothing could be drained.
pub(crate) async fn drain_together(shared: &Rc<SharedStorage>, logs: &[Rc<Log>]) -> bool {
    let logs: Vec<_> = logs.iter().map(|log| (log.clone(), Hold::Ignore)).collect();
    drain_round(shared, &logs).await
}

/// Like [`drain_together`], with a choice for the hold of each log.
pub(super) async fn drain_round(shared: &SharedStorage, logs: &[(Rc<Log>, Hold)]) -> bool {
    let _turn = shared.drains.acquire(1).await;
    let (mut round, mut ahead) = (Round::new(shared), ReadAhead::new(shared));
    for (place, (log, hold)) in logs.iter().enumerate() {
        let bytes = log.drainer().tail_cost() + log.spiller().spilled_bytes();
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

async fn write(log: Rc<Log>, hold: Hold, spilled: Option<Vec<SegmentFrame>>, round: Rc<DrainRound>) -> Written {
    let drained = log.drainer().drain(hold, spilled, &round).await?;
    Ok(drained.map(|drained| (drained, log.segments().flusher().open_unflushed())))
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
