//! All replicas have one log start, which only rises (S21).

use ailurus_model::Offset;
use ailurus_partition::{DeletionRefusal, IsolationLevel, PartitionReadError};
use ailurus_replica::{ProgressEntry, ProgressKind};
use ailurus_rt::sim::DiskFaults;
use ailurus_storage::LogConfig;

use super::cluster::{Cluster, Net, SECOND, Setup};
use super::records::Batch;

/// Returns a cluster whose log has 30 records.
fn filled(setup: Setup) -> Cluster {
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, (0..30).map(Batch::plain));
    cluster.agreed(0);
    cluster
}

/// Lets all committed records expire on these brokers, or none.
fn expire(cluster: &mut Cluster, nodes: &[usize], expires: bool) {
    let config = LogConfig { delete: expires, retention_ms: Some(0), ..cluster.setup.log.clone() };
    for node in nodes {
        cluster.on(*node, 0, |partition| partition.replica().log().set_config(config.clone())).unwrap();
    }
}

/// Moves the log start of one replica without an entry, as releases with local retention do.
fn trim_alone(cluster: &mut Cluster, node: usize, start: i64) {
    cluster.run(node, 0, async move |partition| {
        let log = partition.replica().log();
        log.writer().set_log_start(log.start_at(Offset(start))).await.unwrap();
    });
}

fn start(cluster: &Cluster, node: usize) -> i64 {
    cluster.replica(node, 0).log_start().0
}

#[test]
fn a_replica_that_was_away_learns_what_has_expired() {
    let mut cluster = filled(Setup::new(Net::Rpc));
    cluster.crash(2);
    expire(&mut cluster, &[0, 1], true);
    cluster.until(|cluster| start(cluster, 0) == 30);
    expire(&mut cluster, &[0, 1], false);
    cluster.produce(0, [Batch::plain(30)]);
    cluster.start(2);
    cluster.transfer(0, 2);
    assert!(cluster.agreed(0).records.into_keys().eq([30]));
}

#[test]
fn a_follower_with_other_settings_deletes_nothing() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    expire(&mut cluster, &[1, 2], true);
    cluster.isolate(2);
    cluster.run_for(150 * SECOND);
    cluster.heal();
    assert_eq!(cluster.agreed(0).records.len(), 30);
}

#[test]
fn a_full_follower_with_other_settings_deletes_nothing() {
    let mut setup = Setup::new(Net::ByHand);
    setup.storage.min_free_bytes = 8 << 20;
    let mut cluster = filled(setup);
    cluster.world.disk(cluster.machine(2)).set_faults(DiskFaults { space: Some(4 << 20), ..DiskFaults::default() });
    cluster.run_for(SECOND);
    expire(&mut cluster, &[2], true);
    cluster.run_for(70 * SECOND);
    assert_eq!([0, 1, 2].map(|node| start(&cluster, node)), [0, 0, 0]);
}

#[test]
fn a_leader_without_a_majority_shows_no_start_that_could_be_lost() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    cluster.isolate(0);
    expire(&mut cluster, &[0], true);
    cluster.until(|cluster| cluster.leader(0).is_some_and(|leader| leader != 0));
    assert_eq!(start(&cluster, 0), 0);
}

#[test]
fn a_start_without_an_entry_reaches_a_new_replica() {
    for is_drained in [false, true] {
        let mut cluster = filled(Setup { founders: 1, ..Setup::new(Net::Rpc) });
        trim_alone(&mut cluster, 0, 3);
        cluster.restart(0);
        cluster.run_for(u32::from(is_drained) * SECOND);
        cluster.add_replica(1, 0);
        cluster.until(|cluster| cluster.reconcile(0, &[0, 1]));
        cluster.transfer(0, 1);
        assert!(cluster.agreed(0).records.into_keys().eq(3..30));
    }
}

#[test]
fn a_new_leader_serves_only_with_the_highest_start_of_its_majority() {
    for ahead in [1, 2] {
        let mut cluster = filled(Setup::new(Net::ByHand));
        trim_alone(&mut cluster, ahead, 20);
        cluster.crash(0);
        let leader = cluster.until_some(|cluster| cluster.leader(0));
        assert_eq!(start(&cluster, leader), 20);
        cluster.start(0);
        assert!(cluster.agreed(0).records.into_keys().eq(20..30));
    }
}

#[test]
fn followers_apply_retention_if_their_leader_keeps_it_to_itself() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    cluster.world.plant("apply retention on one replica alone");
    expire(&mut cluster, &[0, 1, 2], true);
    cluster.run_for(50 * SECOND);
    assert_eq!([0, 1, 2].map(|node| start(&cluster, node)), [30, 0, 0]);
    cluster.until(|cluster| [1, 2].map(|node| start(cluster, node)) == [30, 30]);
    assert!(cluster.has_reached("a follower applies retention because its leader does not"));
}

