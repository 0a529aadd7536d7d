//! Handles DescribeTables, a request that only Ailurus has.
//!
//! A table is *detached* if the catalog has it, but its topic is deleted or has no `iceberg.mode`.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_security::Principal;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_service::ServiceRequest;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_tables::{DescribeTablesRequest, DescribeTablesResponse, DescribedCatalog, DescribedTable};

use super::lookup::{self, CatalogEntry};
use crate::catalog::TableKind;
use crate::error::TableError;
use crate::service::TableService;
use crate::status::{TableState, TableStatus};

/// The value of a number that is unknown.
const UNKNOWN: i64 = -1;

pub(super) async fn describe_tables(
    service: Rc<TableService>,
    request: &mut dyn ServiceRequest,
    body: DescribeTablesRequest,
) -> DescribeTablesResponse {
    let (request, wanted) = (&*request, body.topic.as_deref());
    if wanted.is_some_and(|topic| !request.allows(Operation::Describe, ResourceType::Topic, topic)) {
        return DescribeTablesResponse { error_code: ErrorCode::TopicAuthorizationFailed, ..Default::default() };
    }
    let is_shown = |topic: &str| match wanted {
        Some(wanted) => topic == wanted,
        None => request.is_granted(Operation::Describe, ResourceType::Topic, topic),
    };
    let topics = Vec::from_iter(service.topics().into_iter().filter(|(_, name)| is_shown(name)));
    let in_catalog = match wanted {
        None => list_as_detached(&service).await,
        Some(topic) if topics.is_empty() => load_as_detached(&service, topic).await.map(Vec::from_iter),
        Some(_) => Ok(Vec::new()),
    };
    let error = in_catalog.as_ref().err().map(|error| error.to_string().into());
    let shown = in_catalog.into_iter().flatten().filter(|table| is_shown(&table.topic));
    let mut tables = BTreeMap::from_iter(shown.map(|table| (table.topic.to_string(), table)));
    for (topic, status) in lookup::statuses(&service, topics).await {
        let state = status.as_ref().map_or("unknown", |status| name_of(status.state));
        tables.insert(topic.to_string(), describe(&service, &topic, state, status.unwrap_or_default()));
    }
    // A client that may see no table does not learn where the catalog and the store are.
    let catalog = if tables.is_empty() { DescribedCatalog::default() } else { describe_catalog(&service, request) };
    let (catalog, tables) = (DescribedCatalog { error, ..catalog }, tables.into_values().collect());
    DescribeTablesResponse { catalog, tables, ..Default::default() }
}

/// Describes the tables of the built-in catalog without reading their metadata.
async fn list_as_detached(service: &TableService) -> Result<Vec<DescribedTable>, TableError> {
    let mut names = lookup::names(service).await?;
    names.retain(|name| *name == service.catalog.name_of(&name.topic, TableKind::Records));
    Ok(names.iter().map(|name| describe(service, &name.topic, "detached", TableStatus::default())).collect())
}

async fn load_as_detached(service: &TableService, topic: &str) -> Result<Option<DescribedTable>, TableError> {
    let mut status = TableStatus::default();
    match lookup::entry(service, &service.catalog.name_of(topic, TableKind::Records)).await? {
        CatalogEntry::Absent => return Ok(None),
        CatalogEntry::Loaded(table) => status.measure(&table.metadata_location, &table.metadata),
        CatalogEntry::Unreadable(error) => status.error = Some(error.to_string()),
    }
    let [lag_offsets, lag_ms, covered_offsets, missed_offsets, rejected_rows] = [UNKNOWN; 5];
    let table = describe(service, topic, "detached", status);
    Ok(Some(DescribedTable { lag_offsets, lag_ms, covered_offsets, missed_offsets, rejected_rows, ..table }))
}

