//! Requests that a client sends on one connection without waiting for the earlier responses.

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_kafka::testing::{REPLIES_MAX, close_connections, free_memory, memory_for_waits, waiting_fetches};
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_rt::{self as rt};
use ailurus_wire::fetch::FetchRequest;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::{ApiKey, ErrorCode, Request};

use super::clients::OneConnection;
use super::fetch::{bytes, fetch};
use super::{Broker, on_machine, on_shards, on_shards_with};

/// More simulated time than a request needs to arrive and to call other shards.
const SETTLE: Duration = Duration::from_millis(20);

/// Sends a request, and gives it time to reach the point at which it waits.
async fn send<R: Request + 'static>(
    connection: &Rc<OneConnection>,
    version: i16,
    request: R,
) -> rt::Task<Result<R::Response, ClientError>> {
    let connection = connection.clone();
    let response = rt::spawn(rt::TaskClass::Kafka, async move { connection.try_call(version, &request).await });
    rt::sleep(SETTLE).await;
    response
}

async fn connect() -> Rc<OneConnection> {
    let connection = OneConnection::new();
    connection.call(9, &metadata_of("t")).await;
    Rc::new(connection)
}

fn end_offset() -> ListOffsetsRequest {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() }];
    ListOffsetsRequest { topics: vec![ListOffsetsTopic { name: "t".into(), partitions }], ..Default::default() }
}

fn metadata_of(topic: &str) -> MetadataRequest {
    let topics = Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]);
    MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }
}

fn produce_one() -> ProduceRequest {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() }
}

fn endless_fetch() -> FetchRequest {
    FetchRequest { max_wait_ms: i32::MAX, ..fetch(&[(0, 0)], 1) }
}

/// The Java consumer takes the end from whichever response comes last, and computes its lag from
/// it.
#[test]
fn the_end_offset_behind_a_waiting_fetch_includes_the_fetched_records() {
    on_shards(2, async |broker| {
        broker.create("t", 1, &[]).await;
        let connection = connect().await;
        let fetched = send(&connection, 12, fetch(&[(0, 0)], 1)).await;
        let listed = send(&connection, 7, end_offset()).await;
        broker.produce("t", 0, &[(None, b"a"), (None, b"b")]).await;
        assert_eq!(fetched.await.unwrap().responses[0].partitions[0].high_watermark, 2);
        assert_eq!(listed.await.unwrap().topics[0].partitions[0].offset, 2);
    });
}

#[test]
fn the_end_offset_behind_a_waiting_produce_includes_its_records() {
    let disk = DiskFaults { latency: Duration::from_millis(200), ..DiskFaults::default() };
    on_machine(SimConfig { shards: 2, disk, ..SimConfig::default() }, async |broker| {
        broker.create("t", 1, &[]).await;
        let connection = connect().await;
        let first = send(&connection, 9, produce_one()).await;
        let listed = send(&connection, 7, end_offset()).await;
        assert_eq!(first.await.unwrap().responses[0].partition_responses[0].base_offset, 0);
        assert_eq!(listed.await.unwrap().topics[0].partitions[0].offset, 1);
    });
}

#[test]
fn metadata_behind_a_waiting_fetch_is_as_new_as_the_fetched_records() {
    on_shards(2, async |broker| {
        broker.create("t", 1, &[]).await;
        let connection = connect().await;
        let _fetched = send(&connection, 12, fetch(&[(0, 0)], 1)).await;
        let described = send(&connection, 9, metadata_of("new")).await;
        broker.create("new", 1, &[]).await;
        broker.produce("t", 0, &[(None, b"a")]).await;
        assert_eq!(described.await.unwrap().topics[0].error_code, ErrorCode::None);
    });
}

#[test]
fn a_produce_does_not_wait_for_the_fetch_before_it() {
    on_shards(2, async |broker| {
        broker.create("t", 1, &[]).await;
        let connection = connect().await;
        let fetched = send(&connection, 12, fetch(&[(0, 0)], 1)).await;
        let _produced = send(&connection, 9, produce_one()).await;
        assert!(bytes(&fetched.await.unwrap())[0] > 0);
    });
}

