//! Checks the SCRAM proof of a client that logs in with a delegation token.

use super::failure::Failure;
use super::scram::ScramProof;
use super::session::Grant;
use crate::delegation::{DelegationKey, DelegationTokenId, DelegationTokens, TOKEN_ITERATIONS};
use crate::users::Credential;

/// Verifies a proof for the token whose id has the text `id`. The grant is for the token's owner.
/// An unknown id takes the same work as a wrong proof.
///
/// # Errors
/// A failure of which the client learns only that its credentials are invalid.
pub fn verify_delegation(
    id: &str,
    proof: &ScramProof,
    tokens: &DelegationTokens,
    key: &DelegationKey,
    now_ms: i64,
) -> Result<Grant, Failure> {
    let token = DelegationTokenId::parse(id).and_then(|id| tokens.get(id));
    let decoy = std::hint::black_box(Credential::unmatched(proof.hash, TOKEN_ITERATIONS, Vec::new()));
    let message = proof.answer(token.map_or(&decoy, |token| &token.verifiers.credentials[proof.hash as usize]));
    let token = token.ok_or(Failure::Delegation("the delegation token is unknown"))?;
    let message = message.ok_or(Failure::WrongPassword)?;
    if key.hmac_of(token).is_none() {
        return Err(Failure::Delegation("the token was created with another delegation.token.secret.key"));
    }
    let valid_for = token.valid_for(now_ms).ok_or(Failure::Delegation("the delegation token has expired"))?;
    Ok(Grant { user: token.parties.owner.clone(), valid_for: Some(valid_for), message, delegation: Some(token.id) })
}
