//! Recognizes the files of keys and certificates that are not PEM, and decodes the text of those
//! that are.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use super::error::TlsConfigError;

/// The first bytes of a store in JKS.
pub(super) const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
/// The first bytes of a store in JCEKS.
pub(super) const JCEKS_MAGIC: [u8; 4] = [0xce; 4];
/// The encoded OID with which a bundle of PKCS #7 begins: `signedData`.
const SIGNED_DATA: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 2];
/// Base64 that is shorter than this is no key and no certificate.
const BASE64_CHARS_MIN: usize = 64;

/// Returns the text of a file in UTF-8 or UTF-16, with or without a byte order mark.
///
/// # Errors
/// The file has another format that is known.
pub(super) fn text(bytes: &[u8], place: String) -> Result<Zeroizing<String>, TlsConfigError> {
    if let Some(error) = binary(bytes, place.clone()) {
        return Err(error);
    }
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units = bytes.as_chunks().0.iter().copied().map(unit);
        let mut text = String::with_capacity(2 * bytes.len());
        text.extend(char::decode_utf16(units).map(|it| it.unwrap_or(char::REPLACEMENT_CHARACTER)));
        text
    };
    let text = Zeroizing::new(match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    });
    if is_base64(&text) { Err(TlsConfigError::Base64 { place }) } else { Ok(text) }
}

/// Returns whether a file begins like a store in PKCS #12.
pub(super) fn is_pkcs12(bytes: &[u8]) -> bool {
    matches!(binary(bytes, String::new()), Some(TlsConfigError::Pkcs12 { .. }))
}

fn binary(bytes: &[u8], place: String) -> Option<TlsConfigError> {
    if bytes.starts_with(&JKS_MAGIC) || bytes.starts_with(&JCEKS_MAGIC) {
        return Some(TlsConfigError::Jks { place });
    }
    // The content of a sequence of ASN.1.
    let content = match bytes {
        [0x30, form @ 0x80..=0x84, rest @ ..] => rest.get(usize::from(form & 0x7f)..)?,
        [0x30, length, rest @ ..] if usize::from(*length) == rest.len() && rest.starts_with(&[2, 1]) => rest,
        _ => return None,
    };
    Some(match content {
        // The version number 3.
        [2, 1, 3, ..] => TlsConfigError::Pkcs12 { place },
        _ if content.starts_with(&SIGNED_DATA) => TlsConfigError::Pkcs7 { place, form: "DER" },
        _ => TlsConfigError::Der { place },
    })
}

fn is_base64(text: &str) -> bool {
    let mut joined = Zeroizing::new(String::with_capacity(text.len()));
    joined.extend(text.trim_start_matches('\u{feff}').split_whitespace());
    joined.len() >= BASE64_CHARS_MIN && STANDARD.decode(&*joined).map(Zeroizing::new).is_ok()
}

/// Returns the reason why certificates in the PEM text `lines` are not read, if it has such blocks.
pub(super) fn other_certificates(lines: &str, place: String) -> Option<TlsConfigError> {
    let has = |label: &str| lines.contains(&format!("-----BEGIN {label}"));
    if has("PKCS7-") || has("PKCS #7") || has("CMS-") {
        Some(TlsConfigError::Pkcs7 { place, form: "PEM" })
    } else if has("TRUSTED CERTIFICATE-") || has("X509 CERTIFICATE-") {
        Some(TlsConfigError::TrustedCertificate { place })
    } else {
        None
    }
}
