//! Reads the log for a fetch, and offers its batches to the window of a share-partition.
//!
//! The window may change during a read. This is harmless: the read yields only facts about the log,
//! and the window decides afterwards.

use std::ops::Range;

use ailurus_model::Offset;
use ailurus_partition::{AbortedTransaction, Partition, PartitionReadError, mark_aborted};
use ailurus_rt as rt;
use ailurus_settings::IsolationLevel;
use ailurus_stm::Tick;
use bytes::Bytes;

use super::delivery::{Acquired, FetchDemand};
use super::error::ShareError;
use super::partition::SharePartition;
use super::window::{ShareWindow, WindowConfig};

/// Size of the smallest read, in bytes. It covers a few control batches before the wanted record.
const READ_BYTES_MIN: u64 = 4096;

/// The records that a fetch has acquired from one share-partition.
#[derive(Default, Debug)]
pub struct Delivery {
    /// Whole batches, each with at least one acquired offset.
    pub batches: Vec<Bytes>,
    /// Total size of the batches in bytes.
    pub bytes: usize,
    /// The acquired offsets, in ascending order.
    pub acquired: Vec<Acquired>,
}

/// Consecutive batches of the log.
struct Stretch {
    /// The offsets of each batch, with its bytes if it has records to deliver.
    batches: Vec<(Range<Offset>, Option<Bytes>)>,
    /// The offset up to which the log was read. Offsets without a batch have no records.
    end: Offset,
}

/// The state of one fetch at one share-partition.
struct ShareReader<'a> {
    demand: &'a mut FetchDemand,
    bytes_max: usize,
    at_least_one: bool,
    /// The offset after the last batch that was offered.
    next: Offset,
    delivery: Delivery,
}

impl SharePartition {
    /// Acquires available records, and subtracts them from `demand`. The batches have at most
    /// `bytes_max` bytes. With `at_least_one`, the first batch is returned even if it is larger.
    ///
    /// # Errors
    /// [`ShareError`], if no record was acquired before the error.
    pub async fn acquire(
        &self,
        demand: &mut FetchDemand,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<Delivery, ShareError> {
        let mut reader =
            ShareReader { demand, bytes_max, at_least_one, next: Offset::ZERO, delivery: Delivery::default() };
        let _turn = self.reading.acquire(1).await;
        loop {
            match self.read_and_offer(&mut reader).await {
                Ok(true) => rt::yield_if_needed().await,
                Err(error) if reader.delivery.acquired.is_empty() => return Err(error),
                Ok(false) | Err(_) => return Ok(reader.delivery),
            }
        }
    }

    /// Reads the first available records. Returns whether the fetch can take more.
    async fn read_and_offer(&self, reader: &mut ShareReader<'_>) -> Result<bool, ShareError> {
        let Some(wanted) = self.available(reader.demand.holder, reader.next)?.filter(|_| reader.demand.records > 0)
        else {
            return Ok(false);
        };
        let records = wanted.end.since(wanted.start).min(reader.demand.records).unsigned_abs();
        let space = reader.bytes_max.saturating_sub(reader.delivery.bytes);
        let bytes_max = space.min(records.saturating_mul(self.record_bytes.get()).max(READ_BYTES_MIN) as usize);
        let stretch =
            match read(&*self.partition()?, self.config().share_isolation_level, wanted.start, bytes_max).await {
                Ok(Some(stretch)) => stretch,
                // The start of the log has moved during the read, or the records are still in the
                // object store. The next attempt finds them.
                Err(PartitionReadError::OutOfRange) | Ok(None) => return Ok(false),
                Err(PartitionReadError::NotLeader) => return Err(ShareError::NotLeader),
                Err(error) => return Err(ShareError::Read(error)),
            };
        self.record_bytes.set(stretch.record_bytes().unwrap_or(self.record_bytes.get()));
        reader.next = wanted.start;
        // If the share-partition has ended, the next call of `available` reports it.
        Ok(self.change(|window, now, rules| reader.offer(window, now, rules, stretch)).unwrap_or(true))
    }
}

impl ShareReader<'_> {
    /// Offers the batches to the window. Returns whether the fetch can take more.
    fn offer(&mut self, window: &mut ShareWindow, now: Tick, rules: WindowConfig, stretch: Stretch) -> bool {
        for (offsets, batch) in stretch.batches {
            let Some(batch) = batch else { continue };
            let is_first = self.at_least_one && self.delivery.batches.is_empty();
            let fits = is_first || self.delivery.bytes + batch.len() <= self.bytes_max;
            if !window.skip(rules, self.next..offsets.start) || !fits {
                return false;
            }
            let wanted_before = self.demand.records;
            let takes_more = window.acquire(now, rules, offsets.clone(), self.demand, &mut self.delivery.acquired);
            if self.demand.records < wanted_before {
                self.delivery.bytes += batch.len();
                self.delivery.batches.push(batch);
            }
            if !takes_more {
                return false;
            }
            self.next = offsets.end;
        }
        window.skip(rules, std::mem::replace(&mut self.next, stretch.end)..stretch.end)
    }
}

