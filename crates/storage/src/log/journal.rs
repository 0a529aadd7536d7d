//! The entries of a log in the shard's journal: writes them, records their progress, and tracks
//! which journal files have entries that the log still needs.

use std::rc::Rc;

use ailurus_model::{Index, Term};
use bytes::Bytes;

use super::Log;
use super::tail::TailEntry;
use crate::entry::Ticket;
use crate::journal::format::{EntryHead, EntryKind};
use crate::journal::gather::{Due, Payload};
use crate::journal::journaled_log::{CommitMark, CommitSlot, JournaledLog};
use crate::recovery::payload::with_payload;
use crate::segment::SegmentCheckpoint;

impl Log {
    /// Gives an entry of this log the next sequence number and adds it to the shard's next commit.
    /// After the entry that removed or released the log, no further entry is accepted; the returned
    /// ticket never becomes durable.
    pub(super) fn journal(self: &Rc<Self>, kind: EntryKind, term: Term, index: Index, payload: &[&[u8]]) -> Ticket {
        self.journal_by(Due::Now, kind, term, index, payload)
    }

    /// Like [`Log::journal`], for an entry whose write must begin when it is `due`.
    pub(super) fn journal_by(
        self: &Rc<Self>,
        due: Due,
        kind: EntryKind,
        term: Term,
        index: Index,
        payload: &[&[u8]],
    ) -> Ticket {
        if self.is_gone() {
            return Ticket::NEVER;
        }
        let head = self.head(self.next_sequence(), kind, term, index, payload);
        self.journal_as(&head, Payload::Copied(payload), None, due);
        Ticket(head.sequence)
    }

    /// Like [`Log::journal_by`], for a batch that was just added to the tail.
    pub(super) fn journal_batch(self: &Rc<Self>, due: Due, term: Term, index: Index, batch: &Bytes) {
        let parts = [&batch[..]];
        let head = self.head(self.next_sequence(), EntryKind::Batch, term, index, &parts);
        let payload = if self.is_large_batch(batch) { Payload::Shared(batch) } else { Payload::Copied(&parts) };
        self.journal_as(&head, payload, None, due);
    }

    /// Returns the sequence number for the next entry of this log.
    pub(super) fn next_sequence(&self) -> u64 {
        let mut state = self.state.borrow_mut();
        state.sequence += 1;
        state.sequence
    }

    /// Returns the head of an entry of this log.
    pub(super) fn head(
        &self,
        sequence: u64,
        kind: EntryKind,
        term: Term,
        index: Index,
        payload: &[&[u8]],
    ) -> EntryHead {
        let len = payload.iter().map(|part| part.len()).sum::<usize>();
        EntryHead {
            len: u32::try_from(len).expect("entries are bounded far below 4 GiB"),
            kind,
            owner_epoch: self.id.owner_epoch,
            replica: self.id.replica,
            sequence,
            term,
            index,
        }
    }

    /// Adds an entry with the given head to the next commit. An entry that is carried forward keeps
    /// its older sequence number.
    pub(super) fn journal_as(
        self: &Rc<Self>,
        head: &EntryHead,
        payload: Payload<'_>,
        carried: Option<(u64, Index)>,
        due: Due,
    ) {
        let mark = {
            let state = self.state.borrow();
            CommitMark {
                truncations: state.frontiers.truncations,
                upto: state.frontiers.appended,
                sequence: state.sequence,
                drained: (head.kind == EntryKind::Checkpoint).then_some(head.index),
                carried,
                ended: matches!(head.kind, EntryKind::LogRemoved | EntryKind::LogReleased),
            }
        };
        self.shared.journal.append(self, head, payload, mark, due);
    }

