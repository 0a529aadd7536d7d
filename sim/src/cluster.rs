//! One simulated cluster: the machines of its brokers and of its actors.

use std::cell::Cell;
use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::Isolation;
use ailurus_model::{Acks, FormatLevel, ShardId};
use ailurus_rt::sim::{DiskFaults, MachineConfig, MachineId, Outcome, ProcessHandle, World};
use ailurus_rt::{Fatal, Instant, Sharded};

use crate::actor::{Context, admin, member, operator, processor, producer, reader, registrar, tierer, trimmer};
use crate::broker::{self, Arguments, AuditRequest, BrokerProcess, TablesService};
use crate::history::History;
use crate::monitor::Monitor;
use crate::scenario::{BrokerPlan, ClusterPlan, TopicKind};
use crate::timeline;
use crate::upgrade::{self, Finalizing, Installation, Sighting};

/// The first Kafka port of a broker. In shard-direct mode, shard `n` has the port `n` above it.
const PORT: u16 = 9092;

/// The beginning of the name of the operator.
const OPERATOR: &str = "operator";
/// The beginning of the name of the actor that finalizes an upgrade.
const FINALIZER: &str = "finalizer";
/// The pause after which a broker that ended by itself starts again.
const RESTART_PAUSE: Duration = Duration::from_millis(500);

/// A broker and its machine.
pub struct Broker {
    /// The machine.
    pub machine: MachineId,
    /// The name of the machine.
    pub name: String,
    arguments: Arguments,
    audit: AuditRequest,
    process: Option<BrokerProcess>,
    /// When the broker starts again, while no process runs.
    start_at: Instant,
    has_disk_errors: bool,
    /// Whether the disk was full at any time.
    was_disk_full: bool,
    /// Whether a process ended without an orderly shutdown.
    crashed: bool,
    /// Whether the last process ended because its data directory is no part of the cluster any
    /// more.
    pub is_removed: bool,
    /// The release on the machine.
    pub installation: Installation,
}

/// An actor and its machine.
pub struct Actor {
    /// The machine.
    pub machine: MachineId,
    /// The name of the actor.
    pub name: String,
    /// Number of successes of the actor.
    pub progress: Rc<Cell<u64>>,
    process: ProcessHandle<()>,
}

/// A cluster with its actors.
pub struct Cluster {
    /// The plan that the seed decided.
    pub plan: ClusterPlan,
    /// What the actors learned.
    pub history: History,
    /// The monitor of all replicas.
    pub monitor: Monitor,
    /// Whether each log was seen to survive the loss of a disk, and no disk was lost since.
    pub is_redundant: bool,
    /// Number of disks that were lost.
    pub disks_lost: usize,
    /// The brokers.
    pub brokers: Vec<Broker>,
    /// The actors. They start once the topics exist.
    pub actors: Vec<Actor>,
    /// Number of errors of the actors.
    pub errors: Rc<Cell<u64>>,
    /// Number of brokers that were decommissioned.
    pub decommissions: usize,
    /// The state of its upgrade.
    pub finalizing: Rc<Finalizing>,
    place: u8,
    machines: u8,
    stop: Rc<Cell<bool>>,
    stop_operator: Rc<Cell<bool>>,
}

impl Broker {
    /// Returns the cluster service of the process, while it serves clients.
    pub fn service(&self) -> Option<Sharded<ailurus_cluster::ClusterShard>> {
        *self.process.as_ref().filter(|process| !process.must_stop() && process.is_running())?.service()
    }

    /// Lets the process shut down in an orderly way, and start again after `pause`.
    pub fn restart(&mut self, pause: Duration, now: Instant) {
        self.process.iter().for_each(BrokerProcess::stop);
        self.start_at = now + pause;
    }

    /// Kills the process, and lets the broker start again after `pause`.
    pub fn kill(&mut self, world: &mut World, pause: Duration) {
        world.kill(self.machine);
        self.start_at = world.now() + pause;
    }

    /// Cuts the power, and lets the broker start again after `pause`.
    pub fn crash(&mut self, world: &mut World, pause: Duration) {
        world.crash(self.machine);
        self.start_at = world.now() + pause;
    }

