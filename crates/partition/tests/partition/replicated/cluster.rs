//! Several simulated brokers, which a test controls from outside. Brokers and logs are numbered
//! from 0. Time passes only within the methods of [`Cluster`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_model::{Acks, FormatLevel, NodeId, Offset, ReplicaId, ShardId, Term, Voter};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, Partition};
use ailurus_replica::{AckOutcome, Receipt, Replica, ReplicaHost, ReplicaRole, ReplicaSet, ReplicationConfig};
use ailurus_rt as rt;
use ailurus_rt::sim::{DiskFaults, MachineConfig, MachineId, World, WorldConfig};
use ailurus_storage::{DataDir, LogConfig, StorageConfig, StorageError};

use super::broker::{self, Placed, Shard};
use super::by_hand::{ByHand, Packet, Wire};
use super::records::{Batch, Content};

pub(crate) const MS: Duration = Duration::from_millis(1);
pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// The time after which a test gives up waiting.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// The result of a task, once the task has ended.
pub(crate) type Pending<T> = Rc<Cell<Option<T>>>;

/// The way in which messages travel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Net {
    ByHand,
    Rpc,
}

/// The configuration of a cluster.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) net: Net,
    pub(crate) nodes: usize,
    /// The first brokers hold the replicas of each new log. Broker 0 is the first founder.
    pub(crate) founders: usize,
    pub(crate) logs: usize,
    pub(crate) log: LogConfig,
    pub(crate) storage: StorageConfig,
    pub(crate) replica: ReplicationConfig,
    /// The time for which the storage of a starting broker runs before its replicas are opened.
    pub(crate) opening_delay: Option<Duration>,
    /// The format level that the storage is told after each start.
    pub(crate) level: Option<FormatLevel>,
}

impl Setup {
    /// Returns three brokers with one log, whose records are all kept.
    pub(crate) fn new(net: Net) -> Setup {
        let storage =
            StorageConfig { housekeeping_interval: 500 * MS, clean_interval: 200 * MS, ..StorageConfig::tiny("/data") };
        let log = LogConfig { segment_bytes: 4 << 10, shares_start: true, ..LogConfig::keeping() };
        Setup {
            net,
            nodes: 3,
            founders: 3,
            logs: 1,
            log,
            storage,
            replica: ReplicationConfig::tiny(),
            opening_delay: None,
            level: None,
        }
    }

    /// Lets the logs be compacted as often as possible.
    pub(crate) fn compacted(self, delete_retention_ms: i64) -> Setup {
        Setup {
            log: LogConfig { compact: true, delete_retention_ms, min_cleanable_dirty_permille: 1, ..self.log },
            ..self
        }
    }
}

struct Node {
    machine: MachineId,
    shard_count: u16,
    /// Empty while the broker does not run.
    shards: Vec<Weak<Shard>>,
    placed: BTreeMap<usize, Placed>,
}

/// The brokers of a test.
pub(crate) struct Cluster {
    pub(crate) world: World,
    pub(crate) wire: Rc<RefCell<Wire>>,
    pub(crate) setup: Setup,
    nodes: Vec<Node>,
    replica_ids: u64,
    /// The leaders that were seen, by log and term.
    leaders: BTreeMap<(usize, Term), ReplicaId>,
}

/// Brokers and replicas.
impl Cluster {
    /// Starts all brokers, and waits until broker 0 leads all logs.
    pub(crate) fn new(seed: u64, setup: Setup) -> Cluster {
        let mut world = World::new(seed, WorldConfig::default());
        let node = |node| {
            let disk = DiskFaults { latency: MS / 4, ..DiskFaults::default() };
            let machine =
                world.add_machine(MachineConfig { name: broker::name(node), disk, ..MachineConfig::default() });
            world.disk(machine).create_dir_all("/data").unwrap();
            world.disk(machine).sync_fs().unwrap();
            let shard_count = if setup.net == Net::Rpc { 2 } else { 1 };
            Node { machine, shard_count, shards: Vec::new(), placed: BTreeMap::new() }
        };
        let (nodes, wire) = ((0..setup.nodes).map(node).collect(), Rc::new(RefCell::new(Wire::new(seed))));
        let mut cluster = Cluster { world, wire, setup, nodes, replica_ids: 0, leaders: BTreeMap::new() };
        (0..cluster.setup.nodes).for_each(|node| cluster.start(node));
        for log in 0..cluster.setup.logs {
            let founders: Vec<Voter> = (0..cluster.setup.founders).map(|node| cluster.new_voter(node)).collect();
            founders.iter().rev().for_each(|founder| cluster.place(*founder, log, &founders));
        }
        (0..cluster.setup.logs).for_each(|log| assert_eq!(cluster.until_caught_up(log), 0, "the first founder leads"));
        cluster
    }

