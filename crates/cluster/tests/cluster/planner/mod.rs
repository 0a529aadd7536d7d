//! Conversations with the planner: the `.txt` files beside this one. Lines that begin with `>` are
//! its complete answer. `AILURUS_REWRITE=1` writes the present answers into the files.
//!
//! ```text
//! new                        begins with an empty cluster
//! broker 1 shards=4 rack=a disk=50 replicas-max=9 fit|away|drained|dead|leaving
//! topic t 1,2 2,1            the brokers of each partition
//! set t factor=3 default=3 racks=a internal
//! set t/0 load=30/10 size=5 in-sync=1 pinned from=1,3 leaves=1 stuck
//! off                        balance.enable=false
//! wait 60                    seconds
//! plan t/0                   shows the moves and completes them; explains the named partitions
//! shards 2 0:50 0:1 1:0      active shards, then the shard and the load of each replica
//! ```
//! Loads are percent of a shard, for the leader and for a follower. Sizes are percent of a disk.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod random;

use std::time::Duration;

use ailurus_cluster::metadata::moves::MoveReason;
use ailurus_cluster::planner::{
    self, Absence, BalancePolicy, BrokerFacts, FULL_LOAD, Facts, Fitness, PartitionFacts, PlannedMove, UnderWay, pace,
    shards,
};
use ailurus_model::{NodeId, PartitionId, TopicId, TopicIdPartition};

const POLICY: BalancePolicy = BalancePolicy { is_off: false, rest: Duration::from_secs(300), disk_percent_max: 80 };
/// One percent of each disk.
const PERCENT: u64 = 10 << 30;

#[derive(Default)]
struct Stage {
    facts: Facts,
    names: Vec<String>,
}

fn ids(text: &str) -> Vec<NodeId> {
    text.split_terminator(',').map(|id| NodeId(id.parse().unwrap())).collect()
}

fn show(ids: &[NodeId]) -> String {
    ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(",")
}

fn number(text: &str) -> u64 {
    text.parse().unwrap()
}

fn pair<'a>(word: &&'a str) -> (&'a str, &'a str) {
    word.split_once('=').unwrap_or((word, ""))
}

fn add_topic(facts: &mut Facts, sets: impl Iterator<Item = Vec<NodeId>>) {
    let topic = facts.topics.len();
    let id = |number| TopicIdPartition { topic: TopicId(topic as u128), partition: PartitionId(number) };
    facts.partitions.extend((0..).zip(sets).map(|(number, set)| PartitionFacts::new(id(number), topic, set)));
    facts.topics.push(Default::default());
}

fn complete(facts: &mut Facts, step: &PlannedMove) {
    let partition = facts.partitions.iter_mut().find(|partition| partition.id == step.partition).unwrap();
    for broker in &mut facts.brokers {
        let bytes = |brokers: &[NodeId]| partition.bytes * u64::from(brokers.contains(&broker.id));
        broker.used_bytes = (broker.used_bytes + bytes(&step.target)).saturating_sub(bytes(&partition.target));
    }
    (partition.target, partition.in_sync) = (step.target.clone(), step.target.clone());
    (partition.under_way, partition.last_move) = (None, Some((step.reason, Duration::ZERO)));
}

fn wait(facts: &mut Facts, time: Duration) {
    facts.partitions.iter_mut().flat_map(|partition| &mut partition.last_move).for_each(|(_, age)| *age += time);
}

impl Stage {
    fn say(&mut self, words: &[&str]) -> Vec<String> {
        match words {
            ["new"] => *self = Stage { facts: Facts { policy: POLICY, ..Facts::default() }, names: Vec::new() },
            ["broker", all, options @ ..] => ids(all).into_iter().for_each(|id| self.broker(id, options)),
            ["topic", name, sets @ ..] => {
                self.names.push((*name).to_owned());
                add_topic(&mut self.facts, sets.iter().map(|set| ids(set)));
            }
            ["set", name, options @ ..] => options.iter().for_each(|option| self.set(name, pair(option))),
            ["off"] => self.facts.policy.is_off = true,
            ["wait", seconds] => wait(&mut self.facts, Duration::from_secs(number(seconds))),
            ["plan", explained @ ..] => return self.plan(explained),
            ["shards", active, replicas @ ..] => return plan_shards(number(active) as usize, replicas),
            _ => panic!("unknown line {words:?}"),
        }
        Vec::new()
    }

    fn broker(&mut self, id: NodeId, options: &[&str]) {
        if self.facts.brokers.len() < id.0 as usize {
            self.facts.brokers.push(BrokerFacts {
                id,
                shards: 1,
                disk_bytes: Some(100 * PERCENT),
                ..Default::default()
            });
        }
        let broker = &mut self.facts.brokers[id.0 as usize - 1];
        for option in options.iter().map(pair) {
            match option {
                ("shards", count) => broker.shards = number(count) as u16,
                ("rack", rack) => broker.rack = Some(rack.to_owned()),
                ("disk", percent) => broker.used_bytes = number(percent) * PERCENT,
                ("replicas-max", count) => broker.replicas_max = Some(number(count)),
                ("fit", _) => broker.fitness = Fitness::Fit,
                ("away", _) => broker.fitness = Fitness::Away(Absence::Unreachable),
                ("drained", _) => broker.fitness = Fitness::Away(Absence::Drained),
                ("dead", _) => broker.fitness = Fitness::Dead,
                ("leaving", _) => broker.fitness = Fitness::Leaving,
                _ => panic!("unknown option {option:?}"),
            }
        }
    }

