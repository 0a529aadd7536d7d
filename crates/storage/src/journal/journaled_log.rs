//! The journal's interface to a log: storage for a note, the reports of progress, and early writes.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_model::Index;
use ailurus_rt::LocalBoxFuture;

/// The flush that completes an early write. It begins when it is first polled, and returns false
/// if the journal must store the batches after all.
pub(crate) type EarlyFlush = LocalBoxFuture<bool>;

/// A log whose entries the journal commits. The journal knows nothing else about logs.
pub(crate) trait JournaledLog {
    /// Returns the journal's note about this log.
    fn commit_slot(&self) -> &CommitSlot;

    /// Records that the write of a commit with this mark has completed. Its entries then survive
    /// the end of the process.
    fn on_written(&self, mark: &CommitMark);

    /// Records that the commit with this mark was flushed. It is in the journal file with the
    /// sequence number `file_seq`.
    fn on_durable(&self, mark: &CommitMark, file_seq: u64);

    /// Records where a flushed commit has deferred batches of the log. Each comes with its sequence
    /// number, and they are in order.
    fn on_placed(&self, batches: &mut dyn Iterator<Item = (u64, JournalPlace)>);

    /// Returns whether batches of `mean_bytes` on average are better written early than kept in
    /// the journal.
    fn prefers_early_write(&self, mean_bytes: u64) -> bool;

    /// Writes the batches with these sequence numbers to the log's segment, and returns their
    /// flush. Returns `None` if the journal must store them. Neither the write nor the flush may
    /// wait for the journal or for another log.
    fn write_early(self: Rc<Self>, sequences: Vec<u64>) -> LocalBoxFuture<Option<EarlyFlush>>;
}

/// The place of consecutive entries in a journal file. It includes their heads, and the padding
/// after the last entry of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct JournalPlace {
    /// The sequence number of the file.
    pub(crate) file_seq: u64,
    pub(crate) position: u32,
    pub(crate) len: u32,
}

impl JournalPlace {
    /// Returns whether `next` begins where this place ends.
    pub(crate) fn is_followed_by(self, next: JournalPlace) -> bool {
        self.file_seq == next.file_seq && self.position + self.len == next.position
    }
}

/// The journal's note about a log: the last commit that has a [`CommitMark`] of the log, and the
/// position of this mark in the commit.
#[derive(Default)]
pub(crate) struct CommitSlot(Cell<Option<(u64, usize)>>);

impl CommitSlot {
    /// Returns the position of the log's mark in the commit `number`, if the commit has one.
    pub(super) fn in_commit(&self, number: u64) -> Option<usize> {
        self.0.get().filter(|(noted, _)| *noted == number).map(|(_, place)| place)
    }

    /// Notes that the log's mark in the commit `number` is at `place`.
    pub(super) fn set(&self, number: u64, place: usize) {
        self.0.set(Some((number, place)));
    }
}

/// The progress that one log makes when a commit becomes durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CommitMark {
    /// The log's number of suffix truncations when the entry was appended.
    pub(crate) truncations: u32,
    /// The log's last index at that time.
    pub(crate) upto: Index,
    /// The sequence number of the log's last journal entry at that time.
    pub(crate) sequence: u64,
    /// Set if the commit contains a checkpoint: entries before this index are in segments.
    pub(crate) drained: Option<Index>,
    /// Set if entries were carried forward: the commit contains copies of all entries before this
    /// index that were in journal files up to this sequence number.
    pub(crate) carried: Option<(u64, Index)>,
    /// Whether the commit records that the log was removed or released.
    pub(crate) ended: bool,
}

impl CommitMark {
    /// Adds the progress of a later entry of the same log.
    pub(super) fn join(&mut self, later: CommitMark) {
        let before = *self;
        *self = later;
        self.drained = later.drained.or(before.drained);
        self.carried = later.carried.or(before.carried);
        self.ended = later.ended || before.ended;
    }
}