    pub(crate) fn start(&mut self, node: usize) {
        self.try_start(node).unwrap();
    }

    /// Starts a broker, and opens its replicas.
    pub(crate) fn try_start(&mut self, node: usize) -> Result<(), StorageError> {
        let Node { machine, shard_count, .. } = self.nodes[node];
        self.world.set_shards(machine, shard_count);
        self.world.start(machine, std::future::pending::<()>);
        let Setup { net, nodes, storage, replica, .. } = self.setup.clone();
        self.run_on(node, ShardId(0), async move { DataDir::open(&storage, shard_count).await.map(broker::keep) })?;
        let hosts = (net == Net::Rpc).then(|| self.run_on(node, ShardId(0), broker::connect(node, nodes, replica)));
        for shard in 0..shard_count {
            let (setup, by_hand) = (self.setup.clone(), ByHand::new(node, self.wire.clone()));
            let started = self.run_on(node, ShardId(shard), async move {
                let own = || Rc::new(ReplicaHost::new(NodeId(node as i32), setup.replica, Rc::new(by_hand.clone())));
                Shard::start(setup.storage, setup.level, hosts.map_or_else(own, |hosts| hosts.local()), by_hand).await
            })?;
            self.nodes[node].shards.push(started);
        }
        if let Some(delay) = self.setup.opening_delay {
            self.run_on(node, ShardId(0), async move { rt::sleep(delay).await });
        }
        self.nodes[node].placed.clone().into_keys().for_each(|log| self.open(node, log));
        Ok(())
    }

    /// Cuts the power of a broker.
    pub(crate) fn crash(&mut self, node: usize) {
        self.nodes[node].shards.clear();
        self.world.crash(self.machine(node));
    }

    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node].shards.clear();
        self.world.kill(self.machine(node));
    }

    /// Cuts the power of a broker, and starts it again.
    pub(crate) fn restart(&mut self, node: usize) {
        self.crash(node);
        self.start(node);
    }

    /// Starts a broker again without any of its replicas.
    pub(crate) fn set_aside(&mut self, node: usize) {
        self.crash(node);
        let config = self.setup.storage.clone();
        self.world.start(self.machine(node), std::future::pending::<()>);
        self.run_on(node, ShardId(0), async move { DataDir::set_aside(&config).await.unwrap() });
        self.nodes[node].placed.clear();
        self.restart(node);
    }

    /// Sets the number of shards of a broker that does not run.
    pub(crate) fn set_shards(&mut self, node: usize, count: u16) {
        assert!(!self.is_running(node) && self.setup.net == Net::Rpc);
        self.nodes[node].shard_count = count;
    }

    fn new_voter(&mut self, node: usize) -> Voter {
        self.replica_ids += 1;
        Voter { node: NodeId(node as i32), replica: ReplicaId(self.replica_ids) }
    }

    fn place(&mut self, Voter { node, replica }: Voter, log: usize, founders: &[Voter]) {
        self.nodes[node.0 as usize].placed.insert(log, Placed { replica, founders: founders.to_vec() });
        self.open(node.0 as usize, log);
    }

    fn open(&mut self, node: usize, log: usize) {
        let (shard, placed, config) =
            (self.shard(node, log), self.nodes[node].placed[&log].clone(), self.setup.log.clone());
        let is_alone = placed.founders.len() == 1;
        self.run_on(node, self.shard_id(node, log), async move { shard.open(log, placed, config).await });
        if is_alone && self.replica(node, log).members().iter().count() == 1 {
            self.run(node, log, async |partition| partition.lead().await.unwrap());
        }
    }

    /// Creates an empty replica that is not a member yet. It takes the place of an earlier one.
    pub(crate) fn add_replica(&mut self, node: usize, log: usize) {
        self.remove_replica(node, log);
        let voter = self.new_voter(node);
        self.place(voter, log, &[]);
    }

    pub(crate) fn remove_replica(&mut self, node: usize, log: usize) {
        if let Some(placed) = self.nodes[node].placed.remove(&log) {
            let shard = self.shard(node, log);
            self.run_on(node, self.shard_id(node, log), async move { shard.remove(log, placed.replica).await });
        }
    }
}

