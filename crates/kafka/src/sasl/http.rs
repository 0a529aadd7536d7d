//! Verifies the credentials of HTTP requests as the Kafka listeners do, and audits the result.

use std::net::IpAddr;
use std::time::Duration;

use ailurus_security::Principal;
use ailurus_security::audit::{Actor, AuditAction, AuditEvent};
use ailurus_security::http::{Credentials, Visit};
use ailurus_security::sasl::Failure;
use ailurus_security::users::Credential;

use super::verify;
use crate::listener::HttpListener;
use crate::shard::KafkaShard;

/// An identity that credentials have proven.
#[derive(Clone)]
pub struct Proven {
    /// The identity.
    pub principal: Principal,
    /// The time until the credentials expire, if they do.
    pub valid_for: Option<Duration>,
    /// The user's stored credentials from before the check, if the proof is a password. The proof
    /// ends when they change.
    pub stored: Option<Vec<Credential>>,
}

/// Returns whether a Kafka client needs no credentials.
pub fn is_cluster_open(shard: &KafkaShard) -> bool {
    shard.listeners().iter().any(|listener| listener.admits_anonymous())
}

/// Returns the addresses at which a Kafka client needs no credentials.
pub fn open_addresses(shard: &KafkaShard) -> Vec<IpAddr> {
    shard.listeners().iter().filter(|it| it.admits_anonymous()).filter_map(|it| it.bound_ip).collect()
}

/// Returns whether a stored user gains no right over HTTP that it lacks as a Kafka client.
pub fn accepts_passwords(shard: &KafkaShard) -> bool {
    is_cluster_open(shard) || shard.cluster().authorizer().is_some() || verify::accepts_stored_passwords(shard)
}

/// Verifies the credentials of a visit.
///
/// # Errors
/// The credentials are missing or wrong, or the keys for tokens are not loaded.
pub async fn authenticate(shard: &KafkaShard, listener: HttpListener, visit: &Visit) -> Result<Proven, Failure> {
    let proven = |principal, valid_for, stored| Proven { principal, valid_for, stored };
    let (mechanism, presented, outcome) = match &visit.credentials {
        Credentials::Basic(user, password) => {
            let stored = shard.cluster().state().security().users().credentials(user).to_vec();
            let checked = verify::stored_password(shard, visit.address, user, password).await;
            ("Basic", Some(user.as_str()), checked.map(|()| proven(Principal::user(user), None, Some(stored))))
        }
        Credentials::Bearer(token) => {
            let grant = verify::token(shard, token).await;
            ("Bearer", None, grant.map(|it| proven(Principal::user(&it.user), it.valid_for, None)))
        }
        Credentials::Certificate(principal) => ("TLS", None, Ok(proven(principal.clone(), None, None))),
        Credentials::None | Credentials::Unusable => {
            ("HTTP", None, Err(Failure::Protocol("the header or the certificate names no principal")))
        }
    };
    // The name of an unknown user may be a password that was typed into the wrong field.
    let user = presented.filter(|_| matches!(outcome, Err(Failure::WrongPassword)));
    let failure = outcome.as_ref().err().map(ToString::to_string);
    let action = AuditAction::Authentication { mechanism, user, failure: failure.as_deref() };
    record(shard, listener, visit, outcome.as_ref().map_or(&Principal::ANONYMOUS, |it| &it.principal), action);
    outcome
}

/// Adds an action of a visit to the audit log, and does not wait for the record.
pub fn record(
    shard: &KafkaShard,
    listener: HttpListener,
    visit: &Visit,
    principal: &Principal,
    action: AuditAction<'_>,
) {
    let (address, api) = (visit.address, Some(visit.path));
    let actor = Actor { principal, address, listener: listener.name(), client_id: None, api };
    if let Some(recorder) = shard.recorder() {
        recorder.record(&AuditEvent { actor, action });
    }
}
