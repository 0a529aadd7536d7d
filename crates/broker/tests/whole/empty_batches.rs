//! Batches that release `0e9bfa30` has emptied by compaction. They are stored with their codec, and
//! must be served without one.

use ailurus_base::crc::crc32c;
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, Partition};
use ailurus_record::header::CRC_START;
use ailurus_record::{BatchBuilder, BatchHeader, Batches, Codec, HEADER_LEN, Limits, VerifiedBatch, crc_ok, verify};
use ailurus_rt as rt;
use ailurus_wire::Records;
use ailurus_wire::fetch::FetchRequest;
use bytes::Bytes;

use super::cluster::{NEWS, create, fetch_in};
use super::fetch::fetch;
use super::share_member::Member;
use super::trio::on_three;
use super::{Broker, on_shards_with};

/// Returns `batch` as that release has left it after removing all records.
pub(super) fn emptied(batch: &[u8], codec: Codec) -> Bytes {
    let (mut header, mut bytes) = (BatchHeader::parse(batch).unwrap(), vec![0; HEADER_LEN]);
    header.attributes |= i16::from(codec.id());
    header.batch_length -= (batch.len() - HEADER_LEN) as i32;
    header.records_count = 0;
    header.write(&mut bytes);
    BatchHeader { crc: crc32c(&bytes[CRC_START..]), ..header }.write(&mut bytes);
    bytes.into()
}

/// Appends a batch with a record, an emptied batch for each codec, and another one with a record.
pub(super) fn append_batches(partition: &Partition) {
    let codecs = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd, Codec::None];
    for (producer_id, codec) in (1..).zip(codecs) {
        let mut builder = BatchBuilder::new().producer(producer_id, 0, 0);
        builder.push(rt::unix_ms(), Some(b"key"), Some(b"value"), &[]);
        let mut batch = verify(builder.build(), &Limits::PRODUCE).unwrap();
        if codec != Codec::None {
            let bytes = emptied(&batch.bytes, codec);
            batch = VerifiedBatch { header: BatchHeader::parse(&bytes).unwrap(), bytes, codec, ..batch };
        }
        assert!(matches!(partition.append(&batch, AppendAuthor::Client, rt::unix_ms()), AppendOutcome::Appended(_)));
    }
}

/// Checks that `records` are those of [`append_batches`], valid and without a codec.
#[track_caller]
pub(super) fn check_batches(records: Option<Records>) {
    let bytes = records.unwrap().to_bytes();
    let facts = |(header, bytes): (BatchHeader, &[u8])| {
        assert!(crc_ok(bytes) && header.codec() == Ok(Codec::None), "{header:?}");
        (header.base_offset, header.producer_id, header.records_count)
    };
    let found: Vec<_> = Batches::new(&bytes).map(|batch| facts(batch.unwrap())).collect();
    assert_eq!(found, [(0, 1, 1), (1, 2, 0), (2, 3, 0), (3, 4, 0), (4, 5, 0), (5, 6, 1)]);
}

/// Creates the topic `t` with the batches, and waits until consumers can read them.
pub(super) async fn create_with_batches(broker: Broker, settings: &[(&str, &str)]) {
    broker.create("t", 1, settings).await;
    broker.at_owner("t", 0, append_batches).await;
    broker.call(12, &fetch(&[(0, 5)], 1)).await;
}

#[test]
fn consumers_and_share_groups_get_emptied_batches_without_a_codec() {
    on_shards_with(2, &[("offsets.topic.num.partitions", "1")], async |broker| {
        create_with_batches(broker, &[]).await;
        for isolation_level in [0, 1] {
            let mut response = broker.call(12, &FetchRequest { isolation_level, ..fetch(&[(0, 0)], 1) }).await;
            check_batches(response.responses.remove(0).partitions.remove(0).records);
        }
        let mut member = Member::at("localhost", "a").await;
        member.configure("share.auto.offset.reset", "earliest").await;
        member.join().await;
        let request = member.request(10);
        let bytes = member.call(2, &request).await.responses.remove(0).partitions.remove(0).records.unwrap().to_bytes();
        let headers: Vec<_> = Batches::new(&bytes).map(|batch| batch.unwrap().0).collect();
        assert_eq!(headers.iter().map(|header| header.records_count).sum::<i32>(), 2);
        assert!(headers.iter().all(|header| header.codec() == Ok(Codec::None)), "{headers:?}");
    });
}

#[test]
fn a_follower_serves_emptied_batches_without_a_codec() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        trio.look_at(1, "t", append_batches).await;
        rt::sleep(NEWS).await;
        check_batches(fetch_in("r2", 2, 0).await.records);
    });
}
