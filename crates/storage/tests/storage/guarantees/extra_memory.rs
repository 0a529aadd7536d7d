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

/// Appends one batch to each log in each round. Returns the statistics after each round.
async fn load(storage: &Storage, logs: &[Rc<Log>], rounds: usize, pause: Duration) -> Vec<StorageStats> {
    let mut stats = Vec::new();
    for _ in 0..rounds {
        write(storage, logs, 1, LEN).await;
        stats.push(storage.stats());
        rt::sleep(pause).await;
    }
    stats
}

/// Returns the statistics after the last round, with the largest sizes of the tails and the journal.
fn measure(extra_bytes: u64, rounds: usize, pause: Duration) -> (StorageStats, u64, u64) {
    let measure = move || async move {
        let (_dir, storage, _) = open_with(config(extra_bytes)).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        let stats = load(&storage, &logs, rounds, pause).await;
        assert_eq!(offsets(&logs[7]).await.len(), rounds);
        let largest = |size: fn(&StorageStats) -> u64| stats.iter().map(size).max().expect("there are rounds");
        (storage.stats(), largest(|stats| stats.tail_bytes), largest(|stats| stats.journal.file_bytes))
    };
    machine().run(measure).finished()
}

#[test]
fn fast_logs_are_written_twice_and_in_large_pieces() {
    let (stats, tail_bytes, journal_bytes) = measure(EXTRA_BYTES, 40, Duration::ZERO);
    assert_eq!(stats.drain.spilled_bytes, 0);
    assert!(stats.drain.bytes / stats.drain.logs > 32 << 10, "{stats:?}");
    assert!(stats.drain.carried_bytes < stats.drain.bytes / 10, "{stats:?}");
    assert!(tail_bytes <= USUAL_BYTES + EXTRA_BYTES && journal_bytes <= JOURNAL_BYTES + 2 * EXTRA_BYTES, "{stats:?}");
}

#[test]
fn logs_that_are_slow_or_too_many_are_spilled() {
    for (extra_bytes, pause) in [(EXTRA_BYTES, Duration::from_secs(4)), (EXTRA_BYTES / 2, Duration::ZERO)] {
        let (stats, tail_bytes, journal_bytes) = measure(extra_bytes, 8, pause);
        assert!(stats.drain.spilled_bytes > 4 << 20, "{stats:?}");
        assert!(tail_bytes <= USUAL_BYTES && journal_bytes <= JOURNAL_BYTES, "{tail_bytes} {journal_bytes}");
    }
}

#[test]
fn the_memory_and_the_journal_shrink_after_the_load() {
    let test = || async {
        let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
        let logs = create(&storage, LOGS, &LogConfig::keeping()).await;
        load(&storage, &logs, 12, Duration::ZERO).await;
        assert!(storage.stats().journal.file_bytes > 2 * JOURNAL_BYTES, "{:?}", storage.stats());
        until(|| storage.stats().tail_bytes < USUAL_BYTES / 2).await;
        load(&storage, &logs[..8], 80, Duration::from_millis(100)).await;
        until(|| storage.stats().journal.file_bytes <= JOURNAL_BYTES).await;
    };
    machine().run(test).finished();
}

#[test]
fn entries_in_extra_memory_survive_a_crash_and_a_smaller_limit() {
    for extra_bytes in [EXTRA_BYTES, 0] {
        let mut sim = machine();
        let fill = || async {
            let (_dir, storage, _) = open_with(config(EXTRA_BYTES)).await.expect("it opens");
            load(&storage, &create(&storage, LOGS, &LogConfig::keeping()).await, 10, Duration::ZERO).await;
            assert!(storage.stats().tail_bytes > 2 * USUAL_BYTES, "{:?}", storage.stats());
        };
        sim.run(fill).finished();
        sim.crash();
        let test = move || async move {
            let (_dir, storage, logs) = open_with(config(extra_bytes)).await.expect("it opens");
            logs.iter().for_each(|log| log.committed(log.frontiers().durable));
            load(&storage, &logs, 1, Duration::ZERO).await;
            for log in &logs {
                assert_eq!(offsets(log).await, Vec::from_iter(0..11));
            }
        };
        sim.run(test).finished();
    }
}
