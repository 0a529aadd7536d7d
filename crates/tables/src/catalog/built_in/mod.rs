//! The built-in catalog. A committer writes the next metadata file itself, and then swaps the
//! table's pointer in a replicated log. The leader of that log touches no file.
//!
//! Invariant: a table whose markers contradict its pointer is neither changed nor given to a sweep.
//!
//! Reading order: `pointers`: the state; `log`: its leader; `markers`: the evidence in the store.

mod log;
mod markers;
mod pointers;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Weak};

use ailurus_base::sync::Semaphore;
use ailurus_iceberg::{TableCommit, TableCreation, TableMetadata, uuid_text};
use ailurus_rt as rt;
use bytes::Bytes;

pub(super) use self::log::PointerLog;
use self::markers::CommitMarkers;
use self::pointers::TablePointer;
use super::backend::{CatalogBackend, CatalogCall, LoadedTable, MetadataWork};
use super::names::TableName;
use crate::error::TableError;
use crate::store::TableStore;

const EXTENSION: &str = "metadata.json";
/// The number of metadata files that a shard reads for clients at a time.
const CLIENT_READS_MAX: u64 = 8;

/// The built-in catalog on one shard.
pub(super) struct BuiltInCatalog {
    pub(super) pointers: PointerLog,
    store: TableStore,
    work: MetadataWork,
    /// Separate from `work`, so that readers delay no commit.
    client_reads: Rc<Semaphore>,
    /// The metadata that this shard still uses, by its file. An idle table is not read again.
    in_use: RefCell<BTreeMap<String, Weak<TableMetadata>>>,
}

impl BuiltInCatalog {
    pub(super) fn new(pointers: PointerLog, store: TableStore) -> Self {
        let (work, client_reads) = (MetadataWork::new(), Semaphore::new(CLIENT_READS_MAX));
        BuiltInCatalog { pointers, store, work, client_reads, in_use: RefCell::default() }
    }

    /// Returns the text of a metadata file.
    pub(super) async fn read_for_client(&self, location: &str) -> Result<Bytes, TableError> {
        let _turn = self.client_reads.acquire(1).await;
        self.store.read(location).await
    }

    async fn pointer(&self, name: &TableName) -> Result<Option<TablePointer>, TableError> {
        match self.pointers.get(&name.namespace, &name.name).await? {
            Some(TablePointer { topic, .. }) if topic != name.topic => Err(TableError::Stopped(format!(
                "the table {name} belongs to the topic {topic}: remove it with `ailurus table drop {topic}`"
            ))),
            pointer => Ok(pointer),
        }
    }

    /// Returns the pointer of a table with the markers, after comparing the two.
    async fn verified(&self, name: &TableName) -> Result<Option<(TablePointer, CommitMarkers)>, TableError> {
        let mut current = self.pointer(name).await?;
        while let Some(pointer) = current {
            let markers = CommitMarkers::list(&self.store, markers::split(&pointer.location)?.0).await?;
            if !markers.contradict(&pointer) {
                return Ok(Some((pointer, markers)));
            }
            // This cluster may have committed during the listing.
            current = self.pointer(name).await?;
            if current == Some(pointer) {
                let flag = if name.is_rejected() { " --rejected" } else { "" };
                return Err(TableError::Stopped(format!(
                    "the store has later commits of {name} than this cluster knows, as after a backup or a rescue. \
                     If no other cluster writes the table, run `ailurus table register {} {}{flag}`",
                    name.topic, markers.folder
                )));
            }
        }
        Ok(None)
    }

    async fn read(&self, metadata_location: String) -> Result<LoadedTable, TableError> {
        let known = self.in_use.borrow().get(&metadata_location).and_then(Weak::upgrade);
        match known {
            Some(metadata) => Ok(LoadedTable { metadata_location, metadata }),
            None => Ok(self.remember(self.work.read(&self.store, metadata_location).await?)),
        }
    }

    fn remember(&self, table: LoadedTable) -> LoadedTable {
        let mut in_use = self.in_use.borrow_mut();
        in_use.retain(|_, metadata| metadata.strong_count() > 0);
        in_use.insert(table.metadata_location.clone(), Arc::downgrade(&table.metadata));
        table
    }

    async fn write(&self, commit: u64, metadata: TableMetadata) -> Result<LoadedTable, TableError> {
        let _turn = self.work.transfer().await;
        let (text, metadata) = self.work.run(move || (metadata.to_bytes(), Arc::new(metadata))).await;
        // ClickHouse requires the name to begin with a version that fits a signed 32-bit number.
        let prefix = format!("{}/metadata/{:05}-", metadata.location.trim_end_matches('/'), commit % (1 << 31));
        let metadata_location = self.store.create_after(&prefix, EXTENSION, vec![text.into()]).await?;
        Ok(LoadedTable { metadata_location, metadata })
    }

