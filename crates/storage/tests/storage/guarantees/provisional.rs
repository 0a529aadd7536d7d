//! A commit with references is flushed together with its segments, and counts only with them.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::early::{busy_log, config, segment_path};
use super::*;

/// A position in the segment of [`with_last_commit`], inside the batch of the last commit.
const IN_LAST_BATCH: u64 = 75_000;

/// Returns for how many disk operations in a row a commit with references waits. They all take the
/// same time on average.
fn serial_waits(level: FormatLevel) -> u32 {
    const LATENCY: Duration = Duration::from_millis(10);
    const COMMITS: u32 = 64;
    let measure = move || async move {
        let config = StorageConfig::new("/data");
        let _dir = DataDir::open(&config, 1).await.expect("it opens");
        let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
        storage.set_format_level(level);
        let log = busy_log(&storage, 1, 1000).await;
        let begun = rt::now();
        for _ in 0..COMMITS {
            commit(&log, append(&log, 64 << 10)).await;
        }
        assert!(storage.stats().journal.referenced_bytes > u64::from(COMMITS) * (64 << 10));
        begun.elapsed().div_duration_f64(COMMITS * LATENCY).round() as u32
    };
    sim(1, DiskFaults { latency: LATENCY, ..DiskFaults::default() }).run(measure).finished()
}

#[test]
fn a_commit_with_references_waits_for_two_writes_and_one_flush() {
    assert_eq!(serial_waits(FormatLevel::THIRD), 3);
}

#[test]
fn at_the_second_level_the_segments_are_flushed_first() {
    assert_eq!(serial_waits(FormatLevel::SECOND), 4);
}

/// Returns a machine that has lost its power at the time `idle` after a commit. This commit has a
/// reference to the third batch of log 1, and the first batch of log 2 itself.
fn with_last_commit(seed: u64, level: FormatLevel, idle: Duration) -> Sim {
    let mut sim = sim(seed, DiskFaults::default());
    sim.run(move || async move {
        let _dir = DataDir::open(&config(), 1).await.expect("it opens");
        let (storage, _) = Storage::open(config(), ShardId(0)).await.expect("it opens");
        storage.set_format_level(level);
        let other = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
        let log = busy_log(&storage, 1, 70_000).await;
        append(&log, 3000);
        storage.flush_all().await;
        append(&log, 3000);
        append(&other, 10);
        storage.flush_all().await;
        assert!(storage.stats().journal.referenced_bytes > 2 * 3000);
        rt::sleep(idle).await;
    })
    .finished();
    sim.crash();
    sim
}

fn flip_bit(sim: &mut Sim, position: u64) {
    let path = sim.run(segment_path).finished();
    assert!(sim.disk().flip_bit(path, position, 0).expect("it is there"));
}

/// Starts with this number of shards, and returns the end offsets of the logs 1 and 2.
fn start(sim: &mut Sim, shards: u16) -> Result<[i64; 2], StorageError> {
    sim.run(move || async move {
        let _dir = DataDir::open(&config(), shards).await?;
        let (storage, _) = Storage::open(config(), ShardId(0)).await?;
        let end =
            async |replica| storage.create_log(id(replica), LogConfig::keeping()).await.map(|log| log.end_offset().0);
        Ok([end(1).await?, end(2).await?])
    })
    .finished()
}

fn is_refused(sim: &mut Sim) -> bool {
    matches!(start(sim, 1), Err(StorageError::Corrupt { .. }))
}

#[test]
fn a_last_commit_without_its_batch_is_dropped_as_a_whole_and_never_returns() {
    for shards in [1, 2] {
        assert_eq!(start(&mut with_last_commit(1, FormatLevel::THIRD, Duration::ZERO), shards).unwrap(), [3, 1]);
        let mut sim = with_last_commit(1, FormatLevel::THIRD, Duration::ZERO);
        flip_bit(&mut sim, IN_LAST_BATCH);
        assert_eq!(start(&mut sim, shards).unwrap(), [2, 0]);
        sim.crash();
        flip_bit(&mut sim, IN_LAST_BATCH);
        assert_eq!(start(&mut sim, shards).unwrap(), [2, 0]);
    }
}