    /// Leaves `free` bytes of space on the disk, or any number with `None`.
    pub fn limit_space(&mut self, world: &mut World, free: Option<u64>) {
        let mut disk = world.disk(self.machine);
        let space = free.map(|free| disk.used() + free);
        let faults = DiskFaults { space, ..disk.faults().clone() };
        disk.set_faults(faults);
        self.was_disk_full |= free.is_some();
    }

    /// Starts the broker if its pause is over. Returns a sentence if the last process ended for a
    /// reason that the run has not caused.
    fn look_after(&mut self, world: &mut World, finalizing: &Finalizing) -> Result<(), String> {
        if let Some(process) = self.process.take_if(|process| !process.is_running()) {
            let outcome = process.outcome().expect("the process has ended");
            timeline::set_time(world.now());
            tracing::info!(broker = self.name, ?outcome, "a process has ended");
            self.crashed |= !matches!(outcome, Outcome::Finished(Ok(())));
            let is_too_old = match &outcome {
                Outcome::Finished(Err(error)) => self.installation.on_failed_start(error, finalizing)?,
                _ => false,
            };
            match outcome {
                _ if is_too_old => {}
                Outcome::Finished(Ok(())) if process.must_stop() => {}
                Outcome::Crashed | Outcome::Killed => {}
                Outcome::Fatal(Fatal::Decommissioned) => self.is_removed = true,
                Outcome::Finished(Err(error))
                    if error.reason() == Fatal::Config && error.message().contains("decommissioned") =>
                {
                    self.is_removed = true
                }
                // A broker ends when its disk fails, and a supervisor starts it again.
                Outcome::Finished(Err(_)) | Outcome::Fatal(_) if self.has_disk_errors => {
                    self.start_at = world.now() + RESTART_PAUSE;
                }
                // A full disk can prevent a start and an orderly stop. It never ends a broker that
                // serves clients.
                Outcome::Finished(Err(_)) | Outcome::Fatal(_)
                    if self.was_disk_full && (process.must_stop() || process.service().is_none()) =>
                {
                    self.start_at = world.now() + RESTART_PAUSE;
                }
                Outcome::Finished(Ok(())) => return Err(format!("{} ended by itself", self.name)),
                Outcome::Finished(Err(error)) => {
                    return Err(format!("{} cannot start: {}", self.name, error.message()));
                }
                Outcome::Fatal(reason) => return Err(format!("{} ended itself: {reason}", self.name)),
            }
        }
        if self.process.is_none() && !self.is_removed && world.now() >= self.start_at {
            let audit = AuditRequest::default();
            self.installation.running = self.installation.installed;
            let arguments = Arguments { level_max: self.installation.running, ..self.arguments.clone() };
            self.audit = audit.clone();
            let main = move |control| broker::run(arguments, audit, control);
            self.process = Some(BrokerProcess::start(world, self.machine, main));
        }
        Ok(())
    }
}

impl Cluster {
    /// Adds the machines of the brokers of cluster number `place`. Their processes start with the
    /// first call of [`Cluster::look_after`].
    pub fn new(world: &mut World, place: u8, plan: ClusterPlan) -> Cluster {
        let mut cluster = Cluster {
            history: History::default(),
            monitor: Monitor::new(plan.loses_disks || plan.brokers.iter().any(BrokerPlan::has_disk_errors)),
            is_redundant: false,
            disks_lost: 0,
            brokers: Vec::new(),
            actors: Vec::new(),
            errors: Rc::default(),
            decommissions: 0,
            finalizing: Rc::default(),
            place,
            machines: 0,
            stop: Rc::default(),
            stop_operator: Rc::default(),
            plan,
        };
        for (number, plan) in cluster.plan.brokers.clone().into_iter().enumerate() {
            cluster.add_broker(world, number, plan);
        }
        // A new founder may found the cluster at its own level, if the others are down then.
        let mut founders = cluster.plan.brokers[..cluster.plan.founders].iter();
        cluster.finalizing.may_have_begun.set(founders.any(|plan| plan.level_max == FormatLevel::NEWEST));
        let all = cluster.addresses();
        for (number, broker) in cluster.brokers.iter_mut().enumerate().filter(|_| all.len() > 1) {
            let founds_alone = number == 0 && cluster.plan.founders == 1;
            broker.arguments.seeds =
                Some(if founds_alone { Vec::new() } else { all[..cluster.plan.founders].to_vec() });
        }
        cluster
    }

