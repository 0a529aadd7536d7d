//! Brings rejected records into their table exactly once, although no commit spans two tables.
//!
//! A second conversion may judge a record differently, for example after its schema was registered.
//! So the commit of the main table is the only decision. It names a list of the rejected files, and
//! any later committer can complete the handover from that list.

use ailurus_iceberg::{DataFile, SnapshotOperation};
use ailurus_model::Offset;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use crate::error::TableError;
use crate::progress::{CoveredOffsets, TableProgress};
use crate::table::{Table, TableChange, TableVersion};

/// The content of a list. Its version is that of the progress that names it.
#[derive(Serialize, Deserialize)]
pub(super) struct RejectedFiles {
    pub files: Vec<DataFile>,
    /// The offsets at which the table continues after these files.
    pub offsets: Vec<Offset>,
}

/// Stores a list for the version `base` of the `rejected` table, and names it in `progress`.
pub(super) async fn issue(
    rejected: &Table,
    base: &TableVersion,
    list: RejectedFiles,
    progress: &mut TableProgress,
) -> Result<(), TableError> {
    let bytes = postcard::to_allocvec(&list).expect("the list is plain data");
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
    let RejectedFiles { files, offsets } = postcard::from_bytes(&store.read(uri).await?)
        .map_err(|error| TableError::Stopped(format!("{uri} is unreadable: {error}")))?;
    for file in &files {
        if !store.has(&file.path).await? {
            return Ok(());
        }
    }
    let partitions = offsets.into_iter().map(|next| Some(CoveredOffsets::before(next))).collect();
    let progress = Some(TableProgress { partitions, handover: Some(uri.to_owned()), ..base.progress.clone() });
    let operation =
        if files.iter().any(DataFile::has_deletes) { SnapshotOperation::Overwrite } else { SnapshotOperation::Append };
    turn.commit(TableChange { operation, added: files, progress, spared_since_ms, ..TableChange::default() }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_version_is_read() {
        let list: RejectedFiles = postcard::from_bytes(&[1, 0, 1, b'f', 0, 0, 0, 3, 9, 0, 0, 0, 0, 0, 1, 14]).unwrap();
        assert_eq!(list.files, [DataFile { path: "f".into(), record_count: 3, size_bytes: 9, ..DataFile::default() }]);
        assert_eq!(list.offsets, [Offset(7)]);
    }
}
