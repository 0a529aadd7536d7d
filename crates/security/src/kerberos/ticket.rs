//! Tickets (RFC 4120, section 5.3). A broker only reads them. Tests and the fuzzer also write them,
//! in place of a KDC.

use super::asn1::{self, DerValue};
use super::crypto::EncryptionKey;
use super::error::KerberosError;
use super::keytab::KeytabEntry;
use super::messages::{self, EncryptedData, VERSION, usage};
use super::name::{KerberosName, ORDINARY_NAME};

const TICKET: u32 = 1;
const TICKET_CONTENT: u32 = 3;

/// The flag of a postdated ticket that the KDC has not validated yet.
const INVALID: u32 = 1 << (31 - 7);

/// The type of the list of transited realms that every KDC uses.
const DOMAIN_X500_COMPRESS: i32 = 1;
/// The type of the authorization data in which Active Directory lists the groups of a client.
const WINDOWS_PAC: i32 = 128;

/// A ticket as its client sees it.
pub struct Ticket<'a> {
    /// The principal of the service. Nothing protects this name against changes.
    pub service: KerberosName,
    /// The [`TicketContent`], under a key of the service.
    pub content: EncryptedData<'a>,
}

impl<'a> Ticket<'a> {
    /// Returns the encoded ticket for `service` with the encoded content `plain`.
    pub fn seal(service: &KeytabEntry, plain: &[u8], confounder: [u8; 16]) -> Vec<u8> {
        let fields = asn1::fields([
            (0, asn1::integer(VERSION)),
            (1, asn1::text(&service.name.realm)),
            (2, service.name.encode(ORDINARY_NAME)),
            (3, EncryptedData::seal(&service.key, Some(service.version), usage::TICKET, plain, confounder)),
        ]);
        asn1::application(TICKET, &fields)
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Result<Self, KerberosError> {
        let fields = messages::versioned(bytes, TICKET)?;
        let service = KerberosName::decode(fields.required(2)?, fields.required(1)?)?;
        Ok(Ticket { service, content: EncryptedData::decode(fields.required(3)?)? })
    }
}

/// The statements of the KDC in a ticket, as far as the broker uses them.
#[derive(Clone)]
pub struct TicketContent {
    /// The flags. Flag 0 is the highest bit.
    pub flags: u32,
    /// The session key.
    pub key: EncryptionKey,
    /// The principal of the client.
    pub client: KerberosName,
    /// The start of the validity, in seconds since 1970.
    pub start: i64,
    /// The end of the validity.
    pub end: i64,
}

impl TicketContent {
    /// Returns a content without flags.
    pub fn new(client: KerberosName, key: EncryptionKey, start: i64, end: i64) -> Self {
        TicketContent { flags: 0, key, client, start, end }
    }

    /// Returns the encoding, with `groups` as the authorization data of Active Directory.
    pub fn encode(&self, groups: &[u8]) -> Vec<u8> {
        let fields = asn1::fields([
            (0, asn1::flags(self.flags)),
            (1, messages::encode_key(&self.key)),
            (2, asn1::text(&self.client.realm)),
            (3, self.client.encode(ORDINARY_NAME)),
            (4, messages::encode_typed(DOMAIN_X500_COMPRESS, &[])),
            (5, asn1::time(self.start)),
            (7, asn1::time(self.end)),
            (10, asn1::list([messages::encode_typed(WINDOWS_PAC, groups)])),
        ]);
        asn1::application(TICKET_CONTENT, &fields)
    }

    /// Returns the encoded ticket for `service` with this content.
    pub fn seal(&self, service: &KeytabEntry, confounder: [u8; 16]) -> Vec<u8> {
        Ticket::seal(service, &self.encode(&[]), confounder)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, KerberosError> {
        let fields = DerValue::parse(bytes)?.application(TICKET_CONTENT)?;
        Ok(TicketContent {
            flags: fields.required(0)?.flags()?,
            key: messages::decode_key(fields.required(1)?)?,
            client: KerberosName::decode(fields.required(3)?, fields.required(2)?)?,
            // A ticket without a start is valid from the client's login at the KDC.
            start: fields.optional(6).unwrap_or(fields.required(5)?).time()?,
            end: fields.required(7)?.time()?,
        })
    }

    /// Checks that the ticket proves an identity at `now`, give or take `clock_skew` seconds.
    pub(super) fn check(&self, now: i64, clock_skew: u32) -> Result<(), KerberosError> {
        if self.flags & INVALID != 0 {
            Err(KerberosError::Refused("the ticket is postdated, and the KDC has not validated it"))
        } else if self.start - i64::from(clock_skew) > now {
            Err(KerberosError::NotYetValid)
        } else if self.end + i64::from(clock_skew) < now {
            Err(KerberosError::Refused("the ticket has expired"))
        } else if self.client.components == ["WELLKNOWN", "ANONYMOUS"] {
            Err(KerberosError::Refused("the ticket is anonymous"))
        } else {
            Ok(())
        }
    }
}