    /// Gives each broker the service for tables, from its next start on.
    pub fn add_tables(&mut self, service: &TablesService) {
        self.brokers.iter_mut().for_each(|broker| broker.arguments.tables = Some(service.clone()));
    }

    fn addresses(&self) -> Vec<IpAddr> {
        self.brokers.iter().map(|broker| broker.arguments.addr.ip()).collect()
    }

    /// Gives a broker an empty disk, unless a log may depend on its data.
    pub fn lose_disk(&mut self, world: &mut World, number: usize, pause: Duration) {
        // The operator may take a topic back to one replica at any time.
        if !std::mem::take(&mut self.is_redundant) || self.plan.topics.iter().any(|topic| topic.replicas == 1) {
            return;
        }
        self.disks_lost += 1;
        self.empty_disk(world, number, pause);
    }

    fn empty_disk(&mut self, world: &mut World, number: usize, pause: Duration) {
        let (seeds, broker) = (self.addresses(), &mut self.brokers[number]);
        tracing::info!(broker = broker.name, "a disk is replaced by an empty one");
        broker.crash(world, pause);
        world.replace_disk(broker.machine);
        broker.installation.served = FormatLevel::FIRST;
        // Without seeds, the broker would found another cluster.
        broker.arguments.seeds = Some(seeds);
        self.monitor.on_disk_lost(broker.machine);
    }

    /// Sets the times at which the brokers start that join a cluster in use.
    pub fn schedule_joins(&mut self, now: Instant) {
        for (broker, plan) in self.brokers.iter_mut().zip(&self.plan.brokers) {
            broker.start_at = plan.joins_after.map_or(broker.start_at, |after| now + after);
        }
    }

    /// Lets each broker add the content of its replicas to the history.
    pub fn audit_replicas(&self) {
        self.brokers.iter().for_each(|broker| *broker.audit.borrow_mut() = Some(self.history.clone()));
    }

    /// Returns whether a broker still reads its replicas.
    pub fn is_auditing(&self) -> bool {
        self.brokers.iter().any(|broker| broker.audit.borrow().is_some())
    }

    fn add_broker(&mut self, world: &mut World, number: usize, plan: BrokerPlan) {
        let name = format!("broker-{}-{number}", self.place);
        let config = MachineConfig { shards: plan.shards, ..MachineConfig::default() };
        let (machine, ip) = self.add_machine(world, &name, config);
        self.monitor.watch(machine);
        self.brokers.push(Broker {
            machine,
            name,
            arguments: Arguments {
                addr: SocketAddr::new(ip, PORT),
                direct: plan.direct,
                seeds: None,
                level_max: plan.level_max,
                has_store: self.plan.store.is_some(),
                is_monitored: true,
                tables: None,
            },
            audit: Rc::default(),
            process: None,
            has_disk_errors: plan.has_disk_errors(),
            was_disk_full: false,
            start_at: world.now() + plan.joins_after.map_or(Duration::ZERO, |_| Duration::MAX),
            crashed: false,
            is_removed: false,
            installation: Installation::new(plan.level_max),
        });
    }

    /// Adds a machine with an address of its own.
    fn add_machine(&mut self, world: &mut World, name: &str, config: MachineConfig) -> (MachineId, IpAddr) {
        self.machines += 1;
        let address = IpAddr::V4(Ipv4Addr::new(10, 0, self.place, self.machines));
        let machine = world.add_machine(MachineConfig { name: name.to_owned(), address, ..config });
        timeline::set_time(world.now());
        tracing::info!(machine = machine.0, name, %address, "a new machine");
        (machine, address)
    }

