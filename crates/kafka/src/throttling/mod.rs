//! Applies quotas to connections and requests. `ailurus_security::quota` makes the decisions.
//!
//! A request is charged to the budgets of its client. If that leaves a budget in debt, the response
//! tells the client how long to wait, and the connection is *muted*: its next frame is not read for
//! that time.
//!
//! Invariants:
//! - No request waits for another shard because of a quota.
//! - A muted connection holds no memory for requests, and does not count as idle.
//! - Without quotas, a request only finds that `Accounts::is_active` is false.
//!
//! Reading order: `accounts` (the state of a shard), `throttle` (the state of a connection),
//! `requests` (charges and waits), `payer` (CPU time), `mutations` (changes of topics), `arrivals`
//! (new connections).

pub mod accounts;
pub(crate) mod arrivals;
mod mutations;
pub(crate) mod payer;
mod requests;
pub(crate) mod throttle;
