//! Named machines in a simulated world, and the brokers on them. A test either stays outside the
//! machines and calls [`Harness`], or runs on the machine of the clients and has a [`Remote`].

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::Instant;
use ailurus_rt::sim::{MachineConfig, MachineId, World, WorldConfig};
use sim_server::{ServerControl, SimServer, run_task, until_serving};

use super::DATA_DIR;

/// The name of the machine of the clients.
pub(super) const CLIENT: &str = "client";

/// Returns the name of a broker's machine.
pub(super) fn host(broker: impl Display) -> String {
    format!("b{broker}")
}

/// A world whose servers offer `S` to the test, and end with `T`.
pub(super) struct Harness<S, T = ()> {
    pub(super) world: World,
    /// The latest server of each machine.
    pub(super) servers: BTreeMap<String, SimServer<S, T>>,
    machines: BTreeMap<String, MachineId>,
}

impl<S: 'static, T: 'static> Harness<S, T> {
    pub(super) fn new(seed: u64) -> Self {
        Harness { world: World::new(seed, WorldConfig::default()), servers: BTreeMap::new(), machines: BTreeMap::new() }
    }

    /// Returns a world with the machines of the brokers 1 to `count`, and that of the clients.
    pub(super) fn with_machines(seed: u64, count: i32, config: &MachineConfig) -> Self {
        let mut harness = Self::new(seed);
        (1..=count).map(host).chain([CLIENT.to_owned()]).for_each(|name| harness.add_machine(&name, config.clone()));
        harness
    }

    pub(super) fn add_machine(&mut self, name: &str, config: MachineConfig) {
        let machine = self.world.add_machine(MachineConfig { name: name.to_owned(), ..config });
        self.machines.insert(name.to_owned(), machine);
    }

    pub(super) fn machine(&self, name: &str) -> MachineId {
        self.machines[name]
    }

    pub(super) fn shift_clocks(&mut self, ms: i64) {
        self.machines.values().for_each(|machine| self.world.shift_clock(*machine, ms));
    }

    /// Starts `main` on the machine `name`, which is added if it does not exist.
    pub(super) fn start_server(&mut self, name: &str, main: impl AsyncFnOnce(Rc<ServerControl<S>>) -> T + 'static) {
        if !self.machines.contains_key(name) {
            self.add_machine(name, MachineConfig::default());
        }
        self.servers.insert(name.to_owned(), SimServer::start(&mut self.world, self.machines[name], main));
    }

    /// Waits until `brokers` serve. Returns the result of one that has ended instead.
    pub(super) fn until_serving(&mut self, brokers: &[impl Display], time_max: Duration) -> Result<(), T> {
        let servers = Vec::from_iter(brokers.iter().map(|broker| &self.servers[&host(broker)]));
        let started = until_serving(&mut self.world, &servers, time_max);
        started.map_err(|outcome| outcome.expect("the start ends in time").finished())
    }

    /// Runs `task` on a machine without a process, and returns its result.
    pub(super) fn run<R: 'static>(
        &mut self,
        name: &str,
        time_max: Duration,
        task: impl Future<Output = R> + 'static,
    ) -> R {
        run_task(&mut self.world, self.machines[name], time_max, task).expect("the task ends in time").finished()
    }

    /// Runs `test` on the machine of the clients, and makes the changes that it asks for.
    pub(super) fn run_remote(mut self, deadline: Instant, test: impl AsyncFnOnce(Remote<S, T>) + 'static) {
        let changes: Rc<RefCell<Vec<HarnessChange<S, T>>>> = Rc::default();
        let remote = Remote { changes: changes.clone() };
        let run = self.world.start(self.machines[CLIENT], move || test(remote));
        while run.is_running() {
            let needs_attention = || !run.is_running() || !changes.borrow().is_empty();
            assert!(self.world.run_until(deadline, needs_attention), "the test ends in time");
            changes.take().into_iter().for_each(|change| change(&mut self));
        }
        run.outcome().unwrap().finished();
    }

    /// Returns the version of a broker's data directory.
    pub(super) fn directory_version(&mut self, broker: impl Display) -> u32 {
        let (mut disk, mut text) = (self.world.disk(self.machines[&host(broker)]), [0; 16]);
        let file = disk.open(format!("{DATA_DIR}/ailurus.version"), Default::default()).unwrap();
        let length = disk.read_at(file, 0, &mut text).unwrap();
        disk.close(file);
        str::from_utf8(&text[..length]).unwrap().trim().parse().unwrap()
    }
}

type HarnessChange<S, T> = Box<dyn FnOnce(&mut Harness<S, T>)>;

/// The access to a [`Harness`] from one of its machines.
#[derive(Clone)]
pub(super) struct Remote<S, T = ()> {
    changes: Rc<RefCell<Vec<HarnessChange<S, T>>>>,
}

impl<S: 'static, T: 'static> Remote<S, T> {
    /// Calls `change` before the next step, because a world can only be changed from outside.
    pub(super) fn change(&self, change: impl FnOnce(&mut Harness<S, T>) + 'static) {
        self.changes.borrow_mut().push(Box::new(change));
    }

    /// Like [`Remote::change`], with the machine `name`.
    pub(super) fn change_machine(&self, name: String, change: impl FnOnce(&mut World, MachineId) + 'static) {
        self.change(move |harness| change(&mut harness.world, harness.machines[&name]));
    }
}