#[test]
fn a_commit_that_a_start_drops_must_be_revoked() {
    let mut sim = with_last_commit(1, FormatLevel::THIRD, Duration::ZERO);
    sim.plant("drop a provisional commit without revoking it");
    flip_bit(&mut sim, IN_LAST_BATCH);
    assert_eq!(start(&mut sim, 1).unwrap(), [2, 0]);
    sim.crash();
    flip_bit(&mut sim, IN_LAST_BATCH);
    assert_eq!(start(&mut sim, 1).unwrap(), [3, 1], "with the bug, the commit returns");
}

#[test]
fn a_crash_during_the_start_leaves_the_commit_dropped() {
    for steps in 1..150 {
        let mut sim = with_last_commit(1, FormatLevel::THIRD, Duration::ZERO);
        flip_bit(&mut sim, IN_LAST_BATCH);
        sim.crash_after(steps);
        sim.run(|| async { drop(open_with(config()).await.expect("it opens")) });
        assert_eq!(start(&mut sim, 1).unwrap(), [2, 0], "after {steps} steps");
    }
}

#[test]
fn a_batch_that_was_surely_flushed_is_damaged_and_the_start_changes_nothing() {
    for (level, idle_secs, position) in [
        (FormatLevel::THIRD, 0, IN_LAST_BATCH - 3000),
        (FormatLevel::THIRD, 2, IN_LAST_BATCH),
        (FormatLevel::SECOND, 0, IN_LAST_BATCH),
    ] {
        let mut sim = with_last_commit(1, level, Duration::from_secs(idle_secs));
        flip_bit(&mut sim, position);
        assert!(is_refused(&mut sim), "level {level}, {idle_secs} s, at {position}");
        flip_bit(&mut sim, position);
        assert_eq!(start(&mut sim, 1).unwrap(), [3, 1]);
    }
}

#[test]
fn an_unreadable_sector_never_drops_a_commit() {
    let mut refused = 0;
    for seed in 0..1000 {
        // A refusal is so rare that a hundred seeds may have none.
        if seed >= 100 && refused > 0 {
            break;
        }
        let mut sim = with_last_commit(u64::from(seed), FormatLevel::THIRD, Duration::ZERO);
        sim.disk().set_faults(DiskFaults { read_error_ppm: 100_000 + 2000 * (seed % 100), ..DiskFaults::default() });
        // Each attempt meets other errors.
        for _ in 0..10 {
            refused += usize::from(is_refused(&mut sim));
        }
        sim.disk().set_faults(DiskFaults::default());
        assert_eq!(start(&mut sim, 1).unwrap(), [3, 1]);
    }
    assert!(refused > 0, "no read of the segment has failed twice");
}

/// A dry run of a rescue asks for the parts in a copy whose segments have no bytes yet.
#[test]
fn asking_for_the_referenced_parts_drops_no_commit() {
    let mut sim = with_last_commit(1, FormatLevel::THIRD, Duration::ZERO);
    flip_bit(&mut sim, IN_LAST_BATCH);
    sim.run(|| async {
        let parts = DataDir::referenced_parts(&config()).await.expect("the journal is sound");
        assert!(matches!(&parts[..], [(_, 70_000..71_000)]), "{parts:?}");
        assert_eq!(parts[0].0, segment_path().await);
    })
    .finished();
    flip_bit(&mut sim, IN_LAST_BATCH);
    assert_eq!(start(&mut sim, 1).unwrap(), [3, 1]);
}

/// Kills the process during a commit, starts again, and cuts the power. Returns whether the next
/// start finds the same records as the one before it.
fn keeps_what_a_start_has_found(seed: u64, bug: Option<&'static str>) -> bool {
    let mut sim = sim(seed, DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() });
    bug.inspect(|bug| sim.plant(bug));
    sim.run(move || async move {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let logs = [busy_log(&storage, 1, 70_000).await, busy_log(&storage, 2, 70_000).await];
        logs.iter().for_each(|log| _ = append(log, 3000));
        rt::sleep(Duration::from_micros(1500 + seed % 40 * 75)).await;
    })
    .finished();
    let found = start(&mut sim, 1).expect("it opens");
    sim.crash();
    start(&mut sim, 1).is_ok_and(|again| again == found)
}

#[test]
fn a_start_flushes_the_batches_that_a_killed_process_has_written() {
    for seed in seeds(40) {
        assert!(keeps_what_a_start_has_found(seed, None), "seed {seed}");
    }
    let bug = "forget to flush referenced batches at a start";
    assert!(!(0..200).all(|seed| keeps_what_a_start_has_found(seed, Some(bug))), "no seed has noticed: {bug}");
}

