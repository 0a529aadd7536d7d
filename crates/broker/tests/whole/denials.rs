//! Rights on topics in the cases that one request with one resource does not show: sessions, rights
//! that change, requests that are denied in part, and names that must stay hidden.

use std::time::Duration;

use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_security::acl::CLUSTER_NAME;
use ailurus_security::acl::Operation::{Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, Read, Write};
use ailurus_security::acl::ResourceType::{Cluster, Topic, TransactionalId};
use ailurus_wire::ErrorCode::{self, TopicAuthorizationFailed as Denied};
use ailurus_wire::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use ailurus_wire::alter_configs::{AlterConfigsRequest, AlterConfigsResource, AlterableConfig};
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ailurus_wire::describe_topic_partitions::DescribeTopicPartitionsRequest;
use ailurus_wire::fetch::{FetchRequest, FetchResponse, FetchTopic};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::{Str, TopicId};

use super::Broker;
use super::cluster::metadata;
use super::fetch::fetch;
use super::user::{User, with_authorizer};

const OK: ErrorCode = ErrorCode::None;

/// Creates the topics `t` and `secret`, with one record each.
pub(super) async fn two_topics(broker: Broker) {
    for name in ["t", "secret"] {
        broker.create(name, 1, &[]).await;
        broker.produce(name, 0, &[(None, b"first")]).await;
    }
}

/// Returns a fetch that begins a session for partition 0 of these topics.
fn opening(names: &[&str]) -> FetchRequest {
    let request = fetch(&[(0, 0)], 1);
    let topics = names.iter().map(|name| FetchTopic { topic: (*name).into(), ..request.topics[0].clone() }).collect();
    FetchRequest { session_epoch: 0, topics, ..request }
}

fn in_session(session_id: i32, session_epoch: i32) -> FetchRequest {
    FetchRequest { session_id, session_epoch, topics: Vec::new(), ..fetch(&[], 1) }
}

/// Returns the name and the error of each topic, and whether it has records.
fn fetched(response: &FetchResponse) -> Vec<(&str, ErrorCode, bool)> {
    let mut topics = Vec::new();
    for topic in &response.responses {
        let partition = &topic.partitions[0];
        topics.push((&*topic.topic, partition.error_code, !partition.records.as_ref().unwrap().is_empty()));
    }
    topics.sort_by_key(|(name, ..)| *name);
    topics
}

#[test]
fn each_fetch_checks_all_partitions_of_its_session() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = User::with(broker, "alice", &[(Read, Topic, "t")]).await;
        let first = alice.call(12, &opening(&["t", "secret", "missing"])).await;
        assert_eq!(fetched(&first), [("missing", Denied, false), ("secret", Denied, false), ("t", OK, true)]);
        alice.grant(Read, Topic, "secret").await;
        alice.revoke(Read, Topic, "t").await;
        let second = alice.call(12, &in_session(first.session_id, 1)).await;
        assert_eq!(fetched(&second), [("missing", Denied, false), ("secret", OK, true), ("t", Denied, false)]);
    });
}

#[test]
fn a_fetch_session_does_not_exist_for_other_principals() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = User::with(broker, "alice", &[(Read, Topic, "t")]).await;
        let bob = User::with(broker, "bob", &[(Read, Topic, "t")]).await;
        let id = alice.call(12, &opening(&["t"])).await.session_id;
        assert_eq!(bob.call(12, &in_session(id, 1)).await.error_code, ErrorCode::FetchSessionIdNotFound);
        bob.call(12, &FetchRequest { max_wait_ms: 0, ..in_session(id, -1) }).await;
        assert_eq!(fetched(&alice.call(12, &in_session(id, 1)).await), [("t", OK, true)]);
    });
}

#[test]
fn a_denied_fetch_gets_no_session_and_does_not_wait() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let (eve, start) = (User::with(broker, "eve", &[]).await, rt::now());
        let response = eve.call(12, &opening(&["t"])).await;
        assert_eq!((response.session_id, fetched(&response)), (0, vec![("t", Denied, false)]));
        assert_eq!(eve.call(12, &opening(&[])).await.session_id, 0);
        assert!(rt::now() - start < Duration::from_secs(1));
    });
}

#[test]
fn a_waiting_fetch_returns_no_records_after_its_right_is_revoked() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = User::with(broker, "alice", &[(Read, Topic, "t")]).await;
        let reader = alice.clone();
        let waiting = rt::spawn(rt::TaskClass::Kafka, async move { reader.call(12, &fetch(&[(0, 1)], 1)).await });
        rt::sleep(Duration::from_secs(1)).await;
        alice.revoke(Read, Topic, "t").await;
        broker.produce("t", 0, &[(None, b"too late")]).await;
        assert_eq!(fetched(&waiting.await), [("t", Denied, false)]);
    });
}

