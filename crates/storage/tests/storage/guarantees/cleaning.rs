//! Tests that retention and compaction meet their deadlines for every write pattern, and share
//! their flushes.

use std::collections::{BTreeMap, VecDeque};

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Returns the limits for production, with a cleaning round each second. No tail is drained because
/// of its size.
fn each_second() -> StorageConfig {
    StorageConfig { clean_interval: SECOND, ..StorageConfig::new("/data") }
}

fn delete_after(retention_ms: i64) -> LogConfig {
    LogConfig { retention_ms: Some(retention_ms), ..LogConfig::default() }
}

/// Appends one small record and commits it.
async fn write(log: &Rc<Log>, timestamp: i64, key: &str, value: Option<&str>) {
    let mut builder = BatchBuilder::new().at(log.end_offset(), TERM);
    builder.push(timestamp, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    let bytes = builder.build();
    let header = BatchHeader::parse(&bytes).expect("it was just built");
    let last = log.writer().append(TERM, LogEntry::Batch { header, bytes }).expect("it is taken");
    commit(log, last).await;
}

/// Returns the offset, key and value of all readable records.
async fn records(log: &Rc<Log>) -> Vec<(i64, String, Option<String>)> {
    let (mut next, mut found) = (log.log_start().offset, Vec::new());
    while next < log.end_offset() {
        let read = log.reader().read(next, log.end_offset(), 1 << 20, true).await.expect("it reads");
        next = read.next;
        for batch in read.batches {
            for record in ailurus_record::records(&batch, &ailurus_record::Limits::STORED).expect("it decodes") {
                let record = record.expect("it decodes");
                let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).expect("it is text");
                found.push((record.offset.0, text(record.key.expect("it has a key")), record.value.map(text)));
            }
        }
    }
    found
}

/// Returns the number of files of all logs.
async fn files_count() -> usize {
    let mut count = 0;
    for topic in rt::fs::read_dir("/data/topics".as_ref()).await.expect("it is there") {
        let topic = std::path::Path::new("/data/topics").join(topic.name);
        for log in rt::fs::read_dir(&topic).await.expect("it is there") {
            count += rt::fs::read_dir(&topic.join(log.name)).await.expect("it is there").len();
        }
    }
    count
}

#[test]
fn records_are_deleted_in_time_for_every_write_pattern() {
    const RETENTION_MS: i64 = 3000;
    // Single records, bursts, and pauses that are longer than the time after which an idle tail is
    // drained.
    for pattern in [&[200][..], &[2000], &[4000], &[7000], &[500, 500, 500, 500, 6000], &[100, 5200]] {
        sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() })
            .run(move || async move {
                let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
                let log = storage.create_log(id(1), delete_after(RETENTION_MS)).await.expect("it is created");
                // The write times of all records from the log start on.
                let mut written: VecDeque<i64> = VecDeque::new();
                let mut start = 0;
                let begun = rt::now();
                for pause in pattern.iter().cycle().take_while(|_| begun.elapsed() < 90 * SECOND) {
                    write(&log, rt::unix_ms(), "key", Some("value")).await;
                    written.push_back(rt::unix_ms());
                    for _ in 0..*pause / 100 {
                        rt::sleep(Duration::from_millis(100)).await;
                        while start < log.log_start().offset.0 {
                            let age = rt::unix_ms() - written.pop_front().expect("it was written");
                            assert!(age > RETENTION_MS, "{pattern:?}: offset {start} is gone after {age} ms");
                            start += 1;
                        }
                        let oldest = written.front().map_or(0, |at| rt::unix_ms() - at);
                        assert!(oldest < 2 * RETENTION_MS + 2500, "{pattern:?}: offset {start} is {oldest} ms old");
                    }
                }
                assert!(log.log_start().offset.0 > 5);
                storage.shutdown().await;
            })
            .finished();
    }
}

