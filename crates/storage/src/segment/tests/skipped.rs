//! Compaction skips damaged segments, and batches that it cannot rewrite. Their values must not
//! outlive the tombstones that delete them, however the reason for the skip ends.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchBuilder, Codec, Limits, records};
use ailurus_rt::sim::{Outcome, Sim, SimConfig, with_disk};
use ailurus_rt::{self as rt, fs};
use bytes::Bytes;

use super::model::{NONE_ABORTED, REPLICA, dir, shard};
use crate::config::LogConfig;
use crate::segment::format::frame::{FrameBody, SegmentFrame};
use crate::segment::format::header::FILE_HEADER_LEN;
use crate::segment::format::name::SegmentName;
use crate::segment::{LogPosition, OpenAt, SegmentCheckpoint, SegmentError, SegmentSet};

const DELETE_RETENTION: Duration = Duration::from_secs(5);
/// A machine with this memory has 320 KiB for the codecs of compaction.
const SMALL_MEMORY: u64 = 1 << 20;
/// Compaction can read an uncompressed batch of this size in that memory, but not rewrite it.
const LARGE_BYTES: usize = 200 << 10;

/// A compacted log with segments of 64 KiB.
struct TestLog {
    set: Rc<SegmentSet>,
}

impl TestLog {
    async fn open(checkpoint: Option<&SegmentCheckpoint>) -> TestLog {
        fs::create_dir_all(dir().parent().unwrap()).await.unwrap();
        fs::sync_dir(std::path::Path::new("/")).await.unwrap();
        let config = LogConfig {
            compact: true,
            min_cleanable_dirty_permille: 0,
            delete_retention_ms: DELETE_RETENTION.as_millis() as i64,
            segment_bytes: 64 << 10,
            ..LogConfig::keeping()
        };
        let at = OpenAt { checkpoint, start: LogPosition::START };
        TestLog { set: Rc::new(SegmentSet::open(shard(), dir(), REPLICA, config, at).await.unwrap()) }
    }

    /// Appends a batch of records with values of these sizes. `None` is a tombstone.
    async fn append(&self, codec: Codec, pairs: &[(&str, Option<usize>)]) {
        let end = self.set.end();
        let mut builder = BatchBuilder::new().at(end.offset, Term(1)).codec(codec);
        for (key, bytes) in pairs {
            builder.push(0, Some(key.as_bytes()), bytes.map(|bytes| vec![b'v'; bytes]).as_deref(), &[]);
        }
        let frame = SegmentFrame { term: Term(1), index: end.index, body: FrameBody::Batch(builder.build()) };
        self.set.writer().append(&[frame]).await.unwrap();
    }

    async fn put(&self, key: &str, bytes: Option<usize>) {
        self.append(Codec::None, &[(key, bytes)]).await;
    }

    async fn roll(&self) -> SegmentCheckpoint {
        self.set.writer().close_segment(self.set.end().offset.plus(-1)).await.unwrap();
        let checkpoint = self.set.flusher().flush().await.unwrap();
        self.set.flusher().checkpoint_durable(&checkpoint);
        checkpoint
    }

    /// Closes the last segment, and runs passes until none is due.
    async fn compact(&self) -> SegmentCheckpoint {
        let checkpoint = self.roll().await;
        for _ in 0..20 {
            if self.set.compactor().compact(self.set.end().offset, &|_| None, NONE_ABORTED).await.unwrap().is_none() {
                return checkpoint;
            }
        }
        panic!("the passes do not end");
    }

    /// Compacts new records until each tombstone that can expire has expired.
    async fn age(&self) -> SegmentCheckpoint {
        for _ in 0..3 {
            self.put("filler", Some(1)).await;
            self.compact().await;
            rt::sleep(2 * DELETE_RETENTION).await;
        }
        self.roll().await
    }

    /// Returns, for each key, whether its readable records have values.
    async fn keys(&self) -> BTreeMap<Bytes, Vec<bool>> {
        let (mut keys, mut next, end) = (BTreeMap::<_, Vec<_>>::new(), self.set.start_offset(), self.set.end().offset);
        while next < end {
            next = match self.set.reader().read(next, end, 1, true).await {
                Ok(read) => {
                    for record in read.batches.iter().flat_map(|batch| records(batch, &Limits::STORED).unwrap()) {
                        let record = record.unwrap();
                        keys.entry(record.key.unwrap()).or_default().push(record.value.is_some());
                    }
                    read.next
                }
                Err(SegmentError::Damaged(damage)) => damage.to,
                Err(other) => panic!("{other}"),
            };
        }
        keys
    }

    async fn has_values(&self, key: &str) -> Vec<bool> {
        self.keys().await.remove(key.as_bytes()).unwrap_or_default()
    }

    /// Writes a clean first segment with the keys "damaged" and "deleted", and damages the former.
    async fn damage_clean_segment(&self) {
        self.put("damaged", Some(100)).await;
        self.put("deleted", Some(100)).await;
        self.compact().await;
        flip_first_batch(Offset(0));
    }

