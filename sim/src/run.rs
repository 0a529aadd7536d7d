//! A run: brokers and actors with faults, then healing, then the audit.

use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{DiskFaults, MachineId, NetworkFaults, Outcome, ProcessHandle, StoreFaults, World, WorldConfig};

use crate::actor::{auditor, registrar};
use crate::check::{self, Subject};
use crate::cluster::Cluster;
use crate::draw::Draw;
use crate::events::EventCounts;
use crate::faults::{Break, Fault, Faults, Kind, Others};
use crate::history::{Answer, End};
use crate::scenario::Scenario;
use crate::{convergence, tiering, timeline};

/// The longest virtual time for a step without faults: a start, a stop, or the audit.
const STEP_MAX: Duration = Duration::from_secs(120);
/// The longest virtual time between the end of all faults and new progress of every actor. It is
/// longer than the timeouts of clients and groups together.
const RECOVERY_MAX: Duration = Duration::from_secs(120);
/// Interval at which the run checks the brokers, and restarts those that have ended.
const LOOK: Duration = Duration::from_millis(10);
/// Faults are this many times as frequent and as short while a cluster is founded, which takes only
/// a moment.
const FOUNDING_PACE: u32 = 8;
/// A cluster has converged when nothing has moved for one round of the planner.
const STILL: Duration = Duration::from_secs(6);
/// Like [`STILL`], with the operator's `balance.rest.ms`.
const STILL_AFTER_REST: Duration = Duration::from_secs(9);
/// Number of successes that each actor must have after the faults have ended.
const PROGRESS_MIN: u64 = 3;
/// The longest time for which a fault waits for a commit.
const AIM_MAX: Duration = Duration::from_millis(300);
/// The time from the request of a commit to its last marker, in microseconds, with networks and
/// disks of different speeds.
const COMMIT_MICROS: [u64; 3] = [2000, 6000, 20_000];

/// The state of a world after a run. Two runs with the same seed have the same fingerprint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint {
    /// The hash of all steps.
    pub trace: u64,
    /// The next random number.
    pub random: u64,
    /// The virtual time since the start.
    pub time: Duration,
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The scenario that the seed decided.
    pub scenario: Scenario,
    /// A sentence for each property that does not hold. Empty if everything is in order.
    pub violations: Vec<String>,
    /// The state of the world after the run.
    pub fingerprint: Fingerprint,
    /// Number of simulated steps.
    pub steps: u64,
    /// Number of records that the brokers acknowledged.
    pub stored: usize,
    /// Number of transactions whose commit the brokers confirmed.
    pub committed: usize,
    /// Number of faults.
    pub faults: usize,
    /// Number of disks that were lost.
    pub disks_lost: usize,
    /// Number of brokers that were decommissioned.
    pub decommissions: usize,
    /// The faults of brokers by their kinds, and the events that the kind of run counts.
    pub events: EventCounts,
}

/// Performs the run of a seed.
pub fn run(seed: u64) -> Report {
    run_with(seed, None)
}

/// Performs the run of a seed in a world with a planted bug.
pub fn run_with(seed: u64, bug: Option<&'static str>) -> Report {
    run_scenario(Scenario::draw(seed), bug)
}

/// Performs the run of a scenario, with a planted bug if one is named.
pub fn run_scenario(scenario: Scenario, bug: Option<&'static str>) -> Report {
    run_script(scenario, bug, Stage::perform)
}

/// Performs a run in which `script` takes the place of the phases with faults.
pub(crate) fn run_script(
    scenario: Scenario,
    bug: Option<&'static str>,
    script: fn(&mut Stage, &Scenario) -> Result<(), String>,
) -> Report {
    run_stage(scenario, bug, |stage, scenario| match script(stage, scenario).and_then(|()| stage.conclude()) {
        Ok(()) => stage.check(),
        Err(violation) => vec![violation],
    })
}

/// Builds the world of a scenario, and leaves the whole run to `perform`, which returns the
/// violations.
pub(crate) fn run_stage(
    scenario: Scenario,
    bug: Option<&'static str>,
    perform: impl FnOnce(&mut Stage, &Scenario) -> Vec<String>,
) -> Report {
    let mut world = World::new(scenario.seed, WorldConfig::default());
    if let Some(bug) = bug {
        world.plant(bug);
    }
    let start = world.now();
    let clusters = (0..).zip(&scenario.clusters).map(|(place, plan)| Cluster::new(&mut world, place, plan.clone()));
    let clusters = clusters.collect();
    let mut stage = Stage { world, clusters, faults: 0, events: EventCounts::default() };
    let violations = perform(&mut stage, &scenario);
    let fingerprint = Fingerprint {
        trace: stage.world.trace_hash(),
        random: stage.world.next_random(),
        time: stage.world.now() - start,
    };
    let stored = stage.clusters.iter().map(stored).sum();
    let disks_lost = stage.clusters.iter().map(|cluster| cluster.disks_lost).sum();
    let decommissions = stage.clusters.iter().map(|cluster| cluster.decommissions).sum();
    Report {
        disks_lost,
        decommissions,
        violations,
        fingerprint,
        steps: stage.world.steps(),
        stored,
        committed: stage.clusters.iter().map(committed).sum(),
        faults: stage.faults,
        events: std::mem::take(&mut stage.events),
        scenario,
    }
}

