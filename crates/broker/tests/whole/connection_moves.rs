//! Connections that move to the owner of their partitions.

use std::time::Duration;

use ailurus_kafka::testing::REVIEW_REQUESTS;
use ailurus_model::ShardId;
use ailurus_record::{BatchBuilder, Batches};
use ailurus_rt::{self as rt, Lane};
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::FetchRequest;
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::clients::OneConnection;
use super::fetch::fetch;
use super::{Broker, on_shards, on_shards_with};

/// Enough requests for a move: the first review only begins to measure the owner's load.
const REQUESTS: i32 = 3 * REVIEW_REQUESTS as i32;
const PAUSE: Duration = Duration::from_millis(5);

/// Opens the only connection, and creates a topic with a partition on each of two shards. Also
/// returns the partition that the connection's shard does not own.
async fn begin(broker: Broker) -> (OneConnection, i32) {
    broker.create("t", 2, &[]).await;
    let client = OneConnection::new();
    client.call(12, &FetchRequest { max_wait_ms: 0, ..fetch(&[], 1) }).await;
    let remote = i32::from(owner(broker, 0) == serving(broker).await);
    (client, remote)
}

fn owner(broker: Broker, partition: i32) -> ShardId {
    broker.cluster.local().shard_of(broker.target("t", partition)).unwrap()
}

/// Returns the shard of the only connection.
async fn serving(broker: Broker) -> ShardId {
    match broker.shards.map(Lane::Kafka, |shard| shard.connection_count()).await[..] {
        [1, 0] => ShardId(0),
        [0, 1] => ShardId(1),
        ref counts => panic!("{counts:?} connections"),
    }
}

async fn moves(broker: Broker) -> u64 {
    broker.shards.map(Lane::Kafka, |shard| shard.stats().moved_connections.get()).await.iter().sum()
}

/// Appends one record after a pause, and returns its offset.
async fn produce(client: &OneConnection, index: i32) -> i64 {
    rt::sleep(PAUSE).await;
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
    let partition_data = vec![PartitionProduceData { index, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
    client.call(9, &request).await.responses[0].partition_responses[0].base_offset
}

#[test]
fn a_connection_moves_to_its_owner_together_with_its_fetch_session() {
    on_shards(2, |broker| async move {
        let (client, remote) = begin(broker).await;
        let mut session_id = 0;
        for session_epoch in 0..REQUESTS {
            let offset = i64::from(session_epoch);
            assert_eq!(produce(&client, remote).await, offset);
            let request = FetchRequest { session_id, session_epoch, ..fetch(&[(remote, offset)], 1) };
            let response = client.call(12, &request).await;
            assert_eq!(response.error_code, ErrorCode::None);
            let records = response.responses[0].partitions[0].records.as_ref().unwrap().to_bytes();
            assert_eq!(Batches::new(&records).count(), 1);
            session_id = response.session_id;
        }
        assert_eq!((serving(broker).await, moves(broker).await), (owner(broker, remote), 1));
    });
}

#[test]
fn a_connection_that_uses_several_owners_stays() {
    on_shards(2, |broker| async move {
        let (client, remote) = begin(broker).await;
        for number in 0..REQUESTS {
            produce(&client, if number % 20 == 0 { 1 - remote } else { remote }).await;
        }
        assert_eq!(moves(broker).await, 0);
    });
}

#[test]
fn no_connection_moves_in_shard_direct_mode() {
    on_shards_with(2, &[("shard.direct", "true")], |broker| async move {
        let (client, remote) = begin(broker).await;
        for offset in 0..REQUESTS {
            assert_eq!(produce(&client, remote).await, i64::from(offset));
        }
        assert_eq!(moves(broker).await, 0);
    });
}
