//! The formats of schemas, and the arguments that all formats share.

use serde::{Deserialize, Serialize};

/// The language in which a schema is written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum SchemaFormat {
    /// Apache Avro.
    Avro,
    /// Protocol Buffers, with the syntax `proto2` or `proto3`, or in an edition.
    Protobuf,
    /// JSON Schema, from draft 4 to 2020-12.
    Json,
}

impl SchemaFormat {
    /// All formats.
    pub const EACH: [SchemaFormat; 3] = [SchemaFormat::Avro, SchemaFormat::Protobuf, SchemaFormat::Json];

    /// Returns the name of the format in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            SchemaFormat::Avro => "AVRO",
            SchemaFormat::Protobuf => "PROTOBUF",
            SchemaFormat::Json => "JSON",
        }
    }

    /// Returns the format with this name, which may be in any case.
    pub fn named(name: &str) -> Option<Self> {
        Self::EACH.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

/// A schema that another schema refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReferencedText {
    /// The name of the reference: the full name of an Avro type, the path of a Protobuf import, or
    /// the URL in a `$ref`.
    pub name: String,
    /// The text of the schema.
    pub text: String,
}

/// The way in which decoded JSON shows unions, large integers and logical types.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JsonStyle {
    /// The standard forms: unions as `{"type": value}`, and integers of 64 bits as strings.
    Tagged,
    /// Unions as their bare value, and all integers as numbers, for people and filters.
    Plain,
    /// Like `Plain`, with logical types in [`ValueNotation::Readable`].
    Readable,
}

/// The way in which JSON writes decimals, dates, times, durations and UUIDs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueNotation {
    /// As people write them: `12.34`, `"2026-01-31"`.
    Readable,
    /// As the type in which they are stored: `"\u0004Ò"`, `20484`.
    Standard,
    /// Either, for the input of programs. A short string such as `"12"`, which can be both, is
    /// standard.
    MostlyStandard,
}

impl ValueNotation {
    /// Returns the notation with this name, which is `readable` or `standard`.
    pub fn named(name: &str) -> Option<Self> {
        [("readable", Self::Readable), ("standard", Self::Standard)].into_iter().find(|it| it.0 == name).map(|it| it.1)
    }
}

/// The rules by which two versions of a JSON Schema are compared.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum CompatibilityPolicy {
    /// The reader must allow each value that the writer allows.
    #[default]
    Strict,
    /// Writers are assumed not to use the properties that an open object leaves undeclared.
    /// Readers are assumed to use defaults, and to ignore properties that a closed object lacks.
    Lenient,
}
