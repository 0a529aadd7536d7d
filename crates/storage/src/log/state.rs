//! The state of a log in memory, and the rules for moving its positions.

use std::collections::VecDeque;

use ailurus_model::{Index, Offset};
use ailurus_rt as rt;
use bytes::Bytes;

use super::controls::KeptControls;
use super::epochs::EpochTable;
use super::frontiers::Frontiers;
use super::journal_progress::JournalProgress;
use super::spilled::Spilled;
use super::tail::Tail;
use crate::entry::StoredHardState;
use crate::journal::format::EntryKind;
use crate::position::{LogPosition, LogStart};
use crate::recovery::checkpoint::Checkpoint;
use crate::recovery::collect::RecoveredLog;
use crate::segment::format::frame::FrameHeader;
use crate::segment::{FrameBody, SegmentCheckpoint};
use crate::spill::OwnedExtent;

/// Whether a log accepts and serves entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LogStatus {
    Open,
    /// The log's files failed. Its entries stay in the journal and are read again at the next
    /// start.
    Failed,
    /// The log was removed, or released to another shard. The kind is that of the journal entry
    /// that recorded it.
    Gone(EntryKind),
}

/// The state of a log in memory.
///
/// Invariants: `drained <= committed + 1`, `committed <= durable`, and `durable_start <= start <=
/// committed + 1`. None of these positions decreases.
pub(super) struct LogState {
    pub(super) status: LogStatus,
    /// The log's state is being written to a file for the next owner, so nothing more is accepted.
    pub(super) leaving: bool,
    pub(super) frontiers: Frontiers,
    /// The last index that is known to be committed.
    committed: Index,
    start: LogStart,
    /// The last durable log start. Only records before it may be deleted from the disk.
    durable_start: LogStart,
    /// Log starts that are not durable yet, each with the sequence number of its journal entry.
    starts: VecDeque<(u64, LogStart)>,
    pub(super) end_offset: Offset,
    pub(super) tail: Tail,
    pub(super) spilled: Spilled,
    /// Approximate time at which the oldest entry after the segments was appended, in ms since
    /// 1970.
    pub(super) tail_since_ms: i64,
    /// The time at which the tail was last empty or has lost entries.
    pub(super) growing_since: rt::Instant,
    /// The last index that was durable before the latest flush of the log. If it is not committed,
    /// the commits lag behind the disk, and the log is stalled.
    pub(super) durable_before: Index,
    pub(super) epochs: EpochTable,
    /// The latest control entries before `drained`.
    pub(super) controls: KeptControls,
    pub(super) hard_state: StoredHardState,
    pub(super) journal: JournalProgress,
    /// Entries before this position are flushed in segments or extents, and have left the tail.
    drained: LogPosition,
    /// The producer state in the checkpoint that recovery found, and the last index that it
    /// includes.
    pub(super) recovered: Option<(Index, Bytes)>,
    /// The index after the entries that the producer state of the last checkpoint includes.
    pub(super) saved_state_end: Index,
    pub(super) last_append: rt::Instant,
}

