//! Reads a partition: batches, and offsets by timestamp.

use std::ops::Range;

use ailurus_model::{Offset, Term};
use ailurus_record::is_filler;
use ailurus_replica::ReplicaRole;
use ailurus_storage::{self as storage, AbortIndex, DamagedRange, SegmentError};
use bytes::Bytes;

use crate::Partition;

/// Number of markers, about 40 bytes each, up to which a partition keeps the result of a search for
/// the next fetch.
const LOOKAHEAD_KEPT_MAX: usize = 4096;

/// Batches, and the positions that a fetch response contains.
#[derive(Debug)]
pub struct BatchesRead {
    /// Whole batches as they are stored. The first one contains the requested offset.
    pub batches: Vec<Bytes>,
    /// Total size of the batches in bytes.
    pub bytes: usize,
    /// The high watermark at the time of the read.
    pub high_watermark: Offset,
    /// The first offset that is still retained.
    pub log_start: Offset,
    /// The offset at which the next read from the disk continues.
    next: Offset,
}

/// The result of a read with `read_committed`.
#[derive(Debug)]
pub struct CommittedRead {
    /// The batches, including markers and the batches of aborted transactions.
    pub read: BatchesRead,
    /// The last stable offset at the time of the read. All batches are before it.
    pub last_stable: Offset,
    /// The aborted transactions among the batches, ordered by their first offset.
    pub aborted: Vec<AbortedTransaction>,
}

/// A transaction whose batches a consumer skips: those of its producer from `first_offset` up to
/// the producer's next marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The offset of its first record. For an old transaction that began before the read, this may
    /// be the offset of its first batch in the read.
    pub first_offset: Offset,
}

/// The result of comparing a consumer's position with the log (KIP-595).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Divergence {
    /// The records that the consumer has read are those of this log.
    None,
    /// The logs agree only up to this epoch, which ends at this offset.
    At(Term, Offset),
    /// This log has not reached the consumer's epoch, so the two cannot be compared.
    UnknownEpoch,
}

/// The reason why a read failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PartitionReadError {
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
    /// KAFKA_STORAGE_ERROR: the disk or the object store failed, or damaged records are being
    /// repaired.
    Storage,
    /// The records are on their way from the object store. The partition's waiters are notified
    /// when the read can be repeated.
    Pending,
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

impl BatchesRead {
    /// Removes the fillers of a mirrored log, except for one that alone advances the reader to
    /// `below`. Returns whether a batch is left.
    #[cold]
    fn remove_fillers(&mut self, below: Offset) -> bool {
        let last = self.batches.last().cloned();
        self.batches.retain(|batch| !is_filler(batch));
        if self.batches.is_empty() && self.next >= below {
            self.batches.extend(last);
        }
        !self.batches.is_empty()
    }
}

