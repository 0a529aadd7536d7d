//! The tokens in which GSS-API carries Kerberos (RFC 4121).
//!
//! ```text
//! context token = [APPLICATION 0] { OID of Kerberos | kind u16 | message }
//! wrap token    = 5 | 4 | flags | 0xff | EC u16 | RRC u16 | sequence u64 | body
//! signed body   = payload | checksum, EC bytes
//! sealed body   = encrypted (payload | filler, EC bytes | header)
//! ```
//! The body is rotated to the right by RRC bytes.

use super::asn1::{self, DerValue};
use super::crypto::EncryptionKey;
use super::error::KerberosError::{self, Integrity, Malformed};

/// The first byte of a context token.
pub const CONTEXT_TOKEN_TAG: u8 = 0x60;

/// The offer or choice in SASL that later messages are not wrapped (RFC 4752): the bit of this
/// layer, and a buffer size of 0.
pub const NO_SECURITY_LAYER: [u8; 4] = [1, 0, 0, 0];

/// The encoding of the object identifier 1.2.840.113554.1.2.2.
const KERBEROS_OID: [u8; 11] = [0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 0x01, 0x02, 0x02];

/// The type of the "checksum" in an authenticator that has the flags of GSS-API.
const FLAGS_CHECKSUM: i32 = 0x8003;
const BINDINGS_BYTES: usize = 16;
const MUTUAL_FLAG: u32 = 2;
const SEQUENCE_FLAG: u32 = 8;
const INTEGRITY_FLAG: u32 = 32;

const HEADER_BYTES: usize = 16;
const SENT_BY_ACCEPTOR: u8 = 1;
const SEALED: u8 = 2;
const ACCEPTOR_SUBKEY: u8 = 4;

/// The kind of message in a context token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GssTokenKind {
    /// `AP-REQ`.
    Request = 1,
    /// `AP-REP`.
    Reply = 2,
    /// `KRB-ERROR`.
    Error = 3,
}

/// Returns the context token with this message.
pub fn frame(kind: GssTokenKind, message: &[u8]) -> Vec<u8> {
    asn1::application(0, &[&KERBEROS_OID[..], &[kind as u8, 0], message].concat())
}

/// Returns the message in a context token.
///
/// # Errors
/// The token is malformed, or belongs to another mechanism.
pub fn unframe(token: &[u8]) -> Result<(GssTokenKind, &[u8]), KerberosError> {
    match DerValue::parse(token)?.application_content(0)?.strip_prefix(&KERBEROS_OID) {
        Some([1, 0, message @ ..]) => Ok((GssTokenKind::Request, message)),
        Some([2, 0, message @ ..]) => Ok((GssTokenKind::Reply, message)),
        Some([3, 0, message @ ..]) => Ok((GssTokenKind::Error, message)),
        Some(_) => Err(Malformed),
        None => Err(KerberosError::Refused("the token is not for Kerberos 5, but for a mechanism such as SPNEGO")),
    }
}

/// Returns the checksum for the authenticator of a client, without channel bindings.
pub fn request_checksum(is_mutual: bool) -> (i32, Vec<u8>) {
    let flags = INTEGRITY_FLAG | if is_mutual { MUTUAL_FLAG | SEQUENCE_FLAG } else { 0 };
    (FLAGS_CHECKSUM, [&(BINDINGS_BYTES as u32).to_le_bytes()[..], &[0; BINDINGS_BYTES], &flags.to_le_bytes()].concat())
}

/// Returns whether the checksum of an authenticator asks for mutual authentication. Credentials
/// that the client delegates follow the flags, and are not read.
pub(super) fn asks_for_reply(checksum: Option<&(i32, Vec<u8>)>) -> Result<bool, KerberosError> {
    let Some((FLAGS_CHECKSUM, bytes)) = checksum else {
        return Err(KerberosError::Refused("the authenticator was not made for GSS-API"));
    };
    let bindings = bytes.strip_prefix(&(BINDINGS_BYTES as u32).to_le_bytes());
    let flags = bindings.and_then(|bytes| bytes.get(BINDINGS_BYTES..)?.first_chunk()).ok_or(Malformed)?;
    Ok(u32::from_le_bytes(*flags) & MUTUAL_FLAG != 0)
}

/// A party of an exchange. The discriminant is the key usage of its wrap tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GssSide {
    /// The client.
    Initiator = 24,
    /// The service.
    Acceptor = 22,
}

/// The key of the wrap tokens of one exchange.
#[derive(Clone)]
pub struct WrapKey {
    /// The subkey of the acceptor, or else that of the initiator, or else the session key.
    pub key: EncryptionKey,
    /// Whether the acceptor has chosen the key.
    pub is_acceptor_subkey: bool,
}

impl WrapKey {
    /// Returns a token in which `payload` is signed, but not encrypted.
    pub fn wrap(&self, sender: GssSide, sequence: u32, payload: &[u8]) -> Vec<u8> {
        let mut header = [[5, 4, self.flags(sender), 0xff, 0, 0, 0, 0], u64::from(sequence).to_be_bytes()].concat();
        let checksum = self.key.checksum(sender as u32, &[payload, &header].concat());
        header[4..6].copy_from_slice(&(checksum.len() as u16).to_be_bytes());
        [&header, payload, &checksum].concat()
    }

    /// Verifies a signed or sealed token, and returns its payload. The sequence number is not
    /// compared: each side sends only one token, and the clients for Go always write 0.
    ///
    /// # Errors
    /// The token is malformed, was changed, or was made with another key or by the other side.
    pub fn open(&self, sender: GssSide, token: &[u8]) -> Result<Vec<u8>, KerberosError> {
        let Some((&(mut header @ [5, 4, flags, 0xff, ..]), body @ [_, ..])) = token.split_first_chunk::<HEADER_BYTES>()
        else {
            return Err(Malformed);
        };
        if flags & (SENT_BY_ACCEPTOR | ACCEPTOR_SUBKEY) != self.flags(sender) {
            return Err(Integrity);
        }
        let [extra, rotation] = [4, 6].map(|at| usize::from(u16::from_be_bytes([header[at], header[at + 1]])));
        let (end, start) = body.split_at(rotation % body.len());
        let body = [start, end].concat();
        if flags & SEALED == 0 {
            header[4..8].fill(0);
            let (payload, checksum) = split_end(&body, extra)?;
            self.key.verify_checksum(sender as u32, &[payload, &header].concat(), checksum)?;
            return Ok(payload.to_vec());
        }
        header[6..8].fill(0);
        let plain = self.key.decrypt(sender as u32, &body)?;
        Ok(split_end(plain.strip_suffix(&header).ok_or(Integrity)?, extra)?.0.to_vec())
    }

    fn flags(&self, sender: GssSide) -> u8 {
        let direction = if sender == GssSide::Acceptor { SENT_BY_ACCEPTOR } else { 0 };
        direction | if self.is_acceptor_subkey { ACCEPTOR_SUBKEY } else { 0 }
    }
}

/// Splits the last `count` bytes off.
fn split_end(bytes: &[u8], count: usize) -> Result<(&[u8], &[u8]), KerberosError> {
    Ok(bytes.split_at(bytes.len().checked_sub(count).ok_or(Malformed)?))
}
