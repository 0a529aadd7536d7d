//! Batches without records, which stand for offsets that a copied log does not have.
//!
//! A filler has the form that compaction leaves of a batch, without a producer or a timestamp.

use ailurus_model::{Offset, Term};
use bytes::Bytes;

use crate::builder::{blank_header, with_header};
use crate::{BatchHeader, Codec, HEADER_LEN};

/// Returns a filler that begins at `base`. It ends at `end`, or after 2^31 offsets.
///
/// # Panics
/// If `end` is not after `base`.
pub fn filler(base: Offset, end: Offset, epoch: Term) -> Bytes {
    assert!(base < end, "a filler stands for at least one offset");
    let last_offset_delta = i32::try_from(end.since(base) - 1).unwrap_or(i32::MAX);
    let header =
        BatchHeader { base_offset: base.0, partition_leader_epoch: epoch.0, last_offset_delta, ..blank_header() };
    with_header(header, Codec::None, vec![0; HEADER_LEN])
}

/// Returns whether `batch` is a filler.
#[inline]
pub fn is_filler(batch: &[u8]) -> bool {
    let is_blank = |header: BatchHeader| !header.has_producer() && header.max_timestamp == blank_header().max_timestamp;
    batch.len() == HEADER_LEN && BatchHeader::parse(batch).is_ok_and(is_blank)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BatchBuilder, crc_ok};

    #[test]
    fn a_filler_is_a_valid_batch_that_covers_as_many_offsets_as_it_can() {
        for (end, covered_end) in [(8, 8), (1000, 1000), (1 << 40, 7 + (1 << 31))] {
            let batch = filler(Offset(7), Offset(end), Term(3));
            assert!(crc_ok(&batch) && is_filler(&batch));
            assert_eq!(BatchHeader::parse(&batch).unwrap().next_offset(), Offset(covered_end));
        }
        let mut with_record = BatchBuilder::new();
        with_record.push(-1, None, None, &[]);
        assert!(!is_filler(&with_record.build()));
    }
}