impl Partition {
    /// Reads whole batches from `from` on, up to the high watermark and up to `max_bytes`. With
    /// `at_least_one`, the first batch is returned even if it is larger.
    ///
    /// On a follower, the end of its committed records takes the place of the high watermark.
    ///
    /// # Errors
    /// [`PartitionReadError`].
    pub async fn read(
        &self,
        from: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<BatchesRead, PartitionReadError> {
        if from < self.local_start() {
            return Ok(Box::pin(self.read_tiered(from, max_bytes, at_least_one, false)).await?.read);
        }
        let read = self.read_below(from, Offset(i64::MAX), max_bytes, at_least_one).await;
        self.served(from, read)
    }

    /// Like [`Partition::read`], but only up to the last stable offset. Also returns which of the
    /// batches were aborted.
    ///
    /// # Errors
    /// [`PartitionReadError`].
    pub async fn read_committed(
        &self,
        from: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<CommittedRead, PartitionReadError> {
        if from < self.local_start() {
            return Box::pin(self.read_tiered(from, max_bytes, at_least_one, true)).await;
        }
        match self.read_local_committed(from..Offset(i64::MAX), max_bytes, at_least_one).await {
            Ok(committed) => Ok(CommittedRead { read: self.served(from, Ok(committed.read))?, ..committed }),
            Err(error) => Err(self.unless_tiered(from, error)),
        }
    }

    /// Counts a consumer's read from the disk.
    #[inline]
    fn served(
        &self,
        from: Offset,
        read: Result<BatchesRead, PartitionReadError>,
    ) -> Result<BatchesRead, PartitionReadError> {
        let read = read.map_err(|error| self.unless_tiered(from, error))?;
        self.replica().log().reader().note_consumer(from, read.next);
        if read.bytes > 0 {
            self.count_read(read.bytes);
        }
        Ok(read)
    }

    /// Lets a reader try again whose records have left the disk for the object store meanwhile.
    #[cold]
    fn unless_tiered(&self, from: Offset, error: PartitionReadError) -> PartitionReadError {
        if error == PartitionReadError::OutOfRange && (self.log_start()..self.local_start()).contains(&from) {
            self.replica().notify_readers();
            return PartitionReadError::Pending;
        }
        error
    }

    /// Reads from an offset before the local start.
    async fn read_tiered(
        &self,
        from: Offset,
        max_bytes: usize,
        at_least_one: bool,
        is_committed: bool,
    ) -> Result<CommittedRead, PartitionReadError> {
        let (log_start, high_watermark) = (self.log_start(), self.readable_end()?);
        if from < log_start {
            return Err(PartitionReadError::OutOfRange);
        }
        let last_stable = self.stable_below(high_watermark);
        let Some(remote) = self.read_remote(from, max_bytes, at_least_one)? else {
            let local = self.local_start()..Offset(i64::MAX);
            let read = match is_committed {
                true => self.read_local_committed(local, max_bytes, at_least_one).await,
                false => {
                    let read = self.read_below(local.start, local.end, max_bytes, at_least_one).await;
                    read.map(|read| CommittedRead { read, last_stable, aborted: Vec::new() })
                }
            };
            return read.map_err(|error| self.unless_tiered(from, error));
        };
        let bytes = remote.batches.iter().map(Bytes::len).sum();
        self.count_read(bytes);
        let read = BatchesRead { batches: remote.batches, bytes, high_watermark, log_start, next: from };
        Ok(CommittedRead { read, last_stable, aborted: remote.aborted })
    }

    /// Like [`Partition::read_committed`], for `offsets` on the disk.
    pub(crate) async fn read_local_committed(
        &self,
        Range { start: from, end }: Range<Offset>,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<CommittedRead, PartitionReadError> {
        loop {
            let last_stable = self.fetchable_stable_end().ok_or(PartitionReadError::NotLeader)?;
            let index = self.producers().transactions().aborts_within(&(from..last_stable));
            let revision = (!index.is_empty()).then(|| self.replica().log().revision());
            let read = self.read_below(from, last_stable.min(end), max_bytes, at_least_one).await?;
            if revision.is_none() || ailurus_rt::planted!("leave aborted transactions out of a fetch") {
                return Ok(CommittedRead { read, last_stable, aborted: Vec::new() });
            }
            let aborted = Box::pin(self.aborted_among(&read.batches, &index)).await;
            // Otherwise compaction may have removed a marker since its batches were read.
            if revision == Some(self.replica().log().revision()) {
                return Ok(CommittedRead { read, last_stable, aborted: aborted? });
            }
        }
    }

    async fn aborted_among(
        &self,
        batches: &[Bytes],
        index: &AbortIndex,
    ) -> Result<Vec<AbortedTransaction>, PartitionReadError> {
        let mut lookahead = self.lookahead.take().unwrap_or_default();
        let aborted = lookahead.aborted_among(self.replica().log(), batches, index).await;
        if lookahead.count() <= LOOKAHEAD_KEPT_MAX {
            self.lookahead.set(Some(lookahead));
        }
        let aborted = aborted.map_err(|error| self.read_error(&error))?.into_iter();
        Ok(aborted.map(|(producer_id, first_offset)| AbortedTransaction { producer_id, first_offset }).collect())
    }

    /// Returns the last stable offset: all transactions with records before it have their marker
    /// before the high watermark. It is never before the log start. `None` if the partition does
    /// not lead.
    pub fn last_stable_offset(&self) -> Option<Offset> {
        self.high_watermark().map(|high_watermark| self.stable_below(high_watermark))
    }

    /// Compares this log with that of a consumer whose last record has `epoch` and whose next
    /// offset is `offset`.
    #[inline]
    pub fn divergence(&self, epoch: Term, offset: Offset) -> Divergence {
        match self.epoch_end(epoch) {
            None => Divergence::UnknownEpoch,
            Some((known, end)) if known < epoch || end < offset => Divergence::At(known, end),
            Some(_) => Divergence::None,
        }
    }

    /// Returns the end of the records that a consumer can read: the last stable offset with
    /// `read_committed`, otherwise the high watermark. Returns `None` if this replica does not
    /// lead.
    pub fn consumer_end(&self, read_committed: bool) -> Option<Offset> {
        if read_committed { self.last_stable_offset() } else { self.high_watermark() }
    }

    /// Returns the last stable offset that belongs to the high watermark of a [`BatchesRead`].
    pub fn stable_below(&self, high_watermark: Offset) -> Offset {
        let producers = self.producers();
        let stable = match producers.transactions() {
            transactions if transactions.is_empty() => return high_watermark,
            transactions if self.is_leader() => transactions.stable_below(high_watermark),
            transactions => transactions.known_stable_below(high_watermark),
        };
        stable.max(self.local_start()).min(high_watermark)
    }

    async fn read_below(
        &self,
        from: Offset,
        below: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<BatchesRead, PartitionReadError> {
        let (log_start, high_watermark) =
            (self.log_start(), self.fetchable_end().ok_or(PartitionReadError::NotLeader)?);
        let below = below.min(high_watermark);
        // Offsets between the high watermark and the log's end are valid, but there is nothing to
        // read yet.
        if from < self.local_start() || from > self.replica().next_offset() {
            return Err(self.read_error(&storage::LogReadError::OutOfRange));
        }
        let mut read = BatchesRead { batches: Vec::new(), bytes: 0, high_watermark, log_start, next: from };
        if from >= below || (max_bytes == 0 && !at_least_one) {
            return Ok(read);
        }
        loop {
            let found = self.replica().log().reader().read(read.next, below, max_bytes, at_least_one).await;
            let found = found.map_err(|error| self.read_error(&error))?;
            (read.batches, read.next) = (found.batches, found.next);
            if !read.batches.iter().any(|batch| is_filler(batch)) || read.remove_fillers(below) {
                break;
            }
        }
        read.bytes = read.batches.iter().map(Bytes::len).sum();
        Ok(read)
    }

    /// Returns the damaged records that readers have found, and those in the segment that holds
    /// `at`.
    ///
    /// # Errors
    /// An I/O error.
    pub async fn damage(&self, at: Option<Offset>) -> Result<Vec<DamagedRange>, SegmentError> {
        self.replica().log().repair().damage(at).await
    }

    /// Permanently removes the damaged records that [`Partition::damage`] returns, and returns
    /// them. All other records are kept.
    ///
    /// # Errors
    /// An I/O error, or the disk is full.
    pub async fn skip_damage(&self, at: Option<Offset>) -> Result<Vec<DamagedRange>, SegmentError> {
        let skipped = self.replica().log().repair().skip_damage(at).await?;
        for damage in &skipped {
            tracing::warn!(partition = %self.id(), from = %damage.from, to = %damage.to, "damaged records were removed");
        }
        Ok(skipped)
    }

    /// Returns the approximate number of bytes that a read from `from` would return. It is precise
    /// enough to decide whether a fetch waits.
    pub fn readable_bytes(&self, from: Offset) -> u64 {
        match self.fetchable_end() {
            Some(high_watermark) if from < high_watermark => self.bytes_between(from, high_watermark),
            _ => 0,
        }
    }

    /// Like [`Partition::readable_bytes`], for [`Partition::read_committed`].
    pub fn stable_bytes(&self, from: Offset) -> u64 {
        match self.fetchable_stable_end() {
            Some(last_stable) if from < last_stable => self.bytes_between(from, last_stable),
            _ => 0,
        }
    }

    /// Records in the object store count as enough for any fetch, unless they are being loaded.
    fn bytes_between(&self, from: Offset, below: Offset) -> u64 {
        match from < self.local_start() {
            true if self.awaits_store(from) => 0,
            true => u64::from(u32::MAX),
            false => self.replica().log().reader().bytes_between(from, below),
        }
    }

    /// Returns the first record whose timestamp is `timestamp` or later, or `None` if there is none
    /// below the high watermark.
    ///
    /// # Errors
    /// [`PartitionReadError`].
    pub async fn offset_for_time(&self, timestamp: i64) -> Result<Option<OffsetAt>, PartitionReadError> {
        let mut searched = self.log_start();
        loop {
            let local_start = self.local_start();
            if searched < local_start {
                match Box::pin(self.find_remote_by_time(searched..local_start, timestamp)).await? {
                    None => searched = local_start,
                    found => return Ok(found),
                }
            }
            let found = self.replica().log().reader().find_by_time(timestamp, self.readable_end()?).await;
            // Otherwise records have left the disk during the search.
            if self.local_start() <= searched.max(self.log_start()) {
                return Ok(found.map_err(|error| self.read_error(&error))?.map(at));
            }
        }
    }

    /// Returns the record with the largest timestamp (KIP-734), or `None` if the log is empty.
    ///
    /// # Errors
    /// [`PartitionReadError`].
    pub async fn offset_of_max_timestamp(&self) -> Result<Option<OffsetAt>, PartitionReadError> {
        let found = self.replica().log().reader().max_timestamp(self.readable_end()?).await;
        let (local, remote) =
            (found.map_err(|error| self.read_error(&error))?.map(at), self.log_start()..self.local_start());
        if remote.is_empty() {
            return Ok(local);
        }
        Ok(Box::pin(self.find_remote_max_timestamp(remote, local.map_or(0, |local| local.timestamp))).await?.or(local))
    }

    /// Returns the offset up to which consumers may fetch from this replica. A follower that hears
    /// no leader has none, because it would present old records as the latest ones.
    fn fetchable_end(&self) -> Option<Offset> {
        self.high_watermark().or_else(|| self.replica().hears_leader().then(|| self.replica().committed_end()))
    }

    fn fetchable_stable_end(&self) -> Option<Offset> {
        self.fetchable_end().map(|end| self.stable_below(end))
    }

    fn readable_end(&self) -> Result<Offset, PartitionReadError> {
        self.high_watermark().ok_or(PartitionReadError::NotLeader)
    }

    fn read_error(&self, error: &storage::LogReadError) -> PartitionReadError {
        match error {
            // The replica has left during the read.
            _ if self.replica().role() == ReplicaRole::Offline => PartitionReadError::NotLeader,
            // The leader may have the records.
            storage::LogReadError::OutOfRange | storage::LogReadError::Damaged(_) if !self.is_leader() => {
                PartitionReadError::NotLeader
            }
            storage::LogReadError::OutOfRange => PartitionReadError::OutOfRange,
            storage::LogReadError::Damaged(damage) if self.replica().may_repair(damage) => PartitionReadError::Storage,
            // Not logged here: the cluster logs each damaged range once, with the topic's name.
            storage::LogReadError::Damaged(damage) => PartitionReadError::Damaged { from: damage.from, to: damage.to },
            error => {
                tracing::error!(partition = %self.id(), %error, "a read failed");
                PartitionReadError::Storage
            }
        }
    }
}

fn at((offset, timestamp, term): (Offset, i64, Term)) -> OffsetAt {
    OffsetAt { offset, timestamp, epoch: Some(term) }
}
