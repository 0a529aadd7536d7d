//! Finds records of the remote tier by their timestamps. The store is asked only if the root says
//! that the record may be before the local start.

use std::ops::Range;
use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_record::record::find_max_timestamp_within;
use ailurus_record::{Limits, RecordError, RecordTime, find_by_time};
use ailurus_rt::{self as rt, ObjectStoreError};
use ailurus_storage::{Background, or_start};
use ailurus_tier::{RemoteBatch, TierError, TierRow, TierTree};

use super::RemoteTier;
use crate::{OffsetAt, PartitionReadError};

/// Time limit of a search. It is below the time for which clients wait by default.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(20);

impl RemoteTier<'_> {
    /// Returns the first record in `offsets` whose timestamp is `timestamp` or later.
    pub(crate) async fn find_by_time(
        self,
        offsets: Range<Offset>,
        timestamp: i64,
    ) -> Result<Option<OffsetAt>, PartitionReadError> {
        self.search(async |tree| find_by_timestamp(tree, offsets.clone(), timestamp).await).await
    }

    /// Returns the first record in `offsets` with the largest timestamp, if that is at least
    /// `least`.
    pub(crate) async fn find_max_timestamp(
        self,
        offsets: Range<Offset>,
        least: i64,
    ) -> Result<Option<OffsetAt>, PartitionReadError> {
        self.search(async |tree| find_max_timestamp(tree, offsets.clone(), least).await).await
    }

    /// Runs `search`, and repeats it if it has met an object that may have left the list meanwhile.
    async fn search(
        self,
        search: impl AsyncFn(TierTree<'_>) -> Result<Option<OffsetAt>, TierError>,
    ) -> Result<Option<OffsetAt>, PartitionReadError> {
        let late = || TierError::Store(ObjectStoreError::Unavailable("a search by time takes too long".to_owned()));
        let attempts = async {
            loop {
                let ((remote, root), term) = (self.readable()?, self.partition.leader_epoch());
                match search(TierTree::new(&root, &remote.cache)).await {
                    Err(TierError::Damaged { .. })
                        if !self.confirm_leadership(term).await || self.root().as_ref() != Some(&root) => {}
                    found => return found.map_err(|error| self.read_error(&error)),
                }
            }
        };
        rt::timeout(SEARCH_TIME_MAX, attempts).await.unwrap_or_else(|_| Err(self.read_error(&late())))
    }
}

async fn find_by_timestamp(
    tree: TierTree<'_>,
    Range { start: mut from, end }: Range<Offset>,
    timestamp: i64,
) -> Result<Option<OffsetAt>, TierError> {
    let is_wanted = |row: &TierRow| row.base < end && row.max_timestamp >= timestamp;
    while let Some(row) = tree.find_block(from, &is_wanted).await? {
        for batch in tree.block(&row).await?.batches() {
            let found = find_by_time(&batch.bytes, timestamp, from, &Limits::STORED, &Background).await;
            if let Some(found) = located(&row, &batch, from, found)? {
                return Ok(Some(found).filter(|found| found.offset < end));
            }
            rt::yield_if_needed().await;
        }
        from = row.end;
    }
    Ok(None)
}

/// Reads the block at the start, whose deleted records must not count. For the other blocks the
/// rows have the largest timestamp.
async fn find_max_timestamp(
    tree: TierTree<'_>,
    offsets: Range<Offset>,
    least: i64,
) -> Result<Option<OffsetAt>, TierError> {
    let is_wanted = |row: &TierRow| row.base < offsets.end && row.max_timestamp >= least;
    let Some(first) = tree.find_block(offsets.start, &is_wanted).await? else { return Ok(None) };
    let mut largest = tree.max_timestamp(first.end..offsets.end).await?;
    for batch in tree.block(&first).await?.batches() {
        if batch.header.max_timestamp > largest && batch.header.next_offset() > offsets.start {
            let within = offsets.start..first.end;
            let found = find_max_timestamp_within(&batch.bytes, within, &Limits::STORED, &Background).await;
            largest = located(&first, &batch, offsets.start, found)?.map_or(largest, |it| it.timestamp.max(largest));
        }
        rt::yield_if_needed().await;
    }
    if largest < least { Ok(None) } else { find_by_timestamp(tree, offsets, largest).await }
}

/// Completes the result of a search in one batch.
fn located(
    row: &TierRow,
    batch: &RemoteBatch,
    from: Offset,
    found: Result<Option<RecordTime>, RecordError>,
) -> Result<Option<OffsetAt>, TierError> {
    let found = or_start(&batch.bytes, from, found).map_err(|_| TierError::damaged(row, "has an unreadable batch"))?;
    let epoch = Some(Term(batch.header.partition_leader_epoch));
    Ok(found.map(|RecordTime { offset, timestamp }| OffsetAt { offset, timestamp, epoch }))
}
