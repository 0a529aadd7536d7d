//! Topics with a `compression.type`, and records that are compressed very well.

use ailurus_model::ShardId;
use ailurus_record::{BatchBuilder, BatchHeader, Batches, Codec, Limits, records};
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{self as rt, Limit};
use ailurus_wire::ErrorCode;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::produce::{PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData};
use bytes::Bytes;

use super::Broker;
use super::fetch::fetch;

/// Runs `test` once, on two shards that have 16 MiB each for decompression.
pub(super) fn once<F: Future<Output = ()>>(
    settings: &'static [(&str, &str)],
    test: impl FnOnce(Broker) -> F + 'static,
) {
    let mut sim = Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() });
    sim.run(move || async move { test(Broker::start(settings).await).await }).finished();
}

/// Returns a batch with one record of zeros.
pub(super) fn zeros(mut builder: BatchBuilder, timestamp: i64, bytes: usize) -> Bytes {
    builder.push(timestamp, Some(b"key"), Some(&vec![0; bytes]), &[]);
    builder.build()
}

fn with(codec: Codec) -> BatchBuilder {
    BatchBuilder::new().codec(codec)
}

/// Sends each batch to the next partition of topic `t`, in one request.
pub(super) async fn send_all(broker: Broker, version: i16, batches: Vec<Bytes>) -> Vec<PartitionProduceResponse> {
    let data = |(batch, index)| PartitionProduceData { index, records: Some(batch) };
    let partition_data = batches.into_iter().zip(0..).map(data).collect();
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() };
    broker.call(version, &request).await.responses.remove(0).partition_responses
}

pub(super) async fn send(broker: Broker, batch: Bytes) -> ErrorCode {
    send_all(broker, 9, vec![batch]).await[0].error_code
}

/// Returns the batch at `offset` of the first partition.
async fn stored(broker: Broker, offset: i64) -> (BatchHeader, Bytes) {
    let response = broker.call(12, &fetch(&[(0, offset)], 1)).await;
    let bytes = response.responses[0].partitions[0].records.as_ref().unwrap().to_bytes();
    let (header, batch) = Batches::new(&bytes).next().unwrap().unwrap();
    (header, bytes.slice_ref(batch))
}

#[test]
fn batches_are_stored_with_the_codec_of_the_topic_and_repeated_ones_only_once() {
    once(&[("compression.type", "lz4")], async |broker| {
        broker.create("t", 1, &[]).await;
        let codecs = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];
        let mut offset = 0;
        for name in ["lz4", "uncompressed", "gzip", "snappy", "zstd", "producer"] {
            if offset > 0 {
                broker.alter("t", "compression.type", name).await;
            }
            for sent in codecs {
                let now = rt::unix_ms();
                let batch = zeros(with(sent).producer(7, 0, offset as i32), now, 3000);
                for _ in 0..2 {
                    let answer = send_all(broker, 9, vec![batch.clone()]).await.remove(0);
                    assert_eq!((answer.error_code, answer.base_offset), (ErrorCode::None, offset));
                }
                let (header, bytes) = stored(broker, offset).await;
                let expected = if name == "producer" { sent } else { Codec::from_name(name).unwrap_or_default() };
                assert_eq!(
                    (header.codec(), header.producer_id, header.base_sequence),
                    (Ok(expected), 7, offset as i32)
                );
                let record = records(&bytes, &Limits::STORED).unwrap().next().unwrap().unwrap();
                assert_eq!((record.timestamp, record.value), (now, Some(vec![0; 3000].into())));
                offset += 1;
            }
        }
    });
}

#[test]
fn the_size_is_limited_before_and_after_the_change() {
    once(&[], async |broker| {
        broker.create("t", 2, &[("compression.type", "uncompressed"), ("max.message.bytes", "5000")]).await;
        let logged = Limit::BatchBytes.count();
        let answers = send_all(broker, 9, [6000, 4000].map(|bytes| zeros(with(Codec::Gzip), 0, bytes)).into()).await;
        assert_eq!((answers[0].error_code, answers[1].error_code), (ErrorCode::MessageTooLarge, ErrorCode::None));
        broker.alter("t", "compression.type", "gzip").await;
        assert_eq!(send(broker, zeros(with(Codec::None), 0, 6000)).await, ErrorCode::MessageTooLarge);
        assert_eq!(Limit::BatchBytes.count(), logged + 2);
    });
}

