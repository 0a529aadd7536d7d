//! Reads from segments: batches by offset for fetches, and entries by index for Raft and replay.
//!
//! A reader that continues where an earlier read ended is treated as sequential. Its file position
//! is remembered, so no index lookup is needed, and the next chunk is read ahead into the cache
//! while the reader processes the current one.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Index, Offset};
use ailurus_rt::{IoClass, TaskClass};
use bytes::Bytes;

use super::cache::CachedBatch;
use super::log_cache::LogCache;
use super::readers::ReadCursor;
use super::source::{LocalSource, Seek, SegmentLocation, bad_payload};
use super::walker::{FrameOrDamage, StoredFrame, Walker};
use crate::segment::SegmentError;
use crate::segment::format::frame::{FrameHeader, SegmentFrame};

/// Consecutive small batches of this many bytes are taken in one step, and share a row of the
/// index.
const STEP_BYTES: u64 = 16 << 10;

/// The result of [`SegmentReader::read`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentRead {
    /// Whole batches in order. The first one contains the requested offset. If compaction removed
    /// that offset, it is the next batch after it.
    pub batches: Vec<Bytes>,
    /// The offset at which the next read continues, after the last batch.
    pub next: Offset,
}

/// The batches of one read from the disk.
struct ReadChunk {
    start: Offset,
    batches: Vec<CachedBatch>,
}

/// Reads the segments of one log, through its cache.
pub struct SegmentReader {
    source: LocalSource,
    cache: LogCache,
}

impl SegmentReader {
    pub(in crate::segment) fn new(source: LocalSource, cache: LogCache) -> Self {
        SegmentReader { source, cache }
    }

    pub(in crate::segment) fn source(&self) -> &LocalSource {
        &self.source
    }

    pub(in crate::segment) fn cache(&self) -> &LogCache {
        &self.cache
    }

    /// Returns whole batches, from the one that contains `from` to the last one that starts below
    /// `below`, with at most `max_bytes` in total. With `at_least_one` the first batch is returned
    /// even if it is larger. The result may have fewer batches than possible; the caller continues
    /// from `next`. The future is large, and boxed so that reads from the tail do not copy it.
    ///
    /// # Errors
    /// [`SegmentError::OutOfRange`] if the files begin after `from`; [`SegmentError::Damaged`] if
    /// the next record cannot be read. Batches before the damage are returned without an error.
    pub fn read(
        self: &Rc<Self>,
        from: Offset,
        below: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> ailurus_rt::BorrowingFuture<'_, Result<SegmentRead, SegmentError>> {
        Box::pin(async move {
            loop {
                let below = below.min(self.source.end().offset);
                if from >= below {
                    return Ok(SegmentRead { batches: Vec::new(), next: from });
                }
                self.source.check_start(from)?;
                let cached = self.cache.get(from, below, max_bytes);
                if !cached.is_empty() {
                    return Ok(self.answer(from..below, cached, max_bytes, at_least_one));
                }
                if let Some(loading) = self.cache.readers().loading(from) {
                    loading.await;
                    continue;
                }
                let revision = self.source.revision();
                let piece = self.read_chunk(from, max_bytes).await;
                if self.source.revision() == revision {
                    let wanted = choose(piece?, below, max_bytes);
                    return Ok(self.answer(from..below, wanted, max_bytes, at_least_one));
                }
            }
        })
    }

    /// Records that a consumer has read `from..to`, and releases the cached batches that it was the
    /// last one to read. The log's tail begins at `tail_start`.
    pub(crate) fn note_consumer(&self, from: Offset, to: Offset, tail_start: Offset) {
        self.cache.on_read(from, to);
        if from < to && from < tail_start {
            self.cache.release(from, to);
        }
    }

    /// Records that consumers may come for the batches before `end`, although none is known.
    pub(crate) fn offer_until(&self, end: Offset) {
        self.cache.offer_until(end);
    }

    /// Returns the cached batches of extents; see [`super::cache::BatchCache::get`].
    pub(crate) fn cached(&self, from: Offset, below: Offset, max_bytes: usize) -> Vec<CachedBatch> {
        self.cache.get(from, below, max_bytes)
    }

