//! The client's side of the SASL mechanism GSSAPI (RFC 4752).
//!
//! ```text
//! client: ticket and authenticator     broker: proof that it has read both
//! client: nothing                      broker: its security layers, signed
//! client: "no layer", signed           broker: nothing
//! ```

use super::credential::{KerberosCredential, MessageSeed};
use crate::kerberos::crypto::EncryptionKey;
use crate::kerberos::error::KerberosError;
use crate::kerberos::gss::{self, GssSide, GssTokenKind, NO_SECURITY_LAYER, WrapKey};
use crate::kerberos::messages::{ApReply, Authenticator, usage};

/// One login with a service ticket.
pub(crate) struct GssInitiator {
    awaited: AcceptorMessage,
    session_key: EncryptionKey,
    wrap_key: WrapKey,
    /// The seconds and microseconds of the authenticator, which the broker must repeat.
    time: (i64, u32),
    sequence: u32,
}

enum AcceptorMessage {
    Proof,
    Layers,
    Outcome,
}

impl GssInitiator {
    /// Begins a login, and returns its first message.
    pub(crate) fn start(credential: &KerberosCredential, seed: &MessageSeed) -> (GssInitiator, Vec<u8>) {
        let (subkey, sequence) = (EncryptionKey::from_random(credential.key.etype(), seed.key()), seed.nonce());
        let authenticator = Authenticator {
            subkey: Some(subkey.clone()),
            sequence: Some(sequence),
            ..credential.authenticator(gss::request_checksum(true), seed)
        };
        let initiator = GssInitiator {
            awaited: AcceptorMessage::Proof,
            session_key: credential.key.clone(),
            wrap_key: WrapKey { key: subkey, is_acceptor_subkey: false },
            time: (authenticator.time, authenticator.microseconds),
            sequence,
        };
        let request = credential.present(&authenticator, usage::AUTHENTICATOR, true, seed);
        (initiator, gss::frame(GssTokenKind::Request, &request))
    }

    /// Takes the broker's next message. Returns the answer, or `None` after the last message.
    pub(crate) fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, KerberosError> {
        match self.awaited {
            AcceptorMessage::Proof => self.check_proof(message).map(|()| Some(Vec::new())),
            AcceptorMessage::Layers => self.choose_layer(message).map(Some),
            AcceptorMessage::Outcome if message.is_empty() => Ok(None),
            AcceptorMessage::Outcome => Err(KerberosError::Malformed),
        }
    }

    fn check_proof(&mut self, message: &[u8]) -> Result<(), KerberosError> {
        let reply = match gss::unframe(message)? {
            (GssTokenKind::Reply, reply) => ApReply::open(reply, &self.session_key)?,
            (GssTokenKind::Error, _) => return Err(KerberosError::Refused("the broker refuses the ticket")),
            (GssTokenKind::Request, _) => return Err(KerberosError::Malformed),
        };
        if (reply.time, reply.microseconds) != self.time {
            return Err(KerberosError::Refused("the reply belongs to another login"));
        }
        if let Some(key) = reply.subkey {
            self.wrap_key = WrapKey { key, is_acceptor_subkey: true };
        }
        self.awaited = AcceptorMessage::Layers;
        Ok(())
    }

    fn choose_layer(&mut self, message: &[u8]) -> Result<Vec<u8>, KerberosError> {
        let [layers, _, _, _] = self.wrap_key.open(GssSide::Acceptor, message)?[..] else {
            return Err(KerberosError::Malformed);
        };
        if layers & NO_SECURITY_LAYER[0] == 0 {
            return Err(KerberosError::Refused("the broker demands a security layer, which Kafka's protocol lacks"));
        }
        self.awaited = AcceptorMessage::Outcome;
        Ok(self.wrap_key.wrap(GssSide::Initiator, self.sequence, &NO_SECURITY_LAYER))
    }
}