#[test]
fn a_shorter_interval_applies_at_once() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let seldom = StorageConfig { clean_interval: 3600 * SECOND, ..each_second() };
            let (_dir, storage, _) = open_with(seldom).await.expect("it opens");
            let log = storage.create_log(id(1), delete_after(3000)).await.expect("it is created");
            write(&log, rt::unix_ms(), "key", Some("value")).await;
            rt::sleep(60 * SECOND).await;
            assert_eq!(log.log_start().offset.0, 0);
            storage.set_cleaning(SECOND, 1 << 20);
            rt::sleep(10 * SECOND).await;
            assert_eq!(log.log_start().offset.0, 1);
            storage.shutdown().await;
        })
        .finished();
}

/// Deleting records from the tail costs no file and no flush of its own.
#[test]
fn a_thousand_slow_logs_share_the_flushes_of_their_retention() {
    sim(2, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() })
        .run(|| async {
            let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
            let mut logs = Vec::new();
            for replica in 1..=1000 {
                logs.push(storage.create_log(id(replica), delete_after(3000)).await.expect("it is created"));
            }
            storage.flush_all().await;
            let before = storage.stats();
            for _ in 0..15 {
                let lasts: Vec<Index> = logs.iter().map(append_now).collect();
                for (log, last) in logs.iter().zip(lasts) {
                    commit(log, last).await;
                }
                rt::sleep(2 * SECOND).await;
            }
            assert!(logs.iter().all(|log| log.log_start().offset.0 >= 11), "all that is older than 3 s is gone");
            let (drain, journal) = (storage.stats().drain, storage.stats().journal);
            assert_eq!((drain.flushes, drain.fs_flushes, files_count().await), (0, 0, 0), "{drain:?}");
            // There are 15 rounds of appends and 30 rounds of cleaning. Each cleaning round flushes
            // the new log starts, and then the checkpoints that follow them.
            assert!(journal.flushes - before.journal.flushes <= 15 + 2 * 30, "{journal:?}");
            storage.shutdown().await;
        })
        .finished();
}

fn append_now(log: &Rc<Log>) -> Index {
    let mut builder = BatchBuilder::new().at(log.end_offset(), TERM);
    builder.push(rt::unix_ms(), None, Some(b"value"), &[]);
    let bytes = builder.build();
    let header = BatchHeader::parse(&bytes).expect("it was just built");
    log.writer().append(TERM, LogEntry::Batch { header, bytes }).expect("it is taken")
}

#[test]
fn records_deleted_from_the_tail_stay_deleted_after_a_crash() {
    for seed in seeds(20) {
        let mut sim = sim(seed, DiskFaults::default());
        sim.run(move || async move {
            let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
            let log = storage.create_log(id(1), delete_after(3000)).await.expect("it is created");
            for _ in 0..20 + seed {
                write(&log, rt::unix_ms(), "key", Some("value")).await;
                rt::sleep(Duration::from_millis(700)).await;
            }
        })
        .finished();
        sim.crash();
        sim.run(move || async move {
            let (_dir, storage, logs) = open_with(each_second()).await.expect("it opens");
            let (start, end) = (logs[0].log_start().offset.0, 20 + seed as i64);
            assert!(start >= 13, "seed {seed}: it starts at {start}");
            let found: Vec<i64> = records(&logs[0]).await.into_iter().map(|(offset, ..)| offset).collect();
            assert_eq!(found, (start..end).collect::<Vec<_>>(), "seed {seed}");
            // Retention continues as before.
            logs[0].set_config(delete_after(3000));
            logs[0].committed(logs[0].frontiers().durable);
            write(&logs[0], rt::unix_ms(), "key", Some("value")).await;
            until(|| logs[0].log_start().offset.0 == end + 1).await;
            storage.shutdown().await;
        })
        .finished();
    }
}

