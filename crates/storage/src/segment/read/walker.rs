//! Reads the frames of a segment in order, in large aligned chunks.

use std::io;
use std::path::{Path, PathBuf};

use ailurus_model::Offset;
use ailurus_rt::{DmaBuf, File, IoClass};
use bytes::Bytes;

use crate::disk_error::is_unreadable;
use crate::segment::damage::DamagedRange;
use crate::segment::format::frame::{FRAME_HEADER_LEN, FrameFault, FrameHeader, Seal};
use crate::segment::shard::BLOCK;
use crate::segment::{LogPosition, SegmentError};

/// The parameters of a [`Walker`].
pub(crate) struct Walk {
    pub(crate) file: File,
    pub(crate) path: PathBuf,
    pub(crate) seal: Seal,
    /// Position of the first frame in the file.
    pub(crate) position: u64,
    /// End of the last frame, or of the bytes that may contain one.
    pub(crate) limit: u64,
    /// The log position before the first frame, if it is known.
    pub(crate) from: Option<LogPosition>,
    pub(crate) span: OffsetSpan,
    /// Whether frames may be missing between other frames, as after a compaction.
    pub(crate) gaps: bool,
    pub(crate) class: IoClass,
    /// The size of the first read and the maximum size of later reads, in bytes. The size doubles
    /// from read to read. A larger frame is read as a whole.
    pub(crate) pieces: (usize, usize),
}

/// The range of offsets that a walker covers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OffsetSpan {
    /// Lower bound for the offsets of the frames that follow the walker's position.
    pub(crate) from: Offset,
    /// The offset after the last frame of the file.
    pub(crate) to: Offset,
    /// The offset at which the next file of the log begins. Offsets between `to` and `next` are
    /// missing.
    pub(crate) next: Offset,
}

impl OffsetSpan {
    /// Returns the span from an offset to an unknown end.
    pub(crate) fn from(from: Offset) -> Self {
        OffsetSpan { from, to: Offset(i64::MAX), next: Offset(i64::MAX) }
    }
}

/// A frame that the walker read.
#[derive(Clone)]
pub(crate) struct StoredFrame {
    pub(crate) header: FrameHeader,
    pub(crate) position: u64,
    pub(crate) payload: Bytes,
}

/// The result of reading the next frame.
pub(crate) enum WalkStep {
    Frame(StoredFrame),
    /// The walker has reached its limit.
    End,
    /// The bytes at this position are not a frame of this file that follows the previous frame.
    Fault(&'static str),
}

/// The next item for a reader that continues after damage.
pub(crate) enum FrameOrDamage {
    Frame(StoredFrame),
    Damage(DamagedRange),
}

pub(crate) struct Walker {
    walk: Walk,
    /// The last returned frame, if its payload was not checked against its CRC. Its end is
    /// therefore uncertain.
    last: Option<StoredFrame>,
    piece: Bytes,
    piece_at: u64,
    /// Size in bytes of the memory that the current chunk occupies.
    piece_cost: u64,
    /// The error of the last block that the disk could not read, and that was taken as zeros.
    unreadable: Option<io::Error>,
}

impl Walker {
    pub(crate) fn new(walk: Walk) -> Self {
        let piece_at = walk.position;
        Walker { walk, last: None, piece: Bytes::new(), piece_at, piece_cost: 0, unreadable: None }
    }

    /// Returns the disk's error if the walker has taken an unreadable block as zeros.
    pub(crate) fn take_unreadable(&mut self) -> Option<io::Error> {
        self.unreadable.take()
    }

    pub(crate) fn position(&self) -> u64 {
        self.walk.position
    }

    pub(crate) fn path(&self) -> &Path {
        &self.walk.path
    }

    /// Returns the size in bytes of the memory that the last returned payload keeps allocated.
    pub(crate) fn piece_cost(&self) -> u64 {
        self.piece_cost
    }

