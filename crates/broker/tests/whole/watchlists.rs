//! Incremental fetches, which do not visit the quiet partitions of their session.

use std::time::Duration;

use ailurus_kafka::testing::{WATCHER_KEPT, quiet_partitions, waiting_fetches};
use ailurus_rt::{self as rt, Lane};
use ailurus_security::acl::Operation::Read;
use ailurus_security::acl::ResourceType::Topic;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::fetch::{FetchRequest, FetchResponse, ForgottenTopic};

use super::balance::{client_of, request};
use super::clients::OneConnection;
use super::fetch::{abort_transaction, fetch, open_transaction, produce_after};
use super::partitions::delete;
use super::user::{User, with_authorizer};
use super::{Broker, on_shards};

const PARTITIONS: usize = 6;
/// Time for all shards to finish what they can.
const SETTLE: Duration = Duration::from_millis(10);
/// A fetch that misses a change takes much longer.
const SOON: Duration = Duration::from_secs(10);

/// A consumer with a session for all partitions of topic `t`.
struct SessionConsumer {
    connection: OneConnection,
    /// The next request, without partitions.
    next: FetchRequest,
}

impl SessionConsumer {
    /// Creates the topic, and fetches until all of its partitions are quiet.
    async fn begin(broker: Broker, isolation_level: i8) -> Self {
        broker.create("t", PARTITIONS as i32, &[]).await;
        let next = FetchRequest { session_epoch: 0, isolation_level, ..fetch(&[], 1) };
        let mut consumer = SessionConsumer { connection: OneConnection::new(), next };
        consumer.poll(&Vec::from_iter((0..PARTITIONS as i32).map(|partition| (partition, 0)))).await;
        consumer.poll(&[]).await;
        consumer.poll(&[]).await;
        assert_eq!(quiet(broker).await, PARTITIONS);
        consumer
    }

    /// Sends the next request with these positions, after `change` has changed it.
    async fn call(&mut self, positions: &[(i32, i64)], change: impl FnOnce(&mut FetchRequest)) -> FetchResponse {
        let (mut request, start) =
            (FetchRequest { topics: fetch(positions, 1).topics, ..self.next.clone() }, rt::now());
        change(&mut request);
        let response = self.connection.call(12, &request).await;
        assert!(start.elapsed() < SOON, "answered after {:?}", start.elapsed());
        assert!(response.error_code == ErrorCode::None && response.session_id != 0, "{response:?}");
        (self.next.session_id, self.next.session_epoch) = (response.session_id, request.session_epoch + 1);
        response
    }

    /// Fetches without a wait.
    async fn poll(&mut self, positions: &[(i32, i64)]) -> Vec<(i32, i64, bool)> {
        news(&self.call(positions, |request| request.max_wait_ms = 0).await)
    }

    /// Fetches with a wait that only a change can end in time.
    async fn wait(&mut self, positions: &[(i32, i64)]) -> Vec<(i32, i64, bool)> {
        news(&self.call(positions, |_| ()).await)
    }
}

/// Returns each partition of the response, its high watermark, and whether it has records.
fn news(response: &FetchResponse) -> Vec<(i32, i64, bool)> {
    assert!(errors(response).is_empty(), "{response:?}");
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions
        .map(|data| (data.partition_index, data.high_watermark, !data.records.as_ref().unwrap().is_empty()))
        .collect()
}

fn errors(response: &FetchResponse) -> Vec<ErrorCode> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|data| data.error_code).filter(|error| error.is_error()).collect()
}

/// Returns the number of quiet partitions on all shards.
async fn quiet(broker: Broker) -> usize {
    broker.shards.map(Lane::Kafka, |shard| quiet_partitions(shard)).await.concat().iter().sum()
}

async fn produce(broker: Broker, partition: i32) {
    broker.produce("t", partition, &[(None, &[7; 100])]).await;
}

