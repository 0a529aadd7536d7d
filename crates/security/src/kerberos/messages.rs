//! The messages between a client and a service (RFC 4120, section 5.5), and their parts.

use zeroize::Zeroizing;

use super::asn1::{self, DerFields, DerValue};
use super::crypto::{EncryptionKey, EncryptionType};
use super::error::KerberosError;
use super::name::{KerberosName, ORDINARY_NAME};

/// The key usages of the encrypted parts.
pub mod usage {
    /// The content of a ticket, under the key of the service.
    pub const TICKET: u32 = 2;
    /// An authenticator for a service, under the session key.
    pub const AUTHENTICATOR: u32 = 11;
    /// The reply of a service, under the session key.
    pub const AP_REPLY: u32 = 12;
}

/// The version of Kerberos.
pub(super) const VERSION: i64 = 5;

const AUTHENTICATOR: u32 = 2;
const AP_REQUEST: u32 = 14;
const AP_REPLY: u32 = 15;
const AP_REPLY_CONTENT: u32 = 27;

/// The option of a request by which the client asks for a reply.
const MUTUAL_REQUIRED: u32 = 1 << (31 - 2);

/// An encrypted part of a message.
#[derive(Clone, Copy)]
pub struct EncryptedData<'a> {
    /// The number of the encryption type.
    pub etype: i32,
    /// The version of the key, if it is a long-term key.
    pub version: Option<u32>,
    /// The ciphertext with its checksum.
    pub cipher: &'a [u8],
}

impl<'a> EncryptedData<'a> {
    /// Encrypts `plain`, and returns the encoded structure.
    pub fn seal(key: &EncryptionKey, version: Option<u32>, usage: u32, plain: &[u8], confounder: [u8; 16]) -> Vec<u8> {
        let cipher = asn1::octets(&key.encrypt(usage, plain, confounder));
        asn1::fields([(0, asn1::integer(key.etype().number().into())), (1, optional_number(version)), (2, cipher)])
    }

    pub(super) fn decode(value: DerValue<'a>) -> Result<Self, KerberosError> {
        let fields = value.fields()?;
        Ok(EncryptedData {
            etype: fields.required(0)?.int32()?,
            version: fields.optional(1).map(DerValue::uint32).transpose()?,
            cipher: fields.required(2)?.octets()?,
        })
    }

    pub(super) fn open(&self, key: &EncryptionKey, usage: u32) -> Result<Zeroizing<Vec<u8>>, KerberosError> {
        match EncryptionType::from_number(self.etype)? == key.etype() {
            true => key.decrypt(usage, self.cipher),
            false => Err(KerberosError::Integrity),
        }
    }
}

/// The proof that a client knows the session key of its ticket at a certain time.
#[derive(Clone)]
pub struct Authenticator {
    /// The principal of the client.
    pub client: KerberosName,
    /// The type and the bytes of a checksum over the data of the application.
    pub checksum: Option<(i32, Vec<u8>)>,
    /// The client's time in seconds since 1970.
    pub time: i64,
    /// The fraction of that time.
    pub microseconds: u32,
    /// A key that replaces the session key in later messages.
    pub subkey: Option<EncryptionKey>,
    /// The sequence number of the client's next message.
    pub sequence: Option<u32>,
}

impl Authenticator {
    /// Returns the encoding, before its encryption.
    pub fn encode(&self) -> Vec<u8> {
        let fields = asn1::fields([
            (0, asn1::integer(VERSION)),
            (1, asn1::text(&self.client.realm)),
            (2, self.client.encode(ORDINARY_NAME)),
            (3, self.checksum.as_ref().map(|(kind, bytes)| encode_typed(*kind, bytes)).unwrap_or_default()),
            (4, asn1::integer(self.microseconds.into())),
            (5, asn1::time(self.time)),
            (6, self.subkey.as_ref().map(encode_key).unwrap_or_default()),
            (7, optional_number(self.sequence)),
        ]);
        asn1::application(AUTHENTICATOR, &fields)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, KerberosError> {
        let fields = versioned(bytes, AUTHENTICATOR)?;
        Ok(Authenticator {
            client: KerberosName::decode(fields.required(2)?, fields.required(1)?)?,
            checksum: fields.optional(3).map(decode_typed).transpose()?.map(|(kind, bytes)| (kind, bytes.to_vec())),
            microseconds: fields.required(4)?.uint32()?,
            time: fields.required(5)?.time()?,
            subkey: fields.optional(6).map(decode_key).transpose()?,
            sequence: fields.optional(7).map(DerValue::uint32).transpose()?,
        })
    }
}

/// The request with which a client presents its ticket: `AP-REQ`.
pub struct ApRequest<'a> {
    /// Whether the service must prove its identity with an [`ApReply`].
    pub is_mutual: bool,
    /// The encoded ticket.
    pub ticket: &'a [u8],
    /// The encoded [`EncryptedData`] with the [`Authenticator`].
    pub authenticator: &'a [u8],
}

