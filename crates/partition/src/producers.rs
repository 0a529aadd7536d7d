//! The state of idempotent producers that a partition remembers (KIP-98, KIP-360). It is derived
//! from the log; producers are forgotten after some time.
//!
//! An append calls [`Producers::check`] first and, once the batch has its offset,
//! [`Producers::replay`]. Recovery calls only `replay`. So the answer to a batch is the same before
//! and after a restart.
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
//! Invariants: at most [`PRODUCERS_LIMIT`] producers are known. Each has at least one batch, oldest
//! first: the last [`BATCHES_KEPT`] committed ones, as far as they are known, and all later ones.
//! Their epochs never decrease. Within an epoch, their sequence numbers follow each other, except
//! where the log lost batches or compaction removed one.

use std::collections::{BTreeMap, VecDeque};

use ailurus_model::Offset;
use ailurus_record::BatchHeader;
use ailurus_record::header::sequence_plus;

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
    size_of::<Producer>() + BATCHES_KEPT.next_power_of_two() * size_of::<KeptBatch>() <= PRODUCER_BYTES as usize
);

/// Producers remembered per partition. Beyond this limit the least recently active ones are
/// forgotten, if they were inactive for [`SILENCE_MS`].
///
/// A limit is necessary because a client may use a new producer id for each batch, and each id is
/// remembered for a day. A forgotten producer may continue with any sequence number, as after its
/// expiry. The only loss is that a duplicate of its last batches is not recognized.
pub const PRODUCERS_MAX: usize = 1000;

/// Time in milliseconds after which clients no longer repeat a batch. The default of
/// `delivery.timeout.ms` is two minutes.
pub const SILENCE_MS: i64 = 10 * 60 * 1000;

/// Maximum number of producers per partition. Beyond this limit even producers that were active
/// recently are forgotten.
pub const PRODUCERS_LIMIT: usize = 20 * PRODUCERS_MAX;

/// Refused batches that are remembered per partition, at most one for each producer. Clients can
/// use a new producer id for each batch, so there must be a limit. A producer whose refused batch
/// is forgotten must send it once more.
pub const REFUSED_MAX: usize = PRODUCERS_MAX;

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
    epoch: i16,
}

/// A batch must stay small, because there are thousands of producers with several batches each.
const _: () = assert!(size_of::<KeptBatch>() == 32);

#[derive(Clone, PartialEq, Eq, Debug)]
struct Producer {
    /// Time of the last append in milliseconds since 1970, for the expiry.
    last_append_ms: i64,
    /// Never empty. See the [module documentation](self) for which batches are kept.
    batches: VecDeque<KeptBatch>,
}

/// The oldest batch of a producer that was refused since its last append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Refused {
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
}

/// All producers of one partition.
#[derive(Default, Clone, PartialEq, Eq, Debug)]
pub struct Producers {
    by_id: BTreeMap<i64, Producer>,
    /// For the last batch of each producer, the batch's last offset and the producer's id. Gives
    /// the order in which producers are forgotten.
    by_last: BTreeMap<Offset, i64>,
    /// Whether the log may lack batches that were acknowledged.
    incomplete: bool,
    /// By producer id. Not stored in checkpoints, because the producers send these batches again.
    refused: BTreeMap<i64, Refused>,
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
    /// only a refused batch is remembered counts, too.
    pub(crate) fn count_beside_last(&self) -> usize {
        self.by_id.len().saturating_sub(1) + self.refused.len()
    }

    /// Forgets all producers except the `count + 1` most recent ones. Refused batches are forgotten
    /// first, because their producers send them again.
    pub(crate) fn forget_all_but_last_and(&mut self, count: usize) {
        if self.count_beside_last() > count {
            self.refused.clear();
        }
        while self.by_last.len() > count + 1 {
            let (_, producer) = self.by_last.pop_first().expect("there is more than one producer");
            self.by_id.remove(&producer);
        }
    }