#[test]
fn the_batches_of_a_request_may_grow_beyond_the_memory() {
    once(&[], async |broker| {
        broker.create("t", 24, &[("compression.type", "uncompressed")]).await;
        let free = async || {
            let on = |shard| broker.shards.on(ShardId(shard), rt::Lane::Kafka, |_| rt::decompression_memory().free());
            on(0).await + on(1).await
        };
        let before = free().await;
        let answers = send_all(broker, 9, vec![zeros(with(Codec::Zstd), 0, 800_000); 24]).await;
        assert!(answers.iter().all(|answer| answer.error_code == ErrorCode::None), "{answers:?}");
        rt::sleep(std::time::Duration::from_secs(1)).await;
        assert_eq!(free().await, before);
    });
}

#[test]
fn all_records_without_a_key_are_named() {
    once(&[], async |broker| {
        broker.create("t", 1, &[("compression.type", "zstd"), ("cleanup.policy", "compact")]).await;
        let mut batch = with(Codec::Gzip);
        [None, Some(&b"key"[..]), None].into_iter().for_each(|key| _ = batch.push(0, key, Some(b"value"), &[]));
        let answer = send_all(broker, 9, vec![batch.build()]).await.remove(0);
        assert_eq!(answer.record_errors.iter().map(|error| error.batch_index).collect::<Vec<_>>(), [0, 2]);
    });
}

#[test]
fn old_producers_may_write_to_a_topic_with_zstd_and_old_consumers_are_refused() {
    once(&[], async |broker| {
        broker.create("t", 1, &[("compression.type", "zstd")]).await;
        let produced = async |codec| send_all(broker, 6, vec![zeros(with(codec), 0, 10)]).await[0].error_code;
        assert_eq!(produced(Codec::Zstd).await, ErrorCode::UnsupportedCompressionType);
        assert_eq!(produced(Codec::None).await, ErrorCode::None);
        let fetched =
            async |version| broker.call(version, &fetch(&[(0, 0)], 1)).await.responses[0].partitions[0].error_code;
        assert_eq!((fetched(9).await, fetched(10).await), (ErrorCode::UnsupportedCompressionType, ErrorCode::None));
    });
}

#[test]
fn a_large_record_that_compresses_well_is_stored_and_found_by_time() {
    once(&[], async |broker| {
        broker.create("t", 1, &[]).await;
        let mut batch = with(Codec::Zstd);
        batch.push(100, None, Some(&vec![0; 20 << 20]), &[]);
        let batch = zeros(batch, 200, 10);
        assert_eq!(send(broker, batch.clone()).await, ErrorCode::None);
        let partitions = vec![ListOffsetsPartition { timestamp: 150, current_leader_epoch: -1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let found = broker.call(6, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }).await;
        assert_eq!(found.topics[0].partitions[0].offset, 1);

        broker.alter("t", "max.decompressed.message.bytes", "1000000").await;
        let logged = Limit::RecordBytes.count();
        assert_eq!((send(broker, batch).await, Limit::RecordBytes.count()), (ErrorCode::InvalidRecord, logged + 1));
    });
}

#[test]
fn one_decoder_may_take_half_of_the_memory_for_compression() {
    /// Returns a batch with a record of zeros in one snappy block without framing, as librdkafka
    /// writes it.
    fn one_block(bytes: usize) -> Bytes {
        let plain = zeros(with(Codec::None), 0, bytes);
        let (header, body) = plain.split_at(ailurus_record::HEADER_LEN);
        let (start, len) = (30 + (body.len() - 30) % 64 / 2, body.len());
        let mut batch = header.to_vec();
        batch.extend((0..4).map(|at| (len >> (7 * at)) as u8 & 127 | u8::from(at < 3) << 7));
        batch.push((start as u8 - 1) << 2);
        batch.extend(&body[..start]);
        body[start..].chunks(64).for_each(|copy| batch.extend([(copy.len() as u8 - 1) << 2 | 2, 1, 0]));
        batch[22] |= Codec::Snappy.id();
        let length = batch.len() as i32 - 12;
        batch[8..12].copy_from_slice(&length.to_be_bytes());
        let crc = ailurus_base::crc::crc32c(&batch[21..]);
        batch[17..21].copy_from_slice(&crc.to_be_bytes());
        batch.into()
    }
    once(&[], async |broker| {
        broker.create("t", 1, &[]).await;
        assert_eq!(send(broker, one_block(7 << 20)).await, ErrorCode::None);
        let logged = Limit::CompressionMemory.count();
        assert_eq!(send(broker, one_block(9 << 20)).await, ErrorCode::MessageTooLarge);
        assert_eq!(Limit::CompressionMemory.count(), logged + 1);
    });
}
