//! Follows a partition for work that copies its records elsewhere.
//!
//! Invariant: a cursor returns only batches that no failure can take back, and whose transactions
//! are decided. It returns them in the order of the log, each one once.

use std::ops::Range;

use ailurus_base::HashSet;
use ailurus_model::Offset;
use ailurus_record::BatchHeader;
use ailurus_settings::IsolationLevel::ReadCommitted;
use ailurus_tier::RemoteBatch;
use bytes::Bytes;

use crate::Partition;
use crate::read::{AbortedTransaction, PartitionReadError, ReadOutcome, ReadSource};

/// A position in a range of stable, committed records.
pub struct StableCursor<'a> {
    partition: &'a Partition,
    remaining: Range<Offset>,
}

impl Partition {
    /// Returns the offset up to which records are both stable and committed. With `write.caching`,
    /// consumers may read further.
    pub fn committed_stable_end(&self) -> Offset {
        self.stable_below(self.replica().committed_end())
    }

    /// Returns a cursor over `offsets`, which end between two batches, and not after
    /// [`Partition::committed_stable_end`].
    pub fn follow(&self, offsets: Range<Offset>) -> StableCursor<'_> {
        StableCursor { partition: self, remaining: offsets }
    }
}

impl StableCursor<'_> {
    /// Returns the offsets that the cursor has not passed.
    pub fn remaining(&self) -> Range<Offset> {
        self.remaining.clone()
    }

    /// Returns the next batches, including markers and aborted ones, and moves past them. They have
    /// at most `max_bytes`, unless the first one is larger. A step may find no batch, so only
    /// [`StableCursor::remaining`] shows the end. A step that is dropped does not move the cursor.
    ///
    /// # Errors
    /// [`PartitionReadError`]. It is `NotLeader` also if this replica does not know all of the
    /// offsets to be stable and committed.
    pub async fn advance(&mut self, max_bytes: usize) -> Result<ReadOutcome<Vec<RemoteBatch>>, PartitionReadError> {
        let (partition, Range { start: from, end }) = (self.partition, self.remaining());
        let committed_end = partition.replica().committed_end();
        let outcome = match partition.source_of(from) {
            ReadSource::Disk => {
                partition.read_disk(from..end, ReadCommitted, max_bytes, true).await.map(ReadOutcome::Batches)
            }
            ReadSource::Store => Box::pin(partition.remote().read(from, ReadCommitted, max_bytes, true)).await,
        };
        let read = match outcome {
            Ok(ReadOutcome::Batches(read)) => read,
            Ok(ReadOutcome::Waiting) => return Ok(ReadOutcome::Waiting),
            // The next step reads from the store.
            Err(PartitionReadError::OutOfRange) if partition.has_left_disk(from) => {
                return Ok(ReadOutcome::Batches(Vec::new()));
            }
            Err(error) => return Err(error),
        };
        if read.last_stable.min(committed_end) < end {
            return Err(PartitionReadError::NotLeader);
        }
        // A read from the store has no upper limit.
        let is_within = |batch: &RemoteBatch| batch.header.base_offset < end.0;
        let batches: Vec<_> = mark_aborted(read.batches, read.aborted).take_while(is_within).collect();
        self.remaining.start = batches.last().map_or(end, |batch| batch.header.next_offset());
        Ok(ReadOutcome::Batches(batches))
    }
}

/// Iterates over the `batches` of one read, and tells for each whether it belongs to one of the
/// `aborted` transactions of that read.
pub fn mark_aborted(batches: Vec<Bytes>, mut aborted: Vec<AbortedTransaction>) -> impl Iterator<Item = RemoteBatch> {
    aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
    let mut aborting = HashSet::default();
    batches.into_iter().map(move |bytes| {
        let header = BatchHeader::parse(&bytes).expect("the log returns whole batches");
        while let Some(begun) = aborted.pop_if(|transaction| transaction.first_offset <= header.last_offset()) {
            aborting.insert(begun.producer_id);
        }
        if header.is_control() {
            aborting.remove(&header.producer_id);
        }
        let is_aborted = header.is_transactional() && aborting.contains(&header.producer_id);
        RemoteBatch { header, bytes, is_aborted }
    })
}
