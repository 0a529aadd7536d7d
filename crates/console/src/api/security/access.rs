//! Answers "may this user do that?" with the rule that decides.

use std::net::{IpAddr, Ipv4Addr};

use ailurus_security::acl::Operation::Describe;
use ailurus_security::acl::{self, AccessReason, AclFilter, CLUSTER_NAME, Operation, PatternFilter, ResourceType};
use serde::{Deserialize, Serialize};

use super::acl_entry::{AclEntry, check_operation};
use super::refusals::{check_principal, needs};
use crate::http::{ApiCaller, ApiError, Json, Query};
use crate::shard::WorkContext;

/// An operation of a client on one resource.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct AccessQuestion {
    /// The principal, like `User:alice`.
    principal: String,
    #[cfg_attr(test, param(schema_with = super::acl_schemas::operations, required = true))]
    operation: Operation,
    #[cfg_attr(test, param(schema_with = super::acl_schemas::resource_types, required = true))]
    resource_type: ResourceType,
    /// The name of the resource. The cluster needs none.
    name: Option<String>,
    /// The IP address from which the client connects. The default is `0.0.0.0`.
    #[cfg_attr(test, param(value_type = Option<String>))]
    host: Option<IpAddr>,
}

/// The decision of the authorizer.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct AccessAnswer {
    allowed: bool,
    /// False with `authorizer.mode=observe`, where denied operations are carried out.
    enforced: bool,
    /// The rule that decides, in words.
    reason: String,
    /// The ACL that decides, if the rule is an ACL.
    acl: Option<AclEntry>,
    /// The roles of the principal.
    roles: Vec<String>,
}

/// Tells whether a principal has a right, and which rule decides. Needs Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/access", tag = "security", operation_id = "check_access",
    params(AccessQuestion), responses((status = 200, description = "The decision.", body = AccessAnswer))))]
pub(super) async fn check(
    caller: ApiCaller,
    Query(AccessQuestion { principal, operation, resource_type, name, host }): Query<AccessQuestion>,
) -> Result<Json<AccessAnswer>, ApiError> {
    check_principal(&principal)?;
    check_operation(operation, resource_type)?;
    let name = match resource_type {
        ResourceType::Cluster => CLUSTER_NAME.to_owned(),
        _ => name.filter(|name| !name.is_empty()).ok_or_else(|| ApiError::invalid("name the resource"))?,
    };
    let explain = async move |WorkContext { client, .. }: WorkContext| {
        let subject = acl::Caller { principal: &principal, host: host.unwrap_or(Ipv4Addr::UNSPECIFIED.into()) };
        let answer = client.explain_access(subject, operation, resource_type, &name).await.map_err(needs(Describe))?;
        let filter = AclFilter {
            resource_type: Some(resource_type),
            name: Some(&name),
            pattern: PatternFilter::Match,
            ..AclFilter::default()
        };
        // The response names the ACL only in its reason.
        let covering = client.describe_acls(filter).await.map_err(needs(Describe))?;
        let deciding = covering.into_iter().find(|acl| AccessReason::Acl(acl).to_string() == *answer.reason);
        Ok(AccessAnswer {
            allowed: answer.is_allowed,
            enforced: answer.is_enforced,
            reason: answer.reason.to_string(),
            acl: deciding.map(AclEntry::from),
            roles: answer.roles.iter().map(ToString::to_string).collect(),
        })
    };
    caller.run(explain).await.map(Json)
}
