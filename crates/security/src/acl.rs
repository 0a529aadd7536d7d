//! Access control lists: the rights of principals.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// An action on a resource. The values are Kafka's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are Kafka's names")]
pub enum Operation {
    All = 2,
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
    CreateTokens = 13,
    DescribeTokens = 14,
    TwoPhaseCommit = 15,
}

/// A kind of resource. The values are Kafka's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are Kafka's names")]
pub enum ResourceType {
    Topic = 2,
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
    DelegationToken = 6,
    User = 7,
}

/// The name of the only resource of the type [`ResourceType::Cluster`].
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// One rule that allows or denies an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// The name of the resource, a prefix of names, or `*`.
    pub name: String,
    /// Whether `name` is a prefix.
    pub is_prefix: bool,
    /// The principal, or `User:*`.
    pub principal: String,
    /// The address of the client, or `*`.
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether the rule allows the operation. Otherwise it denies it.
    pub allows: bool,
}

/// A request to change the ACLs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Add an ACL, unless it exists.
    Create(Acl),
}

/// One change of the ACLs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// An ACL was added.
    Added(Acl),
}

/// All ACLs of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    all: BTreeSet<Acl>,
}

impl Acls {
    pub(crate) fn decide(&self, Command::Create(acl): Command) -> Result<Vec<Change>, Refusal> {
        Ok(if self.all.contains(&acl) { Vec::new() } else { vec![Change::Added(acl)] })
    }

    pub(crate) fn apply(&mut self, Change::Added(acl): &Change) {
        self.all.insert(acl.clone());
    }

    pub(crate) fn snapshot(&self) -> impl Iterator<Item = Change> {
        self.all.iter().cloned().map(Change::Added)
    }
}
