//! The state of idempotent producers that a partition remembers (KIP-98, KIP-360). It is derived
//! from the log; producers are forgotten after some time.
//!
//! An append calls [`Producers::check`] first and, once the batch has its offset,
//! `Producers::observe`. Recovery calls only `observe`. So the answer to a batch is the same
//! before and after a restart.
//!
//! # Batches after a gap
//!
//! In two cases the batch before a new one is unknown although the producer made no mistake: the
//! producer was forgotten, or the log lost acknowledged batches ([`Producers::note_loss`]). The
//! producer then continues with its oldest unacknowledged batch, which must be accepted. But up to
//! five batches can be in flight, and the oldest may have been refused without a record of this
//! here, for example while the partition was being opened. If the second batch were accepted first,
//! the oldest would be appended too late, and out of order.
//!
//! So the first batch after a gap is refused ([`SequenceCheck::MayOvertake`]). The producer then
//! sends all unacknowledged batches again, oldest first. The batch is accepted when it arrives
//! again and no older one was refused meanwhile ([`Producers::refused`]).
//!
//! # Truncations
//!
//! A newer leader may truncate the log down to its committed part. The state must then be the one
//! that the remaining log describes. If a producer were forgotten together with its truncated
//! batches, its old epochs and any sequence number would be accepted. So a batch is forgotten only
//! when enough later ones are committed, and checkpoints contain the state at the end of the
//! committed records.
//!
//! # Transactions
//!
//! A marker counts as a batch of its producer that takes no sequence numbers. So the epochs that it
//! raises are truncated, stored and expired like all others. A producer with an open transaction is
//! never forgotten.
//!
//! Invariants: at most [`PRODUCERS_MAX`] producers without an open transaction are known. Each
//! producer has at least one batch, oldest first: the last [`BATCHES_KEPT`] committed ones, as far
//! as they are known, and all later ones. Their epochs never decrease. Within an epoch, their
//! sequence numbers follow each other, except where the log lost batches or compaction removed one,
//! and in the logs of coordinators.

pub mod ids;

use std::collections::{BTreeMap, VecDeque};

use ailurus_model::{Format, Offset};
use ailurus_record::header::sequence_plus;
use ailurus_record::{BatchHeader, MarkerRecord};
use ailurus_rt::Limit;

use crate::fields::take;
use crate::transactions::{PartitionTransaction, PartitionTransactions};

/// Stands for no sequence number: the first of a marker, and the last of an epoch without batches.
const NO_SEQUENCE: i32 = -1;
/// The last sequence number of a marker whose producer was not known. The producer may have been
/// forgotten, and may continue with any sequence number.
const UNKNOWN_SEQUENCE: i32 = -2;
/// The coordinator epoch of a producer without markers.
const NO_COORDINATOR: i32 = -1;

/// Number of batches per producer among which duplicates are recognized. It is five, as in Kafka,
/// because clients have at most five requests in flight.
pub const BATCHES_KEPT: usize = 5;
// The format of `encode` stores the number of batches in one byte.
const _: () = assert!(BATCHES_KEPT <= u8::MAX as usize);

/// Memory of one producer in bytes: its entries in two maps, and its last batches. A producer of
/// which only a refused batch is remembered takes less. One with uncommitted batches may take more,
/// but these are few in comparison with the tail of the log, which holds the same batches.
pub(crate) const PRODUCER_BYTES: u64 = 400;
// A queue grows to a power of two.
const _: () = assert!(
    size_of::<ProducerStateEntry>() + BATCHES_KEPT.next_power_of_two() * size_of::<KeptBatch>()
        <= PRODUCER_BYTES as usize
);

/// Maximum number of producers per partition, beyond which the least recently active ones are
/// forgotten. With its open transactions, the state then takes up to 85 MB, and it must fit a
/// message between brokers. The shard's budget (`producer_budget`) usually allows fewer.
///
/// A forgotten producer may continue with any sequence number, as after its expiry. The only loss
/// is that a duplicate of its last batches is not recognized.
pub const PRODUCERS_MAX: usize = 200_000;

/// Time in milliseconds for which a refused batch holds back the later ones of its producer, which
/// may have given the batch up. The default of `delivery.timeout.ms` is two minutes.
pub const SILENCE_MS: i64 = 10 * 60 * 1000;

