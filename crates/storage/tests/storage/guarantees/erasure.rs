//! Tests that deleted records leave every file in time, and what that costs.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;

use super::*;

const SECOND: Duration = Duration::from_secs(1);
/// The default of `file.delete.delay.ms`.
const WITHIN: Duration = Duration::from_secs(60);

/// Returns the times of production, with small files.
fn config() -> StorageConfig {
    StorageConfig {
        journal_first_file_bytes: 64 << 10,
        journal_file_bytes: 1 << 20,
        journal_bytes_max: 4 << 20,
        ..StorageConfig::new("/data")
    }
}

fn run<F: Future<Output = ()> + 'static>(test: impl FnOnce() -> F + 'static) {
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() }).run(test).finished();
}

async fn create(storage: &Storage, replica: u64, config: LogConfig) -> Rc<Log> {
    let log = storage.create_log(id(replica), config).await.expect("it is created");
    log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
    log
}

/// Appends one batch with a record for each number. All records have the same key.
fn append_secrets(log: &Rc<Log>, numbers: Range<u32>) -> Index {
    let mut builder = BatchBuilder::new().at(log.end_offset(), TERM);
    for number in numbers {
        builder.push(rt::unix_ms(), Some(b"key"), Some(format!("secret {number:04}").as_bytes()), &[]);
    }
    let bytes = builder.build();
    log.writer()
        .append(TERM, LogEntry::Batch { header: BatchHeader::parse(&bytes).expect("it was just built"), bytes })
        .expect("it is taken")
}

async fn write(log: &Rc<Log>, numbers: Range<u32>) {
    commit(log, append_secrets(log, numbers)).await;
}

async fn trim(log: &Rc<Log>, offset: i64) {
    log.writer().set_log_start(log.start_at(Offset(offset))).await.expect("it moves");
}

fn secrets_in(bytes: &[u8]) -> impl Iterator<Item = u32> {
    let secrets = bytes.windows(11).filter(|window| window[0] == b's' && window.starts_with(b"secret "));
    secrets.filter_map(|secret| std::str::from_utf8(&secret[7..]).ok()?.parse().ok())
}

/// Returns the numbers of the records that any file of the data directory contains.
async fn on_disk() -> Vec<u32> {
    let (mut dirs, mut found) = (vec![PathBuf::from("/data")], BTreeSet::new());
    while let Some(dir) = dirs.pop() {
        for entry in rt::fs::read_dir(&dir).await.expect("it is there") {
            match (entry.is_dir, dir.join(entry.name)) {
                (true, path) => dirs.push(path),
                (false, path) => found.extend(secrets_in(&rt::fs::read(&path).await.unwrap_or_default())),
            }
        }
    }
    found.into_iter().collect()
}

/// Returns the numbers of the records in the batches from the log start on.
async fn served(log: &Rc<Log>) -> Vec<u32> {
    let read = log.reader().read(log.log_start().offset, log.end_offset(), 1 << 20, true).await.expect("it reads");
    assert!(read.batches.iter().all(|batch| ailurus_record::crc_ok(batch)));
    read.batches.iter().flat_map(|batch| secrets_in(batch)).collect()
}

fn disk_writes() -> u64 {
    rt::sim::with_disk(|disk| disk.ops(DiskOp::Write) + disk.ops(DiskOp::Flush) + disk.ops(DiskOp::Name))
}

/// Deletes records in every way. Returns those that stay. With `is_drained`, the records are in
/// segments before they are deleted.
async fn delete_in_every_way(storage: &Storage, erase_within: Duration, is_drained: bool) -> Vec<u32> {
    let keeping = LogConfig { erase_within, ..LogConfig::keeping() };
    let mut logs = Vec::new();
    for replica in 0..7 {
        let log = create(storage, 1 + u64::from(replica), keeping.clone()).await;
        write(&log, 10 * replica..10 * replica + 3).await;
        write(&log, 10 * replica + 3..10 * replica + 6).await;
        logs.push(log);
    }
    if is_drained {
        until(|| storage.stats().tail_bytes == 0).await;
    }
    logs[0].set_config(LogConfig { delete: true, retention_ms: Some(1), ..keeping.clone() });
    logs[1].set_config(LogConfig { compact: true, max_compaction_lag_ms: 1, ..keeping });
    storage.remove_log(logs[2].id().replica).await.expect("it is removed");
    trim(&logs[3], 3).await;
    trim(&logs[4], 4).await;
    // A control entry after the last record keeps the segment from being deleted as a whole.
    let end = logs[5].start_at(Offset(6));
    commit(&logs[5], logs[5].writer().append(TERM, LogEntry::Control { payload: "c".into() }).expect("it is taken"))
        .await;
    logs[5].writer().set_log_start(end).await.expect("it moves");
    let next = logs[6].frontiers().appended.next();
    append_secrets(&logs[6], 66..69);
    logs[6].writer().truncate_suffix(next).await.expect("it is truncated");
    [15, 33, 34, 35, 44, 45].into_iter().chain(60..66).collect()
}