/// Returns the number of acknowledged records.
fn stored(cluster: &Cluster) -> usize {
    cluster.history.facts().sent.values().filter(|sent| sent.answer != Answer::Unknown).count()
}

/// Returns the number of confirmed commits.
fn committed(cluster: &Cluster) -> usize {
    cluster.history.facts().transactions.iter().filter(|it| it.confirmed == Some(End::Committed)).count()
}

/// The world of a run with its clusters.
pub(crate) struct Stage {
    pub(crate) world: World,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) faults: usize,
    pub(crate) events: EventCounts,
}

impl Stage {
    /// Performs the phases with faults. Returns a sentence about the first problem.
    fn perform(&mut self, scenario: &Scenario) -> Result<(), String> {
        if !scenario.founding.is_zero() {
            self.disturb(scenario, Faults::new(!scenario.seed, &scenario.faults), scenario.founding, FOUNDING_PACE)?;
        }
        self.until(STEP_MAX, "the brokers serve clients", |clusters| clusters.iter().all(Cluster::is_serving))?;
        self.audit("create the topics", auditor::create_topics)?;
        for cluster in &mut self.clusters {
            cluster.start_actors(&mut self.world);
            cluster.schedule_joins(self.world.now());
        }
        self.disturb(scenario, Faults::new(scenario.seed, &scenario.faults), scenario.duration, 1)
    }

    /// Stops the actors, reads everything, and stops the brokers.
    fn conclude(&mut self) -> Result<(), String> {
        self.until(STEP_MAX, "each decommission ends or is blocked", |clusters| {
            clusters.iter().all(Cluster::stop_operator)
        })?;
        if self.clusters[0].plan.is_upgraded {
            self.clusters[0].upgrade_all(self.world.now());
            self.until(STEP_MAX, "the upgrade is finalized", |clusters| clusters[0].finalize())?;
        }
        self.until_actors_progress()?;
        self.clusters.iter().for_each(Cluster::stop_actors);
        let ended = |clusters: &[Cluster]| clusters.iter().all(|cluster| cluster.running_actor().is_none());
        self.until(STEP_MAX, "the actors have ended", ended)?;
        self.until_converged()?;
        self.audit("wait for the transactions", auditor::await_transactions)?;
        self.audit("read all schemas", registrar::read_all)?;
        self.until_uploaded()?;
        self.audit("read everything", auditor::read_everything)?;
        self.clusters.iter().for_each(Cluster::audit_replicas);
        self.until(STEP_MAX, "the replicas are read", |clusters| !clusters.iter().any(Cluster::is_auditing))?;
        let now = self.world.now();
        self.clusters.iter_mut().for_each(|cluster| cluster.stop_brokers(now));
        self.until(STEP_MAX, "the brokers have ended", |clusters| !clusters.iter().any(Cluster::is_running))
    }

    /// Runs the world until `condition` holds. Returns a sentence if it does not hold in time, or
    /// if a broker ended for a reason that the run has not caused.
    pub(crate) fn until(
        &mut self,
        most: Duration,
        what: &str,
        condition: impl Fn(&[Cluster]) -> bool,
    ) -> Result<(), String> {
        let deadline = self.world.now() + most;
        loop {
            for cluster in &mut self.clusters {
                cluster.look_after(&mut self.world)?;
            }
            if condition(&self.clusters) {
                return Ok(());
            }
            if self.world.now() >= deadline {
                return Err(format!("violated: progress: not within {} s: {what}", most.as_secs()));
            }
            self.world.run_for(LOOK);
        }
    }

    pub(crate) fn until_converged(&mut self) -> Result<(), String> {
        let (deadline, mut still) = (self.world.now() + RECOVERY_MAX, None);
        let is_operated = self.clusters.iter().any(|cluster| cluster.plan.is_operated);
        loop {
            let world = &mut self.world;
            let changes = self
                .clusters
                .iter()
                .map(|it| convergence::check(world, it).and_then(|()| convergence::changes(world, it)));
            let (changes, now) = (changes.sum::<Result<u64, _>>(), self.world.now());
            still = changes.as_ref().ok().map(|sum| still.filter(|(before, _)| before == sum).unwrap_or((*sum, now)));
            if still.is_some_and(|(_, since)| now - since >= if is_operated { STILL_AFTER_REST } else { STILL }) {
                return Ok(());
            }
            if now >= deadline {
                let problem = changes.err().unwrap_or_else(|| "partitions move back and forth".to_owned());
                return Err(format!("violated: the cluster converges: {problem}"));
            }
            self.run_until(now + 10 * LOOK)?;
        }
    }

