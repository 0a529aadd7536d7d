//! The failures of TLS, explained to an operator.

use crate::limits::Limit;
use rustls::{AlertDescription as Alert, CertificateError, Error, PeerIncompatible};
use std::io;

/// The reason why a TLS handshake or a TLS connection failed. The text names the likely mistake.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The client closed the connection before its first byte.
    #[error("the connection was closed before the TLS handshake began")]
    Unused,
    /// The server closed the connection without an answer.
    #[error("the server closed the connection instead of answering the TLS handshake; is this a port without TLS?")]
    Unanswered,
    /// The connection ended in the middle of the handshake.
    #[error("the other end closed the connection during the TLS handshake; it may not trust the certificate")]
    Abandoned,
    /// The first bytes are not TLS.
    #[error(
        "the other end does not speak TLS; a Kafka client needs security.protocol=SSL or SASL_SSL on a port with \
         TLS, and PLAINTEXT or SASL_PLAINTEXT on other ports"
    )]
    Plaintext,
    /// The handshake, or a later message of the protocol, is larger than its limit.
    #[error("a message of the TLS handshake is too large")]
    TooLarge,
    /// The host is neither a DNS name nor an IP address.
    #[error("`{0}` is not a valid host name for TLS")]
    Host(String),
    /// One end has refused the other.
    #[error("{}", explain(.0))]
    Refused(#[from] Error),
    /// The socket failed.
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl TlsError {
    /// Returns [`TlsError::TooLarge`], and logs the limit.
    pub(super) fn too_large() -> TlsError {
        Limit::HandshakeBytes.reached(TlsError::TooLarge);
        TlsError::TooLarge
    }

    /// Returns whether the failure says nothing about TLS. Health checks and port scanners cause
    /// such failures.
    pub fn is_silent_peer(&self) -> bool {
        matches!(self, TlsError::Unused | TlsError::Io(_))
    }
}

impl From<TlsError> for io::Error {
    fn from(error: TlsError) -> io::Error {
        match error {
            TlsError::Io(error) => error,
            other => io::Error::new(io::ErrorKind::InvalidData, other),
        }
    }
}

const NO_VERSION: &str = "the two ends have no TLS version in common; Ailurus supports TLSv1.2 and TLSv1.3, as \
                          limited by ssl.enabled.protocols";

fn explain(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("the certificate of the other end {}", of_certificate(error)),
        Error::NoCertificatesPresented => {
            "the client sent no certificate, but one is required; it needs a certificate of a trusted CA, with a \
             key of RSA, ECDSA P-256, P-384 or P-521, or Ed25519"
                .into()
        }
        Error::AlertReceived(alert) => format!("{} (TLS alert {alert:?})", of_alert(*alert)),
        Error::PeerIncompatible(why) => format!("{} ({why:?})", of_incompatibility(why)),
        other => format!("TLS failed: {other}"),
    }
}

fn of_certificate(error: &CertificateError) -> String {
    use CertificateError::*;
    match error {
        UnknownIssuer | BadSignature => {
            "is not from a trusted CA; add its CA to the truststore, or its intermediate certificates to its chain"
                .into()
        }
        Expired | ExpiredContext { .. } => "has expired".into(),
        NotValidYet | NotValidYetContext { .. } => "is not valid yet; check the clocks of both ends".into(),
        NotValidForName | NotValidForNameContext { .. } => {
            format!("is for another host: {error}; the host must be a subject alternative name, not only the CN")
        }
        InvalidPurpose | InvalidPurposeContext { .. } => {
            "has the wrong extended key usage; a client needs clientAuth and a server serverAuth, also in each \
             intermediate certificate that has this extension"
                .into()
        }
        Other(other) => format!("is refused: {other}"),
        other => format!("is not valid: {other}"),
    }
}

fn of_alert(alert: Alert) -> &'static str {
    match alert {
        Alert::UnknownCA | Alert::BadCertificate | Alert::CertificateUnknown | Alert::DecryptError => {
            "the other end does not trust the certificate of this end; its truststore needs the CA, and a server's \
             certificate must name the host"
        }
        Alert::CertificateExpired => "the other end finds that the certificate of this end is expired or not valid yet",
        Alert::UnsupportedCertificate => "the other end finds that the certificate of this end is for another purpose",
        Alert::CertificateRequired => "the server requires a client certificate from a CA that it trusts",
        Alert::ProtocolVersion => NO_VERSION,
        Alert::HandshakeFailure | Alert::InsufficientSecurity => {
            "the other end finds no common TLS version or cipher suite, or misses a client certificate"
        }
        _ => "the other end has ended the connection",
    }
}

fn of_incompatibility(why: &PeerIncompatible) -> &'static str {
    use PeerIncompatible::*;
    match why {
        // Clients of TLS 1.1 and older do not send the list of signature algorithms.
        ServerDoesNotSupportTls12Or13
        | ServerTlsVersionIsDisabledByOurConfig
        | SignatureAlgorithmsExtensionRequired
        | SupportedVersionsExtensionRequired
        | Tls12NotOffered
        | Tls12NotOfferedOrEnabled => NO_VERSION,
        NoCipherSuitesInCommon => "the two ends have no cipher suite in common; see ssl.cipher.suites",
        _ => {
            "the two ends have no algorithm for keys or signatures in common; keys of RSA and ECDSA P-256 work with \
             all clients"
        }
    }
}