    /// Returns whether the next frame can be returned without reading from the disk. If so, its
    /// payload shares memory with the previous one.
    pub(crate) fn next_is_here(&self) -> bool {
        let here = self.here();
        FrameHeader::parse(here, self.walk.seal).is_ok_and(|header| header.frame_len() <= here.len() as u64)
    }

    /// Returns the next frame if it is a valid batch in memory that follows a checked batch.
    /// Otherwise changes nothing, so that [`Walker::meet`] judges the frame.
    pub(crate) fn next_checked(&mut self) -> Option<StoredFrame> {
        let (here, position) = (self.here(), self.walk.position);
        if self.last.is_some() || position >= self.walk.limit {
            return None;
        }
        let header = FrameHeader::parse(here, self.walk.seal).ok()?;
        let payload = here.get(FRAME_HEADER_LEN..header.frame_len() as usize)?;
        if header.batch.is_none() || !self.follows(&header) || !header.payload_ok(payload) {
            return None;
        }
        let (payload, end) = (self.piece.slice_ref(payload), header.end());
        self.walk.position += header.frame_len();
        (self.walk.from, self.walk.span.from) = (Some(end), end.offset);
        Some(StoredFrame { header, position, payload })
    }

    /// Returns the next frame, or an error if there is no valid frame at the position.
    pub(crate) async fn next(&mut self) -> Result<Option<StoredFrame>, SegmentError> {
        match self.step().await? {
            WalkStep::Frame(walked) => Ok(Some(walked)),
            WalkStep::End => Ok(None),
            WalkStep::Fault(what) => Err(SegmentError::corrupt(&self.walk.path, self.walk.position, what)),
        }
    }

    /// Returns the next frame or the next damaged range, and moves the walker after it. Batches for
    /// which `wanted` returns true are checked against their CRC.
    pub(crate) async fn meet(
        &mut self,
        wanted: impl Fn(&FrameHeader) -> bool,
    ) -> Result<Option<FrameOrDamage>, SegmentError> {
        let position = self.walk.position;
        let skipped = self.last.take();
        let step = self.step().await?;
        if let Some(skipped) = skipped {
            let end = skipped.header.end().offset;
            let adjoins = match &step {
                WalkStep::Frame(walked) => end == walked.header.offset,
                WalkStep::End => end == self.walk.span.to,
                WalkStep::Fault(_) => false,
            };
            if !adjoins && !skipped.header.payload_ok(&skipped.payload) {
                // The last frame does not end where the next one begins, and its payload is
                // damaged. So its header may be wrong, too.
                self.walk.position = position;
                return self.damaged_batch(&skipped).await;
            }
            self.walk.span.from = self.walk.span.from.max(end);
        }
        match step {
            WalkStep::Frame(walked) if !wanted(&walked.header) => Ok(Some(FrameOrDamage::Frame(walked))),
            WalkStep::Frame(walked) if walked.header.payload_ok(&walked.payload) => {
                self.last = None;
                self.walk.span.from = walked.header.end().offset;
                Ok(Some(FrameOrDamage::Frame(walked)))
            }
            WalkStep::Frame(walked) => self.damaged_batch(&walked).await,
            WalkStep::End => Ok(self.missing_end()),
            WalkStep::Fault(what) => {
                self.walk.position += 1;
                self.damaged(self.walk.span.from, position, what).await
            }
        }
    }

    async fn damaged_batch(&mut self, walked: &StoredFrame) -> Result<Option<FrameOrDamage>, SegmentError> {
        let position = walked.position + FRAME_HEADER_LEN as u64;
        self.damaged(walked.header.offset, position, "the batch does not match its crc").await
    }

    /// Returns the damaged range from `from` to the next frame.
    async fn damaged(
        &mut self,
        from: Offset,
        position: u64,
        what: &str,
    ) -> Result<Option<FrameOrDamage>, SegmentError> {
        let to = self.find_frame().await?.max(from);
        let path = self.walk.path.clone();
        Ok(Some(FrameOrDamage::Damage(DamagedRange { from, to, path, position, what: what.to_owned() })))
    }

