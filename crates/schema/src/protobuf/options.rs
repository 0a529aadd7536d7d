//! Prints options and constants. Fields are in the order of their numbers, and maps are sorted.

use std::fmt::Write;

use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, Kind, MapKey, ReflectMessage, Value};

use super::names::ProtoNames;
use super::wire;
use crate::error::{Checked, refuse};

/// The features of edition 2024, which the library's `descriptor.proto` lacks: their numbers, their
/// names, and their values from 1 on.
const LATER_FEATURES: [(u32, &str, &[&str]); 2] = [
    (7, "enforce_naming_style", &["STYLE2024", "STYLE_LEGACY", "STYLE2026"]),
    (8, "default_symbol_visibility", &["EXPORT_ALL", "EXPORT_TOP_LEVEL", "LOCAL_ALL", "STRICT"]),
];

/// Returns each option of a declaration as `name = value`. See [`ProtoNames::of_symbol`] for
/// `scopes`.
pub(super) fn assignments(options: &DynamicMessage, scopes: [&str; 2], names: &ProtoNames) -> Checked<Vec<String>> {
    let assignments = entries(options, &|extension| format!("({})", names.of_symbol(extension, scopes)))?;
    Ok(assignments.into_iter().map(|(name, value)| format!("{name} = {value}")).collect())
}

/// Returns the name and the text of each value of `message`. A list repeats its name. Fields that
/// no import declares have no name, and are left out.
fn entries(message: &DynamicMessage, extension_name: &dyn Fn(&str) -> String) -> Checked<Vec<(String, String)>> {
    let mut entries = Vec::new();
    let mut add = |name: String, value: &Value, kind: Kind| {
        constants(value, &kind).map(|texts| entries.extend(texts.into_iter().map(|text| (name.clone(), text))))
    };
    for (field, value) in message.fields() {
        let name = match field.kind() {
            Kind::Message(group) if field.is_group() => group.name().to_owned(),
            _ => field.name().to_owned(),
        };
        add(name, value, field.kind())?;
    }
    for (extension, value) in message.extensions() {
        add(extension_name(extension.full_name()), value, extension.kind())?;
    }
    if message.descriptor().full_name() == "google.protobuf.FeatureSet" {
        let encoded = message.encode_to_vec();
        for (number, name, values) in LATER_FEATURES {
            let value = wire::varint_field(&encoded, number)
                .and_then(|it| values.get(usize::try_from(it).ok()?.checked_sub(1)?));
            entries.extend(value.map(|value| (name.to_owned(), (*value).to_owned())));
        }
    }
    Ok(entries)
}

/// Returns the text of a single value, or that of each item of a list or a map.
pub(super) fn constants(value: &Value, kind: &Kind) -> Checked<Vec<String>> {
    Ok(vec![match (value, kind) {
        (Value::List(items), _) => {
            return Ok(items.iter().map(|item| constants(item, kind)).collect::<Checked<Vec<_>>>()?.concat());
        }
        (Value::Map(map), Kind::Message(entry)) => {
            let mut sorted: Vec<_> = map.iter().collect();
            sorted.sort_by_key(|(key, _)| *key);
            let kind = entry.map_entry_value_field().kind();
            return sorted.into_iter().map(|(key, value)| map_entry(key, value, &kind)).collect();
        }
        (Value::Message(message), _) => {
            let entries = entries(message, &|extension| format!("[{extension}]"))?;
            let entries: Vec<String> = entries.into_iter().map(|(name, value)| format!("{name}: {value}")).collect();
            if entries.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", entries.join(", ")) }
        }
        (Value::EnumNumber(number), Kind::Enum(declared)) => match declared.get_value(*number) {
            Some(value) => value.name().to_owned(),
            // Like an unknown field, it has no name. A newer `descriptor.proto` has such values.
            None => return Ok(Vec::new()),
        },
        (Value::Bool(value), _) => value.to_string(),
        (Value::I32(number), _) => number.to_string(),
        (Value::I64(number), _) => number.to_string(),
        (Value::U32(number), _) => number.to_string(),
        (Value::U64(number), _) => number.to_string(),
        // The language spells `inf` and `nan` in lower case.
        (Value::F32(number), _) => format!("{number:?}").to_lowercase(),
        (Value::F64(number), _) => format!("{number:?}").to_lowercase(),
        (Value::String(text), _) => quoted(text.as_bytes()),
        (Value::Bytes(bytes), _) => quoted(bytes),
        (Value::Map(_) | Value::EnumNumber(_), _) => refuse!("the value of an option does not have the option's type"),
    }])
}

fn map_entry(key: &MapKey, value: &Value, kind: &Kind) -> Checked<String> {
    let (key, value) = (constants(&key.clone().into(), kind)?.concat(), constants(value, kind)?.concat());
    Ok(format!("{{ key: {key}, value: {value} }}"))
}

/// Returns a string literal. Control characters, and bytes that are not UTF-8, are in octal.
pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut out = String::from('"');
    let octal = |out: &mut String, byte: u8| write!(out, "\\{byte:03o}").expect("a string accepts all text");
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '"' | '\\' => out.extend(['\\', letter]),
                '\n' => out.push_str("\\n"),
                _ if letter.is_ascii_control() => octal(&mut out, letter as u8),
                _ => out.push(letter),
            }
        }
        chunk.invalid().iter().for_each(|byte| octal(&mut out, *byte));
    }
    out + "\""
}
