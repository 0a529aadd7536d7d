//! Reads from segments: batches by offset for fetches, and entries by index for Raft and replay.
//!
//! A reader that continues where an earlier read ended is treated as sequential. Its file position
//! is remembered, so no index lookup is needed, and the next chunk is read ahead into the cache
//! while the reader processes the current one.

use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;

use ailurus_model::{Index, Offset};
use ailurus_rt::{File, IoClass, TaskClass};
use bytes::Bytes;

use super::cache::CachedBatch;
use super::readers::ReadCursor;
use super::walker::{FrameOrDamage, OffsetSpan, StoredFrame, Walk, Walker};
use crate::segment::damage::Damage;
use crate::segment::format::frame::{FRAME_HEADER_LEN, Frame, FrameHeader, Seal};
use crate::segment::format::header::FILE_HEADER_LEN;
use crate::segment::format::index::SparseIndex;
use crate::segment::list::Segment;
use crate::segment::set::SegmentSet;
use crate::segment::{Position, SegmentError};

/// The result of [`SegmentSet::read`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentRead {
    /// Whole batches in order. The first one contains the requested offset. If compaction removed
    /// that offset, it is the next batch after it.
    pub batches: Vec<Bytes>,
    /// The offset at which the next read continues, after the last batch.
    pub next: Offset,
}

/// A segment and the position in it from which it is to be read.
pub(crate) struct SegmentLocation {
    pub(crate) id: u64,
    pub(crate) path: PathBuf,
    pub(crate) pinned: Option<File>,
    pub(crate) seal: Seal,
    pub(crate) base: Position,
    pub(crate) limit: u64,
    pub(crate) gaps: bool,
    /// The offset at which the next segment begins.
    pub(crate) end: Offset,
    /// Whether this is the last segment of the log.
    pub(crate) last: bool,
    pub(crate) max_timestamp: i64,
    /// File position at which to start, found in the index.
    pub(crate) position: u64,
    pub(crate) span: OffsetSpan,
}

/// The key of a lookup in the index of a segment.
#[derive(Clone, Copy)]
pub(crate) enum Seek {
    Start,
    Offset(Offset),
    Index(Index),
    /// A timestamp, and the lowest offset to consider.
    Time(i64, Offset),
}

/// The batches of one read from the disk.
struct ReadChunk {
    start: Offset,
    batches: Vec<CachedBatch>,
}

