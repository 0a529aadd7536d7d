//! A share group with a dead-letter queue and a streams group, on three brokers with faults.
//!
//! Workers of the share group accept, release and reject records, while an operator names queues
//! whose topics do not exist yet. Members of the streams group join, leave and lose responses.
//! Clients of both groups stall and die. After the faults, both groups must settle.
//!
//! One simulated process has all clients. Its connections are reset but never slow, because
//! Kafka's protocol cannot recognize a heartbeat that a later one has overtaken.
//!
//! Reading order: `script`; `board`: the shared state; `worker` and `letters`: the share group and
//! its checks; `member` and `tenures`: the streams group and its checks.

mod board;
mod letters;
mod member;
mod script;
mod tenures;
mod worker;

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::sim::{NetworkFaults, Outcome};

use crate::draw::Draw;
use crate::faults::Faults;
use crate::overload::idle_cluster;
use crate::run::{Report, Stage, run_stage};
use crate::scenario::{FaultPlan, Scenario};
use board::{GroupsBoard, Phase};

/// Time within which a phase must have ended. Each step of the script has a shorter limit.
const PHASE_MAX: Duration = Duration::from_secs(600);

/// Performs the run of a seed, with a planted bug if one is named.
pub fn run(seed: u64, bug: Option<&'static str>) -> Report {
    let board = Rc::new(GroupsBoard::default());
    let report = run_stage(scenario(seed), bug, |stage, scenario| {
        let failure = perform(stage, scenario, &board).err();
        [board.tenures.borrow().violation(), board.violation.take(), failure].into_iter().flatten().collect()
    });
    Report { stored: board.stored.get(), ..report }
}

/// Returns the brokers and the faults of a seed. Each run has at least one kill.
pub fn scenario(seed: u64) -> Scenario {
    let (draw, mut scenario) = (Draw::new(seed, "groups"), idle_cluster(seed, (3, 1), 0));
    let (cluster, direct) = (&mut scenario.clusters[0], draw.chance(4));
    cluster.topics.clear();
    for broker in &mut cluster.brokers {
        (broker.shards, broker.direct) = (1 + draw.below(2) as u16, direct);
        broker.disk.latency = Duration::from_micros(draw.below(10_000));
    }
    let NetworkFaults { latency, reset_ppm, .. } = scenario.network;
    let sometimes = |seconds| draw.chance(2).then_some(Duration::from_secs(seconds));
    Scenario {
        network: NetworkFaults { latency, reset_ppm, ..NetworkFaults::default() },
        faults: FaultPlan {
            kill: Some(Duration::from_secs(5)),
            power: sometimes(5),
            pause: sometimes(5),
            restart: sometimes(8),
            split: sometimes(2),
            blackout: sometimes(15),
            ..FaultPlan::default()
        },
        duration: Duration::from_secs(10 + draw.below(8)),
        ..scenario
    }
}

fn perform(stage: &mut Stage, scenario: &Scenario, board: &Rc<GroupsBoard>) -> Result<(), String> {
    stage.until(PHASE_MAX, "the brokers serve clients", |clusters| clusters[0].is_serving())?;
    let shared = board.clone();
    let script = stage.clusters[0].audit(&mut stage.world, move |context| script::run(context, shared));
    stage.until(PHASE_MAX, "the clients start", |_| board.phase.get() == Phase::Faults || !script.is_running())?;
    stage.disturb(scenario, Faults::new(scenario.seed, &scenario.faults), scenario.duration, 1)?;
    board.phase.set(Phase::Healed);
    stage.until(PHASE_MAX, "the script ends", |_| !script.is_running())?;
    match script.outcome() {
        Some(Outcome::Finished(result)) => result,
        outcome => Err(format!("violated: progress: the script has no result: {outcome:?}")),
    }
}