/// Returns whether a request with default fields begins behind a fetch that waits for topic `t`.
/// Only then does the broker read the next request, a Produce that ends the wait.
async fn overlaps<R: Request + Default + 'static>(broker: &Broker) -> bool {
    let connection = connect().await;
    let end = connection.call(7, &end_offset()).await.topics[0].partitions[0].offset;
    let fetched = send(&connection, 12, FetchRequest { max_wait_ms: i32::MAX, ..fetch(&[(0, end)], 1) }).await;
    let _response = send(&connection, *R::API.versions().end(), R::default()).await;
    let _produced = send(&connection, 9, produce_one()).await;
    let fetched = rt::timeout(Duration::from_secs(1), fetched).await;
    close_connections(&broker.shards.local());
    fetched.is_ok_and(|response| bytes(&response.unwrap())[0] > 0)
}

#[test]
fn only_fetches_and_frequent_or_urgent_requests_overlap_a_fetch() {
    on_shards(1, async |broker| {
        broker.create("t", 1, &[]).await;
        let mut overlapping = Vec::new();
        macro_rules! try_each {
            ($($api:ident $module:ident $request:ident $response:ident,)*) => {$(
                if Box::pin(overlaps::<ailurus_wire::$module::$request>(&broker)).await {
                    overlapping.push(ApiKey::$api.name());
                }
            )*};
        }
        ailurus_wire::for_each_kafka_api!(try_each);
        let expected = [
            "Produce",
            "Fetch",
            "OffsetCommit",
            "JoinGroup",
            "LeaveGroup",
            "SyncGroup",
            "AddPartitionsToTxn",
            "AddOffsetsToTxn",
            "TxnOffsetCommit",
            "GetTelemetrySubscriptions",
            "PushTelemetry",
            "ShareFetch",
            "ShareAcknowledge",
        ];
        assert_eq!(overlapping, expected);
    });
}

#[test]
fn a_request_behind_a_waiting_fetch_takes_only_memory_for_waits() {
    on_shards(1, async |broker| {
        broker.create("t", 1, &[]).await;
        let (connection, shard) = (connect().await, broker.shards.local());
        let _fetched = send(&connection, 12, fetch(&[(0, 0)], 1)).await;
        let before = free_memory(&shard);
        let _listed = send(&connection, 7, end_offset()).await;
        let taken = before.into_iter().zip(free_memory(&shard)).filter(|(before, after)| after.1 < before.1);
        assert_eq!(taken.map(|((purpose, _), _)| purpose).collect::<Vec<_>>(), ["waiting requests"]);
    });
}

#[test]
fn a_request_waits_only_briefly_if_half_of_the_memory_for_waits_is_taken() {
    on_shards(1, async |broker| {
        broker.create("t", 1, &[]).await;
        let (patient, brief) = (connect().await, connect().await);
        let _endless = send(&patient, 12, endless_fetch()).await;
        let _fetched = send(&brief, 12, FetchRequest { max_wait_ms: 500, ..endless_fetch() }).await;
        let memory = memory_for_waits(&broker.shards.local());
        let _taken = memory.try_acquire(memory.largest()).unwrap();
        let (refused, served) = (send(&patient, 7, end_offset()).await, send(&brief, 7, end_offset()).await);
        assert_eq!(served.await.unwrap().topics[0].partitions[0].offset, 0);
        let begun = rt::now();
        assert!(matches!(refused.await, Err(ClientError::Lost { .. })));
        assert!(begun.elapsed() < Duration::from_secs(6));
    });
}

/// The broker does not read such connections, so it cannot notice that their clients have gone.
#[test]
fn a_connection_whose_next_request_must_wait_is_closed_when_it_is_idle() {
    on_shards_with(1, &[("connections.max.idle.ms", "10000")], async |broker| {
        broker.create("t", 1, &[]).await;
        let (behind, full) = (connect().await, connect().await);
        let mut fetches = vec![send(&behind, 12, endless_fetch()).await];
        let _listed = send(&behind, 7, end_offset()).await;
        for _ in 0..REPLIES_MAX {
            fetches.push(send(&full, 12, endless_fetch()).await);
        }
        assert_eq!(waiting_fetches(&broker.shards.local()).len(), 2);
        // The idle limit and a round of the sweeper pass in simulated time.
        rt::sleep(Duration::from_secs(12)).await;
        assert_eq!(waiting_fetches(&broker.shards.local()).len(), 0);
    });
}
