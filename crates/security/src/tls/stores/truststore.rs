//! The trusted certificates of a store.
//!
//! As in Java, these are the trusted entries and the own certificates of private keys. The issuers
//! in a key's chain are not trusted: a public CA that has certified a broker would otherwise admit
//! all its customers. A store that has neither kind of entry, as from `openssl pkcs12 -nokeys`, is
//! a plain list of trusted certificates.

use rustls::pki_types::CertificateDer;

use super::access::KeystoreAccess;
use super::detection::read_entries;
use super::entries::{CertificateEntry, KeystoreEntries};
use super::fault::KeystoreFault;
use crate::tls::error::TlsConfigError;
use crate::tls::pem::{Pem, certificates};

/// The decrypted content of a truststore. The default stands for the absence of a truststore.
#[derive(Debug, Default)]
pub struct OpenTruststore {
    /// The trusted certificates.
    pub certificates: Vec<CertificateDer<'static>>,
    /// The reason why other certificates of the file are not trusted.
    pub warning: Option<String>,
}

impl OpenTruststore {
    /// Reads a file in JKS, PKCS #12 or PEM, which must have a trusted certificate.
    pub fn open(file: &Pem, access: &KeystoreAccess) -> Result<OpenTruststore, TlsConfigError> {
        let opened = OpenTruststore::open_or_empty(file, access)?;
        if opened.certificates.is_empty() { Err(KeystoreFault::NoTrusted.of(file)) } else { Ok(opened) }
    }

    /// Like [`OpenTruststore::open`], but only warns of an empty store in JKS or PKCS #12. A
    /// listener that does not ask for certificates may have such a placeholder.
    pub fn open_or_empty(file: &Pem, access: &KeystoreAccess) -> Result<OpenTruststore, TlsConfigError> {
        match read_entries(file.bytes(), &access.store, &mut access.budget()).map_err(|fault| fault.of(file))? {
            Some(entries) => Ok(OpenTruststore::of_entries(file, entries)),
            None => Ok(OpenTruststore {
                certificates: certificates(file)?,
                warning: file.left_out().map(|it| it.to_string()),
            }),
        }
    }

    /// Returns the trusted certificates as PEM.
    pub fn to_pem(&self) -> String {
        String::from_utf8_lossy(Pem::encode(String::new(), "CERTIFICATE", &self.certificates).bytes()).into_owned()
    }

    fn of_entries(file: &Pem, entries: KeystoreEntries) -> OpenTruststore {
        let KeystoreEntries { keys, certificates } = entries;
        let is_list = keys.is_empty() && !certificates.iter().any(|it| it.is_marked_trusted);
        let is_trusted =
            |it: &CertificateEntry| is_list || it.is_marked_trusted || keys.iter().any(|key| it.is_linked_to(key));
        let (trusted, others): (Vec<_>, Vec<_>) = certificates.into_iter().partition(is_trusted);
        if trusted.is_empty() {
            let warning = Some(format!("the truststore {} has no trusted certificate", file.place()));
            return OpenTruststore { certificates: Vec::new(), warning };
        }
        let lacks_authority = !others.is_empty() && !trusted.iter().any(|it| it.is_marked_trusted);
        let warning = lacks_authority.then(|| {
            format!(
                "the truststore {} has CAs only in the chain of a key, so they are not trusted; add them with \
                 `keytool -importcert`",
                file.place()
            )
        });
        OpenTruststore { certificates: trusted.into_iter().map(|it| it.der).collect(), warning }
    }
}
