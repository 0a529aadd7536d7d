//! The fault of a copy: when it is reported, and how long it delays the next fetch.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

use crate::messages::{CopyFault, FaultKind};

/// The pause after a fault that usually passes.
pub(super) const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The pause after any other fault.
pub(super) const RETRY_LATER: Duration = Duration::from_secs(3);
/// Time for which a fault that usually passes is not reported. Elections take less.
pub(super) const GRACE: Duration = Duration::from_secs(5);

/// The present fault of one partition, and the pause before its next fetch.
pub(super) struct FaultRecord {
    /// The fault with the time of its beginning, and whether it was logged.
    fault: RefCell<Option<(CopyFault, Instant, bool)>>,
    retry_at: Cell<Instant>,
}

impl FaultRecord {
    pub(super) fn new() -> Self {
        FaultRecord { fault: RefCell::default(), retry_at: Cell::new(Instant::ZERO) }
    }

    pub(super) fn is_clear(&self) -> bool {
        self.fault.borrow().is_none()
    }

    pub(super) fn has(&self, kind: FaultKind) -> bool {
        self.fault.borrow().as_ref().is_some_and(|(fault, ..)| fault.kind == kind)
    }

    /// Returns the fault, once it is reported.
    pub(super) fn reported(&self) -> Option<CopyFault> {
        self.fault.borrow().as_ref().filter(|(fault, since, _)| is_due(fault, *since)).map(|(it, ..)| it.clone())
    }

    /// Returns the time for which the fault has lasted, or zero.
    pub(super) fn age(&self) -> Duration {
        self.fault.borrow().as_ref().map_or(Duration::ZERO, |(_, since, _)| since.elapsed())
    }

    /// Returns the rest of the pause before the next fetch, unless it has ended.
    pub(super) fn pause(&self, now: Instant) -> Option<Duration> {
        (now < self.retry_at.get()).then(|| self.retry_at.get() - now)
    }

    /// Delays the next fetch by `pause`.
    pub(super) fn postpone(&self, pause: Duration) {
        self.retry_at.set(rt::now() + pause);
    }

    /// Records a fault, and delays the next fetch. Returns whether it must be logged now.
    pub(super) fn record(&self, fault: &CopyFault) -> bool {
        let before = self.fault.take().filter(|(before, ..)| before.kind == fault.kind);
        let (since, was_logged) = before.map_or((rt::now(), false), |(_, since, was_logged)| (since, was_logged));
        // The fault of a whole broker is logged once by its fetcher.
        let logs = !fault.kind.may_pass() && fault.kind != FaultKind::Denied && is_due(fault, since);
        self.postpone(if fault.kind.may_pass() { RETRY_AFTER } else { RETRY_LATER });
        self.fault.replace(Some((fault.clone(), since, logs)));
        logs && !was_logged
    }

    /// Replaces any other fault by `lasting`, which was logged when it was found.
    pub(super) fn restore(&self, lasting: Option<CopyFault>) {
        let mut known = self.fault.borrow_mut();
        if known.as_ref().map(|(fault, ..)| fault) != lasting.as_ref() {
            *known = lasting.map(|fault| (fault, rt::now(), true));
        }
    }

    /// Ends the fault. Returns whether there was one that was logged.
    pub(super) fn clear(&self) -> bool {
        self.fault.take().is_some_and(|(.., was_logged)| was_logged)
    }

    /// Ends the fault if it is one that usually passes.
    pub(super) fn clear_passing(&self) {
        self.fault.borrow_mut().take_if(|(fault, ..)| fault.kind.may_pass());
    }
}

/// Returns whether a fault that began at `since` is reported. A broker of the source that has just
/// started may not know a topic yet.
fn is_due(fault: &CopyFault, since: Instant) -> bool {
    !(fault.kind.may_pass() || fault.kind == FaultKind::Deleted) || since.elapsed() >= GRACE
}
