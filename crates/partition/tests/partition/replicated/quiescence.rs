//! Idle logs become quiescent, and still notice every failure in time.

use ailurus_replica::{ReplicaRole, ReplicationConfig};

use super::by_hand::Packet;
use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

const LOGS: usize = 6;
/// The size of a message that has only a pulse.
const PULSE_BYTES: usize = 49;
/// The size of the memo of a heartbeat.
const HEARTBEAT_BYTES: usize = 21;

fn quiescent() -> Cluster {
    let mut cluster = Cluster::new(1, Setup { logs: LOGS, ..Setup::new(Net::ByHand) });
    cluster.until(sends_only_pulses);
    cluster
}

fn sends_only_pulses(cluster: &mut Cluster) -> bool {
    let before = cluster.wire.borrow().sent.len();
    cluster.run_for(3 * SECOND);
    cluster.wire.borrow().sent[before..].iter().all(|packet| packet.content.bytes() == PULSE_BYTES)
}

fn in_sync(cluster: &mut Cluster) -> Vec<usize> {
    (0..LOGS).map(|log| cluster.on(0, log, |partition| partition.replica().in_sync_count()).unwrap()).collect()
}

#[test]
fn quiescent_logs_keep_their_leaders_and_take_records() {
    let mut cluster = quiescent();
    let term = cluster.replica(0, 0).term();
    assert_eq!(in_sync(&mut cluster), [3; LOGS]);
    assert_eq!(cluster.on(1, 0, |partition| partition.replica().hears_leader()), Some(true));
    cluster.shard(0, 0).host.take_active();
    cluster.produce(0, [Batch::plain(0)]);
    cluster.until(sends_only_pulses);
    assert_eq!(cluster.shard(0, 0).host.take_active().len(), 1, "the other logs stay quiescent");
    assert_eq!((cluster.agreed(0).end, cluster.replica(0, 0).term()), (1, term));
}

#[test]
fn a_quiescent_leader_that_is_cut_off_in_either_direction_is_replaced() {
    for cuts in [[(0, 1), (0, 2)], [(1, 0), (2, 0)]] {
        let mut cluster = quiescent();
        let terms = Vec::from_iter((0..LOGS).map(|log| cluster.replica(0, log).term()));
        cuts.into_iter().for_each(|(from, to)| cluster.cut(from, to));
        cluster.run_for(1400 * MS);
        assert!((0..LOGS).all(|log| cluster.replica(0, log).role() == ReplicaRole::Follower));
        cluster.run_for(2500 * MS);
        assert!((0..LOGS).all(|log| cluster.replica(1, log).term() > terms[log]), "each log has had an election");
        if (0..LOGS).filter(|log| cluster.leader(*log).is_none()).count() == 1 {
            // A split vote is rare, and costs another election timeout.
            cluster.run_for(2500 * MS);
        }
        assert!((0..LOGS).all(|log| cluster.leader(log).is_some()));
    }
}

#[test]
fn a_replica_that_closes_is_missed_although_its_last_memo_is_lost() {
    let mut cluster = quiescent();
    for (node, log) in [(0, 0), (1, 1)] {
        cluster.isolate(node);
        cluster.on(node, log, |partition| partition.close());
        cluster.run_for(10 * MS);
        cluster.heal();
        cluster.run_for(2500 * MS);
    }
    assert!(cluster.leader(0).is_some_and(|leader| leader != 0));
    assert_eq!(in_sync(&mut cluster)[1..], [2, 3, 3, 3, 3]);
}

#[test]
fn a_quick_restart_of_any_broker_is_noticed() {
    for node in [0, 1] {
        let mut cluster = quiescent();
        cluster.restart(node);
        cluster.run_for(3 * SECOND);
        assert!((0..LOGS).all(|log| cluster.leader(log).is_some() && cluster.replica(node, log).leader().is_some()));
        cluster.until(sends_only_pulses);
    }
}

