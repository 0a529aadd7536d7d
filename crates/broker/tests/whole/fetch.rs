//! Fetch requests that wait for records.

use std::time::Duration;

use ailurus_kafka::testing::MISFITS_MAX;
use ailurus_model::Offset;
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, TransactionConfirmed, TransactionMarker, TransactionOutcome};
use ailurus_record::{BatchBuilder, Batches, Limits, verify};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_producers::{DescribeProducersRequest, TopicRequest};
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use super::{Broker, on_shards};

/// The longest wait of a fetch. It is long enough that no fetch takes as long by accident.
const WAIT: Duration = Duration::from_secs(30);

/// Returns a request for partitions of topic `t`, given as (partition, offset), that waits for at
/// least `min_bytes`.
pub(super) fn fetch(wanted: &[(i32, i64)], min_bytes: i32) -> FetchRequest {
    let partition = |(partition, fetch_offset): &(i32, i64)| FetchPartition {
        partition: *partition,
        fetch_offset: *fetch_offset,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let partitions = wanted.iter().map(partition).collect();
    let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
    let max_wait_ms = WAIT.as_millis() as i32;
    FetchRequest { max_wait_ms, min_bytes, max_bytes: 1 << 20, topics, session_epoch: -1, ..Default::default() }
}

/// Limits the bytes per partition of `request`. A first batch may exceed the limit.
fn limited(partition_max_bytes: i32, mut request: FetchRequest) -> FetchRequest {
    let partitions = request.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
    partitions.for_each(|partition| partition.partition_max_bytes = partition_max_bytes);
    request
}

/// Returns the bytes of records for each partition in the response, in its order.
pub(super) fn bytes(response: &FetchResponse) -> Vec<usize> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions
        .map(|partition| {
            assert_eq!(partition.error_code, ErrorCode::None);
            partition.records.as_ref().map_or(0, |records| records.len())
        })
        .collect()
}

/// Starts a task that appends a record after `delay`.
pub(super) fn produce_after(broker: Broker, delay: Duration, partition: i32) -> rt::Task<()> {
    rt::spawn(rt::TaskClass::Kafka, async move {
        rt::sleep(delay).await;
        broker.produce("t", partition, &[(Some(b"later"), b"value")]).await;
    })
}

fn since(start: Instant) -> Duration {
    rt::now() - start
}

