//! Compares a segment that a list does not name with the records that the list has.

use std::rc::Rc;

use ailurus_rt::{self as rt, ObjectStoreError};

use crate::block::RemoteBatch;
use crate::error::TierError;
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::TierRow;
use crate::tree::TierTree;

/// The relation between an unlisted segment and a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SegmentContainment {
    /// The list has each readable batch of the segment, unless it was deleted or compacted.
    Contained,
    /// The list ends before the segment does, or is damaged where the segment may be intact.
    Undecided,
    /// The list has other records at the offsets of the segment.
    Different,
}

/// Reads the `segment` of an object's directory, and the same offsets in the list of `root`.
///
/// # Errors
/// The store does not answer.
pub async fn containment(
    root: &TierRoot,
    segment: TierRow,
    cache: &Rc<SectionCache>,
) -> Result<SegmentContainment, ObjectStoreError> {
    if segment.end > root.end() {
        return Ok(SegmentContainment::Undecided);
    }
    let unlisted = TierRoot::empty(root.partition(), segment.base, 0).with_rows(vec![segment], &[]);
    let (listed, unlisted) = (TierTree::new(root, cache), TierTree::new(&unlisted, cache));
    let mut from = root.position().rewritten_below.max(segment.base);
    while from < segment.end {
        let (row, block) = match unlisted.next_block(from, segment.end).await {
            Ok(found) => found,
            Err(TierError::Store(error)) => return Err(error),
            Err(TierError::Damaged { offsets, .. }) => {
                from = offsets.end;
                continue;
            }
        };
        let batches: Vec<RemoteBatch> = block.batches().filter(|batch| batch.header.next_offset() > from).collect();
        match has_all(listed, &batches).await {
            Ok(true) => from = row.end,
            Ok(false) => return Ok(SegmentContainment::Different),
            Err(TierError::Damaged { .. }) => return Ok(SegmentContainment::Undecided),
            Err(TierError::Store(error)) => return Err(error),
        }
        rt::yield_if_needed().await;
    }
    Ok(SegmentContainment::Contained)
}

/// Returns whether `tree` has each of `batches`, which are ordered and end within its list.
async fn has_all(tree: TierTree<'_>, mut batches: &[RemoteBatch]) -> Result<bool, TierError> {
    while let Some(first) = batches.first() {
        let Some(row) = tree.find_block(first.header.last_offset(), &|_| true).await? else { return Ok(false) };
        let (here, later) = batches.split_at(batches.partition_point(|batch| batch.header.last_offset() < row.end));
        let block = tree.block(&row).await?;
        let mut listed = block.batches();
        if !here.iter().all(|batch| listed.any(|other| other.bytes == batch.bytes)) {
            return Ok(false);
        }
        batches = later;
    }
    Ok(true)
}
