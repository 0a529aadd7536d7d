//! The checks of the other end, as rustls calls them: its certificate, its name, and its signature
//! of the handshake.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, SignatureScheme};

use super::brokers::BrokerSubjects;
use super::equivalent::Equivalents;
use super::signatures::supported;
use super::trust::{TlsRole, Trust, refusal};
use super::unsupported;

type ChainCheck<T> = Result<T, rustls::Error>;

/// Defines the methods for handshake signatures. Both verifier traits of rustls require these
/// methods, and they have no common supertrait for them.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> ChainCheck<HandshakeSignatureValid> {
            with_readable(certificate, |it, algorithms| verify_tls12_signature(message, it, signature, algorithms))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> ChainCheck<HandshakeSignatureValid> {
            with_readable(certificate, |it, algorithms| verify_tls13_signature(message, it, signature, algorithms))
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            supported().supported_schemes()
        }
    };
}

/// Calls `verify` with a form of `certificate` that rustls can read.
fn with_readable<T>(
    certificate: &CertificateDer<'_>,
    verify: impl FnOnce(&CertificateDer<'_>, &WebPkiSupportedAlgorithms) -> ChainCheck<T>,
) -> ChainCheck<T> {
    let verified = verify(&Equivalents::default().of(certificate), &supported());
    verified.map_err(|error| unsupported::in_certificate(certificate).map_or(error, refusal))
}

/// Checks that `host` is among the subject alternative names of `certificate`.
pub(super) fn verify_host(certificate: &CertificateDer<'_>, host: &ServerName<'_>) -> ChainCheck<()> {
    with_readable(certificate, |it, _| verify_server_name(&ParsedCertificate::try_from(it)?, host))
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
    ) -> ChainCheck<ServerCertVerified> {
        self.trust.verify(TlsRole::Server, own, intermediates, now)?;
        match &self.names {
            ServerNames::Host => verify_host(own, host)?,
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
        if self.subjects.is_some() { &[] } else { self.trust.hints() }
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> ChainCheck<ClientCertVerified> {
        self.trust.verify(TlsRole::Client, own, intermediates, now)?;
        self.subjects.iter().try_for_each(|subjects| subjects.check(own)).map_err(refusal)?;
        Ok(ClientCertVerified::assertion())
    }

    signature_methods!();
}
