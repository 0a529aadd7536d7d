//! A commit that collects entries, as the blocks that will be written.

use std::ops::Range;
use std::rc::Rc;

use ailurus_base::crc::crc32c_append;
use ailurus_rt::Instant;
use bytes::Bytes;

use super::format::{BLOCK, COMMIT_HEAD_LEN, CommitFlags, CommitHead, ENTRY_HEAD_LEN, EntryHead, start_crc};
use super::journaled_log::{CommitMark, JournalPlace, JournaledLog};
use crate::pages::{Pages, gap_to_align};

// A block of the journal is written from one page of memory.
const _: () = assert!(BLOCK == ailurus_rt::memory::dma::PAGE);

/// The payload of an entry.
#[derive(Clone, Copy)]
pub(crate) enum Payload<'a> {
    /// The concatenation of these parts, which are copied.
    Copied(&'a [&'a [u8]]),
    /// A large batch in a tail, whose checksum is right. It is written from there.
    Shared(&'a Bytes),
    /// A batch in a tail, whose checksum is right. The commit gets either the batch or a reference
    /// to it; see [`super::deferred`].
    Deferred(&'a Bytes),
}

/// A batch of a commit that is not among the commit's blocks yet.
pub(super) struct DeferredBatch {
    /// The place of the batch's log among the members of the commit.
    pub(super) member: usize,
    pub(super) head: EntryHead,
    pub(super) batch: Bytes,
}

/// A deferred batch that is among the blocks of its commit.
struct PlacedBatch {
    /// See [`DeferredBatch::member`].
    member: usize,
    sequence: u64,
    /// The bytes of the entry, counted from the beginning of the commit.
    bytes: Range<u32>,
}

/// The latest time at which the write of an entry must begin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Due {
    /// A task waits for the entry.
    Now,
    /// No task waits for the entry. It is written with an earlier commit if there is one.
    By(Instant),
}

/// A commit that is not durable yet.
pub(crate) struct OpenCommit {
    pub(crate) number: u64,
    /// The earliest time at which one of the entries is due.
    pub(crate) due: Due,
    pub(super) flags: CommitFlags,
    pages: Pages,
    heads_crc: u32,
    length: u64,
    deferred: Vec<DeferredBatch>,
    /// The size of the deferred batches with their heads, in bytes.
    deferred_length: u64,
    placed: Vec<PlacedBatch>,
    members: Vec<(Rc<dyn JournaledLog>, CommitMark)>,
}

impl OpenCommit {
    /// Creates an empty commit.
    pub(crate) fn new(number: u64, salt: u64, due: Due) -> Self {
        let (pages, length, deferred, deferred_length, placed, members) = Default::default();
        OpenCommit {
            number,
            due,
            flags: CommitFlags::default(),
            pages,
            heads_crc: start_crc(salt),
            length,
            deferred,
            deferred_length,
            placed,
            members,
        }
    }

    /// Returns the size of the entries so far, in bytes. Deferred batches count in full.
    pub(crate) fn length(&self) -> u64 {
        self.length + self.deferred_length
    }

    /// Returns the size of the commit in the file, in bytes.
    pub(crate) fn size(&self) -> u64 {
        (COMMIT_HEAD_LEN as u64 + self.length).next_multiple_of(BLOCK as u64)
    }

