//! Damaged ranges of a log: offsets whose bytes are not the ones that were written.
//!
//! Damaged records are never served. Code that finds damage records it here, so that operators are
//! notified once per range, and then continues after the damage where possible.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use ailurus_base::sync::Notify;
use ailurus_model::{Offset, ReplicaId};

/// Maximum number of damaged ranges that a shard remembers, each with a path of about a hundred
/// bytes. If there are more, the disk is failing, and the first thousand are enough to show it.
pub const DAMAGES_MAX: usize = 1000;

/// A range of offsets of a log that cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DamagedRange {
    /// The first offset that cannot be read.
    pub from: Offset,
    /// The next offset that can be read, or the end of the log.
    pub to: Offset,
    /// The segment file.
    pub path: PathBuf,
    /// Byte position in the file.
    pub position: u64,
    /// Description of the damage: the expected and the actual value.
    pub what: String,
}

impl std::error::Error for DamagedRange {}

impl fmt::Display for DamagedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DamagedRange { from, to, path, position, what } = self;
        write!(f, "offsets {from} to {} cannot be read: {} at byte {position}: {what}", to.0 - 1, path.display())
    }
}

/// The damaged ranges that were found in the logs of one shard since it started and that still
/// exist.
#[derive(Default)]
pub struct Damages {
    known: RefCell<BTreeMap<(ReplicaId, Offset), DamagedRange>>,
    changed: Notify,
}

impl Damages {
    /// Records a damaged range. Notifies the subscribers if the range is new.
    pub(crate) fn note(&self, replica: ReplicaId, damage: &DamagedRange) {
        let mut known = self.known.borrow_mut();
        let is_known = known.range(..=(replica, damage.from)).next_back().is_some_and(|((known_replica, _), known)| {
            *known_replica == replica && known.to >= damage.to.max(damage.from.next())
        });
        if damage.from < damage.to && !is_known && known.len() < DAMAGES_MAX {
            known.insert((replica, damage.from), damage.clone());
            drop(known);
            self.changed.notify_all();
        }
    }

    /// Removes the damage in `from..to` of a log, because these offsets were deleted or rewritten.
    pub(crate) fn forget(&self, replica: ReplicaId, from: Offset, to: Offset) {
        self.known
            .borrow_mut()
            .retain(|(known, _), damage| *known != replica || damage.from >= to || damage.to <= from);
    }

    /// Returns all damaged ranges, ordered by log and offset.
    pub fn list(&self) -> Vec<(ReplicaId, DamagedRange)> {
        self.known.borrow().iter().map(|((replica, _), damage)| (*replica, damage.clone())).collect()
    }

    /// Returns the damaged ranges of one log, ordered by offset.
    pub fn of(&self, replica: ReplicaId) -> Vec<DamagedRange> {
        let known = self.known.borrow();
        known
            .range((replica, Offset(i64::MIN))..=(replica, Offset(i64::MAX)))
            .map(|(_, damage)| damage.clone())
            .collect()
    }

    /// Returns the notification for new damaged ranges.
    pub fn changed(&self) -> &Notify {
        &self.changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn damage(from: i64, to: i64) -> DamagedRange {
        DamagedRange { from: Offset(from), to: Offset(to), path: "a.log".into(), position: 7, what: "bad crc".into() }
    }

    #[test]
    fn damage_is_recorded_only_once() {
        let damages = Damages::default();
        let known = |damages: &Damages| {
            damages.list().iter().map(|(replica, damage)| (replica.0, damage.from.0, damage.to.0)).collect::<Vec<_>>()
        };
        for (replica, from, to) in [(1, 10, 20), (1, 10, 20), (1, 15, 20), (2, 10, 20), (1, 30, 30), (1, 40, 50)] {
            damages.note(ReplicaId(replica), &damage(from, to));
        }
        assert_eq!(known(&damages), [(1, 10, 20), (1, 40, 50), (2, 10, 20)]);
        assert_eq!(damages.of(ReplicaId(1)), [damage(10, 20), damage(40, 50)]);
        damages.forget(ReplicaId(1), Offset(0), Offset(40));
        assert_eq!(known(&damages), [(1, 40, 50), (2, 10, 20)]);
        (0..2 * DAMAGES_MAX as i64).for_each(|n| damages.note(ReplicaId(3), &damage(n, n + 1)));
        assert_eq!(damages.list().len(), DAMAGES_MAX);
        assert_eq!(damage(10, 20).to_string(), "offsets 10 to 19 cannot be read: a.log at byte 7: bad crc");
    }
}
