//! Tiered storage on one broker: what clients see, and what happens in the store. The simulator has
//! the clusters and the random faults.

mod compaction;
mod damage;
mod inspection;
#[path = "../../../../storage/tests/storage/logged.rs"]
mod logged;
mod mistakes;
mod overtaken;
mod rebuild;
mod restore;
mod resumption;
mod schemas;
mod sweeps;
mod uploads;

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientConfig, TransactionProtocol, TransactionalConfig, TransactionalProducer};
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::Command;
use ailurus_model::{Acks, FormatLevel, Offset, Term};
use ailurus_partition::{Partition, PartitionUpload, TierEntry};
use ailurus_record::{BatchBuilder, Batches};
use ailurus_rt::sim::{Dice, DiskFaults, Sim, SimConfig, StoreFaults, with_disk, with_store};
use ailurus_rt::{self as rt, Lane, ObjectStoreError};
use ailurus_tier::ObjectName;
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::{FetchRequest, PartitionData};
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use bytes::Bytes;

use super::fetch::fetch;
use super::share_member::{ACCEPT, Member, REJECT, shown};
use super::{Broker, PORT, dead_letters};

type Settings = &'static [(&'static str, &'static str)];

const STORE: Settings = &[
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "1000"),
    ("remote.storage.sweep.interval.ms", "500"),
    ("log.remote.delete.delay.ms", "0"),
    ("log.retention.check.interval.ms", "200"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];
/// A topic that keeps everything, and nothing on the disk that is uploaded.
const TIERED: Settings = &[("remote.storage.enable", "true"), ("retention.ms", "-1"), ("local.retention.bytes", "0")];

const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING: i64 = -6;

fn with_broker(test: impl AsyncFn(Broker) + Copy + 'static) {
    (0..2).for_each(|seed| with_seed(seed, test));
}

/// Like [`with_broker`], with further settings.
fn with_broker_and(settings: Settings, test: impl AsyncFn(Broker) + Copy + 'static) {
    (0..2).for_each(|seed| drop(restore::live(seed, settings, &Default::default(), test)));
}

/// Like [`with_broker`], for a test that takes long.
fn with_one_broker(test: impl AsyncFn(Broker) + Copy + 'static) {
    with_seed(1, test);
}

fn with_seed(seed: u64, test: impl AsyncFn(Broker) + Copy + 'static) {
    let main = async move || {
        set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() });
        test(Broker::start(STORE).await).await;
    };
    Sim::new(seed, SimConfig { shards: 1 + seed as u16, ..SimConfig::default() }).run(main).finished();
}

fn client() -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("localhost:{PORT}")], ..ClientConfig::default() })
}

fn set_faults(faults: StoreFaults) {
    with_store(|store| store.set_faults(faults));
}

/// Returns the names of the objects with records.
fn objects() -> Vec<String> {
    with_store(|store| store.objects().keys().filter(|name| ObjectName::parse(name).is_some()).cloned().collect())
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = rt::now() + Duration::from_secs(60);
    while !condition().await {
        assert!(rt::now() < deadline, "not in time: {what}");
        rt::sleep(Duration::from_millis(200)).await;
    }
}

fn batch(timestamps: &[i64]) -> BatchBuilder {
    let mut batch = BatchBuilder::new();
    timestamps.iter().for_each(|time| _ = batch.push(*time, None, Some(&[7; 100]), &[]));
    batch
}

/// Appends `count` batches of two records to the first partition of `t`.
async fn fill(count: usize) {
    let client = client();
    for _ in 0..count {
        client.produce("t", 0, batch(&[rt::unix_ms(); 2]).build(), Acks::All).await.unwrap();
    }
}

/// Returns the offset, the timestamp and the epoch that ListOffsets finds in the first partition.
async fn find(broker: Broker, topic: &str, timestamp: i64) -> (i64, i64, i32) {
    let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.into(), partitions }];
    let response = broker.call(11, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }).await;
    let found = &response.topics[0].partitions[0];
    assert_eq!(found.error_code, ErrorCode::None);
    (found.offset, found.timestamp, found.leader_epoch)
}

