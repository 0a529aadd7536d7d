//! What a log remembers about its [early writes](super::early).

use std::cell::Cell;

use ailurus_model::Index;
use ailurus_rt::Instant;

use crate::entry::JournalTicket;

/// The early writes of one log.
pub(super) struct EarlyState {
    /// The log's number of truncations when the first write since the last withdrawal began.
    pub(super) began_at: Cell<Option<u32>>,
    /// The index after the last batch whose reference recovery may need.
    pub(super) referenced_end: Cell<Option<Index>>,
    /// The time at which the last write was attempted.
    pub(super) attempted_at: Cell<Instant>,
    /// The last time at which an attempt closely followed another one.
    pub(super) busy_at: Cell<Instant>,
    /// The number of tasks that prevent early writes.
    pub(super) pauses: Cell<u32>,
    /// There is no early write until this journal entry is durable: the first checkpoint after a
    /// spill that lists no extents. Recovery expects early frames to continue the segments.
    pub(super) blocked_until: Cell<JournalTicket>,
}

impl EarlyState {
    /// Returns the state of a log whose recovered entries before `end` were written early.
    pub(super) fn recovered(end: Option<Index>, has_extents: bool) -> Self {
        EarlyState {
            began_at: Cell::new(end.map(|_| 0)),
            referenced_end: Cell::new(end),
            attempted_at: Cell::new(Instant::ZERO),
            busy_at: Cell::new(Instant::ZERO),
            pauses: Cell::new(0),
            blocked_until: Cell::new(if has_extents { JournalTicket::NEVER } else { JournalTicket(0) }),
        }
    }

    /// Records that the journal entry of `ticket` is a checkpoint without extents.
    pub(super) fn on_checkpoint_without_extents(&self, ticket: JournalTicket) {
        self.blocked_until.update(|until| if until == JournalTicket::NEVER { ticket } else { until });
    }

    /// Records that a durable checkpoint covers the entries before `drained`.
    pub(super) fn on_checkpoint_durable(&self, drained: Index) {
        self.referenced_end.update(|end| end.filter(|end| *end > drained));
    }
}
