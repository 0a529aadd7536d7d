//! Three brokers on simulated machines, and a fourth machine on which a test runs as their client.
//! Broker N is on the machine `bN`, in the rack `rN`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_client::{Client, ClientConfig, ClientError, Target};
use ailurus_cluster::metadata::brokers::Address;
use ailurus_cluster::{INVITATION_TIME_MAX, Peering, Rescue, node};
use ailurus_model::{PartitionId, ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_rt::sim::{MachineConfig, MachineId, Outcome, World, WorldConfig};
use ailurus_wire::Request;

use super::{Broker, PORT};

const CLUSTER_PORT: u16 = 7000;

type Settings = &'static [(&'static str, &'static str)];
type Change = Box<dyn FnOnce(&mut World)>;

/// The running brokers, through which a test causes faults.
#[derive(Default)]
pub(super) struct Trio {
    brokers: RefCell<BTreeMap<i32, (MachineId, Broker)>>,
    /// Made before the next step, because the world can only be changed from outside.
    changes: RefCell<Vec<Change>>,
}

/// Runs `test` once all brokers have started with `settings`, with a few seeds.
pub(super) fn on_three<F: Future<Output = ()> + 'static>(
    settings: Settings,
    test: impl Fn(Rc<Trio>) -> F + Copy + 'static,
) {
    for seed in 0..2 {
        let (mut world, trio) = (World::new(seed, WorldConfig::default()), Rc::new(Trio::default()));
        for id in 1..=3 {
            let machine = world.add_machine(MachineConfig { name: format!("b{id}"), ..MachineConfig::default() });
            let trio = trio.clone();
            world.start(machine, move || serve(trio, id, machine, settings, &[1, 2, 3]));
        }
        let deadline = world.now() + Duration::from_secs(90);
        assert!(world.run_until(deadline, || trio.brokers.borrow().len() == 3), "the brokers start");
        world.run_for(Duration::from_millis(500));
        let client = world.add_machine(MachineConfig { name: "client".into(), ..MachineConfig::default() });
        let shared = trio.clone();
        let run = world.start(client, move || test(shared));
        while run.is_running() {
            let needs_attention = || !run.is_running() || !trio.changes.borrow().is_empty();
            assert!(world.run_until(deadline, needs_attention), "the test ends in time");
            trio.changes.take().into_iter().for_each(|change| change(&mut world));
        }
        assert_eq!(run.outcome(), Some(Outcome::Finished(())));
    }
}

fn address(broker: i32) -> Address {
    Address { host: format!("b{broker}"), port: CLUSTER_PORT }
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

async fn serve(trio: Rc<Trio>, id: i32, machine: MachineId, settings: Settings, seeds: &[i32]) {
    let (number, rack) = (id.to_string(), format!("r{id}"));
    let settings = [&[("node.id", &*number), ("broker.rack", &*rack)], settings].concat();
    let broker = Broker::start_as(&address(id).host, &settings, Some(peering(id, seeds))).await;
    trio.brokers.borrow_mut().insert(id, (machine, broker));
    std::future::pending::<()>().await;
}

impl Trio {
    fn change(&self, change: impl FnOnce(&mut World) + 'static) {
        self.changes.borrow_mut().push(Box::new(change));
    }

    /// Calls `change` with the machine of `broker`.
    pub(super) fn on_machine(&self, broker: i32, change: impl FnOnce(&mut World, MachineId) + 'static) {
        let (machine, _) = self.brokers.borrow()[&broker];
        self.change(move |world| change(world, machine));
    }

    pub(super) fn kill(&self, broker: i32) {
        self.on_machine(broker, World::kill);
    }

    /// Starts a broker again, with default settings and these seeds.
    pub(super) fn start(self: &Rc<Self>, broker: i32, seeds: &'static [i32]) {
        let trio = self.clone();
        self.on_machine(broker, move |world, machine| {
            world.start(machine, move || serve(trio, broker, machine, &[], seeds));
        });
    }

    /// Cuts `broker` off from the `others`. Clients still reach all of them.
    pub(super) fn cut(&self, broker: i32, others: &[i32]) {
        for other in others {
            let [one, other] = [broker, *other].map(|id| self.brokers.borrow()[&id].0);
            self.change(move |world| world.network().cut(one, other));
        }
    }

    pub(super) fn heal(&self) {
        self.change(|world| world.network().heal());
    }

    /// Returns the result of `look` at the replica of a topic's first partition on `broker`.
    pub(super) async fn look_at<T: 'static>(&self, broker: i32, topic: &'static str, look: fn(&Partition) -> T) -> T {
        let ((machine, broker), (sender, found)) = (self.brokers.borrow()[&broker], oneshot::channel());
        let on_shard = move || {
            let cluster = broker.cluster.local();
            let topic = cluster.state().topic(topic).unwrap().id;
            look(&cluster.partition(TopicIdPartition { topic, partition: PartitionId(0) }).unwrap())
        };
        self.change(move |world| _ = sender.send(world.enter(machine, ShardId(0), on_shard).unwrap()));
        found.await.unwrap()
    }

    /// Lets `broker` send a command to the controller, without waiting for the reply.
    pub(super) fn submit(&self, broker: i32, command: ailurus_cluster::controller::command::Command) {
        let (machine, broker) = self.brokers.borrow()[&broker];
        let send = async move { drop(broker.cluster.local().submit(command).await) };
        let begin = move || rt::spawn(rt::TaskClass::Cluster, send).detach();
        self.change(move |world| world.enter(machine, ShardId(0), begin).unwrap());
    }

    /// Lets `broker` begin to hand all its leaderships over, as before a stop.
    pub(super) fn hand_over(&self, broker: i32) {
        let (machine, broker) = self.brokers.borrow()[&broker];
        let begin = move || rt::spawn(rt::TaskClass::Cluster, node::hand_over(broker.cluster)).detach();
        self.change(move |world| world.enter(machine, ShardId(0), begin).unwrap());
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
