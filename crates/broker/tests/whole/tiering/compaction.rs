//! Compacted topics in the object store.

use std::collections::BTreeMap;

use ailurus_record::{Limits, records};

use super::*;
use crate::trio::on_three;

/// Settings with which every change of the objects leads to a pass.
pub(super) const COMPACTED: Settings = &[
    ("remote.storage.enable", "true"),
    ("cleanup.policy", "compact"),
    ("segment.ms", "1000"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "10000"),
];

/// Records as (offset, key, value).
pub(super) type Records = Vec<(i64, String, Option<String>)>;

pub(super) fn keyed(pairs: &[(String, Option<String>)]) -> BatchBuilder {
    let mut batch = BatchBuilder::new();
    for (key, value) in pairs {
        batch.push(
            rt::unix_ms(),
            Some(key.as_bytes()),
            value.as_ref().map(String::as_bytes),
            &[("pad".as_bytes(), Some(&[0; 50]))],
        );
    }
    batch
}

pub(super) async fn put(client: &Client, key: &str, value: Option<&str>) {
    client.produce("t", 0, keyed(&[(key.into(), value.map(Into::into))]).build(), Acks::All).await.unwrap();
}

/// Reads the first partition of `t` as a consumer with `read_committed` does, up to its end.
pub(super) async fn read_all(client: &Client) -> Records {
    let (mut next, mut found, deadline) = (0, Records::new(), rt::now() + Duration::from_secs(30));
    loop {
        assert!(rt::now() < deadline, "a consumer does not get beyond offset {next}");
        let request = FetchRequest { isolation_level: 1, max_wait_ms: 200, ..fetch(&[(0, next)], 1) };
        let attempt = async || client.call_in(ailurus_client::Target::Leader("t", 0), 12..=12, &request).await;
        let data = client.retry("a fetch", attempt).await.unwrap().responses.remove(0).partitions.remove(0);
        if data.error_code == ErrorCode::NotLeaderOrFollower {
            client.metadata(None, false).await.unwrap();
            continue;
        }
        assert_eq!(data.error_code, ErrorCode::None);
        let bytes = data.records.as_ref().map(|records| records.to_bytes()).unwrap_or_default();
        let mut aborted = data.aborted_transactions.unwrap_or_default();
        for (header, batch) in Batches::new(&bytes).map(Result::unwrap) {
            let has_begun = |it: &ailurus_wire::fetch::AbortedTransaction| {
                it.producer_id == header.producer_id && it.first_offset <= header.base_offset
            };
            if header.is_control() {
                aborted.retain(|it| !has_begun(it));
            } else if !aborted.iter().any(has_begun) {
                let text = |bytes: Bytes| String::from_utf8(bytes.into()).unwrap();
                let all = records(&bytes.slice_ref(batch), &Limits::STORED).unwrap().map(Result::unwrap);
                found.extend(
                    all.filter(|it| it.offset.0 >= next)
                        .map(|it| (it.offset.0, text(it.key.unwrap()), it.value.map(text))),
                );
            }
            next = header.next_offset().0;
        }
        if next >= data.last_stable_offset {
            return found;
        }
    }
}

/// Returns the keys that are not deleted, with their latest values.
pub(super) fn table(records: &Records) -> BTreeMap<String, String> {
    let latest: BTreeMap<_, _> = records.iter().map(|(_, key, value)| (key.clone(), value.clone())).collect();
    latest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

/// Writes and deletes random keys, and applies this to `expected`.
async fn churn(client: &Client, batches: usize, keys: u64, expected: &mut BTreeMap<String, String>) {
    for _ in 0..batches {
        let pair = |_| {
            (format!("k{}", rt::random_below(keys)), (rt::random_below(4) > 0).then(|| rt::random_u64().to_string()))
        };
        let pairs: Vec<_> = (0..1 + rt::random_below(4)).map(pair).collect();
        client.produce("t", 0, keyed(&pairs).build(), Acks::All).await.unwrap();
        for (key, value) in pairs {
            match value {
                Some(value) => expected.insert(key, value),
                None => expected.remove(&key),
            };
        }
    }
}

/// Waits until the topic has nothing but `expected`. It must mean the same at all times.
async fn until_only(client: &Client, expected: &BTreeMap<String, String>) {
    until("each key has one record, and no tombstone is left", async || {
        let found = read_all(client).await;
        assert_eq!(&table(&found), expected);
        rt::sleep(Duration::from_secs(1)).await;
        found.len() == expected.len()
    })
    .await;
}

fn stored_bytes() -> usize {
    with_store(|store| {
        store.objects().iter().filter(|(name, _)| name.starts_with("topics/")).map(|(_, it)| it.len()).sum()
    })
}

#[test]
fn the_store_keeps_the_latest_value_of_each_key_and_no_deleted_key_returns() {
    with_one_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let (client, mut expected) = (client(), BTreeMap::new());
        for _ in 0..8 {
            churn(&client, 30, 50, &mut expected).await;
            rt::sleep(Duration::from_millis(rt::random_below(4000))).await;
            assert_eq!(table(&read_all(&client).await), expected);
        }
        until_only(&client, &expected).await;
        until("replaced objects are deleted", async || stored_bytes() < 300 * expected.len()).await;
        let found = inspection::verify_all(&client).await;
        assert_eq!(found.problems, [""; 0]);
        let puts = || {
            with_store(|store| {
                store.objects().keys().filter(|name| name.starts_with("topics/")).cloned().collect::<Vec<_>>()
            })
        };
        until("no object is unneeded", async || inspection::verify_all(&client).await.unneeded.is_empty()).await;
        let before = puts();
        rt::sleep(Duration::from_secs(30)).await;
        assert_eq!(puts(), before, "a clean tier is not rewritten");
    });
}

