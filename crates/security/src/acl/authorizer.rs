//! Decides whether a client may perform an operation. The first rule that applies decides:
//!
//! 1. A super user may do everything.
//! 2. An ACL that denies the operation to the client refuses it.
//! 3. An ACL that allows the operation to the client, or one that implies it, permits it.
//! 4. A resource without any ACL is open if `allow.everyone.if.no.acl.found` is set.
//! 5. Everything else is refused.

use std::fmt;

use super::index::Caller;
use super::network::AddressRange;
use super::operation::{Operation, Operations, ResourceType};
use super::rule::{Acl, Grantee, Pattern, WILDCARD};
use super::store::Acls;
use crate::principal::BROKER_TEXT;

/// The settings of a broker that decide together with the ACLs.
#[derive(Clone, Debug)]
pub struct Authorizer {
    super_users: Vec<String>,
    allows_without_acl: bool,
}

/// The rule that decides about one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessReason<'a> {
    /// The client is a super user.
    SuperUser,
    /// This ACL allows or denies the operation.
    Acl(&'a Acl),
    /// The resource has no ACL, and such resources are open.
    Open,
    /// The resource has no ACL, and such resources are closed.
    Closed,
    /// The resource has ACLs, and none of them allows the operation to the client.
    NotGranted,
}

impl Authorizer {
    /// Creates an authorizer from the values of `super.users` and `allow.everyone.if.no.acl.found`.
    pub fn new(super_users: &str, allows_without_acl: bool) -> Authorizer {
        let super_users = super_users.split(';').map(str::trim).filter(|user| !user.is_empty());
        Authorizer { super_users: super_users.map(str::to_owned).collect(), allows_without_acl }
    }

    /// Returns whether `caller` may perform `operation` on a resource. This does not allocate.
    pub fn allows(
        &self,
        acls: &Acls,
        caller: Caller<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        self.granted(acls, caller, resource_type, name).contains(operation)
    }

    /// Returns the operations that are defined for a resource and that `caller` may perform.
    pub fn operations(&self, acls: &Acls, caller: Caller<'_>, resource_type: ResourceType, name: &str) -> Operations {
        self.granted(acls, caller, resource_type, name).intersection(resource_type.operations())
    }

    /// Returns whether there is a name of a resource, existing or not, on which `caller` may
    /// perform `operation`.
    pub fn allows_any(
        &self,
        acls: &Acls,
        caller: Caller<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        self.is_super_user(caller)
            || self.is_open(acls, resource_type, Pattern::Prefix(&[]))
            || acls.index().allows_any(caller, operation, resource_type)
    }

    /// Returns the rule by which [`Authorizer::allows`] decides. This searches all ACLs, so it is
    /// only meant for operators and for log lines.
    pub fn explain<'a>(
        &self,
        acls: &'a Acls,
        caller: Caller<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> AccessReason<'a> {
        if self.is_super_user(caller) {
            return AccessReason::SuperUser;
        }
        let covers = |acl: &&Acl| acl.resource_type == resource_type && acl.covers(name);
        let is_relevant = |acl: &&Acl| {
            let rights = acl.rights();
            rights.allowed.union(rights.denied).contains(operation) && applies_to(acl, caller, acls)
        };
        let mut covering = acls.all().iter().filter(covers).peekable();
        if covering.peek().is_none() {
            return if self.allows_without_acl { AccessReason::Open } else { AccessReason::Closed };
        }
        covering.filter(is_relevant).min_by_key(|acl| acl.allows).map_or(AccessReason::NotGranted, AccessReason::Acl)
    }

    fn granted(&self, acls: &Acls, caller: Caller<'_>, resource_type: ResourceType, name: &str) -> Operations {
        if self.is_super_user(caller) {
            return Operations::ALL;
        }
        let resource = Pattern::Literal(name.as_bytes());
        let rights = acls.index().rights(caller, resource_type, resource);
        match rights.is_empty() && self.is_open(acls, resource_type, resource) {
            true => Operations::ALL,
            false => rights.allowed.without(rights.denied),
        }
    }

    fn is_super_user(&self, caller: Caller<'_>) -> bool {
        self.super_users.iter().any(|user| user == caller.principal) || caller.principal == BROKER_TEXT
    }

    /// Returns whether some name of `pattern` is open to everyone because it has no ACL.
    fn is_open(&self, acls: &Acls, resource_type: ResourceType, pattern: Pattern<'_>) -> bool {
        self.allows_without_acl && !acls.index().has_acl(resource_type, pattern)
    }
}

fn applies_to(acl: &Acl, caller: Caller<'_>, acls: &Acls) -> bool {
    let is_grantee = match acl.grantee() {
        Grantee::Everyone => true,
        Grantee::Principal(principal) => principal == caller.principal,
        Grantee::Role(role) => acls.roles_of(caller.principal).iter().any(|own| own == role),
    };
    is_grantee
        && (acl.host == WILDCARD || AddressRange::parse(&acl.host).is_some_and(|hosts| hosts.contains(caller.host)))
}

impl AccessReason<'_> {
    /// Returns whether the operation is allowed.
    pub fn allows(self) -> bool {
        match self {
            AccessReason::SuperUser | AccessReason::Open => true,
            AccessReason::Acl(acl) => acl.allows,
            AccessReason::Closed | AccessReason::NotGranted => false,
        }
    }
}

impl fmt::Display for AccessReason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccessReason::SuperUser => f.write_str("the principal is in super.users"),
            AccessReason::Acl(acl) => write!(f, "an ACL says: {acl}"),
            AccessReason::Open => f.write_str("the resource has no ACL, and allow.everyone.if.no.acl.found is true"),
            AccessReason::Closed => f.write_str("the resource has no ACL, and allow.everyone.if.no.acl.found is false"),
            AccessReason::NotGranted => f.write_str("no ACL of the resource allows this operation to this client"),
        }
    }
}
