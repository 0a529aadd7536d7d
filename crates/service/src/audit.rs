//! Describes common kinds of changes for the audit log, without secrets.

use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_model::{NodeId, TopicId, TopicIdPartition};
use ailurus_security::acl::Acl;
use ailurus_security::audit::AuditedChange;
use ailurus_settings::{Setting, registry};
use serde_json::{Map, Value, json};

/// The part of a setting's value that is recorded, in bytes. A long value must not crowd out the
/// other settings of its change.
const VALUE_BYTES_MAX: usize = 1024;

/// Describes an operation on the resource `name`.
pub fn change(
    operation: &'static str,
    resource_type: &'static str,
    name: impl ToString,
    details: Value,
) -> AuditedChange {
    AuditedChange { operation, resource_type, resource: name.to_string(), details }
}

/// Describes the creation of a topic.
pub fn created(topic: &NewTopic) -> AuditedChange {
    let partitions = topic.partitions.or((!topic.assignments.is_empty()).then_some(topic.assignments.len() as i32));
    let shown = |(name, value): (&String, &String)| (name.clone(), shown(registry::topic(name), Some(value)));
    let settings: Map<_, _> = topic.configs.iter().map(shown).collect();
    let details = json!({ "partitions": partitions, "replication_factor": topic.replication_factor, "set": settings });
    change("Create", "Topic", &topic.name, details)
}

/// Describes an operation on a partition, which involves `brokers`.
pub fn of_partition(
    operation: &'static str,
    at: TopicIdPartition,
    brokers: &[NodeId],
    state: &ClusterState,
) -> AuditedChange {
    let brokers: Vec<i32> = brokers.iter().map(|broker| broker.0).collect();
    change(operation, "Topic", name_by_id(at.topic, state), json!({ "partition": at.partition.0, "brokers": brokers }))
}

/// Describes an operation on an ACL.
pub fn of_acl(operation: &'static str, acl: &Acl) -> AuditedChange {
    let details = json!({
        "permission": if acl.allows { "Allow" } else { "Deny" },
        "principal": acl.principal,
        "host": acl.host,
        "operation": acl.operation,
        "resource_type": acl.resource_type,
        "pattern_type": if acl.is_prefix { "Prefixed" } else { "Literal" },
    });
    change(operation, "Acl", &acl.name, details)
}

/// Returns the name of a topic, or its id if it does not exist.
pub fn name_by_id(id: TopicId, state: &ClusterState) -> String {
    state.topic_by_id(id).map_or_else(|| id.to_string(), |topic| topic.name.to_string())
}

/// Returns the value of a setting as it is recorded. An unknown name may be that of a secret with a
/// typing error, or of a secret of Kafka.
pub fn shown(row: Option<&Setting>, value: Option<&String>) -> Value {
    match (value, row) {
        (None, _) => Value::Null,
        (Some(value), Some(row)) if !row.is_sensitive() => value[..value.floor_char_boundary(VALUE_BYTES_MAX)].into(),
        (Some(_), _) => "[hidden]".into(),
    }
}