/// Refused batches that are remembered per partition, at most one for each producer. Clients can
/// use a new producer id for each batch, so there must be a limit. A producer whose refused batch
/// is forgotten must send it once more.
pub const REFUSED_MAX: usize = 1000;

/// The reason in the log when a limit makes a partition forget a producer.
const FORGOTTEN: &str =
    "a producer is forgotten before producer.id.expiration.ms, and a batch that it repeats is stored twice";

/// The fields of an idempotent producer's batch that identify it and are remembered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerBatch {
    /// The producer's id, at least 0.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// Sequence number of the first record.
    pub first_sequence: i32,
    /// Sequence number of the last record. It wraps from `i32::MAX` to 0.
    pub last_sequence: i32,
    /// Largest timestamp in the batch, in milliseconds since 1970.
    pub max_timestamp: i64,
}

/// The decision about a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SequenceCheck {
    /// The batch is the next one and must be appended.
    Next,
    /// The log already contains the batch. The answer contains its offset, and is sent once the
    /// original is acknowledged at the requested level.
    Duplicate {
        /// Offset of its first record.
        base: Offset,
        /// Offset of its last record.
        last: Offset,
        /// The timestamp with which it was appended.
        timestamp: i64,
    },
    /// The batch before this one is unknown, and an older one may still be in flight. The producer
    /// must send all unacknowledged batches again.
    MayOvertake,
    /// Kafka's OUT_OF_ORDER_SEQUENCE_NUMBER: an earlier batch is missing.
    OutOfOrder {
        /// The sequence number that should follow.
        expected: i32,
    },
    /// Kafka's INVALID_PRODUCER_EPOCH: a newer incarnation of the producer has appended batches.
    Fenced {
        /// The producer's current epoch.
        current: i16,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct KeptBatch {
    /// Offset of the last record.
    last: Offset,
    timestamp: i64,
    first_sequence: i32,
    last_sequence: i32,
    /// The highest coordinator epoch in the producer's markers up to this batch.
    coordinator_epoch: i32,
    epoch: i16,
}

/// A batch must stay small, because there are thousands of producers with several batches each.
const _: () = assert!(size_of::<KeptBatch>() == 32);

#[derive(Clone, PartialEq, Eq, Debug)]
struct ProducerStateEntry {
    /// Time of the last append in milliseconds since 1970, for the expiry.
    last_append_ms: i64,
    /// Never empty. See the [module documentation](self) for which batches are kept.
    batches: VecDeque<KeptBatch>,
}

/// The oldest batch of a producer that was refused since its last append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct RefusedBatch {
    epoch: i16,
    first_sequence: i32,
    /// Time of the refusal in milliseconds since 1970.
    refused_ms: i64,
}

/// A producer as DescribeProducers returns it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerView {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// Sequence number of its last record; -1 if unknown.
    pub last_sequence: i32,
    /// Largest timestamp of its last batch; -1 if unknown.
    pub last_timestamp: i64,
    /// The highest coordinator epoch in its markers; -1 if there was none.
    pub coordinator_epoch: i32,
    /// The first offset of its open transaction, if it has one.
    pub transaction_start: Option<Offset>,
}

/// All producers of one partition.
#[derive(Default, Clone, PartialEq, Eq, Debug)]
pub struct Producers {
    by_id: BTreeMap<i64, ProducerStateEntry>,
    /// For the last batch of each producer without an open transaction, the batch's last offset and
    /// the producer's id. Gives the order in which producers are forgotten.
    by_last: BTreeMap<Offset, i64>,
    /// The batches of forgotten producers are before this offset. Not stored in checkpoints,
    /// because it matters only to guards, which end with their term.
    forgotten_below: Offset,
    transactions: PartitionTransactions,
    /// Whether the log may lack batches that were acknowledged.
    incomplete: bool,
    /// By producer id. Not stored in checkpoints, because the producers send these batches again.
    refused: BTreeMap<i64, RefusedBatch>,
}

impl ProducerBatch {
    /// Returns the fields of the batch with this header, or `None` if it is not the batch of an
    /// idempotent producer.
    pub fn of(header: &BatchHeader) -> Option<ProducerBatch> {
        (header.has_producer() && !header.is_control()).then(|| ProducerBatch {
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            first_sequence: header.base_sequence,
            last_sequence: header.last_sequence(),
            max_timestamp: header.max_timestamp,
        })
    }
}

