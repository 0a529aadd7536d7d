//! A batch waits for `min.insync.replicas` replicas if that is more than a majority.

use std::rc::Rc;

use ailurus_model::Acks;
use ailurus_partition::NotEnoughReplicasAfterAppend;
use ailurus_replica::AckOutcome;
use ailurus_rt::sim::DiskFaults;
use ailurus_settings::TopicConfig;

use super::cluster::{Cluster, MS, Net, Pending, Setup};
use super::records::Batch;

/// Returns a cluster in which a committed batch waits for its third copy, on a slow disk.
fn waiting() -> (Cluster, Pending<Result<(), NotEnoughReplicasAfterAppend>>) {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    let leader = cluster.partition(0, 0).unwrap();
    leader.set_config(Rc::new(TopicConfig { min_insync_replicas: 3, ..TopicConfig::clone(&leader.config()) }));
    cluster.world.disk(cluster.machine(2)).set_faults(DiskFaults { latency: 50 * MS, ..DiskFaults::default() });
    let receipt = cluster.append(0, 0, &Batch::plain(1));
    let outcome = cluster.run(0, 0, async move |partition| partition.until_acked(receipt, Acks::All).await);
    assert_eq!(outcome, AckOutcome::Acked);
    let copied = cluster.spawn(0, 0, async move |partition| partition.until_enough_copies(receipt, || 3).await);
    cluster.run_for(2 * MS);
    assert_eq!(copied.take(), None);
    (cluster, copied)
}

#[test]
fn the_last_copy_ends_the_wait() {
    let (mut cluster, copied) = waiting();
    assert_eq!(cluster.until_some(|_| copied.take()), Ok(()));
    cluster.isolate(2);
    cluster.restart(2);
    assert_eq!(cluster.replica(2, 0).log().end_offset().0, 1);
}

#[test]
fn the_wait_fails_when_the_replica_is_out_of_sync() {
    let (mut cluster, copied) = waiting();
    cluster.isolate(2);
    assert_eq!(cluster.until_some(|_| copied.take()), Err(NotEnoughReplicasAfterAppend));
    assert_eq!(cluster.leader(0), Some(0));
}

#[test]
fn the_wait_fails_when_the_leadership_ends() {
    let (mut cluster, copied) = waiting();
    cluster.isolate(0);
    cluster.on(0, 0, |partition| partition.replica().resign()).unwrap();
    assert_eq!(cluster.until_some(|_| copied.take()), Err(NotEnoughReplicasAfterAppend));
}

/// An error would make the producer send a batch again that is in the log.
#[test]
fn a_partition_leaves_its_shard_only_after_the_wait() {
    let (mut cluster, copied) = waiting();
    assert!(cluster.run(0, 0, async |partition| partition.leave(async {}).await.is_some()));
    assert_eq!(cluster.until_some(|_| copied.take()), Ok(()));
}
