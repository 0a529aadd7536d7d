//! The list of services. The start, the stop, the memory plan, the metrics and the Kafka API
//! iterate over it. `optional` has the checks of a broker that lacks one.

#[cfg(feature = "mirror")]
mod bearer;
#[cfg(feature = "iceberg")]
mod catalog;
pub(crate) mod optional;

use std::sync::Arc;

use ailurus_cluster::ClusterShard;
use ailurus_coordinator::Groups;
use ailurus_rt::{LocalBoxFuture, ObjectStore, Sharded};
use ailurus_service::metric::Family;
use ailurus_service::{MemoryPart, Service, ServiceList};

/// Returns the services of this build, in the order of their start.
pub(crate) fn built_in() -> Vec<ServiceRow> {
    vec![
        #[cfg(feature = "tiering")]
        ServiceRow::new("tiering", |core| ailurus_tiering::TieredStorage::start(core.cluster, core.groups)),
        #[cfg(feature = "registry")]
        ServiceRow::new("registry", |core| ailurus_registry::SchemaRegistry::start(core.cluster)),
        #[cfg(feature = "mirror")]
        ServiceRow::new("mirror", |core| ailurus_mirror::Mirrors::start(core.cluster, core.groups, bearer::EFFECTS)),
        #[cfg(feature = "iceberg")]
        ServiceRow::iceberg(None),
    ]
}

/// The parts of a broker that start before all services, and stop after them.
#[derive(Clone, Copy)]
pub struct BrokerCore {
    /// The state of the cluster, and this broker's partitions.
    pub cluster: Sharded<ClusterShard>,
    /// The coordinator of groups.
    pub groups: Groups,
}

/// A function that starts a service. It also gets the earlier services, and the store for tables.
type ServiceStart =
    dyn Fn(BrokerCore, &[Box<dyn Service>], Option<ObjectStore>) -> LocalBoxFuture<Box<dyn Service>> + Send + Sync;

/// A service that has not started yet.
#[derive(Clone)]
pub struct ServiceRow {
    /// The name of the service, and of its Cargo feature if it has one.
    pub name: &'static str,
    /// See [`Service::memory`].
    pub memory: Option<MemoryPart>,
    /// See [`Service::example_metrics`].
    pub example_metrics: fn() -> Vec<Family>,
    start: Arc<ServiceStart>,
}

impl ServiceRow {
    /// Creates the row of the service that `start` starts. That function is called on shard 0.
    pub fn new<S: Service>(name: &'static str, start: fn(BrokerCore) -> LocalBoxFuture<S>) -> Self {
        let start = move |core, _: &[Box<dyn Service>], _| -> LocalBoxFuture<Box<dyn Service>> {
            Box::pin(async move { Box::new(start(core).await) as Box<dyn Service> })
        };
        ServiceRow { name, memory: S::memory(), example_metrics: S::example_metrics, start: Arc::new(start) }
    }

    /// Creates the row of Iceberg tables. A simulation passes its own `effects`.
    #[cfg(feature = "iceberg")]
    pub fn iceberg(effects: Option<ailurus_tables::TableEffects>) -> Self {
        use ailurus_tables::{TableEffects, TableLimits, Tables};

        let start = move |core: BrokerCore, earlier: &[Box<dyn Service>], store| -> LocalBoxFuture<Box<dyn Service>> {
            let registry = earlier.iter().find_map(|it| (&**it as &dyn std::any::Any).downcast_ref()).copied();
            let real = || TableEffects { store, catalog: catalog::effects(), limits: TableLimits::default() };
            let tables = Tables::start(core.cluster, registry, effects.clone().unwrap_or_else(real));
            Box::pin(async move { Box::new(tables.await) as Box<dyn Service> })
        };
        ServiceRow {
            name: "iceberg",
            memory: Tables::memory(),
            example_metrics: Tables::example_metrics,
            start: Arc::new(start),
        }
    }
}

/// Returns the parts of the memory that the services of this build have.
pub(crate) fn memory_parts() -> Vec<MemoryPart> {
    built_in().into_iter().filter_map(|row| row.memory).collect()
}

/// Starts the services one after the other.
pub(crate) async fn start(rows: &[ServiceRow], core: BrokerCore, table_store: Option<ObjectStore>) -> ServiceList {
    let mut started = Vec::new();
    for row in rows {
        let service = (row.start)(core, &started, table_store.clone()).await;
        started.push(service);
    }
    ServiceList::new(started)
}
