//! Handles ReadCatalog, a request that only Ailurus has. The listener for readers sends it in the
//! name of each caller, so that rights, quotas and the audit log apply as to any other request.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_security::acl::{Operation, ResourceType};
use ailurus_service::ServiceRequest;
use ailurus_wire::ErrorCode;
use ailurus_wire::read_catalog::{ReadCatalogRequest, ReadCatalogResponse};

use super::built_in::BuiltInCatalog;
use super::names::TableKind;
use crate::error::TableError;

const OFF: &str = "the built-in catalog is off: it needs iceberg.storage.url, and no iceberg.catalog.url";

pub(super) async fn read_catalog(
    catalog: Option<Rc<BuiltInCatalog>>,
    request: &mut dyn ServiceRequest,
    body: ReadCatalogRequest,
) -> ReadCatalogResponse {
    let (catalog, namespace) = (catalog.as_deref(), body.namespace.as_deref());
    let answered = match (namespace.zip(body.table.as_deref()), catalog) {
        (Some((namespace, table)), _) => load(catalog, request, namespace, table, body.with_metadata).await,
        (None, Some(catalog)) => list(catalog, request, namespace).await,
        (None, None) => Ok(refusal(ErrorCode::ResourceNotFound, OFF.to_owned())),
    };
    answered.unwrap_or_else(|error| refusal(ErrorCode::CoordinatorNotAvailable, error.to_string()))
}

async fn list(
    catalog: &BuiltInCatalog,
    request: &dyn ServiceRequest,
    namespace: Option<&str>,
) -> Result<ReadCatalogResponse, TableError> {
    let mut tables = catalog.pointers.list().await?;
    tables.retain(|table| request.is_granted(Operation::Describe, ResourceType::Topic, &table.topic));
    let settings = request.cluster().settings();
    let mut namespaces =
        BTreeSet::from([TableKind::Records, TableKind::Rejected].map(|kind| kind.namespace(&settings)));
    // A table stays in its namespace when the setting changes.
    namespaces.extend(tables.iter().map(|table| table.namespace.clone()));
    if namespace.is_some_and(|namespace| !namespaces.contains(namespace)) {
        return Ok(refusal(ErrorCode::ResourceNotFound, "the namespace does not exist".to_owned()));
    }
    tables.retain(|table| Some(table.namespace.as_str()) == namespace);
    Ok(ReadCatalogResponse {
        namespaces: namespaces.into_iter().map(Into::into).collect(),
        tables: tables.into_iter().map(|table| table.name.into()).collect(),
        ..Default::default()
    })
}

async fn load(
    catalog: Option<&BuiltInCatalog>,
    request: &dyn ServiceRequest,
    namespace: &str,
    table: &str,
    with_metadata: bool,
) -> Result<ReadCatalogResponse, TableError> {
    let pointer = if let Some(catalog) = catalog { catalog.pointers.get(namespace, table).await? } else { None };
    // A client without the right gets the same answer whether the table exists or not.
    let topic = pointer.as_ref().map_or(table, |pointer| &pointer.topic);
    let operation = if with_metadata { Operation::Read } else { Operation::Describe };
    if !request.allows(operation, ResourceType::Topic, topic) {
        let why = format!("this needs the right {operation:?} on the topic of the table");
        return Ok(refusal(ErrorCode::TopicAuthorizationFailed, why));
    }
    let Some((catalog, pointer)) = catalog.zip(pointer) else {
        let why = if catalog.is_some() { "the table does not exist" } else { OFF };
        return Ok(refusal(ErrorCode::ResourceNotFound, why.to_owned()));
    };
    if !with_metadata {
        return Ok(ReadCatalogResponse::default());
    }
    let metadata = catalog.read_for_client(&pointer.location).await?;
    Ok(ReadCatalogResponse { metadata_location: pointer.location.into(), metadata, ..Default::default() })
}

fn refusal(error_code: ErrorCode, why: String) -> ReadCatalogResponse {
    ReadCatalogResponse { error_code, error_message: Some(why.into()), ..Default::default() }
}
