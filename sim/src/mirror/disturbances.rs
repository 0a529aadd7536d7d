//! The faults of a run with a mirror: random ones in and between the clusters, and those that the
//! script asks for.

use std::time::Duration;

use ailurus_rt::Instant;
use ailurus_rt::sim::{DiskFaults, MachineId};

use super::plan::MirrorRunPlan;
use super::sites::{AimedFault, RunBoard};
use crate::cluster::Cluster;
use crate::draw::Draw;
use crate::faults::Break;
use crate::run::{Stage, break_network};
use crate::scenario::Scenario;
use crate::timeline;

/// The longest duration of a random fault, in milliseconds.
const OUTAGE_MS_MAX: u64 = 3000;
/// The latency of the disks during [`AimedFault::SlowSource`].
const SLOW_DISK: Duration = Duration::from_secs(5);
/// The ways in which the network fails.
const BREAKS: [Break; 4] = [Break::Outgoing, Break::Incoming, Break::BothWays, Break::Reset];

/// The source of all faults of a run.
pub(super) struct Disturber {
    draw: Draw,
    interval: Duration,
    /// The time of the next random fault. `None` outside the phases with faults.
    next: Option<Instant>,
    /// The time at which all cuts of the network end, if there are any.
    cuts_end: Option<Instant>,
    /// The time until which a machine may stand still.
    pauses_end: Instant,
}

impl Disturber {
    pub(super) fn new(plan: MirrorRunPlan) -> Disturber {
        let draw = Draw::new(plan.seed, "faults around a mirror");
        Disturber { draw, interval: plan.fault_interval, next: None, cuts_end: None, pauses_end: Instant::ZERO }
    }

    /// Begins and ends the faults that are due.
    pub(super) fn step(&mut self, stage: &mut Stage, scenario: &Scenario, board: &RunBoard) {
        let now = stage.world.now();
        timeline::set_time(now);
        if board.faults_until.get().is_none_or(|until| now >= until) {
            if self.next.take().is_some() {
                stage.heal();
            }
            board.aimed.take();
            board.is_calm.set(now >= self.pauses_end && stage.clusters.iter().all(Cluster::is_serving));
            return;
        }
        if self.next.is_none_or(|next| now >= next) {
            if self.next.is_none() {
                stage.begin_faults(scenario)
            } else {
                self.cause_any(stage)
            }
            self.next = Some(now + Duration::from_micros(self.draw.below(2 * self.interval.as_micros() as u64)));
        }
        if self.cuts_end.take_if(|end| now >= *end).is_some() {
            tracing::info!("the cuts end");
            stage.world.network().heal();
        }
        let due: Vec<_> = board.aimed.borrow_mut().extract_if(.., |(at, _)| now >= *at).collect();
        due.into_iter().for_each(|(_, fault)| self.cause(stage, scenario, fault));
    }

    fn cause_any(&mut self, stage: &mut Stage) {
        stage.faults += 1;
        let (place, now, outage) = (self.draw.below(2) as usize, stage.world.now(), self.outage());
        let (own, others) = (machines(&stage.clusters[place]), machines(&stage.clusters[1 - place]));
        let (world, number) = (&mut stage.world, self.draw.below(own.len() as u64) as usize);
        let broker = &mut stage.clusters[place].brokers[number];
        let kinds = ["power", "kill", "restart", "pause", "blackout", "isolation", "one cut", "separation"];
        let kind = kinds[self.draw.below(kinds.len() as u64) as usize];
        tracing::info!(kind, broker = broker.name, ?outage, "a fault");
        match kind {
            "power" => broker.crash(world, outage),
            "kill" => broker.kill(world, outage),
            "restart" => broker.restart(outage, now),
            "pause" => {
                world.pause(broker.machine, outage);
                self.pauses_end = self.pauses_end.max(now + outage);
            }
            "blackout" => stage.clusters[place].brokers.iter_mut().for_each(|broker| broker.crash(world, outage)),
            "isolation" => self.cut(stage, &own[number..=number], &own, self.any_break(), outage),
            "one cut" => self.cut(stage, &own[number..=number], &others, self.any_break(), outage),
            _ => self.cut(stage, &own, &others, self.any_break(), outage),
        }
    }

    fn cause(&mut self, stage: &mut Stage, scenario: &Scenario, fault: AimedFault) {
        stage.faults += 1;
        tracing::info!(?fault, "an aimed fault");
        let (source, target) = (machines(&stage.clusters[0]), machines(&stage.clusters[1]));
        match fault {
            AimedFault::Separation(duration) => self.cut(stage, &source, &target, Break::BothWays, duration),
            AimedFault::SlowSource => {
                let slow = DiskFaults { latency: SLOW_DISK, ..DiskFaults::default() };
                source.into_iter().for_each(|machine| stage.world.disk(machine).set_faults(slow.clone()));
            }
            AimedFault::SourceBlackout => {
                for (broker, plan) in stage.clusters[0].brokers.iter_mut().zip(&scenario.clusters[0].brokers) {
                    broker.crash(&mut stage.world, Duration::ZERO);
                    stage.world.disk(broker.machine).set_faults(plan.disk.clone());
                }
            }
            AimedFault::TargetCrash => {
                let number = self.draw.below(target.len() as u64) as usize;
                stage.clusters[1].brokers[number].crash(&mut stage.world, self.outage());
            }
        }
    }

    /// Breaks the network between each of the machines `from` and each of `to`.
    fn cut(&mut self, stage: &mut Stage, from: &[MachineId], to: &[MachineId], how: Break, duration: Duration) {
        for one in from {
            to.iter()
                .filter(|other| *other != one)
                .for_each(|other| break_network(&mut stage.world, *one, *other, how));
        }
        self.cuts_end = self.cuts_end.max(Some(stage.world.now() + duration));
    }

    fn any_break(&self) -> Break {
        BREAKS[self.draw.below(BREAKS.len() as u64) as usize]
    }

    fn outage(&self) -> Duration {
        Duration::from_millis(self.draw.below(OUTAGE_MS_MAX))
    }
}

fn machines(cluster: &Cluster) -> Vec<MachineId> {
    cluster.brokers.iter().map(|broker| broker.machine).collect()
}
