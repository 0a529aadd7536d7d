//! Checks the rights of a request's principal.

use ailurus_security::acl::{Operation, ResourceType};

use crate::request::Request;

impl Request {
    /// Returns whether the client may perform `operation` on a resource. Without an authorizer,
    /// every client has all rights.
    pub(crate) fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.allows_quietly(operation, resource_type, name)
    }

    /// Like [`Request::allows`], but a refusal is not logged or audited. Use this to filter a list
    /// of resources that the client has not named.
    pub(crate) fn allows_quietly(&self, _operation: Operation, _resource_type: ResourceType, _name: &str) -> bool {
        true
    }
}
