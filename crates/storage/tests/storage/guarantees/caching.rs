//! Tests of `write.caching`: which entries are acknowledged from memory, and when they are flushed.

use std::cell::Cell;

use ailurus_storage::WriteCaching;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

/// Maximum time until cached entries are drained after their flush. The drain task checks them
/// every 50 ms, and a disk without latency adds little.
const SOON: Duration = Duration::from_millis(60);

fn caching(flush_after: Duration) -> LogConfig {
    let caching = WriteCaching { flush_after };
    LogConfig { write_caching: Some(caching), ..LogConfig::keeping() }
}

/// Returns the limits for production, so that only the event under test causes an early flush.
fn large() -> StorageConfig {
    StorageConfig::new("/data")
}

fn is_visible(log: &Log) -> bool {
    log.frontiers().visible == log.frontiers().appended
}

fn is_durable(log: &Log) -> bool {
    log.frontiers().durable == log.frontiers().appended
}

#[test]
fn cached_entries_are_flushed_at_the_configured_interval() {
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() })
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let mut logs = Vec::new();
            for replica in 1..=20 {
                logs.push(storage.create_log(id(replica), caching(WriteCaching::FLUSH_AFTER)).await.expect("created"));
            }
            storage.flush_all().await;
            let before = storage.stats().journal;
            for round in 0..1000 {
                let log = &logs[round % logs.len()];
                append(log, 100);
                assert!(is_visible(log), "it is acknowledged from memory");
                log.committed(log.frontiers().durable);
                rt::sleep(Duration::from_millis(1)).await;
            }
            let after = storage.stats().journal;
            let flushes = after.flushes - before.flushes;
            assert!((5..=11).contains(&flushes), "a second of 100 ms each, but {flushes} flushes");
            until(|| logs.iter().all(|log| is_durable(log))).await;
            assert_eq!(storage.stats().journal.unflushed_bytes, 0);
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn many_cached_bytes_are_flushed_before_the_interval_ends() {
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() })
        .run(|| async {
            let config = StorageConfig { write_caching_bytes_max: 64 << 10, ..large() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            storage.flush_all().await;
            let before = storage.stats().journal.flushes;
            for _ in 0..160 {
                append(&log, 1000);
                assert!(is_visible(&log));
                rt::sleep(Duration::from_millis(1)).await;
            }
            let flushes = storage.stats().journal.flushes - before;
            assert!((9..=12).contains(&flushes), "160 KiB by 16 KiB, but {flushes} flushes");
            assert!(storage.stats().journal.unflushed_bytes < 16 << 10);
            storage.shutdown().await;
        })
        .finished();
}

