//! The content of a store, whatever its format.

use rustls::pki_types::CertificateDer;

use super::access::ErasedBytes;
use super::fault::KeystoreFault;

/// Maximum number of private keys in a store. Each is compared with all certificates.
const KEYS_MAX: usize = 256;
/// Maximum number of certificates in a store. Java's `cacerts` has about 150.
const CERTIFICATES_MAX: usize = 20_000;

/// The private keys and the certificates of a store, in the order of the file.
#[derive(Default)]
pub(super) struct KeystoreEntries {
    pub(super) keys: Vec<PrivateKeyEntry>,
    pub(super) certificates: Vec<CertificateEntry>,
}

/// A private key in PKCS #8.
pub(super) struct PrivateKeyEntry {
    pub(super) encoded: ErasedBytes,
    pub(super) is_encrypted: bool,
    /// The value that links the key with its certificate.
    pub(super) id: Option<Vec<u8>>,
}

/// A certificate of X.509.
pub(super) struct CertificateEntry {
    pub(super) der: CertificateDer<'static>,
    /// Whether this is a `trustedCertEntry` of Java.
    pub(super) is_marked_trusted: bool,
    /// The id of the certificate's private key.
    pub(super) key_id: Option<Vec<u8>>,
}

impl KeystoreEntries {
    pub(super) fn add_key(&mut self, key: PrivateKeyEntry) -> Result<(), KeystoreFault> {
        if self.keys.len() == KEYS_MAX {
            return Err(KeystoreFault::Limit(KEYS_MAX, "private keys"));
        }
        self.keys.push(key);
        Ok(())
    }

    pub(super) fn add_certificate(&mut self, certificate: CertificateEntry) -> Result<(), KeystoreFault> {
        if self.certificates.len() == CERTIFICATES_MAX {
            return Err(KeystoreFault::Limit(CERTIFICATES_MAX, "certificates"));
        }
        self.certificates.push(certificate);
        Ok(())
    }
}

impl CertificateEntry {
    pub(super) fn is_linked_to(&self, key: &PrivateKeyEntry) -> bool {
        self.key_id.is_some() && self.key_id == key.id
    }
}
