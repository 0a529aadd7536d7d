//! Compares the state of the cluster with a model on the simulated machine. Two clients change
//! topics, replicas, settings and producer ids from random shards, the power fails at a random
//! step, and the broker restarts with another number of shards. Then every acknowledged change must
//! be present, a change in progress may be present or not, and all shards must agree. Each replica
//! on this broker is open on exactly one shard, and nothing remains of removed replicas.
//!
//! A second broker is registered, but does not run. So some partitions are placed elsewhere, and
//! replicas leave this broker and return to it.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::{
    Command, ConfigChange, ConfigResource, HowToAlter, MorePartitions, Reply, TopicRef,
};
use ailurus_cluster::controller::orders::Order;
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::brokers::BrokerRegistration;
use ailurus_cluster::metadata::change::{CONTROLLER, CONTROLLER_REPLICA, Snapshot, StoredReplica, TopicSnapshot};
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_cluster::{ClusterOptions, ClusterShard, node};
use ailurus_model::{DirectoryId, NodeId, PartitionId, Revision, ShardId, TopicId, TopicIdPartition};
use ailurus_rt::sim::{Dice, Outcome, Sim, SimConfig, seeds};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{AlterOperation, Alteration, BrokerSettings};
use ailurus_storage::StorageConfig;

const CLIENTS: usize = 2;
const LIVES: u64 = 6;
const OPS_PER_LIFE: u32 = 15;
/// Approximate number of steps in a run without a crash.
const STEPS: u64 = 3_000;
const RETENTION: &str = "retention.ms";
const BROKER_RETENTION: &str = "log.retention.ms";
const RETENTION_DEFAULT: i64 = 7 * 24 * 3_600_000;

#[derive(Clone, Debug)]
enum Op {
    Create { name: String, partitions: usize, retention: Option<i64> },
    Delete { name: String },
    Grow { name: String, partitions: usize },
    Place { name: String, partition: usize, brokers: Vec<i32> },
    AlterTopic { name: String, retention: Option<i64> },
    AlterBroker { retention: Option<i64> },
    ReserveIds(i64),
}

/// The topics, settings and producer ids that one client has created.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
struct Model {
    /// The brokers of each partition, and the retention time, by topic name.
    topics: BTreeMap<String, (Vec<Vec<i32>>, Option<i64>)>,
    retention: Option<i64>,
    producer_ids: i64,
}

impl Model {
    fn apply(&mut self, op: &Op) {
        match op.clone() {
            Op::Create { name, partitions, retention } => {
                self.topics.entry(name).or_insert((spread(partitions), retention));
            }
            Op::Delete { name } => {
                self.topics.remove(&name);
            }
            Op::Grow { name, partitions } => {
                // The new partitions have one replica, so the first one must have one, too.
                if let Some((now, _)) = self.topics.get_mut(&name).filter(|(now, _)| now[0].len() == 1) {
                    now.extend(spread(partitions.saturating_sub(now.len())));
                }
            }
            Op::Place { name, partition, brokers } => {
                if let Some(now) = self.topics.get_mut(&name).and_then(|(now, _)| now.get_mut(partition)) {
                    *now = brokers;
                }
            }
            Op::AlterTopic { name, retention } => {
                if let Some((_, now)) = self.topics.get_mut(&name) {
                    *now = retention;
                }
            }
            Op::AlterBroker { retention } => self.retention = retention,
            Op::ReserveIds(count) => self.producer_ids += count,
        }
    }

    /// Extracts the topics and settings of `client` from the state.
    fn seen(snapshot: &Snapshot, client: usize) -> Model {
        let own = snapshot.topics.iter().filter(|topic| topic.name.starts_with(&prefix(client)));
        let topics = own.map(|topic| {
            let retention = topic.configs.iter().find(|(name, _)| name == RETENTION);
            let brokers = |replicas: &[StoredReplica]| replicas.iter().map(|replica| replica.broker).collect();
            let partitions = topic.partitions.iter().map(|partition| brokers(&partition.replicas)).collect();
            (topic.name.clone(), (partitions, retention.map(|(_, value)| value.parse().unwrap())))
        });
        let of_broker = snapshot.broker_configs.iter().find(|(node, ..)| *node == broker(client).map(|node| node.0));
        Model {
            topics: topics.collect(),
            retention: of_broker.map(|(_, _, value)| value.parse().unwrap()),
            producer_ids: if client == 0 { snapshot.next_producer_id } else { 0 },
        }
    }
}

/// Returns the brokers of new partitions: one replica each, in turn on both brokers.
fn spread(partitions: usize) -> Vec<Vec<i32>> {
    (0..partitions).map(|place| vec![1 + place as i32 % 2]).collect()
}

fn prefix(client: usize) -> String {
    format!("c.{client}_")
}

