//! Presence of the members of a consumer group: sessions, and the removal of members and of the
//! group itself.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::group::consumer::ConsumerGroup;
use crate::group::deadlines::RETRY_REMOVAL_MS;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceReason};
use crate::group::format::consumer::ConsumerRecord;

impl ConsumerGroup {
    /// Starts the session timeout of a member again.
    pub(super) fn start_session(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        let timeout_ms = match &self.member(id).profile().classic {
            Some(classic) => classic.session_timeout_ms,
            None => cx.catalog.group_config(&self.id).consumer_session_timeout_ms,
        };
        self.deadlines.set(id, RebalanceReason::SessionTimedOut, cx.now.tick, timeout_ms);
    }

    /// Sets a deadline of this kind that ends after the member's rebalance timeout.
    pub(super) fn start_rebalance_timeout(&mut self, cx: &Cx<'_>, id: &Rc<str>, kind: RebalanceReason) {
        let timeout_ms = self.member(id).profile().rebalance_timeout_ms;
        self.deadlines.set(id, kind, cx.now.tick, timeout_ms);
    }

    /// Processes all deadlines that have passed.
    pub(crate) fn on_time(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.tick;
        let (mut late, mut first_why) = (BTreeSet::new(), None);
        for (id, kind) in self.deadlines.passed(now) {
            if self.stored.member(&id).is_some() {
                self.deadlines.set(&id, kind, now, RETRY_REMOVAL_MS);
                first_why.get_or_insert(kind);
                late.insert(id);
            } else {
                // The join of the member could not be appended.
                self.deadlines.clear(&id, kind);
            }
        }
        if let Some(why) = first_why {
            self.decide(cx, |group, cx| group.remove_members(cx, &Vec::from_iter(late), why));
        } else if self.update_due().is_some_and(|due| due <= now) {
            self.decide(cx, Self::update_target);
        }
    }

    /// Removes members, and gives their partitions to the remaining ones.
    pub(super) fn remove_members(&mut self, cx: &mut Cx<'_>, ids: &[Rc<str>], why: RebalanceReason) {
        let Some(first) = ids.first() else { return };
        let cause = self.cause(why, first, ids.len());
        ids.iter().for_each(|id| self.remove_member(id));
        self.event(cx, EventKind::Rebalance(cause));
        if !self.downgrade(cx, first) {
            self.update_target_soon(cx, true);
        }
    }

    pub(super) fn remove_member(&mut self, id: &Rc<str>) {
        self.write(ConsumerRecord::Current(id.clone(), None));
        self.write(ConsumerRecord::Target(id.clone(), None));
        self.write(ConsumerRecord::Profile(id.clone(), None));
    }

    /// Writes tombstones for all records of the group.
    pub(crate) fn remove(&mut self, cx: &mut Cx<'_>) {
        self.decide(cx, |group, _| group.remove_everything());
    }

    pub(super) fn remove_everything(&mut self) {
        for id in Vec::from_iter(self.stored.members().map(|(id, _)| id.clone())) {
            self.remove_member(&id);
        }
        for regex in Vec::from_iter(self.stored.matches().keys().cloned()) {
            self.write(ConsumerRecord::Matches(regex, None));
        }
        self.write(ConsumerRecord::TargetEpoch(None));
        self.write(ConsumerRecord::Epoch(None));
    }
}
