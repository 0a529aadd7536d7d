//! Remarks on names in ACLs, roles and quotas that are valid, but probably do not match the client
//! or the resource that the user means. Brokers compare these names exactly.
//!
//! Such names are stored as they were typed, because a client may really have them.

use ailurus_security::acl::{ResourceType, WILDCARD};

use crate::output::report::tell;

/// The types of principals that a client of Ailurus can have.
const PRINCIPAL_TYPES: [&str; 3] = ["User", "Role", "RedpandaRole"];

/// Prints each remark as a warning.
pub(crate) fn warn(remarks: impl IntoIterator<Item = String>) {
    remarks.into_iter().for_each(|remark| tell(&format!("warning: {remark}")));
}

/// Returns a remark on the principal of an ACL, or on a member of a role.
pub(crate) fn on_principal(principal: &str) -> Option<String> {
    let (kind, name) = principal.split_once(':')?;
    let advice = match name {
        _ if has_outer_space(principal) || has_outer_space(name) => SPACE.to_owned(),
        _ if !PRINCIPAL_TYPES.contains(&kind) => format!("has the type `{kind}`; clients have the types User and Role"),
        "" => "has an empty name".to_owned(),
        _ if has_type(name) => format!("has its type twice: write {name}"),
        _ if is_list(name) => "is one principal, not a list: give each principal separately".to_owned(),
        _ if name.contains('*') && principal != "User:*" => "is not a pattern: only User:* matches all".to_owned(),
        _ => return None,
    };
    Some(format!("`{principal}` {advice}"))
}

/// Returns a remark on the name of the resource of an ACL.
pub(crate) fn on_resource(resource_type: ResourceType, name: &str) -> Option<String> {
    let is_in_topics = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let advice = match name.strip_suffix(WILDCARD) {
        Some("") => return None,
        _ if has_outer_space(name) => SPACE.to_owned(),
        Some(prefix) if !is_pattern(prefix) => format!("is a literal name, not a pattern: write {prefix} --prefixed"),
        _ if is_pattern(name) => "is a literal name, not a pattern: ACLs have only '*' and --prefixed".to_owned(),
        _ if name.contains(',') => "is one name, not a list: repeat the flag for each name".to_owned(),
        _ if resource_type == ResourceType::Topic && !name.chars().all(is_in_topics) => {
            "matches no topic: their names have only letters, digits, `.`, `_` and `-`".to_owned()
        }
        _ => return None,
    };
    Some(format!("`{name}` {advice}"))
}

/// Returns a remark on the name in a quota. `flag` is `user` or `client-id`.
pub(crate) fn on_quota_name(flag: &str, name: &str) -> Option<String> {
    let advice = match name.strip_prefix("User:") {
        _ if has_outer_space(name) => SPACE.to_owned(),
        _ if is_list(name) => "is one name, not a list: set the quota for each name".to_owned(),
        Some(user) => format!("does not match the user {user}: write --user {user}"),
        None if is_pattern(name) || name == "<default>" => {
            format!("is a literal name, not a pattern: --default-{flag} applies to all names")
        }
        None => return None,
    };
    Some(format!("`{name}` {advice}"))
}

const SPACE: &str = "has a space before or after the name, and matches only a name with that space";

fn has_outer_space(name: &str) -> bool {
    name.trim() != name
}

fn is_pattern(name: &str) -> bool {
    name.contains(['*', '?'])
}

fn has_type(name: &str) -> bool {
    name.trim_start().split_once(':').is_some_and(|(kind, _)| PRINCIPAL_TYPES.contains(&kind))
}

/// Returns whether a name is a list. The commas in the subject of a certificate are no separators.
fn is_list(name: &str) -> bool {
    name.split([',', ';', ' ']).skip(1).any(has_type) || (name.contains(',') && !name.contains('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(remark: Option<String>, expected: &str) {
        assert_eq!(remark.is_none(), expected.is_empty(), "{remark:?} {expected}");
        assert!(remark.clone().unwrap_or_default().contains(expected), "{remark:?}");
    }

    #[test]
    fn principals_that_miss_their_client_get_a_remark() {
        for (principal, expected) in [
            ("User:shop", ""),
            ("User:*", ""),
            ("Role:billing", ""),
            ("User:CN=shop,OU=Sales Team", ""),
            ("User:a,User:b", "not a list"),
            ("User:CN=a;User:CN=b", "not a list"),
            ("User:a,b", "not a list"),
            ("User:shop ", "space"),
            ("User: shop", "space"),
            ("User:User:shop", "write User:shop"),
            ("User:shop-*", "not a pattern"),
            ("USER:shop", "the type `USER`"),
            ("User:", "empty"),
        ] {
            check(on_principal(principal), expected);
        }
    }

    #[test]
    fn names_that_miss_their_resource_get_a_remark() {
        for (name, expected) in [
            ("*", ""),
            ("logs-eu.1", ""),
            ("logs-*", "write logs- --prefixed"),
            ("*-logs", "not a pattern"),
            ("a,b", "not a list"),
            ("logs\r", "space"),
            ("Topic:logs", "matches no topic"),
        ] {
            check(on_resource(ResourceType::Topic, name), expected);
        }
        check(on_resource(ResourceType::Group, "my group:1"), "");
    }

    #[test]
    fn quotas_that_miss_their_client_get_a_remark() {
        for (name, expected) in [
            ("shop", ""),
            ("CN=shop,OU=x", ""),
            ("User:shop", "write --user shop"),
            ("shop ", "space"),
            ("a,b", "not a list"),
            ("*", "--default-user"),
        ] {
            check(on_quota_name("user", name), expected);
        }
    }
}
