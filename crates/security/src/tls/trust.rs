//! The trusted certificates, and the decision whether they vouch for a certificate.
//!
//! A certificate that is itself in the truststore needs no issuer, as in Java. Any other one needs
//! a chain to a trusted CA, which webpki builds and verifies.
//!
//! A trusted certificate that is not a CA vouches only for itself. Otherwise its holder could issue
//! itself any subject, even that of a broker. A certificate of version 1 cannot say what it is, and
//! counts as a CA.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, OtherError, RootCertStore};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeId, KeyPurposeIdIter, KeyUsage};
use x509_cert::der::asn1::{Any, ObjectIdentifier};

use super::certificate::Certificate;
use super::equivalent::Equivalents;
use super::error::TlsConfigError;
use super::signatures::{Algorithm, supported};
use super::unsupported;

const PLACE: &str = "the truststore";
/// Maximum size of the subjects that a listener names to clients. A message of the handshake has
/// less than 64 KiB, and Java accepts only 32 KiB.
const HINT_BYTES_MAX: usize = 31 << 10;

static SERVER_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");
static CLIENT_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2");
static ANY_PURPOSE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.37.0");

/// The end of a connection that presents a certificate.
#[derive(Clone, Copy, Debug)]
pub(super) enum TlsRole {
    Server,
    Client,
}

/// The content of a truststore.
#[derive(Clone, Debug)]
pub(super) struct Trust {
    certificates: Vec<CertificateDer<'static>>,
    /// The subjects of all `certificates`, by which a client chooses its certificate.
    pub(super) subjects: Vec<DistinguishedName>,
    /// The trusted certificates that are CAs.
    authorities: RootCertStore,
}

impl Trust {
    pub(super) fn new(trusted: &[CertificateDer<'static>]) -> Result<Trust, TlsConfigError> {
        let is_authority = |der: &&CertificateDer<'_>| Certificate::decode(der, PLACE).is_ok_and(|it| it.is_authority);
        Ok(Trust {
            certificates: trusted.to_vec(),
            subjects: store(trusted.iter())?.subjects(),
            authorities: store(trusted.iter().filter(is_authority))?,
        })
    }

    /// Returns the subjects by which a client chooses its certificate. If they are too many, the
    /// list is empty, which allows any certificate to be sent.
    pub(super) fn hints(&self) -> &[DistinguishedName] {
        let bytes: usize = self.subjects.iter().map(|subject| size_of::<u16>() + subject.as_ref().len()).sum();
        if bytes > HINT_BYTES_MAX { &[] } else { &self.subjects }
    }

    /// Checks that `own` is trusted, valid at `now`, and meant for `role`.
    pub(super) fn verify(
        &self,
        role: TlsRole,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        if self.certificates.iter().any(|trusted| trusted[..] == own[..]) {
            return Ok(verify_alone(role, &Certificate::decode(own, PLACE).map_err(refusal)?, now)?);
        }
        self.verify_chain(role, own, intermediates, now).map_err(|error| {
            let chain = std::iter::once(&own[..]).chain(intermediates.iter().map(|der| &der[..]));
            explain(error, || unsupported::in_chain(chain, self.certificates.iter().map(|der| &der[..])))
        })
    }

    fn verify_chain(
        &self,
        role: TlsRole,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let mut equivalents = Equivalents::default();
        let own = equivalents.of(own);
        let intermediates: Vec<_> = intermediates.iter().map(|der| equivalents.of(der)).collect();
        let algorithms: Vec<_> = supported().all.iter().map(|it| equivalents.over_originals(*it)).collect();
        let algorithms: Vec<_> = algorithms.iter().map(|it| it as Algorithm).collect();
        let own = EndEntityCert::try_from(&own)?;
        own.verify_for_usage(&algorithms, &self.authorities.roots, &intermediates, now, role, None, None).map(drop)
    }
}

impl TlsRole {
    /// Returns whether the extended key usage of a certificate allows this role.
    pub(super) fn is_allowed_by(self, certificate: &Certificate) -> bool {
        let is_for_role = |id: &Any| self.purposes().iter().any(|it| it.as_bytes() == id.value());
        certificate.purposes.as_ref().is_none_or(|named| named.iter().any(is_for_role))
    }

