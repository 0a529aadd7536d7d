//! Writes frames to the growing segment before their entries are committed.
//!
//! ```text
//! file | header | frames of the segment | early frames | zeros, or bytes to be cut
//!                                       ^ end          ^ EarlyEnd
//! ```
//! Early frames are flushed, but they are not a part of the segment: no reader sees them, and no
//! checkpoint covers them. The drain adds them to the segment without any I/O.
//!
//! Invariant: a segment with early frames is neither closed nor removed by retention. The log first
//! drains these frames, or withdraws the journal's references to them and discards them.

use std::path::Path;

use ailurus_base::sync::Units;
use ailurus_model::Index;
use ailurus_rt::{self as rt, File, IoClass, OpenOptions};
use bytes::Bytes;

use super::append::{SegmentWriter, UnflushedFrames};
use super::roll::must_roll;
use crate::segment::files::SegmentFiles;
use crate::segment::format::checkpoint::SegmentCheckpoint;
use crate::segment::format::frame::SegmentFrame;
use crate::segment::list::{EarlyEnd, Growing};
use crate::segment::read::walker::{OffsetSpan, Walk, Walker};
use crate::segment::{BLOCK, LogPosition, SegmentError};

/// The size of the reads of [`read_early`] in bytes.
const READ_BYTES: usize = 256 << 10;

/// Writes and discards the early frames of one log.
pub(crate) struct EarlyFrames<'a> {
    files: &'a SegmentFiles,
    writer: SegmentWriter<'a>,
}

impl<'a> EarlyFrames<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, writer: SegmentWriter<'a>) -> Self {
        EarlyFrames { files, writer }
    }

    /// Returns the position at which the growing segment begins, if a durable checkpoint lists this
    /// segment. After a crash, no other one is searched for early frames.
    pub(crate) fn listed_base(&self) -> Option<LogPosition> {
        self.files.list().growing().filter(|growing| growing.is_listed()).map(|growing| growing.summary().base)
    }

    /// Records whether early writes follow each other closely enough for a
    /// [large reservation](super::reserve).
    pub(crate) fn set_busy(&self, is_busy: bool) {
        self.files.is_busy.set(is_busy);
    }

    /// Returns whether there is no growing segment.
    pub(crate) fn lacks_segment(&self) -> bool {
        self.files.list().growing().is_none()
    }

    /// Returns the writer lock and the index of the next frame, or `None` if no frame can be
    /// written at once. Never waits, because the holder of the lock may wait for the journal.
    pub(crate) fn try_begin(&self) -> Option<(Units, Index)> {
        let lock = self.files.try_lock().filter(|_| self.listed_base().is_some())?;
        let early = self.files.list().growing()?.early();
        Some((lock, early.map_or(self.files.end().index, |early| early.index)))
    }

    /// Returns whether there are no early frames, and no write is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.files.try_lock().is_some() && self.files.list().growing().and_then(Growing::early).is_none()
    }

    /// Returns whether frames of `bytes` bytes can follow before the growing segment must be
    /// closed.
    pub(crate) fn fits(&self, bytes: u64) -> bool {
        let list = self.files.list();
        let early = list.growing().map_or(0, |growing| growing.written_bytes() - growing.summary().bytes);
        // A segment without records is never due to be closed, however large it becomes.
        list.growing().is_some_and(Growing::has_records) && !must_roll(&list, early + bytes, rt::unix_ms(), true)
    }

    /// Writes `frames`, which begin at the index that [`EarlyFrames::try_begin`] has returned with
    /// `lock`. The caller passes the result to [`EarlyFrames::flush`].
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline. After other errors, no frame was added.
    pub(crate) async fn write(&self, lock: Units, frames: &[SegmentFrame]) -> Result<UnflushedFrames, SegmentError> {
        self.files.fail_on_error(self.writer.write_early(lock, frames).await)
    }

    /// Flushes `frames`, which then are early frames of the growing segment.
    ///
    /// # Errors
    /// As [`EarlyFrames::write`].
    pub(crate) async fn flush(&self, frames: UnflushedFrames) -> Result<(), SegmentError> {
        self.files.fail_on_error(self.writer.flush_early(&frames).await)
    }

    /// Gives up the early frames. Their bytes are cut before the next write.
    pub(crate) fn discard(&self) {
        if let Some(growing) = self.files.list_mut().growing_mut() {
            growing.discard_early();
        }
    }
}

