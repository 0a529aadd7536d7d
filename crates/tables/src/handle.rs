//! Starts and stops the tables of a broker.

use std::net::SocketAddr;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_registry::SchemaRegistry;
use ailurus_rt::{Lane, LocalBoxFuture, ObjectStore, Sharded};
use ailurus_service::routing;

use crate::catalog::{CatalogEffects, TableCatalog};
use crate::limits::TableLimits;
use crate::pool::WorkPool;
use crate::service::TableService;
use crate::store::TableStore;
use crate::table::TableResources;

/// The access of tables to the world outside the cluster, which a simulation replaces.
#[derive(Clone)]
pub struct TableEffects {
    /// The store of `iceberg.storage.url`.
    pub store: Option<ObjectStore>,
    /// The access to an external catalog.
    pub catalog: CatalogEffects,
    /// The times and sizes that no setting changes.
    pub limits: TableLimits,
}

/// A handle to the tables of the whole broker. It can be copied freely and used on any shard.
#[derive(Clone, Copy)]
pub struct Tables {
    pub(crate) parts: Sharded<TableService>,
}

impl Tables {
    /// Starts the service on every shard, without contacting the store or the catalog. Must be
    /// called on shard 0.
    #[inline(never)]
    pub fn start(
        cluster: Sharded<ClusterShard>,
        registry: Option<SchemaRegistry>,
        effects: TableEffects,
    ) -> LocalBoxFuture<Self> {
        Box::pin(async move {
            let (TableEffects { store, catalog, limits }, settings) = (effects, cluster.local().settings());
            let store = store.map(|store| if settings.remote_storage_read_only { store.read_only() } else { store });
            let store =
                store.zip(settings.iceberg_storage_url.as_deref()).map(|(store, url)| TableStore::new(store, url));
            let catalog = TableCatalog::start(cluster, store.clone(), catalog).await;
            let store = match settings.remote_storage_read_only {
                // The topics of such a cluster, and so their tables, belong to another one.
                true => Err("writes no tables, because it has remote.storage.read.only=true"),
                false => store.ok_or("has no iceberg.storage.url"),
            };
            let bytes = settings.iceberg_memory_bytes.unsigned_abs();
            let part = move |_| {
                let resources =
                    store.clone().map(|store| TableResources { catalog, store, pool: WorkPool::new(bytes), limits });
                TableService::new(cluster.local(), catalog, resources, registry)
            };
            let parts = Sharded::start(part).await;
            parts.map(Lane::Cluster, move |part: &Rc<TableService>| part.start(parts)).await;
            Tables { parts }
        })
    }

    /// Records the address that `iceberg.listener` has got, for the descriptions of tables.
    pub fn set_listener(self, address: SocketAddr) -> LocalBoxFuture<()> {
        Box::pin(async move {
            self.parts.map(Lane::Cluster, move |part: &Rc<TableService>| part.listener.set(Some(address))).await;
        })
    }

    /// Stops the service, without waiting for the store or the catalog.
    pub(crate) fn close(self) -> LocalBoxFuture<()> {
        Box::pin(async move {
            let catalog = self.parts.local().catalog;
            self.parts.map_async(Lane::Cluster, async |part: Rc<TableService>| part.close().await).await;
            routing::stop(self.parts).await;
            catalog.stop().await;
        })
    }
}
