//! Measures how long the planner needs for 100,000 partitions with three replicas each.
//!
//! `cargo run --release -p ailurus-cluster --example planning`

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark without a runtime")]

use std::time::{Duration, Instant};

use ailurus_cluster::planner::{self, BalancePolicy, BrokerFacts, Facts, Fitness, PartitionFacts, PlannedTopic};
use ailurus_model::{NodeId, PartitionId, TopicId, TopicIdPartition};

const PARTITIONS: usize = 100_000;
const BROKERS: usize = 12;

fn broker(id: usize) -> BrokerFacts {
    let rack = Some((id % 3).to_string());
    BrokerFacts { id: NodeId(id as i32), rack, shards: 8, disk_bytes: Some(1 << 40), ..BrokerFacts::default() }
}

fn cluster(per_topic: usize) -> Facts {
    let partition = |at: usize| {
        let id = TopicIdPartition {
            topic: TopicId((at / per_topic) as u128),
            partition: PartitionId((at % per_topic) as i32),
        };
        let brokers = (0..3).map(|place| NodeId(((at + place) % BROKERS) as i32)).collect();
        PartitionFacts {
            bytes: at as u64,
            leader_load: 200,
            follower_load: 100,
            ..PartitionFacts::new(id, at / per_topic, brokers)
        }
    };
    Facts {
        brokers: (0..BROKERS).map(broker).collect(),
        topics: vec![PlannedTopic::default(); PARTITIONS.div_ceil(per_topic)],
        partitions: (0..PARTITIONS).map(partition).collect(),
        policy: BalancePolicy { is_off: false, rest: Duration::from_secs(300), disk_percent_max: 80 },
    }
}

fn measure(what: &str, change: fn(&mut Facts)) {
    for per_topic in [1, 120] {
        let mut facts = cluster(per_topic);
        change(&mut facts);
        let begun = Instant::now();
        let steps = planner::propose(&facts).steps.len();
        println!("{what}, topics of {per_topic}: {steps} moves in {} ms", begun.elapsed().as_millis());
    }
}

fn main() {
    measure("balanced", |_| ());
    measure("a broker joins", |facts| facts.brokers.push(broker(BROKERS)));
    measure("a broker is dead", |facts| facts.brokers[0].fitness = Fitness::Dead);
    measure("a broker is hot", |facts| facts.partitions.iter_mut().step_by(BROKERS).for_each(|it| it.leader_load *= 3));
}
