//! The trusted certificates, and the certificates that each of them can vouch for.
//!
//! A truststore may contain the self-signed certificate of one client or server. rustls takes every
//! trusted certificate for a CA, so the holder of such a certificate could issue itself any
//! subject, even that of a broker. Here, a trusted certificate that is not a CA vouches only for
//! itself. A certificate of version 1 cannot say what it is, and counts as a CA.

use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use super::certificate::Certificate;
use super::error::Error;

const ORIGIN: &str = "the truststore";

/// The content of a truststore.
#[derive(Clone, Debug)]
pub(super) struct Trust {
    /// All trusted certificates.
    pub(super) all: Arc<RootCertStore>,
    /// The trusted certificates that are CAs.
    pub(super) authorities: Arc<RootCertStore>,
    /// The trusted certificates that are not CAs.
    pinned: Vec<CertificateDer<'static>>,
}

impl Trust {
    pub(super) fn new(trusted: &[CertificateDer<'static>]) -> Result<Trust, Error> {
        let is_authority = |der: &CertificateDer<'_>| Certificate::decode(der, ORIGIN).is_ok_and(|it| it.is_authority);
        let (authorities, pinned): (Vec<_>, Vec<_>) = trusted.iter().cloned().partition(|der| is_authority(der));
        Ok(Trust { all: store(trusted)?, authorities: store(&authorities)?, pinned })
    }

    /// Returns whether this certificate is itself in the truststore, and is not a CA. Any other
    /// certificate must lead to one of the `authorities`.
    pub(super) fn is_pinned(&self, certificate: &CertificateDer<'_>) -> bool {
        self.pinned.iter().any(|pinned| pinned[..] == certificate[..])
    }
}

fn store(certificates: &[CertificateDer<'static>]) -> Result<Arc<RootCertStore>, Error> {
    let mut store = RootCertStore::empty();
    for certificate in certificates {
        let added = store.add(certificate.clone());
        added.map_err(|error| Error::Undecodable { origin: ORIGIN.into(), reason: error.to_string() })?;
    }
    Ok(Arc::new(store))
}
