//! Rebalance: starts and completes the join phase, and chooses the protocol of the new generation.

use std::collections::BTreeSet;

use crate::error::CoordinatorError;
use crate::group::classic::{ClassicGroup, ClassicPhase, Initial};
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceCause, RebalanceReason};
use crate::group::format::{GroupMetadata, GroupRecord};
use crate::group::request::{JoinReply, SyncReply};

impl ClassicGroup {
    /// Starts a rebalance unless one is in progress, and completes the join phase if no member is
    /// missing.
    pub(super) fn rebalance(&mut self, cx: &mut Cx<'_>, cause: Option<RebalanceCause>) {
        if let Some(cause) = cause
            && !matches!(self.phase, ClassicPhase::Preparing { .. })
        {
            self.event(cx, EventKind::Rebalance(cause));
        }
        match self.phase {
            ClassicPhase::Preparing { .. } => self.close_if_complete(cx),
            ClassicPhase::Empty => self.open_initial(cx),
            ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => self.open(cx),
        }
    }

    /// Starts the first rebalance of an empty group. The delay lets members that are started
    /// together join the same generation, instead of causing one rebalance each.
    fn open_initial(&mut self, cx: &mut Cx<'_>) {
        let delay = cx.config.initial_rebalance_delay_ms;
        let remaining_ms = self.rebalance_timeout_ms().saturating_sub(delay);
        let initial = (delay > 0).then_some(Initial { remaining_ms, grew: false });
        self.phase = ClassicPhase::Preparing { deadline: cx.now.tick.plus_ms(delay), initial };
        // Without a delay, the join phase ends immediately. No member can be missing, and member
        // ids that have not joined yet will join the next generation.
        if initial.is_none() {
            self.close(cx);
        }
    }

    fn open(&mut self, cx: &mut Cx<'_>) {
        for member in self.members.iter_mut() {
            member.owes_sync = false;
            if let Some(token) = member.sync.take() {
                cx.effects.sync(token, SyncReply::refused(CoordinatorError::RebalanceInProgress));
                member.heard_of(cx.now.tick);
            }
        }
        let deadline = cx.now.tick.plus_ms(self.rebalance_timeout_ms());
        self.phase = ClassicPhase::Preparing { deadline, initial: None };
        self.close_if_complete(cx);
    }

    /// Completes the join phase if every member has joined and no member id that was given out may
    /// still join, or if no members are left.
    pub(super) fn close_if_complete(&mut self, cx: &mut Cx<'_>) {
        let ClassicPhase::Preparing { initial, .. } = self.phase else { return };
        let all_here = self.pending.is_empty() && self.members.iter().all(|member| member.join.is_some());
        if self.members.is_empty() || (all_here && initial.is_none()) {
            self.close(cx);
        }
    }

    /// Handles the deadline of the join phase. Extends it if it is the first rebalance and members
    /// have joined since the last extension.
    pub(super) fn close_at_deadline(&mut self, cx: &mut Cx<'_>, initial: Option<Initial>) {
        match initial {
            Some(Initial { remaining_ms, grew: true }) if remaining_ms > 0 => {
                let delay = cx.config.initial_rebalance_delay_ms.min(remaining_ms);
                let initial = Some(Initial { remaining_ms: remaining_ms - delay, grew: false });
                self.phase = ClassicPhase::Preparing { deadline: cx.now.tick.plus_ms(delay), initial };
            }
            _ => self.close(cx),
        }
    }

    /// Completes the join phase: the members that have joined form a new generation. Absent static
    /// members stay in the group, with their assignments, until their sessions end.
    fn close(&mut self, cx: &mut Cx<'_>) {
        let missing = self.members.ids(|member| member.join.is_none() && !member.is_static());
        let gone = self.remove_members(cx, missing);
        if let Some(cause) = RebalanceCause::of(RebalanceReason::NotRejoined, &gone) {
            self.event(cx, EventKind::Removed(cause));
        }
        if self.members.is_empty() {
            return self.propose_empty(cx);
        }
        let timeout_ms = self.rebalance_timeout_ms();
        let Some(first_here) = self.members.iter().find(|member| member.join.is_some()) else {
            // Only absent static members are left, so the group has no leader. Wait until one of
            // them joins or their sessions end.
            let deadline = cx.now.tick.plus_ms(timeout_ms.max(ABSENT_LOOK_MS));
            self.phase = ClassicPhase::Preparing { deadline, initial: None };
            return;
        };
        let deadline = cx.now.tick.plus_ms(timeout_ms);
        let leader = self.leader.as_deref().and_then(|leader| self.members.get(leader));
        if leader.is_none_or(|leader| leader.join.is_none()) {
            self.leader = Some(first_here.id.clone());
        }
        self.generation = next_generation(self.generation);
        self.protocol = self.vote();
        self.phase = ClassicPhase::Completing { deadline };
        self.tell_generation(cx);
    }

    fn tell_generation(&mut self, cx: &mut Cx<'_>) {
        for id in self.members.ids(|member| member.join.is_some()) {
            let reply: JoinReply = self.joined_reply(&id);
            let member = self.members.get_mut(&id).expect("the id comes from the list of members");
            let token = member.join.take().expect("only those with a parked join were listed");
            member.is_new = false;
            member.owes_sync = true;
            member.start_session(cx.now.tick);
            cx.effects.join(token, reply);
        }
    }

    /// Stores that the group has no members. It becomes Empty when this record is replayed. If the
    /// append fails, the join phase continues and ends again at its deadline.
    fn propose_empty(&mut self, cx: &mut Cx<'_>) {
        let deadline = cx.now.tick.plus_ms(RETRY_EMPTY_MS);
        self.phase = ClassicPhase::Preparing { deadline, initial: None };
        let value = GroupMetadata {
            protocol_type: self.protocol_type().to_owned(),
            generation: next_generation(self.generation),
            protocol: None,
            leader: None,
            current_state_timestamp: Some(cx.now.unix_ms),
            members: Vec::new(),
        };
        cx.effects.records.push(GroupRecord::Group { group: self.id.to_string(), value: Some(value) });
    }

    /// Returns the protocol of the next generation. Among the protocols that all members support,
    /// it is the one that most members prefer. Ties are broken by the preference of the member that
    /// joined first. Returns `None` if there is no common protocol.
    pub(super) fn vote(&self) -> Option<String> {
        let first = self.members.iter().next()?;
        let everyone_has = |name: &&str| self.members.iter().all(|member| member.supports(name));
        let candidates: BTreeSet<&str> =
            first.protocols.iter().map(|protocol| protocol.name.as_str()).filter(everyone_has).collect();
        let votes = |name: &str| self.members.iter().filter(|member| member.vote(&candidates) == Some(name)).count();
        let in_order = first.protocols.iter().map(|protocol| protocol.name.as_str());
        // `max_by_key` returns the last of several maxima, so the order of preference is reversed.
        let winner = in_order.filter(|name| candidates.contains(name)).rev().max_by_key(|name| votes(name))?;
        Some(winner.to_owned())
    }
}

/// Minimum delay between two checks of a rebalance with only absent static members, in
/// milliseconds. It applies even if their rebalance timeouts are shorter, because no request is
/// waiting.
const ABSENT_LOOK_MS: u64 = 1_000;

/// Delay before the next attempt if the record of an empty group could not be appended, in
/// milliseconds.
const RETRY_EMPTY_MS: u64 = 1_000;

/// Returns the generation after `generation`. Generations start at 1 and wrap around to 1 after
/// 2^31, because negative values mean "no generation".
fn next_generation(generation: i32) -> i32 {
    generation.checked_add(1).unwrap_or(1)
}
