//! The end of a log in memory: entries that are in the journal, or being written to it, and not yet
//! in segments.
//!
//! Each small entry of a small tail has memory of its own, because thousands of slow logs would
//! leave most of their chunks unused. A larger tail stores its entries in chunks, which double in
//! size while the log is busy. When only a small part of a chunk is still used, its entries move
//! out of it. A batch is always in one piece, so that readers, the segment writer and the batch
//! cache can share it by reference.
//!
//! A large batch is usually *aligned*: it begins at the same place within a page of its chunk as
//! within a block of its future segment. It is then written to the disk without a further copy.
//!
//! Invariant: the entries have no gaps, neither in indexes nor in offsets.

use std::collections::VecDeque;

use ailurus_model::{Index, Offset, Term};
use ailurus_record::{BatchHeader, HEADER_LEN};
use ailurus_rt::Chunk;
use bytes::Bytes;

use crate::journal::journaled_log::JournalPlace;
use crate::pages::gap_to_align;
use crate::position::LogPosition;
use crate::segment::format::frame::FRAME_HEADER_LEN;
use crate::segment::{FrameBody, SegmentFrame};

/// A search tries this many of the last entries before it bisects.
const RECENT_ENTRIES: usize = 4;
/// Estimated memory of an entry in addition to its payload, in bytes: the frame, the handle, and
/// its share of the queue.
const ENTRY_OVERHEAD: u64 = 128;

/// The allocator has this many block sizes between two powers of two.
const SIZE_CLASSES: usize = 4;

/// A tail moves to less memory when it costs less than the size of its open chunk divided by
/// this number.
const SMALL_SHARE: usize = 8;
// A chunk is up to twice as large as the entries in it, and the new one must be smaller.
const _: () = assert!(SMALL_SHARE > 2, "the entries would move to a chunk of the same size");

/// Chunks grow beyond this size in bytes only for large entries. The last chunk of a tail is half
/// unused on average, and the cache keeps it allocated.
const ORDINARY_CHUNK_BYTES: usize = 128 << 10;
/// Chunks grow until they hold at least this many entries, so that little is unused at their ends.
const CHUNK_ENTRIES: usize = 8;

/// An entry of the tail, with its sequence number in the journal.
#[derive(Clone, Debug)]
pub(crate) struct TailEntry {
    pub(crate) frame: SegmentFrame,
    /// The last index of the entry.
    pub(crate) last: Index,
    /// The offset after the entry.
    pub(crate) end_offset: Offset,
    /// The largest timestamp; -1 for control entries and batches without records.
    pub(crate) max_timestamp: i64,
    pub(crate) sequence: u64,
    /// The place of a flushed batch in the journal, if it may stay there.
    pub(crate) place: Option<JournalPlace>,
    /// Unused bytes of this entry's own memory, or of its chunk: before the entry if it is aligned,
    /// and after it if the next entry did not fit.
    unused: usize,
    /// Cost of this entry and all entries that were before it in the tail, in bytes. Only
    /// differences between entries have a meaning.
    cost_until_end: u64,
}

impl TailEntry {
    /// Returns the first offset of the entry.
    pub(crate) fn offset(&self) -> Offset {
        match &self.frame.body {
            FrameBody::Batch(bytes) => base_offset(bytes),
            FrameBody::Control { offset, .. } => *offset,
        }
    }

    /// Returns the position after this entry.
    pub(crate) fn end(&self) -> LogPosition {
        LogPosition { index: self.last.next(), offset: self.end_offset, term: self.frame.term }
    }

    /// Returns the batch, or `None` for a control entry.
    pub(crate) fn batch(&self) -> Option<&Bytes> {
        match &self.frame.body {
            FrameBody::Batch(bytes) => Some(bytes),
            FrameBody::Control { .. } => None,
        }
    }

    fn cost(&self) -> u64 {
        self.frame.payload_len() as u64 + ENTRY_OVERHEAD
    }

