//! Turns keys and values into JSON, and JSON into keys and values that name a schema.
//!
//! The schemas are loaded on the shard. [`SchemaDecoder`] and [`FieldEncoder`] then need no
//! registry, and their callers run them on the pool for blocking work, for many records at a time.

use std::borrow::Cow;

use ailurus_record::Record;
use ailurus_schema::{JsonStyle, Schema, SchemaFormat, SchemaKey, ValueNotation, framing};
use bytes::Bytes;

use crate::documents::key_text;
use crate::failure::RegistryFailure;
use crate::formats::FieldFormat;
use crate::registry::RegistryClient;

/// The number of schemas that are loaded for one decoder. Other data may look like many ids.
const DECODER_SCHEMAS_MAX: usize = 16;
/// The number of records at which one decoder looks.
const DECODER_RECORDS_MAX: usize = 1000;
/// The size of the JSON after which a decoder stops. A few bytes of Avro can stand for much text.
const DECODED_BYTES_MAX: usize = 1 << 20;

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaSide {
    /// The key.
    Key,
    /// The value.
    Value,
}

/// A key or a value that names a schema, or for which a format was given.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedField {
    /// The schema that it names.
    pub schema: Option<SchemaKey>,
    /// The key or the value as JSON in the standard notation, or why it cannot be decoded.
    pub json: Result<String, String>,
    /// The JSON in the readable notation, if that was asked for and differs.
    pub readable: Option<String>,
    /// The standard notation for a filter, if the format puts the readable one into `json`.
    pub standard: Option<String>,
}

/// The key and the value of a record, as far as they were decoded.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DecodedRecord {
    /// The key.
    pub key: Option<DecodedField>,
    /// The value.
    pub value: Option<DecodedField>,
}

/// The schemas for the first records of a list.
pub struct SchemaDecoder {
    /// The formats of keys and of values.
    formats: [FieldFormat; 2],
    schemas: Vec<(SchemaKey, Result<Schema, String>)>,
    /// The number of records whose schemas are known.
    records: usize,
}

/// The schema with which keys or values are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaChoice {
    /// The schema with this id in this context.
    Id(String, i32),
    /// A version of a subject, or with `None` its latest one.
    Version(String, Option<i32>),
}

/// A schema with which JSON is turned into keys or values.
#[derive(Clone)]
pub struct FieldEncoder {
    id: i32,
    schema: Schema,
    message: Option<String>,
    notation: Option<ValueNotation>,
}

impl SchemaSide {
    /// Both sides.
    pub const BOTH: &[SchemaSide] = &[SchemaSide::Key, SchemaSide::Value];

    /// Returns `key` or `value`.
    pub fn name(self) -> &'static str {
        if self == SchemaSide::Key { "key" } else { "value" }
    }

    /// Returns the name of the header that may name the schema.
    pub fn header(self) -> &'static str {
        if self == SchemaSide::Key { framing::KEY_HEADER } else { framing::VALUE_HEADER }
    }

    /// Returns the subject that serializers use by default for this side of a topic's records.
    pub fn subject_of(self, topic: &str) -> String {
        format!("{topic}-{}", self.name())
    }

    /// Returns the schema that this side of a record names, and the bytes that the schema decodes.
    pub fn split(self, record: &Record) -> Option<(SchemaKey, Cow<'_, [u8]>)> {
        let bytes = if self == SchemaSide::Key { record.key.as_ref() } else { record.value.as_ref() }?;
        let header = record.headers.iter().filter(|(name, _)| name == self.header()).last().and_then(|it| it.1);
        framing::split_with_header(header.as_deref(), bytes)
    }
}

impl DecodedRecord {
    /// Returns the key and the value, as far as they were decoded.
    pub fn fields(&self) -> impl Iterator<Item = (SchemaSide, &DecodedField)> {
        let key = self.key.iter().map(|field| (SchemaSide::Key, field));
        key.chain(self.value.iter().map(|field| (SchemaSide::Value, field)))
    }

    /// Returns `record` with JSON in the place of each part that was decoded.
    pub fn applied_to(&self, record: &Record, notation: ValueNotation) -> Record {
        let replaced = |field: &Option<DecodedField>, stored: &Option<Bytes>| match field {
            Some(DecodedField { readable: Some(json), .. }) if notation == ValueNotation::Readable => {
                Some(Bytes::from(json.clone()))
            }
            Some(DecodedField { json: Ok(json), .. }) => Some(Bytes::from(json.clone())),
            _ => stored.clone(),
        };
        Record { key: replaced(&self.key, &record.key), value: replaced(&self.value, &record.value), ..record.clone() }
    }

    /// Returns `record` in the standard notation, for a filter.
    pub fn standard(&self, record: &Record) -> Record {
        let standard = |field: Option<&DecodedField>| field?.standard.clone().map(Bytes::from);
        let shown = self.applied_to(record, ValueNotation::Standard);
        Record {
            key: standard(self.key.as_ref()).or(shown.key),
            value: standard(self.value.as_ref()).or(shown.value),
            ..shown
        }
    }

    /// Returns the JSON of the key and of the value in the readable notation, for a filter.
    pub fn readable(&self) -> [Option<&str>; 2] {
        [&self.key, &self.value]
            .map(|field| field.as_ref().and_then(|it| it.readable.as_deref().or(it.json.as_deref().ok())))
    }

