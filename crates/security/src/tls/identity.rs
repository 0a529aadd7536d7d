//! A private key with its chain of certificates.

use std::fmt;
use std::sync::Arc;

use rustls::crypto::ring::sign::any_supported_type;
use rustls::sign::{CertifiedKey, SigningKey};

use super::certificate::{Certificate, show_time};
use super::error::TlsConfigError;
use super::pem::{Pem, certificates, private_key};
use super::resolver::KeyResolver;

/// The key and the certificates with which one end proves who it is.
///
/// Invariants: the key belongs to the first certificate, and each certificate is followed by its
/// issuer.
#[derive(Clone)]
pub struct TlsIdentity {
    pub(super) place: String,
    pub(super) certified: Arc<CertifiedKey>,
    pub(super) chain: Vec<Certificate>,
    /// Other keys of the same store, for an end that does not accept this key.
    pub(super) alternatives: Vec<Arc<CertifiedKey>>,
}

impl TlsIdentity {
    /// Reads the certificates of `chain` and the key of `key`, which may be the same text.
    pub fn parse(chain: &Pem, key: &Pem) -> Result<TlsIdentity, TlsConfigError> {
        let (signer, public_key) = key_pair(key)?;
        let (encoded, place) = (certificates(chain)?, chain.place());
        let chain = encoded.iter().map(|der| Certificate::decode(der, &place)).collect::<Result<Vec<_>, _>>()?;
        let disorder = match chain.iter().position(|certificate| certificate.public_key == public_key) {
            None => {
                return Err(TlsConfigError::KeyMismatch { place, key: key.place(), subject: chain[0].subject.clone() });
            }
            Some(0) => chain.windows(2).find(|pair| pair[0].issuer != pair[1].subject).map(|pair| {
                format!("`{}` is followed by `{}` instead of `{}`", pair[0].subject, pair[1].subject, pair[0].issuer)
            }),
            Some(at) => Some(format!("the key belongs to certificate number {}", at + 1)),
        };
        match disorder {
            Some(reason) => Err(TlsConfigError::Order { place, reason }),
            None => Ok(TlsIdentity {
                place,
                certified: Arc::new(CertifiedKey::new(encoded, signer)),
                chain,
                alternatives: Vec::new(),
            }),
        }
    }

    /// Returns the certificate of the key.
    pub fn certificate(&self) -> &Certificate {
        &self.chain[0]
    }

    /// Checks that all certificates are valid at `now`, in seconds since 1970.
    pub fn check_dates(&self, now: i64) -> Result<(), TlsConfigError> {
        let is_invalid = |certificate: &&Certificate| !(certificate.not_before..=certificate.not_after).contains(&now);
        let Some(invalid) = self.chain.iter().find(is_invalid) else { return Ok(()) };
        let (place, subject) = (self.place.clone(), invalid.subject.clone());
        Err(match now < invalid.not_before {
            true => TlsConfigError::NotYetValid { place, subject, time: show_time(invalid.not_before) },
            false => TlsConfigError::Expired { place, subject, time: show_time(invalid.not_after) },
        })
    }

    pub(super) fn resolver(&self) -> Arc<KeyResolver> {
        Arc::new(KeyResolver([&self.certified].into_iter().chain(&self.alternatives).cloned().collect()))
    }
}

/// Returns the private key in `key`, and its encoded SubjectPublicKeyInfo.
pub(super) fn key_pair(key: &Pem) -> Result<(Arc<dyn SigningKey>, Vec<u8>), TlsConfigError> {
    let unsupported = || TlsConfigError::UnsupportedKey { place: key.place() };
    let signer = any_supported_type(&private_key(key)?).map_err(|_| unsupported())?;
    let public_key = signer.public_key().ok_or_else(unsupported)?.to_vec();
    Ok((signer, public_key))
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({})", self.certificate().subject)
    }
}
