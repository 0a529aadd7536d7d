//! From a private key as tools save it to a key that ring accepts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use p256::elliptic_curve::sec1::ToSec1Point;
use rustls::pki_types::PrivateKeyDer;
use zeroize::Zeroizing;

use super::access::{ErasedBytes, IterationBudget, KeystoreAccess, StorePassword};
use super::ber::{BIT_STRING, BerReader, EXPLICIT, INTEGER, OCTET_STRING, SEQUENCE};
use super::cipher::FileCipher;
use super::derivation::md5;
use super::encryption::decrypt_key;
use super::entries::PrivateKeyEntry;
use super::fault::KeystoreFault::{self, Damaged};
use crate::tls::error::TlsConfigError;
use crate::tls::pem::{self, Pem};

const PKCS8: &str = "PRIVATE KEY";
const PKCS1: &str = "RSA PRIVATE KEY";
const SEC1: &str = "EC PRIVATE KEY";
/// The headers of a key with OpenSSL's traditional encryption, without their white space.
const TRADITIONAL_HEADERS: &str = "Proc-Type:4,ENCRYPTEDDEK-Info:";

const P256: &str = "1.2.840.10045.3.1.7";
const P384: &str = "1.3.132.0.34";

/// Returns a key of the store `file` as unencrypted PEM.
pub(super) fn of_entry(
    file: &Pem,
    entry: &PrivateKeyEntry,
    access: &KeystoreAccess,
    budget: &mut IterationBudget,
) -> Result<Pem, KeystoreFault> {
    let plain = match (entry.is_encrypted, access.key.is_set()) {
        (false, _) => entry.encoded.clone(),
        (true, true) => decrypt_key(&entry.encoded, &access.key, budget)?,
        (true, false) => match decrypt_key(&entry.encoded, &access.store, budget) {
            Err(KeystoreFault::WrongPassword(_)) => return Err(KeystoreFault::NoKeyPassword(access.key.setting)),
            other => other?,
        },
    };
    Ok(encode(file, PKCS8, &plain))
}

/// Returns the key of a PEM file as unencrypted PEM.
pub(super) fn of_pem(file: &Pem, access: &KeystoreAccess) -> Result<Pem, TlsConfigError> {
    match pem::private_key(file).map(Zeroizing::new) {
        Ok(key) => Ok(match &*key {
            PrivateKeyDer::Pkcs1(_) => encode(file, PKCS1, key.secret_der()),
            PrivateKeyDer::Sec1(_) => encode(file, SEC1, key.secret_der()),
            _ => encode(file, PKCS8, key.secret_der()),
        }),
        Err(TlsConfigError::EncryptedKey { .. }) => {
            let lines = file.lines()?;
            let (label, plain) = decrypt_pem(&lines, access).map_err(|fault| fault.of(file))?;
            Ok(encode(file, label, &plain))
        }
        Err(other) => Err(other),
    }
}

/// Returns the label and the plaintext of the first encrypted key.
fn decrypt_pem<'a>(lines: &'a str, access: &KeystoreAccess) -> Result<(&'a str, ErasedBytes), KeystoreFault> {
    for (marker, body) in lines.lines().zip(lines.lines().skip(1)) {
        let Some(label) = marker.trim_matches('-').strip_prefix("BEGIN ") else { continue };
        if label == "ENCRYPTED PRIVATE KEY" {
            let encoded = STANDARD.decode(body).map_err(|_| Damaged)?;
            return Ok((PKCS8, decrypt_key(&encoded, &access.key, &mut access.budget())?));
        }
        if let Some(body) = body.strip_prefix(TRADITIONAL_HEADERS) {
            return Ok((label, decrypt_traditional(body, &access.key)?));
        }
    }
    Err(Damaged)
}