    /// Returns whether the log needs an entry in the journal files up to the sequence number
    /// `file_seq`. A log that was removed or released needs its old entries until the entry that
    /// records this is durable. After that it needs only this entry.
    pub(crate) fn needs(&self, file_seq: u64) -> bool {
        let state = self.state.borrow();
        match state.end_file {
            Some(file) => file <= file_seq,
            None => state.checkpoint_file <= file_seq || state.spans.reach(file_seq).is_some(),
        }
    }

    /// Returns the last entry that the log needs in journal files up to the sequence number
    /// `file_seq`.
    pub(crate) fn reach(&self, file_seq: u64) -> Option<Index> {
        self.state.borrow().spans.reach(file_seq)
    }

    /// Writes the entries in journal files up to the sequence number `file_seq` again at the
    /// journal's head, unchanged. Returns their payload bytes.
    pub(crate) fn carry_forward(self: &Rc<Self>, file_seq: u64) -> u64 {
        let Some(reach) = self.reach(file_seq) else { return 0 };
        let entries: Vec<_> = {
            let state = self.state.borrow();
            state.tail.entries().iter().take_while(|entry| entry.frame.index <= reach).cloned().collect()
        };
        let end = reach.next();
        let mut bytes = 0;
        for entry in &entries {
            bytes += entry.frame.payload_len() as u64;
            self.journal_again(entry, Some((file_seq, end)));
        }
        bytes
    }

    /// Writes an entry of the tail at the journal's head, with the sequence number that it has.
    fn journal_again(self: &Rc<Self>, entry: &TailEntry, carried: Option<(u64, Index)>) {
        let frame = &entry.frame;
        with_payload(frame, |kind, payload| {
            let head = self.head(entry.sequence, kind, frame.term, frame.index, payload);
            self.journal_as(&head, Payload::Copied(payload), carried, Due::Now);
        });
    }

    /// Writes the whole log to this shard's journal: a checkpoint, and the entries that are not in
    /// segments. All of it goes into one commit, so after a crash the journal contains either the
    /// complete log or nothing of it.
    pub(crate) fn enter_journal(self: &Rc<Self>, segments: SegmentCheckpoint) {
        self.shared.journal.in_one_commit(|| {
            self.finish_drain(segments);
            let tail: Vec<TailEntry> = self.state.borrow().tail.entries().iter().cloned().collect();
            tail.iter().for_each(|entry| self.journal_again(entry, None));
        });
    }
}

impl JournaledLog for Log {
    fn commit_slot(&self) -> &CommitSlot {
        &self.commit_slot
    }

    fn on_written(&self, mark: &CommitMark) {
        self.state.borrow_mut().frontiers.on_written(mark.truncations, mark.upto);
        self.progress.notify_all();
    }

    fn on_durable(&self, mark: &CommitMark, file_seq: u64) {
        let mut state = self.state.borrow_mut();
        state.durable_before = state.frontiers.durable;
        state.frontiers.on_flushed(mark.truncations, mark.upto);
        self.charge(&mut state);
        state.on_journal_durable(mark.sequence);
        // After a truncation, fewer entries than `upto` may be left, and some of them may be in a
        // later file. This file is then kept longer than necessary, which is safe.
        let upto = mark.upto.min(state.frontiers.appended);
        if upto >= state.drained().index {
            state.spans.on_durable(file_seq, upto);
        }
        if let Some((from, end)) = mark.carried {
            state.spans.on_carried(file_seq, from, end);
        }
        if let Some(drained) = mark.drained {
            assert!(file_seq >= state.checkpoint_file, "a checkpoint is in an older file than the one before it");
            state.checkpoint_file = file_seq;
            state.spans.on_drained(drained);
        }
        if mark.ended {
            state.end_file = Some(file_seq);
        }
        let durable = state.durable_sequence;
        while state.checkpoints.front().is_some_and(|(sequence, _)| *sequence <= durable) {
            let (_, checkpoint) = state.checkpoints.pop_front().expect("there is one");
            self.segments.flusher().checkpoint_durable(&checkpoint);
        }
        drop(state);
        self.progress.notify_all();
    }
}
