//! The JSON Schema of a file, with which editors complete and check it.

use ailurus_settings::{ConfigType, Scope, Setting, Valid, registry};
use serde_json::{Map, Value, json};

use crate::observed::FACTOR_SETTING;
use crate::read::fields::{DOCUMENT, EXTENSION_PREFIX, FieldRow, SECRET, ValueShape};

/// Returns the JSON Schema of a document in the format of Ailurus.
pub fn json_schema() -> Value {
    let mut schema = mapping(DOCUMENT);
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = "The content of an Ailurus cluster".into();
    schema["patternProperties"] = json!({ format!("^{EXTENSION_PREFIX}"): {}, "^\\$schema$": {} });
    schema
}

fn described(mut schema: Value, doc: &str) -> Value {
    schema["description"] = doc.trim().into();
    schema
}

fn mapping(rows: &[FieldRow]) -> Value {
    let properties: Map<_, _> =
        rows.iter().map(|row| (row.name.to_owned(), described(shape(&row.shape), row.doc))).collect();
    let required: Vec<&str> = rows.iter().filter(|row| row.is_required).map(|row| row.name).collect();
    json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false })
}

fn shape(of: &ValueShape) -> Value {
    match of {
        ValueShape::Text => json!({ "type": "string", "minLength": 1 }),
        ValueShape::Count(max) => json!({ "type": "integer", "minimum": 1, "maximum": max }),
        ValueShape::Amount => json!({ "type": ["number", "string"], "minimum": 0 }),
        ValueShape::Boolean => json!({ "type": "boolean" }),
        ValueShape::Word(words) => json!({ "enum": words }),
        ValueShape::List(item @ ValueShape::Mapping(_)) => json!({ "type": ["array", "null"], "items": shape(item) }),
        ValueShape::List(item) => json!({ "anyOf": [{ "type": "array", "items": shape(item) }, shape(item)] }),
        ValueShape::Mapping(rows) => mapping(rows),
        ValueShape::TopicSettings => settings(registry::topic_settings()),
        ValueShape::GroupSettings => settings(registry::group_settings()),
        ValueShape::BrokerSettings => {
            let mut schema = settings(registry::broker_settings().filter(|row| row.scope == Scope::BrokerDynamic));
            schema["patternProperties"] = json!({ "^listener\\.name\\.": {} });
            schema
        }
        ValueShape::Ignored => json!({}),
    }
}

fn settings(rows: impl Iterator<Item = &'static Setting>) -> Value {
    let value = |row: &Setting| match (row.kind, row.valid) {
        (ConfigType::Password, _) => mapping(SECRET),
        (ConfigType::Boolean, _) => json!({ "enum": [true, false, "true", "false"] }),
        (ConfigType::String, Valid::OneOf(words)) => json!({ "enum": words }),
        (ConfigType::List, Valid::OneOf(words)) => json!({ "type": ["string", "array"], "examples": words }),
        _ => json!({ "type": ["string", "number", "array"] }),
    };
    let doc = |row: &Setting| if row.name == FACTOR_SETTING { "For mirrors. A topic has `replicas`." } else { row.doc };
    let properties: Map<_, _> = rows.map(|row| (row.name.to_owned(), described(value(row), doc(row)))).collect();
    json!({ "type": ["object", "null"], "properties": properties, "additionalProperties": false })
}
