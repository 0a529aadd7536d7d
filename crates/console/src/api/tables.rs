//! The routes of Iceberg tables: their lag, size and errors, the lines for readers, and repairs.
//!
//! All are Kafka requests of the signed-in user, so the broker checks the rights.

use ailurus_client::admin::tables::{QueryEngine, TableQuery, advice, known, progress};
use ailurus_cluster::controller::topics::check_name;
use ailurus_security::acl::Operation;
use ailurus_wire::alter_table::AlterTableRequest;
use ailurus_wire::describe_tables::DescribedTable;
use axum::http::StatusCode;
use serde::Serialize;

use super::cores::rights;
use crate::http::{ApiCaller, ApiError, ApiRoute, Json, Paging, Path, Query, route_table};
use crate::shard::WorkContext;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/tables" => list,
        GET "/tables/{topic}" => describe,
        DELETE "/tables/{topic}" => drop_table,
        POST "/tables/{topic}/retry" => retry,
    }
}

/// A page of the tables. Tables with an error come first, and each part is sorted by topic.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TablePage {
    /// The number of tables that match the search.
    total: usize,
    tables: Vec<TableOverview>,
    /// The reason why detached tables may be missing.
    catalog_error: Option<String>,
}

/// The table of a topic. Unknown numbers are null. The lag is counted by offsets.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TableOverview {
    topic: String,
    /// The namespace and the name.
    table: String,
    rejected_table: String,
    /// The topic's `iceberg.mode`.
    mode: String,
    /// `starting`, `backfilling`, `following`, `waiting`, `stopped`, `detached` or `unknown`.
    state: String,
    error: Option<String>,
    metadata_location: Option<String>,
    committed_ms: Option<i64>,
    lag_records: Option<i64>,
    lag_ms: Option<i64>,
    /// The share of the topic's offsets that the table covers.
    progress: Option<f64>,
    /// The records that the topic has deleted before they reached the table.
    missed_records: Option<i64>,
    rows: Option<i64>,
    rejected_records: Option<i64>,
    /// Whether the rejected records are being converted again.
    retrying: bool,
    files: Option<i64>,
    bytes: Option<i64>,
    snapshots: Option<i64>,
}

/// A table with the lines for its readers.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TableDetails {
    status: TableOverview,
    /// The next step, if the table gets no rows or lacks some.
    advice: Option<String>,
    may_retry: bool,
    may_drop: bool,
    readers: Vec<ReaderLines>,
    /// The reason why `readers` is empty.
    readers_error: Option<String>,
}

/// The lines with which a program reads a table.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ReaderLines {
    reader: &'static str,
    lines: String,
}

/// The remains of a dropped table.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct DroppedFolders {
    /// The URLs of the folders in which the files stay.
    folders: Vec<String>,
}

/// Lists the tables of the topics that the caller may describe.
#[cfg_attr(test, utoipa::path(get, path = "/tables", tag = "tables", operation_id = "list_tables",
    params(Paging), responses((status = 200, description = "The tables.", body = TablePage))))]
async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<TablePage>, ApiError> {
    let work = async move |context: WorkContext| {
        let response = context.client.describe_tables(None).await?;
        let found = response.tables.iter().filter(|table| paging.matches(&table.topic));
        let (mut ordered, healthy): (Vec<_>, Vec<_>) = found.partition(|table| table.error.is_some());
        ordered.extend(healthy);
        let (total, page) = paging.cut(ordered);
        let catalog_error = response.catalog.error.as_deref().map(str::to_owned);
        Ok(TablePage { total, tables: page.into_iter().map(TableOverview::of).collect(), catalog_error })
    };
    caller.run(work).await.map(Json)
}

/// Describes the table of a topic.
#[cfg_attr(test, utoipa::path(get, path = "/tables/{topic}", tag = "tables", operation_id = "describe_table",
    params(("topic" = String, Path)), responses((status = 200, description = "The table.", body = TableDetails))))]
async fn describe(caller: ApiCaller, Path(topic): Path<String>) -> Result<Json<TableDetails>, ApiError> {
    check_name(&topic).map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        let response = context.client.describe_tables(Some(&topic)).await?;
        let table = response.tables.first().ok_or_else(|| match &response.catalog.error {
            Some(error) => ApiError::unavailable(error.to_string()),
            None => ApiError::not_found("there is no table of this topic"),
        })?;
        let query = TableQuery::new(&response.catalog, table);
        let lines = |query| QueryEngine::ALL.map(|it| ReaderLines { reader: it.title, lines: it.lines(query) });
        Ok(TableDetails {
            status: TableOverview::of(table),
            advice: advice(table),
            may_retry: rights::may_on_topic(&context, Operation::Alter, &topic),
            may_drop: rights::may_on_topic(&context, Operation::Delete, &topic),
            readers: query.iter().flat_map(lines).collect(),
            readers_error: query.as_ref().err().map(ToString::to_string),
        })
    };
    caller.run(work).await.map(Json)
}

/// Removes a table from the catalog. A topic that still has an `iceberg.mode` gets a new one.
#[cfg_attr(test, utoipa::path(delete, path = "/tables/{topic}", tag = "tables", operation_id = "drop_table",
    params(("topic" = String, Path)), responses((status = 200, description = "The folders.", body = DroppedFolders))))]
async fn drop_table(caller: ApiCaller, Path(topic): Path<String>) -> Result<Json<DroppedFolders>, ApiError> {
    alter(caller, "drop", topic).await.map(|folders| Json(DroppedFolders { folders }))
}

/// Begins to convert the rejected records of a table again.
#[cfg_attr(test, utoipa::path(post, path = "/tables/{topic}/retry", tag = "tables", operation_id = "retry_table",
    params(("topic" = String, Path)), responses((status = 204))))]
async fn retry(caller: ApiCaller, Path(topic): Path<String>) -> Result<StatusCode, ApiError> {
    alter(caller, "retry", topic).await.map(|_| StatusCode::NO_CONTENT)
}

async fn alter(caller: ApiCaller, action: &'static str, topic: String) -> Result<Vec<String>, ApiError> {
    check_name(&topic).map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        let request = AlterTableRequest { action: action.into(), topic: topic.into(), ..Default::default() };
        Ok(context.client.alter_table(&request).await?.folders.iter().map(ToString::to_string).collect())
    };
    caller.run(work).await
}

impl TableOverview {
    fn of(table: &DescribedTable) -> Self {
        TableOverview {
            topic: table.topic.to_string(),
            table: format!("{}.{}", table.namespace, table.name),
            rejected_table: format!("{}.{}", table.rejected_namespace, table.name),
            mode: table.mode.to_string(),
            state: table.state.to_string(),
            error: table.error.as_deref().map(str::to_owned),
            metadata_location: Some(table.metadata_location.to_string()).filter(|location| !location.is_empty()),
            committed_ms: known(table, table.committed_at_ms),
            lag_records: known(table, table.lag_offsets),
            lag_ms: known(table, table.lag_ms),
            progress: progress(table),
            missed_records: known(table, table.missed_offsets),
            rows: known(table, table.rows),
            rejected_records: known(table, table.rejected_rows),
            retrying: table.is_retrying,
            files: known(table, table.files),
            bytes: known(table, table.size_bytes),
            snapshots: known(table, table.snapshots),
        }
    }
}
