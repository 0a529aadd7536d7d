//! The batches in a fetch response, and which of them have records for a consumer.
//!
//! A broker returns batches as they are stored. They include markers and aborted transactions, the
//! first one may begin before the requested offset, and the last one may be cut off. Readers decode
//! the records with `ailurus_record`, each within the limits of its own memory.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ailurus_record::{BatchHeader, Batches, RecordError};
use ailurus_wire::Records;
use ailurus_wire::fetch::PartitionData;
use bytes::Bytes;

/// The batches that one fetch has returned for a partition.
#[derive(Clone, Debug, Default)]
pub struct FetchedBatches {
    bytes: Bytes,
    aborted: AbortFilter,
}

/// A whole batch of a response.
#[derive(Clone, Debug)]
pub struct FetchedBatch {
    /// The parsed header.
    pub header: BatchHeader,
    /// All bytes of the batch. Its checksum is not verified yet.
    pub bytes: Bytes,
    /// Whether a consumer gets its records. It gets none of a control batch or an aborted one.
    pub has_consumer_records: bool,
}

impl FetchedBatches {
    /// Takes the batches of a partition in a Fetch response.
    pub fn of(data: &PartitionData) -> Self {
        FetchedBatches::new(data.records.as_ref().map(Records::to_bytes).unwrap_or_default(), AbortFilter::of(data))
    }

    /// Takes consecutive batches, with the transactions among them that were aborted.
    pub fn new(bytes: Bytes, aborted: AbortFilter) -> Self {
        FetchedBatches { bytes, aborted }
    }

    /// Returns the size of the batches, including a last one that is cut off.
    pub fn size_in_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether there is not even a part of a batch.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the whole batches in order. A malformed header ends them with an error.
    pub fn iter(&self) -> impl Iterator<Item = Result<FetchedBatch, RecordError>> {
        let mut aborted = self.aborted.clone();
        Batches::new(&self.bytes).map(move |batch| {
            let (header, bytes) = batch?;
            let has_consumer_records = !aborted.is_aborted(&header) && !header.is_control();
            Ok(FetchedBatch { header, bytes: self.bytes.slice_ref(bytes), has_consumer_records })
        })
    }
}

/// Recognizes the batches of aborted transactions in one read.
#[derive(Clone, Debug, Default)]
pub struct AbortFilter {
    /// The producer id and first offset of each transaction that has not begun, sorted by
    /// descending offset.
    upcoming: Vec<(i64, i64)>,
    /// The producers whose aborted transaction has begun, and has not had its marker.
    aborting: BTreeSet<i64>,
}

impl AbortFilter {
    /// Takes the aborted transactions of a partition in a Fetch response.
    pub fn of(data: &PartitionData) -> Self {
        AbortFilter::new(data.aborted_transactions.iter().flatten().map(|it| (it.producer_id, it.first_offset)))
    }

    /// Takes the producer id and the first offset of each aborted transaction, in any order.
    pub fn new(aborted: impl IntoIterator<Item = (i64, i64)>) -> Self {
        let mut upcoming = Vec::from_iter(aborted);
        upcoming.sort_unstable_by_key(|(_, first)| Reverse(*first));
        AbortFilter { upcoming, aborting: BTreeSet::new() }
    }

    /// Returns whether the next batch has records of an aborted transaction. It must be called for
    /// every batch in order, because a marker ends the transaction of its producer.
    pub fn is_aborted(&mut self, header: &BatchHeader) -> bool {
        while let Some((producer, _)) = self.upcoming.pop_if(|(_, first)| *first <= header.last_offset().0) {
            self.aborting.insert(producer);
        }
        if header.is_control() {
            self.aborting.remove(&header.producer_id);
        }
        header.is_transactional() && self.aborting.contains(&header.producer_id)
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{Offset, Term};
    use ailurus_record::BatchBuilder;

    use super::*;

    /// Builds a batch with one offset from a word: a kind, and the producer id as a digit.
    ///
    /// `t` is transactional, `m` a marker, and `p` outside of transactions. `h` is cut off in its
    /// header, `c` in its records, and `x` has an unknown format.
    fn batch(offset: i64, word: &str) -> Vec<u8> {
        let (kind, producer) = word.split_at(1);
        let builder = BatchBuilder::new().at(Offset(offset), Term(0)).producer(producer.parse().unwrap(), 0, 0);
        let mut builder = match kind {
            "t" => builder.transactional(),
            "m" => builder.transactional().control(),
            _ => builder,
        };
        builder.push(1, None, Some(b"value"), &[]);
        let mut bytes = builder.build().to_vec();
        match kind {
            "h" => bytes.truncate(20),
            "c" => bytes.truncate(bytes.len() - 1),
            "x" => bytes[16] = 9,
            _ => {}
        }
        bytes
    }

    /// Checks the batches from offset 10 on: `+` is visible, `-` is not, and `!` is an error.
    #[track_caller]
    fn check(batches: &str, aborted: &[(i64, i64)], expected: &str) {
        let bytes = Vec::from_iter((10..).zip(batches.split_whitespace()).flat_map(|(at, word)| batch(at, word)));
        let fetched = FetchedBatches::new(bytes.into(), AbortFilter::new(aborted.iter().copied()));
        let sign =
            |batch: Result<FetchedBatch, _>| batch.map_or('!', |it| if it.has_consumer_records { '+' } else { '-' });
        assert_eq!(String::from_iter(fetched.iter().map(sign)), expected);
    }

    #[test]
    fn markers_and_aborted_transactions_are_not_visible() {
        check("t1 t1 m1 p1", &[], "++-+");
        check("t1 t2 t1 m1 m2", &[(1, 10)], "-+---");
        // The transaction has begun before the response, or ends after it.
        check("t1 m1 t1", &[(1, 3)], "--+");
        check("t1 m1 t1 t1", &[(1, 12)], "+---");
        // Compaction has removed its first batch.
        check("p2 t1 m1", &[(1, 10)], "+--");
        // A marker ends only the current transaction of its own producer.
        check("t1 m2 t1", &[(1, 10)], "---");
        check("t1 m1 t1 m1 t1 m1", &[(1, 10), (1, 14)], "--+---");
        check("t1 m1 t1 m1 t1 m1", &[(1, 14), (1, 10)], "--+---");
        check("t1 p1 m1", &[(1, 10)], "-+-");
    }

    #[test]
    fn a_cut_batch_is_left_out_and_a_malformed_one_is_an_error() {
        check("", &[], "");
        check("c1", &[], "");
        check("p1 c1", &[], "+");
        check("p1 h1", &[], "+");
        check("p1 x1 p1", &[], "+!");
    }
}
