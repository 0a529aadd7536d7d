//! Requests to a cluster of three brokers while leaders move and brokers fail.

use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use ailurus_wire::describe_cluster::DescribeClusterRequest;
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::describe_producers::{DescribeProducersRequest, TopicRequest};
use ailurus_wire::describe_quorum::{self, DescribeQuorumRequest};
use ailurus_wire::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use ailurus_wire::fetch::{FetchRequest, PartitionData};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponsePartition};
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_fetch::OffsetFetchRequest;
use ailurus_wire::produce::{PartitionProduceResponse, ProduceRequest};
use ailurus_wire::{ErrorCode, TopicId};

use super::PORT;
use super::fetch::fetch;
use super::groups::join_as;
use super::produce::record;
use super::trio::{call, on_three, try_call};

/// Time within which the brokers notice a failure and elect new leaders.
pub(super) const FAILOVER: Duration = Duration::from_secs(5);
/// Time within which all brokers know a change of the in-sync replicas.
pub(super) const NEWS: Duration = Duration::from_secs(1);
const NOT_LEADER: ErrorCode = ErrorCode::NotLeaderOrFollower;

/// Creates a topic with these replicas for each partition, through `broker`.
pub(super) async fn try_create(broker: i32, name: &str, partitions: &[&[i32]]) -> ErrorCode {
    let assignment = |(partition_index, ids): (i32, &&[i32])| CreatableReplicaAssignment {
        partition_index,
        broker_ids: ids.to_vec(),
    };
    let assignments = (0..).zip(partitions).map(assignment).collect();
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    call(broker, 7, &request).await.topics[0].error_code
}

/// Creates a topic of one partition, and waits until the first of the `replicas` leads.
pub(super) async fn create(name: &str, replicas: &[i32]) {
    assert_eq!(try_create(replicas[0], name, &[replicas]).await, ErrorCode::None);
    rt::sleep(NEWS).await;
    assert_eq!(described(replicas[0], name).await.leader_id, replicas[0]);
}

pub(super) fn metadata(names: &[&str]) -> MetadataRequest {
    let topic = |name: &&str| MetadataRequestTopic { name: Some((*name).into()), topic_id: TopicId::NONE };
    MetadataRequest {
        topics: Some(names.iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..Default::default()
    }
}

pub(super) async fn described(broker: i32, topic: &str) -> MetadataResponsePartition {
    call(broker, 12, &metadata(&[topic])).await.topics.remove(0).partitions.remove(0)
}

/// Returns a request with one record of an idempotent producer.
fn numbered(sequence: i32) -> ProduceRequest {
    let (mut request, mut batch) = (record(0, 1, -1, 10_000), BatchBuilder::new().producer(7, 0, sequence));
    batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
    request.topic_data[0].partition_data[0].records = Some(batch.build());
    request
}

pub(super) async fn produce(broker: i32, sequence: i32) -> PartitionProduceResponse {
    call(broker, 10, &numbered(sequence)).await.responses.remove(0).partition_responses.remove(0)
}

pub(super) async fn fetch_in(rack: &str, broker: i32, offset: i64) -> PartitionData {
    let request = FetchRequest { rack_id: rack.into(), max_wait_ms: 2000, ..fetch(&[(0, offset)], 1) };
    call(broker, 12, &request).await.responses.remove(0).partitions.remove(0)
}

pub(super) async fn latest(broker: i32) -> (ErrorCode, i64) {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let request =
        ListOffsetsRequest { topics: vec![ListOffsetsTopic { name: "t".into(), partitions }], ..Default::default() };
    let answer = call(broker, 7, &request).await.topics.remove(0).partitions.remove(0);
    (answer.error_code, answer.offset)
}

async fn commit(broker: i32, committed_offset: i64) {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
    assert_eq!(call(broker, 8, &request).await.topics[0].partitions[0].error_code, ErrorCode::None);
}

async fn committed(broker: i32) -> (ErrorCode, Option<i64>) {
    let told = call(broker, 7, &OffsetFetchRequest { group_id: "g".into(), topics: None, ..Default::default() }).await;
    (told.error_code, told.topics.first().map(|topic| topic.partitions[0].committed_offset))
}

fn find_coordinator() -> FindCoordinatorRequest {
    FindCoordinatorRequest { key: "g".into(), ..Default::default() }
}

/// Returns the controller, and the voters whose position `broker` knows.
pub(super) async fn quorum(broker: i32) -> (i32, Vec<i32>) {
    let topic =
        describe_quorum::TopicData { topic_name: "__cluster_metadata".into(), partitions: vec![Default::default()] };
    let told =
        call(broker, 2, &DescribeQuorumRequest { topics: vec![topic] }).await.topics.remove(0).partitions.remove(0);
    assert_eq!(told.current_voters.len(), 3);
    let known = told.current_voters.iter().filter(|voter| voter.log_end_offset > 0);
    (told.leader_id, known.map(|voter| voter.replica_id).collect())
}

async fn elect(broker: i32) -> ErrorCode {
    let topic_partitions = Some(vec![TopicPartitions { topic: "t".into(), partitions: vec![0] }]);
    let request = ElectLeadersRequest { topic_partitions, timeout_ms: 10_000, ..Default::default() };
    call(broker, 2, &request).await.replica_election_results[0].partition_result[0].error_code
}

#[test]
fn metadata_shows_which_replicas_are_in_sync_and_leaves_dead_brokers_out() {
    on_three(&[], async |trio| {
        create("t", &[1, 3, 2]).await;
        let before = described(2, "t").await;
        assert_eq!((before.leader_id, before.isr_nodes, before.offline_replicas), (1, vec![1, 3, 2], vec![]));
        assert_eq!(quorum(2).await, (call(3, 12, &metadata(&[])).await.controller_id, vec![1, 2, 3]));
        trio.kill(1);
        rt::sleep(FAILOVER).await;
        let after = described(2, "t").await;
        assert_eq!((after.leader_id, after.isr_nodes, after.offline_replicas), (3, vec![3, 2], vec![1]));
        assert!(after.leader_epoch > before.leader_epoch);
        let told = call(2, 12, &metadata(&[])).await;
        assert_eq!(told.brokers.iter().map(|node| node.node_id).collect::<Vec<_>>(), [2, 3]);
        assert_eq!(quorum(3).await, (told.controller_id, vec![2, 3]));
        let all = call(2, 2, &DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() }).await;
        assert_eq!(all.brokers.iter().map(|node| node.is_fenced).collect::<Vec<_>>(), [true, false, false]);
        assert_eq!(elect(2).await, ErrorCode::PreferredLeaderNotAvailable);
    });
}

