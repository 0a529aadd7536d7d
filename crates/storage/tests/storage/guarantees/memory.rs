//! Tests of the memory of tails and cache: it follows the need, not the limits.

use super::*;

/// Size of the value of a batch in bytes. A few of them make a large tail.
const LARGE: usize = 64 << 10;

/// Returns the configuration for production with an eighth of its sizes.
fn eighth() -> StorageConfig {
    StorageConfig {
        drain_bytes: 512 << 10,
        tail_bytes_max: 12 << 20,
        cache_bytes: 4 << 20,
        journal_file_bytes: 4 << 20,
        ..StorageConfig::new("/data")
    }
}

fn with_logs(count: u64, test: impl AsyncFnOnce(&Storage, &[Rc<Log>]) + 'static) {
    sim(1, DiskFaults::default())
        .run(move || async move {
            let (_dir, storage, _) = open_with(eighth()).await.expect("it opens");
            let mut logs = Vec::new();
            for replica in 1..=count {
                logs.push(storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created"));
            }
            test(&storage, &logs).await;
        })
        .finished();
}

/// Appends 1 MiB to the log and waits until it is drained.
async fn write_and_drain(storage: &Storage, log: &Rc<Log>) {
    (0..16).for_each(|_| _ = append(log, LARGE));
    commit(log, log.frontiers().appended).await;
    until(|| storage.stats().tail_bytes == 0).await;
}

/// Reads from `from` to the end of the log like a consumer.
async fn consume(log: &Rc<Log>, from: Offset) {
    let read = log.reader().read(from, log.end_offset(), usize::MAX, true).await.expect("it reads");
    assert_eq!(read.next, log.end_offset());
    log.reader().note_consumer(from, read.next);
}

#[test]
fn large_tails_are_drained_when_they_fill_a_round_together() {
    with_logs(9, async |storage, logs| {
        commit(&logs[0], append(&logs[0], 100)).await;
        for log in &logs[1..] {
            rt::sleep(Duration::from_millis(10)).await;
            assert_eq!(storage.stats().drain.logs, 0);
            commit(log, append(log, LARGE)).await;
        }
        rt::sleep(Duration::from_millis(10)).await;
        let counts = storage.stats().drain;
        assert_eq!((counts.logs, counts.fs_flushes), (8, 1), "the small tail is not worth a write");
    });
}

#[test]
fn drained_batches_stay_in_memory_until_the_last_consumer_has_read_them() {
    with_logs(1, async |storage, logs| {
        let log = &logs[0];
        write_and_drain(storage, log).await;
        assert_eq!(storage.stats().cache.bytes, 0, "there is no consumer");
        let first = log.end_offset();
        append(log, 100);
        consume(log, first).await;
        consume(log, first).await;
        let from = log.end_offset();
        write_and_drain(storage, log).await;
        consume(log, from).await;
        assert!(storage.stats().cache.bytes > 1 << 20, "the second consumer needs the batches");
        consume(log, from).await;
        let cache = storage.stats().cache;
        assert_eq!((cache.bytes, cache.misses), (0, 0));
    });
}

#[test]
fn batches_for_a_consumer_that_has_left_are_dropped_and_no_more_are_kept() {
    with_logs(1, async |storage, logs| {
        let log = &logs[0];
        log.reader().note_consumer(log.end_offset(), log.end_offset());
        write_and_drain(storage, log).await;
        rt::sleep(Duration::from_secs(9)).await;
        assert!(storage.stats().cache.bytes > 1 << 20, "the consumer may only be slow");
        rt::sleep(Duration::from_secs(21)).await;
        assert_eq!(storage.stats().cache.bytes, 0);
        write_and_drain(storage, log).await;
        assert_eq!(storage.stats().cache.bytes, 0);
    });
}

#[test]
fn a_large_cache_keeps_the_batches_of_a_leader_for_a_consumer_that_comes_minutes_later() {
    let test = || async {
        let config = StorageConfig { cache_bytes: 64 << 20, ..eighth() };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        for _ in 0..8 {
            write_and_drain(&storage, &log).await;
        }
        rt::sleep(Duration::from_secs(40)).await;
        assert_eq!(storage.stats().cache.bytes, 0, "a follower has no consumers");
        let from = log.end_offset();
        log.reader().offer_until(Offset(i64::MAX));
        for _ in 0..8 {
            write_and_drain(&storage, &log).await;
        }
        log.reader().note_upload(from, log.end_offset());
        rt::sleep(Duration::from_secs(240)).await;
        consume(&log, from).await;
        assert_eq!(storage.stats().cache.misses, 0);
        rt::sleep(Duration::from_secs(40)).await;
        assert_eq!(storage.stats().cache.bytes, 0, "the batches were read");
    };
    sim(1, DiskFaults::default()).run(test).finished();
}

#[test]
fn thousands_of_slow_logs_write_no_file_for_each_record() {
    with_logs(1100, async |storage, logs| {
        let (written, elected) = logs.split_at(10);
        let control = || LogEntry::Control { payload: Bytes::from_static(b"leader") };
        let ends: Vec<Index> =
            logs.iter().map(|log| log.writer().append(TERM, control()).expect("it is taken")).collect();
        for (log, end) in logs.iter().zip(ends) {
            commit(log, end).await;
        }
        for _ in 0..3 {
            for log in written {
                commit(log, append(log, 100)).await;
            }
            rt::sleep(Duration::from_secs(10)).await;
        }
        assert_eq!(storage.stats().drain.logs, 0);
        rt::sleep(Duration::from_secs(50)).await;
        assert_eq!(storage.stats().drain.logs, written.len() as u64);
        assert!(storage.stats().tail_bytes < 200 * elected.len() as u64, "only control entries are left");
    });
}

#[test]
fn the_drains_of_a_busy_log_do_not_check_all_idle_logs() {
    let test = || async {
        let config = StorageConfig { drain_bytes: 16 << 10, kept_bytes_max: 0, ..StorageConfig::new("/data") };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        for replica in 2..1100 {
            storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created");
        }
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        let before = storage.stats().drain.scans;
        for _ in 0..200 {
            commit(&log, append(&log, 9000)).await;
        }
        until(|| storage.stats().tail_bytes == 0).await;
        let drain = storage.stats().drain;
        assert!(drain.logs > 20 && drain.scans - before < drain.logs / 2, "{drain:?}");
    };
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() }).run(test).finished();
}
