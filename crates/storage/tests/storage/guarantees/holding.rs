//! Tests of a leader's hold on the tail, and of a follower's check for memory.

use super::*;

/// Returns a configuration in which four batches fill a drain, and nothing else causes one soon.
fn roomy() -> StorageConfig {
    StorageConfig { journal_bytes_max: 8 << 20, tail_bytes_max: 1 << 20, drain_idle: Duration::from_secs(10), ..tiny() }
}

/// Runs `test` with a log whose entries are all held.
fn with_held(config: StorageConfig, test: impl AsyncFnOnce(&Storage, &Rc<Log>) + 'static) {
    sim(1, DiskFaults { space: Some(1 << 30), ..DiskFaults::default() })
        .run(|| async {
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
            log.hold_tail(Some(log.frontiers().appended));
            test(&storage, &log).await;
        })
        .finished();
}

async fn write(log: &Rc<Log>, batches: usize) -> Index {
    for _ in 0..batches {
        commit(log, append(log, 1000)).await;
    }
    log.last_committed()
}

/// Returns the number of drains and of drained batches, after a time that is too short for the
/// timer of the drain task.
async fn drained(storage: &Storage) -> (u64, u64) {
    rt::sleep(Duration::from_millis(10)).await;
    let counts = storage.stats().drain;
    (counts.logs, counts.bytes / 1090)
}

#[test]
fn a_held_tail_is_drained_as_soon_as_the_hold_moves_or_ends() {
    with_held(roomy(), async |storage, log| {
        let fifth = write(log, 5).await;
        write(log, 2).await;
        rt::sleep(Duration::from_secs(21)).await;
        assert_eq!(drained(storage).await, (0, 0), "the tail is large and idle");
        log.hold_tail(Some(fifth));
        assert_eq!(drained(storage).await, (1, 5));
        log.hold_tail(None);
        assert_eq!(drained(storage).await, (2, 7));
    });
}

#[test]
fn a_slow_follower_does_not_cause_small_drains() {
    with_held(roomy(), async |storage, log| {
        write(log, 6).await;
        for sent in 1..=40 {
            log.hold_tail(Some(write(log, 1).await.plus(-6)));
            assert_eq!(drained(storage).await, (sent / 4, sent / 4 * 4));
        }
    });
}

#[test]
fn a_hold_is_ignored_at_four_times_the_size_of_a_drain() {
    with_held(roomy(), async |storage, log| {
        write(log, 13).await;
        assert_eq!(drained(storage).await, (0, 0));
        append(log, 1000);
        assert_eq!(drained(storage).await, (1, 13));
    });
}

#[test]
fn a_hold_is_ignored_when_memory_is_short() {
    with_held(StorageConfig { tail_bytes_max: 16 << 10, ..roomy() }, async |storage, log| {
        write(log, 10).await;
        until(|| storage.stats().drain.logs > 0).await;
    });
}

#[test]
fn a_hold_is_ignored_when_the_journal_is_recycled() {
    let config = StorageConfig { journal_bytes_max: 96 << 10, drain_bytes: 1 << 20, ..roomy() };
    with_held(config, async |storage, log| {
        write(log, 100).await;
        until(|| storage.stats().drain.logs > 0).await;
    });
}

#[test]
fn a_hold_is_ignored_by_overdue_segments_and_by_a_release() {
    with_held(roomy(), async |storage, log| {
        write(log, 2).await;
        log.set_config(LogConfig { compact: true, segment_ms: 100, max_compaction_lag_ms: 100, ..log.config() });
        until(|| storage.stats().tail_bytes == 0).await;
        write(log, 2).await;
        storage.release_log(ReplicaId(1)).await.expect("all entries are drained");
    });
}

#[test]
fn replicated_entries_wait_for_memory_that_a_drain_can_free() {
    with_held(tiny(), async |storage, log| {
        let internal = LogConfig { internal: true, ..LogConfig::keeping() };
        let internal = storage.create_log(id(2), internal).await.expect("it is created");
        while storage.stats().tail_bytes < tiny().tail_bytes_max {
            assert!(log.has_space_for_replicated());
            append(log, 1000);
        }
        assert!(!log.has_space_for_replicated() && internal.has_space_for_replicated());
        // A second flush without a commit makes the log stalled.
        storage.flush_all().await;
        log.writer().append(TERM, LogEntry::Control { payload: Bytes::new() }).expect("it is taken");
        storage.flush_all().await;
        assert!(storage.stats().tail_bytes >= tiny().tail_bytes_max && log.has_space_for_replicated());
    });
}

#[test]
fn replicated_entries_wait_for_disk_space() {
    with_held(StorageConfig { min_free_bytes: u64::MAX, ..tiny() }, async |storage, log| {
        until(|| storage.stats().disk_full == 1).await;
        assert!(!log.has_space_for_replicated());
    });
}
