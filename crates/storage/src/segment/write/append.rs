//! Appends drained entries to the growing segment.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use ailurus_base::sync::Units;
use ailurus_model::{Index, Offset};
use ailurus_rt::{File, IoClass};

use super::blocks::BlockWriter;
use super::reserve::Reservation;
use super::roll::{HURRIED_BYTES, TailFacts, close_at, how_many_fit, is_overdue, must_roll};
use crate::segment::SegmentError;
use crate::segment::compaction::plan::roll_bytes;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FrameHeader, Seal, SegmentFrame};
use crate::segment::format::header::{FILE_HEADER_LEN, FileHeader};
use crate::segment::format::name::SegmentName;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::{EarlyEnd, Growing};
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
    pub(crate) rolls_left: Cell<usize>,
    /// Whether entries are appended faster than they are drained.
    is_behind: bool,
}

impl DrainRound {
    pub(crate) fn new(is_behind: bool) -> Self {
        DrainRound { rolls_left: Cell::new(ROLLS_MAX), is_behind }
    }
}

/// The times of the frames that a drain appends, and which of them come from memory.
#[derive(Clone, Copy)]
pub(crate) struct FrameOrigin {
    /// The time at which the first frame was appended to the log, in ms since 1970. If a new
    /// segment begins with this frame, its age counts from that time.
    pub(crate) since_ms: i64,
    /// The time at which the age of the growing segment is judged.
    pub(crate) now_ms: i64,
    /// The frames before this index come from extents. They do not enter the cache, because they
    /// are old and may be damaged.
    pub(crate) cached_from: Index,
}

