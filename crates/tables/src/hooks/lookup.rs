//! Asks the committers and the catalog on behalf of an operator, who must not wait for long.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::controller::topics::check_name;
use ailurus_model::TopicId;
use ailurus_rt::{self as rt, BorrowingFuture};

use crate::catalog::{LoadedTable, TableName};
use crate::error::TableError;
use crate::service::TableService;
use crate::status::TableStatus;

/// The longest wait for the catalog, and for all committers together.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// After this time only the committers are asked, so that one slow leader does not hide all tables.
const SURVEY_TIME_MAX: Duration = Duration::from_secs(2);

/// The name of a topic, and the status of its table if the committer has answered.
pub(super) type TopicTableStatus = (Rc<str>, Option<TableStatus>);

/// The catalog's entry for a name.
pub(super) enum CatalogEntry {
    Absent,
    Loaded(LoadedTable),
    /// The catalog has the table, but its metadata cannot be loaded.
    Unreadable(TableError),
}

/// Asks the committers of `topics` one after the other, so that translators keep their turns.
pub(super) async fn statuses(service: &TableService, topics: Vec<(TopicId, Rc<str>)>) -> Vec<TopicTableStatus> {
    let (begun, mut all) = (rt::now(), Vec::new());
    for (id, name) in topics {
        let status = match until(begun + SURVEY_TIME_MAX, Box::pin(service.status(id))).await {
            None => until(begun + WAIT_MAX, Box::pin(service.status_after(id, Vec::new()))).await,
            surveyed => surveyed,
        };
        all.push((name, status));
        rt::yield_if_needed().await;
    }
    all
}

async fn until(deadline: rt::Instant, call: BorrowingFuture<'_, Option<TableStatus>>) -> Option<TableStatus> {
    if rt::now() < deadline { rt::timeout_at(deadline, call).await.ok()? } else { None }
}

/// Returns the tables of the built-in catalog.
pub(super) async fn names(service: &TableService) -> Result<Vec<TableName>, TableError> {
    in_time(Box::pin(service.catalog.list())).await
}

/// Looks a table up in the catalog.
pub(super) async fn entry(service: &TableService, name: &TableName) -> Result<CatalogEntry, TableError> {
    let is_external = service.cluster.settings().iceberg_catalog_url.is_some();
    // The name comes from a client, and becomes a part of an external catalog's URL.
    if check_name(&name.topic).is_err() || !is_external && !names(service).await?.contains(name) {
        return Ok(CatalogEntry::Absent);
    }
    match in_time(Box::pin(service.catalog.load(name))).await {
        Ok(table) => Ok(table.map_or(CatalogEntry::Absent, CatalogEntry::Loaded)),
        Err(error @ TableError::Unavailable(_)) if is_external => Err(error),
        Err(_) if is_external && folder(service, name).await?.is_none() => Ok(CatalogEntry::Absent),
        Err(error) => Ok(CatalogEntry::Unreadable(error)),
    }
}

/// Returns the folder of a table, whose topic must have a valid name.
pub(super) async fn folder(service: &TableService, name: &TableName) -> Result<Option<String>, TableError> {
    in_time(Box::pin(service.catalog.folder(name))).await
}

async fn in_time<T>(call: BorrowingFuture<'_, Result<T, TableError>>) -> Result<T, TableError> {
    let late = |_| TableError::Unavailable(format!("the catalog or its store has not answered within {WAIT_MAX:?}"));
    rt::timeout(WAIT_MAX, call).await.map_err(late)?
}
