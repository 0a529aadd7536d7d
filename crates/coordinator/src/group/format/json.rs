//! The records of `__consumer_offsets` as JSON, for people who read the topic.

use ailurus_model::TopicIdPartition;
use bytes::{Buf, Bytes};
use serde_json::{Value, json};

use super::consumer::{ConsumerRecord, CurrentAssignment, MemberProfile};
use super::share::ShareChange;
use super::streams::{CurrentTasks, StreamsRecord, roles};
use super::{CommittedOffset, GroupMetadata, GroupRecord, MemberMetadata};
use crate::group::request::streams::StreamsProfile;
use crate::group::tasks::{StreamsRole, TaskRoles, by_subtopology};
use crate::group::topology::{CopartitionedTopics, GroupSubtopology, GroupTopology, InternalTopicSpec};

/// Returns the key and the value of a record as JSON. The value of a tombstone is `null`.
///
/// # Errors
/// The reason why the bytes are not such a record.
pub fn to_json(key: &[u8], value: Option<&[u8]>) -> Result<[String; 2], String> {
    let record = GroupRecord::decode(key, value).map_err(|error| error.to_string())?;
    let record = record.ok_or("the key has an unknown version")?;
    let (kind, details, value) = match &record {
        GroupRecord::Offset { topic, partition, value, .. } => {
            ("offset", json!({ "topic": topic, "partition": partition }), value.as_ref().map(offset))
        }
        GroupRecord::Group { value, .. } => ("group", json!({}), value.as_ref().map(group)),
        GroupRecord::Consumer { record, .. } => consumer(record),
        GroupRecord::Streams { record, .. } => streams(record),
        GroupRecord::Share { change, .. } => share(change),
    };
    let mut key = json!({ "type": kind, "group": record.group() });
    details.as_object().into_iter().flatten().for_each(|(name, it)| key[name] = it.clone());
    Ok([key, value.unwrap_or_default()].map(|json| json.to_string()))
}

