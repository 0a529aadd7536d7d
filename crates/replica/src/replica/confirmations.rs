//! Finds out whether an acknowledgement waits for the leader's own log or for a follower. This only
//! observes, and has no effect on the acknowledgement.

use std::future::poll_fn;
use std::pin::Pin;

use ailurus_base::sync::race;
use ailurus_model::{Index, NodeId, ReplicaId, TopicIdPartition};
use ailurus_rt::{self as rt, Instant};

use super::Replica;

/// The number of followers that a wait names. Five replicas have this many.
pub const NAMED_FOLLOWERS_MAX: usize = 4;

/// The part of the wait for an acknowledgement in which the leader's own log was ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerWait {
    /// The partition that has waited.
    pub partition: TopicIdPartition,
    /// The time from which only followers were missing.
    pub since: Instant,
    /// The follower whose confirmation has ended the wait. `None` if the wait has failed.
    pub last: Option<NodeId>,
    /// The followers that had not confirmed the entry at the end.
    pub lagging: [Option<NodeId>; NAMED_FOLLOWERS_MAX],
}

impl Replica {
    /// Runs `ack`, which waits for the acknowledgement of the entry at `index`. `needs_flush` says
    /// whether an entry counts only when it is flushed.
    ///
    /// Several entries that were appended together can be awaited one after the other with the same
    /// `wait`. It then describes the entry that was acknowledged last.
    pub async fn observe_ack<T, E>(
        &self,
        index: Index,
        needs_flush: bool,
        mut ack: Pin<&mut impl Future<Output = Result<T, E>>>,
        wait: &mut Option<FollowerWait>,
    ) -> Result<T, E> {
        let is_stored = || {
            let frontiers = self.log.frontiers();
            index <= if needs_flush { frontiers.durable } else { frontiers.visible }
        };
        if !is_stored() {
            *wait = None;
            if let Some(outcome) = race(ack.as_mut(), self.log.progress().until(|| is_stored().then_some(()))).await {
                return outcome;
            }
        }
        let (mut since, mut last, mut missing) = (None, None, [None; NAMED_FOLLOWERS_MAX]);
        let outcome = poll_fn(|context| {
            let poll = ack.as_mut().poll(context);
            if since.is_some() || poll.is_pending() {
                since.get_or_insert_with(|| wait.map_or_else(rt::now, |earlier| earlier.since));
                let before = std::mem::replace(&mut missing, self.unconfirmed(index, needs_flush));
                last = before.into_iter().flatten().find(|voter| !missing.contains(&Some(*voter))).or(last);
            }
            poll
        })
        .await;
        // If the wait has succeeded without a further confirmation, only the driver was late.
        if let Some(since) = since.filter(|_| last.is_some() || outcome.is_err()) {
            let broker = |voter: Option<ReplicaId>| Some(self.consensus.locate(voter?)?.node);
            let last = broker(last.filter(|_| outcome.is_ok()));
            *wait = Some(FollowerWait { partition: self.log.id().topic, since, last, lagging: missing.map(broker) });
        }
        outcome
    }

    /// Returns the first of the other voters that are not known to have the entry at `index`.
    fn unconfirmed(&self, index: Index, needs_flush: bool) -> [Option<ReplicaId>; NAMED_FOLLOWERS_MAX] {
        let (core, own) = (self.consensus.core(), self.consensus.own().replica);
        let end = |voter| if needs_flush { core.progress(voter).map(|(end, _)| end) } else { core.appended(voter) };
        let others = core.members().voters.iter().copied().filter(|voter| *voter != own);
        let mut missing = others.filter(|voter| end(*voter).is_none_or(|end| end < index));
        std::array::from_fn(|_| missing.next())
    }
}
