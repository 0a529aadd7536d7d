//! The end of a leader's process is noticed without a timeout. The end of a connection is no such
//! sign.

use ailurus_model::NodeId;

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

const LOGS: usize = 4;

/// Returns a cluster in which log 0 is active, and the others are quiescent.
fn cluster(seed: u64) -> Cluster {
    let mut cluster = Cluster::new(seed, Setup { logs: LOGS, ..Setup::new(Net::Rpc) });
    cluster.run_for(4 * SECOND + seed as u32 * 20 * MS);
    cluster.produce(0, [Batch::plain(0)]);
    cluster
}

#[test]
fn the_logs_of_a_killed_leader_need_one_election_and_no_timeout() {
    for seed in 0..8 {
        let mut cluster = cluster(seed);
        let term = cluster.replica(0, 0).term();
        cluster.kill(0);
        cluster.run_for(400 * MS);
        assert!((0..LOGS).all(|log| cluster.leader(log).is_some()), "seed {seed}:\n{}", cluster.describe());
        assert!((0..LOGS).all(|log| cluster.replica(1, log).term().0 == term.0 + 1), "seed {seed}");
        assert_eq!(cluster.agreed(0).end, 1);
    }
}

#[test]
fn reset_connections_of_a_living_leader_change_nothing() {
    for seed in 0..4 {
        let mut cluster = cluster(seed);
        let (term, leader) = (cluster.replica(0, 0).term(), cluster.machine(0));
        for follower in [cluster.machine(1), cluster.machine(2)] {
            cluster.world.network().reset_connections(leader, follower);
        }
        cluster.run_for(4 * SECOND);
        assert!((0..LOGS).all(|log| (cluster.leader(log), cluster.replica(0, log).term()) == (Some(0), term)));
        assert!(!cluster.has_reached("the process of a leader has ended"));
    }
}

#[test]
fn a_false_report_at_one_follower_deposes_no_leader() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    let (term, host) = (cluster.replica(0, 0).term(), cluster.shard(1, 0).host.clone());
    cluster.cut(0, 1);
    cluster.on(1, 0, |_| host.on_broker_ended(NodeId(0)));
    drop(host);
    cluster.run_for(300 * MS);
    assert_eq!(cluster.replica(1, 0).leader(), None, "the follower has asked for pre-votes");
    cluster.heal();
    cluster.produce(0, [Batch::plain(0)]);
    assert_eq!((cluster.until_caught_up(0), cluster.replica(0, 0).term()), (0, term));
}