#[test]
fn all_brokers_name_the_same_shards_in_shard_direct_mode() {
    on_three(&[("shard.direct", "true")], async |_| {
        assert_eq!(try_create(3, "t", &[&[1000, 2000], &[1000, 2001]]).await, ErrorCode::None);
        rt::sleep(NEWS).await;
        let told = call(1, 12, &metadata(&["t"])).await;
        assert_eq!(told.brokers.len(), 6);
        assert_eq!(told.topics[0].partitions.iter().map(|partition| partition.leader_id).sum::<i32>(), 1000 + 1001);
        for broker in [2, 3] {
            assert_eq!(call(broker, 12, &metadata(&["t"])).await, told);
        }
    });
}

#[test]
fn a_producer_is_sent_to_the_successor_during_a_transfer() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        trio.hand_over(1);
        let mut sequence = 1;
        let (begun, refused) = loop {
            match (rt::now(), produce(1, sequence).await) {
                (_, answer) if answer.error_code == ErrorCode::None => sequence += 1,
                refused => break refused,
            }
        };
        assert_eq!((refused.error_code, refused.current_leader.leader_id), (NOT_LEADER, 2));
        assert_eq!(produce(2, sequence + 1).await.error_code, NOT_LEADER, "overtaking is no fatal error");
        assert_eq!(produce(2, sequence - 1).await.base_offset, i64::from(sequence - 1));
        assert_eq!(produce(2, sequence).await.base_offset, i64::from(sequence));
        assert!(begun.elapsed() < Duration::from_millis(100), "{:?}", begun.elapsed());
        assert_eq!(call(1, 10, &numbered(0)).await.node_endpoints[0].host, "b2");
        assert_eq!(call(1, 3, &numbered(0)).await.responses[0].partition_responses[0].error_code, NOT_LEADER);
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(produce(2, sequence + 9).await.error_code, ErrorCode::OutOfOrderSequenceNumber);
    });
}

