//! Logins with delegation tokens, and the credentials of new tokens.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::delegation::{DelegationKey, DelegationTokenId, HmacVerifiers};
use ailurus_security::sasl::{Failure, Grant, ScramProof, verify_delegation};

use crate::shard::KafkaShard;

/// Failed logins ask the controller only at multiples of this time, where they share their
/// commands. Unauthenticated clients must not flood the controller through the broker.
const CATCH_UP_GRID_NS: u64 = 100_000_000;

/// Returns the key of this broker, or `None` if tokens are disabled.
pub fn key(shard: &KafkaShard) -> Option<DelegationKey> {
    shard.settings().delegation_token_secret_key.as_ref().map(|secret| DelegationKey::new(secret.expose()))
}

/// Computes the verifiers of a new token on the thread pool, one token at a time for each shard.
pub async fn verifiers(shard: &KafkaShard, key: DelegationKey, id: DelegationTokenId) -> HmacVerifiers {
    let _turn = shard.sasl().new_tokens.acquire(1).await;
    rt::run_blocking(move || key.verifiers(id)).await
}

/// Verifies a login. The token may just have been created or renewed through another broker, so a
/// failure is final only with the controller's latest state. All failures take this path, so that
/// their time does not tell whether the token exists.
pub(super) async fn verify(shard: &KafkaShard, id: &str, proof: &ScramProof) -> Result<Grant, Failure> {
    let key = key(shard).ok_or(Failure::Delegation("a login with a token needs delegation.token.secret.key"))?;
    let attempt = || verify_delegation(id, proof, shard.cluster().state().delegation_tokens(), &key, rt::unix_ms());
    if let Ok(grant) = attempt() {
        return Ok(grant);
    }
    rt::sleep(Duration::from_nanos(CATCH_UP_GRID_NS - rt::now().as_nanos() % CATCH_UP_GRID_NS)).await;
    let is_current = shard.cluster().catch_up().await;
    attempt().map_err(|failure| if is_current { failure } else { Failure::Unconfirmed })
}

/// Returns whether the token of a session has been removed, or has expired before the session.
pub(super) fn has_ended(shard: &KafkaShard, id: DelegationTokenId) -> bool {
    shard.cluster().state().delegation_tokens().get(id).is_none_or(|token| token.is_expired(rt::unix_ms()))
}
