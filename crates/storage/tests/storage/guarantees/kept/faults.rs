//! Kept files meet damage, missing files, a full disk, and the removal of a log.

use super::*;

/// Flips a bit in the table of the spill file at `place` in the order of the files.
async fn damage_table(place: usize) -> PathBuf {
    let path = files_of("spill").await.remove(place);
    flip(&path, rt::fs::read(&path).await.expect("it is there").len() as u64 - 100);
    path
}

/// Limits the disk to the space that is used and `bytes` more.
fn leave_free(bytes: u64) {
    let faults = |used| DiskFaults { space: Some(used + bytes), ..disk() };
    rt::sim::with_disk(|disk| disk.set_faults(faults(disk.used())));
}

/// Returns whether there is a spill file, complete or not. This takes no simulated time.
fn has_spill_file() -> bool {
    let entries = rt::sim::with_disk(|disk| disk.read_dir("/data/journal/0")).expect("it is there");
    entries.iter().any(|entry| Path::new(&entry.name).extension().is_some_and(|found| found == "spill"))
}

/// The garbage cannot be erased without the table, until the extents are gathered.
#[test]
fn a_full_disk_with_a_damaged_table_is_gathered() {
    const RESERVE: u64 = 32 << 20;
    run(async || {
        let (_dir, storage, logs) = with_backlogs(StorageConfig { min_free_bytes: RESERVE, ..config() }).await;
        damage_table(0).await;
        damage_table(4).await;
        storage.remove_log(ReplicaId(1)).await.expect("it is removed");
        leave_free(RESERVE / 2);
        until(|| storage.is_full()).await;
        rt::sleep(200 * SECOND).await;
        assert_eq!((storage.stats().kept_bytes, files_of("spill").await), (0, vec![]));
        assert_eq!(find("<001 ").await, []);
        assert_whole(&logs[1..]).await;
    });
}

#[test]
fn the_scrubber_has_the_extents_of_a_damaged_table_gathered() {
    let mut sim = sim(1, disk());
    let scrub = || async {
        let (_dir, storage, logs) = with_backlogs(StorageConfig { scrub_interval: Some(SECOND), ..config() }).await;
        until(|| storage.stats().scrub.passes > 0).await;
        assert_eq!(storage.stats().scrub.errors, 0);
        let path = damage_table(2).await;
        until(|| rt::sim::with_disk(|disk| disk.find(&path).is_none())).await;
        assert!(storage.stats().scrub.errors > 0 && storage.damages().is_empty());
        assert!(logs.iter().all(|log| log.segments_end().offset < Offset(ROUNDS / 2)), "newer extents stay");
    };
    sim.run(scrub).finished();
    sim.crash();
    sim.run(|| async { assert_whole(&open_with(config()).await.expect("it opens").2).await }).finished();
}

/// Removes the second of `count` logs at `delay` after the creation of the first spill file, while
/// the others get `rounds` batches. Returns whether that spill was still in progress.
fn remove_during_spill(config: &StorageConfig, (count, rounds): (u64, i64), delay: Duration) -> bool {
    let assert_others = move |logs: Vec<Rc<Log>>| async move {
        assert_eq!((logs.len() as u64, find("<002 ").await), (count - 1, vec![]));
        for log in &logs {
            assert_eq!(served(log).await, Vec::from_iter(0..rounds));
        }
    };
    let (mut sim, first, second) = (sim(1, disk()), config.clone(), config.clone());
    let remove = move || async move {
        let (_dir, storage, _) = open_with(first).await.expect("it opens");
        let mut logs = create(&storage, count, &log_config()).await;
        write(&storage, &logs, 2).await;
        let removed = logs.remove(1);
        let (writing, others, begun) = (storage.clone(), logs.clone(), rt::now());
        let writer = rt::spawn(rt::TaskClass::Kafka, async move { write(&writing, &others, rounds - 2).await });
        while !has_spill_file() {
            assert!(begun.elapsed() < 3 * SECOND, "nothing is spilled: {:?}", storage.stats());
            rt::sleep(Duration::from_micros(50)).await;
        }
        rt::sleep(delay).await;
        let is_spilling = storage.stats().drain.kept_bytes + storage.stats().drain.spilled_bytes == 0;
        let is_in_extent = (removed.segments_end().offset, removed.drained().offset) == (Offset(0), Offset(2));
        assert!(is_spilling || is_in_extent, "the log is a part of the spill");
        storage.remove_log(removed.id().replica).await.expect("it is removed");
        writer.await;
        rt::sleep(WITHIN).await;
        assert_others(logs).await;
        is_spilling
    };
    let was_spilling = sim.run(remove).finished();
    sim.crash();
    let restart = move || async move {
        let (_dir, _storage, logs) = open_with(second).await.expect("it opens");
        // Erasure is not flushed, and the start repeats it.
        rt::sleep(3 * SECOND).await;
        assert_others(logs).await;
    };
    sim.run(restart).finished();
    was_spilling
}

#[test]
fn a_log_that_is_removed_during_a_spill_leaves_no_records() {
    let copying = StorageConfig { kept_bytes_max: 0, spill_logs_min: 2, spill_tail_bytes_max: 64 << 10, ..config() };
    // Smaller rounds would drain the tails before they fill the memory.
    let copying = StorageConfig { drain_bytes: 1 << 20, ..copying };
    for (config, size) in [(config(), (LOGS, 12)), (copying, (42, 6))] {
        let delays = (0..).map(|step| step * step * Duration::from_micros(100));
        let during = delays.take_while(|delay| remove_during_spill(&config, size, *delay)).count();
        assert!(during >= 2, "only {during} removals have met the spill of {size:?}");
    }
}