#[test]
fn retention_frees_the_disks_of_a_majority_that_is_full() {
    let mut setup = Setup::new(Net::Rpc);
    setup.storage.min_free_bytes = 8 << 20;
    let mut cluster = filled(setup);
    for node in [1, 2] {
        let full = DiskFaults { space: Some(4 << 20), ..DiskFaults::default() };
        cluster.world.disk(cluster.machine(node)).set_faults(full);
    }
    cluster.run_for(SECOND);
    // The entry of the deletion follows this batch, which no follower accepts.
    cluster.append(0, 0, &Batch::plain(30));
    expire(&mut cluster, &[0, 1, 2], true);
    let begun = cluster.world.now();
    cluster
        .until(|cluster| [1, 2].iter().all(|node| start(cluster, *node) == 30 && cluster.segments(*node).is_empty()));
    assert!(cluster.world.now() - begun < 10 * SECOND);
}

#[test]
fn files_are_removed_without_waiting_for_the_next_round_of_retention() {
    let mut setup = Setup::new(Net::ByHand);
    setup.storage.clean_interval = 3600 * SECOND;
    let mut cluster = filled(setup);
    cluster.produce(0, (30..90).map(Batch::plain));
    cluster.run_for(SECOND);
    let before = [0, 1, 2].map(|node| cluster.segments(node).len());
    cluster.delete_records(0, 85);
    cluster.until(|cluster| (0..3).all(|node| cluster.segments(node).len() < before[node]));
}

#[test]
fn a_majority_that_is_full_commits_the_entry_of_an_upload() {
    let mut setup = Setup::new(Net::Rpc);
    setup.storage.min_free_bytes = 8 << 20;
    let mut cluster = filled(setup);
    for node in [1, 2] {
        let full = DiskFaults { space: Some(4 << 20), ..DiskFaults::default() };
        cluster.world.disk(cluster.machine(node)).set_faults(full);
    }
    cluster.run_for(SECOND);
    // The entry follows this batch, which no follower accepts. Only its commit can free the disks.
    cluster.append(0, 0, &Batch::plain(30));
    cluster.run_for(SECOND);
    let kind = ProgressKind::Offload;
    let entry = ProgressEntry { kind, offsets: Some(Offset(0)..Offset(30)), payload: Default::default() };
    cluster.on(0, 0, |partition| partition.replica().propose_progress(entry).unwrap()).unwrap();
    cluster.until(|cluster| cluster.replica(0, 0).progress(kind).committed().is_some());
    cluster.append(0, 0, &Batch::plain(31));
    cluster.run_for(5 * SECOND);
    assert_eq!(cluster.replica(0, 0).committed_end(), Offset(31), "later batches are refused again");
}

/// The owner of the offload checks the uploaded copy before it deletes the local one.
#[test]
fn a_deferred_expiry_deletes_no_offloaded_record() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    let kind = ProgressKind::Offload;
    let entry = ProgressEntry { kind, offsets: Some(Offset(0)..Offset(30)), payload: Default::default() };
    cluster.replica(0, 0).defer_expiry();
    cluster.on(0, 0, |partition| partition.replica().propose_progress(entry).unwrap()).unwrap();
    cluster.until_caught_up(0);
    expire(&mut cluster, &[0, 1, 2], true);
    cluster.until(|cluster| cluster.replica(0, 0).deferred_start() == Some(Offset(30)));
    cluster.run_for(150 * SECOND);
    assert_eq!([0, 1, 2].map(|node| start(&cluster, node)), [0, 0, 0]);
}

#[test]
fn a_deletion_ends_at_the_high_watermark() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    cluster.append(0, 0, &Batch::plain(30));
    let mut delete = |offset| cluster.on(0, 0, |partition| partition.delete_committed_records(offset)).unwrap();
    for offset in [-2, 31, i64::MAX] {
        assert!(matches!(delete(Some(Offset(offset))), Err(DeletionRefusal::OutOfRange)), "{offset}");
    }
    delete(None).unwrap();
    cluster.until(|cluster| (0..3).all(|node| start(cluster, node) == 30));
    assert!(cluster.agreed(0).records.into_keys().eq([30]));
}

#[test]
fn offsets_before_and_after_the_log_of_a_leader_are_out_of_range() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    cluster.delete_records(0, 10);
    for from in [Offset(9), Offset(31)] {
        let read = cluster.run(0, 0, async move |one| one.read(from, IsolationLevel::ReadUncommitted, 1, true).await);
        assert!(matches!(read, Err(PartitionReadError::OutOfRange)), "offset {from}");
    }
}
