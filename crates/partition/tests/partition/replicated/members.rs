//! Replicas that are added, removed and replaced.

use ailurus_replica::ReplicaRole;
use ailurus_storage::{StorageConfig, StorageError};

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

#[test]
fn a_log_grows_from_one_member_and_leaves_its_founder() {
    for net in [Net::ByHand, Net::Rpc] {
        let mut cluster = Cluster::new(1, Setup { founders: 1, ..Setup::new(net) });
        cluster.produce(0, (0..30).map(Batch::plain));
        (1..3).for_each(|node| cluster.add_replica(node, 0));
        cluster.until(|cluster| cluster.reconcile(0, &[0, 1, 2]));
        // The entries with the members are deleted, so only checkpoints know them.
        cluster.produce(0, (30..60).map(Batch::plain));
        cluster.delete_records(0, 55);
        cluster.run_for(SECOND);
        (0..3).for_each(|node| cluster.restart(node));
        assert!(cluster.replicas(0).all(|(_, replica)| replica.members().voters.len() == 3));
        cluster.transfer(0, 0);
        cluster.until(|cluster| cluster.reconcile(0, &[2]));
        assert_eq!(cluster.replica(0, 0).role(), ReplicaRole::Follower);
        (0..2).for_each(|node| cluster.remove_replica(node, 0));
        cluster.restart(2);
        cluster.produce(0, [Batch::plain(60)]);
        assert_eq!(cluster.agreed(0).records.len(), 6);
    }
}

#[test]
fn a_replica_that_is_added_again_is_a_new_one() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.produce(0, (0..30).map(Batch::plain));
    cluster.until(|cluster| cluster.reconcile(0, &[0, 1]));
    let count = cluster.wire.borrow().sent.len();
    let replay = |cluster: &mut Cluster| {
        (0..count).for_each(|place| cluster.wire.borrow_mut().replay(place, cluster.world.now()));
        cluster.run_for(10 * MS);
    };
    cluster.add_replica(2, 0);
    replay(&mut cluster);
    cluster.restart(2);
    assert_eq!((cluster.replica(2, 0).next_offset().0, cluster.replica(2, 0).term().0), (0, 0));
    // The answers of the former replica do not count for the new one.
    cluster.isolate(2);
    for _ in 0..3 {
        cluster.reconcile(0, &[0, 1, 2]);
        replay(&mut cluster);
    }
    assert_eq!(cluster.replica(0, 0).members().learners, [cluster.voter(2, 0)]);
    assert!(cluster.has_reached("a row of a former replica is refused"));
    cluster.heal();
    cluster.until(|cluster| cluster.reconcile(0, &[0, 1, 2]));
    cluster.restart(2);
    assert_eq!(cluster.agreed(0).records.len(), 30);
}

#[test]
fn a_damaged_journal_costs_only_the_replicas_of_its_broker() {
    let mut cluster = Cluster::new(1, Setup { logs: 2, ..Setup::new(Net::Rpc) });
    (0..2).for_each(|log| cluster.produce(log, (0..4).map(|sequence| Batch::of(1, sequence))));
    cluster.crash(0);
    for file in cluster.files(0, "/data/journal/0".into()) {
        cluster.world.disk(cluster.machine(0)).flip_bit(file, 4096 + 20, 3).unwrap();
    }
    assert!(matches!(cluster.try_start(0), Err(StorageError::Corrupt { .. })));
    cluster.set_aside(0);
    for log in 0..2 {
        cluster.add_replica(0, log);
        cluster.until(|cluster| cluster.reconcile(log, &[0, 1, 2]));
        cluster.transfer(log, 0);
        cluster.produce(log, [Batch::of(1, 4)]);
        assert_eq!(cluster.agreed(log).records.len(), 5);
    }
}

/// Raft promises nothing in this case, but the other replicas have all entries.
#[test]
fn a_follower_whose_disk_has_gone_back_gets_its_entries_again() {
    // The entries stay in the leader's tail. From its segments, they would be copied in any case.
    let storage = StorageConfig { journal_file_bytes: 1 << 20, drain_idle: 60 * SECOND, ..StorageConfig::new("/data") };
    let mut cluster = Cluster::new(1, Setup { storage, ..Setup::new(Net::ByHand) });
    cluster.produce(0, (0..30).map(Batch::plain));
    cluster.run_for(3 * SECOND);
    cluster.crash(2);
    cluster.world.replace_disk(cluster.machine(2));
    cluster.start(2);
    assert_eq!(cluster.agreed(0).records.len(), 30);
    assert!(cluster.has_reached("a follower has lost flushed entries"));
}

#[test]
fn a_leader_on_a_crowded_shard_stays_active_for_a_follower_whose_disk_has_gone_back() {
    let replica =
        ailurus_replica::ReplicationConfig { crowded_replicas: 0, ..ailurus_replica::ReplicationConfig::tiny() };
    let mut cluster = Cluster::new(1, Setup { replica, ..Setup::new(Net::ByHand) });
    cluster.produce(0, (0..30).map(Batch::plain));
    cluster.run_for(3 * SECOND);
    cluster.crash(2);
    cluster.world.replace_disk(cluster.machine(2));
    cluster.start(2);
    assert_eq!(cluster.agreed(0).records.len(), 30);
}
