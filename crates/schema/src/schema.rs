//! A parsed schema of any format.

use std::fmt;
use std::sync::Arc;

use crate::avro::AvroSchema;
use crate::budget::InputBudget;
use crate::error::{Checked, DataError, SchemaError, contained, excerpt, refuse};
use crate::format::{CompatibilityPolicy, JsonStyle, ReferencedText, SchemaFormat, ValueNotation};
use crate::json::JsonSchema;
use crate::limits::{NAME_BYTES_MAX, REFERENCES_MAX, TEXT_BYTES_MAX, TOTAL_BYTES_MAX};
use crate::protobuf::ProtobufSchema;
use crate::text::JsonTree;
use crate::typed::{TypedField, TypedValue};

/// A valid schema with everything that it refers to. A clone shares the content.
///
/// A *payload* is what follows the [prefix](crate::framing) of a key or a value. For Protobuf, it
/// begins with the message indexes.
#[derive(Clone)]
pub struct Schema(ParsedSchema);

#[derive(Clone)]
enum ParsedSchema {
    Avro(Arc<AvroSchema>),
    Protobuf(Arc<ProtobufSchema>),
    Json(Arc<JsonSchema>),
}

impl Schema {
    /// Parses `text`. `references` has each direct and indirect reference once, and each one before
    /// its users.
    pub fn parse(format: SchemaFormat, text: &str, references: &[ReferencedText]) -> Result<Schema, SchemaError> {
        check_sizes(text, references).map_err(SchemaError)?;
        let parsed = contained(|| match format {
            SchemaFormat::Avro => AvroSchema::parse(text, references).map(Arc::new).map(ParsedSchema::Avro),
            SchemaFormat::Protobuf => ProtobufSchema::parse(text, references).map(Arc::new).map(ParsedSchema::Protobuf),
            SchemaFormat::Json => JsonSchema::parse(text, references).map(Arc::new).map(ParsedSchema::Json),
        });
        let schema = Schema(parsed.map_err(SchemaError)?);
        // The canonical text can be longer than the given one, and must be accepted as well.
        check_sizes(schema.text(), references).map_err(SchemaError)?;
        Ok(schema)
    }

    /// Returns the language of the schema.
    pub fn format(&self) -> SchemaFormat {
        match self.0 {
            ParsedSchema::Avro(_) => SchemaFormat::Avro,
            ParsedSchema::Protobuf(_) => SchemaFormat::Protobuf,
            ParsedSchema::Json(_) => SchemaFormat::Json,
        }
    }

    /// Returns the canonical text, which is stored and returned. Parsing it gives the same text.
    pub fn text(&self) -> &str {
        match &self.0 {
            ParsedSchema::Avro(schema) => schema.text(),
            ParsedSchema::Protobuf(schema) => schema.text(),
            ParsedSchema::Json(schema) => schema.text(),
        }
    }

    /// Returns the text for `normalize=true`, in which lists without a meaningful order are sorted.
    /// Parsing it gives the same text.
    pub fn normalized_text(&self) -> String {
        match &self.0 {
            ParsedSchema::Avro(schema) => schema.normalized_text(),
            ParsedSchema::Protobuf(schema) => schema.normalized_text(),
            ParsedSchema::Json(schema) => JsonTree::of_own_text(schema.text()).sorted().compact(),
        }
    }

    /// Returns a text that is the same exactly for schemas that the format calls equal. It covers
    /// neither the format nor the content of the references.
    pub fn identity(&self) -> String {
        match &self.0 {
            ParsedSchema::Avro(_) | ParsedSchema::Json(_) => self.normalized_text(),
            ParsedSchema::Protobuf(schema) => schema.text().to_owned(),
        }
    }

    /// Returns the text in several lines, for people and for line diffs.
    pub fn pretty_text(&self) -> String {
        match &self.0 {
            ParsedSchema::Avro(_) | ParsedSchema::Json(_) => JsonTree::of_own_text(self.text()).pretty(),
            ParsedSchema::Protobuf(schema) => schema.text().to_owned(),
        }
    }

    /// Returns an Avro schema with the types of its references written out, which is the text of a
    /// generated class. Returns `None` for the other formats.
    pub fn resolved(&self) -> Option<Result<Schema, SchemaError>> {
        let ParsedSchema::Avro(schema) = &self.0 else { return None };
        Some(schema.resolved_text().map_err(SchemaError).and_then(|text| Schema::parse(SchemaFormat::Avro, &text, &[])))
    }

    /// Returns whether [`JsonStyle::Readable`] can differ from [`JsonStyle::Plain`].
    pub fn has_logical_types(&self) -> bool {
        match &self.0 {
            ParsedSchema::Avro(schema) => schema.has_logical_types(),
            ParsedSchema::Protobuf(schema) => schema.has_logical_types(),
            ParsedSchema::Json(schema) => schema.has_logical_types(),
        }
    }

    /// Returns the `FileDescriptorProto` of a Protobuf schema in base64.
    pub fn serialized(&self) -> Option<String> {
        match &self.0 {
            ParsedSchema::Protobuf(schema) => Some(schema.serialized()),
            ParsedSchema::Avro(_) | ParsedSchema::Json(_) => None,
        }
    }

    /// Returns the names from which clients derive subjects: the full name of the Avro type or of
    /// each named branch of a union, the full names of all Protobuf messages, or the `title`.
    pub fn record_names(&self) -> Vec<String> {
        match &self.0 {
            ParsedSchema::Avro(schema) => schema.record_names(),
            ParsedSchema::Protobuf(schema) => schema.record_names(),
            ParsedSchema::Json(schema) => schema.record_names(),
        }
    }

