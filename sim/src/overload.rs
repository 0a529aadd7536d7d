//! Overload may make a recovery slow, but must never prevent it.
//!
//! Three brokers have so many partitions that one round of their heartbeats takes the CPU time of
//! several rounds. After a failure, each partition must get a leader, the cluster must converge,
//! and the load must end.

use std::time::Duration;

use ailurus_model::{FormatLevel, NodeId, ShardId};
use ailurus_rt::sim::DiskFaults;

use crate::actor::auditor;
use crate::run::{Report, Stage, run_script};
use crate::scenario::{BrokerPlan, ClusterPlan, GroupProtocol, Scenario, TopicKind, TopicPlan};

const TOPIC: &str = "wide";
const PARTITIONS: i32 = 300;
/// The CPU time for sending or receiving one memo.
const MEMO_COST: Duration = Duration::from_millis(2);
/// Time within which each step must be complete.
const STEP_MAX: Duration = Duration::from_secs(120);
/// The duration of a failure that ends by itself: several election timeouts.
const OUTAGE: Duration = Duration::from_secs(5);
/// The interval at which the run looks at the cluster.
const LOOK: Duration = Duration::from_secs(1);

/// The failures, one for each seed in turn.
pub const FAILURES: [Failure; 4] = [Failure::Blackout, Failure::Kill, Failure::Power, Failure::Pause];

/// What happens to the overloaded cluster.
#[derive(Clone, Copy)]
pub enum Failure {
    /// All brokers lose power.
    Blackout,
    /// A broker is killed, and returns when all partitions have a leader.
    Kill,
    /// Like [`Failure::Kill`], but the machine falls silent.
    Power,
    /// A broker stands still.
    Pause,
}

/// Performs the run of a seed, with a planted bug if one is named.
pub fn run(seed: u64, bug: Option<&'static str>) -> Report {
    run_script(idle_cluster(seed, (3, 2), PARTITIONS), bug, script)
}

/// Returns a scenario without clients, whose one topic has three replicas of each partition.
pub(crate) fn idle_cluster(seed: u64, (brokers, shards): (usize, u16), partitions: i32) -> Scenario {
    let disk = DiskFaults { latency: Duration::from_micros(500), ..DiskFaults::default() };
    let broker = BrokerPlan { shards, direct: false, disk, joins_after: None, level_max: FormatLevel::NEWEST };
    let cluster = ClusterPlan {
        brokers: vec![broker; brokers],
        founders: 3,
        topics: vec![TopicPlan { name: TOPIC.to_owned(), kind: TopicKind::Plain, partitions, replicas: 3 }],
        producers: 0,
        plain_producers: 0,
        readers: 0,
        members: 0,
        group_protocols: &[GroupProtocol::Classic],
        admins: 0,
        processors: None,
        is_operated: false,
        loses_disks: false,
        is_upgraded: false,
        registrars: 0,
        store: None,
    };
    Scenario { clusters: vec![cluster], ..Scenario::with_brokers(seed, 1) }
}

fn script(stage: &mut Stage, scenario: &Scenario) -> Result<(), String> {
    stage.until(STEP_MAX, "the brokers serve clients", |clusters| clusters[0].is_serving())?;
    stage.run_until(stage.world.now() + LOOK)?;
    stage.audit("create the topic", auditor::create_topics)?;
    until(stage, "the new partitions are idle", is_calm)?;
    let (world, brokers) = (&mut stage.world, &mut stage.clusters[0].brokers);
    brokers.iter().for_each(|broker| world.set_work_cost(broker.machine, MEMO_COST));
    let failure = FAILURES[scenario.seed as usize % FAILURES.len()];
    match failure {
        Failure::Blackout => brokers.iter_mut().for_each(|broker| broker.crash(world, OUTAGE)),
        Failure::Kill => brokers[1].kill(world, Duration::MAX),
        Failure::Power => brokers[1].crash(world, Duration::MAX),
        Failure::Pause => world.pause(brokers[1].machine, OUTAGE),
    }
    stage.run_until(stage.world.now() + OUTAGE)?;
    until(stage, "each partition has a leader", |stage| Ok(all_are_led(stage, None)))?;
    if matches!(failure, Failure::Kill | Failure::Power) {
        stage.clusters[0].brokers[1].restart(Duration::ZERO, stage.world.now());
    }
    stage.until_converged()?;
    until(stage, "the load ends", is_calm)
}

/// Runs the world until `holds` returns true.
fn until(stage: &mut Stage, what: &str, holds: fn(&mut Stage) -> Result<bool, String>) -> Result<(), String> {
    let deadline = stage.world.now() + STEP_MAX;
    while !holds(stage)? {
        if stage.world.now() >= deadline {
            return Err(format!("violated: overload never prevents a recovery: not in time: {what}"));
        }
        stage.run_until(stage.world.now() + LOOK)?;
    }
    Ok(())
}

/// Runs the world for a while, and returns whether each broker has handled fewer memos than there
/// are partitions.
fn is_calm(stage: &mut Stage) -> Result<bool, String> {
    let memos = |stage: &Stage| -> Vec<u64> {
        stage.clusters[0].brokers.iter().map(|broker| stage.world.work_done(broker.machine)).collect()
    };
    let before = memos(stage);
    stage.run_until(stage.world.now() + LOOK)?;
    Ok(memos(stage).iter().zip(before).all(|(now, before)| now - before < PARTITIONS as u64))
}

/// Returns whether the first broker knows a leader of each partition that is not `dead`.
pub(crate) fn all_are_led(stage: &mut Stage, dead: Option<NodeId>) -> bool {
    let broker = &stage.clusters[0].brokers[0];
    let Some(service) = broker.service() else { return false };
    let are_led = || {
        let view = service.local();
        view.state().topic(TOPIC).is_some_and(|topic| {
            topic.iter().all(|(id, _)| view.leader(id).is_some_and(|(leader, _)| Some(leader) != dead))
        })
    };
    stage.world.enter(broker.machine, ShardId(0), are_led) == Some(true)
}
