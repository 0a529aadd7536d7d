//! IncrementalAlterConfigs (KIP-339) and AlterConfigs as pure functions. They compute the new
//! settings from the current ones and the requested changes. If any change is invalid, the whole
//! request fails with Kafka's error.

use std::collections::BTreeSet;

use thiserror::Error;

use crate::registry::{self, nearest};
use crate::resources::broker::chain;
use crate::resources::overrides::{Override, row_of};
use crate::resources::subscription::SubscriptionError;
use crate::resources::{group, topic, topic_rules};
use crate::schema::setting::{ConfigType, Scope, Setting, excerpt};
use crate::schema::value::list;
use crate::{BrokerSettings, Invalid, TelemetrySubscription, Texts, TopicOverrides};

/// The change of one setting. The numbers are those of the Kafka protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum AlterOperation {
    /// Sets the value.
    Set = 0,
    /// Removes the value, so that the default applies.
    Delete = 1,
    /// Adds elements to a list that does not contain them yet.
    Append = 2,
    /// Removes elements from a list.
    Subtract = 3,
}

impl AlterOperation {
    /// Returns the operation for a number of the Kafka protocol.
    pub fn from_code(code: i8) -> Result<AlterOperation, AlterError> {
        Ok(match code {
            0 => AlterOperation::Set,
            1 => AlterOperation::Delete,
            2 => AlterOperation::Append,
            3 => AlterOperation::Subtract,
            unknown => return Err(AlterError::InvalidRequest(format!("Unknown operation type {unknown}"))),
        })
    }
}

/// One requested change.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Alteration {
    /// The name of the setting.
    pub name: String,
    /// The operation.
    pub operation: AlterOperation,
    /// The value. `None` only for [`AlterOperation::Delete`].
    pub value: Option<String>,
}

/// The reason why a request was refused as a whole. The text is sent to the client.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum AlterError {
    /// INVALID_CONFIG (40).
    #[error("{0}")]
    InvalidConfig(String),
    /// INVALID_REQUEST (42).
    #[error("{0}")]
    InvalidRequest(String),
    /// INVALID_CONFIG (40), because of a limit that a setting raises.
    #[error("{1}")]
    #[cfg_attr(feature = "serde", serde(skip))]
    OverLimit(AlterLimit, String),
}

/// A limit for the result of an alteration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AlterLimit {
    /// `max.listener.configs`.
    ListenerConfigs,
    /// `telemetry.max.regex.bytes`.
    TelemetryRegexBytes,
}

impl AlterError {
    /// Returns Kafka's error code.
    pub fn code(&self) -> i16 {
        match self {
            AlterError::InvalidConfig(_) | AlterError::OverLimit(..) => 40,
            AlterError::InvalidRequest(_) => 42,
        }
    }
}

impl From<Invalid> for AlterError {
    fn from(invalid: Invalid) -> Self {
        AlterError::InvalidConfig(invalid.to_string())
    }
}

/// Returns a topic's overrides after these changes.
pub fn alter_topic(
    current: &TopicOverrides,
    changes: &[Alteration],
    broker: &BrokerSettings,
) -> Result<TopicOverrides, AlterError> {
    check_form(changes)?;
    let mut altered = current.clone();
    for change in changes {
        let row = registry::topic(&change.name).ok_or_else(|| topic::unknown(&change.name))?;
        let in_force = || altered.synonyms(row, broker).into_iter().next().map(|(_, value)| value);
        match apply(row, change, in_force)? {
            Some(value) => altered.set(row.name, &value)?,
            None => altered.remove(row.name),
        }
    }
    altered.check_with(broker)?;
    Ok(altered)
}

/// Returns a topic's overrides after AlterConfigs, which replaces all of them. A `None` value is an
/// error.
pub fn replace_topic(
    pairs: &[(String, Option<String>)],
    broker: &BrokerSettings,
) -> Result<TopicOverrides, AlterError> {
    alter_topic(&TopicOverrides::default(), &as_sets(pairs), broker)
}

/// The brokers that an alteration applies to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Brokers {
    /// The broker whose settings are passed.
    This,
    /// All brokers. The Kafka API calls this resource the broker "".
    All,
}

/// Refuses a rule for topics that is meant for one broker, unless it changes nothing. Tools write
/// back all settings that they have read. Such a rule is not stored, because it would hide later
/// rules of the cluster.
fn check_keeps_rule(change: &Alteration, in_force: Option<String>) -> Result<(), AlterError> {
    let is_same = change.operation == AlterOperation::Set && change.value == Some(in_force.unwrap_or_default());
    match is_same || change.operation == AlterOperation::Delete {
        true => Ok(()),
        false => Err(AlterError::InvalidRequest(format!("{} can be set only for all brokers", change.name))),
    }
}