    /// Returns the extended key usages of which a certificate needs one, if it names any.
    fn purposes(self) -> [&'static ObjectIdentifier; 2] {
        match self {
            TlsRole::Server => [&SERVER_AUTH, &ANY_PURPOSE],
            TlsRole::Client => [&CLIENT_AUTH, &ANY_PURPOSE],
        }
    }
}

impl ExtendedKeyUsageValidator for TlsRole {
    fn validate(&self, named: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        let named = named.collect::<Result<Vec<_>, _>>()?;
        if named.is_empty() || self.purposes().iter().any(|it| named.contains(&KeyPurposeId::new(it.as_bytes()))) {
            return Ok(());
        }
        let required = match self {
            TlsRole::Server => KeyUsage::server_auth(),
            TlsRole::Client => KeyUsage::client_auth(),
        };
        let present = named.iter().map(KeyPurposeId::to_decoded_oid).collect();
        Err(webpki::Error::RequiredEkuNotFoundContext(webpki::RequiredEkuNotFoundContext { required, present }))
    }
}

/// Checks a certificate that is itself in the truststore.
fn verify_alone(role: TlsRole, certificate: &Certificate, now: UnixTime) -> Result<(), CertificateError> {
    match now.as_secs() as i64 {
        now if now < certificate.not_before => Err(CertificateError::NotValidYet),
        now if now > certificate.not_after => Err(CertificateError::Expired),
        _ if !role.is_allowed_by(certificate) => Err(CertificateError::InvalidPurpose),
        _ => Ok(()),
    }
}

/// Returns the error of rustls for a refused chain. `unsupported` searches the chain for an
/// algorithm or an extension that is not supported.
fn explain(error: webpki::Error, unsupported: impl FnOnce() -> Option<TlsConfigError>) -> rustls::Error {
    use webpki::Error::*;
    let wrong = |problem: &str, remedy| refusal(TlsConfigError::Chain { problem: problem.to_owned(), remedy });
    match error {
        UnknownIssuer => CertificateError::UnknownIssuer.into(),
        CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after }.into(),
        InvalidCertValidity => CertificateError::Expired.into(),
        CertNotValidYet { time, not_before } => CertificateError::NotValidYetContext { time, not_before }.into(),
        RequiredEkuNotFoundContext(_) | EmptyEkuExtension => CertificateError::InvalidPurpose.into(),
        // A key that is too short also has this error.
        InvalidSignatureForPublicKey => unsupported().map_or(CertificateError::BadSignature.into(), refusal),
        CaUsedAsEndEntity => wrong(
            "it is the certificate of a CA (CA:TRUE)",
            "issue a separate certificate with it; in the truststore, its holder could issue any subject",
        ),
        EndEntityUsedAsCa => wrong("one of its issuers is not a CA", "issue that certificate again with CA:TRUE"),
        PathLenConstraintViolated | MaximumPathDepthExceeded => wrong(
            "its chain is longer than a CA allows (pathlen), or has more than 6 intermediate certificates",
            "have it issued by a higher CA",
        ),
        NameConstraintViolation => wrong(
            "it violates the nameConstraints of a CA, or these restrict a kind of name other than hosts and addresses",
            "have it issued by a CA that allows its names",
        ),
        other => match unsupported() {
            Some(reason) => refusal(reason),
            None if other == UnsupportedCriticalExtension => wrong(
                "it has a critical extension that is not supported",
                "issue it again without the extension, or without its critical mark",
            ),
            None => wrong(&format!("it is malformed ({})", variant(&other)), "issue it again with a current tool"),
        },
    }
}

/// Returns the name of an error without its fields, which are lists of bytes.
fn variant(error: &webpki::Error) -> String {
    format!("{error:?}").chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// Returns the error with which rustls refuses a certificate for a reason of this crate.
pub(super) fn refusal(error: TlsConfigError) -> rustls::Error {
    CertificateError::Other(OtherError(Arc::new(error))).into()
}

fn store<'a>(certificates: impl Iterator<Item = &'a CertificateDer<'static>>) -> Result<RootCertStore, TlsConfigError> {
    let mut store = RootCertStore::empty();
    for certificate in certificates {
        let added = store.add(certificate.clone());
        added.map_err(|error| TlsConfigError::Undecodable { place: PLACE.into(), reason: error.to_string() })?;
    }
    Ok(store)
}
