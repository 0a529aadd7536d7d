//! Decides which records of a batch compaction keeps.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::Pin;

use ailurus_model::Offset;
use ailurus_record::{BatchHeader, Judge, Limits, RecordError, RecordFacts, Retained, retain};
use bytes::Bytes;

use super::keys::{KeyDigester, KeyMap};
use crate::Background;
use crate::segment::SegmentError;

/// The outcomes of the transactions in a log. The segments alone do not know them, because a marker
/// may still be in the tail.
pub trait TransactionOutcomes {
    /// Returns whether a transactional batch was aborted. May read the log.
    fn is_aborted(&self, batch: BatchHeader) -> Pin<Box<dyn Future<Output = Result<bool, SegmentError>> + '_>>;
}

/// The outcomes in a test: only the transactions of this producer were aborted.
#[cfg(test)]
pub(crate) struct Aborting(pub(crate) i64);

#[cfg(test)]
impl TransactionOutcomes for Aborting {
    fn is_aborted(&self, batch: BatchHeader) -> Pin<Box<dyn Future<Output = Result<bool, SegmentError>> + '_>> {
        Box::pin(async move { Ok(batch.producer_id == self.0) })
    }
}

/// The parameters and results of a compaction pass that apply to all batches.
pub struct Sieve<'a> {
    /// The newest offset of each key.
    pub newest: &'a KeyMap,
    /// The pass did not read the keys of records at and after this offset, so these records are
    /// kept.
    pub below: Offset,
    /// The current time in ms since 1970.
    pub now_ms: i64,
    /// The offset of the first records that are known to be skipped before the pass begins: a
    /// damaged segment, or a batch that an earlier pass could not rewrite.
    pub skipped_from: Option<Offset>,
    /// Whether the pass has changed the batch at `skipped_from`, which may be small enough now.
    pub has_changed_skipped: Cell<bool>,
    /// The offset up to which earlier passes have read the keys. Only tombstones before it expire:
    /// a copied batch may have a delete horizon although it was never compacted in this log.
    pub clean_below: Offset,
    /// The offset after the last tombstone or marker that has expired; 0 if none has.
    pub expired_below: Cell<Offset>,
    /// How long tombstones are kept after their first pass, in ms.
    pub delete_retention_ms: i64,
    /// `max.message.bytes`.
    pub batch_bytes_max: u32,
    /// Returns the last offset of the last batch of an active producer.
    pub live: &'a dyn Fn(i64) -> Option<Offset>,
    /// Tells which batches were aborted.
    pub outcomes: &'a dyn TransactionOutcomes,
    /// The producers of which a transactional batch was kept since their last marker.
    pub awaiting_marker: RefCell<BTreeSet<i64>>,
    /// Batches that were copied unchanged because their records could not be read or rewritten.
    pub unread: Unread,
}

/// Batches that a pass copies unchanged because reading or rewriting them takes more memory than
/// the broker has for it, or because they would grow too much.
#[derive(Default)]
pub struct Unread {
    count: Cell<u64>,
    first: RefCell<Option<(Offset, RecordError)>>,
    last: Cell<Offset>,
}

impl Unread {
    /// Counts a batch once, even if a pass reads it twice.
    fn note(&self, offset: Offset, error: RecordError) {
        if self.count.get() == 0 || offset > self.last.get() {
            self.count.set(self.count.get() + 1);
            self.last.set(offset);
        }
        if matches!(error, RecordError::Memory { .. }) {
            ailurus_rt::Limit::CompressionMemory.reached(format_args!("compaction copies a batch unchanged: {error}"));
        }
        self.first.borrow_mut().get_or_insert((offset, error));
    }

    /// Returns the number of these batches.
    pub fn count(&self) -> u64 {
        self.count.get()
    }

    /// Returns the base offset of the first of these batches, and the reason.
    pub fn first(&self) -> Option<(Offset, RecordError)> {
        self.first.borrow().clone()
    }
}

/// The result for a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Sieved {
    /// The batch is kept unchanged.
    Whole,
    /// The batch is replaced by this one.
    Part(Bytes),
    /// The batch is removed.
    Gone,
}