/// Returns the dynamic settings of `brokers` after applying `changes` to `current`. `broker` holds
/// the settings of this broker before the changes. As in Kafka, an invalid value is an invalid
/// request.
pub fn alter_broker(
    brokers: Brokers,
    current: &Texts,
    changes: &[Alteration],
    broker: &BrokerSettings,
) -> Result<Texts, AlterError> {
    check_form(changes)?;
    // The controller passes its own settings, which affect neither another broker nor all brokers.
    let behind = broker.with_own(Texts::new());
    let mut checked = Vec::new();
    let mut altered = current.clone();
    for change in changes {
        let row = row_of(&change.name)
            .ok_or_else(|| AlterError::InvalidConfig(unknown(&change.name, "brokers", registry::broker_settings())))?;
        if row.scope != Scope::BrokerDynamic {
            return Err(AlterError::InvalidRequest(format!(
                "{} cannot be changed while the broker runs: set it in the configuration file and restart the broker",
                change.name
            )));
        }
        // The result would reveal the value, and the controller would store it.
        let is_relative = matches!(change.operation, AlterOperation::Append | AlterOperation::Subtract);
        if is_relative && !altered.contains_key(&change.name) && behind.is_provided(row.name) {
            let reason = format!("{} comes from a config provider: only its whole value can be set", row.name);
            return Err(AlterError::InvalidRequest(reason));
        }
        let in_force = || match altered.get(&change.name) {
            Some(value) => Some(value.clone()),
            None => behind.candidates(&chain(row)).into_iter().next().map(|candidate| candidate.value),
        };
        if brokers == Brokers::This && row.name.starts_with(topic_rules::PREFIX) {
            check_keeps_rule(change, in_force())?;
            continue;
        }
        checked.push((&change.name, apply(row, change, in_force)?.map(|value| row.check(&value))));
    }
    let refused = |reason: &dyn ToString| AlterError::InvalidRequest(reason.to_string());
    for (name, value) in checked {
        match value {
            Some(value) => altered.insert(name.clone(), value.map_err(|invalid| refused(&invalid))?),
            None => altered.remove(name),
        };
    }
    // Overrides may name any listener, because brokers can have different ones.
    let count = |texts: &Texts| texts.keys().filter_map(|name| Override::parse(name)).count();
    let count_max = broker.config().max_listener_configs as usize;
    if count(&altered) > count_max.max(count(current)) {
        let reason = format!("at most {count_max} settings of listeners can be set; raise max.listener.configs");
        return Err(AlterError::OverLimit(AlterLimit::ListenerConfigs, reason));
    }
    let then = match brokers {
        Brokers::This => broker.with_own(altered.clone()),
        Brokers::All => broker.with_cluster(altered.clone()),
    };
    then.check().map_err(|error| refused(&broker.conceal(&error.to_string())))?;
    Ok(altered)
}

/// Returns the dynamic settings of `brokers` after AlterConfigs, which replaces all of them.
pub fn replace_broker(
    brokers: Brokers,
    pairs: &[(String, Option<String>)],
    broker: &BrokerSettings,
) -> Result<Texts, AlterError> {
    alter_broker(brokers, &Texts::new(), &as_sets(pairs), broker)
}

/// Returns a group's overrides after applying `changes` to `current`.
pub fn alter_group(current: &Texts, changes: &[Alteration], broker: &BrokerSettings) -> Result<Texts, AlterError> {
    check_form(changes)?;
    let mut altered = current.clone();
    for change in changes {
        let unknown = || AlterError::InvalidConfig(unknown(&change.name, "groups", registry::group_settings()));
        let row = registry::group(&change.name).ok_or_else(unknown)?;
        match apply(row, change, || group::value(row, current, broker))? {
            Some(value) => altered.insert(row.name.to_owned(), row.check(&value)?),
            None => altered.remove(row.name),
        };
    }
    group::check_overrides(&altered, broker)?;
    Ok(altered)
}

/// Returns a group's overrides after AlterConfigs, which replaces all of them.
pub fn replace_group(pairs: &[(String, Option<String>)], broker: &BrokerSettings) -> Result<Texts, AlterError> {
    alter_group(&Texts::new(), &as_sets(pairs), broker)
}

