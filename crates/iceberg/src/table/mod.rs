//! Table metadata, and the requests of the REST catalog that create and change it.

pub(crate) mod commit;
pub(crate) mod expiry;
pub(crate) mod metadata;
pub(crate) mod requirement;
pub(crate) mod snapshot;
pub(crate) mod update;
