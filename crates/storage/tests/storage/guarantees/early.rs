//! Busy logs write their batches once: to their segments, with references in the journal.

use std::path::PathBuf;

use ailurus_storage::{Arrival, Departure};

use super::*;

/// Returns a tiny configuration under which a tail stays until it is large.
pub(super) fn config() -> StorageConfig {
    let hour = Duration::from_secs(3600);
    let large = StorageConfig { drain_bytes: 64 << 10, tail_bytes_max: 1 << 20, journal_bytes_max: 1 << 20, ..tiny() };
    StorageConfig { drain_idle: hour, ..large }
}

/// Creates a log with a growing segment that a durable checkpoint lists, and an empty tail.
pub(super) async fn busy_log(storage: &Rc<Storage>, replica: u64, len: usize) -> Rc<Log> {
    let log = storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created");
    commit(&log, append(&log, len)).await;
    until(|| log.drained().offset == log.end_offset()).await;
    storage.flush_all().await;
    log
}

/// Opens the storage with a log of five batches. The last four are durable as references, and are
/// not committed.
async fn with_references() -> (DataDir, Rc<Storage>, Rc<Log>) {
    let (dir, storage, _) = open_with(config()).await.expect("it opens");
    let log = busy_log(&storage, 1, 70_000).await;
    for _ in 0..4 {
        append(&log, 3000);
        storage.flush_all().await;
    }
    assert!(storage.stats().journal.referenced_bytes > 4 * 3000);
    (dir, storage, log)
}

/// Returns a machine that has lost its power with the log of [`with_references`].
fn crashed_with_references(seed: u64) -> Sim {
    let mut sim = sim(seed, DiskFaults::default());
    sim.run(|| async { drop(with_references().await) }).finished();
    sim.crash();
    sim
}

#[test]
fn a_simulation_journals_recovered_batches_alike_wherever_they_are_allocated() {
    let mut kept = Vec::new();
    let written = [(); 8].map(|()| {
        let mut sim = crashed_with_references(1);
        kept.push(vec![1_u8; 3000 + 1000 * kept.len()]);
        sim.run(|| async {
            let (_dir, storage, _logs) = open_with(config()).await.expect("it opens");
            storage.shutdown().await;
            storage.stats().journal.bytes
        })
        .finished()
    });
    assert!(written[0] > 4 * 3000 && written == [written[0]; 8], "{written:?}");
}

pub(super) async fn segment_path() -> PathBuf {
    let dir = PathBuf::from(format!("/data/topics/{}/1-1", TopicId(7)));
    let mut names = rt::fs::read_dir(&dir).await.expect("it is there");
    // A crash may bring this file back. The next start removes it again.
    names.retain(|entry| entry.name != "checkpoint");
    assert_eq!(names.len(), 1, "the log has one segment");
    dir.join(&names[0].name)
}

/// Returns the bytes that the journal has written per byte of batches, while each of 16 logs
/// appends `count` batches of `len` bytes to each commit.
fn journaled_share(level: FormatLevel, len: usize, count: usize) -> f64 {
    let measure = move || async move {
        let config = StorageConfig::new("/data");
        let _dir = DataDir::open(&config, 1).await.expect("it opens");
        let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
        storage.set_format_level(level);
        let mut logs = Vec::new();
        for replica in 1..=16 {
            logs.push(busy_log(&storage, replica, 1).await);
        }
        let before = storage.stats().journal.bytes;
        for _ in 0..10 {
            let lasts: Vec<_> = logs.iter().map(|log| (0..count).map(|_| append(log, len)).max()).collect();
            for (log, last) in logs.iter().zip(lasts) {
                commit(log, last.expect("it has appended")).await;
            }
        }
        until(|| storage.stats().tail_bytes == 0).await;
        assert_eq!(offsets(&logs[0]).await.len(), 1 + 10 * count);
        (storage.stats().journal.bytes - before) as f64 / (16 * 10 * count * len) as f64
    };
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() }).run(measure).finished()
}

#[test]
fn busy_logs_bypass_the_journal() {
    // At the newest level, smaller batches stay in the journal instead.
    for (level, len, count) in [(FormatLevel::NEWEST, 64 << 10, 1), (FormatLevel::SECOND, 16 << 10, 4)] {
        let share = journaled_share(level, len, count);
        assert!(share < 0.02, "{count} batches of {len} bytes: {share}");
    }
}