/// The state, as seen from outside.
impl Cluster {
    pub(crate) fn machine(&self, node: usize) -> MachineId {
        self.nodes[node].machine
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        !self.nodes[node].shards.is_empty()
    }

    fn shard_id(&self, node: usize, log: usize) -> ShardId {
        ShardId((node + log) as u16 % self.nodes[node].shard_count)
    }

    /// Returns the shard that owns a log.
    pub(crate) fn shard(&self, node: usize, log: usize) -> Rc<Shard> {
        self.nodes[node].shards[usize::from(self.shard_id(node, log).0)].upgrade().unwrap()
    }

    pub(crate) fn partition(&self, node: usize, log: usize) -> Option<Rc<Partition>> {
        let shard = self.nodes[node].shards.get(usize::from(self.shard_id(node, log).0))?;
        shard.upgrade().expect("the process has not ended itself").partitions.borrow().get(&log).cloned()
    }

    pub(crate) fn replica(&self, node: usize, log: usize) -> Rc<Replica> {
        self.partition(node, log).unwrap().replica().clone()
    }

    /// Iterates over the open replicas of a log, with their brokers.
    pub(crate) fn replicas(&self, log: usize) -> impl Iterator<Item = (usize, Rc<Replica>)> {
        (0..self.nodes.len()).filter_map(move |node| Some((node, self.partition(node, log)?.replica().clone())))
    }

    pub(crate) fn voter(&self, node: usize, log: usize) -> Voter {
        Voter { node: NodeId(node as i32), replica: self.nodes[node].placed[&log].replica }
    }

    /// Returns the broker that leads in the latest term.
    pub(crate) fn leader(&self, log: usize) -> Option<usize> {
        let leaders = self.replicas(log).filter(|(_, replica)| replica.role() == ReplicaRole::Leader);
        leaders.max_by_key(|(_, replica)| replica.term()).map(|(node, _)| node)
    }

    /// Returns whether the code has passed a mark of `rt::rare!` in the crate `replica`.
    pub(crate) fn has_reached(&self, mark: &str) -> bool {
        self.world.reached().contains_key(format!("replica: {mark}").as_str())
    }

    /// Returns the files in a directory and below it, in the order of their names.
    pub(crate) fn files(&mut self, node: usize, dir: PathBuf) -> Vec<PathBuf> {
        let entries = self.world.disk(self.machine(node)).read_dir(&dir).unwrap();
        let entries = entries.iter().filter(|entry| !entry.name.to_string_lossy().starts_with("set-aside"));
        let paths = entries.map(|entry| (entry.is_dir, dir.join(&entry.name)));
        paths.flat_map(|(is_dir, path)| if is_dir { self.files(node, path) } else { vec![path] }).collect()
    }

    pub(crate) fn segments(&mut self, node: usize) -> Vec<PathBuf> {
        let files = self.files(node, "/data".into()).into_iter();
        files.filter(|path| path.extension().is_some_and(|extension| extension == "log")).collect()
    }

    /// Describes all open replicas, for the message of a test that fails.
    pub(crate) fn describe(&self) -> String {
        let line = |(node, replica): (usize, Rc<Replica>)| {
            let (log, members) = (replica.log(), replica.members());
            let ids = |members: &[Voter]| members.iter().map(|member| member.replica.0).collect::<Vec<_>>();
            let state =
                (log.id().replica, replica.role(), replica.term(), ids(&members.voters), ids(&members.learners));
            let offsets = [replica.log_start(), log.drained().offset, replica.committed_end(), log.end_offset()];
            format!(
                "broker {node}: {state:?}, offsets {:?}, damage {:?}\n",
                offsets.map(|at| at.0),
                log.repair().known_damage()
            )
        };
        (0..self.setup.logs).flat_map(|log| self.replicas(log)).map(line).collect()
    }
}