impl Stretch {
    /// Returns the average size of an offset in the batches with records, in bytes.
    fn record_bytes(&self) -> Option<u64> {
        let sizes = self
            .batches
            .iter()
            .filter_map(|(offsets, batch)| Some((offsets.end.since(offsets.start), batch.as_ref()?.len())));
        let (offsets, bytes) = sizes.fold((0, 0), |sum, size| (sum.0 + size.0.unsigned_abs(), sum.1 + size.1 as u64));
        bytes.checked_div(offsets).map(|average| average + 1)
    }
}

/// Reads at least one batch, unless the log has no visible record from `from` on. Returns `None`
/// if the records are on their way from the object store.
async fn read(
    partition: &Partition,
    level: IsolationLevel,
    from: Offset,
    bytes_max: usize,
) -> Result<Option<Stretch>, PartitionReadError> {
    let Some(read) = partition.read(from, level, bytes_max, true).await?.ready() else { return Ok(None) };
    let visible_end = match level {
        IsolationLevel::ReadUncommitted => read.high_watermark,
        IsolationLevel::ReadCommitted => read.last_stable,
    };
    let batches = classify(read.batches, read.aborted);
    let end = batches.last().map_or(visible_end.max(from), |(offsets, _)| offsets.end);
    Ok(Some(Stretch { batches, end }))
}

/// Returns each batch's offsets, with its bytes unless it is a control batch, empty or aborted.
fn classify(batches: Vec<Bytes>, aborted: Vec<AbortedTransaction>) -> Vec<(Range<Offset>, Option<Bytes>)> {
    let classified = mark_aborted(batches, aborted).map(|batch| {
        let header = batch.header;
        let has_records = header.records_count > 0 && !header.is_control() && !batch.is_aborted;
        (Offset(header.base_offset)..header.next_offset(), has_records.then_some(batch.bytes))
    });
    classified.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::Term;
    use ailurus_record::BatchBuilder;

    #[test]
    fn only_batches_of_transactions_that_are_not_aborted_are_delivered() {
        // Each batch is a producer id, and whether the batch is its marker.
        let log = [(1, false), (2, false), (1, false), (1, true), (1, false), (2, true), (1, true), (1, false)];
        let batch = |((producer, is_marker), offset): ((i64, bool), i64)| {
            let batch = BatchBuilder::new().at(Offset(offset), Term(1)).producer(producer, 0, 0).transactional();
            let mut batch = if is_marker { batch.control() } else { batch };
            batch.push(0, None, None, &[]);
            batch.build()
        };
        let aborted = [7, 0].map(|first| AbortedTransaction { producer_id: 1, first_offset: Offset(first) });
        let classified = classify(log.into_iter().zip(0..).map(batch).collect(), aborted.into());
        let delivered = classified.iter().filter(|(_, batch)| batch.is_some()).map(|(offsets, _)| offsets.start.0);
        assert_eq!(delivered.collect::<Vec<_>>(), [1, 4]);
    }
}