#[test]
fn only_partitions_with_unread_records_are_visited() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        produce(broker, 3).await;
        for _ in 0..2 {
            assert_eq!(consumer.poll(&[]).await, [(3, 1, true)], "the consumer has not advanced");
            assert_eq!(quiet(broker).await, PARTITIONS - 1);
        }
        assert_eq!(consumer.poll(&[(3, 1)]).await, []);
        assert_eq!(quiet(broker).await, PARTITIONS);
        assert_eq!(consumer.poll(&[(3, 0)]).await, [(3, 1, true)], "it has gone back");
    });
}

/// The records arrive before, while and after the fetch begins to wait. Waits last in between.
#[test]
fn no_record_of_a_quiet_partition_is_missed() {
    for shards in 1..=3 {
        on_shards(shards, |broker| async move {
            let mut consumer = SessionConsumer::begin(broker, 0).await;
            let (mut ends, mut advanced) = ([0; PARTITIONS], Vec::new());
            for _ in 0..60 {
                let partition = (rt::random_u64() % PARTITIONS as u64) as i32;
                let [fetch_delay, produce_delay] = [(); 2].map(|()| Duration::from_micros(rt::random_u64() % 5000));
                let producer = produce_after(broker, produce_delay, partition);
                rt::sleep(fetch_delay).await;
                ends[partition as usize] += 1;
                assert_eq!(consumer.wait(&advanced).await, [(partition, ends[partition as usize], true)]);
                advanced = vec![(partition, ends[partition as usize])];
                producer.await;
            }
        });
    }
}

#[test]
fn the_wait_at_an_owner_of_quiet_partitions_lasts() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        let mut waits = Vec::new();
        for offset in 0..2 {
            let producer = produce_after(broker, SETTLE, 0);
            assert_eq!(consumer.wait(&[(0, offset)]).await, [(0, offset + 1, true)]);
            producer.await;
            waits.push(broker.shards.map(Lane::Kafka, |shard| waiting_fetches(shard)).await.concat());
        }
        assert!(waits[0].len() == 1 && waits[0] == waits[1], "{waits:?}");
    });
}

#[test]
fn the_records_of_quiet_partitions_count_towards_min_bytes() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        let producer = rt::spawn(rt::TaskClass::Kafka, async move {
            for partition in 0..2 {
                rt::sleep(Duration::from_secs(1)).await;
                broker.produce("t", partition, &[(None, &[7; 1000])]).await;
            }
        });
        let response = consumer.call(&[], |request| request.min_bytes = 2000).await;
        assert_eq!(news(&response), [(0, 1, true), (1, 1, true)]);
        producer.await;
    });
}

#[test]
fn partitions_take_turns_when_the_response_has_space_for_one() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        for partition in [4, 1, 2] {
            produce(broker, partition).await;
        }
        for expected in [1, 2, 4, 1, 2, 4] {
            let mut got = news(&consumer.call(&[], |request| request.max_bytes = 1).await);
            got.retain(|(_, _, has_records)| *has_records);
            assert_eq!(got, [(expected, 1, true)]);
        }
    });
}

#[test]
fn a_forgotten_partition_is_not_reported_until_it_is_named_again() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        produce(broker, 2).await;
        let forget = |request: &mut FetchRequest| {
            let topic = ForgottenTopic { topic: "t".into(), partitions: vec![2, 3], ..Default::default() };
            (request.forgotten_topics_data, request.max_wait_ms) = (vec![topic], 0);
        };
        assert_eq!(news(&consumer.call(&[], forget).await), []);
        assert_eq!(quiet(broker).await, PARTITIONS - 2);
        assert_eq!(consumer.poll(&[(2, 0)]).await, [(2, 1, true)]);
    });
}

#[test]
fn a_new_log_start_of_a_quiet_partition_is_reported_once() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        produce(broker, 0).await;
        assert_eq!(consumer.poll(&[(0, 1)]).await, [(0, 1, false)]);
        assert_eq!(consumer.poll(&[]).await, []);
        broker.call(2, &delete([(0, 1)], 10_000)).await;
        let response = consumer.call(&[], |request| request.max_wait_ms = 0).await;
        assert_eq!((news(&response), response.responses[0].partitions[0].log_start_offset), (vec![(0, 1, false)], 1));
        assert_eq!(consumer.poll(&[]).await, []);
    });
}