/// Time and the network.
impl Cluster {
    /// Lets time pass, and checks that no term has two leaders.
    pub(crate) fn run_for(&mut self, duration: Duration) {
        let (deadline, wire) = (self.world.now() + duration, self.wire.clone());
        while self.world.now() < deadline {
            let (next, sent) = (wire.borrow().next_arrival().unwrap_or(deadline), wire.borrow().sent.len());
            self.world.run_until(next.min(deadline), || wire.borrow().sent.len() > sent);
            let now = self.world.now();
            std::iter::from_fn(|| wire.borrow_mut().take_arrived(now)).for_each(|packet| self.deliver(packet));
        }
        for log in 0..self.setup.logs {
            let seen: Vec<_> =
                self.replicas(log).filter_map(|(_, one)| Some((one.term(), one.leader()?.replica))).collect();
            for (term, leader) in seen {
                assert_eq!(*self.leaders.entry((log, term)).or_insert(leader), leader, "term {term} has two leaders");
            }
        }
    }

    pub(crate) fn deliver(&mut self, packet: Packet) {
        if self.is_running(packet.to) {
            let shard = self.shard(packet.to, 0);
            self.world.enter(self.machine(packet.to), ShardId(0), || shard.by_hand.receive(&shard.host, packet));
        }
    }

    /// Lets time pass until `look` returns a value.
    #[track_caller]
    pub(crate) fn until_some<T>(&mut self, mut look: impl FnMut(&mut Cluster) -> Option<T>) -> T {
        let begun = self.world.now();
        loop {
            if let Some(found) = look(self) {
                return found;
            }
            let waited = self.world.now() - begun;
            assert!(waited < WAIT_MAX, "no progress:\n{}", self.describe());
            self.run_for((waited / 4).clamp(MS / 2, 50 * MS));
        }
    }

    #[track_caller]
    pub(crate) fn until(&mut self, mut holds: impl FnMut(&mut Cluster) -> bool) {
        self.until_some(|cluster| holds(cluster).then_some(()));
    }

    /// Stops the packets in one direction.
    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.wire.borrow_mut().cuts.insert((from, to));
        self.world.network().cut_one_way(self.nodes[from].machine, self.nodes[to].machine);
    }

    pub(crate) fn isolate(&mut self, node: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.cut(node, other);
            self.cut(other, node);
        }
    }

    pub(crate) fn heal(&mut self) {
        self.wire.borrow_mut().cuts.clear();
        self.wire.borrow_mut().deaf = None;
        self.world.network().heal();
    }
}

/// Calls on the shards.
impl Cluster {
    /// Calls `f` on the shard of a partition, unless the partition is closed or its broker paused.
    pub(crate) fn on<T>(&mut self, node: usize, log: usize, f: impl FnOnce(Rc<Partition>) -> T) -> Option<T> {
        let partition = self.partition(node, log)?;
        self.world.enter(self.machine(node), self.shard_id(node, log), || f(partition))
    }

