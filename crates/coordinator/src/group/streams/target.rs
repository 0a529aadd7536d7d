//! Keeps the group epoch and the target assignment of a streams group up to date.

use crate::group::config::admits_write;
use crate::group::effects::Cx;
use crate::group::event::EventKind;
use crate::group::format::consumer::TargetEpoch;
use crate::group::format::streams::{StreamsEpoch, StreamsRecord};
use crate::group::streams::StreamsGroup;
use crate::group::streams::demand::TaskDemand;
use crate::group::streams::layout::TaskLayout;

/// The explanation for a member or an assignment that does not fit.
pub(super) const TOO_LARGE: &str =
    "the broker's memory for groups is used up, or the group has too many tasks for group.max.write.bytes";

impl StreamsGroup {
    /// Starts a new epoch if the demand has changed, and computes its target assignment. The
    /// previous assignment stays during the initial delay, and while the new one does not fit.
    pub(super) fn update_target(&mut self, cx: &mut Cx<'_>) {
        let (revision, has_other_cause) = (cx.catalog.revision(), !self.draft.records.is_empty());
        if !has_other_cause && self.up_to_date == Some(revision) {
            return;
        }
        let layout = self.layout(cx.catalog);
        if self.update_epoch(cx, &layout) && !has_other_cause {
            self.event(cx, EventKind::TopicsChanged);
        }
        self.delayed_until.take_if(|end| *end <= cx.now.tick);
        if !self.stored.is_assigned() && self.delayed_until.is_none() && self.assignment_fits(cx, &layout) {
            let targets = self.demand(cx, &layout).assign(&self.reports);
            targets.into_iter().for_each(|record| self.write(record));
            self.complete_assignment(cx);
        }
        self.up_to_date = (self.draft.records.is_empty() && self.stored.is_assigned()).then_some(revision);
    }

    /// Starts a new epoch if the demand has changed. Returns whether it did.
    pub(super) fn update_epoch(&mut self, cx: &Cx<'_>, layout: &TaskLayout) -> bool {
        let (stored, fingerprint) = (self.stored.epoch(), self.demand(cx, layout).fingerprint());
        let lacks_target = self.stored.is_assigned() && self.stored.members().any(|(_, it)| !it.has_target());
        let is_outdated = fingerprint != stored.fingerprint || lacks_target;
        if is_outdated {
            // Epochs wrap around to 1, because lower numbers have other meanings.
            let epoch = stored.epoch.checked_add(1).unwrap_or(1).max(1);
            let validated_topology = layout.is_ready().then(|| layout.topology().epoch());
            self.write(StreamsRecord::Epoch(Some(StreamsEpoch { epoch, fingerprint, validated_topology })));
        }
        is_outdated
    }

    /// Records that the members' target assignments belong to the group epoch.
    pub(super) fn complete_assignment(&mut self, cx: &Cx<'_>) {
        let epoch = self.stored.epoch().epoch;
        self.write(StreamsRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp: cx.now.unix_ms })));
    }

    /// Returns whether an assignment for the current members is within the limits.
    pub(super) fn assignment_fits(&self, cx: &Cx<'_>, layout: &TaskLayout) -> bool {
        let more = self.unassigned_bytes(cx, layout);
        admits_write(self.demand(cx, layout).listed_bytes(cx.catalog), cx.config.write_bytes_max)
            && (more == 0 || self.has_space(more))
    }

    /// Returns the memory that the next assignment will add, in bytes.
    pub(super) fn unassigned_bytes(&self, cx: &Cx<'_>, layout: &TaskLayout) -> u64 {
        self.demand(cx, layout).memory_bytes().saturating_sub(self.stored.target_bytes())
    }

    fn demand<'a>(&'a self, cx: &Cx<'_>, layout: &'a TaskLayout) -> TaskDemand<'a> {
        TaskDemand::new(&self.stored, layout, cx.catalog.group_config(&self.id))
    }
}
