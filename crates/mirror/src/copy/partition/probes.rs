//! Decides when a partition that gets no records is fetched alone, and what it shows if such
//! *probes* have no records either.

use std::cell::Cell;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

use super::faults::GRACE;

/// Time without the expected records after which a partition is fetched alone.
const PROBE_AFTER: Duration = Duration::from_secs(1);
/// The number of such fetches without records that show that compaction has removed the anchor.
const PROBES_FOR_ANCHOR: u32 = 3;
/// The number of such fetches without records after which the end of the source is examined.
const PROBES_FOR_END: u32 = 10;
/// The number of such fetches without records after which operators are told.
const PROBES_FOR_FAULT: u32 = 30;

/// The probes of one partition.
pub(in crate::copy) struct ProbeSchedule {
    /// When the partition is fetched alone, unless records arrive.
    due_at: Cell<Instant>,
    /// The number of probes in a row that have had no records.
    empty: Cell<u32>,
}

impl ProbeSchedule {
    pub(super) fn new() -> Self {
        ProbeSchedule { due_at: Cell::new(rt::now() + PROBE_AFTER), empty: Cell::new(0) }
    }

    pub(in crate::copy) fn due_at(&self) -> Instant {
        self.due_at.get()
    }

    /// Returns whether the last probe has had no records.
    pub(in crate::copy) fn was_probed(&self) -> bool {
        self.empty.get() > 0
    }

    /// Counts a probe, before its answer is handled.
    pub(in crate::copy) fn on_probed(&self, is_empty: bool) {
        self.empty.update(|count| count.saturating_add(is_empty.into()));
        self.due_at.set(rt::now() + if self.shows_fault() { GRACE } else { PROBE_AFTER });
    }

    /// Begins anew, because records have arrived or none are expected.
    pub(super) fn reset(&self) {
        self.empty.set(0);
        self.due_at.set(rt::now() + PROBE_AFTER);
    }

    /// Returns whether compaction must have removed the anchor.
    pub(super) fn shows_removed_anchor(&self) -> bool {
        self.empty.get() >= PROBES_FOR_ANCHOR
    }

    /// Returns whether the end of the source should be examined.
    pub(super) fn is_end_doubtful(&self) -> bool {
        self.was_probed() && self.empty.get().is_multiple_of(PROBES_FOR_END)
    }

    /// Returns whether operators should be told.
    pub(super) fn shows_fault(&self) -> bool {
        self.empty.get() >= PROBES_FOR_FAULT
    }
}
