//! How an entry of a log is stored as an entry of the journal.

use ailurus_model::{Index, Offset};
use ailurus_record::BatchHeader;
use bytes::Bytes;

use crate::journal::format::{EntryHead, EntryKind};
use crate::segment::{FrameBody, SegmentFrame};

/// Entries in order, each with its sequence number.
pub(crate) type Frames = Vec<(u64, SegmentFrame)>;

/// Calls `write` with the kind and the payload of the journal entry that stores `frame`. This is
/// the inverse of [`frame`].
pub(crate) fn with_payload<T>(frame: &SegmentFrame, write: impl FnOnce(EntryKind, &[&[u8]]) -> T) -> T {
    match &frame.body {
        FrameBody::Batch(batch) => write(EntryKind::Batch, &[batch]),
        FrameBody::Control { offset, payload } => write(EntryKind::Control, &[&offset.0.to_le_bytes(), payload]),
    }
}

/// Returns the entry of the log that a journal entry contains, and its last index. Returns `None`
/// if the payload is not valid.
pub(crate) fn frame(head: &EntryHead, payload: &[u8]) -> Option<(SegmentFrame, Index)> {
    let (body, width) = match head.kind {
        EntryKind::Batch => {
            let header = BatchHeader::parse(payload).ok()?;
            (header.size_in_bytes() == payload.len()).then_some(())?;
            (FrameBody::Batch(Bytes::copy_from_slice(payload)), header.offsets_count())
        }
        _ => {
            let (offset, own) = payload.split_first_chunk::<8>()?;
            let offset = Offset(i64::from_le_bytes(*offset));
            (FrameBody::Control { offset, payload: Bytes::copy_from_slice(own) }, 1)
        }
    };
    Some((SegmentFrame { term: head.term, index: head.index, body }, head.index.plus(width - 1)))
}