/// The first client alters the settings of all brokers, the second client those of this broker.
fn broker(client: usize) -> Option<NodeId> {
    (client > 0).then_some(NodeId(1))
}

/// Knowledge of the clients, which survives every crash.
#[derive(Default)]
struct World {
    models: [Model; CLIENTS],
    under_way: [Option<Op>; CLIENTS],
    /// Every replica id that was ever seen, with its partition and broker.
    replicas: BTreeMap<u64, (u128, usize, i32)>,
    /// The replica ids of each client's topics when the client last looked.
    present: [BTreeSet<u64>; CLIENTS],
    /// Replica ids of removed replicas.
    removed: BTreeSet<u64>,
}

impl World {
    /// Checks that each replica id belongs to one placement of one partition on one broker.
    fn check_replica_ids(&mut self, snapshot: &Snapshot, client: usize) {
        let mut present = BTreeSet::new();
        for topic in snapshot.topics.iter().filter(|topic| topic.name.starts_with(&prefix(client))) {
            for (number, partition) in topic.partitions.iter().enumerate() {
                for StoredReplica { broker, id } in &partition.replicas {
                    let placement = (topic.id, number, *broker);
                    assert_eq!(*self.replicas.entry(*id).or_insert(placement), placement, "a replica id is given once");
                    assert!(present.insert(*id) && !self.removed.contains(id), "replica {id} was removed and returned");
                }
            }
        }
        let before = std::mem::replace(&mut self.present[client], present);
        self.removed.extend(before.difference(&self.present[client]));
    }
}

type Shared = Rc<RefCell<World>>;

fn choose(client: usize) -> Op {
    let name = || format!("{}{}", prefix(client), rt::random_below(4));
    let retention = || (rt::random_below(3) > 0).then(|| 1_000_000 + rt::random_below(5) as i64);
    match rt::random_below(11) {
        0..3 => Op::Create { name: name(), partitions: 1 + rt::random_below(4) as usize, retention: retention() },
        3..5 => Op::Delete { name: name() },
        5 => Op::Grow { name: name(), partitions: 1 + rt::random_below(8) as usize },
        6 => Op::AlterTopic { name: name(), retention: retention() },
        7 => Op::AlterBroker { retention: retention() },
        8 | 9 => {
            let brokers = [vec![1], vec![2], vec![1, 2], vec![2, 1]][rt::random_below(4) as usize].clone();
            Op::Place { name: name(), partition: rt::random_below(3) as usize, brokers }
        }
        _ if client == 0 => Op::ReserveIds(1 + rt::random_below(100) as i64),
        _ => Op::Delete { name: name() },
    }
}

fn command(op: Op, client: usize, state: &ClusterState) -> Command {
    let alter = |resource, name: &str, retention: Option<i64>| {
        let operation = if retention.is_some() { AlterOperation::Set } else { AlterOperation::Delete };
        let value = retention.map(|value| value.to_string());
        let how = HowToAlter::Incremental(vec![Alteration { name: name.into(), operation, value }]);
        Command::AlterConfigs(vec![ConfigChange { resource, how }])
    };
    match op {
        Op::Create { name, partitions, retention } => {
            let configs = retention.map(|value| (RETENTION.to_string(), value.to_string())).into_iter().collect();
            let assignments = (0..).zip(spread(partitions)).collect();
            Command::CreateTopics(vec![NewTopic { name, assignments, configs, ..NewTopic::default() }])
        }
        Op::Delete { name } => Command::DeleteTopics(vec![TopicRef::Name(name)]),
        Op::Grow { name, partitions } => {
            let assignments = state.topic(&name).map(|topic| spread(partitions.saturating_sub(topic.partitions.len())));
            Command::CreatePartitions(vec![MorePartitions { name, count: partitions as i32, assignments }])
        }
        Op::Place { name, partition, brokers } => {
            let topic = state.topic(&name).map_or(TopicId::NONE, |topic| topic.id);
            let partition = TopicIdPartition { topic, partition: PartitionId(partition as i32) };
            // No leader can complete a move to a broker that does not run, so the command ends it,
            // too. It cannot know its own revision exactly, because the other clients send commands
            // as well.
            let ends = (1..=100).map(|later| Order::End(partition, Revision(state.revision().0 + later)));
            Command::Orders(
                [Order::Place(partition, brokers.into_iter().map(NodeId).collect())].into_iter().chain(ends).collect(),
                0,
            )
        }
        Op::AlterTopic { name, retention } => alter(ConfigResource::Topic(name), RETENTION, retention),
        Op::AlterBroker { retention } => alter(ConfigResource::Broker(broker(client)), BROKER_RETENTION, retention),
        Op::ReserveIds(count) => Command::ReserveProducerIds(count),
    }
}

async fn boot() -> Sharded<ClusterShard> {
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    let settings = Arc::new(BrokerSettings::default());
    node::start(ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings,
        storage: StorageConfig::tiny("/data"),
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    })
    .await
    .unwrap()
}