#[test]
fn a_start_gathers_the_remainder_of_a_partly_drained_extent() {
    let mut sim = sim(1, disk());
    let drain_partly = || async {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        logs[0].set_config(LogConfig { segment_bytes: 2 * LEN as u64 + 1000, ..log_config() });
        // The disk has space for one segment of two batches, and an extent has more of them.
        leave_free(20 << 10);
        assert!(Departure::gather_step(&logs[0]).await.is_err());
        logs[0].checkpointer().save_state().await;
        storage.flush_all().await;
        logs[0].segments_end().offset
    };
    assert_eq!(sim.run(drain_partly).finished(), Offset(2));
    sim.crash();
    sim.disk().set_faults(disk());
    let test = || async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!(logs[0].segments_end().offset, Offset(2));
        assert_whole(&logs[..1]).await;
        logs[0].set_config(log_config());
        // The first record is in a segment, and in the extent too.
        logs[0].writer().set_log_start(logs[0].start_at(Offset(1))).await.expect("it is open");
        rt::sleep(WITHIN).await;
        assert_eq!((find(&name(1, 0)).await, served(&logs[0]).await), (vec![], Vec::from_iter(1..ROUNDS)));
        assert!((Offset(3)..Offset(ROUNDS / 2)).contains(&logs[0].segments_end().offset));
        assert_whole(&logs[1..]).await;
    };
    sim.run(test).finished();
}

#[test]
fn another_number_of_shards_is_refused_before_it_fills_the_disk() {
    let test = || async {
        leave_free(2 << 20);
        let refused = DataDir::open(&config(), 2).await.map(drop);
        assert!(matches!(refused, Err(StorageError::NoSpaceToMove { found: 1, expected: 2, .. })), "{refused:?}");
        assert_eq!(files_below("/data/topics").await, [] as [PathBuf; 0]);
        leave_free(6 << 20);
        drop(DataDir::open(&config(), 2).await.expect("the records fit"));
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        assert_whole(&create(&storage, LOGS, &log_config()).await).await;
    };
    crashed_with_backlogs().run(test).finished();
}

/// Moves the files with this `extension` out of the journal's directory. Returns the moves.
async fn take_away(extension: &str) -> Vec<(PathBuf, PathBuf)> {
    let mut moves = Vec::new();
    for from in files_of(extension).await {
        let to = Path::new("/data").join(from.file_name().expect("it has a name"));
        rt::fs::rename(&from, &to).await.expect("it is moved");
        moves.push((from, to));
    }
    moves
}

async fn put_back(moves: Vec<(PathBuf, PathBuf)>) {
    for (from, to) in moves {
        rt::fs::rename(&to, &from).await.expect("it is moved");
    }
}

#[test]
fn a_start_without_the_journal_files_is_refused_and_removes_nothing() {
    let test = || async {
        let moves = take_away("journal").await;
        assert!(matches!(open_with(config()).await, Err(StorageError::Corrupt { .. })));
        assert!(matches!(DataDir::open(&config(), 2).await, Err(StorageError::Corrupt { .. })));
        put_back(moves).await;
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!(logs.len() as u64, LOGS);
        assert_whole(&logs).await;
    };
    crashed_with_backlogs().run(test).finished();
}

#[test]
fn the_records_of_missing_kept_files_return_with_these_files() {
    let mut sim = crashed_with_backlogs();
    let without = || async {
        let moves = take_away("kept").await;
        assert!(matches!(DataDir::open(&config(), 2).await, Err(StorageError::UnreadableSpill { .. })));
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert!(logs[0].reader().read(Offset(0), Offset(1), 1, true).await.is_err());
        rt::sleep(400 * SECOND).await;
        assert!(logs.iter().all(|log| log.failed()), "the gathering takes the logs offline");
        moves
    };
    let moves = sim.run(without).finished();
    let with = || async {
        put_back(moves).await;
        assert_whole(&open_with(config()).await.expect("it opens").2).await;
    };
    sim.run(with).finished();
}

/// The dry run of a rescue opens such a copy, on a disk that may be much smaller than the original.
#[test]
fn a_hollow_copy_needs_no_space_for_kept_records_and_reports_no_damage() {
    for shards in [1, 2] {
        let mut sim = sim(1, disk());
        let prepare = || async {
            let (_dir, storage, logs) = with_backlogs(config()).await;
            Departure::gather_step(&logs[0]).await.expect("it is gathered");
            storage.shutdown().await;
        };
        sim.run(prepare).finished();
        let test = move || async move {
            let mut paths = files_below("/data").await;
            paths.retain(|path| path.extension().is_some_and(|found| found == "kept" || found == "log"));
            for path in paths {
                let len = rt::fs::read(&path).await.expect("it is there").len();
                rt::fs::write_durably(&path, &vec![0; len]).await.expect("it is written");
            }
            leave_free(3 << 20);
            let hollow = StorageConfig { is_hollow: true, kept_bytes_max: 0, ..config() };
            let _dir = DataDir::open(&hollow, shards).await.expect("it opens");
            let (storage, _) = Storage::open(hollow, ShardId(0)).await.expect("it opens");
            let logs = create(&storage, LOGS, &log_config()).await;
            until(|| storage.stats().kept_bytes == 0).await;
            assert!(logs.iter().all(|log| log.end_offset() == Offset(ROUNDS) && !log.failed()));
            assert_eq!(storage.damages(), []);
        };
        sim.run(test).finished();
    }
}
