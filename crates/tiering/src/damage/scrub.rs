//! Checks all objects of the partitions that a shard leads, at a low rate.
//!
//! One task asks only whether each object exists, so that its pass ends soon even in a large store.
//! Another one downloads the objects. No progress is stored. Instead, the partitions take turns,
//! and each pass begins at a random offset, so a broker that restarts often still reaches every
//! object.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::{CheckDepth, Partition};
use ailurus_rt::{self as rt, ObjectStoreError};

use crate::shard::Tiering;

/// The longest time from the beginning of a leadership to its first pass.
const FIRST_PASS_AFTER: Duration = Duration::from_secs(300);
/// The longest time between two looks for passes that are due, and the pause after a failure.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// The least time for one object, for all shards together. It bounds the rate of requests.
const OBJECT_TIME_MIN: Duration = Duration::from_millis(100);

/// The passes over one partition.
struct ScrubPass {
    next_at: rt::Instant,
    /// The offsets from the random one on that the current pass has not checked.
    later: Range<Offset>,
    /// The unchecked offsets before the random one. The pass checks them last.
    earlier: Range<Offset>,
}

/// Checks the objects at this depth, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>, depth: CheckDepth) {
    let settings = cluster.settings();
    let interval_ms = settings.remote_storage_scrub_interval_ms.unwrap_or(settings.storage_scrub_interval_ms);
    let (shards, rate) = (u32::from(rt::shard_count()), settings.remote_storage_scrub_bytes_per_second);
    let Ok(interval) = u64::try_from(interval_ms).map(Duration::from_millis) else { return };
    if depth == CheckDepth::Content && rate == 0 {
        return;
    }
    let mut passes = BTreeMap::new();
    loop {
        let (mut active, begun) = (begin_passes(&cluster, &mut passes, interval), rt::now());
        if active.is_empty() {
            rt::sleep_coarse(LOOK_INTERVAL.min(interval / 2)).await;
        }
        while begun.elapsed() < LOOK_INTERVAL && !active.is_empty() {
            let place = rt::random_below(active.len() as u64) as usize;
            let pass = passes.get_mut(&active[place].id()).expect("an active partition has a pass");
            let pause = match pass.step(&active[place], depth).await {
                Ok(bytes) => {
                    tiering.count(|stats| stats.scrubbed_bytes += bytes);
                    Duration::from_secs_f64(bytes as f64 / rate.max(1) as f64).max(OBJECT_TIME_MIN) * shards
                }
                Err(error) => {
                    tiering.note_failure("the scrubbing of the object store", &error);
                    LOOK_INTERVAL
                }
            };
            if pass.has_ended() && active.swap_remove(place).is_leader() {
                let is_deepest = depth == CheckDepth::Content || rate == 0;
                tiering.count(|stats| stats.scrub_passes += u64::from(is_deepest));
            }
            rt::sleep(pause).await;
        }
    }
}

/// Begins the passes that are due, and returns the partitions whose passes have not ended.
fn begin_passes(
    cluster: &ClusterShard,
    passes: &mut BTreeMap<TopicIdPartition, ScrubPass>,
    interval: Duration,
) -> Vec<Rc<Partition>> {
    let (mut known, mut active, now) = (std::mem::take(passes), Vec::new(), rt::now());
    for partition in cluster.partitions().into_iter().filter(|partition| partition.is_leader()) {
        let Some(Range { start, end }) = partition.remote().offsets() else { continue };
        let first = ScrubPass { next_at: now + interval.min(FIRST_PASS_AFTER), later: end..end, earlier: end..end };
        let mut pass = known.remove(&partition.id()).unwrap_or(first);
        if pass.has_ended() && pass.next_at <= now && start < end {
            let middle = start.plus(rt::random_below(end.since(start) as u64) as i64);
            pass = ScrubPass { next_at: now + interval, later: middle..end, earlier: start..middle };
        }
        active.extend((!pass.has_ended()).then(|| partition.clone()));
        passes.insert(partition.id(), pass);
    }
    active
}

impl ScrubPass {
    fn has_ended(&self) -> bool {
        self.later.is_empty() && self.earlier.is_empty()
    }

    /// Checks the next segment, and returns the number of bytes that were read.
    async fn step(&mut self, partition: &Partition, depth: CheckDepth) -> Result<u64, ObjectStoreError> {
        let is_later = !self.later.is_empty();
        let offsets = if is_later { &mut self.later } else { &mut self.earlier };
        let Some(check) = partition.remote().check(offsets.start, depth).await? else {
            offsets.start = offsets.end;
            return Ok(0);
        };
        offsets.start = check.next;
        if is_later {
            self.earlier.end = self.earlier.end.min(check.base);
        }
        Ok(check.read_bytes)
    }
}
