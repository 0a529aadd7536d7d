//! Clusters of several registered brokers, of which one runs.

use std::time::Duration;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::brokers::{BrokerRegistration, RegisteredEndpoint, RegisteredListener};
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::{ErrorCode, TopicId};

use super::fetch::fetch;
use super::produce::record;
use super::{Broker, on_shards};

/// Runs `test` on broker 1 of a cluster in which broker 2 is registered, too.
fn beside_another<F: Future<Output = ()>>(test: impl Fn(Broker) -> F + Copy + 'static) {
    on_shards(2, move |broker| async move {
        let endpoint = RegisteredEndpoint { listener: RegisteredListener::Broker, host: "two".into(), port: 9093 };
        let other = BrokerRegistration {
            broker: NodeId(2),
            directory: None,
            endpoints: vec![endpoint],
            address: None,
            rack: Some("r2".into()),
        };
        broker.cluster.local().submit(Command::RegisterBroker(other.announcing(&Default::default()))).await.unwrap();
        test(broker).await;
    });
}

/// Creates topic `t` with one partition on each broker, and waits until this broker leads its own.
async fn on_both(broker: Broker) {
    let topic = NewTopic { name: "t".into(), assignments: vec![(0, vec![1]), (1, vec![2])], ..NewTopic::default() };
    let local = broker.cluster.local();
    let reply = local.submit(Command::CreateTopics(vec![topic])).await.unwrap();
    assert!(matches!(&reply, Reply::Topics(results) if results[0].is_ok()), "{reply:?}");
    let first = broker.target("t", 0);
    local.changed().until(|| local.leader(first)).await;
}

#[test]
fn metadata_has_the_nodes_and_replicas_of_all_brokers() {
    beside_another(|broker| async move {
        on_both(broker).await;
        let topics = Some(vec![MetadataRequestTopic { name: Some("t".into()), topic_id: TopicId::NONE }]);
        let told = broker.call(9, &MetadataRequest { topics, ..Default::default() }).await;
        let nodes: Vec<_> = told.brokers.iter().map(|node| (node.node_id, &*node.host, node.port)).collect();
        assert_eq!(nodes, [(1, "localhost", 9092), (2, "two", 9093)]);
        assert_eq!(told.brokers[1].rack.as_deref(), Some("r2"));
        let [led, not_led] = &told.topics[0].partitions[..] else { panic!("{told:?}") };
        assert_eq!((led.error_code, led.leader_id, &led.isr_nodes[..]), (ErrorCode::None, 1, &[1][..]));
        assert_eq!((not_led.error_code, not_led.leader_id), (ErrorCode::LeaderNotAvailable, -1));
        assert_eq!((&not_led.replica_nodes[..], &not_led.isr_nodes[..]), (&[2][..], &[][..]));
        assert_eq!(not_led.offline_replicas, [2]);
    });
}

#[test]
fn a_partition_of_another_broker_is_refused_at_once() {
    beside_another(|broker| async move {
        on_both(broker).await;
        let begun = rt::now();
        let request = record(1, 10, -1, 60_000);
        let refused = broker.call(10, &request).await;
        let partition = &refused.responses[0].partition_responses[0];
        assert_eq!(partition.error_code, ErrorCode::NotLeaderOrFollower);
        // No broker has reported that it leads the partition.
        assert_eq!((partition.current_leader.leader_id, refused.node_endpoints.len()), (-1, 0));
        let fetched = broker.call(12, &fetch(&[(0, 0), (1, 0)], 1)).await;
        let errors: Vec<_> = fetched.responses[0].partitions.iter().map(|partition| partition.error_code).collect();
        assert_eq!(errors, [ErrorCode::None, ErrorCode::NotLeaderOrFollower]);
        assert!(begun.elapsed() < Duration::from_millis(100), "{:?}", begun.elapsed());
    });
}

/// Moves the first partition. Returns the error code and the reason.
async fn reassign(broker: Broker, topic: &str, ids: &[i32]) -> (ErrorCode, String) {
    let partition = ReassignablePartition { partition_index: 0, replicas: Some(ids.to_vec()) };
    let topics = vec![ReassignableTopic { name: topic.into(), partitions: vec![partition] }];
    let request = AlterPartitionReassignmentsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    let answer = broker.call(0, &request).await.responses.remove(0).partitions.remove(0);
    (answer.error_code, answer.error_message.map(|text| text.to_string()).unwrap_or_default())
}

#[test]
fn an_impossible_move_is_refused_with_the_reason() {
    beside_another(|broker| async move {
        broker.create("t", 1, &[]).await;
        let here = broker.cluster.local().state().partition(broker.target("t", 0)).unwrap().replicas[0].broker;
        assert_eq!(reassign(broker, "t", &[here.0]).await, (ErrorCode::None, String::new()));
        for (ids, reason) in [
            (&[3][..], "there is no broker 3"),
            (&[1, 1], "broker 1 is listed twice"),
            (&[], "a partition needs at least one replica"),
        ] {
            assert_eq!(reassign(broker, "t", ids).await, (ErrorCode::InvalidReplicaAssignment, reason.to_owned()));
        }
    });
}
