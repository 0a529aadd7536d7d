//! Appends drained entries to the growing segment.

use std::path::Path;

use ailurus_base::sync::Units;
use ailurus_model::Offset;
use ailurus_rt::{File, IoClass, fs};
use bytes::BytesMut;

use super::blocks::BlockWriter;
use crate::segment::SegmentError;
use crate::segment::compaction::plan::{COMPACT_ROLL_BYTES_MIN, roll_age_ms, roll_bytes};
use crate::segment::format::frame::{Body, Frame, FrameHeader, Seal};
use crate::segment::format::header::{FILE_HEADER_LEN, FileHeader};
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::list::{Growing, SegmentList};
use crate::segment::read::cache::CachedBatch;
use crate::segment::set::SegmentSet;
use crate::segment::shard::BLOCK;

/// Drained batches up to this total size are copied for the cache. Without the copy, the cache
/// would keep the whole chunk of the tail allocated in which they lie. In a partition with little
/// traffic, that is one chunk per record.
const COPIED_MAX: usize = 64 << 10;

/// Maximum number of segments that one round of draining closes at a size below [`HURRIED_BYTES`].
/// Each segment is a file to create and to flush, and all logs of the shard wait for that. With a
/// tiny `segment.bytes`, every batch is a segment.
pub(crate) const ROLLS_MAX: usize = 16;

/// Minimum size at which further segments are closed after [`ROLLS_MAX`] small ones. This is
/// Kafka's minimum for `segment.bytes` since 4.0 (KIP-1030).
const HURRIED_BYTES: u64 = 1 << 20;

/// Factor by which the writes are larger while the drain is behind. The disk divides its time by
/// requests, so small writes would lose against the large commits of the journal. At other times,
/// a commit should not wait behind a large write.
const BEHIND_WRITE_FACTOR: usize = 8;

// Until the first frame is written, the file header is only in memory, as a part of the first
// block.
const _: () = assert!((FILE_HEADER_LEN as u64) < BLOCK);

/// Size and age of the entries of a log that are not drained yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TailFacts {
    /// Size in bytes; 0 if there are no entries to drain.
    pub(crate) bytes: u64,
    /// Time at which the oldest entry was appended, in ms since 1970.
    pub(crate) since_ms: i64,
}

/// The state that the logs of one round of draining share.
pub(crate) struct DrainRound {
    /// Number of small segments that the round may still close. After that, segments grow to
    /// [`HURRIED_BYTES`] even if `segment.bytes` is smaller.
    pub(crate) rolls_left: usize,
    /// Whether entries are appended faster than they are drained.
    is_behind: bool,
}

impl DrainRound {
    pub(crate) fn new(is_behind: bool) -> Self {
        DrainRound { rolls_left: ROLLS_MAX, is_behind }
    }
}

impl SegmentSet {
    /// Appends drained entries to the segments without flushing them, and puts the batches that
    /// consumers are about to read into the cache.
    ///
    /// # Errors
    /// [`SegmentError::Full`] if the disk is full. [`SegmentSet::end`] then returns how far the
    /// entries were written, and the caller may append the remaining ones later.
    /// [`SegmentError::Io`] takes the log offline.
    ///
    /// # Panics
    /// If the frames do not follow the end of the segments and each other. The journal assigns
    /// their indexes.
    pub async fn append(&self, frames: &[Frame]) -> Result<(), SegmentError> {
        self.append_within(frames, ailurus_rt::unix_ms(), &mut DrainRound::new(false)).await
    }

