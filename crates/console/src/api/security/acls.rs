//! Lists, creates and deletes ACLs.

use ailurus_rt as rt;
use ailurus_security::acl::Operation::{Alter, Describe};
use ailurus_security::acl::{Acl, AclFilter, PatternFilter, ResourceType};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::acl_entry::{AclEntry, check_effect};
use super::refusals::needs;
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Paging, Query};
use crate::shard::WorkContext;

/// Maximum number of ACLs that one request creates. The controller stores so many in one step.
const CREATED_MAX: usize = 250;

/// A page of ACLs, sorted by resource.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct AclList {
    /// The number of ACLs that match the search and the filters.
    total: usize,
    acls: Vec<AclEntry>,
}

/// The conditions that a listed ACL meets.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct AclConditions {
    /// Only the ACLs that name exactly this principal.
    principal: Option<String>,
    #[cfg_attr(test, param(schema_with = super::acl_schemas::resource_types, required = false))]
    resource_type: Option<ResourceType>,
}

/// ACLs that are created together.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NewAcls {
    #[cfg_attr(test, schema(min_items = 1, max_items = 250))]
    acls: Vec<AclEntry>,
}

/// Lists the ACLs. The search looks at principals and names. Needs Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/acls", tag = "security", operation_id = "list_acls",
    params(Paging, AclConditions), responses((status = 200, description = "A page of ACLs.", body = AclList))))]
pub(super) async fn list(
    caller: ApiCaller,
    Query(paging): Query<Paging>,
    Query(AclConditions { principal, resource_type }): Query<AclConditions>,
) -> Result<Json<AclList>, ApiError> {
    let list = async move |context: WorkContext| {
        let filter = AclFilter { principal: principal.as_deref(), resource_type, ..AclFilter::default() };
        let mut matching = Vec::new();
        for acl in context.client.describe_acls(filter).await.map_err(needs(Describe))? {
            matching.extend(Some(acl).filter(|acl| paging.matches(&acl.principal) || paging.matches(&acl.name)));
            rt::yield_if_needed().await;
        }
        let (total, acls) = paging.cut(matching);
        Ok(AclList { total, acls: acls.into_iter().map(AclEntry::from).collect() })
    };
    caller.run(list).await.map(Json)
}

/// Creates the ACLs that do not exist yet, or none if one is invalid. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(post, path = "/security/acls", tag = "security", operation_id = "create_acls",
    request_body = NewAcls, responses((status = 204, description = "The ACLs exist."))))]
pub(super) async fn create(caller: ApiCaller, JsonBody(new): JsonBody<NewAcls>) -> Result<StatusCode, ApiError> {
    if !(1..=CREATED_MAX).contains(&new.acls.len()) {
        return Err(ApiError::invalid(format!("one request creates 1 to {CREATED_MAX} ACLs")));
    }
    let acls: Vec<Acl> = new.acls.into_iter().map(Acl::from).collect();
    acls.iter().try_for_each(check_effect)?;
    let create = async move |context: WorkContext| {
        // A broker would store the valid ones, and so perhaps a permission without its denial.
        let limit = ailurus_cluster::name_limit(&context.shard.cluster().settings());
        acls.iter().try_for_each(|acl| acl.validate(limit)).map_err(ApiError::invalid)?;
        context.client.create_acls(&acls).await.map_err(needs(Alter))
    };
    caller.run(create).await.map(|()| StatusCode::NO_CONTENT)
}

/// Deletes exactly this ACL. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(delete, path = "/security/acls", tag = "security", operation_id = "delete_acl",
    params(AclEntry), responses((status = 204, description = "The ACL was deleted."))))]
pub(super) async fn delete(caller: ApiCaller, Query(entry): Query<AclEntry>) -> Result<StatusCode, ApiError> {
    let acl = Acl::from(entry);
    let delete = async move |context: WorkContext| {
        let filter = AclFilter { name: Some(&acl.name), pattern: PatternFilter::of(&acl), ..AclFilter::default() };
        if !context.client.describe_acls(filter).await.map_err(needs(Alter))?.contains(&acl) {
            return Err(ApiError::not_found("there is no such ACL"));
        }
        context.client.delete_acls(&[acl]).await.map_err(needs(Alter))
    };
    caller.run(delete).await.map(|()| StatusCode::NO_CONTENT)
}
