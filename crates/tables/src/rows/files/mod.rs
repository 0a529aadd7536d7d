//! The data files and position deletes of a snapshot, whichever engine has written them.

mod index;
mod positions;
mod scan;

use std::sync::Arc;

use ailurus_columns::{EncodedFile, position_delete_fields, write_deletes_of};
use ailurus_iceberg::{DataFile, FileEntry, ManifestFile, TableField, TableMetadata};
use ailurus_rt::{self as rt, BorrowingFuture};

use self::index::{DeleteIndex, PATH_FIELD_IDS};
pub(super) use self::index::{LiveDataFile, PartitionOfSpec, bounds, partition_of};
pub(super) use self::positions::RowPositions;
pub(super) use self::scan::FileScan;
use crate::error::TableError;
use crate::maintenance::{read_manifest, read_manifest_list};
use crate::pool::WorkPool;
use crate::store::TableStore;
use crate::table::{Table, TableVersion};

/// The files of the current snapshot of one version of a table.
#[derive(Clone)]
pub(super) struct SnapshotFiles {
    pub store: TableStore,
    pub pool: WorkPool,
    pub metadata: Arc<TableMetadata>,
}

/// The data files of a snapshot. The entries of one manifest and of all delete files are in memory.
pub(super) struct FileListing<'a> {
    files: &'a SnapshotFiles,
    metrics_of: Vec<i32>,
    deletes: DeleteIndex,
    manifests: Vec<ManifestFile>,
    entries: Vec<FileEntry>,
}

impl SnapshotFiles {
    pub(super) fn of(table: &Table, version: &TableVersion) -> Self {
        SnapshotFiles { store: table.store.clone(), pool: table.pool.clone(), metadata: version.metadata.clone() }
    }

    /// Begins to list the data files, with the metrics of some fields.
    pub(super) fn list(&self, metrics_of: Vec<i32>) -> BorrowingFuture<'_, Result<FileListing<'_>, TableError>> {
        Box::pin(async move {
            let mut manifests = match self.metadata.current_snapshot() {
                Some(snapshot) => read_manifest_list(&self.store, &self.pool, snapshot).await?,
                None => Vec::new(),
            };
            manifests
                .retain(|manifest| manifest.added.files + manifest.existing.files > 0 || manifest.deleted.files == 0);
            let mut deletes = DeleteIndex::default();
            for manifest in manifests.extract_if(.., |manifest| manifest.has_deletes) {
                for entry in read_manifest(&self.store, &self.pool, &manifest, &PATH_FIELD_IDS).await? {
                    deletes.insert(entry);
                    rt::yield_now().await;
                }
            }
            Ok(FileListing { files: self, metrics_of, deletes, manifests, entries: Vec::new() })
        })
    }

    pub(super) fn scan<'a>(
        &'a self,
        file: &'a DataFile,
        fields: &[TableField],
    ) -> BorrowingFuture<'a, Result<FileScan, TableError>> {
        Box::pin(FileScan::open(&self.store, &self.pool, file, fields.to_vec()))
    }

    /// Returns the rows of `file` that some delete files name.
    pub(super) async fn deleted_by(
        &self,
        file: &DataFile,
        deletes: Vec<&DataFile>,
    ) -> Result<RowPositions, TableError> {
        let mut state = (RowPositions::default(), file.path.clone(), file.record_count);
        for deletes in deletes {
            let mut scan = self.scan(deletes, &position_delete_fields()).await?;
            let read = scan.fold(state, |(deleted, wanted, rows), _, cells| {
                let (Some(path), Some(position)) = (cells[0].as_bytes(), cells[1].as_long()) else {
                    return Err(TableError::Stopped("a position delete lacks its path or its position".to_owned()));
                };
                if path == wanted.as_bytes() && position.cast_unsigned() < *rows {
                    deleted.insert(position.cast_unsigned());
                }
                Ok(true)
            });
            state = read.await?;
        }
        Ok(state.0)
    }

    /// Returns all rows of `live` that position deletes name.
    pub(super) async fn deleted(&self, live: &LiveDataFile) -> Result<RowPositions, TableError> {
        Box::pin(self.deleted_by(&live.entry.file, live.deletes())).await
    }

    /// Stores a delete file for at least one row of `file`.
    pub(super) async fn write_deletes(&self, file: &DataFile, rows: RowPositions) -> Result<DataFile, TableError> {
        let path = file.path.clone();
        let mut encoded = self.pool.run(move || write_deletes_of(&path, &mut rows.iter())).await?;
        (encoded.file.spec_id, encoded.file.partition) = partition_of(file);
        self.write(encoded).await
    }

    pub(super) async fn write(&self, EncodedFile { parts, file }: EncodedFile) -> Result<DataFile, TableError> {
        Ok(DataFile { path: self.store.create_from(&self.metadata.location, "data", "parquet", parts).await?, ..file })
    }
}

impl FileListing<'_> {
    /// Leaves out the manifests with only older files, unless delete files may refer to these.
    pub(super) fn may_skip_before(&mut self, sequence_number: i64) {
        if !self.deletes.has_positions() {
            self.manifests.retain(|manifest| manifest.sequence_number >= sequence_number);
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<LiveDataFile>, TableError> {
        rt::yield_now().await;
        while self.entries.is_empty()
            && let Some(manifest) = self.manifests.pop()
        {
            self.entries = read_manifest(&self.files.store, &self.files.pool, &manifest, &self.metrics_of).await?;
        }
        Ok(self.entries.pop().map(|entry| self.deletes.attach(entry)))
    }

    /// Returns the delete files whose data files have left the table.
    pub(super) fn into_dangling(self) -> Vec<FileEntry> {
        assert!(self.manifests.is_empty() && self.entries.is_empty(), "all data files were listed");
        self.deletes.into_unused()
    }
}
