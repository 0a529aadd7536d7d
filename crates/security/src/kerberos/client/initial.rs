//! Obtains a ticket-granting ticket with a keytab: the AS exchange (RFC 4120, 3.1).
//!
//! The first request has no pre-authentication. If the KDC demands it, the second request has a
//! timestamp under the newest key. No other key is tried, because failures can lock the account.

use std::cmp::Reverse;

use super::credential::{KerberosCredential, MessageSeed, granting_service};
use super::exchange::{KdcExchange, KdcReply, KdcRequestBody, SealedCredential, encode_request, unusable_reply};
use super::refusal::{PREAUTHENTICATION_FAILED, PREAUTHENTICATION_REQUIRED};
use crate::kerberos::asn1::{self, DerValue};
use crate::kerberos::crypto::{EncryptionKey, EncryptionType};
use crate::kerberos::error::KerberosError;
use crate::kerberos::keytab::Keytab;
use crate::kerberos::messages::EncryptedData;
use crate::kerberos::name::KerberosName;

const AS_REQUEST: u32 = 10;
const AS_REPLY: u32 = 11;

/// The types of pre-authentication data.
const ENCRYPTED_TIMESTAMP: i32 = 2;
const KEY_TYPES: i32 = 19;
const COOKIE: i32 = 133;

const TIMESTAMP_USAGE: u32 = 1;
const REPLY_USAGE: u32 = 3;

/// The requested lifetime in seconds. The KDC may shorten it.
const LIFETIME_SECONDS: i64 = 24 * 3600;

/// The exchange that turns a keytab into a ticket-granting ticket.
pub struct InitialExchange {
    client: KerberosName,
    /// The client's keys, the newest and strongest first.
    keys: Vec<EncryptionKey>,
    /// The key for the timestamp, once the KDC has demanded pre-authentication.
    proving_key: Option<EncryptionKey>,
    /// State of the KDC that the next request must repeat (RFC 6113).
    cookie: Option<Vec<u8>>,
    nonce: u32,
    has_wrong_key: bool,
}

impl InitialExchange {
    /// Begins the exchange for `client`, or else for the first principal of the keytab.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the keytab.
    pub fn new(keytab: &Keytab, client: Option<&KerberosName>) -> Result<InitialExchange, String> {
        let first = keytab.entries.first().map(|entry| &entry.name).or(keytab.unusable.first().map(|(name, _)| name));
        let first = first.ok_or("has no keys")?;
        let client = client.unwrap_or(first).clone();
        let mut entries = Vec::from_iter(keytab.entries.iter().filter(|entry| entry.name == client));
        if entries.is_empty() {
            return Err(match keytab.unusable.iter().find(|(name, _)| *name == client) {
                Some((_, why)) => format!("has no AES key of {client}: {why}"),
                None => format!("has no key of {client}; its first principal is {first}"),
            });
        }
        let rank = |key: &EncryptionKey| EncryptionType::ALL.iter().position(|etype| *etype == key.etype());
        entries.sort_by_key(|entry| (Reverse(entry.version), rank(&entry.key)));
        let keys = entries.into_iter().map(|entry| entry.key.clone()).collect();
        Ok(InitialExchange { client, keys, proving_key: None, cookie: None, nonce: 0, has_wrong_key: false })
    }

    /// Returns whether pre-authentication has failed, which counts towards a lock of the account.
    pub fn has_wrong_key(&self) -> bool {
        self.has_wrong_key
    }

    fn service(&self) -> KerberosName {
        granting_service(&self.client.realm, &self.client.realm)
    }

    /// Reads the KDC's demand for pre-authentication. Returns the types of keys that it lists.
    fn read_hints(&mut self, hints: &[u8]) -> Result<Vec<i32>, KerberosError> {
        let mut etypes = Vec::new();
        for hint in DerValue::parse(hints)?.items()? {
            let hint = hint?.fields()?;
            match (hint.required(1)?.int32()?, hint.required(2)?.octets()?) {
                (COOKIE, cookie) => self.cookie = Some(cookie.to_vec()),
                (KEY_TYPES, entries) => {
                    for entry in DerValue::parse(entries)?.items()? {
                        etypes.push(entry?.fields()?.required(0)?.int32()?);
                    }
                }
                _ => {}
            }
        }
        Ok(etypes)
    }

    fn choose_key(&mut self, hints: Option<&[u8]>) -> Result<(), String> {
        let etypes = hints.map_or(Ok(Vec::new()), |hints| self.read_hints(hints)).map_err(unusable_reply)?;
        let key = self.keys.iter().find(|key| etypes.is_empty() || etypes.contains(&key.etype().number()));
        self.proving_key = Some(key.ok_or_else(|| self.lacks_key())?.clone());
        Ok(())
    }

    fn open(&self, reply: &SealedCredential<'_>) -> Result<KerberosCredential, String> {
        for key in self.keys.iter().filter(|key| reply.fits(key)) {
            match reply.open(key, REPLY_USAGE, &self.client, self.nonce) {
                Ok(credential) if credential.service.eq_ignore_case(&self.service()) => return Ok(credential),
                Ok(other) => return Err(format!("the KDC has issued a ticket for {} instead", other.service)),
                Err(KerberosError::Integrity) => {}
                Err(why) => return Err(unusable_reply(why)),
            }
        }
        Err(self.lacks_key())
    }

    fn lacks_key(&self) -> String {
        format!("the keytab lacks the key that the KDC has for {}", self.client)
    }
}

impl KdcExchange for InitialExchange {
    fn request(&mut self, seed: &MessageSeed) -> (Vec<u8>, String) {
        self.nonce = seed.nonce();
        // The KDC encrypts its reply with the first type for which the client's account has a key.
        // The types that the keytab lacks can still serve for the session key.
        let mut etypes = EncryptionType::ALL;
        etypes.sort_by_key(|etype| self.keys.iter().position(|key| key.etype() == *etype).unwrap_or(usize::MAX));
        let (service, end) = (&self.service(), seed.now + LIFETIME_SECONDS);
        let body = KdcRequestBody { options: 0, client: Some(&self.client), service, end, nonce: self.nonce, etypes };
        let cookie = self.cookie.clone().map(|cookie| (COOKIE, cookie));
        let timestamp = self.proving_key.as_ref().map(|key| (ENCRYPTED_TIMESTAMP, timestamp(key, seed)));
        let proofs = Vec::from_iter(cookie.into_iter().chain(timestamp));
        (encode_request(AS_REQUEST, &proofs, body.encode()), self.client.realm.clone())
    }

    fn on_reply(&mut self, reply: &[u8]) -> Result<Option<KerberosCredential>, String> {
        match KdcReply::decode(reply, AS_REPLY).map_err(unusable_reply)? {
            KdcReply::Issued(reply) => self.open(&reply).map(Some),
            KdcReply::Refused(why) if why.code == PREAUTHENTICATION_REQUIRED && self.proving_key.is_none() => {
                self.choose_key(why.data).map(|()| None)
            }
            KdcReply::Refused(why) => {
                self.has_wrong_key = why.code == PREAUTHENTICATION_FAILED;
                Err(format!("the KDC refuses {}: {why}", self.client))
            }
        }
    }
}

fn timestamp(key: &EncryptionKey, seed: &MessageSeed) -> Vec<u8> {
    let plain = asn1::fields([(0, asn1::time(seed.now)), (1, asn1::integer(seed.microseconds().into()))]);
    EncryptedData::seal(key, None, TIMESTAMP_USAGE, &plain, seed.confounder())
}