impl SegmentSet {
    /// Returns whole batches, from the one that contains `from` to the last one that starts below
    /// `below`, with at most `max_bytes` in total. With `at_least_one` the first batch is returned
    /// even if it is larger. The result may have fewer batches than possible; the caller continues
    /// from `next`.
    ///
    /// # Errors
    /// [`SegmentError::OutOfRange`] if the files begin after `from`; [`SegmentError::Damaged`] if
    /// the next record cannot be read. Batches before the damage are returned without an error.
    pub async fn read(
        &self,
        from: Offset,
        below: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<SegmentRead, SegmentError> {
        loop {
            let below = below.min(self.end().offset);
            if from >= below {
                return Ok(SegmentRead { batches: Vec::new(), next: from });
            }
            self.check_start(from)?;
            let cached = self.shard.cache.borrow_mut().get(self.replica, from, below, max_bytes);
            if !cached.is_empty() {
                return Ok(self.answer(from..below, cached, max_bytes, at_least_one));
            }
            if let Some(loading) = self.readers.loading(from) {
                loading.await;
                continue;
            }
            let revision = self.revision();
            let piece = self.read_piece(from, max_bytes).await;
            if self.revision() == revision {
                let wanted = choose(piece?, below, max_bytes);
                return Ok(self.answer(from..below, wanted, max_bytes, at_least_one));
            }
        }
    }

    /// Records that a consumer has read `from..to`, and removes the batches from the cache that it
    /// was the last one to read.
    pub(crate) fn note_consumer(&self, from: Offset, to: Offset) {
        let mut consumers = self.readers.consumers.borrow_mut();
        consumers.on_read(from, to);
        if from < to && from < self.end().offset {
            let passed = consumers.wanted_from().map_or(to, |wanted| wanted.min(to));
            self.shard.cache.borrow_mut().release(self.replica, from, passed);
        }
    }

    /// Returns the first offset from `start` on that is worth caching when `bytes` are drained from
    /// there on. Returns `None` if no consumer is near.
    pub(crate) fn worth_caching_from(&self, start: Offset, bytes: u64) -> Option<Offset> {
        let (cache, mut consumers) = (self.shard.cache.borrow(), self.readers.consumers.borrow_mut());
        consumers.keep_near(|position| position >= start || cache.covers(self.replica, position));
        if cache.has_space_for_unwanted(bytes) { Some(start) } else { Some(consumers.wanted_from()?.max(start)) }
    }

    pub(crate) fn revision(&self) -> u64 {
        self.state.borrow().revision()
    }

    /// Repeats an operation until no segments are removed or compacted while it runs, because the
    /// files that it used may be among them.
    pub(crate) async fn retry_if_changed<T>(
        &self,
        mut ask: impl AsyncFnMut() -> Result<T, SegmentError>,
    ) -> Result<T, SegmentError> {
        loop {
            let revision = self.revision();
            let answer = ask().await;
            if self.revision() == revision {
                return answer;
            }
        }
    }

    fn check_start(&self, from: Offset) -> Result<(), SegmentError> {
        let state = self.state.borrow();
        match state.start_offset() {
            start if from < start => Err(SegmentError::OutOfRange { wanted: from, start, end: state.end().offset }),
            _ => Ok(()),
        }
    }

    fn answer(
        &self,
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
    async fn read_piece(&self, from: Offset, bytes: usize) -> Result<ReadChunk, SegmentError> {
        let mut at = from;
        loop {
            let Some(mut source) = self.source(at, Seek::Offset(from)).await? else {
                return Ok(ReadChunk { start: from, batches: Vec::new() });
            };
            let streak = self.resume(from, &mut source);
            let (least, most) = self.shard.limits.read_bytes;
            let piece = if streak > 0 { most } else { bytes.clamp(least, most) };
            let (id, end, last) = (source.id, source.end, source.last);
            let mut walker = self.walk(source, IoClass::Fetch, piece).await?;
            let (batches, position) = self.gather(id, &mut walker, from).await?;
            if let Some(last) = batches.last() {
                let cursor = ReadCursor { offset: last.end, segment: id, position, streak };
                self.readers.remember(from, cursor);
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
        let revision = self.revision();
        let (mut batches, mut position) = (Vec::new(), walker.position());
        let wanted = |header: &FrameHeader| header.batch.is_some() && header.end().offset > from;
        while batches.is_empty() || walker.next_is_here() {
            let walked = match walker.meet(wanted).await? {
                Some(FrameOrDamage::Frame(walked)) => walked,
                Some(FrameOrDamage::Damage(damage)) => {
                    let is_before = damage.to <= from.max(damage.from);
                    match self.damaged(damage) {
                        _ if is_before => continue,
                        error if batches.is_empty() => return Err(error),
                        _ => break,
                    }
                }
                None => break,
            };
            self.learn(id, &walked);
            if !wanted(&walked.header) {
                ailurus_rt::yield_if_needed().await;
                continue;
            }
            let (base, end) = (walked.header.offset, walked.header.end().offset);
            batches.push(CachedBatch { base, end, bytes: walked.payload });
            position = walker.position();
            ailurus_rt::yield_if_needed().await;
        }
        if self.revision() == revision {
            self.shard.cache.borrow_mut().insert(self.replica, from, batches.clone(), walker.piece_cost());
        }
        Ok((batches, position))
    }

    /// Adds a frame to the index of the growing segment, which has only a few rows after a restart.
    fn learn(&self, id: u64, walked: &StoredFrame) {
        let mut state = self.state.borrow_mut();
        if let Some(growing) = state.growing_mut().filter(|growing| growing.id() == id) {
            growing.learn(&walked.header, walked.position);
        }
    }

    /// Sets the start of `source` to the position at which an earlier read ended at `from`. Returns
    /// the number of consecutive sequential reads.
    fn resume(&self, from: Offset, source: &mut SegmentLocation) -> u32 {
        let Some(cursor) = self.readers.cursor(from) else { return 0 };
        if cursor.segment == source.id && cursor.position < source.limit {
            source.position = cursor.position;
            source.span.from = from;
        }
        cursor.streak + 1
    }

    /// Starts to read the chunk at `next` into the cache, if a sequential reader has just reached
    /// `next`.
    fn read_ahead(&self, next: Offset) {
        let sequential = self.readers.cursor(next).is_some_and(|cursor| cursor.streak > 0);
        let there = next < self.end().offset && self.readers.loading(next).is_none();
        let (true, true, Some(set), Ok(pass)) = (sequential, there, self.me.upgrade(), self.gate.enter()) else {
            return;
        };
        self.readers.begin_loading(next);
        ailurus_rt::spawn(TaskClass::Fetch, async move {
            // The next reader gets the same error and reports it.
            let _ = set.read_piece(next, 0).await;
            set.readers.end_loading(next);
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
    /// As [`SegmentSet::read`].
    pub async fn read_entries(&self, from: Index, below: Index, max_bytes: usize) -> Result<Vec<Frame>, SegmentError> {
        self.retry_if_changed(async || self.try_read_entries(from, below, max_bytes).await).await
    }

    async fn try_read_entries(&self, from: Index, below: Index, max_bytes: usize) -> Result<Vec<Frame>, SegmentError> {
        let below = below.min(self.end().index);
        let mut found = Vec::new();
        if from >= below {
            return Ok(found);
        }
        let mut at = self.segment_of_index(from).await?;
        let mut left = max_bytes;
        while let Some(source) = self.source(at, Seek::Index(from)).await? {
            let last = source.last;
            at = source.end;
            let piece = max_bytes.clamp(self.shard.limits.read_bytes.0, self.shard.limits.read_bytes.1);
            let mut walker = self.walk(source, IoClass::Raft, piece).await?;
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
                found.push(Frame { term: header.term, index: header.index, body: header.body(payload) });
                ailurus_rt::yield_if_needed().await;
            }
            if last {
                break;
            }
        }
        Ok(found)
    }

    /// Returns an offset in the segment that contains `index`.
    async fn segment_of_index(&self, index: Index) -> Result<Offset, SegmentError> {
        let growing = self.state.borrow().growing().map(|growing| growing.summary().base);
        if let Some(base) = growing.filter(|base| base.index <= index) {
            return Ok(base.offset);
        }
        let closed = self.state.borrow().closed().to_vec();
        let (mut low, mut high) = (0, closed.len());
        while high - low > 1 {
            let middle = low + (high - low) / 2;
            match self.summary(&closed[middle]).await?.base.index <= index {
                true => low = middle,
                false => high = middle,
            }
        }
        let first = closed.get(low).map(|segment| segment.name.base);
        Ok(first.unwrap_or(self.start_offset()))
    }

    /// Returns the segment that contains `offset`, or would contain it if compaction had not
    /// removed it; `None` after the end of the log.
    pub(crate) async fn source(&self, offset: Offset, seek: Seek) -> Result<Option<SegmentLocation>, SegmentError> {
        if offset >= self.end().offset && !self.has_trailing_controls(offset) {
            return Ok(None);
        }
        if let Some(growing) = self.growing_source(offset, seek) {
            return Ok(Some(growing));
        }
        let (segment, end) = {
            let state = self.state.borrow();
            let place = state.closed().partition_point(|segment| segment.name.base <= offset);
            let Some(place) = place.checked_sub(1) else { return Ok(None) };
            (state.closed()[place].clone(), state.end_of(place))
        };
        self.closed_source(&segment, end, seek).await.map(Some)
    }

    /// Returns whether the growing segment begins at `offset` and has only control entries.
    fn has_trailing_controls(&self, offset: Offset) -> bool {
        let state = self.state.borrow();
        state.growing().is_some_and(|growing| {
            offset == growing.name().base && !growing.has_records() && !growing.summary().is_empty()
        })
    }

    pub(crate) async fn closed_source(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        seek: Seek,
    ) -> Result<SegmentLocation, SegmentError> {
        let (summary, index) = match self.load(segment).await {
            // Without a header and an index file the whole segment is unreadable.
            Err(SegmentError::Corrupt { path, position, what }) => {
                return Err(self.damaged(Damage { from: segment.name.base, to: end, path, position, what }));
            }
            loaded => loaded?,
        };
        let (position, from) = seek.place(&index, summary.base.offset);
        let (path, pinned) = segment.file();
        Ok(SegmentLocation {
            id: segment.id,
            path,
            pinned,
            seal: summary.seal,
            base: summary.base,
            limit: summary.bytes,
            gaps: summary.gaps,
            end,
            last: false,
            max_timestamp: summary.max_timestamp,
            position,
            span: OffsetSpan { from, to: summary.end.offset, next: end },
        })
    }

    pub(crate) fn growing_source(&self, offset: Offset, seek: Seek) -> Option<SegmentLocation> {
        let state = self.state.borrow();
        let growing = state.growing().filter(|growing| growing.name().base <= offset)?;
        let (summary, end) = (growing.summary(), state.end().offset);
        let (position, from) = seek.place(growing.index(), growing.name().base);
        Some(SegmentLocation {
            id: growing.id(),
            path: growing.path().to_owned(),
            pinned: None,
            seal: summary.seal,
            base: summary.base,
            limit: summary.bytes,
            gaps: false,
            end,
            last: true,
            max_timestamp: summary.max_timestamp,
            position,
            span: OffsetSpan { from, to: end, next: end },
        })
    }

    /// Returns a walker that starts at the position of `source` and reads `piece` bytes at a time.
    pub(crate) async fn walk(
        &self,
        source: SegmentLocation,
        class: IoClass,
        piece: usize,
    ) -> Result<Walker, SegmentError> {
        let SegmentLocation { id, path, pinned, seal, base, limit, gaps, position, span, .. } = source;
        let file = match pinned {
            Some(file) => file,
            None => self.shard.file(id, &path).await.map_err(SegmentError::io("open", &path))?,
        };
        if !self.state.borrow().has_segment(id, base.offset) {
            // The path may belong to the file that has replaced the segment. All of its frames
            // would look damaged. The revision has changed, so the reader tries again.
            return Err(SegmentError::io("open", &path)(std::io::ErrorKind::NotFound.into()));
        }
        let from = (position == FILE_HEADER_LEN as u64).then_some(base);
        Ok(Walker::new(Walk { file, path, seal, position, limit, from, span, gaps, class, pieces: (piece, piece) }))
    }

    /// Records the damage and returns it as an error.
    pub(crate) fn damaged(&self, damage: Damage) -> SegmentError {
        self.shard.damages.note(self.replica, &damage);
        SegmentError::Damaged(Box::new(damage))
    }
}

impl Seek {
    /// Returns the file position at which to start, and a lower bound for the offsets from there
    /// on. `base` is the base offset of the segment.
    fn place(&self, index: &SparseIndex, base: Offset) -> (u64, Offset) {
        let row = match *self {
            Seek::Start => None,
            Seek::Offset(offset) => index.by_offset(offset),
            Seek::Index(at) => index.by_index(at),
            Seek::Time(time, from) => {
                index.by_time(time).into_iter().chain(index.by_offset(from)).max_by_key(|row| row.position)
            }
        };
        row.map_or((FILE_HEADER_LEN as u64, base), |row| (row.position, row.offset))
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

pub(crate) fn bad_payload(walker: &Walker, walked: &StoredFrame) -> SegmentError {
    let what = format!("the batch at offset {} does not match its crc", walked.header.offset);
    SegmentError::corrupt(walker.path(), walked.position + FRAME_HEADER_LEN as u64, what)
}
