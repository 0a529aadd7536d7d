//! The simulator must find planted bugs. Otherwise a run without violations proves nothing.

use std::panic::{AssertUnwindSafe, catch_unwind};

use ailurus_sim::planted::{BUGS, CLUSTER_BUGS};
use ailurus_sim::run_scenario;
use ailurus_sim::scenario::Scenario;

#[test]
fn every_planted_bug_of_a_broker_is_found() {
    find(&BUGS, 1);
}

#[test]
fn every_planted_bug_of_a_cluster_is_found() {
    find(&CLUSTER_BUGS, 3);
}

fn find(bugs: &[(&'static str, u64)], brokers: usize) {
    let run_with = |seed, bug| run_scenario(Scenario::with_brokers(seed, brokers), bug);
    for &(bug, seeds_max) in bugs {
        // A broken invariant in the broker counts as well.
        let is_clean = |seed: &u64| {
            catch_unwind(AssertUnwindSafe(|| run_with(*seed, Some(bug))))
                .is_ok_and(|report| report.violations.is_empty())
        };
        let clean = (0..seeds_max).take_while(is_clean).count() as u64;
        println!("{bug}: found after {clean} seeds");
        assert!(clean < seeds_max, "{bug}: not found within {seeds_max} seeds");
        assert!(run_with(clean, None).violations.is_empty(), "{bug}: seed {clean} also fails without the bug");
    }
}
