//! The topic setting `write.caching`: when records are acknowledged from memory, and when they are
//! flushed.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::{ClusterShard, node};
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_rt::{self as rt, Lane};
use ailurus_storage::StorageConfig;
use ailurus_wire::ErrorCode;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::{Broker, for_seeds};

/// Approximate duration of a disk operation.
const LATENCY: Duration = Duration::from_millis(50);

fn on_slow_disk<F: Future<Output = ()>>(
    settings: &'static [(&str, &str)],
    test: impl Fn(Broker) -> F + Copy + 'static,
) {
    let disk = DiskFaults { latency: LATENCY, ..DiskFaults::default() };
    for_seeds(SimConfig { shards: 2, disk, ..SimConfig::default() }, settings, test);
}

/// Appends one small record to partition 0. Returns how long the response took.
async fn produce(broker: Broker, topic: &str, acks: i16) -> Duration {
    produce_value(broker, topic, acks, b"value").await
}

/// Appends one record to partition 0. Returns how long the response took.
async fn produce_value(broker: Broker, topic: &str, acks: i16, value: &[u8]) -> Duration {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(value), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks, timeout_ms: 60_000, topic_data, ..Default::default() };
    let asked = rt::now();
    let response = broker.call(9, &request).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::None);
    asked.elapsed()
}

async fn flushes(broker: Broker) -> u64 {
    let flushes = |local: &Rc<ClusterShard>| local.storage().stats().journal.flushes;
    broker.cluster.map(Lane::Kafka, flushes).await.into_iter().sum()
}

#[test]
fn write_caching_can_be_changed_while_the_broker_runs() {
    on_slow_disk(&[("log.flush.interval.ms", "3600000")], |broker| async move {
        broker.create("t", 1, &[]).await;
        assert!(produce(broker, "t", -1).await >= LATENCY, "flushed first");
        for (caching, acks) in [("true", -1), ("true", 1), ("false", -1), ("true", -1), ("false", 1)] {
            broker.alter("t", "write.caching", caching).await;
            let before = flushes(broker).await;
            let took = produce(broker, "t", acks).await;
            // A single write may take less time than the average.
            let from_memory = took < LATENCY / 10;
            assert_eq!(from_memory, caching == "true", "write.caching={caching} acks={acks}: {took:?}");
            if caching == "true" {
                for _ in 0..20 {
                    assert!(produce(broker, "t", acks).await < LATENCY);
                }
                // One flush may be in progress or wait until the journal can start another commit.
                assert!(flushes(broker).await - before <= 1, "no flush for a request");
                let readable = broker.at_owner("t", 0, |partition| partition.high_watermark().unwrap()).await;
                assert_eq!(readable, broker.at_owner("t", 0, |partition| partition.replica().next_offset()).await);
            }
        }
    });
}

/// Returns whether everything that was appended to partition 0 is flushed.
async fn is_durable(broker: Broker, topic: &str) -> bool {
    let durable = |partition: &ailurus_partition::Partition| {
        let frontiers = partition.replica().log().frontiers();
        frontiers.durable == frontiers.appended
    };
    broker.at_owner(topic, 0, durable).await
}

/// The number of bytes that a crash may lose is limited, whatever the settings are. Beyond this
/// limit, an append with acks=1 waits for the flush and not only for the write.
#[test]
fn beyond_the_limit_acks_1_waits_for_the_flush() {
    on_slow_disk(&[("log.flush.interval.ms", "3600000")], |broker| async move {
        let bound = usize::try_from(StorageConfig::tiny("/data").write_caching_bytes_max).unwrap();
        broker.create("cached", 1, &[("write.caching", "true")]).await;
        for _ in 0..3 {
            assert!(produce(broker, "cached", 1).await < LATENCY);
            assert!(!is_durable(broker, "cached").await, "within the bound it is answered from memory");
            produce_value(broker, "cached", 1, &vec![7; bound]).await;
            assert!(is_durable(broker, "cached").await, "beyond it what was answered is flushed");
            // Waits for the flush that is in progress.
            rt::sleep(LATENCY * 10).await;
        }
    });
}

#[test]
fn flush_ms_is_a_setting_of_the_topic() {
    on_slow_disk(&[], |broker| async move {
        broker.create("t", 1, &[("write.caching", "true"), ("flush.ms", "5000")]).await;
        for (flush_ms, later) in [(None, 5000), (Some("700"), 700)] {
            if let Some(flush_ms) = flush_ms {
                broker.alter("t", "flush.ms", flush_ms).await;
            }
            // While records are drained, the next commit of the journal is flushed early. After
            // this pause, nothing is left to drain.
            rt::sleep(Duration::from_secs(10)).await;
            produce(broker, "t", -1).await;
            rt::sleep(Duration::from_millis(later - 100)).await;
            assert!(!is_durable(broker, "t").await);
            // The write, the flush, and perhaps the start of another journal file take this long.
            rt::sleep(Duration::from_millis(100) + LATENCY * 10).await;
            assert!(is_durable(broker, "t").await);
        }
    });
}

/// The first stop signal requests this flush, because a second signal may cut the stop short.
#[test]
fn a_flush_request_covers_the_cached_entries_of_all_shards() {
    on_slow_disk(&[("write.caching", "true"), ("log.flush.interval.ms", "3600000")], |broker| async move {
        let owner = |topic: &str| broker.cluster.local().shard_of(broker.target(topic, 0));
        for topic in ["t", "u"] {
            broker.create(topic, 1, &[]).await;
        }
        assert_ne!(owner("t"), owner("u"));
        rt::sleep(Duration::from_secs(10)).await;
        for topic in ["t", "u"] {
            produce(broker, topic, -1).await;
        }
        rt::sleep(LATENCY * 10).await;
        for topic in ["t", "u"] {
            assert!(!is_durable(broker, topic).await, "{topic} is not due for an hour");
        }
        node::flush_now(broker.cluster);
        rt::sleep(LATENCY * 10).await;
        for topic in ["t", "u"] {
            assert!(is_durable(broker, topic).await, "{topic}");
        }
        node::stop(broker.cluster).await;
    });
}

/// This holds whatever the broker's default and the settings of the offsets topic are.
#[test]
fn offsets_of_groups_are_flushed_before_they_are_acknowledged() {
    on_slow_disk(&[("write.caching", "true")], |broker| async move {
        let offsets = broker.cluster.local().offsets_topic();
        let configs: Vec<_> = offsets.configs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        broker.create(&offsets.name, 1, &configs).await;
        broker.alter(&offsets.name, "write.caching", "true").await;
        broker.create("t", 1, &[]).await;
        assert!(produce(broker, "t", -1).await < LATENCY, "the broker's default holds for a topic");
        let partition = OffsetCommitRequestPartition { partition_index: 0, committed_offset: 1, ..Default::default() };
        let topics =
            vec![OffsetCommitRequestTopic { name: "t".into(), partitions: vec![partition], ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            generation_id_or_member_epoch: -1,
            topics,
            ..Default::default()
        };
        // Commits fail until the coordinator has loaded the group.
        loop {
            let asked = rt::now();
            let response = broker.call(8, &request).await;
            match response.topics[0].partitions[0].error_code {
                ErrorCode::None => {
                    assert!(asked.elapsed() >= LATENCY, "it was flushed");
                    break;
                }
                ErrorCode::CoordinatorLoadInProgress | ErrorCode::NotCoordinator => rt::sleep(LATENCY).await,
                other => panic!("{other:?}"),
            }
        }
    });
}
