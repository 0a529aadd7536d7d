//! The members of a consumer group (KIP-848). The broker assigns the partitions, and each member
//! moves to its new assignment on its own, while the other members go on consuming.
//!
//! ```text
//!  members, subscriptions, topics        assignor                      heartbeats of a member
//!  ───────────▶ group epoch ───────────▶ target assignment ──────────▶ its current assignment
//! ```
//!
//! Everything except deadlines, the pause and the progress of searches is stored. A decision has
//! several steps, each of which needs the results of the previous ones. So it applies each record
//! as it writes it, and undoes all of them when it ends. Only replay changes the stored state
//! permanently.
//!
//! Invariants:
//!
//! - A partition is given to a member only while it is in no other member's current assignment.
//! - Every member has a session deadline.
//! - The group recovers from any prefix of a decision's records, because a new epoch starts
//!   whenever the fingerprint of the state differs from the stored one.
//!
//! Reading order: `stored`; `heartbeat`; `target` with `demand`, `matching` and `pause`;
//! `reconcile`; `presence`; `replay`; `queries`; `classic_members` and `migration`.

mod classic_members;
mod demand;
mod heartbeat;
mod matching;
mod migration;
mod pause;
mod presence;
mod queries;
mod reconcile;
mod replay;
mod stored;
mod target;

use std::rc::Rc;

use ailurus_model::Revision;
use ailurus_stm::Tick;

use crate::group::consumer::matching::Matcher;
use crate::group::consumer::pause::AssignmentPause;
use crate::group::consumer::stored::{ConsumerGroupMember, Stored};
use crate::group::deadlines::Deadlines;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, GroupEvent, RebalanceCause, RebalanceReason};
use crate::group::format::GroupRecord;
use crate::group::format::consumer::{ConsumerRecord, PartitionSet};
use crate::group::request::GroupState;

/// Memory used for a consumer group without members, in bytes: its structure and the first node of
/// each of its maps.
const GROUP_BYTES: u64 = 4096;

/// A consumer group, as described in the [module documentation](self).
pub(crate) struct ConsumerGroup {
    id: Rc<str>,
    stored: Stored,
    deadlines: Deadlines,
    matcher: Matcher,
    pause: AssignmentPause,
    /// The revision of the catalog for which the target assignment is known to be up to date.
    /// While it is current, a heartbeat need not examine the other members.
    up_to_date: Option<Revision>,
    /// Empty between two decisions.
    draft: DecisionDraft,
}

/// The decision in progress.
#[derive(Default)]
struct DecisionDraft {
    records: Vec<GroupRecord>,
    /// The records that restore the stored state, in the order of the changes.
    undo: Vec<ConsumerRecord>,
    /// The size up to which the group may grow, in bytes.
    bytes_max: u64,
}

impl ConsumerGroup {
    pub(crate) fn new(id: Rc<str>) -> Self {
        ConsumerGroup {
            id,
            stored: Stored::default(),
            deadlines: Deadlines::default(),
            matcher: Matcher::default(),
            pause: AssignmentPause::default(),
            up_to_date: None,
            draft: DecisionDraft::default(),
        }
    }

    pub(crate) fn state(&self) -> GroupState {
        if self.assignment_due().is_some() { GroupState::Assigning } else { self.stored.state() }
    }

    pub(crate) fn members_count(&self) -> usize {
        self.stored.members().len()
    }

    /// Returns true if the log has no record of the group.
    pub(crate) fn is_blank(&self) -> bool {
        self.stored.is_blank()
    }

    /// Returns the memory that the group uses, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        if self.is_blank() { 0 } else { GROUP_BYTES + self.stored.bytes() }
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        self.deadlines.next().into_iter().chain(self.update_due()).min()
    }

    /// Returns when the target assignment must be updated without a request.
    fn update_due(&self) -> Option<Tick> {
        self.matcher.due().into_iter().chain(self.assignment_due()).min()
    }

    /// Returns the end of the pause for which changes of the members wait.
    fn assignment_due(&self) -> Option<Tick> {
        self.pause.due().filter(|_| self.members_count() > 0)
    }

    /// Runs a decision, and passes on the records that it has written unless it fails.
    fn try_decide<R, E>(
        &mut self,
        cx: &mut Cx<'_>,
        decision: impl FnOnce(&mut Self, &mut Cx<'_>) -> Result<R, E>,
    ) -> Result<R, E> {
        let (records, events) = (cx.effects.records.len(), cx.effects.events.len());
        let result = self.decide(cx, decision);
        if result.is_err() {
            cx.effects.records.truncate(records);
            cx.effects.events.truncate(events);
        }
        result
    }

    /// Runs a decision, and passes on the records that it has written.
    fn decide<R>(&mut self, cx: &mut Cx<'_>, decision: impl FnOnce(&mut Self, &mut Cx<'_>) -> R) -> R {
        self.draft.bytes_max = self.bytes().saturating_add(cx.space);
        let result = decision(self, cx);
        let DecisionDraft { mut records, undo, .. } = std::mem::take(&mut self.draft);
        for record in undo.into_iter().rev() {
            self.stored.apply(record);
        }
        cx.effects.records.append(&mut records);
        result
    }

    /// Adds a record to the decision in progress, whose further steps see the result.
    fn write(&mut self, record: ConsumerRecord) {
        self.draft.undo.push(self.stored.apply(record.clone()));
        self.draft.records.push(GroupRecord::Consumer { group: self.id.clone(), record });
    }

    /// Returns whether the decision in progress may use this much more memory.
    fn has_space(&self, more: u64) -> bool {
        crate::group::config::admits_memory(self.bytes() + more <= self.draft.bytes_max)
    }

    /// Returns a member that the caller knows to exist.
    fn member(&self, id: &str) -> &ConsumerGroupMember {
        self.stored.member(id).expect("the caller has checked the member id")
    }

    /// Moves a member towards its target assignment. Returns whether its partitions have changed.
    fn reconcile(&mut self, cx: &mut Cx<'_>, id: &Rc<str>, owned: Option<&PartitionSet>) -> bool {
        let member = self.member(id);
        let Some(next) = reconcile::next(&self.stored, member, owned) else { return false };
        let (has_changed, generation) = (!next.assigned.keys().eq(member.current().assigned.keys()), next.epoch);
        self.write(ConsumerRecord::Current(id.clone(), Some(next)));
        if self.state() == GroupState::Stable {
            self.event(cx, EventKind::Stable { generation });
        }
        has_changed
    }

    fn event(&self, cx: &mut Cx<'_>, kind: EventKind) {
        cx.effects.events.push(GroupEvent { group: self.id.to_string(), members: self.members_count(), kind });
    }

    fn cause(&self, why: RebalanceReason, id: &str, count: usize) -> RebalanceCause {
        let profile = self.member(id).profile();
        let (client_id, client_host) = (profile.client_id.clone(), profile.client_host.clone());
        RebalanceCause { why, count, member_id: id.to_owned(), client_id, client_host }
    }
}