#[test]
fn waiting_requests_end_when_their_leader_hands_over() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        create(OFFSETS_TOPIC, &[1, 3, 2]).await;
        commit(1, 5).await;
        let mut request = FetchRequest { session_epoch: 0, ..fetch(&[(0, 0)], 1) };
        request.topics[0].topic_id = call(1, 12, &metadata(&["t"])).await.topics[0].topic_id;
        let polling = rt::spawn(rt::TaskClass::Kafka, async move { call(1, 16, &request).await });
        let joining = rt::spawn(rt::TaskClass::Kafka, async { call(1, 3, &join_as("")).await });
        rt::sleep(NEWS).await;
        trio.hand_over(1);
        let (begun, fetched) = (rt::now(), polling.await);
        let partition = &fetched.responses[0].partitions[0];
        assert_eq!((partition.error_code, partition.current_leader.leader_id), (NOT_LEADER, 2));
        assert_eq!(fetched.node_endpoints[0].host, "b2");
        assert_eq!(joining.await.error_code, ErrorCode::NotCoordinator);
        assert_eq!(call(1, 3, &find_coordinator()).await.node_id, 3);
        assert!(begun.elapsed() < Duration::from_millis(200), "{:?}", begun.elapsed());
        rt::sleep(NEWS).await;
        assert_eq!(committed(3).await, (ErrorCode::None, Some(5)));
    });
}

#[test]
fn min_insync_replicas_is_checked_before_and_after_the_append() {
    on_three(&[("min.insync.replicas", "3")], async |trio| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        trio.cut(3, &[1, 2]);
        assert_eq!(produce(1, 1).await.error_code, ErrorCode::NotEnoughReplicasAfterAppend);
        assert_eq!(produce(1, 2).await.error_code, ErrorCode::NotEnoughReplicas);
        trio.heal();
        rt::sleep(FAILOVER).await;
        assert_eq!(produce(1, 3).await.error_code, NOT_LEADER, "overtaking is no fatal error");
        for sequence in 1..=3 {
            assert_eq!(produce(1, sequence).await.base_offset, i64::from(sequence));
        }
    });
}

#[test]
fn a_consumer_reads_from_the_follower_in_its_rack_while_that_is_in_sync() {
    on_three(&[("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")], async |trio| {
        let has_records = |data: PartitionData| data.records.is_some_and(|records| !records.is_empty());
        create("t", &[1, 2, 3]).await;
        assert_eq!(fetch_in("r3", 1, 0).await.preferred_read_replica, 3);
        let (begun, polling) = (rt::now(), rt::spawn(rt::TaskClass::Kafka, fetch_in("r3", 3, 0)));
        produce(1, 0).await;
        assert!(has_records(polling.await) && begun.elapsed() < NEWS);
        for rack in ["", "r1", "elsewhere"] {
            assert!(has_records(fetch_in(rack, 1, 0).await));
            assert_eq!(fetch_in(rack, 3, 0).await.error_code, NOT_LEADER);
        }
        assert_eq!(fetch_in("r3", 3, 9).await.error_code, NOT_LEADER);
        assert_eq!(fetch_in("r3", 1, 9).await.error_code, ErrorCode::OffsetOutOfRange);
        trio.cut(3, &[1, 2]);
        assert_eq!(fetch_in("r3", 3, 1).await.error_code, NOT_LEADER);
        assert!(has_records(fetch_in("r3", 1, 0).await));
    });
}

/// Returns the answers of `broker` to two fetches of a consumer that has this software and knows
/// the leader `epoch`.
async fn fetch_twice_as(software: &str, broker: i32, version: i16, epoch: i32) -> [PartitionData; 2] {
    let client = Client::new(ClientConfig { bootstrap: vec![format!("b{broker}:{PORT}")], ..ClientConfig::default() });
    let (client_software_name, client_software_version) = (software.into(), "2.12.1".into());
    let names = ApiVersionsRequest { client_software_name, client_software_version, ..Default::default() };
    assert_eq!(client.call_in(Target::Any, 3..=3, &names).await.unwrap().error_code, ErrorCode::None);
    let mut request = FetchRequest { max_wait_ms: 0, ..fetch(&[(0, 0)], 1) };
    request.topics[0].topic_id = call(broker, 12, &metadata(&["t"])).await.topics[0].topic_id;
    request.topics[0].partitions[0].current_leader_epoch = epoch;
    let ask = async || {
        let mut response = client.call_in(Target::Any, version..=version, &request).await.unwrap();
        response.responses.remove(0).partitions.remove(0)
    };
    [ask().await, ask().await]
}

