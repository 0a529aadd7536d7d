//! The types of an Avro schema as a flat table, in which types refer to each other by position.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;

use crate::logical::LogicalType;
use crate::text::JsonTree;

/// The primitive types. They are the first entries of each table.
pub(super) const PRIMITIVES: [(&str, AvroKind); 8] = [
    ("null", AvroKind::Null),
    ("boolean", AvroKind::Boolean),
    ("int", AvroKind::Int),
    ("long", AvroKind::Long),
    ("float", AvroKind::Float),
    ("double", AvroKind::Double),
    ("bytes", AvroKind::Bytes),
    ("string", AvroKind::String),
];

/// All types of a schema and of its references.
pub(super) struct AvroTypes {
    pub(super) all: Vec<AvroType>,
    pub(super) root: usize,
    pub(super) has_logical: bool,
}

pub(super) struct AvroType {
    /// The full name of a named type, and otherwise the name of its kind. It is the tag in a union.
    pub(super) name: String,
    /// The other full names of a named type.
    pub(super) aliases: BTreeSet<String>,
    pub(super) kind: AvroKind,
    pub(super) logical: Option<LogicalType>,
    /// Whether a string has a time with an offset. Only typed values depend on this.
    pub(super) is_zoned_timestamp: bool,
}

pub(super) enum AvroKind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Fixed(u64),
    Enum(AvroEnum),
    Record(AvroRecord),
}

pub(super) struct AvroEnum {
    pub(super) symbols: Vec<String>,
    pub(super) positions: BTreeMap<String, usize>,
    /// Whether a reader replaces unknown symbols with a default.
    pub(super) has_default: bool,
}

pub(super) struct AvroRecord {
    pub(super) fields: Vec<AvroField>,
    pub(super) positions: BTreeMap<String, usize>,
}

pub(super) struct AvroField {
    pub(super) name: String,
    pub(super) aliases: Vec<String>,
    pub(super) type_id: usize,
    /// The default as it is written. It need not be a value of the type.
    pub(super) default: Option<JsonTree>,
    /// Whether a reader can use the default for data that lacks the field.
    pub(super) has_valid_default: bool,
}

impl AvroRecord {
    /// Returns whether the fields are an int `scale` and the bytes `value`.
    pub(super) fn is_scaled_decimal(&self) -> bool {
        let kinds = self.fields.iter().map(|it| (it.name.as_str(), PRIMITIVES.get(it.type_id).map(|it| it.0)));
        kinds.eq([("scale", Some("int")), ("value", Some("bytes"))])
    }
}

impl AvroType {
    pub(super) fn new(name: &str, kind: AvroKind) -> Self {
        Self { name: name.to_owned(), aliases: BTreeSet::new(), kind, logical: None, is_zoned_timestamp: false }
    }

    pub(super) fn is_named(&self) -> bool {
        matches!(self.kind, AvroKind::Fixed(_) | AvroKind::Enum(_) | AvroKind::Record(_))
    }
}

impl AvroTypes {
    /// Returns whether the whole schema is `bytes`. Serializers then write no length.
    pub(super) fn is_raw(&self) -> bool {
        matches!(self[self.root].kind, AvroKind::Bytes)
    }
}

impl Index<usize> for AvroTypes {
    type Output = AvroType;

    fn index(&self, id: usize) -> &AvroType {
        &self.all[id]
    }
}
