//! Consumer instances and members of share groups, which keep state between requests.
//!
//! An instance lives on the broker that has created it, in memory. Every other broker finds it by
//! asking the others, and passes its requests on.
//!
//! Invariants:
//! - The principal is a part of an instance's key, so no caller can see or use that of another.
//! - An instance handles one request at a time.
//! - Of two brokers that reach each other, at most one keeps a new instance with the same key.
//!   If they did not reach each other at the creation, the older instance ends when they do.
//!
//! Reading order: `call` (the messages), `router` (finds the broker), `table` (the instances of
//! this broker), `consumer` with `options`, `positions` and `membership`, and `share` with
//! `share_leaders`.

mod call;
mod consumer;
mod membership;
mod options;
mod positions;
mod router;
mod share;
mod share_leaders;
mod table;

pub(super) use router::InstanceRouter;
