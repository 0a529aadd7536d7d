//! Decisions about the levels of features, and about brokers and settings that do not suit the
//! cluster's format level. Pure.
//!
//! Whether a level may be raised follows from the stored registrations alone. Every controller
//! therefore decides alike, and a stopped broker counts like a running one.

use std::ops::RangeInclusive;

use ailurus_model::FormatLevel;
use ailurus_settings::levels::level_to_store_value;
use ailurus_settings::{BrokerConfig, TelemetrySubscription};
use serde::{Deserialize, Serialize};

use crate::metadata::brokers::BrokerRegistration;
use crate::metadata::change::Change;
use crate::metadata::features::{DEAD_LETTERS_SHARE_VERSION, Feature};
use crate::metadata::release::Release;
use crate::metadata::resource_configs::NamedKind;
use crate::metadata::state::ClusterState;

/// A request for another level of one feature.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FeatureUpdate {
    /// The name of the feature.
    pub name: String,
    /// The new level.
    pub level: i16,
    /// Whether the level is meant to become lower. The current level is accepted in both cases.
    pub is_downgrade: bool,
}

/// The reason why no level was changed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum FeatureRefusal {
    /// One of the updates is not allowed. The text names it.
    Invalid(String),
    /// A running broker cannot prepare its data directory. The text names it.
    Unprepared(String),
    /// A running broker has not confirmed its preparation. The text names it. The client may retry.
    Unanswered(String),
}

/// Returns the changes that carry out all `updates`, whose names must differ.
///
/// # Errors
/// The first update that is not allowed.
pub(crate) fn update(
    state: &ClusterState,
    settings: &BrokerConfig,
    updates: &[FeatureUpdate],
) -> Result<Vec<Change>, FeatureRefusal> {
    // A change may need the format level that the same request sets, so that one comes first.
    let (format, others): (Vec<_>, Vec<_>) = updates.iter().partition(|it| it.name == Feature::Format.name());
    let (mut level, mut changes) = (state.format_level(), Vec::new());
    for update in format.into_iter().chain(others) {
        let refused =
            |why| FeatureRefusal::Invalid(format!("`{}` cannot be set to {}: {why}", update.name, update.level));
        let change = decide(state, settings, level, update).map_err(refused)?;
        level = level.max(format_level_of(change.as_slice()).unwrap_or(level));
        changes.extend(change);
    }
    Ok(changes)
}

/// Returns the change for one update in a cluster at `format`, or `None` if it has this level.
fn decide(
    state: &ClusterState,
    settings: &BrokerConfig,
    format: FormatLevel,
    update: &FeatureUpdate,
) -> Result<Option<Change>, String> {
    let feature = Feature::from_name(&update.name).ok_or("there is no such feature")?;
    let (current, new) = (state.features().level(feature, settings), update.level);
    let supported = feature.supported(&Release::default());
    if !supported.contains(&new) {
        return Err(format!("this release supports {}", show_levels(&supported)));
    }
    // A level that comes from a setting may differ between brokers, until it is stored.
    let is_setting = feature == Feature::Transaction && !state.features().is_stored(feature);
    match feature {
        _ if new == current && !(is_setting && format >= FormatLevel::SECOND) => return Ok(None),
        Feature::Format if new < current => {
            return Err(format!("the format level is {current} and is never lowered; only a backup leads back"));
        }
        _ if new < current && !update.is_downgrade => {
            return Err(format!("its level is {current}, so ask for a downgrade"));
        }
        _ if new > current && update.is_downgrade => {
            return Err(format!("its level is {current}, so this is no downgrade"));
        }
        Feature::Format => {
            let obstacles = obstacles(state, FormatLevel(new as u16));
            if !obstacles.is_empty() && !ailurus_rt::planted!("finalize although a broker is too old") {
                return Err(obstacles.join("; "));
            }
        }
        Feature::Share if new >= DEAD_LETTERS_SHARE_VERSION => format.allows(FormatLevel::THIRD, "this level")?,
        Feature::Streams => format.allows(FormatLevel::THIRD, "a change of this feature")?,
        _ => format.allows(FormatLevel::SECOND, "a change of this feature")?,
    }
    Ok(Some(Change::FeatureSet { name: update.name.clone(), level: new }))
}

