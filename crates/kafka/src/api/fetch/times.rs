//! The clock readings of an owner, from which the stages of a fetch follow.

use std::time::Duration;

use ailurus_rt::Instant;

use crate::slow::record::Measurements;
use crate::slow::stage::Stage;

/// When an owner has reached each step of a fetch. All are zero if the owner was not asked, or if
/// requests are not measured. `arrived` precedes a fetch that continues an earlier wait.
#[derive(Clone, Copy, Default)]
pub(crate) struct ReadTimes {
    pub(super) arrived: Instant,
    /// The end of the wait, and the start of the read.
    pub(super) resumed: Instant,
    pub(super) ended: Instant,
}

impl ReadTimes {
    /// Returns the times of the owner that has delayed a fetch more. The fetch was sent at `sent`.
    pub(super) fn or_slower(self, other: ReadTimes, sent: Instant) -> ReadTimes {
        let is_slower = || other.ended != Instant::ZERO && other.delay(sent) > self.delay(sent);
        if self.ended == Instant::ZERO || is_slower() { other } else { self }
    }

    fn delay(&self, sent: Instant) -> Duration {
        (self.arrived - sent) + (self.ended - self.resumed)
    }

    /// Divides the current stage of a fetch, in which it has waited for its owners. The client has
    /// asked to wait until `wait_end`. Records in the object store are enough for any fetch, so a
    /// fetch that `wants_store` has waited only for the store.
    pub(super) fn divide(&self, measured: &mut Measurements, wait_end: Instant, wants_store: bool) {
        let timeline = &mut measured.timeline;
        if self.ended == Instant::ZERO {
            return;
        }
        timeline.rename(Stage::Call);
        match wants_store {
            true => timeline.enter(Stage::Store, self.arrived),
            false => timeline.enter_wait(self.arrived, wait_end),
        }
        timeline.enter(Stage::Read, self.resumed);
        timeline.enter(Stage::Call, self.ended);
    }
}