/// If compaction removed the last records, the high watermark stays, but there are no records
/// before it. A consumer at such an offset must wait like one at the end of the log. Otherwise it
/// would ask without pause.
#[test]
fn a_fetch_of_compacted_records_waits_for_new_ones() {
    on_shards(2, |broker| async move {
        let compact = [("min.cleanable.dirty.ratio", "0"), ("segment.ms", "1"), ("retention.ms", "-1")];
        broker.create("t", 1, &compact).await;
        for _ in 0..10 {
            // The topic is not compacted yet, because compacted topics refuse records without keys.
            // Compaction will drop them.
            broker.produce("t", 0, &[(None, &[7; 500])]).await;
        }
        let at_once = FetchRequest { max_wait_ms: 0, ..fetch(&[(0, 0)], 1) };
        assert_ne!(bytes(&broker.call(12, &at_once).await), [0]);
        broker.alter("t", "cleanup.policy", "compact").await;
        while bytes(&broker.call(12, &at_once).await) != [0] {
            rt::sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(broker.at_owner("t", 0, |partition| partition.high_watermark().unwrap().0).await, 10);

        let start = rt::now();
        assert_eq!(bytes(&broker.call(12, &fetch(&[(0, 3)], 1)).await), [0]);
        assert!(since(start) >= WAIT, "answered after {:?}", since(start));
        // The client must also wait if the limit per partition is less than the wanted minimum.
        let start = rt::now();
        assert_eq!(bytes(&broker.call(12, &limited(1, fetch(&[(0, 3)], 2))).await), [0]);
        assert!(since(start) >= WAIT, "answered after {:?}", since(start));

        let (start, producer) = (rt::now(), produce_after(broker, WAIT / 2, 0));
        assert_ne!(bytes(&broker.call(12, &fetch(&[(0, 3)], 1)).await), [0]);
        assert!((WAIT / 2..WAIT).contains(&since(start)), "answered after {:?}", since(start));
        producer.await;
    });
}

/// Creates a topic with two partitions that different shards own.
async fn on_two_owners(broker: Broker) {
    broker.create("t", 2, &[]).await;
    let owner = |partition| broker.cluster.local().shard_of(broker.target("t", partition));
    assert_ne!(owner(0), owner(1));
}

#[test]
fn the_first_owner_with_enough_data_ends_the_wait_of_the_others() {
    on_shards(2, |broker| async move {
        on_two_owners(broker).await;
        for (partition, ends) in [(0, [(0, 0), (1, 0)]), (1, [(0, 1), (1, 0)])] {
            let (start, producer) = (rt::now(), produce_after(broker, WAIT / 2, partition));
            let got = bytes(&broker.call(12, &fetch(&ends, 1)).await);
            assert!((WAIT / 2..WAIT).contains(&since(start)), "answered after {:?}", since(start));
            assert_ne!(got[partition as usize], 0);
            producer.await;
        }
        // If neither partition gets records, the fetch is answered when its time is over.
        let start = rt::now();
        assert_eq!(bytes(&broker.call(12, &fetch(&[(0, 1), (1, 1)], 1)).await), [0, 0]);
        assert!((WAIT..WAIT * 2).contains(&since(start)), "answered after {:?}", since(start));
    });
}

#[test]
fn the_data_of_all_owners_counts_towards_min_bytes() {
    on_shards(2, |broker| async move {
        on_two_owners(broker).await;
        let start = rt::now();
        let producer = rt::spawn(rt::TaskClass::Kafka, async move {
            for partition in [0, 1] {
                rt::sleep(WAIT / 4).await;
                broker.produce("t", partition, &[(None, &[7; 600])]).await;
            }
        });
        // After the first record, its owner has its share of the minimum, but the fetch must wait
        // until both owners together have enough.
        let got = bytes(&broker.call(12, &fetch(&[(0, 0), (1, 0)], 1000)).await);
        assert!((WAIT / 2..WAIT).contains(&since(start)), "answered after {:?}", since(start));
        assert!(got.iter().all(|bytes| *bytes >= 600), "{got:?}");
        producer.await;
    });
}

#[test]
fn concurrent_owners_share_the_limit_of_the_response() {
    on_shards(2, |broker| async move {
        on_two_owners(broker).await;
        for partition in [0, 0, 0, 1, 1, 1] {
            broker.produce("t", partition, &[(None, &[7; 700])]).await;
        }
        let limited = async |max_bytes| {
            let request = FetchRequest { max_bytes, ..fetch(&[(1, 0), (0, 0)], 1) };
            bytes(&broker.call(12, &request).await)
        };
        let batch = limited(1).await[0];
        assert!(batch >= 700);
        let batches = async |max_bytes: usize| {
            limited(max_bytes as i32).await.into_iter().map(|bytes| bytes as f64 / batch as f64).collect::<Vec<_>>()
        };
        assert_eq!(batches(1).await, [1.0, 0.0], "one batch comes, however large; the first that is asked for");
        assert_eq!(batches(batch + 1).await, [1.0, 0.0]);
        assert_eq!(batches(2 * batch).await, [1.0, 1.0]);
        assert_eq!(batches(5 * batch).await, [2.0, 2.0], "each owner within its share");
        assert_eq!(batches(6 * batch).await, [3.0, 3.0]);
    });
}

#[test]
fn a_first_batch_above_the_partition_limit_counts_completely() {
    on_shards(2, |broker| async move {
        on_two_owners(broker).await;
        let least = |wanted: &[(i32, i64)]| limited(100, fetch(wanted, 1000));
        broker.produce("t", 0, &[(None, &[7; 600])]).await;
        let start = rt::now();
        assert!(bytes(&broker.call(12, &least(&[(0, 0)])).await)[0] >= 600, "one batch comes, however large");
        assert!(since(start) >= WAIT, "answered after {:?}, with less than was wanted", since(start));

        broker.produce("t", 0, &[(None, &[7; 1200])]).await;
        let start = rt::now();
        for wanted in [&[(0, 1)][..], &[(0, 1), (1, 0)], &[(1, 0), (0, 1)]] {
            let got: usize = bytes(&broker.call(12, &least(wanted)).await).iter().sum();
            assert!(got >= 1200, "{got} bytes of {wanted:?}");
        }
        assert!(since(start) < WAIT, "answered after {:?}", since(start));
    });
}

/// The limit of the partition allows one small batch. The check before a read assumes that the
/// first batch may be large and counts all readable bytes. The client still gets a batch with every
/// response, and never waits while the wanted minimum is readable.
#[test]
fn a_small_limit_never_results_in_an_empty_response() {
    on_shards(2, |broker| async move {
        broker.create("t", 1, &[]).await;
        for _ in 0..20 {
            broker.produce("t", 0, &[(None, &[7; 100])]).await;
        }
        let at_once = FetchRequest { max_wait_ms: 0, ..fetch(&[(0, 0)], 1) };
        let batch = bytes(&broker.call(12, &at_once).await)[0] / 20;
        for offset in 0..20 {
            let start = rt::now();
            let request = limited(batch as i32 + 1, fetch(&[(0, offset)], 5 * batch as i32));
            assert_eq!(bytes(&broker.call(12, &request).await), [batch], "at {offset}");
            let enough = offset <= 15;
            assert!(!enough || since(start) < WAIT, "at {offset} answered after {:?}", since(start));
        }
    });
}

/// Each batch that does not fit may have cost a read from the disk.
#[test]
fn a_small_response_ends_after_a_few_batches_that_do_not_fit() {
    const LAST: i32 = MISFITS_MAX as i32 + 1;
    on_shards(1, |broker| async move {
        broker.create("t", LAST + 1, &[]).await;
        for partition in 0..=LAST {
            broker.produce("t", partition, &[(None, &vec![7; if partition == LAST { 10 } else { 600 }])]).await;
        }
        for (first, has_last) in [(1, true), (0, false)] {
            let wanted: Vec<_> = (first..=LAST).map(|partition| (partition, 0)).collect();
            let got = bytes(&broker.call(12, &FetchRequest { max_bytes: 1000, ..fetch(&wanted, 1) }).await);
            assert_eq!((got[0] > 0, got[1], got[got.len() - 1] > 0), (true, 0, has_last), "{got:?}");
        }
    });
}

/// Opens a transaction of producer 7 with one record in partition 0, without a coordinator.
pub(super) async fn open_transaction(broker: Broker) {
    let append = |partition: &ailurus_partition::Partition| {
        let mut batch = BatchBuilder::new().producer(7, 0, 0).transactional();
        batch.push(rt::unix_ms(), None, Some(b"open"), &[]);
        let verified = TransactionConfirmed { guard: partition.transaction_guard(7, 0).unwrap(), opened_at: Offset(0) };
        let batch = verify(batch.build(), &Limits::PRODUCE).unwrap();
        partition.append_confirmed(&batch, AppendAuthor::Client, rt::unix_ms(), verified)
    };
    assert!(matches!(broker.at_owner("t", 0, append).await, AppendOutcome::Appended(_)));
}

pub(super) async fn abort_transaction(broker: Broker) {
    let marker = TransactionMarker {
        producer_id: 7,
        producer_epoch: 0,
        coordinator_epoch: 3,
        outcome: TransactionOutcome::Abort,
        decided_at: None,
    };
    let outcome = broker.at_owner("t", 0, move |partition| partition.append_marker(&marker, rt::unix_ms())).await;
    assert!(matches!(outcome, AppendOutcome::Appended(_)));
}

/// Returns the number of batches, the last stable offset and the aborted transactions of the first
/// partition in the response.
fn stable_part(response: &FetchResponse) -> (usize, i64, Option<Vec<(i64, i64)>>) {
    let data = &response.responses[0].partitions[0];
    let aborted = data.aborted_transactions.as_ref();
    let aborted = aborted.map(|all| all.iter().map(|one| (one.producer_id, one.first_offset)).collect());
    (Batches::new(&data.records.as_ref().unwrap().to_bytes()).count(), data.last_stable_offset, aborted)
}

#[test]
fn read_committed_waits_at_the_last_stable_offset() {
    on_shards(2, |broker| async move {
        on_two_owners(broker).await;
        broker.produce("t", 0, &[(None, b"before")]).await;
        open_transaction(broker).await;
        broker.produce("t", 0, &[(None, &[7; 500])]).await;
        assert_eq!(stable_part(&broker.call(12, &fetch(&[(0, 0)], 1)).await), (3, 1, None));

        let committed = |min_bytes| FetchRequest { isolation_level: 1, ..fetch(&[(0, 0), (1, 0)], min_bytes) };
        assert_eq!(stable_part(&broker.call(12, &committed(1)).await), (1, 1, Some(vec![])));
        let start = rt::now();
        let coordinator = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(WAIT / 2).await;
            abort_transaction(broker).await;
        });
        assert_eq!(stable_part(&broker.call(12, &committed(400)).await), (4, 4, Some(vec![(7, 1)])));
        assert!((WAIT / 2..WAIT).contains(&since(start)), "answered after {:?}", since(start));
        coordinator.await;
    });
}

#[test]
fn list_offsets_and_describe_producers_know_an_open_transaction() {
    on_shards(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        open_transaction(broker).await;
        broker.produce("t", 0, &[(None, b"after")]).await;
        let state = async || {
            let mut offsets = Vec::new();
            // The latest offset, and the first record at or after the time 0.
            for (isolation_level, timestamp) in [(0, -1), (1, -1), (0, 0), (1, 0)] {
                let partitions = vec![ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp }];
                let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
                let request = ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() };
                offsets.push(broker.call(7, &request).await.topics[0].partitions[0].offset);
            }
            let topics = vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }];
            let described = broker.call(0, &DescribeProducersRequest { topics }).await;
            let producer = &described.topics[0].partitions[0].active_producers[0];
            (offsets, producer.current_txn_start_offset, producer.coordinator_epoch)
        };
        assert_eq!(state().await, (vec![2, 0, 0, -1], 0, -1));
        abort_transaction(broker).await;
        broker.produce("t", 0, &[(None, b"last")]).await;
        assert_eq!(state().await, (vec![4, 4, 0, 0], -1, 3));
    });
}