    /// Offers the `frames` from `start` on to the cache, which leave the tail for extents.
    pub(crate) fn cache_spilled(&self, start: Offset, frames: &[SegmentFrame]) {
        self.cache.cache_drained(start, frames, &frames.iter().map(SegmentFrame::header).collect::<Vec<_>>());
    }

    /// Caches consecutive `batches` that were read from extents.
    pub(crate) fn cache_read(&self, batches: Vec<CachedBatch>) {
        let bytes = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
        if let Some(start) = batches.first().map(|first| first.base) {
            self.cache.insert(start, batches, bytes);
        }
    }

    fn answer(
        self: &Rc<Self>,
        asked: Range<Offset>,
        found: Vec<CachedBatch>,
        max_bytes: usize,
        at_least_one: bool,
    ) -> SegmentRead {
        if !at_least_one && found.first().is_some_and(|first| first.bytes.len() > max_bytes) {
            return SegmentRead { batches: Vec::new(), next: asked.start };
        }
        // If there are no batches, compaction removed all records in the range.
        let next = found.last().map_or(asked.end, |last| last.end);
        self.read_ahead(next);
        SegmentRead { batches: found.into_iter().map(|batch| batch.bytes).collect(), next }
    }

    /// Reads one chunk of batches into the cache, starting with the first batch that ends after
    /// `from`. Returns an empty chunk if there is no such batch.
    async fn read_chunk(&self, from: Offset, bytes: usize) -> Result<ReadChunk, SegmentError> {
        let mut at = from;
        loop {
            let Some(mut location) = self.source.locate(at, Seek::Offset(from)).await? else {
                return Ok(ReadChunk { start: from, batches: Vec::new() });
            };
            let streak = self.resume(from, &mut location);
            let (least, most) = self.source.read_bytes();
            // Rationed reads are slow, so a fetch of many partitions reads only what it returns.
            let piece = if streak > 0 && !ailurus_rt::has_rationed_reads() { most } else { bytes.clamp(least, most) };
            let (id, end, last) = (location.id, location.end, location.last);
            let mut walker = self.source.walk(location, IoClass::Fetch, piece).await?;
            let (batches, position) = self.gather(id, &mut walker, from).await?;
            if let Some(last) = batches.last() {
                let cursor = ReadCursor { offset: last.end, segment: id, position, streak };
                self.cache.readers().remember(from, cursor);
                return Ok(ReadChunk { start: from, batches });
            }
            if last {
                return Ok(ReadChunk { start: from, batches });
            }
            // Compaction removed all records from `at` to the end of this segment, so continue with
            // the next one.
            at = end;
        }
    }

    /// Finds the first batch that ends after `from`. Returns this batch and the following ones that
    /// share its memory, together with the file position after the last of them. A damaged batch
    /// that follows is not included, so that the next reader finds the damage again.
    async fn gather(
        &self,
        id: u64,
        walker: &mut Walker,
        from: Offset,
    ) -> Result<(Vec<CachedBatch>, u64), SegmentError> {
        let revision = self.source.revision();
        let (mut batches, mut position) = (Vec::new(), walker.position());
        let wanted = |header: &FrameHeader| header.batch.is_some() && header.end().offset > from;
        while batches.is_empty() || walker.next_is_here() {
            let walked = match walker.meet(wanted).await? {
                Some(FrameOrDamage::Frame(walked)) => walked,
                Some(FrameOrDamage::Damage(damage)) => {
                    let is_before = damage.to <= from.max(damage.from);
                    match self.source.damaged(id, damage) {
                        _ if is_before => continue,
                        error if batches.is_empty() => return Err(error),
                        _ => break,
                    }
                }
                None => break,
            };
            self.source.learn(id, &walked);
            if !wanted(&walked.header) {
                ailurus_rt::yield_if_needed().await;
                continue;
            }
            let (base, end) = (walked.header.offset, walked.header.end().offset);
            batches.push(CachedBatch { base, end, bytes: walked.payload });
            let step_end = walker.position() + STEP_BYTES;
            while walker.position() < step_end
                && let Some(StoredFrame { header, payload, .. }) = walker.next_checked()
            {
                batches.push(CachedBatch { base: header.offset, end: header.end().offset, bytes: payload });
            }
            position = walker.position();
            ailurus_rt::yield_if_needed().await;
        }
        if self.source.revision() == revision {
            self.cache.insert(from, batches.clone(), walker.piece_cost());
        }
        Ok((batches, position))
    }

