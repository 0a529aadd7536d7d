//! Changes of the leader, and the truncations that follow them.

use ailurus_model::{Acks, Offset};
use ailurus_partition::{AppendOutcome, AppendRefusal};
use ailurus_replica::{AckOutcome, ReplicaRole};
use ailurus_rt::sim::{DiskFaults, seeds};
use ailurus_storage::WriteCaching;

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

/// Waits until another broker than 0 leads.
fn successor(cluster: &mut Cluster) -> usize {
    cluster.until_some(|cluster| cluster.leader(0).filter(|leader| *leader != 0))
}

fn sequences(cluster: &Cluster, node: usize) -> Vec<(i64, i32)> {
    let producers = cluster.partition(node, 0).unwrap().describe_producers();
    producers.iter().map(|producer| (producer.producer_id, producer.last_sequence)).collect()
}

#[test]
fn a_truncation_rolls_back_producers_epochs_waiters_and_checkpoints() {
    // A follower is truncated by entries of the leader's tail, or by a copy of its segments.
    for (seed, count) in seeds(2).flat_map(|seed| [(seed, 1), (seed, 40)]) {
        let mut cluster = Cluster::new(seed, Setup::new(Net::ByHand));
        let term = cluster.replica(0, 0).term();
        cluster.produce(0, [Batch::of(1, 0)]);
        cluster.isolate(0);
        (1..8).for_each(|sequence| _ = cluster.append(0, 0, &Batch::of(1, sequence)));
        let lost = cluster.append(0, 0, &Batch::of(2, 0));
        let waiter = cluster.spawn(0, 0, async move |partition| partition.until_acked(lost, Acks::All).await);
        cluster.run(0, 0, async |partition| partition.replica().log().checkpointer().save_state().await);
        successor(&mut cluster);
        cluster.produce(0, (0..count).map(Batch::plain));
        assert_eq!(cluster.until_some(|_| waiter.take()), AckOutcome::Unknown);
        cluster.heal();
        assert_eq!(cluster.agreed(0).end, 1 + count as i64);
        assert_eq!(cluster.run(0, 0, async move |one| one.until_acked(lost, Acks::All).await), AckOutcome::Truncated);
        for _ in 0..2 {
            assert_eq!(sequences(&cluster, 0), [(1, 0)]);
            assert_eq!(cluster.replica(0, 0).epoch_end(term), Some((term, Offset(1))));
            cluster.restart(0);
        }
        cluster.transfer(0, 0);
        cluster.produce(0, [Batch::of(1, 1), Batch::of(2, 0)]);
    }
}

#[test]
fn a_checkpoint_of_producers_survives_a_truncation() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.produce(0, [Batch::of(1, 0)]);
    // From now on, only checkpoints know the first batch.
    cluster.delete_records(0, 1);
    cluster.run_for(SECOND);
    cluster.isolate(0);
    cluster.append(0, 0, &Batch::of(1, 1));
    cluster.run(0, 0, async |partition| partition.replica().log().checkpointer().save_state().await);
    successor(&mut cluster);
    cluster.heal();
    cluster.until_caught_up(0);
    cluster.restart(0);
    assert_eq!(sequences(&cluster, 0), [(1, 0)]);
}

#[test]
fn a_start_knows_the_producers_of_batches_that_were_deleted_since_the_checkpoint() {
    let mut setup = Setup::new(Net::ByHand);
    (setup.storage.drain_idle, setup.storage.clean_interval) = (60 * SECOND, 60 * SECOND);
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, [Batch::of(1, 0)]);
    cluster.run(0, 0, async |partition| partition.replica().log().checkpointer().save_state().await);
    cluster.produce(0, [Batch::of(1, 1), Batch::of(2, 0), Batch::of(2, 1)]);
    cluster.delete_records(0, 3);
    cluster.run_for(10 * MS);
    cluster.restart(0);
    assert_eq!(sequences(&cluster, 0), [(1, 1), (2, 1)]);
}

/// The crash comes before, during and after the removal of the deleted batches. After the start,
/// storage removes them before the producers are rebuilt.
#[test]
fn a_deleted_batch_is_not_stored_again_after_a_crash() {
    for delay_ms in (0..300).step_by(20) {
        let mut setup = Setup { nodes: 1, founders: 1, opening_delay: Some(SECOND), ..Setup::new(Net::ByHand) };
        setup.storage.drain_idle = 60 * SECOND;
        let mut cluster = Cluster::new(1, setup);
        cluster.produce(0, [Batch::of(1, 0), Batch::of(1, 1)]);
        cluster.delete_records(0, 2);
        cluster.run_for(delay_ms * MS);
        cluster.restart(0);
        let outcome = cluster.try_append(0, 0, &Batch::of(1, 1));
        assert!(matches!(outcome, AppendOutcome::Duplicate(_)), "after {delay_ms} ms: {outcome:?}");
    }
}

#[test]
fn entries_can_be_truncated_after_a_start_with_other_shards() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(1, Setup { logs: 3, ..Setup::new(Net::Rpc) });
        (0..3).for_each(|log| cluster.produce(log, [Batch::plain(0)]));
        cluster.isolate(0);
        (0..3).for_each(|log| _ = cluster.append(0, log, &Batch::plain(666)));
        cluster.run_for(100 * MS);
        cluster.crash(0);
        (0..3).for_each(|log| cluster.produce(log, [Batch::plain(1)]));
        cluster.set_shards(0, shards);
        cluster.start(0);
        assert_eq!(cluster.replica(0, 1).next_offset(), Offset(2));
        cluster.heal();
        for log in 0..3 {
            assert!(cluster.agreed(log).records.values().map(|record| record.key).eq([0, 1]));
        }
    }
}

