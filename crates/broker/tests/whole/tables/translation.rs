//! The rows that records become.

use ailurus_client::{TransactionProtocol, TransactionalConfig, TransactionalProducer};

use super::*;

#[test]
fn the_partitions_of_a_shard_share_a_file() {
    with_lake(async |broker| {
        broker.create("t", 20, &[("iceberg.maintenance.enable", "false")]).await;
        for partition in 0..20 {
            fill(partition, 1).await;
        }
        alter("t", RAW).await.unwrap();
        let status = check_offsets(broker, [0; 20]).await;
        assert_eq!((status.files, status.covered_offsets), (2, 20));
        assert_eq!(rows(broker, MAIN).await[19]["value"], "v".repeat(100));
    });
}

#[test]
fn a_record_arrives_within_the_lag_and_an_idle_table_is_not_changed() {
    with_lake(async |broker| {
        broker
            .create("t", 1, &[RAW[0], ("iceberg.target.lag.ms", "5000"), ("iceberg.maintenance.enable", "false")])
            .await;
        for count in 1..5 {
            fill(0, 1).await;
            rt::sleep(Duration::from_secs(5)).await;
            assert_eq!(rows(broker, MAIN).await.len(), count);
        }
        let before = location(broker, MAIN).await;
        rt::sleep(Duration::from_secs(30)).await;
        assert_eq!(location(broker, MAIN).await, before);
    });
}

#[test]
fn only_committed_transactions_become_rows() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        let config =
            TransactionalConfig { id: "p".into(), timeout: Duration::from_secs(60), version: TransactionProtocol::V2 };
        let mut producer = TransactionalProducer::start(client(), config).await.unwrap();
        for commits in [Some(false), Some(true), None] {
            producer.send(&("t".to_owned(), 0), batch(&[b"a", b"b"])).await.unwrap();
            match commits {
                Some(true) => producer.commit().await.unwrap(),
                Some(false) => producer.abort().await.unwrap(),
                None => fill(0, 1).await,
            }
        }
        assert_eq!(check_offsets(broker, [3, 4]).await.missed_offsets, 0);
    });
}

#[test]
fn an_old_topic_is_filled_from_the_tier_and_the_disk() {
    with_lake(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(0, 300).await;
        until("the disk is empty", async || broker.at_owner("t", 0, |it| it.local_start().0).await == 300).await;
        client().delete_records(&[(("t".to_owned(), 0), 7)].into()).await.unwrap();
        alter("t", &[("local.retention.bytes", "-2")]).await.unwrap();
        fill(0, 20).await;
        with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(200), ..Default::default() }));
        alter("t", RAW).await.unwrap();
        until_status(&client(), |it| &*it.state == "backfilling" && it.lag_offsets + it.covered_offsets == 313).await;
        assert_eq!(check_offsets(broker, 7..320).await.missed_offsets, 0);
    });
}

#[test]
fn schemas_interleave_within_a_batch() {
    with_lake(async |broker| {
        for field in ["a", "b"] {
            registry::register(&client(), "t-value", &registry::record(field)).await;
        }
        broker.create("t", 1, &[SCHEMA, &[("iceberg.partition.by", "a")]].concat()).await;
        let values = [1, 2, 9, 1].map(|id| [0, 0, 0, 0, id, 2 * id]);
        broker.produce("t", 0, &values.each_ref().map(|value| (None, &value[..]))).await;
        let status = check_offsets(broker, [0, 1, 3]).await;
        let columns = Vec::from_iter(rows(broker, MAIN).await.iter().map(|row| (row["a"].as_i64(), row["b"].as_i64())));
        assert_eq!(columns, [(Some(1), None), (None, Some(2)), (Some(1), None)]);
        assert!(
            read(&status.metadata_location, |it| it.files().unwrap()).iter().all(|it| it.file.partition.len() == 1)
        );
        assert!(rows(broker, REJECTED).await[0]["reason"].as_str().unwrap().contains("9 does not exist"));
    });
}

#[test]
fn a_batch_that_exceeds_the_memory_continues_in_the_next_files() {
    with_lake(async |broker| {
        let settings = [("iceberg.partition.by", "offset"), ("iceberg.maintenance.enable", "false")];
        broker.create("t", 1, &[RAW, &settings].concat()).await;
        // One after the other, the uploads would take too long for their commit.
        with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() }));
        broker.produce("t", 0, &[(None, &b"v"[..]); 1500]).await;
        check_offsets(broker, 0..1500).await;
    });
}

#[test]
fn a_huge_compressed_record_is_rejected_alone() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        let batch = batch(&[b"a", &vec![0; 17 << 20], b"b"]).codec(ailurus_record::Codec::Zstd);
        client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
        check_offsets(broker, [0, 2]).await;
        assert_eq!(rows(broker, REJECTED).await[0]["reason"], "the record has more than 16777216 bytes");
    });
}

#[test]
fn a_record_with_too_many_headers_is_rejected_with_its_key() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        let mut batch = batch(&[b"a"]).codec(ailurus_record::Codec::Zstd);
        batch.push(rt::unix_ms(), Some(b"k"), Some(b"v"), &vec![Default::default(); 65_537]);
        client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
        check_offsets(broker, [0]).await;
        assert_eq!(rows(broker, REJECTED).await[0]["key"], "k");
    });
}
