//! The choice among several keys during a handshake.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use x509_cert::der::{Decode, Encode};

use super::certificate::CertificateFields;

/// The keys of one end, in the order of preference.
#[derive(Debug)]
pub(super) struct KeyResolver(pub(super) Vec<Arc<CertifiedKey>>);

impl KeyResolver {
    /// Returns the first key that the other end can verify, preferably from one of its `issuers`.
    /// If there is no such key, the handshake fails with the reason for the first key.
    fn choose(&self, schemes: &[SignatureScheme], issuers: &[&[u8]]) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(only.clone());
        }
        let is_foreign = |key: &CertifiedKey| !issuers.is_empty() && !key.cert.iter().any(|der| is_from(der, issuers));
        self.0.iter().min_by_key(|key| (key.key.choose_scheme(schemes).is_none(), is_foreign(key))).cloned()
    }
}

impl ResolvesServerCert for KeyResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.choose(hello.signature_schemes(), &[])
    }
}

impl ResolvesClientCert for KeyResolver {
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.choose(schemes, issuers)
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn is_from(certificate: &[u8], issuers: &[&[u8]]) -> bool {
    let issuer = CertificateFields::from_der(certificate).and_then(|it| it.tbs_certificate().issuer().to_der());
    issuer.is_ok_and(|issuer| issuers.contains(&&issuer[..]))
}