    /// Adds an entry of `log`, with the progress that it brings.
    pub(crate) fn add<L: JournaledLog + 'static>(
        &mut self,
        log: &Rc<L>,
        head: &EntryHead,
        payload: Payload<'_>,
        mark: CommitMark,
    ) {
        let member = self.mark(log, mark);
        let Payload::Deferred(batch) = payload else { return self.push(head, payload) };
        self.deferred_length += (ENTRY_HEAD_LEN + batch.len()) as u64;
        self.deferred.push(DeferredBatch { member, head: *head, batch: batch.clone() });
    }

    /// Returns whether the commit has deferred batches.
    pub(super) fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Returns whether deferred batches are among the blocks of the commit.
    pub(super) fn has_placed(&self) -> bool {
        !self.placed.is_empty()
    }

    /// Removes and returns the deferred batches. The caller adds an entry for each of them.
    pub(super) fn take_deferred(&mut self) -> Vec<DeferredBatch> {
        self.deferred_length = 0;
        self.placed.reserve(self.deferred.len());
        std::mem::take(&mut self.deferred)
    }

    /// Returns the log of [`DeferredBatch::member`].
    pub(super) fn member(&self, place: usize) -> &Rc<dyn JournaledLog> {
        &self.members[place].0
    }

    /// Adds a deferred batch to the blocks of the commit, and remembers its place. It is written
    /// from the tail if it `is_large`. Otherwise `follows` more bytes are copied after it.
    pub(super) fn place(&mut self, deferred: &DeferredBatch, is_large: bool, follows: usize) {
        let DeferredBatch { member, head, batch } = deferred;
        let start = COMMIT_HEAD_LEN as u64 + self.length;
        if is_large {
            self.push(head, Payload::Shared(batch));
        } else {
            self.put_head(&head.encode_aligned(0, batch), batch.len() + follows);
            self.pages.copy(batch, follows);
            self.length += (ENTRY_HEAD_LEN + batch.len()) as u64;
        }
        let bytes = start as u32..(COMMIT_HEAD_LEN as u64 + self.length) as u32;
        self.placed.push(PlacedBatch { member: *member, sequence: head.sequence, bytes });
    }

    /// Adds an entry to the blocks of the commit.
    pub(super) fn push(&mut self, head: &EntryHead, payload: Payload<'_>) {
        let before = self.pages.len().max(COMMIT_HEAD_LEN);
        let gap = match payload {
            Payload::Copied(parts) => {
                let mut follows = head.len as usize;
                self.put_head(&head.encode(parts), follows);
                for part in parts {
                    follows -= part.len();
                    self.pages.copy(part, follows);
                }
                0
            }
            Payload::Shared(batch) | Payload::Deferred(batch) => {
                let gap = gap_to_align(before + ENTRY_HEAD_LEN, batch.as_ptr().addr());
                self.put_head(&head.encode_aligned(gap, batch), gap);
                self.pages.copy(&[0; BLOCK][..gap], 0);
                self.pages.share(batch);
                gap
            }
        };
        let added = self.pages.len() - before;
        assert_eq!(added, ENTRY_HEAD_LEN + gap + head.len as usize, "a payload has the length in its head");
        self.length += added as u64;
    }

    /// Adds the head of an entry, after which `follows` bytes are copied.
    fn put_head(&mut self, raw: &[u8; ENTRY_HEAD_LEN], follows: usize) {
        self.reserve_commit_head(ENTRY_HEAD_LEN + follows);
        self.heads_crc = crc32c_append(self.heads_crc, raw);
        self.pages.copy(raw, follows);
    }

    fn reserve_commit_head(&mut self, follows: usize) {
        if self.pages.len() == 0 {
            self.pages.copy(&[0; COMMIT_HEAD_LEN], follows);
        }
    }

    /// Records the progress of `log` that this commit brings. A log has one mark in a commit,
    /// whatever the number of its entries. Returns the place of the log among the members.
    fn mark<L: JournaledLog + 'static>(&mut self, log: &Rc<L>, mark: CommitMark) -> usize {
        if let Some(place) = log.commit_slot().in_commit(self.number) {
            self.members[place].1.join(mark);
            return place;
        }
        log.commit_slot().set(self.number, self.members.len());
        self.members.push((log.clone(), mark));
        self.members.len() - 1
    }

    /// Completes the commit by writing its header, and gives up its blocks.
    pub(super) fn seal(&mut self, file_seq: u64, flushed: u64, oldest: u64) -> Pages {
        assert!(!self.has_deferred(), "a commit is sealed without some of its batches");
        self.reserve_commit_head(0);
        let length = u32::try_from(self.length).expect("a commit is far below 4 GiB");
        let head = CommitHead { file_seq, number: self.number, flushed, oldest, length, flags: self.flags };
        head.encode(self.heads_crc, self.pages.front_mut());
        std::mem::take(&mut self.pages)
    }

    /// Takes back the `blocks` of [`OpenCommit::seal`], so that further entries can be added.
    pub(super) fn reopen(&mut self, blocks: &[Bytes]) {
        assert_eq!(self.pages.len(), 0, "only a sealed commit is reopened");
        let mut left = COMMIT_HEAD_LEN + self.length as usize;
        for part in blocks {
            let len = part.len().min(left);
            left -= len;
            self.pages.copy(&part[..len], left);
        }
        assert_eq!(left, 0, "the blocks are those of this commit");
    }

    /// Tells the logs that the commit is written.
    pub(super) fn report_written(&self) {
        for (log, mark) in &self.members {
            log.on_written(mark);
        }
    }

    /// Tells the logs that the commit is durable, at the position `at` of the file `file_seq`.
    pub(super) fn report_durable(&mut self, file_seq: u64, at: u64) {
        let (end, size) = (COMMIT_HEAD_LEN as u32 + self.length as u32, self.size());
        // With its padding, a commit of kept batches leaves nothing that could need erasure.
        if let Some(last) = self.placed.last_mut().filter(|last| last.bytes.end == end) {
            last.bytes.end = size as u32;
        }
        let place =
            |bytes: &Range<u32>| JournalPlace { file_seq, position: at as u32 + bytes.start, len: bytes.len() as u32 };
        let of_logs = self.placed.chunk_by(|one, next| one.member == next.member);
        for batches in of_logs.filter(|_| u32::try_from(at + size).is_ok()) {
            let mut places = batches.iter().map(|batch| (batch.sequence, place(&batch.bytes)));
            self.member(batches[0].member).on_placed(&mut places);
        }
        for (log, mark) in &self.members {
            log.on_durable(mark, file_seq);
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::Index;

    use super::super::journaled_log::{CommitSlot, EarlyFlush};
    use super::*;

    #[derive(Default)]
    struct Follower {
        slot: CommitSlot,
    }

    impl JournaledLog for Follower {
        fn commit_slot(&self) -> &CommitSlot {
            &self.slot
        }

        fn on_written(&self, _: &CommitMark) {}

        fn on_durable(&self, _: &CommitMark, _: u64) {}

        fn on_placed(&self, _: &mut dyn Iterator<Item = (u64, JournalPlace)>) {}
        fn prefers_early_write(&self, _: u64) -> bool {
            true
        }
        fn write_early(self: Rc<Self>, _: Vec<u64>) -> ailurus_rt::LocalBoxFuture<Option<EarlyFlush>> {
            Box::pin(async { None })
        }
    }

    fn marks(commit: &OpenCommit) -> Vec<CommitMark> {
        commit.members.iter().map(|(_, mark)| *mark).collect()
    }

    #[test]
    fn a_log_has_one_mark_in_a_commit() {
        let mark = |sequence| {
            let upto = Index(10 * sequence as i64);
            CommitMark { truncations: 0, upto, sequence, drained: None, carried: None, ended: false }
        };
        let (one, other) = (Rc::new(Follower::default()), Rc::new(Follower::default()));
        let mut commit = OpenCommit::new(7, 0, Due::Now);
        commit.mark(&one, mark(1));
        commit.mark(&other, mark(1));
        commit.mark(&one, CommitMark { drained: Some(Index(4)), ..mark(2) });
        commit.mark(&one, mark(3));
        assert_eq!(marks(&commit), [CommitMark { drained: Some(Index(4)), ..mark(3) }, mark(1)]);
        let mut next = OpenCommit::new(8, 0, Due::Now);
        next.mark(&one, mark(4));
        assert_eq!(marks(&next), [mark(4)]);
    }
}