    /// Like [`SegmentSet::append`], for a drain of several logs. `since_ms` is the time at which
    /// the first frame was appended to the log. If a new segment begins with this frame, its age
    /// counts from that time.
    ///
    /// # Errors
    /// As [`SegmentSet::append`].
    pub(crate) async fn append_within(
        &self,
        frames: &[Frame],
        since_ms: i64,
        round: &mut DrainRound,
    ) -> Result<(), SegmentError> {
        let lock = self.lock().await?;
        let headers: Vec<FrameHeader> = frames.iter().map(Frame::header).collect();
        let mut done = 0;
        while done < frames.len() {
            let appended = self.append_some(&lock, &frames[done..], &headers[done..], since_ms, round).await;
            done += self.fail_on_error(appended)?;
            ailurus_rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Appends as many of the frames as fit into one segment, and returns their number.
    async fn append_some(
        &self,
        lock: &Units,
        frames: &[Frame],
        headers: &[FrameHeader],
        since_ms: i64,
        round: &mut DrainRound,
    ) -> Result<usize, SegmentError> {
        let (now, first) = (ailurus_rt::unix_ms(), headers[0].frame_len());
        let (roll, small) = {
            let state = self.state.borrow();
            (state.must_roll(first, now, round.rolls_left > 0), state.close_at(true) < HURRIED_BYTES)
        };
        if roll {
            self.roll(lock).await?;
            round.rolls_left = round.rolls_left.saturating_sub(usize::from(small));
        }
        if self.state.borrow().growing().is_none() {
            self.start_segment(&frames[0], since_ms).await?;
        }
        let count = self.state.borrow().how_many_fit(headers, round.rolls_left > 0);
        self.write(&frames[..count], round.is_behind).await?;
        self.note(&frames[..count], &headers[..count]);
        Ok(count)
    }

    /// Returns the position in its file at which the next frame begins, unless the growing segment
    /// is closed first.
    pub(crate) fn next_position(&self) -> u64 {
        self.state.borrow().growing().map_or(FILE_HEADER_LEN as u64, |growing| growing.summary().bytes)
    }

    /// Closes the growing segment if it is due although nothing is appended, and returns whether it
    /// did. A segment is due if it is larger than configured, as old as [`roll_age_ms`], or, in the
    /// log of a coordinator, large compared to the compacted part.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn roll_if_due(&self, now_ms: i64) -> Result<bool, SegmentError> {
        let lock = self.lock().await?;
        let is_due = self.state.borrow().is_overdue(now_ms, None);
        if is_due {
            let rolled = self.roll(&lock).await;
            self.fail_on_error(rolled)?;
        }
        Ok(is_due)
    }

    /// Returns whether [`SegmentSet::roll_if_due`] would close a segment now, or after `tail` is
    /// drained. The latter counts only if the log's settings require the records of the tail in a
    /// closed segment.
    pub(crate) fn is_overdue(&self, now_ms: i64, tail: TailFacts) -> bool {
        let state = self.state.borrow();
        let config = state.config();
        // Retention by time covers the tail. Compaction does not, and retention by size removes
        // whole segments only.
        let grown = state.growing().map_or(0, |growing| growing.summary().bytes);
        let needs_tail =
            config.compact || (config.retention_bytes.is_some() && grown + tail.bytes > state.close_at(true));
        state.is_overdue(now_ms, None) || (tail.bytes > 0 && needs_tail && state.is_overdue(now_ms, Some(tail)))
    }

    /// Closes the growing segment: truncates the file to its exact size and writes its index file.
    /// A crash may lose the index file. The segment file is flushed by the next
    /// [`SegmentSet::flush`], so that one flush covers the closed segments of many logs.
    pub(crate) async fn roll(&self, _lock: &Units) -> Result<(), SegmentError> {
        let growing = self.state.borrow().growing().map(|growing| {
            (growing.id(), growing.name(), growing.path().to_owned(), *growing.summary(), growing.index().clone())
        });
        let Some((id, name, path, summary, index)) = growing else { return Ok(()) };
        let file = self.shard.file(id, &path).await.map_err(SegmentError::io("open", &path))?;
        file.set_len(summary.bytes).await.map_err(SegmentError::io("cut", &path))?;
        self.growing(|growing| growing.on_resized(summary.bytes));
        self.write_index_file(name, &summary, &index).await;
        self.state.borrow_mut().close_segment();
        Ok(())
    }

    /// Creates the file of a segment that begins with `first`. The file header is written together
    /// with the first frames.
    async fn start_segment(&self, first: &Frame, created_ms: i64) -> Result<(), SegmentError> {
        self.make_dir().await?;
        let end = self.end();
        let name = SegmentName { base: end.offset, term: first.term };
        let seal = Seal { replica: self.replica, salt: ailurus_rt::random_u64() };
        let header = FileHeader { seal, base: end, created_ms, cleaned_below: end.offset, end: None };
        let (id, path) = (self.shard.new_id(), self.path_of(&name.log()));
        self.shard.create(id, &path).await.map_err(SegmentError::io("create", &path))?;
        let growing = Growing::create(id, name, path, &header, self.new_index());
        let mut state = self.state.borrow_mut();
        state.on_name_created();
        state.begin_segment(growing);
        Ok(())
    }

    pub(crate) async fn make_dir(&self) -> Result<(), SegmentError> {
        if self.state.borrow().dir_exists() {
            return Ok(());
        }
        fs::create_dir_all(&self.dir).await.map_err(SegmentError::io("create", &self.dir))?;
        self.state.borrow_mut().on_dir_created();
        Ok(())
    }

    /// Writes the frames after the end of the growing segment. The caller updates the state
    /// afterwards.
    async fn write(&self, frames: &[Frame], is_behind: bool) -> Result<(), SegmentError> {
        let (id, path, seal, position) = self.growing(|growing| {
            let Summary { seal, bytes, .. } = *growing.summary();
            (growing.id(), growing.path().to_owned(), seal, bytes)
        });
        let file = self.shard.file(id, &path).await.map_err(SegmentError::io("open", &path))?;
        let tail = self.clean_tail(&file, &path).await?;
        let bytes: u64 = frames.iter().map(Frame::encoded_len).sum();
        self.grow(&file, &path, position + bytes).await?;
        // The part of the last block before the end does not change.
        self.growing(Growing::begin_write);
        let limits = &self.shard.limits;
        let large = |frame| Frame::batch_of_at_least(frame, limits.aligned_bytes_min);
        // A large batch ends the buffer for copied bytes, so the later frames need no space in it.
        let copied = frames.iter().take_while(|frame| large(frame).is_none()).map(Frame::encoded_len).sum();
        // Copied bytes need extra memory, so writes are enlarged only if few bytes are copied.
        let small = || frames.iter().filter(|frame| large(frame).is_none()).map(Frame::encoded_len).sum::<u64>();
        let factor = if is_behind && small() < limits.write_bytes as u64 { BEHIND_WRITE_FACTOR } else { 1 };
        let mut writer = BlockWriter::new(position, &tail, copied, factor * limits.write_bytes, IoClass::Raft);
        for frame in frames {
            match large(frame) {
                Some(batch) => {
                    writer.put(&frame.head(seal));
                    writer.put_shared(batch);
                }
                None => frame.encode(seal, |piece| writer.put(piece)),
            }
            writer.write_full(&file).await.map_err(SegmentError::io("write", &path))?;
        }
        let tail = writer.finish(&file).await.map_err(SegmentError::io("write", &path))?;
        self.growing(|growing| growing.end_write(tail));
        Ok(())
    }

    /// Removes the bytes that an unfinished write left after the end, and returns the contents of
    /// the last, partial block.
    async fn clean_tail(&self, file: &File, path: &Path) -> Result<Vec<u8>, SegmentError> {
        let (position, soiled, tail) =
            self.growing(|growing| (growing.summary().bytes, growing.is_soiled(), growing.tail().cloned()));
        let tail = match tail {
            Some(tail) => tail,
            None => read_tail(file, path, position).await?,
        };
        if soiled {
            // If no frame has been written yet, the file header exists only in memory, in `tail`.
            let keep = if position == FILE_HEADER_LEN as u64 { 0 } else { position };
            file.set_len(keep).await.map_err(SegmentError::io("cut", path))?;
            self.growing(|growing| growing.on_resized(keep));
        }
        self.growing(|growing| growing.on_tail_read(tail.clone()));
        Ok(tail)
    }

    /// Reserves disk space up to `needed`. Each step is as large as the file, or smaller if the
    /// disk is almost full.
    async fn grow(&self, file: &File, path: &Path, needed: u64) -> Result<(), SegmentError> {
        let (allocated, segment_bytes) =
            (self.growing(|growing| growing.allocated()), self.state.borrow().config().segment_bytes);
        let needed = needed.next_multiple_of(BLOCK);
        if needed <= allocated {
            return Ok(());
        }
        let (least, most) = self.shard.limits.grow_bytes;
        let step = allocated.clamp(least, most);
        let wanted = (allocated + step).min(segment_bytes.next_multiple_of(BLOCK)).max(needed);
        let mut target = wanted;
        loop {
            match file.allocate(allocated, target - allocated).await.map_err(SegmentError::io("grow", path)) {
                Ok(()) => break,
                Err(error) if error.is_full() && target > needed => {
                    target = (needed + (target - needed) / 2) / BLOCK * BLOCK;
                    target = target.max(needed);
                }
                Err(error) => return Err(error),
            }
        }
        self.growing(|growing| growing.on_resized(target));
        Ok(())
    }

    /// Adds the written frames to the state, the index and the cache.
    fn note(&self, frames: &[Frame], headers: &[FrameHeader]) {
        let start = self.end().offset;
        let mut state = self.state.borrow_mut();
        for header in headers {
            state.push(header);
        }
        drop(state);
        self.cache_drained(start, frames, headers);
    }

    fn cache_drained(&self, start: Offset, frames: &[Frame], headers: &[FrameHeader]) {
        let drained = headers.iter().map(FrameHeader::frame_len).sum();
        let Some(wanted) = self.worth_caching_from(start, drained) else { return };
        let read = headers.partition_point(|header| header.end().offset <= wanted);
        let start = headers[..read].last().map_or(start, |header| header.end().offset);
        let mut batches: Vec<CachedBatch> = (frames.iter().zip(headers).skip(read))
            .filter_map(|(frame, header)| match &frame.body {
                Body::Batch(bytes) => {
                    Some(CachedBatch { base: header.offset, end: header.end().offset, bytes: bytes.clone() })
                }
                Body::Control { .. } => None,
            })
            .collect();
        let bytes = batches.iter().map(|batch| batch.bytes.len()).sum();
        if bytes <= COPIED_MAX {
            copy_together(&mut batches, bytes);
        }
        self.shard.cache.borrow_mut().insert(self.replica, start, batches, bytes as u64);
    }

    fn growing<T>(&self, with: impl FnOnce(&mut Growing) -> T) -> T {
        let mut state = self.state.borrow_mut();
        with(state.growing_mut().expect("the writer lock holder made or found it"))
    }
}

impl SegmentList {
    /// Returns the size above which a segment is closed: the configured size if `exact`, otherwise
    /// at least [`HURRIED_BYTES`].
    fn close_at(&self, exact: bool) -> u64 {
        let wanted = roll_bytes(self.config(), self.closed_bytes());
        if exact { wanted } else { wanted.max(HURRIED_BYTES) }
    }