#[test]
fn a_consumer_of_librdkafka_that_knows_the_leader_but_asks_another_broker_is_sent_to_it() {
    on_three(&[], async |trio| {
        let preferred = async |software, broker, version, epoch| {
            let answers = fetch_twice_as(software, broker, version, epoch).await;
            assert!(answers.iter().all(|it| it.error_code == if broker == 1 { ErrorCode::None } else { NOT_LEADER }));
            answers.map(|it| it.preferred_read_replica)
        };
        create("t", &[1, 2]).await;
        let epoch = described(1, "t").await.leader_epoch;
        for (broker, version) in [(2, 11), (2, 16), (3, 11), (3, 16)] {
            for (known, expected) in [(epoch, [1, 1]), (-1, [-1, 1]), (epoch - 1, [-1, -1]), (epoch + 1, [-1, -1])] {
                assert_eq!(preferred("librdkafka", broker, version, known).await, expected, "epoch {known}");
            }
            assert_eq!(preferred("kgo", broker, version, epoch).await, [-1, -1]);
        }
        assert_eq!(preferred("librdkafka", 2, 10, epoch).await, [-1, -1]);
        assert_eq!(preferred("librdkafka", 1, 16, epoch).await, [-1, -1]);
        assert_eq!(fetch_twice_as("librdkafka", 2, 16, epoch - 1).await[0].current_leader.leader_id, 1);
        trio.cut(1, &[2, 3]);
        rt::sleep(FAILOVER).await;
        assert_eq!(preferred("librdkafka", 2, 16, epoch).await, [-1, -1], "no broker leads");
    });
}

#[test]
fn a_broker_that_is_cut_off_only_describes_itself() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        create(OFFSETS_TOPIC, &[1, 2, 3]).await;
        assert_eq!(latest(1).await, (ErrorCode::None, 0));
        trio.cut(1, &[2, 3]);
        let offsets = rt::spawn(rt::TaskClass::Kafka, committed(1));
        let ahead = rt::spawn(rt::TaskClass::Kafka, fetch_in("", 1, 9));
        assert_eq!((latest(1).await.0, offsets.await.0), (NOT_LEADER, ErrorCode::NotCoordinator));
        assert_eq!(ahead.await.error_code, NOT_LEADER, "the client may have read from a newer leader");
        rt::sleep(2 * NEWS).await;
        assert_eq!(produce(1, 0).await.error_code, NOT_LEADER);
        assert!(try_call(1, 12, &metadata(&["t"])).await.is_err());
        assert!(try_call(1, 12, &metadata(&["unknown"])).await.is_err());
        assert!(try_call(1, 3, &find_coordinator()).await.is_err());
        assert_eq!(call(1, 12, &metadata(&[])).await.brokers.len(), 3);
        let itself = call(1, 1, &DescribeClusterRequest::default()).await;
        assert_eq!((itself.controller_id, itself.brokers.len()), (-1, 1));
        assert_eq!(quorum(1).await, (-1, vec![1]));
        trio.heal();
        rt::sleep(2 * FAILOVER).await;
        assert_eq!(described(1, "t").await.leader_id, 1);
    });
}

/// A Java client that is left with only this broker in its list asks no other one for five minutes.
#[test]
fn a_broker_that_is_being_cut_off_always_lists_one_of_the_others() {
    // The broker misses the others before the controller, as a busy one may with any timeout.
    for is_controller in [true, false] {
        on_three(&[("raft.election.timeout.ms", "3500")], move |trio| async move {
            let (controller, _) = quorum(1).await;
            let broker = if is_controller { controller } else { controller % 3 + 1 };
            trio.cut(broker, &[broker % 3 + 1, (broker + 1) % 3 + 1]);
            let began = rt::now();
            while began.elapsed() < FAILOVER {
                let listed = call(broker, 12, &metadata(&[])).await.brokers;
                assert!(listed.len() > 1, "{listed:?} after {:?}; controller {controller}", began.elapsed());
                rt::sleep(Duration::from_millis(100)).await;
            }
        });
    }
}

#[test]
fn a_broker_that_is_cut_off_resets_a_connection_on_which_it_has_answered_nothing() {
    on_three(&[], async |trio| {
        trio.cut(1, &[2, 3]);
        rt::sleep(2 * FAILOVER).await;
        for is_first in [true, false] {
            let client = Client::new(ClientConfig { bootstrap: vec![format!("b1:{PORT}")], ..ClientConfig::default() });
            if !is_first {
                client.call(Target::Any, &metadata(&[])).await.unwrap();
            }
            let error = client.call(Target::Any, &metadata(&["unknown"])).await.unwrap_err().to_string();
            assert_eq!(error.contains("reset"), is_first, "{error}");
        }
    });
}

#[test]
fn a_coordinator_keeps_the_offsets_of_a_topic_that_it_does_not_know_yet() {
    on_three(&[], async |trio| {
        let (controller, _) = quorum(1).await;
        let (first, lagging) = (controller % 3 + 1, (controller + 1) % 3 + 1);
        create(OFFSETS_TOPIC, &[first, lagging, controller]).await;
        trio.cut(lagging, &[controller]);
        create("t", &[first]).await;
        commit(first, 5).await;
        trio.hand_over(first);
        rt::sleep(NEWS).await;
        assert_eq!(committed(lagging).await.0, ErrorCode::CoordinatorLoadInProgress);
        trio.heal();
        rt::sleep(FAILOVER).await;
        assert_eq!(committed(lagging).await, (ErrorCode::None, Some(5)));
    });
}

