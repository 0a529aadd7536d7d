//! The settings that need a format level, because releases below it would lose their values or
//! could not work with what they allow.

use ailurus_model::FormatLevel;

use crate::describe::ConfigEntry;
use crate::registry;
use crate::resources::broker::BrokerSettings;
use crate::resources::topic_rules;
use crate::source::ConfigSource;

/// The settings that can be stored in the controller's log only from a level on. An older release
/// does not know these names, and drops them when it alters another setting of the same topic.
const STORED: &[(&str, FormatLevel)] = &[
    ("max.decompressed.message.bytes", FormatLevel::SECOND),
    ("log.message.timestamp.difference.max.ms", FormatLevel::SECOND),
    ("confluent.key.schema.validation", FormatLevel::SECOND),
    ("confluent.value.schema.validation", FormatLevel::SECOND),
    ("confluent.key.subject.name.strategy", FormatLevel::SECOND),
    ("confluent.value.subject.name.strategy", FormatLevel::SECOND),
    ("confluent.schema.validation.context.name", FormatLevel::SECOND),
    ("schema.validation.decode", FormatLevel::SECOND),
    ("registry.managed", FormatLevel::SECOND),
    ("remote.storage.new.topics.enable", FormatLevel::THIRD),
    ("remote.log.manager.copy.max.bytes.per.second", FormatLevel::THIRD),
    ("remote.log.manager.fetch.max.bytes.per.second", FormatLevel::THIRD),
    ("remote.delete.delay.ms", FormatLevel::THIRD),
    ("log.remote.delete.delay.ms", FormatLevel::THIRD),
    ("topic.rules.name.pattern", FormatLevel::THIRD),
    ("topic.rules.exempt.pattern", FormatLevel::THIRD),
    ("topic.rules.partitions.min", FormatLevel::THIRD),
    ("topic.rules.partitions.max", FormatLevel::THIRD),
    ("topic.rules.replicas.min", FormatLevel::THIRD),
    ("topic.rules.replicas.max", FormatLevel::THIRD),
    ("topic.rules.configs", FormatLevel::THIRD),
    ("errors.deadletterqueue.auto.create.topics.enable", FormatLevel::THIRD),
    ("errors.deadletterqueue.topic.name.prefix", FormatLevel::THIRD),
    ("share.redelivery.delay.ms", FormatLevel::THIRD),
    ("share.redelivery.delay.max.ms", FormatLevel::THIRD),
    ("producer.id.principal.binding.enable", FormatLevel::THIRD),
    ("slow.request.threshold.ms", FormatLevel::THIRD),
    ("slow.request.sample.interval", FormatLevel::THIRD),
    ("iceberg.mode", FormatLevel::THIRD),
    ("iceberg.target.lag.ms", FormatLevel::THIRD),
    ("iceberg.partition.by", FormatLevel::THIRD),
    ("iceberg.hold.max.ms", FormatLevel::THIRD),
    ("iceberg.maintenance.enable", FormatLevel::THIRD),
    ("iceberg.target.file.bytes", FormatLevel::THIRD),
    ("iceberg.snapshot.retention.ms", FormatLevel::THIRD),
    ("iceberg.delete.delay.ms", FormatLevel::THIRD),
];

/// The settings that can differ from their defaults only from a level on, each with its default.
/// An older release knows these names, and ignores any other value.
const SWITCHED_ON: [(&str, &str, FormatLevel); 3] = [
    ("errors.deadletterqueue.group.enable", "false", FormatLevel::THIRD),
    ("errors.deadletterqueue.topic.name", "", FormatLevel::THIRD),
    ("errors.deadletterqueue.copy.record.enable", "false", FormatLevel::THIRD),
];

/// The limits that can exceed their defaults only from a level on. An older release can neither
/// alter nor delete what is stored beyond the default.
const RAISED: [(&str, FormatLevel); 2] =
    [("max.name.bytes", FormatLevel::SECOND), ("max.listener.configs", FormatLevel::SECOND)];

/// Returns the format level from which the setting `name` can be set while brokers run.
pub fn level_to_store(name: &str) -> FormatLevel {
    STORED.iter().find(|(stored, _)| *stored == name).map_or(FormatLevel::FIRST, |(_, level)| *level)
}

/// Returns the format level from which the setting `name` can be set to the checked `value`.
pub fn level_to_store_value(name: &str, value: &str) -> FormatLevel {
    let switched = SWITCHED_ON.iter().find(|(switched, default, _)| *switched == name && *default != value);
    switched.map_or_else(|| level_to_store(name), |(_, _, level)| *level)
}

/// Returns the `entries` without those that have their default and cannot be set at `level`.
pub fn offered(mut entries: Vec<ConfigEntry>, level: FormatLevel) -> Vec<ConfigEntry> {
    entries.retain(|entry| entry.source != ConfigSource::Default || level_to_store(&entry.name) <= level);
    entries
}

/// Checks that a broker with these `settings` may start in a cluster at `level`.
///
/// # Errors
/// A sentence for users about the first limit that is too high, or about a rule for topics.
pub fn check_start(settings: &BrokerSettings, level: FormatLevel) -> Result<(), String> {
    for (name, needed) in RAISED {
        let number = |text: &str| text.parse::<i64>().expect("the limit is a checked number");
        let default = registry::broker(name).and_then(|row| row.default).expect("the limit has a default");
        if settings.get(name).is_some_and(|value| number(&value) > number(default)) {
            let refusal = level.allows(needed, format_args!("a value of {name} above {default}"));
            refusal.map_err(|why| format!("{why}; start without this setting until then"))?;
        }
    }
    // A controller of an older release would not enforce the rules.
    for (name, needed) in STORED.iter().filter(|(name, _)| name.starts_with(topic_rules::PREFIX)) {
        if settings.chosen(name).is_some_and(|value| !value.is_empty()) {
            let refusal = level.allows(*needed, format_args!("the setting {name}"));
            refusal.map_err(|why| format!("{why}; start without this setting until then"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Layer, Scope};

    /// Release `0e9bfa30` knows this many names, and no name is ever removed. Give a new setting a
    /// row in [`STORED`].
    #[test]
    fn no_setting_is_added_to_the_first_level() {
        let all = registry::topic_settings().chain(registry::broker_settings());
        let all = all.chain(registry::group_settings()).chain(registry::subscription_settings());
        let stored = all.filter(|row| row.scope != Scope::BrokerStatic);
        assert_eq!(stored.filter(|row| level_to_store(row.name) == FormatLevel::FIRST).count(), 139);
        assert!(
            STORED
                .iter()
                .all(|(name, _)| registry::broker(name).or(registry::topic(name)).or(registry::group(name)).is_some())
        );
    }

    /// Release `03f02289` knows this many further names.
    #[test]
    fn no_setting_is_added_to_the_second_level() {
        assert_eq!(STORED.iter().filter(|(_, level)| *level == FormatLevel::SECOND).count(), 9);
    }

    #[test]
    fn only_a_raised_limit_needs_the_level() {
        for (name, value, starts) in
            [("max.name.bytes", "255", true), ("max.name.bytes", "256", false), ("max.listener.configs", "5", true)]
        {
            let mut settings = BrokerSettings::default();
            settings.set(Layer::File, name, value).unwrap();
            assert_eq!(check_start(&settings, FormatLevel::FIRST).is_ok(), starts, "{name}={value}");
            assert_eq!(check_start(&settings, FormatLevel::SECOND), Ok(()));
        }
    }
}
