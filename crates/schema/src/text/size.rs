//! Passes over a JSON text that build no tree.

use super::comments::string_end;
use crate::budget::InputBudget;
use crate::error::{Checked, refuse};
use crate::limits::OBJECT_VALUES;

/// Checks the depth of `json`, and spends its values. The text need not be valid.
pub(crate) fn check_json_size(json: &str, depth_max: usize, values: &mut InputBudget) -> Checked<()> {
    let (bytes, mut at, mut depth, mut count) = (json.as_bytes(), 0, 0_usize, 1);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b'{' => (depth, count) = (depth + 1, count + OBJECT_VALUES),
            b'[' => (depth, count) = (depth + 1, count + 1),
            b'}' | b']' => depth = depth.saturating_sub(1),
            b',' => count += 1,
            _ => {}
        }
        if depth > depth_max {
            refuse!("the limit of {depth_max} levels of nesting is exceeded at byte {at}");
        }
        at = if byte == b'"' { string_end(bytes, at) } else { at + 1 };
    }
    values.spend(count)
}

/// Returns valid `json` without the spaces between its tokens. Numbers keep all their digits.
pub(crate) fn minified(json: &str) -> String {
    let (bytes, mut result, mut copied, mut at) = (json.as_bytes(), String::with_capacity(json.len()), 0, 0);
    while let Some(&byte) = bytes.get(at) {
        if byte.is_ascii_whitespace() {
            result.push_str(&json[copied..at]);
            copied = at + 1;
        }
        at = if byte == b'"' { string_end(bytes, at) } else { at + 1 };
    }
    result + &json[copied..]
}

/// The strings and numbers of a JSON text as they are written, in their order.
pub(super) struct JsonScalars<'a>(pub(super) &'a str);

impl<'a> Iterator for JsonScalars<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let bytes = self.0.as_bytes();
        let start = bytes.iter().position(|byte| matches!(byte, b'"' | b'-' | b'0'..=b'9'))?;
        let digits =
            || bytes[start..].iter().take_while(|byte| matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E' | b'0'..=b'9'));
        let end = if bytes[start] == b'"' { string_end(bytes, start) } else { start + digits().count() };
        let (scalar, rest) = self.0[start..].split_at_checked(end - start)?;
        self.0 = rest;
        Some(scalar)
    }
}
