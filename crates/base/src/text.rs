//! Escapes text that clients have chosen, before it reaches a terminal or a log, and formats sizes.
//!
//! Invariant: escaped text contains no character for which [`needs_escape`] is true. Escaping it
//! again changes nothing, so several layers may escape the same text.

use std::borrow::Cow;

/// Returns whether a character can end a line, command a terminal, reorder the text around it, or
/// hide between other characters. Joiners are not among them, because ordinary words contain them.
pub fn needs_escape(c: char) -> bool {
    let is_bidirectional =
        matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{206f}');
    let is_invisible = matches!(c, '\u{200b}' | '\u{2060}'..='\u{2064}' | '\u{feff}');
    let is_separator = matches!(c, '\u{2028}' | '\u{2029}');
    c.is_control() || is_bidirectional || is_invisible || is_separator
}

/// Returns the text as one line, with escapes such as `\n` and `\u{1b}`.
pub fn escaped(text: &str) -> Cow<'_, str> {
    escaped_except(text, &[])
}

/// Like [`escaped`], but leaves the characters in `kept` as they are.
pub fn escaped_except<'a>(text: &'a str, kept: &[char]) -> Cow<'a, str> {
    replaced(text, |c| needs_escape(c) && !kept.contains(&c), |c, out| out.extend(c.escape_default()))
}

/// Escapes the characters that JSON permits in strings although they are not safe to show. The
/// result is JSON with the same value.
pub fn escaped_json(json: &str) -> Cow<'_, str> {
    // Characters below the space are already escaped in strings, and are layout outside of them.
    // All others that need an escape have four hexadecimal digits.
    replaced(json, |c| c > '~' && needs_escape(c), |c, out| out.push_str(&format!("\\u{:04x}", u32::from(c))))
}

fn replaced(text: &str, is_replaced: impl Fn(char) -> bool, write: impl Fn(char, &mut String)) -> Cow<'_, str> {
    if !text.contains(&is_replaced) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    text.chars().for_each(|c| if is_replaced(c) { write(c, &mut out) } else { out.push(c) });
    Cow::Owned(out)
}

/// Formats a size: `0 B`, `1.5 KiB`, `12.0 GiB`.
pub fn show_bytes(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let step = (63 - bytes.leading_zeros()) as usize / 10;
    format!("{:.1} {}", bytes as f64 / (1u64 << (10 * step)) as f64, UNITS[step - 1])
}

/// Returns whether `name` matches `pattern`, in which `*` stands for any characters and `?` for
/// one.
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    let (pattern, name) = (pattern.as_bytes(), name.as_bytes());
    let (mut at, mut from) = (0, 0);
    // The position at which to continue if the text after the last star does not match. The star
    // then stands for one more character.
    let mut retry = None;
    while from < name.len() {
        match pattern.get(at) {
            Some(b'*') => {
                retry = Some((at, from));
                at += 1;
            }
            Some(wanted) if *wanted == b'?' || *wanted == name[from] => (at, from) = (at + 1, from + 1),
            _ => match &mut retry {
                Some((star, covered)) => {
                    *covered += 1;
                    (at, from) = (*star + 1, *covered);
                }
                None => return false,
            },
        }
    }
    pattern[at..].iter().all(|rest| *rest == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes() {
        let shown = [(0, "0 B"), (1023, "1023 B"), (1536, "1.5 KiB"), (12 << 30, "12.0 GiB"), (u64::MAX, "16.0 EiB")];
        for (bytes, text) in shown {
            assert_eq!(show_bytes(bytes), text);
        }
    }

    #[test]
    fn only_characters_with_an_effect_are_escaped() {
        for (text, line, json) in [
            ("a\r\n\tb", r"a\r\n\tb", "a\r\n\tb"),
            ("\u{7f}\u{85}\u{9b}", r"\u{7f}\u{85}\u{9b}", r"\u007f\u0085\u009b"),
            ("\u{202e}\u{2066}\u{2028}\u{feff}", r"\u{202e}\u{2066}\u{2028}\u{feff}", r"\u202e\u2066\u2028\ufeff"),
            ("é 注文 שלום \\ \" a\u{200d}b", "é 注文 שלום \\ \" a\u{200d}b", "é 注文 שלום \\ \" a\u{200d}b"),
        ] {
            assert_eq!((&*escaped(text), &*escaped_json(text)), (line, json));
            assert_eq!(escaped(line), line);
        }
        assert_eq!(escaped_except("a\n\u{1b}", &['\n']), "a\n\\u{1b}");
        assert!(('\u{10000}'..=char::MAX).all(|c| !needs_escape(c)), "JSON would need two escapes");
    }
}