/// Runs `test` with the configuration for production, and a disk of this latency.
fn in_production<F: Future<Output = ()>>(latency: Duration, test: impl FnOnce(Rc<Storage>) -> F + 'static) {
    let main = move || async move {
        let config = StorageConfig::new("/data");
        let _dir = DataDir::open(&config, 1).await.expect("it opens");
        let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
        storage.set_format_level(FormatLevel::NEWEST);
        test(storage).await;
    };
    sim(1, DiskFaults { latency, ..DiskFaults::default() }).run(main).finished();
}

#[test]
fn new_busy_logs_soon_bypass_the_journal() {
    in_production(Duration::from_micros(100), async |storage| {
        let mut logs = Vec::new();
        for replica in 1..=16 {
            logs.push(storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created"));
        }
        for _ in 0..8 {
            let lasts: Vec<_> = logs.iter().map(|log| append(log, 64 << 10)).collect();
            for (log, last) in logs.iter().zip(lasts) {
                commit(log, last).await;
            }
            rt::sleep(Duration::from_millis(20)).await;
        }
        let referenced = storage.stats().journal.referenced_bytes;
        assert!(referenced > 16 * 5 * (64 << 10), "five of eight batches: {referenced}");
    });
}

#[test]
fn a_log_reserves_much_space_only_while_it_is_busy() {
    in_production(Duration::from_micros(100), async |storage| {
        let log = busy_log(&storage, 1, 1000).await;
        let file_bytes = async || {
            let files = rt::fs::read_dir(segment_path().await.parent().expect("it has a folder")).await;
            files.expect("it is there")[0].len
        };
        commit(&log, append(&log, 100_000)).await;
        assert!(file_bytes().await < 200_000, "one large batch does not make a log busy");
        commit(&log, append(&log, 100_000)).await;
        assert!(file_bytes().await > 100 << 20, "{}", file_bytes().await);
        rt::sleep(Duration::from_secs(30)).await;
        assert!(file_bytes().await < 210_000, "{}", file_bytes().await);
        commit(&log, append(&log, 100_000)).await;
        until(|| log.segments_end().offset == Offset(4)).await;
        assert_eq!(offsets(&log).await, [0, 1, 2, 3]);
    });
}

#[test]
fn no_reserved_space_outlasts_a_stop_or_a_crash() {
    let file_bytes = async || rt::fs::read(&segment_path().await).await.expect("it is there").len();
    for stops in [true, false] {
        let mut sim = sim(1, DiskFaults::default());
        let write = move || async move {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            let log = busy_log(&storage, 1, 70_000).await;
            while file_bytes().await < 160_000 {
                commit(&log, append(&log, 500)).await;
            }
            if stops {
                storage.shutdown().await;
                assert!(file_bytes().await < 80_000, "{}", file_bytes().await);
            }
            log.end_offset().0
        };
        let count = sim.run(write).finished();
        sim.crash();
        let read = move || async move {
            let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
            rt::sleep(Duration::from_secs(1)).await;
            assert!(file_bytes().await < 80_000, "{}", file_bytes().await);
            assert_eq!(logs[0].end_offset().0, count);
        };
        sim.run(read).finished();
    }
}

/// A leader resigns if its disk hangs.
#[test]
fn a_slow_commit_that_makes_progress_does_not_count_as_hanging() {
    const LATENCY: Duration = Duration::from_millis(100);
    in_production(LATENCY, async |storage| {
        let log = busy_log(&storage, 1, 1000).await;
        let (last, begun, mut longest) = (append(&log, 100_000), rt::now(), Duration::ZERO);
        while log.frontiers().durable < last {
            longest = longest.max(log.disk_wait());
            rt::sleep(LATENCY / 10).await;
        }
        assert!(storage.stats().journal.referenced_bytes > 0);
        assert!(longest < begun.elapsed() * 3 / 4, "{longest:?} of {:?}", begun.elapsed());
    });
}

#[test]
fn slow_logs_share_the_journal() {
    assert!(journaled_share(FormatLevel::NEWEST, 16 << 10, 1) >= 1.0);
}

#[test]
fn the_first_level_has_no_references() {
    assert!(journaled_share(FormatLevel::FIRST, 64 << 10, 1) >= 1.0);
}

#[test]
fn referenced_batches_survive_crashes_and_stay_uncommitted() {
    for seed in seeds(10) {
        let mut sim = crashed_with_references(seed);
        for _ in 0..2 {
            sim.run(|| async {
                let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
                assert_eq!((offsets(&logs[0]).await, logs[0].last_committed()), (vec![0, 1, 2, 3, 4], Index(0)));
                // The erasure after a start cuts the file.
                rt::sleep(Duration::from_secs(1)).await;
            })
            .finished();
            sim.crash();
        }
    }
}

#[test]
fn truncated_frames_do_not_return() {
    let mut sim = crashed_with_references(1);
    sim.run(|| async {
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        logs[0].writer().truncate_suffix(Index(3)).await.expect("it is not committed");
        append(&logs[0], 100);
        storage.flush_all().await;
    })
    .finished();
    sim.crash();
    sim.run(|| async {
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        commit(&logs[0], append(&logs[0], 70_000)).await;
        until(|| storage.stats().tail_bytes == 0).await;
        let read = logs[0].reader().read(Offset(0), Offset(5), 1 << 20, true).await.expect("it reads");
        assert_eq!(read.batches.iter().map(bytes_of_value).collect::<Vec<_>>(), [70_000, 3000, 3000, 100, 70_000]);
    })
    .finished();
}

#[test]
fn references_survive_another_number_of_shards() {
    crashed_with_references(1)
        .run(|| async {
            let _dir = DataDir::open(&config(), 2).await.expect("it opens");
            let (storage, _) = Storage::open(config(), ShardId(1)).await.expect("it opens");
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is taken over");
            assert_eq!((offsets(&log).await, log.last_committed()), (vec![0, 1, 2, 3, 4], Index(0)));
        })
        .finished();
}

#[test]
fn the_old_journal_of_a_relocated_log_needs_no_segment_bytes() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, log) = with_references().await;
        let departure = Departure::begin(&storage, log).await.expect("it is online");
        let _arrival = Arrival::prepare(&storage, departure.segments()).await.expect("it opens");
        // The next owner may cut the file before its own journal is flushed.
        let path = segment_path().await;
        let bytes = rt::fs::read(&path).await.expect("it is there");
        rt::fs::write_durably(&path, &bytes[..71_000]).await.expect("it is written");
    })
    .finished();
    sim.crash();
    sim.run(|| async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!(offsets(&logs[0]).await, [0, 1, 2, 3, 4]);
    })
    .finished();
}

