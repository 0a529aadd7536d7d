//! A ticket with its session key, and the message with which a client presents it.

use std::array;

use crate::kerberos::crypto::EncryptionKey;
use crate::kerberos::messages::{ApRequest, Authenticator, EncryptedData};
use crate::kerberos::name::KerberosName;

/// The first component of the service that issues tickets.
const GRANTING_SERVICE: &str = "krbtgt";

/// A ticket, and all that its client knows about it. Times are in Unix seconds.
#[derive(Clone)]
pub struct KerberosCredential {
    pub(super) client: KerberosName,
    pub(super) service: KerberosName,
    pub(super) key: EncryptionKey,
    /// The encoded ticket, which only the service can read.
    pub(super) ticket: Vec<u8>,
    pub(super) start: i64,
    pub(super) end: i64,
    /// The latest end that a renewal can give. Zero if the ticket is not renewable.
    pub(super) renewable_until: i64,
}

impl KerberosCredential {
    /// Returns the owner of the ticket.
    pub fn client(&self) -> &KerberosName {
        &self.client
    }

    /// Returns the time at which the ticket expires.
    pub fn end(&self) -> i64 {
        self.end
    }

    /// Returns whether half of the ticket's lifetime has passed.
    pub fn is_due(&self, now: i64) -> bool {
        now >= self.start.midpoint(self.end)
    }

    /// Returns whether a renewal would extend the ticket.
    pub fn is_renewable(&self) -> bool {
        self.renewable_until > self.end
    }

    /// Returns the authenticator of one request.
    pub(super) fn authenticator(&self, checksum: (i32, Vec<u8>), seed: &MessageSeed) -> Authenticator {
        let (client, time, microseconds) = (self.client.clone(), seed.now, seed.microseconds());
        Authenticator { client, checksum: Some(checksum), time, microseconds, subkey: None, sequence: None }
    }

    /// Returns the AP-REQ with this ticket.
    pub(super) fn present(&self, proof: &Authenticator, usage: u32, is_mutual: bool, seed: &MessageSeed) -> Vec<u8> {
        let authenticator = EncryptedData::seal(&self.key, None, usage, &proof.encode(), seed.confounder());
        ApRequest { is_mutual, ticket: &self.ticket, authenticator: &authenticator }.encode()
    }
}

/// The time and the randomness from which one message is built.
pub struct MessageSeed {
    /// The time in Unix seconds.
    pub now: i64,
    /// Unpredictable bytes.
    pub random: [u8; 56],
}

impl MessageSeed {
    pub(super) fn key(&self) -> [u8; 32] {
        self.bytes_at(0)
    }

    pub(super) fn confounder(&self) -> [u8; 16] {
        self.bytes_at(32)
    }

    /// Returns a nonce or a first sequence number. Some peers read these as signed numbers.
    pub(super) fn nonce(&self) -> u32 {
        u32::from_be_bytes(self.bytes_at(48)) >> 2
    }

    /// Returns a random fraction of the second, so that parallel logins do not look like replays.
    pub(super) fn microseconds(&self) -> u32 {
        u32::from_be_bytes(self.bytes_at(52)) % 1_000_000
    }

    fn bytes_at<const N: usize>(&self, start: usize) -> [u8; N] {
        array::from_fn(|index| self.random[start + index])
    }
}

/// Returns the name under which the KDC of `issuer` knows the ticket-granting service of `realm`.
pub(super) fn granting_service(realm: &str, issuer: &str) -> KerberosName {
    KerberosName { components: vec![GRANTING_SERVICE.to_owned(), realm.to_owned()], realm: issuer.to_owned() }
}

/// Returns the realm whose tickets a service grants, if it grants any.
pub(super) fn granted_realm(service: &KerberosName) -> Option<&str> {
    match &service.components[..] {
        [first, realm] if first == GRANTING_SERVICE => Some(realm),
        _ => None,
    }
}
