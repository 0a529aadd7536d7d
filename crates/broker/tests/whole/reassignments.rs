//! Reassignments in shard-direct mode, as `kafka-reassign-partitions` makes and verifies them.

use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientConfig};
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::describe_cluster::DescribeClusterRequest;
use ailurus_wire::list_partition_reassignments::ListPartitionReassignmentsRequest;

use super::cluster::{NEWS, metadata, produce, try_create};
use super::trio::{call, on_three};
use super::{Broker, on_shards_with};

const DIRECT: &[(&str, &str)] = &[("shard.direct", "true"), ("balance.rest.ms", "1000")];
const OK: ErrorCode = ErrorCode::None;

/// Returns the request that gives the first partitions of `t` these replicas, or cancels that.
pub(super) fn reassignment(targets: &[Option<&[i32]>]) -> AlterPartitionReassignmentsRequest {
    let partition = |(partition_index, ids): (i32, &Option<&[i32]>)| ReassignablePartition {
        partition_index,
        replicas: ids.map(<[i32]>::to_vec),
    };
    let topics = vec![ReassignableTopic { name: "t".into(), partitions: (0..).zip(targets).map(partition).collect() }];
    AlterPartitionReassignmentsRequest { topics, timeout_ms: 10_000, ..Default::default() }
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = rt::now() + Duration::from_secs(30);
    while !condition().await {
        assert!(rt::now() < deadline, "not in time: {what}");
        rt::sleep(Duration::from_millis(20)).await;
    }
}

async fn leaders(broker: Broker) -> Vec<i32> {
    broker.call(12, &metadata(&["t"])).await.topics[0].partitions.iter().map(|it| it.leader_id).collect()
}

/// Returns the error and its message for the first partition.
async fn reassign(broker: Broker, target: Option<&[i32]>) -> (ErrorCode, String) {
    let answer = broker.call(0, &reassignment(&[target])).await.responses.remove(0).partitions.remove(0);
    (answer.error_code, answer.error_message.unwrap_or_default().to_string())
}

#[test]
fn a_reassignment_is_listed_until_each_replica_is_on_its_node() {
    on_three(DIRECT, async |_| {
        assert_eq!(try_create(1, "t", &[&[1000, 2000][..]; 4]).await, OK);
        rt::sleep(NEWS).await;
        assert_eq!(produce(1, 0).await.error_code, OK);
        let plans: [[&[i32]; 4]; 2] = [
            [&[3001, 1001], &[3001, 1001], &[2000, 1001], &[1001, 2000, 3001]],
            [&[1000, 3000], &[2001], &[2001, 1000], &[3000, 2001, 1000]],
        ];
        for plan in plans {
            let answers = call(2, 0, &reassignment(&plan.map(Some))).await.responses.remove(0).partitions;
            assert!(answers.iter().all(|answer| answer.error_code == OK), "{answers:?}");
            let list = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
            until("nothing is listed", async || call(3, 0, &list).await.topics.is_empty()).await;
            for pause in [Duration::ZERO, Duration::from_secs(15)] {
                rt::sleep(pause).await;
                let partitions = call(3, 12, &metadata(&["t"])).await.topics.remove(0).partitions;
                assert_eq!(partitions.iter().map(|it| &it.replica_nodes[..]).collect::<Vec<_>>(), plan);
            }
        }
    });
}

#[test]
fn pinned_replicas_share_a_shard_until_they_are_released() {
    on_shards_with(2, DIRECT, async |broker| {
        broker.create("t", 4, &[]).await;
        broker.call(0, &reassignment(&[Some(&[1001][..]); 4])).await;
        until("all are on one shard", async || leaders(broker).await == [1001; 4]).await;
        rt::sleep(Duration::from_secs(20)).await;
        assert_eq!(leaders(broker).await, [1001; 4]);
        let (action, partition_indexes) = ("release".into(), vec![0, 1, 2, 3]);
        let release = AlterBalanceRequest { action, topic: "t".into(), partition_indexes, ..Default::default() };
        Client::new(ClientConfig::default()).alter_balance(&release).await.unwrap();
        until("the shards are even", async || leaders(broker).await.iter().sum::<i32>() == 4002).await;
    });
}

#[test]
fn brokers_choose_the_shards_for_our_own_client() {
    on_three(DIRECT, async |_| {
        assert_eq!(try_create(1, "t", &[&[1000][..]; 4]).await, OK);
        rt::sleep(NEWS).await;
        let request =
            AlterPartitionReassignmentsRequest { brokers_choose_shards: true, ..reassignment(&[Some(&[2000][..]); 4]) };
        call(2, 0, &request).await;
        let leaders = async || call(3, 12, &metadata(&["t"])).await.topics.remove(0).partitions;
        until("the shards are even", async || leaders().await.iter().map(|it| it.leader_id).sum::<i32>() == 8002).await;
    });
}

