//! A table whose files are in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::*;

pub(super) struct ScratchTable {
    pub metadata: Arc<TableMetadata>,
    pub files: BTreeMap<String, Bytes>,
    pub merges_manifests: bool,
    pub now_ms: i64,
}

/// Returns a schema with the columns `c1`, `c2` and so on.
pub(super) fn schema_of(types: &[PrimitiveType]) -> TableSchema {
    TableSchema::new(
        (1..).zip(types).map(|(id, kind)| TableField::optional(id, &format!("c{id}"), (*kind).into())).collect(),
    )
}

pub(super) fn file(path: &str) -> DataFile {
    DataFile { path: path.to_owned(), record_count: 10, size_bytes: 100, ..DataFile::default() }
}

pub(super) fn entries_of(bytes: &[u8], manifest: &ManifestFile) -> Result<Vec<FileEntry>, IcebergError> {
    let mut entries = Vec::new();
    decode_manifest(bytes, manifest, &mut |entry| {
        entries.push(entry);
        Ok(())
    })?;
    Ok(entries)
}

impl ScratchTable {
    pub(super) fn new(types: &[PrimitiveType], partitioning: &str) -> Self {
        let schema = schema_of(types);
        let spec = Partitioning::parse(partitioning).unwrap().bind(&schema, &[]).unwrap();
        let metadata = TableMetadata::new(uuid_text(1), "s3://lake/t".into(), schema, spec, BTreeMap::new(), 0);
        ScratchTable { metadata: metadata.into(), files: BTreeMap::new(), merges_manifests: true, now_ms: 0 }
    }

    pub(super) fn plain() -> Self {
        Self::new(&[PrimitiveType::Int], "")
    }

    /// Prepares a commit, and applies it after the way through its JSON form.
    pub(super) fn commit(&mut self, prepare: impl FnOnce(&mut TableCommit, &TableMetadata)) {
        let mut commit = TableCommit::based_on(&self.metadata);
        prepare(&mut commit, &self.metadata);
        assert_eq!(TableCommit::from_json(&commit.to_json()).unwrap(), commit);
        self.metadata = commit.apply(&self.metadata, Some("previous"), self.now_ms).unwrap().into();
    }

    pub(super) fn update(&mut self, update: TableUpdate) {
        self.commit(|commit, _| commit.updates.push(update));
    }

    pub(super) fn append(&mut self, added: Vec<DataFile>) {
        self.change(SnapshotChange { added, ..SnapshotChange::default() }).unwrap();
    }

    /// Adds a snapshot one second after the last. The id is its sequence number.
    pub(super) fn change(&mut self, change: SnapshotChange) -> Result<(), IcebergError> {
        let id = self.metadata.last_sequence_number + 1;
        let mut builder =
            SnapshotBuilder::new(self.metadata.clone(), self.manifests(), change, id, self.merges_manifests);
        while let Some(inputs) = builder.next_inputs() {
            let contents: Vec<Bytes> = inputs.iter().map(|input| self.files[&input.path].clone()).collect();
            if let Some(manifest) = builder.step(&contents)? {
                builder.stored_at(self.store(manifest));
            }
        }
        self.now_ms += 1000;
        let (snapshot, list) = builder.finish(self.now_ms)?;
        let snapshot = TableSnapshot { manifest_list: self.store(list), ..snapshot };
        self.commit(|commit, base| commit.add_snapshot(base, snapshot));
        Ok(())
    }

    pub(super) fn manifests(&self) -> Vec<ManifestFile> {
        let list = self.metadata.current_snapshot().map(|snapshot| &self.files[&snapshot.manifest_list]);
        list.map_or(Vec::new(), |list| decode_manifest_list(list).unwrap())
    }

    /// Returns the entries of the current snapshot by their paths, each of which must be unique.
    pub(super) fn entries(&self) -> BTreeMap<String, FileEntry> {
        let mut entries = BTreeMap::new();
        for entry in self.manifests().iter().flat_map(|it| entries_of(&self.files[&it.path], it).unwrap()) {
            assert_eq!(entries.insert(entry.file.path.clone(), entry), None);
        }
        entries
    }

    fn store(&mut self, bytes: Vec<u8>) -> String {
        let path = format!("{}.avro", self.files.len());
        self.files.insert(path.clone(), bytes.into());
        path
    }
}