#[test]
fn cached_records_are_truncated_after_a_majority_has_lost_power() {
    let mut setup = Setup::new(Net::ByHand);
    setup.log.write_caching = Some(WriteCaching::default());
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, [Batch::of(1, 0)]);
    cluster.run_for(SECOND);
    cluster.produce(0, [Batch::of(1, 1)]);
    let leader = cluster.replica(0, 0);
    assert_eq!((leader.high_watermark(), leader.committed_end()), (Some(Offset(2)), Offset(1)));
    drop(leader);
    cluster.isolate(0);
    (1..3).for_each(|node| cluster.crash(node));
    (1..3).for_each(|node| cluster.start(node));
    successor(&mut cluster);
    cluster.heal();
    cluster.transfer(0, 0);
    assert_eq!(cluster.replica(0, 0).high_watermark(), Some(Offset(1)));
    // The producer continues after the batch that was lost.
    assert!(matches!(cluster.try_append(0, 0, &Batch::of(1, 2)), AppendOutcome::Refused(AppendRefusal::MayOvertake)));
    cluster.produce(0, [Batch::of(1, 2)]);
    assert_eq!(cluster.agreed(0).end, 2);
}

#[test]
fn a_new_leader_serves_nothing_before_its_first_commit() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.produce(0, [Batch::plain(0)]);
    cluster.crash(0);
    cluster.world.disk(cluster.machine(2)).set_faults(DiskFaults { latency: 50 * MS, ..DiskFaults::default() });
    cluster.on(1, 0, |partition| partition.replica().lead().unwrap());
    cluster.until(|cluster| cluster.replica(1, 0).role() == ReplicaRole::Elected);
    assert_eq!(cluster.replica(1, 0).high_watermark(), None);
    assert!(matches!(cluster.try_append(1, 0, &Batch::plain(1)), AppendOutcome::Refused(AppendRefusal::NotLeader)));
    assert_eq!(cluster.run(1, 0, async |partition| partition.replica().read_barrier().await.unwrap()), Offset(1));
    assert_eq!(cluster.replica(1, 0).high_watermark(), Some(Offset(1)));
}

#[test]
fn a_former_leader_passes_no_read_barrier() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.isolate(0);
    cluster.on(1, 0, |partition| partition.replica().lead().unwrap());
    successor(&mut cluster);
    cluster.produce(0, [Batch::plain(0)]);
    assert_eq!(cluster.replica(0, 0).role(), ReplicaRole::Leader);
    for node in [0, 2] {
        assert!(cluster.run(node, 0, async |partition| partition.replica().read_barrier().await.is_err()));
    }
}

#[test]
fn a_transfer_acknowledges_earlier_batches_and_needs_no_timeout() {
    for net in [Net::ByHand, Net::Rpc] {
        let mut cluster = Cluster::new(1, Setup::new(net));
        let (begun, to) = (cluster.world.now(), cluster.voter(2, 0).replica);
        let receipt = cluster.append(0, 0, &Batch::plain(0));
        let waiter = cluster.spawn(0, 0, async move |partition| partition.until_acked(receipt, Acks::All).await);
        assert!(cluster.run(0, 0, async move |partition| partition.replica().transfer(to).await));
        assert_eq!((successor(&mut cluster), waiter.take()), (2, Some(AckOutcome::Acked)));
        assert!(cluster.world.now() - begun < 20 * MS);
    }
}

/// The followers of a log have never exchanged a memo before its leader fails.
#[test]
fn the_first_request_for_votes_is_not_lost_while_connections_open() {
    let mut cluster = Cluster::new(1, Setup { nodes: 5, founders: 5, ..Setup::new(Net::Rpc) });
    cluster.crash(0);
    cluster.on(1, 0, |partition| partition.replica().lead().unwrap());
    cluster.run_for(50 * MS);
    assert_eq!(cluster.leader(0), Some(1));
}

#[test]
fn a_leader_continues_after_a_transfer_has_failed() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    let to = cluster.voter(2, 0).replica;
    cluster.crash(2);
    assert!(!cluster.run(0, 0, async move |partition| partition.replica().transfer(to).await));
    cluster.produce(0, [Batch::plain(0)]);
}

#[test]
fn a_deletion_of_records_counts_only_if_it_is_committed() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.produce(0, (0..10).map(Batch::plain));
    assert_eq!(cluster.delete_records(0, 3), 3);
    cluster.isolate(0);
    assert!(cluster.run(0, 0, async |one| one.records_deleted(one.delete_records(Offset(8)).unwrap()).await.is_err()));
    let leader = successor(&mut cluster);
    assert_eq!(cluster.replica(leader, 0).log_start(), Offset(3));
    cluster.heal();
    assert_eq!(cluster.agreed(0).start, 3);
}

/// After OUT_OF_ORDER_SEQUENCE_NUMBER, a producer may send its batches again with a new epoch.
#[test]
fn a_new_leader_asks_for_a_retry_of_a_batch_whose_predecessor_is_lost() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    cluster.produce(0, [Batch::of(7, 0)]);
    cluster.isolate(0);
    cluster.append(0, 0, &Batch::of(7, 1));
    let leader = successor(&mut cluster);
    let outcome = cluster.try_append(leader, 0, &Batch::of(7, 2));
    assert!(matches!(outcome, AppendOutcome::Refused(AppendRefusal::MayOvertake)), "{outcome:?}");
    cluster.produce(0, [Batch::of(7, 1), Batch::of(7, 2)]);
    cluster.heal();
    assert!(cluster.agreed(0).records.values().map(|record| record.key).eq(7000..7003));
}
