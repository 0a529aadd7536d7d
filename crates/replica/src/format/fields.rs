//! Writes and reads numbers, positions and entries. Numbers are little-endian.
//!
//! Batches travel in the payload of a message, as the bytes that the log stores. Everything else is
//! in its head, which the connection protects with a checksum.

use ailurus_base::crc::crc32c;
use ailurus_model::{Index, Offset, ReplicaId, Term};
use ailurus_raft::EntryId;
use ailurus_record::header::CRC_START;
use ailurus_record::{BatchHeader, crc_ok};
use ailurus_rpc::{Content, Received};
use ailurus_storage::segment::{FrameBody, LogPosition, SegmentFrame};
use bytes::Bytes;

/// Indexes and offsets are below this limit, so that adding the length of a batch cannot overflow.
const POSITION_MAX: i64 = 1 << 62;

/// The reason why received bytes cannot be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Malformed(pub(crate) &'static str);

/// Returns an error that describes `problem` unless `condition` holds.
pub(crate) fn require(condition: bool, problem: &'static str) -> Result<(), Malformed> {
    if condition { Ok(()) } else { Err(Malformed(problem)) }
}

/// A message that is being written.
#[derive(Default)]
pub(crate) struct FieldWriter {
    head: Vec<u8>,
    payload: Vec<Bytes>,
    payload_bytes: usize,
}

impl FieldWriter {
    /// Returns the number of bytes that were written.
    pub(crate) fn bytes(&self) -> usize {
        self.head.len() + self.payload_bytes
    }

    pub(crate) fn finish(self) -> Content {
        Content { head: self.head.into(), payload: self.payload }
    }

    #[inline]
    pub(super) fn put(&mut self, bytes: &[u8]) -> &mut Self {
        self.head.extend_from_slice(bytes);
        self
    }

    pub(crate) fn u8(&mut self, value: u8) -> &mut Self {
        self.put(&[value])
    }

    pub(crate) fn flag(&mut self, value: bool) -> &mut Self {
        self.u8(value.into())
    }

    pub(crate) fn u32(&mut self, value: u32) -> &mut Self {
        self.put(&value.to_le_bytes())
    }

    pub(crate) fn i32(&mut self, value: i32) -> &mut Self {
        self.put(&value.to_le_bytes())
    }

    pub(crate) fn u64(&mut self, value: u64) -> &mut Self {
        self.put(&value.to_le_bytes())
    }

    pub(crate) fn i64(&mut self, value: i64) -> &mut Self {
        self.put(&value.to_le_bytes())
    }

    pub(crate) fn count(&mut self, count: usize) -> &mut Self {
        self.u32(u32::try_from(count).expect("messages are far smaller than 4 GiB"))
    }

    /// Writes bytes after their length.
    pub(crate) fn blob(&mut self, bytes: &[u8]) -> &mut Self {
        self.count(bytes.len()).put(bytes)
    }

    pub(crate) fn entry_id(&mut self, id: EntryId) -> &mut Self {
        self.i32(id.term.0).i64(id.index.0)
    }

    pub(crate) fn position(&mut self, position: LogPosition) -> &mut Self {
        self.i32(position.term.0).i64(position.index.0).i64(position.offset.0)
    }

    /// Writes entries. Batches are shared, not copied.
    pub(crate) fn frames(&mut self, frames: &[SegmentFrame]) -> &mut Self {
        self.count(frames.len());
        for frame in frames {
            self.i32(frame.term.0).i64(frame.index.0);
            match &frame.body {
                FrameBody::Control { offset, payload } => _ = self.flag(true).i64(offset.0).blob(payload),
                FrameBody::Batch(batch) => {
                    // Kafka's own checksum does not cover the first bytes of a batch.
                    self.flag(false).count(batch.len()).u32(crc32c(&batch[..CRC_START]));
                    self.payload.push(batch.clone());
                    self.payload_bytes += batch.len();
                }
            }
        }
        self
    }
}

/// The part of a received message that has not been read yet.
pub(crate) struct FieldReader<'a> {
    head: &'a [u8],
    payload: Bytes,
}

impl<'a> FieldReader<'a> {
    pub(crate) fn new(received: &'a Received) -> Self {
        FieldReader { head: &received.head, payload: received.payload.clone() }
    }