    fn unused(&self) -> u64 {
        self.unused as u64
    }
}

/// The tail of one log.
pub(crate) struct Tail {
    entries: VecDeque<TailEntry>,
    chunk: Option<Chunk>,
    chunk_sizes: (usize, usize),
    cost: u64,
    /// The unused bytes of all entries.
    unused: u64,
}

impl Tail {
    /// Creates an empty tail. `chunk_sizes` are the minimum and the maximum size of its chunks in
    /// bytes.
    pub(crate) fn new(chunk_sizes: (usize, usize)) -> Self {
        Tail { entries: VecDeque::new(), chunk: None, chunk_sizes, cost: 0, unused: 0 }
    }

    /// Appends a copy of a batch, with `header` written over its first bytes. Returns the copy. It
    /// is aligned with `position` in a file, if one is given.
    pub(crate) fn push_batch(
        &mut self,
        sequence: u64,
        term: Term,
        index: Index,
        header: &BatchHeader,
        bytes: &[u8],
        position: Option<u64>,
    ) -> Bytes {
        let (bytes, unused) = match position {
            None if self.stays_small(bytes.len()) => {
                let mut copy = bytes.to_vec();
                header.write(&mut copy[..HEADER_LEN]);
                (Bytes::from(copy), rounding_of(bytes.len()))
            }
            _ => {
                let gap = position.map_or(0, |position| self.align(bytes.len(), position as usize));
                let fill = |place: &mut [u8]| {
                    place[HEADER_LEN..].copy_from_slice(&bytes[HEADER_LEN..]);
                    header.write(&mut place[..HEADER_LEN]);
                };
                (self.chunk(bytes.len()).push(bytes.len(), fill), gap)
            }
        };
        self.push(sequence, SegmentFrame { term, index, body: FrameBody::Batch(bytes.clone()) }, Some(header));
        self.add_unused(self.entries.len() - 1, unused);
        bytes
    }

    /// Returns whether the tail needs no chunk with `len` more bytes.
    fn stays_small(&self, len: usize) -> bool {
        self.chunk.is_none() && self.cost + (len as u64) < self.chunk_sizes.0 as u64
    }

    /// Returns a copy of `bytes`, and the number of unused bytes that it adds.
    fn copy(&mut self, bytes: &[u8], is_small: bool) -> (Bytes, usize) {
        match is_small {
            true => (Bytes::copy_from_slice(bytes), rounding_of(bytes.len())),
            false => (self.chunk(bytes.len()).push(bytes.len(), |place| place.copy_from_slice(bytes)), 0),
        }
    }

    fn add_unused(&mut self, place: usize, bytes: usize) {
        self.entries[place].unused += bytes;
        self.unused += bytes as u64;
    }

    /// Prepares the open chunk for a batch of `len` bytes that is aligned with `position`. Returns
    /// the number of skipped bytes. Does nothing if the gap would exceed the maximum chunk size.
    fn align(&mut self, len: usize, position: usize) -> usize {
        let gap_in = |chunk: &Chunk| gap_to_align(chunk.capacity() - chunk.space(), position);
        if self.chunk.as_ref().is_none_or(|chunk| chunk.space() < gap_in(chunk) + len) {
            let (needed, most) = (gap_to_align(0, position) + len, self.chunk_sizes.1);
            // Chunks above the maximum size are rarely reused, which costs more than a copy.
            if len <= most && needed > most {
                return 0;
            }
            self.open_chunk(needed);
        }
        let chunk = self.chunk.as_mut().expect("it has space");
        let gap = gap_in(chunk);
        chunk.skip(gap);
        gap
    }

