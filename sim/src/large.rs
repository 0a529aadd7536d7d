//! A cluster that is larger than any test machine: 12 brokers with 64 shards each.
//!
//! Simulated CPUs take no time, so the run counts packets and bytes. They must follow the number of
//! partitions, and not the half a million pairs of shards.

use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::sim::{NetworkFaults, SentData};

use crate::actor::auditor;
use crate::overload::{all_are_led, idle_cluster};
use crate::run::{Report, Stage, run_script};
use crate::scenario::Scenario;

const BROKERS: usize = 12;
const SHARDS: u16 = 64;
/// Time within which the brokers must have started.
const START_MAX: Duration = Duration::from_secs(120);
/// Time after which new partitions are idle.
const SETTLING: Duration = Duration::from_secs(5);
/// The time for which the traffic of a phase is counted.
const WINDOW: Duration = Duration::from_secs(4);
/// The most packets per second and partition: about nine times those of the busiest phase. With 768
/// partitions, a packet per round between all pairs of shards would be over 40 times this limit.
const PACKETS_MAX: f64 = 100.0;
/// The most bytes per second and partition: about four times those of the busiest phase.
const BYTES_MAX: f64 = 6000.0;

/// Performs the run of a seed with this number of partitions.
pub fn run(seed: u64, partitions: i32) -> Report {
    run_script(idle_cluster(seed, (BROKERS, SHARDS), partitions), None, script)
}

fn script(stage: &mut Stage, scenario: &Scenario) -> Result<(), String> {
    let partitions = scenario.clusters[0].topics[0].partitions;
    // Each write is then one packet.
    stage.world.network().set_faults(NetworkFaults { partial_ppm: 0, ..NetworkFaults::default() });
    stage.until(START_MAX, "the brokers serve clients", |clusters| clusters[0].is_serving())?;
    stage.run_until(stage.world.now() + SETTLING)?;
    stage.audit("create the topic", auditor::create_topics)?;
    stage.run_until(stage.world.now() + SETTLING)?;
    check_traffic(stage, "idle", partitions)?;
    let service = stage.clusters[0].brokers[1].service().expect("the broker serves clients");
    let killed = stage.world.enter(stage.clusters[0].brokers[1].machine, ShardId(0), || service.local().node());
    stage.clusters[0].brokers[1].kill(&mut stage.world, Duration::MAX);
    check_traffic(stage, "after a kill", partitions)?;
    if !all_are_led(stage, killed) {
        return Err("violated: a large cluster fails over: a partition has no leader".to_owned());
    }
    stage.clusters[0].brokers[1].restart(Duration::ZERO, stage.world.now());
    check_traffic(stage, "after the restart", partitions)?;
    stage.until(START_MAX, "the broker serves clients again", |clusters| clusters[0].is_serving())
}

/// Runs the world for a [`WINDOW`], and compares its traffic with the limits.
fn check_traffic(stage: &mut Stage, phase: &str, partitions: i32) -> Result<(), String> {
    let before = stage.world.network().traffic();
    stage.run_until(stage.world.now() + WINDOW)?;
    let SentData { packets, bytes } = stage.world.network().traffic();
    let [packets, bytes] = [packets - before.packets, bytes - before.bytes]
        .map(|count| count as f64 / WINDOW.as_secs_f64() / f64::from(partitions));
    let found = format!("{phase}: {packets:.0} packets and {bytes:.0} bytes per second and partition");
    println!("{found}");
    let is_in_limits = packets <= PACKETS_MAX && bytes <= BYTES_MAX;
    is_in_limits.then_some(()).ok_or_else(|| format!("violated: traffic follows the partitions: {found}"))
}
