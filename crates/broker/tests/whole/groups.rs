//! Group members whose connections are closed, and requests for committed offsets.

use std::time::Duration;

use ailurus_model::TopicId;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_rt::{self as rt};
use ailurus_wire::ErrorCode;
use ailurus_wire::consumer_group_describe::ConsumerGroupDescribeRequest;
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::heartbeat::HeartbeatRequest;
use ailurus_wire::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use ailurus_wire::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::produce::{MUCH, record};
use super::{Broker, for_seeds, on_shards};

const SESSION: Duration = Duration::from_secs(10);

pub(super) fn join_as(member_id: &str) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol { name: "range".into(), ..Default::default() };
    JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: SESSION.as_millis() as i32,
        rebalance_timeout_ms: 60_000,
        member_id: member_id.into(),
        protocol_type: "consumer".into(),
        protocols: vec![protocol],
        ..Default::default()
    }
}

async fn heartbeat(broker: Broker, joined: &JoinGroupResponse) -> ErrorCode {
    let (generation_id, member_id) = (joined.generation_id, joined.member_id.clone());
    let beat = HeartbeatRequest { group_id: "g".into(), generation_id, member_id, ..Default::default() };
    broker.call(0, &beat).await.error_code
}

/// Joins the group as its leader and assigns the same bytes to every member.
async fn join(broker: Broker, member_id: &str) -> JoinGroupResponse {
    let joined = broker.call(3, &join_as(member_id)).await;
    assert_eq!((joined.error_code, &joined.leader), (ErrorCode::None, &joined.member_id));
    let assignment = |member_id| SyncGroupRequestAssignment { member_id, assignment: b"all"[..].into() };
    let sync = SyncGroupRequest {
        group_id: "g".into(),
        generation_id: joined.generation_id,
        member_id: joined.member_id.clone(),
        assignments: joined.members.iter().map(|member| assignment(member.member_id.clone())).collect(),
        ..Default::default()
    };
    assert_eq!(broker.call(0, &sync).await.error_code, ErrorCode::None);
    joined
}

/// Waits until the group has a coordinator.
async fn coordinated(broker: Broker) {
    let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
    while broker.call(4, &find).await.coordinators[0].error_code.is_error() {
        rt::sleep(Duration::from_millis(10)).await;
    }
}

/// Each requested offset is returned once. Otherwise a short request could cause a response of a
/// thousand times its size.
#[test]
fn an_offset_that_is_requested_twice_is_returned_once() {
    on_shards(2, |broker| async move {
        coordinated(broker).await;
        let expected = [("a".to_string(), vec![1, 0]), ("b".to_string(), vec![1, 0]), ("a".to_string(), vec![])];
        let topic = |name: &str| OffsetFetchRequestTopic { name: name.into(), partition_indexes: vec![1, 0, 1] };
        let topics = Some(vec![topic("a"), topic("b"), topic("a")]);
        let request = OffsetFetchRequest { group_id: "g".into(), topics, ..Default::default() };
        let answer = loop {
            let answer = broker.call(7, &request).await;
            if answer.error_code == ErrorCode::None {
                break answer;
            }
            rt::sleep(Duration::from_millis(10)).await;
        };
        let told: Vec<(String, Vec<i32>)> = (answer.topics.iter())
            .map(|topic| (topic.name.to_string(), topic.partitions.iter().map(|told| told.partition_index).collect()))
            .collect();
        assert_eq!(told, expected);

        let topic = |name: &str| OffsetFetchRequestTopics {
            name: name.into(),
            partition_indexes: vec![1, 0, 1],
            ..Default::default()
        };
        let topics = Some(vec![topic("a"), topic("b"), topic("a")]);
        let group = OffsetFetchRequestGroup { group_id: "g".into(), topics, ..Default::default() };
        let request = OffsetFetchRequest { groups: vec![group.clone(), group], ..Default::default() };
        let answer = broker.call(8, &request).await;
        assert_eq!(answer.groups.len(), 1);
        let told: Vec<(String, Vec<i32>)> = (answer.groups[0].topics.iter())
            .map(|topic| (topic.name.to_string(), topic.partitions.iter().map(|told| told.partition_index).collect()))
            .collect();
        assert_eq!(told, expected);
    });
}

#[test]
fn a_member_that_disconnects_during_its_join_expires() {
    on_shards(2, |broker| async move {
        coordinated(broker).await;
        while broker.call(3, &join_as("nobody")).await.error_code != ErrorCode::UnknownMemberId {
            rt::sleep(Duration::from_millis(10)).await;
        }
        let alone = join(broker, "").await;
        assert_eq!((alone.members.len(), heartbeat(broker, &alone).await), (1, ErrorCode::None));

        let gone = rt::spawn(rt::TaskClass::Kafka, async move { broker.call(3, &join_as("")).await });
        while heartbeat(broker, &alone).await == ErrorCode::None {
            rt::sleep(Duration::from_millis(10)).await;
        }
        assert!(gone.cancel().await.is_none(), "it waits for the other");
        let together = join(broker, &alone.member_id).await;
        assert_eq!(together.members.len(), 2);

        let start = rt::now();
        while heartbeat(broker, &together).await == ErrorCode::None {
            assert!(rt::now() - start < 2 * SESSION);
            rt::sleep(SESSION / 10).await;
        }
        let alone = join(broker, &alone.member_id).await;
        assert_eq!((alone.members.len(), heartbeat(broker, &alone).await), (1, ErrorCode::None));
    });
}