    /// Appends a copy of a control entry. Returns the copy of its payload.
    pub(crate) fn push_control(
        &mut self,
        sequence: u64,
        term: Term,
        index: Index,
        offset: Offset,
        payload: &[u8],
    ) -> Bytes {
        let (payload, unused) = self.copy(payload, self.stays_small(payload.len()));
        self.push(
            sequence,
            SegmentFrame { term, index, body: FrameBody::Control { offset, payload: payload.clone() } },
            None,
        );
        self.add_unused(self.entries.len() - 1, unused);
        payload
    }

    /// Appends an entry that recovery has read.
    pub(crate) fn load(&mut self, sequence: u64, frame: SegmentFrame) {
        let header = match &frame.body {
            FrameBody::Batch(bytes) => Some(BatchHeader::parse(bytes).expect("recovery proved the header")),
            FrameBody::Control { .. } => None,
        };
        self.push(sequence, frame, header.as_ref());
    }

    fn push(&mut self, sequence: u64, frame: SegmentFrame, header: Option<&BatchHeader>) {
        let (offset, last, end_offset, max_timestamp) = match (header, &frame.body) {
            (Some(header), _) => (
                Offset(header.base_offset),
                frame.index.plus(header.offsets_count() - 1),
                header.next_offset(),
                if header.records_count == 0 { -1 } else { header.max_timestamp },
            ),
            (None, FrameBody::Control { offset, .. }) => (*offset, frame.index, *offset, -1),
            (None, FrameBody::Batch(_)) => unreachable!("a batch comes with its header"),
        };
        if let Some(before) = self.entries.back() {
            assert_eq!(before.last.next(), frame.index, "entries of a tail follow each other");
            assert_eq!(before.end_offset, offset, "entries of a tail follow each other");
        }
        let before = self.entries.back().map_or(0, |entry| entry.cost_until_end);
        let mut entry = TailEntry {
            frame,
            last,
            end_offset,
            max_timestamp,
            sequence,
            place: None,
            unused: 0,
            cost_until_end: before,
        };
        entry.cost_until_end += entry.cost();
        self.cost += entry.cost();
        self.entries.push_back(entry);
    }

    /// Returns a chunk with space for `len` bytes. Opens a new one if necessary.
    fn chunk(&mut self, len: usize) -> &mut Chunk {
        if self.chunk.as_ref().is_none_or(|chunk| chunk.space() < len) {
            self.open_chunk(len);
        }
        self.chunk.as_mut().expect("made just now")
    }

    /// Replaces the open chunk by one of at least `len` bytes.
    fn open_chunk(&mut self, len: usize) {
        if let (Some(chunk), Some(last)) = (&self.chunk, self.entries.back_mut()) {
            last.unused += chunk.space();
            self.unused += chunk.space() as u64;
        }
        // The new chunk is about as large as the tail, so that the unused memory stays in
        // proportion to it.
        let (least, most) = self.chunk_sizes;
        let held = usize::try_from(self.cost).unwrap_or(most).next_power_of_two();
        let enough = (CHUNK_ENTRIES * len.next_power_of_two()).max(ORDINARY_CHUNK_BYTES);
        self.chunk = Some(Chunk::new(held.min(enough).clamp(least, most).max(len)));
    }

    /// Records the `places` of batches in the journal. Each comes with its sequence number, in
    /// ascending order. Batches that were truncated meanwhile are skipped.
    pub(crate) fn on_placed(&mut self, places: impl Iterator<Item = (u64, JournalPlace)>) {
        let mut places = places.peekable();
        let Some((first, _)) = places.peek().copied() else { return };
        // The batches are among the last entries.
        let later = self.entries.iter().rev().take_while(|entry| entry.sequence >= first).count();
        for entry in self.entries.range_mut(self.entries.len() - later..) {
            while let Some((sequence, place)) = places.next_if(|(sequence, _)| *sequence <= entry.sequence) {
                entry.place = (sequence == entry.sequence).then_some(place);
            }
        }
    }

