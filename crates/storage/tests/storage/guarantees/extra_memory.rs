//! Many fast logs wait in extra memory until they are worth a write, and need no spill file.

use ailurus_storage::StorageStats;

use super::spill::{create, write};
use super::*;

const LOGS: u64 = 200;
const LEN: usize = 4000;
const USUAL_BYTES: u64 = 2 << 20;
const JOURNAL_BYTES: u64 = 4 << 20;
/// Enough for 200 tails of 32 KiB.
const EXTRA_BYTES: u64 = 6 << 20;

fn config(tail_extra_bytes_max: u64) -> StorageConfig {
    StorageConfig {
        tail_bytes_max: USUAL_BYTES,
        tail_extra_bytes_max,
        drain_bytes: 512 << 10,
        journal_bytes_max: JOURNAL_BYTES,
        journal_file_bytes: 1 << 20,
        ..StorageConfig::new("/data")
    }
}

fn machine() -> Sim {
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() })
}

/// Appends a batch of `len` bytes to each log in each round. Returns the final statistics, and the
/// largest sizes of the tails and of the journal.
fn measure(extra_bytes: u64, rounds: usize, len: usize, pause: Duration) -> (StorageStats, u64, u64) {
    let measure = move || async move {
        let (_dir, storage, _) = open_with(config(extra_bytes)).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        let mut stats = Vec::new();
        for _ in 0..rounds {
            write(&storage, &logs, 1, len).await;
            stats.push(storage.stats());
            rt::sleep(pause).await;
        }
        assert_eq!(offsets(&logs[7]).await.len(), rounds);
        let largest = |size: fn(&StorageStats) -> u64| stats.iter().map(size).max().expect("there are rounds");
        (storage.stats(), largest(|stats| stats.tail_bytes), largest(|stats| stats.journal.file_bytes))
    };
    machine().run(measure).finished()
}

#[test]
fn fast_logs_are_written_twice_and_in_large_pieces() {
    let (stats, tail_bytes, journal_bytes) = measure(EXTRA_BYTES, 40, LEN, Duration::ZERO);
    assert_eq!(stats.drain.spilled_bytes, 0);
    assert!(stats.drain.bytes / stats.drain.logs > 32 << 10, "{stats:?}");
    assert!(stats.drain.carried_bytes < stats.drain.bytes / 10, "{stats:?}");
    assert!(tail_bytes <= USUAL_BYTES + EXTRA_BYTES && journal_bytes <= JOURNAL_BYTES + 3 * EXTRA_BYTES, "{stats:?}");
}

#[test]
fn logs_that_are_slow_or_too_many_are_spilled() {
    for (extra_bytes, len, pause) in
        [(EXTRA_BYTES, 1000, Duration::from_secs(2)), (EXTRA_BYTES / 2, LEN, Duration::ZERO)]
    {
        let (stats, tail_bytes, journal_bytes) = measure(extra_bytes, 8, len, pause);
        assert!(stats.drain.spilled_bytes > 4 * LOGS * len as u64, "{stats:?}");
        assert!(tail_bytes <= USUAL_BYTES && journal_bytes <= JOURNAL_BYTES, "{tail_bytes} {journal_bytes}");
    }
}

#[test]
fn logs_get_extra_memory_soon_after_a_long_idle_time() {
    let test = || async {
        let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        rt::sleep(Duration::from_secs(100)).await;
        write(&storage, &logs, 10, LEN).await;
        let stats = storage.stats();
        assert!(stats.tail_bytes > 2 * USUAL_BYTES && stats.drain.spilled_bytes < USUAL_BYTES, "{stats:?}");
    };
    machine().run(test).finished();
}

/// The journal could accept records faster than the drain can move them to 200 files.
#[test]
fn producers_slow_down_before_the_memory_is_full() {
    let test = || async {
        let config = StorageConfig { tail_bytes_max: 8 << 20, journal_bytes_max: 32 << 20, ..config(EXTRA_BYTES) };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        let (mut longest, mut tail_bytes) = (Duration::ZERO, 0);
        for part in (0..32).flat_map(|_| logs.chunks(25)) {
            let begun = rt::now();
            storage.until_space().await;
            longest = longest.max(begun.elapsed());
            let lasts: Vec<Index> = part.iter().map(|log| append(log, LEN)).collect();
            for (log, last) in part.iter().zip(lasts) {
                commit(log, last).await;
            }
            tail_bytes = tail_bytes.max(storage.stats().tail_bytes);
        }
        assert!(tail_bytes > LOGS * (32 << 10) + (2 << 20), "the drain was never behind: {tail_bytes}");
        assert_eq!(longest, Duration::ZERO, "a producer has waited for memory");
    };
    sim(1, DiskFaults { latency: Duration::from_millis(2), ..DiskFaults::default() }).run(test).finished();
}

