//! Equivalents of certificates that Java reads and webpki does not.
//!
//! webpki checks the equivalent in place of the certificate. Two things are changed, and neither
//! gives the holder a right that the issuer has not given:
//! - Version 1 becomes version 3 without extensions, which is not a CA.
//! - Extensions about policies lose their critical mark. A verifier that accepts every policy gets
//!   the same result with and without them (RFC 5280, section 6.1), unless `policyConstraints`
//!   requires a policy. That extension keeps its mark, and webpki refuses it.
//!
//! Invariant: signatures are verified over the bytes that the issuer has signed.

use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm};
use webpki::EndEntityCert;
use x509_cert::Version;
use x509_cert::der::asn1::{Any, ObjectIdentifier};
use x509_cert::der::{Decode, Encode, Tag, TagNumber, Tagged};

use super::certificate::CertificateFields;
use super::signatures::Algorithm;

/// `certificatePolicies`, `policyMappings` and `inhibitAnyPolicy`.
pub(super) const POLICIES: [ObjectIdentifier; 3] = [
    ObjectIdentifier::new_unwrap("2.5.29.32"),
    ObjectIdentifier::new_unwrap("2.5.29.33"),
    ObjectIdentifier::new_unwrap("2.5.29.54"),
];

/// The tags of two optional fields of a certificate's signed part (RFC 5280, section 4.1).
pub(super) const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
pub(super) const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };

/// The equivalents of the certificates of one chain.
#[derive(Debug, Default)]
pub(super) struct Equivalents(Vec<SignedPart>);

/// The part of a certificate that its signature covers.
#[derive(Debug)]
struct SignedPart {
    original: Vec<u8>,
    equivalent: Vec<u8>,
}

impl Equivalents {
    /// Returns the equivalent of a certificate if it needs one, and otherwise the certificate.
    pub(super) fn of<'a>(&mut self, der: &'a CertificateDer<'a>) -> CertificateDer<'a> {
        use webpki::Error::{UnsupportedCertVersion, UnsupportedCriticalExtension};
        if matches!(EndEntityCert::try_from(der), Err(UnsupportedCertVersion | UnsupportedCriticalExtension))
            && let Some((equivalent, signed)) = rewrite(der)
        {
            self.0.push(signed);
            return equivalent.into();
        }
        der[..].into()
    }

    /// Returns `algorithm` in a form that verifies the original when it is given an equivalent.
    pub(super) fn over_originals<'a>(&'a self, algorithm: Algorithm<'a>) -> OverOriginals<'a> {
        OverOriginals { algorithm, parts: &self.0 }
    }
}

/// Replaces fields in the encoding, because a decoded certificate cannot be changed.
fn rewrite(der: &[u8]) -> Option<(Vec<u8>, SignedPart)> {
    let decoded = CertificateFields::from_der(der).ok()?;
    let mut parts = Vec::<Any>::from_der(der).ok()?;
    let signed = parts.first_mut()?;
    let original = signed.to_der().ok()?;
    let mut fields = Vec::<Any>::from_der(&original).ok()?;
    if let Some(mut extensions) = decoded.tbs_certificate().extensions().cloned() {
        for extension in &mut extensions {
            extension.critical &= !POLICIES.contains(&extension.extn_id);
        }
        *fields.iter_mut().find(|it| it.tag() == EXTENSIONS)? = Any::new(EXTENSIONS, extensions.to_der().ok()?).ok()?;
    } else if decoded.tbs_certificate().version() == Version::V1 {
        fields.retain(|it| it.tag() != VERSION);
        fields.insert(0, Any::new(VERSION, Version::V3.to_der().ok()?).ok()?);
    }
    *signed = Any::encode_from(&fields).ok()?;
    let equivalent = signed.to_der().ok()?;
    Some((parts.to_der().ok()?, SignedPart { original, equivalent }))
}

/// See [`Equivalents::over_originals`].
#[derive(Debug)]
pub(super) struct OverOriginals<'a> {
    algorithm: Algorithm<'a>,
    parts: &'a [SignedPart],
}

impl SignatureVerificationAlgorithm for OverOriginals<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let part = self.parts.iter().find(|part| part.equivalent == message);
        self.algorithm.verify_signature(key, part.map_or(message, |part| &part.original), signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