#[test]
fn logs_become_quiescent_without_an_absent_member_which_catches_up_when_it_returns() {
    let mut cluster = quiescent();
    cluster.isolate(2);
    (0..LOGS).for_each(|log| cluster.produce(log, [Batch::plain(0)]));
    cluster.run_for(4 * SECOND);
    cluster.shard(0, 0).host.take_active();
    cluster.run_for(3 * SECOND);
    assert_eq!(cluster.shard(0, 0).host.take_active(), []);
    assert_eq!(in_sync(&mut cluster), [2; LOGS]);
    cluster.heal();
    cluster.until(|cluster| in_sync(cluster) == [3; LOGS]);
    assert!((0..LOGS).all(|log| cluster.agreed(log).end == 1));
    cluster.until(sends_only_pulses);
}

#[test]
fn quiescent_leaders_find_absent_learners_which_send_nothing_by_themselves() {
    let mut cluster = Cluster::new(1, Setup { logs: LOGS, nodes: 4, ..Setup::new(Net::ByHand) });
    cluster.isolate(3);
    for log in 0..LOGS {
        cluster.add_replica(3, log);
        cluster.reconcile(log, &[0, 1, 2, 3]);
    }
    cluster.run_for(4 * SECOND);
    let before = cluster.wire.borrow().sent.len();
    cluster.run_for(SECOND);
    let bytes_max = |sent: &[Packet]| sent.iter().map(|packet| packet.content.bytes()).max();
    assert_eq!(bytes_max(&cluster.wire.borrow().sent[before..]), Some(4 * HEARTBEAT_BYTES));
    cluster.heal();
    (0..LOGS).for_each(|log| cluster.until(|cluster| cluster.reconcile(log, &[0, 1, 2, 3])));
}

#[test]
fn the_loss_of_a_follower_resumes_no_replica_and_is_reported() {
    let mut cluster = quiescent();
    let before = cluster.wire.borrow().sent.len();
    cluster.shard(0, 0).host.take_active();
    cluster.crash(2);
    cluster.run_for(2 * SECOND);
    assert_eq!((in_sync(&mut cluster), cluster.shard(0, 0).host.take_active().len()), (vec![2; LOGS], LOGS));
    let is_memos = |packet: &Packet| packet.to == 1 && packet.content.bytes() != PULSE_BYTES;
    assert!(!cluster.wire.borrow().sent[before..].iter().any(is_memos));
    // The leaders have no majority without the other follower.
    cluster.crash(1);
    cluster.run_for(1400 * MS);
    assert!((0..LOGS).all(|log| cluster.replica(0, log).role() == ReplicaRole::Follower));
}

#[test]
fn a_pre_vote_resumes_no_follower_that_hears_its_leader() {
    let mut cluster = quiescent();
    cluster.cut(0, 2);
    cluster.cut(2, 0);
    cluster.shard(1, 0).host.take_active();
    cluster.run_for(6 * SECOND);
    assert!(cluster.wire.borrow().sent.iter().rev().take(200).any(|packet| (packet.from, packet.to) == (2, 1)));
    assert_eq!(cluster.shard(1, 0).host.take_active(), []);
}

#[test]
fn logs_become_quiescent_and_stay_so_although_answers_take_several_rounds() {
    let mut cluster = quiescent();
    let term = cluster.replica(0, 0).term();
    cluster.wire.borrow_mut().latency = 130 * MS;
    (0..LOGS).for_each(|log| cluster.produce(log, [Batch::plain(0)]));
    cluster.until(sends_only_pulses);
    cluster.wire.borrow_mut().latency = 250 * MS;
    cluster.run_for(SECOND);
    cluster.wire.borrow_mut().latency = 400 * MS;
    assert!(sends_only_pulses(&mut cluster));
    assert_eq!((in_sync(&mut cluster), cluster.replica(0, 0).term()), (vec![3; LOGS], term));
}

