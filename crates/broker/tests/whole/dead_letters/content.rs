//! The key, the value and the headers of dead letters.

use ailurus_record::{BatchBuilder, Codec};
use ailurus_wire::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::*;
use crate::compression::{once, send_all};

const CODECS: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

async fn send(broker: Broker, batch: BatchBuilder) {
    assert_eq!(send_all(broker, 9, vec![batch.build()]).await[0].error_code, OK);
}

fn show(letter: &Record) -> String {
    let text = |field: Option<&[u8]>| String::from_utf8_lossy(field.unwrap_or(b"null")).replace("__dlq.errors.", "*");
    let headers =
        letter.headers.iter().map(|(name, value)| format!(" {}={}", text(Some(&name)), text(value.as_deref())));
    format!("{} {}{}", text(letter.key.as_deref()), text(letter.value.as_deref()), headers.collect::<String>())
}

#[test]
fn a_dead_letter_has_the_record_with_its_headers_only_on_request() {
    once(SMALL, async |broker| {
        broker.create("t", 1, &[]).await;
        broker.create(QUEUE, 1, &[ENABLED]).await;
        let (mut a, began_ms) = (join().await, rt::unix_ms());
        for (offset, copies) in [(0, "true"), (1, "false")] {
            let mut batch = BatchBuilder::new();
            batch.push(77, Some(b"k"), Some(b"v"), &[(b"trace", Some(b"1")), (b"trace", None)]);
            send(broker, batch).await;
            a.configure(COPY, copies).await;
            reject(&mut a, offset, offset).await;
            until_finished(&a).await;
        }
        let (letters, position) = (letters(&a, 0).await, "*topic=t *partition=0 *offset");
        let context = format!("*group=g *delivery.count=1 *message={REJECTED} *topic.id={}", a.topic);
        let context = format!("{context} *queue.id={}", broker.target(QUEUE, 0).topic);
        assert_eq!(show(&letters[0]), format!("k v trace=1 trace=null {position}=0 {context} *timestamp=77"));
        assert_eq!(show(&letters[1]), format!("null null {position}=1 {context}"));
        assert!(letters.iter().all(|letter| letter.timestamp >= began_ms));
    });
}

#[test]
fn only_a_record_that_is_too_large_loses_its_content() {
    once(SMALL, async |broker| {
        broker.create("t", 1, &[]).await;
        broker.create(QUEUE, 1, &[ENABLED, ("max.message.bytes", "2000")]).await;
        for codec in CODECS {
            let mut batch = BatchBuilder::new().codec(codec);
            for bytes in [1000, 1001, 1900, 5000, 10] {
                batch.push(rt::unix_ms(), Some(b"k"), Some(&vec![7; bytes]), &[]);
            }
            send(broker, batch).await;
        }
        let mut a = join().await;
        reject(&mut a, 0, 24).await;
        until_finished(&a).await;
        let letters = letters(&a, 0).await;
        let sizes: Vec<_> = letters.iter().map(|letter| letter.value.as_ref().map(|value| value.len())).collect();
        assert_eq!(sizes, [Some(1000), Some(1001), None, None, Some(10)].repeat(5));
        assert_eq!(headers(&letters, "omitted"), ["-", "-", "too-large", "too-large", "-"].repeat(5));
        assert!(letters.iter().all(|letter| letter.key.is_some() == letter.value.is_some()));
    });
}

#[test]
fn many_records_take_several_rounds_and_no_queue_is_too_small() {
    for (count, bytes_max) in [(1100, "1000000"), (3, "0")] {
        once(SMALL, async move |broker| {
            let mut a = begin(broker, count).await;
            broker.create(QUEUE, 1, &[ENABLED, ("max.message.bytes", bytes_max)]).await;
            reject(&mut a, 0, count as i64 - 1).await;
            until_finished(&a).await;
            let expected: Vec<_> = (0..count).map(|offset| offset.to_string()).collect();
            assert_eq!(headers(&letters(&a, 0).await, "offset"), expected);
        });
    }
}

