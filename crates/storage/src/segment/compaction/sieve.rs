//! Decides which records of a batch compaction keeps.

use std::cell::{Cell, RefCell};

use ailurus_model::Offset;
use ailurus_record::{BatchHeader, Judge, Limits, RecordError, RecordFacts, Retained, retain};
use bytes::Bytes;

use super::keys::{KeyDigester, KeyMap};
use crate::Background;

/// The parameters and results of a compaction pass that apply to all batches.
pub struct Sieve<'a> {
    /// The newest offset of each key.
    pub newest: &'a KeyMap,
    /// The pass did not read the keys of records at and after this offset, so these records are
    /// kept.
    pub below: Offset,
    /// The current time in ms since 1970.
    pub now_ms: i64,
    /// The base offset of the first segment that the pass skips because it is damaged.
    pub damaged_from: Offset,
    /// The offset up to which the log was clean before the pass. Only tombstones before it expire:
    /// a copied batch may have a delete horizon although it was never compacted in this log.
    pub clean_below: Offset,
    /// The offset after the last tombstone that has expired; 0 if none has.
    pub expired_below: Cell<Offset>,
    /// How long tombstones are kept after their first pass, in ms.
    pub delete_retention_ms: i64,
    /// Returns the last offset of the last batch of an active producer.
    pub live: &'a dyn Fn(i64) -> Option<Offset>,
    /// Batches that were copied unchanged because their records could not be read or rewritten.
    pub unread: Unread,
}

/// Batches that a pass copies unchanged because reading or rewriting them takes more memory than
/// the broker has for it. Such batches were accepted while the broker had more memory.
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
    /// cannot be read or rewritten is kept unchanged.
    pub async fn sift(&self, header: &BatchHeader, batch: &Bytes) -> Sieved {
        // Whether a transaction was aborted is not known here. So its records are neither removed,
        // nor do they supersede others.
        if header.is_control() || header.is_transactional() || header.base_offset >= self.below.0 {
            return Sieved::Whole;
        }
        let horizon = self.now_ms.saturating_add(self.delete_retention_ms);
        let mut sifting =
            Sifting { sieve: self, digester: self.newest.digester(), may_expire: self.may_expire(header) };
        match retain(batch, &Limits::STORED, &Background, horizon, &mut sifting).await {
            Ok(Retained::Unchanged) => Sieved::Whole,
            Ok(Retained::Rewritten(part)) => Sieved::Part(part),
            Ok(Retained::Emptied(_)) if !self.is_last_of_producer(header) => Sieved::Gone,
            Ok(Retained::Emptied(_)) if header.records_count == 0 => Sieved::Whole,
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
        let older_is_compacted = self.unread.count() == 0 && header.base_offset < self.damaged_from.0;
        older_is_compacted && header.delete_horizon().is_some_and(|horizon| horizon <= self.now_ms)
    }

    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        header.has_producer() && (self.live)(header.producer_id) == Some(header.last_offset())
    }
}

/// The decisions about the records of one batch.
struct Sifting<'a> {
    sieve: &'a Sieve<'a>,
    digester: KeyDigester,
    may_expire: bool,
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::Term;
    use ailurus_record::{BatchBuilder, records};
    use ailurus_rt::sim::{Sim, SimConfig};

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
        let keys: Vec<_> = keys.iter().map(|(key, offset)| ((*key).to_owned(), Offset(*offset))).collect();
        let batch = batch.clone();
        let on_shard = async move || {
            let mut map = KeyMap::new(1 << 20, 1000);
            let mut digester = map.digester();
            for (key, offset) in keys {
                digester.write(key.as_bytes());
                assert!(map.note(digester.finish(), offset));
            }
            let live = |producer| (producer == 7).then_some(Offset(1));
            let (below, unread) = (Offset(100), Unread::default());
            let damaged_from = Offset(i64::MAX);
            let sieve = Sieve {
                newest: &map,
                below,
                now_ms,
                damaged_from,
                clean_below: below,
                expired_below: Cell::default(),
                delete_retention_ms: 50,
                live: &live,
                unread,
            };
            let sieved = sieve.sift(&BatchHeader::parse(&batch).expect("sound"), &batch).await;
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

    #[test]
    fn transactional_batches_are_kept_unchanged() {
        let mut builder = BatchBuilder::new().at(Offset(0), Term(1)).producer(3, 0, 0).transactional();
        builder.push(10, Some(b"a"), Some(b"1"), &[]);
        assert_eq!(sift(&[("a", 50)], 0, &builder.build()), Sieved::Whole);
    }
}
