//! Waits at the owners that last from one fetch of a connection to the next.
//!
//! A consumer at the end of its partitions gets records from one owner at a time. To end the waits
//! at all other owners, and to begin them again for the next fetch, would wake each of these shards
//! twice. Instead, an owner that waits posts the offsets of its partitions, and withdraws them in
//! the step in which one of the partitions changes. While they are posted, a response takes them in
//! place of the owner's answer, and the next fetch of the same offsets continues the call.
//! An owner with a watchlist posts no offsets, but only the fact that no partition is due.
//!
//! Invariants:
//! - A response shows all records that were acknowledged before its request arrived, as far as its
//!   limits allow. So a call is continued only while its offsets are posted.
//! - A call that no fetch waits for ends after [`UNUSED_MAX`], or with its connection. Its state
//!   has memory from the part for waiting requests.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Notice, Permit};

use super::calls::OwnerCall;
use super::owner::{self, KEPT_PER_PARTITION, OwnerFetch, OwnerRead};
use super::session::SentOffsets;
use super::waits::WaitingFetch;
use crate::shard::KafkaShard;

/// Longest time that a call lasts between two fetches. Its answer may hold memory for responses.
pub(crate) const UNUSED_MAX: Duration = Duration::from_secs(1);

/// The calls that the last fetch of a connection has left waiting at their owners.
#[derive(Default)]
pub(crate) struct LastingWaits {
    calls: Cell<Vec<ReadCall>>,
    /// The memory for the state of `calls`. During a fetch, the memory of the fetch covers it.
    memory: Cell<Option<Permit>>,
    /// The task that ends the calls after [`UNUSED_MAX`].
    expiry: RefCell<Option<rt::Task<()>>>,
}

/// The part of a fetch for one owner.
pub(super) struct FetchPart<'a> {
    pub(super) owner: ShardId,
    pub(super) fetch: OwnerFetch,
    /// The place of each partition in the request. [`LastingWaits::read`] reorders them to match
    /// the results.
    pub(super) places: &'a mut [usize],
}

/// A call that waits at an owner until there is something to report, or until it is ended.
struct ReadCall {
    owner: ShardId,
    fetch: Arc<OwnerFetch>,
    call: OwnerCall<OwnerRead>,
    /// The offsets of the partitions while the owner has nothing to report.
    offsets: Notice<Vec<SentOffsets>>,
}

impl LastingWaits {
    /// Waits until one owner has something to report, for at most `wait`. Returns the result of
    /// each part. The parts must have no deadline of their own.
    pub(super) async fn read(
        self: &Rc<Self>,
        shard: &Rc<KafkaShard>,
        parts: impl Iterator<Item = FetchPart<'_>>,
        wait: Duration,
    ) -> Vec<OwnerRead> {
        let mut calls = self.continue_or_start(shard, parts);
        let first = rt::timeout(wait, first_answer(&mut calls)).await.ok();
        let mut reads: Vec<Option<OwnerRead>> = calls.iter().map(|_| None).collect();
        if let Some((place, read)) = first {
            reads[place] = Some(read);
            let unanswered = reads.iter_mut().zip(&calls).filter(|(read, _)| read.is_none());
            unanswered.for_each(|(read, call)| *read = call.offsets.get().map(|told| OwnerRead::without_records(told)));
        }
        let needed = || reads.iter().zip(&calls).filter(|(read, _)| read.is_none());
        needed().for_each(|(_, call)| call.call.end_wait());
        let mut results = Vec::with_capacity(calls.len());
        for (read, call) in reads.into_iter().zip(&mut calls) {
            results.push(match read {
                Some(read) => read,
                None => call.call.answer().await,
            });
        }
        calls.retain(|call| !call.call.is_answered());
        self.keep(shard, calls);
        results
    }

    /// Returns a call for each part. Ends the earlier calls that are not among them.
    fn continue_or_start<'a>(
        &self,
        shard: &Rc<KafkaShard>,
        parts: impl Iterator<Item = FetchPart<'a>>,
    ) -> Vec<ReadCall> {
        let mut earlier = self.take();
        let call = |FetchPart { owner, fetch, places }| {
            let of_owner = earlier.iter().position(|call| call.owner == owner).map(|at| earlier.swap_remove(at));
            let waiting = of_owner.filter(|call| call.offsets.get().is_some());
            match waiting.and_then(|call| Some((fetch.rotation_to(&call.fetch)?, call))) {
                Some((rotation, call)) => {
                    places.rotate_left(rotation);
                    call
                }
                None => ReadCall::start(shard, owner, fetch),
            }
        };
        parts.map(call).collect()
    }

    /// Keeps `calls` for the next fetch. Ends them if there is no memory for their state.
    fn keep(self: &Rc<Self>, shard: &KafkaShard, calls: Vec<ReadCall>) {
        if calls.is_empty() {
            return;
        }
        let bytes = calls.iter().map(|call| KEPT_PER_PARTITION * call.fetch.partitions.len() as u64).sum();
        let Some(memory) = shard.admission().for_waits().try_acquire(bytes) else { return };
        self.memory.set(Some(memory));
        self.calls.set(calls);
        let mut expiry = self.expiry.borrow_mut();
        if expiry.as_ref().is_none_or(rt::Task::is_finished) {
            *expiry = Some(rt::spawn(rt::TaskClass::Kafka, expire(Rc::downgrade(self))));
        }
    }

    /// Removes the kept calls, and releases their memory.
    fn take(&self) -> Vec<ReadCall> {
        self.memory.set(None);
        self.calls.take()
    }
}

/// Sleeps for [`UNUSED_MAX`], then ends all kept calls, whatever their age. A busy connection then
/// needs one timer in this time, instead of one for each fetch.
async fn expire(waits: Weak<LastingWaits>) {
    rt::sleep(UNUSED_MAX).await;
    drop(waits.upgrade().map(|waits| waits.take()));
}

/// Waits for the first answer of any call. Returns it with the place of its call.
async fn first_answer(calls: &mut [ReadCall]) -> (usize, OwnerRead) {
    poll_fn(|context| {
        let answer = |(place, call): (usize, &mut ReadCall)| match call.call.poll_answer(context) {
            Poll::Ready(read) => Some((place, read)),
            Poll::Pending => None,
        };
        calls.iter_mut().enumerate().find_map(answer).map_or(Poll::Pending, Poll::Ready)
    })
    .await
}

impl ReadCall {
    fn start(shard: &Rc<KafkaShard>, owner: ShardId, fetch: OwnerFetch) -> Self {
        assert!(fetch.deadline.is_none(), "a later fetch may continue the call");
        let (fetch, offsets) = (Arc::new(fetch), Notice::default());
        let sent = (fetch.clone(), offsets.clone());
        let read = move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| async move {
            owner::fetch_here(&owner, &sent.0, &waiting, Some(sent.1)).await
        };
        ReadCall { owner, fetch, call: OwnerCall::start(shard, owner, read), offsets }
    }
}
