//! Turns selections of rows into the delete files of one commit.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;
use std::sync::Arc;

use ailurus_iceberg::{DataFile, FileEntry, SnapshotOperation, TableField};
use ailurus_rt as rt;

use super::files::{LiveDataFile, RowPositions, SnapshotFiles};
use super::selection::{RowSelection, id_of, identity_fields, integer_bounds};
use crate::error::TableError;
use crate::table::TableChange;

/// The rows that one commit deletes. Only the positions in one data file are in memory at a time.
pub(super) struct RowDeletions<'a> {
    files: &'a SnapshotFiles,
    fields: Vec<TableField>,
    /// The new delete file of each changed data file, or `None` if the data file has no rows left.
    changed: BTreeMap<String, Option<DataFile>>,
    /// The files that leave the table, by their paths.
    removed: BTreeMap<String, FileEntry>,
    /// Whether the cache was compared with the snapshot. A second time would evict the added files.
    has_evicted: bool,
}

impl<'a> RowDeletions<'a> {
    pub(super) fn new(files: &'a SnapshotFiles) -> Result<Self, TableError> {
        let fields = identity_fields(files.metadata.schema())?;
        Ok(RowDeletions { files, fields, changed: BTreeMap::new(), removed: BTreeMap::new(), has_evicted: false })
    }

    /// Deletes the selected rows of the snapshot.
    pub(super) async fn delete_committed(&mut self, selection: &Arc<RowSelection>) -> Result<(), TableError> {
        let mut listing = self.files.list(self.fields.iter().map(|field| field.id).collect()).await?;
        let (cache, begun, mut cached) = (&self.files.pool.digests, rt::now(), BTreeSet::new());
        while let Some(live) = listing.next().await? {
            let has_changed = Box::pin(self.delete_in(&live, selection)).await?;
            if cache.contains(&live.entry.file.path) {
                cached.insert(live.entry.file.path.clone());
            }
            if has_changed {
                let emptied = self.changed[&live.entry.file.path].is_none().then_some(live.entry);
                self.removed.extend(live.own_deletes.into_iter().chain(emptied).map(|it| (it.file.path.clone(), it)));
            }
        }
        if !replace(&mut self.has_evicted, true) {
            cache.evict(&self.files.metadata.uuid, &cached, begun);
        }
        Ok(())
    }

    /// Deletes the selected rows of data files that the same commit adds.
    pub(super) async fn delete_added(
        &mut self,
        added: &[DataFile],
        selection: &Arc<RowSelection>,
    ) -> Result<(), TableError> {
        for file in added {
            Box::pin(self.delete_in(&LiveDataFile::uncommitted(file.clone()), selection)).await?;
        }
        Ok(())
    }

    /// Returns the change with these deletions and the `added` data files that still have rows.
    pub(super) fn finish(self, mut added: Vec<DataFile>) -> TableChange {
        added.retain(|file| self.changed.get(&file.path) != Some(&None));
        let operation = match (self.changed.is_empty(), added.is_empty()) {
            (true, _) => SnapshotOperation::Append,
            (false, true) => SnapshotOperation::Delete,
            (false, false) => SnapshotOperation::Overwrite,
        };
        added.extend(self.changed.into_values().flatten());
        TableChange { operation, added, removed: self.removed.into_values().collect(), ..TableChange::default() }
    }

    /// Deletes the selected rows of one file, and returns whether there were any.
    async fn delete_in(&mut self, live: &LiveDataFile, selection: &Arc<RowSelection>) -> Result<bool, TableError> {
        let (files, file) = (self.files, &live.entry.file);
        let own = match self.changed.get(&file.path) {
            None => live.own_deletes.iter().map(|entry| &entry.file).collect(),
            Some(Some(replacement)) => vec![replacement],
            Some(None) => return Ok(false),
        };
        let selected = self.select(file, selection).await?;
        if selected.count() == 0 {
            return Ok(false);
        }
        let mut own = files.deleted_by(file, own).await?;
        let shared = files.deleted_by(file, live.shared_deletes.iter().map(|entry| &entry.file).collect()).await?;
        let (count_before, rows) = (own.count(), file.record_count);
        let combine = move || {
            selected.iter().filter(|row| !shared.contains(*row)).for_each(|row| own.insert(row));
            ((0..rows).all(|row| own.contains(row) || shared.contains(row)), own)
        };
        let (is_emptied, own) = files.pool.run(combine).await;
        if own.count() == count_before {
            return Ok(false);
        }
        let replacement = if is_emptied { None } else { Some(files.write_deletes(file, own).await?) };
        self.changed.insert(file.path.clone(), replacement);
        Ok(true)
    }

    async fn select(&self, file: &DataFile, selection: &Arc<RowSelection>) -> Result<RowPositions, TableError> {
        if !selection.may_be_in(file, &self.fields) {
            return Ok(RowPositions::default());
        }
        let (pool, cache) = (&self.files.pool, &self.files.pool.digests);
        if let Some(digests) = cache.get(&file.path) {
            let selection = selection.clone();
            if let Some(selected) = pool.run(move || selection.find_in(&digests)).await {
                return Ok(selected);
            }
        }
        self.read_selected(file, selection).await
    }

    /// Reads a file, and leaves the digests of its keys for the next search if they have room.
    async fn read_selected(&self, file: &DataFile, selection: &Arc<RowSelection>) -> Result<RowPositions, TableError> {
        let (pool, cache) = (&self.files.pool, &self.files.pool.digests);
        let mut scan = self.files.scan(file, &self.fields).await?;
        let (first, last) = integer_bounds(file, &self.fields[0]);
        let (digests, memory) = match matches!(**selection, RowSelection::Replaced(_)) && !cache.contains(&file.path) {
            true => cache.reserve(file.record_count, last.abs_diff(first).saturating_add(1)).unzip(),
            false => (None, None),
        };
        let state = (RowPositions::default(), digests, selection.clone());
        let read = scan.fold(state, |(selected, digests, selection), position, cells| {
            if selection.contains(cells) {
                selected.insert(position);
            }
            if let (Some(digests), Some(id), Some(key)) = (digests, id_of(cells), cells[2].as_bytes()) {
                digests.push(position, id, key);
            }
            Ok(true)
        });
        let (selected, digests, _) = read.await?;
        if let Some((digests, memory)) = digests.zip(memory) {
            cache.insert(&self.files.metadata.uuid, &file.path, pool.run(move || digests.sorted()).await, memory);
        }
        Ok(selected)
    }
}