    /// Returns whether a frame of `bytes` bytes must be written to a new segment.
    fn must_roll(&self, bytes: u64, now_ms: i64, exact: bool) -> bool {
        self.growing().is_some_and(|growing| {
            let full = growing.summary().bytes + bytes > self.close_at(exact);
            let old = now_ms.saturating_sub(growing.summary().created_ms) >= roll_age_ms(self.config());
            growing.has_records() && (full || old)
        })
    }

    /// Returns whether the growing segment, together with `tail` if given, is due to be closed
    /// although nothing is appended.
    fn is_overdue(&self, now_ms: i64, tail: Option<TailFacts>) -> bool {
        let growing = self.growing().filter(|growing| growing.has_records());
        let growing = growing.map(|growing| (growing.summary().bytes, growing.summary().created_ms));
        let parts = growing.into_iter().chain(tail.map(|tail| (tail.bytes, tail.since_ms)));
        let whole = parts.reduce(|one, other| (one.0 + other.0, one.1.min(other.1)));
        whole.is_some_and(|(bytes, since_ms)| {
            let dirty = self.config().is_loaded_whole() && bytes > COMPACT_ROLL_BYTES_MIN.max(self.clean_bytes() / 2);
            let old = now_ms.saturating_sub(since_ms) >= roll_age_ms(self.config());
            bytes > self.close_at(true) || old || dirty
        })
    }