fn describe(service: &TableService, topic: &str, state: &str, status: TableStatus) -> DescribedTable {
    let name = service.catalog.name_of(topic, TableKind::Records);
    let mode = service.cluster.state().topic(topic).and_then(|topic| topic.configs.get("iceberg.mode").cloned());
    DescribedTable {
        topic: topic.into(),
        namespace: name.namespace.into(),
        name: name.name.into(),
        rejected_namespace: service.catalog.name_of(topic, TableKind::Rejected).namespace.into(),
        mode: mode.as_deref().unwrap_or("none").into(),
        state: state.into(),
        error: status.error.map(Into::into),
        error_age_ms: status.error_age_ms.cast_signed(),
        metadata_location: status.metadata_location.into(),
        committed_at_ms: status.committed_at_ms.unwrap_or(UNKNOWN),
        lag_offsets: status.lag_offsets.cast_signed(),
        lag_ms: status.lag_ms.cast_signed(),
        covered_offsets: status.covered_offsets.cast_signed(),
        missed_offsets: status.missed_offsets.cast_signed(),
        rows: status.rows.cast_signed(),
        rejected_rows: status.rejected_rows.cast_signed(),
        files: status.files.cast_signed(),
        size_bytes: status.bytes.cast_signed(),
        snapshots: status.snapshots.cast_signed(),
        is_retrying: status.is_retrying,
    }
}

fn name_of(state: TableState) -> &'static str {
    match state {
        TableState::Starting => "starting",
        TableState::Backfilling => "backfilling",
        TableState::Following => "following",
        TableState::Waiting => "waiting",
        TableState::Stopped => "stopped",
    }
}

fn describe_catalog(service: &TableService, request: &dyn ServiceRequest) -> DescribedCatalog {
    let settings = service.cluster.settings();
    let (external, store) =
        (settings.iceberg_catalog_url.clone(), settings.iceberg_storage_url.as_deref().unwrap_or(""));
    let (store_url, options) = store.split_once('?').unwrap_or((store, ""));
    let endpoint = options.split('&').find_map(|option| option.strip_prefix("endpoint="));
    // A reader needs a login where the client has one, or where the brokers have one.
    let needs_login = match external {
        None => request.client().0 != Principal::ANONYMOUS,
        Some(_) => settings.iceberg_catalog_token.is_some() || settings.iceberg_catalog_oauth_client_id.is_some(),
    };
    let advertised = || settings.iceberg_advertised_url.clone().filter(|url| !url.is_empty());
    DescribedCatalog {
        is_built_in: external.is_none(),
        url: external
            .or_else(advertised)
            .or_else(|| listener_url(service))
            .unwrap_or_default()
            .trim_end_matches('/')
            .into(),
        warehouse: settings.iceberg_catalog_warehouse.clone().unwrap_or_default().into(),
        needs_login,
        needs_signature: settings.iceberg_catalog_sigv4_region.is_some(),
        store_url: store_url.into(),
        store_endpoint: endpoint.unwrap_or_default().trim_end_matches('/').into(),
        error: None,
    }
}

/// Returns the URL of this broker's listener for readers. A listener on all addresses gets the host
/// that the broker advertises to Kafka clients. Any other keeps the name that a certificate
/// may have.
fn listener_url(service: &TableService) -> Option<String> {
    let (cluster, address) = (&service.cluster, service.listener.get()?);
    let host = match address.ip().is_unspecified() {
        true => cluster.state().broker(cluster.node())?.endpoints.first()?.host.clone(),
        false => host_of(cluster.settings().iceberg_listener.as_ref()?)?.to_owned(),
    };
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let scheme = if cluster.settings().iceberg_tls_enable { "https" } else { "http" };
    Some(format!("{scheme}://{host}:{}", address.port()))
}

fn host_of(listener: &str) -> Option<&str> {
    Some(listener.rsplit_once(':')?.0.trim_matches(['[', ']']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_of_a_listener_is_taken_as_written() {
        assert_eq!(["localhost:0", "[::1]:8181"].map(host_of), [Some("localhost"), Some("::1")]);
    }
}