/// When the disk is very slow, acknowledgements from memory stop at the limit, and continue when
/// enough bytes are flushed.
#[test]
fn acknowledgements_from_memory_stop_at_a_limit() {
    let bound = 32 << 10;
    let slow = DiskFaults { latency: Duration::from_millis(200), ..DiskFaults::default() };
    sim(1, slow)
        .run(move || async move {
            let config = StorageConfig { write_caching_bytes_max: bound, ..large() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            let plain = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
            storage.flush_all().await;
            let mut refused = 0;
            for round in 0..60 {
                append(if round % 4 == 0 { &plain } else { &log }, 1000);
                let unflushed = storage.stats().journal.unflushed_bytes;
                match is_visible(&log) {
                    true => assert!(unflushed <= bound, "{unflushed} bytes wait, and it is acknowledged"),
                    false => refused += 1,
                }
                assert_eq!(plain.frontiers().visible, plain.frontiers().durable);
                rt::sleep(Duration::from_micros(100)).await;
            }
            assert!(refused > 10, "only {refused} waited for their flush");
            until(|| is_visible(&log)).await;
            assert!(is_durable(&log), "what was not acknowledged from memory was flushed first");
            append(&log, 100);
            assert!(is_visible(&log) && !is_durable(&log), "from memory again");
            // A batch that is larger than the limit is never acknowledged from memory.
            append(&log, 40 << 10);
            assert!(!is_visible(&log));
            until(|| is_durable(&log)).await;
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn a_flush_for_one_log_includes_cached_entries_of_others() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            let plain = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
            storage.flush_all().await;
            let takes: [&dyn Fn(); 4] = [
                &|| _ = append(&plain, 10),
                &|| _ = plain.writer().save_hard_state(StoredHardState { term: TERM, vote: None }),
                &|| {
                    _ = log
                        .writer()
                        .append(TERM, LogEntry::Control { payload: Bytes::from_static(b"term") })
                        .expect("it is taken")
                },
                &|| {
                    log.committed(log.frontiers().durable);
                    let end = log.offset_after(log.last_committed());
                    _ = log.writer().move_log_start(log.start_at(end)).expect("it is taken");
                },
            ];
            for take in takes {
                append(&log, 100);
                rt::sleep(Duration::from_secs(10)).await;
                assert!(!is_durable(&log), "no flush without a waiter");
                let before = storage.stats().journal.flushes;
                take();
                until(|| is_durable(&log) && is_durable(&plain)).await;
                assert_eq!(storage.stats().journal.flushes - before, 1);
            }
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn without_write_caching_cached_entries_are_flushed() {
    sim(1, DiskFaults { latency: Duration::from_millis(5), ..DiskFaults::default() })
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            storage.flush_all().await;
            let cached = append(&log, 100);
            assert_eq!(log.acknowledgeable(), cached);
            log.set_config(LogConfig::keeping());
            assert!(log.acknowledgeable() < cached, "what was promised from memory is not promised again");
            let plain = append(&log, 100);
            assert_eq!(log.frontiers().visible, cached, "the next waits for its flush, and so for the one before it");
            until(|| log.acknowledgeable() >= cached).await;
            until(|| log.acknowledgeable() == plain).await;
            assert!(is_durable(&log));
            // The flush must also begin without another append.
            log.set_config(caching(HOUR));
            append(&log, 100);
            log.set_config(LogConfig::keeping());
            until(|| is_durable(&log)).await;
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn lower_limits_apply_to_entries_that_are_already_cached() {
    sim(1, DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() })
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            storage.flush_all().await;
            let limits = |flush_after, flush_records| LogConfig {
                write_caching: Some(WriteCaching { flush_after }),
                flush_records,
                ..LogConfig::keeping()
            };
            for lower in [limits(WriteCaching::FLUSH_AFTER, u64::MAX), limits(HOUR, 3)] {
                log.set_config(caching(HOUR));
                until(|| is_durable(&log)).await;
                (0..5).for_each(|_| _ = append(&log, 100));
                assert!(is_visible(&log));
                // A change that does not affect write caching causes no flush.
                log.set_config(LogConfig { segment_ms: 1000, ..caching(HOUR) });
                rt::sleep(Duration::from_secs(10)).await;
                assert!(!is_durable(&log), "no flush without a waiter");
                let (lowered, before) = (rt::now(), storage.stats().journal.flushes);
                log.set_config(lower);
                until(|| is_durable(&log)).await;
                assert!(lowered.elapsed() < WriteCaching::FLUSH_AFTER / 2, "at once, not when the next comes");
                assert_eq!(storage.stats().journal.flushes - before, 1);
            }
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn each_nth_record_is_acknowledged_after_its_flush() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let config = LogConfig { flush_records: 3, ..caching(HOUR) };
            let log = storage.create_log(id(1), config).await.expect("it is created");
            storage.flush_all().await;
            for _ in 0..3 {
                for from_memory in [true, true, false] {
                    append(&log, 10);
                    assert_eq!(is_visible(&log), from_memory);
                }
                until(|| is_durable(&log)).await;
            }
            storage.shutdown().await;
        })
        .finished();
}

#[test]
fn the_brokers_own_logs_are_never_cached() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let internal = LogConfig { internal: true, ..caching(HOUR) };
            let log = storage.create_log(id(1), internal).await.expect("it is created");
            storage.flush_all().await;
            let last = append(&log, 100);
            assert!(log.frontiers().visible < last && log.acknowledgeable() < last);
            until(|| is_durable(&log)).await;
            storage.shutdown().await;
        })
        .finished();
}

/// Entries that are never flushed could never be drained, and producers would wait forever.
#[test]
fn waiting_for_space_flushes_cached_entries_at_once() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) =
                open_with(StorageConfig { tail_bytes_max: 32 << 10, ..large() }).await.expect("opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            storage.flush_all().await;
            let flushed = log.clone();
            let committing = rt::spawn(rt::TaskClass::Raft, async move {
                loop {
                    let progress = flushed.progress().notified();
                    flushed.committed(flushed.frontiers().durable);
                    progress.await;
                }
            });
            let mut waits = 0;
            for _ in 0..200 {
                let asked = rt::now();
                storage.until_space().await;
                let waited = asked.elapsed();
                // The drain task must check the tail soon after the flush, and not only when the
                // tail may have been idle for long enough.
                assert!(waited <= SOON, "{waited:?} for space");
                waits += u32::from(!waited.is_zero());
                append(&log, 1000);
            }
            assert!(waits > 3, "only {waits} waited");
            committing.cancel().await;
            storage.shutdown().await;
        })
        .finished();
}