    /// Removes the entries from `to` on.
    pub(crate) fn truncate_suffix(&mut self, to: Index) {
        while self.entries.back().is_some_and(|entry| entry.frame.index >= to) {
            let entry = self.entries.pop_back().expect("there is one");
            self.cost -= entry.cost();
            self.unused -= entry.unused();
        }
        assert!(self.entries.back().is_none_or(|last| last.last < to), "a tail is truncated at {to}, inside an entry");
        self.rest();
    }

    /// Removes the entries that end before `to`. Returns whether there were any.
    pub(crate) fn truncate_prefix(&mut self, to: Index) -> bool {
        let before = self.entries.len();
        while self.entries.front().is_some_and(|entry| entry.last < to) {
            let entry = self.entries.pop_front().expect("there is one");
            self.cost -= entry.cost();
            self.unused -= entry.unused();
        }
        let next = self.entries.front().map(|next| next.frame.index);
        assert!(next.is_none_or(|next| next >= to), "a tail begins at {to}, inside an entry");
        let forgot = self.entries.len() < before;
        self.rest();
        forgot
    }

    /// Frees memory that the remaining entries do not need: all of it if the tail is empty.
    fn rest(&mut self) {
        if self.entries.is_empty() {
            *self = Tail::new(self.chunk_sizes);
            return;
        }
        if self.entries.len() * 4 < self.entries.capacity() {
            self.entries.shrink_to(self.entries.len() * 2);
        }
        if self.chunk.as_ref().is_some_and(|open| self.cost < (open.capacity() / SMALL_SHARE) as u64) {
            self.shrink();
        }
    }

    /// Copies the entries to memory that is just large enough. After a burst of appends, a slow
    /// log would otherwise keep the last, large chunk for a long time.
    pub(crate) fn shrink(&mut self) {
        self.chunk = None;
        self.unused = 0;
        self.entries.iter_mut().for_each(|entry| entry.unused = 0);
        let is_small = self.stays_small(0);
        for at in 0..self.entries.len() {
            let bytes = self.entries[at].frame.body.bytes().clone();
            let (copied, unused) = self.copy(&bytes, is_small);
            *self.entries[at].frame.body.bytes_mut() = copied;
            self.add_unused(at, unused);
        }
    }

    /// Returns all entries, in order.
    pub(crate) fn entries(&self) -> &VecDeque<TailEntry> {
        &self.entries
    }

    /// Returns the position in the queue of the first entry that ends after `offset`. Control
    /// entries at `offset` itself are before this position.
    pub(crate) fn place_of(&self, offset: Offset) -> usize {
        self.count_from_back(|entry| entry.end_offset <= offset)
    }

    /// Returns the number of the first entries, which are those for which `is_before` holds. It
    /// tries the last ones first, where commits and consumers usually are.
    fn count_from_back(&self, is_before: impl Fn(&TailEntry) -> bool) -> usize {
        match self.entries.iter().rev().take(RECENT_ENTRIES).position(&is_before) {
            Some(after) => self.entries.len() - after,
            None => self.entries.partition_point(is_before),
        }
    }

    /// Returns the frames of the entries that end at or before `upto`.
    pub(crate) fn frames_until(&self, upto: Index) -> Vec<SegmentFrame> {
        let count = self.entries.partition_point(|entry| entry.last <= upto);
        self.entries.iter().take(count).map(|entry| entry.frame.clone()).collect()
    }

    /// Returns the cost of all entries in bytes: payloads and overhead.
    pub(crate) fn cost(&self) -> u64 {
        self.cost
    }

    /// Returns the cost of the entries that end after `index`, in bytes.
    pub(crate) fn cost_after(&self, index: Index) -> u64 {
        let upto = self.count_from_back(|entry| entry.last <= index);
        match (upto.checked_sub(1), self.entries.back()) {
            (Some(place), Some(last)) => last.cost_until_end - self.entries[place].cost_until_end,
            _ => self.cost,
        }
    }

