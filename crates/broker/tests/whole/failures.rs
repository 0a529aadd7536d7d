//! Failures with which a cluster of three brokers must cope by itself, while they last.

use std::path::PathBuf;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_rt::sim::{DiskFaults, World};
use ailurus_wire::ErrorCode;

use super::PORT;
use super::cluster::{FAILOVER, NEWS, create, described, fetch_in, latest, metadata, produce, quorum, try_create};
use super::produce::record;
use super::trio::{Trio, call, on_three};

const SEEDS: &[i32] = &[1, 2, 3];

fn hang_disk(trio: &Trio, broker: i32) {
    let faults = DiskFaults { latency: Duration::from_secs(100_000), ..DiskFaults::default() };
    trio.on_machine(broker, |world, machine| world.disk(machine).set_faults(faults));
}

/// Flips a bit in the first batch of a topic with one partition.
fn damage(trio: &Trio, broker: i32, topic: TopicId) {
    trio.on_machine(broker, move |world, machine| {
        let (mut disk, mut path) = (world.disk(machine), PathBuf::from(format!("/data/topics/{topic}")));
        path.push(&disk.read_dir(&path).unwrap()[0].name);
        let files = disk.read_dir(&path).unwrap().into_iter().map(|file| path.join(file.name));
        let first = files.filter(|file| file.extension().is_some_and(|name| name == "log")).min().unwrap();
        assert!(disk.flip_bit(first, 260, 3).unwrap());
    });
}

#[test]
fn a_broken_link_between_two_brokers_stops_no_client() {
    on_three(&[], async |trio| {
        let (controller, _) = quorum(1).await;
        let (far, intermediary) = (controller % 3 + 1, (controller + 1) % 3 + 1);
        create("t", &[far, intermediary, controller]).await;
        trio.cut(far, &[controller]);
        rt::sleep(2 * FAILOVER).await;
        assert_eq!(described(controller, "t").await.leader_id, far);
        assert_eq!(call(far, 12, &metadata(&[])).await.controller_id, intermediary);
        create("u", &[far, intermediary, controller]).await;
    });
}

#[test]
fn a_replica_whose_disk_hangs_neither_leads_nor_is_in_sync() {
    for hanging in [1, 3] {
        on_three(&[], move |trio| async move {
            create("t", &[1, 2, 3]).await;
            hang_disk(&trio, hanging);
            produce(1, 0).await;
            rt::sleep(FAILOVER).await;
            let after = described(2, "t").await;
            assert!(after.isr_nodes.len() == 2 && !after.isr_nodes.contains(&hanging), "{after:?}");
            assert_eq!(produce(after.leader_id, 1).await.base_offset, 1);
        });
    }
}

#[test]
fn a_broker_applies_no_change_that_its_disk_lacks() {
    on_three(&[], async |trio| {
        let (controller, _) = quorum(1).await;
        let slow = controller % 3 + 1;
        hang_disk(&trio, slow);
        create("t", &[controller]).await;
        assert_eq!(call(slow, 12, &metadata(&["t"])).await.topics[0].error_code, ErrorCode::UnknownTopicOrPartition);
    });
}

/// After the crash, broker 2 does not know that the creation of the topic is committed.
#[test]
fn a_start_does_not_take_a_new_replica_for_an_orphan() {
    on_three(&[], async |trio| {
        trio.cut(3, &[1, 2]);
        assert_eq!(try_create(1, "t", &[&[1, 2, 3]]).await, ErrorCode::None);
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        trio.kill(1);
        trio.on_machine(2, World::crash);
        trio.start(2, SEEDS);
        trio.heal();
        rt::sleep(2 * FAILOVER).await;
        assert_eq!(latest(2).await, (ErrorCode::None, 1));
    });
}

#[test]
fn a_broker_without_data_and_without_other_seeds_founds_no_second_cluster() {
    for seeds in [&[][..], &[1]] {
        on_three(&[], move |trio| async move {
            create("t", &[1, 2, 3]).await;
            produce(1, 0).await;
            trio.on_machine(1, World::crash);
            trio.on_machine(1, World::replace_disk);
            trio.start(1, seeds);
            rt::sleep(2 * FAILOVER).await;
            assert_eq!(latest(1).await, (ErrorCode::None, 1));
        });
    }
}

#[test]
fn damage_that_another_broker_can_repair_stops_neither_a_start_nor_a_consumer() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        for sequence in 0..60 {
            produce(1, sequence).await;
        }
        let topic = call(1, 12, &metadata(&["t"])).await.topics[0].topic_id;
        rt::sleep(FAILOVER).await;
        trio.kill(1);
        [topic, CONTROLLER.topic].into_iter().for_each(|topic| damage(&trio, 1, topic));
        trio.start(1, SEEDS);
        rt::sleep(2 * FAILOVER).await;
        assert_eq!(fetch_in("", 1, 0).await.error_code, ErrorCode::KafkaStorageError);
        rt::sleep(NEWS).await;
        assert_eq!(fetch_in("", 1, 0).await.error_code, ErrorCode::None);
    });
}

#[test]
fn our_client_leaves_a_broker_that_is_cut_off_or_silent() {
    for is_silent in [false, true] {
        on_three(&[], move |trio| async move {
            create("t", &[1, 2, 3]).await;
            let client = Client::new(ClientConfig { bootstrap: vec![format!("b1:{PORT}")], ..ClientConfig::default() });
            client.metadata(None, false).await.unwrap();
            match is_silent {
                true => trio.on_machine(1, |world, machine| world.pause(machine, Duration::from_secs(80))),
                false => trio.cut(1, &[2, 3]),
            }
            rt::sleep(FAILOVER).await;
            assert_eq!(client.metadata(None, false).await.unwrap().topics[0].partitions[0].leader, 2);
        });
    }
}

#[test]
fn a_producer_that_is_faster_than_the_followers_is_slowed_down() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        for follower in [2, 3] {
            let slow = DiskFaults { latency: Duration::from_millis(50), ..DiskFaults::default() };
            trio.on_machine(follower, |world, machine| world.disk(machine).set_faults(slow));
        }
        let client = Client::new(ClientConfig { bootstrap: vec![format!("b1:{PORT}")], ..ClientConfig::default() });
        let mut responses = Vec::new();
        for _ in 0..60 {
            let client = client.clone();
            let send = async move { client.call_in(Target::Any, 9..=9, &record(0, 2000, -1, 60_000)).await };
            responses.push(rt::spawn(rt::TaskClass::Kafka, send));
            rt::sleep(Duration::from_millis(2)).await;
        }
        for (offset, response) in (0..).zip(responses) {
            let told = response.await.unwrap().responses.remove(0).partition_responses.remove(0);
            assert_eq!((told.error_code, told.base_offset), (ErrorCode::None, offset));
        }
    });
}

/// After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka numbers its batches anew and so duplicates some.
#[test]
fn the_survivor_of_two_replicas_lets_a_producer_fill_its_gap() {
    on_three(&[], async |trio| {
        create("t", &[1, 2]).await;
        produce(1, 0).await;
        trio.on_machine(2, World::crash);
        trio.on_machine(2, World::replace_disk);
        trio.start(2, SEEDS);
        let begun = rt::now();
        while produce(1, 0).await.error_code != ErrorCode::None || described(1, "t").await.leader_epoch < 1 << 20 {
            assert!(begun.elapsed() < FAILOVER);
            rt::sleep(Duration::from_millis(5)).await;
        }
        trio.kill(2);
        assert_eq!(produce(1, 2).await.error_code, ErrorCode::NotLeaderOrFollower);
    });
}