async fn offsets(broker: Broker) -> [i64; 4] {
    let offset = async |special| find(broker, "t", special).await.0;
    [offset(EARLIEST).await, offset(EARLIEST_LOCAL).await, offset(LATEST_TIERED).await, offset(EARLIEST_PENDING).await]
}

async fn until_only_remote(broker: Broker, end: i64) {
    until("the disk has no record", async || find(broker, "t", EARLIEST_LOCAL).await.0 == end).await;
}

/// Waits until a manifest has the list of the first partition of `t`.
async fn until_saved(broker: Broker) {
    until("the list is saved", async || !broker.at_owner("t", 0, |it| it.remote().is_unsaved()).await).await;
}

async fn fetch_one(broker: Broker, request: &FetchRequest) -> PartitionData {
    broker.call(12, request).await.responses.remove(0).partitions.remove(0)
}

fn base_offsets(data: &PartitionData) -> Vec<i64> {
    assert_eq!(data.error_code, ErrorCode::None);
    let bytes = data.records.as_ref().map(|records| records.to_bytes()).unwrap_or_default();
    Batches::new(&bytes).map(|batch| batch.unwrap().0.base_offset).collect()
}

/// Checks that fetches return each batch of `fill` with an offset in `range`.
async fn check_readable(broker: Broker, range: std::ops::Range<i64>) {
    let mut next = range.start;
    while next < range.end {
        for base in base_offsets(&fetch_one(broker, &fetch(&[(0, next)], 1)).await) {
            assert_eq!(base, next - next % 2);
            next = base + 2;
        }
    }
}

async fn alter(topic: &str, settings: &[(&str, &str)]) -> Result<(), String> {
    let changes: Vec<_> =
        settings.iter().map(|(name, value)| ConfigUpdate::Set((*name).into(), (*value).into())).collect();
    client().alter_configs(&Resource::Topic(topic.into()), &changes, false).await.map_err(|error| error.to_string())
}

/// Replaces the only replica of each partition of `topic` by an empty one.
async fn lose_replicas(broker: Broker, topic: &str) {
    let cluster = broker.cluster.local();
    let lost = cluster.state().topic(topic).unwrap().iter().map(|(id, placed)| (id, placed.replicas[0].id)).collect();
    cluster.submit(Command::RenewReplicas(lost)).await.unwrap();
}

async fn delete_before(topic: &str, offset: i64) {
    for (_, start) in client().delete_records(&[((topic.to_owned(), 0), offset)].into()).await.unwrap() {
        assert_eq!(start.unwrap(), offset);
    }
}

#[test]
fn an_existing_topic_is_tiered_paused_and_made_local_again() {
    with_broker(async |broker| {
        broker.create("t", 1, &[("retention.ms", "-1")]).await;
        fill(100).await;
        assert_eq!(offsets(broker).await, [0, 0, -1, -1]);
        alter("t", TIERED).await.unwrap();
        until_only_remote(broker, 200).await;
        assert_eq!(offsets(broker).await, [0, 200, 199, 200]);

        alter("t", &[("remote.log.copy.disable", "true"), ("local.retention.bytes", "-2")]).await.unwrap();
        fill(50).await;
        rt::sleep(Duration::from_secs(5)).await;
        assert_eq!(offsets(broker).await, [0, 200, 199, 200]);
        check_readable(broker, 0..300).await;

        alter("t", &[("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")]).await.unwrap();
        until("the objects are deleted", async || objects().is_empty()).await;
        assert_eq!(offsets(broker).await, [200, 200, -1, -1]);
        assert_eq!(fetch_one(broker, &fetch(&[(0, 199)], 1)).await.error_code, ErrorCode::OffsetOutOfRange);
        check_readable(broker, 200..300).await;
    });
}