    /// Decides what to do with a batch. Must be called in the order of the appends. Changes
    /// nothing.
    ///
    /// An unknown producer may start with any sequence number, because its state may have expired
    /// (KIP-360). The module documentation describes how such a batch is handled.
    pub fn check(&self, batch: &ProducerBatch) -> SequenceCheck {
        let Some(producer) = self.by_id.get(&batch.producer_id) else {
            return if batch.first_sequence == 0 { SequenceCheck::Next } else { self.check_repeated(batch) };
        };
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
        let expected = sequence_plus(last.last_sequence, 1);
        match batch.first_sequence {
            next if next == expected => SequenceCheck::Next,
            later if self.incomplete && is_ahead(later, expected) => self.check_repeated(batch),
            _ => SequenceCheck::OutOfOrder { expected },
        }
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
        let refused = Refused { epoch: batch.producer_epoch, first_sequence: batch.first_sequence, refused_ms: now_ms };
        match self.refused.get_mut(&batch.producer_id) {
            Some(oldest) if oldest.is_older_than(&refused) => {}
            Some(oldest) => *oldest = refused,
            None => {
                let longest_ago = self.refused.iter().min_by_key(|(_, refused)| refused.refused_ms).map(|(id, _)| *id);
                if let Some(id) = longest_ago.filter(|_| self.refused.len() == REFUSED_MAX) {
                    self.refused.remove(&id);
                }
                self.refused.insert(batch.producer_id, refused);
            }
        }
    }

    /// Updates the state with a batch that was appended and ends at the offset `last`. All records
    /// before the offset `committed` are committed.
    pub fn replay(&mut self, batch: &ProducerBatch, last: Offset, committed: Offset, now_ms: i64) {
        let appended = KeptBatch {
            last,
            timestamp: batch.max_timestamp,
            first_sequence: batch.first_sequence,
            last_sequence: batch.last_sequence,
            epoch: batch.producer_epoch,
        };
        let producer = self
            .by_id
            .entry(batch.producer_id)
            .or_insert_with(|| Producer { last_append_ms: now_ms, batches: VecDeque::new() });
        producer.last_append_ms = now_ms;
        self.refused.remove(&batch.producer_id);
        if let Some(before) = producer.batches.back() {
            assert!(before.last < last, "a batch that ends at {last} follows one that ends at {}", before.last);
            self.by_last.remove(&before.last);
        }
        producer.trim(committed);
        producer.batches.push_back(appended);
        self.by_last.insert(last, batch.producer_id);
        while self.by_id.len() > PRODUCERS_MAX
            && let Some((last, oldest)) = self.by_last.first_key_value()
            && (self.is_silent(*oldest, now_ms) || self.by_id.len() > PRODUCERS_LIMIT)
        {
            let (last, oldest) = (*last, *oldest);
            self.by_last.remove(&last);
            self.by_id.remove(&oldest);
        }
    }

    fn is_silent(&self, producer: i64, now_ms: i64) -> bool {
        self.by_id.get(&producer).is_none_or(|producer| now_ms - producer.last_append_ms >= SILENCE_MS)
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
        self.by_last = self.by_id.iter().map(|(id, producer)| (producer.last().last, *id)).collect();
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
    }

    /// Forgets producers that have appended nothing for `expiration_ms` (Kafka's
    /// `producer.id.expiration.ms`).
    pub fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.by_id.retain(|_, producer| now_ms - producer.last_append_ms < expiration_ms);
        let known = &self.by_id;
        self.by_last.retain(|_, id| known.contains_key(id));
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
        let view = |(id, producer): (&i64, &Producer)| {
            let last = producer.last();
            ProducerView {
                producer_id: *id,
                producer_epoch: last.epoch,
                last_sequence: last.last_sequence,
                last_timestamp: last.timestamp,
            }
        };
        self.by_id.iter().map(view).collect()
    }
}

impl Refused {
    /// Returns whether the producer sends this batch again before `other`. After [`SILENCE_MS`] it
    /// does not send it any more.
    fn is_older_than(&self, other: &Refused) -> bool {
        let is_repeated = other.refused_ms - self.refused_ms < SILENCE_MS;
        self.epoch > other.epoch
            || (self.epoch == other.epoch && is_repeated && is_ahead(other.first_sequence, self.first_sequence))
    }
}

impl Producer {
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

    /// Forgets the batches that [`Producer::recent`] can no longer return, because the log is never
    /// truncated below `committed`.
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
        let count = i64::from(self.last_sequence) - i64::from(self.first_sequence);
        Offset(self.last.0 - count.rem_euclid(i64::from(i32::MAX) + 1))
    }
}

/// Version of the format of `encode`; see `docs/formats/producer-state.md`.
const COMPLETE: u8 = 1;
/// Version for a log that may lack acknowledged batches. Only the version number differs from
/// [`COMPLETE`].
const INCOMPLETE: u8 = 2;

