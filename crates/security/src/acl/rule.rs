//! One ACL, and one membership in a role.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::network::AddressRange;
use super::operation::{Operation, Operations, ResourceType};
use crate::capacity::NameLimit;

/// The name of the only resource of the type [`ResourceType::Cluster`].
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The literal name that stands for all resources of a type, and the host that stands for all.
pub const WILDCARD: &str = "*";

/// The length that the name in an ACL may always have. The limit bounds the depth of the index. A
/// resource with a longer name is covered by a prefix.
const RESOURCE_BYTES: usize = 512;
/// The length that a principal may always have. The subject of a certificate can have several
/// hundred bytes.
const PRINCIPAL_BYTES: usize = 1024;

/// Memory of an ACL or a membership without its texts, including its part of the index. An ACL with
/// a host has a further table, and counts twice. The example `acl_check` verifies this bound.
const RULE_BYTES: usize = 1024;
/// Number of copies of a text: the stored one, and up to two in the index.
const TEXT_COPIES: usize = 3;

/// One rule that allows or denies an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// The name of the resource, a prefix of names, or `*`.
    pub name: String,
    /// Whether `name` is a prefix.
    pub is_prefix: bool,
    /// The principal, `User:*`, or `Role:` and the name of a role.
    pub principal: String,
    /// The address of the client, a range of addresses, or `*`. As in Kafka, any other text is
    /// stored, and applies to no client.
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether the rule allows the operation. Otherwise it denies it.
    pub allows: bool,
}

/// The clients that the principal of an ACL stands for.
#[derive(Clone, Copy)]
pub(super) enum Grantee<'a> {
    Everyone,
    Principal(&'a str),
    /// The members of the role with this name.
    Role(&'a str),
}

/// The names to which an ACL applies. The wildcard is the empty prefix.
#[derive(Clone, Copy)]
pub(super) enum Pattern<'a> {
    Literal(&'a [u8]),
    Prefix(&'a [u8]),
}

/// The operations that some ACLs allow and deny.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AclRights {
    pub(super) allowed: Operations,
    pub(super) denied: Operations,
}

impl AclRights {
    pub(super) fn union(self, other: AclRights) -> AclRights {
        AclRights { allowed: self.allowed.union(other.allowed), denied: self.denied.union(other.denied) }
    }

    pub(super) fn is_empty(self) -> bool {
        self == AclRights::default()
    }
}

impl Acl {
    /// Checks that the ACL may be stored.
    ///
    /// # Errors
    /// The reason why it may not.
    pub fn validate(&self, names: NameLimit) -> Result<(), String> {
        check_length("the name of the resource", &self.name, names.at_least(RESOURCE_BYTES))?;
        check_length("the principal", &self.principal, names.at_least(PRINCIPAL_BYTES))?;
        check_length("the host", &self.host, names.0)?;
        if self.resource_type == ResourceType::Cluster && self.name != CLUSTER_NAME {
            Err(format!("the name of the cluster is always {CLUSTER_NAME}"))
        } else if !self.principal.contains(':') {
            Err(format!("the principal '{0}' has no type: write User:{0}", self.principal))
        } else if self.host.contains('/') && AddressRange::parse(&self.host).is_none() {
            Err(format!("'{}' is not a range of addresses like 10.0.0.0/8 or 2001:db8::/32", self.host))
        } else {
            Ok(())
        }
    }

    /// Returns whether the ACL is about the resource with this name, for whichever client.
    pub(super) fn covers(&self, name: &str) -> bool {
        match self.pattern() {
            Pattern::Literal(literal) => name.as_bytes() == literal,
            Pattern::Prefix(prefix) => name.as_bytes().starts_with(prefix),
        }
    }

    pub(super) fn pattern(&self) -> Pattern<'_> {
        match (self.is_prefix, &*self.name) {
            (true, name) => Pattern::Prefix(name.as_bytes()),
            (false, WILDCARD) => Pattern::Prefix(&[]),
            (false, name) => Pattern::Literal(name.as_bytes()),
        }
    }

    pub(super) fn grantee(&self) -> Grantee<'_> {
        match self.principal.split_once(':') {
            Some(("User", WILDCARD)) => Grantee::Everyone,
            // ACLs that are copied from Redpanda have its name of the type.
            Some(("Role" | "RedpandaRole", role)) => Grantee::Role(role),
            _ => Grantee::Principal(&self.principal),
        }
    }

    pub(super) fn rights(&self) -> AclRights {
        match self.allows {
            true => AclRights { allowed: self.operation.allowed(), denied: Operations::NONE },
            false => AclRights { allowed: Operations::NONE, denied: self.operation.denied() },
        }
    }

    pub(super) fn text_bytes(&self) -> usize {
        self.name.len() + self.principal.len() + self.host.len()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        RULE_BYTES * (1 + usize::from(self.host != WILDCARD)) + TEXT_COPIES * self.text_bytes()
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { resource_type, name, principal, host, operation, .. } = self;
        let permission = if self.allows { "allow" } else { "deny" };
        let pattern = if self.is_prefix { "PREFIXED" } else { "LITERAL" };
        write!(f, "{permission} {principal} from {host} to {operation} on {resource_type}:{pattern}:{name}")
    }
}

/// The fact that a principal is a member of a role. A role exists as long as it has members.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RoleMembership {
    /// The name of the role, without `Role:`.
    pub role: String,
    /// The principal, for example `User:alice`.
    pub member: String,
}

impl RoleMembership {
    /// Checks that the membership may be stored.
    ///
    /// # Errors
    /// The reason why it may not.
    pub fn validate(&self, names: NameLimit) -> Result<(), String> {
        check_length("the name of the role", &self.role, names.0)?;
        check_length("the member", &self.member, names.at_least(PRINCIPAL_BYTES))?;
        if self.role.contains(|c: char| c.is_control() || ":,*".contains(c)) {
            return Err("the name of a role must not contain ':', ',', '*' or control characters".to_owned());
        }
        match self.member.strip_prefix("User:") {
            None | Some("" | WILDCARD) => Err(format!("a member is one user like User:alice, not '{}'", self.member)),
            Some(_) => Ok(()),
        }
    }

    pub(super) fn text_bytes(&self) -> usize {
        self.role.len() + self.member.len()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        RULE_BYTES + TEXT_COPIES * self.text_bytes()
    }
}

fn check_length(subject: &str, text: &str, bytes_max: usize) -> Result<(), String> {
    match text.len() {
        0 => Err(format!("{subject} is empty")),
        bytes if bytes > bytes_max => {
            let why = format!("{subject} has {bytes} bytes, and at most {bytes_max} are allowed; raise max.name.bytes");
            ailurus_rt::Limit::NameBytes.reached(&why);
            Err(why)
        }
        _ => Ok(()),
    }
}
