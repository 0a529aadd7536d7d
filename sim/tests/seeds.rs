//! A few seeds of the simulator. `cargo xtask sim` runs many more.

use ailurus_rt::sim::seeds;
use ailurus_sim::events::EventCounts;
use ailurus_sim::{Report, groups, mirror, overload, run, tables};

#[test]
fn clients_lose_nothing_and_each_seed_is_repeatable() {
    for seed in seeds(4) {
        let Report { violations, fingerprint, stored, .. } = run(seed);
        assert!(violations.is_empty(), "seed {seed}: {violations:#?}");
        assert!(stored > 0, "seed {seed}: no record was stored");
        assert_eq!(run(seed).fingerprint, fingerprint, "seed {seed}: two runs differ");
    }
}

#[test]
fn brokers_and_shards_come_and_go_as_in_the_documentation() {
    for seed in seeds(1) {
        let Report { violations, stored, .. } = ailurus_sim::example::run(seed);
        assert!(violations.is_empty() && stored > 0, "seed {seed}: {violations:#?}");
    }
}

#[test]
fn an_overloaded_cluster_recovers_from_each_failure() {
    for seed in seeds(overload::FAILURES.len() as u64) {
        let violations = overload::run(seed, None).violations;
        assert!(violations.is_empty(), "seed {seed}: {violations:#?}");
    }
}

#[test]
fn a_mirror_copies_its_source_and_each_seed_is_repeatable() {
    for seed in seeds(9) {
        let Report { violations, fingerprint, stored, .. } = mirror::run(seed, None);
        assert!(violations.is_empty() && stored > 0, "seed {seed}: {violations:#?}");
        assert!(seed % 3 > 0 || mirror::run(seed, None).fingerprint == fingerprint, "seed {seed}: two runs differ");
    }
}

#[test]
fn groups_lose_no_dead_letter_and_run_no_task_twice() {
    // In seed 88, a worker accepts a record that another one has rejected meanwhile.
    for seed in seeds(2).chain([88]) {
        let Report { violations, fingerprint, faults, .. } = groups::run(seed, None);
        assert!(violations.is_empty() && faults > 0, "seed {seed}: {violations:#?}");
        assert!(seed % 3 > 0 || groups::run(seed, None).fingerprint == fingerprint, "seed {seed}: two runs differ");
    }
}

#[test]
fn tables_equal_their_topics_and_each_seed_is_repeatable() {
    let mut all = EventCounts::default();
    for seed in seeds(16) {
        let Report { violations, fingerprint, events, .. } = tables::run(seed, None);
        assert!(violations.is_empty(), "seed {seed}: {violations:#?}");
        assert!(seed % 5 > 0 || tables::run(seed, None).fingerprint == fingerprint, "seed {seed}: two runs differ");
        all.merge(&events);
    }
    let work = ["(replace)", "manifests merged", "swept", "evolved", "position deletes", "converted", "backfill"];
    for part in work.into_iter().chain(["Kill", "moved", "change lost", "late change", "rewrite", "rollback"]) {
        assert!(all.iter().any(|(event, count)| event.contains(part) && count > 0), "no event has `{part}`: {all:#?}");
    }
}
