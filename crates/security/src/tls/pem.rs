//! Keys and certificates in PEM.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use super::error::TlsConfigError;
use super::formats;

const DASHES: &str = "-----";
/// The bytes that one line of 64 characters encodes.
const LINE_BYTES: usize = 48;

/// The content of a file or of a setting with keys or certificates. It is erased when it is
/// dropped. Only `OpenKeystore` and `OpenTruststore` accept other formats than PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    place: String,
    bytes: Zeroizing<Vec<u8>>,
}

impl Pem {
    /// Wraps `bytes`. `place` is the name of their file or setting, for error messages.
    pub fn new(place: impl Into<String>, bytes: Vec<u8>) -> Pem {
        Pem { place: place.into(), bytes: Zeroizing::new(bytes) }
    }

    /// Encodes each of `blocks` with the same label.
    pub(super) fn encode(place: String, label: &str, blocks: &[impl AsRef<[u8]>]) -> Pem {
        let (begin, end) = (format!("{DASHES}BEGIN {label}{DASHES}\n"), format!("{DASHES}END {label}{DASHES}\n"));
        let mut text = String::new();
        for block in blocks.iter().map(AsRef::as_ref) {
            // A text that grows would leave copies of a key in freed memory.
            text.reserve(begin.len() + 2 * block.len() + end.len());
            text.push_str(&begin);
            for line in block.chunks(LINE_BYTES) {
                STANDARD.encode_string(line, &mut text);
                text.push('\n');
            }
            text.push_str(&end);
        }
        Pem::new(place, text.into_bytes())
    }

    /// Returns the content, which may include a private key.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn place(&self) -> String {
        self.place.clone()
    }

    /// Returns the reason why [`certificates`] leaves out some of the certificates, if it does.
    pub fn left_out(&self) -> Option<TlsConfigError> {
        formats::other_certificates(&self.lines().ok()?, self.place())
    }

    /// Returns the text with each BEGIN and END marker on its own line. A value from a properties
    /// file has lost its line breaks.
    pub(super) fn lines(&self) -> Result<Zeroizing<String>, TlsConfigError> {
        let text = formats::text(&self.bytes, self.place())?;
        let mut lines = Zeroizing::new(String::with_capacity(2 * text.len() + 1));
        for piece in text.split(DASHES) {
            if piece.starts_with("BEGIN ") || piece.starts_with("END ") {
                lines.extend([DASHES, piece, DASHES]);
            } else {
                lines.extend(piece.split_whitespace());
            }
            lines.push('\n');
        }
        // A file that ends within a marker would otherwise count as complete.
        match text.matches(DASHES).count() < 4 * text.matches("-----BEGIN").count() {
            true => Err(TlsConfigError::Damaged { place: self.place() }),
            false => Ok(lines),
        }
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Pem({})", self.place)
    }
}

/// Returns the certificates in `pem`, of which there is at least one.
pub fn certificates(pem: &Pem) -> Result<Vec<CertificateDer<'static>>, TlsConfigError> {
    let all = pem.lines()?;
    // The parser decodes each block, and would take the headers of an encrypted key for damage.
    let mut lines = Zeroizing::new(String::with_capacity(all.len()));
    lines.extend(all.split_inclusive('\n').filter(|line| !line.starts_with("Proc-Type:")));
    // The errors of the parser quote their line, which may be part of a key.
    match CertificateDer::pem_slice_iter(lines.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(found) if found.is_empty() => {
            Err(pem.left_out().unwrap_or(TlsConfigError::NoCertificate { place: pem.place() }))
        }
        Ok(found) => Ok(found),
        Err(_) => Err(TlsConfigError::Damaged { place: pem.place() }),
    }
}

/// Returns the first private key in `pem`: PKCS #8, PKCS #1 or SEC 1.
pub(super) fn private_key(pem: &Pem) -> Result<PrivateKeyDer<'static>, TlsConfigError> {
    let (lines, place) = (pem.lines()?, pem.place());
    if lines.contains("BEGIN ENCRYPTED PRIVATE KEY") || lines.contains("Proc-Type:4,ENCRYPTED") {
        return Err(TlsConfigError::EncryptedKey { place });
    }
    if lines.contains("BEGIN OPENSSH PRIVATE KEY") {
        return Err(TlsConfigError::SshKey { place });
    }
    PrivateKeyDer::from_pem_slice(lines.as_bytes()).map_err(|error| match error {
        pem::Error::NoItemsFound if lines.contains("BEGIN DSA PRIVATE KEY") => TlsConfigError::UnsupportedKey { place },
        pem::Error::NoItemsFound => TlsConfigError::NoKey { place },
        _ => TlsConfigError::Damaged { place },
    })
}
