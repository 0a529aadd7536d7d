//! The state that the clients and the run share, and the limits of the clients' operations.

use std::cell::{Cell, RefCell};
use std::error::Error;
use std::time::Duration;

use ailurus_client::{Client, ClientError};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::letters::Acknowledgements;
use super::tenures::Tenures;
use crate::actor::Context;

/// Time after which a client gives up an operation, and its connections with it.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

/// The result of an operation that may fail because of a fault.
pub(super) type Attempt<T> = Result<T, Box<dyn Error>>;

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

/// Returns a client that asks a random broker first.
pub(super) fn connect(context: &Context) -> Client {
    let mut context = context.clone();
    let first = rt::random_below(context.bootstrap.len() as u64);
    context.bootstrap.rotate_left(first as usize);
    context.client()
}

/// Fails if an operation takes so long that its broker may be gone.
pub(super) async fn promptly<T, E: Into<Box<dyn Error>>>(operation: impl Future<Output = Result<T, E>>) -> Attempt<T> {
    rt::timeout(ATTEMPT_MAX, Box::pin(operation)).await.map_err(|_| "no answer")?.map_err(Into::into)
}

/// Fails if a response has an error code.
pub(super) fn require_success(what: &str, code: ErrorCode) -> Attempt<()> {
    if code.is_error() { Err(ClientError::refused(what, code, None).into()) } else { Ok(()) }
}