#[test]
fn deleted_records_leave_all_files_in_time_and_the_shard_comes_to_rest() {
    for (within, is_drained) in [(WITHIN, true), (WITHIN, false), (SECOND, true), (SECOND, false)] {
        run(move || async move {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            storage.set_cleaning(SECOND / 10, 1 << 20);
            let kept = delete_in_every_way(&storage, within, is_drained).await;
            storage.flush_all().await;
            rt::sleep(within).await;
            storage.set_cleaning(15 * SECOND, 1 << 20);
            assert_eq!(on_disk().await, kept, "{within:?}, drained: {is_drained}");
            assert_eq!(served(&storage.log(ReplicaId(5)).expect("it is there")).await, [44, 45]);
            rt::sleep(2 * WITHIN).await;
            let before = disk_writes();
            rt::sleep(60 * WITHIN).await;
            assert_eq!(disk_writes(), before);
        });
    }
}

#[test]
fn a_broker_that_restarts_all_the_time_erases_and_comes_to_rest() {
    for (seed, is_clean) in [(1, true), (2, false)] {
        let mut sim = sim(seed, DiskFaults::default());
        let first_run = sim.run(|| async {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            let kept = delete_in_every_way(&storage, WITHIN, false).await;
            storage.flush_all().await;
            kept
        });
        let (kept, mut recycled) = (first_run.finished(), Vec::new());
        for _ in 0..8 {
            let run = sim.run(move || async move {
                let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
                logs.iter().for_each(|log| log.committed(log.frontiers().durable));
                create(&storage, 1, LogConfig { retention_ms: Some(1), ..LogConfig::default() }).await;
                create(&storage, 2, LogConfig { compact: true, max_compaction_lag_ms: 1, ..LogConfig::keeping() })
                    .await;
                rt::sleep(3 * SECOND).await;
                if is_clean {
                    storage.shutdown().await;
                }
                storage.stats().journal.recycled
            });
            recycled.push(run.finished());
            sim.crash();
        }
        assert_eq!(recycled[3..], [0; 5], "{recycled:?}");
        let found = sim.run(|| async {
            let _opened = open_with(config()).await.expect("it opens");
            rt::sleep(3 * SECOND).await;
            on_disk().await
        });
        assert_eq!(found.finished(), kept);
    }
}

/// A power cut can leave a commit complete although the sectors of its padding were not written.
#[test]
fn a_start_erases_old_content_in_the_padding_of_a_commit() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        write(&create(&storage, 1, LogConfig::keeping()).await, 0..1).await;
    })
    .finished();
    sim.run(|| async {
        let path = PathBuf::from("/data/journal/0/0000000001.journal");
        let mut bytes = rt::fs::read(&path).await.expect("it is there").to_vec();
        let end = bytes.iter().rposition(|byte| *byte != 0).expect("it has commits").next_multiple_of(4096);
        bytes[end - 11..end].copy_from_slice(b"secret 0007");
        rt::fs::write(&path, &bytes).await.expect("it is written");
        let _opened = open_with(config()).await.expect("it opens");
        rt::sleep(3 * SECOND).await;
        assert_eq!(on_disk().await, [0]);
    })
    .finished();
}

#[test]
fn records_leave_the_journal_of_a_shard_that_had_the_log_before() {
    run(|| async {
        let _dir = DataDir::open(&config(), 2).await.expect("the directory opens");
        let (first, _) = Storage::open(config(), ShardId(0)).await.expect("it opens");
        let (second, _) = Storage::open(config(), ShardId(1)).await.expect("it opens");
        write(&create(&first, 1, LogConfig::keeping()).await, 0..2).await;
        first.release_log(ReplicaId(1)).await.expect("it is released");
        trim(&create(&second, 1, LogConfig::keeping()).await, 1).await;
        rt::sleep(WITHIN).await;
        assert_eq!(on_disk().await, [1]);
    });
}

/// A crash can leave the checkpoint file of a log that a journal has taken over.
#[test]
fn a_start_removes_outdated_checkpoint_files() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        write(&create(&storage, 1, LogConfig::keeping()).await, 0..1).await;
        until(|| storage.stats().tail_bytes == 0).await;
        for name in ["checkpoint", "checkpoint.new"] {
            let path = format!("/data/topics/{}/1-1/{name}", TopicId(7));
            rt::fs::write(path.as_ref(), b"secret 0007").await.expect("it is written");
        }
        storage.shutdown().await;
    })
    .finished();
    sim.run(|| async {
        let _opened = open_with(config()).await.expect("it opens");
        assert_eq!(on_disk().await, [0]);
    })
    .finished();
}

#[test]
fn repeated_erasure_neither_grows_nor_creates_journal_files() {
    run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = create(&storage, 1, LogConfig::keeping()).await;
        let mut listings = Vec::new();
        for round in 0..6 {
            write(&log, round..round + 1).await;
            trim(&log, i64::from(round) + 1).await;
            rt::sleep(WITHIN).await;
            assert_eq!(on_disk().await, [0; 0]);
            listings.push(rt::fs::read_dir("/data/journal/0".as_ref()).await.expect("it is there"));
        }
        assert!(listings.iter().all(|files| *files == listings[0]), "{listings:?}");
        assert_eq!(storage.stats().journal.file_bytes, 2 * (128 << 10));
    });
}

