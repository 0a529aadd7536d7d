//! One log's part of the shard's batch cache, and the positions of the readers that decide what it
//! holds.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_model::{Offset, ReplicaId};
use ailurus_rt::memory::dma::chunk_around;
use bytes::BytesMut;

use super::cache::{CachedBatch, RunUse};
use super::consumers::Consumers;
use super::readers::Readers;
use crate::segment::format::frame::{FrameBody, FrameHeader, SegmentFrame};
use crate::segment::shard::SegmentShard;

/// Drained batches up to this total size are copied for the cache if they would otherwise keep a
/// much larger block of memory allocated.
const COPIED_MAX: usize = 64 << 10;
/// The allocator rounds a block up by at most its size divided by this number.
const ROUNDING_PART: usize = 4;

/// The cached batches of one log, and the positions of its readers.
pub(crate) struct LogCache {
    shard: Rc<SegmentShard>,
    replica: ReplicaId,
    /// The positions of all consumers, including those that read the tail.
    consumers: RefCell<Consumers>,
    readers: Readers,
    /// The offset before which consumers may come for the batches although none is known.
    offered_until: Cell<Offset>,
}

impl LogCache {
    pub(in crate::segment) fn new(shard: Rc<SegmentShard>, replica: ReplicaId) -> Self {
        let offered_until = Cell::new(Offset(0));
        LogCache { shard, replica, consumers: RefCell::default(), readers: Readers::default(), offered_until }
    }

    /// Returns the sequential readers.
    pub(super) fn readers(&self) -> &Readers {
        &self.readers
    }

    /// Returns the cached batches from `from` on; see `BatchCache::get`.
    pub(super) fn get(&self, from: Offset, below: Offset, max_bytes: usize) -> Vec<CachedBatch> {
        self.shard.cache.borrow_mut().get(self.replica, from, below, max_bytes)
    }

    /// Adds the batches from `start` on, which keep `cost` bytes of memory allocated.
    pub(super) fn insert(&self, start: Offset, batches: Vec<CachedBatch>, cost: u64) {
        self.shard.cache.borrow_mut().insert(self.replica, start, batches, cost);
    }

    /// Records that a consumer has read `from..to`.
    pub(super) fn on_read(&self, from: Offset, to: Offset) {
        // In a large cache, a false position would keep all later batches for minutes. A second
        // consumer at the same offset finds its batches there anyway.
        match self.shard.cache.borrow().is_large() {
            true => self.consumers.borrow_mut().on_repeatable_read(from, to),
            false => self.consumers.borrow_mut().on_read(from, to),
        }
    }

    /// Records that consumers may come for the batches before `end`.
    pub(super) fn offer_until(&self, end: Offset) {
        self.offered_until.set(end);
    }

    /// Releases the batches in `from..to` that all consumers have read.
    pub(super) fn release(&self, from: Offset, to: Offset) {
        let passed = self.consumers.borrow().wanted_from().map_or(to, |wanted| wanted.min(to));
        self.shard.cache.borrow_mut().release(self.replica, from, passed);
    }

    /// Forgets the batches in `from..to` and the file positions of all readers, because segments
    /// were removed or replaced.
    pub(in crate::segment) fn forget(&self, from: Offset, to: Offset) {
        self.shard.cache.borrow_mut().forget(self.replica, from, to);
        self.readers.forget_cursors();
    }

    /// Returns why the frames that are drained from `start` on are worth caching, and the number of
    /// them that are left out at the front. Returns `None` if no consumer is expected.
    fn worth_caching(&self, start: Offset, headers: &[FrameHeader]) -> Option<(RunUse, usize)> {
        let end = headers.last()?.end().offset;
        let (cache, mut consumers) = (self.shard.cache.borrow(), self.consumers.borrow_mut());
        consumers.keep_near(|position| position >= start || cache.covers(self.replica, position));
        let wanted = consumers.wanted_from();
        if cache.is_large() && start < self.offered_until.get() {
            let is_read = wanted.is_some_and(|wanted| wanted >= end);
            return Some((if is_read { RunUse::Passed } else { RunUse::Unread }, 0));
        }
        let has_space = cache.has_space_for_unwanted(headers.iter().map(FrameHeader::frame_len).sum());
        match wanted.filter(|wanted| *wanted < end) {
            Some(_) if has_space => Some((RunUse::Wanted, 0)),
            Some(wanted) => Some((RunUse::Wanted, headers.partition_point(|header| header.end().offset <= wanted))),
            None => has_space.then_some((RunUse::Passed, 0)),
        }
    }

    /// Caches the batches among the drained frames that consumers may read. The frames begin at
    /// `start`.
    pub(in crate::segment) fn cache_drained(&self, start: Offset, frames: &[SegmentFrame], headers: &[FrameHeader]) {
        let Some((reason, read)) = self.worth_caching(start, headers) else { return };
        let start = headers[..read].last().map_or(start, |header| header.end().offset);
        let mut batches = Vec::with_capacity(frames.len() - read);
        batches.extend(frames.iter().zip(headers).skip(read).filter_map(|(frame, header)| match &frame.body {
            FrameBody::Batch(bytes) => {
                Some(CachedBatch { base: header.offset, end: header.end().offset, bytes: bytes.clone() })
            }
            FrameBody::Control { .. } => None,
        }));
        let memory = settle(&mut batches, read > 0);
        self.shard.cache.borrow_mut().insert_as(reason, self.replica, start, batches, memory as u64);
    }
}

/// Returns the bytes of memory that `batches` keep allocated. Copies the few that use only a small
/// part of their memory. `is_partial` says that batches before these were left out, which may share
/// a block of the heap with them.
fn settle(mut batches: &mut [CachedBatch], is_partial: bool) -> usize {
    let mut memory = 0;
    while let Some(first) = batches.first() {
        let chunk = chunk_around(&first.bytes);
        let is_beside = |batch: &&CachedBatch| match &chunk {
            Some(chunk) => chunk.contains(&batch.bytes.as_ptr().addr()),
            None => chunk_around(&batch.bytes).is_none(),
        };
        let count = 1 + batches[1..].iter().take_while(is_beside).count();
        let (together, rest) = std::mem::take(&mut batches).split_at_mut(count);
        let bytes: usize = together.iter().map(|batch| batch.bytes.len()).sum();
        let is_copied = bytes <= COPIED_MAX && chunk.as_ref().map_or(is_partial, |chunk| 2 * bytes < chunk.len());
        if is_copied {
            copy_together(together, bytes);
        }
        memory += chunk.filter(|_| !is_copied).map_or(bytes + bytes / ROUNDING_PART, |chunk| chunk.len());
        batches = rest;
    }
    memory
}

/// Copies the batches into newly allocated memory of `bytes` bytes in total.
fn copy_together(batches: &mut [CachedBatch], bytes: usize) {
    let mut memory = BytesMut::with_capacity(bytes);
    for batch in batches {
        memory.extend_from_slice(&batch.bytes);
        batch.bytes = memory.split().freeze();
    }
}
