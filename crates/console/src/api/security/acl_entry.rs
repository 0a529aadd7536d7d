//! An ACL as the API spells it. The spelling is that of `ailurus acl list --format json`.

use ailurus_security::acl::{Acl, AddressRange, Operation, ResourceType, WILDCARD};
use serde::{Deserialize, Serialize};

use super::refusals::check_principal;
use crate::http::ApiError;

/// One rule that allows or denies an operation.
#[derive(Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct AclEntry {
    #[cfg_attr(test, param(inline))]
    permission: AclPermission,
    /// `User:NAME`, `Role:NAME` or `User:*`.
    principal: String,
    #[cfg_attr(test, schema(schema_with = super::acl_schemas::operations))]
    #[cfg_attr(test, param(schema_with = super::acl_schemas::operations))]
    operation: Operation,
    #[cfg_attr(test, schema(schema_with = super::acl_schemas::resource_types))]
    #[cfg_attr(test, param(schema_with = super::acl_schemas::resource_types))]
    resource_type: ResourceType,
    #[cfg_attr(test, param(inline))]
    pattern: AclPattern,
    /// The name of the resource, a prefix, or `*`. The name of the cluster is `kafka-cluster`.
    name: String,
    /// The address of the client, a range like `10.0.0.0/8`, or `*`.
    host: String,
}

/// Whether an ACL allows or denies. A denial wins.
#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum AclPermission {
    Allow,
    Deny,
}

/// Whether the name in an ACL is a whole name or a prefix.
#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum AclPattern {
    Literal,
    Prefixed,
}

impl From<Acl> for AclEntry {
    fn from(Acl { resource_type, name, is_prefix, principal, host, operation, allows }: Acl) -> AclEntry {
        let permission = if allows { AclPermission::Allow } else { AclPermission::Deny };
        let pattern = if is_prefix { AclPattern::Prefixed } else { AclPattern::Literal };
        AclEntry { permission, principal, operation, resource_type, pattern, name, host }
    }
}

impl From<AclEntry> for Acl {
    fn from(AclEntry { permission, principal, operation, resource_type, pattern, name, host }: AclEntry) -> Acl {
        let (is_prefix, allows) = (pattern == AclPattern::Prefixed, permission == AclPermission::Allow);
        Acl { resource_type, name, is_prefix, principal, host, operation, allows }
    }
}

/// Refuses an ACL that brokers would store, but that would not do what it appears to do.
pub(super) fn check_effect(acl: &Acl) -> Result<(), ApiError> {
    check_principal(&acl.principal)?;
    if acl.operation != Operation::All {
        check_operation(acl.operation, acl.resource_type)?;
    }
    if acl.is_prefix && acl.name.ends_with(WILDCARD) {
        Err(ApiError::invalid("write a prefix without *, which would be an ordinary character in it"))
    } else if acl.host != WILDCARD && AddressRange::parse(&acl.host).is_none() {
        Err(ApiError::invalid("the host must be *, an IP address or a range like 10.0.0.0/8"))
    } else {
        Ok(())
    }
}

/// Refuses an operation that no request performs on resources of this type.
pub(super) fn check_operation(operation: Operation, resource_type: ResourceType) -> Result<(), ApiError> {
    let defined = resource_type.operations();
    if defined.contains(operation) {
        return Ok(());
    }
    let names: Vec<_> = Operation::EACH.iter().filter(|it| defined.contains(**it)).map(ToString::to_string).collect();
    Err(ApiError::invalid(format!("the operations of a {resource_type} are {}, not {operation}", names.join(", "))))
}
