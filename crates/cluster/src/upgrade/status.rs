//! Describes an upgrade for operators: what finalizing would allow, and what prevents it.

use ailurus_model::FormatLevel;

use crate::controller::features::obstacles;
use crate::metadata::release::Release;
use crate::metadata::state::ClusterState;

/// A format level, and a sentence for operators about one thing that this level first allows.
pub type LevelGain = (FormatLevel, &'static str);

/// The gains that belong to no service.
const GAINS: &[LevelGain] = &[
    (FormatLevel::SECOND, "busy partitions write their records to the disk once instead of twice"),
    (FormatLevel::SECOND, "`kafka-features` can change group.version, share.version and transaction.version"),
    (FormatLevel::SECOND, "a batch can decompress to more than 256 MiB"),
    (FormatLevel::SECOND, "max.decompressed.message.bytes can be set while brokers run"),
    (FormatLevel::SECOND, "log.message.timestamp.difference.max.ms can be set while brokers run"),
    (FormatLevel::SECOND, "max.name.bytes and max.listener.configs can exceed their defaults"),
    (FormatLevel::SECOND, "the patterns of groups and telemetry can be larger, and use all syntax of RE2/J"),
    (FormatLevel::THIRD, "small batches of a busy shard stay in the journal file in which they were flushed"),
    (FormatLevel::THIRD, "thousands of slow partitions share files for their recent records"),
    (FormatLevel::THIRD, "a commit with large batches waits for one flush instead of two"),
    (FormatLevel::THIRD, "with shard.direct, a reassignment can choose the shards of a partition"),
    (FormatLevel::THIRD, "the rules for topics, topic.rules.*, can be set"),
    (FormatLevel::THIRD, "Kafka Streams can use group.protocol=streams"),
    (FormatLevel::THIRD, "share groups can have dead-letter queues, and a delay before redelivery"),
    (FormatLevel::THIRD, "delegation tokens can be created"),
];

/// The state of an upgrade.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UpgradeStatus {
    /// The format level of the cluster.
    pub level: FormatLevel,
    /// The highest level that any broker supports. The upgrade is open while it is above `level`.
    pub newest: FormatLevel,
    /// One sentence for each broker that does not support `newest`.
    pub obstacles: Vec<String>,
}

impl UpgradeStatus {
    /// Returns the status as a broker of `release` sees it.
    pub fn new(state: &ClusterState, release: &Release) -> UpgradeStatus {
        let level = state.format_level();
        let newest = state.brokers().map(|broker| *broker.levels().end()).fold(release.level_max(), Ord::max);
        let obstacles = if newest > level { obstacles(state, newest) } else { Vec::new() };
        UpgradeStatus { level, newest, obstacles }
    }

    /// Returns what `newest` allows beyond `level`, as far as this release and its services know.
    pub fn gains<'a>(&self, of_services: impl Iterator<Item = &'a LevelGain>) -> Vec<&'static str> {
        let mut gains: Vec<LevelGain> = GAINS.iter().copied().chain(of_services.copied()).collect();
        gains.retain(|(since, _)| self.level < *since && *since <= self.newest);
        gains.sort_by_key(|(since, _)| *since);
        gains.into_iter().map(|(_, gain)| gain).collect()
    }

    /// Returns whether a broker supports a higher level than the cluster has.
    pub fn is_open(&self) -> bool {
        self.newest > self.level
    }
}
