//! Brokers with their consoles on simulated machines, and the faults that happen to them. A test
//! stays outside the machines, and starts tasks on them. Broker N is on the machine `bN`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_model::{FormatLevel, ShardId};
use ailurus_rt as rt;
use ailurus_rt::sim::{Dice, DiskFaults, MachineConfig, MachineId, NetworkFaults, Outcome, World};
use sim_server::{ServerControl, SimServer};

use super::api::{Api, Ledger};
use crate::harness::{CLIENT, Harness, host};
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

/// The brokers of a cluster. Each offers its console while it takes requests.
pub(super) struct Consoles {
    harness: Harness<Rc<Api>>,
    pub(super) ledger: Rc<Ledger>,
    /// The deadline of each broker that stops.
    stopped_by: BTreeMap<i32, rt::Instant>,
}

impl Consoles {
    /// Starts `count` brokers, and waits until they serve.
    pub(super) fn start(seed: u64, count: i32) -> Consoles {
        let harness = Harness::with_machines(seed, count, &MachineConfig::default());
        let mut consoles = Consoles { harness, ledger: Rc::new(Ledger::new(count)), stopped_by: BTreeMap::new() };
        consoles.start_all();
        consoles
    }

    fn machine(&self, id: i32) -> MachineId {
        self.harness.machine(&host(id))
    }

    /// Returns the process of a broker, unless its end was noted.
    fn server(&self, id: i32) -> Option<&SimServer<Rc<Api>, ()>> {
        self.harness.servers.get(&host(id))
    }

    fn api(&self, id: i32) -> Option<Rc<Api>> {
        self.server(id)?.service().clone()
    }

    /// Starts the brokers that do not run, and waits until all serve.
    pub(super) fn start_all(&mut self) {
        let deadline = self.harness.world.now() + TASK_TIME_MAX;
        while self.ledger.brokers().any(|id| self.api(id).is_none()) || !self.stopped_by.is_empty() {
            assert!(self.harness.world.now() < deadline, "the brokers start");
            self.ledger.brokers().for_each(|id| self.restart(id));
            self.run_for(Duration::from_millis(100));
        }
    }

    /// Starts another cluster with one broker, on the machine `source`.
    pub(super) fn start_source(&mut self) {
        self.harness.start_server("source", async |control| {
            let started = ailurus_broker::Broker::start(options("source", &[], None, FormatLevel::NEWEST)).await;
            let _broker = started.unwrap();
            control.until_stop().await;
        });
        self.run_for(Duration::from_secs(1));
    }

    /// Starts a broker unless it runs.
    pub(super) fn restart(&mut self, id: i32) {
        if self.server(id).is_none() {
            let ledger = self.ledger.clone();
            ledger.change(id, |broker| broker.down_since = None);
            self.harness.start_server(&host(id), async move |control| serve(id, ledger, &control).await);
        }
    }

    /// Lets time pass. No broker may end by itself, or take too long to stop.
    pub(super) fn run_for(&mut self, time: Duration) {
        self.harness.world.run_for(time);
        for id in self.ledger.brokers() {
            if let Some(outcome) = self.server(id).and_then(SimServer::outcome) {
                assert_eq!(outcome, Outcome::Finished(()), "the end of broker {id}");
                self.note_end(id);
            } else if let Some(&deadline) = self.stopped_by.get(&id) {
                let deadline = deadline.max(self.ledger.broker(id).paused.end + STOP_TIME_MAX);
                assert!(self.harness.world.now() < deadline, "the stop of broker {id} hangs");
            }
        }
    }

    fn note_end(&mut self, id: i32) {
        let now = self.harness.world.now();
        self.harness.servers.remove(&host(id));
        self.stopped_by.remove(&id);
        self.ledger.change(id, |broker| (broker.down_since, broker.paused) = (Some(now), now..now));
    }

    /// Ends a broker with [`World::crash`] or [`World::kill`].
    pub(super) fn end(&mut self, id: i32, how: fn(&mut World, MachineId)) {
        if self.server(id).is_some() {
            let machine = self.machine(id);
            how(&mut self.harness.world, machine);
            self.note_end(id);
        }
    }

    /// Begins the clean stop of a broker, if it serves.
    pub(super) fn stop(&mut self, id: i32) {
        let (machine, deadline) = (self.machine(id), self.harness.world.now() + STOP_TIME_MAX);
        if let Some(server) = self.harness.servers.get(&host(id))
            && server.service().is_some()
            && !server.must_stop()
            && self.harness.world.enter(machine, ShardId(0), || server.stop()).is_some()
        {
            self.stopped_by.insert(id, deadline);
        }
    }

    fn pause(&mut self, id: i32, time: Duration) {
        let now = self.harness.world.now();
        if self.server(id).is_some() && self.ledger.broker(id).paused.end < now {
            self.harness.world.pause(self.machine(id), time);
            self.ledger.change(id, |broker| broker.paused = now..now + time);
        }
    }

