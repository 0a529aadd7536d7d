//! Finds the principal of a request from its session, its credentials or its address.

use std::sync::Arc;

use ailurus_admin::{Credentials, FAILURE_DELAY, Visit, Visitor};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::sasl::http::authenticate;
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_security::sasl::Failure;
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;

use super::policy::Policy;
use super::sessions::{ConsoleSession, ConsoleSessions, LIFE_MAX};
use crate::http::{ApiError, ShardAccess};

/// The path that audit records of an authentication show.
const AUDITED_PATH: &str = "/api/v1";

/// The proof of a request's principal.
#[derive(Clone)]
pub(crate) enum CallerProof {
    /// The request needs none.
    Anonymous,
    /// The token of a session.
    Session(String),
    /// Credentials, for which this session may be opened.
    Credentials(Arc<ConsoleSession>),
}

/// The ways to the shard. They are separate, so that wrong passwords delay no user with a session.
pub(crate) struct IdentityAccess {
    pub(crate) sessions: ShardAccess,
    pub(crate) checks: ShardAccess,
}

/// Returns the principal of a request, and its proof. A client certificate proves nothing here: it
/// may be meant for the metrics alone.
pub(crate) async fn identify(
    policy: &Policy,
    access: &IdentityAccess,
    visitor: Visitor,
    headers: &HeaderMap,
) -> Result<(Principal, CallerProof), ApiError> {
    let header = headers.get(AUTHORIZATION).map(|value| value.as_bytes());
    if let Some(token) = header.and_then(|value| value.strip_prefix(b"Session ")) {
        return of_session(&access.sessions, String::from_utf8_lossy(token).into_owned()).await;
    }
    match header.map_or(Credentials::None, Credentials::parse) {
        Credentials::None => {
            policy.admit_anonymous(visitor.address, headers).map(|()| (Principal::ANONYMOUS, CallerProof::Anonymous))
        }
        Credentials::Basic(..) if !policy.accepts_passwords => {
            Err(ApiError::unauthenticated("passwords need an authorizer, or a listener that accepts them"))
        }
        credentials => of_credentials(&access.checks, visitor, credentials).await,
    }
}

async fn of_session(shard: &ShardAccess, token: String) -> Result<(Principal, CallerProof), ApiError> {
    shard
        .run(async move |shard| {
            let cluster = shard.cluster();
            let principal =
                shard.part::<ConsoleSessions>().principal(&token, cluster.state().security().users(), rt::now());
            let principal =
                principal.ok_or_else(|| ApiError::unauthenticated("the session has ended; sign in again"))?;
            Ok((principal, CallerProof::Session(token)))
        })
        .await
}

async fn of_credentials(
    shard: &ShardAccess,
    visitor: Visitor,
    credentials: Credentials,
) -> Result<(Principal, CallerProof), ApiError> {
    let visit = Visit { address: visitor.address, credentials, may_be_anonymous: false, path: AUDITED_PATH };
    // The work on the shard keeps the turn of the address, even if the client leaves.
    let turn = visitor.turn.lock_owned().await;
    shard
        .run(async move |shard| {
            let _turn = turn;
            match authenticate(&shard.kafka(), HttpListener::Admin, &visit).await {
                Ok(proven) => {
                    let expires_at = rt::now() + proven.valid_for.map_or(LIFE_MAX, |time| time.min(LIFE_MAX));
                    let session =
                        ConsoleSession { principal: proven.principal.clone(), expires_at, credentials: proven.stored };
                    Ok((proven.principal, CallerProof::Credentials(Arc::new(session))))
                }
                Err(failure @ Failure::NoKeys) => Err(ApiError::unavailable(failure.to_string())),
                Err(_) => {
                    rt::sleep(FAILURE_DELAY).await;
                    Err(ApiError::unauthenticated("the user, the password or the token is wrong"))
                }
            }
        })
        .await
}
