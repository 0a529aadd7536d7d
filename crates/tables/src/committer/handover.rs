//! Brings rejected records into their table exactly once, although no commit spans two tables.
//!
//! A second conversion may judge a record differently, for example after its schema was registered.
//! So the commit of the main table is the only decision. It names a list of the rejected files, and
//! any later committer can complete the handover from that list.
//!
//! The table of rejected records also follows the main one after a rollback of either. If it is
//! ahead, a list replaces its rows of the offsets that are translated again. If it is behind, a
//! replay gives it each record that the main table lacks.

use std::ops::Range;

use ailurus_iceberg::{DataFile, SnapshotOperation};
use ailurus_model::Offset;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use crate::error::TableError;
use crate::progress::{CoveredOffsets, TableProgress};
use crate::rows;
use crate::table::{Table, TableChange, TableTurn, TableVersion};

/// The content of a list. Its version is that of the progress that names it.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RejectedFiles {
    pub files: Vec<DataFile>,
    /// The offsets at which the table continues after these files.
    pub offsets: Vec<Offset>,
    /// The partitions and offsets whose rows the files replace.
    pub replaced: Vec<(i64, Range<i64>)>,
    /// The number of offsets that a replay needed, and that the log no longer had.
    pub missed: u64,
    /// Whether the list follows a deletion of replaced rows, and is void without it.
    pub follows_deletion: bool,
}

impl RejectedFiles {
    /// Makes the main table's `progress` depend on this list in all partitions, so that a rollback
    /// to any earlier snapshot of the other table causes a replay.
    pub(super) fn require_in(&self, progress: &mut TableProgress) {
        for (covered, offset) in progress.partitions.iter_mut().zip(&self.offsets) {
            if let Some(covered) = covered {
                covered.rejected_end = covered.rejected_end.max(covered.next.min(*offset));
            }
        }
    }
}

/// Returns whether newer records have replaced rows of the `rejected` table since its last list.
pub(super) fn has_deleted(rejected: &TableVersion) -> bool {
    rejected.progress.marks.contains_key(rows::REPLACED_MARK)
}

/// Stores a list for the version `base` of the `rejected` table, and names it in `progress`.
pub(super) async fn issue(
    rejected: &Table,
    base: &TableVersion,
    list: RejectedFiles,
    progress: &mut TableProgress,
) -> Result<(), TableError> {
    let bytes = postcard::to_vec(&list).expect("the list is plain data");
    progress.handover = Some(rejected.store.create(&base.metadata.location, "metadata", "list", bytes.into()).await?);
    progress.handover_after = Some(base.last_received().to_owned());
    Ok(())
}

/// Commits the list that the `main` table names, if it is due. The age of its files has no limit,
/// because no sweep runs while it is due. After a rollback or a cleanup by another engine they may
/// be gone, and their records are then translated again.
pub(super) async fn complete(main: &TableVersion, rejected: &Table) -> Result<(), TableError> {
    let (turn, spared_since_ms) = (rejected.begin().await?, Some(rt::unix_ms()));
    let (base, store) = (turn.loaded(), &rejected.store);
    let Some(uri) = base.due_handover(main) else { return Ok(()) };
    if !store.has(uri).await? {
        return Ok(());
    }
    let RejectedFiles { files, offsets, replaced, missed, follows_deletion } =
        postcard::from_bytes(&store.read(uri).await?)
            .map_err(|error| TableError::Stopped(format!("{uri} is unreadable: {error:?}")))?;
    if follows_deletion && !has_deleted(&base) {
        // Another committer may have made the deletion since this one loaded the table.
        return turn.confirm().await;
    }
    for file in &files {
        if !store.has(&file.path).await? {
            return Ok(());
        }
    }
    let continued = |(index, next)| {
        Some(base.progress.partition(index).map_or(CoveredOffsets::before(next), |it| it.continued_at(next)))
    };
    let progress = TableProgress {
        partitions: offsets.into_iter().enumerate().map(continued).collect(),
        missed: base.progress.missed.saturating_add(missed),
        handover: Some(uri.to_owned()),
        retranslated: main.progress.retranslated.clone(),
        ..base.progress.clone()
    };
    let mut change = rows::deletion_of_ranges(rejected, &base, replaced).await?;
    change.added.extend(files);
    change.marks.insert(rows::REPLACED_MARK, None);
    if !change.removed.is_empty() || change.added.iter().any(DataFile::has_deletes) {
        change.operation = SnapshotOperation::Overwrite;
    }
    turn.commit(TableChange { progress: Some(progress), spared_since_ms, ..change }).await?;
    if missed > 0 {
        tracing::warn!(table = %rejected.name, offsets = missed, "the topic lacks offsets that may have had rejected records");
    }
    Ok(())
}

/// Starts the repair after a rollback that has undone a revision in only one of the tables. A
/// replay finds the records that are in neither table, and a retry those that are in both.
pub(super) async fn realign(main_turn: &TableTurn<'_>, rejected: &Table) -> Result<(), TableError> {
    let turn = rejected.begin().await?;
    let (main, base) = (&main_turn.loaded().progress, turn.loaded());
    let own = &base.progress;
    let has_undone_retry = own.retried.time() > main.retried.time();
    // A retry commits to the main table first.
    let is_in_step = own.retried == main.retried || rows::is_retrying(&base);
    if is_in_step && !has_undone_retry && own.retranslated == main.retranslated {
        return Ok(());
    }
    // To a deposed committer, the later commits of its successor look like a rollback.
    main_turn.confirm().await?;
    let mut progress = TableProgress {
        // A list that was planned from the previous offsets must not become due.
        handover: Some(format!("{:016x}", rt::random_u64())),
        retried: main.retried.clone(),
        retranslated: main.retranslated.clone(),
        ..own.clone()
    };
    let mut undone = vec![own.retranslated.since(&main.retranslated), main.retranslated.since(&own.retranslated)];
    undone.extend(has_undone_retry.then(|| own.retried.since(&main.retried)));
    for (partition, from) in undone.iter().flatten() {
        if let Some(Some(covered)) = progress.partitions.get_mut(*partition as usize) {
            *covered = covered.continued_at(covered.next.min(Offset(*from)));
        }
    }
    let change = if own.retried == main.retried { TableChange::default() } else { rows::retry_request() };
    turn.commit(TableChange { progress: Some(progress), ..change }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_version_is_read() {
        let list: RejectedFiles =
            postcard::from_bytes(&[1, 0, 1, b'f', 0, 0, 0, 3, 9, 0, 0, 0, 0, 0, 1, 14, 1, 0, 4, 6, 5, 1]).unwrap();
        assert_eq!(list.files, [DataFile { path: "f".into(), record_count: 3, size_bytes: 9, ..DataFile::default() }]);
        assert!(list.follows_deletion);
        assert_eq!((list.offsets, list.replaced, list.missed), (vec![Offset(7)], vec![(0, 2..3)], 5));
    }
}
