//! Builds the next snapshot of the main branch, one manifest at a time.
//!
//! The caller fetches the manifests that [`SnapshotBuilder::next_inputs`] names, passes them to
//! [`SnapshotBuilder::step`], and stores the result, until no step remains. The steps merge small
//! manifests, rewrite those with removed files, and list the added files.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::change::{SnapshotChange, SnapshotOperation};
use super::entry::{EntryStatus, FileEntry, decode_manifest};
use super::list::{ManifestFile, encode_manifest_list};
use super::merging::plan_merges;
use super::writer::ManifestEncoder;
use crate::error::{IcebergError, IcebergResult, invalid};
use crate::model::data_file::DataFile;
use crate::table::metadata::TableMetadata;
use crate::table::snapshot::TableSnapshot;

/// The maximum number of added files in one manifest.
const ADDED_FILES_MAX: usize = 4096;

/// A snapshot under construction. After an error it must be discarded.
pub struct SnapshotBuilder {
    table: Arc<TableMetadata>,
    snapshot: TableSnapshot,
    /// The added files that are in no manifest yet.
    added: Vec<DataFile>,
    /// The removed files that no step has found yet, by path.
    removed: BTreeMap<String, FileEntry>,
    /// The inputs of planned steps. The last group is next.
    groups: Vec<Vec<ManifestFile>>,
    /// The parent's other manifests, which stay unless they have a removed file.
    unread: Vec<ManifestFile>,
    /// The result of the last step, until it has a path.
    unstored: Option<ManifestFile>,
    /// The results of the steps so far.
    finished: Vec<ManifestFile>,
}

impl SnapshotBuilder {
    /// Begins a child of the table's current snapshot, which has `manifests`.
    pub fn new(
        table: Arc<TableMetadata>,
        mut manifests: Vec<ManifestFile>,
        change: SnapshotChange,
        snapshot_id: i64,
        merges_manifests: bool,
    ) -> SnapshotBuilder {
        let only_adds_rows = change.removed.is_empty() && !change.added.iter().any(DataFile::has_deletes);
        assert!(only_adds_rows || change.operation != SnapshotOperation::Append, "an append deletes nothing");
        let parent = table.current_snapshot();
        let snapshot = TableSnapshot {
            id: snapshot_id,
            parent_id: parent.map(|parent| parent.id),
            sequence_number: table.last_sequence_number.saturating_add(1),
            summary: change.summarize(parent),
            schema_id: Some(table.current_schema_id),
            ..TableSnapshot::default()
        };
        // A manifest with only removed files matters only to the snapshot that wrote it.
        manifests.retain(|manifest| manifest.live_files() > 0 || manifest.deleted.files == 0);
        let (groups, unread) =
            if merges_manifests { plan_merges(manifests, table.default_spec_id) } else { (Vec::new(), manifests) };
        let mut builder = SnapshotBuilder {
            table,
            snapshot,
            added: change.added,
            removed: change.removed.into_iter().map(|entry| (entry.file.path.clone(), entry)).collect(),
            groups,
            unread,
            unstored: None,
            finished: Vec::new(),
        };
        builder.plan_removal();
        builder
    }

    /// Returns the manifests that the next step reads, which may be none, or `None` at the end.
    pub fn next_inputs(&self) -> Option<Vec<ManifestFile>> {
        self.groups.last().cloned().or_else(|| (!self.added.is_empty()).then(Vec::new))
    }

    /// Takes the contents of the next inputs. Returns a manifest, if one must be stored.
    pub fn step(&mut self, contents: &[Bytes]) -> IcebergResult<Option<Vec<u8>>> {
        assert!(self.unstored.is_none(), "the previous manifest is not stored");
        let encoder = match self.groups.pop() {
            Some(inputs) => self.rewrite(inputs, contents)?,
            None => Some(self.list_added()?),
        };
        self.plan_removal();
        let (manifest, bytes) = encoder.map(ManifestEncoder::finish).unzip();
        self.unstored = manifest;
        Ok(bytes)
    }

    /// Records the URI of the manifest that the last step has returned.
    pub fn stored_at(&mut self, path: String) {
        self.finished.push(ManifestFile { path, ..self.unstored.take().expect("a step has returned a manifest") });
    }

