//! Operations, and the types of resources on which they are performed.

use std::fmt;

use serde::{Deserialize, Serialize};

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

use Operation::*;

impl Operation {
    /// All operations, in the order of their codes.
    pub const EACH: [Operation; 14] = [
        All,
        Read,
        Write,
        Create,
        Delete,
        Alter,
        Describe,
        ClusterAction,
        DescribeConfigs,
        AlterConfigs,
        IdempotentWrite,
        CreateTokens,
        DescribeTokens,
        TwoPhaseCommit,
    ];

    /// Returns the operation with this code of Kafka.
    pub fn from_code(code: i8) -> Option<Operation> {
        Operation::EACH.into_iter().find(|operation| operation.code() == code)
    }

    /// Returns Kafka's code.
    pub fn code(self) -> i8 {
        self as i8
    }

    /// Returns the operations that an ACL for this operation denies.
    pub(super) fn denied(self) -> Operations {
        if self == All { Operations::ALL } else { Operations::of(&[self]) }
    }

    /// Returns the operations that an ACL for this operation allows, including the implied ones.
    pub(super) fn allowed(self) -> Operations {
        match self {
            All => Operations::ALL,
            Read | Write | Delete | Alter => Operations::of(&[self, Describe]),
            AlterConfigs => Operations::of(&[self, DescribeConfigs]),
            _ => Operations::of(&[self]),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// A set of operations. The code of an operation is the number of its bit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Operations(u16);

impl Operations {
    pub(super) const NONE: Operations = Operations(0);
    pub(super) const ALL: Operations = Operations(u16::MAX);

    fn of(operations: &[Operation]) -> Operations {
        Operations(operations.iter().fold(0, |bits, operation| bits | 1 << operation.code()))
    }

    /// Returns whether the set contains `operation`.
    pub fn contains(self, operation: Operation) -> bool {
        self.0 & 1 << operation.code() != 0
    }

    /// Returns the set as responses encode their authorized operations (KIP-430).
    pub fn bit_field(self) -> i32 {
        self.0.into()
    }

    pub(super) fn union(self, other: Operations) -> Operations {
        Operations(self.0 | other.0)
    }

    pub(super) fn intersection(self, other: Operations) -> Operations {
        Operations(self.0 & other.0)
    }

    pub(super) fn without(self, other: Operations) -> Operations {
        Operations(self.0 & !other.0)
    }
}

/// A kind of resource. The values are Kafka's codes, except for that of `Subject`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are Kafka's names")]
pub enum ResourceType {
    Topic = 2,
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
    DelegationToken = 6,
    User = 7,
    /// A subject of the schema registry. The code leaves room for further types of Kafka.
    Subject = 100,
}

impl ResourceType {
    /// All types, in the order of their codes.
    pub const EACH: [ResourceType; 7] = [
        Self::Topic,
        Self::Group,
        Self::Cluster,
        Self::TransactionalId,
        Self::DelegationToken,
        Self::User,
        Self::Subject,
    ];

    /// Returns the type with this code of Kafka.
    pub fn from_code(code: i8) -> Option<ResourceType> {
        ResourceType::EACH.into_iter().find(|resource_type| resource_type.code() == code)
    }

    /// Returns Kafka's code.
    pub fn code(self) -> i8 {
        self as i8
    }

    /// Returns the position in [`ResourceType::EACH`].
    pub fn position(self) -> usize {
        if self == Self::Subject { Self::EACH.len() - 1 } else { self as usize - Self::Topic as usize }
    }

    /// Returns the operations that are defined for resources of this type.
    pub fn operations(self) -> Operations {
        Operations::of(match self {
            Self::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite],
            Self::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
            Self::Subject => &[Read, Write, Delete, Describe, DescribeConfigs, AlterConfigs],
        })
    }
}

impl fmt::Display for ResourceType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