#[test]
fn searches_by_time_find_the_same_as_in_a_local_topic() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        broker.create("local", 1, &[("retention.ms", "-1")]).await;
        let (client, mut dice) = (client(), Dice::new(1));
        for number in 0..120 {
            // The largest timestamp is in a batch of which DeleteRecords removes only a part.
            let times = if number == 20 { [9000, 50] } else { [0, 0].map(|_| 10 * number + dice.below(200) as i64) };
            for topic in ["t", "local"] {
                client.produce(topic, 0, batch(&times).build(), Acks::All).await.unwrap();
            }
            if number == 100 {
                until_only_remote(broker, 202).await;
                alter("t", &[("local.retention.bytes", "-2")]).await.unwrap();
            }
        }
        for start in [0, 41, 150, 230] {
            delete_before("t", start).await;
            delete_before("local", start).await;
            for time in (0..1500).step_by(37).chain([9000, 9001, EARLIEST, MAX_TIMESTAMP]) {
                assert_eq!(find(broker, "t", time).await, find(broker, "local", time).await, "{time} from {start} on");
            }
        }
    });
}

#[test]
fn leader_epochs_end_where_they_did_on_the_disk() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        let target = broker.target("t", 0);
        let elect = async move |cluster: Rc<ClusterShard>| {
            let partition = cluster.partition(target).unwrap();
            let ended = partition.leader_epoch();
            partition.resign();
            partition.lead().await.unwrap();
            ended
        };
        let mut epochs = Vec::new();
        for _ in 0..3 {
            fill(10).await;
            let shard = broker.cluster.local().shard_of(target).unwrap();
            epochs.push(broker.cluster.on_async(shard, Lane::Cluster, elect).await);
        }
        fill(10).await;
        until_only_remote(broker, 80).await;
        assert_eq!(find(broker, "t", EARLIEST).await, (0, -1, epochs[0].0));
        for (Term(leader_epoch), end) in epochs.into_iter().zip([20, 40, 60]) {
            let partitions = vec![OffsetForLeaderPartition { leader_epoch, current_leader_epoch: -1, partition: 0 }];
            let topics = vec![OffsetForLeaderTopic { topic: "t".into(), partitions }];
            let response = broker.call(4, &OffsetForLeaderEpochRequest { topics, ..Default::default() }).await;
            let found = &response.topics[0].partitions[0];
            assert_eq!((found.leader_epoch, found.end_offset), (leader_epoch, end));
        }
    });
}

#[test]
fn only_decided_transactions_are_uploaded_and_aborted_ones_stay_hidden() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        let config =
            TransactionalConfig { id: "p".into(), timeout: Duration::from_secs(60), version: TransactionProtocol::V2 };
        let mut producer = TransactionalProducer::start(client(), config).await.unwrap();
        for commits in [false, true, false] {
            let start = offsets(broker).await[3];
            for _ in 0..30 {
                producer.send(&("t".to_owned(), 0), batch(&[rt::unix_ms()])).await.unwrap();
            }
            rt::sleep(Duration::from_secs(4)).await;
            assert_eq!(offsets(broker).await[3], start);
            if commits {
                producer.commit().await.unwrap()
            } else {
                producer.abort().await.unwrap()
            }
            until_only_remote(broker, start + 31).await;
        }
        for offset in 0..93 {
            let data = fetch_one(broker, &FetchRequest { isolation_level: 1, ..fetch(&[(0, offset)], 1) }).await;
            let begins_aborted = data.aborted_transactions.iter().flatten().any(|it| it.first_offset == offset);
            assert_eq!(base_offsets(&data)[0], offset);
            assert_eq!(begins_aborted, (0..30).contains(&offset) || (62..92).contains(&offset), "at {offset}");
        }
    });
}

#[test]
fn a_share_group_skips_no_record_of_the_store() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(40).await;
        until_only_remote(broker, 80).await;
        let mut member = Member::at("localhost", "a").await;
        member.configure("share.auto.offset.reset", "earliest").await;
        member.join().await;
        for offset in 0..80 {
            let request =
                ailurus_wire::share_fetch::ShareFetchRequest { max_wait_ms: 30_000, min_bytes: 1, ..member.request(1) };
            let begun = rt::now();
            assert_eq!(shown(&member.call(2, &request).await), format!("0:{offset}-{offset}#1"));
            assert!(begun.elapsed() < Duration::from_secs(5), "the arrival of a block ends the wait");
            assert_eq!(member.acknowledge(&[(offset, offset, ACCEPT)]).await, ErrorCode::None);
        }
    });
}