/// Returns whether `sequence` is after `expected`. Because sequence numbers wrap, this is the case
/// if it is at most half of their range ahead.
pub(crate) fn is_ahead(sequence: i32, expected: i32) -> bool {
    let ahead = (i64::from(sequence) - i64::from(expected)).rem_euclid(i64::from(i32::MAX) + 1);
    (1..=i64::from(i32::MAX / 2)).contains(&ahead)
}

impl Producers {
    /// Returns whether no producer is known.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns the number of remembered producers without the most recent one. A producer of which
    /// only a refused batch is remembered counts, too; one with an open transaction does not.
    pub(crate) fn count_beside_last(&self) -> usize {
        self.by_last.len().saturating_sub(1) + self.refused.len()
    }

    /// Forgets all producers except the `count + 1` most recent ones. Refused batches are forgotten
    /// first, because their producers send them again.
    pub(crate) fn forget_all_but_last_and(&mut self, count: usize) {
        if self.count_beside_last() > count {
            self.refused.clear();
        }
        while self.by_last.len() > count + 1 {
            Limit::ProducerMemory.reached(FORGOTTEN);
            self.forget_oldest();
        }
    }

    /// Forgets the producers whose last batch is before `end`, unless they have an open
    /// transaction.
    pub(crate) fn forget_before(&mut self, end: Offset) {
        while self.by_last.first_key_value().is_some_and(|(last, _)| *last < end) {
            self.forget_oldest();
        }
    }

    /// Returns the highest plausible serial number in the id of a known producer.
    pub(crate) fn serial_max(&self) -> Option<i64> {
        let highest = ids::PLAUSIBLE.into_iter().filter_map(|range| self.by_id.range(range).next_back());
        highest.map(|(id, _)| ids::serial_of(*id)).max()
    }

    fn forget_oldest(&mut self) {
        let (last, producer) = self.by_last.pop_first().expect("there is a producer to forget");
        self.by_id.remove(&producer);
        self.forgotten_below = self.forgotten_below.max(last.next());
    }

    pub(crate) fn transactions(&self) -> &PartitionTransactions {
        &self.transactions
    }

    /// See [`PartitionTransactions::confirm`].
    pub(crate) fn confirm_transaction(&mut self, producer_id: i64, opened_at: Offset) {
        self.transactions.confirm(producer_id, opened_at);
    }

    /// Returns the current epoch of a producer, if it is known.
    pub(crate) fn epoch_of(&self, producer_id: i64) -> Option<i16> {
        let of_transaction = self.transactions.of(producer_id).map(|open| open.epoch);
        self.by_id.get(&producer_id).map(|producer| producer.last().epoch).max(of_transaction)
    }

    /// Returns the highest coordinator epoch in the markers of a producer; -1 if there was none.
    pub(crate) fn coordinator_epoch_of(&self, producer_id: i64) -> i32 {
        self.by_id.get(&producer_id).map_or(NO_COORDINATOR, |producer| producer.last().coordinator_epoch)
    }

    /// Returns an offset from which on the log has no marker of a producer.
    pub(crate) fn unmarked_from(&self, producer_id: i64) -> Offset {
        match (self.transactions.of(producer_id), self.by_id.get(&producer_id)) {
            (Some(open), _) => open.unmarked_from,
            (None, Some(producer)) => producer.last().last.next(),
            (None, None) => self.forgotten_below,
        }
    }

    /// Returns whether an older batch of this producer and epoch was refused and has not been
    /// appended since.
    pub(crate) fn awaits_older(&self, batch: &ProducerBatch) -> bool {
        let oldest = self.refused.get(&batch.producer_id).filter(|oldest| oldest.epoch == batch.producer_epoch);
        oldest.is_some_and(|oldest| is_ahead(batch.first_sequence, oldest.first_sequence))
    }