    /// Returns why the key or the value cannot be decoded, if that is so.
    pub fn failure(&self) -> Option<String> {
        self.fields().find_map(|(side, field)| {
            let why = field.json.as_ref().err()?;
            let with = field.schema.map_or(String::new(), |schema| format!(" with schema {}", key_text(schema)));
            Some(format!("the {} cannot be decoded{with}: {why}", side.name()))
        })
    }
}

impl SchemaDecoder {
    /// Decodes the first of the records for which this decoder was made: at least one, and more
    /// while their schemas are loaded and the result is small. The readable notation takes a second
    /// pass, which is made only `with_readable`.
    pub fn decode(&self, records: &[Record], with_readable: bool) -> Vec<DecodedRecord> {
        let (mut all, mut bytes) = (Vec::new(), 0);
        for record in &records[..self.records] {
            let [key, value] = [0, 1].map(|place| self.field(place, record, with_readable));
            let texts = key
                .iter()
                .chain(&value)
                .flat_map(|field| field.json.iter().chain(&field.readable).chain(&field.standard));
            bytes += texts.map(String::len).sum::<usize>();
            all.push(DecodedRecord { key, value });
            if bytes >= DECODED_BYTES_MAX {
                break;
            }
        }
        all
    }

    /// Decodes the key (`place` 0) or the value (1).
    fn field(&self, place: usize, record: &Record, with_readable: bool) -> Option<DecodedField> {
        if !self.formats[place].is_schema() {
            let json = self.formats[place].convert(record, place)?;
            let bytes = [&record.key, &record.value][place].as_deref().filter(|_| with_readable && json.is_ok());
            return Some(DecodedField {
                schema: None,
                json,
                readable: None,
                standard: self.formats[place].standard(bytes),
            });
        }
        let (key, payload) = SchemaSide::BOTH[place].split(record)?;
        let (_, schema) = self.schemas.iter().find(|(known, _)| *known == key).expect("the record is covered");
        let decode = |schema: &Schema| schema.decode(&payload, JsonStyle::Plain).map_err(|error| error.to_string());
        let json = schema.as_ref().map_err(String::clone).and_then(decode);
        let logical = schema.as_ref().ok().filter(|schema| with_readable && json.is_ok() && schema.has_logical_types());
        let readable = logical.and_then(|schema| schema.decode(&payload, JsonStyle::Readable).ok());
        Some(DecodedField {
            schema: Some(key),
            readable: readable.filter(|it| json.as_ref() != Ok(it)),
            json,
            standard: None,
        })
    }
}

impl FieldEncoder {
    /// Returns an encoder that reads logical types in this notation. By default, it takes both.
    pub fn reading(self, notation: Option<ValueNotation>) -> FieldEncoder {
        FieldEncoder { notation, ..self }
    }

    /// Returns the bytes for a JSON text, with the id of the schema in front.
    ///
    /// # Errors
    /// The reason why the text does not fit the schema.
    pub fn encode(&self, json: &[u8]) -> Result<Bytes, String> {
        let json = str::from_utf8(json).map_err(|_| "it is not UTF-8, as JSON must be")?;
        let json = json.trim_start_matches('\u{feff}');
        let payload =
            self.schema.encode_from(json, self.message.as_deref(), self.notation).map_err(|error| error.to_string())?;
        Ok(framing::join(self.id, &payload).into())
    }

    /// Returns the id of the schema.
    pub fn id(&self) -> i32 {
        self.id
    }
}

impl RegistryClient {
    /// Loads the schemas that the first `records` need in these formats of keys and of values.
    /// Their ids are those of `context`.
    ///
    /// # Errors
    /// The registry fails. A schema that is missing or forbidden is a failure of its records only.
    pub async fn decoder(
        &self,
        context: &str,
        formats: [FieldFormat; 2],
        records: &[Record],
    ) -> Result<SchemaDecoder, RegistryFailure> {
        let mut decoder = SchemaDecoder { formats, schemas: Vec::new(), records: 0 };
        let sides = || SchemaSide::BOTH.iter().zip(formats).filter(|(_, format)| format.is_schema());
        for record in records.iter().take(DECODER_RECORDS_MAX) {
            for (key, _) in sides().filter_map(|(side, _)| side.split(record)) {
                if decoder.schemas.iter().all(|(known, _)| *known != key) {
                    let schema = match self.schema_in(context, key).await {
                        Err(failure) if !failure.is_of_one_schema() => return Err(failure),
                        loaded => loaded.map_err(|failure| failure.to_string()),
                    };
                    decoder.schemas.push((key, schema));
                }
            }
            decoder.records += 1;
            if decoder.schemas.len() >= DECODER_SCHEMAS_MAX {
                break;
            }
        }
        Ok(decoder)
    }

    /// Loads a schema for writing. `message` names a message of Protobuf other than the first.
    pub async fn encoder(&self, choice: &SchemaChoice, message: Option<&str>) -> Result<FieldEncoder, RegistryFailure> {
        let (id, schema) = match choice {
            SchemaChoice::Id(context, id) => (*id, self.schema_in(context, SchemaKey::Id(*id)).await?),
            SchemaChoice::Version(subject, version) => self.version(subject, *version).await?,
        };
        if message.is_some() && schema.format() != SchemaFormat::Protobuf {
            return Err(RegistryFailure::Unusable(format!("schema {id} is not Protobuf, and so has no messages")));
        }
        Ok(FieldEncoder { id, schema, message: message.map(str::to_owned), notation: None })
    }
}