    /// Makes `metadata` the state that follows `previous` and all `markers`.
    async fn publish(
        &self,
        name: &TableName,
        previous: Option<TablePointer>,
        markers: CommitMarkers,
        metadata: TableMetadata,
    ) -> Result<LoadedTable, TableError> {
        let last = previous.as_ref().map(|it| it.commit).max(markers.latest().map(|(commit, _)| commit));
        let commit = last.unwrap_or(0).saturating_add(1);
        let table = self.write(commit, metadata).await?;
        let pointer = TablePointer { topic: name.topic.clone(), commit, location: table.metadata_location.clone() };
        self.pointers.swap(name, previous, Some(pointer.clone())).await?;
        // After a failure the caller loads the table, which adds the marker.
        markers.add(&self.store, &pointer).await?;
        Ok(self.remember(table))
    }
}

impl CatalogBackend for BuiltInCatalog {
    fn load<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<LoadedTable>> {
        Box::pin(async move {
            let Some((pointer, markers)) = self.verified(name).await? else { return Ok(None) };
            markers.add(&self.store, &pointer).await?;
            self.read(pointer.location).await.map(Some)
        })
    }

    fn create<'a>(&'a self, name: &'a TableName, table: TableCreation) -> CatalogCall<'a, LoadedTable> {
        Box::pin(async move {
            let TableCreation { location, schema, spec, properties, .. } = table;
            let folder = location.expect("the committer proposes a location");
            self.pointers.create_topic().await?;
            if self.pointer(name).await?.is_some() {
                return Err(TableError::Conflict);
            }
            let markers = CommitMarkers::list(&self.store, &folder).await?;
            if markers.latest().is_some() {
                return Err(TableError::Stopped(format!("the folder {folder} has a table already")));
            }
            let metadata =
                TableMetadata::new(uuid_text(rt::random_u128()), folder, schema, spec, properties, rt::unix_ms());
            self.publish(name, None, markers, metadata).await
        })
    }

    fn commit<'a>(
        &'a self,
        name: &'a TableName,
        base: &'a LoadedTable,
        commit: TableCommit,
    ) -> CatalogCall<'a, LoadedTable> {
        Box::pin(async move {
            let current = self.verified(name).await?.filter(|(pointer, _)| pointer.location == base.metadata_location);
            let (pointer, markers) = current.ok_or(TableError::Conflict)?;
            let (LoadedTable { metadata, metadata_location }, now_ms) = (base.clone(), rt::unix_ms());
            let next = self.work.run(move || commit.apply(&metadata, Some(&metadata_location), now_ms)).await?;
            self.publish(name, Some(pointer), markers, next).await
        })
    }

    fn folder<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<String>> {
        Box::pin(async move {
            let pointer = self.pointers.get(&name.namespace, &name.name).await?.filter(|it| it.topic == name.topic);
            pointer.map(|it| Ok(markers::split(&it.location)?.0.to_owned())).transpose()
        })
    }

    fn drop_table<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, bool> {
        Box::pin(async move {
            while let Some(pointer) = self.pointer(name).await? {
                match self.pointers.swap(name, Some(pointer), None).await {
                    Err(TableError::Conflict) => {}
                    outcome => return outcome.map(|()| true),
                }
            }
            Ok(false)
        })
    }

    fn register<'a>(&'a self, name: &'a TableName, location: &'a str) -> CatalogCall<'a, LoadedTable> {
        Box::pin(async move {
            let file = location.ends_with(EXTENSION).then(|| location.to_owned());
            let folder = if file.is_some() { markers::split(location)?.0 } else { location };
            self.pointers.create_topic().await?;
            let (previous, markers) = (self.pointer(name).await?, CommitMarkers::list(&self.store, folder).await?);
            let empty =
                || TableError::Stopped(format!("{location} is neither a file *.{EXTENSION} nor a table's folder"));
            let file = file.or(markers.latest().map(|(_, file)| file)).ok_or_else(empty)?;
            let table = self.work.read_candidate(&self.store, name, file).await?;
            let original = table.metadata.location.trim_end_matches('/');
            if self.store.name_of(original)? != self.store.name_of(&markers.folder)? {
                return Err(TableError::Stopped(format!("{location} is a copy: the table's files are in {original}")));
            }
            if let Some(previous) = &previous {
                tracing::info!(table = %name, metadata = previous.location, "replacing a table in the catalog");
            }
            // The pointer gets a new file, because a sweep may be about to delete the named one.
            self.publish(name, previous, markers, Arc::unwrap_or_clone(table.metadata)).await
        })
    }
}
