//! Compares the state of producers with a model that replays the whole log, while random batches
//! are appended, committed and truncated.

#![allow(clippy::unwrap_used, reason = "a test")]

use ailurus_model::Offset;
use ailurus_partition::producers::{self, BATCHES_KEPT, ProducerBatch, Producers, SequenceCheck};
use proptest::prelude::*;

const PRODUCERS: i64 = 3;

#[derive(Clone, Debug)]
enum Step {
    /// Appends the next batch of a producer, in a new epoch if `bump`.
    Append { producer: i64, records: i32, bump: bool },
    /// Commits this share of the uncommitted batches.
    Commit(prop::sample::Index),
    /// Truncates this share of the uncommitted batches.
    Truncate(prop::sample::Index),
    /// Restarts from a checkpoint.
    Restart,
    /// Commits all batches and forgets what is no longer needed.
    Trim,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..PRODUCERS, 1..4, prop::bool::weighted(0.1))
            .prop_map(|(producer, records, bump)| Step::Append { producer, records, bump }),
        3 => any::<prop::sample::Index>().prop_map(Step::Commit),
        3 => any::<prop::sample::Index>().prop_map(Step::Truncate),
        1 => Just(Step::Restart),
        1 => Just(Step::Trim),
    ]
}

/// The log: all batches, each with the offset of its last record. The first `committed` ones are
/// committed.
#[derive(Default, Debug)]
struct Log {
    batches: Vec<(ProducerBatch, Offset)>,
    committed: usize,
}

impl Log {
    fn end_of(&self, count: usize) -> Offset {
        count.checked_sub(1).map_or(Offset::ZERO, |last| self.batches[last].1.next())
    }

    fn of(&self, producer: i64) -> impl DoubleEndedIterator<Item = &(ProducerBatch, Offset)> {
        self.batches.iter().filter(move |(batch, _)| batch.producer_id == producer)
    }

    /// Returns the next batch of a producer.
    fn next(&self, producer_id: i64, records: i32, bump: bool) -> ProducerBatch {
        let (producer_epoch, first_sequence) = match self.of(producer_id).next_back() {
            Some((last, _)) if bump => (last.producer_epoch + 1, 0),
            Some((last, _)) => (last.producer_epoch, last.last_sequence + 1),
            None => (0, 0),
        };
        let last_sequence = first_sequence + records - 1;
        ProducerBatch { producer_id, producer_epoch, first_sequence, last_sequence, max_timestamp: 7 }
    }

    fn append(&mut self, batch: ProducerBatch) -> Offset {
        let records = i64::from(batch.last_sequence - batch.first_sequence + 1);
        let last = Offset(self.end_of(self.batches.len()).0 + records - 1);
        self.batches.push((batch, last));
        last
    }

    /// Decides about a batch by reading the whole log.
    fn check(&self, batch: &ProducerBatch) -> SequenceCheck {
        let Some((last, _)) = self.of(batch.producer_id).next_back() else {
            return if batch.first_sequence == 0 { SequenceCheck::Next } else { SequenceCheck::MayOvertake };
        };
        if batch.producer_epoch < last.producer_epoch {
            return SequenceCheck::Fenced { current: last.producer_epoch };
        }
        let expected = if batch.producer_epoch > last.producer_epoch { 0 } else { last.last_sequence + 1 };
        if batch.first_sequence == expected {
            return SequenceCheck::Next;
        }
        let same = |kept: &ProducerBatch| {
            (kept.producer_epoch, kept.first_sequence, kept.last_sequence)
                == (batch.producer_epoch, batch.first_sequence, batch.last_sequence)
        };
        match self.of(batch.producer_id).rev().take(BATCHES_KEPT).find(|(kept, _)| same(kept)) {
            Some((kept, last)) => {
                let base = Offset(last.0 - i64::from(kept.last_sequence - kept.first_sequence));
                SequenceCheck::Duplicate { base, last: *last, timestamp: kept.max_timestamp }
            }
            None => SequenceCheck::OutOfOrder { expected },
        }
    }
}

/// Compares the decisions about every batch that was ever sent, and about some that were not.
fn compare(producers: &Producers, log: &Log, sent: &[ProducerBatch]) {
    for batch in sent {
        let gap = ProducerBatch { first_sequence: batch.first_sequence + 50, last_sequence: 1000, ..*batch };
        let bumped = ProducerBatch { producer_epoch: batch.producer_epoch + 1, ..*batch };
        for batch in [*batch, gap, bumped] {
            assert_eq!(producers.check(&batch), log.check(&batch), "{batch:?} after {log:?}");
        }
    }
}

proptest! {
    #[test]
    fn a_truncation_leaves_the_state_of_the_remaining_log(steps in prop::collection::vec(step(), 1..80)) {
        let (mut producers, mut log, mut sent) = (Producers::default(), Log::default(), Vec::new());
        for step in steps {
            let uncommitted = log.batches.len() - log.committed;
            match step {
                Step::Append { producer, records, bump } => {
                    let batch = log.next(producer, records, bump);
                    let last = log.append(batch);
                    producers.replay(&batch, last, log.end_of(log.committed), 0);
                    sent.push(batch);
                }
                Step::Commit(share) => log.committed += share.index(uncommitted + 1),
                Step::Truncate(share) => {
                    log.batches.truncate(log.committed + share.index(uncommitted + 1));
                    producers.truncate(log.end_of(log.batches.len()));
                }
                Step::Restart => {
                    let committed = log.end_of(log.committed);
                    producers = producers::decode(&producers::encode(&producers, committed)).unwrap();
                    for (batch, last) in &log.batches[log.committed..] {
                        producers.replay(batch, *last, committed, 0);
                    }
                }
                Step::Trim => {
                    log.committed = log.batches.len();
                    producers.trim(log.end_of(log.committed));
                }
            }
            compare(&producers, &log, &sent);
        }
    }
}
