//! The error message of Kerberos (RFC 4120, 5.9.1), and its meaning for users.

use std::fmt;

use crate::kerberos::asn1::DerValue;
use crate::kerberos::error::KerberosError;

pub(super) const MESSAGE_TYPE: u32 = 30;

pub(super) const UNKNOWN_SERVICE: i32 = 7;
pub(super) const PREAUTHENTICATION_FAILED: i32 = 24;
pub(super) const PREAUTHENTICATION_REQUIRED: i32 = 25;
const UNAVAILABLE: i32 = 29;

/// The number of characters of the sender's own text that are shown.
const TEXT_CHARS_MAX: usize = 200;

/// A KRB-ERROR. Its sender is not authenticated.
pub(super) struct KdcRefusal<'a> {
    pub(super) code: i32,
    /// Hints whose form depends on the code.
    pub(super) data: Option<&'a [u8]>,
    text: Option<&'a str>,
}

impl<'a> KdcRefusal<'a> {
    pub(super) fn decode(message: &'a [u8]) -> Result<KdcRefusal<'a>, KerberosError> {
        let fields = DerValue::parse(message)?.application(MESSAGE_TYPE)?;
        Ok(KdcRefusal {
            code: fields.required(6)?.int32()?,
            data: fields.optional(12).map(|data| data.octets()).transpose()?,
            text: fields.optional(11).and_then(|text| text.text().ok()),
        })
    }

    fn meaning(&self) -> Option<&'static str> {
        Some(match self.code {
            1 => "the client's account has expired",
            2 => "the service's account has expired",
            6 => "the client is unknown",
            UNKNOWN_SERVICE => "the service is unknown",
            8 => "several accounts have this name",
            12 => "a policy forbids the request",
            14 => "the account has no key of a common AES type",
            18 => "the client's account is disabled or locked",
            20 => "the ticket-granting ticket was revoked",
            23 => "the client's password has expired",
            PREAUTHENTICATION_FAILED => "the key in the keytab is wrong or outdated",
            PREAUTHENTICATION_REQUIRED => "the account needs another proof than a key; run kinit",
            27 => "the account may not be used as a service",
            28 => "the path between the realms is not trusted",
            UNAVAILABLE => "the KDC is out of service",
            31 | 41 | 44 => "a key is wrong or outdated",
            32 => "the ticket has expired",
            11 | 33 | 37 => "the clocks of the two machines differ too much",
            38 => "the ticket belongs to another address",
            68 => "the client belongs to another realm",
            _ => return None,
        })
    }
}

impl fmt::Display for KdcRefusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.meaning(), self.text) {
            (Some(meaning), _) => f.write_str(meaning),
            (None, Some(text)) => write!(f, "{:?}", String::from_iter(text.chars().take(TEXT_CHARS_MAX))),
            (None, None) => f.write_str("no reason is given"),
        }?;
        write!(f, " (Kerberos error {})", self.code)
    }
}

/// Returns whether a reply says that another KDC of the realm should be asked.
pub fn is_unavailable(reply: &[u8]) -> bool {
    KdcRefusal::decode(reply).is_ok_and(|refusal| refusal.code == UNAVAILABLE)
}
