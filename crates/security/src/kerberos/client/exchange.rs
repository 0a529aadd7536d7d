//! The request and the reply that all exchanges with a KDC have in common (RFC 4120, 5.4).

use super::credential::{KerberosCredential, MessageSeed, granted_realm};
use super::refusal::{self, KdcRefusal};
use crate::kerberos::asn1::{self, DerValue};
use crate::kerberos::crypto::{EncryptionKey, EncryptionType};
use crate::kerberos::error::KerberosError;
use crate::kerberos::messages::{EncryptedData, decode_key};
use crate::kerberos::name::KerberosName;

const PROTOCOL_VERSION: i64 = 5;

/// The types of names. MIT gives referrals only for a service on a host.
const NAME_OF_USER: i32 = 1;
const NAME_OF_INSTANCE: i32 = 2;
const NAME_ON_HOST: i32 = 3;

/// The tags of a reply's encrypted part. MIT uses the second one for both exchanges.
const SEALED_PARTS: [u32; 2] = [25, 26];

/// A bounded series of requests to KDCs that ends with a ticket.
pub trait KdcExchange {
    /// Returns the next request, and the realm whose KDC must get it.
    fn request(&mut self, seed: &MessageSeed) -> (Vec<u8>, String);

    /// Takes the reply to the last request. Returns `None` if another request follows.
    ///
    /// # Errors
    /// A sentence for users.
    fn on_reply(&mut self, reply: &[u8]) -> Result<Option<KerberosCredential>, String>;
}

/// A KDC-REQ-BODY.
pub(super) struct KdcRequestBody<'a> {
    pub(super) options: u32,
    /// The client, unless a ticket names it.
    pub(super) client: Option<&'a KerberosName>,
    pub(super) service: &'a KerberosName,
    pub(super) end: i64,
    pub(super) nonce: u32,
    pub(super) etypes: [EncryptionType; 4],
}

impl KdcRequestBody<'_> {
    pub(super) fn encode(&self) -> Vec<u8> {
        asn1::fields([
            (0, asn1::flags(self.options)),
            (1, self.client.map(|client| client.encode(NAME_OF_USER)).unwrap_or_default()),
            (2, asn1::text(&self.service.realm)),
            (3, self.service.encode(granted_realm(self.service).map_or(NAME_ON_HOST, |_| NAME_OF_INSTANCE))),
            (5, asn1::time(self.end)),
            (7, asn1::integer(self.nonce.into())),
            (8, asn1::list(self.etypes.map(|etype| asn1::integer(etype.number().into())))),
        ])
    }
}

/// Returns a KDC-REQ. `proofs` has the types and the values of its pre-authentication data.
pub(super) fn encode_request(message_type: u32, proofs: &[(i32, Vec<u8>)], body: Vec<u8>) -> Vec<u8> {
    let encode =
        |(kind, value): &(i32, Vec<u8>)| asn1::fields([(1, asn1::integer((*kind).into())), (2, asn1::octets(value))]);
    let proofs = if proofs.is_empty() { Vec::new() } else { asn1::list(proofs.iter().map(encode)) };
    let fields =
        [(1, asn1::integer(PROTOCOL_VERSION)), (2, asn1::integer(message_type.into())), (3, proofs), (4, body)];
    asn1::application(message_type, &asn1::fields(fields))
}

/// The answer of a KDC.
pub(super) enum KdcReply<'a> {
    Issued(SealedCredential<'a>),
    Refused(KdcRefusal<'a>),
}

/// A KDC-REP.
pub(super) struct SealedCredential<'a> {
    client: KerberosName,
    ticket: &'a [u8],
    sealed: EncryptedData<'a>,
}

impl<'a> KdcReply<'a> {
    pub(super) fn decode(message: &'a [u8], message_type: u32) -> Result<KdcReply<'a>, KerberosError> {
        let value = DerValue::parse(message)?;
        if value.application_number() == Some(refusal::MESSAGE_TYPE) {
            return KdcRefusal::decode(message).map(KdcReply::Refused);
        }
        let fields = value.application(message_type)?;
        Ok(KdcReply::Issued(SealedCredential {
            client: KerberosName::decode(fields.required(4)?, fields.required(3)?)?,
            ticket: fields.required(5)?.raw(),
            sealed: EncryptedData::decode(fields.required(6)?)?,
        }))
    }
}

impl SealedCredential<'_> {
    /// Returns whether the reply is encrypted with a key of this type.
    pub(super) fn fits(&self, key: &EncryptionKey) -> bool {
        self.sealed.etype == key.etype().number()
    }

    /// Decrypts the reply, and checks that it answers the request of `client` with `nonce`.
    pub(super) fn open(
        &self,
        key: &EncryptionKey,
        usage: u32,
        client: &KerberosName,
        nonce: u32,
    ) -> Result<KerberosCredential, KerberosError> {
        let plain = self.sealed.open(key, usage)?;
        let value = DerValue::parse(&plain)?;
        let fields = value.application(SEALED_PARTS[0]).or_else(|_| value.application(SEALED_PARTS[1]))?;
        // Active Directory ignores the case of names.
        if fields.required(2)?.uint32()? != nonce || !self.client.eq_ignore_case(client) {
            return Err(KerberosError::Refused("the reply answers another request"));
        }
        Ok(KerberosCredential {
            client: self.client.clone(),
            service: KerberosName::decode(fields.required(10)?, fields.required(9)?)?,
            key: decode_key(fields.required(0)?)?,
            ticket: self.ticket.to_vec(),
            start: fields.optional(6).unwrap_or(fields.required(5)?).time()?,
            end: fields.required(7)?.time()?,
            renewable_until: fields.optional(8).map_or(Ok(0), |time| time.time())?,
        })
    }
}

/// Returns the sentence for a reply that is neither a ticket nor a refusal.
pub(super) fn unusable_reply(why: KerberosError) -> String {
    format!("the KDC's reply cannot be used: {why}")
}