    fn name(&self, id: TopicIdPartition) -> String {
        format!("{}/{}", self.names[id.topic.0 as usize], id.partition)
    }

    fn set(&mut self, name: &str, option: (&str, &str)) {
        for at in 0..self.facts.partitions.len() {
            if !format!("{}/", self.name(self.facts.partitions[at].id)).starts_with(&format!("{name}/")) {
                continue;
            }
            let partition = &mut self.facts.partitions[at];
            let topic = &mut self.facts.topics[partition.topic];
            match option {
                (key @ ("factor" | "default"), count) => {
                    (topic.factor, topic.is_factor_set) = (number(count) as u16, key == "factor")
                }
                ("racks", racks) => topic.leader_racks = racks.split(',').map(str::to_owned).collect(),
                ("internal", _) => topic.is_internal = true,
                ("load", loads) => {
                    let loads: [&str; 2] = loads.split_once('/').unwrap_or((loads, "0")).into();
                    [partition.leader_load, partition.follower_load] = loads.map(|load| number(load) * FULL_LOAD / 100);
                }
                ("size", percent) => partition.bytes = number(percent) * PERCENT,
                ("in-sync", brokers) => partition.in_sync = ids(brokers),
                ("pinned", _) => partition.is_pinned = true,
                ("from", brokers) => {
                    partition.in_sync = ids(brokers);
                    let (origin, reason, bytes_left) = (ids(brokers), MoveReason::Replicas(NodeId(1)), partition.bytes);
                    partition.under_way = Some(UnderWay {
                        origin,
                        abandoned: Vec::new(),
                        reason,
                        age: Duration::ZERO,
                        bytes_left,
                        is_stuck: false,
                    });
                }
                ("leaves", broker) => {
                    partition.under_way.as_mut().unwrap().reason = MoveReason::Decommission(ids(broker)[0])
                }
                ("stuck", _) => partition.under_way.as_mut().unwrap().is_stuck = true,
                _ => panic!("unknown option {option:?}"),
            }
        }
    }

    fn plan(&mut self, explained: &[&str]) -> Vec<String> {
        let (proposal, mut lines) = (planner::propose(&self.facts), Vec::new());
        for (partition, blocked_reason) in self.facts.partitions.iter().zip(proposal.blocked_reasons) {
            let (name, step) = (self.name(partition.id), proposal.steps.iter().find(|it| it.partition == partition.id));
            lines.extend(
                step.map(|it| format!("{name} {} -> {}: {}", show(&partition.target), show(&it.target), it.reason)),
            );
            let blocked_reason =
                blocked_reason.filter(|blocked_reason| blocked_reason.unmet().is_some() || explained.contains(&&*name));
            lines.extend(blocked_reason.map(|blocked_reason| format!("{name} stays: {blocked_reason}")));
        }
        proposal.steps.iter().for_each(|step| complete(&mut self.facts, step));
        for (broker, pace) in pace::paces(&self.facts, Duration::from_secs(3600), 200 << 20) {
            let (rate, minutes) = (pace.bytes_per_second >> 20, pace.time_left().unwrap().as_secs() / 60);
            lines.push(format!("broker {broker} copies {rate} MiB/s for {minutes} minutes"));
        }
        or_nothing(lines)
    }
}

fn plan_shards(active: usize, replicas: &[&str]) -> Vec<String> {
    let replica = |word: &&str| {
        let (shard, load) = word.split_once(':').unwrap();
        shards::ReplicaFacts {
            topic: 0,
            shard: number(shard) as usize,
            load: number(load) * FULL_LOAD / 100,
            is_internal: false,
            resting: None,
        }
    };
    let plan = shards::propose(&replicas.iter().map(replica).collect::<Vec<_>>(), active, false);
    let line =
        |(word, relocation): (&&str, Option<_>)| relocation.map(|(to, cause)| format!("{word} -> {to}: {cause}"));
    or_nothing(replicas.iter().zip(plan.relocations).filter_map(line).collect())
}

fn or_nothing(lines: Vec<String>) -> Vec<String> {
    if lines.is_empty() { vec!["nothing moves".to_owned()] } else { lines }
}

#[test]
fn the_planner_answers_as_written() {
    for name in ["safety", "numbers", "load", "shards"] {
        let path = format!("{}/tests/cluster/planner/{name}.txt", env!("CARGO_MANIFEST_DIR"));
        let (written, mut stage, mut said) = (std::fs::read_to_string(&path).unwrap(), Stage::default(), Vec::new());
        for line in written.lines().filter(|line| !line.starts_with('>')) {
            said.push(line.to_owned());
            if !line.is_empty() && !line.starts_with('#') {
                said.extend(stage.say(&line.split(' ').collect::<Vec<_>>()).iter().map(|answer| format!("> {answer}")));
            }
        }
        let said = said.join("\n") + "\n";
        match std::env::var_os("AILURUS_REWRITE") {
            Some(_) => std::fs::write(&path, said).unwrap(),
            None => assert!(said == written, "{path} differs from:\n{said}"),
        }
    }
}
