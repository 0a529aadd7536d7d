//! The connection between the admin HTTP server and the shards.

pub(crate) mod gather;
pub(crate) mod guard;
pub(crate) mod probes;
