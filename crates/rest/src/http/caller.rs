//! Finds the principal of a request.
//!
//! A connection remembers the credentials that it has proven last, so a password is hashed once.
//!
//! Invariant: a proof ends when its token expires, and at most [`RECHECK_INTERVAL`] after this
//! broker has learned that its password has changed.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ailurus_http::{ConnectionPlace, HttpGate, HttpPeer, HttpRefusal, PresentedIdentity, ShardCalls};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::RelayedUser;
use ailurus_kafka::sasl::http::{Proven, accepts_passwords, authenticate, open_addresses};
use ailurus_rt::{self as rt, Sharded};
use ailurus_security::Principal;
use ailurus_security::http::Credentials;
use hyper::HeaderMap;
use tokio::sync::Mutex;

use crate::error::RestError;
use crate::shard::RestShard;

/// The time after which a remembered password is compared with the stored credentials again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The number of credentials that are checked at the same time. Unknown callers delay no other
/// work.
const CHECKS_MAX: usize = 8;
/// The path that audit records of an authentication show.
const AUDITED_PATH: &str = "*";

/// The rules of one listener for credentials, and its ways to the shard that verifies them.
pub(crate) struct Gatekeeper {
    listener: HttpListener,
    gate: HttpGate,
    checks: ShardCalls<RestShard>,
    /// Separate from `checks`, so that wrong passwords delay no known caller.
    rechecks: ShardCalls<RestShard>,
}

/// The client of one connection.
pub(super) struct ConnectedPeer {
    peer: HttpPeer,
    proof: Mutex<Option<RememberedProof>>,
}

struct RememberedProof {
    credentials: Credentials,
    proven: Proven,
    /// The time from which [`Proven::valid_for`] counts.
    proven_at: rt::Instant,
    checked_at: rt::Instant,
}

/// The sender of a request. A long request asks it for the user again before each step.
pub(crate) struct RestCaller {
    gatekeeper: Arc<Gatekeeper>,
    connection: Arc<ConnectedPeer>,
    credentials: Credentials,
    is_anonymous: bool,
}

impl Gatekeeper {
    /// Must be called on a shard.
    pub(crate) fn new(
        listener: HttpListener,
        bound: IpAddr,
        advertised_url: Option<&str>,
        shards: Sharded<RestShard>,
    ) -> Self {
        let kafka = shards.local().kafka.clone();
        let gate = HttpGate::rest(bound, open_addresses(&kafka), accepts_passwords(&kafka));
        Gatekeeper {
            listener,
            gate: advertised_url.into_iter().fold(gate, HttpGate::advertised_at),
            checks: ShardCalls::new(shards, CHECKS_MAX),
            rechecks: ShardCalls::new(shards, CHECKS_MAX),
        }
    }
}

impl ConnectedPeer {
    pub(super) fn new(peer: HttpPeer) -> Self {
        ConnectedPeer { peer, proof: Mutex::default() }
    }

    pub(super) fn place(&self) -> &ConnectionPlace {
        &self.peer.place
    }
}

impl RestCaller {
    /// Makes the checks that need only the head of the request.
    pub(super) fn new(
        gatekeeper: Arc<Gatekeeper>,
        connection: Arc<ConnectedPeer>,
        headers: &HeaderMap,
    ) -> Result<Self, RestError> {
        let (credentials, is_anonymous) = match gatekeeper.gate.decide(&connection.peer, headers) {
            Ok(PresentedIdentity::Anonymous) => (Credentials::None, true),
            Ok(PresentedIdentity::Credentials(credentials)) => (credentials, false),
            Ok(PresentedIdentity::Session(_)) => (Credentials::Unusable, false),
            // The shard refuses this caller, so that the audit log has the attempt.
            Err(HttpRefusal::ClusterClosed) => (Credentials::None, false),
            Err(refusal) => return Err(refusal.into()),
        };
        Ok(RestCaller { gatekeeper, connection, credentials, is_anonymous })
    }

    /// Returns the user, if the credentials are valid now.
    pub(crate) async fn user(&self) -> Result<RelayedUser, RestError> {
        let principal = if self.is_anonymous { Principal::ANONYMOUS } else { Box::pin(self.principal()).await? };
        let address = self.connection.peer.address.to_canonical();
        Ok(RelayedUser { principal, address, listener: self.gatekeeper.listener })
    }

    async fn principal(&self) -> Result<Principal, RestError> {
        let mut remembered = self.connection.proof.lock().await;
        if let Some(proof) = remembered.as_mut().filter(|proof| proof.credentials == self.credentials)
            && self.still_holds(proof).await?
        {
            return Ok(proof.proven.principal.clone());
        }
        *remembered = None;
        let (now, proven) = (rt::now(), self.verify().await?);
        let proof = RememberedProof { credentials: self.credentials.clone(), proven, proven_at: now, checked_at: now };
        Ok(remembered.insert(proof).proven.principal.clone())
    }

    async fn still_holds(&self, proof: &mut RememberedProof) -> Result<bool, RestError> {
        let now = rt::now();
        if proof.proven.stored.is_none() || now - proof.checked_at < RECHECK_INTERVAL {
            return Ok(proof.proven.valid_for.is_none_or(|time| now - proof.proven_at < time));
        }
        let Proven { principal, stored, .. } = proof.proven.clone();
        let compared = self.gatekeeper.rechecks.run(async move |shard| {
            let state = shard.kafka.cluster().state();
            Ok(stored.as_deref() == Some(state.security().users().credentials(principal.name())))
        });
        let is_unchanged = compared.await?;
        if is_unchanged {
            proof.checked_at = now;
        }
        Ok(is_unchanged)
    }

    async fn verify(&self) -> Result<Proven, RestError> {
        let (peer, listener) = (&self.connection.peer, self.gatekeeper.listener);
        let verified =
            self.gatekeeper.checks.verify(peer, self.credentials.clone(), AUDITED_PATH, async move |shard, visit| {
                authenticate(&shard.kafka, listener, &visit).await
            });
        verified.await
    }
}
