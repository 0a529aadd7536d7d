//! A single broker that loses power again and again, also while it recovers, and starts with
//! another number of shards each time. Its clients lose no acknowledged record and no committed
//! offset.

use std::time::Duration;

use ailurus_rt::sim::{DiskFaults, NetworkFaults, seeds};
use ailurus_sim::run_scenario;
use ailurus_sim::scenario::{FaultPlan, Scenario};

/// The mean time between two power failures. The broker starts up to three seconds after each.
const BETWEEN_FAILURES: Duration = Duration::from_secs(1);

/// Returns the scenario of a seed with one broker and without any fault except power failures.
fn power_failures(seed: u64) -> Scenario {
    let mut scenario = Scenario::with_brokers(seed, 1);
    scenario.clusters.truncate(1);
    scenario.clusters[0].brokers[0].disk = DiskFaults { latency: Duration::from_micros(300), ..DiskFaults::default() };
    scenario.network = NetworkFaults::default();
    scenario.duration = Duration::from_secs(20);
    scenario.faults = FaultPlan { power: Some(BETWEEN_FAILURES), ..FaultPlan::default() };
    scenario
}

#[test]
fn what_was_acknowledged_survives_every_crash() {
    for seed in seeds(8) {
        let report = run_scenario(power_failures(seed), None);
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
        assert!(report.faults > 0 && report.stored > 0, "seed {seed}: nothing could be lost");
    }
}

#[test]
fn a_missing_flush_is_noticed() {
    let is_clean = |seed| run_scenario(power_failures(seed), Some("forget to flush the journal")).violations.is_empty();
    assert!(!seeds(8).all(is_clean), "no power failure has lost an unflushed record");
}