#[test]
fn a_record_that_is_deleted_while_it_is_held_or_locked_gets_a_dead_letter() {
    once(SMALL, async |broker| {
        let mut a = begin(broker, 3).await;
        reject(&mut a, 0, 0).await;
        assert_eq!(a.fetch(1).await, "0:1-1#1");
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 2 }];
        let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
        broker.call(2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;
        assert_eq!(a.fetch(1).await, "0:2-2#1");
        assert_eq!(a.acknowledge(&[(1, 2, REJECT)]).await, OK);
        broker.create(QUEUE, 1, &[ENABLED]).await;
        until_finished(&a).await;
        assert_eq!(headers(&letters(&a, 0).await, "omitted"), ["removed", "removed", "-"]);
    });
}

#[test]
fn a_record_that_is_compacted_away_is_not_confused_with_the_next_one() {
    once(SMALL, async |broker| {
        let mut a = begin(broker, 3).await;
        reject(&mut a, 0, 2).await;
        for (name, value) in [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "100"), ("segment.ms", "100")] {
            broker.alter("t", name, value).await;
        }
        rt::sleep(SECOND).await;
        broker.produce("t", 0, &[(Some(b"other"), b"value")]).await;
        reject(&mut a, 3, 3).await;
        let is_compacted = async || {
            let data = a.call(12, &fetch(&[(0, 0)], 1)).await.responses.remove(0).partitions.remove(0);
            records(&data.records.unwrap().to_bytes(), &Limits::STORED).unwrap().count() == 1
        };
        until("the first batch is compacted", is_compacted).await;
        broker.create(QUEUE, 1, &[ENABLED]).await;
        until_finished(&a).await;
        assert_eq!(headers(&letters(&a, 0).await, "omitted"), ["removed", "removed", "-", "-"]);
    });
}

/// Writes one record in a transaction. With an `outcome`, the transaction is committed or aborted.
async fn transact(broker: Broker, id: &str, outcome: Option<bool>) {
    broker.call(3, &FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() }).await;
    let init = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    until("the coordinator is loaded", async || broker.call(4, &init).await.error_code == OK).await;
    let granted = broker.call(4, &init).await;
    let (producer_id, producer_epoch) = (granted.producer_id, granted.producer_epoch);
    let mut batch = BatchBuilder::new().producer(producer_id, producer_epoch, 0).transactional();
    batch.push(rt::unix_ms(), None, Some(id.as_bytes()), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { transactional_id: Some(id.into()), acks: -1, timeout_ms: 5000, topic_data };
    assert_eq!(broker.call(12, &request).await.responses[0].partition_responses[0].error_code, OK);
    if let Some(committed) = outcome {
        let end = EndTxnRequest { transactional_id: id.into(), producer_id, producer_epoch, committed };
        assert_eq!(broker.call(5, &end).await.error_code, OK);
        rt::sleep(SECOND).await;
    }
}

#[test]
fn a_copy_tells_if_its_record_is_not_committed() {
    once(&[("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")], async |broker| {
        broker.create("t", 1, &[]).await;
        broker.create(QUEUE, 1, &[ENABLED]).await;
        for (id, outcome) in [("aborted", Some(false)), ("committed", Some(true)), ("open", None)] {
            transact(broker, id, outcome).await;
        }
        broker.produce("t", 0, &[(None, b"plain")]).await;
        let mut a = join().await;
        assert_eq!(a.fetch(9).await, "0:0-0#1 0:2-2#1 0:4-5#1");
        assert_eq!(a.acknowledge(&[(0, 0, REJECT), (2, 2, REJECT), (4, 5, REJECT)]).await, OK);
        until_finished(&a).await;
        let letters = letters(&a, 0).await;
        assert_eq!(headers(&letters, "transaction"), ["aborted", "-", "open", "-"]);
        assert_eq!(headers(&letters, "omitted"), ["-"; 4]);
    });
}
