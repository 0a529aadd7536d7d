//! Replay: changes the stored state of a consumer group permanently, and updates the deadlines.

use std::rc::Rc;

use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::matching::Matcher;
use crate::group::effects::Cx;
use crate::group::event::RebalanceReason;
use crate::group::format::consumer::{ConsumerRecord, MemberState};

impl ConsumerGroup {
    /// Applies a record that is in the log, both live and during recovery.
    pub(crate) fn replay(&mut self, cx: &Cx<'_>, record: &ConsumerRecord) {
        self.stored.apply(record.clone());
        match record {
            ConsumerRecord::Current(id, _) => {
                self.watch(cx, id);
                self.watch_revocation(cx, id);
                // The target assignment does not depend on this record, unless it adds a member.
                if self.stored.member(id).is_some_and(|member| member.has_target()) {
                    return;
                }
            }
            ConsumerRecord::Profile(id, profile) => {
                self.deadlines.clear(id, RebalanceReason::SessionTimedOut);
                self.watch(cx, id);
                if profile.as_ref().is_some_and(|profile| profile.classic.is_none()) {
                    self.deadlines.clear(id, RebalanceReason::NotRejoined);
                    self.deadlines.clear(id, RebalanceReason::NotSynced);
                }
                let regex = profile.as_ref().and_then(|profile| profile.subscription.regex.as_ref());
                if regex.is_some_and(|regex| !self.stored.matches().contains_key(regex)) {
                    self.matcher.wake(cx.now.tick);
                }
            }
            ConsumerRecord::Target(id, _) => self.watch(cx, id),
            ConsumerRecord::Matches(regex, matches) => self.matcher.replayed(regex, matches.as_ref()),
            ConsumerRecord::Epoch(_) | ConsumerRecord::TargetEpoch(_) => {}
        }
        self.up_to_date = None;
    }

    /// Completes loading after all records have been applied. All timeouts start now.
    pub(crate) fn loaded(&mut self, cx: &Cx<'_>) {
        // Stored revisions may come from another cluster. The next heartbeat searches all topics.
        self.matcher = Matcher::default();
        for id in Vec::from_iter(self.stored.members().map(|(id, _)| id.clone())) {
            self.start_session(cx, &id);
            self.watch_revocation(cx, &id);
        }
    }

    /// Starts the session of a member that is new, or ends the deadlines of one that is gone.
    fn watch(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        if self.stored.member(id).is_none() {
            self.deadlines.clear_all(id);
        } else if !self.deadlines.has(id, RebalanceReason::SessionTimedOut) {
            self.start_session(cx, id);
        }
    }

    fn watch_revocation(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        if self.stored.member(id).is_some_and(|member| member.current().progress == MemberState::Revoking) {
            self.start_rebalance_timeout(cx, id, RebalanceReason::NotRevoked);
        } else {
            self.deadlines.clear(id, RebalanceReason::NotRevoked);
        }
    }
}
