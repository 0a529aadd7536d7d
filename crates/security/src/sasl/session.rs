//! The authentication of one connection, on the broker's side.
//!
//! ```text
//!  ApiVersions              token
//!    +---+                  +---+
//!    v   |   SaslHandshake  v   |    last token             succeed
//!    Opening -------------> Exchange ----------> Verifying ---------> Authenticated
//!                              ^                                            |
//!                              +-------- SaslHandshake (KIP-368) -----------+
//! ```
//!
//! Every failure leads to `Failed`, which admits nothing. Times are read from a monotonic clock
//! with any start.
//!
//! Invariants:
//! - Other requests are admitted only in the state `Authenticated`, and before the session expires.
//! - The principal and the mechanism never change after the first success.

use std::time::Duration;

use ailurus_rt::Limit;
use zeroize::Zeroizing;

use super::failure::{Failure, INVALID_TOKEN};
use super::gs2::OTHER_IDENTITY;
use super::mechanism::Mechanism;
use super::scram::{self, ScramProof, ScramServer};
use super::{bearer, plain};
use crate::capacity::NameLimit;
use crate::delegation::DelegationTokenId;
use crate::kerberos::acceptor::{AcceptedTicket, AcceptorExchange};
use crate::kerberos::error::KerberosError;
use crate::principal::Principal;
use crate::users::{Users, check_name};

/// Number of ApiVersions requests before the handshake. Clients send one, and another if the broker
/// does not know their version.
const VERSION_REQUESTS_MAX: u8 = 4;

/// The longest lifetime of a session that expires. Clients convert it to nanoseconds in 64 bits.
const LIFETIME_MAX: Duration = Duration::from_secs(50 * 365 * 86_400);

/// The kinds of requests that a session distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// ApiVersions.
    Versions,
    /// SaslHandshake or SaslAuthenticate. The session checks their order when it takes them.
    Sasl,
    /// Any other request.
    Other,
}

/// The result of a message of the client.
pub enum SaslStep {
    /// Send this message, and wait for the next one.
    Challenge(Vec<u8>),
    /// Verify the proof, then call [`SaslSession::succeed`] or [`SaslSession::fail`].
    Verify(Proof),
    /// The message has a Kerberos ticket. Check it, then call [`SaslSession::take_ticket`] or
    /// [`SaslSession::fail`].
    CheckTicket,
    /// The client has acknowledged this earlier failure. Send the error, and close the connection.
    Acknowledged(Failure),
}

/// The evidence of a client for its identity.
pub enum Proof {
    /// A password.
    Password {
        /// The name of the user.
        user: String,
        /// The password.
        password: Zeroizing<String>,
    },
    /// A bearer token.
    Token(Zeroizing<String>),
    /// A proof of SCRAM or Kerberos, which is verified already.
    Verified(Grant),
    /// The id of a delegation token as the client has sent it, and a SCRAM proof for its HMAC.
    Delegation(String, ScramProof),
}

/// A verified identity.
#[derive(Default)]
pub struct Grant {
    /// The name of the user.
    pub user: String,
    /// The time until the proof expires, if it does.
    pub valid_for: Option<Duration>,
    /// The broker's last message.
    pub message: Vec<u8>,
    /// The delegation token with which the client acts for the user, if it has used one.
    pub delegation: Option<DelegationTokenId>,
}

#[derive(Clone)]
enum SaslSessionState {
    Opening {
        version_requests: u8,
    },
    FirstMessage(Mechanism),
    ScramFinal(Box<ScramServer>),
    CheckingTicket,
    /// The ticket of this user is valid, and the last messages of Kerberos are outstanding.
    KerberosFinal(String, Box<AcceptorExchange>),
    Verifying(Mechanism),
    /// A token was refused, and the client must acknowledge that.
    Refusing(Failure),
    Authenticated {
        expires_at: Option<Duration>,
    },
    Failed,
}

/// The state of a connection on a listener with SASL.
#[derive(Clone)]
pub struct SaslSession {
    state: SaslSessionState,
    mechanism: Option<Mechanism>,
    /// The user that the client has named in the current exchange.
    claimed: Option<String>,
    /// Set by the first success.
    principal: Option<Principal>,
    /// The delegation token of the latest success.
    delegation: Option<DelegationTokenId>,
}

impl Default for SaslSession {
    fn default() -> Self {
        SaslSession {
            state: SaslSessionState::Opening { version_requests: 0 },
            mechanism: None,
            claimed: None,
            principal: None,
            delegation: None,
        }
    }
}