    /// Decides what to do with a batch. Must be called in the order of the appends. Changes
    /// nothing.
    ///
    /// An unknown producer may start with any sequence number, because its state may have expired
    /// (KIP-360). The module documentation describes how such a batch is handled.
    pub fn check(&self, batch: &ProducerBatch) -> SequenceCheck {
        let Some(producer) = self.by_id.get(&batch.producer_id) else { return self.check_unknown(batch) };
        let last = producer.last();
        if batch.producer_epoch < last.epoch {
            return SequenceCheck::Fenced { current: last.epoch };
        }
        if batch.producer_epoch > last.epoch {
            return match batch.first_sequence {
                0 => SequenceCheck::Next,
                _ if self.incomplete => self.check_repeated(batch),
                _ => SequenceCheck::OutOfOrder { expected: 0 },
            };
        }
        if let Some(kept) = producer.find(batch) {
            return SequenceCheck::Duplicate { base: kept.base(), last: kept.last, timestamp: kept.timestamp };
        }
        if last.last_sequence == UNKNOWN_SEQUENCE {
            return self.check_unknown(batch);
        }
        let expected = sequence_plus(last.last_sequence, 1);
        match batch.first_sequence {
            next if next == expected => SequenceCheck::Next,
            later if self.incomplete && is_ahead(later, expected) => self.check_repeated(batch),
            _ => SequenceCheck::OutOfOrder { expected },
        }
    }

    fn check_unknown(&self, batch: &ProducerBatch) -> SequenceCheck {
        if batch.first_sequence == 0 { SequenceCheck::Next } else { self.check_repeated(batch) }
    }

    /// Checks the first batch after a gap. It is accepted if the producer was asked to send its
    /// unacknowledged batches again, and this is the oldest refused one or an even older one.
    fn check_repeated(&self, batch: &ProducerBatch) -> SequenceCheck {
        match self.refused.get(&batch.producer_id) {
            Some(oldest)
                if oldest.epoch == batch.producer_epoch && !is_ahead(batch.first_sequence, oldest.first_sequence) =>
            {
                SequenceCheck::Next
            }
            _ => SequenceCheck::MayOvertake,
        }
    }

    /// Records that the log may lack acknowledged batches. Producers may then continue after the
    /// gap, because most clients never recover from an error about a missing batch.
    pub fn note_loss(&mut self) {
        self.incomplete = true;
    }

    /// Returns whether the log may lack batches that were acknowledged.
    pub fn is_incomplete(&self) -> bool {
        self.incomplete
    }

    /// Records that a batch was refused and that its producer will send it again. Later batches
    /// must not be accepted before it.
    pub fn refused(&mut self, batch: &ProducerBatch, now_ms: i64) {
        let refused =
            RefusedBatch { epoch: batch.producer_epoch, first_sequence: batch.first_sequence, refused_ms: now_ms };
        match self.refused.get_mut(&batch.producer_id) {
            Some(oldest) if oldest.is_older_than(&refused) => {}
            Some(oldest) => *oldest = refused,
            None => {
                if self.refused.len() == REFUSED_MAX
                    && let Some((&id, _)) = self.refused.iter().min_by_key(|(_, refused)| refused.refused_ms)
                {
                    self.refused.remove(&id);
                }
                self.refused.insert(batch.producer_id, refused);
            }
        }
    }

    /// Updates the state with any batch of the log. All records before the offset `committed` are
    /// committed.
    pub(crate) fn observe(&mut self, header: &BatchHeader, batch: &[u8], committed: Offset, now_ms: i64) {
        if let Some(producer) = ProducerBatch::of(header) {
            if header.is_transactional() {
                self.join_transaction(header, now_ms);
            }
            self.replay(&producer, header.last_offset(), committed, now_ms);
        } else if let Some(marker) = MarkerRecord::of(batch) {
            self.replay_marker(header, marker, committed, now_ms);
        }
    }

    fn join_transaction(&mut self, header: &BatchHeader, now_ms: i64) {
        let transaction = PartitionTransaction::new(Offset(header.base_offset), header.producer_epoch, now_ms);
        let unmarked_from = self.unmarked_from(header.producer_id);
        self.transactions.begin(header.producer_id, PartitionTransaction { unmarked_from, ..transaction });
    }

    /// Like [`Producers::replay`], for a marker.
    pub(crate) fn replay_marker(&mut self, header: &BatchHeader, marker: MarkerRecord, committed: Offset, now_ms: i64) {
        let (producer_id, offset) = (header.producer_id, header.last_offset());
        self.transactions.end(producer_id, offset, marker.outcome);
        self.transactions.settle(committed);
        let last_sequence = match self.by_id.get(&producer_id).map(ProducerStateEntry::last) {
            Some(last) if last.epoch == header.producer_epoch => last.last_sequence,
            Some(_) => NO_SEQUENCE,
            None => UNKNOWN_SEQUENCE,
        };
        let appended = KeptBatch {
            last: offset,
            timestamp: header.max_timestamp,
            first_sequence: NO_SEQUENCE,
            last_sequence,
            coordinator_epoch: marker.coordinator_epoch,
            epoch: header.producer_epoch,
        };
        self.push(producer_id, appended, committed, now_ms);
    }