    /// Returns the offsets between the end of this file and the next file as damage, if there are
    /// any.
    fn missing_end(&mut self) -> Option<FrameOrDamage> {
        let OffsetSpan { to, next, .. } = self.walk.span;
        self.walk.span.to = next;
        let damage = || DamagedRange {
            from: to,
            to: next,
            path: self.walk.path.clone(),
            position: self.walk.limit,
            what: format!("the file ends at offset {to}, the next one begins at {next}"),
        };
        (to < next).then(|| FrameOrDamage::Damage(damage()))
    }

    /// Searches for the next frame header from the current position on, moves there, and returns
    /// the frame's offset. At the end of the file, returns the offset at which the file ends.
    async fn find_frame(&mut self) -> Result<Offset, SegmentError> {
        (self.walk.from, self.last) = (None, None);
        loop {
            let place = self.here().windows(FRAME_HEADER_LEN).position(may_be_frame);
            let Some(place) = place else {
                // The last bytes may be the beginning of a header.
                let passed = (self.here().len() + 1).saturating_sub(FRAME_HEADER_LEN) as u64;
                self.walk.position += passed;
                if !self.fetch(FRAME_HEADER_LEN as u64).await? {
                    (self.walk.position, self.walk.span.from) = (self.walk.limit, self.walk.span.to);
                    return Ok(self.walk.span.to);
                }
                ailurus_rt::yield_if_needed().await;
                continue;
            };
            self.walk.position += place as u64;
            if let Some(offset) = self.offset_here().await? {
                self.walk.span.from = offset;
                return Ok(offset);
            }
            self.walk.position += 1;
        }
    }

    /// Returns the offset of the frame at the position, if there is a valid frame that fits into
    /// the file and follows the previous frames.
    async fn offset_here(&mut self) -> Result<Option<Offset>, SegmentError> {
        let header = loop {
            match FrameHeader::parse(self.here(), self.walk.seal) {
                Err(FrameFault::Short(needed)) if self.fetch(needed as u64).await? => {}
                parsed => break parsed,
            }
        };
        let OffsetSpan { from, next, .. } = self.walk.span;
        let fits = |header: &FrameHeader| {
            (from..=next).contains(&header.offset) && self.walk.position + header.frame_len() <= self.walk.limit
        };
        Ok(header.ok().filter(fits).map(|header| header.offset))
    }

    /// Returns the next frame, or the reason why there is none.
    pub(crate) async fn step(&mut self) -> Result<WalkStep, SegmentError> {
        if self.walk.position >= self.walk.limit {
            return Ok(WalkStep::End);
        }
        let header = loop {
            match FrameHeader::parse(self.here(), self.walk.seal) {
                Ok(header) => break header,
                Err(FrameFault::Short(needed)) => {
                    if !self.fetch(needed as u64).await? {
                        return Ok(WalkStep::Fault("the file ends inside a frame"));
                    }
                }
                Err(FrameFault::Empty) => return Ok(WalkStep::Fault("nothing was written here")),
                Err(FrameFault::Bad(what)) => return Ok(WalkStep::Fault(what)),
            }
        };
        if !self.follows(&header) {
            return Ok(WalkStep::Fault("the frame does not follow the one before it"));
        }
        if (self.here().len() as u64) < header.frame_len() && !self.fetch(header.frame_len()).await? {
            return Ok(WalkStep::Fault("the file ends inside a frame"));
        }
        Ok(WalkStep::Frame(self.take(header)))
    }

    fn take(&mut self, header: FrameHeader) -> StoredFrame {
        let position = self.walk.position;
        let start = (position - self.piece_at) as usize;
        let payload = self.piece.slice(start + FRAME_HEADER_LEN..start + header.frame_len() as usize);
        self.walk.position += header.frame_len();
        self.walk.from = Some(header.end());
        self.walk.span.from = header.offset;
        let walked = StoredFrame { header, position, payload };
        self.last = Some(walked.clone());
        walked
    }