    /// Deletes the key "deleted" in a segment that is merged with no other.
    async fn delete(&self) {
        self.append(Codec::None, &[("deleted", None), ("wide", Some(64 << 10))]).await;
    }
}

/// Flips a bit in the first batch of the segment at `base`.
fn flip_first_batch(base: Offset) {
    let path = dir().join(SegmentName { base, term: Term(1) }.log());
    assert!(with_disk(|disk| disk.flip_bit(path, FILE_HEADER_LEN as u64 + 150, 5)).unwrap());
}

fn machine(memory: u64) -> Sim {
    Sim::new(1, SimConfig { shards: 1, memory, ..SimConfig::default() })
}

/// Damages a clean segment, deletes one of its keys, and lets `remove` end the damage.
fn delete_during_damage(remove: impl AsyncFnOnce(TestLog) -> TestLog + 'static) {
    let main = async move || {
        let log = TestLog::open(None).await;
        log.damage_clean_segment().await;
        log.delete().await;
        log.age().await;
        assert_eq!(log.has_values("deleted").await, [true, false]);
        assert_eq!(log.has_values("filler").await, [true], "later records are compacted");
        assert_eq!(log.set.compactor().dirty_permille(), 0, "no pass would change anything");
        let log = remove(log).await;
        assert_eq!(log.set.markers().compacted_below().await.unwrap(), Offset(0), "other replicas rely on this");
        for key in ["first", "second"] {
            log.put(key, Some(1)).await;
            log.compact().await;
        }
        assert_eq!(log.has_values("deleted").await, [false], "a reader of the value still reaches the tombstone");
        log.age().await;
        assert_eq!(log.has_values("deleted").await, [false; 0]);
        assert_eq!(log.has_values("wide").await, [true]);
        assert_eq!(log.set.markers().compacted_below().await.unwrap(), log.set.end().offset);
        let files = fs::read_dir(&dir()).await.unwrap();
        assert!(files.iter().all(|file| !file.name.to_string_lossy().ends_with(".dirty")));
    };
    machine(64 << 20).run(main).finished();
}

#[test]
fn a_deleted_key_does_not_return_after_damage_is_skipped() {
    delete_during_damage(async |log| {
        assert_eq!(log.set.damage_remover().skip_damage(Offset(0)).await.unwrap().len(), 1);
        log
    });
}

#[test]
fn a_deleted_key_does_not_return_after_damage_is_erased() {
    delete_during_damage(async |log| {
        let start = LogPosition { index: LogPosition::START.index.plus(1), offset: Offset(1), term: Term(1) };
        assert!(log.set.eraser().erase_before(start).await.unwrap());
        log
    });
}

#[test]
fn a_deleted_key_does_not_return_after_the_file_is_put_back() {
    delete_during_damage(async |log| {
        let checkpoint = log.roll().await;
        log.set.files().close().await;
        flip_first_batch(Offset(0));
        TestLog::open(Some(&checkpoint)).await
    });
}

#[test]
fn a_crash_at_any_step_of_a_pass_forgets_no_skipped_segment() {
    for steps in 0.. {
        let mut sim = machine(64 << 20);
        let prepare = async || {
            let log = TestLog::open(None).await;
            log.damage_clean_segment().await;
            log.delete().await;
            log.roll().await
        };
        let checkpoint = sim.run(prepare).finished();
        sim.crash_after(steps);
        let during = checkpoint.clone();
        let outcome = sim.run(async move || drop(TestLog::open(Some(&during)).await.compact().await));
        let is_finished = matches!(outcome, Outcome::Finished(()));
        assert!(is_finished || matches!(outcome, Outcome::Crashed), "{outcome:?}");
        if is_finished {
            sim.crash();
        }
        let check = async move || {
            let log = TestLog::open(Some(&checkpoint)).await;
            log.set.damage_remover().skip_damage(Offset(0)).await.unwrap();
            log.age().await;
            assert_eq!(log.has_values("deleted").await, [false; 0], "a crash after {steps} steps");
        };
        sim.run(check).finished();
        if is_finished {
            return assert!(steps > 30, "the pass takes only {steps} steps");
        }
    }
}

#[test]
fn passes_continue_after_damage_with_more_keys_than_the_map_holds() {
    let main = async || {
        let log = TestLog::open(None).await;
        log.damage_clean_segment().await;
        let keys: Vec<String> = (0..100).map(|key| key.to_string()).collect();
        for key in keys.iter().chain(&keys) {
            log.put(key, Some(1)).await;
        }
        log.delete().await;
        log.roll().await;
        let first = log.set.compactor().compact(log.set.end().offset, &|_| None, NONE_ABORTED).await.unwrap();
        assert!(first.unwrap().keys < 50);
        log.age().await;
        let found = log.keys().await;
        assert!(keys.iter().all(|key| found[key.as_bytes()] == [true]), "{found:?}");
        log.set.damage_remover().skip_damage(Offset(0)).await.unwrap();
        log.age().await;
        assert_eq!(log.has_values("deleted").await, [false; 0]);
    };
    machine(64 << 20).run(main).finished();
}

