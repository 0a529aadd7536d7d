//! Presence of the members of a streams group: their deadlines, which follow the replayed records,
//! and the removal of members and of the group itself.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::group::deadlines::RETRY_REMOVAL_MS;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceReason};
use crate::group::format::consumer::MemberState;
use crate::group::format::streams::StreamsRecord;
use crate::group::request::consumer::AWAY_EPOCH;
use crate::group::streams::StreamsGroup;

impl StreamsGroup {
    /// Applies a record that is in the log, both live and during recovery.
    pub(crate) fn replay(&mut self, cx: &Cx<'_>, record: &StreamsRecord) {
        self.stored.apply(record.clone());
        match record {
            StreamsRecord::Current(id, _) => {
                self.watch(cx, id);
                self.watch_revocation(cx, id);
                // The demand does not depend on this record, unless it adds a member.
                if self.stored.member(id).is_some_and(|member| member.has_target()) {
                    return;
                }
            }
            StreamsRecord::Profile(id, _) | StreamsRecord::Target(id, _) => self.watch(cx, id),
            StreamsRecord::Epoch(_) | StreamsRecord::TargetEpoch(_) | StreamsRecord::Topology(_) => {}
        }
        self.up_to_date = None;
    }

    /// Completes loading after all records have been applied. All timeouts start now.
    pub(crate) fn loaded(&mut self, cx: &Cx<'_>) {
        // Members know epochs of earlier coordinators. The clock advances faster than those did.
        self.endpoints_epoch = cx.now.unix_ms.rem_euclid(i32::MAX.into()) as i32;
        for id in Vec::from_iter(self.stored.members().map(|(id, _)| id.clone())) {
            self.start_session(cx, &id);
            self.watch_revocation(cx, &id);
        }
    }

    /// Starts the session of a member that is new, or forgets one that is gone.
    fn watch(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        if self.stored.member(id).is_none() {
            self.deadlines.clear_all(id);
            self.reports.remove(id);
        } else if !self.deadlines.has(id, RebalanceReason::SessionTimedOut) {
            self.start_session(cx, id);
        }
    }

    fn watch_revocation(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        let kind = RebalanceReason::NotRevoked;
        match self.stored.member(id).filter(|member| member.current().progress == MemberState::Revoking) {
            Some(member) => self.deadlines.set(id, kind, cx.now.tick, member.profile().rebalance_timeout_ms),
            None => self.deadlines.clear(id, kind),
        }
    }

    /// Starts the session timeout of a member again.
    pub(super) fn start_session(&mut self, cx: &Cx<'_>, id: &Rc<str>) {
        let timeout_ms = cx.catalog.group_config(&self.id).streams_session_timeout_ms;
        self.deadlines.set(id, RebalanceReason::SessionTimedOut, cx.now.tick, timeout_ms);
    }

    /// Starts the initial rebalance delay, in which further members can report their state.
    pub(super) fn start_delay(&mut self, cx: &Cx<'_>) {
        let delay_ms = cx.catalog.group_config(&self.id).streams_initial_rebalance_delay_ms;
        self.delayed_until = Some(cx.now.tick.plus_ms(delay_ms as u64));
    }

    /// Ends a request to shut down if no member is running. Static members that are away have
    /// obeyed it, and must be able to start again.
    pub(super) fn end_obeyed_shutdown(&mut self) {
        self.shutdown_by.take_if(|_| self.stored.members().all(|(_, member)| member.current().epoch == AWAY_EPOCH));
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
                self.watch(cx, &id);
            }
        }
        if let Some(why) = first_why {
            self.decide(cx, |group, cx| group.remove_members(cx, &Vec::from_iter(late), why));
        } else if self.delayed_until.take_if(|end| *end <= now).is_some() && self.members_count() > 0 {
            self.decide(cx, Self::update_target);
        }
    }

    /// Removes members and starts a new epoch. The next heartbeat assigns their tasks, so the
    /// members of a process that stops share one assignment.
    pub(super) fn remove_members(&mut self, cx: &mut Cx<'_>, ids: &[Rc<str>], why: RebalanceReason) {
        let Some(first) = ids.first() else { return };
        let cause = self.cause(why, first, ids.len());
        ids.iter().for_each(|id| self.remove_member(id));
        self.event(cx, EventKind::Rebalance(cause));
        let layout = self.layout(cx.catalog);
        self.update_epoch(cx, &layout);
        if self.members_count() == 0 {
            self.complete_assignment(cx);
        }
    }

    pub(super) fn remove_member(&mut self, id: &Rc<str>) {
        self.write(StreamsRecord::Current(id.clone(), None));
        self.write(StreamsRecord::Target(id.clone(), None));
        self.write(StreamsRecord::Profile(id.clone(), None));
    }

    /// Writes tombstones for all records of a group without members.
    pub(crate) fn remove(&mut self, cx: &mut Cx<'_>) {
        self.decide(cx, |group, _| {
            group.write(StreamsRecord::TargetEpoch(None));
            group.write(StreamsRecord::Epoch(None));
            group.write(StreamsRecord::Topology(None));
        });
    }
}