/// Encodes the state for a checkpoint, so that recovery need not read the log from its start. This
/// is the state at the end of the committed records, the offset `committed`, because later records
/// may be truncated.
pub fn encode(producers: &Producers, committed: Offset) -> Vec<u8> {
    let mut out = vec![if producers.incomplete { INCOMPLETE } else { COMPLETE }];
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
        }
    }
    out
}

/// Decodes the result of [`encode`]. Returns `None` if the bytes are invalid; the caller then
/// rebuilds the state from the log.
pub fn decode(bytes: &[u8]) -> Option<Producers> {
    let mut rest = bytes;
    let incomplete = match take::<1>(&mut rest)? {
        [COMPLETE] => false,
        [INCOMPLETE] => true,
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
            batches.push_back(KeptBatch { last, timestamp, first_sequence, last_sequence, epoch });
        }
        producers.by_last.insert(batches.back()?.last, id);
        producers.by_id.insert(id, Producer { last_append_ms, batches });
    }
    rest.is_empty().then_some(producers)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (head, tail) = bytes.split_first_chunk::<N>()?;
    *bytes = tail;
    Some(*head)
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: Offset = Offset(i64::MAX);

    /// Returns the state as it is after a restart, with all records committed.
    fn restored(producers: &Producers) -> Producers {
        decode(&encode(producers, END)).expect("it was just encoded")
    }

    /// Returns the state without the batches that are no longer needed once all records are
    /// committed, and without refused ones.
    fn committed(producers: &Producers) -> Producers {
        let mut producers = producers.clone();
        producers.forget_refused();
        producers.trim(END);
        producers
    }

    fn batch(producer_epoch: i16, first_sequence: i32, last_sequence: i32) -> ProducerBatch {
        ProducerBatch { producer_id: 7, producer_epoch, first_sequence, last_sequence, max_timestamp: 1 }
    }

    /// Checks and appends batches, given as (epoch, first, last), and returns each decision. Each
    /// record takes one offset.
    fn story(batches: &[(i16, i32, i32)]) -> Vec<String> {
        let mut producers = Producers::default();
        let mut end = Offset::ZERO;
        let mut told = Vec::new();
        for &(epoch, first, last) in batches {
            let batch = batch(epoch, first, last);
            told.push(match producers.check(&batch) {
                SequenceCheck::Next => {
                    let count = (i64::from(last) - i64::from(first)).rem_euclid(1 << 31) + 1;
                    let base = end;
                    end = end.plus(count);
                    producers.replay(&batch, Offset(end.0 - 1), base, 0);
                    format!("at {base}")
                }
                SequenceCheck::Duplicate { base, .. } => format!("duplicate of {base}"),
                SequenceCheck::MayOvertake => {
                    let mut told = producers.clone();
                    told.refused(&batch, 0);
                    assert_eq!(told.check(&batch), SequenceCheck::Next, "when it comes again");
                    "sends again".to_owned()
                }
                SequenceCheck::OutOfOrder { expected } => format!("wants {expected}"),
                SequenceCheck::Fenced { current } => format!("fenced by {current}"),
            });
            assert_eq!(restored(&producers), committed(&producers));
        }
        told
    }

    #[test]
    fn sequences_must_be_consecutive() {
        assert_eq!(story(&[(0, 0, 4), (0, 5, 5), (0, 7, 7), (0, 6, 6)]), ["at 0", "at 5", "wants 6", "at 6"]);
    }

    #[test]
    fn a_repeat_among_the_last_five_is_answered_with_its_first_offset() {
        let mut batches: Vec<_> = (0..6).map(|n| (0, n, n)).collect();
        batches.extend([(0, 5, 5), (0, 1, 1), (0, 0, 0)]);
        assert_eq!(story(&batches)[6..], ["duplicate of 5", "duplicate of 1", "wants 6"]);
    }

    #[test]
    fn a_part_of_a_remembered_batch_is_not_a_duplicate() {
        assert_eq!(story(&[(0, 0, 4), (0, 0, 3)]), ["at 0", "wants 5"]);
    }

    #[test]
    fn a_new_epoch_starts_at_zero_and_fences_the_old() {
        assert_eq!(story(&[(0, 0, 0), (1, 3, 3), (1, 0, 0), (0, 1, 1)]), ["at 0", "wants 0", "at 1", "fenced by 1"]);
    }

    #[test]
    fn an_unknown_producer_may_start_anywhere() {
        assert_eq!(story(&[(3, 42, 42), (3, 0, 0)]), ["sends again", "at 0"]);
    }

    #[test]
    fn sequences_wrap_to_zero() {
        let top = i32::MAX;
        let mut producers = Producers::default();
        producers.replay(&batch(0, top, 1), Offset(2), Offset(0), 0);
        assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Next);
        assert!(matches!(producers.check(&batch(0, top, 1)), SequenceCheck::Duplicate { base: Offset(0), .. }));
    }

    /// Returns the producers of a log that lost batches. The last remaining batch has epoch 2 and
    /// sequence number 2.
    fn after_loss() -> Producers {
        let mut producers = Producers::default();
        (0..3).for_each(|n| producers.replay(&batch(2, n, n), Offset(i64::from(n)), Offset(0), 0));
        assert_eq!(producers.check(&batch(2, 9, 9)), SequenceCheck::OutOfOrder { expected: 3 }, "nothing was lost");
        producers.note_loss();
        assert_eq!(restored(&producers), producers, "a checkpoint keeps it");
        producers
    }

    /// Sends batches of one record with epoch 2 and the given sequence numbers. Returns those that
    /// were accepted.
    fn send(producers: &mut Producers, sequences: impl IntoIterator<Item = i32>, now_ms: i64) -> Vec<i32> {
        let mut accepted = Vec::new();
        for sequence in sequences {
            let batch = batch(2, sequence, sequence);
            if producers.check(&batch) == SequenceCheck::Next {
                producers.replay(&batch, Offset(100 + i64::from(sequence)), Offset(0), now_ms);
                accepted.push(sequence);
            } else {
                producers.refused(&batch, now_ms);
            }
        }
        accepted
    }

    #[test]
    fn a_producer_continues_after_lost_batches() {
        let mut producers = after_loss();
        assert_eq!(producers.check(&batch(3, 4, 4)), SequenceCheck::MayOvertake, "its first batches may be lost");
        assert!(matches!(producers.check(&batch(2, 2, 2)), SequenceCheck::Duplicate { base: Offset(2), .. }));
        assert_eq!(producers.check(&batch(2, 1, 2)), SequenceCheck::OutOfOrder { expected: 3 }, "it is behind");
        assert!(matches!(producers.check(&batch(1, 3, 3)), SequenceCheck::Fenced { current: 2 }));
        assert_eq!(send(&mut producers, 9..14, 0), [0; 0]);
        assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);
        assert!(matches!(producers.check(&batch(2, 9, 9)), SequenceCheck::Duplicate { base: Offset(109), .. }));
    }

    #[test]
    fn a_batch_is_never_appended_before_an_older_one() {
        // The first batch was refused before the partition was open, so the partition does not know
        // of it.
        let mut producers = after_loss();
        assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
        assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);

        // The first batch is refused again because the disk is full, and the others are not.
        let mut producers = after_loss();
        assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
        producers.refused(&batch(2, 9, 9), 0);
        assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
        assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);

        // An unknown producer must also send its oldest refused batch first.
        let mut producers = Producers::default();
        producers.refused(&batch(2, 0, 0), 0);
        assert_eq!(send(&mut producers, 1..5, 0), [0; 0]);
        assert_eq!(send(&mut producers, 1..5, 0), [0; 0]);
        assert_eq!(send(&mut producers, 0..5, 0), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn a_refused_batch_that_is_not_repeated_is_forgotten() {
        let mut producers = after_loss();
        assert_eq!(send(&mut producers, 9..11, 0), [0; 0]);
        assert_eq!(send(&mut producers, 20..22, SILENCE_MS - 1), [0; 0]);
        assert_eq!(send(&mut producers, 20..22, SILENCE_MS - 1), [0; 0]);
        assert_eq!(send(&mut producers, 20..22, SILENCE_MS), [0; 0]);
        assert_eq!(send(&mut producers, 20..22, SILENCE_MS), [20, 21]);
        for id in 0..REFUSED_MAX as i64 + 10 {
            producers.refused(&ProducerBatch { producer_id: 100 + id, ..batch(0, 1, 1) }, id);
        }
        assert_eq!(producers.refused.len(), REFUSED_MAX);
        assert_eq!(producers.refused.keys().next(), Some(&110), "the oldest one was forgotten");
        producers.expire(SILENCE_MS + 20, i64::MAX);
        assert_eq!(producers.refused.keys().next(), Some(&121));
    }

    #[test]
    fn a_sequence_is_ahead_by_less_than_half_of_the_range() {
        assert!(is_ahead(1, 0) && is_ahead(i32::MAX / 2, 0) && is_ahead(0, i32::MAX) && is_ahead(5, i32::MAX - 5));
        assert!(!is_ahead(0, 0) && !is_ahead(0, 1) && !is_ahead(i32::MAX, 0) && !is_ahead(i32::MAX - 5, 5));
    }

    #[test]
    fn a_truncation_restores_epoch_and_sequence() {
        let mut producers = Producers::default();
        // The first two batches are committed. Then come more than are remembered, in a new epoch.
        (0..2).for_each(|n| producers.replay(&batch(0, n, n), Offset(i64::from(n)), Offset(0), 0));
        (0..7).for_each(|n| producers.replay(&batch(1, n, n), Offset(i64::from(n) + 2), Offset(2), 0));
        assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Fenced { current: 1 });
        producers.truncate(Offset(2));
        assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Next);
        assert_eq!(producers.check(&batch(0, 9, 9)), SequenceCheck::OutOfOrder { expected: 2 });
        assert!(matches!(producers.check(&batch(0, 0, 0)), SequenceCheck::Duplicate { base: Offset(0), .. }));
        producers.truncate(Offset(0));
        assert!(producers.is_empty(), "the producer had not written anything there");
    }

    /// Appends one batch of a producer at this offset and time.
    fn write(producers: &mut Producers, producer_id: i64, offset: usize, now_ms: i64) {
        let batch = ProducerBatch { producer_id, ..batch(0, offset as i32, offset as i32) };
        producers.replay(&batch, Offset(offset as i64), Offset(0), now_ms);
    }

    #[test]
    fn beyond_the_limit_the_least_recent_producers_are_forgotten() {
        let mut producers = Producers::default();
        let known = |producers: &Producers| producers.by_id.keys().copied().collect::<Vec<_>>();
        let most = PRODUCERS_MAX as i64;
        // The larger the id, the older its batch. Producer 0 is the oldest but appends again.
        (0..PRODUCERS_MAX).for_each(|n| write(&mut producers, (most - n as i64) % most, n, 0));
        write(&mut producers, 0, PRODUCERS_MAX, 0);
        let everybody: Vec<i64> = (0..most).collect();
        assert_eq!(known(&producers), everybody);
        for n in 1..3 {
            write(&mut producers, most + n as i64, PRODUCERS_MAX + n, SILENCE_MS);
        }
        assert_eq!(known(&producers), [&everybody[..PRODUCERS_MAX - 2], &[most + 1, most + 2]].concat());
        assert_eq!(producers.by_last.len(), PRODUCERS_MAX);
        assert_eq!(restored(&producers), committed(&producers), "the order is restored, too");
        producers.truncate(Offset(most + 2));
        producers.expire(0, 1);
        assert_eq!((producers.by_id.len(), producers.by_last.len()), (PRODUCERS_MAX - 1, PRODUCERS_MAX - 1));
    }

    #[test]
    fn recently_active_producers_have_a_higher_limit() {
        let mut producers = Producers::default();
        (0..PRODUCERS_LIMIT).for_each(|n| write(&mut producers, n as i64, n, SILENCE_MS - 1));
        assert_eq!(producers.by_id.len(), PRODUCERS_LIMIT, "all producers were active recently");
        write(&mut producers, -1, PRODUCERS_LIMIT, SILENCE_MS - 1);
        assert_eq!(producers.by_id.len(), PRODUCERS_LIMIT);
        assert!(!producers.by_id.contains_key(&0), "the oldest one is forgotten");
        write(&mut producers, -2, PRODUCERS_LIMIT + 1, 2 * SILENCE_MS);
        assert_eq!(producers.by_id.len(), PRODUCERS_MAX, "all who had gone silent, but for so many");
    }

    #[test]
    fn a_producer_takes_little_memory_once_its_batches_are_committed() {
        let mut producers = Producers::default();
        (0..5_000).for_each(|n| write(&mut producers, 7, n, 0));
        assert_eq!(producers.by_id[&7].batches.len(), 5_000);
        producers.trim(END);
        let batches = &producers.by_id[&7].batches;
        assert_eq!(batches.len(), BATCHES_KEPT);
        assert!(batches.capacity() <= 4 * BATCHES_KEPT, "{} places", batches.capacity());
    }

    #[test]
    fn idle_producers_expire() {
        let mut producers = Producers::default();
        producers.replay(&batch(0, 0, 0), Offset(0), Offset(0), 1_000);
        producers.expire(1_999, 1_000);
        assert!(!producers.is_empty());
        producers.expire(2_000, 1_000);
        assert!(producers.is_empty());
    }
}
