//! Keeps the group epoch and the target assignment of a consumer group up to date.

use ailurus_rt::Limit;

use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::demand::GroupDemand;
use crate::group::consumer::pause::AssignmentPause;
use crate::group::consumer::stored::{PARTITION_BYTES, names_bytes};
use crate::group::effects::Cx;
use crate::group::event::EventKind;
use crate::group::format::consumer::{ConsumerRecord, GroupEpoch, TargetEpoch};

impl ConsumerGroup {
    /// Like [`Self::update_target`], but a large group first completes its pause.
    pub(super) fn update_target_soon(&mut self, cx: &mut Cx<'_>, have_members_changed: bool) -> bool {
        if !self.pause.lasts(cx.now.tick, self.members_count(), cx.config) {
            return self.update_target(cx);
        }
        if have_members_changed {
            self.pause.fall_behind();
        }
        true
    }

    /// Starts a new epoch with a new target assignment if the demand has changed. Returns false if
    /// memory is too short for that. The previous assignment then stays until a later call.
    pub(super) fn update_target(&mut self, cx: &mut Cx<'_>) -> bool {
        let revision = cx.catalog.revision();
        let is_unchanged = |group: &Self| group.draft.records.is_empty() && group.matcher.due().is_none();
        let is_behind = self.pause.due().is_some();
        if is_unchanged(self) && !is_behind && self.up_to_date == Some(revision) {
            return true;
        }
        let has_other_cause = is_behind || !self.draft.records.is_empty();
        let (epoch, matches_fit) = (self.stored.epoch().epoch, self.match_topics(cx));
        let fits = self.assign(cx) && matches_fit;
        if !has_other_cause && self.stored.epoch().epoch != epoch {
            self.event(cx, EventKind::TopicsChanged);
        }
        // Without a pause, a group that exceeds a limit keeps refusing further members.
        self.pause = match fits {
            true => AssignmentPause::after_assignment(cx.now.tick, self.members_count(), cx.config),
            false => AssignmentPause::default(),
        };
        self.up_to_date = (fits && is_unchanged(self)).then_some(revision);
        fits
    }

    /// Continues the search for topics that match regular expressions. Returns false if a result
    /// does not fit into memory.
    fn match_topics(&mut self, cx: &Cx<'_>) -> bool {
        let mut all_fit = true;
        for record in self.matcher.step(&self.stored, cx.catalog, cx.now) {
            let added = match &record {
                ConsumerRecord::Matches(regex, Some(matches)) => {
                    let before = self.stored.matches().get(regex).map_or(0, |it| names_bytes(&it.topics, regex));
                    names_bytes(&matches.topics, regex).saturating_sub(before)
                }
                _ => 0,
            };
            if added == 0 || self.has_space(added) {
                self.write(record);
            } else {
                all_fit = false;
            }
        }
        all_fit
    }

    /// Starts a new epoch if the demand has changed, and computes the target assignment if the
    /// epoch has none. Returns false if the assignment does not fit into memory.
    fn assign(&mut self, cx: &Cx<'_>) -> bool {
        if self.stored.names_count() > cx.config.subscribed_topics_max {
            Limit::SubscribedTopics.reached("the subscriptions of a consumer group have too many topics");
            return false;
        }
        // A member that changes its expression keeps its partitions until the search has ended.
        let is_searching = self.matcher.due().is_some() && !self.stored.has_all_matches();
        if is_searching && self.stored.members().all(|(_, member)| member.has_target()) {
            return true;
        }
        let demand = GroupDemand::new(&self.stored, cx.catalog, cx.config);
        let (stored, fingerprint) = (self.stored.epoch(), demand.fingerprint());
        let is_assigned = stored.epoch == self.stored.target_epoch().epoch;
        let lacks_target = is_assigned && self.stored.members().any(|(_, member)| !member.has_target());
        let is_outdated = fingerprint != stored.fingerprint || lacks_target;
        if is_assigned && !is_outdated {
            return true;
        }
        // Epochs wrap around to 1, because lower numbers have other meanings.
        let epoch = if is_outdated { stored.epoch.checked_add(1).unwrap_or(1).max(1) } else { stored.epoch };
        let added = demand.partitions_count().saturating_sub(demand.targets_count()) as u64;
        let targets = (added == 0 || self.has_space(added * PARTITION_BYTES)).then(|| demand.assign());
        if is_outdated {
            self.write(ConsumerRecord::Epoch(Some(GroupEpoch { epoch, fingerprint })));
        }
        let Some(targets) = targets else { return false };
        targets.into_iter().for_each(|record| self.write(record));
        self.write(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp: cx.now.unix_ms })));
        true
    }
}
