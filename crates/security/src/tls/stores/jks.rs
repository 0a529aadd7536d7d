//! Java's own format of stores. All numbers are big-endian.
//!
//! ```text
//! store       = magic:4 version:4 count:4 entry* checksum:20
//! entry       = kind:4 alias:text time:8 (key:bytes count:4 certificate* | certificate)
//! certificate = type:text der:bytes              (version 1 has no type)
//! text        = length:2 content                 bytes = length:4 content
//! ```

use subtle::ConstantTimeEq;

use super::access::StorePassword;
use super::ber::unsigned;
use super::derivation::{SHA1, sha1};
use super::entries::{CertificateEntry, KeystoreEntries, PrivateKeyEntry};
use super::fault::KeystoreFault::{self, Damaged};

const PRIVATE_KEY: u32 = 1;
const TRUSTED_CERTIFICATE: u32 = 2;
/// The checksum covers this text between the password and the store.
const CHECKSUM_TEXT: &[u8] = b"Mighty Aphrodite";

/// Reads a store. As in Java, the checksum is verified only if there is a password.
pub(super) fn read(bytes: &[u8], password: &StorePassword) -> Result<KeystoreEntries, KeystoreFault> {
    let [_, _, _, _, 0, 0, 0, version @ (1 | 2), unread @ ..] = bytes else { return Err(Damaged) };
    let mut reader = JksReader { unread, has_types: *version == 2, entries: KeystoreEntries::default() };
    for index in 0..reader.number()? {
        reader.entry(index)?;
    }
    let covered = &bytes[..bytes.len() - reader.unread.len()];
    let checksum = reader.take(SHA1.output_len())?;
    if password.is_set() && !bool::from(sha1(&[&password.utf16(), CHECKSUM_TEXT, covered]).ct_eq(checksum)) {
        return Err(password.mismatch());
    }
    Ok(reader.entries)
}

struct JksReader<'a> {
    unread: &'a [u8],
    has_types: bool,
    entries: KeystoreEntries,
}

impl<'a> JksReader<'a> {
    fn entry(&mut self, index: u32) -> Result<(), KeystoreFault> {
        let (kind, _alias, _time) = (self.number()?, self.prefixed(2)?, self.take(8)?);
        match kind {
            PRIVATE_KEY => {
                let (encoded, mut id) = (self.prefixed(4)?.to_vec().into(), Some(index.to_be_bytes().to_vec()));
                self.entries.add_key(PrivateKeyEntry { encoded, is_encrypted: true, id: id.clone() })?;
                // Only the first certificate of the chain belongs to the key.
                (0..self.number()?).try_for_each(|_| self.certificate(false, id.take()))
            }
            TRUSTED_CERTIFICATE => self.certificate(true, None),
            _ => Err(Damaged),
        }
    }

    fn certificate(&mut self, is_marked_trusted: bool, key_id: Option<Vec<u8>>) -> Result<(), KeystoreFault> {
        if self.has_types {
            self.prefixed(2)?;
        }
        let der = self.prefixed(4)?.to_vec().into();
        self.entries.add_certificate(CertificateEntry { der, is_marked_trusted, key_id })
    }

    fn number(&mut self) -> Result<u32, KeystoreFault> {
        self.take(4).map(unsigned)
    }

    /// Reads a length of `width` bytes, and then as many bytes as the length says.
    fn prefixed(&mut self, width: usize) -> Result<&'a [u8], KeystoreFault> {
        let len = unsigned(self.take(width)?);
        self.take(len as usize)
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], KeystoreFault> {
        self.unread.split_off(..len).ok_or(Damaged)
    }
}