    /// Returns how many of the frames fit into the growing segment before it must be closed; at
    /// least one.
    fn how_many_fit(&self, headers: &[FrameHeader], exact: bool) -> usize {
        let growing = self.growing().expect("frames are about to be written to it");
        let limit = self.close_at(exact);
        let (mut bytes, mut records) = (growing.summary().bytes, growing.has_records());
        for (count, header) in headers.iter().enumerate() {
            bytes += header.frame_len();
            if count > 0 && records && bytes > limit {
                return count;
            }
            records |= header.batch.is_some();
        }
        headers.len()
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

/// Returns the bytes of the block that contains `position`, from its start to `position`.
async fn read_tail(file: &File, path: &Path, position: u64) -> Result<Vec<u8>, SegmentError> {
    let start = position / BLOCK * BLOCK;
    if start == position {
        return Ok(Vec::new());
    }
    let (read, buf) = file.read_at(IoClass::Raft, start, ailurus_rt::DmaBuf::new(BLOCK as usize)).await;
    read.map_err(SegmentError::io("read", path))?;
    match buf.get(..(position - start) as usize) {
        Some(tail) => Ok(tail.to_vec()),
        None => Err(SegmentError::corrupt(path, start + buf.len() as u64, "the file ends before its last frame does")),
    }
}