/// Returns the settings of a telemetry subscription after applying `changes` to `current`. As in
/// Kafka, an unknown name and an interval out of range are an invalid request.
pub fn alter_subscription(
    current: &Texts,
    changes: &[Alteration],
    broker: &BrokerSettings,
) -> Result<Texts, AlterError> {
    check_form(changes)?;
    // As in Kafka, all names are checked before any value.
    let row_of = |change: &Alteration| {
        let unknown = || unknown(&change.name, "subscriptions", registry::subscription_settings());
        registry::subscription(&change.name).ok_or_else(|| AlterError::InvalidRequest(unknown()))
    };
    let rows = changes.iter().map(row_of).collect::<Result<Vec<_>, _>>()?;
    let mut altered = current.clone();
    for (change, row) in changes.iter().zip(rows) {
        let Some(value) = apply(row, change, || current.get(row.name).cloned())? else {
            altered.remove(row.name);
            continue;
        };
        let checked = row.check(&value).map_err(|invalid| match value.trim().parse::<i32>() {
            Ok(_) => AlterError::InvalidRequest(invalid.to_string()),
            Err(_) => invalid.into(),
        })?;
        altered.insert(row.name.to_owned(), checked);
    }
    let bytes_max = broker.config().telemetry_max_regex_bytes as usize;
    match TelemetrySubscription::within(&altered, bytes_max) {
        Ok(_) => Ok(altered),
        Err(SubscriptionError::Invalid(invalid)) => Err(invalid.into()),
        Err(SubscriptionError::TooLarge(invalid)) => {
            let reason = format!("{invalid}; raise telemetry.max.regex.bytes");
            Err(AlterError::OverLimit(AlterLimit::TelemetryRegexBytes, reason))
        }
    }
}

/// Returns the settings of a telemetry subscription after AlterConfigs, which replaces all of them.
pub fn replace_subscription(pairs: &[(String, Option<String>)], broker: &BrokerSettings) -> Result<Texts, AlterError> {
    alter_subscription(&Texts::new(), &as_sets(pairs), broker)
}

/// Returns the value of a setting after one change that has passed [`check_form`], or `None` if the
/// setting becomes unset. `in_force` returns the current value, to which list operations apply.
fn apply(
    row: &Setting,
    change: &Alteration,
    in_force: impl FnOnce() -> Option<String>,
) -> Result<Option<String>, AlterError> {
    let Some(value) = change.value.as_deref().filter(|_| change.operation != AlterOperation::Delete) else {
        return Ok(None);
    };
    if change.operation == AlterOperation::Set {
        return Ok(Some(value.to_owned()));
    }
    if row.kind != ConfigType::List {
        let message = format!("{} is not a list: only its whole value can be set", row.name);
        return Err(AlterError::InvalidConfig(message));
    }
    let before = in_force().unwrap_or_default();
    let mut parts: Vec<&str> = list(&before).collect();
    if change.operation == AlterOperation::Append {
        let mut have: BTreeSet<&str> = parts.iter().copied().collect();
        parts.extend(list(value).filter(|part| have.insert(part)));
    } else {
        let gone: BTreeSet<&str> = list(value).collect();
        parts.retain(|part| !gone.contains(part));
    }
    Ok(Some(parts.join(",")))
}

fn as_sets(pairs: &[(String, Option<String>)]) -> Vec<Alteration> {
    let set = |(name, value): &(String, Option<String>)| Alteration {
        name: name.clone(),
        operation: AlterOperation::Set,
        value: value.clone(),
    };
    pairs.iter().map(set).collect()
}

/// Refuses repeated names and missing values. As in Kafka, these errors precede all others.
fn check_form(changes: &[Alteration]) -> Result<(), AlterError> {
    let mut seen = BTreeSet::new();
    for Alteration { name, operation, value } in changes {
        if !seen.insert(name) {
            return Err(AlterError::InvalidRequest(format!("{} is given more than once", excerpt(name))));
        }
        if value.is_none() && *operation != AlterOperation::Delete {
            return Err(AlterError::InvalidRequest(format!("{} needs a value", excerpt(name))));
        }
    }
    Ok(())
}

/// Returns the error text for a name that is not `among` the settings of `resources`.
fn unknown(name: &str, resources: &str, among: impl Iterator<Item = &'static Setting>) -> String {
    match nearest(name, among) {
        Some(near) => format!("{name} is not a setting of {resources}; did you mean {near}?"),
        None => format!("{} is not a setting of {resources}", excerpt(name)),
    }
}
