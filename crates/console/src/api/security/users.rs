//! The users of SCRAM and PLAIN. A password is hashed beside the shards, and appears in no response
//! and no message.

use std::collections::BTreeMap;

use ailurus_client::admin::access::users::{Parameters, User};
use ailurus_client::{Client, ClientError, Target};
use ailurus_rt as rt;
use ailurus_security::acl::Operation::{Alter, Describe};
use ailurus_security::users::{ITERATIONS, ScramHash};
use ailurus_wire::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use axum::http::StatusCode;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use zeroize::Zeroizing;

use super::refusals::needs;
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Paging, Query};
use crate::shard::WorkContext;

/// Maximum length of a password.
const PASSWORD_BYTES_MAX: usize = 1024;

/// A page of users, sorted by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct UserList {
    /// The number of users that match the search.
    total: usize,
    users: Vec<ListedUser>,
}

/// A user, without anything secret.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedUser {
    name: String,
    credentials: Vec<UserCredential>,
    /// The roles of which the user is a member. Empty if the authorizer is off.
    roles: Vec<String>,
}

/// The parameters with which a password is stored.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UserCredential {
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    mechanism: &'static str,
    iterations: u32,
}

/// The name of a user with its new password.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct UserPassword {
    /// The name without `User:`. It has at most `max.name.bytes` bytes, and no control characters.
    #[cfg_attr(test, schema(min_length = 1))]
    name: String,
    /// At most 1,024 bytes.
    #[serde(deserialize_with = "password")]
    #[cfg_attr(test, schema(value_type = String, format = Password, write_only, min_length = 1, max_length = 1024))]
    password: Zeroizing<String>,
}

/// The selection of one user.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct UserSelection {
    /// The name of the user.
    name: String,
}

/// Reads a password. The usual message about a value of the wrong type would repeat the value.
fn password<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Zeroizing<String>, D::Error> {
    let password = String::deserialize(deserializer).ok().map(Zeroizing::new);
    password
        .filter(|password| (1..=PASSWORD_BYTES_MAX).contains(&password.len()))
        .ok_or_else(|| D::Error::custom(format!("a password is a string of 1 to {PASSWORD_BYTES_MAX} bytes")))
}

/// Lists the users. Needs Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/users", tag = "security", operation_id = "list_users",
    params(Paging), responses((status = 200, description = "A page of users.", body = UserList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<UserList>, ApiError> {
    let list = async move |context: WorkContext| {
        let mut users = context.client.users(None).await.map_err(needs(Describe))?;
        users.retain(|user| paging.matches(&user.name));
        let (total, users) = paging.cut(users);
        let mut roles = roles_by_user(&context).await?;
        let credential = |(hash, iterations): Parameters| UserCredential { mechanism: hash.name(), iterations };
        let listed = |User { name, credentials }| ListedUser {
            roles: roles.remove(&name).unwrap_or_default(),
            name,
            credentials: credentials.into_iter().map(credential).collect(),
        };
        Ok(UserList { total, users: users.into_iter().map(listed).collect() })
    };
    caller.run(list).await.map(Json)
}

async fn roles_by_user(context: &WorkContext) -> Result<BTreeMap<String, Vec<String>>, ClientError> {
    let mut roles = BTreeMap::<String, Vec<String>>::new();
    if context.shard.cluster().authorizer().is_none() {
        return Ok(roles);
    }
    for role in context.client.describe_roles(None).await? {
        for user in role.members.iter().filter_map(|member| member.strip_prefix("User:")) {
            roles.entry(user.to_owned()).or_default().push(role.name.to_string());
            rt::yield_if_needed().await;
        }
    }
    Ok(roles)
}

/// Creates a user for SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(post, path = "/security/users", tag = "security", operation_id = "create_user",
    request_body = UserPassword, responses((status = 204, description = "The user was created."))))]
pub(super) async fn create(caller: ApiCaller, JsonBody(user): JsonBody<UserPassword>) -> Result<StatusCode, ApiError> {
    if user.name.split_once(':').is_some_and(|(kind, _)| kind.eq_ignore_ascii_case("User")) {
        return Err(ApiError::invalid("write the name without `User:`, or the user's ACLs will not apply to it"));
    }
    let create = async move |context: WorkContext| {
        if find(&context, &user.name).await?.is_some() {
            return Err(ApiError::conflict(format!("the user {} exists already", user.name)));
        }
        store(&context.client, user, ScramHash::ALL.map(|hash| (hash, *ITERATIONS.start())).into()).await
    };
    caller.run(create).await.map(|()| StatusCode::NO_CONTENT)
}

