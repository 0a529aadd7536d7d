//! Keeps one log start on all replicas of a log (S21).
//!
//! The leader decides, for DeleteRecords and for retention, and appends a control entry. Each
//! replica moves its start when this entry is committed. Checkpoints and copies keep the last such
//! entry, so it also reaches replicas that are added later.
//!
//! A replica can have a start that no entry records: it was full and deleted records at the
//! leader's request, or it ran a release with local retention. Such a follower reports its start,
//! and such a leader appends the entry before it serves clients.

use std::ops::Range;

use ailurus_model::{Index, Offset, ReplicaId, Term};
use ailurus_rt as rt;
use ailurus_storage::StorageError;

use super::starts::LeaderRetention;
use super::{Consensus, CoreMode};
use crate::format::control::{ControlEntry, ProgressKind};
use crate::format::memos::MemoBody;

/// A leader that leaves a follower's reports unanswered for this many milliseconds runs a release
/// with local retention. The follower's disk would fill if it waited for that leader's entries.
const ANSWER_TIME_MS: u64 = 60_000;

impl Consensus {
    /// Appends the entry that moves the log start, and returns its index. This replica must lead.
    pub(crate) fn propose_start(&self, offset: Offset) -> Result<Index, StorageError> {
        // A checkpoint keeps only the last of these entries, so they must never go back.
        let offset = offset.max(self.logged_start()).max(self.log.log_start().offset);
        self.propose_control(&ControlEntry::LogStart(offset))
    }

    /// Takes over the log start of another replica, once this log has reached it.
    pub(crate) fn adopt_start(&self, offset: Offset) {
        self.starts.borrow_mut().adopt(offset);
    }

    /// Returns the latest log start that has become valid, now that the entries up to `committed`
    /// and the records before `end` are committed. Each start is returned once.
    pub(crate) fn take_start(&self, committed: Index, end: Offset) -> Option<Offset> {
        self.starts.borrow_mut().take(committed, end)
    }

    /// Lets the other replicas learn the start of this log, if this replica leads.
    pub(crate) fn share_own_start(&self) {
        if !rt::planted!("apply retention on one replica alone") {
            self.raise_start(self.log.log_start().offset);
        }
    }

    /// Handles the result of the log's retention: the records before `start` have expired.
    pub(crate) fn on_expired(&self, start: Offset) {
        let offloaded = self.progress(ProgressKind::Offload).committed_offsets();
        let is_listed = |offsets: Range<Offset>| offsets.start < offsets.end && start <= offsets.end;
        if !self.is_elected() {
            self.on_expired_as_follower(start);
        } else if rt::planted!("apply retention on one replica alone") {
            self.adopt_start(start);
        } else if self.defers_expiry.get() && offloaded.is_some_and(is_listed) {
            self.deferred_start.set(Some((self.core().term(), start)));
        } else {
            self.raise_start(start);
        }
    }

    /// Leaves the deletion to the leader, unless the leader deletes only its own records.
    fn on_expired_as_follower(&self, start: Offset) {
        let (term, leader, now) = (self.core().term(), self.core().leader(), self.links.clock.now());
        // A leader of any release tells a full follower what to delete.
        let Some(leader) = leader.filter(|_| self.hears_leader() && self.log.check_space().is_ok()) else {
            self.leader_retention.set(None);
            return;
        };
        let since_ms = match self.leader_retention.get().filter(|(known_in, _)| *known_in == term) {
            Some((_, LeaderRetention::Replicated)) => return,
            Some((_, LeaderRetention::Unanswered { since_ms })) => since_ms,
            None => now,
        };
        if now >= since_ms + ANSWER_TIME_MS {
            rt::rare!("replica: a follower applies retention because its leader does not");
            self.adopt_start(start);
        }
        self.leader_retention.set(Some((term, LeaderRetention::Unanswered { since_ms })));
        self.send(leader, term, MemoBody::Deleted(self.log.log_start().offset));
    }

