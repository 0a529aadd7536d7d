//! The checks of the other end's certificate. rustls verifies chains and signatures. The types here
//! only choose which name a certificate must have.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, RootCertStore, SignatureScheme};

use super::brokers::BrokerSubjects;
use super::error::Error;

type Verdict<T> = Result<T, rustls::Error>;

/// Returns the store of the trusted certificates.
pub(super) fn roots(trusted: &[CertificateDer<'static>]) -> Result<Arc<RootCertStore>, Error> {
    let mut roots = RootCertStore::empty();
    for certificate in trusted {
        let added = roots.add(certificate.clone());
        added.map_err(|error| Error::Undecodable { origin: "the truststore".into(), reason: error.to_string() })?;
    }
    Ok(Arc::new(roots))
}

/// The name that the certificate of a server must have.
#[derive(Debug)]
pub(super) enum ServerNames {
    /// The host to which the client has connected.
    Host,
    /// Any name: `ssl.endpoint.identification.algorithm` is empty.
    Any,
    /// The subject of a broker. All brokers have the same rights, so the host adds nothing.
    Brokers(BrokerSubjects),
}

/// The check of a server.
#[derive(Debug)]
pub(super) struct ServerCheck {
    pub(super) roots: Arc<RootCertStore>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    pub(super) names: ServerNames,
}

impl ServerCertVerifier for ServerCheck {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Verdict<ServerCertVerified> {
        let parsed = ParsedCertificate::try_from(own)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)?;
        match &self.names {
            ServerNames::Host => verify_server_name(&parsed, host)?,
            ServerNames::Any => {}
            ServerNames::Brokers(subjects) => subjects.check(own).map_err(refusal)?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The check of a client of the port for brokers. A certificate is mandatory.
#[derive(Debug)]
pub(super) struct BrokerCheck {
    pub(super) chains: Arc<dyn ClientCertVerifier>,
    pub(super) subjects: BrokerSubjects,
}

impl ClientCertVerifier for BrokerCheck {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // A broker has one certificate, so it needs no help to choose.
        &[]
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Verdict<ClientCertVerified> {
        let verified = self.chains.verify_client_cert(own, intermediates, now)?;
        self.subjects.check(own).map(|()| verified).map_err(refusal)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        self.chains.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        self.chains.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

fn refusal(error: Error) -> rustls::Error {
    CertificateError::Other(OtherError(Arc::new(error))).into()
}
