//! The choices that the seed makes before a run with a mirror.

use std::time::Duration;

use ailurus_client::TopicPartition;

use crate::draw::Draw;
use crate::overload::idle_cluster;
use crate::scenario::{ClusterPlan, Scenario};

/// The topic that keeps all records.
pub(super) const PLAIN: &str = "plain";
/// The topic that each side compacts.
pub(super) const COMPACTED: &str = "compacted";
/// The topic that is written in transactions.
pub(super) const TRANSACTIONAL: &str = "transactional";
/// The topic whose oldest records a client deletes.
pub(super) const TRIMMED: &str = "trimmed";
/// The topic that a [`SourceMishap`] concerns. Other runs do not have it.
pub(super) const FRAGILE: &str = "fragile";
/// The topic whose tombstones and markers expire. It has clients and checks of its own.
pub(super) const EXPIRING: &str = "expiring";
/// The group that commits offsets in the source.
pub(super) const GROUP: &str = "readers";

/// A way in which the source stops being a continuation of its copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SourceMishap {
    /// All brokers lose power while records of a topic with `write.caching` are only in memory.
    LosesRecords,
    /// A topic is deleted and created again.
    RecreatesTopic,
}

/// The way in which the mirror is promoted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MirrorEnding {
    /// The clients of the source stop, and the promotion waits for the copy.
    Planned,
    /// The promotion is forced while clients write to the source.
    Forced,
}

/// Everything that the seed decides before a run with a mirror starts.
#[derive(Clone, Copy, Debug)]
pub struct MirrorRunPlan {
    /// The seed.
    pub seed: u64,
    /// The numbers of brokers of the source and of the target: 1 or 3.
    pub brokers: [usize; 2],
    /// The number of partitions of each topic.
    pub partitions: i32,
    /// The mean time between two faults.
    pub fault_interval: Duration,
    /// The duration of the first phase with faults.
    pub duration: Duration,
    /// Whether an operator pauses, resumes and limits the mirror.
    pub is_operated: bool,
    /// The event in the source, if there is one.
    pub mishap: Option<SourceMishap>,
    /// The kind of the promotion.
    pub ending: MirrorEnding,
    /// Whether the source finally mirrors the target.
    pub is_reversed: bool,
    /// Whether the source compacts a topic while its copy is held back.
    pub expires: bool,
}

impl MirrorRunPlan {
    /// Draws the plan of a seed.
    pub fn draw(seed: u64) -> MirrorRunPlan {
        let draw = Draw::new(seed, "mirror");
        let mishaps = [None, None, Some(SourceMishap::LosesRecords), Some(SourceMishap::RecreatesTopic)];
        MirrorRunPlan {
            seed,
            brokers: [(); 2].map(|()| if draw.chance(2) { 1 } else { 3 }),
            partitions: 1 + draw.below(2) as i32,
            fault_interval: Duration::from_millis(700 + draw.below(2500)),
            duration: Duration::from_millis(3000 + draw.below(7000)),
            is_operated: draw.chance(2),
            mishap: mishaps[draw.below(mishaps.len() as u64) as usize],
            ending: if draw.chance(2) { MirrorEnding::Planned } else { MirrorEnding::Forced },
            is_reversed: draw.chance(3),
            expires: draw.chance(3),
        }
    }

    /// Returns the two clusters and their network. The script adds topics, clients and faults.
    pub(super) fn scenario(&self) -> Scenario {
        let draw = Draw::new(self.seed, "mirrored clusters");
        let cluster = |brokers: usize| {
            let mut cluster = idle_cluster(self.seed, (brokers, 1), 0).clusters.remove(0);
            let direct = draw.chance(4);
            for broker in &mut cluster.brokers {
                (broker.shards, broker.direct) = (1 + draw.below(3) as u16, direct);
                broker.disk.latency = Duration::from_micros(draw.below(3000));
            }
            ClusterPlan { founders: brokers, topics: Vec::new(), ..cluster }
        };
        Scenario { clusters: self.brokers.map(cluster).into(), ..Scenario::with_brokers(self.seed, 1) }
    }

    /// Iterates over the names of the topics.
    pub(super) fn topics(&self) -> impl Iterator<Item = &'static str> + use<> {
        [PLAIN, COMPACTED, TRANSACTIONAL, TRIMMED].into_iter().chain(self.mishap.map(|_| FRAGILE))
    }

    /// Returns the partitions of a topic.
    pub(super) fn partitions_of(&self, topic: &str) -> Vec<TopicPartition> {
        (0..self.partitions).map(|index| (topic.to_owned(), index)).collect()
    }

    /// Returns the partitions of all topics.
    pub(super) fn all_partitions(&self) -> Vec<TopicPartition> {
        self.topics().flat_map(|topic| self.partitions_of(topic)).collect()
    }
}