    /// Updates the state with a batch that was appended and ends at the offset `last`. All records
    /// before the offset `committed` are committed.
    pub fn replay(&mut self, batch: &ProducerBatch, last: Offset, committed: Offset, now_ms: i64) {
        let appended = KeptBatch {
            last,
            timestamp: batch.max_timestamp,
            first_sequence: batch.first_sequence,
            last_sequence: batch.last_sequence,
            coordinator_epoch: NO_COORDINATOR,
            epoch: batch.producer_epoch,
        };
        self.refused.remove(&batch.producer_id);
        self.push(batch.producer_id, appended, committed, now_ms);
    }

    fn push(&mut self, producer_id: i64, mut appended: KeptBatch, committed: Offset, now_ms: i64) {
        let last = appended.last;
        let producer = self
            .by_id
            .entry(producer_id)
            .or_insert_with(|| ProducerStateEntry { last_append_ms: now_ms, batches: VecDeque::new() });
        producer.last_append_ms = now_ms;
        if let Some(before) = producer.batches.back() {
            assert!(before.last < last, "a batch that ends at {last} follows one that ends at {}", before.last);
            self.by_last.remove(&before.last);
            appended.coordinator_epoch = appended.coordinator_epoch.max(before.coordinator_epoch);
        }
        producer.trim(committed);
        producer.batches.push_back(appended);
        if self.transactions.of(producer_id).is_none() {
            self.by_last.insert(last, producer_id);
        }
        while self.by_last.len() > PRODUCERS_MAX {
            Limit::PartitionProducers.reached(FORGOTTEN);
            self.forget_oldest();
        }
    }

    /// Returns to the state before the records from `end` on were appended, because the log was
    /// truncated there. None of these records was committed.
    ///
    /// Producers that were forgotten to limit their number are not restored.
    pub fn truncate(&mut self, end: Offset) {
        for producer in self.by_id.values_mut() {
            let kept = producer.count_before(end);
            producer.batches.truncate(kept);
        }
        self.by_id.retain(|_, producer| !producer.batches.is_empty());
        self.transactions.truncate(end);
        self.forgotten_below = self.forgotten_below.min(end);
        self.order_by_last();
    }

    /// Forgets the transactions, because the log was deleted up to `start`, after their last known
    /// record. The deleted part may have had their markers.
    pub(crate) fn forget_transactions(&mut self, start: Offset) {
        self.transactions.forget_before(start);
        self.order_by_last();
    }

    /// Forgets the aborted transactions whose marker is before the log start.
    pub(crate) fn truncate_prefix(&mut self, start: Offset) {
        self.transactions.truncate_prefix(start);
    }

    fn order_by_last(&mut self) {
        let without_transaction = self.by_id.iter().filter(|(id, _)| self.transactions.of(**id).is_none());
        self.by_last = without_transaction.map(|(id, producer)| (producer.last().last, *id)).collect();
    }

    /// Forgets which batches were refused. Called at the start of a term, because another leader
    /// may have refused older batches since.
    pub fn forget_refused(&mut self) {
        self.refused.clear();
    }

    /// Forgets the batches that were kept only for a truncation that can no longer happen: all
    /// records before the offset `committed` are committed.
    pub fn trim(&mut self, committed: Offset) {
        for producer in self.by_id.values_mut() {
            producer.trim(committed);
        }
        self.transactions.settle(committed);
    }

