//! The state of quotas on one connection: its budgets, and the time until which it is muted.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::Revision;
use ailurus_rt::{self as rt, Instant};
use ailurus_security::Principal;
use ailurus_security::quota::{Budgets, QuotaBudget};

use super::accounts::Accounts;

/// Frames up to this size do not wait for the budget of first Produce requests. Their API is not
/// known before they are read, and a producer must not lock out the other clients of its user.
const SMALL_FRAME_BYTES: usize = 1 << 10;

/// A producer keeps its turn for this time after its wait. So turns cannot be collected on many
/// connections and used at once.
const TURN_TIME: Duration = Duration::from_secs(1);

/// A turn covers a frame of this many times the size of the request for which the producer waited.
const TURN_GROWTH: usize = 2;

/// The throttle time of one request.
#[derive(Clone, Copy, Default)]
pub(crate) struct Throttled {
    /// The value of `throttle_time_ms`.
    pub(crate) told: Duration,
    /// Set if the client has reconnected to avoid waits. It gets its response after the wait.
    pub(super) is_evading: bool,
}

/// The budgets of a connection, and the facts from which they were found.
#[derive(Clone)]
struct Resolved {
    revision: Revision,
    principal: Principal,
    client_id: String,
    budgets: Arc<Budgets>,
}

/// The kinds of requests that a connection has sent since its budgets last changed.
#[derive(Clone, Default)]
pub(super) struct RequestKindsSeen {
    pub(super) has_asked: Cell<bool>,
    pub(super) has_produced: Cell<bool>,
    pub(super) has_mutated: Cell<bool>,
    /// The end of the wait of a throttled fetch. The next fetch that arrives after it gets records.
    pub(super) fetch_turn: Cell<Option<Instant>>,
    /// The end of the producer's turn, and the size of the largest frame that the turn covers.
    produce_turn: Cell<(Instant, usize)>,
}

/// The state of quotas on one connection.
#[derive(Clone, Default)]
pub(crate) struct Throttle {
    resolved: RefCell<Option<Box<Resolved>>>,
    muted_until: Cell<Instant>,
    /// The budgets to which the frame that is being read was charged in advance.
    reserved: RefCell<Vec<QuotaBudget>>,
    pub(super) history: RequestKindsSeen,
}

impl Throttle {
    /// Returns the time until which the client is required to wait.
    pub(crate) fn muted_until(&self) -> Instant {
        self.muted_until.get()
    }

    pub(super) fn mute_for(&self, time: Duration) {
        self.muted_until.set(self.muted_until.get().max(rt::now() + time));
    }

    /// Returns the budgets for a request with this client id.
    pub(super) fn budgets(&self, accounts: &Accounts, principal: &Principal, client_id: &str) -> Arc<Budgets> {
        let client_id = accounts.rules().significant(client_id);
        let mut resolved = self.resolved.borrow_mut();
        let is_same_client = |known: &Resolved| known.client_id == client_id && known.principal == *principal;
        if let Some(known) = resolved.as_deref().filter(|it| it.revision == accounts.revision() && is_same_client(it)) {
            return known.budgets.clone();
        }
        let budgets = Arc::new(accounts.rules().budgets(principal, client_id));
        if let Some(known) = resolved.as_deref().filter(|known| known.budgets != budgets) {
            let RequestKindsSeen { has_asked, has_produced, has_mutated, fetch_turn, produce_turn } = &self.history;
            [has_asked, has_produced, has_mutated].iter().for_each(|fact| fact.set(false));
            fetch_turn.set(None);
            produce_turn.take();
            if is_same_client(known) {
                // An operator has changed the quota, so the wait for the old one ends.
                self.muted_until.set(Instant::ZERO);
            }
        }
        let (revision, principal, client_id) = (accounts.revision(), principal.clone(), client_id.to_owned());
        *resolved = Some(Box::new(Resolved { revision, principal, client_id, budgets: budgets.clone() }));
        budgets
    }

    /// Returns the budgets for the client id of the latest request.
    fn latest_budgets(&self, accounts: &Accounts, principal: &Principal) -> Arc<Budgets> {
        let client_id = self.resolved.borrow().as_ref().map(|known| known.client_id.clone());
        self.budgets(accounts, principal, &client_id.unwrap_or_default())
    }

    /// Waits until the connection is no longer muted, but at most for `most`.
    pub(super) async fn until_unmuted(&self, accounts: &Accounts, principal: &Principal, most: Duration) {
        let deadline = rt::now() + most;
        let left = || self.muted_until().min(deadline) - rt::now();
        while !left().is_zero() {
            // This ends the wait if the rules have changed.
            self.latest_budgets(accounts, principal);
            accounts.sleep(left()).await;
        }
    }

    /// Grants a turn that ends [`TURN_TIME`] after `wait`, the wait for a Produce request of
    /// `bytes` bytes.
    pub(super) fn grant_turn(&self, bytes: usize, wait: Duration) {
        self.history.produce_turn.set((rt::now() + wait + TURN_TIME, bytes * TURN_GROWTH));
    }

    /// Returns whether a frame counts as a first request: it is large, and no turn covers it.
    fn is_out_of_turn(&self, bytes: usize) -> bool {
        let (end, bytes_max) = self.history.produce_turn.get();
        bytes > SMALL_FRAME_BYTES && (bytes > bytes_max || rt::now() > end)
    }

    /// Returns whether [`Throttle::until_readable`] may have to wait for a frame of `bytes` bytes.
    pub(crate) fn may_delay(&self, bytes: usize) -> bool {
        !self.history.has_asked.get() || self.is_out_of_turn(bytes) || rt::now() < self.muted_until()
    }

    /// Waits until the connection may read a frame of `bytes` bytes. A frame that is out of turn is
    /// charged in advance, so that the frames of other connections wait while it is read.
    pub(crate) async fn until_readable(&self, accounts: &Accounts, principal: Principal, bytes: usize) {
        loop {
            self.until_unmuted(accounts, &principal, Duration::MAX).await;
            let budgets = self.latest_budgets(accounts, &principal);
            let time = budgets.time.iter().filter(|_| !self.history.has_asked.get());
            let produce = budgets.produce.iter().filter(|_| self.is_out_of_turn(bytes));
            let [time, produce]: [Vec<_>; 2] = [
                time.map(QuotaBudget::for_first_requests).collect(),
                produce.map(QuotaBudget::for_first_requests).collect(),
            ];
            let wait = accounts.wait_for(&time).max(accounts.wait_for(&produce));
            if wait.is_zero() {
                produce.iter().for_each(|budget| accounts.charge(budget, bytes as f64));
                self.reserved.replace(produce);
                return;
            }
            self.mute_for(wait);
        }
    }

    /// Takes back the advance charge for a frame of `bytes` bytes, which is decoded now or was
    /// never completed. Returns whether there was such a charge.
    pub(crate) fn release(&self, accounts: &Accounts, bytes: usize) -> bool {
        let reserved = self.reserved.take();
        reserved.iter().for_each(|budget| accounts.charge(budget, -(bytes as f64)));
        !reserved.is_empty()
    }
}