    /// Sets a broker's wall clock ahead of the true time, or behind it.
    pub(super) fn set_clock(&mut self, id: i32, ahead_ms: i64) {
        let now = self.harness.world.now();
        self.harness.world.shift_clock(self.machine(id), ahead_ms - self.ledger.broker(id).clock_ahead_ms);
        self.ledger.change(id, |broker| (broker.clock_ahead_ms, broker.clock_set_at) = (ahead_ms, now));
    }

    /// Makes each operation of a broker's disk take about `latency`.
    pub(super) fn slow_disk(&mut self, id: i32, latency: Duration) {
        let machine = self.machine(id);
        self.harness.world.disk(machine).set_faults(DiskFaults { latency, ..DiskFaults::default() });
    }

    pub(super) fn cut(&mut self, one: i32, other: i32) {
        let (one, other) = (self.machine(one), self.machine(other));
        self.harness.world.network().cut(one, other);
    }

    pub(super) fn heal(&mut self) {
        self.harness.world.network().heal();
        self.harness.world.network().set_faults(NetworkFaults::default());
    }

    /// Causes one fault in a cluster of three brokers, or ends some.
    pub(super) fn cause_fault(&mut self, dice: &mut Dice) {
        let id = 1 + dice.below(3) as i32;
        let (next, last) = (id % 3 + 1, (id + 1) % 3 + 1);
        let (machine, other) = (self.machine(id), self.machine(next));
        match dice.below(18) {
            0 => self.end(id, World::crash),
            1 => self.end(id, World::kill),
            2 | 3 => self.stop(id),
            4 => self.pause(id, dice.around(Duration::from_secs(5))),
            5 => self.cut(id, next),
            6 => [next, last].into_iter().for_each(|other| self.cut(id, other)),
            7 => self.harness.world.network().cut_one_way(machine, other),
            8 => self.harness.world.network().reset_connections(machine, other),
            9 => {
                let latency = dice.around(Duration::from_millis(100));
                self.harness.world.network().set_faults(NetworkFaults {
                    latency,
                    slow_ppm: 20_000,
                    ..Default::default()
                });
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
        let Some(api) = self.api(id).filter(Api::has_room) else { return false };
        self.harness
            .world
            .enter(self.machine(id), ShardId(0), || rt::spawn(rt::TaskClass::Admin, visit(api)).detach())
            .is_some()
    }

    /// Runs `visit` at a broker's console, and returns its result.
    pub(super) fn visit<T: 'static>(&mut self, id: i32, visit: impl AsyncFnOnce(&Api) -> T + 'static) -> T {
        let result = Rc::new(RefCell::new(None));
        let slot = result.clone();
        assert!(self.begin(id, move |api| async move { _ = slot.replace(Some(visit(&api).await)) }));
        assert!(self.harness.world.run_until(self.harness.world.now() + TASK_TIME_MAX, || result.borrow().is_some()));
        result.take().unwrap()
    }

    /// Waits until all visits have ended.
    pub(super) fn finish_visits(&mut self) {
        let is_idle = |server: &SimServer<_, _>| server.service().as_ref().is_none_or(|api| Rc::strong_count(api) == 1);
        assert!(
            self.harness.world.run_until(self.harness.world.now() + TASK_TIME_MAX, || self
                .harness
                .servers
                .values()
                .all(is_idle))
        );
    }

    /// Runs `work` with a Kafka client on a machine of its own, and returns its result.
    pub(super) fn with_client<T: 'static>(&mut self, work: impl AsyncFnOnce(Client) -> T + 'static) -> T {
        let bootstrap = self.ledger.brokers().map(|id| format!("b{id}:{PORT}")).collect();
        let config = ClientConfig { bootstrap, ..ClientConfig::default() };
        self.harness.run(CLIENT, TASK_TIME_MAX, async move { work(Client::new(config)).await })
    }
}

/// Runs a broker until it is told to stop. Its console gets requests until the stop has ended.
async fn serve(id: i32, ledger: Rc<Ledger>, control: &ServerControl<Rc<Api>>) {
    let (number, seeds) = (id.to_string(), Vec::from_iter(ledger.brokers()));
    let settings = [&[("node.id", &*number)], &SETTINGS[..]].concat();
    let options = options(&host(id), &settings, Some(peering(id, &seeds)), FormatLevel::NEWEST);
    let broker = ailurus_broker::Broker::start(options).await.unwrap();
    control.offer(Rc::new(Api::new(id, broker.console().application().unwrap(), ledger)));
    control.until_stop().await;
    broker.stop().await;
    let api = control.withdraw().unwrap();
    while Rc::strong_count(&api) > 1 {
        rt::sleep(Duration::from_millis(10)).await;
    }
}
