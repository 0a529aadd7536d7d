//! Names the algorithm or the extension for which a certificate is refused. Nothing here decides
//! whether a certificate is accepted.

use x509_cert::der::asn1::ObjectIdentifier;
use x509_cert::der::{Decode, Encode};

use super::certificate::CertificateFields;
use super::equivalent::POLICIES;
use super::error::TlsConfigError;
use super::name::rfc2253;
use super::signatures::{RSA_BITS, rsa_numbers, supported};

/// Messages quote this many characters of a subject, which any stranger can choose.
const SUBJECT_CHARS_MAX: usize = 200;

const RSA: &str = "1.2.840.113549.1.1.1";
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const ELLIPTIC_CURVE: &str = "1.2.840.10045.2.1";

/// The extensions that webpki understands.
const UNDERSTOOD: [&str; 6] = ["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.31", "2.5.29.37"];

const NAMES: &[(&str, &str)] = &[
    (RSA_PSS, "RSA-PSS"),
    ("1.2.840.113549.1.1.4", "RSA and MD5"),
    ("1.2.840.113549.1.1.5", "RSA and SHA-1"),
    ("1.2.840.113549.1.1.14", "RSA and SHA-224"),
    ("1.2.840.113549.1.1.15", "RSA and SHA-512/224"),
    ("1.2.840.113549.1.1.16", "RSA and SHA-512/256"),
    ("2.16.840.1.101.3.4.3.13", "RSA and SHA3-224"),
    ("2.16.840.1.101.3.4.3.14", "RSA and SHA3-256"),
    ("2.16.840.1.101.3.4.3.15", "RSA and SHA3-384"),
    ("2.16.840.1.101.3.4.3.16", "RSA and SHA3-512"),
    ("1.2.840.10045.4.1", "ECDSA and SHA-1"),
    ("1.2.840.10045.4.3.1", "ECDSA and SHA-224"),
    ("2.16.840.1.101.3.4.3.9", "ECDSA and SHA3-224"),
    ("2.16.840.1.101.3.4.3.10", "ECDSA and SHA3-256"),
    ("2.16.840.1.101.3.4.3.11", "ECDSA and SHA3-384"),
    ("2.16.840.1.101.3.4.3.12", "ECDSA and SHA3-512"),
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.10040.4.3", "DSA and SHA-1"),
    ("2.16.840.1.101.3.4.3.1", "DSA and SHA-224"),
    ("2.16.840.1.101.3.4.3.2", "DSA and SHA-256"),
    ("1.3.101.113", "Ed448"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.132.0.33", "P-224"),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1"),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1"),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1"),
    ("2.5.29.14", "subjectKeyIdentifier"),
    ("2.5.29.18", "issuerAltName"),
    ("2.5.29.35", "authorityKeyIdentifier"),
    ("2.5.29.36", "policyConstraints"),
    ("1.3.6.1.5.5.7.1.1", "authorityInfoAccess"),
    ("2.16.840.1.113730.1.1", "nsCertType"),
];

/// Returns the first reason why a certificate of `chain` cannot be verified. `trusted` are the
/// certificates of the truststore.
pub(super) fn in_chain<'a>(
    chain: impl Iterator<Item = &'a [u8]>,
    trusted: impl Iterator<Item = &'a [u8]>,
) -> Option<TlsConfigError> {
    let decode = |der| CertificateFields::from_der(der).ok();
    let chain: Vec<CertificateFields> = chain.filter_map(decode).collect();
    let has_issued =
        |ca: &CertificateFields| chain.iter().any(|it| it.tbs_certificate().issuer() == ca.tbs_certificate().subject());
    let of_chain = chain.iter().find_map(|it| key(it).or_else(|| signature(it)).or_else(|| extension(it)));
    of_chain.or_else(|| trusted.filter_map(decode).filter(has_issued).find_map(|ca| key(&ca)))
}

/// Returns the reason why the key and the names of a certificate cannot be used, whoever has
/// issued it.
pub(super) fn in_certificate(der: &[u8]) -> Option<TlsConfigError> {
    let certificate = CertificateFields::from_der(der).ok()?;
    key(&certificate).or_else(|| extension(&certificate))
}

fn key(certificate: &CertificateFields) -> Option<TlsConfigError> {
    let info = certificate.tbs_certificate().subject_public_key_info();
    let (id, oid) = (content(&info.algorithm)?, info.algorithm.oid);
    let kind = match &oid.to_string()[..] {
        RSA => {
            let [modulus, _] = rsa_numbers(info.subject_public_key.raw_bytes())?;
            let bits = 8 * modulus.len() - modulus.first()?.leading_zeros() as usize;
            (!RSA_BITS.contains(&bits)).then(|| format!("RSA with {bits} bits"))?
        }
        _ if supported().all.iter().any(|it| it.public_key_alg_id()[..] == id) => return None,
        ELLIPTIC_CURVE => match info.algorithm.parameters.as_ref()?.decode_as() {
            Ok(curve) => format!("ECDSA {}", name(curve)),
            Err(_) => "ECDSA with explicit parameters in place of the name of its curve".to_owned(),
        },
        _ => name(oid),
    };
    Some(TlsConfigError::CertificateKey { subject: subject(certificate), kind })
}

fn signature(certificate: &CertificateFields) -> Option<TlsConfigError> {
    let (id, oid) = (content(certificate.signature_algorithm())?, certificate.signature_algorithm().oid);
    // The signature of a root is never verified.
    let is_root = certificate.tbs_certificate().subject() == certificate.tbs_certificate().issuer();
    if is_root || supported().all.iter().any(|it| it.signature_alg_id()[..] == id) {
        return None;
    }
    let algorithm = match &oid.to_string()[..] {
        RSA_PSS => "RSA-PSS and an unusual hash or length of salt".to_owned(),
        _ => name(oid),
    };
    Some(TlsConfigError::CertificateSignature { subject: subject(certificate), algorithm })
}

fn extension(certificate: &CertificateFields) -> Option<TlsConfigError> {
    let is_known = |oid: &ObjectIdentifier| POLICIES.contains(oid) || UNDERSTOOD.contains(&&oid.to_string()[..]);
    let mut extensions = certificate.tbs_certificate().extensions().into_iter().flatten();
    let unknown = extensions.find(|it| it.critical && !is_known(&it.extn_id))?;
    Some(TlsConfigError::CriticalExtension { subject: subject(certificate), extension: name(unknown.extn_id) })
}

/// Returns the encoding of an algorithm's identifier without its outer sequence, as webpki has it.
fn content(algorithm: &x509_cert::spki::AlgorithmIdentifierOwned) -> Option<Vec<u8>> {
    Some([algorithm.oid.to_der().ok()?, algorithm.parameters.to_der().ok()?].concat())
}

fn name(oid: ObjectIdentifier) -> String {
    let oid = oid.to_string();
    NAMES.iter().find(|(known, _)| *known == oid).map_or_else(|| format!("OID {oid}"), |(_, name)| (*name).to_owned())
}

fn subject(certificate: &CertificateFields) -> String {
    let subject = rfc2253(certificate.tbs_certificate().subject());
    subject.chars().take(SUBJECT_CHARS_MAX).flat_map(char::escape_debug).collect()
}