#[test]
fn dead_letters_get_their_records_from_the_store() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        let mut member = dead_letters::join().await;
        for first in (0..40).step_by(2) {
            fill(1).await;
            assert_eq!(member.poll(2, Duration::from_secs(5)).await, format!("0:{first}-{}#1", first + 1));
            assert_eq!(member.acknowledge(&[(first, first + 1, REJECT)]).await, ErrorCode::None);
        }
        until_only_remote(broker, 40).await;
        broker.create(dead_letters::QUEUE, 1, &[dead_letters::ENABLED]).await;
        dead_letters::until_finished(&member).await;
        let values: Vec<_> = dead_letters::letters(&member, 0).await.into_iter().map(|letter| letter.value).collect();
        assert_eq!(values, vec![Some(Bytes::from_static(&[7; 100])); 40]);
    });
}

#[test]
fn deleted_records_and_topics_leave_the_store() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(200).await;
        until_only_remote(broker, 400).await;
        let before = objects().len();
        delete_before("t", 301).await;
        assert_eq!(fetch_one(broker, &fetch(&[(0, 300)], 1)).await.error_code, ErrorCode::OffsetOutOfRange);
        until("old objects are deleted", async || objects().len() < before / 2).await;
        check_readable(broker, 301..400).await;

        alter("t", &[("retention.ms", "1000")]).await.unwrap();
        until("all objects have expired", async || objects().is_empty()).await;
        assert_eq!(offsets(broker).await, [400, 400, -1, 400]);
        alter("t", &[("retention.ms", "-1")]).await.unwrap();
        fill(20).await;
        until_only_remote(broker, 440).await;
        check_readable(broker, 400..440).await;

        client().delete_topics(&["t".into()]).await.unwrap();
        until("the topic's objects are deleted", async || objects().is_empty()).await;
    });
}

#[test]
fn a_store_that_refuses_costs_no_record_and_retention_counts_only_listed_bytes() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        let batch_bytes = batch(&[0; 2]).build().len() as i64;
        alter("t", &[("retention.bytes", &(100 * batch_bytes).to_string())]).await.unwrap();
        fill(40).await;
        until_only_remote(broker, 80).await;
        for faults in [
            StoreFaults { outage: Some(ObjectStoreError::Denied("403".into())), ..Default::default() },
            StoreFaults { lost_reply_ppm: 1_000_000, ..Default::default() },
        ] {
            set_faults(faults);
            fill(20).await;
            rt::sleep(Duration::from_secs(60)).await;
            assert_eq!(offsets(broker).await, [0, 80, 79, 80]);
        }
        assert!(with_store(|store| store.counts().puts) < 60, "failed writes are repeated with pauses");
        set_faults(StoreFaults::default());
        fill(120).await;
        until_only_remote(broker, 400).await;
        until("retention has deleted records", async || offsets(broker).await[0] > 160).await;
        rt::sleep(Duration::from_secs(5)).await;
        let start = offsets(broker).await[0];
        assert!(start <= 200, "the records from {start} on are fewer than retention.bytes");
        check_readable(broker, start..400).await;
    });
}

#[test]
fn a_slow_store_delays_no_local_records_of_the_same_fetch() {
    with_broker(async |broker| {
        broker.create("t", 2, TIERED).await;
        fill(40).await;
        until_only_remote(broker, 80).await;
        set_faults(StoreFaults { latency: Duration::from_secs(3600), ..Default::default() });
        let begun = rt::now();
        broker.produce("t", 1, &[(None, b"local")]).await;
        let response = broker.call(12, &fetch(&[(0, 0), (1, 0)], 1)).await;
        let found: Vec<_> = response.responses[0].partitions.iter().map(base_offsets).collect();
        assert!(found == [vec![], vec![0]] && begun.elapsed() < Duration::from_secs(1), "{found:?}");
    });
}

