//! Partitions move between three brokers, and between the shards of one.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{Client, ClientConfig, ClientError, Target};
use ailurus_rt::sim::DiskFaults;
use ailurus_rt::{self as rt, Lane};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_balance::PartitionBalance;
use ailurus_wire::describe_log_dirs::DescribeLogDirsRequest;
use ailurus_wire::fetch::FetchRequest;
use ailurus_wire::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ailurus_wire::unregister_broker::UnregisterBrokerRequest;

use super::cluster::{FAILOVER, NEWS, create, described, latest, produce, quorum, try_create};
use super::fetch::fetch;
use super::produce::record;
use super::trio::{call, on_three};
use super::{PORT, on_shards};

const SLOW: &[(&str, &str)] = &[("follower.replication.throttled.rate", "1")];
const SEEDS: &[i32] = &[1, 2, 3];

pub(super) fn client_of(hosts: &[&str]) -> Client {
    Client::new(ClientConfig {
        bootstrap: hosts.iter().map(|host| format!("{host}:{PORT}")).collect(),
        ..ClientConfig::default()
    })
}

fn client() -> Client {
    client_of(&["b1", "b2", "b3"])
}

/// Waits for a condition. The world ends a test that takes too long.
async fn until(condition: impl AsyncFn() -> bool) {
    while !condition().await {
        rt::sleep(Duration::from_millis(100)).await;
    }
}

async fn until_on(broker: i32, topic: &str, replicas: &[i32]) {
    until(async || {
        let now = described(broker, topic).await;
        now.replica_nodes == replicas && now.isr_nodes == replicas && now.leader_id == replicas[0]
    })
    .await;
}

pub(super) fn request(action: &str, broker_id: i32) -> AlterBalanceRequest {
    AlterBalanceRequest { action: action.into(), broker_id, topic: "t".into(), partition_indexes: vec![0], shards: 0 }
}

async fn command(action: &str, broker: i32) {
    client().alter_balance(&request(action, broker)).await.unwrap();
}

async fn explain(topic: &str) -> PartitionBalance {
    client().describe_balance(Some(topic), false).await.unwrap().partitions.remove(0)
}

async fn set(name: &str, value: &str) -> Result<(), ClientError> {
    client().alter_configs(&Resource::Topic("t".into()), &[ConfigUpdate::Set(name.into(), value.into())], false).await
}

/// Writes a megabyte in 50 records.
async fn fill(broker: i32) {
    for _ in 0..50 {
        let response = call(broker, 9, &record(0, 20_000, -1, 10_000)).await;
        assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::None);
    }
}

#[test]
fn a_move_is_listed_and_can_be_cancelled() {
    on_three(SLOW, async |_| {
        create("t", &[1]).await;
        command("release", -1).await;
        fill(1).await;
        client().reassign("t", 0, Some(&[2])).await.unwrap();
        rt::sleep(NEWS).await;
        let listed =
            call(3, 0, &ListPartitionReassignmentsRequest::default()).await.topics.remove(0).partitions.remove(0);
        assert_eq!((listed.replicas, listed.adding_replicas, listed.removing_replicas), (vec![2, 1], vec![2], vec![1]));
        let moving = explain("t").await;
        assert!(&*moving.state == "copying" && moving.bytes_left > 0 && moving.time_left_ms >= 0, "{moving:?}");
        let findings = client().describe_health(None).await.unwrap().unwrap().findings;
        assert!(matches!(&findings[..], [only] if &*only.why == "there is only one replica"), "{findings:?}");

        client().reassign("t", 0, None).await.unwrap();
        until_on(1, "t", &[1]).await;
        assert!(explain("t").await.reason.contains("rests"), "the partition is not pinned");
        assert_eq!(
            client().reassign("t", 0, None).await.unwrap_err().code(),
            Some(ErrorCode::NoReassignmentInProgress)
        );
    });
}

#[test]
fn a_move_outlasts_its_controller_and_keeps_the_producers() {
    on_three(SLOW, async |trio| {
        let (controller, _) = quorum(1).await;
        let (from, to) = (controller % 3 + 1, (controller + 1) % 3 + 1);
        create("t", &[from]).await;
        produce(from, 0).await;
        fill(from).await;
        client().reassign("t", 0, Some(&[to])).await.unwrap();
        trio.kill(controller);
        until_on(to, "t", &[to]).await;
        assert_eq!((produce(to, 0).await.base_offset, produce(to, 1).await.base_offset), (0, 51));
    });
}

#[test]
fn a_partition_recovers_from_a_lost_disk_during_its_move() {
    on_three(SLOW, async |trio| {
        create("t", &[1, 2]).await;
        fill(1).await;
        client().reassign("t", 0, Some(&[1, 3])).await.unwrap();
        trio.on_machine(1, rt::sim::World::crash);
        trio.on_machine(1, rt::sim::World::replace_disk);
        trio.start(1, SEEDS);
        until_on(2, "t", &[1, 3]).await;
        assert_eq!(latest(1).await, (ErrorCode::None, 50));
    });
}

