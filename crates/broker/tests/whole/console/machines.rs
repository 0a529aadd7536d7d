//! Brokers with their consoles on simulated machines, and the faults that happen to them. A test
//! stays outside the machines, and starts tasks on them. Broker N is on the machine `bN`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_client::{Client, ClientConfig};
use ailurus_model::{FormatLevel, ShardId};
use ailurus_rt as rt;
use ailurus_rt::sim::{
    Dice, DiskFaults, MachineConfig, MachineId, NetworkFaults, Outcome, ProcessHandle, World, WorldConfig,
};

use super::api::{Api, Ledger};
use crate::trio::peering;
use crate::{PORT, options};

/// Time limit for the clean stop of a broker, and the end of its requests.
const STOP_TIME_MAX: Duration = Duration::from_secs(30);
/// Time limit for a task that a test waits for.
const TASK_TIME_MAX: Duration = Duration::from_secs(120);

const SETTINGS: [(&str, &str); 3] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("offsets.topic.num.partitions", "1"),
];

/// The machines of a cluster, and one for Kafka clients.
pub(super) struct Machines {
    pub(super) world: World,
    pub(super) ledger: Rc<Ledger>,
    nodes: BTreeMap<i32, Node>,
    client: MachineId,
}

/// The machine of a broker.
struct Node {
    machine: MachineId,
    process: Option<ProcessHandle<()>>,
    /// Set while the broker takes requests.
    api: Rc<RefCell<Option<Rc<Api>>>>,
    stop: Option<oneshot::Sender<()>>,
    /// Set while the broker stops.
    stopped_by: Option<rt::Instant>,
}

impl Machines {
    /// Starts `count` brokers, and waits until they serve.
    pub(super) fn start(seed: u64, count: i32) -> Machines {
        let mut world = World::new(seed, WorldConfig::default());
        let mut add = |name| world.add_machine(MachineConfig { name, ..MachineConfig::default() });
        let node = |machine| Node { machine, process: None, api: Rc::default(), stop: None, stopped_by: None };
        let nodes = (1..=count).map(|id| (id, node(add(format!("b{id}"))))).collect();
        let client = add("client".to_owned());
        let mut machines = Machines { world, ledger: Rc::new(Ledger::new(count)), nodes, client };
        machines.start_all();
        machines
    }

    /// Starts the brokers that do not run, and waits until all serve.
    pub(super) fn start_all(&mut self) {
        let deadline = self.world.now() + TASK_TIME_MAX;
        while self.nodes.values().any(|node| node.api.borrow().is_none() || node.stopped_by.is_some()) {
            assert!(self.world.now() < deadline, "the brokers start");
            self.ledger.brokers().for_each(|id| self.restart(id));
            self.run_for(Duration::from_millis(100));
        }
    }

    /// Starts another cluster with one broker, on the machine `source`.
    pub(super) fn start_source(&mut self) {
        let machine = self.world.add_machine(MachineConfig { name: "source".to_owned(), ..MachineConfig::default() });
        let _process = self.world.start(machine, || async {
            let started = ailurus_broker::Broker::start(options("source", &[], None, FormatLevel::NEWEST)).await;
            let _broker = started.unwrap();
            std::future::pending::<()>().await;
        });
        self.run_for(Duration::from_secs(1));
    }

    /// Starts a broker unless it runs.
    pub(super) fn restart(&mut self, id: i32) {
        let (node, ledger) = (self.nodes.get_mut(&id).unwrap(), self.ledger.clone());
        if node.process.is_none() {
            let (api, (stop, stopped)) = (node.api.clone(), oneshot::channel());
            ledger.change(id, |broker| broker.down_since = None);
            node.process = Some(self.world.start(node.machine, move || serve(id, ledger, api, stopped)));
            node.stop = Some(stop);
        }
    }

    /// Lets time pass. No broker may end by itself, or take too long to stop.
    pub(super) fn run_for(&mut self, time: Duration) {
        self.world.run_for(time);
        for id in self.ledger.brokers() {
            let node = &self.nodes[&id];
            if let Some(outcome) = node.process.as_ref().and_then(ProcessHandle::outcome) {
                assert_eq!(outcome, Outcome::Finished(()), "the end of broker {id}");
                self.note_end(id);
            } else if let Some(deadline) = node.stopped_by {
                let deadline = deadline.max(self.ledger.broker(id).paused.end + STOP_TIME_MAX);
                assert!(self.world.now() < deadline, "the stop of broker {id} hangs");
            }
        }
    }

    fn note_end(&mut self, id: i32) {
        let (node, now) = (self.nodes.get_mut(&id).unwrap(), self.world.now());
        (node.process, node.stop, node.stopped_by) = (None, None, None);
        node.api.take();
        self.ledger.change(id, |broker| (broker.down_since, broker.paused) = (Some(now), now..now));
    }

    /// Ends a broker with [`World::crash`] or [`World::kill`].
    pub(super) fn end(&mut self, id: i32, how: fn(&mut World, MachineId)) {
        if self.nodes[&id].process.is_some() {
            how(&mut self.world, self.nodes[&id].machine);
            self.note_end(id);
        }
    }

    /// Begins the clean stop of a broker, if it serves.
    pub(super) fn stop(&mut self, id: i32) {
        let (node, deadline) = (self.nodes.get_mut(&id).unwrap(), self.world.now() + STOP_TIME_MAX);
        if node.api.borrow().is_some() && node.stop.is_some() {
            let send = || _ = node.stop.take().unwrap().send(());
            node.stopped_by = self.world.enter(node.machine, ShardId(0), send).map(|()| deadline);
        }
    }