#[test]
fn a_crowded_shard_lets_its_logs_become_quiescent_at_once() {
    for (crowded_replicas, active) in [(0, 0), (1, 1)] {
        let replica = ReplicationConfig { crowded_replicas, ..ReplicationConfig::tiny() };
        let mut cluster = Cluster::new(1, Setup { replica, ..Setup::new(Net::ByHand) });
        cluster.produce(0, [Batch::plain(0)]);
        cluster.run_for(400 * MS);
        cluster.shard(0, 0).host.take_active();
        assert_eq!(cluster.shard(0, 0).host.take_active().len(), active);
    }
}

#[test]
fn fewer_elections_begin_while_answers_are_late() {
    let mut cluster = quiescent();
    let (allowed, usual) = (|cluster: &mut Cluster| cluster.shard(0, 0).host.elections_allowed(), 4);
    assert_eq!(allowed(&mut cluster), usual);
    cluster.wire.borrow_mut().latency = 320 * MS;
    cluster.until(|cluster| allowed(cluster) == 1);
    cluster.wire.borrow_mut().latency = MS;
    cluster.until(|cluster| allowed(cluster) == usual);
}

/// Returns brokers with two shards each, whose pulses all travel in bundles.
fn bundled() -> Cluster {
    let mut cluster = Cluster::new(1, Setup { logs: LOGS, ..Setup::new(Net::Rpc) });
    cluster.until(sends_no_memos);
    assert!(cluster.has_reached("pulses travel in a bundle"));
    cluster
}

fn sends_no_memos(cluster: &mut Cluster) -> bool {
    let memos = |cluster: &Cluster| (0..3).map(|node| cluster.world.work_done(cluster.machine(node))).sum::<u64>();
    let before = memos(cluster);
    cluster.run_for(3 * SECOND);
    memos(cluster) == before
}

#[test]
fn bundles_keep_logs_in_sync_and_continue_after_a_write() {
    let mut cluster = bundled();
    let term = cluster.replica(0, 0).term();
    cluster.run_for(40 * SECOND);
    assert_eq!(in_sync(&mut cluster), [3; LOGS]);
    cluster.produce(0, [Batch::plain(0)]);
    cluster.until(sends_no_memos);
    assert_eq!((cluster.agreed(0).end, cluster.replica(0, 0).term()), (1, term));
}

#[test]
fn bundles_continue_after_a_pause_has_shifted_the_rounds_of_a_broker() {
    let mut cluster = bundled();
    cluster.world.pause(cluster.machine(1), 400 * MS);
    cluster.run_for(SECOND);
    cluster.until(sends_no_memos);
    assert_eq!(in_sync(&mut cluster), [3; LOGS]);
}

#[test]
fn a_leader_whose_bundles_are_cut_off_in_either_direction_is_replaced() {
    for cuts in [[(0, 1), (0, 2)], [(1, 0), (2, 0)]] {
        let mut cluster = bundled();
        cuts.into_iter().for_each(|(from, to)| cluster.cut(from, to));
        cluster.run_for(1600 * MS);
        assert!((0..LOGS).all(|log| cluster.replica(0, log).role() == ReplicaRole::Follower));
        cluster.until(|cluster| (0..LOGS).all(|log| cluster.leader(log).is_some()));
    }
}

#[test]
fn a_shard_that_stops_is_missed_alone_even_if_it_sends_the_bundles() {
    // The odd logs of broker 1 are on its shard 0.
    for (log, copies) in [(0, [2, 3, 2, 3, 2, 3]), (1, [3, 2, 3, 2, 3, 2])] {
        let mut cluster = bundled();
        let (host, term) = (cluster.shard(1, log).host.clone(), cluster.replica(0, 0).term());
        cluster.on(1, log, move |_| host.close());
        cluster.run_for(2 * SECOND);
        assert_eq!(in_sync(&mut cluster), copies);
        assert!((0..LOGS).all(|log| cluster.replica(0, log).term() == term));
    }
}
