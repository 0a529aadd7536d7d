//! Keeps only the newest record of each key in the tables of a compacted topic.
//!
//! Translation does not depend on `cleanup.policy`, and writes a tombstone as a row with a flag.
//! The committer reads the keys of the new files, as many at a time as its memory allows, and
//! deletes the tombstones and all older rows of these keys.
//!
//! The rule spans both tables. A rejected record removes the row of its key, and a newer record
//! removes a rejected one *before* the main table commits. A retry therefore never finds a rejected
//! record that the main table has seen replaced.

use std::mem::take;
use std::sync::Arc;

use ailurus_iceberg::DataFile;
use ailurus_model::Offset;
use ailurus_rt as rt;

use super::deletions::RowDeletions;
use super::files::{FileScan, SnapshotFiles};
use super::selection::{NewestOffsets, RowSelection, identity_fields};
use crate::error::TableError;
use crate::table::{Table, TableChange, TableTurn, TableVersion};

/// The mark of a main table without replaced rows has the value [`COMPLETE`]. While they are being
/// removed, it has a new random value after each step. An append that leaves any removes the mark.
const CURRENT_MARK: &str = "current-rows";
const COMPLETE: &str = "complete";
/// The mark of a table of rejected records whose rows were replaced since its last handover. A
/// rollback would bring these rows back unnoticed, so the next append issues a list.
pub(crate) const REPLACED_MARK: &str = "replaced";
/// The memory that an append reserves for each new row. Longer keys take several passes.
const ROW_BYTES: u64 = 1 << 10;
/// The memory that an append reserves at least, for reading a row group.
const SCAN_BYTES: u64 = 8 << 20;

/// The keys of some data files, in portions that fit the memory.
pub(super) struct KeyPortions<'a> {
    unread: Vec<(&'a SnapshotFiles, &'a DataFile)>,
    open: Option<FileScan>,
}

/// Completes an append of `change` to the main table and of `rejected_files` to the other one.
/// `replayed` has rows that the main table covers already, and whose keys the other one has missed.
pub(crate) async fn keep_current(
    main: &Table,
    turn: &TableTurn<'_>,
    change: &mut TableChange,
    rejected: &Table,
    rejected_files: &mut Vec<DataFile>,
    replayed: &[DataFile],
) -> Result<(), TableError> {
    if !main.config().cleanup_policy.compact {
        change.marks.insert(CURRENT_MARK, None);
        return Ok(());
    }
    let new_rows: u64 = change.added.iter().chain(&*rejected_files).chain(replayed).map(|file| file.record_count).sum();
    let (base, searched) = (turn.loaded(), rejected.current().await?);
    // Every commit may need this memory. So a part is left, and no turn is awaited with it.
    let bytes = new_rows.saturating_mul(ROW_BYTES).max(SCAN_BYTES).min(main.pool.job_bytes() / 4 * 3);
    if is_ahead(&searched, &base) {
        // After a rollback, the log may lack the rejected records that replace these rows.
        change.marks.insert(CURRENT_MARK, None);
    } else if base.metadata.current_snapshot().is_none() {
        change.marks.insert(CURRENT_MARK, Some(COMPLETE.to_owned()));
    }
    let added = [take(&mut change.added), take(rejected_files)];
    let search = async |version: &TableVersion| {
        let _memory = main.pool.reserve_in_turn(bytes).await;
        let files = [SnapshotFiles::of(main, &base), SnapshotFiles::of(rejected, version)];
        Box::pin(replace_rows(&files, added.clone(), replayed, bytes)).await
    };
    // The search takes long, so the other table stays open for merges and requests. They add no
    // rows, but may move those that were found.
    let mut changes = search(&searched).await?;
    let rejected_turn = rejected.begin().await?;
    if has_files(&changes[1]) && rejected_turn.loaded().metadata_location != searched.metadata_location {
        changes = search(&rejected_turn.loaded()).await?;
    }
    let [rows, old_rejected, new_rejected] = changes;
    (change.operation, change.added, change.removed) = (rows.operation, rows.added, rows.removed);
    *rejected_files = new_rejected.added;
    commit_files(rejected_turn, TableChange { marks: [(REPLACED_MARK, Some(String::new()))].into(), ..old_rejected })
        .await
}