impl<'a> ApRequest<'a> {
    /// Returns the encoding.
    pub fn encode(&self) -> Vec<u8> {
        let fields = asn1::fields([
            (0, asn1::integer(VERSION)),
            (1, asn1::integer(AP_REQUEST.into())),
            (2, asn1::flags(if self.is_mutual { MUTUAL_REQUIRED } else { 0 })),
            (3, self.ticket.to_vec()),
            (4, self.authenticator.to_vec()),
        ]);
        asn1::application(AP_REQUEST, &fields)
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Result<Self, KerberosError> {
        let fields = versioned(bytes, AP_REQUEST)?;
        Ok(ApRequest {
            is_mutual: fields.required(2)?.flags()? & MUTUAL_REQUIRED != 0,
            ticket: fields.required(3)?.raw(),
            authenticator: fields.required(4)?.raw(),
        })
    }
}

/// The proof that a service has decrypted a ticket: `AP-REP`.
pub struct ApReply {
    /// The time of the authenticator, in seconds since 1970.
    pub time: i64,
    /// The fraction of that time.
    pub microseconds: u32,
    /// A key that replaces the session key and the client's subkey in later messages.
    pub subkey: Option<EncryptionKey>,
    /// The sequence number of the service's next message.
    pub sequence: Option<u32>,
}

impl ApReply {
    /// Decrypts a reply.
    ///
    /// # Errors
    /// The reply is malformed, or was made with another key.
    pub fn open(bytes: &[u8], session_key: &EncryptionKey) -> Result<Self, KerberosError> {
        let encrypted = EncryptedData::decode(versioned(bytes, AP_REPLY)?.required(2)?)?;
        let plain = encrypted.open(session_key, usage::AP_REPLY)?;
        let fields = DerValue::parse(&plain)?.application(AP_REPLY_CONTENT)?;
        Ok(ApReply {
            time: fields.required(0)?.time()?,
            microseconds: fields.required(1)?.uint32()?,
            subkey: fields.optional(2).map(decode_key).transpose()?,
            sequence: fields.optional(3).map(DerValue::uint32).transpose()?,
        })
    }

    pub(super) fn seal(&self, session_key: &EncryptionKey, confounder: [u8; 16]) -> Vec<u8> {
        let content = asn1::fields([
            (0, asn1::time(self.time)),
            (1, asn1::integer(self.microseconds.into())),
            (2, self.subkey.as_ref().map(encode_key).unwrap_or_default()),
            (3, optional_number(self.sequence)),
        ]);
        let plain = asn1::application(AP_REPLY_CONTENT, &content);
        let encrypted = EncryptedData::seal(session_key, None, usage::AP_REPLY, &plain, confounder);
        let fields = asn1::fields([(0, asn1::integer(VERSION)), (1, asn1::integer(AP_REPLY.into())), (2, encrypted)]);
        asn1::application(AP_REPLY, &fields)
    }
}

/// Returns the fields of a structure of the type `number`, whose field 0 must be [`VERSION`].
pub(super) fn versioned(bytes: &[u8], number: u32) -> Result<DerFields<'_>, KerberosError> {
    let fields = DerValue::parse(bytes)?.application(number)?;
    if i64::from(fields.required(0)?.int32()?) == VERSION { Ok(fields) } else { Err(KerberosError::Malformed) }
}

pub(super) fn decode_key(value: DerValue<'_>) -> Result<EncryptionKey, KerberosError> {
    let (etype, bytes) = decode_typed(value)?;
    EncryptionKey::new(EncryptionType::from_number(etype)?, bytes)
}

pub(super) fn encode_key(key: &EncryptionKey) -> Vec<u8> {
    encode_typed(key.etype().number(), key.bytes())
}

/// Reads a pair of a type and bytes, the form of keys and checksums.
fn decode_typed(value: DerValue<'_>) -> Result<(i32, &[u8]), KerberosError> {
    let fields = value.fields()?;
    Ok((fields.required(0)?.int32()?, fields.required(1)?.octets()?))
}

pub(super) fn encode_typed(kind: i32, bytes: &[u8]) -> Vec<u8> {
    asn1::fields([(0, asn1::integer(kind.into())), (1, asn1::octets(bytes))])
}

fn optional_number(number: Option<u32>) -> Vec<u8> {
    number.map(|number| asn1::integer(number.into())).unwrap_or_default()
}
