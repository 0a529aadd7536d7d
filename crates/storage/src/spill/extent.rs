//! The format of a spill file, which consists of extents and nothing else.
//!
//! An extent has consecutive entries of one log, each as a frame like those in segments. The salt
//! of the frames is the number of the file. Only the log's checkpoint says where the extent is.

use std::path::Path;

use ailurus_model::{Index, Offset, ReplicaId};
use bytes::Bytes;

use crate::segment::format::frame::{FRAME_HEADER_LEN, FrameHeader, Seal};
use crate::segment::{SegmentError, SegmentFrame};

/// The place of consecutive entries of one log in a spill file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Extent {
    /// The number of the file.
    pub(crate) file: u64,
    /// The position in the file, in bytes.
    pub(crate) position: u32,
    /// The length in bytes.
    pub(crate) len: u32,
    /// The index after the last entry.
    pub(crate) end_index: Index,
    /// The offset after the last entry.
    pub(crate) end_offset: Offset,
}

/// The extents of a log, as its checkpoint lists them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ListedExtents {
    /// The shard that has the files.
    pub(crate) shard: u16,
    /// The extents in the order of the log. There is at least one.
    pub(crate) extents: Vec<Extent>,
}

/// Returns the seal of the frames of `replica` in the spill file with this number.
pub(super) fn seal(replica: ReplicaId, file: u64) -> Seal {
    Seal { replica, salt: file }
}

impl Extent {
    /// Decodes and checks the `bytes` of this extent, which were read from the file at `path`.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`].
    pub(super) fn decode(
        &self,
        bytes: &Bytes,
        replica: ReplicaId,
        path: &Path,
    ) -> Result<Vec<SegmentFrame>, SegmentError> {
        let (mut frames, mut at, mut end) = (Vec::new(), 0, None);
        let corrupt = |at: usize, what: &str| SegmentError::corrupt(path, u64::from(self.position) + at as u64, what);
        while at < bytes.len() {
            let header = FrameHeader::parse(&bytes[at..], seal(replica, self.file));
            let header = header.map_err(|_| corrupt(at, "the header of a frame is damaged"))?;
            let payload = at + FRAME_HEADER_LEN..at + header.frame_len() as usize;
            if !bytes.get(payload.clone()).is_some_and(|payload| header.payload_ok(payload)) {
                return Err(corrupt(at, "a batch does not match its crc"));
            }
            (at, end) = (payload.end, Some(header.end().index));
            frames.push(SegmentFrame {
                term: header.term,
                index: header.index,
                body: header.body(bytes.slice(payload)),
            });
        }
        if end == Some(self.end_index) { Ok(frames) } else { Err(corrupt(at, "the extent ends before its last entry")) }
    }
}