#[test]
fn one_fetch_reads_each_partition_with_one_request_and_keeps_its_limit() {
    // A sweep would read manifests meanwhile.
    with_broker_and(restore::NO_SWEEPS, async |broker| {
        broker.create("t", 6, TIERED).await;
        for partition in (0..6).rev() {
            broker.produce("t", partition, &[(None, &[7; 200])]).await;
        }
        until_only_remote(broker, 1).await;
        rt::sleep(Duration::from_secs(5)).await;
        let latency = Duration::from_secs(1);
        set_faults(StoreFaults { latency, ..Default::default() });
        let (all, gets) =
            (Vec::from_iter((0..6).map(|partition| (partition, 0))), || with_store(|it| it.counts().gets));
        let (request, begun, before) = (FetchRequest { isolation_level: 1, ..fetch(&all, 1) }, rt::now(), gets());
        let batches = async |request: &FetchRequest| {
            broker.call(12, request).await.responses[0].partitions.iter().flat_map(base_offsets).count()
        };
        until("a fetch has all partitions", async || batches(&request).await == 6).await;
        assert!(begun.elapsed() < 2 * latency && gets() - before == 6, "{} reads", gets() - before);
        assert_eq!(batches(&FetchRequest { max_bytes: 600, ..request.clone() }).await, 2);
    });
}

#[test]
fn a_missing_or_damaged_object_is_an_error_for_its_offsets_alone() {
    let damages: [fn(Bytes) -> Option<Bytes>; 2] = [|_| None, |sound| Some(sound.iter().map(|byte| !byte).collect())];
    for damage in damages {
        with_broker(async move |broker| {
            broker.create("t", 1, TIERED).await;
            fill(100).await;
            until_only_remote(broker, 200).await;
            rt::sleep(Duration::from_secs(5)).await;
            let first = objects().into_iter().find(|name| name.starts_with("topics/")).unwrap();
            with_store(|store| {
                let damaged = damage(store.objects().remove(&first).unwrap());
                store.objects().extend(damaged.map(|bytes| (first, bytes)));
            });
            assert_eq!(fetch_one(broker, &fetch(&[(0, 0)], 1)).await.error_code, ErrorCode::CorruptMessage);
            check_readable(broker, 60..200).await;
        });
    }
}

#[test]
fn slow_partitions_share_objects() {
    with_broker(async |broker| {
        broker.create("t", 30, TIERED).await;
        for _ in 0..3 {
            for partition in 0..30 {
                broker.produce("t", partition, &[(None, b"v")]).await;
            }
            rt::sleep(Duration::from_secs(2)).await;
        }
        assert_eq!(offsets(broker).await[2], 2);
        let (puts, shared) = (with_store(|store| store.counts().puts), objects());
        assert!(shared.len() <= 15 && shared.iter().all(|name| name.starts_with("shared/")), "{shared:?}");
        assert!(puts <= 2 * 16 + 6, "{puts} writes, of which manifests should be at most half");
    });
}

#[test]
fn the_place_of_another_cluster_is_never_changed() {
    with_broker(async |broker| {
        let theirs = ["owner/0000000000000000000000000000000a", "shared/0000000000000000000000000000000b"];
        with_store(|store| store.objects().extend(theirs.map(|name| (name.to_owned(), Bytes::from("x")))));
        broker.create("t", 1, TIERED).await;
        fill(40).await;
        rt::sleep(Duration::from_secs(30)).await;
        assert_eq!(with_store(|store| Vec::from_iter(store.objects().keys().cloned())), theirs);
        assert_eq!(offsets(broker).await, [0, 0, -1, 0]);
    });
}