    /// Returns the size of the payloads of the entries that end after `from` and not after `below`.
    pub(crate) fn payload_between(&self, from: Offset, below: Offset) -> u64 {
        let (first, end) = (self.place_of(from), self.place_of(below));
        if first >= end {
            return 0;
        }
        let (front, back) = (&self.entries[first], &self.entries[end - 1]);
        back.cost_until_end - front.cost_until_end + front.cost() - (end - first) as u64 * ENTRY_OVERHEAD
    }

    /// Returns the bytes that the entries after `index` will take in a segment.
    pub(crate) fn encoded_len_after(&self, index: Index) -> u64 {
        let count = self.entries.len() - self.count_from_back(|entry| entry.last <= index);
        self.cost_after(index) - count as u64 * (ENTRY_OVERHEAD - FRAME_HEADER_LEN as u64)
    }

    /// Returns the memory of the tail in bytes: the entries and the unused parts of their chunks.
    pub(crate) fn memory(&self) -> u64 {
        self.cost + self.unused + self.chunk.as_ref().map_or(0, |chunk| chunk.space() as u64)
    }
}

/// Returns the bytes that the allocator adds to a block of `len` bytes.
fn rounding_of(len: usize) -> usize {
    len.next_multiple_of((len.next_power_of_two() / (2 * SIZE_CLASSES)).max(1)) - len
}

/// Returns the base offset, which is in the first eight bytes of a batch.
pub(crate) fn base_offset(batch: &[u8]) -> Offset {
    Offset(i64::from_be_bytes(batch[..8].try_into().expect("a batch is longer than its offset")))
}

#[cfg(test)]
mod tests {
    use ailurus_rt::memory::dma::PAGE;

    use super::*;
    use crate::StorageConfig;

    fn push(tail: &mut Tail, at: i64, len: usize) -> Bytes {
        tail.push_control(at as u64, Term(1), Index(at), Offset(0), &vec![at as u8; len])
    }

    #[test]
    fn entries_share_chunks_of_growing_size() {
        let mut tail = Tail::new((4 << 10, 16 << 10));
        let bytes: Vec<Bytes> = (0..20).map(|at| push(&mut tail, at, 1500)).collect();
        assert!(bytes.iter().zip(0..).all(|(bytes, at)| bytes.iter().all(|byte| *byte == at)));
        let adjacent =
            bytes.windows(2).filter(|pair| pair[0].as_ptr() as usize + 1500 == pair[1].as_ptr() as usize).count();
        assert!(adjacent > 10, "chunks hold several entries: {adjacent}");
        tail.truncate_prefix(Index(5));
        tail.truncate_suffix(Index(9));
        assert_eq!(tail.entries().iter().map(|entry| entry.frame.index.0).collect::<Vec<_>>(), [5, 6, 7, 8]);
        assert_eq!(tail.frames_until(Index(6)).len(), 2);
        assert_eq!(tail.cost(), 4 * (1508 + ENTRY_OVERHEAD));
        let after: Vec<u64> = (3..10).map(|index| tail.cost_after(Index(index)) / (1508 + ENTRY_OVERHEAD)).collect();
        assert_eq!(after, [4, 4, 3, 2, 1, 0, 0]);
        // Entries 5 to 8 lie in an 8 KiB chunk of which 692 bytes are unused, or in the open one.
        assert!(tail.memory() > tail.cost());
        tail.truncate_prefix(Index(9));
        assert_eq!((tail.cost(), tail.memory(), tail.chunk.is_none()), (0, 0, true));
    }

    #[test]
    fn the_unused_part_of_a_chunk_counts_as_memory() {
        let mut tail = Tail::new((4 << 10, 16 << 10));
        push(&mut tail, 0, 3000);
        assert_eq!(tail.memory(), 3072 + 8 + ENTRY_OVERHEAD, "a small tail has no chunk");
        push(&mut tail, 1, 3000);
        assert_eq!(tail.memory(), 3072 + 4096 + 2 * (8 + ENTRY_OVERHEAD));
        // The third entry does not fit into the first chunk.
        push(&mut tail, 2, 3000);
        assert_eq!(tail.memory(), 3072 + 4096 + 8192 + 3 * (8 + ENTRY_OVERHEAD));
        tail.truncate_suffix(Index(1));
        assert_eq!(tail.entries().len(), 1);
        tail.truncate_prefix(Index(1));
        assert_eq!(tail.memory(), 0);
    }

