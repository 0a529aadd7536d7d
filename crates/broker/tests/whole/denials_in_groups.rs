//! Rights on the topics of groups: subscriptions, assignments, descriptions, offsets and share
//! sessions.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::acl::Operation::{Describe, Read};
use ailurus_security::acl::ResourceType::{Group, Topic};
use ailurus_wire::ErrorCode::{self, TopicAuthorizationFailed as Denied};
use ailurus_wire::TopicId;
use ailurus_wire::consumer_group_describe::ConsumerGroupDescribeRequest;
use ailurus_wire::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use ailurus_wire::describe_groups::DescribeGroupsRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ailurus_wire::list_groups::ListGroupsRequest;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use ailurus_wire::share_fetch::{AcknowledgementBatch, FetchPartition, FetchTopic, ShareFetchRequest};
use ailurus_wire::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ailurus_wire::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use bytes::Bytes;

use super::Broker;
use super::denials::two_topics;
use super::groups::join_as;
use super::share_member::{ACCEPT, shown};
use super::user::{User, with_authorizer};

const OK: ErrorCode = ErrorCode::None;

/// Version 0 of a subscription to the topic `secret`, and of an assignment of its partition 0.
const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\x01\0\x06secret\xff\xff\xff\xff";
const ASSIGNMENT: &[u8] = b"\0\0\0\0\0\x01\0\x06secret\0\0\0\x01\0\0\0\0\xff\xff\xff\xff";

fn find() -> FindCoordinatorRequest {
    FindCoordinatorRequest { key: "g".into(), ..Default::default() }
}

/// Returns a client that may read the group `g` and one topic, once the group can be used.
async fn reader(broker: Broker, name: &str, topic: &str) -> User {
    let user = User::with(broker, name, &[(Read, Group, "g"), (Read, Topic, topic)]).await;
    assert_eq!(user.call(3, &find()).await.error_code, OK);
    let describe = DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() };
    user.call_until(5, &describe, |told| told.groups[0].error_code == OK).await;
    user
}

fn joining(member_id: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: member_id.into(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_regex: Some(".*".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

fn assigned(response: &ConsumerGroupHeartbeatResponse) -> Vec<TopicId> {
    assert_eq!(response.error_code, OK);
    response.assignment.as_ref().unwrap().topic_partitions.iter().map(|topic| topic.topic_id).collect()
}

#[test]
fn a_denied_search_for_a_coordinator_creates_no_topic() {
    with_authorizer(|broker| async move {
        let eve = User::with(broker, "eve", &[]).await;
        assert_eq!(eve.call(3, &find()).await.error_code, ErrorCode::GroupAuthorizationFailed);
        assert_eq!(broker.cluster.local().state().topics().count(), 0);
    });
}

#[test]
fn a_regular_expression_yields_the_topics_that_each_member_may_describe() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        broker.create("unread", 1, &[]).await;
        let id = |name| broker.target(name, 0).topic;
        let (alice, bob) = (reader(broker, "alice", "t").await, reader(broker, "bob", "secret").await);
        assert_eq!(assigned(&alice.call(1, &joining("a")).await), [id("t")]);
        let joined = bob.call(1, &joining("b")).await;
        assert_eq!(assigned(&joined), [id("secret")]);

        let (group_id, member_id) = ("g".into(), "b".into());
        let mut beat = ConsumerGroupHeartbeatRequest { group_id, member_id, ..Default::default() };
        beat.member_epoch = joined.member_epoch;
        bob.grant(Describe, Topic, "unread").await;
        let told = bob.call(1, &beat).await;
        assert_eq!(assigned(&told).len(), 2);
        beat.member_epoch = told.member_epoch;
        bob.revoke(Read, Topic, "secret").await;
        assert_eq!(assigned(&bob.call(1, &beat).await), [id("unread")]);
    });
}

#[test]
fn a_denied_subscription_creates_no_group() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = reader(broker, "alice", "t").await;
        for other in ["secret", "missing"] {
            let subscribed_topic_names = Some(vec!["t".into(), other.into()]);
            let request = ConsumerGroupHeartbeatRequest { subscribed_topic_names, ..joining("a") };
            assert_eq!(alice.call(1, &request).await.error_code, Denied);
        }
        assert!(broker.call(4, &ListGroupsRequest::default()).await.groups.is_empty());
    });
}

