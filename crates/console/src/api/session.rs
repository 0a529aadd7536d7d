//! Signing in and out.

use ailurus_rt as rt;
use axum::Extension;
use axum::http::StatusCode;
use serde::Serialize;

use crate::auth::identify::CallerProof;
use crate::auth::sessions::{ConsoleSession, ConsoleSessions};
use crate::http::{ApiCaller, ApiError, ApiRoute, Json, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/session" => describe,
        POST "/session" => open,
        DELETE "/session" => close,
    }
}

/// The caller, and the broker that serves the console.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct SessionDetails {
    /// The caller as ACLs name it, such as `User:alice`.
    principal: String,
    /// Whether the caller has shown no credentials.
    anonymous: bool,
    /// Whether the console refuses all changes.
    read_only: bool,
    broker_id: i32,
    /// The broker's release.
    version: &'static str,
}

/// A new session.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct OpenedSession {
    /// The secret for the header `Authorization: Session TOKEN`. Only this broker knows it.
    token: String,
    principal: String,
    expires_in_seconds: u64,
}

/// Describes the caller.
#[cfg_attr(test, utoipa::path(get, path = "/session", tag = "session", operation_id = "describe_session",
    responses((status = 200, description = "The caller.", body = SessionDetails))))]
async fn describe(caller: ApiCaller) -> Result<Json<SessionDetails>, ApiError> {
    let (principal, anonymous) = (caller.principal().to_string(), caller.principal().is_anonymous());
    let details = caller.run(async move |context| {
        let cluster = context.shard.cluster();
        let (read_only, broker_id) = (cluster.settings().console_mode == "read-only", cluster.node().0);
        Ok(SessionDetails { principal, anonymous, read_only, broker_id, version: env!("CARGO_PKG_VERSION") })
    });
    details.await.map(Json)
}

/// Opens a session for the password or the token of this request.
#[cfg_attr(test, utoipa::path(post, path = "/session", tag = "session", operation_id = "open_session",
    responses((status = 200, description = "The session.", body = OpenedSession))))]
async fn open(caller: ApiCaller, Extension(proof): Extension<CallerProof>) -> Result<Json<OpenedSession>, ApiError> {
    let CallerProof::Credentials(session) = proof else {
        return Err(ApiError::unauthenticated("a session needs a password or a bearer token"));
    };
    let opened = caller.run(async move |context| {
        let (principal, now) = (session.principal.to_string(), rt::now());
        let expires_in_seconds = (session.expires_at - now).as_secs();
        let token = context.shard.part::<ConsoleSessions>().open(ConsoleSession::clone(&session), now);
        Ok(OpenedSession { token, principal, expires_in_seconds })
    });
    opened.await.map(Json)
}

/// Ends the session of this request.
#[cfg_attr(test, utoipa::path(delete, path = "/session", tag = "session", operation_id = "close_session",
    responses((status = 204, description = "The request has no session any more."))))]
async fn close(caller: ApiCaller, Extension(proof): Extension<CallerProof>) -> Result<StatusCode, ApiError> {
    let closed = caller.run(async move |context| {
        if let CallerProof::Session(token) = proof {
            context.shard.part::<ConsoleSessions>().close(&token);
        }
        Ok(StatusCode::NO_CONTENT)
    });
    closed.await
}
