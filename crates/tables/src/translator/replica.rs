//! A translator's knowledge of one replica.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_partition::Partition;
use ailurus_rt as rt;

use super::hold::RetentionHold;
use super::reading;
use crate::error::TableError;
use crate::messages::{DeliveredRange, LedOffsets, TablePosition};

/// A replica of a topic that has a table.
pub(super) struct TableReplica {
    pub partition: Rc<Partition>,
    /// The offset before which the tables have all records.
    pub covered: Cell<Offset>,
    /// The position at which the next delivery begins.
    pub position: Cell<TablePosition>,
    /// The failure of the latest attempt.
    pub fault: RefCell<Option<TableError>>,
    is_diverged: Cell<bool>,
    /// A position that is known to fit the log in a term.
    verified: Cell<Option<(Term, TablePosition)>>,
    /// The start and the end of the log when this shard learned of the table.
    baseline: Cell<(Offset, Offset)>,
    hold: RefCell<RetentionHold>,
    known_since: rt::Instant,
}

impl TableReplica {
    pub(super) fn new(partition: Rc<Partition>) -> Rc<Self> {
        let (covered, position, fault, is_diverged, verified, baseline, hold) = Default::default();
        let known_since = rt::now();
        let replica =
            TableReplica { partition, covered, position, fault, is_diverged, verified, baseline, hold, known_since };
        replica.begin_anew();
        Rc::new(replica)
    }

    /// Notes that a new table owes only the records that the log has from here on.
    pub(super) fn begin_anew(&self) {
        self.baseline.set((self.partition.log_start(), self.partition.replica().next_offset()));
        self.hold.take();
    }

    /// Tells retention and compaction which records they may remove. The free space of the disks
    /// lets records wait for `disk_hold_max`.
    pub(super) fn release(&self, disk_hold_max: Duration) {
        let (replica, config) = (self.partition.replica(), self.partition.config());
        let (end, wanted) = (replica.committed_end(), Duration::from_millis(config.iceberg_hold_max_ms.unsigned_abs()));
        // The records of a tiered topic wait in the store, and take no space on the disk.
        let hold_max = if ailurus_cluster::store::rules::copies(&config) { wanted } else { wanted.min(disk_hold_max) };
        let released = self.hold.borrow_mut().release(self.covered.get(), end, self.known_since.elapsed(), hold_max);
        let gives_up = rt::planted!("release records before their table has them");
        replica.log().retention().release_before(if gives_up { end } else { released });
    }

    /// Returns the offsets of the partition if this replica leads.
    pub(super) fn led(&self) -> Option<LedOffsets> {
        self.partition.is_leader().then(|| LedOffsets {
            partition: self.partition.id().partition,
            start: self.partition.log_start(),
            end: self.partition.committed_stable_end(),
            fault: self.fault.borrow().clone(),
            is_diverged: self.is_diverged.get(),
        })
    }

    /// Returns whether the tables are known to have all stable records.
    pub(super) fn is_covered(&self) -> bool {
        self.position.get().backfill_end.is_some() && self.covered.get() == self.partition.committed_stable_end()
    }

    /// Returns whether this replica leads, and its log continues at the position of the table.
    pub(super) async fn verify(&self) -> bool {
        let wanted @ (_, position) = (self.partition.leader_epoch(), self.position.get());
        if !self.partition.is_leader() {
            self.fault.take();
            self.is_diverged.set(false);
            return false;
        }
        if self.verified.get() != Some(wanted) {
            let outcome = reading::continues(&self.partition, position).await;
            self.verified.set((outcome == Ok(true)).then_some(wanted));
            self.is_diverged.set(matches!(outcome, Err(TableError::Stopped(_))));
            self.fault.replace(outcome.err());
        }
        self.verified.get().is_some()
    }

    /// Returns the range from the position up to the first offset that the log still has.
    pub(super) fn open_range(&self) -> DeliveredRange {
        let (id, start) = (self.partition.id(), self.partition.log_start());
        let mut range = DeliveredRange::at(id.partition, self.position.get());
        if range.from.backfill_end.is_none() {
            let (first, end) = self.baseline.get();
            range.to.backfill_end = Some(end);
            range.extend(first.min(start), 0);
        }
        range.log_start = start;
        range.skip(start, Offset::ZERO);
        range
    }

    /// Returns an offset such that the disk has no value that a tombstone before it deletes, or
    /// `None` after the backfill.
    pub(super) async fn compacted_below(&self) -> Option<Offset> {
        if self.position.get().backfill_end == Some(Offset::ZERO) {
            return None;
        }
        if !self.partition.config().cleanup_policy.compact {
            return Some(Offset::ZERO);
        }
        let log = self.partition.replica().log();
        let empty_piece = log.copy_source().read_piece(log.drained(), Some(log.drained()), 0).await;
        // A lower offset is always true, and the pass reports a log that cannot be read.
        Some(empty_piece.map_or(Offset::ZERO, |piece| piece.compacted_below).max(self.tombstones_removed_below()))
    }

    /// Returns the offset from which the disk has all tombstones that the table would apply.
    pub(super) fn tombstones_removed_below(&self) -> Offset {
        match self.partition.config().cleanup_policy.compact {
            true => self.partition.replica().log().copy_source().tombstones_removed_below(),
            false => Offset::ZERO,
        }
    }

    /// Returns whether the tier may have removed a tombstone at the absent offset `gap` while the
    /// table needed it. The tier does not record the tombstones that it removes.
    pub(super) fn may_have_lost_tombstone(&self, gap: Offset) -> bool {
        let config = self.partition.config();
        config.cleanup_policy.compact
            && ailurus_cluster::store::rules::copies(&config)
            && gap < self.hold.borrow().overdue()
    }

    /// Notes that `position` was reached by reading this log, and needs no comparison with it.
    pub(super) fn trust(&self, position: TablePosition) {
        self.verified.update(|known| known.map(|(term, _)| (term, position)));
    }
}