#[test]
fn a_partition_shrinks_right_after_one_of_its_brokers_has_failed() {
    for failed in [2, 3] {
        on_three(&[], move |trio| async move {
            create("t", &[1, 2, 3]).await;
            until_on(1, "t", &[1, 2, 3]).await;
            rt::sleep(FAILOVER).await;
            trio.on_machine(failed, rt::sim::World::crash);
            client_of(&["b1"]).reassign("t", 0, Some(&[1])).await.unwrap();
            until_on(1, "t", &[1]).await;
        });
    }
}

#[test]
fn a_placement_by_hand_is_kept_until_it_is_released() {
    on_three(&[], async |_| {
        try_create(1, "t", &[&[1], &[1]]).await;
        rt::sleep(2 * FAILOVER).await;
        assert_eq!(described(1, "t").await.replica_nodes, [1]);
        command("release", -1).await;
        until_on(1, "t", &[2]).await;
    });
}

#[test]
fn without_automatic_balancing_a_plan_is_shown_and_then_begun() {
    on_three(&[("balance.enable", "false")], async |_| {
        try_create(1, "t", &[&[1], &[1]]).await;
        command("release", -1).await;
        rt::sleep(2 * FAILOVER).await;
        let proposed = client().describe_balance(None, true).await.unwrap().partitions.remove(0);
        assert_eq!((&*proposed.state, proposed.origin, proposed.target), ("proposed", vec![1], vec![2]));
        command("balance", -1).await;
        until_on(1, "t", &[2]).await;
    });
}

#[test]
fn a_drained_broker_leads_nothing_even_after_a_restart() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        command("drain", 1).await;
        rt::sleep(NEWS).await;
        assert!(described(2, "t").await.leader_id == 2 && quorum(2).await.0 != 1);
        trio.kill(1);
        trio.start(1, SEEDS);
        rt::sleep(FAILOVER).await;
        assert_eq!(described(1, "t").await.leader_id, 2);
        command("resume", 1).await;
        until_on(1, "t", &[1, 2, 3]).await;
    });
}

#[test]
fn a_decommission_says_what_blocks_it_and_ends_also_for_a_broker_that_is_cut_off() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        trio.cut(3, &[1, 2]);
        rt::sleep(FAILOVER).await;
        command("decommission", 3).await;
        assert!(explain("t").await.reason.contains("lower replication.factor"));
        assert_eq!(set("replication.factor", "3").await.unwrap_err().code(), Some(ErrorCode::InvalidConfig));
        set("replication.factor", "2").await.unwrap();
        until(async || client().describe_balance(None, false).await.unwrap().brokers.len() == 2).await;
        trio.heal();
        trio.until_left(3).await;
    });
}

/// Asks broker 1 to unregister a broker, and checks the error and a part of its message.
async fn unregister(broker_id: i32, error: ErrorCode, text: &str) {
    let response = call(1, 0, &UnregisterBrokerRequest { broker_id }).await;
    let message = response.error_message.as_deref().unwrap_or_default();
    assert!(response.error_code == error && message.contains(text), "{response:?}");
}

#[test]
fn only_a_stopped_broker_that_no_partition_needs_is_unregistered() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        let end = latest(1).await;
        unregister(-1, ErrorCode::BrokerIdNotRegistered, "no broker -1").await;
        unregister(1, ErrorCode::InvalidRequest, "is running").await;
        unregister(3, ErrorCode::InvalidRequest, "is running").await;
        trio.kill(3);
        unregister(3, ErrorCode::InvalidRequest, "t/0 needs broker 3: no other broker").await;
        set("replication.factor", "2").await.unwrap();
        unregister(3, ErrorCode::None, "").await;
        unregister(3, ErrorCode::BrokerIdNotRegistered, "no broker 3").await;
        assert_eq!(latest(described(1, "t").await.leader_id).await, end);
    });
}

