//! Reads records, and writes them as JSON.
//!
//! `fetch` asks the leaders once, without waiting. `decode` finds the records in their batches,
//! `page` gets their schemas, and `render` writes them. `stateless` has the routes that need no
//! instance.
//!
//! Invariant: records that do not fit a response are dropped, and fetched again for the next one.

pub(super) mod decode;
pub(super) mod fetch;
pub(super) mod page;
pub(super) mod render;
pub(super) mod stateless;
