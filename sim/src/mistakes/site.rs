//! The machines of one cluster, as an operator handles them. No monitor watches them, because a
//! backup that is put back breaks the rules of consensus on purpose.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{MachineConfig, MachineId, Outcome, SimDisk, World};
use sim_server::{run_task, stop_all, until_serving};

use crate::broker::{self, Arguments, AuditRequest, BrokerProcess};

/// The Kafka port of each broker.
const PORT: u16 = 9092;
/// The longest virtual time for a start, a stop, or a task of the operator.
const STEP_MAX: Duration = Duration::from_secs(600);

/// The disks of all brokers at one moment.
pub(super) type Backup = Vec<SimDisk>;

/// A cluster, and the machine from which its operator works.
pub(super) struct Site {
    brokers: Vec<SiteBroker>,
    desk: MachineId,
}

struct SiteBroker {
    machine: MachineId,
    arguments: Arguments,
    process: Option<BrokerProcess>,
}

impl Site {
    /// Adds the machines of cluster number `place`, with empty disks.
    pub(super) fn new(world: &mut World, place: u8, size: u8, shards: u16) -> Site {
        let address = |number| IpAddr::V4(Ipv4Addr::new(10, 0, place, number));
        let mut add = |name: &str, number, shards| {
            let name = format!("{name}-{place}-{number}");
            world.add_machine(MachineConfig { name, address: address(number), shards, ..MachineConfig::default() })
        };
        let desk = add("operator", 100, 1);
        let broker = |number| SiteBroker {
            machine: add("broker", number, shards),
            arguments: Arguments {
                addr: SocketAddr::new(address(number), PORT),
                direct: false,
                seeds: (size > 1).then(|| (1..=size).map(address).collect()),
                level_max: FormatLevel::NEWEST,
                has_store: true,
                is_monitored: false,
                tables: None,
            },
            process: None,
        };
        Site { brokers: (1..=size).map(broker).collect(), desk }
    }

    /// Returns the number of brokers.
    pub(super) fn size(&self) -> usize {
        self.brokers.len()
    }

    /// Starts the brokers that do not run, and waits until all serve clients.
    pub(super) fn start(&mut self, world: &mut World) -> Result<(), String> {
        self.start_some(world, &Vec::from_iter(0..self.size()))
    }

    /// Like [`Site::start`], for the brokers with these numbers.
    pub(super) fn start_some(&mut self, world: &mut World, numbers: &[usize]) -> Result<(), String> {
        for number in numbers {
            let SiteBroker { machine, arguments, process } = &mut self.brokers[*number];
            process.get_or_insert_with(|| {
                let arguments = arguments.clone();
                let main = move |control| broker::run(arguments, AuditRequest::default(), control);
                BrokerProcess::start(world, *machine, main)
            });
        }
        until_serving(world, &self.processes(), STEP_MAX)
            .map_err(|outcome| format!("violated: progress: the brokers start: {outcome:?}"))
    }

    fn processes(&self) -> Vec<&BrokerProcess> {
        self.brokers.iter().filter_map(|broker| broker.process.as_ref()).collect()
    }

    /// Ends all brokers, in an orderly way or by cutting their power.
    pub(super) fn stop(&mut self, world: &mut World, is_orderly: bool) {
        if is_orderly {
            stop_all(world, &self.processes(), STEP_MAX);
        }
        (0..self.size()).for_each(|number| self.cut_power(world, number));
    }

    fn cut_power(&mut self, world: &mut World, number: usize) {
        self.brokers[number].process = None;
        world.crash(self.brokers[number].machine);
    }

    /// Ends a broker, and gives it an empty disk.
    pub(super) fn lose_disk(&mut self, world: &mut World, number: usize) {
        self.cut_power(world, number);
        world.replace_disk(self.brokers[number].machine);
    }

    /// Takes a snapshot of all disks.
    pub(super) fn back_up(&self, world: &mut World) -> Backup {
        let mut disks: Backup = self.brokers.iter().map(|broker| world.disk(broker.machine).clone()).collect();
        disks.iter_mut().for_each(SimDisk::crash);
        disks
    }

    /// Replaces all disks. No broker may run.
    pub(super) fn put_back(&self, world: &mut World, backup: &Backup) {
        self.brokers.iter().zip(backup).for_each(|(broker, disk)| *world.disk(broker.machine) = disk.clone());
    }

    /// Lets the cluster continue with the disk of one broker. No broker may run.
    pub(super) fn rescue(&mut self, world: &mut World, survivor: usize) -> Result<(), String> {
        (0..self.size()).filter(|number| *number != survivor).for_each(|number| self.lose_disk(world, number));
        let arguments = self.brokers[survivor].arguments.clone();
        match run_task(world, self.brokers[survivor].machine, STEP_MAX, broker::rescue(arguments)) {
            Some(Outcome::Finished(Ok(()))) => {}
            outcome => return Err(format!("violated: progress: a rescue ends: {outcome:?}")),
        }
        self.start_some(world, &[survivor])?;
        self.start(world)
    }

    /// Performs a task of the operator, and returns its result.
    pub(super) fn operate<T: 'static>(
        &self,
        world: &mut World,
        task: impl AsyncFnOnce(Client) -> Result<T, String> + 'static,
    ) -> Result<T, String> {
        let bootstrap = self.brokers.iter().map(|broker| broker.arguments.addr.to_string()).collect();
        let config = ClientConfig { bootstrap, timeout: Duration::from_secs(60), ..ClientConfig::default() };
        match run_task(world, self.desk, STEP_MAX, async move { task(Client::new(config)).await }) {
            Some(Outcome::Finished(result)) => result,
            _ => Err("violated: progress: a task of the operator ends".to_owned()),
        }
    }
}
