//! The Kafka APIs for metadata, topics, settings, groups, transactions and rights. They carry no
//! records. `kafka` reads their requests and sends their responses.
//!
//! They are most of the code of the Kafka API, and little of its work. In a crate of their own, a
//! build can leave them unoptimized.
//!
//! Invariants:
//! - A handler only translates: the crates below decide what a request means.
//! - No input makes this crate panic.
//!
//! Reading order: [`handle`] has the handler of each API.
//! - `cluster` reads and changes the metadata; `security` has users, ACLs and quotas.
//! - `coordinator` serves groups and transactions; `share` and `streams` serve those groups.
//! - `logs` inspects and shortens logs.

mod cluster;
mod coordinator;
mod logs;
mod security;
mod share;
mod streams;
mod table;

pub use table::handle;
