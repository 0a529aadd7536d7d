//! The block: consecutive batches as they were in the log, and which of them were aborted.

use std::mem::{replace, take};
use std::ops::Range;

use ailurus_base::crc::crc32c_append;
use ailurus_model::Offset;
use ailurus_record::{BatchHeader, Batches, crc_ok};
use bytes::Bytes;

/// Size of the number of batches, with which a block ends.
pub(crate) const COUNT_BYTES: usize = 4;
/// A block is built in parts of this size, so that its bytes are copied once although its size is
/// not known. A part is still in the CPU's cache when its checksum is computed.
const PART_BYTES: usize = 64 << 10;

/// A batch whose transaction, if it has one, is decided.
#[derive(Clone, Debug)]
pub struct RemoteBatch {
    /// The header of `bytes`.
    pub header: BatchHeader,
    /// The whole batch.
    pub bytes: Bytes,
    /// Whether the batch has records of an aborted transaction.
    pub is_aborted: bool,
}

/// A block that was read and checked.
#[derive(Clone, Debug)]
pub struct RemoteBlock {
    batches: Bytes,
    /// One byte for each batch, which is 1 if the batch was aborted.
    flags: Bytes,
}

impl RemoteBlock {
    /// Splits a section into its parts. Returns `None` if it is too short for them.
    pub(crate) fn parse(mut section: Bytes) -> Option<RemoteBlock> {
        let count = u32::from_le_bytes(*section.last_chunk::<COUNT_BYTES>()?) as usize;
        section.truncate(section.len() - COUNT_BYTES);
        let flags = section.split_off(section.len().checked_sub(count)?);
        Some(RemoteBlock { batches: section, flags })
    }

    /// Iterates over the batches in order. They share the memory of the block.
    pub fn batches(&self) -> impl Iterator<Item = RemoteBatch> {
        Batches::new(&self.batches).map_while(Result::ok).zip(self.flags.iter()).map(|((header, bytes), flag)| {
            RemoteBatch { header, bytes: self.batches.slice_ref(bytes), is_aborted: *flag == 1 }
        })
    }

    /// Returns whether the block consists of batches with right checksums, in the order of their
    /// offsets, which end within `offsets`.
    pub(crate) fn is_sound(&self, offsets: Range<Offset>) -> bool {
        let (mut next, mut bytes, mut count) = (Offset::ZERO, 0, 0);
        for RemoteBatch { header, bytes: batch, .. } in self.batches() {
            if Offset(header.base_offset) < next || !offsets.contains(&header.last_offset()) || !crc_ok(&batch) {
                return false;
            }
            (next, bytes, count) = (header.next_offset(), bytes + batch.len(), count + 1);
        }
        (bytes, count) == (self.batches.len(), self.flags.len())
    }
}

/// The bytes of a section that is not written yet, with their size and their checksum.
#[derive(Default)]
pub(crate) struct SectionParts {
    pub(crate) parts: Vec<Bytes>,
    pub(crate) length: usize,
    pub(crate) crc: u32,
}

impl SectionParts {
    /// Returns the section with `part` at its end.
    pub(crate) fn with(mut self, part: Vec<u8>) -> SectionParts {
        if !part.is_empty() {
            (self.length, self.crc) = (self.length + part.len(), crc32c_append(self.crc, &part));
            self.parts.push(part.into_boxed_slice().into());
        }
        self
    }
}

/// A block that is being filled.
#[derive(Default)]
pub(crate) struct BlockBuilder {
    full: SectionParts,
    /// The last part, which has less than [`PART_BYTES`].
    open: Vec<u8>,
    flags: Vec<u8>,
}

impl BlockBuilder {
    pub(crate) fn push(&mut self, batch: &RemoteBatch) {
        self.write(&batch.bytes);
        self.flags.push(u8::from(batch.is_aborted));
    }

    /// Returns the size of the batches in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.full.length + self.open.len()
    }

    /// Returns the section.
    pub(crate) fn finish(mut self) -> SectionParts {
        let flags = take(&mut self.flags);
        self.write(&flags);
        self.write(&(flags.len() as u32).to_le_bytes());
        self.full.with(self.open)
    }

    fn write(&mut self, mut bytes: &[u8]) {
        while let Some((last, rest)) = bytes.split_at_checked(PART_BYTES - self.open.len()) {
            self.open.extend_from_slice(last);
            self.full = take(&mut self.full).with(replace(&mut self.open, Vec::with_capacity(PART_BYTES)));
            bytes = rest;
        }
        self.open.extend_from_slice(bytes);
    }
}
