//! Uploads on demand, at a limited rate and on a slow link, and the records that leave the disk.

use std::collections::BTreeMap;

use ailurus_tiering::pending::left_behind;

use super::restore::{all, live, restore};
use super::*;

/// Nothing is uploaded unless a test asks for it, or a partition fills an object.
const RARE: Settings = &[("remote.storage.upload.interval.ms", "3600000")];

async fn upload(topics: Option<&[String]>) -> Vec<String> {
    client().upload_store(topics, &|done, total| assert!(done <= total)).await.unwrap().problems
}

async fn set_for_brokers(name: &str, value: &str) {
    client().alter_configs(&Resource::Brokers, &[ConfigUpdate::Set(name.into(), value.into())], false).await.unwrap();
    rt::sleep(Duration::from_secs(1)).await;
}

fn stored_bytes() -> usize {
    let of_records = |(name, content): (&String, &Bytes)| ObjectName::parse(name).map(|_| content.len());
    with_store(|store| store.objects().iter().filter_map(of_records).sum())
}

#[test]
fn a_restore_has_everything_after_an_upload() {
    for seed in 0..2 {
        let ((), bucket) = live(seed, RARE, &BTreeMap::new(), async |broker| {
            broker.create("t", 3, &[&TIERED[..2], &[("remote.copy.lag.ms", "3600000")]].concat()).await;
            fill(50).await;
            client().commit("g", &[(("t".to_owned(), 0), 98)].into()).await.unwrap();
            let lacking = left_behind(&broker.tiering()).await.unwrap();
            assert!(lacking.contains("100 of t") && lacking.contains("groups"), "{lacking}");
            broker.create("late", 1, &[]).await;
            assert_eq!(upload(None).await, [""; 0]);
            assert_eq!(left_behind(&broker.tiering()).await, None);
        });
        live(2, &[], &bucket, async |broker| {
            let client = client();
            restore(&client, all()).await;
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(60)).await);
            check_readable(broker, 0..100).await;
            assert_eq!(client.committed("g").await.unwrap()[&("t".to_owned(), 0)].offset, 98);
            assert!(broker.cluster.local().state().topic("late").is_some());
        });
    }
}

/// An object has 15 batches, and the shard looks at all partitions only after every 50.
#[test]
fn a_busy_partition_uploads_each_object_as_soon_as_it_is_full() {
    live(1, RARE, &BTreeMap::new(), async |broker| {
        broker.create("t", 1, &TIERED[..2]).await;
        rt::sleep(Duration::from_secs(10)).await;
        let producer = client();
        for count in 1..500 {
            producer.produce("t", 0, batch(&[rt::unix_ms(); 2]).build(), Acks::All).await.unwrap();
            rt::sleep(Duration::from_millis(20)).await;
            let pending = count - find(broker, "t", EARLIEST_PENDING).await.0 / 2;
            assert!(count < 300 || pending < 30, "{pending} batches await their upload");
        }
    });
}

#[test]
fn uploaded_batches_leave_the_cache() {
    live(0, &[("storage.cache.bytes", "33554432")], &BTreeMap::new(), async |broker| {
        broker.create("t", 1, &TIERED[1..2]).await;
        let value = vec![7; 256 << 10];
        for _ in 0..40 {
            broker.produce("t", 0, &[(None, &value[..])]).await;
        }
        rt::sleep(Duration::from_secs(60)).await;
        alter("t", &TIERED[..2]).await.unwrap();
        until("all records are uploaded", async || offsets(broker).await[3] == 40).await;
        let cached = broker.cluster.local().storage().stats().cache.bytes;
        assert!(cached < 5 << 20, "the cache keeps {cached} bytes");
    });
}

#[test]
fn an_upload_names_what_the_store_lacks() {
    live(1, RARE, &BTreeMap::new(), async |broker| {
        broker.create("t", 1, TIERED).await;
        broker.create("paused", 1, &[TIERED[0], ("remote.log.copy.disable", "true")]).await;
        broker.produce("paused", 0, &[(None, b"v")]).await;
        fill(1).await;
        let config =
            TransactionalConfig { id: "p".into(), timeout: Duration::from_secs(600), version: TransactionProtocol::V2 };
        let mut producer = TransactionalProducer::start(client(), config).await.unwrap();
        producer.send(&("t".to_owned(), 0), batch(&[rt::unix_ms()])).await.unwrap();
        let problems = upload(None).await;
        let [paused, open] = &problems[..] else { panic!("{problems:?}") };
        assert!(
            paused.starts_with("paused:0: the store lacks the offsets 0 to 0: remote.log.copy.disable"),
            "{paused}"
        );
        assert!(open.starts_with("t:0: the store lacks the offsets 2 to 2: an open transaction"), "{open}");

        producer.commit().await.unwrap();
        let only = ["t".to_owned()];
        assert_eq!(upload(Some(&only)).await, [""; 0]);

        set_faults(StoreFaults { outage: Some(ObjectStoreError::Denied("no".into())), ..Default::default() });
        fill(1).await;
        let problems = upload(Some(&only)).await;
        assert!(problems[0].contains("does not advance") && problems[1].contains("denies access"), "{problems:?}");
    });
}