#[test]
fn the_memory_and_the_journal_shrink_after_the_load_and_in_a_stop() {
    for stops in [false, true] {
        let test = move || async move {
            let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
            write(&storage, &create(&storage, LOGS, &LogConfig::keeping()).await, 12, LEN).await;
            assert!(storage.stats().journal.file_bytes > 2 * JOURNAL_BYTES, "{:?}", storage.stats());
            let is_usual =
                || storage.stats().tail_bytes <= USUAL_BYTES && storage.stats().journal.file_bytes <= JOURNAL_BYTES;
            match stops {
                true => storage.shutdown().await,
                false => until(is_usual).await,
            }
            assert!(is_usual(), "{:?}", storage.stats());
            // A start would keep the entries of these files in memory until it meets a checkpoint.
            assert!(!stops || storage.stats().journal.live_files <= 2, "{:?}", storage.stats());
        };
        machine().run(test).finished();
    }
}

#[test]
fn entries_in_extra_memory_survive_a_crash_and_a_smaller_limit() {
    for extra_bytes in [EXTRA_BYTES, 0] {
        let mut sim = machine();
        let fill = || async {
            let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
            write(&storage, &create(&storage, LOGS, &LogConfig::keeping()).await, 10, LEN).await;
            assert!(storage.stats().tail_bytes > 2 * USUAL_BYTES, "{:?}", storage.stats());
        };
        sim.run(fill).finished();
        sim.crash();
        let test = move || async move {
            let (_dir, storage, logs) = open_with(config(extra_bytes)).await.expect("it opens");
            logs.iter().for_each(|log| log.committed(log.frontiers().durable));
            write(&storage, &logs, 1, LEN).await;
            for log in &logs {
                assert_eq!(offsets(log).await, Vec::from_iter(0..11));
            }
        };
        sim.run(test).finished();
    }
}

/// Returns a machine that has lost its power. Each log has a segment, and the tails are larger than
/// the usual journal.
fn crashed_with_large_tails() -> Sim {
    let mut sim = machine();
    let fill = || async {
        let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        write(&storage, &logs, 1, LEN).await;
        until(|| storage.stats().tail_bytes == 0).await;
        write(&storage, &logs, 7, LEN).await;
        assert!(storage.stats().tail_bytes > JOURNAL_BYTES, "{:?}", storage.stats());
    };
    sim.run(fill).finished();
    sim.crash();
    sim
}

#[test]
fn the_tails_of_offline_logs_are_not_copied_for_ever() {
    let test = || async {
        for replica in 1..=LOGS {
            let dir = format!("/data/topics/{}/{replica}-{replica}", TopicId(7));
            rt::fs::remove_dir_all(dir.as_ref()).await.expect("it is there");
        }
        let (_dir, storage, logs) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
        assert!(logs.iter().all(|log| log.failed()));
        rt::sleep(Duration::from_millis(200)).await;
        assert!(storage.stats().drain.carried_bytes < 2 * EXTRA_BYTES, "{:?}", storage.stats());
    };
    crashed_with_large_tails().run(test).finished();
}

/// Recovered entries cannot be drained until an election has committed them.
#[test]
fn recovered_tails_are_copied_in_steps_and_enlarge_the_journal_only_until_their_commit() {
    const COMMIT_BYTES: u64 = 256 << 10;
    let test = || async {
        let config = StorageConfig { commit_bytes_max: COMMIT_BYTES, ..config(0) };
        let (_dir, storage, logs) = open_with(config).await.expect("it opens");
        let (end, mut unflushed_bytes) = (rt::now() + Duration::from_millis(200), 0);
        while rt::now() < end {
            unflushed_bytes = unflushed_bytes.max(storage.stats().journal.unflushed_bytes);
            rt::sleep(Duration::from_micros(200)).await;
        }
        assert!((1..3 * COMMIT_BYTES).contains(&unflushed_bytes), "{unflushed_bytes} {:?}", storage.stats());
        logs.iter().for_each(|log| log.committed(log.frontiers().durable));
        until(|| storage.stats().journal.file_bytes <= JOURNAL_BYTES).await;
    };
    crashed_with_large_tails().run(test).finished();
}

#[test]
fn quiet_logs_share_their_flushes_while_producers_fill_the_journal() {
    let test = || async {
        let config = StorageConfig { commit_bytes_max: 16 << 10, ..config(0) };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        let (mut largest, busy) = (0, &logs[0]);
        while storage.stats().journal.recycled < 4 {
            storage.until_space().await;
            append(busy, LEN);
            busy.committed(busy.frontiers().durable);
            largest = largest.max(storage.stats().tail_bytes);
        }
        assert!(largest < USUAL_BYTES * 3 / 4, "the drain has paused: {largest} {:?}", storage.stats());
    };
    machine().run(test).finished();
}
