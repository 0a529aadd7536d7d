//! A shard that is late, or has many elections to hold, does not make its own load worse.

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
