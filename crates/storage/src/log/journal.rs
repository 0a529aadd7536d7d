//! Adds the entries of a log to the shard's journal.

use std::rc::Rc;

use ailurus_model::{Index, Term};
use ailurus_rt::memory::dma::with_repeatable_alignment;
use bytes::Bytes;

use super::replica_log::Log;
use super::tail::TailEntry;
use crate::entry::JournalTicket;
use crate::journal::format::{EntryHead, EntryKind};
use crate::journal::journaled_log::CommitMark;
use crate::journal::open_commit::{Due, Payload};
use crate::recovery::payload::with_payload;

/// A batch can stay in the journal if this many of them make a run that is worth keeping. Smaller
/// ones are copied to the commit at once, which costs less than keeping track of them.
const RUN_BATCHES_MAX: u64 = 4;

/// Gives the journal entries of one log their sequence numbers, and adds them to the shard's next
/// commit.
#[derive(Clone, Copy)]
pub(super) struct JournalWriter<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the writer of journal entries.
    pub(super) fn journal(self: &Rc<Self>) -> JournalWriter<'_> {
        JournalWriter { log: self }
    }
}

impl JournalWriter<'_> {
    /// Gives an entry of this log the next sequence number and adds it to the shard's next commit.
    /// After the entry that removed or released the log, no further entry is accepted; the returned
    /// ticket never becomes durable.
    pub(super) fn add(self, kind: EntryKind, term: Term, index: Index, payload: &[&[u8]]) -> JournalTicket {
        self.add_by(Due::Now, kind, term, index, payload)
    }

    /// Like [`JournalWriter::add`], for an entry whose write must begin when it is `due`.
    pub(super) fn add_by(
        self,
        due: Due,
        kind: EntryKind,
        term: Term,
        index: Index,
        payload: &[&[u8]],
    ) -> JournalTicket {
        if self.log.is_gone() {
            return JournalTicket::NEVER;
        }
        let head = self.head(self.next_sequence(), kind, term, index, payload);
        self.add_as(&head, Payload::Copied(payload), None, due);
        JournalTicket(head.sequence)
    }

    /// Like [`JournalWriter::add_by`], for a batch that was just added to the tail.
    pub(super) fn add_batch(self, due: Due, term: Term, index: Index, batch: &Bytes) {
        let parts = [&batch[..]];
        let head = self.head(self.next_sequence(), EntryKind::Batch, term, index, &parts);
        let shared = self.log.shared();
        let may_stay = batch.len() as u64 >= shared.config.kept_run_bytes_min / RUN_BATCHES_MAX && self.log.may_keep();
        let payload = match may_stay || (self.may_reference(batch) && shared.journal.has_references()) {
            true => Payload::Deferred(batch),
            false if self.is_large_batch(batch) => Payload::Shared(batch),
            false => Payload::Copied(&parts),
        };
        self.add_as(&head, payload, None, due);
    }

    /// Like [`JournalWriter::add_again`], without a copy if the entry is a large batch.
    pub(super) fn add_batch_again(self, entry: &TailEntry) {
        let Some(batch) = entry.batch().filter(|batch| self.is_large_batch(batch)) else {
            return self.add_again(entry, None);
        };
        let head = self.head(entry.sequence, EntryKind::Batch, entry.frame.term, entry.frame.index, &[batch]);
        // A recovered batch is on the heap, and its address decides the padding before it.
        self.add_as(&head, Payload::Shared(&with_repeatable_alignment(batch)), None, Due::Now);
    }

    /// Returns whether the journal may store a reference instead of `batch`. The broker's own logs
    /// are always in the journal, so that no damage of a segment can hide their latest entries.
    pub(super) fn may_reference(self, batch: &[u8]) -> bool {
        batch.len() >= self.log.shared().config.referenced_bytes_min && !self.log.borrow_config().internal
    }

    /// Writes an entry of the tail at the journal's head, with the sequence number that it has.
    pub(super) fn add_again(self, entry: &TailEntry, carried: Option<(u64, Index)>) {
        let frame = &entry.frame;
        with_payload(frame, |kind, payload| {
            let head = self.head(entry.sequence, kind, frame.term, frame.index, payload);
            self.add_as(&head, Payload::Copied(payload), carried, Due::Now);
        });
    }

    /// Returns whether `batch` is large enough to be written without a copy.
    pub(super) fn is_large_batch(self, batch: &[u8]) -> bool {
        batch.len() >= self.log.shared().config.aligned_bytes_min
    }

    /// Returns the sequence number for the next entry of this log.
    pub(super) fn next_sequence(self) -> u64 {
        self.log.state_mut().journal.next_sequence()
    }

    /// Returns the head of an entry of this log.
    pub(super) fn head(self, sequence: u64, kind: EntryKind, term: Term, index: Index, payload: &[&[u8]]) -> EntryHead {
        let len = payload.iter().map(|part| part.len()).sum::<usize>();
        EntryHead {
            len: u32::try_from(len).expect("entries are bounded far below 4 GiB"),
            kind,
            owner_epoch: self.log.id().owner_epoch,
            replica: self.log.id().replica,
            sequence,
            term,
            index,
        }
    }

    /// Adds an entry with the given head to the next commit. An entry that is carried forward keeps
    /// its older sequence number.
    pub(super) fn add_as(self, head: &EntryHead, payload: Payload<'_>, carried: Option<(u64, Index)>, due: Due) {
        let mark = {
            let state = self.log.state();
            CommitMark {
                truncations: state.frontiers.truncations,
                upto: state.frontiers.appended,
                sequence: state.journal.sequence(),
                drained: (head.kind == EntryKind::Checkpoint).then_some(head.index),
                carried,
                ended: matches!(head.kind, EntryKind::LogRemoved | EntryKind::LogReleased),
            }
        };
        self.log.shared().journal.append(self.log, head, payload, mark, due);
    }
}
