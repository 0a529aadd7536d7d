//! Obtains a ticket with a ticket-granting ticket: the TGS exchange (RFC 4120, 3.3).
//!
//! A service of another realm needs a ticket-granting ticket for each realm on the trust path. This
//! path comes from `krb5.conf`, or from the referrals of the KDCs (RFC 6806).

use std::collections::VecDeque;

use super::config::Krb5Config;
use super::credential::{KerberosCredential, MessageSeed, granted_realm, granting_service};
use super::exchange::{KdcExchange, KdcReply, KdcRequestBody, encode_request, unusable_reply};
use super::refusal::{KdcRefusal, UNKNOWN_SERVICE};
use crate::kerberos::crypto::EncryptionType;
use crate::kerberos::name::KerberosName;

const TGS_REQUEST: u32 = 12;
const TGS_REPLY: u32 = 13;

/// The type of the pre-authentication data with the ticket-granting ticket.
const TICKET_PROOF: i32 = 1;

const CHECKSUM_USAGE: u32 = 6;
const AUTHENTICATOR_USAGE: u32 = 7;
const REPLY_USAGE: u32 = 8;

/// The options of a request. Kerberos counts bits from the highest one.
const RENEWABLE: u32 = 1 << (31 - 8);
const CANONICALIZE: u32 = 1 << (31 - 15);
const RENEW: u32 = 1 << (31 - 30);

/// Maximum number of steps to other realms. KDCs that refer to each other reach it.
const HOPS_MAX: u32 = 16;

/// The exchange that obtains a ticket for a service, or renews a ticket-granting ticket.
pub struct ServiceExchange<'a> {
    config: &'a Krb5Config,
    /// The ticket-granting ticket of the client's realm.
    home: &'a KerberosCredential,
    /// The ticket-granting ticket for the next request.
    granting: KerberosCredential,
    /// The service, in the realm in which it is expected.
    service: KerberosName,
    /// The realms to try if the service is unknown.
    other_realms: VecDeque<String>,
    /// The refusals in the realms that were tried.
    refusals: Vec<String>,
    is_renewal: bool,
    hops: u32,
    nonce: u32,
}

impl<'a> ServiceExchange<'a> {
    /// Begins the exchange for the principal `service/host`.
    pub fn new(config: &'a Krb5Config, home: &'a KerberosCredential, service: &str, host: &str) -> Self {
        let mut other_realms = VecDeque::from(config.realms_of_host(host, &home.client.realm));
        let realm = other_realms.pop_front().expect("a host has at least one possible realm");
        let service = KerberosName { components: vec![service.to_owned(), host.to_owned()], realm };
        ServiceExchange { service, other_realms, is_renewal: false, ..Self::renewal(config, home) }
    }

    /// Begins the exchange that extends `home`.
    pub fn renewal(config: &'a Krb5Config, home: &'a KerberosCredential) -> Self {
        ServiceExchange {
            config,
            home,
            granting: home.clone(),
            service: home.service.clone(),
            other_realms: VecDeque::new(),
            refusals: Vec::new(),
            is_renewal: true,
            hops: 0,
            nonce: 0,
        }
    }

    /// Returns the service, or else the ticket-granting service of the next realm on the way to it.
    fn next_service(&self) -> KerberosName {
        let current = granted_realm(&self.granting.service).unwrap_or(&self.granting.service.realm);
        if current.eq_ignore_ascii_case(&self.service.realm) {
            return KerberosName { realm: current.to_owned(), ..self.service.clone() };
        }
        granting_service(&self.config.next_realm(&self.home.client.realm, current, &self.service.realm), current)
    }

    fn on_ticket(&mut self, issued: KerberosCredential) -> Result<Option<KerberosCredential>, String> {
        let has_arrived = self.next_service().eq_ignore_case(&self.service);
        if has_arrived && issued.service.eq_ignore_case(&self.service) {
            return Ok(Some(issued));
        }
        let Some(realm) = granted_realm(&issued.service).filter(|_| !self.is_renewal) else {
            return Err(format!("the KDC has issued a ticket for {} instead of {}", issued.service, self.service));
        };
        if self.hops == HOPS_MAX {
            return Err(format!("the trust path to {} leads through more than {HOPS_MAX} realms", self.service));
        }
        if has_arrived {
            self.service.realm = realm.to_owned();
        }
        (self.granting, self.hops) = (issued, self.hops + 1);
        Ok(None)
    }

    fn on_refusal(&mut self, why: &KdcRefusal<'_>) -> Result<(), String> {
        self.refusals.push(format!("the KDC refuses a ticket for {}: {why}", self.next_service()));
        let other = self.other_realms.pop_front().filter(|_| why.code == UNKNOWN_SERVICE);
        self.service.realm = other.ok_or_else(|| self.refusals.join("; "))?;
        self.granting = self.home.clone();
        Ok(())
    }
}

impl KdcExchange for ServiceExchange<'_> {
    fn request(&mut self, seed: &MessageSeed) -> (Vec<u8>, String) {
        self.nonce = seed.nonce();
        let (service, granting, etypes) = (self.next_service(), &self.granting, EncryptionType::ALL);
        let (options, end) =
            if self.is_renewal { (RENEW | RENEWABLE, granting.renewable_until) } else { (CANONICALIZE, granting.end) };
        let body = KdcRequestBody { options, client: None, service: &service, end, nonce: self.nonce, etypes }.encode();
        let checksum = (granting.key.etype().checksum_type(), granting.key.checksum(CHECKSUM_USAGE, &body));
        let proof = granting.present(&granting.authenticator(checksum, seed), AUTHENTICATOR_USAGE, false, seed);
        (encode_request(TGS_REQUEST, &[(TICKET_PROOF, proof)], body), service.realm)
    }

    fn on_reply(&mut self, reply: &[u8]) -> Result<Option<KerberosCredential>, String> {
        match KdcReply::decode(reply, TGS_REPLY).map_err(unusable_reply)? {
            KdcReply::Issued(reply) => {
                let issued = reply.open(&self.granting.key, REPLY_USAGE, &self.home.client, self.nonce);
                self.on_ticket(issued.map_err(unusable_reply)?)
            }
            KdcReply::Refused(why) => self.on_refusal(&why).map(|()| None),
        }
    }
}