    #[test]
    fn a_small_tail_wastes_a_quarter_at_most() {
        for len in [8, 100, 1025, 4101, 16_500, 31_000] {
            let mut tail = Tail::new(StorageConfig::new("/data").tail_chunk_bytes);
            for at in 0..2 {
                push(&mut tail, at, len);
                assert!(tail.memory() <= tail.cost() * 5 / 4, "{} bytes for {len}", tail.memory());
            }
        }
    }

    /// Appends entries of 1000 bytes until a new chunk is opened, and returns the size of this
    /// chunk in KiB.
    fn next_chunk(tail: &mut Tail) -> usize {
        loop {
            let (last, space) = (tail.entries.back(), tail.chunk.as_ref().map_or(0, Chunk::space));
            let next = last.map_or(0, |entry| entry.last.0 + 1);
            push(tail, next, 1000);
            if let Some(chunk) = tail.chunk.as_ref().filter(|_| space < 1000) {
                return (chunk.space() + 1000) >> 10;
            }
        }
    }

    #[test]
    fn chunk_sizes_follow_the_size_of_the_tail() {
        let mut tail = Tail::new((4 << 10, 64 << 10));
        let sizes: Vec<usize> = (0..7).map(|_| next_chunk(&mut tail)).collect();
        assert_eq!(sizes, [4, 8, 32, 64, 64, 64, 64]);
        // After a part of the tail was drained, the last chunk is still used, unless nearly all of
        // it is unused.
        let last = tail.entries.back().expect("it has entries").last;
        tail.truncate_prefix(Index(last.0 - 8));
        assert_eq!(tail.chunk.as_ref().map(Chunk::capacity), Some(64 << 10));
        tail.truncate_prefix(Index(last.0 - 4));
        assert_eq!(tail.chunk.as_ref().map(Chunk::capacity), Some(8 << 10));
        assert_eq!(tail.cost(), 5 * (1008 + ENTRY_OVERHEAD));
        assert!(tail.entries.iter().all(|entry| entry.frame.body.bytes()[..] == [entry.last.0 as u8; 1000]));
        // The chunk sizes then grow in the same way as those of a new tail.
        assert_eq!([next_chunk(&mut tail), next_chunk(&mut tail)], [16, 32]);
        // An entry that is larger than the maximum chunk size gets a chunk of its own.
        let next = tail.entries.back().expect("it has entries").last.next();
        push(&mut tail, next.0, 128 << 10);
        assert_eq!(tail.chunk.as_ref().map(Chunk::space), Some(0));
    }

    #[test]
    fn only_large_entries_get_large_chunks() {
        for (len, kib) in [(1000, 128), (16 << 10, 128), (100 << 10, 1024)] {
            let mut tail = Tail::new(StorageConfig::new("/data").tail_chunk_bytes);
            (0..(2 << 20) / len).for_each(|at| _ = push(&mut tail, at as i64, len));
            assert_eq!(tail.chunk.as_ref().map(Chunk::capacity), Some(kib << 10), "entries of {len} bytes");
        }
    }

    #[test]
    fn configured_chunk_sizes_are_used_exactly() {
        for config in [StorageConfig::new("/data"), StorageConfig::tiny("/data")] {
            let (least, most) = config.tail_chunk_bytes;
            assert!(least < most);
            let sizes = [least.max(PAGE), most];
            assert_eq!(sizes.map(|size| Chunk::new(size).space()), sizes);
        }
    }
}