/// Reads the first `count` frames after `checkpoint` from its growing segment in `dir`. Returns
/// them and their end.
///
/// # Errors
/// [`SegmentError::Corrupt`] if the file has other bytes after the checkpoint's end, as it may
/// after an incomplete write. [`SegmentError::Missing`] if the file does not exist or does not
/// reach this end. [`SegmentError::Io`], also for an unreadable sector.
pub(crate) async fn read_early(
    dir: &Path,
    checkpoint: &SegmentCheckpoint,
    count: usize,
    direct: bool,
) -> Result<(Vec<SegmentFrame>, EarlyEnd), SegmentError> {
    let missing = |what: &str| SegmentError::Missing { path: dir.to_owned(), what: what.to_owned() };
    let growing = checkpoint.growing.as_ref().ok_or_else(|| missing("the checkpoint has no growing segment"))?;
    let path = dir.join(growing.name.log());
    if !rt::fs::exists(&path).await.map_err(SegmentError::io("open", &path))? {
        return Err(missing(&format!("the checkpoint names {}", growing.name.log())));
    }
    let options = OpenOptions { direct, ..OpenOptions::default() };
    let file = File::open(&path, options).await.map_err(SegmentError::io("open", &path))?;
    let limit = file.len().await.map_err(SegmentError::io("read", &path))?;
    if limit < growing.summary.bytes {
        return Err(missing(&format!("the checkpoint has {} bytes of {}", growing.summary.bytes, growing.name.log())));
    }
    let mut walker = Walker::new(Walk {
        file,
        path: path.clone(),
        seal: growing.summary.seal,
        position: growing.summary.bytes,
        limit,
        from: Some(checkpoint.end),
        span: OffsetSpan::from(checkpoint.end.offset),
        gaps: false,
        class: IoClass::Raft,
        pieces: (READ_BYTES, READ_BYTES),
    });
    let frames = match read_frames(&mut walker, count).await {
        Err(error) => return Err(walker.take_unreadable().map_or(error, SegmentError::io("read", &path))),
        Ok(frames) => frames,
    };
    let index = frames.last().map_or(checkpoint.end.index, |frame| frame.header().end().index);
    Ok((frames, EarlyEnd { index, bytes: walker.position() }))
}

/// Writes the early frames that [`read_early`] has found up to `end` again, and flushes them. A
/// killed process may have left them in a cache. If its flush has failed, another flush alone would
/// not store them.
///
/// # Errors
/// [`SegmentError::Io`].
pub(crate) async fn rewrite_early(
    dir: &Path,
    checkpoint: &SegmentCheckpoint,
    end: EarlyEnd,
    direct: bool,
) -> Result<(), SegmentError> {
    let growing = checkpoint.growing.as_ref().expect("early frames are in the growing segment");
    let path = dir.join(growing.name.log());
    let rewrite = async {
        let file = File::open(&path, OpenOptions { direct, write: true, ..OpenOptions::default() }).await?;
        let blocks = growing.summary.bytes / BLOCK * BLOCK..end.bytes.next_multiple_of(BLOCK);
        for at in blocks.clone().step_by(READ_BYTES).filter(|_| !rt::planted!("repeat a failed flush at a start")) {
            let mut bytes = file.read_range(IoClass::Raft, at..blocks.end.min(at + READ_BYTES as u64)).await?;
            let len = bytes.len();
            bytes.set_len(len.next_multiple_of(file.alignment()));
            bytes[len..].fill(0);
            file.write_at(IoClass::Raft, at, bytes).await.0?;
        }
        // The failed flush may also have dropped the size, which is stored only if it changes.
        file.set_len(file.len().await?.next_multiple_of(BLOCK) + BLOCK).await?;
        file.sync_data(IoClass::Raft).await
    };
    rewrite.await.map_err(SegmentError::io("write", &path))
}

async fn read_frames(walker: &mut Walker, count: usize) -> Result<Vec<SegmentFrame>, SegmentError> {
    let mut frames = Vec::with_capacity(count);
    while frames.len() < count {
        let Some(stored) = walker.next().await? else {
            return Err(SegmentError::corrupt(walker.path(), walker.position(), "the file ends early"));
        };
        if !stored.header.payload_ok(&stored.payload) {
            return Err(SegmentError::corrupt(walker.path(), stored.position, "the batch does not match its crc"));
        }
        // The copy lets the memory of each entry be counted and freed by itself.
        let body = stored.header.body(Bytes::copy_from_slice(&stored.payload));
        frames.push(SegmentFrame { term: stored.header.term, index: stored.header.index, body });
        rt::yield_if_needed().await;
    }
    Ok(frames)
}
