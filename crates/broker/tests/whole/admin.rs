//! Requests of Kafka's admin clients and tools. Apache Kafka 4.4 gives the expected responses.

use ailurus_cluster::controller::command::Command;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::alter_replica_log_dirs::{AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::describe_acls::DescribeAclsRequest;
use ailurus_wire::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::describe_quorum::{DescribeQuorumRequest, PartitionData, TopicData};
use ailurus_wire::describe_transactions::DescribeTransactionsRequest;
use ailurus_wire::describe_user_scram_credentials::{DescribeUserScramCredentialsRequest, UserName};
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::list_config_resources::ListConfigResourcesRequest;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ailurus_wire::list_transactions::ListTransactionsRequest;
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::{ErrorCode, Str, TopicId};
use bytes::Bytes;

use super::{Broker, on_shards};

const NONE: (ErrorCode, Option<Str>) = (ErrorCode::None, None);

#[test]
fn success_has_no_error_message() {
    on_shards(2, |broker| async move {
        let node = broker.cluster.local().node().0;
        let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        for validate_only in [true, false] {
            let request = CreateTopicsRequest { topics: vec![topic.clone()], validate_only, ..Default::default() };
            let created = broker.call(7, &request).await.topics.remove(0);
            assert_eq!((created.error_code, created.error_message), NONE);
        }

        let more = CreatePartitionsTopic { name: "t".into(), count: 2, assignments: None };
        let request = CreatePartitionsRequest { topics: vec![more], timeout_ms: 10_000, ..Default::default() };
        let grown = broker.call(3, &request).await.results.remove(0);
        assert_eq!((grown.error_code, grown.error_message), NONE);

        let partition = ReassignablePartition { partition_index: 0, replicas: Some(vec![node]) };
        let topics = vec![ReassignableTopic { name: "t".into(), partitions: vec![partition] }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        let mut moved = broker.call(1, &request).await;
        assert_eq!((moved.error_code, moved.error_message), NONE);
        let moved = moved.responses.remove(0).partitions.remove(0);
        assert_eq!((moved.error_code, moved.error_message), NONE);

        let moving = broker.call(0, &ListPartitionReassignmentsRequest::default()).await;
        assert_eq!((moving.error_code, moving.error_message), NONE);
        assert!(moving.topics.is_empty());

        let config = AlterableConfig { name: "retention.ms".into(), value: Some("5".into()), ..Default::default() };
        let resource = AlterConfigsResource { resource_type: 2, resource_name: "t".into(), configs: vec![config] };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        let altered = broker.call(1, &request).await.responses.remove(0);
        assert_eq!((altered.error_code, altered.error_message), NONE);
    });
}

/// The setting with which `kafka-reassign-partitions` limits moves between log directories.
const MOVE_THROTTLE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

#[test]
fn throttles_of_replication_are_set_and_cleared() {
    on_shards(1, |broker| async move {
        let node = broker.cluster.local().node().0;
        for (operation, value) in [(0, Some("1000000")), (1, None)] {
            let names = ["leader.replication.throttled.rate", "follower.replication.throttled.rate", MOVE_THROTTLE];
            let config = |name: &str| AlterableConfig {
                name: name.into(),
                config_operation: operation,
                value: value.map(Into::into),
            };
            let configs = names.map(config).into();
            let resource = AlterConfigsResource { resource_type: 4, resource_name: node.to_string().into(), configs };
            let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
            let altered = broker.call(1, &request).await.responses.remove(0);
            assert_eq!((altered.error_code, altered.error_message), NONE);
        }
    });
}

#[test]
fn a_replica_is_in_the_one_log_directory() {
    on_shards(2, |broker| async move {
        broker.create("t", 2, &[]).await;
        let dir = |path: &str, name: &str, partitions: &[i32]| AlterReplicaLogDir {
            path: path.into(),
            topics: vec![AlterReplicaLogDirTopic { name: name.into(), partitions: partitions.to_vec() }],
        };
        let dirs = vec![dir("/data", "t", &[0, 7]), dir("/elsewhere", "t", &[1]), dir("/data", "u", &[0])];
        let answer = broker.call(2, &AlterReplicaLogDirsRequest { dirs }).await;
        let told = |(topic, partition): (&str, i32)| {
            let topic = answer.results.iter().find(|result| result.topic_name == topic);
            let partitions = topic.map(|topic| topic.partitions.iter()).into_iter().flatten();
            partitions.filter(|result| result.partition_index == partition).map(|result| result.error_code).collect()
        };
        let errors: [Vec<ErrorCode>; 4] = [("t", 0), ("t", 7), ("t", 1), ("u", 0)].map(told);
        let unknown = ErrorCode::UnknownTopicOrPartition;
        assert_eq!(errors.concat(), [ErrorCode::None, unknown, ErrorCode::LogDirNotFound, unknown]);
    });
}

#[test]
fn the_quorum_has_one_voter() {
    on_shards(2, |broker| async move {
        let ask = |topic: &str, partitions: &[i32]| {
            let partition = |partition_index: &i32| PartitionData { partition_index: *partition_index };
            let partitions = partitions.iter().map(partition).collect();
            DescribeQuorumRequest { topics: vec![TopicData { topic_name: topic.into(), partitions }] }
        };
        let node = broker.cluster.local().node().0;
        for version in 0..2 {
            let answer = broker.call(version, &ask("__cluster_metadata", &[0])).await;
            assert_eq!(answer.topics[0].partitions[0].current_voters[0].replica_id, node);
        }
        let before = broker.call(2, &ask("__cluster_metadata", &[0])).await;
        broker.create("t", 1, &[]).await;
        let answer = broker.call(2, &ask("__cluster_metadata", &[0])).await;
        assert_eq!(answer.nodes.iter().map(|node| node.node_id).collect::<Vec<_>>(), [node]);
        let partition = &answer.topics[0].partitions[0];
        assert_eq!((partition.error_code, partition.leader_id, partition.leader_epoch), (ErrorCode::None, node, 1));
        assert!(partition.high_watermark > before.topics[0].partitions[0].high_watermark);
        let voters: Vec<_> = partition.current_voters.iter().map(|v| (v.replica_id, v.log_end_offset)).collect();
        assert_eq!((voters, partition.observers.len()), (vec![(node, partition.high_watermark)], 0));

        for (topic, partitions) in [("t", &[0][..]), ("__cluster_metadata", &[1]), ("__cluster_metadata", &[0, 1])] {
            let answer = broker.call(0, &ask(topic, partitions)).await;
            let told = &answer.topics[0].partitions;
            assert_eq!(told.len(), partitions.len());
            assert!(told.iter().all(|partition| partition.error_code == ErrorCode::UnknownTopicOrPartition));
        }
    });
}

#[test]
fn resources_with_settings_are_listed_by_type() {
    on_shards(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let node = broker.cluster.local().node().0.to_string();
        let list = async |version, types: &[i8]| {
            let request = ListConfigResourcesRequest { resource_types: types.to_vec() };
            let answer = broker.call(version, &request).await;
            let listed = answer.config_resources.into_iter();
            (answer.error_code, listed.map(|one| (one.resource_type, one.resource_name.to_string())).collect())
        };
        let (topic, this, logger): ((i8, String), _, _) = ((2, "t".into()), (4, node.clone()), (8, node));
        assert_eq!(list(1, &[]).await, (ErrorCode::None, vec![topic.clone(), this.clone(), logger.clone()]));
        assert_eq!(list(1, &[4, 4]).await, (ErrorCode::None, vec![this]));
        assert_eq!(list(1, &[8, 16, 32]).await, (ErrorCode::None, vec![logger]));
        assert_eq!(list(1, &[2, 99]).await, (ErrorCode::UnsupportedVersion, vec![]));
        assert_eq!(list(0, &[]).await, (ErrorCode::None, vec![]));
    });
}

#[test]
fn resources_without_settings_are_described_with_their_defaults() {
    on_shards(1, |broker| async move {
        let describe = async |resource_type, name: &str| {
            let resource = DescribeConfigsResource { resource_type, resource_name: name.into(), ..Default::default() };
            let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
            let result = broker.call(4, &request).await.results.remove(0);
            (result.error_code, result.configs.len())
        };
        // The program of this broker has not given it control of the log.
        let node = broker.cluster.local().node().to_string();
        assert_eq!(describe(8, &node).await, (ErrorCode::InvalidRequest, 0));
        assert_eq!(describe(16, "subscription").await, (ErrorCode::None, 3));
        assert_eq!(describe(32, "group").await, (ErrorCode::None, 21));
        assert_eq!(describe(32, "").await, (ErrorCode::InvalidRequest, 0));
        assert_eq!(describe(99, "x").await, (ErrorCode::InvalidRequest, 0));
    });
}

#[test]
fn unconfigured_features_are_answered_as_kafka_answers_them() {
    on_shards(1, |broker| async move {
        let acls = broker.call(3, &DescribeAclsRequest::default()).await;
        assert_eq!((acls.error_code, acls.resources.len()), (ErrorCode::SecurityDisabled, 0));

        let all = broker.call(0, &DescribeUserScramCredentialsRequest::default()).await;
        assert_eq!((all.error_code, all.results.len()), (ErrorCode::None, 0));
        let users = ["a", "b", "a"].map(|name| UserName { name: name.into(), ..Default::default() }).into();
        let named = broker.call(0, &DescribeUserScramCredentialsRequest { users: Some(users) }).await;
        let errors: Vec<_> = named.results.iter().map(|result| (&*result.user, result.error_code)).collect();
        assert_eq!(errors, [("a", ErrorCode::DuplicateResource), ("b", ErrorCode::ResourceNotFound)]);

        let state_filters = vec!["Ongoing".into(), "ongoing".into()];
        let listed = broker.call(2, &ListTransactionsRequest { state_filters, ..Default::default() }).await;
        assert_eq!((listed.error_code, listed.transaction_states.len()), (ErrorCode::None, 0));
        assert_eq!(listed.unknown_state_filters, ["ongoing"]);
        let transactional_ids = vec!["tx".into(), "".into()];
        let described = broker.call(0, &DescribeTransactionsRequest { transactional_ids }).await;
        let errors: Vec<_> = described.transaction_states.iter().map(|state| state.error_code).collect();
        assert_eq!(errors, [ErrorCode::TransactionalIdNotFound, ErrorCode::InvalidRequest]);
    });
}

#[test]
fn filters_of_quotas_are_checked() {
    const EXACT: i8 = 0;
    const DEFAULT: i8 = 1;
    const SPECIFIED: i8 = 2;
    type Component = (&'static str, i8, Option<&'static str>);
    const CASES: [(&[Component], ErrorCode); 11] = [
        (&[], ErrorCode::None),
        (&[("user", EXACT, Some("a")), ("client-id", SPECIFIED, None)], ErrorCode::None),
        (&[("ip", DEFAULT, None)], ErrorCode::None),
        (&[("ip", DEFAULT, None), ("user", DEFAULT, None)], ErrorCode::InvalidRequest),
        (&[("user", EXACT, None)], ErrorCode::InvalidRequest),
        (&[("user", DEFAULT, Some("a"))], ErrorCode::InvalidRequest),
        (&[("user", SPECIFIED, Some("a"))], ErrorCode::InvalidRequest),
        (&[("user", 9, None)], ErrorCode::InvalidRequest),
        (&[("user", DEFAULT, None), ("user", DEFAULT, None)], ErrorCode::InvalidRequest),
        (&[("", DEFAULT, None)], ErrorCode::InvalidRequest),
        (&[("group", DEFAULT, None)], ErrorCode::UnsupportedVersion),
    ];
    on_shards(1, |broker| async move {
        for (components, error) in CASES {
            let component = |(entity_type, match_type, name): &Component| ComponentData {
                entity_type: (*entity_type).into(),
                match_type: *match_type,
                match_name: name.map(Into::into),
            };
            let components = components.iter().map(component).collect();
            let request = DescribeClientQuotasRequest { components, ..Default::default() };
            let answer = broker.call(1, &request).await;
            let entries = answer.entries.map(|entries| entries.len());
            assert_eq!((answer.error_code, entries), (error, (!error.is_error()).then_some(0)), "{request:?}");
        }
    });
}

async fn features(broker: Broker, version: i16) -> (Vec<(String, i16, i16)>, Vec<(String, i16)>) {
    let name = Str::from_static("test");
    let request =
        ApiVersionsRequest { client_software_name: name.clone(), client_software_version: name, ..Default::default() };
    let answer = broker.call(version, &request).await;
    let supported = answer.supported_features.into_iter();
    let finalized = answer.finalized_features.into_iter();
    assert!(answer.finalized_features_epoch > 0 || version < 3);
    (
        supported.map(|feature| (feature.name.to_string(), feature.min_version, feature.max_version)).collect(),
        finalized.map(|feature| (feature.name.to_string(), feature.max_version_level)).collect(),
    )
}

#[test]
fn features_are_listed_with_their_levels() {
    on_shards(1, |broker| async move {
        let metadata = ("metadata.version".to_string(), 25, 25);
        let format = ("ailurus.version".to_string(), 1, 3);
        let finalized = [
            ("metadata.version", 25),
            ("ailurus.version", 3),
            ("group.version", 1),
            ("share.version", 2),
            ("streams.version", 1),
            ("transaction.version", 2),
        ];
        let finalized = finalized.map(|(name, level)| (name.to_string(), level)).to_vec();
        assert_eq!(features(broker, 2).await, (vec![], vec![]));
        // Clients that use version 3 treat a lowest level of 0 as an error (KAFKA-17011).
        assert_eq!(features(broker, 3).await, (vec![metadata.clone(), format], finalized.clone()));
        let (supported, levels) = features(broker, 4).await;
        assert_eq!((supported.len(), levels), (8, finalized));
        assert!(supported.contains(&metadata) && supported.contains(&("transaction.version".into(), 0, 2)));
    });
}

#[test]
fn special_timestamps_are_known_from_their_versions_on() {
    /// The timestamp, the first version that supports it, and the expected offset. The log has
    /// three records, begins with the first of them, and the second has the greatest timestamp.
    const TIMES: [(i64, i16, i64); 8] = [
        (-1, 1, 3),
        (-2, 1, 0),
        // The record with the greatest timestamp.
        (-3, 7, 1),
        (-4, 8, 0),
        // There is no remote storage, so nothing was or will be moved there.
        (-5, 9, -1),
        (-6, 11, -1),
        (-7, 12, -1),
        (i64::MAX, 1, -1),
    ];
    on_shards(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let mut batch = BatchBuilder::new();
        for delta in [0, 9, 5] {
            batch.push(rt::unix_ms() + delta, None, Some(b"a"), &[]);
        }
        assert_eq!(produced(broker, 9, "t", TopicId::NONE, batch.build()).await, (ErrorCode::None, 0));
        for version in 1..=11 {
            for (timestamp, first_version, offset) in TIMES {
                let partition = ListOffsetsPartition { timestamp, current_leader_epoch: -1, ..Default::default() };
                let topics = vec![ListOffsetsTopic { name: "t".into(), partitions: vec![partition] }];
                let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
                let found = broker.call(version, &request).await.topics.remove(0).partitions.remove(0);
                let expected = match version < first_version {
                    true => (ErrorCode::UnsupportedVersion, -1),
                    false => (ErrorCode::None, offset),
                };
                assert_eq!((found.error_code, found.offset), expected, "{timestamp} in version {version}");
            }
        }
    });
}