/// The journal reuses all its files several times within the time for erasure.
#[test]
fn a_busy_journal_writes_no_more_for_erasure() {
    let work = |deletes: bool| {
        let outcome = sim(1, DiskFaults::default()).run(move || async move {
            let busy = StorageConfig { journal_file_bytes: 64 << 10, journal_bytes_max: 192 << 10, ..config() };
            let (_dir, storage, _) = open_with(busy).await.expect("it opens");
            let (log, other) =
                (create(&storage, 1, LogConfig::keeping()).await, create(&storage, 2, LogConfig::keeping()).await);
            // The records are in the last block of a file, which the larger commits never reach.
            while storage.stats().journal.bytes < 56 << 10 {
                commit(&other, append(&other, 10)).await;
            }
            write(&log, 0..2).await;
            if deletes {
                storage.remove_log(ReplicaId(1)).await.expect("it is removed");
            }
            for _ in 0..120 {
                commit(&other, append(&other, 13_000)).await;
                rt::sleep(WITHIN / 120).await;
            }
            assert_eq!(on_disk().await.is_empty(), deletes);
            storage.stats().journal
        });
        outcome.finished()
    };
    let (without, with) = (work(false), work(true));
    assert!(with.recycled <= without.recycled && with.bytes <= without.bytes + (8 << 10), "{with:?}, {without:?}");
}

#[test]
fn a_large_segment_is_copied_once_for_many_trims() {
    run(|| async {
        let (_dir, storage, _) =
            open_with(StorageConfig { erase_copy_bytes: 10_000, ..config() }).await.expect("it opens");
        let log = create(&storage, 1, LogConfig::keeping()).await;
        write(&log, 0..10).await;
        commit(&log, append(&log, 20_000)).await;
        until(|| storage.stats().tail_bytes == 0).await;
        for offset in 1..=5 {
            assert_eq!(log.revision(), 0);
            trim(&log, offset).await;
            rt::sleep(WITHIN).await;
        }
        assert_eq!((on_disk().await, log.revision()), ((5..10).collect(), 1));
    });
}

#[test]
fn a_copy_never_takes_the_reserve_of_the_disk() {
    run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = create(&storage, 1, LogConfig::keeping()).await;
        write(&log, 0..2).await;
        until(|| storage.stats().tail_bytes == 0).await;
        let limit = |space| rt::sim::with_disk(|disk| disk.set_faults(DiskFaults { space, ..disk.faults().clone() }));
        limit(Some(config().min_free_bytes));
        trim(&log, 1).await;
        rt::sleep(2 * WITHIN).await;
        assert_eq!(on_disk().await, [0, 1]);
        limit(None);
        rt::sleep(2 * WITHIN).await;
        assert_eq!(on_disk().await, [1]);
    });
}

/// Damaged records are removed only on request, and their segment is erased after that.
#[test]
fn erasure_does_not_hide_damage() {
    run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = create(&storage, 1, LogConfig::keeping()).await;
        write(&log, 0..2).await;
        commit(&log, append(&log, 5000)).await;
        until(|| storage.stats().tail_bytes == 0).await;
        let path = format!("/data/topics/{}/1-1/00000000000000000000-1.log", TopicId(7));
        assert!(rt::sim::with_disk(|disk| disk.flip_bit(&path, 3000, 0)).expect("it is there"));
        trim(&log, 1).await;
        rt::sleep(WITHIN).await;
        assert_eq!((storage.damages().len(), on_disk().await), (1, vec![0, 1]));
        log.repair().skip_damage(None).await.expect("it is removed");
        rt::sleep(WITHIN).await;
        assert_eq!(on_disk().await, [1]);
    });
}

#[test]
fn a_divided_batch_keeps_its_tombstones_unchanged() {
    run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = create(&storage, 1, LogConfig::keeping()).await;
        let mut builder = BatchBuilder::new().at(Offset(0), TERM);
        builder.push(5, Some(b"a"), Some(b"secret 0001"), &[]);
        builder.push(7, Some(b"b"), None, &[]);
        let bytes = builder.build();
        let header = BatchHeader::parse(&bytes).expect("it was just built");
        commit(&log, log.writer().append(TERM, LogEntry::Batch { header, bytes }).expect("it is taken")).await;
        trim(&log, 1).await;
        rt::sleep(WITHIN).await;
        let read = log.reader().read(Offset(1), Offset(2), 1000, true).await.expect("it reads");
        let header = BatchHeader::parse(&read.batches[0]).expect("it is a batch");
        assert_eq!((header.records_count, header.last_offset(), header.delete_horizon()), (1, Offset(1), None));
        assert_eq!(log.reader().find_by_time(0, Offset(2)).await.expect("it reads"), Some((Offset(1), 7, TERM)));
    });
}
