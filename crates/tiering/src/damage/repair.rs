//! Replaces the damaged objects of the partitions that a shard leads: by itself where a good copy
//! exists, and for `ailurus topic skip-damage` where none does.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::{CheckDepth, CopySearch, Partition, RemoteRepair, UploadError};
use ailurus_rt::{self as rt, Lane};
pub use ailurus_tier::TierDamage;
use ailurus_tier::TierError;

use crate::shard::{Tiering, TieringShard};
use crate::{ownership, status};

/// The time between two looks at the partitions.
const INTERVAL: Duration = Duration::from_secs(1);
/// Attempts to write an object, after which a repair ends.
const ATTEMPTS_MAX: u32 = 4;
/// Time for which a request waits for the memory of an upload.
const TURN_TIME_MAX: Duration = Duration::from_secs(30);
/// Time after which the repairs of a partition let those of the others go first.
const PARTITION_TIME_MAX: Duration = Duration::from_secs(30);
/// Time after which a request begins no further segment, so that its sender gets an answer.
const REQUEST_TIME: Duration = Duration::from_secs(5);

/// What happens to a damaged segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepairMode {
    /// It is replaced if that makes records readable.
    Repair,
    /// Nothing. The offsets that a skip would remove are returned.
    Plan,
    /// It is replaced, without the offsets that have no good copy.
    Skip,
}

/// Repairs the damage that is due, until it is dropped.
pub(super) async fn run(cluster: Rc<TieringShard>, tiering: Rc<Tiering>) {
    loop {
        rt::sleep_coarse(INTERVAL).await;
        for partition in cluster.partitions() {
            let (mut search, begun) = (CopySearch::default(), rt::now());
            while begun.elapsed() < PARTITION_TIME_MAX
                && let Some(offset) = partition.remote().take_due_repair()
            {
                match repair(&cluster, &tiering, &partition, offset, RepairMode::Repair, &mut search).await {
                    Ok(_) | Err(UploadError::Outdated) => {}
                    Err(UploadError::Tier(error)) if partition.remote().is_outdated(&error).await => {}
                    Err(error) => {
                        let name = status::name_of(&cluster, partition.id());
                        tiering.note_failure("the repair of an object", &format_args!("{name}: {error}"));
                        break;
                    }
                }
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Handles the segment that contains `offset`, and returns its offsets without a good copy.
async fn repair(
    cluster: &TieringShard,
    tiering: &Tiering,
    partition: &Rc<Partition>,
    offset: Offset,
    mode: RepairMode,
    search: &mut CopySearch,
) -> Result<Vec<TierDamage>, UploadError> {
    let Some(repair) = RemoteRepair::begin(partition, offset, mode != RepairMode::Repair, search).await? else {
        return Ok(Vec::new());
    };
    // After a start, a shard writes nothing for longer than the attempts of a skip last.
    if let Some(until) = tiering.standing.quiet_until.get().filter(|it| mode == RepairMode::Skip && *it > rt::now()) {
        rt::sleep(until - rt::now()).await;
    }
    let turn = match mode {
        // A backlog of uploads may last for ever, so the repair keeps its place in the queue.
        RepairMode::Repair => tiering.upload_turn().await,
        RepairMode::Plan | RepairMode::Skip => {
            rt::timeout(TURN_TIME_MAX, tiering.upload_turn()).await.map_err(|_| UploadError::Outdated)?
        }
    };
    let (lost, object) = repair.collect(tiering.sizes).await?;
    let Some(mut object) = object.filter(|_| mode != RepairMode::Plan) else { return Ok(lost) };
    let (name, attempts) = (object.name.to_string(), Cell::new(0));
    let is_wanted = || partition.is_leader() && attempts.replace(attempts.get() + 1) < ATTEMPTS_MAX;
    if !ownership::put(cluster, tiering, &name, std::mem::take(&mut object.parts), &is_wanted).await {
        return Err(UploadError::Outdated);
    }
    drop(turn);
    repair.list(object).await?;
    let partition = status::name_of(cluster, partition.id());
    if mode == RepairMode::Skip && !lost.is_empty() {
        for Range { start: from, end: to } in lost.iter().map(|damage| damage.offsets.clone()) {
            tracing::warn!(%partition, %from, %to, "damaged records were removed from the object store");
        }
    } else {
        tiering.count(|stats| stats.repairs += 1);
        tracing::info!(%partition, object = name, lost_ranges = lost.len(), "a damaged object was replaced");
    }
    Ok(lost)
}

/// Plans or performs the skip of a partition's known damage in the store, and of that in the
/// segment that contains `at`. Returns the offsets without a good copy.
///
/// If the damage is too much for one request, a skip leaves some for the next one. A plan then has
/// all offsets of the remaining damage, although some of them may have a copy.
///
/// # Errors
/// A sentence for the operator.
pub async fn skip(
    cluster: &TieringShard,
    id: TopicIdPartition,
    at: Option<Offset>,
    mode: RepairMode,
) -> Result<Vec<TierDamage>, String> {
    let moved = || "the partition has moved; try again".to_owned();
    let on_owner = async move |owner: Rc<TieringShard>| {
        let partition = owner.partition(id).filter(|partition| partition.is_leader()).ok_or_else(moved)?;
        let Some(tiering) = owner.tiering().filter(|_| partition.remote().offsets().is_some()) else {
            return Ok(Vec::new());
        };
        skip_known(&owner, tiering, &partition, at, mode).await.map_err(|error| match error {
            UploadError::Outdated => {
                tiering.recent_failure().unwrap_or_else(|| "the partition's objects are changing; try again".to_owned())
            }
            error => error.to_string(),
        })
    };
    cluster.shards().on_async(cluster.shard_of(id).ok_or_else(moved)?, Lane::Cluster, on_owner).await
}

async fn skip_known(
    cluster: &TieringShard,
    tiering: &Tiering,
    partition: &Rc<Partition>,
    at: Option<Offset>,
    mode: RepairMode,
) -> Result<Vec<TierDamage>, UploadError> {
    let term = partition.leader_epoch();
    if let Some(at) = at.filter(|at| *at >= partition.log_start()) {
        partition.remote().check(at, CheckDepth::Content).await.map_err(TierError::from)?;
    }
    let (mut search, mut lost, begun) = (CopySearch::default(), Vec::<TierDamage>::new(), rt::now());
    for (damage, _) in partition.remote().damage() {
        let found = match mode {
            _ if begun.elapsed() < REQUEST_TIME => {
                repair(cluster, tiering, partition, damage.offsets.end.plus(-1), mode, &mut search).await?
            }
            RepairMode::Plan if !damage.is_readable => vec![damage],
            _ => Vec::new(),
        };
        lost.extend(found);
    }
    // A skip that has removed offsets is committed. Any other answer may rest on an old list.
    if (mode == RepairMode::Plan || lost.is_empty()) && !partition.remote().confirm_leadership(term).await {
        return Err(UploadError::Outdated);
    }
    // One segment may have several damaged parts, each of which has led to the same plan.
    lost.sort_by_key(|damage| (damage.offsets.start, std::cmp::Reverse(damage.offsets.end)));
    lost.dedup_by(|later, earlier| later.offsets.end <= earlier.offsets.end);
    Ok(lost)
}