    /// Forgets producers that have appended nothing for `expiration_ms` (Kafka's
    /// `producer.id.expiration.ms`), unless they have an open transaction.
    pub fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        let transactions = &self.transactions;
        let is_expired = |id: &i64, producer: &mut ProducerStateEntry| {
            now_ms - producer.last_append_ms >= expiration_ms && transactions.of(*id).is_none()
        };
        for (_, producer) in self.by_id.extract_if(.., is_expired) {
            let last = producer.last().last;
            self.by_last.remove(&last);
            self.forgotten_below = self.forgotten_below.max(last.next());
        }
        self.refused.retain(|_, refused| now_ms - refused.refused_ms < SILENCE_MS);
    }

    /// Returns the last offset of each producer's last batch before the offset `committed`.
    /// Compaction keeps these batches, without records if necessary, so that the sequence numbers
    /// can be rebuilt from the log.
    pub fn last_batches(&self, committed: Offset) -> impl Iterator<Item = (i64, Offset)> + '_ {
        self.by_id.iter().filter_map(move |(id, producer)| Some((*id, producer.recent(committed).last()?.last)))
    }

    /// Returns the producers for DescribeProducers, ordered by id.
    pub fn describe(&self) -> Vec<ProducerView> {
        let view = |(id, producer): (&i64, &ProducerStateEntry)| {
            let last = producer.last();
            ProducerView {
                producer_id: *id,
                producer_epoch: last.epoch,
                last_sequence: last.last_sequence.max(NO_SEQUENCE),
                last_timestamp: last.timestamp,
                coordinator_epoch: last.coordinator_epoch,
                transaction_start: self.transactions.of(*id).map(|open| open.first),
            }
        };
        // A truncation may have reopened the transaction of a producer that was forgotten.
        let forgotten = self.transactions.open().filter(|(id, _)| !self.by_id.contains_key(id));
        let forgotten = forgotten.map(|(id, open)| ProducerView {
            producer_id: *id,
            producer_epoch: open.epoch,
            last_sequence: NO_SEQUENCE,
            last_timestamp: -1,
            coordinator_epoch: NO_COORDINATOR,
            transaction_start: Some(open.first),
        });
        let mut views: Vec<ProducerView> = self.by_id.iter().map(view).chain(forgotten).collect();
        views.sort_by_key(|view| view.producer_id);
        views
    }
}

impl RefusedBatch {
    /// Returns whether the producer sends this batch again before `other`. After [`SILENCE_MS`] it
    /// does not send it any more.
    fn is_older_than(&self, other: &RefusedBatch) -> bool {
        let is_repeated = other.refused_ms - self.refused_ms < SILENCE_MS;
        self.epoch > other.epoch
            || (self.epoch == other.epoch && is_repeated && is_ahead(other.first_sequence, self.first_sequence))
    }
}

impl ProducerStateEntry {
    fn last(&self) -> &KeptBatch {
        self.batches.back().expect("a known producer has appended a batch")
    }

    fn count_before(&self, end: Offset) -> usize {
        self.batches.partition_point(|batch| batch.last < end)
    }

    /// Returns the batches among which duplicates are recognized when the log ends at `end`, oldest
    /// first: the last ones of the latest epoch.
    fn recent(&self, end: Offset) -> impl DoubleEndedIterator<Item = &KeptBatch> + ExactSizeIterator {
        let count = self.count_before(end);
        let epoch = count.checked_sub(1).map(|last| self.batches[last].epoch);
        let first = (count.saturating_sub(BATCHES_KEPT)..count).find(|at| Some(self.batches[*at].epoch) == epoch);
        self.batches.range(first.unwrap_or(count)..count)
    }

    fn find(&self, batch: &ProducerBatch) -> Option<&KeptBatch> {
        let last = self.batches.iter().rev().take(BATCHES_KEPT);
        last.take_while(|kept| kept.epoch == batch.producer_epoch)
            .find(|kept| kept.first_sequence == batch.first_sequence && kept.last_sequence == batch.last_sequence)
    }

    /// Forgets the batches that [`ProducerStateEntry::recent`] can no longer return, because the
    /// log is never truncated below `committed`.
    fn trim(&mut self, committed: Offset) {
        let is_committed = |batch: &KeptBatch| batch.last < committed;
        while let Some(next) = self.batches.get(1)
            && is_committed(next)
            && (next.epoch != self.batches[0].epoch || self.batches.get(BATCHES_KEPT).is_some_and(is_committed))
        {
            self.batches.pop_front();
        }
        // With `write.caching`, a producer may have had thousands of uncommitted batches.
        let most = 4 * self.batches.len().max(BATCHES_KEPT);
        if self.batches.capacity() > most {
            self.batches.shrink_to(most / 2);
        }
    }
}

impl KeptBatch {
    /// Returns the offset of the first record. Each record has one offset and one sequence number.
    fn base(&self) -> Offset {
        if self.first_sequence == NO_SEQUENCE {
            return self.last;
        }
        let count = i64::from(self.last_sequence) - i64::from(self.first_sequence);
        Offset(self.last.0 - count.rem_euclid(i64::from(i32::MAX) + 1))
    }
}