impl LogState {
    /// Returns the state of a log that recovery has found. All of its entries are flushed. `failed`
    /// is true if its segments could not be opened.
    pub(super) fn recovered(
        found: RecoveredLog,
        chunk_bytes: (usize, usize),
        failed: bool,
        segment_checkpoint: SegmentCheckpoint,
        extents: Vec<OwnedExtent>,
    ) -> Self {
        let checkpoint = found.checkpoint;
        let saved_state_end = checkpoint.state_end();
        let spilled_ms = extents.first().map_or(i64::MAX, |first| first.spilled_ms());
        let spilled = Spilled::recovered(segment_checkpoint.end, extents);
        let mut epochs = checkpoint.epochs;
        let mut tail = Tail::new(chunk_bytes);
        let mut end = checkpoint.drained;
        let tail_since_ms =
            appended_ms(found.frames.first().map(|(_, frame)| frame.header()), rt::unix_ms()).min(spilled_ms);
        for (sequence, frame) in found.frames {
            let header = frame.header();
            epochs.on_appended(frame.index, header.offset, frame.term, header.batch.is_none());
            end = header.end();
            tail.load(sequence, frame);
        }
        trim_epochs(&mut epochs, checkpoint.start, checkpoint.drained);
        let last = Index(end.index.0 - 1);
        // Only committed entries are drained or deleted. The leader may know of more committed
        // entries.
        let committed = Index(checkpoint.drained.index.max(checkpoint.start.index).0 - 1);
        assert!(committed <= last, "a log ends at {last}, but entries up to {committed} were committed");
        LogState {
            status: if failed { LogStatus::Failed } else { LogStatus::Open },
            leaving: false,
            frontiers: Frontiers::all_at(last),
            committed,
            start: checkpoint.start,
            durable_start: checkpoint.start,
            starts: VecDeque::new(),
            end_offset: end.offset,
            tail,
            spilled,
            tail_since_ms,
            growing_since: rt::now(),
            durable_before: committed,
            epochs,
            controls: checkpoint.controls,
            hard_state: checkpoint.hard_state,
            journal: JournalProgress::recovered(found.last.1, last, segment_checkpoint),
            drained: checkpoint.drained,
            recovered: checkpoint.state,
            saved_state_end,
            last_append: rt::now(),
        }
    }

    /// Returns the last index that is known to be committed. Entries up to it may be drained.
    pub(super) fn committed(&self) -> Index {
        self.committed
    }

    /// Records that all entries up to `upto` are committed.
    pub(super) fn on_committed(&mut self, upto: Index) {
        let durable = self.frontiers.durable;
        assert!(upto <= durable, "entries up to {upto} are committed, but only those up to {durable} are flushed");
        self.committed = self.committed.max(upto);
    }

    pub(super) fn start(&self) -> LogStart {
        self.start
    }

    /// Moves the log start forward. The caller writes it to the journal and then calls
    /// [`LogState::on_start_journaled`].
    pub(super) fn move_start(&mut self, start: LogStart) {
        assert!(
            start.index > self.start.index && start.offset > self.start.offset,
            "the log start moves from {} back to {start}",
            self.start
        );
        assert!(
            start.index <= self.committed.next(),
            "the log start is after the committed entries, which end at {}",
            self.committed
        );
        self.start = start;
        trim_epochs(&mut self.epochs, start, self.drained);
    }

    /// Records the sequence number of the journal entry with the current log start.
    pub(super) fn on_start_journaled(&mut self, sequence: u64) {
        self.starts.push_back((sequence, self.start));
    }

    /// Returns the sequence number of the journal entry that makes a log start at or after `offset`
    /// durable. Returns `None` if such a start is durable already.
    pub(super) fn start_under_way(&self, offset: Offset) -> Option<u64> {
        self.starts.iter().find(|(_, moved)| offset <= moved.offset).map(|(sequence, _)| *sequence)
    }

    /// Returns the last durable log start. Only records before it may be deleted from the disk.
    pub(super) fn durable_start(&self) -> LogStart {
        self.durable_start
    }

    /// Returns the position before which all entries were drained and removed from the tail.
    pub(super) fn drained(&self) -> LogPosition {
        self.drained
    }

    /// Returns the position before which all entries are flushed in segments.
    pub(super) fn segments_end(&self) -> LogPosition {
        self.spilled.base().unwrap_or(self.drained)
    }

    /// Records that the entries before `end` are flushed in segments, and drops their extents and
    /// their part of the tail. Returns whether the oldest remaining entry is in the tail and has
    /// changed.
    pub(super) fn on_drained(&mut self, end: LogPosition) -> bool {
        let had_extents = !self.spilled.is_empty();
        self.tail_since_ms = self.spilled.on_drained(end).unwrap_or(self.tail_since_ms);
        self.spilled.is_empty() && (self.drop_from_tail(end) || had_extents)
    }

