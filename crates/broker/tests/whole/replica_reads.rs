//! Fetches with the replica id -2, with which `kafka-replica-verification` reads each replica.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::{FetchRequest, PartitionData};

use super::cluster::{NEWS, create, fetch_in, metadata, produce};
use super::fetch::fetch;
use super::trio::{call, on_three};

/// Reads the replica of `t` on `broker`, as a client in the rack of broker 2.
async fn read_replica(broker: i32, version: i16, offset: i64) -> PartitionData {
    let mut request = FetchRequest { rack_id: "r2".into(), ..fetch(&[(0, offset)], 1) };
    request.topics[0].topic_id = call(broker, 12, &metadata(&["t"])).await.topics[0].topic_id;
    match version {
        ..15 => request.replica_id = -2,
        15.. => request.replica_state.replica_id = -2,
    }
    call(broker, version, &request).await.responses.remove(0).partitions.remove(0)
}

#[test]
fn each_replica_returns_its_own_batches_in_all_versions() {
    on_three(&[("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")], async |_| {
        create("t", &[1, 2, 3]).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        rt::sleep(NEWS).await;
        let written = fetch_in("", 1, 0).await.records.unwrap().to_bytes();
        for (broker, version) in (1..=3).flat_map(|broker| (4..=18).map(move |version| (broker, version))) {
            let read = read_replica(broker, version, 0).await;
            let found = (read.error_code, read.high_watermark, read.records.unwrap().to_bytes());
            assert_eq!(found, (ErrorCode::None, 1, written.clone()), "broker {broker}, version {version}");
        }
        assert_eq!(fetch_in("", 3, 0).await.error_code, ErrorCode::NotLeaderOrFollower, "a consumer is refused");
    });
}

#[test]
fn a_read_at_the_end_of_a_follower_waits_for_the_next_batch() {
    on_three(&[], async |_| {
        create("t", &[1, 2]).await;
        assert_eq!(read_replica(3, 18, 0).await.error_code, ErrorCode::NotLeaderOrFollower, "it has no replica");
        let waiting = rt::spawn(rt::TaskClass::Kafka, read_replica(2, 18, 0));
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(produce(1, 0).await.error_code, ErrorCode::None);
        let read = rt::timeout(NEWS, waiting).await.unwrap();
        assert!(read.high_watermark == 1 && !read.records.unwrap().is_empty());
    });
}
