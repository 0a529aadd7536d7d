//! Selects the ACLs that are described or deleted.

use super::operation::{Operation, ResourceType};
use super::rule::Acl;

/// The conditions that a selected ACL meets. `None` selects every value. Other values are compared
/// as they are written, so the principal `User:*` selects only ACLs that name `User:*`.
#[derive(Clone, Copy, Debug, Default)]
pub struct AclFilter<'a> {
    /// The type of the resources. `None` selects no subjects, because Kafka's clients fail on
    /// a type that they do not know.
    pub resource_type: Option<ResourceType>,
    /// The name or prefix.
    pub name: Option<&'a str>,
    /// The kind of pattern, and the meaning of `name`.
    pub pattern: PatternFilter,
    /// The principal.
    pub principal: Option<&'a str>,
    /// The host.
    pub host: Option<&'a str>,
    /// The operation.
    pub operation: Option<Operation>,
    /// Whether the ACL allows or denies.
    pub allows: Option<bool>,
}

/// The patterns that a filter selects. The values are Kafka's codes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// Literal names and prefixes that are equal to the name.
    #[default]
    Any = 1,
    /// All patterns that cover the resource with the name, including the wildcard.
    Match = 2,
    /// Literal names that are equal to the name.
    Literal = 3,
    /// Prefixes that are equal to the name.
    Prefixed = 4,
}

impl PatternFilter {
    /// Returns the filter with this code of Kafka.
    pub fn from_code(code: i8) -> Option<PatternFilter> {
        [Self::Any, Self::Match, Self::Literal, Self::Prefixed].into_iter().find(|filter| filter.code() == code)
    }

    /// Returns the kind of pattern that `acl` has.
    pub fn of(acl: &Acl) -> PatternFilter {
        if acl.is_prefix { Self::Prefixed } else { Self::Literal }
    }

    /// Returns Kafka's code.
    pub fn code(self) -> i8 {
        self as i8
    }
}

impl AclFilter<'_> {
    /// Returns whether `acl` meets all conditions.
    pub fn selects(&self, acl: &Acl) -> bool {
        self.resource_type.map_or(acl.resource_type != ResourceType::Subject, |wanted| wanted == acl.resource_type)
            && self.operation.is_none_or(|operation| operation == acl.operation)
            && self.allows.is_none_or(|allows| allows == acl.allows)
            && self.principal.is_none_or(|principal| principal == acl.principal)
            && self.host.is_none_or(|host| host == acl.host)
            && self.selects_pattern(acl)
    }

    fn selects_pattern(&self, acl: &Acl) -> bool {
        let is_equal = self.name.is_none_or(|name| name == acl.name);
        match self.pattern {
            PatternFilter::Any => is_equal,
            PatternFilter::Match => self.name.is_none_or(|name| acl.covers(name)),
            PatternFilter::Literal | PatternFilter::Prefixed => is_equal && self.pattern == PatternFilter::of(acl),
        }
    }
}
