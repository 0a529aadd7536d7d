//! Reads an Iceberg table from the objects of a simulated store, as a query engine does: from the
//! metadata through the manifests to the Parquet files.
//!
//! The reader shares the decoders of files with the brokers, but no decision about which rows
//! exist. Real engines read the same formats in `compat/tables`.

mod catalog;
mod file;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_columns::{read_position_deletes, read_rows};
use ailurus_iceberg::{
    DELETE_PATH_FIELD_ID, FileContent, FileEntry, ManifestFile, TableMetadata, TableSnapshot, decode_manifest,
    decode_manifest_list,
};
use bytes::Bytes;

pub use catalog::PlainCatalog;
pub use file::{Row, ScannedFile, StoredRow, text_of};

/// The `iceberg.storage.url` of simulated brokers.
pub const STORAGE_URL: &str = "s3://sim/tables";

/// The objects of a store by their names.
pub type Objects = BTreeMap<String, Bytes>;

/// The decoded content of files, by their URIs.
type Decoded<T> = RefCell<BTreeMap<String, Rc<[T]>>>;

/// The files that readers have decoded. Files never change, and the versions of a table share most.
#[derive(Default)]
pub struct FileCache {
    lists: Decoded<ManifestFile>,
    manifests: Decoded<Rc<FileEntry>>,
    deletes: Decoded<(String, Vec<u64>)>,
    /// The rows for each id of a schema.
    rows: RefCell<BTreeMap<i32, Decoded<StoredRow>>>,
}

/// A reader of one version of a table. Its errors are sentences about a missing or wrong file.
pub struct TableReader<'a> {
    objects: &'a Objects,
    metadata: Arc<TableMetadata>,
    cache: Rc<FileCache>,
}

impl<'a> TableReader<'a> {
    /// Returns a reader of the metadata file at `location`.
    pub fn open(objects: &'a Objects, location: &str) -> Result<Self, String> {
        let metadata = TableMetadata::parse(content(objects, location)?);
        Ok(TableReader::new(objects, metadata.map_err(|error| format!("{location}: {error}"))?))
    }

    /// Returns a reader of the metadata that a catalog has returned.
    pub fn new(objects: &'a Objects, metadata: impl Into<Arc<TableMetadata>>) -> Self {
        TableReader { objects, metadata: metadata.into(), cache: Rc::default() }
    }

    /// Lets the reader share decoded files with other readers.
    #[must_use]
    pub fn with_cache(self, cache: &Rc<FileCache>) -> Self {
        TableReader { cache: cache.clone(), ..self }
    }

    /// Returns the metadata of the table.
    pub fn metadata(&self) -> &TableMetadata {
        &self.metadata
    }

    /// Returns the current rows, ordered by partition and offset. Fails also if a query with a
    /// filter could miss one.
    pub fn rows(&self) -> Result<Vec<Row>, String> {
        let files = self.scan()?;
        files.iter().try_for_each(|file| file.check_metrics(&self.metadata))?;
        let mut rows: Vec<_> = files.iter().flat_map(ScannedFile::live_rows).collect();
        rows.sort_by_key(|row| row.position);
        Ok(rows.into_iter().map(|row| row.json.clone()).collect())
    }

    /// Returns the manifests of the current snapshot.
    pub fn manifests(&self) -> Result<Rc<[ManifestFile]>, String> {
        self.metadata.current_snapshot().map_or(Ok(Rc::default()), |snapshot| self.manifests_of(snapshot))
    }

