//! The answers to DescribeConfigs (KIP-133, KIP-226, KIP-569): each setting with its value, the
//! source of the value, and the values that it overrides.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::registry;
use crate::resources::broker::chain;
use crate::resources::group;
use crate::schema::setting::{ConfigType, Scope, Setting};
use crate::{BrokerSettings, ConfigSource, ConfigSynonym, Texts, TopicOverrides};

/// One setting as DescribeConfigs returns it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigEntry {
    /// The name of the setting.
    pub name: Cow<'static, str>,
    /// The value in effect. `None` if the setting is unset and has no default, or if the value is
    /// secret.
    pub value: Option<String>,
    /// The source of `value`.
    pub source: ConfigSource,
    /// Whether the setting can be changed only at startup.
    pub read_only: bool,
    /// Whether the value is secret.
    pub sensitive: bool,
    /// All values that apply to the setting, in order of precedence. The first one is in effect.
    pub synonyms: Vec<ConfigSynonym>,
    /// The type of the setting.
    pub kind: ConfigType,
    /// The documentation of the setting.
    pub documentation: &'static str,
}

/// Returns the settings of a topic, sorted by name. If `names` is given, only those are returned.
/// Unknown names are left out, as in Kafka. So are settings without a value, because tools expect
/// that they can write all described settings back.
pub fn describe_topic(overrides: &TopicOverrides, broker: &BrokerSettings, names: Option<&[&str]>) -> Vec<ConfigEntry> {
    registry::topic_settings()
        .filter(|row| is_wanted(row, names))
        .filter(|row| !row.unlisted || overrides.texts().contains_key(row.name))
        .map(|row| {
            let values = in_java_form(row, overrides.synonyms(row, broker));
            ConfigEntry { synonyms: listed(row.broker.first().map(|(name, _)| *name), &values), ..entry(row, values) }
        })
        .filter(|entry| entry.value.is_some())
        .collect()
}

/// Returns the settings of this broker, sorted by name. If `names` is given, only those are
/// returned.
pub fn describe_broker(broker: &BrokerSettings, names: Option<&[&str]>) -> Vec<ConfigEntry> {
    let values = |row| broker.candidates(&chain(row)).into_iter().map(|c| (c.synonym, c.value)).collect();
    let describe = |row: &'static Setting| {
        let values = in_java_form(row, values(row));
        let is_default_of_topics =
            registry::topic_settings().flat_map(|of| of.broker).any(|(name, _)| *name == row.name);
        if !is_default_of_topics {
            return broker_entry(row, values);
        }
        let synonyms = listed(Some(row.name), &values);
        let entry = broker_entry(row, values);
        // As in Kafka, `log.retention.ms` has no value if only the default of `log.retention.hours`
        // applies.
        ConfigEntry { value: entry.value.filter(|_| !synonyms.is_empty()), synonyms, ..entry }
    };
    let plain = registry::broker_settings().filter(|row| is_wanted(row, names)).map(describe);
    with_overrides(plain.collect(), broker, names, |_| true)
}

/// Writes values as Kafka describes them: numbers like `1.0` and `1.0E-4`, and most lists without
/// repetitions. The synonyms from brokers keep their spelling.
fn in_java_form(row: &Setting, mut values: Vec<(ConfigSynonym, String)>) -> Vec<(ConfigSynonym, String)> {
    for (synonym, text) in &mut values {
        let mut seen = BTreeSet::new();
        *text = match (row.kind, text.parse::<f64>()) {
            (ConfigType::List, _) if row.name.ends_with(".throttled.replicas") => continue,
            (ConfigType::List, _) => Vec::from_iter(text.split(',').filter(|part| seen.insert(*part))).join(","),
            (ConfigType::Double, Ok(number)) if number == 0.0 || (1e-3..1e7).contains(&number.abs()) => {
                format!("{number:?}")
            }
            (ConfigType::Double, Ok(number)) if format!("{number:E}").contains('.') => format!("{number:E}"),
            (ConfigType::Double, Ok(number)) => format!("{number:.1E}"),
            _ => continue,
        };
        if matches!(synonym.source, ConfigSource::DynamicTopic | ConfigSource::DynamicSubscription) {
            synonym.value = Some(text.clone());
        }
    }
    values
}

/// Adds the overrides for listeners whose source is `shown` to `entries`.
fn with_overrides(
    mut entries: Vec<ConfigEntry>,
    broker: &BrokerSettings,
    names: Option<&[&str]>,
    shown: impl Fn(ConfigSource) -> bool,
) -> Vec<ConfigEntry> {
    let mut found = BTreeMap::new();
    for (it, text, source) in broker.overrides().filter(|(.., source)| shown(*source)) {
        let is_provided = source == ConfigSource::StaticBroker && broker.is_provided_at_start(it.name);
        let value = (!it.row.is_sensitive() && !is_provided).then(|| text.to_owned());
        let (_, values) = found.entry(it.name).or_insert((it.row, Vec::new()));
        values.insert(0, (ConfigSynonym { name: it.name.to_owned(), value, source }, text.to_owned()));
    }
    for (name, (row, mut values)) in found {
        if names.is_none_or(|names| names.contains(&name)) {
            // The layers that are fixed at startup are one source.
            values.dedup_by_key(|(synonym, _)| synonym.source);
            entries.push(ConfigEntry { name: name.to_owned().into(), ..broker_entry(row, values) });
        }
    }
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    entries
}