/// Runs one client. It sends each command to a random shard, whose state must contain the result
/// when the command is answered.
async fn client(cluster: Sharded<ClusterShard>, world: Shared, client: usize) {
    for _ in 0..OPS_PER_LIFE {
        let op = choose(client);
        world.borrow_mut().under_way[client] = Some(op.clone());
        let shard = ShardId(rt::random_below(u64::from(rt::shard_count())) as u16);
        let asked = op.clone();
        let ask = move |local: Rc<ClusterShard>| async move {
            let asked = command(asked, client, &local.state());
            let reply = local.submit(asked).await.unwrap();
            (reply, local.state().snapshot())
        };
        let (reply, seen) = cluster.on_async(shard, Lane::Kafka, ask).await;
        let mut world = world.borrow_mut();
        if let Reply::ProducerIds(first) = reply {
            assert_eq!(first, world.models[client].producer_ids, "ids are given once, and none is left out");
        }
        world.models[client].apply(&op);
        world.under_way[client] = None;
        assert_eq!(Model::seen(&seen, client), world.models[client], "shard {shard} was just informed of {op:?}");
        world.check_replica_ids(&seen, client);
    }
}

/// Registers a broker that does not run.
async fn register_other_broker(cluster: Sharded<ClusterShard>) {
    let (broker, directory) = (NodeId(2), Some(DirectoryId(2)));
    let registration = BrokerRegistration { broker, directory, endpoints: vec![], address: None, rack: None };
    cluster.local().submit(Command::RegisterBroker(registration.announcing(&Default::default()))).await.unwrap();
}

/// The state of one shard as seen by its clients.
struct Look {
    snapshot: Snapshot,
    /// The shard of each partition on this broker, by topic and partition id, and whether the
    /// partition has a leader unless it needs the other broker for this.
    places: BTreeMap<(u128, usize), (Option<ShardId>, bool)>,
    /// The retention time of each topic. `open` has that of each partition that is open on this
    /// shard.
    retention: BTreeMap<String, i64>,
    open: BTreeMap<(u128, usize), i64>,
    /// Replica ids of the logs on this shard.
    logs: BTreeSet<u64>,
}

fn look(cluster: &ClusterShard) -> Look {
    let state = cluster.state();
    let key = |at: ailurus_model::TopicIdPartition| (at.topic.0, at.partition.0 as usize);
    let partitions = state.topics().flat_map(|topic| topic.iter().map(|(at, _)| at));
    let open = cluster.partitions().into_iter().map(|open| (key(open.id()), open.config().retention_ms));
    let retention = state.topics().map(|topic| (topic.name.to_string(), cluster.topic_config(topic).retention_ms));
    let is_led = |at| {
        let placed = state.partition(at).unwrap();
        let is_alone = matches!(placed.founders(), [only] if placed.replica_on(cluster.node()) == Some(only.id));
        cluster.leader(at).is_some() == is_alone
    };
    Look {
        snapshot: state.snapshot(),
        places: partitions.map(|at| (key(at), (cluster.shard_of(at), is_led(at)))).collect(),
        retention: retention.collect(),
        open: open.collect(),
        logs: cluster.storage().logs().iter().map(|log| log.id().replica.0).collect(),
    }
}

/// Waits until the actual state equals the desired state, and returns the view of each shard.
async fn until_reconciled(cluster: Sharded<ClusterShard>) -> Vec<Look> {
    for _ in 0..1_000 {
        let looks = cluster.map(Lane::Kafka, |local: &Rc<ClusterShard>| look(local)).await;
        let led = looks.iter().all(|look| look.places.values().all(|(_, led)| *led));
        let desired = looks[0].places.values().filter(|(shard, _)| shard.is_some()).count();
        let open: usize = looks.iter().map(|look| look.open.len()).sum();
        let logs: usize = looks.iter().map(|look| look.logs.len()).sum();
        if led && open == desired && logs == desired + 1 {
            return looks;
        }
        rt::sleep(Duration::from_millis(10)).await;
    }
    panic!("ten seconds after the last command not every partition is where it is desired, and known to be led");
}

async fn check(cluster: Sharded<ClusterShard>, world: &Shared) {
    let looks = until_reconciled(cluster).await;
    compare_state(&looks, &mut world.borrow_mut());
    compare_partitions(&looks, &world.borrow());
    let desired = desired_dirs(&looks[0].snapshot);
    let left = log_dirs().await;
    assert!(left.is_subset(&desired), "{left:?} is more than {desired:?}");
}

