//! Handles SaslHandshake and SaslAuthenticate on a connection that already serves requests. On a
//! listener with SASL, they are a re-authentication (KIP-368). The first authentication is in
//! `sasl::opening`.
//!
//! Both handlers keep their turn until they end, so no later request is read before the outcome is
//! known.

use ailurus_wire::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ailurus_wire::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ailurus_wire::{ErrorCode, Str};

use crate::request::RequestContext;
use crate::sasl::exchange;

/// After a closed connection, the command line sends this mechanism to learn whether the listener
/// requires SASL. Such a client does not use SASL.
const PROBE: &str = "NONE";

pub(crate) async fn sasl_handshake(request: &mut RequestContext, body: SaslHandshakeRequest) -> SaslHandshakeResponse {
    let reason = if !request.client().has_sasl() {
        "the client uses SASL, and this listener does not"
    } else if request.version() == 0 {
        "a re-authentication needs SaslHandshake version 1"
    } else {
        return exchange::handshake(request.shard(), request.client(), &body.mechanism).await;
    };
    if &*body.mechanism != PROBE {
        request.log_refusal(reason);
    }
    SaslHandshakeResponse { error_code: ErrorCode::IllegalSaslState, mechanisms: Vec::new() }
}

pub(crate) async fn sasl_authenticate(
    request: &mut RequestContext,
    body: SaslAuthenticateRequest,
) -> SaslAuthenticateResponse {
    if request.client().has_sasl() {
        return exchange::step(request.shard(), request.client(), &body.auth_bytes).await;
    }
    let error_message = Some(Str::from_static("this listener does not use SASL"));
    SaslAuthenticateResponse { error_code: ErrorCode::IllegalSaslState, error_message, ..Default::default() }
}
