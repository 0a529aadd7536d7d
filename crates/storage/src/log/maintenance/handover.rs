//! How a log enters the journal of a shard, and how it leaves: by removal, release or relocation.

use std::rc::Rc;

use ailurus_model::{Index, Offset, OwnerEpoch};

use crate::journal::format::EntryKind;
use crate::journal::open_commit::{Due, Payload};
use crate::log::replica_log::Log;
use crate::log::spilled::Spilled;
use crate::log::state::LogStatus;
use crate::log::tail::TailEntry;
use crate::position::LogPosition;
use crate::recovery::checkpoint::{CheckpointFile, encode_names};
use crate::recovery::collect::RecoveredLog;
use crate::segment::SegmentCheckpoint;

/// Adds one log to this shard, or removes it.
#[derive(Clone, Copy)]
pub(crate) struct Handover<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations that add the log to this shard or take it away.
    pub(crate) fn handover(self: &Rc<Self>) -> Handover<'_> {
        Handover { log: self }
    }
}

impl Handover<'_> {
    /// Writes the whole log to this shard's journal: a checkpoint, and the entries that are not in
    /// segments. All of it goes into one commit, so after a crash the journal contains either the
    /// complete log or nothing of it.
    pub(crate) fn enter_journal(self, segments: SegmentCheckpoint) {
        // The entries may lie in chunks of another shard, whose size the tail and the cache of this
        // shard cannot see.
        self.log.state_mut().tail.shrink();
        self.log.charge(&self.log.state());
        self.log.shared().journal.in_one_commit(|| {
            self.log.checkpointer().finish_drain(segments);
            let tail: Vec<TailEntry> = self.log.state().tail.entries().iter().cloned().collect();
            tail.iter().for_each(|entry| self.log.journal().add_again(entry, None));
        });
    }

    /// Takes the log offline, and returns its state for the next owner. As for any offline log, the
    /// journal keeps its entries.
    pub(crate) fn give_up(self, segments: &SegmentCheckpoint) -> RecoveredLog {
        assert!(self.log.is_flushed() && !self.log.failed(), "the next owner treats all entries as durable");
        assert_eq!(segments.end.index, self.log.drained().index, "the tail begins at the end of the segments");
        let checkpoint = self.log.checkpointer().current(segments);
        self.log.segments().files().forget_files();
        let mut state = self.log.state_mut();
        state.status = LogStatus::Failed;
        self.log.charge(&state);
        let frames = state.tail.entries().iter().map(|entry| (entry.sequence, entry.frame.clone())).collect();
        let last = (OwnerEpoch(self.log.id().owner_epoch.0 + 1), state.journal.sequence());
        RecoveredLog::complete(self.log.id().replica, last, checkpoint, frames)
    }

    /// Stops accepting entries, if all entries of the log are in segments, which end at `end`.
    /// Returns false if not.
    pub(crate) fn leave(self, end: LogPosition) -> bool {
        let mut state = self.log.state_mut();
        state.leaving = end.index > state.frontiers.appended;
        state.leaving
    }

    /// Accepts entries again, because the release of the log failed.
    pub(crate) fn stay(self) {
        self.log.state_mut().leaving = false;
    }

    /// Returns the content of the checkpoint file that a released log leaves in its directory. All
    /// entries must be drained.
    pub(crate) fn checkpoint_file(self, segments: &SegmentCheckpoint) -> CheckpointFile {
        let checkpoint = self.log.checkpointer().current(segments);
        CheckpointFile {
            replica: self.log.id().replica,
            owner_epoch: self.log.id().owner_epoch,
            checkpoint,
            tail: Vec::new(),
        }
    }

    /// Ends the log on this shard: it accepts and serves nothing any more, and the journal records
    /// this in the same step. Otherwise the log's checkpoint could be recycled while entries after
    /// it are still read after a crash.
    pub(crate) fn end(self, kind: EntryKind) {
        self.write_end(kind);
        if self.log.end_offset() > Offset::ZERO {
            self.log.erasure().erase_from_journal_soon();
        }
        let mut state = self.log.state_mut();
        state.status = LogStatus::Gone(kind);
        state.tail.truncate_suffix(Index(i64::MIN));
        state.spilled = Spilled::default();
        self.log.charge(&state);
        drop(state);
        self.log.progress().notify_all();
    }

    /// Writes the entry that removed or released the log again at the journal's head. Returns false
    /// if the log was neither removed nor released.
    pub(crate) fn repeat_end(self) -> bool {
        let status = self.log.state().status;
        if let LogStatus::Gone(kind) = status {
            self.write_end(kind);
        }
        matches!(status, LogStatus::Gone(_))
    }

    fn write_end(self, kind: EntryKind) {
        let (journal, names) = (self.log.journal(), encode_names(self.log.id().topic));
        let head = journal.head(journal.next_sequence(), kind, self.log.last_term(), Index::ZERO, &[&names]);
        journal.add_as(&head, Payload::Copied(&[&names]), None, Due::Now);
    }
}
