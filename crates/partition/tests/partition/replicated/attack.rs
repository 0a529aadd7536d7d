//! Random faults against replicated logs. The seed chooses the network, the settings of the logs,
//! and the kinds of faults. After the faults have ended, the logs must make progress, and
//! [`super::history`] checks each replica.

use std::collections::BTreeSet;
use std::panic::catch_unwind;
use std::rc::Rc;

use ailurus_partition::Partition;
use ailurus_replica::ReplicaRole;
use ailurus_rt::sim::{Dice, DiskFaults, seeds};
use ailurus_storage::WriteCaching;

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Content;
use super::workload::Workload;

/// The only broker that loses flushed data. Two such brokers could lose all copies of a record.
const VICTIM: usize = 1;

/// Steps with faults in one attack. A step takes 40 ms on average.
const STEPS: usize = 400;

/// A fault takes a running broker and a log, and may use either.
type Fault = fn(&mut Attack, usize, usize);

const FAULTS: &[Fault] = &[
    |attack, node, _| attack.cluster.crash(node),
    |attack, node, _| attack.cluster.kill(node),
    |attack, node, _| attack.cluster.isolate(node),
    |attack, node, _| attack.cluster.cut(node, (node + 1 + attack.dice.below(3) as usize) % attack.cluster.setup.nodes),
    |attack, node, _| attack.cluster.wire.borrow_mut().deaf = Some(node),
    |attack, node, _| attack.cluster.world.pause(attack.cluster.machine(node), attack.dice.around(2 * SECOND)),
    |attack, _, log| attack.workloads[log].delete_records(&mut attack.cluster, &mut attack.dice),
    |attack, _, _| attack.crash_all(),
    |attack, _, _| attack.damage(),
    |attack, _, _| attack.lose_directory(),
    Attack::crash_while_copying,
    Attack::transfer,
    Attack::move_replica,
];

struct Attack {
    cluster: Cluster,
    dice: Dice,
    workloads: Vec<Workload>,
    /// The brokers that should hold the voters of each log.
    desired: Vec<Vec<usize>>,
    /// Whether the desired voters of each log are committed, and no other replica exists.
    is_reconciled: Vec<bool>,
}

fn any_setup(dice: &mut Dice) -> Setup {
    let (net, founders) = ([Net::ByHand, Net::Rpc][dice.below(2) as usize], [3, 3, 3, 5][dice.below(4) as usize]);
    let mut setup = Setup { nodes: founders + 1, founders, logs: 1 + dice.below(2) as usize, ..Setup::new(net) };
    setup.storage.drain_idle = [50 * MS, 5 * SECOND][dice.below(2) as usize];
    setup.storage.scrub_interval = Some(5 * SECOND);
    setup.log.segment_bytes = 2048 << dice.below(3);
    let policy = dice.below(8);
    if policy < 4 {
        setup = setup.compacted(100 << dice.below(5));
        setup.log.min_cleanable_dirty_permille = [1, 500][dice.below(2) as usize];
    }
    setup.log.delete = matches!(policy, 3..6);
    setup.log.retention_bytes = matches!(policy, 3 | 4).then_some(8 << 10);
    setup.log.retention_ms = (policy == 5).then_some(1500);
    setup.log.write_caching = (policy == 6).then(WriteCaching::default);
    setup.log.internal = policy == 0;
    setup
}

impl Attack {
    fn new(seed: u64, setup: fn(&mut Dice) -> Setup) -> Attack {
        let mut dice = Dice::new(seed);
        let mut cluster = Cluster::new(seed, setup(&mut dice));
        let Setup { nodes, founders, logs, .. } = cluster.setup;
        cluster.wire.borrow_mut().fault_ppm = [0, 10_000, 50_000][dice.below(3) as usize];
        for node in 0..nodes {
            let latency = [MS / 8, MS, 4 * MS][dice.below(3) as usize];
            let faults = DiskFaults { latency, slow_ppm: 3000, latency_slow: 200 * MS, ..DiskFaults::default() };
            cluster.world.disk(cluster.machine(node)).set_faults(faults);
        }
        let (workloads, desired) = ((0..logs).map(Workload::new).collect(), vec![(0..founders).collect(); logs]);
        Attack { cluster, dice, workloads, desired, is_reconciled: vec![true; logs] }
    }

    /// Runs the attack with about half of the kinds of faults.
    fn run_some(mut self) -> i64 {
        let faults: Vec<Fault> = FAULTS.iter().copied().filter(|_| self.dice.below(2) == 0).collect();
        self.run(&faults)
    }

