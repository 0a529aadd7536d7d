//! Tests that this version takes over whole data directories of earlier versions with all their
//! topics, settings and records (`testdata/v<n>`).
//!
//! `AILURUS_WRITE_CORPUS=1` writes the directory of the current version again.

#![allow(clippy::unwrap_used, reason = "a test")]
#![allow(clippy::disallowed_methods, reason = "testdata lies on the developer's disk, not on the simulated one")]

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::{
    Command, ConfigChange, ConfigResource, HowToAlter, MorePartitions, Reply, TopicRef,
};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::{ClusterOptions, ClusterShard, node};
use ailurus_model::{Acks, Offset, PartitionId};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, IsolationLevel, Partition};
use ailurus_record::{BatchBuilder, Limits, records, verify};
use ailurus_rt::sim::{Outcome, Sim, SimConfig};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::BrokerSettings;
use ailurus_storage::StorageConfig;

/// The version of the data directory that this program writes.
const VERSION: u32 = 5;

const PARTITIONS: i32 = 4;
const RECORDS: i64 = 40;

async fn boot() -> Sharded<ClusterShard> {
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    let (settings, storage) = (Arc::new(BrokerSettings::default()), StorageConfig::tiny("/data"));
    node::start(ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings,
        storage,
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    })
    .await
    .unwrap()
}

fn create(name: &str, partitions: i32) -> Command {
    let configs = [("retention.ms".to_owned(), "-1".to_owned())].into();
    let partitions = Some(partitions);
    Command::CreateTopics(vec![NewTopic { name: name.into(), partitions, configs, ..NewTopic::default() }])
}

/// Writes a directory with a topic that was extended, a deleted topic, a setting of the broker and
/// reserved producer ids.
async fn write() {
    let cluster = boot().await;
    let alter = HowToAlter::Replace(vec![("log.retention.ms".into(), Some("7000".into()))]);
    let more = MorePartitions { name: "kept".into(), count: PARTITIONS, assignments: None };
    for command in [
        create("gone", 2),
        create("kept", PARTITIONS - 1),
        Command::AlterConfigs(vec![ConfigChange { resource: ConfigResource::Broker(None), how: alter }]),
        Command::ReserveProducerIds(100),
        Command::DeleteTopics(vec![TopicRef::Name("gone".into())]),
        Command::CreatePartitions(vec![more]),
    ] {
        cluster.local().submit(command).await.unwrap();
    }
    assert!(cluster.local().until_led("kept", Duration::from_secs(60)).await);
    for partition in 0..PARTITIONS {
        for record in 0..RECORDS {
            append(cluster, partition, record).await;
        }
    }
    node::stop(cluster).await;
}

fn value(partition: i32, record: i64) -> String {
    format!("{record} in {partition} {}", "x".repeat(60))
}

/// Runs `ask` on the shard that owns the partition.
async fn at_owner<R: Send + 'static, F: Future<Output = R> + 'static>(
    cluster: Sharded<ClusterShard>,
    partition: i32,
    ask: impl FnOnce(Rc<Partition>) -> F + Send + 'static,
) -> R {
    let local = cluster.local();
    let target = local.state().topic("kept").unwrap().partition(PartitionId(partition));
    let owner = local.shard_of(target).unwrap();
    let ask = move |owner: Rc<ClusterShard>| async move { ask(owner.partition(target).unwrap()).await };
    cluster.on_async(owner, Lane::Kafka, ask).await
}

/// Appends a record, which must get its number as offset.
async fn append(cluster: Sharded<ClusterShard>, partition: i32, record: i64) {
    at_owner(cluster, partition, move |open| async move {
        let mut batch = BatchBuilder::new();
        batch.push(rt::unix_ms(), None, Some(value(partition, record).as_bytes()), &[]);
        let batch = verify(batch.build(), &Limits::PRODUCE).unwrap();
        match open.append(&batch, AppendAuthor::Client, rt::unix_ms()) {
            AppendOutcome::Appended(appended) => {
                assert_eq!(appended.receipt.base, Offset(record));
                open.until_acked(appended.receipt, Acks::All).await;
            }
            other => panic!("{other:?}"),
        }
    })
    .await;
}

async fn read_all(cluster: Sharded<ClusterShard>, partition: i32) -> Vec<String> {
    at_owner(cluster, partition, |open| async move {
        let (mut next, mut found) = (open.log_start(), Vec::new());
        while Some(next) < open.high_watermark() {
            for batch in
                open.read(next, IsolationLevel::ReadUncommitted, 3000, true).await.unwrap().ready().unwrap().batches
            {
                for record in records(&batch, &Limits::STORED).unwrap() {
                    let record = record.unwrap();
                    next = record.offset.next();
                    found.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap());
                }
            }
        }
        found
    })
    .await
}

