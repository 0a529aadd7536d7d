//! Reports the end of an authentication.

use ailurus_rt::log_excerpt;
use ailurus_security::audit::AuditAction;
use ailurus_security::sasl::{Failure, Mechanism};

use super::state::Counted;
use crate::audit::handle::AuditHandle;
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// Reports a success or a failure, once for each authentication. After a success, `client` has the
/// principal. `is_repeated` says whether the connection had authenticated before.
pub(super) fn report(shard: &KafkaShard, client: &ClientContext, is_repeated: bool, outcome: Result<(), Failure>) {
    let (listener, session) = (client.listener(), client.session());
    let mechanism = session.mechanism();
    let event = match outcome {
        Err(Failure::Expired) => Counted::Expiry,
        _ => Counted::Authentication { mechanism, is_repeated, succeeded: outcome.is_ok() },
    };
    shard.sasl().count(listener.index, event);
    let (host, mechanism) = (client.address().ip(), mechanism.map_or("SASL", Mechanism::name));
    // Only the name of a user that exists is logged. Any other name may be a password that was
    // typed into the wrong field. With a delegation token, the name is the token's id. With
    // Kerberos, it is the principal of a valid ticket.
    let has_token = outcome.is_ok() && session.delegation().is_some();
    let is_proven = has_token || session.mechanism() == Some(Mechanism::Gssapi);
    let user = session.presented_user().filter(|_| is_proven || outcome == Err(Failure::WrongPassword));
    if let Some(recorder) = shard.recorder() {
        let failure = outcome.err().map(|failure| failure.to_string());
        AuditHandle::new(recorder, client, None).note(AuditAction::Authentication {
            mechanism,
            user,
            failure: failure.as_deref(),
        });
    }
    match outcome {
        Ok(()) => tracing::debug!(%host, mechanism, principal = %client.principal(), "client authenticated"),
        Err(failure) => {
            let user = user.map_or_else(String::new, |user| format!(" for user {}", log_excerpt(user)));
            shard.refusals().note(
                host,
                None,
                format!("listener {}: {mechanism} failed{user}: {failure}", listener.name),
            );
        }
    }
}