/// Version of the format of `encode`; see `docs/formats/producer-state.md`.
const COMPLETE: u8 = 1;
/// Version for a log that may lack acknowledged batches. Only the version number differs from
/// [`COMPLETE`].
const INCOMPLETE: u8 = 2;
/// Added to the version if the state has transactions or coordinator epochs. Other partitions keep
/// the shorter format, which older brokers can read.
const TRANSACTIONAL: u8 = 2;
const _: () = assert!(Format::ProducerState.only_version() == (INCOMPLETE + TRANSACTIONAL) as u32);

/// Encodes the state for a checkpoint, so that recovery need not read the log from its start. This
/// is the state at the end of the committed records, the offset `committed`, because later records
/// may be truncated.
pub fn encode(producers: &Producers, committed: Offset) -> Vec<u8> {
    let has_markers = producers.by_id.values().any(|producer| producer.last().coordinator_epoch != NO_COORDINATOR);
    let is_transactional = has_markers || !producers.transactions.is_empty();
    let version = if producers.incomplete { INCOMPLETE } else { COMPLETE };
    let mut out = vec![if is_transactional { version + TRANSACTIONAL } else { version }];
    let known = || producers.by_id.iter().filter(|(_, producer)| producer.count_before(committed) > 0);
    out.extend((known().count() as u32).to_le_bytes());
    for (id, producer) in known() {
        let batches = producer.recent(committed);
        out.extend(id.to_le_bytes());
        out.extend(producer.batches[producer.count_before(committed) - 1].epoch.to_le_bytes());
        out.extend(producer.last_append_ms.to_le_bytes());
        out.push(batches.len() as u8);
        for batch in batches {
            out.extend(batch.first_sequence.to_le_bytes());
            out.extend(batch.last_sequence.to_le_bytes());
            out.extend(batch.base().0.to_le_bytes());
            out.extend(batch.last.0.to_le_bytes());
            out.extend(batch.timestamp.to_le_bytes());
            if is_transactional {
                out.extend(batch.coordinator_epoch.to_le_bytes());
            }
        }
    }
    if is_transactional {
        producers.transactions.encode(committed, &mut out);
    }
    out
}

/// Decodes the result of [`encode`]. Returns `None` if the bytes are invalid; the caller then
/// rebuilds the state from the log.
pub fn decode(bytes: &[u8]) -> Option<Producers> {
    let mut rest = bytes;
    let [version] = take(&mut rest)?;
    let is_transactional = version > INCOMPLETE;
    let incomplete = match if is_transactional { version - TRANSACTIONAL } else { version } {
        COMPLETE => false,
        INCOMPLETE => true,
        _ => return None,
    };
    let count = u32::from_le_bytes(take(&mut rest)?);
    let mut producers = Producers { incomplete, ..Producers::default() };
    for _ in 0..count {
        let id = i64::from_le_bytes(take(&mut rest)?);
        let epoch = i16::from_le_bytes(take(&mut rest)?);
        let last_append_ms = i64::from_le_bytes(take(&mut rest)?);
        let kept = take::<1>(&mut rest)?[0];
        let mut batches = VecDeque::with_capacity(usize::from(kept).min(BATCHES_KEPT));
        for _ in 0..kept {
            let first_sequence = i32::from_le_bytes(take(&mut rest)?);
            let last_sequence = i32::from_le_bytes(take(&mut rest)?);
            let _base: [u8; 8] = take(&mut rest)?;
            let last = Offset(i64::from_le_bytes(take(&mut rest)?));
            let timestamp = i64::from_le_bytes(take(&mut rest)?);
            let coordinator_epoch =
                if is_transactional { i32::from_le_bytes(take(&mut rest)?) } else { NO_COORDINATOR };
            batches.push_back(KeptBatch { last, timestamp, first_sequence, last_sequence, coordinator_epoch, epoch });
        }
        producers.by_id.insert(id, (kept > 0).then_some(ProducerStateEntry { last_append_ms, batches })?);
    }
    if is_transactional {
        producers.transactions = PartitionTransactions::decode(&mut rest)?;
    }
    producers.order_by_last();
    rest.is_empty().then_some(producers)
}

#[cfg(test)]
mod tests;