/// Checks that everything from [`write`] is there, and `added` more records in each partition. Then
/// adds another record to each.
async fn check(added: i64) {
    let cluster = boot().await;
    let local = cluster.local();
    assert!(local.until_led("kept", Duration::from_secs(60)).await);
    let state = local.state().clone();
    assert_eq!(state.topics().map(|topic| &*topic.name).collect::<Vec<_>>(), ["kept"]);
    let topic = state.topic("kept").unwrap();
    assert_eq!(topic.configs["retention.ms"], "-1");
    assert_eq!(topic.partitions.len() as i32, PARTITIONS);
    assert_eq!(state.broker_configs(None)["log.retention.ms"], "7000");
    assert_eq!(local.submit(Command::ReserveProducerIds(10)).await.unwrap(), Reply::ProducerIds(100 + 10 * added));
    for partition in 0..PARTITIONS {
        let expected: Vec<String> = (0..RECORDS + added).map(|record| value(partition, record)).collect();
        assert_eq!(read_all(cluster, partition).await, expected, "partition {partition}");
        append(cluster, partition, RECORDS + added).await;
    }
    node::stop(cluster).await;
}

/// Replaces the identity file by one of version 1.
async fn forget_directory_id() {
    let path = Path::new("/data/node.properties");
    let text = String::from_utf8(rt::fs::read(path).await.unwrap()).unwrap();
    let lines = text.lines().filter(|line| !line.starts_with("version") && !line.starts_with("directory.id"));
    let text = format!("version = 1\n{}\n", lines.collect::<Vec<_>>().join("\n"));
    rt::fs::write_durably(path, text.as_bytes()).await.unwrap();
}

fn folder(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/v{version}"))
}

/// Returns all files below `dir` on the developer's disk.
fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).expect("the directory is there") {
        let path = entry.unwrap().path();
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push(path) }
    }
    files
}

/// Returns a machine with a directory of an earlier version, or of this one.
fn machine_with(version: u32, shards: u16) -> Sim {
    let mut sim = Sim::new(1, SimConfig { shards, ..SimConfig::default() });
    let root = folder(version);
    sim.run(move || async move {
        for path in files_below(&root) {
            let to = Path::new("/data").join(path.strip_prefix(&root).unwrap());
            rt::fs::create_dir_all(to.parent().unwrap()).await.unwrap();
            rt::fs::write_durably(&to, &std::fs::read(&path).unwrap()).await.unwrap();
        }
        // The new directories must be durable, too.
        rt::fs::sync_fs("/data".as_ref()).await.unwrap();
    })
    .finished();
    sim
}

/// The power may fail at any step of the first start with this version.
#[test]
fn an_interrupted_upgrade_loses_nothing() {
    const CRASHES: u64 = 12;
    // The directory was written with two shards. With three, the logs move at the same time.
    for shards in [2, 3] {
        let mut whole = machine_with(1, shards);
        let before = whole.steps();
        whole.run(|| async { _ = boot().await }).finished();
        let steps = whole.steps() - before;
        for crash in 1..=CRASHES {
            let mut sim = machine_with(1, shards);
            sim.crash_after(steps * crash / (CRASHES + 1));
            let outcome = sim.run(|| async { _ = boot().await });
            assert!(matches!(outcome, Outcome::Crashed), "{outcome:?} in crash {crash}, {shards} shards");
            sim.run(|| check(0)).finished();
            sim.crash();
            sim.run(|| check(1)).finished();
        }
    }
}

#[test]
fn directories_of_every_version_are_upgraded_with_all_data() {
    if std::env::var_os("AILURUS_WRITE_CORPUS").is_some() {
        write_corpus();
    }
    // No published program wrote version 2.
    for version in [1, 3, 4, VERSION] {
        for shards in 1..=3 {
            let mut sim = machine_with(version, shards);
            for life in 0..2 {
                sim.run(move || check(life)).finished();
            }
            // An operator may write a lost identity again, but does not know the directory id.
            sim.run(forget_directory_id).finished();
            sim.run(move || check(2)).finished();
        }
    }
}

fn write_corpus() {
    let mut sim = Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() });
    sim.run(|| async {
        write().await;
        let mut dirs = vec![PathBuf::from("/data")];
        while let Some(dir) = dirs.pop() {
            for entry in rt::fs::read_dir(&dir).await.unwrap() {
                let path = dir.join(&entry.name);
                if entry.is_dir {
                    dirs.push(path);
                    continue;
                }
                let bytes = rt::fs::read(&path).await.unwrap();
                if entry.name == "ailurus.lock" || bytes.iter().all(|byte| *byte == 0) {
                    continue;
                }
                let to = folder(VERSION).join(path.strip_prefix("/data").unwrap());
                std::fs::create_dir_all(to.parent().unwrap()).unwrap();
                std::fs::write(to, bytes).unwrap();
            }
        }
    })
    .finished();
}
