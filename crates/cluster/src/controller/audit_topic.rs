//! The controller's rules for the audit topic. They keep clients from removing its records,
//! whatever rights they have.

use ailurus_security::audit::TOPIC;
use ailurus_settings::{AlterError, BrokerConfig, BrokerSettings};

use crate::controller::topics::{NewTopic, TopicRefusal};
use crate::metadata::state::Topic;

const RETENTION: &str = "retention.ms";

/// The settings that the topic does not take from the broker's defaults, which clients can change.
/// Records expire only by age, so new records never push old ones out.
const FIXED: [(&str, &str); 7] = [
    ("cleanup.policy", "delete"),
    ("max.message.bytes", "1048588"),
    ("message.timestamp.type", "LogAppendTime"),
    ("retention.bytes", "-1"),
    ("segment.bytes", "104857600"),
    ("segment.ms", "86400000"),
    ("write.caching", "false"),
];

/// Returns the definition of the audit topic if `wanted` has its name, and otherwise `wanted`.
pub(crate) fn as_defined(wanted: NewTopic, broker: &BrokerConfig) -> NewTopic {
    if wanted.name != TOPIC {
        return wanted;
    }
    let fixed = FIXED.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    NewTopic {
        name: wanted.name,
        partitions: Some(1),
        replication_factor: Some(broker.audit_replication_factor),
        allows_fewer_replicas: true,
        assignments: Vec::new(),
        configs: fixed.chain([(RETENTION.to_owned(), broker.audit_retention_ms.to_string())]).collect(),
    }
}

/// Refuses to delete the audit topic while auditing is enabled.
pub(crate) fn check_deletion(topic: &Topic, broker: &BrokerConfig) -> Result<(), TopicRefusal> {
    match *topic.name == *TOPIC && broker.audit_enable {
        true => Err(TopicRefusal::PolicyViolation(format!("{TOPIC} cannot be deleted while audit.enable is true"))),
        false => Ok(()),
    }
}

/// Refuses all `changes` of the audit topic's settings, except a retention that is long enough.
pub(crate) fn check_settings(
    topic: &Topic,
    mut changes: impl Iterator<Item = (String, Option<String>)>,
    settings: &BrokerSettings,
) -> Result<(), AlterError> {
    if *topic.name != *TOPIC {
        return Ok(());
    }
    let least = settings.config().audit_retention_ms;
    let is_enough = |text: String| text.parse::<i64>().is_ok_and(|ms| ms == -1 || ms >= least);
    match changes.all(|(name, value)| name == RETENTION && value.is_some_and(is_enough)) {
        true => Ok(()),
        false => Err(AlterError::InvalidConfig(format!(
            "of the settings of {TOPIC}, only {RETENTION} can be changed, and not below audit.retention.ms ({least})"
        ))),
    }
}