#[test]
fn a_member_of_a_consumer_group_commits_and_fetches_by_topic_id() {
    on_shards(2, |broker| async move {
        broker.create("t", 1, &[]).await;
        coordinated(broker).await;
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            rebalance_timeout_ms: 1_000,
            subscribed_topic_names: Some(vec!["t".into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let joined = loop {
            match broker.call(0, &join).await {
                joined if joined.error_code == ErrorCode::None => break joined,
                _ => rt::sleep(Duration::from_millis(10)).await,
            }
        };
        assert_eq!(broker.call(1, &join).await.error_code, ErrorCode::InvalidRequest, "version 1 needs a member id");
        let (member_id, id) = (joined.member_id.unwrap(), joined.assignment.unwrap().topic_partitions[0].topic_id);
        let topics = Some(vec![MetadataRequestTopic { topic_id: id, name: Some("".into()) }]);
        let metadata = broker.call(12, &MetadataRequest { topics, ..Default::default() }).await;
        assert_eq!(metadata.topics[0].name.as_deref(), Some("t"), "the member learns the name from the id");
        let describe = ConsumerGroupDescribeRequest { group_ids: vec!["g".into(), "h".into()], ..Default::default() };
        let described = broker.call(1, &describe).await.groups;
        assert_eq!((&described[0].members[0].member_id, described[0].members[0].member_type), (&member_id, 1));
        assert!(described[1].error_code.is_error());

        let (ids, errors) = ([TopicId(7), id], [ErrorCode::UnknownTopicId, ErrorCode::None]);
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 5, ..Default::default() }];
        let topic = |topic_id| OffsetCommitRequestTopic { topic_id, name: "t".into(), partitions: partitions.clone() };
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            member_id: member_id.clone(),
            generation_id_or_member_epoch: joined.member_epoch,
            topics: ids.map(topic).into(),
            ..Default::default()
        };
        assert_eq!(broker.call(8, &request).await.topics[0].partitions[0].error_code, ErrorCode::UnsupportedVersion);
        let committed = broker.call(10, &request).await.topics;
        let committed = committed.iter().map(|topic| (topic.topic_id, topic.partitions[0].error_code));
        assert_eq!(Vec::from_iter(committed), Vec::from_iter(ids.into_iter().zip(errors)));

        let fetch = async |topics| {
            let (member_id, member_epoch) = (Some(member_id.clone()), joined.member_epoch);
            let groups = vec![OffsetFetchRequestGroup { group_id: "g".into(), member_id, member_epoch, topics }];
            let answer = broker.call(10, &OffsetFetchRequest { groups, ..Default::default() }).await;
            let topics = answer.groups[0].topics.iter().map(|topic| (topic.topic_id, &topic.partitions[0]));
            Vec::from_iter(topics.map(|(id, partition)| (id, partition.committed_offset, partition.error_code)))
        };
        let topic = |topic_id| OffsetFetchRequestTopics { topic_id, partition_indexes: vec![0], ..Default::default() };
        assert_eq!(fetch(Some(ids.map(topic).into())).await, [(ids[0], -1, errors[0]), (id, 5, errors[1])]);
        assert_eq!(fetch(None).await, [(id, 5, ErrorCode::None)]);
    });
}

async fn commit(broker: Broker) -> ErrorCode {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
    let commit =
        OffsetCommitRequest { group_id: "g".into(), generation_id_or_member_epoch: -1, topics, ..Default::default() };
    broker.call(8, &commit).await.topics[0].partitions[0].error_code
}

/// The memory for appends is full, and the disk takes long to free some of it.
#[test]
fn a_commit_without_space_is_refused_after_its_timeout() {
    let disk = DiskFaults { latency: Duration::from_secs(4), ..DiskFaults::default() };
    let config = SimConfig { shards: 1, disk, ..SimConfig::default() };
    for_seeds(config, &[("offsets.topic.num.partitions", "1")], |broker| async move {
        broker.create("t", 1, &[]).await;
        coordinated(broker).await;
        while commit(broker).await == ErrorCode::CoordinatorLoadInProgress {
            rt::sleep(Duration::from_millis(10)).await;
        }
        let much = record(0, MUCH, -1, 600_000);
        let filled = rt::spawn(rt::TaskClass::Kafka, async move { broker.call(9, &much).await });
        while broker.at_owner("t", 0, |partition| partition.replica().next_offset().0).await == 0 {
            rt::sleep(Duration::from_millis(1)).await;
        }
        let begun = rt::now();
        assert_eq!(commit(broker).await, ErrorCode::CoordinatorNotAvailable);
        assert_eq!(begun.elapsed().as_secs(), 5);
        filled.await;
    });
}
