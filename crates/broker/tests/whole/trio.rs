//! Three brokers on simulated machines, and a fourth machine on which a test runs as their client.
//! Broker N is on the machine `bN`, in the rack `rN`.

use std::net::Ipv4Addr;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_client::{Client, ClientConfig, ClientError, Target};
use ailurus_cluster::metadata::brokers::Address;
use ailurus_cluster::{INVITATION_TIME_MAX, Peering, Rescue, node};
use ailurus_model::ShardId;
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_rt::sim::{MachineConfig, MachineId, Outcome, World};
use ailurus_wire::Request;

use super::harness::{CLIENT, Harness, Remote, host};
use super::{Broker, PORT};

const CLUSTER_PORT: u16 = 7000;
/// The limit of virtual time for the start of the brokers and the test together.
const TIME_MAX: Duration = Duration::from_secs(90);

type Settings = &'static [(&'static str, &'static str)];

/// The running brokers, through which a test causes faults.
pub(super) type Trio = Remote<Broker>;

/// Runs `test` once all brokers have started with `settings`, with a few seeds.
pub(super) fn on_three<F: Future<Output = ()> + 'static>(
    settings: Settings,
    test: impl Fn(Trio) -> F + Copy + 'static,
) {
    for seed in 0..2 {
        let mut harness = Harness::new(seed);
        (1..=3).for_each(|id| start(&mut harness, id, settings, &[1, 2, 3]));
        let deadline = harness.world.now() + TIME_MAX;
        harness.until_serving(&[1, 2, 3], TIME_MAX).unwrap();
        harness.world.run_for(Duration::from_millis(500));
        harness.add_machine(CLIENT, MachineConfig::default());
        harness.run_remote(deadline, async move |trio| test(trio).await);
    }
}

fn address(broker: i32) -> Address {
    Address { host: host(broker), port: CLUSTER_PORT }
}

pub(super) fn peering(id: i32, seeds: &[i32]) -> Peering {
    Peering {
        listen: (Ipv4Addr::UNSPECIFIED, CLUSTER_PORT).into(),
        is_closed_if_alone: false,
        advertised: address(id),
        seeds: seeds.iter().copied().map(address).collect(),
        replication: Default::default(),
        protection: Default::default(),
        invitation_wait: INVITATION_TIME_MAX,
        retry_pause: ailurus_cluster::RETRY_PAUSE,
        on_wait: Default::default(),
        rescue: Rescue::No,
    }
}

fn start(harness: &mut Harness<Broker>, id: i32, settings: Settings, seeds: &'static [i32]) {
    harness.start_server(&host(id), async move |control| {
        let (number, rack) = (id.to_string(), format!("r{id}"));
        let settings = [&[("node.id", &*number), ("broker.rack", &*rack)], settings].concat();
        let mut peering = peering(id, seeds);
        if let Some((_, ms)) = settings.iter().find(|(name, _)| *name == "raft.election.timeout.ms") {
            peering.replication.election_timeout = Duration::from_millis(ms.parse().unwrap());
        }
        control.offer(Broker::start_as(&host(id), &settings, Some(peering)).await);
        control.until_stop().await;
    });
}

impl Trio {
    /// Calls `change` with the machine of `broker`.
    pub(super) fn on_machine(&self, broker: i32, change: impl FnOnce(&mut World, MachineId) + 'static) {
        self.change_machine(host(broker), change);
    }

    /// Calls `work` on the first shard of `broker`.
    fn enter(&self, broker: i32, work: impl FnOnce(Broker) + 'static) {
        self.change(move |harness| {
            let (machine, broker) = (harness.machine(&host(broker)), harness.servers[&host(broker)].service().unwrap());
            harness.world.enter(machine, ShardId(0), || work(broker)).unwrap();
        });
    }

    /// Runs `work` as a task on the first shard of `broker`, and waits for its end.
    pub(super) async fn run_on(&self, broker: i32, work: impl AsyncFnOnce(Broker) + 'static) {
        let (sender, ended) = oneshot::channel();
        self.enter(broker, move |broker| {
            let task = async move {
                work(broker).await;
                _ = sender.send(());
            };
            rt::spawn(rt::TaskClass::Admin, task).detach();
        });
        ended.await.unwrap();
    }

    pub(super) fn kill(&self, broker: i32) {
        self.on_machine(broker, World::kill);
    }

    /// Waits until the process of `broker` has ended because of its decommission. A request cannot
    /// tell this: if the machine then loses its power, neither an answer nor an error arrives.
    pub(super) async fn until_left(&self, broker: i32) {
        loop {
            let (sender, outcome) = oneshot::channel();
            self.change(move |harness| _ = sender.send(harness.servers[&host(broker)].outcome()));
            if let Some(outcome) = outcome.await.unwrap() {
                return assert_eq!(outcome, Outcome::Fatal(rt::Fatal::Decommissioned));
            }
            rt::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Starts a broker again, with default settings and these seeds.
    pub(super) fn start(&self, broker: i32, seeds: &'static [i32]) {
        self.start_with(broker, &[], seeds);
    }

    /// Starts a broker again, with these settings and seeds.
    pub(super) fn start_with(&self, broker: i32, settings: Settings, seeds: &'static [i32]) {
        self.change(move |harness| start(harness, broker, settings, seeds));
    }

    /// Cuts `broker` off from the `others`. Clients still reach all of them.
    pub(super) fn cut(&self, broker: i32, others: &[i32]) {
        for &other in others {
            self.change(move |harness| {
                let [one, other] = [broker, other].map(|id| harness.machine(&host(id)));
                harness.world.network().cut(one, other);
            });
        }
    }

    pub(super) fn heal(&self) {
        self.change(|harness| harness.world.network().heal());
    }

    /// Returns the result of `look` at the replica of a topic's first partition on `broker`.
    pub(super) async fn look_at<T: 'static>(&self, broker: i32, topic: &'static str, look: fn(&Partition) -> T) -> T {
        let (sender, found) = oneshot::channel();
        self.enter(broker, move |broker| {
            _ = sender.send(look(&broker.cluster.local().partition(broker.target(topic, 0)).unwrap()));
        });
        found.await.unwrap()
    }

    /// Lets `broker` send a command to the controller, without waiting for the reply.
    pub(super) fn submit(&self, broker: i32, command: ailurus_cluster::controller::command::Command) {
        self.enter(broker, move |broker| {
            let send = async move { drop(broker.cluster.local().submit(command).await) };
            rt::spawn(rt::TaskClass::Cluster, send).detach();
        });
    }

    /// Lets `broker` begin to hand all its leaderships over, as before a stop.
    pub(super) fn hand_over(&self, broker: i32) {
        self.enter(broker, |broker| rt::spawn(rt::TaskClass::Cluster, node::hand_over(broker.cluster)).detach());
    }
}

/// Sends a request to one broker on a new connection.
pub(super) async fn try_call<R: Request>(broker: i32, version: i16, request: &R) -> Result<R::Response, ClientError> {
    let client = Client::new(ClientConfig { bootstrap: vec![format!("b{broker}:{PORT}")], ..ClientConfig::default() });
    client.call_in(Target::Any, version..=version, request).await
}

pub(super) async fn call<R: Request>(broker: i32, version: i16, request: &R) -> R::Response {
    try_call(broker, version, request).await.unwrap()
}
