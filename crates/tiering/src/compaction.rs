//! Compacts the objects of the partitions that a shard leads, one partition at a time.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::rules;
use ailurus_partition::{CompactedSegment, Partition, RemoteCompaction, UploadError};
use ailurus_rt as rt;
use ailurus_tier::CompactionRules;

use super::shard::Tiering;
use super::{ownership, status, uploads};

/// Attempts to write an object, after which a pass ends.
const ATTEMPTS_MAX: u32 = 6;
/// Time for which a step waits for the memory of an upload, after which its pass ends.
const TURN_TIME_MAX: Duration = Duration::from_secs(120);
/// Time for which a step lets the uploads of its partition go first.
const YIELD_TIME_MAX: Duration = Duration::from_secs(3);
/// The interval at which a step checks whether these uploads are done.
const YIELD_POLL: Duration = Duration::from_millis(100);

/// Checks each partition as often as local compaction does, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>) {
    loop {
        rt::sleep_coarse(cluster.settings().clean_interval()).await;
        for partition in cluster.partitions() {
            rt::yield_if_needed().await;
            let Some(rules) = rules::compaction_rules(&partition.config(), &cluster.settings()) else { continue };
            match compact(&cluster, &tiering, &partition, rules).await {
                Ok(()) | Err(UploadError::Outdated) => {}
                Err(UploadError::Tier(error)) if partition.remote().is_outdated(&error).await => {}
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
    if partition.remote().due_compaction(rules).await?.is_none() {
        return Ok(());
    }
    let (_map, map_bytes) = cluster.storage().borrow_key_map().await;
    let mut pass = RemoteCompaction::begin(partition, rules, map_bytes).await?;
    while !pass.is_complete() {
        let since = rt::now();
        while since.elapsed() < YIELD_TIME_MAX && uploads::is_waiting(cluster, tiering, partition) {
            rt::sleep(YIELD_POLL).await;
        }
        // Local topics are not compacted meanwhile, so a pass does not wait for a failing store.
        let turn = rt::timeout(TURN_TIME_MAX, tiering.upload_turn()).await.map_err(|_| UploadError::Outdated)?;
        let CompactedSegment { upload, name, parts, root } = pass.step(tiering.sizes).await?;
        tiering.upload_quota.take(parts.iter().map(|part| part.len() as u64).sum()).await;
        let attempts = Cell::new(0);
        let is_wanted = || partition.is_leader() && attempts.replace(attempts.get() + 1) < ATTEMPTS_MAX;
        if !ownership::put(cluster, tiering, &name.to_string(), parts, &is_wanted).await {
            return Err(UploadError::Outdated);
        }
        drop(turn);
        upload.until_listed(upload.list(root)?).await?;
    }
    rt::rare!("tiering: a pass of compaction is complete");
    Ok(())
}
