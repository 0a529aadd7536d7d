//! Both sides of a SCRAM exchange (RFC 5802).
//!
//! ```text
//! client-first   n,,n=USER,r=CLIENT_NONCE
//! server-first   r=NONCE,s=SALT,i=ITERATIONS      NONCE begins with CLIENT_NONCE
//! client-final   c=biws,r=NONCE,p=PROOF
//! server-final   v=SIGNATURE
//! ```
//!
//! The proof and the signature cover the *transcript*: the first three messages, without the header
//! and the proof. As in Kafka, names and passwords are not normalized (SASLprep).
//!
//! With the extension `tokenauth=true` in client-first, USER is the id of a delegation token.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use subtle::ConstantTimeEq;

use super::failure::{ClientFailure, Failure};
use super::gs2::{self, FirstMessage, OTHER_IDENTITY};
use crate::capacity::NameLimit;
use crate::delegation::{self, TOKEN_ITERATIONS};
use crate::users::{Credential, ITERATIONS, ScramHash, Users};

/// The length of the client's first message beyond its names, in bytes. The broker keeps the
/// message during the exchange. Escaping can triple a name, which may appear twice.
const FIRST_BYTES_EXTRA: usize = 518;

/// The header `n,,` in base 64.
const PLAIN_HEADER: &str = "biws";

/// The extension with which a client presents a delegation token.
const TOKEN_EXTENSION: &str = "tokenauth=true";

const MALFORMED: Failure = Failure::Protocol("a SCRAM message is malformed");

/// The broker's side, after its first message.
#[derive(Clone)]
pub(super) struct ScramServer {
    hash: ScramHash,
    user: String,
    is_delegation_token: bool,
    /// The header of the client's first message, in base 64.
    header: String,
    client_nonce: String,
    nonce: String,
    transcript: String,
}

impl ScramServer {
    /// Answers the client's first message. `own_nonce` must be unpredictable.
    pub(super) fn start(
        hash: ScramHash,
        message: &[u8],
        users: &Users,
        names: NameLimit,
        own_nonce: &str,
    ) -> Result<(ScramServer, Vec<u8>), Failure> {
        let fits = message.len() <= 6 * names.0 + FIRST_BYTES_EXTRA;
        if !ailurus_rt::Limit::NameBytes.admits(fits, "the first SCRAM message is too long") {
            return Err(MALFORMED);
        }
        let FirstMessage { header, acts_as, body } = FirstMessage::parse(message)?;
        let mut fields = body.split(',');
        let user = field(&mut fields, "n=").and_then(gs2::unescape).filter(|user| !user.is_empty()).ok_or(MALFORMED)?;
        let client_nonce = field(&mut fields, "r=").filter(|nonce| !nonce.is_empty()).ok_or(MALFORMED)?.to_owned();
        let is_delegation_token = fields.any(|extension| extension.eq_ignore_ascii_case(TOKEN_EXTENSION));
        if acts_as.is_some_and(|other| other != user) {
            return Err(OTHER_IDENTITY);
        }
        let credential = match is_delegation_token {
            true => Credential::unmatched(hash, TOKEN_ITERATIONS, delegation::salt(&user)),
            false => users.credential_or_decoy(&user, hash).0,
        };
        let nonce = format!("{client_nonce}{own_nonce}");
        let answer = format!("r={nonce},s={},i={}", STANDARD.encode(&credential.salt), credential.iterations);
        let (header, transcript) = (STANDARD.encode(header), format!("{body},{answer}"));
        Ok((
            ScramServer { hash, user, is_delegation_token, header, client_nonce, nonce, transcript },
            answer.into_bytes(),
        ))
    }

    pub(super) fn user(&self) -> &str {
        &self.user
    }

    pub(super) fn is_delegation_token(&self) -> bool {
        self.is_delegation_token
    }

    /// Verifies the client's final message, and returns the broker's. The credential is looked up
    /// again, so that a client cannot outlast its removal in the middle of an exchange.
    pub(super) fn finish(&self, message: &[u8], users: &Users) -> Result<Vec<u8>, Failure> {
        let proof = self.proof(message)?;
        let (credential, is_real) = users.credential_or_decoy(&self.user, self.hash);
        let answer = proof.answer(&credential);
        if is_real { answer.ok_or(Failure::WrongPassword) } else { Err(Failure::UnknownUser) }
    }

    /// Reads the client's final message.
    pub(super) fn proof(&self, message: &[u8]) -> Result<ScramProof, Failure> {
        let (signed, proof) = str::from_utf8(message).ok().and_then(|text| text.rsplit_once(",p=")).ok_or(MALFORMED)?;
        let proof =
            STANDARD.decode(proof).ok().filter(|proof| proof.len() == self.hash.output_bytes()).ok_or(MALFORMED)?;
        self.check_repeated(signed)?;
        Ok(ScramProof { hash: self.hash, transcript: format!("{},{signed}", self.transcript), proof })
    }