#[test]
fn settings_are_checked_together() {
    with_broker(async |broker| {
        broker.create("t", 1, &[("remote.storage.enable", "true"), ("retention.ms", "1000")]).await;
        for (settings, refusal) in [
            (&[("remote.storage.enable", "false")][..], "remote.log.delete.on.disable=true"),
            (&[("local.retention.ms", "1001")], "keeps more than retention.ms (1000)"),
            (&[("local.retention.ms", "-1")], "keeps more than retention.ms (1000)"),
            (&[("retention.bytes", "5"), ("local.retention.bytes", "6")], "keeps more than retention.bytes (5)"),
            (&[("remote.log.copy.disable", "true"), ("local.retention.ms", "5")], "must be -2 or equal"),
            (&[("remote.copy.lag.ms", "1001")], "more than the local retention (1000)"),
        ] {
            let error = alter("t", settings).await.unwrap_err();
            assert!(error.contains(refusal), "{settings:?}: {error}");
        }
        client().find_coordinator("g").await.unwrap();
        assert!(alter("__consumer_offsets", &TIERED[..1]).await.unwrap_err().contains("internal topic"));
    });
}

#[test]
fn tiering_needs_a_store_and_the_second_level() {
    for (settings, level, refusal) in [
        (&[][..], FormatLevel::NEWEST, "no remote.storage.url"),
        (STORE, FormatLevel::FIRST, "cluster upgrade finalize"),
    ] {
        let main = async move || {
            let broker = Broker::try_start("localhost", settings, None, level).await.unwrap();
            broker.create("t", 1, &[]).await;
            alter("t", TIERED).await.unwrap_err()
        };
        let error = Sim::new(1, SimConfig::default()).run(main).finished();
        assert!(error.contains(refusal), "{error}");
    }
}

#[test]
fn a_lost_shared_object_stops_no_upload() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        for end in [2, 4] {
            let before = objects();
            fill(1).await;
            until_only_remote(broker, end).await;
            with_store(|store| {
                store.objects().retain(|name, _| end == 2 || !name.starts_with("shared/") || before.contains(name))
            });
        }
        fill(100).await;
        rt::sleep(Duration::from_secs(60)).await;
        until_only_remote(broker, 204).await;
        assert_eq!(base_offsets(&fetch_one(broker, &fetch(&[(0, 0)], 1)).await), [0]);
        assert_eq!(fetch_one(broker, &fetch(&[(0, 2)], 1)).await.error_code, ErrorCode::CorruptMessage);
        check_readable(broker, 4..204).await;
    });
}

#[test]
fn searches_by_time_in_a_store_that_hangs_end_together() {
    with_broker(async |broker| {
        broker.create("t", 3, TIERED).await;
        for partition in [1, 2, 0] {
            broker.produce("t", partition, &[(None, b"v")]).await;
        }
        rt::sleep(Duration::from_secs(5)).await;
        set_faults(StoreFaults { latency: Duration::from_secs(3600), ..Default::default() });
        let one = |partition_index| ListOffsetsPartition { partition_index, timestamp: 0, ..Default::default() };
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions: (0..3).map(one).collect() }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let response = rt::timeout(Duration::from_secs(25), broker.call(9, &request)).await.unwrap();
        let errors = Vec::from_iter(response.topics[0].partitions.iter().map(|found| found.error_code));
        assert_eq!(errors, [ErrorCode::KafkaStorageError; 3]);
    });
}

#[test]
fn uploaded_records_leave_a_disk_before_it_is_full() {
    with_broker(async |broker| {
        broker.create("t", 1, &TIERED[..2]).await;
        fill(100).await;
        until("all records are uploaded", async || offsets(broker).await == [0, 0, 199, 200]).await;
        with_disk(|disk| disk.set_faults(DiskFaults { space: Some(disk.used() + (128 << 10)), ..Default::default() }));
        until_only_remote(broker, 200).await;
        assert!(!broker.cluster.local().storage().is_full());
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn retention_that_passes_a_paused_tier_leaves_no_gap() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(10).await;
        until_only_remote(broker, 20).await;
        let paused = [("remote.log.copy.disable", "true"), ("local.retention.bytes", "-2"), ("segment.bytes", "1000")];
        alter("t", &paused).await.unwrap();
        fill(100).await;
        alter("t", &[("retention.bytes", "10000")]).await.unwrap();
        until("retention has passed the tier", async || {
            let local_start = find(broker, "t", EARLIEST_LOCAL).await.0;
            assert!(local_start == 20 || find(broker, "t", EARLIEST).await.0 >= local_start);
            local_start > 20
        })
        .await;
        until("the empty list starts where the log does", async || {
            let is_aligned =
                |it: &Partition| TierEntry::committed(it.replica()).is_some_and(|tier| tier.start == it.local_start());
            broker.at_owner("t", 0, is_aligned).await
        })
        .await;
        until("the objects are deleted", async || objects().is_empty()).await;
    });
}

