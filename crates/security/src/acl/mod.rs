//! Authorization: the rights of principals, with the semantics of Kafka's `StandardAuthorizer`.
//!
//! An [`Acl`] allows or denies one operation on the resources of a pattern, to a principal or to
//! the members of a role. A denial always wins. The caller decides which right a request needs.
//!
//! Invariant: the index contains exactly the stored ACLs and memberships. Each change updates it in
//! place, so a change costs the same however many ACLs exist.
//!
//! Reading order:
//! - `operation`, `network`, `rule`: the parts of an ACL; `filter`: selects ACLs; [`codes`]:
//!   their encoding in requests.
//! - `store`: all ACLs and roles, and the commands that change them.
//! - `patterns` and `index`: find the rights of a client without a search through all ACLs.
//! - `authorizer`: the decision.

mod authorizer;
pub mod codes;
mod filter;
mod index;
mod network;
mod operation;
mod patterns;
mod rule;
mod store;
#[cfg(test)]
mod tests;

pub use authorizer::{AccessReason, Authorizer};
pub use filter::{AclFilter, PatternFilter};
pub use index::Caller;
pub use network::AddressRange;
pub use operation::{Operation, Operations, ResourceType};
pub use rule::{Acl, CLUSTER_NAME, RoleMembership, WILDCARD};
pub use store::{AclAlteration, AclChange, Acls};
