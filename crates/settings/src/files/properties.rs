//! Parses the syntax of `java.util.Properties`, in which Kafka's brokers and clients are
//! configured.

use std::iter::Peekable;
use std::str::Chars;

use crate::StartupError;
use crate::files::text;

/// A property of the file, with its continuation lines joined.
pub struct Property {
    /// The number of the line on which the property begins.
    pub line: usize,
    /// The name.
    pub name: String,
    /// The value, which may be a secret.
    pub value: String,
}

/// Parses a file in the syntax of `java.util.Properties`. The properties keep their order. `file`
/// is the name of the file for error messages.
///
/// # Errors
/// The bytes are not text, or an escape is incomplete.
pub fn parse_properties(file: &str, bytes: &[u8]) -> Result<Vec<Property>, StartupError> {
    let text = text::decode_properties(bytes).map_err(|error| StartupError::not_text(file, error))?;
    let mut properties = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((line, text)) = lines.next() {
        let text = text.trim_start_matches(BLANK);
        if text.is_empty() || text.starts_with(['#', '!']) {
            continue;
        }
        let mut whole = text.to_owned();
        while whole.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1 {
            whole.pop();
            let Some((_, next)) = lines.next() else { break };
            whole.push_str(next.trim_start_matches(BLANK));
        }
        let (name, value) = split(&whole).ok_or_else(|| incomplete_escape().at(format!("{file}:{line}")))?;
        properties.push(Property { line, name, value });
    }
    Ok(properties)
}

/// Resolves the escapes and continued lines in the value of a property.
pub(crate) fn unescape(value: &str) -> Result<String, StartupError> {
    // The line end lets a backslash at the end continue with nothing, as in a file.
    let text = take(&mut format!("{value}\n").chars().peekable(), |_| false).ok_or_else(incomplete_escape)?;
    Ok(text.trim_end().to_owned())
}

fn incomplete_escape() -> StartupError {
    let message = r"\u must be followed by the four hexadecimal digits of a character".to_owned();
    StartupError::Syntax { message, hint: r"; write \\ for a backslash" }
}

/// Returns the name and the value of a line, or `None` if an escape is incomplete.
fn split(line: &str) -> Option<(String, String)> {
    let mut chars = line.chars().peekable();
    let name = take(&mut chars, |c| BLANK.contains(&c) || c == '=' || c == ':')?;
    skip_blanks(&mut chars);
    if chars.next_if(|c| *c == '=' || *c == ':').is_some() {
        skip_blanks(&mut chars);
    }
    // Java keeps the spaces at the end, and Kafka removes them.
    Some((name, take(&mut chars, |_| false)?.trim_end().to_owned()))
}

const BLANK: [char; 3] = [' ', '\t', '\u{c}'];

fn skip_blanks(chars: &mut Peekable<Chars<'_>>) {
    while chars.next_if(|c| BLANK.contains(c)).is_some() {}
}

/// Reads characters and resolves their escapes, up to an unescaped character for which `ends` is
/// true. Escapes are units of UTF-16, so a character may take two of them.
fn take(chars: &mut Peekable<Chars<'_>>, ends: impl Fn(char) -> bool) -> Option<String> {
    let mut units = Vec::new();
    while let Some(c) = chars.next_if(|c| !ends(*c)) {
        let plain = match (c == '\\').then(|| chars.next()).flatten() {
            None => c,
            Some('t') => '\t',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('f') => '\u{c}',
            Some('u') => {
                units.push((0..4).try_fold(0, |unit, _| Some(unit * 16 + chars.next()?.to_digit(16)? as u16))?);
                continue;
            }
            Some('\r' | '\n') => {
                while chars.next_if(|c| c.is_ascii_whitespace()).is_some() {}
                continue;
            }
            Some(other) => other,
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_syntax_is_that_of_java() {
        let text = "# a comment\n! another = one\n\n  a = 1 \nb:2\nc 3\n d\\ e\\=f = x\\ty\\u0041\\\\\ng = 1,\\\n    2,\\\n\t3\nh=\ni\nj = a = b\nk = \\";
        let found: Vec<_> =
            parse_properties("f", text.as_bytes()).unwrap().into_iter().map(|p| (p.line, p.name, p.value)).collect();
        let expected = [
            (4, "a", "1"),
            (5, "b", "2"),
            (6, "c", "3"),
            (7, "d e=f", "x\tyA\\"),
            (8, "g", "1,2,3"),
            (11, "h", ""),
            (12, "i", ""),
            (13, "j", "a = b"),
            (14, "k", ""),
        ];
        assert_eq!(found, expected.map(|(line, name, value)| (line, name.to_owned(), value.to_owned())));
    }
}
