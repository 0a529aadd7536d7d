//! Compacts the objects of the partitions that a shard leads, one partition at a time.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_partition::{CompactedSegment, Partition, RemoteCompaction, UploadError};
use ailurus_rt as rt;
use ailurus_tier::CompactionRules;

use super::shard::Tiering;
use super::{claim, rules, status};
use crate::shard::ClusterShard;

/// Attempts to write an object, after which a pass ends.
const ATTEMPTS_MAX: u32 = 6;

/// Checks each partition as often as local compaction does, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>) {
    loop {
        rt::sleep_coarse(cluster.settings().clean_interval()).await;
        for partition in cluster.partitions() {
            rt::yield_if_needed().await;
            let Some(rules) = rules::compaction_rules(&partition.config(), &cluster.settings()) else { continue };
            match compact(&cluster, &tiering, &partition, rules).await {
                Ok(()) | Err(UploadError::Outdated) => {}
                Err(error) => {
                    let name = status::name_of(&cluster, partition.id());
                    tiering.note_failure("a compaction in the object store", &format_args!("{name}: {error}"));
                }
            }
        }
    }
}

/// Runs a pass if one is due.
async fn compact(
    cluster: &ClusterShard,
    tiering: &Tiering,
    partition: &Rc<Partition>,
    rules: CompactionRules,
) -> Result<(), UploadError> {
    if partition.due_compaction(rules).await?.is_none() {
        return Ok(());
    }
    // The key map is the one with which the shard compacts topics on its disk.
    let (lane, map_bytes) = cluster.storage().compaction_lane();
    let _lane = lane.acquire(1).await;
    let mut pass = RemoteCompaction::begin(partition, rules, map_bytes).await?;
    while !pass.is_complete() {
        let turn = tiering.upload_turns.acquire(1).await;
        let CompactedSegment { upload, name, parts, root } = pass.step(tiering.sizes).await?;
        // Local compaction waits for the lane, so a pass does not wait for a store that is down.
        let attempts = Cell::new(0);
        let is_wanted = || partition.is_leader() && attempts.replace(attempts.get() + 1) < ATTEMPTS_MAX;
        if !claim::put(cluster, tiering, &name.to_string(), parts, &is_wanted).await {
            return Err(UploadError::Outdated);
        }
        drop(turn);
        upload.until_listed(upload.list(root)?).await?;
    }
    rt::rare!("tiering: a pass of compaction is complete");
    Ok(())
}
