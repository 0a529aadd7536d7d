//! Administrative requests at the edges, with the answers of Apache Kafka 4.4. The suite
//! `compat/admin` compares many more.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::ErrorCode::{self, InvalidConfig, InvalidGroupId, InvalidRequest, InvalidTopicException};
use ailurus_wire::alter_configs::{self, AlterConfigsRequest};
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::consumer_group_describe::ConsumerGroupDescribeRequest;
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ailurus_wire::delete_groups::DeleteGroupsRequest;
use ailurus_wire::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::describe_groups::DescribeGroupsRequest;
use ailurus_wire::describe_topic_partitions::{Cursor, DescribeTopicPartitionsRequest, TopicRequest};
use ailurus_wire::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::incremental_alter_configs::{self, IncrementalAlterConfigsRequest};
use ailurus_wire::list_groups::ListGroupsRequest;
use ailurus_wire::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_delete::{OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use ailurus_wire::{Str, TopicId};

use super::trio::{call, on_three};
use super::{Broker, on_shards, on_shards_with};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const FEW_SLICES: &[(&str, &str)] = &[("offsets.topic.num.partitions", "1")];

type Pairs = Vec<(Str, Option<Str>)>;

/// Returns the settings that a tool would copy. Kafka's brokers, too, have some without a value.
async fn described(broker: Broker, resource_type: i8, name: &str) -> Pairs {
    let resource = DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys: None };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let configs = broker.call(4, &request).await.results.remove(0).configs.into_iter();
    let copied = configs.filter(|it| resource_type != BROKER || (!it.read_only && it.value.is_some()));
    copied.map(|it| (it.name, it.value)).collect()
}

/// Returns the errors of AlterConfigs and of IncrementalAlterConfigs.
async fn write(broker: Broker, resource_type: i8, name: &str, pairs: &Pairs) -> [ErrorCode; 2] {
    let configs = pairs.iter().cloned().map(|(name, value)| alter_configs::AlterableConfig { name, value }).collect();
    let resource = alter_configs::AlterConfigsResource { resource_type, resource_name: name.into(), configs };
    let replaced = broker.call(2, &AlterConfigsRequest { resources: vec![resource], validate_only: false }).await;
    let set = |(name, value)| incremental_alter_configs::AlterableConfig { name, value, config_operation: 0 };
    let configs = pairs.iter().cloned().map(set).collect();
    let resource =
        incremental_alter_configs::AlterConfigsResource { resource_type, resource_name: name.into(), configs };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    [replaced.responses[0].error_code, broker.call(1, &request).await.responses[0].error_code]
}

async fn create(broker: Broker, name: &str, pairs: &Pairs) -> ErrorCode {
    let configs = pairs.iter().cloned().map(|(name, value)| CreatableTopicConfig { name, value }).collect();
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: 1, configs, assignments: vec![] };
    broker.call(7, &CreateTopicsRequest { topics: vec![topic], ..Default::default() }).await.topics[0].error_code
}

#[test]
fn described_settings_can_be_written_back() {
    on_shards(1, |broker| async move {
        broker.create("plain", 1, &[]).await;
        broker.create("own", 1, &[("replication.factor", "1"), ("min.cleanable.dirty.ratio", "1e-5")]).await;
        let node = broker.cluster.local().node().to_string();
        for (kind, name) in [(TOPIC, "plain"), (TOPIC, "own"), (16, "subscription"), (32, "group"), (BROKER, &node)] {
            let before = described(broker, kind, name).await;
            assert!(before.len() >= 3, "{name}");
            assert_eq!(write(broker, kind, name, &before).await, [ErrorCode::None; 2], "{name}");
            assert_eq!(described(broker, kind, name).await, before);
            if kind == TOPIC {
                let copy = format!("{name}-copy");
                assert_eq!(create(broker, &copy, &before).await, ErrorCode::None);
                assert_eq!(described(broker, kind, &copy).await, before);
            }
        }
    });
}

#[test]
fn faults_of_settings_and_of_names_are_found_in_kafkas_order() {
    on_shards(1, |broker| async move {
        let retention = |value: Option<&'static str>| vec![("retention.ms".into(), value.map(Str::from))];
        for (name, value, expected) in [
            ("missing", Some("1"), ErrorCode::UnknownTopicOrPartition),
            ("missing", Some("soon"), InvalidConfig),
            ("a b", Some("soon"), InvalidTopicException),
            ("a b", None, InvalidRequest),
            ("", Some("1"), InvalidRequest),
        ] {
            assert_eq!(write(broker, TOPIC, name, &retention(value)).await, [expected; 2], "{name} {value:?}");
        }
        let without_store = vec![("remote.storage.enable".into(), Some("true".into()))];
        assert_eq!(write(broker, TOPIC, "missing", &without_store).await, [InvalidConfig; 2]);
        broker.create("t", 1, &[]).await;
        for (name, expected) in
            [("t", ErrorCode::TopicAlreadyExists), ("a b", InvalidTopicException), ("u", InvalidConfig)]
        {
            assert_eq!(create(broker, name, &retention(None)).await, expected, "{name}");
        }
    });
}

#[test]
fn a_topic_that_is_named_twice_gets_one_refusal_and_is_not_deleted() {
    on_shards(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let name = DeleteTopicState { name: Some("t".into()), topic_id: TopicId::NONE };
        let id = DeleteTopicState { name: None, topic_id: broker.target("t", 0).topic };
        for (entries, answers) in
            [(&[&name, &name][..], 1), (&[&id, &id], 1), (&[&id, &name], 1), (&[&id, &id, &name], 2)]
        {
            let topics = entries.iter().copied().cloned().collect();
            let responses = broker.call(6, &DeleteTopicsRequest { topics, ..Default::default() }).await.responses;
            assert_eq!(Vec::from_iter(responses.iter().map(|it| it.error_code)), vec![InvalidRequest; answers]);
            assert!(broker.cluster.local().state().topic("t").is_some());
        }
    });
}

