//! The APIs of streams groups (KIP-1071).

mod availability;
pub(crate) mod describe;
pub(crate) mod heartbeat;
mod internal_topics;
mod translation;
