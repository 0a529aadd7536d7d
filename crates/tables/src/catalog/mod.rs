//! The catalog, which knows the current metadata file of each table.
//!
//! Invariants:
//! - A load reflects every commit that had succeeded before the load began.
//! - A change is sent once. After any error it may have happened, or may still happen, so the
//!   caller loads the table again.
//! - A table is loaded and dropped only for the topic for which it was created.
//!
//! Reading order: `names`; `backend`: the operations; `built_in` and `external`: their two
//! implementations; `request`: the readers' way into the built-in catalog.

mod backend;
mod built_in;
mod external;
mod names;
mod request;

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_iceberg::{TableCommit, TableCreation};
use ailurus_rt::{LocalBoxFuture, Sharded};
use ailurus_service::{Answering, ServiceRequest, answer};

use self::backend::CatalogBackend;
pub(crate) use self::backend::LoadedTable;
use self::built_in::{BuiltInCatalog, PointerLog};
use self::external::ExternalCatalog;
pub use self::external::{CatalogEffects, CatalogRequest, CatalogResponse, CatalogTransport};
pub(crate) use self::names::{TableKind, TableName};
use crate::error::TableError;
use crate::store::TableStore;

/// A handle to the catalog that the broker's settings choose. It can be used on any shard.
#[derive(Clone, Copy)]
pub(crate) struct TableCatalog {
    cluster: Sharded<ClusterShard>,
    pointers: PointerLog,
    parts: Sharded<ChosenCatalog>,
}

/// The catalog on one shard.
enum ChosenCatalog {
    /// The broker has no store for tables.
    Off,
    BuiltIn(Rc<BuiltInCatalog>),
    External(Rc<ExternalCatalog>),
}

impl TableCatalog {
    /// Starts the catalog on every shard. Nothing is stored or sent before its first use.
    pub(crate) async fn start(
        cluster: Sharded<ClusterShard>,
        store: Option<TableStore>,
        effects: CatalogEffects,
    ) -> Self {
        let pointers = PointerLog::start(cluster).await;
        let choose = move |_| {
            let settings = cluster.local().settings();
            match (store.clone(), &settings.iceberg_catalog_url) {
                (None, _) => ChosenCatalog::Off,
                (Some(store), None) => ChosenCatalog::BuiltIn(Rc::new(BuiltInCatalog::new(pointers, store))),
                (Some(store), Some(url)) => ChosenCatalog::External(Rc::new(ExternalCatalog::new(
                    url,
                    settings.clone(),
                    store,
                    effects.clone(),
                ))),
            }
        };
        TableCatalog { cluster, pointers, parts: Sharded::start(choose).await }
    }

    /// Stops the catalog, whose users must have ended.
    pub(crate) fn stop(self) -> LocalBoxFuture<()> {
        Box::pin(async move {
            self.parts.stop().await;
            self.pointers.stop().await;
        })
    }

    /// Returns the name of a table of `topic`.
    pub(crate) fn name_of(self, topic: &str, kind: TableKind) -> TableName {
        TableName::new(topic, kind, &self.cluster.local().settings())
    }

    /// Returns the current state of a table, or `None` if it does not exist.
    pub(crate) async fn load(self, name: &TableName) -> Result<Option<LoadedTable>, TableError> {
        self.backend()?.load(name).await
    }

    /// Creates a table. An external catalog may choose another location and other ids of fields.
    pub(crate) async fn create(self, name: &TableName, mut table: TableCreation) -> Result<LoadedTable, TableError> {
        table.name.clone_from(&name.name);
        table.properties.insert(name.owner_property().to_owned(), name.topic.clone());
        self.backend()?.create(name, table).await
    }

    /// Makes a change that was planned from `base`, and returns the resulting state.
    pub(crate) async fn commit(
        self,
        name: &TableName,
        base: &LoadedTable,
        commit: TableCommit,
    ) -> Result<LoadedTable, TableError> {
        self.backend()?.commit(name, base, commit).await
    }

    /// Returns the folder of a table that exists, even if its metadata cannot be loaded.
    pub(crate) async fn folder(self, name: &TableName) -> Result<Option<String>, TableError> {
        self.backend()?.folder(name).await
    }

    /// Removes a table from the catalog, and keeps its files. Returns whether it has existed.
    pub(crate) async fn drop_table(self, name: &TableName) -> Result<bool, TableError> {
        self.backend()?.drop_table(name).await
    }

    /// Makes the metadata file at `location` the current state of a table. The built-in catalog
    /// also accepts the folder of a table, which stands for its latest commit.
    pub(crate) async fn register(self, name: &TableName, location: &str) -> Result<LoadedTable, TableError> {
        self.backend()?.register(name, location).await
    }

    /// Returns the tables of the built-in catalog, including those of deleted topics. With another
    /// catalog the list is empty.
    pub(crate) async fn list(self) -> Result<Vec<TableName>, TableError> {
        if self.built_in().is_some() { self.pointers.list().await } else { Ok(Vec::new()) }
    }

    /// Serves the request ReadCatalog.
    pub(crate) fn serve<'a>(self, request: &'a mut dyn ServiceRequest) -> Answering<'a> {
        answer(self.built_in(), request, request::read_catalog)
    }

    fn built_in(self) -> Option<Rc<BuiltInCatalog>> {
        if let ChosenCatalog::BuiltIn(catalog) = &*self.parts.local() { Some(catalog.clone()) } else { None }
    }

    fn backend(self) -> Result<Rc<dyn CatalogBackend>, TableError> {
        match &*self.parts.local() {
            ChosenCatalog::Off => Err(TableError::Stopped("this broker has no iceberg.storage.url".to_owned())),
            ChosenCatalog::BuiltIn(catalog) => Ok(catalog.clone()),
            ChosenCatalog::External(catalog) => Ok(catalog.clone()),
        }
    }
}
