//! The features of the cluster and their finalized levels (KIP-584). The format level is one of
//! them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use ailurus_model::FormatLevel;
use ailurus_settings::BrokerConfig;

use crate::metadata::release::Release;

/// The level of `metadata.version` that Kafka calls 4.0-IV3. Tools derive the broker's version from
/// it. Kafka 4.0 is the latest release of which this broker serves all versions of the APIs that
/// producers, consumers and groups use. `inter.broker.protocol.version` names the same release.
const METADATA_VERSION: i16 = 25;

/// The level of `share.version` from which share groups use their dead-letter queues (KIP-1191).
pub const DEAD_LETTERS_SHARE_VERSION: i16 = 2;

/// A feature that has a level. Except for `Format`, these are Kafka's, and level 0 means off.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Feature {
    /// The release of Kafka whose requests are served.
    Metadata,
    /// The [`FormatLevel`].
    Format,
    /// Eligible leader replicas (KIP-966), which Raft does not need.
    EligibleLeaders,
    /// Consumer groups of KIP-848.
    Group,
    /// Requests that change the voters of the controller (KIP-853). The cluster chooses them
    /// itself.
    KRaft,
    /// Share groups (KIP-932).
    Share,
    /// Streams groups (KIP-1071).
    Streams,
    /// The version of the transaction protocol that clients choose (KIP-890).
    Transaction,
}

impl Feature {
    /// All features.
    pub const ALL: [Feature; 8] = [
        Feature::Metadata,
        Feature::Format,
        Feature::EligibleLeaders,
        Feature::Group,
        Feature::KRaft,
        Feature::Share,
        Feature::Streams,
        Feature::Transaction,
    ];

    /// Returns the name by which clients and the controller's log refer to the feature.
    pub fn name(self) -> &'static str {
        match self {
            Feature::Metadata => "metadata.version",
            Feature::Format => "ailurus.version",
            Feature::EligibleLeaders => "eligible.leader.replicas.version",
            Feature::Group => "group.version",
            Feature::KRaft => "kraft.version",
            Feature::Share => "share.version",
            Feature::Streams => "streams.version",
            Feature::Transaction => "transaction.version",
        }
    }

    /// Returns the feature with this name.
    pub fn from_name(name: &str) -> Option<Feature> {
        Feature::ALL.into_iter().find(|feature| feature.name() == name)
    }

    /// Returns the levels that a broker of `release` supports. Brokers announce only their format
    /// levels, so a new level of another feature must come with a new format level.
    pub fn supported(self, release: &Release) -> RangeInclusive<i16> {
        match self {
            Feature::Metadata => METADATA_VERSION..=METADATA_VERSION,
            Feature::Share if release.level_max() >= FormatLevel::THIRD => 0..=DEAD_LETTERS_SHARE_VERSION,
            Feature::Format => release.levels.start().0 as i16..=release.level_max().0 as i16,
            Feature::Streams if release.level_max() >= FormatLevel::THIRD => 0..=1,
            Feature::EligibleLeaders | Feature::KRaft | Feature::Streams => 0..=0,
            Feature::Group | Feature::Share => 0..=1,
            Feature::Transaction => 0..=2,
        }
    }
}

/// The levels that the controller's log has set.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct FeatureLevels {
    by_name: BTreeMap<String, i16>,
    /// A copy of the level of [`Feature::Format`], which each produce request reads.
    format: FormatLevel,
}

impl FeatureLevels {
    /// Returns the format level of the cluster.
    pub fn format(&self) -> FormatLevel {
        self.format
    }

    /// Returns the level that is in effect on a broker with these `settings`.
    pub fn level(&self, feature: Feature, settings: &BrokerConfig) -> i16 {
        self.by_name.get(feature.name()).copied().unwrap_or(match feature {
            Feature::Metadata => METADATA_VERSION,
            Feature::Share if self.format >= FormatLevel::THIRD => DEAD_LETTERS_SHARE_VERSION,
            Feature::Format => FormatLevel::FIRST.0 as i16,
            Feature::Streams if self.format >= FormatLevel::THIRD => 1,
            Feature::EligibleLeaders | Feature::KRaft | Feature::Streams => 0,
            Feature::Group | Feature::Share => 1,
            Feature::Transaction => settings.transaction_version,
        })
    }

    /// Returns whether a record has set the level of `feature`.
    pub(crate) fn is_stored(&self, feature: Feature) -> bool {
        self.by_name.contains_key(feature.name())
    }

    pub(crate) fn set(&mut self, name: &str, level: i16) {
        self.by_name.insert(name.to_owned(), level);
        if name == Feature::Format.name() {
            self.format = FormatLevel(level as u16);
        }
    }

    /// Returns the levels for a snapshot, ordered by name.
    pub(crate) fn snapshot(&self) -> Vec<(String, i16)> {
        self.by_name.clone().into_iter().collect()
    }
}
