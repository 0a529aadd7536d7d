//! Iceberg tables: a second copy of a topic, which query engines read.
//!
//! ```text
//!   each shard with replicas               the leader of partition 0
//!   log ──▶ translator ── delivery ──────▶ committer ── one commit ──▶ catalog
//!               │      ◀── offsets, schema ──  │  maintenance, merges
//!               └── data files ──▶ store ◀─────┘  manifests
//! ```
//!
//! Invariants:
//! - The table is the only record of progress. Files are committed only if they begin exactly at
//!   its offsets, in a commit that asserts the snapshot with these offsets.
//! - Each record that a `read_committed` consumer reads reaches the main table or the table of
//!   rejected records once. An offset that the log loses before is counted in the table.
//! - Only a sweep deletes files, and only those that are too old to be committed.
//! - The log is the only buffer, so no producer and no shutdown waits for a catalog or a store.
//!
//! Reading order:
//! - `error`, `limits`, `digests`, `pool`, `store`, `catalog`: used by all other modules.
//! - `progress`: the offsets in a snapshot; `table`: a loaded table and its commit; `maintenance`:
//!   its manifests, snapshots and orphans.
//! - `convert`: from records to files; `rows`: current rows, merges, and retries.
//! - `status`, `messages`, `translator`, `committer`: the protocol above.
//! - `service`: the part on each shard; `handle`: its start; `hooks`: requests, health and metrics.

mod catalog;
mod committer;
mod convert;
mod digests;
mod error;
mod handle;
mod hooks;
mod limits;
mod maintenance;
mod messages;
mod pool;
mod progress;
mod rows;
mod service;
mod status;
mod store;
mod table;
mod translator;

pub use catalog::{CatalogEffects, CatalogRequest, CatalogResponse, CatalogTransport};
pub use handle::{TableEffects, Tables};
pub use limits::TableLimits;
