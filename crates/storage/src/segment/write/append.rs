//! Appends drained entries to the growing segment.

use std::path::Path;

use ailurus_base::sync::Units;
use ailurus_model::Offset;
use ailurus_rt::{File, IoClass};

use super::blocks::BlockWriter;
use super::roll::{HURRIED_BYTES, TailFacts, close_at, how_many_fit, is_overdue, must_roll};
use crate::segment::SegmentError;
use crate::segment::compaction::plan::roll_bytes;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FrameHeader, Seal, SegmentFrame};
use crate::segment::format::header::{FILE_HEADER_LEN, FileHeader};
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Growing;
use crate::segment::read::log_cache::LogCache;
use crate::segment::shard::BLOCK;

/// Maximum number of segments that one round of draining closes at a size below [`HURRIED_BYTES`].
/// Each segment is a file to create and to flush, and all logs of the shard wait for that. With a
/// tiny `segment.bytes`, every batch is a segment.
pub(crate) const ROLLS_MAX: usize = 16;

/// Factor by which the writes are larger while the drain is behind. The disk divides its time by
/// requests, so small writes would lose against the large commits of the journal. At other times,
/// a commit should not wait behind a large write.
const BEHIND_WRITE_FACTOR: usize = 8;

// Until the first frame is written, the file header is only in memory, as a part of the first
// block.
const _: () = assert!((FILE_HEADER_LEN as u64) < BLOCK);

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

/// Appends to the growing segment of one log, and closes it. It does not flush.
pub struct SegmentWriter<'a> {
    files: &'a SegmentFiles,
    cache: &'a LogCache,
    indexes: IndexFiles<'a>,
}

