//! The client's side of all mechanisms.

use std::fmt;

use zeroize::Zeroizing;

use super::failure::ClientFailure;
use super::mechanism::Mechanism;
use super::scram::{self, ScramClient};
use super::{bearer, plain};
use crate::kerberos::client::{GssInitiator, KerberosCredential, MessageSeed};

/// The mechanism and the secret with which a client authenticates.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    mechanism: Mechanism,
    user: String,
    /// The password or the token.
    secret: Zeroizing<String>,
    is_delegation_token: bool,
    /// The extensions of OAUTHBEARER (KIP-342).
    extensions: Vec<(String, String)>,
}

impl Login {
    /// Creates a login with a password. With OAUTHBEARER, the password is the token.
    pub fn password(mechanism: Mechanism, user: &str, password: &str) -> Login {
        let (user, secret) = (user.to_owned(), Zeroizing::new(password.to_owned()));
        Login { mechanism, user, secret, is_delegation_token: false, extensions: Vec::new() }
    }

    /// Creates a login with a delegation token, for a mechanism of SCRAM. `hmac` is in base64.
    pub fn delegation_token(mechanism: Mechanism, id: &str, hmac: &str) -> Login {
        Login { is_delegation_token: true, ..Login::password(mechanism, id, hmac) }
    }

    /// Creates a login with OAUTHBEARER.
    pub fn token(token: &str) -> Login {
        Login::password(Mechanism::OAuthBearer, "", token)
    }

    /// Returns this login with another password or token.
    pub fn with_secret(&self, secret: &str) -> Login {
        Login { secret: Zeroizing::new(secret.to_owned()), ..self.clone() }
    }

    /// Returns this login with extensions of OAUTHBEARER, or the reason why they cannot be sent.
    pub(crate) fn with_extensions(self, extensions: Vec<(String, String)>) -> Result<Login, String> {
        match extensions.iter().all(|(name, value)| bearer::is_extension(name, value)) {
            true => Ok(Login { extensions, ..self }),
            false => Err("an extension needs a name of letters that is not `auth`, and a value in ASCII".to_owned()),
        }
    }

    /// Returns the user, and the password or the token.
    pub fn expose(&self) -> (&str, &str) {
        (&self.user, &self.secret)
    }

    /// Returns whether the user name is the id of a delegation token.
    pub fn is_delegation_token(&self) -> bool {
        self.is_delegation_token
    }

    /// Returns the mechanism.
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("mechanism", &self.mechanism).field("user", &self.user).finish_non_exhaustive()
    }
}

/// The client's side of one exchange.
pub struct ClientExchange(Awaiting);

/// The message of the broker that the client waits for.
enum Awaiting {
    PlainOutcome,
    BearerOutcome,
    ScramFirst(ScramClient, Zeroizing<String>),
    /// The final message, which must be this one.
    ScramFinal(Vec<u8>),
    Gssapi(Box<GssInitiator>),
    Nothing,
}

impl ClientExchange {
    /// Begins an exchange, and returns the first message. `random` must be unpredictable.
    /// GSSAPI needs [`ClientExchange::with_ticket`] instead.
    pub fn start(login: &Login, random: [u8; 24]) -> (ClientExchange, Vec<u8>) {
        let (awaiting, message) = match login.mechanism.scram_hash() {
            Some(hash) => {
                let (client, message) =
                    ScramClient::start(hash, &login.user, &scram::nonce(random), login.is_delegation_token);
                (Awaiting::ScramFirst(client, login.secret.clone()), message)
            }
            None if login.mechanism == Mechanism::Plain => {
                (Awaiting::PlainOutcome, plain::message(&login.user, &login.secret))
            }
            None => (Awaiting::BearerOutcome, bearer::message(&login.secret, &login.extensions)),
        };
        (ClientExchange(awaiting), message)
    }

    /// Begins an exchange of GSSAPI, and returns the first message.
    pub fn with_ticket(ticket: &KerberosCredential, seed: &MessageSeed) -> (ClientExchange, Vec<u8>) {
        let (initiator, message) = GssInitiator::start(ticket, seed);
        (ClientExchange(Awaiting::Gssapi(Box::new(initiator))), message)
    }

    /// Takes the broker's next message. Returns the answer, or `None` if the client is
    /// authenticated. One step of SCRAM takes milliseconds.
    ///
    /// # Errors
    /// [`ClientFailure`].
    pub fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, ClientFailure> {
        match std::mem::replace(&mut self.0, Awaiting::Nothing) {
            Awaiting::PlainOutcome | Awaiting::BearerOutcome if message.is_empty() => Ok(None),
            Awaiting::BearerOutcome => Ok(Some(bearer::ACKNOWLEDGEMENT.to_vec())),
            Awaiting::ScramFirst(client, password) => {
                let (answer, expected) = client.prove(message, &password)?;
                self.0 = Awaiting::ScramFinal(expected);
                Ok(Some(answer))
            }
            Awaiting::ScramFinal(expected) => scram::check_final(message, &expected).map(|()| None),
            Awaiting::Gssapi(mut initiator) => {
                let answer = initiator.step(message).map_err(ClientFailure::Kerberos)?;
                Ok(answer.inspect(|_| self.0 = Awaiting::Gssapi(initiator)))
            }
            Awaiting::PlainOutcome | Awaiting::Nothing => Err(ClientFailure::Malformed),
        }
    }
}
