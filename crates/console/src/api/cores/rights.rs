//! The rights for state that the console reads directly from the broker.

use ailurus_security::acl::{self, Operation, ResourceType};

use crate::http::ApiError;
use crate::shard::WorkContext;

/// Returns whether the user may perform `operation` on the cluster.
pub(crate) fn may(context: &WorkContext, operation: Operation) -> bool {
    allows(context, operation, ResourceType::Cluster, acl::CLUSTER_NAME)
}

/// Returns whether the user may perform `operation` on a topic.
pub(crate) fn may_on_topic(context: &WorkContext, operation: Operation, topic: &str) -> bool {
    allows(context, operation, ResourceType::Topic, topic)
}

/// Fails unless the user may perform `operation` on the cluster. The question is a Kafka request,
/// so quotas apply to it.
pub(crate) async fn require(context: &WorkContext, operation: Operation) -> Result<(), ApiError> {
    match context.client.cluster_rights().await?.allow(operation) {
        Some(true) => Ok(()),
        _ => Err(ApiError::forbidden(format!("this needs the right {operation:?} on the cluster"))),
    }
}

/// Returns whether the user may learn of a topic.
pub(super) fn sees(context: &WorkContext, topic: &str) -> bool {
    allows(context, Operation::Describe, ResourceType::Topic, topic)
}

fn allows(context: &WorkContext, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
    let caller = acl::Caller { principal: context.principal.as_str(), host: context.address };
    context.shard.cluster().allows(caller, operation, resource_type, name)
}