#[test]
fn a_replica_keeps_its_shard_if_it_is_named_while_its_broker_is_down() {
    on_three(DIRECT, async |trio| {
        assert_eq!(try_create(1, "t", &[&[2000, 3000]]).await, OK);
        let replicas = async || call(1, 12, &metadata(&["t"])).await.topics.remove(0).partitions.remove(0);
        call(1, 0, &reassignment(&[Some(&[2000, 3001])])).await;
        until("the replica is on its shard", async || replicas().await.replica_nodes == [2000, 3001]).await;
        trio.kill(3);
        until("the replica is offline", async || replicas().await.offline_replicas == [3000]).await;
        let answer = call(1, 0, &reassignment(&[Some(&[2000, 3000])])).await.responses.remove(0);
        assert_eq!(answer.partitions[0].error_code, OK);
        trio.start_with(3, DIRECT, &[1, 2, 3]);
        until("the replica is in sync", async || replicas().await.isr_nodes.len() == 2).await;
        rt::sleep(Duration::from_secs(15)).await;
        assert_eq!(replicas().await.replica_nodes, [2000, 3001]);
    });
}

#[test]
fn a_relocation_that_has_not_begun_can_be_cancelled() {
    on_shards_with(2, DIRECT, async |broker| {
        broker.create("t", 1, &[]).await;
        rt::sleep(NEWS).await;
        let here = leaders(broker).await[0];
        assert_eq!(reassign(broker, Some(&[2001 - here])).await.0, OK);
        let list = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
        let listed = broker.call(0, &list).await.topics.remove(0).partitions.remove(0);
        assert_eq!((listed.adding_replicas, listed.removing_replicas), (vec![2001 - here], vec![here]));
        assert_eq!(reassign(broker, None).await.0, OK);
        rt::sleep(Duration::from_secs(5)).await;
        assert_eq!(leaders(broker).await, [here]);
        assert_eq!(reassign(broker, None).await.0, ErrorCode::NoReassignmentInProgress);
    });
}

#[test]
fn a_target_that_cannot_be_reached_is_refused_with_the_remedy() {
    let cases: [(_, _, &[i32], _); 3] = [
        (FormatLevel::NEWEST, "2", &[1000, 1001], "one node of each broker"),
        (FormatLevel::NEWEST, "1", &[1001], "spare shard"),
        (FormatLevel::SECOND, "1", &[1001], "upgrade finalize"),
    ];
    for (level, active, target, remedy) in cases {
        let test = move || async move {
            let settings = [("shard.direct", "true"), ("shards.active", active)];
            let broker = Broker::try_start("localhost", &settings, None, level).await.unwrap();
            rt::sleep(NEWS).await;
            broker.create("t", 1, &[]).await;
            let (code, message) = reassign(broker, Some(target)).await;
            assert!(code == ErrorCode::InvalidReplicaAssignment && message.contains(remedy), "{code}: {message}");
            assert_eq!(reassign(broker, Some(&leaders(broker).await)).await.0, OK);
        };
        Sim::new(0, SimConfig { shards: 2, ..SimConfig::default() }).run(test).finished();
    }
}

#[test]
fn a_pin_rests_while_its_shard_is_a_spare_one_of_a_single_broker() {
    on_shards_with(2, DIRECT, async |broker| {
        let client = Client::new(ClientConfig::default());
        let activate = async |count: &str| {
            let change = ConfigUpdate::Set("shards.active".into(), count.into());
            client.alter_configs(&Resource::Broker(1000), &[change], false).await.unwrap();
        };
        broker.create("t", 1, &[]).await;
        assert_eq!(reassign(broker, Some(&[1001])).await.0, OK);
        until("the replica is on its shard", async || leaders(broker).await == [1001]).await;
        activate("1").await;
        until("the replica has left the spare shard", async || leaders(broker).await == [1000]).await;
        let list = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
        assert_eq!(broker.call(0, &list).await.topics, []);
        assert_eq!(reassign(broker, None).await.0, ErrorCode::NoReassignmentInProgress);
        activate("2").await;
        until("the replica has returned", async || leaders(broker).await == [1001]).await;
    });
}

#[test]
fn all_nodes_have_a_rack_if_one_broker_has_a_node_for_each_shard() {
    on_three(&[("broker.rack", "")], async |trio| {
        let racks = async |broker| {
            let nodes = call(broker, 0, &DescribeClusterRequest::default()).await.brokers;
            Vec::from_iter(nodes.iter().map(|it| format!("{}:{}", it.broker_id, it.rack.as_deref().unwrap_or("-"))))
        };
        assert_eq!(racks(1).await, ["1:-", "2:-", "3:-"]);
        trio.kill(3);
        until("the broker is left out", async || racks(1).await.len() == 2).await;
        trio.start_with(3, &[("broker.rack", ""), ("shard.direct", "true")], &[1, 2, 3]);
        for broker in 1..=3 {
            let expected = ["1:broker-1", "2:broker-2", "3000:broker-3", "3001:broker-3"];
            until("all nodes have a rack", async || racks(broker).await == expected).await;
        }
    });
}
