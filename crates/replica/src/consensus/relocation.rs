//! Carries the consensus core to another shard of the broker. A leader keeps its term, so other
//! replicas notice only that its memos come from another shard.

use std::rc::Rc;

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::Raft;
use ailurus_storage::Log;

use super::starts::LogStarts;
use super::{Consensus, CoreMode};
use crate::format::memos::Memo;
use crate::membership::ReplicaSet;
use crate::transport::links::ShardLinks;
use crate::transport::network::ShardAddress;

/// The state of a replica on its way between two shards.
pub struct ReplicaInTransit {
    raft: Raft,
    /// The time of the former shard's clock when the replica left.
    left_at: u64,
    founders: ReplicaSet,
    routes: Vec<(ReplicaId, ShardAddress)>,
    /// The number of truncations that the core has requested.
    truncations: u32,
    term_start: Index,
    starts: LogStarts,
    /// The memos that have arrived since the core took its last event.
    pub(crate) memos: Vec<(ShardAddress, Memo)>,
}

impl Consensus {
    /// Returns whether the core is running, and has no save or read barrier in progress. Only this
    /// shard could complete them.
    pub(crate) fn may_leave(&self) -> bool {
        self.mode.get() == CoreMode::Running && !self.is_saving() && self.reads.borrow().is_empty()
    }

    /// Takes no more events, and keeps the memos that arrive. If they were dropped, the leader
    /// would notice this only in its next round.
    pub(crate) fn begin_leaving(&self) {
        self.suspend();
        self.deferred.replace(Some(Vec::new()));
    }

    /// Undoes [`Consensus::begin_leaving`], unless the core was stopped.
    pub(crate) fn stay(&self) {
        self.end_suspension(false);
        self.take_memos(self.deferred.take().unwrap_or_default());
    }

    pub(crate) fn take_memos(&self, memos: Vec<(ShardAddress, Memo)>) {
        memos.into_iter().for_each(|(from, memo)| _ = self.on_memo(self.links.clock.now(), from, memo));
    }

    /// Returns the state for [`Consensus::arrive`]. The core must take no events any more.
    pub(crate) fn in_transit(&self) -> ReplicaInTransit {
        assert!(self.is_suspended(), "two copies of a core never run");
        ReplicaInTransit {
            raft: self.core().clone(),
            left_at: self.links.clock.now(),
            founders: self.founders.clone(),
            routes: self.routes.borrow().iter().map(|route| (route.replica, route.link.to)).collect(),
            truncations: self.log.frontiers().truncations.wrapping_sub(self.truncations_before),
            term_start: self.term_start(),
            starts: self.starts.borrow().clone(),
            memos: self.deferred.take().unwrap_or_default(),
        }
    }

    /// Continues a core of another shard.
    pub(crate) fn arrive(log: Rc<Log>, transit: ReplicaInTransit, links: Rc<ShardLinks>) -> Consensus {
        assert_eq!(
            transit.raft.log().last().index,
            log.frontiers().appended,
            "the core and the log have the same entries"
        );
        let mut consensus = Consensus::new(log, transit.founders, links);
        consensus.truncations_before = consensus.truncations_before.wrapping_sub(transit.truncations);
        consensus.raft.replace(transit.raft);
        consensus.raft.borrow_mut().change_clock(transit.left_at, consensus.links.clock.now());
        consensus.term_start.set(transit.term_start);
        consensus.starts.replace(transit.starts);
        for (replica, endpoint) in transit.routes {
            consensus.routes.borrow_mut().set(replica, endpoint, &consensus.links);
        }
        consensus
    }
}
