//! Decodes the small text files that people write: settings, client properties and passwords.
//!
//! The result is the same with and without a byte order mark, in UTF-8 and UTF-16, and with each
//! kind of line end. Errors never quote the text, because it may be a secret.

use thiserror::Error;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The reason why the bytes of a file are not text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum NotText {
    /// The bytes have an encoding with one byte for each character, such as Windows-1252.
    #[error("the text is not UTF-8; save it as UTF-8")]
    NotUtf8 {
        /// The number of the first line that is not UTF-8.
        line: usize,
    },
    /// The bytes begin as UTF-16, and do not continue so.
    #[error("the text is damaged UTF-16, or mixes UTF-16 with another encoding; save it as UTF-8")]
    DamagedUtf16,
    /// The bytes begin with the byte order mark of UTF-32.
    #[error("the text is UTF-32; save it as UTF-8")]
    Utf32,
    /// The bytes contain NUL, and their encoding is not recognized.
    #[error("it contains NUL bytes, so it is binary, or UTF-16 or UTF-32 without a byte order mark; save it as UTF-8")]
    Binary,
}

/// Returns the text of a file in UTF-8 or UTF-16, without byte order marks, and with `\n` for each
/// line end.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let text = match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(NotText::Utf32),
        [0xff, 0xfe, ..] => utf16(bytes, u16::from_le_bytes).ok_or(NotText::DamagedUtf16)?,
        [0xfe, 0xff, ..] => utf16(bytes, u16::from_be_bytes).ok_or(NotText::DamagedUtf16)?,
        _ if bytes.contains(&0) => {
            let orders = [u16::from_le_bytes, u16::from_be_bytes].into_iter();
            orders.filter_map(|unit| utf16(bytes, unit)).find(|text| is_mostly_ascii(text)).ok_or(NotText::Binary)?
        }
        _ => String::from_utf8(bytes.to_vec()).map_err(|error| {
            let before = normalize(&String::from_utf8_lossy(&bytes[..error.utf8_error().valid_up_to()]));
            NotText::NotUtf8 { line: before.split('\n').count() }
        })?,
    };
    Ok(normalize(&text))
}

/// Like [`decode`], but reads other bytes as ISO-8859-1, the encoding of Java's properties.
pub(crate) fn decode_properties(bytes: &[u8]) -> Result<String, NotText> {
    match decode(bytes) {
        Err(NotText::NotUtf8 { .. }) => {
            let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
            Ok(normalize(&bytes.iter().copied().map(char::from).collect::<String>()))
        }
        decoded => decoded,
    }
}

/// Returns whether a file that begins with these bytes has several bytes for each character. The
/// byte `\n` does not end a line of such a file.
pub fn is_wide(start: &[u8]) -> bool {
    matches!(start, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) || start.contains(&0)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    String::from_utf16(&units).ok().filter(|text| !text.contains('\0'))
}

/// Tells UTF-16 in the right byte order from the wrong order, and from binary data.
fn is_mostly_ascii(text: &str) -> bool {
    2 * text.chars().filter(char::is_ascii).count() > text.chars().count()
}

/// Files that were joined have a mark at the start of later lines, too.
fn normalize(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.split_inclusive('\n').map(|line| line.trim_start_matches(BYTE_ORDER_MARK)).collect()
}