#[test]
fn uploads_and_reads_keep_their_byte_rates() {
    with_broker(async |broker| {
        broker.create("t", 2, TIERED).await;
        set_for_brokers("remote.log.manager.copy.max.bytes.per.second", "1000").await;
        fill(200).await;
        let before = stored_bytes();
        rt::sleep(Duration::from_secs(20)).await;
        assert!((14_000..26_000).contains(&(stored_bytes() - before)), "{before} to {}", stored_bytes());
        set_for_brokers("remote.log.manager.copy.max.bytes.per.second", &i64::MAX.to_string()).await;
        rt::sleep(Duration::from_secs(5)).await;
        assert_eq!(offsets(broker).await[3], 400);
        until_only_remote(broker, 400).await;

        set_for_brokers("remote.log.manager.fetch.max.bytes.per.second", "2000").await;
        let (begun, bytes) = (rt::now(), 200 * batch(&[0; 2]).build().len());
        check_readable(broker, 0..400).await;
        let rate = bytes as f64 / begun.elapsed().as_secs_f64();
        assert!((1400.0..2400.0).contains(&rate), "{rate} bytes per second");
    });
}

#[test]
fn objects_shrink_after_timeouts_and_grow_again() {
    with_one_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(1).await;
        until_only_remote(broker, 2).await;
        set_faults(StoreFaults { latency: Duration::from_secs(22), throttled_ppm: 400_000, ..Default::default() });
        fill(200).await;
        let is_small = |(name, content): (&String, &Bytes)| name.starts_with("topics/") && content.len() < 3500;
        while !with_store(|store| store.objects().iter().any(is_small)) {
            assert!(offsets(broker).await[3] < 300, "the objects keep their size");
            assert!(rt::now() < rt::Instant::ZERO + Duration::from_secs(3600), "nothing is uploaded");
            rt::sleep(Duration::from_secs(5)).await;
        }
        assert!(offsets(broker).await[3] < 380, "only the last object is small");
        set_faults(StoreFaults::default());
        until_only_remote(broker, 402).await;
        assert!(objects().len() < 28, "{:?}", objects());
        check_readable(broker, 0..402).await;
    });
}

#[test]
fn a_future_timestamp_keeps_no_uploaded_record_on_the_disk() {
    for batches in [1, 200] {
        with_one_broker(async move |broker| {
            let settings = [("local.retention.ms", "20000"), ("message.timestamp.after.max.ms", "9223372036854775807")];
            broker.create("t", 1, &[&TIERED[..2], &settings, &[("segment.bytes", "10000")]].concat()).await;
            let future =
                async || client().produce("t", 0, batch(&[rt::unix_ms() * 2; 2]).build(), Acks::All).await.unwrap();
            future().await;
            fill(batches).await;
            future().await;
            rt::sleep(Duration::from_secs(5)).await;
            assert_eq!(offsets(broker).await[1], 0);
            until_only_remote(broker, 2 * batches as i64 + 4).await;
            check_readable(broker, 0..2 * batches as i64 + 4).await;
        });
    }
}

#[test]
fn a_setting_tiers_only_new_topics() {
    with_one_broker(async |broker| {
        broker.create("old", 1, &[]).await;
        set_for_brokers("log.local.retention.ms", "60000").await;
        set_for_brokers("remote.storage.new.topics.enable", "true").await;
        broker.create("new", 1, &[]).await;
        broker.create("short", 1, &[("retention.ms", "1000")]).await;
        broker.create("local", 1, &[("remote.storage.enable", "false")]).await;
        broker.create("_schemas", 1, &[]).await;
        client().find_coordinator("g").await.unwrap();
        set_for_brokers("remote.storage.new.topics.enable", "false").await;
        let cluster = broker.cluster.local();
        let state = cluster.state();
        let tiered = state.topics().filter(|topic| cluster.topic_config(topic).remote_storage_enable);
        let mut names: Vec<_> = tiered.map(|topic| topic.name.to_string()).collect();
        names.sort();
        assert_eq!(names, ["new", "short"]);
    });
}
