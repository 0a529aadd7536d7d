//! Tests of the scrubber.

use std::collections::BTreeSet;

use super::files::{closed_segments, segment_files};
use super::*;

const MINUTE: Duration = Duration::from_secs(60);

/// Returns a configuration with a pass each hour, and few other timers.
fn hourly(scrub_bytes_per_second: u64) -> StorageConfig {
    StorageConfig {
        scrub_interval: Some(60 * MINUTE),
        scrub_bytes_per_second,
        housekeeping_interval: MINUTE,
        clean_interval: MINUTE,
        ..tiny()
    }
}

/// Returns a machine with a log of 30 batches, and its files. The last one is the growing segment.
fn stored() -> (Sim, Vec<String>) {
    let mut sim = sim(1, DiskFaults::default());
    closed_segments(&mut sim);
    let files = sim.run(segment_files).finished();
    (sim, files)
}

#[test]
fn damage_is_found_without_a_reader() {
    let (mut sim, files) = stored();
    for file in &files {
        assert!(sim.disk().flip_bit(file, 700, 3).expect("the file is there"));
    }
    sim.run(|| async move {
        let (_dir, storage, logs) = open_with(hourly(1 << 20)).await.expect("it opens");
        let cache = storage.stats().cache;
        rt::timeout(6 * MINUTE, storage.damage_noted().notified()).await.expect("the first pass begins soon");
        until(|| storage.stats().scrub.passes == 1).await;
        assert_eq!((storage.damages().len(), storage.stats().cache), (files.len(), cache));
        for (_, damage) in storage.damages() {
            let read = logs[0].reader().read(damage.from, damage.to, 1000, true).await;
            assert!(matches!(read, Err(LogReadError::Damaged(read)) if read.to_string() == damage.to_string()));
        }
    })
    .finished();
}

#[test]
fn a_changed_bit_is_found_in_any_header() {
    // These bytes are the headers of the file, of the first frame and of its batch.
    for byte in (0..240).step_by(3) {
        let (mut sim, files) = stored();
        assert!(sim.disk().flip_bit(&files[1], byte, 1).expect("the file is there"));
        sim.run(move || async move {
            let (_dir, storage, _) = open_with(hourly(1 << 20)).await.expect("it opens");
            rt::sleep(6 * MINUTE).await;
            assert!(storage.stats().scrub.errors > 0 || !storage.damages().is_empty(), "byte {byte}");
        })
        .finished();
    }
}

#[test]
fn a_pass_reads_each_byte_once_per_interval_within_its_rate() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open_with(hourly(10_000)).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        for _ in 0..200 {
            commit(&log, append(&log, 1000)).await;
        }
        rt::sleep(5 * MINUTE + Duration::from_secs(10)).await;
        assert!((70_000..=100_000).contains(&storage.stats().scrub.bytes), "{:?}", storage.stats().scrub);
        for passes in 1..=2 {
            rt::sleep(59 * MINUTE).await;
            let counts = storage.stats().scrub;
            assert_eq!((counts.passes, counts.bytes, counts.errors), (passes, passes * log.size_bytes(), 0));
        }
    })
    .finished();
}

#[test]
fn short_runs_together_check_every_segment() {
    let (mut sim, files) = stored();
    for file in &files {
        assert!(sim.disk().flip_bit(file, 700, 3).expect("the file is there"));
    }
    let mut found = BTreeSet::new();
    for _ in 0..40 {
        let damages = sim.run(|| async {
            let (_dir, storage, _) = open_with(hourly(1000)).await.expect("it opens");
            rt::sleep(6 * MINUTE).await;
            assert_eq!(storage.stats().scrub.passes, 0);
            storage.damages()
        });
        found.extend(damages.finished().into_iter().map(|(_, damage)| damage.path));
    }
    assert_eq!(found.len(), files.len());
}

#[test]
fn files_that_change_during_a_pass_are_not_taken_for_damaged() {
    for seed in seeds(10) {
        let mut sim = sim(seed, DiskFaults { latency: Duration::from_micros(200), ..DiskFaults::default() });
        sim.run(|| async {
            let scrub_interval = Some(Duration::from_micros(100));
            let config = StorageConfig { scrub_interval, scrub_bytes_per_second: 1 << 30, ..tiny() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            for (replica, compact) in [(1, true), (2, false), (3, true)] {
                let retention_bytes = Some(12 << 10);
                let config = LogConfig { segment_bytes: 4 << 10, retention_bytes, ..LogConfig::keeping() };
                let config = LogConfig { compact, delete: !compact, ..config };
                let log = storage.create_log(id(replica), config).await.expect("it is created");
                log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
                for key in 0..200 {
                    let mut builder = BatchBuilder::new().at(log.end_offset(), TERM);
                    builder.push(0, Some(&[key % 5]), Some(&[key; 500]), &[]);
                    let bytes = builder.build();
                    let header = BatchHeader::parse(&bytes).expect("it was just built");
                    commit(&log, log.writer().append(TERM, LogEntry::Batch { header, bytes }).expect("it is taken"))
                        .await;
                    assert_eq!(storage.damages(), []);
                }
                assert!(log.size_bytes() < 200 * 500, "files were removed or replaced");
                storage.remove_log(ReplicaId(replica)).await.expect("it is removed");
            }
            let counts = storage.stats().scrub;
            assert!(counts.bytes > 0 && counts.errors == 0, "{counts:?}");
        })
        .finished();
    }
}
