//! The operations that both kinds of catalogs have.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_iceberg::{TableCommit, TableCreation, TableMetadata};
use ailurus_rt::{self as rt, BorrowingFuture};

use super::names::TableName;
use crate::error::TableError;
use crate::store::TableStore;

/// The number of metadata documents that the committers of a shard transfer at a time.
const TRANSFERS_MAX: u64 = 16;

/// The state of a table as its catalog has returned it.
#[derive(Clone)]
pub(crate) struct LoadedTable {
    /// The URI of the file that contains the metadata.
    pub(crate) metadata_location: String,
    pub(crate) metadata: Arc<TableMetadata>,
}

pub(super) type CatalogCall<'a, T> = BorrowingFuture<'a, Result<T, TableError>>;

/// A catalog on one shard. The handle `TableCatalog` describes the operations.
pub(super) trait CatalogBackend {
    fn load<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<LoadedTable>>;

    fn create<'a>(&'a self, name: &'a TableName, table: TableCreation) -> CatalogCall<'a, LoadedTable>;

    fn commit<'a>(
        &'a self,
        name: &'a TableName,
        base: &'a LoadedTable,
        commit: TableCommit,
    ) -> CatalogCall<'a, LoadedTable>;

    fn folder<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<String>>;

    fn drop_table<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, bool>;

    fn register<'a>(&'a self, name: &'a TableName, location: &'a str) -> CatalogCall<'a, LoadedTable>;
}

/// The limits of a shard's work on metadata documents.
pub(super) struct MetadataWork {
    transfers: Rc<Semaphore>,
    thread: Rc<Semaphore>,
}

impl MetadataWork {
    pub(super) fn new() -> Self {
        MetadataWork { transfers: Semaphore::new(TRANSFERS_MAX), thread: Semaphore::new(1) }
    }

    /// Waits for the right to hold the text of one document.
    pub(super) async fn transfer(&self) -> Units {
        self.transfers.acquire(1).await
    }

    /// Reads and parses a metadata file.
    pub(super) async fn read(&self, store: &TableStore, metadata_location: String) -> Result<LoadedTable, TableError> {
        let _turn = self.transfer().await;
        let text = store.read(&metadata_location).await?;
        let metadata = self.run(move || TableMetadata::parse(&text)).await?;
        Ok(LoadedTable { metadata_location, metadata: Arc::new(metadata) })
    }

    /// Reads a metadata file that is to be registered as `name`, and checks that it is usable.
    pub(super) async fn read_candidate(
        &self,
        store: &TableStore,
        name: &TableName,
        file: String,
    ) -> Result<LoadedTable, TableError> {
        let table = self.read(store, file).await?;
        name.check_owner(&table.metadata)?;
        // The list of an expired snapshot becomes an orphan no later than its other files.
        if let Some(snapshot) = table.metadata.current_snapshot() {
            store.read(&snapshot.manifest_list).await?;
        }
        Ok(table)
    }

    /// Parses or prints a document on the thread pool, after the earlier ones.
    pub(super) async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let _thread = self.thread.acquire(1).await;
        rt::run_in_background(job).await
    }
}
