//! Ends a list of objects at a point in time, for a restore.

use ailurus_model::Offset;
use ailurus_record::{BatchHeader, Judge, Limits, RecordFacts, Retained, Workspace, retain};
use bytes::Bytes;

use crate::block::RemoteBatch;
use crate::error::TierError;
use crate::names::ObjectName;
use crate::object::{ObjectSizes, RemoteSegmentBuilder, own_object};
use crate::root::TierRoot;
use crate::row::TierRow;
use crate::tree::TierTree;

/// The place of the first record of a list that is later than some time.
#[derive(Clone, Debug)]
pub struct TierCut {
    /// The offset at which the shortened list ends.
    pub end: Offset,
    /// The size of the records that it loses.
    pub dropped_bytes: u64,
    /// The number of records that it loses before `end`, in its last batch.
    pub dropped_records: u32,
    /// The batch at the cut, without its records after the time. It keeps its range of offsets.
    last: Option<RemoteBatch>,
}

impl TierCut {
    /// Finds the first record whose timestamp is after `time_ms`. Returns `None` if there is none.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn find(tree: TierTree<'_>, time_ms: i64, space: &impl Workspace) -> Result<Option<TierCut>, TierError> {
        let (root, mut from) = (tree.root(), tree.root().start());
        while let Some(row) = tree.find_block(from, &|row| row.max_timestamp > time_ms).await? {
            let mut dropped_bytes = root.rows().last().map_or(0, TierRow::bytes_through) - row.bytes_before;
            for batch in tree.block(&row).await?.batches() {
                let RemoteBatch { header, bytes, .. } = &batch;
                if header.max_timestamp > time_ms && header.next_offset() > from {
                    let last = earlier_part(&batch, time_ms, space).await;
                    let last = last.map_err(|_| TierError::damaged(&row, "has an unreadable batch"))?;
                    let end = if last.is_some() { header.next_offset() } else { Offset(header.base_offset).max(from) };
                    let kept = last.as_ref();
                    let dropped_bytes = dropped_bytes.saturating_sub(kept.map_or(0, |it| it.bytes.len() as u64));
                    let dropped_records = kept.map_or(0, |it| header.records_count.abs_diff(it.header.records_count));
                    return Ok(Some(TierCut { end, dropped_bytes, dropped_records, last }));
                }
                dropped_bytes -= bytes.len() as u64;
            }
            from = row.end;
        }
        Ok(None)
    }

    /// Returns the shortened list, and the name and the content of its last object if that is new.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn apply(
        self,
        tree: TierTree<'_>,
        id: u128,
        sizes: ObjectSizes,
    ) -> Result<(TierRoot, Option<(ObjectName, Vec<Bytes>)>), TierError> {
        let root = tree.root();
        let cut = tree.find_segment(self.end.plus(-1).max(root.start()), &|_| true).await?;
        let base = cut.expect("the cut is in the list").base.min(root.own_end()).max(root.start());
        let rows = tree.unfolded(&[base]).await?.rows().iter().filter(|row| row.end <= base).copied().collect();
        let (before, mut segment) = (root.shortened(rows, base), RemoteSegmentBuilder::new(base, sizes.block_bytes, 0));
        while segment.end() < self.end {
            let from = segment.end();
            let (row, block) = tree.next_block(from, self.end).await?;
            segment.inherit_age(&row);
            for batch in block.batches().filter(|batch| (from..self.end).contains(&batch.header.last_offset())) {
                segment.push(self.last.as_ref().filter(|_| batch.header.next_offset() == self.end).unwrap_or(&batch));
            }
            segment.skip_to(row.end.min(self.end));
        }
        if segment.is_empty() {
            return Ok((before, None));
        }
        let (name, parts, root) = own_object(&before, segment, id, sizes);
        Ok((root, Some((name, parts))))
    }
}

/// Returns the records of `batch` before its first one that is later than `time_ms`, if it has any.
async fn earlier_part(
    batch: &RemoteBatch,
    time_ms: i64,
    space: &impl Workspace,
) -> Result<Option<RemoteBatch>, ailurus_record::RecordError> {
    let mut judge = UntilTime { time_ms, has_passed: false };
    Ok(match retain(&batch.bytes, &Limits::STORED, space, 0, u32::MAX, &mut judge).await? {
        Retained::Rewritten(bytes) => Some(RemoteBatch { header: BatchHeader::parse(&bytes)?, bytes, ..*batch }),
        Retained::Unchanged => Some(batch.clone()),
        Retained::Emptied(_) => None,
    })
}

/// Keeps the records before the first one that is later than `time_ms`.
struct UntilTime {
    time_ms: i64,
    has_passed: bool,
}

impl Judge for UntilTime {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, record: &RecordFacts) -> bool {
        self.has_passed |= record.timestamp > self.time_ms;
        !self.has_passed
    }

    fn sets_delete_horizon(&self) -> bool {
        false
    }
}
