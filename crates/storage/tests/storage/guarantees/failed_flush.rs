//! After a failed flush of the journal, the page cache has blocks that the disk lacks. A supervisor
//! starts the broker again on the running machine, and a power cut follows later.

use super::torn::{BLOCK, LEN, commit_batch, config, count_at_start, crash_with, start_and_append, with_batches};
use super::*;

/// Returns a running machine whose process has ended in the commit after `count` batches.
fn after_failed_commit(seed: u64, count: usize) -> Sim {
    let has_kept_power = |mut sim: Sim| if sim.disk().unflushed_pages() > 0 { Some(sim) } else { None };
    (0..64).find_map(|attempt| has_kept_power(fail_commit(seed * 64 + attempt, count)?)).expect("half of them do")
}

/// Lets the flush of the commit after `count` batches fail. Returns `None` if the flush of the next
/// spare file comes first, and fails instead.
fn fail_commit(seed: u64, count: usize) -> Option<Sim> {
    let mut sim = with_batches(seed, count);
    let outcome = sim.run(|| async {
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        rt::sleep(Duration::from_secs(2)).await;
        rt::sim::with_disk(|disk| disk.fail_nth(DiskOp::Flush, 0));
        append(&logs[0], LEN);
        storage.flush_all().await;
    });
    if outcome == Outcome::Finished(()) {
        sim.crash();
        assert_eq!((count, count_at_start(&mut sim)), (2, 3), "seed {seed}: only this commit takes the spare file");
        return None;
    }
    assert_eq!(outcome, Outcome::Fatal(rt::Fatal::DiskFailed));
    Some(sim)
}

/// Runs a start in which the flush with the number `nth` fails. Returns whether the start failed.
fn fail_start(sim: &mut Sim, nth: u64) -> bool {
    sim.disk().fail_nth(DiskOp::Flush, nth);
    let outcome = sim.run(|| async { open_with(config()).await.is_ok() });
    sim.disk().fail_nth(DiskOp::Flush, u64::MAX);
    outcome != Outcome::Finished(true)
}

/// After two batches, the failed commit is the first one of its file.
#[test]
fn a_commit_that_a_start_has_found_survives_a_power_cut() {
    for seed in seeds(40) {
        let count = seed as usize % 4;
        let mut sim = after_failed_commit(seed, count);
        assert_eq!(count_at_start(&mut sim), count + 1, "the cache has the commit");
        sim.crash();
        assert_eq!(count_at_start(&mut sim), count + 1, "seed {seed}");
    }
}

#[test]
fn later_commits_survive_a_power_cut_even_after_a_failed_start() {
    for seed in seeds(100) {
        let mut sim = after_failed_commit(seed, seed as usize % 4);
        fail_start(&mut sim, seed / 4 % 25);
        let found = start_and_append(&mut sim, LEN, Duration::from_secs(1)).len();
        sim.crash();
        assert_eq!(count_at_start(&mut sim), found + 1, "seed {seed}");
    }
}

#[test]
fn a_commit_does_not_return_after_the_flush_of_its_revocation_has_failed() {
    for (seed, count) in (0..4).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        for (place, block) in commit_batch(&mut with_batches(seed, count)) {
            for nth in 0.. {
                let mut sim = with_batches(seed, count);
                commit_batch(&mut sim);
                crash_with(&mut sim, &place, &[0; BLOCK]);
                if !fail_start(&mut sim, nth) {
                    break;
                }
                assert_eq!(count_at_start(&mut sim), count);
                crash_with(&mut sim, &place, &block);
                assert_eq!(count_at_start(&mut sim), count, "seed {seed}, flush {nth}, {place:?}");
            }
        }
    }
}

/// Only the space of the spare file lets the process write anything.
#[test]
fn later_commits_survive_a_start_on_a_full_copy_on_write_disk() {
    for seed in seeds(30) {
        let mut sim = after_failed_commit(seed, 0);
        let faults = sim.disk().faults().clone();
        let used = sim.disk().used();
        sim.disk().set_faults(DiskFaults { copy_on_write: true, space: Some(used), ..faults.clone() });
        let state = StoredHardState { term: Term(2), vote: None };
        let vote = move || async move {
            let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
            let earlier = logs[0].hard_state();
            _ = logs[0].writer().save_hard_state(state);
            storage.flush_all().await;
            (earlier, logs[0].end_offset())
        };
        let (_, end) = sim.run(vote).finished();
        sim.crash();
        sim.disk().set_faults(faults);
        assert_eq!(sim.run(vote).finished(), (state, end), "seed {seed}");
    }
}

/// A commit that fits into no spare file gets a new one, which is not filled with zeros first.
#[test]
fn a_new_file_keeps_its_size_if_its_first_flush_has_failed() {
    for seed in seeds(60) {
        let mut sim = with_batches(seed, 1);
        sim.run(move || async move {
            let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
            rt::sleep(Duration::from_secs(2)).await;
            rt::sim::with_disk(|disk| disk.fail_nth(DiskOp::Flush, seed % 3));
            append(&logs[0], 70_000);
            storage.flush_all().await;
        });
        sim.disk().fail_nth(DiskOp::Flush, u64::MAX);
        let found = count_at_start(&mut sim);
        sim.crash();
        assert_eq!(count_at_start(&mut sim), found, "seed {seed}");
    }
}

/// Evicts the cache of each `machine` at another time of a start. The start may fail, and otherwise
/// the records that it has found must survive a power cut.
pub(super) fn check_evictions(config: fn() -> StorageConfig, machine: impl Fn(u64) -> Sim) {
    let ends = move || async move {
        open_with(config()).await.map(|(_, _, logs)| logs.iter().map(|log| log.end_offset()).collect::<Vec<_>>())
    };
    let mut refused = 0;
    for seed in seeds(150) {
        let mut sim = machine(seed);
        let start = move || async move {
            let _eviction = crate::crash::evict_after(Duration::from_micros(seed % 150 * 600));
            ends().await
        };
        let found = sim.run(start).finished();
        sim.crash();
        let stored = sim.run(ends).finished().expect("it opens");
        match found {
            Ok(found) => assert_eq!(found, stored, "seed {seed}"),
            Err(error) => {
                assert!(error.to_string().contains("start again"), "seed {seed}: {error}");
                refused += 1;
            }
        }
    }
    assert!(refused > 0, "no eviction has met a start");
}

#[test]
fn a_start_does_not_rely_on_a_commit_that_is_evicted_meanwhile() {
    check_evictions(config, |seed| after_failed_commit(seed, seed as usize % 4));
}