impl SaslSession {
    /// Decides whether a request may be handled. Must be called for every request, in their order.
    ///
    /// # Errors
    /// The reason to close the connection.
    pub fn admit(&mut self, kind: RequestKind, now: Duration) -> Result<(), Failure> {
        let reason = match (&mut self.state, kind) {
            (SaslSessionState::Failed, _) => "the client sends a request after its authentication has failed",
            (_, RequestKind::Sasl) => return Ok(()),
            (SaslSessionState::Authenticated { expires_at }, _) if expires_at.is_none_or(|end| now < end) => {
                return Ok(());
            }
            (SaslSessionState::Authenticated { .. }, _) => {
                self.state = SaslSessionState::Failed;
                return Err(Failure::Expired);
            }
            (SaslSessionState::Opening { version_requests }, RequestKind::Versions)
                if *version_requests < VERSION_REQUESTS_MAX =>
            {
                *version_requests += 1;
                return Ok(());
            }
            (SaslSessionState::Opening { .. }, _) => {
                "the client does not authenticate, and this listener requires SASL"
            }
            _ => "the client sends another request in the middle of its authentication",
        };
        self.state = SaslSessionState::Failed;
        Err(Failure::OutOfOrder(reason))
    }

    /// Begins an exchange. `enabled` are the mechanisms of the listener.
    ///
    /// # Errors
    /// The reason for [`SaslSession::fail`].
    pub fn handshake(&mut self, name: &str, enabled: &[Mechanism]) -> Result<(), Failure> {
        let state = std::mem::replace(&mut self.state, SaslSessionState::Failed);
        self.claimed = None;
        if !matches!(state, SaslSessionState::Opening { .. } | SaslSessionState::Authenticated { .. }) {
            return Err(Failure::OutOfOrder("a SaslHandshake request arrives in the middle of an exchange"));
        }
        let mechanism = *enabled.iter().find(|enabled| enabled.name() == name).ok_or(Failure::MechanismNotEnabled)?;
        if *self.mechanism.get_or_insert(mechanism) != mechanism {
            return Err(Failure::Changed("mechanism"));
        }
        self.state = SaslSessionState::FirstMessage(mechanism);
        Ok(())
    }

    /// Takes the next message of the exchange. `random` must be unpredictable.
    ///
    /// # Errors
    /// The reason for [`SaslSession::fail`].
    pub fn step(
        &mut self,
        message: &[u8],
        users: &Users,
        names: NameLimit,
        random: [u8; 24],
    ) -> Result<SaslStep, Failure> {
        match std::mem::replace(&mut self.state, SaslSessionState::Failed) {
            SaslSessionState::FirstMessage(Mechanism::Gssapi) => {
                self.state = SaslSessionState::CheckingTicket;
                Ok(SaslStep::CheckTicket)
            }
            SaslSessionState::KerberosFinal(user, mut exchange) => {
                if let Some(challenge) = exchange.step(message)? {
                    self.state = SaslSessionState::KerberosFinal(user, exchange);
                    return Ok(SaslStep::Challenge(challenge));
                }
                self.state = SaslSessionState::Verifying(Mechanism::Gssapi);
                Ok(SaslStep::Verify(Proof::Verified(Grant { user, ..Grant::default() })))
            }
            SaslSessionState::FirstMessage(mechanism) => self.first_step(mechanism, message, users, names, random),
            SaslSessionState::ScramFinal(server) => {
                let user = server.user().to_owned();
                let proof = match server.is_delegation_token() {
                    true => Proof::Delegation(user, server.proof(message)?),
                    false => {
                        Proof::Verified(Grant { user, message: server.finish(message, users)?, ..Grant::default() })
                    }
                };
                self.state = SaslSessionState::Verifying(self.mechanism.expect("an exchange has a mechanism"));
                Ok(SaslStep::Verify(proof))
            }
            SaslSessionState::Refusing(failure) => Ok(SaslStep::Acknowledged(failure)),
            _ => Err(Failure::OutOfOrder("a SaslAuthenticate request arrives without a SaslHandshake request")),
        }
    }

    fn first_step(
        &mut self,
        mechanism: Mechanism,
        message: &[u8],
        users: &Users,
        names: NameLimit,
        random: [u8; 24],
    ) -> Result<SaslStep, Failure> {
        if let Some(hash) = mechanism.scram_hash() {
            let (server, challenge) = ScramServer::start(hash, message, users, names, &scram::nonce(random))?;
            self.claim(server.user(), names)?;
            self.state = SaslSessionState::ScramFinal(Box::new(server));
            return Ok(SaslStep::Challenge(challenge));
        }
        let proof = if mechanism == Mechanism::Plain {
            let (user, password) = plain::parse(message)?;
            self.claim(user, names)?;
            Proof::Password { user: user.to_owned(), password: Zeroizing::new(password.to_owned()) }
        } else {
            let (token, acts_as) = bearer::parse(message)?;
            acts_as.map_or(Ok(()), |user| self.claim(&user, names))?;
            Proof::Token(Zeroizing::new(token.to_owned()))
        };
        self.state = SaslSessionState::Verifying(mechanism);
        Ok(SaslStep::Verify(proof))
    }