    /// Sets the start of `location` to the position at which an earlier read ended at `from`.
    /// Returns the number of consecutive sequential reads.
    fn resume(&self, from: Offset, location: &mut SegmentLocation) -> u32 {
        let Some(cursor) = self.cache.readers().cursor(from) else { return 0 };
        if cursor.segment == location.id && cursor.position < location.limit {
            location.position = cursor.position;
            location.span.from = from;
        }
        cursor.streak + 1
    }

    /// Starts to read the chunk at `next` into the cache, if a sequential reader has just reached
    /// `next`. A reader with rationed reads gains nothing from that, and may not need the chunk.
    fn read_ahead(self: &Rc<Self>, next: Offset) {
        let sequential = self.cache.readers().cursor(next).is_some_and(|cursor| cursor.streak > 0);
        let is_wanted = sequential && !ailurus_rt::has_rationed_reads();
        let there = next < self.source.end().offset && self.cache.readers().loading(next).is_none();
        let (true, true, Some(pass)) = (is_wanted, there, self.source.enter()) else {
            return;
        };
        self.cache.readers().begin_loading(next);
        let reader = self.clone();
        ailurus_rt::spawn(TaskClass::Fetch, async move {
            // The next reader gets the same error and reports it.
            let _ = reader.read_chunk(next, 0).await;
            reader.cache.readers().end_loading(next);
            drop(pass);
        })
        .detach();
    }

    /// Returns entries of both types, from the one that contains `from` to the last one that starts
    /// below `below`. Returns at least one entry, and further ones up to `max_bytes`. This bypasses
    /// the cache: Raft reads entries for replicas that are far behind, and replay reads each entry
    /// only once.
    ///
    /// # Errors
    /// As [`SegmentReader::read`].
    pub fn read_entries(
        &self,
        from: Index,
        below: Index,
        max_bytes: usize,
    ) -> ailurus_rt::BorrowingFuture<'_, Result<Vec<SegmentFrame>, SegmentError>> {
        Box::pin(async move {
            self.source.retry_if_changed(async || self.try_read_entries(from, below, max_bytes).await).await
        })
    }

    async fn try_read_entries(
        &self,
        from: Index,
        below: Index,
        max_bytes: usize,
    ) -> Result<Vec<SegmentFrame>, SegmentError> {
        let below = below.min(self.source.end().index);
        let mut found = Vec::new();
        if from >= below {
            return Ok(found);
        }
        let mut at = self.source.segment_of_index(from).await?;
        let mut left = max_bytes;
        while let Some(location) = self.source.locate(at, Seek::Index(from)).await? {
            let last = location.last;
            at = location.end;
            let piece = max_bytes.clamp(self.source.read_bytes().0, self.source.read_bytes().1);
            let mut walker = self.source.walk(location, IoClass::Raft, piece).await?;
            while let Some(walked) = walker.next().await? {
                if walked.header.end().index <= from {
                    continue;
                }
                let size = walked.payload.len();
                if walked.header.index >= below || (size > left && !found.is_empty()) {
                    return Ok(found);
                }
                if !walked.header.payload_ok(&walked.payload) {
                    return if found.is_empty() { Err(bad_payload(&walker, &walked)) } else { Ok(found) };
                }
                left = left.saturating_sub(size);
                let StoredFrame { header, payload, .. } = walked;
                found.push(SegmentFrame { term: header.term, index: header.index, body: header.body(payload) });
                ailurus_rt::yield_if_needed().await;
            }
            if last {
                break;
            }
        }
        Ok(found)
    }
}

/// Returns the batches of a chunk that the reader requested.
fn choose(piece: ReadChunk, below: Offset, max_bytes: usize) -> Vec<CachedBatch> {
    let mut left = max_bytes;
    let mut wanted = Vec::new();
    for batch in piece.batches {
        if batch.base >= below || (batch.bytes.len() > left && !wanted.is_empty()) {
            break;
        }
        left = left.saturating_sub(batch.bytes.len());
        wanted.push(batch);
    }
    debug_assert!(wanted.first().is_none_or(|first| first.end > piece.start), "a piece begins with what was wanted");
    wanted
}