#[test]
fn damage_of_a_referenced_batch_is_damage_of_the_journal() {
    for is_removed in [false, true] {
        crashed_with_references(1)
            .run(move || async move {
                let path = segment_path().await;
                let mut bytes = rt::fs::read(&path).await.expect("it is there");
                bytes[75_000] ^= 1;
                rt::fs::write_durably(&path, &bytes).await.expect("it is written");
                if is_removed {
                    rt::fs::remove_file(&path).await.expect("it is removed");
                }
                let error = open_with(config()).await.err().expect("acknowledged records are lost");
                assert!(matches!(error, StorageError::Corrupt { .. }), "{error}");
                assert!(error.to_string().contains("00000000000000000000-1.log"), "{error}");
            })
            .finished();
    }
}

#[test]
fn after_a_clean_stop_a_missing_segment_affects_only_its_log() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = with_references().await;
        storage.shutdown().await;
        rt::fs::remove_file(&segment_path().await).await.expect("it is removed");
    })
    .finished();
    sim.run(|| async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert!(logs[0].failed());
        assert_eq!(logs[0].end_offset(), Offset(5));
    })
    .finished();
}

#[test]
fn early_writes_respect_the_size_of_a_segment_without_records() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            let small = LogConfig { segment_bytes: 8 << 10, ..LogConfig::keeping() };
            let log = storage.create_log(id(1), small).await.expect("it is created");
            let control = LogEntry::Control { payload: Bytes::from_static(b"term start") };
            commit(&log, log.writer().append(TERM, control).expect("it is taken")).await;
            drop(log.copy_receiver().begin_extension().await.expect("it drains the tail"));
            storage.flush_all().await;
            (0..10).for_each(|_| _ = append(&log, 3000));
            storage.flush_all().await;
            assert_eq!((log.drained().index, storage.stats().journal.referenced_bytes), (Index(1), 0));
        })
        .finished();
}

#[test]
fn a_log_that_goes_offline_leaves_no_references() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open_with(StorageConfig { handles_max: 1, ..config() }).await.expect("it opens");
        let (log, other) = (busy_log(&storage, 1, 70_000).await, busy_log(&storage, 2, 70_000).await);
        for log in [&log, &other] {
            append(log, 3000);
            storage.flush_all().await;
        }
        // The other log has the only file handle, so the next write does not find this file.
        rt::fs::remove_file(&segment_path().await).await.expect("it is removed");
        rt::fs::sync_fs("/data".as_ref()).await.expect("it is flushed");
        append(&log, 3000);
        until(|| log.failed()).await;
        storage.flush_all().await;
    })
    .finished();
    sim.crash();
    sim.run(|| async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!((logs[0].failed(), logs[0].end_offset()), (true, Offset(3)));
        assert_eq!(offsets(&logs[1]).await, [0, 1]);
    })
    .finished();
}
