//! The members of a streams group (KIP-1071). The broker derives tasks from the group's topology
//! and assigns them. Each member moves to its new assignment on its own, as in a consumer group.
//!
//! ```text
//!  topology, topics      members, settings        assignor            heartbeats of a member
//!  ───────────▶ layout ───────────▶ group epoch ───────▶ target assignment ───▶ its current tasks
//! ```
//!
//! A decision applies each record as it writes it, and undoes all of them when it ends. Only replay
//! changes the stored state permanently. Deadlines, reported offsets, the epoch of the endpoints
//! and a request to shut down are not stored.
//!
//! Invariants:
//!
//! - A task becomes active on a member only while it is active in no other current assignment.
//! - A member gets a task only while no other member of its process has it, in any role.
//! - Every member has a session deadline.
//! - The group recovers from any prefix of a decision's records, because a new epoch starts
//!   whenever the fingerprint of the state differs from the stored one.
//!
//! Reading order: `stored`, `reports`; `validation`, `heartbeat`, `reply`; `layout` with
//! `repartition`; `target` with `demand` and `assignor`; `reconcile`; `presence`; `queries`.

mod assignor;
mod demand;
mod heartbeat;
mod layout;
mod presence;
mod queries;
mod reconcile;
mod repartition;
mod reply;
mod reports;
mod stored;
mod target;
mod validation;

use std::rc::Rc;
use std::sync::Arc;

use ailurus_model::Revision;
use ailurus_stm::Tick;

use crate::group::catalog::Catalog;
use crate::group::config::admits_memory;
use crate::group::deadlines::Deadlines;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, GroupEvent, RebalanceCause, RebalanceReason};
use crate::group::format::GroupRecord;
use crate::group::format::streams::StreamsRecord;
use crate::group::request::GroupState;
use crate::group::streams::layout::TaskLayout;
use crate::group::streams::reports::OffsetReports;
use crate::group::streams::stored::{StoredStreamsGroup, StoredStreamsMember};

/// Memory used for a streams group without members and topology, in bytes.
const GROUP_BYTES: u64 = 4096;

/// A streams group, as described in the [module documentation](self).
#[derive(Default)]
pub(crate) struct StreamsGroup {
    id: Rc<str>,
    stored: StoredStreamsGroup,
    reports: OffsetReports,
    deadlines: Deadlines,
    /// The end of the initial rebalance delay, while it lasts.
    delayed_until: Option<Tick>,
    /// The member that has asked all members to shut down.
    shutdown_by: Option<Rc<str>>,
    /// Changes with the endpoints and their partitions. Members only test it for equality.
    endpoints_epoch: i32,
    /// Whether the next reply needs a new `endpoints_epoch`.
    endpoints_changed: bool,
    /// The latest layout, with the revision of the catalog from which it was derived.
    layout: Option<(Revision, Rc<TaskLayout>)>,
    /// The revision of the catalog for which the target assignment is known to be up to date.
    /// While it is current, a heartbeat need not examine the other members.
    up_to_date: Option<Revision>,
    /// Empty between two decisions.
    draft: StreamsDraft,
}

/// The decision in progress.
#[derive(Default)]
struct StreamsDraft {
    records: Vec<StreamsRecord>,
    /// The records that restore the stored state, in the order of the changes.
    undo: Vec<StreamsRecord>,
    /// The size up to which the group may grow, in bytes.
    bytes_max: u64,
}

impl StreamsGroup {
    pub(crate) fn new(id: Rc<str>) -> Self {
        StreamsGroup { id, ..StreamsGroup::default() }
    }

    pub(crate) fn state(&self) -> GroupState {
        self.stored.state()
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
        if self.is_blank() { 0 } else { GROUP_BYTES + self.stored.bytes() + self.reports.bytes() }
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        self.deadlines.next().into_iter().chain(self.delayed_until).min()
    }

    /// Runs a decision, and passes on the records that it has written.
    fn decide<R>(&mut self, cx: &mut Cx<'_>, decision: impl FnOnce(&mut Self, &mut Cx<'_>) -> R) -> R {
        self.draft.bytes_max = self.bytes().saturating_add(cx.space);
        let result = decision(self, cx);
        let StreamsDraft { records, undo, .. } = std::mem::take(&mut self.draft);
        for record in undo.into_iter().rev() {
            self.stored.apply(record);
        }
        let of_group = |record| GroupRecord::Streams { group: self.id.clone(), record };
        cx.effects.records.extend(records.into_iter().map(of_group));
        result
    }

    /// Adds a record to the decision in progress, whose further steps see the result.
    fn write(&mut self, record: StreamsRecord) {
        self.endpoints_changed |= self.stored.changes_endpoints(&record);
        self.draft.undo.push(self.stored.apply(record.clone()));
        self.draft.records.push(record);
    }

    /// Returns whether the decision in progress may use this much more memory.
    fn has_space(&self, more: u64) -> bool {
        admits_memory(self.bytes() + more <= self.draft.bytes_max)
    }

    /// Returns a member that the caller knows to exist.
    fn member(&self, id: &str) -> &StoredStreamsMember {
        self.stored.member(id).expect("the caller has checked the member id")
    }

    /// Returns the layout for the stored topology and the current topics.
    fn layout(&mut self, catalog: &dyn Catalog) -> Rc<TaskLayout> {
        if let Some((revision, layout)) = &self.layout
            && *revision == catalog.revision()
            && Arc::ptr_eq(layout.topology(), self.stored.topology())
        {
            return layout.clone();
        }
        let layout = Rc::new(TaskLayout::new(self.stored.topology(), catalog));
        let before = self.layout.replace((catalog.revision(), layout.clone()));
        // A task gains a partition if the smaller one of its topics grows.
        if before.is_some_and(|(_, before)| before.fingerprint() != layout.fingerprint()) {
            let hosts = |it: &StoredStreamsMember| it.profile().endpoint.is_some() && !it.current().assigned.is_empty();
            self.endpoints_changed |= self.stored.members().any(|(_, member)| hosts(member));
        }
        layout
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