impl<'a> SegmentWriter<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, cache: &'a LogCache) -> Self {
        SegmentWriter { files, cache, indexes: IndexFiles::new(files) }
    }

    /// Appends drained entries to the segments without flushing them, and puts the batches that
    /// consumers are about to read into the cache.
    ///
    /// # Errors
    /// [`SegmentError::Full`] if the disk is full. `SegmentSet::end` then returns how far the
    /// entries were written, and the caller may append the remaining ones later.
    /// [`SegmentError::Io`] takes the log offline.
    ///
    /// # Panics
    /// If the frames do not follow the end of the segments and each other. The journal assigns
    /// their indexes.
    pub async fn append(&self, frames: &[SegmentFrame]) -> Result<(), SegmentError> {
        self.append_within(frames, ailurus_rt::unix_ms(), &mut DrainRound::new(false)).await
    }

    /// Like [`SegmentWriter::append`], for a drain of several logs. `since_ms` is the time at which
    /// the first frame was appended to the log. If a new segment begins with this frame, its age
    /// counts from that time.
    ///
    /// # Errors
    /// As [`SegmentWriter::append`].
    pub(crate) async fn append_within(
        &self,
        frames: &[SegmentFrame],
        since_ms: i64,
        round: &mut DrainRound,
    ) -> Result<(), SegmentError> {
        let lock = self.files.lock().await?;
        let headers: Vec<FrameHeader> = frames.iter().map(SegmentFrame::header).collect();
        let mut done = 0;
        while done < frames.len() {
            let appended = self.append_some(&lock, &frames[done..], &headers[done..], since_ms, round).await;
            done += self.files.fail_on_error(appended)?;
            ailurus_rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Appends as many of the frames as fit into one segment, and returns their number.
    async fn append_some(
        &self,
        lock: &Units,
        frames: &[SegmentFrame],
        headers: &[FrameHeader],
        since_ms: i64,
        round: &mut DrainRound,
    ) -> Result<usize, SegmentError> {
        let (now, first) = (ailurus_rt::unix_ms(), headers[0].frame_len());
        let (roll, small) = {
            let list = self.files.list();
            (must_roll(&list, first, now, round.rolls_left > 0), close_at(&list, true) < HURRIED_BYTES)
        };
        if roll {
            self.roll(lock).await?;
            round.rolls_left = round.rolls_left.saturating_sub(usize::from(small));
        }
        if self.files.list().growing().is_none() {
            self.start_segment(&frames[0], since_ms).await?;
        }
        let count = how_many_fit(&self.files.list(), headers, round.rolls_left > 0);
        self.write(&frames[..count], round.is_behind).await?;
        self.note(&frames[..count], &headers[..count]);
        Ok(count)
    }

    /// Returns the position in its file at which the next frame begins, unless the growing segment
    /// is closed first.
    pub(crate) fn next_position(&self) -> u64 {
        self.files.list().growing().map_or(FILE_HEADER_LEN as u64, |growing| growing.summary().bytes)
    }

    /// Returns the size in bytes at which the growing segment is currently closed.
    pub fn roll_bytes(&self) -> u64 {
        let list = self.files.list();
        roll_bytes(list.config(), list.closed_bytes())
    }

    /// Closes the growing segment if it is due although nothing is appended, and returns whether it
    /// did. A segment is due if it is larger than configured, as old as `roll_age_ms`, or, in the
    /// log of a coordinator, large compared to the compacted part.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn roll_if_due(&self, now_ms: i64) -> Result<bool, SegmentError> {
        let lock = self.files.lock().await?;
        let is_due = is_overdue(&self.files.list(), now_ms, None);
        if is_due {
            let rolled = self.roll(&lock).await;
            self.files.fail_on_error(rolled)?;
        }
        Ok(is_due)
    }

    /// Returns whether [`SegmentWriter::roll_if_due`] would close a segment now, or after `tail` is
    /// drained. The latter counts only if the log's settings require the records of the tail in a
    /// closed segment.
    pub(crate) fn is_overdue(&self, now_ms: i64, tail: TailFacts) -> bool {
        let list = self.files.list();
        let config = list.config();
        // Retention by time covers the tail. Compaction does not, and retention by size removes
        // whole segments only.
        let grown = list.growing().map_or(0, |growing| growing.summary().bytes);
        let needs_tail =
            config.compact || (config.retention_bytes.is_some() && grown + tail.bytes > close_at(&list, true));
        is_overdue(&list, now_ms, None) || (tail.bytes > 0 && needs_tail && is_overdue(&list, now_ms, Some(tail)))
    }

    /// Closes the growing segment if it contains `offset`, because only closed segments are
    /// rewritten.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn close_segment(&self, offset: Offset) -> Result<(), SegmentError> {
        let lock = self.files.lock().await?;
        if self.files.list().growing().is_some_and(|growing| growing.has_records() && growing.name().base <= offset) {
            let rolled = self.roll(&lock).await;
            self.files.fail_on_error(rolled)?;
        }
        Ok(())
    }

    /// Closes the growing segment: truncates the file to its exact size and writes its index file.
    /// A crash may lose the index file. The segment file is flushed by the next
    /// `SegmentFlusher::flush`, so that one flush covers the closed segments of many logs.
    pub(in crate::segment) async fn roll(&self, _lock: &Units) -> Result<(), SegmentError> {
        let growing = self.files.list().growing().map(|growing| {
            (growing.id(), growing.name(), growing.path().to_owned(), *growing.summary(), growing.index().clone())
        });
        let Some((id, name, path, summary, index)) = growing else { return Ok(()) };
        let file = self.files.shard().file(id, &path).await.map_err(SegmentError::io("open", &path))?;
        file.set_len(summary.bytes).await.map_err(SegmentError::io("cut", &path))?;
        self.growing(|growing| growing.on_resized(summary.bytes));
        self.indexes.write(name, &summary, &index).await;
        self.files.list_mut().close_segment();
        Ok(())
    }

    /// Creates the file of a segment that begins with `first`. The file header is written together
    /// with the first frames.
    async fn start_segment(&self, first: &SegmentFrame, created_ms: i64) -> Result<(), SegmentError> {
        self.files.make_dir().await?;
        let end = self.files.end();
        let name = SegmentName { base: end.offset, term: first.term };
        let seal = Seal { replica: self.files.replica(), salt: ailurus_rt::random_u64() };
        let header = FileHeader { seal, base: end, created_ms, cleaned_below: end.offset, end: None };
        let (id, path) = (self.files.shard().new_id(), self.files.dir().path_of(&name.log()));
        self.files.shard().create(id, &path).await.map_err(SegmentError::io("create", &path))?;
        let growing = Growing::create(id, name, path, &header, self.files.new_index());
        let mut list = self.files.list_mut();
        list.on_name_created();
        list.begin_segment(growing);
        Ok(())
    }

    /// Writes the frames after the end of the growing segment. The caller updates the state
    /// afterwards.
    async fn write(&self, frames: &[SegmentFrame], is_behind: bool) -> Result<(), SegmentError> {
        let (id, path, seal, position) = self.growing(|growing| {
            let Summary { seal, bytes, .. } = *growing.summary();
            (growing.id(), growing.path().to_owned(), seal, bytes)
        });
        let file = self.files.shard().file(id, &path).await.map_err(SegmentError::io("open", &path))?;
        let tail = self.clean_tail(&file, &path).await?;
        let bytes: u64 = frames.iter().map(SegmentFrame::encoded_len).sum();
        self.grow(&file, &path, position + bytes).await?;
        // The part of the last block before the end does not change.
        self.growing(Growing::begin_write);
        let limits = &self.files.shard().limits;
        let large = |frame| SegmentFrame::batch_of_at_least(frame, limits.aligned_bytes_min);
        // A large batch ends the buffer for copied bytes, so the later frames need no space in it.
        let copied = frames.iter().take_while(|frame| large(frame).is_none()).map(SegmentFrame::encoded_len).sum();
        // Copied bytes need extra memory, so writes are enlarged only if few bytes are copied.
        let small = || frames.iter().filter(|frame| large(frame).is_none()).map(SegmentFrame::encoded_len).sum::<u64>();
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
            (self.growing(|growing| growing.allocated()), self.files.list().config().segment_bytes);
        let needed = needed.next_multiple_of(BLOCK);
        if needed <= allocated {
            return Ok(());
        }
        let (least, most) = self.files.shard().limits.grow_bytes;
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

    /// Adds the written frames to the list, the index and the cache.
    fn note(&self, frames: &[SegmentFrame], headers: &[FrameHeader]) {
        let start = self.files.end().offset;
        let mut list = self.files.list_mut();
        for header in headers {
            list.push(header);
        }
        drop(list);
        self.cache.cache_drained(start, frames, headers);
    }

    fn growing<T>(&self, with: impl FnOnce(&mut Growing) -> T) -> T {
        let mut list = self.files.list_mut();
        with(list.growing_mut().expect("the writer lock holder made or found it"))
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