/// The type of a record, the other parts of its key, and its value.
type RecordParts = (&'static str, Value, Option<Value>);

fn offset(it: &CommittedOffset) -> Value {
    json!({
        "offset": it.offset, "leader_epoch": it.leader_epoch, "metadata": it.metadata,
        "commit_timestamp": it.commit_timestamp, "expire_timestamp": it.expire_timestamp,
    })
}

fn group(group: &GroupMetadata) -> Value {
    let member = |it: &MemberMetadata| {
        json!({
            "member_id": it.member_id, "instance_id": it.instance_id, "client_id": it.client_id,
            "client_host": it.client_host, "rebalance_timeout_ms": it.rebalance_timeout_ms,
            "session_timeout_ms": it.session_timeout_ms,
            "assignment": (group.protocol_type == "consumer").then(|| assignment(it.assignment.clone())),
        })
    };
    json!({
        "protocol_type": group.protocol_type, "generation": group.generation, "protocol": group.protocol,
        "leader": group.leader, "state_timestamp": group.current_state_timestamp,
        "members": Value::from_iter(group.members.iter().map(member)),
    })
}

/// Reads the assignment of a classic consumer: a version, and a list of topics with partitions.
fn assignment(mut bytes: Bytes) -> Option<Value> {
    bytes.try_get_i16().ok()?;
    let topic = |bytes: &mut Bytes| {
        let length = usize::try_from(bytes.try_get_i16().ok()?).ok().filter(|length| *length <= bytes.len())?;
        let name = String::from_utf8_lossy(&bytes.split_to(length)).into_owned();
        let partitions: Option<Vec<i32>> = (0..bytes.try_get_i32().ok()?).map(|_| bytes.try_get_i32().ok()).collect();
        Some(json!({ "topic": name, "partitions": partitions? }))
    };
    (0..bytes.try_get_i32().ok()?).map(|_| topic(&mut bytes)).collect()
}

fn consumer(record: &ConsumerRecord) -> RecordParts {
    let of = |member: &str| json!({ "member_id": member });
    match record {
        ConsumerRecord::Epoch(it) => ("consumer_group", json!({}), it.as_ref().map(|it| json!({ "epoch": it.epoch }))),
        ConsumerRecord::Profile(member, it) => ("member", of(member), it.as_ref().map(profile)),
        ConsumerRecord::TargetEpoch(it) => {
            ("target", json!({}), it.as_ref().map(|it| json!({ "epoch": it.epoch, "timestamp": it.timestamp })))
        }
        ConsumerRecord::Target(member, it) => {
            ("member_target", of(member), it.as_ref().map(|it| json!({ "partitions": partitions(&mut it.iter()) })))
        }
        ConsumerRecord::Current(member, it) => ("member_assignment", of(member), it.as_ref().map(current)),
        ConsumerRecord::Matches(regex, it) => {
            let value = it.as_ref().map(|it| json!({ "topics": it.topics, "timestamp": it.timestamp }));
            ("regular_expression", json!({ "regex": regex }), value)
        }
    }
}

fn profile(it: &MemberProfile) -> Value {
    json!({
        "instance_id": it.instance_id, "rack_id": it.rack_id, "client_id": it.client_id, "client_host": it.client_host,
        "topics": it.subscription.names, "regex": it.subscription.regex,
        "rebalance_timeout_ms": it.rebalance_timeout_ms, "assignor": it.assignor, "classic": it.classic.is_some(),
    })
}

fn current(it: &CurrentAssignment) -> Value {
    json!({
        "epoch": it.epoch, "previous_epoch": it.previous_epoch, "state": format!("{:?}", it.progress).to_lowercase(),
        "assigned": partitions(&mut it.assigned.keys()), "revoking": partitions(&mut it.revoking.keys()),
    })
}

fn partitions(all: &mut dyn Iterator<Item = &TopicIdPartition>) -> Value {
    all.map(partition).collect()
}

fn partition(it: &TopicIdPartition) -> Value {
    json!({ "topic_id": it.topic.to_string(), "partition": it.partition.0 })
}

fn streams(record: &StreamsRecord) -> RecordParts {
    let of = |member: &str| json!({ "member_id": member });
    match record {
        StreamsRecord::Epoch(it) => {
            let value = it.map(|it| json!({ "epoch": it.epoch, "validated_topology_epoch": it.validated_topology }));
            ("streams_group", json!({}), value)
        }
        StreamsRecord::Profile(member, it) => ("streams_member", of(member), it.as_deref().map(streams_profile)),
        StreamsRecord::TargetEpoch(it) => {
            ("streams_target", json!({}), it.map(|it| json!({ "epoch": it.epoch, "timestamp": it.timestamp })))
        }
        StreamsRecord::Target(member, it) => ("streams_member_target", of(member), it.as_deref().map(tasks)),
        StreamsRecord::Current(member, it) => ("streams_member_assignment", of(member), it.as_ref().map(current_tasks)),
        StreamsRecord::Topology(it) => ("streams_topology", json!({}), it.as_deref().map(topology)),
    }
}

fn streams_profile(it: &StreamsProfile) -> Value {
    json!({
        "instance_id": it.instance_id, "rack_id": it.rack_id, "client_id": it.client_id, "client_host": it.client_host,
        "rebalance_timeout_ms": it.rebalance_timeout_ms, "topology_epoch": it.topology_epoch,
        "process_id": it.process_id, "client_tags": it.client_tags,
        "endpoint": it.endpoint.as_ref().map(|it| json!({ "host": it.host, "port": it.port })),
    })
}

fn tasks(tasks: &TaskRoles) -> Value {
    let of_role = |role| Value::from_iter(by_subtopology(tasks, role));
    json!({ "active": of_role(StreamsRole::Active), "standby": of_role(StreamsRole::Standby) })
}

fn current_tasks(it: &CurrentTasks) -> Value {
    json!({
        "epoch": it.epoch, "previous_epoch": it.previous_epoch, "state": format!("{:?}", it.progress).to_lowercase(),
        "assigned": tasks(&roles(&it.assigned)), "revoking": tasks(&roles(&it.revoking)),
    })
}

fn topology(topology: &GroupTopology) -> Value {
    let topic = |it: &InternalTopicSpec| {
        json!({
            "name": it.name, "partitions": it.partitions, "replication_factor": it.replication_factor,
            "configs": Value::from_iter(it.configs.iter().cloned()),
        })
    };
    let copartition =
        |it: &CopartitionedTopics| json!({ "sources": it.sources, "repartition_sources": it.repartition_sources });
    let subtopology = |it: &GroupSubtopology| {
        json!({
            "id": &*it.id, "sources": it.sources, "repartition_sinks": it.repartition_sinks,
            "repartition_sources": Value::from_iter(it.repartition_sources.iter().map(topic)),
            "changelogs": Value::from_iter(it.changelogs.iter().map(topic)),
            "copartitions": Value::from_iter(it.copartitions.iter().map(copartition)),
        })
    };
    let subtopologies = Value::from_iter(topology.subtopologies().iter().map(subtopology));
    json!({ "epoch": topology.epoch(), "subtopologies": subtopologies })
}

fn share(change: &ShareChange) -> RecordParts {
    match change {
        ShareChange::Epoch(epoch) => ("share_group", json!({}), epoch.map(|epoch| json!({ "epoch": epoch }))),
        ShareChange::Member(member, it) => {
            let value = it.as_ref().map(|it| {
                json!({ "client_id": it.client_id, "client_host": it.client_host, "rack_id": it.rack, "topics": it.topics })
            });
            ("share_member", json!({ "member_id": member }), value)
        }
        ShareChange::Partition(place, it) => {
            let value = it.as_ref().map(|it| {
                let start = it.progress.as_ref().map(|progress| progress.start.0);
                json!({ "topic": it.topic, "state_epoch": it.state_epoch, "start_offset": start })
            });
            ("share_partition", partition(place), value)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_and_its_tombstone_are_shown() {
        let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x02";
        let value = [&b"\0\x03"[..], &7_i64.to_be_bytes(), &[0xff; 4], b"\0\x01m", &9_i64.to_be_bytes()].concat();
        let shown = |value| to_json(key, value).unwrap().map(|json| json.parse::<Value>().unwrap());
        let [key, commit] = shown(Some(&value));
        assert_eq!(key, json!({ "type": "offset", "group": "g", "topic": "t", "partition": 2 }));
        assert_eq!((&commit["offset"], &commit["metadata"], &shown(None)[1]), (&json!(7), &json!("m"), &Value::Null));
        assert!(to_json(b"\x7f\x7f", None).is_err() && to_json(b"\0\x01\0", None).is_err());
    }

    #[test]
    fn an_assignment_cannot_claim_more_than_it_has() {
        let read = |bytes: &'static [u8]| assignment(bytes.into());
        assert_eq!(
            read(b"\0\0\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x05"),
            Some(json!([{ "topic": "t", "partitions": [5] }]))
        );
        assert_eq!(read(b"\0\0\x7f\xff\xff\xff\0\x01t\x7f\xff\xff\xff"), None);
    }
}
