//! Produce requests on a slow disk: their timeouts, and batches that wait for space in the tail.

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_kafka::{KafkaShard, testing};
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_rt::{self as rt, Lane};
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData,
};

use super::{Broker, on_machine};

/// Long enough for all appended records to reach segments.
const AFTERWARDS: Duration = Duration::from_secs(10);

/// Size in bytes of a record that fills the tails of a shard. Nothing more is appended there until
/// some of it is in a segment.
pub(super) const MUCH: usize = 50_000;

fn on_slow_disk<F: Future<Output = ()>>(test: impl Fn(Broker) -> F + Copy + 'static) {
    let disk = DiskFaults { latency: Duration::from_millis(200), ..DiskFaults::default() };
    on_machine(SimConfig { shards: 2, disk, ..SimConfig::default() }, test);
}

/// Returns a request with one record of `bytes` bytes for a partition of topic `t`.
pub(super) fn record(index: i32, bytes: usize, acks: i16, timeout_ms: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(&vec![7; bytes]), &[]);
    let partition_data = vec![PartitionProduceData { index, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks, timeout_ms, topic_data, ..Default::default() }
}

async fn answer(broker: Broker, request: &ProduceRequest) -> PartitionProduceResponse {
    broker.call(9, request).await.responses.remove(0).partition_responses.remove(0)
}

/// Creates a topic with one partition on each of two shards. So one of them belongs to the shard
/// that serves the connection, and the other one does not.
async fn on_both_shards(broker: Broker) -> [i32; 2] {
    broker.create("t", 2, &[]).await;
    let owner = |partition| broker.cluster.local().shard_of(broker.target("t", partition));
    assert_ne!(owner(0), owner(1));
    [0, 1]
}

/// Fills the tails of the shard that owns `partition`. The returned task ends when the batch is
/// durable.
async fn fill(broker: Broker, partition: i32) -> rt::Task<Result<ProduceResponse, ClientError>> {
    let much = record(partition, MUCH, -1, 60_000);
    let filled = rt::spawn(rt::TaskClass::Kafka, async move { broker.try_call(9, &much).await });
    while broker.at_owner("t", partition, |partition| partition.replica().next_offset().0).await == 0 {
        rt::sleep(Duration::from_millis(1)).await;
    }
    filled
}

async fn high_watermark(broker: Broker, partition: i32) -> i64 {
    broker.at_owner("t", partition, |partition| partition.high_watermark().unwrap().0).await
}

#[test]
fn the_timeout_applies_only_to_acks_all() {
    on_slow_disk(|broker| async move {
        for partition in on_both_shards(broker).await {
            let written = answer(broker, &record(partition, 10, 1, 0)).await;
            assert_eq!((written.error_code, written.base_offset), (ErrorCode::None, 0));
            assert_eq!(answer(broker, &record(partition, 10, -1, 0)).await.error_code, ErrorCode::RequestTimedOut);
            // As in Kafka, a batch may be kept although its request timed out. Here it is.
            rt::sleep(AFTERWARDS).await;
            assert_eq!(high_watermark(broker, partition).await, 2);
        }
    });
}

#[test]
fn a_batch_without_space_is_not_appended_after_its_timeout() {
    on_slow_disk(|broker| async move {
        for partition in on_both_shards(broker).await {
            let filled = fill(broker, partition).await;
            assert_eq!(answer(broker, &record(partition, 10, -1, 1)).await.error_code, ErrorCode::RequestTimedOut);
            filled.await.unwrap();
            rt::sleep(AFTERWARDS).await;
            assert_eq!(high_watermark(broker, partition).await, 1);
        }
    });
}

/// Returns the free memory for requests of all shards.
async fn memory(broker: Broker) -> u64 {
    let free = |shard: &Rc<KafkaShard>| shard.request_memory_free().iter().map(|(_, bytes)| bytes).sum::<u64>();
    broker.shards.map(Lane::Kafka, free).await.into_iter().sum()
}

/// Closes all connections, as the sweeper does with those of clients that are gone.
async fn close_connections(broker: Broker) {
    broker.shards.map(Lane::Kafka, |shard| testing::close_connections(shard)).await;
}

#[test]
fn a_batch_that_waits_for_space_holds_its_memory() {
    on_slow_disk(|broker| async move {
        for partition in on_both_shards(broker).await {
            let all = memory(broker).await;
            let filled = fill(broker, partition).await;
            let request = record(partition, 10, 1, 0);
            let asked = rt::spawn(rt::TaskClass::Kafka, async move { broker.try_call(9, &request).await });
            rt::sleep(Duration::from_millis(5)).await;
            close_connections(broker).await;
            assert!(filled.await.is_err() && asked.await.is_err(), "the connections are closed");
            // The requests are dropped, but their batches stay.
            let taken = all - memory(broker).await;
            assert!((1..1000).contains(&taken), "{taken} bytes are taken");
            rt::sleep(AFTERWARDS).await;
            assert_eq!(high_watermark(broker, partition).await, 2);
            assert_eq!(memory(broker).await, all);
        }
    });
}