    /// Starts the brokers whose pause is over. Returns a sentence if a process ended for a reason
    /// that the run has not caused, or if the monitor has found a violation.
    pub fn look_after(&mut self, world: &mut World) -> Result<(), String> {
        self.monitor.violation().map_or(Ok(()), Err)?;
        // The machine of a decommissioned broker joins again as a new broker.
        if let Some(number) = self.brokers.iter().position(|broker| broker.is_removed && self.plan.is_operated) {
            (self.brokers[number].is_removed, self.decommissions) = (false, self.decommissions + 1);
            self.empty_disk(world, number, RESTART_PAUSE);
        }
        self.brokers.iter_mut().try_for_each(|broker| broker.look_after(world, &self.finalizing))?;
        if self.plan.is_upgraded { self.check_levels(world) } else { Ok(()) }
    }

    /// Checks the format levels of the brokers that serve clients.
    fn check_levels(&mut self, world: &mut World) -> Result<(), String> {
        let mut sightings = Vec::new();
        for broker in &mut self.brokers {
            let look = |service: Sharded<ailurus_cluster::ClusterShard>| {
                let local = service.local();
                let state = local.state();
                let started = state.brokers().filter(|broker| !broker.endpoints.is_empty());
                Sighting {
                    running: local.release().level_max(),
                    directory: state.broker(local.node()).and_then(|own| own.directory),
                    level: state.format_level(),
                    announced: started.map(|broker| *broker.levels().end()).min().unwrap_or(FormatLevel::NEWEST),
                    members: state.brokers().filter_map(|broker| broker.directory).collect(),
                }
            };
            let sighting = broker.service().and_then(|it| world.enter(broker.machine, ShardId(0), || look(it)));
            let Some(sighting) = sighting else { continue };
            if sighting.level < std::mem::replace(&mut broker.installation.served, sighting.level) {
                return Err(format!("violated: the level never decreases: {} is at {}", broker.name, sighting.level));
            }
            sightings.push(sighting);
        }
        upgrade::check_members(&sightings)
    }

    /// Restarts all brokers of the previous release with the new one.
    pub fn upgrade_all(&mut self, now: Instant) {
        for broker in &mut self.brokers {
            broker.installation.installed = FormatLevel::NEWEST;
            if broker.installation.running < FormatLevel::NEWEST {
                broker.restart(Duration::ZERO, now);
            }
        }
    }

    /// Asks the operator to finalize, and returns whether all brokers serve at the new level.
    pub fn finalize(&self) -> bool {
        let is_confirmed = self.finalizing.is_confirmed.get();
        self.finalizing.is_wanted.set(!is_confirmed);
        is_confirmed && self.brokers.iter().all(|broker| broker.installation.served == FormatLevel::NEWEST)
    }

    /// Returns whether a process of a broker ended without an orderly shutdown.
    pub fn has_crashed(&self) -> bool {
        self.brokers.iter().any(|broker| broker.crashed)
    }

    /// Returns whether all brokers serve clients, except those that join later.
    pub fn is_serving(&self) -> bool {
        self.brokers
            .iter()
            .zip(&self.plan.brokers)
            .all(|(broker, plan)| plan.joins_after.is_some() || broker.service().is_some())
    }

    /// Returns whether the process of a broker runs.
    pub fn is_running(&self) -> bool {
        self.brokers.iter().any(|broker| broker.process.as_ref().is_some_and(BrokerProcess::is_running))
    }

    /// Lets all brokers shut down for good.
    pub fn stop_brokers(&mut self, now: Instant) {
        for broker in &mut self.brokers {
            broker.restart(Duration::MAX, now);
        }
    }

    /// Returns the environment of a client of this cluster.
    pub(crate) fn context(&self, name: &str) -> Context {
        let mut bootstrap: Vec<String> = self.brokers.iter().map(|broker| broker.arguments.addr.to_string()).collect();
        bootstrap.rotate_left(usize::from(self.machines) % self.brokers.len());
        Context {
            name: name.to_owned(),
            bootstrap,
            history: self.history.clone(),
            topics: self.plan.topics.clone().into(),
            group_protocols: self.plan.group_protocols,
            has_transactions: self.plan.processors.is_some(),
            stop: self.stop.clone(),
            progress: Rc::default(),
            errors: self.errors.clone(),
        }
    }

