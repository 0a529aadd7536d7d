//! Decides which certificates of servers are accepted: those that a trusted authority has issued,
//! and for object stores also those that are trusted themselves.
//!
//! Common tools mark a self-signed certificate as an authority. The usual verifier refuses such a
//! certificate for a server, even if it is trusted.

use std::sync::Arc;

use ailurus_security::tls::{ClientOptions, client_config};
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme, crypto,
};

use crate::progress::AnyCause;

#[derive(Debug)]
struct StoreVerifier {
    usual: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

/// Returns the configuration of TLS for documents. Without `trusted`, the system's certificates are
/// read for each call, so that a change needs no restart.
pub(crate) fn document_tls(trusted: Option<Vec<CertificateDer<'static>>>) -> Result<Arc<ClientConfig>, AnyCause> {
    let mut trusted = trusted.unwrap_or_else(|| rustls_native_certs::load_native_certs().certs);
    trusted.retain(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
    if trusted.is_empty() {
        return Err("this system trusts no certificate authority: install ca-certificates, or set SSL_CERT_FILE".into());
    }
    let options = ClientOptions {
        trusted,
        identity: None,
        verifies_host: true,
        protocols: Vec::new(),
        cipher_suites: Vec::new(),
    };
    Ok(client_config(&options, ailurus_rt::unix_ms)?)
}

/// Returns the configuration of TLS for object stores, with the system's certificates.
///
/// # Errors
/// The system trusts no certificate.
pub fn store_tls() -> Result<Arc<ClientConfig>, AnyCause> {
    let verifier = Arc::new(StoreVerifier::new(rustls_native_certs::load_native_certs().certs)?);
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    Ok(Arc::new(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth()))
}

#[allow(deprecated, reason = "ring is the only library for cryptography in the program")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(crypto::ring::default_provider())
}

impl StoreVerifier {
    fn new(trusted: Vec<CertificateDer<'static>>) -> Result<StoreVerifier, AnyCause> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        if roots.is_empty() {
            return Err("no certificate authority is trusted: install ca-certificates, or set SSL_CERT_FILE".into());
        }
        Ok(StoreVerifier {
            usual: WebPkiServerVerifier::builder_with_provider(roots.into(), provider()).build()?,
            trusted,
        })
    }
}

impl ServerCertVerifier for StoreVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.usual.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // The verifier reports this only for a certificate that is valid at `now`.
            Err(Error::InvalidCertificate(CertificateError::Other(cause)))
                if matches!(cause.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity)) =>
            {
                if !self.trusted.iter().any(|trusted| trusted == certificate) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    /// Returns a self-signed certificate for the name `store` that is valid from 2020 to 2030.
    fn self_signed(is_ca: IsCa) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(["store".to_owned()]).unwrap();
        (params.is_ca, params.not_before, params.not_after) =
            (is_ca, date_time_ymd(2020, 1, 1), date_time_ymd(2030, 1, 1));
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().into()
    }

    #[test]
    fn a_self_signed_certificate_must_be_trusted_valid_and_for_the_server() {
        for is_ca in [IsCa::Ca(BasicConstraints::Unconstrained), IsCa::NoCa] {
            let (trusted, other) = (self_signed(is_ca), self_signed(is_ca));
            let verifier = StoreVerifier::new(vec![trusted.clone()]).unwrap();
            for (certificate, name, year, is_accepted) in [
                (&trusted, "store", 2025, true),
                (&other, "store", 2025, false),
                (&trusted, "other", 2025, false),
                (&trusted, "store", 2019, false),
                (&trusted, "store", 2031, false),
            ] {
                let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 86_400));
                let verdict = verifier.verify_server_cert(certificate, &[], &name.try_into().unwrap(), &[], now);
                assert_eq!(verdict.is_ok(), is_accepted, "{name} in {year}: {verdict:?}");
            }
        }
    }
}