#[test]
fn a_tombstone_stays_for_its_time_and_a_consumer_reaches_the_end_without_it() {
    with_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let client = client();
        put(&client, "a", Some("1")).await;
        put(&client, "a", None).await;
        until("the value is removed", async || read_all(&client).await == [(1, "a".into(), None)]).await;
        let since = rt::now();
        until("the tombstone has expired", async || read_all(&client).await.is_empty()).await;
        assert!(since.elapsed() > Duration::from_secs(8), "it has expired after {:?}", since.elapsed());
        assert_eq!(offsets(broker).await, [0, 2, 1, 2]);
    });
}

/// The cache may keep a block for as long as nothing else is read.
#[test]
fn a_block_from_before_a_pass_is_not_read_again() {
    with_broker(async |broker| {
        broker
            .create("t", 1, &[COMPACTED, &[("local.retention.bytes", "0"), ("min.compaction.lag.ms", "8000")]].concat())
            .await;
        let client = client();
        put(&client, "a", Some("1")).await;
        until_only_remote(broker, 1).await;
        rt::sleep(Duration::from_secs(3)).await;
        assert_eq!(read_all(&client).await.len(), 1);
        put(&client, "a", None).await;
        rt::sleep(Duration::from_secs(40)).await;
        assert_eq!(read_all(&client).await, []);
    });
}

#[test]
fn records_stay_until_the_least_lag_and_at_most_until_the_largest() {
    with_broker(async |broker| {
        broker.create("t", 1, &[COMPACTED, &[("min.compaction.lag.ms", "20000")]].concat()).await;
        let (client, begun) = (client(), rt::now());
        for key in (0..50).chain([0]) {
            put(&client, &key.to_string(), Some("v")).await;
        }
        until("the first value is removed", async || read_all(&client).await.len() == 50).await;
        assert!(begun.elapsed() >= Duration::from_secs(20));

        let lags =
            [("min.compaction.lag.ms", "0"), ("max.compaction.lag.ms", "15000"), ("min.cleanable.dirty.ratio", "0.9")];
        alter("t", &lags).await.unwrap();
        let begun = rt::now();
        put(&client, "1", Some("w")).await;
        until("the second value is removed", async || read_all(&client).await.len() == 50).await;
        assert!(begun.elapsed() >= Duration::from_secs(15));
    });
}

#[test]
fn an_aborted_record_supersedes_nothing() {
    with_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let config =
            TransactionalConfig { id: "p".into(), timeout: Duration::from_secs(60), version: TransactionProtocol::V2 };
        let mut producer = TransactionalProducer::start(client(), config).await.unwrap();
        for (value, commits) in [("old", true), ("kept", true), ("aborted", false)] {
            for key in 0..40 {
                producer.send(&("t".to_owned(), 0), keyed(&[(key.to_string(), Some(value.into()))])).await.unwrap();
            }
            if commits { producer.commit().await.unwrap() } else { producer.abort().await.unwrap() }
        }
        until_only(&client(), &(0..40).map(|key| (key.to_string(), "kept".into())).collect()).await;
        until("the store has no aborted record", async || {
            with_store(|store| !store.objects().values().any(|bytes| bytes.windows(7).any(|it| it == b"aborted")))
        })
        .await;
    });
}

