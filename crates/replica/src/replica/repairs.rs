//! Counts the failed repairs of a replica, to decide when damaged records are lost.

use ailurus_storage::DamagedRange;

use super::Replica;

/// Number of failed repairs, about one per second, after which damaged records count as lost.
const FAILED_REPAIRS_MAX: u32 = 10;

impl Replica {
    /// Returns whether damaged records will probably be replaced by those of another replica.
    pub fn may_repair(&self, damage: &DamagedRange) -> bool {
        let failures = self.failed_repairs.borrow().get(&damage.to).copied().unwrap_or(0);
        self.members().iter().count() > 1 && failures < FAILED_REPAIRS_MAX
    }

    pub(crate) fn note_repaired(&self, damage: &DamagedRange) {
        self.failed_repairs.borrow_mut().remove(&damage.to);
    }

    pub(crate) fn note_failed_repair(&self, damage: &DamagedRange) {
        *self.failed_repairs.borrow_mut().entry(damage.to).or_default() += 1;
    }
}