#[test]
fn errors_are_reported_each_time() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        let expected = [ErrorCode::OffsetOutOfRange, ErrorCode::UnknownTopicOrPartition];
        assert_eq!(errors(&consumer.call(&[(1, 5), (99, 0)], |_| ()).await), expected);
        assert_eq!(errors(&consumer.call(&[], |_| ()).await), expected);
    });
}

#[test]
fn a_closed_partition_and_a_deleted_topic_are_reported_at_once() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        let closer = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(SETTLE).await;
            broker.at_owner("t", 1, |partition| partition.close()).await;
        });
        assert_eq!(errors(&consumer.call(&[], |_| ()).await), [ErrorCode::NotLeaderOrFollower]);
        closer.await;
        let request = DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 10_000, ..Default::default() };
        assert_eq!(broker.call(5, &request).await.responses[0].error_code, ErrorCode::None);
        rt::sleep(SETTLE).await;
        assert_eq!(errors(&consumer.call(&[], |_| ()).await), [ErrorCode::UnknownTopicOrPartition; PARTITIONS]);
    });
}

#[test]
fn a_partition_is_quiet_at_its_last_stable_offset_until_the_transaction_ends() {
    on_shards(2, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 1).await;
        open_transaction(broker).await;
        produce(broker, 0).await;
        assert_eq!(consumer.poll(&[]).await, [(0, 2, false)]);
        assert_eq!((consumer.poll(&[]).await, quiet(broker).await), (vec![], PARTITIONS));
        abort_transaction(broker).await;
        assert_eq!(consumer.wait(&[]).await, [(0, 3, true)]);
    });
}

#[test]
fn quiet_partitions_are_followed_to_other_shards() {
    on_shards(3, |broker| async move {
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        let local = broker.cluster.local();
        let shrink = AlterBalanceRequest { shards: 1, ..request("shards", local.node().0) };
        client_of(&["localhost"]).alter_balance(&shrink).await.unwrap();
        while local.partitions().len() < PARTITIONS {
            assert_eq!(news(&consumer.call(&[], |request| request.max_wait_ms = 50).await), []);
        }
        for partition in 0..PARTITIONS as i32 {
            produce(broker, partition).await;
            assert_eq!(consumer.wait(&[]).await, [(partition, 1, true)]);
            assert_eq!(consumer.poll(&[(partition, 1)]).await, []);
        }
    });
}

#[test]
fn a_revoked_right_is_reported_for_a_quiet_partition() {
    with_authorizer(|broker| async move {
        broker.create("t", 1, &[]).await;
        let alice = User::with(broker, "alice", &[(Read, Topic, "t")]).await;
        let session_id = alice.call(12, &FetchRequest { session_epoch: 0, ..fetch(&[(0, 0)], 0) }).await.session_id;
        let next = |session_epoch| FetchRequest { session_id, session_epoch, ..fetch(&[], 0) };
        for epoch in 1..=2 {
            assert_eq!(news(&alice.call(12, &next(epoch)).await), []);
        }
        assert_eq!(quiet(broker).await, 1);
        alice.revoke(Read, Topic, "t").await;
        assert_eq!(errors(&alice.call(12, &next(3)).await), [ErrorCode::TopicAuthorizationFailed]);
    });
}

#[test]
fn an_unused_session_returns_the_memory_of_its_watchlists_and_continues() {
    on_shards(2, |broker| async move {
        let free = async || broker.shards.map(Lane::Kafka, |shard| shard.request_memory_free()).await;
        let before = free().await;
        let mut consumer = SessionConsumer::begin(broker, 0).await;
        rt::sleep(3 * WATCHER_KEPT).await;
        assert_eq!((free().await, quiet(broker).await), (before, 0));
        produce(broker, 5).await;
        assert_eq!(consumer.wait(&[]).await, [(5, 1, true)]);
    });
}