    /// Starts a task where [`Cluster::on`] would call a function.
    pub(crate) fn spawn<T: 'static>(
        &mut self,
        node: usize,
        log: usize,
        f: impl AsyncFnOnce(Rc<Partition>) -> T + 'static,
    ) -> Pending<T> {
        self.on(node, log, |partition| spawn(f(partition))).unwrap_or_default()
    }

    /// Runs a task on the shard of a partition, and waits for its result.
    #[track_caller]
    pub(crate) fn run<T: 'static>(
        &mut self,
        node: usize,
        log: usize,
        f: impl AsyncFnOnce(Rc<Partition>) -> T + 'static,
    ) -> T {
        self.run_on(node, self.shard_id(node, log), f(self.partition(node, log).unwrap()))
    }

    #[track_caller]
    fn run_on<T: 'static>(&mut self, node: usize, shard: ShardId, task: impl Future<Output = T> + 'static) -> T {
        let machine = self.machine(node);
        self.until_some(|cluster| cluster.world.enter(machine, shard, || ()));
        let pending = self.world.enter(machine, shard, || spawn(task)).unwrap();
        self.until_some(|_| pending.take())
    }

    pub(crate) fn try_append(&mut self, node: usize, log: usize, batch: &Batch) -> AppendOutcome {
        self.on(node, log, |partition| partition.append(&batch.build(), AppendAuthor::Client, rt::unix_ms())).unwrap()
    }

    /// Appends a new batch, and does not wait for its acknowledgement.
    #[track_caller]
    pub(crate) fn append(&mut self, node: usize, log: usize, batch: &Batch) -> Receipt {
        match self.try_append(node, log, batch) {
            AppendOutcome::Appended(appended) => appended.receipt,
            other => panic!("{other:?}"),
        }
    }

    /// Appends batches at the leader, each when the one before it is acknowledged.
    #[track_caller]
    pub(crate) fn produce(&mut self, log: usize, batches: impl IntoIterator<Item = Batch>) {
        let leader = self.until_some(|cluster| cluster.leader(log));
        for batch in batches {
            let receipt = self.append(leader, log, &batch);
            let outcome = self.run(leader, log, async move |partition| partition.until_acked(receipt, Acks::All).await);
            assert_eq!(outcome, AckOutcome::Acked);
        }
    }

    /// Deletes the records before `offset`, and returns the log start.
    pub(crate) fn delete_records(&mut self, log: usize, offset: i64) -> i64 {
        let leader = self.until_some(|cluster| cluster.leader(log));
        self.run(leader, log, async move |partition| {
            partition.records_deleted(partition.delete_records(Offset(offset)).unwrap()).await.unwrap().0
        })
    }

    /// Waits until all open replicas have committed all entries of the leader. Returns the leader.
    #[track_caller]
    pub(crate) fn until_caught_up(&mut self, log: usize) -> usize {
        self.until_some(|cluster| {
            let node = cluster.leader(log)?;
            let leader = cluster.replica(node, log);
            let end = (leader.term(), leader.log().frontiers().appended);
            // A replica shows the position of a copy only after the installation has ended.
            let is_caught_up = |one: &Replica| {
                (one.term(), one.log().last_committed()) == end && one.committed_end() == leader.committed_end()
            };
            cluster.replicas(log).all(|(_, one)| is_caught_up(&one)).then_some(node)
        })
    }

    #[track_caller]
    pub(crate) fn content(&mut self, node: usize, log: usize) -> Content {
        self.run(node, log, async |partition| Content::read(&partition).await).unwrap()
    }

    /// Returns the content of a log once all replicas have caught up, and compares them.
    #[track_caller]
    pub(crate) fn agreed(&mut self, log: usize) -> Content {
        let leader = self.until_caught_up(log);
        let content = self.content(leader, log);
        for node in self.replicas(log).map(|(node, _)| node).collect::<Vec<_>>() {
            assert_eq!(self.content(node, log), content, "broker {node} differs from the leader");
        }
        content
    }

    /// Makes a broker the leader of a log.
    #[track_caller]
    pub(crate) fn transfer(&mut self, log: usize, to: usize) {
        let (leader, voter) = (self.until_caught_up(log), self.voter(to, log));
        if leader != to {
            self.until(|cluster| cluster.on(leader, log, |one| one.replica().in_sync().contains(&voter)).unwrap());
            assert!(self.run(leader, log, async move |partition| partition.replica().transfer(voter.replica).await));
            assert_eq!(self.until_caught_up(log), to);
        }
    }

    /// Takes a step to make the replicas on `nodes` the voters. Returns whether they are.
    pub(crate) fn reconcile(&mut self, log: usize, nodes: &[usize]) -> bool {
        let desired = ReplicaSet::of_voters(&nodes.iter().map(|node| self.voter(*node, log)).collect::<Vec<_>>());
        let Some(leader) = self.leader(log) else { return false };
        self.on(leader, log, |partition| partition.replica().reconcile_members(&desired)) == Some(true)
    }
}

fn spawn<T: 'static>(task: impl Future<Output = T> + 'static) -> Pending<T> {
    let pending = Pending::default();
    let result = pending.clone();
    rt::spawn(rt::TaskClass::Kafka, async move { result.set(Some(task.await)) }).detach();
    pending
}