#[test]
fn a_consumer_group_is_described_only_with_all_of_its_topics() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let (alice, bob) = (reader(broker, "alice", "t").await, reader(broker, "bob", "secret").await);
        assert_eq!(bob.call(1, &joining("b")).await.error_code, OK);
        let request =
            ConsumerGroupDescribeRequest { group_ids: vec!["other".into(), "g".into()], ..Default::default() };
        let told = async |user: &User| -> Vec<_> {
            user.call(1, &request).await.groups.iter().map(|group| (group.error_code, group.members.len())).collect()
        };
        assert_eq!(told(&alice).await, [(Denied, 0), (ErrorCode::GroupAuthorizationFailed, 0)]);
        assert_eq!(told(&bob).await, [(OK, 1), (ErrorCode::GroupAuthorizationFailed, 0)]);
    });
}

/// Joins with the classic protocol and [`SUBSCRIPTION`], proposes [`ASSIGNMENT`], and returns the
/// member's assignment.
async fn join_classic(user: &User) -> Bytes {
    let protocols = vec![JoinGroupRequestProtocol { name: "range".into(), metadata: Bytes::from_static(SUBSCRIPTION) }];
    let joined = user.call(3, &JoinGroupRequest { protocol_type: "consumer".into(), protocols, ..join_as("") }).await;
    let (member_id, assignment) = (joined.member_id, Bytes::from_static(ASSIGNMENT));
    let request = SyncGroupRequest {
        group_id: "g".into(),
        generation_id: joined.generation_id,
        member_id: member_id.clone(),
        assignments: vec![SyncGroupRequestAssignment { member_id, assignment }],
        ..Default::default()
    };
    let synced = user.call(3, &request).await;
    assert_eq!(synced.error_code, OK);
    synced.assignment
}

#[test]
fn the_description_of_a_classic_group_hides_the_topics_of_others() {
    with_authorizer(|broker| async move {
        let (alice, bob) = (reader(broker, "alice", "t").await, reader(broker, "bob", "secret").await);
        assert_eq!(join_classic(&bob).await, ASSIGNMENT);
        let request = DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() };
        for (user, subscription, assignment) in [(bob, SUBSCRIPTION, ASSIGNMENT), (alice, b"", b"")] {
            let member = user.call(5, &request).await.groups.remove(0).members.remove(0);
            assert_eq!((&*member.member_metadata, &*member.member_assignment), (subscription, assignment));
        }
    });
}

#[test]
fn a_classic_member_of_a_consumer_group_does_not_learn_which_topics_exist() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = reader(broker, "alice", "t").await;
        assert_eq!(alice.call(1, &joining("a")).await.error_code, OK);
        assert_eq!(join_classic(&alice).await, b"\0\0\0\0\0\0\xff\xff\xff\xff"[..]);
    });
}

#[test]
fn offsets_are_committed_and_fetched_only_for_allowed_topics() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let (alice, bob) = (reader(broker, "alice", "t").await, reader(broker, "bob", "secret").await);
        let commit = async |user: &User, committed_offset| -> Vec<_> {
            let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
            let topic = |name: &str| OffsetCommitRequestTopic {
                name: name.into(),
                partitions: partitions.clone(),
                ..Default::default()
            };
            let topics = ["secret", "t", "missing"].map(topic).into();
            let request = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
            user.call(8, &request).await.topics.iter().map(|topic| topic.partitions[0].error_code).collect()
        };
        assert_eq!(commit(&bob, 5).await, [OK, Denied, Denied]);
        assert_eq!(commit(&alice, 7).await, [Denied, OK, Denied]);
        let fetch = async |user: &User, version, topics| -> Vec<_> {
            let groups = vec![OffsetFetchRequestGroup { group_id: "g".into(), topics, ..Default::default() }];
            let told = user.call(version, &OffsetFetchRequest { groups, ..Default::default() }).await.groups.remove(0);
            told.topics.iter().map(|it| (it.partitions[0].error_code, it.partitions[0].committed_offset)).collect()
        };
        assert_eq!(fetch(&bob, 8, None).await, [(OK, 5)]);
        assert_eq!(fetch(&alice, 8, None).await, [(OK, 7)]);
        let by_id = |name| OffsetFetchRequestTopics {
            topic_id: broker.target(name, 0).topic,
            partition_indexes: vec![0],
            ..Default::default()
        };
        assert_eq!(fetch(&alice, 10, Some(["secret", "t"].map(by_id).into())).await, [(Denied, -1), (OK, 7)]);
    });
}

