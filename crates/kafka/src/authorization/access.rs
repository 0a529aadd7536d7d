//! Checks the rights of a request's principal. Without an authorizer, every client has all rights.
//!
//! Handlers check a right before they look at the resource, so that a refusal does not reveal
//! whether the resource exists. `docs/reference/rights.md` lists the rights that each API needs.

use ailurus_security::acl::{CLUSTER_NAME, Caller, Operation, ResourceType, WILDCARD};
use ailurus_security::audit::{AccessDecision, AuditAction};

use crate::authorization::denials::Denial;
use crate::request::RequestContext;

impl RequestContext {
    /// Returns whether rights are checked at all.
    #[inline]
    pub fn has_authorizer(&self) -> bool {
        self.cluster().authorizer().is_some()
    }

    /// Returns whether [`RequestContext::allows`] has anything to decide or to record.
    #[inline]
    pub(crate) fn is_watched(&self) -> bool {
        self.has_authorizer() || self.shard().recorder().is_some()
    }

    /// Returns whether the client may perform `operation` on a resource. A denial is logged and
    /// counted. The decision is audited; if `audit.lossless` is set and this is not possible, the
    /// result is false, and the request is not answered.
    #[inline]
    pub(crate) fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        !self.is_watched() || self.check(operation, resource_type, Some(name))
    }

    /// Like [`RequestContext::allows`], for an operation on the cluster.
    pub fn allows_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Like [`RequestContext::allows`], but any one resource of the type is sufficient.
    pub fn allows_any(&self, operation: Operation, resource_type: ResourceType) -> bool {
        self.check(operation, resource_type, None)
    }

    /// Like [`RequestContext::allows`], but a denial is not logged or audited. Use this to filter a
    /// list of resources that the client has not named.
    pub fn allows_quietly(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        !self.has_authorizer() || self.as_caller(|caller| self.cluster().allows(caller, operation, resource_type, name))
    }

    /// Like [`RequestContext::allows_quietly`], but false for a missing right even if
    /// `authorizer.mode` is `observe`. Use this for the first of two alternative rights, so that
    /// the second is checked and reported in either mode.
    pub fn is_granted(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.cluster().authorizer().is_none_or(|authorizer| {
            let state = self.cluster().state();
            self.as_caller(|caller| authorizer.allows(state.security().acls(), caller, operation, resource_type, name))
        })
    }

    /// Returns the operations that the client may perform on a resource, as the bit field of
    /// responses.
    pub fn authorized_operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let cluster = self.cluster();
        let operations = match cluster.authorizer().filter(|_| cluster.enforces_acls()) {
            Some(authorizer) => self.as_caller(|caller| {
                authorizer.operations(cluster.state().security().acls(), caller, resource_type, name)
            }),
            None => resource_type.operations(),
        };
        operations.bit_field()
    }

    /// Checks the right on the resource `name`, or on any resource if it is `None`.
    fn check(&self, operation: Operation, resource_type: ResourceType, name: Option<&str>) -> bool {
        let verdict = self.decide(operation, resource_type, name);
        let action = AuditAction::Authorization(operation, resource_type, name.unwrap_or(WILDCARD), verdict);
        self.audit_handle().is_none_or(|audit_handle| audit_handle.note(action)) && verdict != AccessDecision::Denied
    }

    fn decide(&self, operation: Operation, resource_type: ResourceType, name: Option<&str>) -> AccessDecision {
        let Some(authorizer) = self.cluster().authorizer() else { return AccessDecision::Allowed };
        let state = self.cluster().state();
        let acls = state.security().acls();
        self.as_caller(|caller| {
            let is_granted = match name {
                Some(name) => authorizer.allows(acls, caller, operation, resource_type, name),
                None => authorizer.allows_any(acls, caller, operation, resource_type),
            };
            if is_granted {
                return AccessDecision::Allowed;
            }
            let is_enforced = self.cluster().enforces_acls();
            let denial = Denial { caller, operation, resource_type, name: name.unwrap_or(WILDCARD), is_enforced };
            self.shard().denials().note(&denial, self.header(), || match name {
                Some(name) => authorizer.explain(acls, caller, operation, resource_type, name).to_string(),
                None => "no ACL allows this operation on any resource of the type".to_owned(),
            });
            if is_enforced { AccessDecision::Denied } else { AccessDecision::WouldDeny }
        })
    }

    fn as_caller<R>(&self, ask: impl FnOnce(Caller<'_>) -> R) -> R {
        ask(Caller { principal: self.client().principal().as_str(), host: self.client_host() })
    }
}