#[test]
fn more_keys_than_the_map_holds_and_a_failing_store_only_take_more_passes() {
    with_one_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let shrink = |cluster: &Rc<ClusterShard>| cluster.storage().set_cleaning(Duration::from_millis(200), 2000);
        broker.cluster.map(Lane::Cluster, shrink).await;
        let (client, mut expected, lateness) = (client(), BTreeMap::new(), Duration::from_secs(3));
        let latency = Duration::from_millis(5);
        set_faults(StoreFaults { latency, lost_reply_ppm: 20_000, late_ppm: 20_000, lateness, ..Default::default() });
        churn(&client, 200, 120, &mut expected).await;
        rt::sleep(Duration::from_secs(20)).await;
        set_faults(StoreFaults { latency, ..Default::default() });
        until_only(&client, &expected).await;
    });
}

#[test]
fn retention_and_compaction_share_a_tier() {
    with_broker(async |broker| {
        broker
            .create("t", 1, &[COMPACTED, &[("cleanup.policy", "compact,delete"), ("retention.bytes", "8000")]].concat())
            .await;
        let client = client();
        for key in 0..300 {
            put(&client, &(key / 2).to_string(), Some("v")).await;
            rt::sleep(Duration::from_millis(30)).await;
        }
        until("retention has deleted objects", async || offsets(broker).await[0] > 0 && stored_bytes() < 16_000).await;
        assert!(broker.at_owner("t", 0, |it| it.remote().bytes()).await >= 4000);
        assert_eq!(inspection::verify_all(&client).await.problems, [""; 0]);
    });
}

#[test]
fn old_keys_expire_while_other_keys_are_written() {
    with_one_broker(async |broker| {
        broker
            .create("t", 1, &[COMPACTED, &[("cleanup.policy", "compact,delete"), ("retention.ms", "20000")]].concat())
            .await;
        let client = client();
        put(&client, "once", Some("v")).await;
        until("the old key has expired", async || {
            put(&client, "often", Some("v")).await;
            rt::sleep(Duration::from_secs(1)).await;
            offsets(broker).await[0] > 0
        })
        .await;
    });
}

#[test]
fn a_damaged_object_stops_compaction_until_it_is_back() {
    with_one_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let (client, mut expected) = (client(), BTreeMap::new());
        for key in 0..100 {
            put(&client, &key.to_string(), Some("v")).await;
            expected.insert(key.to_string(), "v".to_owned());
        }
        let state = async || {
            broker.at_owner("t", 0, |it| it.remote().root().map(|root| root.compaction()).unwrap_or_default()).await
        };
        until("all records are compacted", async || state().await.clean_below.0 == 100).await;
        rt::sleep(Duration::from_secs(5)).await;
        let own = format!("topics/{:032x}/", broker.target("t", 0).topic.0);
        let last = objects().into_iter().rfind(|name| name.starts_with(&own)).unwrap();
        let sound = with_store(|store| store.objects().remove(&last).unwrap());
        churn(&client, 10, 5, &mut expected).await;
        until("a pass has failed", async || !client.describe_health(None).await.unwrap().unwrap().findings.is_empty())
            .await;
        let steps = state().await.steps;
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(state().await.steps, steps);
        with_store(|store| store.objects().insert(last, sound));
        until_only(&client, &expected).await;
    });
}