/// As in Kafka, retention uses the timestamps of the producers: old records are deleted at once,
/// records with a timestamp in the future are kept.
#[test]
fn retention_uses_the_timestamps_of_records() {
    sim(3, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
            let log = storage.create_log(id(1), delete_after(60_000)).await.expect("it is created");
            write(&log, rt::unix_ms() - 100_000, "past", None).await;
            write(&log, rt::unix_ms() + 20_000, "future", None).await;
            write(&log, rt::unix_ms() - 100_000, "behind it", None).await;
            until(|| log.log_start().offset.0 == 1).await;
            rt::sleep(70 * SECOND).await;
            assert_eq!(log.log_start().offset.0, 1, "the log has no gaps");
            until(|| log.log_start().offset.0 == 3).await;
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn an_expired_tail_stays_behind_a_segment_that_has_not_expired() {
    sim(3, DiskFaults::default())
        .run(|| async {
            let config = StorageConfig { clean_interval: SECOND, drain_idle: 10 * SECOND, ..tiny() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), LogConfig { segment_bytes: 1000, ..LogConfig::keeping() }).await;
            let log = log.expect("it is created");
            let (old_ms, young_ms) = (rt::unix_ms() - 7_200_000, rt::unix_ms());
            for timestamp in [old_ms, young_ms] {
                write(&log, timestamp, "in a segment", Some(&"v".repeat(1000))).await;
                until(|| log.segments_end().offset == log.end_offset()).await;
            }
            write(&log, old_ms, "in the tail", None).await;
            log.set_config(delete_after(3_600_000));
            until(|| log.log_start().offset.0 > 0).await;
            assert_eq!(Vec::from_iter(records(&log).await.into_iter().map(|(offset, ..)| offset)), [1, 2]);
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn retention_by_size_includes_the_tail() {
    sim(4, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
            let config = LogConfig { retention_ms: None, retention_bytes: Some(40_000), ..LogConfig::default() };
            let log = storage.create_log(id(1), LogConfig { segment_bytes: 10_000, ..config }).await;
            let log = log.expect("it is created");
            for _ in 0..300 {
                let last = append(&log, 1000);
                commit(&log, last).await;
                rt::sleep(Duration::from_millis(100)).await;
                assert!(log.size_bytes() < 40_000 + 2 * 10_000 + 10 * 1200, "{} bytes", log.size_bytes());
            }
            assert!(log.size_bytes() >= 40_000, "{} bytes", log.size_bytes());
            log.set_config(LogConfig { retention_bytes: Some(0), ..log.config() });
            until(|| log.log_start().offset == log.end_offset()).await;
            storage.shutdown().await;
        })
        .finished();
}

/// Retention by size keeps at least `retention.bytes`, also with small records and during a drain.
#[test]
fn retention_by_size_keeps_at_least_its_limit() {
    /// The value of `retention.bytes`. It is reached in the middle of a segment, while the tail
    /// holds a part of it.
    const LIMIT: u64 = 35_000;
    /// Size of an entry: the frame header, the batch header and one record.
    const ENTRY_BYTES: u64 = 24 + 61 + 15;
    /// Maximum size of all segment headers, which count as well.
    const HEADS_BYTES_MAX: u64 = 6 * 128;
    // A flush takes longer than the interval of retention.
    sim(4, DiskFaults { latency: Duration::from_millis(30), ..DiskFaults::default() })
        .run(|| async {
            // The tail may hold many small records, whose cost in memory is far above their size.
            let often = StorageConfig {
                clean_interval: Duration::from_millis(20),
                drain_bytes: 32 << 10,
                tail_bytes_max: 1 << 20,
                ..each_second()
            };
            let (_dir, storage, _) = open_with(often).await.expect("it opens");
            let config = LogConfig { retention_ms: None, retention_bytes: Some(LIMIT), ..LogConfig::default() };
            let log = storage.create_log(id(1), LogConfig { segment_bytes: 10_000, ..config }).await;
            let log = log.expect("it is created");
            while log.log_start().offset.0 < 1000 {
                write(&log, rt::unix_ms(), "key", Some("value")).await;
                let (start, end) = (log.log_start().offset.0, log.end_offset().0);
                let left = (end - start) as u64 * ENTRY_BYTES + HEADS_BYTES_MAX;
                assert!(start == 0 || left >= LIMIT, "{left} bytes are left of {start}..{end}");
            }
            storage.shutdown().await;
        })
        .finished();
}

/// MirrorMaker's tests, for example, expect to read all records of a compacted topic.
#[test]
fn the_growing_segment_of_a_topic_is_not_compacted() {
    sim(5, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
            let config = LogConfig { compact: true, delete: false, ..LogConfig::default() };
            let log = storage.create_log(id(1), config).await.expect("it is created");
            log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
            for round in 0..400 {
                write(&log, rt::unix_ms(), "key", Some(&format!("{round:0700}"))).await;
                rt::sleep(Duration::from_millis(50)).await;
            }
            assert_eq!(records(&log).await.len(), 400);
            storage.shutdown().await;
        })
        .finished();
}

/// Each of these settings alone ensures that a slowly written, compacted log stays small.
#[test]
fn a_small_compacted_log_is_compacted_in_time() {
    const KEYS: usize = 51;
    let compact = || LogConfig { compact: true, delete: false, ..LogConfig::default() };
    let cases = [
        ("segment.ms", LogConfig { segment_ms: 2000, ..compact() }, 10),
        ("max.compaction.lag.ms", LogConfig { max_compaction_lag_ms: 2000, ..compact() }, 10),
        ("a coordinator's log", LogConfig { internal: true, ..compact() }, 700),
    ];
    for (name, config, len) in cases {
        sim(5, DiskFaults::default())
            .run(move || async move {
                let (_dir, storage, _) = open_with(each_second()).await.expect("it opens");
                let log = storage.create_log(id(1), config).await.expect("it is created");
                log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
                let mut newest = BTreeMap::new();
                for round in 0..1059 {
                    let (key, value) = (format!("key {}", round % KEYS), format!("{round:0len$}"));
                    write(&log, rt::unix_ms(), &key, Some(&value)).await;
                    newest.insert(key, value);
                    rt::sleep(Duration::from_millis(50)).await;
                }
                let found = records(&log).await;
                // The log may contain replaced records: those of the 2 s until a segment is closed
                // and of the 1 s until the next round, and up to half of its size.
                let most = if len < 100 { KEYS * 2 + 3 * 20 + 10 } else { KEYS * 2 + (64 << 10) / len + 3 * 20 };
                assert!((KEYS..=most).contains(&found.len()), "{name}: {} records", found.len());
                let last: BTreeMap<String, String> =
                    found.into_iter().map(|(_, key, value)| (key, value.expect("it has one"))).collect();
                assert_eq!(last, newest, "{name}");
                storage.shutdown().await;
            })
            .finished();
    }
}

/// In a cluster, the rounds of replication wake each shard anyway.
#[test]
fn the_periodic_tasks_of_an_idle_shard_need_no_wake_up_of_their_own() {
    const ROUND_NS: u64 = 150_000_000;
    const ROUND_WORK: Duration = Duration::from_millis(20);
    let until_round = |now: rt::Instant| Duration::from_nanos(ROUND_NS - now.as_nanos() % ROUND_NS);
    let mut world = rt::sim::World::new(1, rt::sim::WorldConfig::default());
    let disk = DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() };
    let machine = world.add_machine(rt::sim::MachineConfig { shards: 1, disk, ..Default::default() });
    let process = world.start(machine, move || async move {
        let config = StorageConfig { scrub_interval: None, ..StorageConfig::new("/data") };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        // An entry that is not committed stays in the tail, so the drain task keeps its timer.
        append(&log, 100);
        while !log.failed() {
            rt::sleep(until_round(rt::now())).await;
        }
    });
    world.run_for(60 * SECOND);
    let mut steps_between_rounds = 0;
    for _ in 0..400 {
        world.run_for(until_round(world.now()) + ROUND_WORK);
        let before = world.steps();
        world.run_for(until_round(world.now()) - Duration::from_micros(1));
        steps_between_rounds += world.steps() - before;
    }
    assert!(process.is_running(), "the storage still runs");
    assert_eq!(steps_between_rounds, 0);
}