/// Early frames that are written and not flushed. Until the flush, they hold the writer lock and
/// are not in the list of segments, so no drain can take them for flushed.
#[must_use]
pub(crate) struct UnflushedFrames {
    file: File,
    path: PathBuf,
    end: EarlyEnd,
    _lock: Units,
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
        let now_ms = ailurus_rt::unix_ms();
        let origin = FrameOrigin { since_ms: now_ms, now_ms, cached_from: Index::ZERO };
        self.append_within(frames, origin, &DrainRound::new(false)).await
    }

    /// Like [`SegmentWriter::append`], for a drain of several logs.
    ///
    /// # Errors
    /// As [`SegmentWriter::append`].
    pub(crate) async fn append_within(
        &self,
        frames: &[SegmentFrame],
        origin: FrameOrigin,
        round: &DrainRound,
    ) -> Result<(), SegmentError> {
        self.files.check_online()?;
        let headers: Vec<FrameHeader> = frames.iter().map(SegmentFrame::header).collect();
        // A busy log holds the lock for its next early write most of the time.
        let mut done = self.add_early(frames, &headers);
        if done == frames.len() {
            return Ok(());
        }
        let lock = self.files.lock().await?;
        done += self.add_early(&frames[done..], &headers[done..]);
        while done < frames.len() {
            let appended = self.append_some(&lock, &frames[done..], &headers[done..], origin, round).await;
            done += self.files.fail_on_error(appended)?;
            ailurus_rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Adds those of the frames to the segment that were written early, and returns their number.
    fn add_early(&self, frames: &[SegmentFrame], headers: &[FrameHeader]) -> usize {
        let Some(early) = self.files.list().growing().and_then(Growing::early) else { return 0 };
        let (start, count) = (self.files.end().offset, frames.partition_point(|frame| frame.index < early.index));
        headers[..count].iter().for_each(|header| self.files.list_mut().push_early(header));
        self.cache.cache_drained(start, &frames[..count], &headers[..count]);
        count
    }

    /// Writes early frames; see [`super::early::EarlyFrames::write`].
    pub(super) async fn write_early(
        &self,
        lock: Units,
        frames: &[SegmentFrame],
    ) -> Result<UnflushedFrames, SegmentError> {
        let index = frames.last().expect("an early write has frames").header().end().index;
        let bytes =
            self.growing(|growing| growing.written_bytes()) + frames.iter().map(SegmentFrame::encoded_len).sum::<u64>();
        let (file, path) = self.write(frames, true, IoClass::Produce).await?;
        Ok(UnflushedFrames { file, path, end: EarlyEnd { index, bytes }, _lock: lock })
    }

    /// Flushes early frames; see [`super::early::EarlyFrames::flush`].
    pub(super) async fn flush_early(&self, frames: &UnflushedFrames) -> Result<(), SegmentError> {
        if !ailurus_rt::planted!("forget to flush an early write")
            && let Err(error) = self.files.flush_segment(&frames.file, &frames.path, IoClass::Produce).await
        {
            self.growing(Growing::discard_write);
            return Err(error);
        }
        self.growing(|growing| growing.on_written_early(frames.end));
        Ok(())
    }

    /// Appends as many of the frames as fit into one segment, and returns their number.
    async fn append_some(
        &self,
        lock: &Units,
        frames: &[SegmentFrame],
        headers: &[FrameHeader],
        origin: FrameOrigin,
        round: &DrainRound,
    ) -> Result<usize, SegmentError> {
        let (now, first) = (origin.now_ms, headers[0].frame_len());
        let (roll, small) = {
            let list = self.files.list();
            (must_roll(&list, first, now, round.rolls_left.get() > 0), close_at(&list, true) < HURRIED_BYTES)
        };
        if roll {
            round.rolls_left.update(|left| left.saturating_sub(usize::from(small)));
            self.roll(lock).await?;
        }
        if self.files.list().growing().is_none() {
            self.start_segment(&frames[0], origin.since_ms).await?;
        }
        let count = how_many_fit(&self.files.list(), headers, round.rolls_left.get() > 0);
        self.write(&frames[..count], round.is_behind, IoClass::Raft).await?;
        self.note(&frames[..count], &headers[..count], origin.cached_from);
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
    /// log of a coordinator, large compared to the compacted part. A segment with early frames
    /// gets no further ones then, and is closed when they are drained.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn roll_if_due(&self, now_ms: i64) -> Result<bool, SegmentError> {
        let is_due = || {
            let list = self.files.list();
            is_overdue(&list, now_ms, None) && list.growing().and_then(Growing::early).is_none()
        };
        if !is_due() {
            return self.files.check_online().map(|()| false);
        }
        let lock = self.files.lock().await?;
        let is_due = is_due();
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
        // Retention by time covers the tail, but spilled records expire only all together.
        // Compaction covers neither, and retention by size removes whole segments only.
        let grown = list.growing().map_or(0, |growing| growing.summary().bytes);
        let needs_tail = config.compact
            || (tail.is_spilled && config.retention_ms.is_some())
            || (config.retention_bytes.is_some() && grown + tail.bytes > close_at(&list, true));
        is_overdue(&list, now_ms, None) || (tail.bytes > 0 && needs_tail && is_overdue(&list, now_ms, Some(tail)))
    }

    /// Returns whether the growing segment has records, and contains `offset` or ends before it.
    pub(crate) fn is_growing_at(&self, offset: Offset) -> bool {
        self.files.list().growing().is_some_and(|growing| growing.has_records() && growing.name().base <= offset)
    }

    /// Closes the growing segment if it contains `offset`. It must not have early frames.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn close_segment(&self, offset: Offset) -> Result<(), SegmentError> {
        let lock = self.files.lock().await?;
        if self.is_growing_at(offset) {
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
            assert!(growing.early().is_none(), "the journal refers to bytes that would be cut");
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

    /// Returns the file of the growing segment, and its path.
    async fn open(&self) -> Result<(File, PathBuf), SegmentError> {
        let (id, path) = self.growing(|growing| (growing.id(), growing.path().to_owned()));
        Ok((self.files.shard().file(id, &path).await.map_err(SegmentError::io("open", &path))?, path))
    }

    /// Writes the frames after the last one in the file of the growing segment, and returns this
    /// file. The caller updates the state afterwards.
    async fn write(
        &self,
        frames: &[SegmentFrame],
        is_behind: bool,
        class: IoClass,
    ) -> Result<(File, PathBuf), SegmentError> {
        let (seal, position) = self.growing(|growing| (growing.summary().seal, growing.written_bytes()));
        let (file, path) = self.open().await?;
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
        let mut writer = BlockWriter::new(position, &tail, copied, factor * limits.write_bytes, class);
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
        Ok((file, path))
    }

    /// Removes the bytes that an unfinished write left after the end, and returns the contents of
    /// the last, partial block.
    async fn clean_tail(&self, file: &File, path: &Path) -> Result<Vec<u8>, SegmentError> {
        let (position, tail) = self.growing(|growing| (growing.written_bytes(), growing.tail().cloned()));
        let tail = match tail {
            Some(tail) => tail,
            None => read_tail(file, path, position).await?,
        };
        self.cut(file, path).await?;
        self.growing(|growing| growing.on_tail_read(tail.clone()));
        Ok(tail)
    }

    /// Returns whether the file of the growing segment may have bytes after its last frame.
    pub(crate) fn is_soiled(&self) -> bool {
        self.files.list().growing().is_some_and(Growing::is_soiled)
    }

    /// Removes the bytes after the last frame from the file of the growing segment.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub(crate) async fn cut_soiled(&self) -> Result<(), SegmentError> {
        if !self.is_soiled() {
            return Ok(());
        }
        let _lock = self.files.lock().await?;
        if !self.is_soiled() {
            return Ok(());
        }
        let (file, path) = self.files.fail_on_error(self.open().await)?;
        self.files.fail_on_error(self.cut(&file, &path).await)
    }

    async fn cut(&self, file: &File, path: &Path) -> Result<(), SegmentError> {
        let (position, soiled) = self.growing(|growing| (growing.written_bytes(), growing.is_soiled()));
        if soiled {
            // If no frame has been written yet, the file header exists only in memory.
            let keep = if position == FILE_HEADER_LEN as u64 { 0 } else { position };
            file.set_len(keep).await.map_err(SegmentError::io("cut", path))?;
            self.growing(|growing| growing.on_resized(keep));
        }
        Ok(())
    }

    /// Frees the unused space of a [large reservation](super::reserve). The log must be busy again
    /// before it gets another one.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub(crate) async fn free_reservation(&self) -> Result<(), SegmentError> {
        self.files.is_busy.set(false);
        let has_one = || self.files.list().growing().is_some_and(Growing::has_reservation);
        let Some(_lock) = has_one().then(|| self.files.try_lock()).flatten() else { return Ok(()) };
        let (file, path) = self.files.fail_on_error(self.open().await)?;
        self.growing(Growing::give_up_reserved_space);
        self.files.fail_on_error(self.cut(&file, &path).await)
    }

    /// Returns a [large reservation](super::reserve) for a file of `allocated` bytes, if the log is
    /// busy and it exceeds the `usual` step.
    fn take_reservation(&self, usual: u64, allocated: u64) -> Option<Reservation> {
        self.growing(Growing::on_reservation_used);
        let useful = usual + 1..=close_at(&self.files.list(), true).saturating_sub(allocated);
        self.files.is_busy.get().then(|| self.files.shard().reservations.take(useful))?
    }

    /// Reserves disk space up to `needed`. Each step is as large as the file, or larger for a busy
    /// log, or smaller if the disk is almost full.
    async fn grow(&self, file: &File, path: &Path, needed: u64) -> Result<(), SegmentError> {
        let (allocated, segment_bytes) =
            (self.growing(|growing| growing.allocated()), self.files.list().config().segment_bytes);
        let needed = needed.next_multiple_of(BLOCK);
        if needed <= allocated {
            return Ok(());
        }
        let end_of = |step: u64| (allocated + step).min(segment_bytes).next_multiple_of(BLOCK).max(needed);
        let (least, most) = self.files.shard().limits.grow_bytes;
        let wanted = end_of(allocated.clamp(least, most));
        if let Some(reservation) = self.take_reservation(wanted - allocated, allocated) {
            let end = end_of(reservation.bytes());
            match file.allocate(allocated, end - allocated).await.map_err(SegmentError::io("grow", path)) {
                Ok(()) => {
                    self.growing(|growing| growing.on_reserved(end, reservation));
                    return Ok(());
                }
                Err(error) if error.is_full() => {}
                Err(error) => return Err(error),
            }
        }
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
    fn note(&self, frames: &[SegmentFrame], headers: &[FrameHeader], cached_from: Index) {
        let old = frames.partition_point(|frame| frame.index < cached_from);
        let start = headers[..old].last().map_or(self.files.end().offset, |header| header.end().offset);
        let mut list = self.files.list_mut();
        for header in headers {
            list.push(header);
        }
        drop(list);
        if old < frames.len() {
            self.cache.cache_drained(start, &frames[old..], &headers[old..]);
        }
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