#[test]
fn a_client_that_claims_to_be_a_replica_needs_a_right_on_the_cluster() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let request = FetchRequest { replica_id: 7, ..fetch(&[(0, 0)], 1) };
        let alice = User::with(broker, "alice", &[(Read, Topic, "t")]).await;
        assert_eq!(fetched(&alice.call(12, &request).await), [("t", Denied, false)]);
        let replica = User::with(broker, "replica", &[(ClusterAction, Cluster, CLUSTER_NAME)]).await;
        assert_eq!(fetched(&replica.call(12, &request).await), [("t", OK, true)]);
        assert_eq!(fetched(&replica.call(12, &fetch(&[(0, 0)], 1)).await), [("t", Denied, false)]);
    });
}

/// Produces one batch to each topic, and returns the errors.
async fn produce(user: &User, transactional_id: Option<&str>, batches: Vec<(&str, BatchBuilder)>) -> Vec<ErrorCode> {
    let topic = |(name, mut batch): (&str, BatchBuilder)| {
        batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
        TopicProduceData { name: name.into(), partition_data, ..Default::default() }
    };
    let (transactional_id, topic_data) = (transactional_id.map(Str::from), batches.into_iter().map(topic).collect());
    let response = user.call(9, &ProduceRequest { transactional_id, acks: -1, timeout_ms: 10_000, topic_data }).await;
    response.responses.iter().map(|topic| topic.partition_responses[0].error_code).collect()
}

#[test]
fn a_denied_topic_does_not_stop_the_others_but_a_denied_transaction_does() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let alice = User::with(broker, "alice", &[(Write, Topic, "t")]).await;
        let plain = ["secret", "t", "missing"].map(|name| (name, BatchBuilder::new()));
        assert_eq!(produce(&alice, None, plain.into()).await, [Denied, OK, Denied]);
        let mixed = vec![("t", BatchBuilder::new()), ("secret", BatchBuilder::new().producer(1, 0, 0).transactional())];
        assert_eq!(produce(&alice, Some("x"), mixed).await, [ErrorCode::TransactionalIdAuthorizationFailed; 2]);
        let end = async |name| broker.at_owner(name, 0, |partition| partition.high_watermark().unwrap().0).await;
        assert_eq!((end("t").await, end("secret").await), (2, 1));
    });
}

#[test]
fn no_partition_is_added_to_a_transaction_if_one_is_denied() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        let rights = [(Write, TransactionalId, "x"), (Write, Topic, "t"), (Write, Topic, "__consumer_offsets")];
        let topic = |name: &str| AddPartitionsToTxnTopic { name: name.into(), partitions: vec![0] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "x".into(),
            v3_and_below_topics: ["t", "secret", "missing", "__consumer_offsets"].map(topic).into(),
            ..Default::default()
        };
        let results = User::with(broker, "alice", &rights).await.call(3, &request).await.results_by_topic_v3_and_below;
        let errors: Vec<_> = results.iter().map(|topic| topic.results_by_partition[0].partition_error_code).collect();
        assert_eq!(errors, [ErrorCode::OperationNotAttempted, Denied, Denied, Denied]);
    });
}

#[test]
fn a_topic_is_created_by_naming_it_only_with_the_right_to_create_it() {
    with_authorizer(|broker| async move {
        let alice = User::with(broker, "alice", &[(Describe, Topic, "a"), (Describe, Topic, "b")]).await;
        let errors = async |allow_auto_topic_creation| -> Vec<_> {
            let request = MetadataRequest { allow_auto_topic_creation, ..metadata(&["a", "b", "c"]) };
            alice.call(12, &request).await.topics.iter().map(|topic| topic.error_code).collect()
        };
        let unknown = ErrorCode::UnknownTopicOrPartition;
        assert_eq!(errors(false).await, [unknown, unknown, Denied]);
        assert_eq!(errors(true).await, [Denied, Denied, Denied]);
        assert_eq!(broker.cluster.local().state().topics().count(), 0);
        alice.grant(Create, Topic, "a").await;
        assert_eq!(errors(true).await, [OK, Denied, Denied]);
        alice.grant(Create, Cluster, CLUSTER_NAME).await;
        assert_eq!(errors(true).await, [OK, OK, Denied]);
        assert!(broker.cluster.local().state().topic("c").is_none());
    });
}

