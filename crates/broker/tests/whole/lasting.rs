//! Waits at the owners that last from one fetch to the next.

use std::time::Duration;

use ailurus_kafka::testing::{UNUSED_MAX, waiting_fetches};
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane};
use ailurus_wire::ErrorCode;
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::fetch::{FetchRequest, FetchResponse};

use super::clients::OneConnection;
use super::fetch::{bytes, fetch, produce_after};
use super::{Broker, on_shards};

/// Time for all shards to finish what they can.
const SETTLE: Duration = Duration::from_millis(10);

/// A consumer of a topic with two partitions on each of two shards. It has got a record of
/// partition 0, and has left a wait at the owner of the idle partitions.
struct Scene {
    broker: Broker,
    consumer: OneConnection,
    idle_owner: ShardId,
    idle: [i32; 2],
}

impl Scene {
    async fn begin(broker: Broker) -> Scene {
        broker.create("t", 4, &[]).await;
        let owner = |partition| broker.cluster.local().shard_of(broker.target("t", partition)).unwrap();
        let idle: [i32; 2] = (0..4).filter(|it| owner(*it) != owner(0)).collect::<Vec<_>>().try_into().unwrap();
        // The idle partitions get different ends, so that a mix-up of them shows.
        broker.produce("t", idle[1], &[(None, b"old")]).await;
        let scene = Scene { broker, consumer: OneConnection::new(), idle_owner: owner(idle[0]), idle };
        scene.fetch_next(&scene.request(0)).await;
        assert_eq!(scene.waits().await.len(), 1);
        scene
    }

    /// Returns a request for partition 0 from `offset` on, and for the ends of the idle partitions.
    fn request(&self, offset: i64) -> FetchRequest {
        fetch(&[(0, offset), (self.idle[0], 0), (self.idle[1], 1)], 1)
    }

    /// Sends `request`, and ends its wait with a record in partition 0.
    async fn fetch_next(&self, request: &FetchRequest) -> FetchResponse {
        let producer = produce_after(self.broker, SETTLE, 0);
        let response = self.consumer.call(12, request).await;
        producer.await;
        response
    }

    /// Returns the numbers of the waits at the idle owner.
    async fn waits(&self) -> Vec<u64> {
        rt::sleep(SETTLE).await;
        self.broker.shards.on(self.idle_owner, Lane::Kafka, |shard| waiting_fetches(shard)).await
    }
}

/// Returns each partition of the response with its high watermark.
fn ends(response: &FetchResponse) -> Vec<(i32, i64)> {
    response.responses[0].partitions.iter().map(|data| (data.partition_index, data.high_watermark)).collect()
}

#[test]
fn an_idle_owner_is_not_called_again() {
    on_shards(2, |broker| async move {
        let scene = Scene::begin(broker).await;
        let (first, [empty, filled]) = (scene.waits().await, scene.idle);
        assert_eq!(ends(&scene.fetch_next(&scene.request(1)).await), [(0, 2), (empty, 0), (filled, 1)]);
        let rotated = fetch(&[(filled, 1), (0, 2), (empty, 0)], 1);
        assert_eq!(ends(&scene.fetch_next(&rotated).await), [(filled, 1), (0, 3), (empty, 0)]);
        assert_eq!(scene.waits().await, first);

        let producer = produce_after(broker, SETTLE, empty);
        let got = bytes(&scene.consumer.call(12, &fetch(&[(filled, 1), (0, 3), (empty, 0)], 1)).await);
        assert!(matches!(got[..], [0, 0, (1..)]), "the wait that lasted returns the record: {got:?}");
        producer.await;
    });
}

#[test]
fn a_fetch_returns_all_records_that_were_acknowledged_before_it() {
    on_shards(2, |broker| async move {
        let scene = Scene::begin(broker).await;
        for partition in [scene.idle[0], 0, scene.idle[0]] {
            broker.produce("t", partition, &[(None, b"between")]).await;
        }
        let response = scene.consumer.call(12, &scene.request(1)).await;
        assert_eq!(ends(&response), [(0, 2), (scene.idle[0], 2), (scene.idle[1], 1)]);
        assert!(matches!(bytes(&response)[..], [(1..), (1..), 0]));
    });
}

#[test]
fn a_fetch_of_other_offsets_does_not_continue_the_wait() {
    on_shards(2, |broker| async move {
        let scene = Scene::begin(broker).await;
        let request = fetch(&[(0, 1), (scene.idle[0], 0), (scene.idle[1], 0)], 1);
        assert!(matches!(bytes(&scene.consumer.call(12, &request).await)[..], [0, 0, (1..)]));
        assert!(scene.waits().await.is_empty());
    });
}

#[test]
fn a_wait_that_lasted_ends_at_the_deadline_of_the_next_fetch() {
    on_shards(2, |broker| async move {
        let scene = Scene::begin(broker).await;
        let (start, wait) = (rt::now(), 3 * UNUSED_MAX);
        let request = FetchRequest { max_wait_ms: wait.as_millis() as i32, ..scene.request(1) };
        assert_eq!(bytes(&scene.consumer.call(12, &request).await), [0; 3]);
        assert!((wait..wait + UNUSED_MAX).contains(&start.elapsed()), "answered after {:?}", start.elapsed());
        assert!(scene.waits().await.is_empty());
    });
}

#[test]
fn an_unused_wait_ends_and_returns_its_memory() {
    for closes in [false, true] {
        on_shards(2, move |broker| async move {
            let free = async || broker.shards.map(Lane::Kafka, |shard| shard.request_memory_free()).await;
            let before = free().await;
            let scene = Scene::begin(broker).await;
            assert_ne!(free().await, before);
            let consumer = (!closes).then_some(scene.consumer);
            rt::sleep(if consumer.is_some() { UNUSED_MAX } else { SETTLE }).await;
            assert_eq!(broker.shards.map(Lane::Kafka, |shard| waiting_fetches(shard).len()).await, [0; 2]);
            assert_eq!(free().await, before);
        });
    }
}

#[test]
fn the_deletion_of_the_topic_ends_a_wait_that_lasted() {
    on_shards(2, |broker| async move {
        let scene = Scene::begin(broker).await;
        let request = DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 10_000, ..Default::default() };
        let start = rt::now();
        assert_eq!(broker.call(5, &request).await.responses[0].error_code, ErrorCode::None);
        assert!(scene.waits().await.is_empty());
        assert!(start.elapsed() < UNUSED_MAX / 2);
    });
}