/// Without write caching, no notification follows the flush that makes the entries drainable. The
/// drain task must check them again by itself.
#[test]
fn space_is_freed_without_an_idle_tail() {
    sim(2, DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() })
        .run(|| async {
            let config = StorageConfig { tail_bytes_max: 32 << 10, drain_idle: HOUR, ..large() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
            let mut waits = 0;
            for _ in 0..20 {
                let asked = rt::now();
                storage.until_space().await;
                let waited = asked.elapsed();
                assert!(waited <= 2 * SOON, "{waited:?} for space");
                waits += u32::from(!waited.is_zero());
                let last = append(&log, 20_000);
                commit(&log, last).await;
            }
            assert!(waits > 3, "only {waits} waited");
            storage.shutdown().await;
        })
        .finished();
}

/// If a shutdown needs a journal file and the disk is full, it waits for free space, but not
/// forever.
#[test]
fn a_shutdown_on_a_full_disk_waits_for_a_limited_time() {
    for space_comes in [true, false] {
        let mut sim = sim(11, DiskFaults { space: Some(2 << 20), ..DiskFaults::default() });
        let outcome = sim.run(move || async move {
            let large = 4 << 20;
            let bounds = StorageConfig { commit_bytes_max: large, write_caching_bytes_max: large, ..tiny() };
            let config = StorageConfig { tail_bytes_max: large, drain_bytes: large, drain_idle: HOUR, ..bounds };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            storage.flush_all().await;
            // These entries, all in memory, are larger than the journal's files. Then another file
            // takes the rest of the disk.
            (0..200).for_each(|_| _ = append(&log, 1000));
            log.committed(log.frontiers().durable);
            let filler = std::path::Path::new("/data/filler");
            let file = rt::File::open(filler, rt::OpenOptions { create: true, write: true, ..Default::default() });
            let (file, mut taken) = (file.await.expect("it opens"), 0);
            while file.allocate(taken, 4096).await.is_ok() {
                taken += 4096;
            }
            file.close().await.expect("it closes");
            assert!(is_visible(&log) && storage.stats().journal.unflushed_bytes > 200_000);
            if space_comes {
                let gone = async move {
                    // This is longer than the last attempts of the closed journal to create a file
                    // would take alone.
                    rt::sleep(Duration::from_secs(8)).await;
                    rt::fs::remove_file(filler).await.expect("it is removed");
                };
                rt::spawn(rt::TaskClass::Kafka, gone).detach();
            }
            storage.shutdown().await;
            assert!(is_durable(&log));
        });
        match space_comes {
            true => outcome.finished(),
            false => assert_eq!(outcome, Outcome::Fatal(rt::Fatal::DiskFull)),
        }
    }
}

#[test]
fn only_a_crash_loses_cached_entries() {
    for clean in [true, false] {
        let mut sim = sim(7, DiskFaults::default());
        let written = Rc::new(Cell::new((Index::ZERO, Index::ZERO)));
        let seen = written.clone();
        sim.run(move || async move {
            let (_dir, storage, _) = open_with(large()).await.expect("it opens");
            let log = storage.create_log(id(1), caching(HOUR)).await.expect("it is created");
            let flushed = append(&log, 1000);
            storage.flush_all().await;
            (0..20).for_each(|_| _ = append(&log, 1000));
            assert!(is_visible(&log));
            log.committed(log.frontiers().durable);
            seen.set((flushed, log.frontiers().visible));
            if clean {
                storage.shutdown().await;
            }
        })
        .finished();
        sim.crash();
        let (flushed, committed) = written.get();
        sim.run(move || async move {
            let (_dir, storage, logs) = open_with(large()).await.expect("it opens");
            let found = logs[0].frontiers();
            assert_eq!(found.appended, if clean { committed } else { flushed });
            assert_eq!(found, ailurus_storage::Frontiers::all_at(found.appended));
            assert_eq!(offsets(&logs[0]).await.len() as i64, found.appended.0 + 1);
            storage.shutdown().await;
        })
        .finished();
    }
}