#[test]
fn a_cursor_reads_from_the_store_up_to_its_end() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(3).await;
        until_only_remote(broker, 6).await;
        let target = broker.target("t", 0);
        let follow = async move |cluster: Rc<ClusterShard>| {
            let (partition, mut ends) = (cluster.partition(target).unwrap(), Vec::new());
            let mut cursor = partition.follow(Offset(0)..Offset(4));
            while !cursor.remaining().is_empty() {
                match cursor.advance(1 << 20).await.unwrap().ready() {
                    Some(batches) => ends.extend(batches.iter().map(|batch| batch.header.next_offset().0)),
                    None => rt::sleep(Duration::from_millis(10)).await,
                }
            }
            ends
        };
        let owner = broker.cluster.local().shard_of(target).unwrap();
        assert_eq!(broker.cluster.on_async(owner, Lane::Cluster, follow).await, [2, 4]);
    });
}

#[test]
fn an_object_is_needed_while_it_is_written() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(1).await;
        until_only_remote(broker, 2).await;
        until_saved(broker).await;
        let (target, name) = (broker.target("t", 0), ObjectName::Shared(1));
        let check = async move |cluster: Rc<ClusterShard>| {
            let (partition, names) = (cluster.partition(target).unwrap(), [name].into());
            let upload = PartitionUpload::begin(&partition).unwrap();
            upload.announce(name);
            assert_eq!(partition.remote().needed_objects(&names, 0).await, Some(vec![name]));
            drop(upload);
            assert_eq!(partition.remote().needed_objects(&names, 0).await, Some(Vec::new()));
        };
        broker.cluster.on_async(broker.cluster.local().shard_of(target).unwrap(), Lane::Cluster, check).await;
    });
}

#[test]
fn an_old_timestamp_does_not_expire_a_paused_tier() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(10).await;
        until_only_remote(broker, 20).await;
        let paused = [("remote.log.copy.disable", "true"), ("local.retention.bytes", "-2"), ("retention.ms", "30000")];
        alter("t", &paused).await.unwrap();
        client().produce("t", 0, batch(&[1, 1]).build(), Acks::All).await.unwrap();
        rt::sleep(Duration::from_secs(5)).await;
        assert_eq!(offsets(broker).await, [0, 20, 19, 20]);
        until("both tiers have expired", async || find(broker, "t", EARLIEST).await.0 == 22).await;
    });
}

/// An empty store is what a wrong URL shows, or a file system that is not mounted.
#[test]
fn objects_that_are_away_for_a_while_are_not_given_up() {
    for keeps_owner in [false, true] {
        with_broker(async move |broker| {
            broker.create("t", 1, TIERED).await;
            fill(1).await;
            until_only_remote(broker, 2).await;
            let is_away = |name: &String, _: &mut Bytes| !(keeps_owner && name.starts_with("owner/"));
            let away: Vec<_> = with_store(|store| store.objects().extract_if(.., is_away).collect());
            let error = if keeps_owner { ErrorCode::CorruptMessage } else { ErrorCode::KafkaStorageError };
            assert_eq!(fetch_one(broker, &fetch(&[(0, 0)], 1)).await.error_code, error);
            fill(100).await;
            rt::sleep(Duration::from_secs(if keeps_owner { 20 } else { 200 })).await;
            with_store(|store| store.objects().extend(away));
            until_only_remote(broker, 202).await;
            rt::sleep(Duration::from_secs(5)).await;
            check_readable(broker, 0..202).await;
        });
    }
}
