//! Compaction: keeps only the newest record of each key.
//!
//! A pass first reads the keys of the dirty part of the log, as many as the key map can hold. It
//! then rewrites every segment that has older records, oldest first.
//!
//! Invariants:
//! - Only closed segments are changed. They must be below the last stable offset, and the last
//!   durable checkpoint must list them as closed.
//! - The remaining entries keep their indexes and offsets. Control entries are not changed. The
//!   last batch of an active producer is kept, if necessary without records. A batch that has no
//!   records is kept while it is the last one of a pass, so that the log ends with a batch.
//! - The records of aborted transactions are removed, and supersede no others. A transaction marker
//!   is kept while its transaction has a batch, and then expires like a tombstone.
//! - After a crash at any step, either the old files or the new file are complete. The commit is a
//!   single rename; see `segment::rewrite::install`.
//! - Because the oldest segments are rewritten first, the log is always clean up to some offset,
//!   even if a pass was interrupted.
//! - A pass skips damaged segments, and batches that it cannot rewrite. The clean part ends at the
//!   first of them, so no later tombstone expires before a pass has removed the values in them.
//!
//! Modules, in reading order:
//! - [`plan`]: decides when to compact, and which segments.
//! - [`keys`]: the newest offset of every key.
//! - [`sieve`]: decides which records of a batch are kept.
//! - `pass`: runs a pass.

pub mod keys;
pub(super) mod pass;
pub mod plan;
pub mod sieve;

pub use pass::CompactionReport;
pub use sieve::TransactionOutcomes;