    fn pause(&mut self, id: i32, time: Duration) {
        let now = self.world.now();
        if self.nodes[&id].process.is_some() && self.ledger.broker(id).paused.end < now {
            self.world.pause(self.nodes[&id].machine, time);
            self.ledger.change(id, |broker| broker.paused = now..now + time);
        }
    }

    /// Sets a broker's wall clock ahead of the true time, or behind it.
    pub(super) fn set_clock(&mut self, id: i32, ahead_ms: i64) {
        let now = self.world.now();
        self.world.shift_clock(self.nodes[&id].machine, ahead_ms - self.ledger.broker(id).clock_ahead_ms);
        self.ledger.change(id, |broker| (broker.clock_ahead_ms, broker.clock_set_at) = (ahead_ms, now));
    }

    /// Makes each operation of a broker's disk take about `latency`.
    pub(super) fn slow_disk(&mut self, id: i32, latency: Duration) {
        self.world.disk(self.nodes[&id].machine).set_faults(DiskFaults { latency, ..DiskFaults::default() });
    }

    pub(super) fn cut(&mut self, one: i32, other: i32) {
        self.world.network().cut(self.nodes[&one].machine, self.nodes[&other].machine);
    }

    pub(super) fn heal(&mut self) {
        self.world.network().heal();
        self.world.network().set_faults(NetworkFaults::default());
    }

    /// Causes one fault in a cluster of three brokers, or ends some.
    pub(super) fn cause_fault(&mut self, dice: &mut Dice) {
        let id = 1 + dice.below(3) as i32;
        let (next, last) = (id % 3 + 1, (id + 1) % 3 + 1);
        let (machine, other) = (self.nodes[&id].machine, self.nodes[&next].machine);
        match dice.below(18) {
            0 => self.end(id, World::crash),
            1 => self.end(id, World::kill),
            2 | 3 => self.stop(id),
            4 => self.pause(id, dice.around(Duration::from_secs(5))),
            5 => self.cut(id, next),
            6 => [next, last].into_iter().for_each(|other| self.cut(id, other)),
            7 => self.world.network().cut_one_way(machine, other),
            8 => self.world.network().reset_connections(machine, other),
            9 => {
                let latency = dice.around(Duration::from_millis(100));
                self.world.network().set_faults(NetworkFaults { latency, slow_ppm: 20_000, ..Default::default() });
            }
            10 => self.set_clock(id, dice.below(400_000) as i64 - 200_000),
            11..=14 => self.heal(),
            _ => self.ledger.brokers().for_each(|id| self.restart(id)),
        }
    }

    /// Starts `visit` at a broker's console. Returns false if the broker cannot take it.
    pub(super) fn begin<F: Future<Output = ()> + 'static>(
        &mut self,
        id: i32,
        visit: impl FnOnce(Rc<Api>) -> F,
    ) -> bool {
        let node = &self.nodes[&id];
        let Some(api) = node.api.borrow().clone().filter(Api::has_room) else { return false };
        self.world.enter(node.machine, ShardId(0), || rt::spawn(rt::TaskClass::Admin, visit(api)).detach()).is_some()
    }

    /// Runs `visit` at a broker's console, and returns its result.
    pub(super) fn visit<T: 'static>(&mut self, id: i32, visit: impl AsyncFnOnce(&Api) -> T + 'static) -> T {
        let result = Rc::new(RefCell::new(None));
        let slot = result.clone();
        assert!(self.begin(id, move |api| async move { _ = slot.replace(Some(visit(&api).await)) }));
        assert!(self.world.run_until(self.world.now() + TASK_TIME_MAX, || result.borrow().is_some()));
        result.take().unwrap()
    }

    /// Waits until all visits have ended.
    pub(super) fn finish_visits(&mut self) {
        let is_idle = |node: &Node| node.api.borrow().as_ref().is_none_or(|api| Rc::strong_count(api) == 1);
        assert!(self.world.run_until(self.world.now() + TASK_TIME_MAX, || self.nodes.values().all(is_idle)));
    }

    /// Runs `work` with a Kafka client on a machine of its own, and returns its result.
    pub(super) fn with_client<T: 'static>(&mut self, work: impl AsyncFnOnce(Client) -> T + 'static) -> T {
        let bootstrap = self.ledger.brokers().map(|id| format!("b{id}:{PORT}")).collect();
        let config = ClientConfig { bootstrap, ..ClientConfig::default() };
        let process = self.world.start(self.client, move || work(Client::new(config)));
        assert!(self.world.run_until(self.world.now() + TASK_TIME_MAX, || !process.is_running()));
        process.outcome().unwrap().finished()
    }
}

/// Runs a broker until it is told to stop. Its console gets requests until the stop has ended.
async fn serve(id: i32, ledger: Rc<Ledger>, slot: Rc<RefCell<Option<Rc<Api>>>>, stopped: oneshot::Receiver<()>) {
    let (number, seeds) = (id.to_string(), Vec::from_iter(ledger.brokers()));
    let settings = [&[("node.id", &*number)], &SETTINGS[..]].concat();
    let options = options(&format!("b{id}"), &settings, Some(peering(id, &seeds)), FormatLevel::NEWEST);
    let broker = ailurus_broker::Broker::start(options).await.unwrap();
    slot.replace(Some(Rc::new(Api::new(id, broker.console().application().unwrap(), ledger))));
    stopped.await.unwrap();
    broker.stop().await;
    let api = slot.take().unwrap();
    while Rc::strong_count(&api) > 1 {
        rt::sleep(Duration::from_millis(10)).await;
    }
}