/// Decrypts a text that has the cipher, a comma, the hexadecimal IV, and the key in Base64.
fn decrypt_traditional(text: &str, password: &StorePassword) -> Result<ErasedBytes, KeystoreFault> {
    let (name, rest) = text.split_once(',').ok_or(Damaged)?;
    let cipher = match name {
        "AES-128-CBC" => FileCipher::AES_128,
        "AES-192-CBC" => FileCipher::AES_192,
        "AES-256-CBC" => FileCipher::AES_256,
        "DES-EDE3-CBC" => FileCipher::DES_EDE3,
        "DES-CBC" => FileCipher::DES,
        _ => return Err(KeystoreFault::Algorithm("in its line DEK-Info".to_owned())),
    };
    let (digits, body) = rest.split_at_checked(2 * cipher.iv_len).ok_or(Damaged)?;
    let padded_iv = u128::from_str_radix(digits, 16).map_err(|_| Damaged)?.to_be_bytes();
    let iv = &padded_iv[padded_iv.len() - cipher.iv_len..];
    let salt = &iv[..8];
    let first = md5(&[password.utf8(), salt]);
    let key = Zeroizing::new([&first[..], &md5(&[&first, password.utf8(), salt])].concat());
    let encrypted = STANDARD.decode(body).map_err(|_| Damaged)?;
    cipher.decrypt(&key[..cipher.key_len], iv, &encrypted).ok_or_else(|| password.mismatch())
}

fn encode(file: &Pem, label: &str, key: &[u8]) -> Pem {
    match with_public_key(key) {
        Some(completed) => Pem::encode(file.place(), SEC1, &[completed]),
        None => Pem::encode(file.place(), label, &[key]),
    }
}

/// Returns a key of ECDSA in SEC 1 with its public key, if `key` lacks it. Java leaves the public
/// key out, and ring requires it.
fn with_public_key(key: &[u8]) -> Option<ErasedBytes> {
    let (curve, scalar) = bare_scalar(key).ok()??;
    // Some encoders write the scalar like a signed integer.
    let scalar = scalar.strip_prefix(&[0]).unwrap_or(&scalar);
    macro_rules! pair_on {
        ($curve:ident) => {{
            let key = $curve::SecretKey::from_slice(scalar).ok()?;
            (
                tagged(OCTET_STRING, &[&key.to_bytes()]),
                tagged(BIT_STRING, &[&[0], key.public_key().to_sec1_point(false).as_bytes()]),
            )
        }};
    }
    let (private, public) = match &curve[..] {
        P256 => pair_on!(p256),
        P384 => pair_on!(p384),
        _ => return None,
    };
    Some(tagged(SEQUENCE, &[&[INTEGER, 1, 1], &private, &tagged(EXPLICIT[1], &[&public])]))
}

/// Returns the curve and the scalar of a key in PKCS #8 or SEC 1, unless it has its public key.
fn bare_scalar(key: &[u8]) -> Result<Option<(String, ErasedBytes)>, KeystoreFault> {
    let wrapped;
    let (mut fields, mut curve) = (BerReader(key).sequence()?, None);
    let _version = fields.number()?;
    if fields.has(SEQUENCE) {
        curve = Some(fields.identified()?.1.oid()?);
        wrapped = fields.octets()?;
        fields = BerReader(&wrapped).sequence()?;
        let _version = fields.number()?;
    }
    let scalar = fields.octets()?;
    if fields.has(EXPLICIT[0]) {
        curve = Some(fields.enter(EXPLICIT[0])?.oid()?);
    }
    Ok(curve.filter(|_| fields.is_empty()).map(|curve| (curve, scalar)))
}

/// Returns a short value in DER.
fn tagged(tag: u8, parts: &[&[u8]]) -> ErasedBytes {
    let content = Zeroizing::new(parts.concat());
    let len = u8::try_from(content.len()).expect("a key of P-384 has fewer than 256 bytes");
    let header: &[u8] = if len < 0x80 { &[tag, len] } else { &[tag, 0x81, len] };
    Zeroizing::new([header, &content].concat())
}