/// Returns the format level that `changes` set.
pub(crate) fn format_level_of(changes: &[Change]) -> Option<FormatLevel> {
    let level = |name: &str, level: i16| (name == Feature::Format.name()).then_some(FormatLevel(level as u16));
    changes.iter().find_map(|change| match change {
        Change::FeatureSet { name, level: new } => level(name, *new),
        Change::Snapshot(snapshot) => snapshot.features.iter().find_map(|(name, new)| level(name, *new)),
        _ => None,
    })
}

/// Returns the change with which a new cluster begins at `level`, if it needs one.
pub(crate) fn begin_at(level: FormatLevel) -> Option<Change> {
    let name = Feature::Format.name().to_owned();
    (level > FormatLevel::FIRST).then_some(Change::FeatureSet { name, level: level.0 as i16 })
}

/// Returns one sentence for each broker that prevents the format level `level`.
pub(crate) fn obstacles(state: &ClusterState, level: FormatLevel) -> Vec<String> {
    let obstacle = |broker: &BrokerRegistration| {
        let found = match broker.release() {
            Some(Release { name, levels }) => {
                format!("last started with release {name}, which supports {}", show_levels(&levels))
            }
            None if broker.endpoints.is_empty() => "has not completed its first start".to_owned(),
            None => "last started with release 0e9bfa30, which supports only level 1".to_owned(),
        };
        format!("broker {} {found}: start it with a release of level {level}, or decommission it", broker.broker)
    };
    state.brokers().filter(|broker| !broker.levels().contains(&level)).map(obstacle).collect()
}

/// Checks that a broker which supports `levels` may run in the cluster.
///
/// # Errors
/// The message with which the broker ends.
pub(crate) fn check_broker(level: FormatLevel, levels: &RangeInclusive<FormatLevel>) -> Result<(), String> {
    if levels.contains(&level) {
        return Ok(());
    }
    let remedy = match level > *levels.end() {
        true => "start this broker with the release of the other brokers",
        false => "go back to the release of the other brokers, and run `ailurus cluster upgrade finalize` first",
    };
    Err(format!("the cluster is at format level {level}, and this release supports {}: {remedy}", show_levels(levels)))
}

/// Checks that all releases of the cluster's level keep and apply the settings that `change`
/// stores.
///
/// # Errors
/// A sentence for users.
pub(crate) fn check_settings(level: FormatLevel, change: &Change) -> Result<(), String> {
    let check =
        |name: &str, value: &str| level.allows(level_to_store_value(name, value), format_args!("the setting {name}"));
    match change {
        Change::TopicCreated { configs, .. } => configs.iter().try_for_each(|(name, value)| check(name, value)),
        Change::TopicConfigSet { name, value: Some(value), .. }
        | Change::BrokerConfigSet { name, value: Some(value), .. } => check(name, value),
        Change::NamedConfigSet(named) => {
            named.configs.iter().try_for_each(|(name, value)| check(name, value))?;
            match named.kind {
                // From the second level on, every expression can be stored, so none is compiled.
                NamedKind::Subscription if level < FormatLevel::SECOND => {
                    level.allows(TelemetrySubscription::level_to_store(&named.configs), "an expression in match")
                }
                NamedKind::Subscription | NamedKind::Group => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

fn show_levels<T: PartialEq + std::fmt::Display>(levels: &RangeInclusive<T>) -> String {
    match levels.start() == levels.end() {
        true => format!("only level {}", levels.end()),
        false => format!("the levels {} to {}", levels.start(), levels.end()),
    }
}