/// Returns the synonyms that clients see. As in Kafka, the default of a name other than `first`,
/// such as `log.retention.hours` for `log.retention.ms`, is listed only if a value was set on the
/// broker.
fn listed(first: Option<&str>, values: &[(ConfigSynonym, String)]) -> Vec<ConfigSynonym> {
    let is_set = |source| !matches!(source, ConfigSource::DynamicTopic | ConfigSource::Default);
    let all = values.iter().any(|(synonym, _)| is_set(synonym.source));
    let is_listed = |synonym: &&ConfigSynonym| {
        all || synonym.source != ConfigSource::Default || Some(synonym.name.as_str()) == first
    };
    values.iter().map(|(synonym, _)| synonym).filter(is_listed).cloned().collect()
}

/// Returns the settings that were set through the Kafka API for all brokers, which is the answer to
/// DescribeConfigs for the broker "".
pub fn describe_cluster(broker: &BrokerSettings, names: Option<&[&str]>) -> Vec<ConfigEntry> {
    let is_cluster = |entry: &ConfigSynonym| entry.source == ConfigSource::DynamicDefaultBroker;
    let values = |row: &'static Setting| {
        let all = broker.candidates(&[(row, 1)]).into_iter();
        all.map(|c| (c.synonym, c.value)).filter(|(synonym, _)| is_cluster(synonym)).collect()
    };
    let plain = registry::broker_settings()
        .filter(|row| broker.cluster().contains_key(row.name) && is_wanted(row, names))
        .map(|row| entry(row, values(row)));
    with_overrides(plain.collect(), broker, names, |source| source == ConfigSource::DynamicDefaultBroker)
}

/// Returns the settings of a group with the stored `overrides`, sorted by name. If `names` is
/// given, only those are returned. Settings without a value are left out, as for topics.
pub fn describe_group(overrides: &Texts, broker: &BrokerSettings, names: Option<&[&str]>) -> Vec<ConfigEntry> {
    registry::group_settings()
        .filter(|row| is_wanted(row, names) && (!row.unlisted || overrides.contains_key(row.name)))
        .map(|row| entry(row, group::synonyms(row, overrides, broker)))
        .filter(|entry| entry.value.is_some())
        .collect()
}

/// Returns the settings of a telemetry subscription with the stored `texts`, sorted by name. If
/// `names` is given, only those are returned.
pub fn describe_subscription(texts: &Texts, names: Option<&[&str]>) -> Vec<ConfigEntry> {
    let describe = |row: &'static Setting| {
        let own = texts.get(row.name).map(|text| (ConfigSource::DynamicSubscription, text.as_str()));
        let values = own.into_iter().chain(row.default.map(|text| (ConfigSource::Default, text)));
        let value = |(source, text): (_, &str)| {
            (ConfigSynonym { name: row.name.to_owned(), value: Some(text.to_owned()), source }, text.to_owned())
        };
        let mut entry = entry(row, in_java_form(row, values.map(value).collect()));
        // Kafka does not list the default as a synonym.
        entry.synonyms.retain(|synonym| synonym.source != ConfigSource::Default);
        entry
    };
    registry::subscription_settings().filter(|row| is_wanted(row, names)).map(describe).collect()
}

fn is_wanted(row: &Setting, names: Option<&[&str]>) -> bool {
    names.is_none_or(|names| names.contains(&row.name))
}

/// Like [`entry`], but a value from a config provider is secret. Topics and groups still show the
/// defaults that they take from it, because clients rely on them.
fn broker_entry(row: &'static Setting, values: Vec<(ConfigSynonym, String)>) -> ConfigEntry {
    let entry = entry(row, values);
    let sensitive = entry.sensitive || entry.synonyms.first().is_some_and(|first| first.value.is_none());
    ConfigEntry { value: entry.value.filter(|_| !sensitive), sensitive, ..entry }
}

fn entry(row: &'static Setting, values: Vec<(ConfigSynonym, String)>) -> ConfigEntry {
    let first = values.first();
    ConfigEntry {
        name: row.name.into(),
        value: first.map(|(_, value)| value.clone()).filter(|_| !row.is_sensitive()),
        source: first.map_or(ConfigSource::Default, |(synonym, _)| synonym.source),
        read_only: row.scope == Scope::BrokerStatic,
        sensitive: row.is_sensitive(),
        synonyms: values.into_iter().map(|(synonym, _)| synonym).collect(),
        kind: row.kind,
        documentation: row.doc,
    }
}
