//! The payload of a journal entry that stands for a batch in a segment file.

use ailurus_model::Index;
use ailurus_record::BatchHeader;

use super::format::{u32_at, u64_at};

const REFERENCE_LEN: usize = 12;

/// A reference to a batch that was written early. It has no position: the batch is in the growing
/// segment of the log's checkpoint, after the entries before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BatchReference {
    /// The last index of the batch.
    pub(crate) last: Index,
    /// Kafka's checksum of the batch.
    pub(crate) crc: u32,
}

impl BatchReference {
    /// Returns the reference to the batch with `header` that begins at `index`.
    pub(crate) fn to(index: Index, header: &BatchHeader) -> Self {
        BatchReference { last: index.plus(header.offsets_count() - 1), crc: header.crc }
    }

    pub(crate) fn encode(&self) -> [u8; REFERENCE_LEN] {
        let mut payload = [0; REFERENCE_LEN];
        payload[..8].copy_from_slice(&self.last.0.to_le_bytes());
        payload[8..].copy_from_slice(&self.crc.to_le_bytes());
        payload
    }

    /// Returns `None` if `payload` has another length than a reference.
    pub(crate) fn decode(payload: &[u8]) -> Option<Self> {
        (payload.len() == REFERENCE_LEN)
            .then(|| BatchReference { last: Index(u64_at(payload, 0) as i64), crc: u32_at(payload, 8) })
    }
}