#[test]
fn invalid_requests_about_partitions_have_an_error_for_each_entry() {
    on_shards(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let topic_partitions = Some(vec![TopicPartitions { topic: "t".into(), partitions: vec![0] }]);
        let request = ElectLeadersRequest { election_type: 2, topic_partitions, timeout_ms: 1000 };
        assert_eq!(
            broker.call(2, &request).await.replica_election_results[0].partition_result[0].error_code,
            InvalidRequest
        );

        let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![]) }];
        let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
        let request = AlterPartitionReassignmentsRequest {
            topics,
            allow_replication_factor_change: false,
            timeout_ms: 1000,
            ..Default::default()
        };
        assert_eq!(
            broker.call(1, &request).await.responses[0].partitions[0].error_code,
            ErrorCode::InvalidReplicaAssignment
        );

        let page = async |topic_name: &str, partition_index| {
            let topics = ["t", "u"].map(|name| TopicRequest { name: name.into() }).into();
            let cursor = Some(Cursor { topic_name: topic_name.into(), partition_index });
            let topics =
                broker.call(0, &DescribeTopicPartitionsRequest { topics, cursor, ..Default::default() }).await.topics;
            Vec::from_iter(topics.iter().map(|it| (it.error_code, it.topic_authorized_operations != i32::MIN)))
        };
        assert_eq!(page("t", 0).await, [(ErrorCode::None, true), (ErrorCode::UnknownTopicOrPartition, true)]);
        assert_eq!(page("t", -1).await, [(InvalidRequest, false); 2]);
        assert_eq!(page("other", 0).await, [(InvalidRequest, false); 2]);
    });
}

#[test]
fn a_reassignment_lists_the_removed_replicas_by_their_ids() {
    on_three(&[], |trio| async move {
        let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![2, 1] }];
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments,
            configs: vec![],
        };
        call(1, 7, &CreateTopicsRequest { topics: vec![topic], ..Default::default() }).await;
        trio.kill(3);
        rt::sleep(Duration::from_secs(10)).await;
        let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![3]) }];
        let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
        call(1, 1, &AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await;
        let listed =
            call(1, 0, &ListPartitionReassignmentsRequest::default()).await.topics.remove(0).partitions.remove(0);
        assert_eq!((listed.replicas, listed.removing_replicas), (vec![3, 1, 2], vec![1, 2]));
    });
}

/// Commits an offset of partition 0 without being a member, as soon as there is a coordinator.
async fn commit(broker: Broker, group: &str, topic: &str) {
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics = vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    broker.call(3, &FindCoordinatorRequest { key: group.into(), ..Default::default() }).await;
    for _ in 0..100 {
        if broker.call(9, &request).await.topics[0].partitions[0].error_code == ErrorCode::None {
            return;
        }
        rt::sleep(Duration::from_millis(100)).await;
    }
    panic!("{group} has no coordinator");
}

fn offset_delete(group: &str) -> OffsetDeleteRequest {
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: 0 }];
    OffsetDeleteRequest {
        group_id: group.into(),
        topics: vec![OffsetDeleteRequestTopic { name: "t".into(), partitions }],
    }
}

#[test]
fn a_group_without_members_outlasts_its_last_offset() {
    on_shards_with(1, FEW_SLICES, |broker| async move {
        for (group, topic) in [("g", "t"), ("h", "u")] {
            broker.create(topic, 1, &[]).await;
            commit(broker, group, topic).await;
        }
        assert_eq!(broker.call(0, &offset_delete("g")).await.topics[0].partitions[0].error_code, ErrorCode::None);
        broker.call(5, &DeleteTopicsRequest { topic_names: vec!["u".into()], ..Default::default() }).await;
        rt::sleep(Duration::from_secs(5)).await;
        let request = DeleteGroupsRequest { groups_names: ["g", "h", "g"].map(Str::from).into() };
        for expected in [ErrorCode::None, ErrorCode::GroupIdNotFound] {
            let results = broker.call(2, &request).await.results;
            assert_eq!(Vec::from_iter(results.iter().map(|it| it.error_code)), [expected; 2]);
        }
    });
}

#[test]
fn groups_are_described_and_refused_as_in_kafka() {
    on_shards_with(1, FEW_SLICES, |broker| async move {
        broker.create("t", 1, &[]).await;
        commit(broker, "g", "t").await;
        for (group, expected) in [("", InvalidGroupId), ("missing", ErrorCode::GroupIdNotFound)] {
            let response = broker.call(0, &offset_delete(group)).await;
            assert_eq!((response.error_code, response.topics.len()), (expected, 0));
            let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
            assert_eq!(broker.call(1, &request).await.groups[0].error_code, expected);
        }
        let request = DescribeGroupsRequest { groups: vec!["missing".into()], include_authorized_operations: true };
        assert_eq!(broker.call(6, &request).await.groups[0].authorized_operations, i32::MIN);

        let request = ListGroupsRequest { states_filter: vec![" EMPTY ".into()], ..Default::default() };
        assert_eq!(broker.call(5, &request).await.groups.len(), 1);

        let join = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "m".into(),
            rebalance_timeout_ms: 1000,
            subscribed_topic_names: Some(vec!["t".into()]),
            topic_partitions: Some(vec![]),
            ..Default::default()
        };
        assert_eq!(broker.call(1, &join).await.error_code, ErrorCode::None);
        let request = ConsumerGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
        assert_eq!(broker.call(1, &request).await.groups[0].members[0].subscribed_topic_regex.as_deref(), Some(""));
    });
}