    fn claim(&mut self, user: &str, names: NameLimit) -> Result<(), Failure> {
        if !Limit::NameBytes.admits(user.len() <= names.0, "a client authenticates with a name that is too long") {
            return Err(Failure::Protocol("the user name is too long"));
        }
        self.claimed = Some(user.to_owned());
        Ok(())
    }

    /// Continues the exchange with a valid ticket, and with the answer of the replay cache for it.
    /// Returns the message for the client.
    ///
    /// # Errors
    /// The reason for [`SaslSession::fail`].
    ///
    /// # Panics
    /// If the latest step was not [`SaslStep::CheckTicket`].
    pub fn take_ticket(
        &mut self,
        ticket: AcceptedTicket,
        freshness: Result<(), KerberosError>,
        names: NameLimit,
    ) -> Result<Vec<u8>, Failure> {
        let state = std::mem::replace(&mut self.state, SaslSessionState::Failed);
        assert!(matches!(state, SaslSessionState::CheckingTicket), "only the first message has a ticket");
        self.claimed = Some(ticket.client.to_string());
        let user = freshness.and(ticket.user)?;
        check_name(&user, names)
            .map_err(|_| Failure::Protocol("the user name is longer than max.name.bytes, or is not printable"))?;
        self.state = SaslSessionState::KerberosFinal(user, Box::new(ticket.exchange));
        Ok(ticket.challenge)
    }

    /// Ends the exchange with a verified identity. Returns the principal, and the time within which
    /// the client must authenticate again: the shorter of `lifetime_max` and that of the proof.
    ///
    /// # Errors
    /// The reason for [`SaslSession::fail`].
    ///
    /// # Panics
    /// If the latest step was not [`SaslStep::Verify`].
    pub fn succeed(
        &mut self,
        grant: &Grant,
        lifetime_max: Option<Duration>,
        now: Duration,
    ) -> Result<(Principal, Option<Duration>), Failure> {
        assert!(matches!(self.state, SaslSessionState::Verifying(_)), "only a proof can be granted");
        // The id of a delegation token and a Kerberos principal are not the names of their users.
        let has_named_user = grant.delegation.is_none() && self.mechanism != Some(Mechanism::Gssapi);
        if has_named_user && *self.claimed.get_or_insert_with(|| grant.user.clone()) != grant.user {
            return Err(OTHER_IDENTITY);
        }
        let principal = Principal::user(&grant.user);
        if *self.principal.get_or_insert_with(|| principal.clone()) != principal {
            return Err(Failure::Changed("principal"));
        }
        self.delegation = grant.delegation;
        let lifetime = lifetime_max.into_iter().chain(grant.valid_for).min().map(|time| time.min(LIFETIME_MAX));
        self.state = SaslSessionState::Authenticated { expires_at: lifetime.map(|lifetime| now + lifetime) };
        Ok((principal, lifetime))
    }

    /// Ends the exchange with a failure. Returns a message that must be sent in place of the error,
    /// if the mechanism has one. The client's answer to it yields [`SaslStep::Acknowledged`].
    pub fn fail(&mut self, failure: Failure) -> Option<Vec<u8>> {
        let is_token = matches!(self.state, SaslSessionState::Verifying(Mechanism::OAuthBearer));
        self.state = if is_token { SaslSessionState::Refusing(failure) } else { SaslSessionState::Failed };
        is_token.then(|| INVALID_TOKEN.into())
    }

    /// Returns whether the latest exchange has succeeded.
    pub fn is_authenticated(&self) -> bool {
        matches!(self.state, SaslSessionState::Authenticated { .. })
    }

    /// Returns the time at which the session expires, if it is authenticated and has a limit.
    pub fn expires_at(&self) -> Option<Duration> {
        match self.state {
            SaslSessionState::Authenticated { expires_at } => expires_at,
            _ => None,
        }
    }

    /// Returns whether the connection must be closed.
    pub fn has_failed(&self) -> bool {
        matches!(self.state, SaslSessionState::Failed)
    }

    /// Returns whether the exchange has failed, and the client has not acknowledged that yet.
    pub fn is_refusing(&self) -> bool {
        matches!(self.state, SaslSessionState::Refusing(_))
    }

    /// Returns whether the next message should contain a token or a ticket, which may be large.
    pub fn awaits_token(&self) -> bool {
        matches!(self.state, SaslSessionState::FirstMessage(Mechanism::OAuthBearer | Mechanism::Gssapi))
    }

    /// Returns the delegation token with which the client has last authenticated, if it used one.
    pub fn delegation(&self) -> Option<DelegationTokenId> {
        self.delegation
    }

    /// Returns the mechanism, once a handshake has succeeded.
    pub fn mechanism(&self) -> Option<Mechanism> {
        self.mechanism
    }

    /// Returns the user that the client has named in the latest exchange. After a failure, this is
    /// any text that the client has chosen. With Kerberos, it is the principal of a valid ticket.
    pub fn presented_user(&self) -> Option<&str> {
        self.claimed.as_deref()
    }
}
