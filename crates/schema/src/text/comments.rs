//! Removes the byte order mark and the comments of a schema.

use crate::error::{Checked, refuse};

/// The language of a text. Both have `//` and `/* */`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommentSyntax {
    Json,
    /// It also has strings in single quotes, and comments after `#`.
    Protobuf,
}

/// Returns `text` with spaces in place of its comments, so that lines and columns stay the same.
pub(crate) fn without_comments(text: &str, syntax: CommentSyntax) -> Checked<String> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let (bytes, is_protobuf) = (text.as_bytes(), syntax == CommentSyntax::Protobuf);
    let line_end = |at: usize| text[at..].find('\n').map_or(text.len(), |length| at + length);
    let (mut result, mut at) = (String::with_capacity(text.len()), 0);
    while at < bytes.len() {
        let comment_end = match (bytes[at], bytes.get(at + 1)) {
            (b'/', Some(b'/')) => line_end(at),
            (b'#', _) if is_protobuf => line_end(at),
            (b'/', Some(b'*')) => match text[at + 2..].find("*/") {
                Some(length) => at + length + 4,
                None => refuse!("the comment in line {} has no end", text[..at].matches('\n').count() + 1),
            },
            (byte, _) => {
                let is_string = byte == b'"' || (byte == b'\'' && is_protobuf);
                at = if is_string { string_end(bytes, at) } else { at + 1 };
                continue;
            }
        };
        result.push_str(&text[result.len()..at]);
        result.extend(bytes[at..comment_end].iter().map(|byte| if *byte == b'\n' { '\n' } else { ' ' }));
        at = comment_end;
    }
    result.push_str(&text[result.len()..]);
    Ok(result)
}

/// Returns the position after the string whose opening quote is at `start`. A string without a
/// closing quote ends with its line, where parsers refuse it.
pub(crate) fn string_end(bytes: &[u8], start: usize) -> usize {
    let mut at = start + 1;
    while let Some(&byte) = bytes.get(at) {
        if byte == bytes[start] || byte == b'\n' {
            return at + 1;
        }
        at += if byte == b'\\' { 2 } else { 1 };
    }
    bytes.len()
}