/// Lets the flush of a segment fail in a commit of two logs. The power fails at the time
/// `cut_after` after the appends.
fn fail_a_segment_flush(seed: u64, cut_after: Duration, bug: Option<&'static str>) {
    let mut sim = sim(seed, DiskFaults { sector_bytes: 512, ..DiskFaults::default() });
    bug.inspect(|bug| sim.plant(bug));
    let write = move || async move {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let logs = [busy_log(&storage, 1, 70_000).await, busy_log(&storage, 2, 70_000).await];
        rt::sleep(Duration::from_secs(1)).await;
        rt::sim::with_disk(|disk| {
            disk.set_faults(DiskFaults { latency: Duration::from_millis(1), ..disk.faults().clone() });
            disk.fail_nth(DiskOp::Flush, 0);
        });
        logs.iter().for_each(|log| _ = append(log, 3000));
        let is_durable = rt::timeout(cut_after, storage.flush_all()).await.is_ok();
        assert!(is_durable || cut_after < Duration::from_secs(1));
        assert!(!is_durable || logs.iter().filter(|log| log.failed()).count() == 1, "only one log goes offline");
        is_durable
    };
    let outcome = sim.run(write);
    // The failure may hit the flush of the journal instead, which ends the process.
    let is_durable = outcome == Outcome::Finished(true);
    assert!(!matches!(outcome, Outcome::Fatal(why) if why != rt::Fatal::DiskFailed));
    sim.crash();
    sim.disk().fail_nth(DiskOp::Flush, u64::MAX);
    let ends = start(&mut sim, 1).expect("it opens");
    assert!(ends == [2, 2] || (ends == [1, 1] && !is_durable), "seed {seed}: {ends:?}");
}

#[test]
fn a_failed_flush_of_a_segment_loses_nothing() {
    for seed in seeds(60) {
        fail_a_segment_flush(seed, Duration::from_micros(seed % 60 * 250), None);
    }
}

#[test]
fn a_commit_that_is_written_again_must_be_revoked() {
    let run = |seed, bug| catch_unwind(AssertUnwindSafe(|| fail_a_segment_flush(seed, Duration::from_secs(1), bug)));
    assert!((0..10).all(|seed| run(seed, None).is_ok()));
    assert!((0..10).any(|seed| run(seed, Some("write a commit again without revoking it")).is_err()));
}

/// Returns a machine whose process was killed right after the flush of a segment had failed.
fn after_failed_segment_flush(seed: u64, bug: Option<&'static str>) -> Sim {
    let mut sim = sim(seed, DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() });
    bug.inspect(|bug| sim.plant(bug));
    sim.run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = busy_log(&storage, 1, 70_000).await;
        busy_log(&storage, 2, 70_000).await;
        rt::sleep(Duration::from_secs(1)).await;
        rt::sim::with_disk(|disk| disk.fail_nth(DiskOp::Flush, 0));
        append(&log, 10_000);
        while !log.failed() {
            assert!(log.end_offset() == Offset(2) && storage.stats().journal.unflushed_bytes > 0, "no flush fails");
            rt::sleep(Duration::from_micros(100)).await;
        }
    });
    sim
}

/// Like [`keeps_what_a_start_has_found`], and the flush of the segment fails before the kill.
fn keeps_batches_whose_flush_has_failed(seed: u64, bug: Option<&'static str>) -> bool {
    let mut sim = after_failed_segment_flush(seed, bug);
    let found = start(&mut sim, 1).expect("it opens");
    sim.crash();
    start(&mut sim, 1).is_ok_and(|again| again == found)
}

#[test]
fn a_start_stores_the_batches_whose_flush_has_failed() {
    for seed in 0..40 {
        assert!(keeps_batches_whose_flush_has_failed(seed, None), "seed {seed}");
    }
    let bug = "repeat a failed flush at a start";
    assert!(!(0..200).all(|seed| keeps_batches_whose_flush_has_failed(seed, Some(bug))), "no seed has noticed: {bug}");
}

#[test]
fn a_start_does_not_rely_on_batches_that_are_evicted_meanwhile() {
    super::failed_flush::check_evictions(config, |seed| after_failed_segment_flush(seed, None));
}