    /// Returns the snapshot and its manifest list. The caller stores the list, and sets
    /// [`TableSnapshot::manifest_list`].
    ///
    /// # Errors
    /// [`IcebergError::Conflict`] if a removed file is not in the parent.
    pub fn finish(mut self, now_ms: i64) -> IcebergResult<(TableSnapshot, Vec<u8>)> {
        assert!(self.next_inputs().is_none() && self.unstored.is_none(), "a step remains");
        if let Some(path) = self.removed.keys().next() {
            return Err(IcebergError::Conflict(format!("the file {path:?} has left it")));
        }
        self.finished.append(&mut self.unread);
        // Merges combine neighbours, so this order keeps files of similar age together.
        self.finished.sort_by_key(|manifest| (manifest.has_deletes, Reverse(manifest.min_sequence_number)));
        // Catalogs refuse a snapshot that seems older than the table.
        let timestamp_ms = now_ms.max(self.table.last_updated_ms.saturating_add(1));
        let snapshot = TableSnapshot { timestamp_ms, ..self.snapshot };
        let list = encode_manifest_list(&snapshot, &self.finished)?;
        Ok((snapshot, list))
    }

    /// Plans to search the most likely manifest for a removed file, unless a step is planned.
    fn plan_removal(&mut self) {
        let Some(entry) = self.removed.values().next().filter(|_| self.groups.is_empty()) else { return };
        let may_have =
            |it: &ManifestFile| (it.spec_id, it.has_deletes) == (entry.file.spec_id, entry.file.has_deletes());
        let covers = |it: &ManifestFile| (it.min_sequence_number..=it.sequence_number).contains(&entry.sequence_number);
        let candidates = self.unread.iter().enumerate().filter(|(_, manifest)| may_have(manifest));
        if let Some((at, _)) = candidates.min_by_key(|(_, manifest)| (!covers(manifest), manifest.length)) {
            self.groups.push(vec![self.unread.remove(at)]);
        }
    }

    /// Copies the live entries of `inputs`, and marks the removed files. Returns `None` if a single
    /// input can stay as it is.
    fn rewrite(&mut self, inputs: Vec<ManifestFile>, contents: &[Bytes]) -> IcebergResult<Option<ManifestEncoder>> {
        assert_eq!(inputs.len(), contents.len(), "each input has its content");
        let mut encoder = self.encoder(inputs[0].spec_id, inputs[0].has_deletes)?;
        let missing_before = self.removed.len();
        for (input, content) in inputs.iter().zip(contents) {
            decode_manifest(content, input, &mut |entry| {
                if !entry.is_live() {
                    return Ok(());
                }
                encoder.push(&match self.removed.remove(&entry.file.path) {
                    Some(_) => FileEntry { status: EntryStatus::Deleted, snapshot_id: self.snapshot.id, ..entry },
                    None => FileEntry { status: EntryStatus::Existing, ..entry },
                })
            })
            .map_err(|error| invalid(format!("cannot rewrite {:?}: {error}", input.path)))?;
        }
        if inputs.len() == 1 && self.removed.len() == missing_before {
            self.finished.extend(inputs);
            return Ok(None);
        }
        Ok(Some(encoder))
    }

    /// Lists the first added file, and the others that can share its manifest.
    fn list_added(&mut self) -> IcebergResult<ManifestEncoder> {
        let first = self.added.first().expect("a step remains");
        let (spec_id, has_deletes) = (first.spec_id, first.has_deletes());
        let mut encoder = self.encoder(spec_id, has_deletes)?;
        let files = self.added.extract_if(.., |file| (file.spec_id, file.has_deletes()) == (spec_id, has_deletes));
        for file in files.take(ADDED_FILES_MAX) {
            encoder.push(&FileEntry {
                status: EntryStatus::Added,
                snapshot_id: self.snapshot.id,
                sequence_number: self.snapshot.sequence_number,
                file_sequence_number: self.snapshot.sequence_number,
                file,
            })?;
        }
        Ok(encoder)
    }

    fn encoder(&self, spec_id: i32, has_deletes: bool) -> IcebergResult<ManifestEncoder> {
        let manifest = ManifestFile {
            spec_id,
            has_deletes,
            sequence_number: self.snapshot.sequence_number,
            min_sequence_number: self.snapshot.sequence_number,
            added_snapshot_id: self.snapshot.id,
            ..ManifestFile::default()
        };
        ManifestEncoder::new(&self.table, manifest)
    }
}
