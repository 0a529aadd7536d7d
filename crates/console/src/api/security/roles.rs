//! Roles and their members. A role exists as long as it has members.

use ailurus_client::Client;
use ailurus_security::acl::Operation::{Alter, Describe};
use ailurus_wire::describe_roles::DescribedRole;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::creation::CreationChoice;
use super::refusals::needs;
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Paging, Query};
use crate::shard::WorkContext;

/// Maximum number of members that are listed for one role. A search finds the others.
const MEMBERS_LISTED_MAX: usize = 100;

/// Maximum number of members that one request adds.
const MEMBERS_ADDED_MAX: usize = 1000;

/// A page of roles, sorted by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct RoleList {
    /// The number of roles whose name, or one of whose members, matches the search.
    total: usize,
    roles: Vec<ListedRole>,
}

/// A role with its members.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedRole {
    name: String,
    member_count: usize,
    /// Up to 100 members. If the search does not match the role's name, only the matching members.
    members: Vec<String>,
}

/// New members of a role.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NewRoleMembers {
    /// The name without `Role:`. It has no `:`, `,`, `*` or control characters.
    #[cfg_attr(test, schema(min_length = 1))]
    role: String,
    /// Principals, like `User:alice`.
    #[cfg_attr(test, schema(min_items = 1, max_items = 1000))]
    members: Vec<String>,
}

/// The selection of one role.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct RoleSelection {
    /// The name of the role.
    role: String,
}

/// The selection of one member of a role.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct MemberSelection {
    /// The name of the role.
    role: String,
    /// The principal, like `User:alice`.
    member: String,
}

/// Lists the roles. Needs Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/roles", tag = "security", operation_id = "list_roles",
    params(Paging), responses((status = 200, description = "A page of roles.", body = RoleList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<RoleList>, ApiError> {
    let list = async move |context: WorkContext| {
        let roles = context.client.describe_roles(None).await.map_err(needs(Describe))?;
        let (total, roles) = paging.cut(roles.iter().filter_map(|role| listed(role, &paging)).collect());
        Ok(RoleList { total, roles })
    };
    caller.run(list).await.map(Json)
}

fn listed(role: &DescribedRole, paging: &Paging) -> Option<ListedRole> {
    let is_named = paging.matches(&role.name);
    let members = role.members.iter().filter(|member| is_named || paging.matches(member));
    let members: Vec<_> = members.take(MEMBERS_LISTED_MAX).map(ToString::to_string).collect();
    (!members.is_empty()).then(|| ListedRole { name: role.name.to_string(), member_count: role.members.len(), members })
}

/// Adds members to a new or an existing role. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(post, path = "/security/roles/members", tag = "security",
    operation_id = "add_role_members", params(CreationChoice), request_body = NewRoleMembers,
    responses((status = 204, description = "The role has these members."))))]
pub(super) async fn add_members(
    caller: ApiCaller,
    Query(choice): Query<CreationChoice>,
    JsonBody(new): JsonBody<NewRoleMembers>,
) -> Result<StatusCode, ApiError> {
    if !(1..=MEMBERS_ADDED_MAX).contains(&new.members.len()) {
        return Err(ApiError::invalid(format!("name 1 to {MEMBERS_ADDED_MAX} members")));
    }
    let add = async move |context: WorkContext| {
        if choice.only_new {
            let existing = context.client.describe_roles(Some(&new.role)).await.map_err(needs(Alter))?;
            if existing.iter().any(|role| !role.members.is_empty()) {
                return Err(ApiError::conflict(format!("the role {} exists; add members to it in the list", new.role)));
            }
        }
        context.client.alter_role(&new.role, &new.members, true).await.map_err(needs(Alter))
    };
    caller.run(add).await.map(|()| StatusCode::NO_CONTENT)
}

/// Removes a member from a role. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(delete, path = "/security/roles/members", tag = "security",
    operation_id = "remove_role_member", params(MemberSelection),
    responses((status = 204, description = "The member was removed."))))]
pub(super) async fn remove_member(
    caller: ApiCaller,
    Query(MemberSelection { role, member }): Query<MemberSelection>,
) -> Result<StatusCode, ApiError> {
    let remove = async move |context: WorkContext| {
        // Without this check, a misspelled name would leave the member its rights unnoticed.
        if !members_of(&context.client, &role).await?.contains(&member) {
            return Err(ApiError::not_found(format!("{member} is not a member of the role {role}")));
        }
        context.client.alter_role(&role, &[member], false).await.map_err(needs(Alter))
    };
    caller.run(remove).await.map(|()| StatusCode::NO_CONTENT)
}

/// Removes all members from a role. The ACLs that name it remain. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(delete, path = "/security/roles", tag = "security", operation_id = "delete_role",
    params(RoleSelection), responses((status = 204, description = "The role was deleted."))))]
pub(super) async fn delete(
    caller: ApiCaller,
    Query(RoleSelection { role }): Query<RoleSelection>,
) -> Result<StatusCode, ApiError> {
    let delete = async move |context: WorkContext| {
        let members = members_of(&context.client, &role).await?;
        context.client.alter_role(&role, &members, false).await.map_err(needs(Alter))
    };
    caller.run(delete).await.map(|()| StatusCode::NO_CONTENT)
}

async fn members_of(client: &Client, role: &str) -> Result<Vec<String>, ApiError> {
    let described = client.describe_roles(Some(role)).await.map_err(needs(Alter))?.pop();
    let described = described.ok_or_else(|| ApiError::not_found(format!("the role {role} does not exist")))?;
    Ok(described.members.iter().map(ToString::to_string).collect())
}
