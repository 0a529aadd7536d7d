//! A shard that is late, or has many elections to hold, does not make its own load worse.

use ailurus_replica::ReplicationConfig;

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

#[test]
fn brokers_that_are_all_late_keep_their_leaders() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    let term = cluster.replica(0, 0).term();
    for number in 0..5 {
        cluster.produce(0, [Batch::plain(number)]);
        for node in 0..3 {
            cluster.world.pause(cluster.machine(node), 3 * SECOND);
        }
        cluster.run_for(3200 * MS);
    }
    assert_eq!((cluster.leader(0), cluster.replica(0, 0).term()), (Some(0), term));
}

#[test]
fn elections_take_turns_and_the_urgent_one_is_first() {
    const LOGS: usize = 40;
    let replica = ReplicationConfig { elections_max: 1, ..ReplicationConfig::tiny() };
    let mut cluster = Cluster::new(1, Setup { logs: LOGS, replica, ..Setup::new(Net::ByHand) });
    for node in [1, 2] {
        cluster.shard(node, 0).host.elect_first(cluster.voter(node, LOGS - 1).replica);
    }
    cluster.crash(0);
    let led = |cluster: &Cluster| (0..LOGS).filter(|log| cluster.leader(*log).is_some()).count();
    let mut rounds = 0;
    while led(&cluster) < LOGS {
        let before = led(&cluster);
        cluster.run_for(150 * MS);
        rounds += 1;
        // This time touches two rounds of each of the two brokers.
        assert!(led(&cluster) <= before + 4, "{} elections in one round", led(&cluster) - before);
        assert!(rounds < 18 || cluster.leader(LOGS - 1).is_some(), "the urgent election waits for others");
        assert!(rounds < 100, "no progress:\n{}", cluster.describe());
    }
}