#[test]
fn a_broker_with_the_only_majority_of_a_partition_is_not_unregistered() {
    let cases: [&'static [i32]; 2] = [&[3], &[1, 3]];
    for replicas in cases {
        on_three(&[], move |trio| async move {
            create("t", replicas).await;
            trio.kill(3);
            unregister(3, ErrorCode::InvalidRequest, "t/0 needs broker 3: it has no majority").await;
            trio.start(3, SEEDS);
            until_on(1, "t", replicas).await;
            let brokers = client().describe_balance(None, false).await.unwrap().brokers;
            assert!(brokers.iter().all(|broker| broker.mode.is_none()), "{brokers:?}");
        });
    }
}

#[test]
fn a_broker_whose_decommission_is_blocked_is_cordoned_and_stays_registered() {
    on_three(&[], async |_| {
        let is_cordoned =
            async |broker: i32| call(broker, 5, &DescribeLogDirsRequest::default()).await.results[0].is_cordoned;
        create("t", &[1, 2, 3]).await;
        command("decommission", 3).await;
        until(async || is_cordoned(3).await).await;
        assert!(!is_cordoned(1).await);
        unregister(3, ErrorCode::RequestTimedOut, "ailurus cluster moves").await;
    });
}

#[test]
fn a_cluster_shrinks_to_one_broker_and_default_topics_grow_with_it_again() {
    on_three(&[], async |trio| {
        for broker in [1, 2] {
            command("decommission", broker).await;
            trio.until_left(broker).await;
        }
        assert!(client().alter_balance(&request("decommission", 3)).await.is_err());
        let topic =
            |name: &str, replicas| TopicSpec { name: name.into(), partitions: 1, replicas, configs: Vec::new() };
        client().create_topics(&[topic("t", -1), topic("single", 1)], false).await.unwrap();
        for broker in [1, 2] {
            trio.on_machine(broker, rt::sim::World::replace_disk);
            trio.start(broker, &[3]);
        }
        until(async || described(3, "t").await.isr_nodes.len() == 3).await;
        assert_eq!(explain("single").await.target.len(), 1);
    });
}

#[test]
fn a_filling_disk_gives_a_partition_up_before_records_are_refused() {
    on_three(&[], async |trio| {
        create("t", &[1]).await;
        command("release", -1).await;
        fill(1).await;
        // The journal shrinks once it is drained, which must not lower the usage afterwards.
        rt::sleep(Duration::from_secs(1)).await;
        trio.on_machine(1, |world, machine| {
            let space = Some(world.disk(machine).used() * 6 / 5);
            world.disk(machine).set_faults(DiskFaults { space, ..DiskFaults::default() });
        });
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        until(async || explain("t").await.last_move.is_some_and(|reason| reason.contains("disk of broker 1"))).await;
    });
}

#[test]
fn a_partition_is_not_placed_on_a_disk_that_is_too_small() {
    on_three(&[], async |trio| {
        create("t", &[1]).await;
        fill(1).await;
        trio.on_machine(2, |world, machine| {
            let space = Some(world.disk(machine).used() + 500_000);
            world.disk(machine).set_faults(DiskFaults { space, ..DiskFaults::default() });
        });
        let refusal = client().reassign("t", 0, Some(&[2])).await.unwrap_err().to_string();
        assert!(refusal.contains("broker 2 has room for"), "{refusal}");
        client().reassign("t", 0, Some(&[3])).await.unwrap();
    });
}

#[test]
fn leaders_go_to_their_preferred_rack() {
    on_three(&[], async |_| {
        create("t", &[1, 2, 3]).await;
        command("release", -1).await;
        set("preferred.leader.racks", "r3").await.unwrap();
        until_on(1, "t", &[3, 1, 2]).await;
    });
}

/// The producer is not idempotent and sends without waiting, so one refusal would change the order.
#[test]
fn relocations_refuse_no_request_and_keep_the_order_and_the_epoch() {
    on_shards(3, async |broker| {
        broker.create("t", 3, &[]).await;
        let [admin, producer, consumer] = [(); 3].map(|()| client_of(&["localhost"]));
        let (local, read) = (broker.cluster.local(), Rc::new(Cell::new(0)));
        let position = read.clone();
        let _consuming = rt::spawn(rt::TaskClass::Kafka, async move {
            loop {
                let request = FetchRequest { max_wait_ms: 200, ..fetch(&[(2, position.get())], 1) };
                let told = consumer
                    .call_in(Target::Any, 12..=12, &request)
                    .await
                    .unwrap()
                    .responses
                    .remove(0)
                    .partitions
                    .remove(0);
                assert_eq!(told.error_code, ErrorCode::None);
                position.set(told.high_watermark);
            }
        });
        producer.metadata(None, false).await.unwrap();
        let mut responses = Vec::new();
        for shards in [1, 3, 2, 1] {
            admin.alter_balance(&AlterBalanceRequest { shards, ..request("shards", local.node().0) }).await.unwrap();
            for _ in 0..300 {
                let producer = producer.clone();
                let send = async move { producer.call_in(Target::Any, 9..=9, &record(2, 10, -1, 60_000)).await };
                responses.push(rt::spawn(rt::TaskClass::Kafka, send));
                rt::sleep(Duration::from_millis(2)).await;
            }
        }
        for (offset, response) in (0..).zip(responses) {
            let told = response.await.unwrap().responses.remove(0).partition_responses.remove(0);
            assert_eq!((told.error_code, told.base_offset), (ErrorCode::None, offset));
        }
        until(async || read.get() == 1200).await;
        assert!(local.relocations() >= 6 && local.partitions().len() == 3);
        assert_eq!(broker.at_owner("t", 2, |partition| partition.leader_epoch().0).await, 1);
        admin.describe_balance(None, false).await.unwrap();
        let spare: usize = broker.shards.map(Lane::Kafka, |shard| shard.connection_count()).await[1..].iter().sum();
        assert!(spare <= 1, "only an idle connection stays on a spare shard");
    });
}
