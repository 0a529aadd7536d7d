//! The steps of an authentication. The first one of a connection and all later ones use the same
//! steps. After each, the caller must close the connection if its session has failed.

use std::time::Duration;

use ailurus_rt::{self as rt, Instant};
use ailurus_security::sasl::{Failure, RequestKind, SaslStep};
use ailurus_wire::sasl_authenticate::SaslAuthenticateResponse;
use ailurus_wire::sasl_handshake::SaslHandshakeResponse;
use ailurus_wire::{ApiKey, ErrorCode, Str};

use super::kerberos::tickets;
use super::outcome::report;
use super::{delegation, verify};
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// Returns whether a request of a connection with SASL may be handled. If not, the connection must
/// be closed.
pub(crate) fn admits(shard: &KafkaShard, client: &ClientContext, api: Option<ApiKey>, now: Instant) -> bool {
    let kind = match api {
        Some(ApiKey::ApiVersions) => RequestKind::Versions,
        Some(ApiKey::SaslHandshake | ApiKey::SaslAuthenticate) => RequestKind::Sasl,
        _ => RequestKind::Other,
    };
    let is_reported = client.session().is_refusing();
    let admitted = client.session().admit(kind, session_time(now));
    if let (Err(failure), false) = (admitted, is_reported) {
        report(shard, client, is_repeated(client), Err(failure));
    }
    let token = client.session().delegation().filter(|_| admitted.is_ok() && kind != RequestKind::Sasl);
    if token.is_some_and(|id| delegation::has_ended(shard, id)) {
        abort(shard, client, Failure::Expired);
        return false;
    }
    admitted.is_ok()
}

/// Fails the authentication without a response.
pub(crate) fn abort(shard: &KafkaShard, client: &ClientContext, failure: Failure) {
    client.session().fail(failure);
    report(shard, client, is_repeated(client), Err(failure));
}

/// Answers SaslHandshake.
pub(crate) async fn handshake(shard: &KafkaShard, client: &ClientContext, mechanism: &str) -> SaslHandshakeResponse {
    let enabled = &shard.sasl().config(client.listener().index).mechanisms;
    let mechanisms = enabled.iter().map(|mechanism| Str::from_static(mechanism.name())).collect();
    let begun = client.session().handshake(mechanism, enabled);
    if let Err(failure) = begun {
        fail(shard, client, failure).await;
    }
    SaslHandshakeResponse { error_code: begun.err().map_or(ErrorCode::None, error_code), mechanisms }
}

/// Answers the next message of the mechanism.
pub(crate) async fn step(shard: &KafkaShard, client: &ClientContext, message: &[u8]) -> SaslAuthenticateResponse {
    match try_step(shard, client, message).await {
        Ok(response) => response,
        Err(failure) => refuse(shard, client, failure).await,
    }
}

/// Like [`step`], for the first authentication of a connection. Returns `None` if the connection
/// must be closed without an answer: clients try again after that, while any error is final.
pub(super) async fn opening_step(
    shard: &KafkaShard,
    client: &ClientContext,
    message: &[u8],
) -> Option<SaslAuthenticateResponse> {
    match try_step(shard, client, message).await {
        Ok(response) => Some(response),
        Err(failure) if failure.is_transient() => {
            fail(shard, client, failure).await;
            None
        }
        Err(failure) => Some(refuse(shard, client, failure).await),
    }
}

async fn refuse(shard: &KafkaShard, client: &ClientContext, failure: Failure) -> SaslAuthenticateResponse {
    fail(shard, client, failure).await.map_or_else(|| refusal(failure), challenge)
}

async fn try_step(
    shard: &KafkaShard,
    client: &ClientContext,
    message: &[u8],
) -> Result<SaslAuthenticateResponse, Failure> {
    let config = shard.sasl().config(client.listener().index);
    if message.len() > config.message_bytes_max {
        return Err(Failure::Protocol("a SASL message is larger than sasl.server.max.receive.size"));
    }
    let names = shard.name_limit();
    let step = client.session().step(message, shard.cluster().state().security().users(), names, rt::secret_bytes())?;
    let grant = match step {
        SaslStep::Challenge(message) => return Ok(challenge(message)),
        SaslStep::CheckTicket => return Box::pin(tickets::verify(shard, client, message)).await.map(challenge),
        SaslStep::Acknowledged(failure) => return Ok(refusal(failure)),
        SaslStep::Verify(proof) => verify::proof(shard, client, proof).await?,
    };
    let lifetime_max = client.session().mechanism().and_then(|mechanism| config.lifetime_max(mechanism));
    let (principal, lifetime) = client.session().succeed(&grant, lifetime_max, session_time(rt::now()))?;
    let is_repeated = is_repeated(client);
    client.set_principal(principal);
    report(shard, client, is_repeated, Ok(()));
    // The protocol uses 0 for a session that never expires.
    let session_lifetime_ms = lifetime.map_or(0, |lifetime| lifetime.as_millis().max(1) as i64);
    Ok(SaslAuthenticateResponse { session_lifetime_ms, ..challenge(grant.message) })
}

/// Fails the authentication, and waits until the client may be told. Returns the message that the
/// mechanism sends in place of the error, if it has one.
async fn fail(shard: &KafkaShard, client: &ClientContext, failure: Failure) -> Option<Vec<u8>> {
    let message = client.session().fail(failure);
    report(shard, client, is_repeated(client), Err(failure));
    rt::sleep(shard.sasl().config(client.listener().index).failure_delay).await;
    message
}

fn is_repeated(client: &ClientContext) -> bool {
    !client.principal().is_anonymous()
}

fn session_time(now: Instant) -> Duration {
    Duration::from_nanos(now.as_nanos())
}

fn challenge(message: Vec<u8>) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse { auth_bytes: message.into(), error_message: None, ..Default::default() }
}

fn refusal(failure: Failure) -> SaslAuthenticateResponse {
    let error_message = Some(failure.for_client().into());
    SaslAuthenticateResponse { error_code: error_code(failure), error_message, ..Default::default() }
}

fn error_code(failure: Failure) -> ErrorCode {
    match failure {
        Failure::OutOfOrder(_) => ErrorCode::IllegalSaslState,
        Failure::MechanismNotEnabled => ErrorCode::UnsupportedSaslMechanism,
        _ => ErrorCode::SaslAuthenticationFailed,
    }
}