impl Sieve<'_> {
    /// Decides which records of `batch` are kept. The caller has checked its CRC. A batch that
    /// cannot be read or rewritten is kept unchanged. Batches must be passed in the order of the
    /// log.
    ///
    /// # Errors
    /// The outcome of the batch's transaction could not be read.
    pub async fn sift(&self, header: &BatchHeader, batch: &Bytes) -> Result<Sieved, SegmentError> {
        let sieved = self.decide(header, batch).await?;
        let offsets = Offset(header.base_offset)..header.next_offset();
        if sieved != Sieved::Whole && self.skipped_from.is_some_and(|first| offsets.contains(&first)) {
            self.has_changed_skipped.set(true);
        }
        Ok(sieved)
    }

    async fn decide(&self, header: &BatchHeader, batch: &Bytes) -> Result<Sieved, SegmentError> {
        if header.base_offset >= self.below.0 {
            return Ok(Sieved::Whole);
        }
        if header.is_control() {
            return Ok(self.sift_marker(header, batch).await);
        }
        // An earlier pass has removed the aborted batches of the clean part.
        if header.is_transactional()
            && header.next_offset() > self.clean_below
            && self.outcomes.is_aborted(*header).await?
        {
            return Ok(Sieved::Gone);
        }
        let (may_expire, follows_skipped) = (self.may_expire(header), self.follows_skipped(header));
        let mut sifting = Sifting { sieve: self, digester: self.newest.digester(), may_expire, follows_skipped };
        let sieved = self.retain(header, batch, &mut sifting).await;
        if header.is_transactional() && sieved != Sieved::Gone {
            self.awaiting_marker.borrow_mut().insert(header.producer_id);
        }
        Ok(sieved)
    }

    /// Returns the offset of the first records that the pass is known to skip. The log is not clean
    /// beyond it.
    pub fn first_skipped(&self) -> Option<Offset> {
        let unread = self.unread.first.borrow().as_ref().map(|(offset, _)| *offset);
        self.skipped_from.into_iter().chain(unread).min().filter(|first| *first < self.below)
    }

    /// Returns whether this batch, or any record before it, is skipped.
    pub fn follows_skipped(&self, header: &BatchHeader) -> bool {
        self.first_skipped().is_some_and(|first| header.next_offset() > first)
    }

    /// Keeps a marker as long as a reader may have seen a batch of its transaction. The last marker
    /// of an active producer is kept for its epoch.
    async fn sift_marker(&self, header: &BatchHeader, batch: &Bytes) -> Sieved {
        let has_batches = self.awaiting_marker.borrow_mut().remove(&header.producer_id);
        if has_batches || self.follows_skipped(header) {
            return Sieved::Whole;
        }
        if self.may_expire(header) && header.last_offset() < self.clean_below && !self.is_last_of_producer(header) {
            self.expired_below.set(self.expired_below.get().max(header.next_offset()));
            return Sieved::Gone;
        }
        self.retain(header, batch, &mut KeepAll).await
    }

    async fn retain(&self, header: &BatchHeader, batch: &Bytes, judge: &mut impl Judge) -> Sieved {
        let horizon = self.now_ms.saturating_add(self.delete_retention_ms);
        match retain(batch, &Limits::STORED, &Background, horizon, self.batch_bytes_max, judge).await {
            Ok(Retained::Unchanged) => Sieved::Whole,
            Ok(Retained::Rewritten(part)) => Sieved::Part(part),
            // A mirrored log may end with an empty batch, which consumers need to reach the end.
            Ok(Retained::Emptied(_)) if header.records_count == 0 && header.next_offset() == self.below => {
                Sieved::Whole
            }
            Ok(Retained::Emptied(_)) if !self.is_last_of_producer(header) => Sieved::Gone,
            Ok(Retained::Emptied(empty)) if empty == *batch => Sieved::Whole,
            Ok(Retained::Emptied(empty)) => Sieved::Part(empty),
            Err(error) => {
                self.unread.note(Offset(header.base_offset), error);
                Sieved::Whole
            }
        }
    }

    /// Returns whether the tombstones of this batch may be removed now. An older batch or segment
    /// that was left unchanged may have values that a tombstone deletes, and readers would see
    /// these values again. Batches are processed in order.
    fn may_expire(&self, header: &BatchHeader) -> bool {
        !self.follows_skipped(header) && header.delete_horizon().is_some_and(|horizon| horizon <= self.now_ms)
    }

    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        header.has_producer() && (self.live)(header.producer_id) == Some(header.last_offset())
    }
}

/// Keeps all records, so that only the delete horizon of their batch is set.
struct KeepAll;