#[test]
fn a_coordinator_keeps_the_assignment_of_a_topic_that_it_does_not_know_yet() {
    on_three(&[], async |trio| {
        let (controller, _) = quorum(1).await;
        let (first, lagging) = (controller % 3 + 1, (controller + 1) % 3 + 1);
        create(OFFSETS_TOPIC, &[first, lagging, controller]).await;
        trio.cut(lagging, &[controller]);
        create("t", &[first]).await;
        let mut beat = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "m".into(),
            rebalance_timeout_ms: 1_000,
            subscribed_topic_names: Some(vec!["t".into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let joined = call(first, 1, &beat).await;
        assert_eq!(joined.assignment.as_ref().map(|assignment| assignment.topic_partitions.len()), Some(1));
        beat.member_epoch = joined.member_epoch;
        trio.hand_over(first);
        rt::sleep(NEWS).await;
        assert_eq!(call(lagging, 1, &beat).await.error_code, ErrorCode::CoordinatorLoadInProgress);
        trio.heal();
        rt::sleep(FAILOVER).await;
        assert_eq!(call(lagging, 1, &beat).await, joined);
    });
}

#[test]
fn another_order_of_the_replicas_moves_the_leader() {
    on_three(&[], async |_| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(elect(2).await, ErrorCode::ElectionNotNeeded);
        let partition = |ids: &[i32]| ReassignablePartition { partition_index: 0, replicas: Some(ids.to_vec()) };
        let topics =
            vec![ReassignableTopic { name: "t".into(), partitions: vec![partition(&[3, 9]), partition(&[3, 1, 2])] }];
        let told = call(2, 0, &AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await;
        let errors: Vec<_> = told.responses[0].partitions.iter().map(|partition| partition.error_code).collect();
        assert_eq!(errors, [ErrorCode::InvalidReplicaAssignment, ErrorCode::None]);
        assert!(matches!(elect(2).await, ErrorCode::None | ErrorCode::ElectionNotNeeded));
        let after = described(2, "t").await;
        assert_eq!((after.leader_id, after.replica_nodes), (3, vec![3, 1, 2]));
    });
}

#[test]
fn a_change_through_one_broker_is_seen_on_the_others_at_once() {
    on_three(&[], async |_| {
        let config = AlterableConfig { name: "max.connections".into(), value: Some("77".into()), ..Default::default() };
        let resources =
            vec![AlterConfigsResource { resource_type: 4, resource_name: "3".into(), configs: vec![config] }];
        call(1, 1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await;
        let configuration_keys = Some(vec!["max.connections".into()]);
        let resources =
            vec![DescribeConfigsResource { resource_type: 4, resource_name: "3".into(), configuration_keys }];
        let describe = DescribeConfigsRequest { resources, ..Default::default() };
        assert_eq!(call(3, 4, &describe).await.results[0].configs[0].value.as_deref(), Some("77"));
        assert_eq!(call(1, 4, &describe).await.results[0].error_code, ErrorCode::InvalidRequest);
        assert_eq!(try_create(1, "t", &[&[1, 2]]).await, ErrorCode::None);
        assert_eq!(described(3, "t").await.replica_nodes, [1, 2]);
    });
}

#[test]
fn max_partitions_counts_the_replicas_of_each_broker() {
    on_three(&[("max.partitions", "2")], async |_| {
        assert_eq!(try_create(1, "a", &[&[1, 2], &[2, 3]]).await, ErrorCode::None);
        assert_eq!(try_create(1, "b", &[&[1, 2]]).await, ErrorCode::PolicyViolation);
        assert_eq!(try_create(1, "b", &[&[1, 3]]).await, ErrorCode::None);
    });
}

#[test]
fn every_replica_describes_its_producers() {
    on_three(&[], async |_| {
        create("t", &[1, 2]).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        let topics = vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }];
        let request = DescribeProducersRequest { topics };
        for (broker, expected) in [(1, (ErrorCode::None, 1)), (2, (ErrorCode::None, 1)), (3, (NOT_LEADER, 0))] {
            let answer = call(broker, 0, &request).await.topics.remove(0).partitions.remove(0);
            assert_eq!((answer.error_code, answer.active_producers.len()), expected, "broker {broker}");
        }
    });
}
