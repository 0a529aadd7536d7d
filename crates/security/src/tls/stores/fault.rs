//! The reasons why a store or an encrypted key cannot be read.

use crate::tls::error::TlsConfigError;
use crate::tls::pem::Pem;

/// A fault of a file. The text never quotes the file's content.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum KeystoreFault {
    #[error("it is damaged or incomplete")]
    Damaged,
    #[error("it is encrypted; set {0}")]
    NoPassword(&'static str),
    #[error("{0} is wrong, or the file is damaged")]
    WrongPassword(&'static str),
    #[error("its key has a password of its own; set {0}")]
    NoKeyPassword(&'static str),
    #[error(
        "it is protected with the algorithm {0}, which is not supported; export it again with the default \
         algorithms of keytool or OpenSSL"
    )]
    Algorithm(String),
    #[error(
        "its format is {0}, which is not supported; convert it with `keytool -importkeystore -srcstoretype {0} \
         -srckeystore FILE -deststoretype PKCS12 -destkeystore store.p12`"
    )]
    Format(&'static str),
    #[error("it exceeds the limit of {0} {1}")]
    Limit(usize, &'static str),
    #[error("it has no private key; is it a truststore?")]
    NoKey,
    #[error("it has no certificate for its key")]
    NoChain,
    #[error("it has no trusted certificate; add one with `keytool -importcert`")]
    NoTrusted,
}

impl KeystoreFault {
    /// Returns the error that names the file.
    pub(super) fn of(&self, file: &Pem) -> TlsConfigError {
        TlsConfigError::Store { place: file.place(), reason: self.to_string() }
    }
}
