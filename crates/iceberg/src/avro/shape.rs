//! The schema of a container file, reduced to the encodings and the field ids.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::error::{IcebergResult, invalid};
use crate::json::as_int;

/// The encoding of a value.
#[derive(Clone)]
pub(crate) enum AvroShape {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    String,
    /// Bytes, whose number precedes them unless it is fixed.
    Bytes {
        fixed: Option<u64>,
        is_decimal: bool,
    },
    Array(Box<AvroShape>),
    Union(Vec<AvroShape>),
    /// Fields with their ids.
    Record(Vec<(Option<i32>, AvroShape)>),
}

impl AvroShape {
    /// Reads a schema. The JSON parser limits its depth.
    pub(super) fn parse(text: &[u8]) -> IcebergResult<AvroShape> {
        let shape = serde_json::from_slice(text).ok().and_then(|json| Self::from_json(&json, &mut BTreeMap::new()));
        shape.ok_or_else(|| invalid("the file's Avro schema is not valid for a manifest"))
    }

    /// Returns the shape of a map, which is encoded like an array of pairs.
    pub(super) fn map(values: AvroShape) -> AvroShape {
        Self::Array(Box::new(Self::Record(vec![(None, Self::String), (None, values)])))
    }

    /// Converts a type, and adds the `fixed` types to `named`. Only they can be referred to,
    /// because a second use of a record would repeat field ids. So no shape is recursive.
    fn from_json(json: &Value, named: &mut BTreeMap<String, AvroShape>) -> Option<AvroShape> {
        if let Value::Array(branches) = json {
            return branches.iter().map(|it| Self::from_json(it, named)).collect::<Option<_>>().map(Self::Union);
        }
        let is_decimal = json["logicalType"] == "decimal";
        let Some(kind) = json.as_str().or(json["type"].as_str()) else {
            return Self::from_json(json.get("type")?, named);
        };
        Some(match kind {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "int" | "enum" => Self::Int,
            "long" => Self::Long,
            "float" => Self::Float,
            "double" => Self::Double,
            "string" => Self::String,
            "bytes" => Self::Bytes { fixed: None, is_decimal },
            "fixed" => {
                let shape = Self::Bytes { fixed: Some(json["size"].as_u64()?), is_decimal };
                named.insert(json["name"].as_str()?.rsplit('.').next()?.to_owned(), shape.clone());
                shape
            }
            "array" => Self::Array(Box::new(Self::from_json(&json["items"], named)?)),
            "map" => Self::map(Self::from_json(&json["values"], named)?),
            "record" => {
                let field = |field: &Value| Some((as_int(&field["field-id"]), Self::from_json(&field["type"], named)?));
                Self::Record(json["fields"].as_array()?.iter().map(field).collect::<Option<_>>()?)
            }
            name => named.get(name.rsplit('.').next()?)?.clone(),
        })
    }
}
