//! Kafka's codes for the parts of an ACL that are plain booleans here.

use super::filter::PatternFilter;

/// In a filter, the code for any resource type, operation or permission.
pub const ANY: i8 = 1;

const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// Returns the code of a permission.
pub fn permission(allows: bool) -> i8 {
    if allows { ALLOW } else { DENY }
}

/// Returns whether the permission with this code allows, or `None` if no ACL can have the code.
pub fn allows(code: i8) -> Option<bool> {
    [false, true].into_iter().find(|allows| permission(*allows) == code)
}

/// Returns the code of a kind of pattern.
pub fn pattern(is_prefix: bool) -> i8 {
    if is_prefix { PatternFilter::Prefixed.code() } else { PatternFilter::Literal.code() }
}

/// Returns whether the pattern with this code is a prefix, or `None` if no ACL can have the code.
pub fn is_prefix(code: i8) -> Option<bool> {
    [false, true].into_iter().find(|is_prefix| pattern(*is_prefix) == code)
}