    fn follows(&self, header: &FrameHeader) -> bool {
        let Some(from) = self.walk.from else { return true };
        let base = header.base(from.term);
        let in_place = match self.walk.gaps {
            true => base.index >= from.index && base.offset >= from.offset && base.controls() >= from.controls(),
            false => base.index == from.index && base.offset == from.offset,
        };
        in_place && header.term >= from.term
    }

    /// Returns the bytes after the current position that are already in memory.
    fn here(&self) -> &[u8] {
        let start = (self.walk.position - self.piece_at).min(self.piece.len() as u64);
        &self.piece[start as usize..]
    }

    /// Reads until at least `needed` bytes after the current position are in memory. Returns false
    /// if the limit or the file ends before.
    async fn fetch(&mut self, needed: u64) -> Result<bool, SegmentError> {
        if self.walk.position + needed > self.walk.limit {
            return Ok(false);
        }
        let start = self.walk.position / BLOCK * BLOCK;
        // The length counts from the start of the first block. If it counted from the position, the
        // buffer would be slightly larger than the buffers that are kept for reuse.
        let end = (self.walk.position + needed).max(start + self.walk.pieces.0 as u64).min(self.walk.limit);
        let len = (end - start).next_multiple_of(BLOCK);
        self.walk.pieces.0 = (self.walk.pieces.0 * 2).min(self.walk.pieces.1);
        let Walk { file, path, class, .. } = &self.walk;
        let (piece, cost) = read_blocks(file, path, *class, start, len, &mut self.unreadable).await?;
        self.piece_cost = cost;
        self.piece = piece.slice(..piece.len().min((self.walk.limit - start) as usize));
        self.piece_at = start;
        Ok(self.here().len() as u64 >= needed)
    }
}

/// Returns whether these bytes look like a frame header: a length that is not zero, four bytes of
/// any value, a type and three zeros.
fn may_be_frame(bytes: &[u8]) -> bool {
    matches!(bytes[8], 1 | 2) && bytes[9..12] == [0; 3] && bytes[0..4] != [0; 4]
}

/// Reads the first `len` bytes of a file, or fewer if the file is shorter.
pub(crate) async fn read_head(file: &File, path: &Path, len: usize, class: IoClass) -> Result<Bytes, SegmentError> {
    let (head, _) = read_blocks(file, path, class, 0, (len as u64).next_multiple_of(BLOCK), &mut None).await?;
    Ok(head.slice(..head.len().min(len)))
}

/// Reads whole blocks, or fewer if the file ends before. Also returns the size in bytes of the
/// memory that they occupy.
///
/// A block that the disk cannot read is returned as zeros, and its error is left in `unreadable`.
/// The batches in it then fail their CRC, and all other batches stay readable.
async fn read_blocks(
    file: &File,
    path: &Path,
    class: IoClass,
    start: u64,
    len: u64,
    unreadable: &mut Option<io::Error>,
) -> Result<(Bytes, u64), SegmentError> {
    let (read, buf) = file.read_at(class, start, DmaBuf::new(len as usize)).await;
    if !read.as_ref().is_err_and(is_unreadable) {
        let (read, cost) = (read.map_err(SegmentError::io("read", path))?, buf.capacity() as u64);
        return Ok((buf.freeze().slice(..read), cost));
    }
    drop(buf);
    let mut bytes = Vec::with_capacity(len as usize);
    for at in (start..start + len).step_by(BLOCK as usize) {
        let (read, block) = file.read_at(class, at, DmaBuf::new(BLOCK as usize)).await;
        if read.as_ref().is_err_and(is_unreadable) {
            *unreadable = read.err();
            bytes.resize(bytes.len() + BLOCK as usize, 0);
            continue;
        }
        let read = read.map_err(SegmentError::io("read", path))?;
        bytes.extend_from_slice(&block.freeze()[..read]);
        if (read as u64) < BLOCK {
            break;
        }
    }
    Ok((bytes.into(), len))
}
