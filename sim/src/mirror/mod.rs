//! Two clusters with faults between them, of which one mirrors the other.
//!
//! Clients write to the source while the target copies it, and both lose brokers and connections.
//! The source may lose records, create a topic again, or compact what the copy has not fetched.
//! Then the mirror is promoted, as planned or by force, and clients write to the target. Some runs
//! finally reverse the direction.
//!
//! One simulated process has all clients, and follows the `script`. It asks for the faults that it
//! needs, and `disturbances` causes them from outside the machines.
//!
//! Reading order: `plan`; `script`; `workload`: the clients of the cluster that is written;
//! `expiry`: tombstones and markers that expire before they are copied;
//! `watcher`: the checks during the faults; `settling` and `promotion`: the checks after them;
//! `logs`: the comparison of two partitions, which uses no code of the mirror.

mod disturbances;
mod expiry;
mod logs;
mod plan;
mod promotion;
mod script;
mod settling;
mod sites;
mod watcher;
mod workload;

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::sim::Outcome;

use crate::cluster::Cluster;
use crate::run::{Report, Stage, run_stage};
use crate::scenario::Scenario;
use disturbances::Disturber;
pub use plan::{MirrorEnding, MirrorRunPlan, SourceMishap};
use sites::RunBoard;

/// Time within which the brokers must have started.
const START_MAX: Duration = Duration::from_secs(120);
/// Time within which the script must have ended. Each of its steps has a shorter limit.
const SCRIPT_MAX: Duration = Duration::from_secs(900);
/// The interval at which the run looks for the requests of the script.
const LOOK: Duration = Duration::from_millis(2);

/// Performs the run of a seed, with a planted bug if one is named.
pub fn run(seed: u64, bug: Option<&'static str>) -> Report {
    run_plan(MirrorRunPlan::draw(seed), bug)
}

/// Performs the run of a plan, with a planted bug if one is named.
pub fn run_plan(plan: MirrorRunPlan, bug: Option<&'static str>) -> Report {
    let board = Rc::new(RunBoard::default());
    let report = run_stage(plan.scenario(), bug, |stage, scenario| {
        perform(stage, scenario, plan, &board).err().into_iter().collect()
    });
    Report { stored: board.stored.get(), committed: board.committed.get(), ..report }
}

fn perform(stage: &mut Stage, scenario: &Scenario, plan: MirrorRunPlan, board: &Rc<RunBoard>) -> Result<(), String> {
    stage.clusters.iter().for_each(|cluster| cluster.monitor.allow_refounding());
    stage.until(START_MAX, "the brokers serve clients", |clusters| clusters.iter().all(Cluster::is_serving))?;
    let (target, shared) = (stage.clusters[1].context("target-client"), board.clone());
    let script = stage.clusters[0].audit(&mut stage.world, move |source| script::run(plan, [source, target], shared));
    let (mut disturber, deadline) = (Disturber::new(plan), stage.world.now() + SCRIPT_MAX);
    while script.is_running() && stage.world.now() < deadline {
        disturber.step(stage, scenario, board);
        stage.run_until(stage.world.now() + LOOK)?;
        board.violation.take().map_or(Ok(()), Err)?;
    }
    match script.outcome() {
        Some(Outcome::Finished(result)) => result,
        outcome => Err(format!("violated: progress: the script has not ended: {outcome:?}")),
    }
}
