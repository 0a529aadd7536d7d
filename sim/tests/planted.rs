//! The simulator must find planted bugs. Otherwise a run without violations proves nothing.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use ailurus_rt::sim::{DiskFaults, NetworkFaults};
use ailurus_sim::mirror::{self, MirrorEnding, MirrorRunPlan, SourceMishap};
use ailurus_sim::planted::{
    BUGS, CLUSTER_BUGS, GROUP_BUGS, MIRROR_BUGS, MIRROR_EXPIRY_BUGS, MISTAKE_BUGS, OVERLOAD_BUGS, REGISTRY_BUGS,
    TABLE_BUGS, TIERED_TRANSACTION_BUGS, TIERING_BUGS, TRANSACTION_BUGS, UPGRADE_BUGS,
};
use ailurus_sim::scenario::{FaultPlan, Scenario};
use ailurus_sim::{Report, groups, mistakes, overload, run_scenario, tables};

#[test]
fn every_planted_bug_of_a_broker_is_found() {
    find(&BUGS, |seed| Scenario::with_brokers(seed, 1));
}

#[test]
fn every_planted_bug_of_a_cluster_is_found() {
    find(&CLUSTER_BUGS, |seed| Scenario::with_brokers(seed, 3));
}

#[test]
fn every_planted_bug_of_transactions_is_found() {
    find(&TRANSACTION_BUGS, transactions);
}

#[test]
fn every_planted_bug_of_upgrades_is_found() {
    find(&UPGRADE_BUGS, upgrade);
}

#[test]
fn every_planted_bug_under_overload_is_found() {
    find_with(&OVERLOAD_BUGS, overload::run);
}

#[test]
fn every_planted_bug_of_tiered_storage_is_found() {
    find(&TIERING_BUGS, |seed| Scenario::with_brokers(seed, 1).with_tiering());
    find(&TIERED_TRANSACTION_BUGS, |seed| transactions(seed).with_tiering());
}

#[test]
fn every_planted_bug_that_needs_a_mistake_is_found() {
    for (bug, seeds_max, mistake, brokers) in MISTAKE_BUGS {
        find_with(&[(bug, seeds_max)], |seed, bug| mistakes::run_with(seed, bug, brokers, &[mistake]));
    }
}

#[test]
fn every_planted_bug_of_the_registry_is_found() {
    find(&REGISTRY_BUGS, registry);
}

#[test]
fn every_planted_bug_of_mirrors_is_found() {
    find_with(&MIRROR_BUGS, |seed, bug| mirror::run_plan(forced_promotion(seed), bug));
}

#[test]
fn every_planted_bug_of_mirrors_with_expiring_records_is_found() {
    let plan = |seed| MirrorRunPlan { expires: true, mishap: None, ..forced_promotion(seed) };
    find_with(&MIRROR_EXPIRY_BUGS, |seed, bug| mirror::run_plan(plan(seed), bug));
}

#[test]
fn every_planted_bug_of_groups_is_found() {
    find_with(&GROUP_BUGS, groups::run);
}

#[test]
fn every_planted_bug_of_tables_is_found() {
    find_with(&TABLE_BUGS, tables::run);
}

/// Returns a cheap plan with two single brokers, whose source loses records in every second seed.
fn forced_promotion(seed: u64) -> MirrorRunPlan {
    let mishap = (seed % 2 == 1).then_some(SourceMishap::LosesRecords);
    let plan = MirrorRunPlan { brokers: [1, 1], is_operated: true, is_reversed: false, ..MirrorRunPlan::draw(seed) };
    MirrorRunPlan { mishap, ending: MirrorEnding::Forced, expires: false, ..plan }
}

/// Returns a cheap scenario in which a broker with a slow disk often loses power.
fn registry(seed: u64) -> Scenario {
    let mut scenario = Scenario::with_brokers(seed, 1).with_registry();
    scenario.clusters.truncate(1);
    let cluster = &mut scenario.clusters[0];
    (cluster.plain_producers, cluster.readers, cluster.members, cluster.admins) = (0, 0, 0, 0);
    cluster.is_operated = false;
    cluster.brokers[0].disk = DiskFaults { latency: Duration::from_millis(20), ..DiskFaults::default() };
    scenario.duration = Duration::from_secs(10);
    scenario.faults = FaultPlan { power: Some(Duration::from_secs(2)), ..FaultPlan::default() };
    scenario
}

/// Returns a cheap scenario with many changes of the release.
fn upgrade(seed: u64) -> Scenario {
    let mut scenario = Scenario::with_brokers(seed, 3).with_upgrade();
    let cluster = &mut scenario.clusters[0];
    (cluster.plain_producers, cluster.readers, cluster.members, cluster.admins) = (0, 0, 0, 0);
    cluster.is_operated = false;
    scenario.duration = Duration::from_secs(15);
    let (release, finalize) = (Some(Duration::from_millis(700)), Some(Duration::from_secs(2)));
    // Running brokers refuse a level that they do not support, so some must be down.
    scenario.faults = FaultPlan { release, finalize, kill: Some(Duration::from_secs(3)), ..FaultPlan::default() };
    scenario
}

/// Returns a cheap scenario with processors. The broker has several shards, so that a power failure
/// can keep a marker and lose the decision.
fn transactions(seed: u64) -> Scenario {
    let mut scenario = Scenario::with_brokers(seed, 1).with_transactions();
    scenario.clusters.truncate(1);
    let cluster = &mut scenario.clusters[0];
    (cluster.plain_producers, cluster.readers, cluster.members, cluster.admins) = (0, 0, 0, 0);
    cluster.is_operated = false;
    cluster.brokers[0].shards = 4;
    cluster.brokers[0].disk = DiskFaults { latency: Duration::from_millis(3), ..DiskFaults::default() };
    scenario.network = NetworkFaults::default();
    scenario.duration = Duration::from_secs(20);
    scenario.faults = FaultPlan { power: Some(Duration::from_secs(3)), ..FaultPlan::default() };
    scenario
}

fn find(bugs: &[(&'static str, u64)], scenario: fn(u64) -> Scenario) {
    find_with(bugs, |seed, bug| run_scenario(scenario(seed), bug));
}

fn find_with(bugs: &[(&'static str, u64)], run_with: impl Fn(u64, Option<&'static str>) -> Report) {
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
