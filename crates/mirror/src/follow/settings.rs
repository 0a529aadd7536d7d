//! Decides which settings the copy of a topic gets. These are pure functions.

use ailurus_cluster::controller::mirrors::is_local_setting;
use ailurus_model::FormatLevel;
use ailurus_settings::levels::level_to_store_value;
use ailurus_settings::{BrokerSettings, NoEffect, Texts, TopicOverrides, describe_topic, registry};
use ailurus_wire::describe_configs::DescribeConfigsResourceResult;

/// Kafka's code for a value that is set on the topic itself.
const SET_ON_TOPIC: i8 = 1;
/// The settings that a copy keeps even if they come from the brokers of the source, because they
/// decide which records are accepted and how long they stay.
const KEPT_DEFAULTS: [&str; 12] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.difference.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// Translates the settings of the source's topics.
pub(super) struct SettingsTranslator {
    /// The values that a topic without own settings has here.
    defaults: Texts,
    level: FormatLevel,
}

impl SettingsTranslator {
    pub(super) fn new(broker: &BrokerSettings, level: FormatLevel) -> Self {
        let described = describe_topic(&TopicOverrides::default(), broker, None).into_iter();
        let defaults = described.filter_map(|it| Some((it.name.into_owned(), it.value?))).collect();
        SettingsTranslator { defaults, level }
    }

    /// Returns the settings of the copy of a topic with the `described` ones. Calls `note` with a
    /// sentence about each setting that is treated differently here.
    pub(super) fn translate(&self, described: &[DescribeConfigsResourceResult], mut note: impl FnMut(String)) -> Texts {
        let mut settings = TopicOverrides::default();
        for (entry, value) in described.iter().filter_map(|entry| Some((entry, entry.value.as_deref()?))) {
            let (name, is_own) = (&*entry.name, entry.config_source == SET_ON_TOPIC);
            if name == "message.format.version" && is_before_batches(value) {
                note(format!("{name} is {value}, and the copy stops at the first record in that format"));
            } else if is_local_setting(name) {
                if is_own && name != "registry.managed" && self.defaults.get(name).is_none_or(|own| own != value) {
                    note(format!("{name}={value} is not copied, because each cluster chooses it; see --set"));
                }
            } else if is_own && registry::topic(name).is_none() {
                note(format!("{name} is not copied, because Ailurus has no such setting"));
            } else if is_own || KEPT_DEFAULTS.contains(&name) {
                self.take(&mut settings, name, value, is_own).into_iter().for_each(&mut note);
            }
        }
        settings.texts().clone()
    }

    /// Adds a setting, unless it is a default on both sides. Returns the sentence about it, if any.
    fn take(&self, settings: &mut TopicOverrides, name: &str, value: &str, is_own: bool) -> Option<String> {
        if let Err(invalid) = settings.set(name, value) {
            return Some(format!("{name} is not copied: {invalid}"));
        }
        if let Err(why) = self.level.allows(level_to_store_value(name, value), "it") {
            settings.remove(name);
            return Some(format!("{name} is not copied: {why}"));
        }
        if is_own {
            return NoEffect::of_topic(name).map(|warning| warning.to_string());
        }
        if settings.texts().get(name) == self.defaults.get(name) {
            settings.remove(name);
        }
        None
    }
}

/// Returns whether a `message.format.version` is older than Kafka 0.11.
fn is_before_batches(version: &str) -> bool {
    ["0.8", "0.9", "0.10"].iter().any(|old| version.starts_with(old))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_gets_the_own_settings_and_the_defaults_that_decide_about_records() {
        let entry = |(name, value, config_source): (&str, &str, i8)| DescribeConfigsResourceResult {
            name: name.into(),
            value: Some(value.into()),
            config_source,
            ..Default::default()
        };
        let described = [
            ("segment.ms", "5000", 1),
            ("segment.bytes", "1048576", 4),
            ("retention.ms", "-1", 4),
            ("cleanup.policy", "delete", 5),
            ("remote.storage.enable", "true", 1),
            ("redpanda.iceberg.mode", "key_value", 1),
            ("confluent.tier.enable", "false", 5),
            ("errors.deadletterqueue.group.enable", "true", 1),
        ];
        let mut notes = Vec::new();
        let translator = SettingsTranslator::new(&BrokerSettings::default(), FormatLevel::SECOND);
        let settings = translator.translate(&described.map(entry), |note| notes.push(note));
        assert_eq!(settings, Texts::from([("retention.ms".into(), "-1".into()), ("segment.ms".into(), "5000".into())]));
        let named: Vec<_> = notes.iter().map(|note| note.split([' ', '=']).next().unwrap()).collect();
        assert_eq!(named, ["remote.storage.enable", "redpanda.iceberg.mode", "errors.deadletterqueue.group.enable"]);
    }
}
