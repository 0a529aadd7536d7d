//! The duties of the leaders of tiered partitions that need no store, and must not wait for it:
//! they begin and end tiers, and free the disk of uploaded records.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::status::Presence;
use ailurus_partition::Partition;
use ailurus_rt as rt;

/// The time between two looks at the partitions.
const INTERVAL: Duration = Duration::from_millis(500);
/// Control entries that the tiered replicas of a shard keep together. Each upload adds one, which
/// costs 24 bytes of memory and a row in every checkpoint until the local start passes it.
const SHARD_CONTROLS_MAX: usize = 1 << 18;
/// The least and the most control entries that one replica may keep.
const REPLICA_CONTROLS: (usize, usize) = (32, 2048);

/// Looks after the partitions that this shard leads, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>) {
    loop {
        rt::sleep_coarse(INTERVAL).await;
        let (tiered, mut ending): (Vec<_>, Vec<_>) =
            cluster.partitions().into_iter().partition(|partition| partition.config().remote_storage_enable);
        let controls_max = (SHARD_CONTROLS_MAX / tiered.len().max(1)).clamp(REPLICA_CONTROLS.0, REPLICA_CONTROLS.1);
        for partition in tiered {
            if partition.is_leader() && partition.remote().begin().is_ok() {
                partition.remote().evict_uploaded(lacks_space(&cluster, &partition), controls_max);
                let _starts_the_clock = partition.remote().pending_upload_age();
            }
            rt::yield_if_needed().await;
        }
        ending.retain(|partition| partition.is_leader() && partition.remote().offsets().is_some());
        // Ending a tier deletes its objects, and this shard may not know yet that it was turned on.
        if !ending.is_empty() && cluster.catch_up().await {
            for partition in ending.iter().filter(|partition| !partition.config().remote_storage_enable) {
                // The next leader repeats what this one cannot propose.
                let _ = partition.remote().end();
            }
        }
    }
}

/// Returns whether this broker's disk is nearly full, or that of another replica is full.
fn lacks_space(cluster: &ClusterShard, partition: &Partition) -> bool {
    let is_full = |broker| cluster.broker_status(broker).is_some_and(|status| status.presence == Presence::DiskFull);
    cluster.storage().is_nearly_full()
        || cluster.state().partition(partition.id()).is_some_and(|placed| placed.brokers().any(is_full))
}