/// Returns the change of the main table, and the changes of the table of rejected records before
/// and after it, which together add the current rows of the `added` files.
pub(super) async fn replace_rows(
    [main, rejected]: &[SnapshotFiles; 2],
    [added, added_rejected]: [Vec<DataFile>; 2],
    replayed: &[DataFile],
    memory_bytes: u64,
) -> Result<[TableChange; 3], TableError> {
    let mut rows = RowDeletions::new(main)?;
    let (mut old_rejected, mut new_rejected) = (RowDeletions::new(rejected)?, RowDeletions::new(rejected)?);
    let mut keys = KeyPortions::new(&[(main, &added), (main, replayed), (rejected, &added_rejected)]);
    while let Some(replaced) = keys.next(memory_bytes).await? {
        rows.delete_committed(&replaced).await?;
        rows.delete_added(&added, &replaced).await?;
        old_rejected.delete_committed(&replaced).await?;
        new_rejected.delete_added(&added_rejected, &replaced).await?;
        // Freeing a million keys takes too long for a shard.
        main.pool.run(move || drop(replaced)).await;
    }
    Ok([rows.finish(added), old_rejected.finish(Vec::new()), new_rejected.finish(added_rejected)])
}

/// Returns whether the topic is compacted, and its table may have rows from a time when it was not.
pub(super) fn has_replaced_rows(main: &Table, version: &TableVersion) -> bool {
    main.config().cleanup_policy.compact && version.metadata.current_snapshot().is_some() && !is_current(version)
}

/// Returns whether the main table has no tombstone, and the tables have one row of a key at most.
pub(super) fn is_current(main: &TableVersion) -> bool {
    mark_of(main) == Some(COMPLETE)
}

/// Treats the keys of all rows as new. Each portion has its own commit, so appends continue.
pub(super) async fn remove_replaced_rows(main: &Table, rejected: &Table) -> Result<(), TableError> {
    let (turn, rejected_files) = begin_aligned(main, rejected).await?;
    let files = SnapshotFiles::of(main, &turn.loaded());
    let mut step = commit_step(turn, TableChange::default()).await?;
    let (rows, rejected_rows) = (data_files(&files).await?, data_files(&rejected_files).await?);
    let mut keys = KeyPortions::new(&[(&files, &rows), (&rejected_files, &rejected_rows)]);
    loop {
        let memory = main.pool.reserve(main.pool.job_bytes()).await;
        let replaced = keys.next(memory.count()).await?;
        let turn = main.begin().await?;
        if mark_of(&turn.loaded()) != Some(&step) || !main.config().cleanup_policy.compact {
            return Err(TableError::Conflict);
        }
        let Some(replaced) = replaced else {
            let marks = [(CURRENT_MARK, Some(COMPLETE.to_owned()))].into();
            return turn.commit(TableChange { marks, ..TableChange::default() }).await;
        };
        // A deleted tombstone may leave no trace, so the rejected records of its key go first.
        delete_rows(rejected, &replaced).await?;
        let change = deletion_of(&SnapshotFiles::of(main, &turn.loaded()), &replaced).await?;
        main.pool.run(move || drop(replaced)).await;
        step = commit_step(turn, change).await?;
    }
}

/// Waits for a turn of the main table in which both tables cover the same records. Also returns the
/// files of the `rejected` table.
pub(super) async fn begin_aligned<'a>(
    main: &'a Table,
    rejected: &Table,
) -> Result<(TableTurn<'a>, SnapshotFiles), TableError> {
    let attempts = async {
        loop {
            let turn = main.begin().await?;
            // Another committer deletes rejected rows first, so they are loaded second.
            let version = rejected.reload().await?.ok_or(TableError::Conflict)?;
            if !is_ahead(&version, &turn.loaded()) && !is_behind(&version, &turn.loaded()) {
                return Ok((turn, SnapshotFiles::of(rejected, &version)));
            }
            drop(turn);
            // The caller may hold memory, so it does not wait for more than a handover.
            rt::timeout(main.limits.pause_max, rejected.changed.notified()).await.map_err(|_| TableError::Conflict)?;
        }
    };
    Box::pin(attempts).await
}

