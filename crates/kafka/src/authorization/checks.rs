//! The forms in which handlers check rights. All of them ask [`RequestContext::allows`] or its
//! siblings.
//!
//! - A resource on which a request or a part of it depends is *checked*. The error code of a
//!   denial follows from the type of the resource.
//! - From a list that the client has sent, the denied entries are *taken*, and answered last.
//! - From a list that the broker has made, only the entries that the client may describe are
//!   *retained*. The client learns nothing about the others, and no denial is logged.
//!
//! A handler checks a name before it looks the name up, so the response does not depend on whether
//! the resource exists. A topic id is resolved first, because rights refer to names. The lookup and
//! the check must then be one step, without an await between them.

use ailurus_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use ailurus_wire::ErrorCode;

use crate::request::RequestContext;

impl RequestContext {
    /// Checks a right, and returns Kafka's error code if it is denied.
    pub(super) fn require(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if self.allows(operation, resource_type, name) { Ok(()) } else { Err(denial(resource_type)) }
    }

    /// Checks a right on a topic.
    pub fn check_topic(&self, operation: Operation, topic: &str) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Topic, topic)
    }

    /// Checks a right on a group.
    pub fn check_group(&self, operation: Operation, group_id: &str) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Group, group_id)
    }

    /// Checks a right on a transactional id.
    pub fn check_transactional_id(&self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::TransactionalId, id)
    }

    /// Checks a right on the cluster.
    pub fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Returns whether the client has a right on the cluster that takes the place of another right.
    /// A denial is not logged, because the caller checks the other right next.
    pub fn has_cluster_right(&self, operation: Operation) -> bool {
        self.is_granted(operation, ResourceType::Cluster, CLUSTER_NAME) && self.allows_cluster(operation)
    }

    /// Returns whether a response may mention a resource that the client has not named.
    pub fn may_see(&self, resource_type: ResourceType, name: &str) -> bool {
        self.allows_quietly(Operation::Describe, resource_type, name)
    }

    /// Removes the entries whose resources are denied, and returns them.
    pub fn take_denied<T>(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        entries: &mut Vec<T>,
        name: impl Fn(&T) -> &str,
    ) -> Vec<T> {
        entries.extract_if(.., |entry| !self.allows(operation, resource_type, name(entry))).collect()
    }

    /// Removes the entries whose resources the client may not describe.
    pub fn retain_visible<T>(&self, resource_type: ResourceType, entries: &mut Vec<T>, name: impl Fn(&T) -> &str) {
        if self.has_authorizer() {
            entries.retain(|entry| self.may_see(resource_type, name(entry)));
        }
    }

    /// Returns the field `authorized_operations` of a response. It is `i32::MIN` unless the client
    /// has asked for it.
    pub fn operations_if(&self, is_asked: bool, resource_type: ResourceType, name: &str) -> i32 {
        if is_asked { self.authorized_operations(resource_type, name) } else { i32::MIN }
    }
}

/// Returns the error code for a denied right on a resource of this type.
fn denial(resource_type: ResourceType) -> ErrorCode {
    match resource_type {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::Cluster | ResourceType::Subject => ErrorCode::ClusterAuthorizationFailed,
        ResourceType::DelegationToken | ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
    }
}
