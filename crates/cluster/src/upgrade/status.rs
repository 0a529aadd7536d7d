//! Describes an upgrade for operators: what finalizing would allow, and what prevents it.

use ailurus_model::FormatLevel;

use crate::controller::features::obstacles;
use crate::metadata::release::Release;
use crate::metadata::state::ClusterState;

/// What each format level allows beyond the level before it.
const GAINS: &[(FormatLevel, &str)] = &[
    (FormatLevel::SECOND, "busy partitions write their records to the disk once instead of twice"),
    (FormatLevel::SECOND, "thousands of slow partitions share files for their recent records"),
    (FormatLevel::SECOND, "`kafka-features` can change group.version, share.version and transaction.version"),
    (FormatLevel::SECOND, "a batch can decompress to more than 256 MiB"),
    (FormatLevel::SECOND, "max.decompressed.message.bytes can be set while brokers run"),
    (FormatLevel::SECOND, "log.message.timestamp.difference.max.ms can be set while brokers run"),
    (FormatLevel::SECOND, "max.name.bytes and max.listener.configs can exceed their defaults"),
    (FormatLevel::SECOND, "the patterns of groups and telemetry can be larger, and use all syntax of RE2/J"),
    (FormatLevel::SECOND, "topics can keep their records in an object store"),
    (
        FormatLevel::THIRD,
        "the byte rates of the store, and remote.storage.new.topics.enable, can be set while brokers run",
    ),
    (FormatLevel::THIRD, "remote.delete.delay.ms can be set while brokers run"),
    (FormatLevel::THIRD, "`ailurus storage restore` can bring deleted topics back, and works on a read-only store"),
    (FormatLevel::THIRD, "the delay of deletions in the object store continues when the controller changes"),
    (FormatLevel::THIRD, "damage in the object store stays known when a leader changes"),
];

/// The state of an upgrade.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UpgradeStatus {
    /// The format level of the cluster.
    pub level: FormatLevel,
    /// The highest level that any broker supports. The upgrade is open while it is above `level`.
    pub newest: FormatLevel,
    /// What `newest` allows beyond `level`, as far as this release knows.
    pub gains: Vec<&'static str>,
    /// One sentence for each broker that does not support `newest`.
    pub obstacles: Vec<String>,
}

impl UpgradeStatus {
    /// Returns the status as a broker of `release` sees it.
    pub fn new(state: &ClusterState, release: &Release) -> UpgradeStatus {
        let level = state.format_level();
        let newest = state.brokers().map(|broker| *broker.levels().end()).fold(release.level_max(), Ord::max);
        let gains = GAINS.iter().filter(|(since, _)| level < *since && *since <= newest).map(|(_, gain)| *gain);
        let obstacles = if newest > level { obstacles(state, newest) } else { Vec::new() };
        UpgradeStatus { level, newest, gains: gains.collect(), obstacles }
    }

    /// Returns whether a broker supports a higher level than the cluster has.
    pub fn is_open(&self) -> bool {
        self.newest > self.level
    }
}