    /// Starts all actors.
    pub fn start_actors(&mut self, world: &mut World) {
        for _ in 0..self.plan.producers {
            self.start_actor(world, "producer", |context| producer::run(context, Acks::All));
        }
        for _ in 0..self.plan.plain_producers {
            self.start_actor(world, "plain-producer", |context| producer::run(context, Acks::Leader));
        }
        for _ in 0..self.plan.readers {
            self.start_actor(world, "reader", |context| reader::run(context, Isolation::ReadUncommitted));
        }
        if let Some(plan) = self.plan.processors {
            for number in 0..plan.count {
                self.start_actor(world, "processor", move |context| processor::run(context, plan, number));
            }
            self.start_actor(world, "committed-reader", |context| reader::run(context, Isolation::ReadCommitted));
        }
        for _ in 0..self.plan.members {
            self.start_actor(world, "member", member::run);
        }
        if self.plan.is_operated {
            let (may_decommission, stop) = (!self.plan.loses_disks, self.stop_operator.clone());
            self.start_actor(world, OPERATOR, move |context| {
                operator::run(Context { stop, ..context }, may_decommission)
            });
        }
        if self.plan.store.is_some() {
            self.start_actor(world, "tierer", tierer::run);
        }
        if self.plan.is_upgraded {
            let finalizing = self.finalizing.clone();
            self.start_actor(world, FINALIZER, move |context| upgrade::finalize(context, finalizing));
        }
        for _ in 0..self.plan.registrars {
            self.start_actor(world, "registrar", registrar::run);
        }
        for _ in 0..self.plan.admins {
            self.start_actor(world, "admin", admin::run);
        }
        if self.plan.topics.iter().any(|topic| topic.kind == TopicKind::Retained) {
            self.start_actor(world, "trimmer", trimmer::run);
        }
    }

    /// Starts an actor on a machine of its own.
    fn start_actor<F: Future<Output = ()> + 'static>(
        &mut self,
        world: &mut World,
        kind: &str,
        run: impl FnOnce(Context) -> F + 'static,
    ) {
        let name = format!("{kind}-{}-{}", self.place, self.actors.len());
        let (machine, _) = self.add_machine(world, &name, MachineConfig { shards: 1, ..MachineConfig::default() });
        let context = self.context(&name);
        let progress = context.progress.clone();
        let process = world.start(machine, move || run(context));
        self.actors.push(Actor { machine, name, progress, process });
    }

    /// Tells the operator to end, and returns whether it has.
    pub fn stop_operator(&self) -> bool {
        self.stop_operator.set(true);
        !self.actors.iter().any(|actor| actor.name.starts_with(OPERATOR) && actor.process.is_running())
    }

    /// Iterates over the actors other than those of the operator.
    pub fn clients(&self) -> impl Iterator<Item = &Actor> {
        self.actors.iter().filter(|actor| !actor.name.starts_with(OPERATOR) && !actor.name.starts_with(FINALIZER))
    }

    /// Tells all actors to end.
    pub fn stop_actors(&self) {
        self.stop.set(true);
    }

    /// Returns the name of an actor that has not ended.
    pub fn running_actor(&self) -> Option<&str> {
        self.actors.iter().find(|actor| actor.process.is_running()).map(|actor| &*actor.name)
    }

    /// Starts a step of the auditor on a machine of its own.
    pub fn audit<T: 'static, F: Future<Output = T> + 'static>(
        &mut self,
        world: &mut World,
        step: impl FnOnce(Context) -> F + 'static,
    ) -> ProcessHandle<T> {
        let name = format!("auditor-{}-{}", self.place, self.machines);
        let (machine, _) = self.add_machine(world, &name, MachineConfig { shards: 1, ..MachineConfig::default() });
        let context = self.context(&name);
        world.start(machine, move || step(context))
    }
}
