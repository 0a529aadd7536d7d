//! Makes new topics tiered if `remote.storage.new.topics.enable` says so.
//!
//! The topic stores the choice as its own setting. A default would change existing topics, and
//! turning it off would delete their objects.

use super::topics::{Defaults, NewTopic};
use crate::SCHEMAS_TOPIC;
use crate::metadata::state::is_internal;

const IS_TIERED: &str = "remote.storage.enable";

/// Returns the topic that a client's request creates. The brokers define the audit topic.
pub(crate) fn as_defined(topic: NewTopic, defaults: &Defaults<'_>) -> NewTopic {
    let topic = super::catalog_topic::as_defined(topic, defaults.broker());
    applied(super::audit_topic::as_defined(topic, defaults.broker()), defaults)
}

/// Returns `topic` with the settings that it gets as a new one.
pub fn applied(mut topic: NewTopic, defaults: &Defaults<'_>) -> NewTopic {
    let broker = defaults.broker();
    // A registry that uses `_schemas` must start without the store.
    let is_exempt = is_internal(&topic.name) || topic.name == SCHEMAS_TOPIC || broker.remote_storage_read_only;
    if !broker.remote_storage_new_topics_enable || is_exempt || topic.configs.contains_key(IS_TIERED) {
        return topic;
    }
    // Invalid settings are refused by the creation.
    if let Ok(overrides) = ailurus_settings::TopicOverrides::parse(&topic.configs) {
        let config = overrides.config(defaults.layers());
        for (name, local, whole) in [
            ("local.retention.ms", config.local_retention_ms, config.retention_ms),
            ("local.retention.bytes", config.local_retention_bytes, config.retention_bytes),
        ] {
            // The brokers' local retention must not refuse a topic that keeps less.
            if whole >= 0 && (local == -1 || local > whole) {
                topic.configs.entry(name.to_owned()).or_insert_with(|| "-2".to_owned());
            }
        }
    }
    topic.configs.insert(IS_TIERED.to_owned(), "true".to_owned());
    topic
}
