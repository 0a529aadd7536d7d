//! How the logs are rebuilt from the journals after a restart.
//!
//! Recovery reads all entries of a journal, in the order of the file. For each log, the latest
//! checkpoint and the entries after it give the state in which the log was last durable. When the
//! number of shards has changed, the same steps read the journals of the old shards.
//!
//! This module also contains the formats of a checkpoint and of an entry, with the functions that
//! encode them. It knows neither open logs nor the tasks that write them.
//!
//! Modules in reading order:
//! - [`payload`]: an entry of a log as an entry of the journal.
//! - [`checkpoint`]: the state of a log without its entries.
//! - [`scan`]: finds the commits of a journal, and decides whether its end is an incomplete write
//!   or damage.
//! - [`end`]: stores the last blocks again, because their flush may have failed.
//! - [`revocation`]: keeps an incomplete commit from returning.
//! - [`collect`]: rebuilds the state of each log from the entries.
//! - [`references`]: reads the batches that were written only to their segments.

pub(crate) mod checkpoint;
pub(crate) mod collect;
mod end;
pub(crate) mod payload;
pub(crate) mod references;
pub(crate) mod revocation;
pub(crate) mod scan;