    /// Records that the first entries of the tail are flushed in `extents`, and removes them.
    pub(super) fn on_spilled(&mut self, extents: Vec<OwnedExtent>) {
        let end = extents.last().map_or(self.drained, |last| last.end);
        extents.into_iter().for_each(|extent| self.spilled.push(self.drained, extent));
        self.drop_from_tail(end);
    }

    /// Removes the entries before `end` from the tail. Returns whether there were any.
    fn drop_from_tail(&mut self, end: LogPosition) -> bool {
        assert!(end.index >= self.drained.index, "the drained entries end at {}, not before at {end}", self.drained);
        if end.index > self.drained.index {
            self.growing_since = rt::now();
        }
        self.drained = end;
        // Entries before the log start are committed as a whole, also if the start divides one.
        self.on_committed(Index(end.index.0 - 1));
        self.controls = self.controls_before(end.index);
        trim_epochs(&mut self.epochs, self.start, end);
        self.tail.truncate_prefix(end.index)
    }

    /// Returns the control entries that are kept once the entries before `end` have left the tail.
    pub(super) fn controls_before(&self, end: Index) -> KeptControls {
        let mut controls = self.controls.clone();
        for entry in self.tail.entries().iter().take_while(|entry| entry.last < end) {
            if let FrameBody::Control { payload, .. } = &entry.frame.body {
                controls.note(entry.last, payload);
            }
        }
        controls
    }

    /// Drops the tail and continues at the end of `checkpoint`, which is durable and describes
    /// entries of another replica.
    pub(super) fn on_copied(&mut self, checkpoint: Checkpoint, segments: SegmentCheckpoint) {
        let (end, last) = (checkpoint.drained, checkpoint.drained.index.plus(-1));
        assert!(last > self.committed, "a copy ends at {end}, but entries up to {} are committed", self.committed);
        self.journal.on_copied(segments);
        self.tail.truncate_suffix(self.drained.index);
        self.spilled = Spilled::default();
        self.frontiers = Frontiers { truncations: self.frontiers.truncations + 1, ..Frontiers::all_at(last) };
        (self.committed, self.durable_before) = (last, last);
        (self.drained, self.end_offset) = (end, end.offset);
        if checkpoint.start.index > self.start.index {
            (self.start, self.durable_start) = (checkpoint.start, checkpoint.start);
            self.starts.clear();
        }
        (self.epochs, self.controls, self.recovered) = (checkpoint.epochs, checkpoint.controls, checkpoint.state);
        trim_epochs(&mut self.epochs, self.start, end);
    }

    /// Records that the journal entries up to `sequence` are durable.
    pub(super) fn on_journal_durable(&mut self, sequence: u64) {
        self.journal.on_durable(sequence);
        while let Some((sequence, start)) = self.starts.front().copied()
            && self.journal.is_durable(sequence)
        {
            assert!(start.index >= self.durable_start.index, "log starts become durable in order");
            self.durable_start = start;
            self.starts.pop_front();
        }
    }
}

/// Removes the rows that are needed neither from the log start on, nor for the tail, nor for the
/// term before the last entry boundary that is known before the log start.
fn trim_epochs(epochs: &mut EpochTable, start: LogStart, drained: LogPosition) {
    let needed = if drained.index < start.index { drained.index.plus(-1) } else { start.index };
    let batch = epochs.row_at(needed).filter(|row| !row.control);
    epochs.truncate_prefix(batch.map_or(needed, |row| row.index.plus(-1)));
}

/// Returns the time at which a recovered entry was appended, according to its timestamps, in ms
/// since 1970. Returns `now_ms` if they do not.
fn appended_ms(entry: Option<FrameHeader>, now_ms: i64) -> i64 {
    let timestamp = entry.map_or(-1, |header| header.max_timestamp());
    if (0..=now_ms).contains(&timestamp) { timestamp } else { now_ms }
}
