//! What each level of `acks` promises.

use std::time::Duration;

use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};

use super::cluster::{FAILOVER, create, described};
use super::for_seeds;
use super::produce::record;
use super::trio::{Trio, call, on_three};

fn slow_disk() -> DiskFaults {
    DiskFaults { latency: Duration::from_millis(50), ..DiskFaults::default() }
}

async fn produce(broker: i32, acks: i16) -> ErrorCode {
    call(broker, 10, &record(0, 1, acks, 10_000)).await.responses[0].partition_responses[0].error_code
}

#[test]
fn a_single_replica_shows_each_record_that_it_has_acknowledged() {
    for_seeds(SimConfig { shards: 2, disk: slow_disk(), ..SimConfig::default() }, &[], async |broker| {
        broker.create("t", 1, &[]).await;
        for (caching, bytes) in [("false", 1), ("true", 1), ("true", 20_000)] {
            broker.alter("t", "write.caching", caching).await;
            for _ in 0..5 {
                let response = broker.call(9, &record(0, bytes, 1, 10_000)).await;
                let end = broker.at_owner("t", 0, |partition| partition.high_watermark().unwrap()).await;
                assert_eq!(end.0, response.responses[0].partition_responses[0].base_offset + 1);
            }
        }
    });
}

/// Returns the most records that were not flushed at the leader when `acks=1` was answered.
async fn unflushed_max(trio: &Trio) -> i64 {
    create("t", &[1, 2, 3]).await;
    trio.on_machine(1, |world, machine| world.disk(machine).set_faults(slow_disk()));
    let unflushed = |partition: &Partition| {
        let frontiers = partition.replica().log().frontiers();
        frontiers.appended.0 - frontiers.durable.0
    };
    let mut most = 0;
    for _ in 0..10 {
        assert_eq!(produce(1, 1).await, ErrorCode::None);
        most = most.max(trio.look_at(1, "t", unflushed).await);
    }
    most
}

#[test]
fn acks_1_waits_for_the_flush_only_as_flush_messages_says() {
    on_three(&[], async |trio| assert!(unflushed_max(&trio).await > 0));
    on_three(&[("log.flush.interval.messages", "1")], async |trio| assert_eq!(unflushed_max(&trio).await, 0));
    on_three(&[("log.flush.interval.messages", "2")], async |trio| assert_eq!(unflushed_max(&trio).await, 1));
}

#[test]
fn flush_messages_1_makes_followers_flush_in_spite_of_write_caching() {
    on_three(&[("log.flush.interval.messages", "1"), ("write.caching", "true")], async |trio| {
        create("t", &[1, 2]).await;
        trio.on_machine(2, |world, machine| world.disk(machine).set_faults(slow_disk()));
        assert_eq!(produce(1, -1).await, ErrorCode::None);
        let is_flushed = |partition: &Partition| {
            let log = partition.replica().log();
            log.offset_after(log.frontiers().durable).0 == 1
        };
        assert!(trio.look_at(2, "t", is_flushed).await);
    });
}

#[test]
fn min_insync_replicas_above_the_number_of_replicas_means_all_of_them() {
    on_three(&[("min.insync.replicas", "5")], async |trio| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(produce(1, -1).await, ErrorCode::None);
        trio.cut(3, &[1, 2]);
        rt::sleep(FAILOVER).await;
        assert_eq!(produce(1, -1).await, ErrorCode::NotEnoughReplicas);
    });
}

#[test]
fn min_insync_replicas_stops_no_single_replica_while_it_moves_or_gains_others() {
    on_three(&[("min.insync.replicas", "2")], async |trio| {
        create("t", &[1]).await;
        assert_eq!(produce(1, -1).await, ErrorCode::None);
        trio.cut(3, &[1, 2]);
        for replicas in [vec![3], vec![1, 3]] {
            let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(replicas) }];
            let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
            let request = AlterPartitionReassignmentsRequest { topics, timeout_ms: 10_000, ..Default::default() };
            rt::sleep(FAILOVER).await;
            assert_eq!(call(1, 0, &request).await.responses[0].partitions[0].error_code, ErrorCode::None);
            assert_eq!(described(1, "t").await.replica_nodes.len(), 2);
            assert_eq!(produce(1, -1).await, ErrorCode::None);
        }
    });
}
