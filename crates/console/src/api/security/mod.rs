//! Users, roles, ACLs and quotas. All of them are read and changed by Kafka requests of the caller.
//! The page reads the audit log as any other topic.

mod access;
mod acl_entry;
#[cfg(test)]
mod acl_schemas;
mod acls;
mod creation;
mod quotas;
mod refusals;
mod roles;
mod throttling;
mod users;

use serde::Serialize;

use crate::http::{ApiCaller, ApiError, ApiRoute, Json, route_table};
use crate::shard::WorkContext;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/security" => status,
        GET "/security/users" => users::list,
        POST "/security/users" => users::create,
        DELETE "/security/users" => users::delete,
        PUT "/security/users/password" => users::change_password,
        GET "/security/roles" => roles::list,
        DELETE "/security/roles" => roles::delete,
        POST "/security/roles/members" => roles::add_members,
        DELETE "/security/roles/members" => roles::remove_member,
        GET "/security/acls" => acls::list,
        POST "/security/acls" => acls::create,
        DELETE "/security/acls" => acls::delete,
        GET "/security/access" => access::check,
        GET "/security/quotas" => quotas::list,
        PUT "/security/quotas" => quotas::set,
        DELETE "/security/quotas" => quotas::delete,
        GET "/security/throttling" => throttling::list,
    }
}

/// The security features of the broker that answers.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct SecurityStatus {
    authorizer: AuthorizerMode,
    /// Whether the broker records events in the topic `__audit_log`.
    audit_enabled: bool,
}

/// The effect of ACLs. With `observe`, denied operations are logged and carried out.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum AuthorizerMode {
    Off,
    Observe,
    Enforce,
}

/// Tells whether the authorizer and the audit log are on.
#[cfg_attr(test, utoipa::path(get, path = "/security", tag = "security", operation_id = "describe_security",
    responses((status = 200, description = "The state of each feature.", body = SecurityStatus))))]
async fn status(caller: ApiCaller) -> Result<Json<SecurityStatus>, ApiError> {
    let describe = async move |context: WorkContext| {
        let cluster = context.shard.cluster();
        let authorizer = match cluster.authorizer() {
            None => AuthorizerMode::Off,
            Some(_) if cluster.enforces_acls() => AuthorizerMode::Enforce,
            Some(_) => AuthorizerMode::Observe,
        };
        Ok(SecurityStatus { authorizer, audit_enabled: cluster.settings().audit_enable })
    };
    caller.run(describe).await.map(Json)
}
