//! The beginning of a connection to a listener with TLS or SASL: the TLS handshake, then SASL.
//!
//! Invariants:
//! - No request is served before both have succeeded and the connection's principal is set.
//! - Both together take at most `connection.authentication.timeout.ms`.
//! - Meanwhile the connection counts towards `max.connections.unauthenticated`, and not towards
//!   `max.connections`. So strangers cannot take the places of authenticated clients.
//! - The work runs in a background task class, so that it delays connected clients very little.

use std::borrow::Cow;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Conn, ConnRx, ConnTx};
use ailurus_security::Principal;
use ailurus_security::audit::AuditAction;
use ailurus_security::tls::Tls;

use crate::audit::handle::AuditHandle;
use crate::connection::client_context::ClientContext;
use crate::connection::liveness::Liveness;
use crate::sasl::opening::authenticate;
use crate::shard::KafkaShard;
use crate::stats::Handshake;

/// A connection whose client is known. The client is boxed, because the task of a connection keeps
/// space for several values of this type.
pub(crate) type Authenticated = (ConnRx, ConnTx, Box<ClientContext>);

/// The kind of a failed handshake, and the reason if it is to be logged here.
type FailedHandshake = (Handshake, Option<Cow<'static, str>>);

/// Authenticates the client of a new connection. Returns `None` if the connection was closed.
pub(crate) async fn perform(shard: &Rc<KafkaShard>, conn: Conn, client: ClientContext) -> Option<Authenticated> {
    let (host, listener) = (client.address().ip(), client.listener().index);
    let time_max = Duration::from_millis(client.listener().config.connection_authentication_timeout_ms as u64);
    let liveness = Rc::new(Liveness::new(conn.closer()));
    let _registered = shard.connections().register(&liveness)?;
    let most = shard.settings().max_connections_unauthenticated as usize / usize::from(rt::active_shards());
    let newcomer = shard.connections().unauthenticated().enter(host, liveness.end(), most);
    let mut steps = rt::spawn(rt::TaskClass::Handshake, steps(shard.clone(), conn, client));
    let ended = rt::timeout(time_max, liveness.unless_gone(Pin::new(&mut steps))).await;
    let kept_place = newcomer.leave();
    let (outcome, reason) = match ended {
        Ok(Some(Ok(authenticated))) => {
            shard.stats().count_handshake(listener, Handshake::Succeeded);
            return Some(authenticated);
        }
        Ok(Some(Err(failure))) => failure,
        Ok(None) if kept_place => (Handshake::Abandoned, None),
        Ok(None) => (Handshake::Displaced, Some(DISPLACED.into())),
        Err(_) => (Handshake::TimedOut, Some(TIMED_OUT.into())),
    };
    liveness.shut_down();
    shard.stats().count_handshake(listener, outcome);
    if let Some(reason) = reason {
        shard.refusals().note(host, None, format!("listener {}: {reason}", shard.listeners()[listener].name));
    }
    None
}

const DISPLACED: &str = "a newer connection took its place among max.connections.unauthenticated";
const TIMED_OUT: &str = "it did not authenticate within connection.authentication.timeout.ms";

async fn steps(shard: Rc<KafkaShard>, mut conn: Conn, client: ClientContext) -> Result<Authenticated, FailedHandshake> {
    let listener = client.listener();
    if listener.protocol.has_tls() {
        let tls = listener.tls.as_ref().expect("the server's start has checked it");
        let encrypted = encrypt(conn, tls, !listener.protocol.has_sasl()).await;
        if let Err((_, Some(reason))) = &encrypted {
            audit(&shard, &client, Some(reason));
        }
        let principal;
        (conn, principal) = encrypted?;
        client.set_principal(principal);
        if !client.principal().is_anonymous() {
            audit(&shard, &client, None);
        }
    }
    let (mut rx, mut tx) = conn.split();
    if listener.protocol.has_sasl() && !authenticate(&shard, &client, &mut rx, &mut tx).await {
        return Err((Handshake::SaslFailed, None));
    }
    Ok((rx, tx, Box::new(client)))
}

/// Records the outcome of a TLS handshake in the audit log.
fn audit(shard: &KafkaShard, client: &ClientContext, failure: Option<&str>) {
    if let Some(recorder) = shard.recorder() {
        AuditHandle::new(recorder, client, None).note(AuditAction::Authentication {
            mechanism: "TLS",
            user: None,
            failure,
        });
    }
}

/// Performs the TLS handshake. The client's certificate gives the principal only if it `identifies`
/// the client. With SASL it does not, as in Kafka.
async fn encrypt(conn: Conn, tls: &Tls, identifies: bool) -> Result<(Conn, Principal), FailedHandshake> {
    let failed = |reason: String| (Handshake::TlsFailed, Some(reason.into()));
    let (conn, info) = conn.accept_tls(tls.server()).await.map_err(|error| match error.is_silent_peer() {
        true => (Handshake::Abandoned, None),
        false => failed(error.to_string()),
    })?;
    let principal = if identifies { tls.principal(&info.peer_certificates) } else { Ok(Principal::ANONYMOUS) };
    Ok((conn, principal.map_err(|error| failed(error.to_string()))?))
}
