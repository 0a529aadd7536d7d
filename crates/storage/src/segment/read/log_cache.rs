//! One log's part of the shard's batch cache, and the positions of the readers that decide what it
//! holds.

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_model::{Offset, ReplicaId};
use bytes::BytesMut;

use super::cache::CachedBatch;
use super::consumers::Consumers;
use super::readers::Readers;
use crate::segment::format::frame::{FrameBody, FrameHeader, SegmentFrame};
use crate::segment::shard::SegmentShard;

/// Drained batches up to this total size are copied for the cache. Without the copy, the cache
/// would keep the whole chunk of the tail allocated in which they lie.
const COPIED_MAX: usize = 64 << 10;

/// The cached batches of one log, and the positions of its readers.
pub(crate) struct LogCache {
    shard: Rc<SegmentShard>,
    replica: ReplicaId,
    /// The positions of all consumers, including those that read the tail.
    consumers: RefCell<Consumers>,
    readers: Readers,
}

impl LogCache {
    pub(in crate::segment) fn new(shard: Rc<SegmentShard>, replica: ReplicaId) -> Self {
        LogCache { shard, replica, consumers: RefCell::default(), readers: Readers::default() }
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
        self.consumers.borrow_mut().on_read(from, to);
    }

    /// Removes the batches in `from..to` that all consumers have read.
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

    /// Returns the first offset from `start` on that is worth caching when `bytes` are drained from
    /// there on. Returns `None` if no consumer is near.
    fn worth_caching_from(&self, start: Offset, bytes: u64) -> Option<Offset> {
        let (cache, mut consumers) = (self.shard.cache.borrow(), self.consumers.borrow_mut());
        consumers.keep_near(|position| position >= start || cache.covers(self.replica, position));
        if cache.has_space_for_unwanted(bytes) { Some(start) } else { Some(consumers.wanted_from()?.max(start)) }
    }

    /// Caches the batches among the drained frames that consumers are about to read. The frames
    /// begin at `start`.
    pub(in crate::segment) fn cache_drained(&self, start: Offset, frames: &[SegmentFrame], headers: &[FrameHeader]) {
        let drained = headers.iter().map(FrameHeader::frame_len).sum();
        let Some(wanted) = self.worth_caching_from(start, drained) else { return };
        let read = headers.partition_point(|header| header.end().offset <= wanted);
        let start = headers[..read].last().map_or(start, |header| header.end().offset);
        let mut batches: Vec<CachedBatch> = (frames.iter().zip(headers).skip(read))
            .filter_map(|(frame, header)| match &frame.body {
                FrameBody::Batch(bytes) => {
                    Some(CachedBatch { base: header.offset, end: header.end().offset, bytes: bytes.clone() })
                }
                FrameBody::Control { .. } => None,
            })
            .collect();
        let bytes = batches.iter().map(|batch| batch.bytes.len()).sum();
        if bytes <= COPIED_MAX {
            copy_together(&mut batches, bytes);
        }
        self.insert(start, batches, bytes as u64);
    }
}

/// Copies the batches into newly allocated memory of `bytes` bytes in total.
fn copy_together(batches: &mut [CachedBatch], bytes: usize) {
    let mut memory = BytesMut::with_capacity(bytes);
    for batch in batches {
        memory.extend_from_slice(&batch.bytes);
        batch.bytes = memory.split().freeze();
    }
}
