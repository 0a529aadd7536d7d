//! Tests that a broker continues with the data directory of an earlier version. The files below
//! `testdata/broker/v<n>` were written by a real broker on a real disk, which was stopped once and
//! then killed. `testdata/broker/write.sh` writes them again with a build of that version.

#![allow(clippy::unwrap_used, reason = "a test")]
#![allow(clippy::disallowed_methods, reason = "testdata lies on the developer's disk, not on the simulated one")]

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::{ClusterOptions, ClusterShard, node};
use ailurus_model::{Acks, Offset, PartitionId, Voter};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, IsolationLevel, Partition};
use ailurus_record::{BatchBuilder, Limits, records, verify};
use ailurus_replica::AckOutcome;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::BrokerSettings;
use ailurus_storage::StorageConfig;

fn packed(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/broker/v{version}"))
}

/// Copies the packed files to the simulated disk, each with the zeros at its end.
async fn unpack(version: u32) {
    let packed = packed(version);
    for line in std::fs::read_to_string(packed.join("sizes")).unwrap().lines() {
        let (size, path) = line.split_once(' ').unwrap();
        let mut bytes = std::fs::read(packed.join(path)).unwrap();
        bytes.resize(size.parse().unwrap(), 0);
        let to = Path::new("/data").join(path);
        rt::fs::create_dir_all(to.parent().unwrap()).await.unwrap();
        rt::fs::write_durably(&to, &bytes).await.unwrap();
    }
    // The new directories must be durable, too.
    rt::fs::sync_fs("/data".as_ref()).await.unwrap();
}

async fn boot() -> Sharded<ClusterShard> {
    let options = ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings: Arc::new(BrokerSettings::default()),
        storage: StorageConfig::new("/data"),
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    };
    let cluster = node::start(options).await.unwrap();
    assert!(cluster.local().until_led("events", Duration::from_secs(60)).await, "every partition is led again");
    cluster
}

async fn values(partition: &Partition) -> Vec<String> {
    let (mut next, mut values) = (Offset(0), Vec::new());
    while Some(next) < partition.high_watermark() {
        let read = partition.read(next, IsolationLevel::ReadUncommitted, 1 << 20, true).await.unwrap().ready().unwrap();
        for record in read.batches.iter().flat_map(|batch| records(batch, &Limits::STORED).unwrap()) {
            let record = record.unwrap();
            next = record.offset.next();
            values.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap());
        }
    }
    values
}

async fn produce(partition: &Partition, value: &str) {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(value.as_bytes()), &[]);
    let batch = verify(batch.build(), &Limits::PRODUCE).unwrap();
    let AppendOutcome::Appended(appended) = partition.append(&batch, AppendAuthor::Client, rt::unix_ms()) else {
        panic!("the batch is appended");
    };
    assert_eq!(partition.until_acked(appended.receipt, Acks::All).await, AckOutcome::Acked);
}

/// Checks that the partitions of the topic `events` have the records 0 to `next`, and appends
/// another one to each.
async fn check_and_produce(cluster: Sharded<ClusterShard>, next: usize) {
    let local = cluster.local();
    assert!(local.state().topic("gone").is_none(), "a deleted topic stays deleted");
    let topic = local.state().topic("events").unwrap().clone();
    for (index, target) in topic.iter().map(|(target, _)| target).enumerate() {
        assert_eq!(target.partition, PartitionId(index as i32));
        let check = move |owner: Rc<ClusterShard>| async move {
            let partition = owner.partition(target).unwrap();
            assert_eq!(values(&partition).await, (0..next).map(|n| format!("event {n}")).collect::<Vec<_>>());
            let log = partition.replica().log();
            assert_eq!(log.hard_state().vote, Some(Voter { node: owner.node(), replica: log.id().replica }));
            produce(&partition, &format!("event {next}")).await;
        };
        cluster.on_async(local.shard_of(target).unwrap(), Lane::Kafka, check).await;
    }
}

/// The second start has another number of shards, so that the journals are read by the other path,
/// too.
#[test]
fn a_broker_continues_with_the_files_of_version_1() {
    for (first, second) in [(2, 2), (2, 1), (1, 2)] {
        let config = |shards| SimConfig { shards, ..SimConfig::default() };
        let mut sim = Sim::new(1, config(first));
        sim.run(|| async {
            unpack(1).await;
            check_and_produce(boot().await, 25).await;
        })
        .finished();
        sim.crash();
        sim.set_shards(second);
        sim.run(|| async {
            let cluster = boot().await;
            check_and_produce(cluster, 26).await;
            node::stop(cluster).await;
        })
        .finished();
    }
}