    /// Tells the sender of entries about a log start that no entry records. The report precedes
    /// the answer, so a new leader knows the starts of a majority before it serves clients.
    #[inline]
    pub(super) fn report_own_start(&self, leader: ReplicaId, term: Term) {
        let start = self.log.log_start().offset;
        if start > Offset::ZERO && start > self.logged_start() {
            self.send(leader, term, MemoBody::Deleted(start));
        }
    }

    /// Tells a follower without disk space what it may delete. It cannot receive the entry of the
    /// deletion, because batches precede it. If a majority is full, the entry is committed only
    /// after they have deleted the records.
    pub(super) fn tell_start(&self, follower: ReplicaId, term: Term) {
        let start = self.log.log_start().offset.max(self.logged_start());
        if start > Offset::ZERO {
            self.send(follower, term, MemoBody::Deleted(start));
        }
    }

    /// Asks a follower without disk space to take the entries up to that of an offload, if a
    /// majority is full. Only the commit of that entry allows the deletion that frees their disks.
    pub(super) fn tell_urgent_entries(&self, now: u64, follower: ReplicaId, term: Term) {
        let Some(index) = self.progress(ProgressKind::Offload).first_pending().filter(|_| self.is_elected()) else {
            return;
        };
        let (core, routes) = (self.core(), self.routes.borrow());
        let voters = &core.members().voters;
        let can_take = |voter: &&ReplicaId| {
            self.is_in_sync(**voter) && routes.get(**voter).is_none_or(|route| now >= route.busy_until.get())
        };
        if term == core.term() && 2 * voters.iter().filter(can_take).count() <= voters.len() {
            self.send(follower, term, MemoBody::Urgent(index));
        }
    }

    /// Returns whether this follower takes the batches of the leader of `term` from the reserve of
    /// its full disk.
    #[cold]
    pub(super) fn takes_urgent_entries(&self, term: Term) -> bool {
        let is_urgent = |(told_in, index)| told_in == term && self.log.frontiers().appended < index;
        self.urgent.get().is_some_and(is_urgent) && self.log.has_reserve_for_replicated()
    }

    /// Tells a leader that this follower accepts no batches.
    pub(super) fn report_busy(&self, now: u64, leader: ReplicaId, term: Term) {
        self.busy_until.set(now + self.links.config.options().election_timeout);
        self.send(leader, term, MemoBody::Busy);
    }

    /// Takes the log start of another replica. Returns whether a position may have changed.
    pub(super) fn on_deleted(&self, from: ReplicaId, term: Term, start: Offset) -> bool {
        let is_current = term == self.core().term();
        if self.is_elected() {
            let is_member = self.core().members().iter().any(|member| member == from);
            if is_current && is_member && !rt::planted!("apply retention on one replica alone") {
                self.raise_start(start.min(self.log.end_offset()));
                self.send(from, term, MemoBody::Deleted(self.logged_start()));
            }
        } else if self.log.check_space().is_err() {
            self.adopt_start(start.min(self.log.offset_after(self.log.last_committed())));
        } else if is_current && self.core().leader() == Some(from) && self.links.clock.now() >= self.busy_until.get() {
            self.leader_retention.set(Some((term, LeaderRetention::Replicated)));
        }
        true
    }

    /// Appends an entry for `start`, if this replica leads and the log has no such entry yet. A
    /// leader that does not serve clients yet waits for the commit of this entry, too.
    fn raise_start(&self, start: Offset) {
        if start <= self.logged_start() || self.mode.get() != CoreMode::Running || self.core().leads_in().is_none() {
            return;
        }
        let serves = self.log.last_committed() >= self.term_start();
        // This fails only if the log is offline, which ends the replica.
        if let Ok(index) = self.propose_start(start)
            && !serves
        {
            self.term_start.set(index);
        }
    }

    /// Returns the highest start in an entry of the log, whether it is committed or not.
    pub(crate) fn logged_start(&self) -> Offset {
        self.starts.borrow().logged()
    }
}
