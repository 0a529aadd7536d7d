//! Reads a partition: batches, and offsets by timestamp.

use ailurus_model::{Offset, Term};
use ailurus_replica::Role;
use ailurus_storage::{self as storage, Damage, SegmentError};
use bytes::Bytes;

use crate::Partition;

/// Batches, and the positions that a fetch response contains.
#[derive(Debug)]
pub struct Read {
    /// Whole batches as they are stored. The first one contains the requested offset.
    pub batches: Vec<Bytes>,
    /// Total size of the batches in bytes.
    pub bytes: usize,
    /// The high watermark at the time of the read.
    pub high_watermark: Offset,
    /// The first offset that is still retained.
    pub log_start: Offset,
}

/// The reason why a read failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE: the offset is below the log start or above the log's end.
    OutOfRange,
    /// NOT_LEADER_OR_FOLLOWER: this replica is not the leader, and cannot answer in its place.
    NotLeader,
    /// CORRUPT_MESSAGE: the next record cannot be read, because its bytes are not those that were
    /// written.
    Damaged {
        /// The first offset that cannot be read.
        from: Offset,
        /// The offset at which reading can continue.
        to: Offset,
    },
    /// KAFKA_STORAGE_ERROR: the disk failed, or damaged records are being repaired.
    Storage,
}

/// An offset with the other fields of a ListOffsets response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OffsetAt {
    /// The offset.
    pub offset: Offset,
    /// The record's timestamp; -1 if the response has none.
    pub timestamp: i64,
    /// The leader epoch of the record, if known.
    pub epoch: Option<Term>,
}

impl Partition {
    /// Reads whole batches from `from` on, up to the high watermark and up to `max_bytes`. With
    /// `at_least_one`, the first batch is returned even if it is larger.
    ///
    /// On a follower, the end of its committed records takes the place of the high watermark.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn read(&self, from: Offset, max_bytes: usize, at_least_one: bool) -> Result<Read, ReadError> {
        let (log_start, high_watermark) = (self.log_start(), self.fetchable_end().ok_or(ReadError::NotLeader)?);
        // Offsets between the high watermark and the log's end are valid, but there is nothing to
        // read yet.
        if from < log_start || from > self.replica().next_offset() {
            return Err(self.read_error(&storage::ReadError::OutOfRange));
        }
        let mut read = Read { batches: Vec::new(), bytes: 0, high_watermark, log_start };
        if from >= high_watermark || (max_bytes == 0 && !at_least_one) {
            return Ok(read);
        }
        let found = self.replica().log().read(from, high_watermark, max_bytes, at_least_one).await;
        read.batches = found.map_err(|error| self.read_error(&error))?.batches;
        read.bytes = read.batches.iter().map(Bytes::len).sum();
        self.count_read(read.bytes);
        Ok(read)
    }

    /// Returns the damaged records that readers have found, and those in the segment that holds
    /// `at`.
    ///
    /// # Errors
    /// An I/O error.
    pub async fn damage(&self, at: Option<Offset>) -> Result<Vec<Damage>, SegmentError> {
        self.replica().log().damage(at).await
    }

    /// Permanently removes the damaged records that [`Partition::damage`] returns, and returns
    /// them. All other records are kept.
    ///
    /// # Errors
    /// An I/O error, or the disk is full.
    pub async fn skip_damage(&self, at: Option<Offset>) -> Result<Vec<Damage>, SegmentError> {
        let skipped = self.replica().log().skip_damage(at).await?;
        for damage in &skipped {
            tracing::warn!(partition = %self.id(), from = %damage.from, to = %damage.to, "damaged records were removed");
        }
        Ok(skipped)
    }

    /// Returns the approximate number of bytes that a read from `from` would return. It is precise
    /// enough to decide whether a fetch waits.
    pub fn readable_bytes(&self, from: Offset) -> u64 {
        match self.fetchable_end() {
            Some(high_watermark) if from < high_watermark => self.replica().log().bytes_between(from, high_watermark),
            _ => 0,
        }
    }

    /// Returns the first record whose timestamp is `timestamp` or later, or `None` if there is none
    /// below the high watermark.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn offset_for_time(&self, timestamp: i64) -> Result<Option<OffsetAt>, ReadError> {
        let found = self.replica().log().find_by_time(timestamp, self.readable_end()?).await;
        Ok(found.map_err(|error| self.read_error(&error))?.map(at))
    }

    /// Returns the record with the largest timestamp (KIP-734), or `None` if the log is empty.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn offset_of_max_timestamp(&self) -> Result<Option<OffsetAt>, ReadError> {
        let found = self.replica().log().max_timestamp(self.readable_end()?).await;
        Ok(found.map_err(|error| self.read_error(&error))?.map(at))
    }

    /// Returns the offset up to which consumers may fetch from this replica. A follower that hears
    /// no leader has none, because it would present old records as the latest ones.
    fn fetchable_end(&self) -> Option<Offset> {
        self.high_watermark().or_else(|| self.replica().hears_leader().then(|| self.replica().committed_end()))
    }

    fn readable_end(&self) -> Result<Offset, ReadError> {
        self.high_watermark().ok_or(ReadError::NotLeader)
    }

    fn read_error(&self, error: &storage::ReadError) -> ReadError {
        match error {
            // The replica has left during the read.
            _ if self.replica().role() == Role::Offline => ReadError::NotLeader,
            // The leader may have the records.
            storage::ReadError::OutOfRange | storage::ReadError::Damaged(_) if !self.is_leader() => {
                ReadError::NotLeader
            }
            storage::ReadError::OutOfRange => ReadError::OutOfRange,
            storage::ReadError::Damaged(damage) if self.replica().may_repair(damage) => ReadError::Storage,
            // Not logged here: the cluster logs each damaged range once, with the topic's name.
            storage::ReadError::Damaged(damage) => ReadError::Damaged { from: damage.from, to: damage.to },
            error => {
                tracing::error!(partition = %self.id(), %error, "a read failed");
                ReadError::Storage
            }
        }
    }
}

fn at((offset, timestamp, term): (Offset, i64, Term)) -> OffsetAt {
    OffsetAt { offset, timestamp, epoch: Some(term) }
}
