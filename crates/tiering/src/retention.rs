//! Applies retention to the remote tiers of the partitions that a shard leads.

use std::rc::Rc;

use ailurus_rt as rt;

use crate::shard::TieringShard;

/// Checks each partition as often as local retention does, until it is dropped.
pub(super) async fn run(cluster: Rc<TieringShard>) {
    loop {
        rt::sleep_coarse(cluster.settings().clean_interval()).await;
        for partition in cluster.partitions() {
            if let (Err(error), Some(tiering)) = (partition.remote().retain(rt::unix_ms()).await, cluster.tiering()) {
                partition.remote().note_error(&error);
                tiering.note_failure("retention in the object store", &error);
            }
            rt::yield_if_needed().await;
        }
    }
}