/// Changes the password for all mechanisms of a user at once. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(put, path = "/security/users/password", tag = "security",
    operation_id = "change_password", request_body = UserPassword,
    responses((status = 204, description = "The password was changed."))))]
pub(super) async fn change_password(
    caller: ApiCaller,
    JsonBody(user): JsonBody<UserPassword>,
) -> Result<StatusCode, ApiError> {
    let change = async move |context: WorkContext| {
        let credentials = existing(&context, &user.name).await?.credentials;
        store(&context.client, user, credentials).await
    };
    caller.run(change).await.map(|()| StatusCode::NO_CONTENT)
}

/// Deletes a user. Its ACLs, roles and quotas remain. Needs Alter on the cluster.
#[cfg_attr(test, utoipa::path(delete, path = "/security/users", tag = "security", operation_id = "delete_user",
    params(UserSelection), responses((status = 204, description = "The user was deleted."))))]
pub(super) async fn delete(caller: ApiCaller, Query(user): Query<UserSelection>) -> Result<StatusCode, ApiError> {
    let delete = async move |context: WorkContext| {
        let User { name, credentials } = existing(&context, &user.name).await?;
        let deletion =
            |(hash, _): &Parameters| ScramCredentialDeletion { name: name.as_str().into(), mechanism: hash.code() };
        let deletions = credentials.iter().map(deletion).collect();
        alter(&context.client, &name, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await
    };
    caller.run(delete).await.map(|()| StatusCode::NO_CONTENT)
}

async fn find(context: &WorkContext, name: &str) -> Result<Option<User>, ApiError> {
    let limit = ailurus_cluster::name_limit(&context.shard.cluster().settings());
    ailurus_security::users::check_name(name, limit).map_err(|why| ApiError::invalid(why.to_string()))?;
    Ok(context.client.users(Some(name)).await.map_err(needs(Alter))?.pop())
}

async fn existing(context: &WorkContext, name: &str) -> Result<User, ApiError> {
    find(context, name).await?.ok_or_else(|| ApiError::not_found(format!("the user {name} does not exist")))
}

/// Replaces all given credentials in one request, so that an old password never stays valid for one
/// mechanism.
async fn store(client: &Client, user: UserPassword, credentials: Vec<Parameters>) -> Result<(), ApiError> {
    let UserPassword { name, password } = user;
    let salted: Vec<_> = credentials.into_iter().map(|parameters| (parameters, rt::secret_bytes::<32>())).collect();
    let owner = name.clone();
    let upsertion = move |((hash, iterations), salt): (Parameters, [u8; 32])| ScramCredentialUpsertion {
        name: owner.as_str().into(),
        mechanism: hash.code(),
        iterations: iterations as i32,
        salt: salt.to_vec().into(),
        salted_password: hash.salt_password(&password, &salt, iterations).to_vec().into(),
    };
    let upsertions = rt::run_blocking(move || salted.into_iter().map(upsertion).collect()).await;
    alter(client, &name, AlterUserScramCredentialsRequest { upsertions, deletions: Vec::new() }).await
}

async fn alter(client: &Client, name: &str, request: AlterUserScramCredentialsRequest) -> Result<(), ApiError> {
    let results = client.call(Target::Any, &request).await?.results;
    match results.iter().find(|result| !result.error_code.is_none()) {
        None => Ok(()),
        Some(refused) => {
            let message = refused.error_message.as_deref();
            Err(needs(Alter)(ClientError::refused(format!("user {name}"), refused.error_code, message)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_password_is_not_repeated() {
        let too_long = format!("\"{}\"", "7391".repeat(PASSWORD_BYTES_MAX));
        for value in ["7391", "7391.5", "[\"7391\"]", "\"\"", &too_long] {
            let body = format!(r#"{{"name": "alice", "password": {value}}}"#);
            let message = serde_json::from_str::<UserPassword>(&body).err().unwrap().to_string();
            assert!(message.starts_with("a password is a string") && !message.contains("7391"), "{message}");
        }
    }
}
