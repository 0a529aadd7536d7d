//! Routes: where the other replicas of a log are, and whether entries can be sent to them.
//!
//! The members of a log name brokers, not shards, because each broker places its replicas itself.
//! The first memo for a replica goes to shard 0 of its broker, which passes it on. Each memo that
//! arrives shows on which shard its sender is now.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_model::{Index, ReplicaId, ShardId, Voter};
use ailurus_raft::Entries;
use ailurus_rt as rt;
use ailurus_storage::Log;

use crate::transport::links::{ShardLink, ShardLinks};
use crate::transport::network::ShardAddress;

/// The way to another replica.
pub(super) struct Route {
    pub(super) replica: ReplicaId,
    pub(super) link: Rc<ShardLink>,
    /// Whether the leader waits for space in the link.
    pub(super) is_blocked: Cell<bool>,
    /// Whether the leader is quiescent without this replica.
    pub(super) is_absent: Cell<bool>,
    /// Until this time in milliseconds, the replica has no space for batches.
    pub(super) busy_until: Cell<u64>,
    /// Until this time in milliseconds, the replica is busy or copies segments.
    pub(super) lags_until: Cell<u64>,
    /// The time in milliseconds at which the replica first reported flushed entries as missing.
    pub(super) denies_since: Cell<Option<u64>>,
}

/// The routes of one replica to all other members, and to other replicas that have sent it a memo.
#[derive(Default)]
pub(super) struct Routes(Vec<Route>);

impl Routes {
    pub(super) fn get(&self, replica: ReplicaId) -> Option<&Route> {
        self.0.iter().find(|route| route.replica == replica)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Route> {
        self.0.iter()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the route to a member, unless it is known.
    pub(super) fn add(&mut self, member: Voter, links: &ShardLinks) {
        if self.get(member.replica).is_none() {
            let link = links.link(ShardAddress { node: member.node, shard: ShardId(0) });
            let (is_blocked, is_absent, busy_until, lags_until, denies_since) = Default::default();
            self.0.reserve_exact(1);
            self.0.push(Route {
                replica: member.replica,
                link,
                is_blocked,
                is_absent,
                busy_until,
                lags_until,
                denies_since,
            });
        }
    }

    /// Records that a memo of `sender` has arrived from an endpoint. Returns false if the memo must
    /// be refused (S17): the sender is on another broker, or its broker has a newer replica.
    pub(super) fn admit(&mut self, sender: ReplicaId, from: ShardAddress, links: &ShardLinks) -> bool {
        let contradicts = |route: &Route| match route.link.to.node == from.node {
            true => route.replica > sender,
            false => route.replica == sender,
        };
        if self.0.iter().any(contradicts) {
            rt::rare!("replica: a row of a former replica is refused");
            return false;
        }
        self.set(sender, from, links);
        true
    }

    /// Records on which shard a replica is.
    pub(super) fn set(&mut self, replica: ReplicaId, at: ShardAddress, links: &ShardLinks) {
        self.add(Voter { node: at.node, replica }, links);
        if let Some(route) = self.0.iter_mut().find(|route| route.replica == replica && route.link.to != at) {
            route.link = links.link(at);
            route.is_blocked.set(false);
        }
    }

    /// Records that the link to an endpoint has space again.
    pub(super) fn on_space(&self, endpoint: ShardAddress) {
        self.0.iter().filter(|route| route.link.to == endpoint).for_each(|route| route.is_blocked.set(false));
    }

    /// Forgets the routes to all replicas that are not needed.
    pub(super) fn retain(&mut self, is_needed: impl Fn(ReplicaId) -> bool) {
        self.0.retain(|route| is_needed(route.replica));
    }
}

/// Decides, during one event, which entries of the tail the consensus core sends.
pub(super) struct SendableEntries<'a> {
    pub(super) log: &'a Log,
    pub(super) routes: &'a Routes,
    pub(super) message_bytes: usize,
    pub(super) now: u64,
    /// The member that the core last asked about, and the bytes that this event sends to it. These
    /// bytes are not in its link yet.
    pub(super) planned: Cell<(ReplicaId, usize)>,
}

impl Entries for SendableEntries<'_> {
    fn end_of_message(&self, after: Index) -> Index {
        let (mut last, mut bytes) = (after, 0);
        self.log.visit_tail(after, |frame, end| {
            let fits = bytes == 0 || bytes + frame.payload_len() <= self.message_bytes;
            if fits {
                (last, bytes) = (end.index.plus(-1), bytes + frame.payload_len());
            }
            fits
        });
        assert!(last > after, "the tail has no entry after {after}");
        self.planned.update(|(to, planned)| (to, planned + bytes));
        last
    }

    fn may_send(&self, to: ReplicaId, after: Index) -> bool {
        let route = self.routes.get(to).expect("each member has a route");
        if self.now < route.busy_until.get() && !self.is_control(after) {
            return false;
        }
        self.planned.update(|(before, planned)| (to, if before == to { planned } else { 0 }));
        let has_space = route.link.has_space(self.planned.get().1);
        if !has_space && !route.is_blocked.replace(true) {
            rt::rare!("replica: a leader waits for space in a link");
            route.link.wait_for_space(self.log.id().replica);
        }
        has_space
    }
}

impl SendableEntries<'_> {
    /// Returns whether the entry after `after` is a control entry or a transaction marker, which a
    /// busy follower accepts.
    fn is_control(&self, after: Index) -> bool {
        let mut is_control = false;
        self.log.visit_tail(after, |frame, _| {
            is_control = !frame.body.is_data();
            false
        });
        is_control
    }
}