    /// Runs the attack, and returns the number of records that were committed.
    fn run(mut self, faults: &[Fault]) -> i64 {
        for _ in 0..STEPS {
            let (node, log) = (self.pick(self.cluster.setup.nodes), self.pick(self.workloads.len()));
            self.workloads[log].add_batch(&mut self.dice);
            self.step();
            match self.dice.below(100) {
                0..5 if self.cluster.is_running(node) && !faults.is_empty() => {
                    // The fault meets batches that are not committed yet.
                    self.cluster.run_for(self.dice.around(MS));
                    self.step();
                    faults[self.pick(faults.len())](&mut self, node, log);
                }
                5..7 => self.cluster.heal(),
                7..10 => self.workloads[log].read(&mut self.cluster, node),
                10..15 => self.workloads[log].read_barrier(&mut self.cluster, &mut self.dice),
                15..25 => self.start(node),
                25..40 => self.workloads[log].watch(&mut self.cluster, node),
                _ => {}
            }
            self.cluster.run_for(self.dice.around(40 * MS));
        }
        self.recover();
        (0..self.workloads.len()).map(|log| self.check(log)).sum()
    }

    fn pick(&mut self, count: usize) -> usize {
        self.dice.below(count as u64) as usize
    }

    /// Checks the replicas, and continues the work of the producers and the changes of members.
    /// Returns whether this work is done.
    fn step(&mut self) -> bool {
        let mut is_done = true;
        for log in 0..self.workloads.len() {
            self.replace_offline(log);
            self.reconcile(log);
            self.check_majority(log);
            let open = self.cluster.replicas(log).filter(|(_, replica)| replica.role() != ReplicaRole::Offline);
            open.for_each(|(_, replica)| self.workloads[log].history.borrow_mut().observe(&replica));
            is_done &= self.workloads[log].produce(&mut self.cluster, &mut self.dice) && self.is_reconciled[log];
        }
        is_done
    }

    /// Checks that acknowledged and committed records are durable on a majority of the voters.
    fn check_majority(&self, log: usize) {
        let committed = self.cluster.replicas(log).map(|(_, replica)| replica.committed_end().0);
        let end = committed.fold(self.workloads[log].history.borrow().acked_end(), i64::max);
        let lacking =
            self.cluster.replicas(log).filter(|(_, one)| one.log().offset_after(one.log().frontiers().durable).0 < end);
        let is_durable = 2 * lacking.count() < self.desired[log].len();
        assert!(is_durable || !self.is_reconciled[log], "no majority has flushed the records before {end}");
    }

    /// Replaces a replica whose damage has taken its log offline.
    fn replace_offline(&mut self, log: usize) {
        for node in self.desired[log].clone() {
            let is_open =
                self.cluster.partition(node, log).is_some_and(|one| one.replica().role() != ReplicaRole::Offline);
            if self.cluster.is_running(node) && !is_open {
                let reasons = self.cluster.shard(node, log).storage.take_offline();
                assert_eq!(node, VICTIM, "log {log} is offline without damage: {reasons:?}");
                self.cluster.add_replica(node, log);
                self.is_reconciled[log] = false;
            }
        }
    }

    fn reconcile(&mut self, log: usize) {
        let spare = self.spare(log);
        if !self.is_reconciled[log] && self.cluster.reconcile(log, &self.desired[log]) && self.cluster.is_running(spare)
        {
            self.cluster.remove_replica(spare, log);
            self.is_reconciled[log] = true;
        }
    }

    fn spare(&self, log: usize) -> usize {
        (0..self.cluster.setup.nodes).find(|node| !self.desired[log].contains(node)).unwrap()
    }

    fn start(&mut self, node: usize) {
        if !self.cluster.is_running(node) {
            if self.cluster.setup.net == Net::Rpc && self.dice.below(3) == 0 {
                self.cluster.set_shards(node, 1 + self.dice.below(3) as u16);
            }
            self.cluster.start(node);
        }
    }

    /// Ends all faults, and waits until each log has stored one more batch and can be read.
    fn recover(&mut self) {
        self.cluster.heal();
        self.cluster.wire.borrow_mut().fault_ppm = 0;
        (0..self.cluster.setup.nodes).for_each(|node| self.start(node));
        self.cluster.run_for(3 * SECOND);
        self.workloads.iter_mut().for_each(|workload| workload.add_batch(&mut self.dice));
        let limit = self.cluster.world.now() + 60 * SECOND;
        while !self.step() {
            assert!(self.cluster.world.now() < limit, "no progress:\n{}", self.cluster.describe());
            self.cluster.run_for(50 * MS);
        }
    }

