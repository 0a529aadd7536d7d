//! Streams groups, in a state machine without a broker.

#![allow(clippy::unwrap_used, reason = "tests")]

mod conversations;
mod model;
mod stage;