/// Deletes a key whose value is in a batch that the machine can read, but not rewrite. Then lets
/// `remove` take this batch away, and waits for the expiry of the tombstone.
fn delete_in_skipped_batch(earlier_records: i64, remove: impl AsyncFnOnce(Broker) + 'static) {
    let main = async move || {
        let broker = Broker::start(STORE).await;
        let settings = [("cleanup.policy", "compact,delete"), ("retention.ms", "-1"), ("max.message.bytes", "4000000")];
        broker.create("t", 1, &[COMPACTED, &settings].concat()).await;
        alter("t", &[("min.cleanable.dirty.ratio", "0")]).await.unwrap();
        let (client, large) = (client(), "v".repeat(2 << 20));
        for _ in 0..earlier_records {
            put(&client, "often", Some("v")).await;
        }
        let pairs = [("deleted".into(), Some("v".into())), ("large".into(), Some(large))];
        client.produce("t", 0, keyed(&pairs).build(), Acks::All).await.unwrap();
        put(&client, "deleted", None).await;
        let keys = async || read_all(&client).await.into_iter().map(|(_, key, _)| key).collect::<Vec<_>>();
        for _ in 0..3 {
            put(&client, "often", Some("v")).await;
            rt::sleep(Duration::from_secs(15)).await;
            assert_eq!(keys().await, ["deleted", "large", "deleted", "often"]);
        }
        until_only_remote(broker, earlier_records + 6).await;
        let steps = async || broker.at_owner("t", 0, |it| it.remote().root().unwrap().compaction().steps).await;
        let before = steps().await;
        rt::sleep(Duration::from_secs(30)).await;
        assert_eq!(steps().await, before, "no pass would change anything");

        remove(broker).await;
        until("the tombstone has expired", async || {
            rt::sleep(Duration::from_secs(1)).await;
            let clean_below = |it: &Partition| it.remote().root().unwrap().compaction().clean_below.0;
            broker.at_owner("t", 0, clean_below).await >= earlier_records + 6
                && with_store(|store| !store.objects().values().any(|it| it.windows(7).any(|it| it == b"deleted")))
        })
        .await;
    };
    Sim::new(1, SimConfig { shards: 1, memory: 16 << 20, ..SimConfig::default() }).run(main).finished();
}

#[test]
fn a_tombstone_stays_until_a_skipped_batch_with_its_value_is_deleted() {
    delete_in_skipped_batch(0, async |broker| {
        broker.at_owner("t", 0, |it| it.delete_records(Offset(2)).map(drop).unwrap()).await;
    });
}

#[test]
fn a_tombstone_stays_until_a_skipped_batch_with_its_value_is_superseded() {
    delete_in_skipped_batch(3, async |_| {
        let pairs = [("deleted".into(), None), ("large".into(), Some("v".into()))];
        client().produce("t", 0, keyed(&pairs).build(), Acks::All).await.unwrap();
    });
}

#[test]
fn records_from_before_tiering_leave_the_disk_together() {
    with_one_broker(async |broker| {
        broker.create("t", 1, &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "1000000")]).await;
        put(&client(), "a", Some("1")).await;
        alter("t", &[("remote.storage.enable", "true")]).await.unwrap();
        until_only_remote(broker, 1).await;
        assert_eq!(read_all(&client()).await.len(), 1);
    });
}

/// Otherwise one replica could upload a value, and the next one lack its tombstone.
#[test]
fn another_leader_begins_the_first_upload_of_a_compacted_topic_again() {
    on_three(STORE, async |trio| {
        let client = Client::new(ClientConfig {
            bootstrap: (1..=3).map(|id| format!("b{id}:{PORT}")).collect(),
            ..Default::default()
        });
        let configs = vec![("cleanup.policy".to_owned(), "compact".to_owned())];
        let topic = ailurus_client::admin::TopicSpec { name: "t".into(), partitions: 1, replicas: 3, configs };
        client.create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap();
        let mut expected = BTreeMap::new();
        churn(&client, 200, 50, &mut expected).await;
        set_faults(StoreFaults { latency: Duration::from_millis(300), ..Default::default() });
        let changes: Vec<_> = COMPACTED
            .iter()
            .chain(&TIERED[2..])
            .map(|(name, value)| ConfigUpdate::Set((*name).into(), (*value).into()))
            .collect();
        client.alter_configs(&Resource::Topic("t".into()), &changes, false).await.unwrap();
        let first = client.topic("t", false).await.unwrap().partitions[0].leader;
        let other = first % 3 + 1;
        let root = async || trio.look_at(other, "t", |it| (it.remote().root(), it.local_start().0)).await;
        until("a part is uploaded", async || root().await.0.is_some_and(|root| root.end().0 > 100)).await;
        let (Some(part), 0) = root().await else { panic!("records were deleted for a tentative list") };
        assert!(part.is_tentative());
        trio.kill(first);
        set_faults(StoreFaults::default());
        until("the list is complete", async || root().await.0.is_some_and(|root| !root.is_tentative())).await;
        assert_ne!(root().await.0.unwrap().compaction().source, part.compaction().source);
        until_only(&client, &expected).await;
    });
}

#[test]
fn an_object_with_emptied_batches_is_served_without_their_codec() {
    with_broker(async |broker| {
        crate::empty_batches::create_with_batches(broker, TIERED).await;
        until_only_remote(broker, 6).await;
        crate::empty_batches::check_batches(fetch_one(broker, &fetch(&[(0, 0)], 1)).await.records);
    });
}