    fn check(&mut self, log: usize) -> i64 {
        self.cluster.until_caught_up(log);
        let history = self.workloads[log].history.clone();
        for node in self.desired[log].clone() {
            let content = self.cluster.until_some(|cluster| cluster.run(node, log, read_with_all_tombstones));
            history.borrow_mut().check(content, &self.cluster.setup.log);
        }
        self.cluster.replica(self.desired[log][0], log).committed_end().0
    }
}

/// Returns the content of a replica. Returns `None` until damage is repaired, and if tombstones
/// expire during the read, which may have seen their values before they were removed.
async fn read_with_all_tombstones(partition: Rc<Partition>) -> Option<Content> {
    let removed_below = || partition.replica().log().copy_source().tombstones_removed_below();
    let before = removed_below();
    Content::read(&partition).await.ok().filter(|_| removed_below() == before)
}

/// The faults that need more than one line.
impl Attack {
    fn crash_all(&mut self) {
        if self.dice.below(2) == 0 {
            (0..self.cluster.setup.nodes).for_each(|node| self.cluster.crash(node));
            (0..self.cluster.setup.nodes).for_each(|node| self.start(node));
        }
    }

    /// Starts a broker that is down, and cuts its power again soon after it has begun to copy.
    fn crash_while_copying(&mut self, node: usize, log: usize) {
        let Some(node) = (0..self.cluster.setup.nodes).find(|node| !self.cluster.is_running(*node)) else {
            return self.cluster.crash(node);
        };
        self.start(node);
        let limit = self.cluster.world.now() + SECOND;
        while self.cluster.shard(node, log).host.copied_bytes() == 0 && self.cluster.world.now() < limit {
            self.cluster.run_for(4 * MS);
        }
        self.cluster.run_for(MS * (1 << self.dice.below(8)));
        self.cluster.restart(node);
    }

    fn may_lose_data(&self) -> bool {
        !self.is_reconciled.contains(&false)
    }

    fn damage(&mut self) {
        let files = self.cluster.segments(VICTIM);
        if self.may_lose_data() && !files.is_empty() {
            let file = &files[self.pick(files.len())];
            self.cluster.world.disk(self.cluster.machine(VICTIM)).flip_random_bit(file).unwrap();
        }
    }

    fn lose_directory(&mut self) {
        if self.may_lose_data() {
            self.cluster.set_aside(VICTIM);
        }
    }

    fn transfer(&mut self, node: usize, log: usize) {
        if let Some(leader) = self.cluster.leader(log).filter(|_| self.desired[log].contains(&node)) {
            let to = self.cluster.voter(node, log).replica;
            self.cluster.spawn(leader, log, async move |partition| partition.replica().transfer(to).await);
        }
    }

    fn move_replica(&mut self, from: usize, log: usize) {
        let to = self.spare(log);
        if self.is_reconciled[log] && from != to && self.cluster.is_running(to) {
            self.cluster.add_replica(to, log);
            self.desired[log].retain(|node| *node != from);
            self.desired[log].push(to);
            self.is_reconciled[log] = false;
        }
    }
}

#[test]
fn no_fault_violates_a_property() {
    let (mut records, mut failed) = (0, Vec::new());
    for seed in seeds(5) {
        match catch_unwind(|| Attack::new(seed, any_setup).run_some()) {
            Ok(committed) => records += committed,
            Err(_) => failed.push(seed),
        }
    }
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
    println!("raft result: {} attacks with {records} committed records, no violation", seeds(5).count());
}

/// To save time, these attacks have one compacted log, and only crashes and isolated brokers.
#[test]
fn planted_bugs_are_found() {
    const SEEDS_MAX: u64 = 20;
    let attack = |seed, bug: Option<&'static str>| {
        let mut attack = Attack::new(seed, |_| Setup { nodes: 4, ..Setup::new(Net::ByHand).compacted(100) });
        bug.into_iter().for_each(|bug| attack.cluster.world.plant(bug));
        attack.run(&FAULTS[..3])
    };
    let find = |bug| {
        let seed = (0..SEEDS_MAX).find(|seed| catch_unwind(|| attack(*seed, Some(bug))).is_err());
        seed.unwrap_or_else(|| panic!("{SEEDS_MAX} seeds do not find: {bug}"))
    };
    let bugs = [
        "acknowledge records before they are flushed",
        "copy across removed tombstones",
        "forget some notifications",
        "keep the producers of truncated batches",
        "report appended entries as flushed",
    ];
    let found = bugs.map(find);
    // Without the bugs, the same attacks find nothing.
    BTreeSet::from(found).into_iter().for_each(|seed| _ = attack(seed, None));
    println!("raft result: {} planted bugs are found, with the seeds {found:?}", bugs.len());
}
