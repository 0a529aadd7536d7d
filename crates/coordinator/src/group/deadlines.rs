//! The deadlines of the members of a consumer or streams group. A member that misses one is
//! removed.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_stm::Tick;

use crate::group::event::RebalanceReason;

/// Delay before the next attempt if the removal of a member could not be appended, in milliseconds.
pub(super) const RETRY_REMOVAL_MS: i32 = 1_000;

/// The kinds of deadlines, each named by the reason for the removal.
const KINDS: [RebalanceReason; 4] = [
    RebalanceReason::SessionTimedOut,
    RebalanceReason::NotRevoked,
    RebalanceReason::NotRejoined,
    RebalanceReason::NotSynced,
];

/// At most one deadline of each kind for each member.
#[derive(Default)]
pub(super) struct Deadlines {
    by_member: BTreeMap<(Rc<str>, RebalanceReason), Tick>,
    by_time: BTreeSet<(Tick, Rc<str>, RebalanceReason)>,
}

impl Deadlines {
    /// Sets a deadline `ms` milliseconds after `now`.
    pub(super) fn set(&mut self, id: &Rc<str>, kind: RebalanceReason, now: Tick, ms: i32) {
        self.clear(id, kind);
        let due = now.plus_ms(ms.max(0) as u64);
        self.by_member.insert((id.clone(), kind), due);
        self.by_time.insert((due, id.clone(), kind));
    }

    pub(super) fn has(&self, id: &Rc<str>, kind: RebalanceReason) -> bool {
        self.by_member.contains_key(&(id.clone(), kind))
    }

    pub(super) fn clear(&mut self, id: &Rc<str>, kind: RebalanceReason) {
        if let Some(due) = self.by_member.remove(&(id.clone(), kind)) {
            self.by_time.remove(&(due, id.clone(), kind));
        }
    }

    pub(super) fn clear_all(&mut self, id: &Rc<str>) {
        KINDS.into_iter().for_each(|kind| self.clear(id, kind));
    }

    pub(super) fn next(&self) -> Option<Tick> {
        self.by_time.first().map(|(due, ..)| *due)
    }

    /// Returns the deadlines that have passed.
    pub(super) fn passed(&self, now: Tick) -> Vec<(Rc<str>, RebalanceReason)> {
        self.by_time.iter().take_while(|(due, ..)| *due <= now).map(|(_, id, kind)| (id.clone(), *kind)).collect()
    }
}