    /// Returns a reader of bytes that contain no batches.
    pub(crate) fn of_head(head: &'a [u8]) -> Self {
        FieldReader { head, payload: Bytes::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.head.is_empty()
    }

    /// Returns the part of the head that has not been read.
    pub(super) fn rest(&self) -> &'a [u8] {
        self.head
    }

    pub(super) fn take<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (bytes, rest) = self.head.split_first_chunk().ok_or(Malformed("the message ends within a field"))?;
        self.head = rest;
        Ok(*bytes)
    }

    pub(crate) fn u8(&mut self) -> Result<u8, Malformed> {
        self.take().map(u8::from_le_bytes)
    }

    pub(crate) fn flag(&mut self) -> Result<bool, Malformed> {
        Ok(self.u8()? != 0)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Malformed> {
        self.take().map(u32::from_le_bytes)
    }

    pub(crate) fn i32(&mut self) -> Result<i32, Malformed> {
        self.take().map(i32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, Malformed> {
        self.take().map(u64::from_le_bytes)
    }

    pub(crate) fn replica(&mut self) -> Result<ReplicaId, Malformed> {
        self.u64().map(ReplicaId)
    }

    pub(crate) fn term(&mut self) -> Result<Term, Malformed> {
        let term = self.i32()?;
        require((0..i32::MAX).contains(&term), "a term is out of range").map(|()| Term(term))
    }

    pub(crate) fn index(&mut self) -> Result<Index, Malformed> {
        let index = self.take().map(i64::from_le_bytes)?;
        require((-1..POSITION_MAX).contains(&index), "a position is out of range").map(|()| Index(index))
    }

    pub(crate) fn offset(&mut self) -> Result<Offset, Malformed> {
        Ok(Offset(self.index()?.0))
    }

    /// Reads bytes after their length. They are copied, so that they do not keep the memory of the
    /// whole message.
    pub(crate) fn blob(&mut self) -> Result<Bytes, Malformed> {
        let len = self.u32()? as usize;
        let (bytes, rest) = self.head.split_at_checked(len).ok_or(Malformed("the message ends within a field"))?;
        self.head = rest;
        Ok(Bytes::copy_from_slice(bytes))
    }

    /// Reads a count, and then that many elements.
    pub(crate) fn list<T>(&mut self, read: impl Fn(&mut Self) -> Result<T, Malformed>) -> Result<Vec<T>, Malformed> {
        (0..self.u32()?).map(|_| read(self)).collect()
    }

    pub(crate) fn entry_id(&mut self) -> Result<EntryId, Malformed> {
        Ok(EntryId { term: self.term()?, index: self.index()? })
    }

    pub(crate) fn position(&mut self) -> Result<LogPosition, Malformed> {
        Ok(LogPosition { term: self.term()?, index: self.index()?, offset: self.offset()? })
    }

    /// Reads entries, and verifies the checksums of their batches.
    pub(crate) fn frames(&mut self) -> Result<Vec<SegmentFrame>, Malformed> {
        self.list(|reader| {
            let (term, index) = (reader.term()?, reader.index()?);
            let body = match reader.flag()? {
                true => FrameBody::Control { offset: reader.offset()?, payload: reader.blob()? },
                false => FrameBody::Batch(reader.batch()?),
            };
            Ok(SegmentFrame { term, index, body })
        })
    }

    fn batch(&mut self) -> Result<Bytes, Malformed> {
        let (len, crc) = (self.u32()? as usize, self.u32()?);
        require(len <= self.payload.len(), "the message ends within a batch")?;
        let batch = self.payload.split_to(len);
        let is_valid = |header: BatchHeader| {
            header.size_in_bytes() == len
                && header.offsets_count() > 0
                && (0..POSITION_MAX).contains(&header.base_offset)
        };
        require(BatchHeader::parse(&batch).is_ok_and(is_valid), "the header of a batch is not valid")?;
        require(crc32c(&batch[..CRC_START]) == crc && crc_ok(&batch), "the checksum of a batch is wrong")?;
        Ok(batch)
    }
}

/// Returns the entry that ends at `position`.
pub(crate) fn entry_before(position: LogPosition) -> EntryId {
    EntryId { term: position.term, index: position.index.plus(-1) }
}
