//! Writes a document that every version of YAML reads in the same way.

use ailurus_base::text::{escaped_json, needs_escape};
use serde_json::Value;

/// Words that YAML 1.1 does not read as texts.
const RESERVED_WORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// A value to be written. Mappings keep their order.
#[derive(Clone, Debug)]
pub(crate) enum WrittenValue {
    Text(String),
    /// A number or a boolean.
    Plain(Value),
    /// A list of texts, on one line.
    Texts(Vec<String>),
    /// A list of mappings that are not empty.
    List(Vec<WrittenMapping>),
    Mapping(WrittenMapping),
}

pub(crate) type WrittenMapping = Vec<(String, WrittenValue)>;

pub(crate) fn to_json(mapping: &WrittenMapping) -> Value {
    let value = |value: &WrittenValue| match value {
        WrittenValue::Text(text) => text.as_str().into(),
        WrittenValue::Plain(plain) => plain.clone(),
        WrittenValue::Texts(texts) => texts.clone().into(),
        WrittenValue::List(items) => items.iter().map(to_json).collect(),
        WrittenValue::Mapping(inner) => to_json(inner),
    };
    Value::Object(mapping.iter().map(|(key, inner)| (key.clone(), value(inner))).collect())
}

/// Appends a mapping whose keys are at `column`. With `is_item`, it is an item of a list.
pub(crate) fn write_mapping(out: &mut String, mapping: &[(String, WrittenValue)], column: usize, is_item: bool) {
    for (place, (key, value)) in mapping.iter().enumerate() {
        let mark = if is_item && place == 0 { "- " } else { "" };
        out.push_str(&format!("{mark:>column$}{}:", quoted(key)));
        match value {
            WrittenValue::Text(text) if fits_block(text) => {
                out.push_str(if text.ends_with('\n') { " |\n" } else { " |-\n" });
                let indented = |line: &str| format!("{:width$}{line}\n", "", width = (column + 2) * line.len().min(1));
                out.extend(text.lines().map(indented));
            }
            WrittenValue::Text(text) => out.push_str(&format!(" {}\n", quoted(text))),
            WrittenValue::Plain(plain) => out.push_str(&format!(" {plain}\n")),
            WrittenValue::Texts(texts) => {
                let texts: Vec<String> = texts.iter().map(|text| quoted(text)).collect();
                out.push_str(&format!(" [{}]\n", texts.join(", ")));
            }
            WrittenValue::List(items) => {
                out.push('\n');
                items.iter().for_each(|item| write_mapping(out, item, column + 4, true));
            }
            WrittenValue::Mapping(inner) => {
                out.push('\n');
                write_mapping(out, inner, column + 2, false);
            }
        }
    }
}

/// Returns whether a text has several lines, which a literal block keeps exactly.
fn fits_block(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with(char::is_whitespace)
        && !text.ends_with("\n\n")
        && text.chars().all(|c| c == '\n' || (c.is_ascii() && !needs_escape(c)))
        && text.lines().all(|line| !line.ends_with(' '))
}

fn quoted(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c))
        && !RESERVED_WORDS.contains(&&text.to_ascii_lowercase()[..]);
    if is_plain {
        text.to_owned()
    } else if text.contains('"') && text.chars().all(|c| c.is_ascii() && !needs_escape(c)) {
        format!("'{}'", text.replace('\'', "''"))
    } else {
        // YAML forbids these two characters in a file, and JSON does not.
        escaped_json(&Value::from(text).to_string()).replace('\u{fffe}', "\\ufffe").replace('\u{ffff}', "\\uffff")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::tree::parse;

    #[test]
    fn every_text_is_read_as_it_was_written() {
        let parts = [
            "", "a", "no", "~", "007", " ", "\n", "\r", "\t", "#", ": ", "'", "\"", "\\", "*", "\u{85}", "é", "\u{1b}",
            "---", "\u{fffe}", "\u{ffff}",
        ];
        let longer = |texts: Vec<String>| -> Vec<String> {
            texts.iter().flat_map(|text| parts.map(|part| format!("{text}{part}"))).collect()
        };
        for text in longer(longer(longer(vec![String::new()]))) {
            let mut out = String::new();
            let mapping = [("a", WrittenValue::Text(text.clone())), ("b", WrittenValue::Texts(vec![text.clone()]))];
            write_mapping(&mut out, &mapping.map(|(key, value)| (key.to_owned(), value)), 0, false);
            let document = parse("f", out.as_bytes()).unwrap().remove(0);
            let read = [document.scalar_at(&["a"]), document.get("b").unwrap().items()[0].scalar()];
            assert_eq!(read, [Some(&text[..]); 2], "{out}");
        }
    }
}
