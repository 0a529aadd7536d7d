//! The progress of one log in the journal, and the journal files that the log still needs.

use std::collections::VecDeque;

use ailurus_model::Index;

use super::spans::Spans;
use crate::journal::journaled_log::CommitMark;
use crate::segment::SegmentCheckpoint;

/// The progress of one log in the shard's journal.
///
/// Invariants: `durable_sequence <= sequence`. Neither of them decreases, nor does
/// `checkpoint_file`.
pub(super) struct JournalProgress {
    /// Sequence number of the last journal entry.
    sequence: u64,
    /// Sequence number of the last durable journal entry.
    durable_sequence: u64,
    spans: Spans,
    /// Sequence number of the journal file that holds the last durable checkpoint, or of an older
    /// file.
    checkpoint_file: u64,
    /// Sequence number of the journal file that holds the durable entry that removed or released
    /// the log.
    end_file: Option<u64>,
    /// Checkpoints that are not durable yet, each with the sequence number of its journal entry.
    checkpoints: VecDeque<(u64, SegmentCheckpoint)>,
    last_checkpoint: SegmentCheckpoint,
    /// Size of the last checkpoint entry in bytes; 0 if none was written since the log was opened.
    checkpoint_bytes: u64,
}

impl JournalProgress {
    /// Returns the progress of a recovered log. Its journal entries up to `sequence` are durable,
    /// and its entries up to `last` may be in any journal file.
    pub(super) fn recovered(sequence: u64, last: Index, checkpoint: SegmentCheckpoint) -> Self {
        JournalProgress {
            sequence,
            durable_sequence: sequence,
            spans: Spans::anywhere(last),
            checkpoint_file: 0,
            end_file: None,
            checkpoints: VecDeque::new(),
            last_checkpoint: checkpoint,
            checkpoint_bytes: 0,
        }
    }

    /// Returns the sequence number of the last journal entry.
    pub(super) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Assigns the sequence number of a new journal entry.
    pub(super) fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    /// Returns whether the journal entries up to `sequence` are durable.
    pub(super) fn is_durable(&self, sequence: u64) -> bool {
        self.durable_sequence >= sequence
    }

    /// Returns whether all journal entries are durable.
    pub(super) fn is_flushed(&self) -> bool {
        self.is_durable(self.sequence)
    }

    /// Records that the journal entries up to `sequence` are durable.
    pub(super) fn on_durable(&mut self, sequence: u64) {
        assert!(sequence <= self.sequence, "entry {sequence} is durable, but the last one is {}", self.sequence);
        self.durable_sequence = self.durable_sequence.max(sequence);
    }

    /// Records that the durable commit with `mark` is in the journal file `file_seq`. `undrained`
    /// is the last index of the commit, unless the entries up to it are drained.
    pub(super) fn on_stored(&mut self, mark: &CommitMark, file_seq: u64, undrained: Option<Index>) {
        if let Some(upto) = undrained {
            self.spans.on_durable(file_seq, upto);
        }
        if let Some((from, end)) = mark.carried {
            self.spans.on_carried(file_seq, from, end);
        }
        if let Some(drained) = mark.drained {
            assert!(file_seq >= self.checkpoint_file, "a checkpoint is in an older file than the one before it");
            self.checkpoint_file = file_seq;
            self.spans.on_drained(drained);
        }
        if mark.ended {
            self.end_file = Some(file_seq);
        }
    }

    /// Records that the entries from `to` on were truncated.
    pub(super) fn on_truncated(&mut self, to: Index) {
        self.spans.on_truncated(to);
    }

    /// Records that a copy has replaced all entries, and that its `checkpoint` is durable.
    pub(super) fn on_copied(&mut self, checkpoint: SegmentCheckpoint) {
        assert!(self.checkpoints.is_empty(), "a checkpoint of the old log follows that of the new one");
        self.spans = Spans::default();
        self.last_checkpoint = checkpoint;
    }

    /// Returns whether the log needs an entry in the journal files up to the sequence number
    /// `file_seq`. A log that was removed or released needs its old entries until the entry that
    /// records this is durable. After that it needs only this entry.
    pub(super) fn needs(&self, file_seq: u64) -> bool {
        match self.end_file {
            Some(file) => file <= file_seq,
            None => self.checkpoint_file <= file_seq || self.spans.reach(file_seq).is_some(),
        }
    }

    /// Returns the last entry that may be in a journal file up to the sequence number `file_seq`.
    pub(super) fn reach(&self, file_seq: u64) -> Option<Index> {
        self.spans.reach(file_seq)
    }

    /// Records that the journal entry `sequence` is a checkpoint of `bytes` bytes.
    pub(super) fn on_checkpoint_added(&mut self, sequence: u64, checkpoint: SegmentCheckpoint, bytes: u64) {
        self.last_checkpoint = checkpoint.clone();
        self.checkpoint_bytes = bytes;
        self.checkpoints.push_back((sequence, checkpoint));
    }

    /// Returns the oldest checkpoint that has become durable and was not returned before.
    pub(super) fn take_durable_checkpoint(&mut self) -> Option<SegmentCheckpoint> {
        self.checkpoints.front().filter(|(sequence, _)| self.is_durable(*sequence))?;
        self.checkpoints.pop_front().map(|(_, checkpoint)| checkpoint)
    }

    /// Returns whether a checkpoint is not durable yet.
    pub(super) fn has_pending_checkpoints(&self) -> bool {
        !self.checkpoints.is_empty()
    }

    /// Returns the state of the segments in the last checkpoint.
    pub(super) fn last_checkpoint(&self) -> &SegmentCheckpoint {
        &self.last_checkpoint
    }

    /// Returns the size of the last checkpoint entry in bytes.
    pub(super) fn checkpoint_bytes(&self) -> u64 {
        self.checkpoint_bytes
    }

    /// Records the size of the checkpoint entry that commits a copy.
    pub(super) fn set_checkpoint_bytes(&mut self, bytes: u64) {
        self.checkpoint_bytes = bytes;
    }
}