/// Returns a request of the member `m`. It names the partition of `t` if it opens the session.
fn share_fetch(broker: Broker, share_session_epoch: i32, max_wait_ms: i32) -> ShareFetchRequest {
    let topic = FetchTopic { topic_id: broker.target("t", 0).topic, partitions: vec![FetchPartition::default()] };
    ShareFetchRequest {
        group_id: Some("g".into()),
        member_id: Some("m".into()),
        share_session_epoch,
        max_wait_ms,
        max_records: 10,
        batch_size: 10,
        topics: Vec::from_iter((share_session_epoch == 0).then_some(topic)),
        ..Default::default()
    }
}

/// Returns the member `m` of the share group `g`, with a session at epoch 1 and nothing to read.
async fn share_member(broker: Broker) -> User {
    two_topics(broker).await;
    let alice = reader(broker, "alice", "t").await;
    let (group_id, member_id, subscribed_topic_names) = ("g".into(), "m".into(), Some(vec!["t".into()]));
    let join = ShareGroupHeartbeatRequest { group_id, member_id, subscribed_topic_names, ..Default::default() };
    assert_eq!(alice.call(1, &join).await.error_code, OK);
    assert_eq!(shown(&alice.call(2, &share_fetch(broker, 0, 1000)).await), "");
    alice
}

#[test]
fn a_share_session_does_not_exist_for_other_principals() {
    with_authorizer(|broker| async move {
        let (alice, bob) = (share_member(broker).await, reader(broker, "bob", "t").await);
        for epoch in [1, -1] {
            assert_eq!(bob.call(2, &share_fetch(broker, epoch, 0)).await.error_code, ErrorCode::ShareSessionNotFound);
        }
        assert_eq!(bob.call(2, &share_fetch(broker, 0, 0)).await.error_code, OK);
        assert_eq!(bob.call(2, &share_fetch(broker, -1, 0)).await.error_code, OK);
        broker.produce("t", 0, &[(None, b"second")]).await;
        assert_eq!(shown(&alice.call(2, &share_fetch(broker, 1, 1000)).await), "0:1-1#1");
    });
}

#[test]
fn a_share_session_neither_acquires_nor_acknowledges_after_its_right_is_revoked() {
    with_authorizer(|broker| async move {
        let alice = share_member(broker).await;
        broker.produce("t", 0, &[(None, b"second")]).await;
        assert_eq!(shown(&alice.call(2, &share_fetch(broker, 1, 1000)).await), "0:1-1#1");
        let (member, request) = (alice.clone(), share_fetch(broker, 2, 10_000));
        let waiting = rt::spawn(rt::TaskClass::Kafka, async move { member.call(2, &request).await });
        rt::sleep(Duration::from_secs(1)).await;
        alice.revoke(Read, Topic, "t").await;
        broker.produce("t", 0, &[(None, b"too late")]).await;
        assert_eq!(shown(&waiting.await), format!("0:{Denied}"));

        let mut request = ShareFetchRequest { share_session_epoch: 3, ..share_fetch(broker, 0, 0) };
        let accept = AcknowledgementBatch { first_offset: 1, last_offset: 1, acknowledge_types: vec![ACCEPT] };
        request.topics[0].partitions[0].acknowledgement_batches.push(accept);
        assert_eq!(shown(&alice.call(2, &request).await), format!("0:{Denied} 0:{Denied}"));
        // The record is still locked, and the next one was never delivered.
        alice.grant(Read, Topic, "t").await;
        request.share_session_epoch = 4;
        assert_eq!(shown(&alice.call(2, &request).await), "0:2-2#1");
    });
}
