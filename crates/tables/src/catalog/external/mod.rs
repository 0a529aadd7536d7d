//! The client of an external catalog with Iceberg's REST API.
//!
//! Reading order: `effects`: the way to the network; `session`: the credentials; `responses`.

mod effects;
mod responses;
mod session;

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_iceberg::{TableCommit, TableCreation};
use ailurus_security::login::percent_encoded;
use ailurus_settings::BrokerConfig;
use bytes::Bytes;
use serde_json::json;

pub use self::effects::{CatalogEffects, CatalogRequest, CatalogResponse, CatalogTransport};
use self::responses::{CatalogPaths, check, is_missing, parse_folder, parse_table};
use self::session::CatalogSession;
use super::backend::{CatalogBackend, CatalogCall, LoadedTable, MetadataWork};
use super::names::TableName;
use crate::error::TableError;
use crate::store::TableStore;

/// The client on one shard.
pub(super) struct ExternalCatalog {
    session: CatalogSession,
    paths: RefCell<Option<CatalogPaths>>,
    store: TableStore,
    work: MetadataWork,
}

impl ExternalCatalog {
    pub(super) fn new(url: &str, settings: Rc<BrokerConfig>, store: TableStore, effects: CatalogEffects) -> Self {
        let session = CatalogSession::new(url, settings, effects);
        ExternalCatalog { session, paths: RefCell::default(), store, work: MetadataWork::new() }
    }

    async fn paths(&self) -> Result<CatalogPaths, TableError> {
        if let Some(known) = self.paths.borrow().clone() {
            return Ok(known);
        }
        let target = match &self.session.settings.iceberg_catalog_warehouse {
            Some(warehouse) => format!("config?warehouse={}", percent_encoded(warehouse, b"")),
            None => "config".to_owned(),
        };
        let paths = CatalogPaths::parse(&self.session.send("GET", &target, Bytes::new()).await?)?;
        Ok(self.paths.borrow_mut().insert(paths).clone())
    }

    /// Sends a request for a `resource` in the namespace of a table.
    async fn send(
        &self,
        method: &'static str,
        name: &TableName,
        resource: &str,
        body: Bytes,
    ) -> Result<CatalogResponse, TableError> {
        let target = format!("{}/{resource}", self.paths().await?.namespace(&name.namespace));
        let response = self.session.send(method, &target, body).await?;
        if response.status == 404 {
            // A warehouse that was created again may have another prefix.
            self.paths.take();
        }
        Ok(response)
    }

    /// Posts a new table to `resource`, and creates its namespace if that is missing.
    async fn add(&self, name: &TableName, resource: &str, body: Bytes) -> Result<LoadedTable, TableError> {
        let _turn = self.work.transfer().await;
        let mut response = self.send("POST", name, resource, body.clone()).await?;
        if is_missing(&response) {
            self.create_namespace(&name.namespace).await?;
            response = self.send("POST", name, resource, body).await?;
        }
        self.table_in(response, name, "the creation").await
    }

    async fn create_namespace(&self, namespace: &str) -> Result<(), TableError> {
        let (target, levels) = (self.paths().await?.namespaces, Vec::from_iter(namespace.split('.')));
        for depth in 1..=levels.len() {
            let body = json!({ "namespace": levels[..depth], "properties": {} }).to_string();
            let response = self.session.send("POST", &target, body.into()).await?;
            // The broker may lack the right to create a parent that exists.
            if depth == levels.len() && response.status != 409 {
                check(&response, &format!("the creation of the namespace {namespace}"))?;
            }
        }
        Ok(())
    }

    async fn table_in(
        &self,
        response: CatalogResponse,
        name: &TableName,
        request: &str,
    ) -> Result<LoadedTable, TableError> {
        check(&response, &format!("{request} of {name}"))?;
        let table = self.work.run(move || parse_table(&response.body)).await?;
        name.check_owner(&table.metadata).map(|()| table)
    }
}

impl CatalogBackend for ExternalCatalog {
    fn load<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<LoadedTable>> {
        Box::pin(async move {
            let _turn = self.work.transfer().await;
            let response = self.send("GET", name, &format!("tables/{}", name.name), Bytes::new()).await?;
            if is_missing(&response) { Ok(None) } else { self.table_in(response, name, "the load").await.map(Some) }
        })
    }

    fn create<'a>(&'a self, name: &'a TableName, mut table: TableCreation) -> CatalogCall<'a, LoadedTable> {
        if self.session.settings.iceberg_catalog_chooses_location {
            table.location = None;
        }
        Box::pin(self.add(name, "tables", table.to_json().to_string().into()))
    }

    fn commit<'a>(
        &'a self,
        name: &'a TableName,
        _: &'a LoadedTable,
        commit: TableCommit,
    ) -> CatalogCall<'a, LoadedTable> {
        Box::pin(async move {
            let _turn = self.work.transfer().await;
            let body = self.work.run(move || commit.to_json().to_string()).await;
            let response = self.send("POST", name, &format!("tables/{}", name.name), body.into()).await?;
            if is_missing(&response) {
                Err(TableError::Conflict)
            } else {
                self.table_in(response, name, "a commit").await
            }
        })
    }

    fn folder<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, Option<String>> {
        Box::pin(async move {
            let _turn = self.work.transfer().await;
            let response = self.send("GET", name, &format!("tables/{}", name.name), Bytes::new()).await?;
            if is_missing(&response) {
                return Ok(None);
            }
            check(&response, &format!("the load of {name}"))?;
            let name = name.clone();
            self.work.run(move || parse_folder(&response.body, &name)).await.map(Some)
        })
    }

    fn drop_table<'a>(&'a self, name: &'a TableName) -> CatalogCall<'a, bool> {
        Box::pin(async move {
            // The lookup fails for a table of another owner.
            if self.folder(name).await?.is_none() {
                return Ok(false);
            }
            let response = self.send("DELETE", name, &format!("tables/{}", name.name), Bytes::new()).await?;
            if is_missing(&response) {
                Ok(false)
            } else {
                check(&response, &format!("the removal of {name}")).map(|()| true)
            }
        })
    }

    fn register<'a>(&'a self, name: &'a TableName, location: &'a str) -> CatalogCall<'a, LoadedTable> {
        Box::pin(async move {
            self.work.read_candidate(&self.store, name, location.to_owned()).await?;
            let body = json!({ "name": name.name, "metadata-location": location }).to_string();
            match self.add(name, "register", body.into()).await {
                Err(TableError::Conflict) => Err(TableError::Stopped(format!(
                    "the catalog has a table {name}: first set iceberg.mode to none, and run `ailurus table drop`"
                ))),
                outcome => outcome,
            }
        })
    }
}