impl Judge for KeepAll {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, _: &RecordFacts) -> bool {
        true
    }
}

/// The decisions about the records of one batch.
struct Sifting<'a> {
    sieve: &'a Sieve<'a>,
    digester: KeyDigester,
    may_expire: bool,
    follows_skipped: bool,
}

impl Judge for Sifting<'_> {
    fn key(&mut self, piece: &[u8]) {
        self.digester.write(piece);
    }

    fn keeps(&mut self, record: &RecordFacts) -> bool {
        let key = self.digester.finish();
        if record.offset >= self.sieve.below {
            return true;
        }
        // A record without a key cannot be superseded and would stay forever. Kafka removes it as
        // well.
        if !record.has_key || self.sieve.newest.supersedes(key, record.offset) {
            return false;
        }
        let expired = !record.has_value && self.may_expire && record.offset < self.sieve.clean_below;
        if expired {
            self.sieve.expired_below.set(self.sieve.expired_below.get().max(record.offset.next()));
        }
        !expired
    }

    /// The time of a tombstone begins when its values are gone, so that their readers reach it.
    fn sets_delete_horizon(&self) -> bool {
        !self.follows_skipped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::Term;
    use ailurus_record::{BatchBuilder, MarkerRecord, TransactionOutcome, records};
    use ailurus_rt::sim::{Sim, SimConfig};

    /// The producer whose transactions are aborted.
    const ABORTING: i64 = 4;

    /// Returns a batch at `base` from "key=value" words. "key=" is a tombstone, "=value" has no
    /// key.
    fn batch(base: i64, words: &str, producer: i64) -> Bytes {
        let mut builder = BatchBuilder::new().at(Offset(base), Term(1));
        if producer >= 0 {
            builder = builder.producer(producer, 0, 0);
        }
        for word in words.split(' ') {
            let (key, value) = word.split_once('=').expect("key=value");
            let some = |text: &'static str| (!text.is_empty()).then_some(text.as_bytes());
            let (key, value) = (key.to_owned().leak(), value.to_owned().leak());
            builder.push(10, some(key), some(value), &[]);
        }
        builder.build()
    }

    /// Returns the result for `batch` of a pass at `now_ms` that found these keys at these offsets.
    /// The pass ends at offset 100.
    fn sift(keys: &[(&str, i64)], now_ms: i64, batch: &Bytes) -> Sieved {
        sift_all(keys, now_ms, 100, std::slice::from_ref(batch)).remove(0)
    }

    /// Like [`sift`], for several batches of a log that was clean before the offset `clean_below`.
    fn sift_all(keys: &[(&str, i64)], now_ms: i64, clean_below: i64, batches: &[Bytes]) -> Vec<Sieved> {
        let keys: Vec<_> = keys.iter().map(|(key, offset)| ((*key).to_owned(), Offset(*offset))).collect();
        let batches = batches.to_vec();
        let on_shard = async move || {
            let mut map = KeyMap::new(1 << 20, 1000);
            let mut digester = map.digester();
            for (key, offset) in keys {
                digester.write(key.as_bytes());
                assert!(map.note(digester.finish(), offset));
            }
            let live = |producer| (producer == 7).then_some(Offset(1));
            let (below, unread) = (Offset(100), Unread::default());
            let sieve = Sieve {
                newest: &map,
                below,
                now_ms,
                skipped_from: None,
                has_changed_skipped: Cell::default(),
                clean_below: Offset(clean_below),
                expired_below: Cell::default(),
                delete_retention_ms: 50,
                batch_bytes_max: u32::MAX,
                live: &live,
                outcomes: &Aborting(ABORTING),
                awaiting_marker: RefCell::default(),
                unread,
            };
            let mut sieved = Vec::new();
            for batch in &batches {
                sieved.push(sieve.sift(&BatchHeader::parse(batch).expect("sound"), batch).await.expect("no disk"));
            }
            assert_eq!(sieve.unread.count(), 0);
            sieved
        };
        Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(on_shard).finished()
    }

    fn left(sieved: Sieved) -> String {
        let Sieved::Part(batch) = sieved else { return format!("{sieved:?}") };
        let text = |part: &Option<Bytes>| part.as_ref().map_or(String::new(), |it| String::from_utf8_lossy(it).into());
        let words = records(&batch, &Limits::STORED).expect("readable").map(|record| {
            let record = record.expect("readable");
            format!("{}:{}={}", record.offset, text(&record.key), text(&record.value))
        });
        words.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_newest_record_of_a_key_is_kept() {
        let keys = &[("a", 0), ("b", 1), ("a", 2), ("c", 9)];
        assert_eq!(left(sift(keys, 0, &batch(0, "a=1 b=2 a=3", -1))), "1:b=2 2:a=3");
        assert_eq!(sift(keys, 0, &batch(2, "a=3 d=4", -1)), Sieved::Whole);
        assert_eq!(sift(keys, 0, &batch(5, "c=1 c=2", -1)), Sieved::Gone);
        assert_eq!(left(sift(keys, 0, &batch(20, "=1 x=2", -1))), "21:x=2");
    }

    #[test]
    fn records_after_the_end_of_the_pass_are_kept() {
        let keys = &[("a", 99)];
        assert_eq!(sift(keys, 0, &batch(100, "a=1 a=2", -1)), Sieved::Whole);
        assert_eq!(left(sift(keys, 0, &batch(98, "a=1 a=2 a=3 b=4", -1))), "99:a=2 100:a=3 101:b=4");
    }

    #[test]
    fn tombstones_are_kept_for_their_time_after_the_first_pass() {
        let keys = &[("a", 1)];
        let Sieved::Part(marked) = sift(keys, 1000, &batch(0, "b=1 a=", -1)) else { panic!("its horizon is noted") };
        assert_eq!(BatchHeader::parse(&marked).expect("sound").delete_horizon(), Some(1050));
        assert_eq!(sift(keys, 1049, &marked), Sieved::Whole);
        assert_eq!(left(sift(keys, 1050, &marked)), "0:b=1");
        assert_eq!(sift(&[("a", 9)], 1000, &batch(0, "a=", -1)), Sieved::Gone, "superseded ones go at once");
    }

    #[test]
    fn the_last_batch_of_an_active_producer_is_kept_without_records() {
        let keys = &[("a", 50)];
        let Sieved::Part(empty) = sift(keys, 0, &batch(0, "a=1 a=2", 7)) else { panic!("it stays") };
        let header = BatchHeader::parse(&empty).expect("sound");
        assert_eq!((header.records_count, header.base_offset, header.last_offset()), (0, 0, Offset(1)));
        assert_eq!(sift(keys, 0, &empty), Sieved::Whole);
        assert_eq!(sift(keys, 0, &batch(0, "a=1 a=2", 8)), Sieved::Gone);
        assert_eq!(sift(keys, 0, &batch(4, "a=1 a=2", 7)), Sieved::Gone, "it has a later one");
    }

    /// Returns a transaction of a producer: the record "a=1" at offset 0, and its marker.
    fn transaction(producer: i64) -> [Bytes; 2] {
        let mut builder = BatchBuilder::new().at(Offset(0), Term(1)).producer(producer, 0, 0).transactional();
        builder.push(10, Some(b"a"), Some(b"1"), &[]);
        let outcome = if producer == ABORTING { TransactionOutcome::Abort } else { TransactionOutcome::Commit };
        let marker = MarkerRecord { outcome, coordinator_epoch: 0 };
        [builder.build(), marker.build(BatchBuilder::new().at(Offset(1), Term(1)), producer, 0, 10)]
    }

    #[test]
    fn a_marker_is_kept_with_its_records_and_for_its_time_afterwards() {
        assert_eq!(sift_all(&[("a", 0)], 1000, 0, &transaction(3)), [Sieved::Whole, Sieved::Whole]);
        // Producer 7 is active, and the marker is its last batch.
        for (producer, newest, at_last) in [(3, 50, Sieved::Gone), (ABORTING, 0, Sieved::Gone), (7, 50, Sieved::Whole)]
        {
            let [batch, marker] = transaction(producer);
            let sieved = sift_all(&[("a", newest)], 1000, 0, &[batch.clone(), marker.clone()]);
            let [Sieved::Gone, Sieved::Part(marked)] = &sieved[..] else { panic!("{sieved:?}") };
            assert_eq!(MarkerRecord::of(marked), MarkerRecord::of(&marker));
            assert_eq!(sift(&[], 1049, marked), Sieved::Whole);
            assert_eq!(sift(&[], 1050, marked), at_last);
            assert_eq!(sift_all(&[], 1050, 100, &[batch, marked.clone()])[1], Sieved::Whole, "a copy has the record");
        }
    }
}