    /// Checks the header and the nonce that the final message repeats.
    fn check_repeated(&self, signed: &str) -> Result<(), Failure> {
        let mut fields = signed.split(',');
        let (header, nonce) = field(&mut fields, "c=").zip(field(&mut fields, "r=")).ok_or(MALFORMED)?;
        // Kafka does not compare the header, and some clients repeat `n,,` whatever they have sent.
        if header != self.header && header != PLAIN_HEADER {
            return Err(MALFORMED);
        }
        // librdkafka before 2.6.1 puts its own nonce in front of the whole nonce once more.
        match nonce == self.nonce || nonce.strip_prefix(&self.client_nonce) == Some(&self.nonce) {
            true => Ok(()),
            false => Err(Failure::Protocol("the SCRAM nonce is not that of this exchange")),
        }
    }
}

/// The proof in a client's final message, which is not verified yet.
pub struct ScramProof {
    pub(super) hash: ScramHash,
    transcript: String,
    proof: Vec<u8>,
}

impl ScramProof {
    /// Returns the broker's final message if the proof matches `credential`.
    pub(super) fn answer(&self, credential: &Credential) -> Option<Vec<u8>> {
        let signature = self.hash.sign(&credential.stored_key, self.transcript.as_bytes());
        credential.accepts(&xor(&self.proof, signature.as_ref())).then(|| server_final(credential, &self.transcript))
    }
}

/// The client's side, after its first message.
pub(super) struct ScramClient {
    hash: ScramHash,
    nonce: String,
    transcript: String,
}

impl ScramClient {
    pub(super) fn start(hash: ScramHash, user: &str, nonce: &str, is_delegation_token: bool) -> (ScramClient, Vec<u8>) {
        let mut transcript = format!("n={},r={nonce}", gs2::escape(user));
        if is_delegation_token {
            transcript.extend([",", TOKEN_EXTENSION]);
        }
        let message = format!("n,,{transcript}").into_bytes();
        (ScramClient { hash, nonce: nonce.to_owned(), transcript }, message)
    }

    /// Returns the client's final message, and the final message that the broker must send.
    pub(super) fn prove(&self, message: &[u8], password: &str) -> Result<(Vec<u8>, Vec<u8>), ClientFailure> {
        let text = str::from_utf8(message).map_err(|_| ClientFailure::Malformed)?;
        let (nonce, salt, iterations) = self.parse_first(text).ok_or(ClientFailure::Malformed)?;
        if !ITERATIONS.contains(&iterations) {
            return Err(ClientFailure::Iterations(iterations));
        }
        let salted = self.hash.salt_password(password, &salt, iterations);
        let credential = Credential::new(self.hash, iterations, &salt, &salted);
        let signed = format!("c={PLAIN_HEADER},r={nonce}");
        let transcript = format!("{},{text},{signed}", self.transcript);
        let signature = self.hash.sign(&credential.stored_key, transcript.as_bytes());
        let proof = STANDARD.encode(xor(self.hash.client_key(&salted).as_ref(), signature.as_ref()));
        Ok((format!("{signed},p={proof}").into_bytes(), server_final(&credential, &transcript)))
    }

    fn parse_first<'a>(&self, text: &'a str) -> Option<(&'a str, Vec<u8>, u32)> {
        let mut fields = text.split(',');
        let nonce = field(&mut fields, "r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = STANDARD.decode(field(&mut fields, "s=")?).ok()?;
        Some((nonce, salt, field(&mut fields, "i=")?.parse().ok()?))
    }
}

/// Compares the broker's final message, without its extensions, with the expected one.
pub(super) fn check_final(message: &[u8], expected: &[u8]) -> Result<(), ClientFailure> {
    let signature = message.split(|byte| *byte == b',').next().unwrap_or_default();
    if signature.ct_eq(expected).into() { Ok(()) } else { Err(ClientFailure::WrongSignature) }
}

/// Converts random bytes to a nonce.
pub(super) fn nonce(random: [u8; 24]) -> String {
    URL_SAFE_NO_PAD.encode(random)
}

fn server_final(credential: &Credential, transcript: &str) -> Vec<u8> {
    let signature = credential.hash.sign(&credential.server_key, transcript.as_bytes());
    format!("v={}", STANDARD.encode(signature)).into_bytes()
}

/// Returns the value of the next field, which must begin with `key`.
fn field<'a>(fields: &mut impl Iterator<Item = &'a str>, key: &str) -> Option<&'a str> {
    fields.next()?.strip_prefix(key)
}

fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(left, right)| left ^ right).collect()
}
