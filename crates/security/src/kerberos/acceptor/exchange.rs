//! The messages of SASL that follow a valid ticket (RFC 4752).
//!
//! ```text
//! client                                   broker
//!    ticket and authenticator  ---------->
//!                              <----------  reply                 } only with mutual
//!    empty message             ---------->                        } authentication
//!                              <----------  wrapped offer of security layers
//!    wrapped choice, authorization id --->
//! ```

use crate::kerberos::crypto::EncryptionKey;
use crate::kerberos::error::KerberosError::{self, Refused};
use crate::kerberos::gss::{self, GssSide, GssTokenKind, NO_SECURITY_LAYER, WrapKey};
use crate::kerberos::messages::{ApReply, Authenticator};

/// The sequence number of the offer after a reply. A constant is enough, because the key is new.
const FIRST_SEQUENCE: u32 = 1;

/// The state of a login whose ticket is valid.
#[derive(Clone)]
pub struct AcceptorExchange {
    key: WrapKey,
    has_offered: bool,
}

impl AcceptorExchange {
    /// Returns the state and the reply. The reply has a new key, so a recording of this exchange is
    /// useless even at a broker whose replay cache lacks it.
    pub(super) fn with_reply(session_key: &EncryptionKey, client: &Authenticator, random: [u8; 48]) -> (Self, Vec<u8>) {
        let (secret, confounder) = (std::array::from_fn(|at| random[at]), std::array::from_fn(|at| random[32 + at]));
        let key = EncryptionKey::from_random(client.subkey.as_ref().unwrap_or(session_key).etype(), secret);
        let (time, microseconds) = (client.time, client.microseconds);
        let reply = ApReply { time, microseconds, subkey: Some(key.clone()), sequence: Some(FIRST_SEQUENCE) };
        let exchange = AcceptorExchange { key: WrapKey { key, is_acceptor_subkey: true }, has_offered: false };
        (exchange, gss::frame(GssTokenKind::Reply, &reply.seal(session_key, confounder)))
    }

    /// Returns the state and the offer. MIT and Java expect their own sequence number in it.
    pub(super) fn without_reply(session_key: &EncryptionKey, client: &Authenticator) -> (Self, Vec<u8>) {
        let key = WrapKey { key: client.subkey.as_ref().unwrap_or(session_key).clone(), is_acceptor_subkey: false };
        let offer = key.wrap(GssSide::Acceptor, client.sequence.unwrap_or(0), &NO_SECURITY_LAYER);
        (AcceptorExchange { key, has_offered: true }, offer)
    }

    /// Takes the client's next message. Returns the answer, or `None` if the login is complete.
    ///
    /// As in Kafka, the authorization id has no effect: the client always acts as the principal of
    /// its ticket. Clients write unrelated names there, so another name is no error.
    ///
    /// # Errors
    /// The message is not the expected one.
    pub fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, KerberosError> {
        if !std::mem::replace(&mut self.has_offered, true) {
            return match message {
                [] => Ok(Some(self.key.wrap(GssSide::Acceptor, FIRST_SEQUENCE, &NO_SECURITY_LAYER))),
                _ => Err(Refused("the client has not accepted the broker's proof of its identity")),
            };
        }
        match self.key.open(GssSide::Initiator, message)?[..] {
            [layer, _, _, _, ..] if layer == NO_SECURITY_LAYER[0] => Ok(None),
            [_, _, _, _, ..] => Err(Refused("the client asks for a security layer of SASL; use SASL_SSL instead")),
            _ => Err(KerberosError::Malformed),
        }
    }
}
