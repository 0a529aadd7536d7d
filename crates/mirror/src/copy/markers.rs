//! Finds out whether a gap in the source may have held the marker of a transaction that is open in
//! the copy. The next marker of its producer would otherwise decide about its records.
//!
//! Compaction keeps a marker as long as any batch of its transaction is left. So a transaction of
//! which the source has a batch after it has returned the gap has no marker in that gap. The
//! records of any other one were aborted or replaced, and no consumer needs them.

use std::collections::BTreeMap;

use ailurus_model::Offset;
use ailurus_partition::CopiedTransaction;

use super::batches::SourceBatch;
use super::reader::SourceReader;
use crate::messages::CopyFault;

/// The bytes that a search requests after its first batch, which usually ends it.
const SEARCH_BYTES: i32 = 256 << 10;

/// The open transactions of a copy whose markers may be lost.
#[derive(Default)]
pub(super) struct EndedTransactions {
    /// The transactions of which the source has no batch.
    pub(super) removed: Vec<CopiedTransaction>,
    /// The first offset of one whose batches the source has turned into ordinary ones, as Redpanda
    /// does after a commit.
    pub(super) converted: Option<Offset>,
}

/// Searches the source's `offsets` for the batches of the `open` transactions. `upcoming` are the
/// batches after the gap.
pub(super) async fn find_ended(
    reader: &SourceReader<'_>,
    open: Vec<CopiedTransaction>,
    offsets: std::ops::Range<Offset>,
    upcoming: &[SourceBatch],
) -> Result<EndedTransactions, CopyFault> {
    let mut open: BTreeMap<_, _> = open.into_iter().map(|it| (it.producer_id, it)).collect();
    let next_batches: BTreeMap<_, _> = upcoming.iter().rev().map(|it| (it.header.producer_id, it)).collect();
    // An abort exposes no record, whichever transaction it belongs to.
    open.retain(|id, _| !next_batches.get(id).is_some_and(|next| next.is_abort()));
    let (mut next, mut bytes) = (offsets.start, 1);
    while let Some(from) = open.values().map(|it| it.first.max(next)).min().filter(|from| *from < offsets.end) {
        for SourceBatch { header, .. } in reader.batches(from, bytes).await? {
            next = header.next_offset();
            let is_copied = header.base_offset < offsets.end.0 && !header.is_control();
            match open.get(&header.producer_id).filter(|it| is_copied && it.first < next) {
                Some(_) if header.is_transactional() => _ = open.remove(&header.producer_id),
                Some(it) => return Ok(EndedTransactions { removed: Vec::new(), converted: Some(it.first) }),
                None => {}
            }
        }
        bytes = SEARCH_BYTES;
    }
    Ok(EndedTransactions { removed: open.into_values().collect(), converted: None })
}