#[test]
fn ids_lists_and_cursors_do_not_reveal_names() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        broker.create("a", 1, &[]).await;
        let alice = User::with(broker, "alice", &[(Describe, Topic, "a"), (Write, Topic, "t")]).await;
        let all = MetadataRequest { topics: None, include_topic_authorized_operations: true, ..Default::default() };
        let topics = alice.call(12, &all).await.topics;
        let listed: Vec<_> = topics.iter().map(|it| (it.name.as_deref(), it.topic_authorized_operations)).collect();
        assert_eq!(listed, [(Some("a"), 1 << 8), (Some("t"), 1 << 8 | 1 << 4)]);

        let topic_id = broker.target("secret", 0).topic;
        let by_id = MetadataRequest { topics: Some(vec![MetadataRequestTopic { topic_id, name: None }]), ..all };
        let told = alice.call(12, &by_id).await.topics.remove(0);
        assert_eq!((told.error_code, told.name, told.partitions.len()), (Denied, None, 0));
        let told = alice.call(12, &metadata(&["secret"])).await.topics.remove(0);
        assert_eq!((told.error_code, told.topic_id), (Denied, TopicId::NONE));

        let page = DescribeTopicPartitionsRequest { response_partition_limit: 1, ..Default::default() };
        assert_eq!(alice.call(0, &page).await.next_cursor.unwrap().topic_name, "t");
    });
}

#[test]
fn a_deletion_by_id_names_only_topics_that_the_client_may_describe() {
    with_authorizer(|broker| async move {
        two_topics(broker).await;
        broker.create("own", 1, &[]).await;
        let alice = User::with(broker, "alice", &[(Describe, Topic, "t"), (Delete, Topic, "own")]).await;
        let by_id = |name| DeleteTopicState { name: None, topic_id: broker.target(name, 0).topic };
        let request = DeleteTopicsRequest { topics: ["secret", "t", "own"].map(by_id).into(), ..Default::default() };
        let responses = alice.call(6, &request).await.responses;
        let told: Vec<_> = responses.iter().map(|topic| (topic.name.as_deref(), topic.error_code)).collect();
        assert_eq!(told, [(None, Denied), (Some("t"), Denied), (Some("own"), OK)]);
        assert_eq!(broker.cluster.local().state().topics().count(), 2);
    });
}

#[test]
fn the_right_to_create_reveals_neither_settings_nor_other_names() {
    with_authorizer(|broker| async move {
        broker.create("top.secret", 1, &[]).await;
        let alice = User::with(broker, "alice", &[(Create, Cluster, CLUSTER_NAME)]).await;
        let topic = |name: &str| CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let topics = ["new", "top_secret"].map(topic).into();
        let told =
            alice.call(7, &CreateTopicsRequest { topics, timeout_ms: 60_000, validate_only: false }).await.topics;
        assert_eq!((told[0].error_code, told[0].topic_config_error_code, told[0].num_partitions), (OK, Denied, -1));
        assert!(told[0].configs.iter().flatten().next().is_none());
        assert_eq!(told[1].error_code, ErrorCode::InvalidTopicException);
        assert!(!told[1].error_message.as_ref().unwrap().contains("top.secret"));
    });
}

#[test]
fn the_mode_of_the_authorizer_needs_the_right_to_change_acls() {
    with_authorizer(|broker| async move {
        let alice = User::with(broker, "alice", &[(AlterConfigs, Cluster, CLUSTER_NAME)]).await;
        let admin =
            User::with(broker, "admin", &[(AlterConfigs, Cluster, CLUSTER_NAME), (Alter, Cluster, CLUSTER_NAME)]).await;
        let replace = async |user: &User, name: &str, value: &str| {
            let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()) }];
            let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: Str::new(), configs }];
            user.call(2, &AlterConfigsRequest { resources, validate_only: false }).await.responses[0].error_code
        };
        assert_eq!(replace(&alice, "log.retention.ms", "1000").await, OK);
        assert_eq!(replace(&alice, "authorizer.mode", "observe").await, ErrorCode::ClusterAuthorizationFailed);
        let unbound = replace(&alice, "producer.id.principal.binding.enable", "false").await;
        assert_eq!(unbound, ErrorCode::ClusterAuthorizationFailed);
        assert_eq!(replace(&admin, "authorizer.mode", "enforce").await, OK);
        // This would remove the stored mode.
        assert_eq!(replace(&alice, "log.retention.ms", "1000").await, ErrorCode::ClusterAuthorizationFailed);
    });
}