/// Produces a batch to partition 0 of a topic. Returns the error code and the base offset.
async fn produced(broker: Broker, version: i16, name: &str, topic_id: TopicId, batch: Bytes) -> (ErrorCode, i64) {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch) }];
    let topic_data = vec![TopicProduceData { name: name.into(), topic_id, partition_data }];
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
    let mut answer = broker.call(version, &request).await.responses.remove(0);
    assert_eq!(answer.topic_id, topic_id);
    let partition = answer.partition_responses.remove(0);
    (partition.error_code, partition.base_offset)
}

#[test]
fn records_are_produced_by_topic_id() {
    on_shards(2, |broker| async move {
        broker.create("t", 1, &[]).await;
        let batch = || {
            let mut batch = BatchBuilder::new();
            batch.push(rt::unix_ms(), None, Some(b"a"), &[]);
            batch.build()
        };
        let id = broker.target("t", 0).topic;
        assert_eq!(produced(broker, 13, "", id, batch()).await, (ErrorCode::None, 0));
        assert_eq!(produced(broker, 13, "", id, batch()).await, (ErrorCode::None, 1));
        for unknown in [TopicId::NONE, TopicId(7)] {
            assert_eq!(produced(broker, 13, "", unknown, batch()).await, (ErrorCode::UnknownTopicId, -1));
        }
        // The internal topic is refused under its id, too.
        let internal = broker.cluster.local().offsets_topic();
        let reply = broker.cluster.local().submit(Command::CreateTopics(vec![internal])).await;
        assert!(reply.is_ok());
        let internal = broker.target("__consumer_offsets", 0).topic;
        assert_eq!(produced(broker, 13, "", internal, batch()).await, (ErrorCode::InvalidTopicException, -1));
    });
}