/// Lets `fill` write a value of the key "deleted" and its tombstone, of which a machine with little
/// memory skips one. The machine then gets more memory.
fn delete_without_memory(fill: impl AsyncFnOnce(&TestLog) + 'static) {
    let mut sim = machine(SMALL_MEMORY);
    let small = async move || {
        let log = TestLog::open(None).await;
        fill(&log).await;
        let checkpoint = log.age().await;
        assert_eq!(log.has_values("deleted").await, [true, false]);
        assert_eq!(log.has_values("filler").await, [true], "later records are compacted");
        log.set.files().close().await;
        let mut files = Vec::new();
        for file in fs::read_dir(&dir()).await.unwrap() {
            let path = dir().join(file.name);
            files.push((fs::read(&path).await.unwrap(), path));
        }
        (checkpoint, files)
    };
    let (checkpoint, files) = sim.run(small).finished();
    let large = async move || {
        fs::create_dir_all(&dir()).await.unwrap();
        for (bytes, path) in files {
            fs::write(&path, &bytes).await.unwrap();
        }
        rt::sleep(Duration::from_secs(60)).await;
        let log = TestLog::open(Some(&checkpoint)).await;
        log.age().await;
        assert_eq!(log.has_values("deleted").await, [false; 0]);
        assert_eq!(log.has_values("large").await, [true]);
    };
    machine(64 << 20).run(large).finished();
}

#[test]
fn a_deleted_key_does_not_return_from_a_batch_that_could_not_be_rewritten() {
    delete_without_memory(async |log| {
        log.append(Codec::None, &[("deleted", Some(1)), ("large", Some(LARGE_BYTES))]).await;
        log.put("deleted", None).await;
    });
}

#[test]
fn a_deleted_key_does_not_return_from_a_batch_that_could_not_be_read() {
    delete_without_memory(async |log| {
        log.append(Codec::Zstd, &[("deleted", Some(1)), ("large", Some(1 << 20))]).await;
        log.put("deleted", None).await;
    });
}

#[test]
fn a_tombstone_in_a_batch_that_could_not_be_read_deletes_its_key() {
    delete_without_memory(async |log| {
        log.put("deleted", Some(1)).await;
        log.append(Codec::Zstd, &[("deleted", None), ("large", Some(1 << 20))]).await;
    });
}

#[test]
fn a_skipped_batch_is_tried_again_after_its_large_record_is_superseded() {
    let main = async || {
        let log = TestLog::open(None).await;
        log.append(Codec::None, &[("deleted", Some(1)), ("large", Some(LARGE_BYTES))]).await;
        log.put("deleted", None).await;
        log.age().await;
        log.append(Codec::None, &[("deleted", None), ("large", Some(1))]).await;
        log.age().await;
        assert_eq!((log.has_values("deleted").await, log.has_values("large").await), (vec![], vec![true]));
    };
    machine(SMALL_MEMORY).run(main).finished();
}

#[test]
fn a_tombstone_waits_for_each_of_two_damaged_segments() {
    for order in [[0, 1], [1, 0]] {
        let main = async move || {
            let log = TestLog::open(None).await;
            for key in ["first", "second"] {
                log.put(&format!("damaged {key}"), Some(100)).await;
                log.put(key, Some(40 << 10)).await;
                log.compact().await;
            }
            let bases = [Offset(0), Offset(2)];
            bases.into_iter().for_each(flip_first_batch);
            log.append(Codec::None, &[("first", None), ("second", None)]).await;
            for place in order {
                log.age().await;
                for key in ["first", "second"] {
                    assert_ne!(log.has_values(key).await, [true], "{key}");
                }
                assert_eq!(log.set.damage_remover().skip_damage(bases[place]).await.unwrap().len(), 1);
            }
            log.age().await;
            assert_eq!(log.keys().await.into_keys().collect::<Vec<_>>(), ["filler"]);
        };
        machine(64 << 20).run(main).finished();
    }
}

#[test]
fn a_skipped_batch_is_tried_again_with_another_limit_of_its_size() {
    let main = async || {
        let log = TestLog::open(None).await;
        log.append(Codec::None, &[("deleted", Some(1)), ("large", Some(LARGE_BYTES))]).await;
        log.put("deleted", None).await;
        log.age().await;
        assert_eq!(log.set.compactor().dirty_permille(), 0);
        let config = log.set.files().list().config().clone();
        log.set.set_config(LogConfig { max_message_bytes: config.max_message_bytes + 1, ..config });
        assert_eq!(log.set.compactor().dirty_permille(), 1000);
    };
    machine(SMALL_MEMORY).run(main).finished();
}
