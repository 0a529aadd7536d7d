//! The controller's rules for the topic of the built-in Iceberg catalog. Without its latest
//! records, all tables would be unknown.

use ailurus_settings::{AlterError, BrokerConfig};

use crate::CATALOG_TOPIC;
use crate::controller::topics::{NewTopic, TopicRefusal};
use crate::metadata::state::Topic;

/// Each commit replaces a record, so small segments keep the log short for the next leader.
const FIXED: [(&str, &str); 5] = [
    ("cleanup.policy", "compact"),
    ("max.message.bytes", "1048588"),
    ("min.cleanable.dirty.ratio", "0.3"),
    ("min.compaction.lag.ms", "0"),
    ("segment.bytes", "4194304"),
];

/// Returns the definition of the topic. It has as many replicas as the topic for groups.
pub fn definition(broker: &BrokerConfig) -> NewTopic {
    NewTopic {
        name: CATALOG_TOPIC.to_owned(),
        partitions: Some(1),
        replication_factor: Some(broker.offsets_topic_replication_factor),
        allows_fewer_replicas: true,
        assignments: Vec::new(),
        configs: FIXED.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
    }
}

/// Returns the definition of the topic if `wanted` has its name, and otherwise `wanted`.
pub(crate) fn as_defined(wanted: NewTopic, broker: &BrokerConfig) -> NewTopic {
    if wanted.name == CATALOG_TOPIC { definition(broker) } else { wanted }
}

/// Refuses to delete the topic while the brokers use the built-in catalog.
pub(crate) fn check_deletion(topic: &Topic, broker: &BrokerConfig) -> Result<(), TopicRefusal> {
    match *topic.name == *CATALOG_TOPIC && broker.has_built_in_catalog() {
        true => Err(TopicRefusal::PolicyViolation(format!(
            "{CATALOG_TOPIC} holds the catalog of tables: remove a table with `ailurus table drop`"
        ))),
        false => Ok(()),
    }
}

/// Refuses to change the fixed settings of the topic.
pub(crate) fn check_settings(topic: &Topic, mut changed: impl Iterator<Item = String>) -> Result<(), AlterError> {
    match changed.find(|name| *topic.name == *CATALOG_TOPIC && FIXED.iter().any(|(fixed, _)| fixed == name)) {
        Some(name) => Err(AlterError::InvalidConfig(format!("{name} of {CATALOG_TOPIC} cannot be changed"))),
        None => Ok(()),
    }
}
