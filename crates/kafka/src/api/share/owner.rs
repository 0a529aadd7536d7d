//! The parts of a ShareFetch that run at the owner of its partitions: it waits until records are
//! available, or it acquires them.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_coordinator::share::{Delivery, FetchDemand, LockHolder, ShareError, SharePartition};
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::IsolationLevel;
use ailurus_rt::{self as rt, Foreign, Instant, Permit};

use super::table::SessionPartition;
use crate::api::fetch::owner::MEAGRE_BYTES;
use crate::api::fetch::waits::WaitingFetch;
use crate::shard::KafkaShard;

/// Even a fetch that does not want to wait gives its share-partitions this long to be loaded or
/// checked. Otherwise it would report no records where there are some.
const SETTLE_TIME_MAX: Duration = Duration::from_millis(250);

/// The result of a step for one partition.
type ForPartition<T> = (TopicIdPartition, Result<T, ShareError>);

/// The part of a ShareFetch that concerns one owner.
pub(super) struct OwnerShareFetch {
    pub(super) group_id: Arc<str>,
    pub(super) partitions: Vec<SessionPartition>,
    pub(super) demand: FetchDemand,
    pub(super) bytes_max: usize,
    /// Whether the first batch is returned even if it exceeds `bytes_max`.
    pub(super) at_least_one: bool,
}

/// The records that a fetch has acquired at one owner.
pub(super) struct OwnerDelivery {
    /// The partitions with records or with an error.
    pub(super) partitions: Vec<ForPartition<Delivery>>,
    /// The amount that the fetch may still acquire.
    pub(super) demand: FetchDemand,
    pub(super) bytes: usize,
    pub(super) held: Option<Foreign<Permit>>,
}

/// Acquires the records that are available now, in the order of the partitions.
pub(super) async fn acquire_here(shard: &KafkaShard, fetch: OwnerShareFetch, waiting: &WaitingFetch) -> OwnerDelivery {
    let OwnerShareFetch { group_id, partitions, mut demand, bytes_max, at_least_one } = fetch;
    let holder = demand.holder;
    let open = |wanted: SessionPartition| {
        (wanted.id, shard.share_partitions().open(&group_id, wanted.id, holder, wanted.is_new))
    };
    let opened: Vec<_> = partitions.into_iter().map(open).collect();
    if demand.records > 0 {
        let settled = async {
            for share in opened.iter().flat_map(|(_, share)| share) {
                share.until_settled(holder).await;
            }
        };
        let _unsettled_ones_deliver_nothing = rt::timeout(SETTLE_TIME_MAX, settled).await;
    }
    let wanted = (bytes_max as u64).min(shard.admission().answer_bytes_max());
    let mut permit = shard.admission().for_answers().try_acquire(wanted);
    let space = if permit.is_some() { wanted as usize } else { bytes_max.min(MEAGRE_BYTES) };
    let (mut partitions, mut bytes) = (Vec::new(), 0);
    for (id, share) in &opened {
        let is_first = at_least_one && bytes == 0;
        let delivery = match share {
            Ok(_) if demand.records <= 0 || (bytes >= space && !is_first) => continue,
            Ok(share) => share.acquire(&mut demand, space.saturating_sub(bytes), is_first).await,
            Err(error) => Err(*error),
        };
        if !delivery.as_ref().is_ok_and(|delivery| delivery.acquired.is_empty()) {
            bytes += delivery.as_ref().map_or(0, |delivery| delivery.bytes);
            partitions.push((*id, delivery));
        }
        rt::yield_if_needed().await;
    }
    // The request was dropped, because its connection has ended.
    if waiting.has_ended() {
        take_back(&opened, &partitions, holder);
    }
    shard.stats().bytes_fetched.update(|fetched| fetched + bytes as u64);
    let held =
        permit.as_mut().filter(|_| bytes > 0).map(|all| Foreign::unawaited(all.split(all.bytes().min(bytes as u64))));
    OwnerDelivery { partitions, demand, bytes, held }
}

/// Undoes the acquisitions of a fetch. `deliveries` are in the order of `opened`.
fn take_back(opened: &[ForPartition<Rc<SharePartition>>], deliveries: &[ForPartition<Delivery>], holder: LockHolder) {
    let mut opened = opened.iter();
    for (id, delivery) in deliveries {
        if let (Some((_, Ok(share))), Ok(delivery)) = (opened.find(|(other, _)| other == id), delivery) {
            share.take_back(holder, &delivery.acquired);
        }
    }
}

/// Waits until about `min_bytes` can be acquired, a partition has an error, the time is over, or
/// `waiting` is ended.
pub(super) async fn wait_here(
    shard: &KafkaShard,
    group_id: &str,
    holder: LockHolder,
    partitions: &[SessionPartition],
    (min_bytes, deadline): (u64, Instant),
    waiting: &WaitingFetch,
) {
    let logs = partitions.iter().filter_map(|wanted| shard.cluster().partition(wanted.id));
    let _registered: Vec<_> = logs.map(|partition| partition.register(waiting.waiter())).collect();
    let look = |wanted: &SessionPartition| {
        let share = shard.share_partitions().open(group_id, wanted.id, holder, false)?;
        share.register(waiting.waiter());
        available_bytes(&share, holder, min_bytes)
    };
    while !waiting.has_ended() && rt::now() < deadline {
        if !partitions.iter().map(look).sum::<Result<u64, _>>().is_ok_and(|available| available < min_bytes) {
            return;
        }
        let _notified_or_late = rt::timeout_at(deadline, waiting.waiter().notified()).await;
    }
}

/// Estimates the bytes from the first available record on. Returns 1 without counting if
/// `min_bytes` is at most 1.
fn available_bytes(share: &SharePartition, holder: LockHolder, min_bytes: u64) -> Result<u64, ShareError> {
    Ok(match share.available(holder, Offset::ZERO)? {
        None => 0,
        Some(offsets) if share.partition()?.remote().awaits_store(offsets.start) => 0,
        Some(_) if min_bytes <= 1 => 1,
        Some(offsets) => share.partition()?.readable_bytes(offsets.start, IsolationLevel::ReadUncommitted),
    })
}