/// Compares the state with the model. Acknowledged changes must be present. A change in progress
/// may be present or not.
fn compare_state(looks: &[Look], world: &mut World) {
    for client in 0..CLIENTS {
        let seen = Model::seen(&looks[0].snapshot, client);
        if let Some(op) = world.under_way[client].take().filter(|_| seen != world.models[client]) {
            world.models[client].apply(&op);
        }
        assert_eq!(seen, world.models[client], "client {client}");
        world.check_replica_ids(&looks[0].snapshot, client);
    }
    for (shard, look) in looks.iter().enumerate() {
        assert_eq!(look.snapshot, looks[0].snapshot, "shard {shard}");
        assert_eq!(look.places, looks[0].places, "shard {shard}");
    }
}

/// Checks that every partition of this broker is open on the shard that all shards name, and only
/// there, with the settings of its topic.
fn compare_partitions(looks: &[Look], world: &World) {
    let defaults = [world.models[1].retention, world.models[0].retention, Some(RETENTION_DEFAULT)];
    let default = defaults.into_iter().flatten().next().unwrap();
    for (shard, look) in looks.iter().enumerate() {
        for topic in &look.snapshot.topics {
            let own = world.models.iter().find_map(|model| model.topics.get(&topic.name)?.1);
            let retention = own.unwrap_or(default);
            assert_eq!(look.retention[&topic.name], retention, "shard {shard}: {}", topic.name);
            for (number, partition) in topic.partitions.iter().enumerate() {
                let at = (topic.id, number);
                let here = look.places[&at].0 == Some(ShardId(shard as u16));
                let open = here.then_some(retention);
                assert_eq!(look.open.get(&at).copied(), open, "shard {shard}: {}-{number}", topic.name);
                let replica = partition.replicas.iter().find(|replica| replica.broker == 1);
                let is_open = replica.is_some_and(|replica| look.logs.contains(&replica.id));
                assert_eq!(is_open, here, "shard {shard}: {}-{number}", topic.name);
            }
        }
    }
}

/// Returns the directories of the logs of all replicas on this broker and of the controller.
fn desired_dirs(snapshot: &Snapshot) -> BTreeSet<String> {
    let of_topic = |topic: &TopicSnapshot| {
        let replicas = topic.partitions.iter().enumerate().flat_map(|(number, partition)| {
            let here = partition.replicas.iter().filter(|replica| replica.broker == 1);
            here.map(move |replica| format!("{}/{number}-{}", TopicId(topic.id), replica.id))
        });
        replicas.collect::<Vec<_>>()
    };
    let users = snapshot.topics.iter().flat_map(of_topic);
    users.chain([format!("{}/{}-{CONTROLLER_REPLICA}", CONTROLLER.topic, CONTROLLER.partition)]).collect()
}

/// Returns the directories of all logs, as `<topic id>/<partition>-<replica id>`.
async fn log_dirs() -> BTreeSet<String> {
    let topics = Path::new("/data/topics");
    let mut found = BTreeSet::new();
    for topic in rt::fs::read_dir(topics).await.unwrap() {
        // The directory may have been removed since it was listed.
        for log in rt::fs::read_dir(&topics.join(&topic.name)).await.unwrap_or_default() {
            found.insert(format!("{}/{}", topic.name.display(), log.name.display()));
        }
    }
    found
}

async fn life(world: Shared, in_order: bool) {
    let cluster = boot().await;
    check(cluster, &world).await;
    register_other_broker(cluster).await;
    let clients = (0..CLIENTS).map(|id| rt::spawn(rt::TaskClass::Kafka, client(cluster, world.clone(), id)));
    for client in clients.collect::<Vec<_>>() {
        client.await;
    }
    if in_order {
        until_reconciled(cluster).await;
        // Directories are removed shortly after the logs.
        rt::sleep(Duration::from_secs(1)).await;
        check(cluster, &world).await;
        node::stop(cluster).await;
    }
}

fn lives(seed: u64) {
    let world = Shared::default();
    let mut dice = Dice::new(seed);
    let mut sim = Sim::new(seed, SimConfig { shards: 1 + dice.below(4) as u16, ..SimConfig::default() });
    for number in 0..LIVES {
        let (last, in_order) = (number + 1 == LIVES, dice.below(2) == 0);
        if !last && dice.below(3) > 0 {
            sim.crash_after(1 + dice.below(STEPS));
        }
        let in_life = world.clone();
        match sim.run(move || life(in_life, in_order || last)) {
            // The run ended right after its last reply, without a clean stop.
            Outcome::Finished(()) if !in_order && !last => sim.crash(),
            Outcome::Finished(()) | Outcome::Crashed => {}
            other => panic!("run {number} ended unexpectedly: {other:?}"),
        }
        sim.set_shards(1 + dice.below(4) as u16);
    }
}

#[test]
fn every_shard_shows_all_acknowledged_changes() {
    for seed in seeds(40) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| lives(seed))) {
            eprintln!("seed {seed}");
            std::panic::resume_unwind(panic);
        }
    }
}
