//! Checks objects before local retention deletes their records from the disks.
//!
//! While the store fails, the records stay. A disk that is nearly full deletes them without a
//! check.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::rules;
use ailurus_model::TopicIdPartition;
use ailurus_partition::{CheckDepth, Partition};
use ailurus_rt as rt;

use crate::shard::Tiering;

/// The time between two looks at the partitions.
const INTERVAL: Duration = Duration::from_millis(500);
/// Objects that a shard checks at the same time. Each check holds one block in memory.
const CHECKS_AT_ONCE: usize = 4;
/// Time after which a round ends, so that further partitions get their turn.
const ROUND_TIME_MAX: Duration = Duration::from_secs(30);
/// Failed requests after which a round ends.
const FAILURES_MAX: usize = 8;
/// The pause after a round with a failed request.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);

/// The wait of one partition for its checks.
///
/// If records arrive faster than their objects can be read, the backlog would fill the disk. So
/// the part beyond twice its first size is only checked for presence, which misses changed bytes.
#[derive(Clone, Copy)]
struct CheckBacklog {
    since: rt::Instant,
    /// The highest number of offsets that have waited in the first [`ROUND_TIME_MAX`].
    first_size: i64,
}

/// The partitions that wait for checks at one time. They take turns.
struct CheckRound {
    tiering: Rc<Tiering>,
    waiting: RefCell<VecDeque<Rc<Partition>>>,
    backlogs: RefCell<BTreeMap<TopicIdPartition, CheckBacklog>>,
    begun: rt::Instant,
    /// Whether the settings allow objects to be downloaded for checks.
    downloads: bool,
    failures: Cell<usize>,
}

/// Checks the objects of the partitions that this shard leads, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>) {
    let mut backlogs = BTreeMap::new();
    loop {
        rt::sleep_coarse(INTERVAL).await;
        let mut waiting: VecDeque<_> =
            cluster.partitions().into_iter().filter(|it| it.remote().awaited_checks().is_some()).collect();
        backlogs = waiting.iter().filter_map(|partition| backlogs.remove_entry(&partition.id())).collect();
        if waiting.is_empty() {
            continue;
        }
        // Partitions whose requests always fail must not keep the others from their turn.
        waiting.rotate_left(rt::random_below(waiting.len() as u64) as usize);
        let round = Rc::new(CheckRound {
            tiering: tiering.clone(),
            waiting: waiting.into(),
            backlogs: std::mem::take(&mut backlogs).into(),
            begun: rt::now(),
            downloads: cluster.settings().remote_storage_scrub_bytes_per_second > 0,
            failures: Cell::new(0),
        });
        for task in [(); CHECKS_AT_ONCE].map(|()| rt::spawn(rt::TaskClass::Compaction, round.clone().work())) {
            task.await;
        }
        match round.failures.get() {
            0 => backlogs = round.backlogs.take(),
            // An outage is no reason to check less afterwards.
            _ => rt::sleep(FAILURE_PAUSE).await,
        }
    }
}

impl CheckRound {
    async fn work(self: Rc<Self>) {
        while let Some(partition) = self.next() {
            match partition.remote().check_leaving(self.depth(&partition)).await {
                Ok(Some(bytes)) => {
                    self.tiering.count(|stats| stats.scrubbed_bytes += bytes);
                    self.waiting.borrow_mut().push_back(partition);
                }
                Ok(None) => _ = self.backlogs.borrow_mut().remove(&partition.id()),
                Err(error) => {
                    self.failures.update(|failures| failures + 1);
                    self.tiering.note_failure("the check of an object before its records leave the disk", &error);
                }
            }
            rt::yield_if_needed().await;
        }
    }

    fn next(&self) -> Option<Rc<Partition>> {
        let continues = self.failures.get() < FAILURES_MAX && self.begun.elapsed() < ROUND_TIME_MAX;
        self.waiting.borrow_mut().pop_front().filter(|_| continues)
    }

    fn depth(&self, partition: &Partition) -> CheckDepth {
        let (config, Some(awaited)) = (partition.config(), partition.remote().awaited_checks()) else {
            return CheckDepth::Presence;
        };
        // Records that expire in both tiers at once are not worth a download.
        let (ms, bytes) = rules::local_retention(&config);
        let is_whole =
            (ms.unwrap_or(-1), bytes.map_or(-1, u64::cast_signed)) == (config.retention_ms, config.retention_bytes);
        let expires = is_whole && (ms.is_some() || bytes.is_some()) && config.cleanup_policy.delete;
        let expires = expires && partition.replica().deferred_start().is_some_and(|start| awaited.start < start);
        match self.downloads && !expires && !self.has_grown(partition.id(), awaited.end.since(awaited.start)) {
            true => CheckDepth::Content,
            false => CheckDepth::Presence,
        }
    }

    /// Returns whether a backlog of this `size` has outgrown the checks.
    fn has_grown(&self, partition: TopicIdPartition, size: i64) -> bool {
        let mut backlogs = self.backlogs.borrow_mut();
        let backlog = backlogs.entry(partition).or_insert(CheckBacklog { since: rt::now(), first_size: size });
        if backlog.since.elapsed() < ROUND_TIME_MAX {
            backlog.first_size = backlog.first_size.max(size);
        }
        size / 2 > backlog.first_size
    }
}
