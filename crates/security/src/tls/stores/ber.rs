//! A reader for the basic encoding rules of ASN.1 (X.690).
//!
//! BouncyCastle and NSS write values of indefinite length and strings in pieces, which a reader of
//! DER refuses.

use x509_cert::der::asn1::ObjectIdentifier;

use super::access::ErasedBytes;
use super::fault::KeystoreFault::{self, Damaged};

pub(super) const INTEGER: u8 = 2;
pub(super) const BIT_STRING: u8 = 3;
pub(super) const OCTET_STRING: u8 = 4;
const OID: u8 = 6;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;
/// The tags `[0]` and `[1]` around another value.
pub(super) const EXPLICIT: [u8; 2] = [0xa0, 0xa1];
/// The tag `[0]` in place of a string's own tag.
pub(super) const IMPLICIT: u8 = 0x80;
const CONSTRUCTED: u8 = 0x20;

/// Maximum nesting of values, which bounds the stack. Tools need less than half of it.
pub(super) const DEPTH_MAX: usize = 32;

/// The unread values of an encoding.
#[derive(Clone, Copy)]
pub(super) struct BerReader<'a>(pub(super) &'a [u8]);

impl<'a> BerReader<'a> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the next value has this tag.
    pub(super) fn has(&self, tag: u8) -> bool {
        self.0.first() == Some(&tag)
    }

    /// Reads a value with this tag, and returns its content.
    pub(super) fn enter(&mut self, tag: u8) -> Result<BerReader<'a>, KeystoreFault> {
        if self.has(tag) { self.content(0) } else { Err(Damaged) }
    }

    pub(super) fn sequence(&mut self) -> Result<BerReader<'a>, KeystoreFault> {
        self.enter(SEQUENCE)
    }

    /// Reads an integer as unsigned. A value above `u32::MAX` saturates.
    pub(super) fn number(&mut self) -> Result<u32, KeystoreFault> {
        Ok(unsigned(self.enter(INTEGER)?.0))
    }

    /// Reads an object identifier in its dotted form.
    pub(super) fn oid(&mut self) -> Result<String, KeystoreFault> {
        // The decoder refuses valid identifiers with large numbers, which attributes may have.
        let oid = ObjectIdentifier::from_bytes(self.enter(OID)?.0);
        Ok(oid.map_or_else(|_| "of an unknown vendor".to_owned(), |oid| oid.to_string()))
    }

    /// Reads a sequence that begins with an identifier. Returns the identifier and the other
    /// fields.
    pub(super) fn identified(&mut self) -> Result<(String, BerReader<'a>), KeystoreFault> {
        let mut fields = self.sequence()?;
        Ok((fields.oid()?, fields))
    }

    pub(super) fn octets(&mut self) -> Result<ErasedBytes, KeystoreFault> {
        self.string(OCTET_STRING)
    }

    /// Reads a string of bytes with this tag, and joins its pieces.
    pub(super) fn string(&mut self, tag: u8) -> Result<ErasedBytes, KeystoreFault> {
        let mut bytes = ErasedBytes::default();
        self.append_string(tag, &mut bytes, 0)?;
        Ok(bytes)
    }

    fn append_string(&mut self, tag: u8, bytes: &mut Vec<u8>, depth: usize) -> Result<(), KeystoreFault> {
        if self.has(tag | CONSTRUCTED) {
            let mut pieces = self.content(depth)?;
            bytes.reserve(pieces.0.len());
            while !pieces.is_empty() {
                pieces.append_string(OCTET_STRING, bytes, depth + 1)?;
            }
        } else {
            bytes.extend_from_slice(self.enter(tag)?.0);
        }
        Ok(())
    }

    fn content(&mut self, depth: usize) -> Result<BerReader<'a>, KeystoreFault> {
        let len = match *self.take(2)? {
            _ if depth > DEPTH_MAX => return Err(Damaged),
            [_, short @ 0..=0x7f] => usize::from(short),
            [tag, 0x80] if tag & CONSTRUCTED != 0 => return self.until_end_marker(depth),
            [_, long @ 0x81..=0xff] => unsigned(self.take(usize::from(long & 0x7f))?) as usize,
            _ => return Err(Damaged),
        };
        self.take(len).map(BerReader)
    }

    fn until_end_marker(&mut self, depth: usize) -> Result<BerReader<'a>, KeystoreFault> {
        let start = self.0;
        while !self.0.starts_with(&[0, 0]) {
            self.content(depth + 1)?;
        }
        let content = &start[..start.len() - self.0.len()];
        self.take(2)?;
        Ok(BerReader(content))
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], KeystoreFault> {
        self.0.split_off(..len).ok_or(Damaged)
    }
}

/// Returns the value of big-endian bytes, or `u32::MAX` if it is larger.
pub(super) fn unsigned(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |value: u32, byte| value.saturating_mul(256).saturating_add(u32::from(*byte)))
}
