//! Stores in PKCS #12 (RFC 7292).
//!
//! A store is a list of sections with an optional MAC. A section is a list of bags, and may be
//! encrypted. Bags with secret keys or revocation lists have no meaning for TLS, and are skipped.

use std::ops::RangeInclusive;

use ring::hmac;

use super::access::{ErasedBytes, IterationBudget, StorePassword};
use super::ber::{BerReader, DEPTH_MAX, EXPLICIT, IMPLICIT, SET};
use super::derivation::{DerivedPart, Pbkdf2Parameters, SaltedIterations, hash_named};
use super::encryption::PasswordScheme;
use super::entries::{CertificateEntry, KeystoreEntries, PrivateKeyEntry};
use super::fault::KeystoreFault;

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const NESTED_BAGS: &str = "1.2.840.113549.1.12.10.1.6";
const X509_CERTIFICATE: &str = "1.2.840.113549.1.9.22.1";
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
const TRUSTED_BY_JAVA: &str = "2.16.840.1.113894.746875.1.1";
/// A MAC whose key comes from PBKDF2 (RFC 9579).
const PBMAC1: &str = "1.2.840.113549.1.5.14";
/// The lengths of such a key in bytes. A shorter key could be guessed without the password.
const PBMAC1_KEY_BYTES: RangeInclusive<usize> = 20..=256;

/// Reads a store. As in Java, the MAC is verified only if there is a password.
pub(super) fn read(
    bytes: &[u8],
    password: &StorePassword,
    budget: &mut IterationBudget,
) -> Result<KeystoreEntries, KeystoreFault> {
    let mut fields = BerReader(bytes).sequence()?;
    let _version = fields.number()?;
    let content = section(&mut fields, password, budget)?;
    if password.is_set() && !fields.is_empty() && !has_valid_mac(&content, fields.sequence()?, password, budget)? {
        return Err(password.mismatch());
    }
    let (mut sections, mut entries) = (BerReader(&content).sequence()?, KeystoreEntries::default());
    while !sections.is_empty() {
        add_bags(&section(&mut sections, password, budget)?, &mut entries, 0)?;
    }
    Ok(entries)
}

/// Reads a `ContentInfo`, and returns its plaintext.
fn section(
    reader: &mut BerReader<'_>,
    password: &StorePassword,
    budget: &mut IterationBudget,
) -> Result<ErasedBytes, KeystoreFault> {
    let (kind, mut fields) = reader.identified()?;
    let mut content = fields.enter(EXPLICIT[0])?;
    match &kind[..] {
        DATA => content.octets(),
        ENCRYPTED_DATA => {
            let mut fields = content.sequence()?;
            let (_version, (_kind, mut encrypted)) = (fields.number()?, fields.identified()?);
            PasswordScheme::read(&mut encrypted, budget)?.decrypt(&encrypted.string(IMPLICIT)?, password)
        }
        _ => Err(KeystoreFault::Algorithm(kind)),
    }
}

fn has_valid_mac(
    content: &[u8],
    mut mac: BerReader<'_>,
    password: &StorePassword,
    budget: &mut IterationBudget,
) -> Result<bool, KeystoreFault> {
    let mut digest = mac.sequence()?;
    let ((oid, mut parameters), expected) = (digest.identified()?, digest.octets()?);
    let matches =
        |algorithm, key: ErasedBytes| hmac::verify(&hmac::Key::new(algorithm, &key), content, &expected).is_ok();
    if oid == PBMAC1 {
        let mut fields = parameters.sequence()?;
        let derivation = Pbkdf2Parameters::read(&mut fields, budget)?;
        let len = derivation.key_len.filter(|len| PBMAC1_KEY_BYTES.contains(len)).ok_or(KeystoreFault::Damaged)?;
        return Ok(matches(hash_named(&fields.identified()?.0)?.0, derivation.derive(password.utf8(), len)));
    }
    let (algorithm, salted) = (hash_named(&oid)?.0, SaltedIterations::read(&mut mac, budget)?);
    let hash = algorithm.digest_algorithm();
    let key = |form: &[u8]| salted.pkcs12(hash, form, DerivedPart::MacKey, hash.output_len());
    Ok(password.pkcs12_forms().iter().any(|form| matches(algorithm, key(form))))
}

fn add_bags(section: &[u8], entries: &mut KeystoreEntries, depth: usize) -> Result<(), KeystoreFault> {
    let mut bags = BerReader(section).sequence()?;
    while !bags.is_empty() {
        let (kind, mut fields) = bags.identified()?;
        let mut value = fields.enter(EXPLICIT[0])?;
        let id = attribute(fields, LOCAL_KEY_ID)?.map(|mut id| id.octets()).transpose()?.map(|id| id.to_vec());
        match &kind[..] {
            KEY_BAG | ENCRYPTED_KEY_BAG => {
                let encoded = value.0.to_vec().into();
                entries.add_key(PrivateKeyEntry { encoded, is_encrypted: kind == ENCRYPTED_KEY_BAG, id })?;
            }
            CERTIFICATE_BAG => {
                let (format, mut certificate) = value.identified()?;
                if format == X509_CERTIFICATE {
                    let der = certificate.enter(EXPLICIT[0])?.octets()?.to_vec().into();
                    let is_marked_trusted = attribute(fields, TRUSTED_BY_JAVA)?.is_some();
                    entries.add_certificate(CertificateEntry { der, is_marked_trusted, key_id: id })?;
                }
            }
            NESTED_BAGS if depth == DEPTH_MAX => return Err(KeystoreFault::Damaged),
            NESTED_BAGS => add_bags(value.0, entries, depth + 1)?,
            _ => {}
        }
    }
    Ok(())
}

/// Returns the values of a bag's attribute. `rest` follows the value of the bag.
fn attribute<'a>(mut rest: BerReader<'a>, wanted: &str) -> Result<Option<BerReader<'a>>, KeystoreFault> {
    let mut attributes = if rest.is_empty() { rest } else { rest.enter(SET)? };
    while !attributes.is_empty() {
        let (oid, mut values) = attributes.identified()?;
        if oid == wanted {
            return values.enter(SET).map(Some);
        }
    }
    Ok(None)
}
