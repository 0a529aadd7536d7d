//! Encodes keys and values that the input has as JSON with schemas of a registry.

use ailurus_client::ProducerRecord;
use ailurus_registry_client::{FieldEncoder, Registry, SchemaChoice, SchemaSide, qualified};
use ailurus_rt as rt;
use ailurus_schema::ValueNotation;
use clap::Args;

use crate::args::registry::RegistryFlags;
use crate::args::subjects::{SidesArg, context_or_default, parse_notation, parse_number, parse_subject};
use crate::output::error::CommandError;
use crate::session::Session;

/// The flags that choose the schemas of keys and values.
#[derive(Debug, Args)]
#[command(next_help_heading = "Schemas")]
pub(super) struct EncodingFlags {
    /// Encode JSON with the schemas of the subjects TOPIC-value and TOPIC-key [default: value].
    #[arg(long, value_enum, value_name = "PART", num_args = 0..=1, require_equals = true, default_missing_value = "value")]
    encode: Option<SidesArg>,
    /// Encode values with a schema of this subject.
    #[arg(long, value_name = "SUBJECT", value_parser = parse_subject)]
    value_subject: Option<String>,
    /// Encode values with this version of their subject [default: the latest].
    #[arg(long, value_name = "VERSION", value_parser = parse_number)]
    value_version: Option<i32>,
    /// Encode values with the schema that has this id.
    #[arg(long, value_name = "ID", value_parser = parse_number, conflicts_with_all = ["value_subject", "value_version"])]
    value_schema_id: Option<i32>,
    /// Encode values as this Protobuf message [default: the first of the schema].
    #[arg(long, value_name = "NAME")]
    value_message: Option<String>,
    /// Like --value-subject, for keys.
    #[arg(long, value_name = "SUBJECT", value_parser = parse_subject)]
    key_subject: Option<String>,
    /// Like --value-version, for keys.
    #[arg(long, value_name = "VERSION", value_parser = parse_number)]
    key_version: Option<i32>,
    /// Like --value-schema-id, for keys.
    #[arg(long, value_name = "ID", value_parser = parse_number, conflicts_with_all = ["key_subject", "key_version"])]
    key_schema_id: Option<i32>,
    /// Like --value-message, for keys.
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,
    /// How decimals, dates and times are written: readable (12.34) or standard, as in Avro's JSON
    /// [default: either].
    #[arg(long, value_name = "NOTATION", value_parser = parse_notation)]
    values: Option<ValueNotation>,
    #[command(flatten)]
    registry: RegistryFlags,
}

/// A record with its topic, or the fault at which the command ends.
pub(super) type AddressedRecord = Result<(String, ProducerRecord), CommandError>;

/// The schemas with which records are written. Without any, records stay as they are.
#[derive(Clone)]
pub(super) struct RecordEncoding(Vec<(SchemaSide, FieldEncoder)>);

impl EncodingFlags {
    /// Loads the schemas that the flags choose for the records of `topic`. Records that are typed
    /// at a terminal are in the readable notation.
    pub(super) async fn load(
        &self,
        session: &Session,
        topic: Option<&str>,
        is_typed: bool,
    ) -> Result<RecordEncoding, CommandError> {
        let (registry, mut encoders, mut context) = (self.registry.open(session)?, Vec::new(), None);
        for side in SchemaSide::BOTH.iter().copied() {
            let encoder = self.encoder(session, &registry, side, topic, &mut context).await?;
            let notation = self.values.or(is_typed.then_some(ValueNotation::Readable));
            encoders.extend(encoder.map(|encoder| (side, encoder.reading(notation))));
        }
        if encoders.is_empty() && (self.registry.is_given() || self.values.is_some()) {
            let flag = if self.values.is_some() { "--values" } else { "--registry" };
            return Err(CommandError::usage(format!("{flag} has no effect without a schema")).hint("add --encode"));
        }
        Ok(RecordEncoding(encoders))
    }

    /// Loads the schema of one side. `known_context` keeps the topic's context for the other side.
    async fn encoder(
        &self,
        session: &Session,
        registry: &Registry,
        side: SchemaSide,
        topic: Option<&str>,
        known_context: &mut Option<String>,
    ) -> Result<Option<FieldEncoder>, CommandError> {
        let (subject, version, id, message) = match side {
            SchemaSide::Key => (&self.key_subject, self.key_version, self.key_schema_id, &self.key_message),
            SchemaSide::Value => (&self.value_subject, self.value_version, self.value_schema_id, &self.value_message),
        };
        let is_wanted =
            version.is_some() || message.is_some() || self.encode.is_some_and(|it| it.sides().contains(&side));
        if let Some(topic) =
            topic.filter(|_| known_context.is_none() && (is_wanted || id.is_some() || subject.is_some()))
        {
            *known_context = Some(context_or_default(&session.client, topic).await?);
        }
        let context = known_context.clone().unwrap_or_default();
        let choice = match (id, subject, topic) {
            (Some(id), _, _) => SchemaChoice::Id(context, id),
            (None, Some(subject), _) => SchemaChoice::Version(qualified(&context, subject), version),
            (None, None, _) if !is_wanted => return Ok(None),
            (None, None, Some(topic)) => SchemaChoice::Version(context + &side.subject_of(topic), version),
            (None, None, None) => {
                let flag = format!("--{}-subject", side.name());
                return Err(CommandError::usage(format!("without a topic on the command line, add {flag}")));
            }
        };
        let encoder = registry.encoder(&choice, message.as_deref()).await;
        Ok(Some(encoder.map_err(|failure| failure.about(&format!("the schema of the {}s", side.name())))?))
    }
}

impl RecordEncoding {
    /// Encodes records, of which the first has the number `first` in the input. Blank lines between
    /// JSON values are left out.
    pub(super) async fn apply(&self, records: Vec<AddressedRecord>, first: usize) -> Vec<AddressedRecord> {
        if self.0.is_empty() {
            return records;
        }
        let encoding = self.clone();
        let encode = move || {
            let numbered = records.into_iter().zip(first..).filter(|(record, _)| !encoding.is_blank(record));
            numbered.map(|(record, number)| encoding.encode(record, number)).collect()
        };
        rt::run_blocking(encode).await
    }

    fn is_blank(&self, record: &AddressedRecord) -> bool {
        let has_json_values = self.0.iter().any(|(side, _)| *side == SchemaSide::Value);
        let Ok((_, ProducerRecord { value: Some(value), key: None, .. })) = record else { return false };
        has_json_values && value.trim_ascii().is_empty()
    }

    /// Replaces the JSON in the key and the value. Null stays null.
    fn encode(&self, record: AddressedRecord, number: usize) -> AddressedRecord {
        let (topic, mut record) = record?;
        for (side, encoder) in &self.0 {
            let field = if *side == SchemaSide::Key { &mut record.key } else { &mut record.value };
            let misfit = |why: String| {
                let (side, id) = (side.name(), encoder.id());
                let fault =
                    CommandError::usage(format!("the {side} of record {number} does not fit schema {id}: {why}"));
                match number {
                    1 if why.contains("readable or standard") => {
                        fault.hint("add --values readable, or --values standard")
                    }
                    2.. => fault.hint("the records before it were sent"),
                    _ if why.contains("EOF") => fault.hint("each line is one record; --whole reads all input as one"),
                    _ => fault,
                }
            };
            *field = field.as_deref().map(|json| encoder.encode(json)).transpose().map_err(misfit)?;
            // A copied header would name another schema than the one in front of the data.
            record.headers.retain(|(name, _)| name != side.header());
        }
        Ok((topic, record))
    }
}
