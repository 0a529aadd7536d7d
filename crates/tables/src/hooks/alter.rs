//! Handles AlterTable, a request that only Ailurus has. No action deletes a file.
//!
//! The audit log records each action as the use of its right.

use std::rc::Rc;

use ailurus_cluster::controller::topics::check_name;
use ailurus_model::TopicId;
use ailurus_rt::BorrowingFuture;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_service::ServiceRequest;
use ailurus_wire::alter_table::{AlterTableRequest, AlterTableResponse};
use ailurus_wire::{ErrorCode, Str};

use super::lookup;
use crate::catalog::TableKind;
use crate::error::TableError;
use crate::service::TableService;
use crate::status::TableOrder;

const NEEDS_CLUSTER_RIGHT: &str = "this needs the right Alter on the cluster";

/// The folders of the tables that an action concerns, or the reason of its failure.
type AlteredFolders = Result<Vec<Str>, (ErrorCode, String)>;

pub(super) async fn alter_table(
    service: Rc<TableService>,
    request: &mut dyn ServiceRequest,
    body: AlterTableRequest,
) -> AlterTableResponse {
    match act(&service, request, &body).await {
        Ok(folders) => AlterTableResponse { folders, ..Default::default() },
        Err((error_code, why)) => {
            AlterTableResponse { error_code, error_message: Some(why.into()), ..Default::default() }
        }
    }
}

async fn act(service: &TableService, request: &dyn ServiceRequest, body: &AlterTableRequest) -> AlteredFolders {
    let on_topic = |operation: Operation| match request.allows(operation, ResourceType::Topic, &body.topic) {
        true => Ok(()),
        false => Err((ErrorCode::TopicAuthorizationFailed, format!("this needs the right {operation} on the topic"))),
    };
    // A registration reads a file of the client's choice with the credentials of the brokers.
    let on_cluster = || request.check_cluster(Operation::Alter).map_err(|code| (code, NEEDS_CLUSTER_RIGHT.to_owned()));
    let (right, action): (_, BorrowingFuture<'_, AlteredFolders>) = match &*body.action {
        "retry" => (on_topic(Operation::Alter), Box::pin(retry(service, body))),
        "drop" => (on_topic(Operation::Delete), Box::pin(drop_tables(service, body))),
        "register" => (on_cluster(), Box::pin(register(service, body))),
        _ => return Err((ErrorCode::InvalidRequest, "the action must be retry, drop or register".to_owned())),
    };
    right?;
    check_name(&body.topic).map_err(|why| (ErrorCode::InvalidRequest, why.to_string()))?;
    let settings = service.cluster.settings();
    let (code, why) = if settings.iceberg_storage_url.is_none() {
        (ErrorCode::ResourceNotFound, "this broker has no iceberg.storage.url")
    } else if settings.remote_storage_read_only {
        (ErrorCode::InvalidRequest, "with remote.storage.read.only=true, the tables belong to another cluster")
    } else if !request.until_audited().await {
        (ErrorCode::RequestTimedOut, "the audit log has not recorded the request")
    } else {
        return action.await;
    };
    Err((code, why.to_owned()))
}

async fn retry(service: &TableService, body: &AlterTableRequest) -> AlteredFolders {
    let detached = || (ErrorCode::ResourceNotFound, "the topic does not exist, or its iceberg.mode is none".to_owned());
    let topic = topic_with_table(service, &body.topic).ok_or_else(detached)?;
    if !body.validate_only {
        service.order(topic, TableOrder::Retry).await.map_err(|why| (ErrorCode::NetworkException, why))?;
    }
    Ok(Vec::new())
}

async fn drop_tables(service: &TableService, body: &AlterTableRequest) -> AlteredFolders {
    let (mut names, mut folders) = (Vec::new(), Vec::new());
    for name in [TableKind::Records, TableKind::Rejected].map(|kind| service.catalog.name_of(&body.topic, kind)) {
        if let Some(folder) = lookup::folder(service, &name).await.map_err(refusal)? {
            folders.push(folder.into());
            names.push(name);
        }
    }
    if names.is_empty() {
        return Err((ErrorCode::ResourceNotFound, "the catalog has no table of this topic".to_owned()));
    }
    if !body.validate_only {
        // The main table goes last, so that it is still listed after a failure.
        for name in names.iter().rev() {
            service.catalog.drop_table(name).await.map_err(refusal)?;
        }
        tracing::info!(topic = &*body.topic, ?folders, "table dropped; its files stay");
        wake_committer(service, &body.topic).await;
    }
    Ok(folders)
}

async fn register(service: &TableService, body: &AlterTableRequest) -> AlteredFolders {
    if body.validate_only {
        return Err((ErrorCode::InvalidRequest, "a registration has no dry run".to_owned()));
    }
    let kind = if body.is_for_rejected { TableKind::Rejected } else { TableKind::Records };
    let name = service.catalog.name_of(&body.topic, kind);
    let table = service.catalog.register(&name, &body.location).await.map_err(refusal)?;
    tracing::info!(table = %name, metadata = table.metadata_location, "table registered");
    wake_committer(service, &body.topic).await;
    Ok(vec![table.metadata.location.as_str().into()])
}

async fn wake_committer(service: &TableService, topic: &str) {
    if let Some(topic) = topic_with_table(service, topic) {
        // A committer that misses the order finds the change at its next commit or load.
        _ = service.order(topic, TableOrder::Reload).await;
    }
}

fn topic_with_table(service: &TableService, topic: &str) -> Option<TopicId> {
    service.topics().into_iter().find_map(|(id, name)| (*name == *topic).then_some(id))
}

fn refusal(error: TableError) -> (ErrorCode, String) {
    match error {
        TableError::Unavailable(why) => (ErrorCode::NetworkException, why),
        TableError::Conflict | TableError::Stopped(_) => (ErrorCode::InvalidRequest, error.to_string()),
    }
}
