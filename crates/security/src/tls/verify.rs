//! The checks of the other end's certificate. rustls verifies chains and signatures. The types here
//! only choose the possible issuers of a certificate, and the name that it must have.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, SignatureScheme};

use super::brokers::BrokerSubjects;
use super::error::Error;
use super::trust::Trust;

type Verdict<T> = Result<T, rustls::Error>;

/// Defines the methods for handshake signatures, for a type with the field `algorithms`. Both
/// verifier traits of rustls require these methods, and they have no common supertrait for them.
macro_rules! signature_methods {
    () => {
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
    };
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
    pub(super) trust: Trust,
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
        let roots = if self.trust.is_pinned(own) { &self.trust.all } else { &self.trust.authorities };
        verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, self.algorithms.all)?;
        match &self.names {
            ServerNames::Host => verify_server_name(&parsed, host)?,
            ServerNames::Any => {}
            ServerNames::Brokers(subjects) => subjects.check(own).map_err(refusal)?,
        }
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!();
}

/// The check of a client.
#[derive(Debug)]
pub(super) struct ClientCheck {
    pub(super) trust: Trust,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    /// The check of rustls with all trusted certificates.
    pub(super) with_all: Arc<dyn ClientCertVerifier>,
    /// The check of rustls with the trusted CAs, if there are any.
    pub(super) with_authorities: Option<Arc<dyn ClientCertVerifier>>,
    pub(super) is_mandatory: bool,
    /// The admitted subjects, on the port for brokers.
    pub(super) subjects: Option<BrokerSubjects>,
}

impl ClientCertVerifier for ClientCheck {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // A broker has one certificate, so it needs no help to choose.
        if self.subjects.is_some() { &[] } else { self.with_all.root_hint_subjects() }
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Verdict<ClientCertVerified> {
        let chains = if self.trust.is_pinned(own) { Some(&self.with_all) } else { self.with_authorities.as_ref() };
        let verified = chains.ok_or(CertificateError::UnknownIssuer)?.verify_client_cert(own, intermediates, now)?;
        self.subjects.iter().try_for_each(|subjects| subjects.check(own)).map_err(refusal)?;
        Ok(verified)
    }

    signature_methods!();
}

fn refusal(error: Error) -> rustls::Error {
    CertificateError::Other(OtherError(Arc::new(error))).into()
}
