//! Changes of rows that are already in a table.
//!
//! `current` keeps only the newest row of each key in the tables of a compacted topic. `retry`
//! moves rejected records to the main table, and `merge` replaces small files. All three read the
//! table through `files`, and the first two remove a `selection` of rows through `deletions`.
//! `repair` has the changes of rejected records after a rollback.
//!
//! Invariants:
//! - A row is identified by its partition and offset. A position in a file is committed only on the
//!   snapshot in which that file was found, so other engines may rewrite any file.
//! - The brokers keep at most one delete file for each data file, and replace it when it changes.
//! - A task takes the turn of the main table before that of the table of rejected records.

mod current;
mod deletions;
mod files;
mod merge;
mod repair;
mod retry;
mod selection;
#[cfg(test)]
mod tests;

use std::rc::Rc;

use ailurus_base::sync::race;
use ailurus_rt as rt;

pub(crate) use self::current::{REPLACED_MARK, keep_current};
pub(crate) use self::merge::merge;
pub(crate) use self::repair::{copy_missing, deletion_of_ranges};
pub(crate) use self::retry::{is_retrying, request_retry, retry_request};
use crate::convert::schemas::RecordSchemas;
use crate::table::Table;

/// Removes the replaced rows of a topic that has become compacted, and carries out requested
/// retries. Runs until it is dropped.
pub(crate) async fn revise(main: Rc<Table>, rejected: Rc<Table>, mut schemas: RecordSchemas) {
    const REMOVING: &str = "removing replaced rows";
    const RETRYING: &str = "converting rejected records";
    loop {
        let (work, result) = if main.known().is_some_and(|version| current::has_replaced_rows(&main, &version)) {
            (REMOVING, Box::pin(current::remove_replaced_rows(&main, &rejected)).await)
        } else if rejected.known().is_some_and(|version| is_retrying(&version)) {
            (RETRYING, Box::pin(retry::run(&main, &rejected, &mut schemas)).await)
        } else {
            main.note(REMOVING, Ok(()));
            main.note(RETRYING, Ok(()));
            race(main.changed.notified(), rejected.changed.notified()).await;
            continue;
        };
        let has_failed = result.is_err();
        main.note(work, result);
        if has_failed {
            rt::sleep(main.limits.pause_max).await;
        }
    }
}