/// Deletes the selected rows of a table in a commit of their own.
async fn delete_rows(table: &Table, selection: &Arc<RowSelection>) -> Result<(), TableError> {
    let turn = table.begin().await?;
    let change = deletion_of(&SnapshotFiles::of(table, &turn.loaded()), selection).await?;
    commit_files(turn, change).await
}

/// Commits a change if it adds or removes a file.
pub(super) async fn commit_files(turn: TableTurn<'_>, change: TableChange) -> Result<(), TableError> {
    if has_files(&change) { turn.commit(change).await } else { Ok(()) }
}

fn has_files(change: &TableChange) -> bool {
    !change.added.is_empty() || !change.removed.is_empty()
}

impl<'a> KeyPortions<'a> {
    pub(super) fn new(sources: &[(&'a SnapshotFiles, &'a [DataFile])]) -> Self {
        let unread = sources.iter().flat_map(|&(table, files)| files.iter().map(move |file| (table, file)));
        KeyPortions { unread: unread.collect(), open: None }
    }

    /// Selects the rows that the next records replace. The keys take two thirds of `memory_bytes`.
    pub(super) async fn next(&mut self, memory_bytes: u64) -> Result<Option<Arc<RowSelection>>, TableError> {
        let (mut keys, bytes_max) = (NewestOffsets::default(), memory_bytes / 3 * 2);
        while keys.bytes() <= bytes_max {
            if let Some(scan) = self.open.as_mut().filter(|scan| !scan.is_done()) {
                let read = scan.fold((keys, bytes_max), |(keys, bytes_max), _, cells| {
                    keys.insert(cells);
                    Ok(keys.bytes() <= *bytes_max)
                });
                keys = read.await?.0;
            } else {
                let Some((table, file)) = self.unread.pop() else { break };
                self.open = Some(table.scan(file, &identity_fields(table.metadata.schema())?).await?);
            }
        }
        Ok((keys.bytes() > 0).then(|| Arc::new(RowSelection::Replaced(keys))))
    }
}

/// Returns the change that deletes the selected rows.
pub(super) async fn deletion_of(
    files: &SnapshotFiles,
    selection: &Arc<RowSelection>,
) -> Result<TableChange, TableError> {
    let mut deletions = RowDeletions::new(files)?;
    Box::pin(deletions.delete_committed(selection)).await?;
    Ok(deletions.finish(Vec::new()))
}

/// Commits `change` with a new value of the mark, and returns this value.
async fn commit_step(turn: TableTurn<'_>, change: TableChange) -> Result<String, TableError> {
    let step = format!("{:016x}", rt::random_u64());
    turn.commit(TableChange { marks: [(CURRENT_MARK, Some(step.clone()))].into(), ..change }).await?;
    Ok(step)
}

async fn data_files(files: &SnapshotFiles) -> Result<Vec<DataFile>, TableError> {
    let (mut listing, mut found) = (files.list(Vec::new()).await?, Vec::new());
    while let Some(live) = listing.next().await? {
        found.push(live.entry.file);
    }
    Ok(found)
}

fn mark_of(version: &TableVersion) -> Option<&str> {
    version.progress.marks.get(CURRENT_MARK).map(String::as_str)
}

fn is_ahead(rejected: &TableVersion, main: &TableVersion) -> bool {
    let mut partitions = rejected.progress.partitions.iter().enumerate();
    partitions.any(|(index, covered)| covered.is_some_and(|it| it.rows_end() > next_offset(main, index)))
}

fn is_behind(rejected: &TableVersion, main: &TableVersion) -> bool {
    let mut partitions = main.progress.partitions.iter().enumerate();
    partitions.any(|(index, covered)| covered.is_some_and(|it| next_offset(rejected, index) < it.rejected_end))
}

fn next_offset(version: &TableVersion, index: usize) -> Offset {
    version.progress.partition(index).map_or(Offset::ZERO, |covered| covered.next)
}