    /// Returns the reasons why a reader with this schema cannot read all data that was written with
    /// `writer`. Each one is a sentence. There are none if the schemas are compatible.
    pub fn problems_reading(&self, writer: &Schema) -> Vec<String> {
        self.problems_reading_by(writer, CompatibilityPolicy::Strict)
    }

    /// Like [`Schema::problems_reading`], with this policy for JSON Schema.
    pub fn problems_reading_by(&self, writer: &Schema, policy: CompatibilityPolicy) -> Vec<String> {
        match (&self.0, &writer.0) {
            (ParsedSchema::Avro(reader), ParsedSchema::Avro(writer)) => reader.problems_reading(writer),
            (ParsedSchema::Protobuf(reader), ParsedSchema::Protobuf(writer)) => reader.problems_reading(writer),
            (ParsedSchema::Json(reader), ParsedSchema::Json(writer)) => reader.problems_reading(writer, policy),
            _ => {
                let (reader, writer) = (self.format().name(), writer.format().name());
                vec![format!("The reader has the format {reader}, but the writer has the format {writer}.")]
            }
        }
    }

    /// Checks that `payload` is exactly one value of the schema.
    pub fn check(&self, payload: &[u8]) -> Result<(), DataError> {
        contained(|| match &self.0 {
            ParsedSchema::Avro(schema) => schema.check(payload),
            ParsedSchema::Protobuf(schema) => schema.check(payload),
            ParsedSchema::Json(schema) => schema.check(payload),
        })
        .map_err(DataError)
    }

    /// Returns `payload` as JSON on one line. Fields of Avro and Protobuf are in the order of the
    /// schema.
    pub fn decode(&self, payload: &[u8], style: JsonStyle) -> Result<String, DataError> {
        contained(|| match &self.0 {
            ParsedSchema::Avro(schema) => schema.decode(payload, style),
            ParsedSchema::Protobuf(schema) => schema.decode(payload, style),
            ParsedSchema::Json(schema) => schema.decode(payload, style),
        })
        .map_err(DataError)
    }

    /// Returns a number for the Protobuf message that `payload` names, or 0 for the other formats.
    pub fn message_of(&self, payload: &[u8]) -> Result<usize, DataError> {
        let ParsedSchema::Protobuf(schema) = &self.0 else { return Ok(0) };
        schema.split_indexes(payload).map(|(id, _)| id).map_err(DataError)
    }

    /// Returns a decoder for all payloads with the same [message](Schema::message_of) as `payload`.
    pub fn typed(&self, payload: &[u8]) -> Result<TypedSchema, DataError> {
        let message = self.message_of(payload)?;
        let root = contained(|| {
            Ok(match &self.0 {
                ParsedSchema::Avro(schema) => schema.typed_root(),
                ParsedSchema::Protobuf(schema) => schema.typed_root(message),
                ParsedSchema::Json(schema) => schema.typed_root(),
            })
        });
        Ok(TypedSchema { schema: self.0.clone(), message, root: root.map_err(DataError)? })
    }

    /// Returns the payload for the value in `json`. For Protobuf, `message` names its message, and
    /// the default is the first one. The other formats do not use `message`. Logical types may be
    /// in either notation.
    pub fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        self.encode_from(json, message, None)
    }

    /// Like [`Schema::encode`]. A `notation` decides how a value is read that is valid in both.
    /// [`ValueNotation::Standard`] also refuses all readable values.
    pub fn encode_from(
        &self,
        json: &str,
        message: Option<&str>,
        notation: Option<ValueNotation>,
    ) -> Result<Vec<u8>, DataError> {
        contained(|| match &self.0 {
            ParsedSchema::Avro(schema) => schema.encode(json, notation),
            ParsedSchema::Protobuf(schema) => schema.encode(json, message, notation),
            ParsedSchema::Json(schema) => schema.encode(json, notation),
        })
        .map_err(DataError)
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Schema({}, {})", self.format().name(), excerpt(self.text()))
    }
}

/// A decoder of payloads to typed values.
pub struct TypedSchema {
    schema: ParsedSchema,
    message: usize,
    root: TypedField,
}

impl TypedSchema {
    /// Returns the type of the values.
    pub fn root(&self) -> &TypedField {
        &self.root
    }

    /// Returns the value in `payload`.
    pub fn decode<'a>(&'a self, payload: &'a [u8]) -> Result<TypedValue<'a>, DataError> {
        contained(|| match &self.schema {
            ParsedSchema::Avro(schema) => schema.decode_typed(&self.root, payload),
            ParsedSchema::Protobuf(schema) => schema.decode_typed(self.message, &self.root, payload),
            ParsedSchema::Json(schema) => schema.decode_typed(&self.root, payload),
        })
        .map_err(DataError)
    }
}

fn check_sizes(text: &str, references: &[ReferencedText]) -> Checked<()> {
    if references.len() > REFERENCES_MAX {
        refuse!("the schema has {} references, and the limit is {REFERENCES_MAX}", references.len());
    }
    let mut total = InputBudget::new(TOTAL_BYTES_MAX, "bytes for a schema with its references");
    for text in references.iter().map(|reference| reference.text.as_str()).chain([text]) {
        InputBudget::new(TEXT_BYTES_MAX, "bytes for the text of a schema").spend(text.len())?;
        total.spend(text.len())?;
    }
    let longest_name = references.iter().map(|reference| reference.name.len()).max().unwrap_or(0);
    InputBudget::new(NAME_BYTES_MAX, "bytes for the name of a reference").spend(longest_name)
}