    /// Waits until the object store has all records of tiered topics, and nothing else.
    fn until_uploaded(&mut self) -> Result<(), String> {
        let deadline = self.world.now() + RECOVERY_MAX;
        while self.clusters[0].plan.store.is_some()
            && let Err(problem) = tiering::check(&mut self.world, &self.clusters[0])
        {
            if self.world.now() >= deadline {
                return Err(format!("violated: the store has all records and nothing else: {problem}"));
            }
            self.run_until(self.world.now() + 50 * LOOK)?;
        }
        Ok(())
    }

    /// Lets the auditor of each cluster perform a step.
    pub(crate) fn audit<F: Future<Output = Result<(), ClientError>> + 'static>(
        &mut self,
        what: &str,
        step: impl Fn(crate::actor::Context) -> F + Copy + 'static,
    ) -> Result<(), String> {
        let steps: Vec<ProcessHandle<_>> =
            self.clusters.iter_mut().map(|cluster| cluster.audit(&mut self.world, step)).collect();
        self.until(STEP_MAX, what, |_| !steps.iter().any(ProcessHandle::is_running))?;
        for step in steps {
            match step.outcome() {
                Some(Outcome::Finished(Ok(()))) => {}
                outcome => return Err(format!("violated: progress: the auditor could not {what}: {outcome:?}")),
            }
        }
        Ok(())
    }

    /// Switches on the faults of the network and of the disks.
    pub(crate) fn begin_faults(&mut self, scenario: &Scenario) {
        self.world.network().set_faults(scenario.network.clone());
        for cluster in &self.clusters {
            self.world.store().set_faults(cluster.plan.store.clone().unwrap_or_default());
            for (broker, plan) in cluster.brokers.iter().zip(&cluster.plan.brokers) {
                self.world.disk(broker.machine).set_faults(plan.disk.clone());
            }
        }
    }

    /// A phase with faults, which follow each other `pace` times as fast as planned.
    pub(crate) fn disturb(
        &mut self,
        scenario: &Scenario,
        mut faults: Faults,
        duration: Duration,
        pace: u32,
    ) -> Result<(), String> {
        let (start, aim) = (self.world.now(), Draw::new(scenario.seed, "aim"));
        self.begin_faults(scenario);
        while let Some(at) = faults.next().map(|at| at / pace).filter(|at| *at < duration) {
            self.run_until(start + at)?;
            if self.world.now() <= start + at && aim.chance(2) {
                self.run_into_commit(&aim);
            }
            let (kind, draw) = faults.take().expect("there is a next fault");
            self.inject(kind, draw, pace);
        }
        self.run_until(start + duration)?;
        self.heal();
        Ok(())
    }

    /// Runs the world into the next commit of a transaction, if processors run. The states of a
    /// commit last for milliseconds, so faults at arbitrary times would seldom meet them.
    fn run_into_commit(&mut self, draw: &Draw) {
        let history = &self.clusters[0].history;
        let (asked, deadline) = (history.facts().commits_asked, self.world.now() + AIM_MAX);
        if asked > 0 && self.world.run_until(deadline, || history.facts().commits_asked > asked) {
            let most = COMMIT_MICROS[draw.below(COMMIT_MICROS.len() as u64) as usize];
            self.world.run_for(Duration::from_micros(draw.below(most)));
        }
    }

    pub(crate) fn run_until(&mut self, time: ailurus_rt::Instant) -> Result<(), String> {
        while self.world.now() < time {
            for cluster in &mut self.clusters {
                cluster.look_after(&mut self.world)?;
            }
            let next = (self.world.now() + LOOK).min(time);
            self.world.run_until(next, || false);
        }
        Ok(())
    }

    /// Causes a fault.
    fn inject(&mut self, kind: Kind, draw: &Draw, pace: u32) {
        self.faults += 1;
        self.events.add(&format!("fault: {kind:?}"), 1);
        let world = &mut self.world;
        let cluster = draw.below(self.clusters.len() as u64) as usize;
        let cluster = &mut self.clusters[cluster];
        // Topics with one replica may be created until the actors start.
        cluster.is_redundant |= !cluster.actors.is_empty() && convergence::is_redundant(world, cluster);
        let number = draw.below(cluster.brokers.len() as u64) as usize;
        let mut peers: Vec<_> = cluster.brokers.iter().map(|broker| broker.machine).collect();
        peers.remove(number);
        let broker = &mut cluster.brokers[number];
        let actor = cluster.actors.get(draw.below(cluster.actors.len().max(1) as u64) as usize);
        let fault = Fault::draw(kind, draw, pace);
        timeline::set_time(world.now());
        tracing::info!(?fault, broker = broker.name, "a fault");
        match fault {
            Fault::Power { pause, shards } => {
                broker.crash(world, pause);
                world.set_shards(broker.machine, shards);
            }
            Fault::Kill { pause } => broker.kill(world, pause),
            Fault::Restart { pause, shards } => {
                broker.restart(pause, world.now());
                world.set_shards(broker.machine, shards);
            }
            Fault::Pause(pause) => world.pause(broker.machine, pause),
            Fault::EndOfCuts => world.network().heal(),
            Fault::Network(others, how) => {
                let others = match others {
                    Others::Actor => actor.iter().map(|actor| actor.machine).collect(),
                    Others::OneBroker => vec![peers[draw.below(peers.len() as u64) as usize]],
                    Others::AllBrokers => peers,
                };
                others.into_iter().for_each(|other| break_network(world, broker.machine, other, how));
            }
            Fault::Blackout => {
                for broker in &mut cluster.brokers {
                    broker.crash(world, Duration::from_millis(draw.below(2000)) / pace);
                }
            }
            Fault::DiskLoss { pause } => cluster.lose_disk(world, number, pause),
            Fault::Clock { shift_ms } => world.shift_clock(broker.machine, shift_ms),
            Fault::Skew { ppm } => world.set_clock_rate(broker.machine, ppm),
            Fault::Space { free_bytes } => broker.limit_space(world, free_bytes),
            // The plan decides the releases with which the cluster is founded.
            Fault::Release { .. } | Fault::Finalize { .. } if actor.is_none() => {}
            Fault::Release { is_previous, is_killed, pause } => {
                broker.installation.installed =
                    if is_previous { cluster.plan.previous_level() } else { FormatLevel::NEWEST };
                if is_killed { broker.kill(world, pause) } else { broker.restart(pause, world.now()) }
            }
            Fault::Finalize { power_fails_after, pause } => {
                cluster.finalizing.is_wanted.set(true);
                if let Some(time) = power_fails_after {
                    world.run_for(time);
                    broker.crash(world, pause);
                }
            }
        }
    }

    /// Ends all faults.
    pub(crate) fn heal(&mut self) {
        timeline::set_time(self.world.now());
        tracing::info!("the faults end");
        self.world.network().heal();
        self.world.store().set_faults(StoreFaults::default());
        // Without this latency, connections that were opened as slow ones are slow no longer.
        self.world.network().set_faults(NetworkFaults { latency_slow: Duration::ZERO, ..NetworkFaults::default() });
        for cluster in &mut self.clusters {
            for (broker, plan) in cluster.brokers.iter_mut().zip(&cluster.plan.brokers) {
                self.world.disk(broker.machine).set_faults(DiskFaults::default());
                self.world.set_clock_rate(broker.machine, 0);
                if plan.has_disk_errors() {
                    // A log whose disk has failed stays offline until the broker is restarted.
                    broker.kill(&mut self.world, Duration::ZERO);
                }
            }
        }
    }

    /// Waits until every actor succeeds again.
    fn until_actors_progress(&mut self) -> Result<(), String> {
        let actors = |clusters: &[Cluster]| -> Vec<u64> {
            clusters.iter().flat_map(Cluster::clients).map(|actor| actor.progress.get()).collect()
        };
        let before = actors(&self.clusters);
        self.until(RECOVERY_MAX, "every actor progresses after the faults", move |clusters| {
            actors(clusters).iter().zip(&before).all(|(now, before)| *now >= before + PROGRESS_MIN)
        })
    }

    fn check(&self) -> Vec<String> {
        let violations = self.clusters.iter().flat_map(|cluster| {
            let facts = cluster.history.facts();
            check::violations(Subject { facts: &facts, topics: &cluster.plan.kinds(), crashed: cluster.has_crashed() })
        });
        violations.collect()
    }
}

pub(crate) fn break_network(world: &mut World, broker: MachineId, other: MachineId, how: Break) {
    tracing::info!(machine = broker.0, other = other.0, ?how, "the network fails");
    match how {
        Break::Outgoing => world.network().cut_one_way(broker, other),
        Break::Incoming => world.network().cut_one_way(other, broker),
        Break::BothWays => world.network().cut(broker, other),
        Break::Reset => world.network().reset_connections(broker, other),
    }
}