    /// Returns the data files and delete files of the current snapshot.
    pub fn files(&self) -> Result<Vec<Rc<FileEntry>>, String> {
        let manifests = self.manifests()?;
        Ok(manifests.iter().map(|manifest| self.entries_of(manifest)).collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Returns the files of the current snapshot with their rows. Delete files have none.
    pub fn scan(&self) -> Result<Vec<ScannedFile>, String> {
        let entries = self.files()?;
        entries.iter().map(|entry| self.scan_file(entry, &entries)).collect()
    }

    /// Returns the names of the objects that any snapshot needs. Fails if one is missing.
    pub fn reachable(&self) -> Result<BTreeSet<String>, String> {
        let mut names = BTreeSet::new();
        let mut add = |uri: &str| content(self.objects, uri).map(|_| names.insert(object_name(uri).to_owned()));
        for snapshot in &self.metadata.snapshots {
            add(&snapshot.manifest_list)?;
            for manifest in self.manifests_of(snapshot)?.iter() {
                if add(&manifest.path)? {
                    self.entries_of(manifest)?.iter().try_for_each(|entry| add(&entry.file.path).map(drop))?;
                }
            }
        }
        Ok(names)
    }

    fn scan_file(&self, entry: &Rc<FileEntry>, all: &[Rc<FileEntry>]) -> Result<ScannedFile, String> {
        let (path, schema) = (&entry.file.path, self.metadata.schema());
        self.check_size(path, entry.file.size_bytes)?;
        let mut scanned = ScannedFile { entry: entry.clone(), rows: Rc::default(), deleted: BTreeSet::new() };
        if entry.file.has_deletes() {
            return Ok(scanned);
        }
        scanned.rows = self.decode(self.cache.rows.borrow_mut().entry(schema.id).or_default(), path, |bytes| {
            let rows = read_rows(bytes, &schema.fields);
            rows.map(|rows| rows.into_iter().map(|cells| StoredRow::new(&schema.fields, cells)).collect())
        })?;
        for deletes in all.iter().filter(|other| applies_to(other, entry)) {
            let read = |bytes: &Bytes| read_position_deletes(bytes).map(Vec::from_iter);
            let lists = self.decode(&self.cache.deletes, &deletes.file.path, read)?;
            scanned.deleted.extend(lists.iter().filter(|(named, _)| named == path).flat_map(|(_, list)| list));
        }
        Ok(scanned)
    }

    fn manifests_of(&self, snapshot: &TableSnapshot) -> Result<Rc<[ManifestFile]>, String> {
        self.decode(&self.cache.lists, &snapshot.manifest_list, |bytes| decode_manifest_list(bytes))
    }

    fn entries_of(&self, manifest: &ManifestFile) -> Result<Rc<[Rc<FileEntry>]>, String> {
        self.check_size(&manifest.path, manifest.length)?;
        self.decode(&self.cache.manifests, &manifest.path, |bytes| {
            let mut entries = Vec::new();
            let decoded = decode_manifest(bytes, manifest, &mut |entry| {
                entries.extend(entry.is_live().then(|| Rc::new(entry)));
                Ok(())
            });
            decoded.map(|()| entries)
        })
    }

    /// Engines find the end of a file by its stated size.
    fn check_size(&self, uri: &str, stated: u64) -> Result<(), String> {
        let size = content(self.objects, uri)?.len() as u64;
        if size == stated { Ok(()) } else { Err(format!("{uri} has {size} bytes, and not {stated}")) }
    }

    fn decode<T, E: Display>(
        &self,
        cache: &Decoded<T>,
        uri: &str,
        decode: impl FnOnce(&Bytes) -> Result<Vec<T>, E>,
    ) -> Result<Rc<[T]>, String> {
        let (bytes, mut cache) = (content(self.objects, uri)?, cache.borrow_mut());
        if !cache.contains_key(uri) {
            cache.insert(uri.to_owned(), decode(bytes).map_err(|error| format!("{uri}: {error}"))?.into());
        }
        Ok(cache[uri].clone())
    }
}

/// Returns the name of the object at `uri`, which is below [`STORAGE_URL`] or is a name itself.
pub fn object_name(uri: &str) -> &str {
    uri.strip_prefix(STORAGE_URL).unwrap_or(uri).trim_start_matches('/')
}

fn content<'a>(objects: &'a Objects, uri: &str) -> Result<&'a Bytes, String> {
    objects.get(object_name(uri)).ok_or_else(|| format!("{uri} does not exist"))
}

/// Returns whether an engine reads `deletes` together with `data`, by the rules of scan planning.
fn applies_to(deletes: &FileEntry, data: &FileEntry) -> bool {
    let (file, path) = (&deletes.file, data.file.path.as_bytes());
    file.content == FileContent::PositionDeletes
        && data.sequence_number <= deletes.sequence_number
        && (file.spec_id, &file.partition) == (data.file.spec_id, &data.file.partition)
        && file.referenced_data_file.as_ref().is_none_or(|named| named.as_bytes() == path)
        && file.column(DELETE_PATH_FIELD_ID).is_none_or(|paths| {
            (paths.lower_bound.as_deref().unwrap_or(path)..=paths.upper_bound.as_deref().unwrap_or(path))
                .contains(&path)
        })
}
