//! The state that the clients and the run share.

use std::cell::{Cell, RefCell};

use ailurus_client::ClientError;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::letters::Acknowledgements;
use super::tenures::Tenures;
use crate::attempt::Attempt;

/// The phases of a run, in their order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Phase {
    /// The script creates the topic and the settings.
    #[default]
    Setup,
    /// Brokers and clients fail.
    Faults,
    /// Only clients fail, until the checks have something of each kind to examine.
    Healed,
    /// Nothing fails, and no records are written.
    Calm,
}

/// The phase of a run, and everything that its clients have learned.
#[derive(Default)]
pub(super) struct GroupsBoard {
    pub(super) phase: Cell<Phase>,
    pub(super) acknowledgements: RefCell<Acknowledgements>,
    pub(super) tenures: RefCell<Tenures>,
    /// A sentence about a response that no fault explains.
    pub(super) violation: RefCell<Option<String>>,
    /// The number of acknowledged records.
    pub(super) stored: Cell<usize>,
}

impl GroupsBoard {
    /// Returns true in one of `cases` cases, as long as clients may fail.
    pub(super) fn mishap(&self, cases: u64) -> bool {
        self.phase.get() != Phase::Calm && rt::random_below(cases) == 0
    }
}

/// Fails if a response has an error code.
pub(super) fn require_success(what: &str, code: ErrorCode) -> Attempt<()> {
    if code.is_error() { Err(ClientError::refused(what, code, None).into()) } else { Ok(()) }
}
