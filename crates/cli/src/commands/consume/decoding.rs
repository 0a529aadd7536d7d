//! Turns keys and values into JSON, and reports those that cannot be decoded.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::sync::Arc;

use ailurus_client::TopicPartition;
use ailurus_coordinator::format::json::to_json;
use ailurus_record::Record;
use ailurus_registry_client::{DecodedRecord, FieldFormat, Registry, SchemaSide};
use ailurus_rt as rt;
use ailurus_schema::ValueNotation;
use clap::Args;

use crate::args::registry::RegistryFlags;
use crate::args::subjects::{SidesArg, context_or_default, parse_context, parse_notation};
use crate::args::units::counted;
use crate::output::error::CommandError;
use crate::output::report::tell;
use crate::session::Session;

/// The number of records about which a warning is printed. Further ones are only counted.
const WARNINGS_MAX: i64 = 10;

/// The flags that turn decoding on.
#[derive(Debug, Args)]
#[command(next_help_heading = "Schemas")]
pub(super) struct DecodingFlags {
    /// Print and filter keys and values that name a schema as JSON [default: both].
    #[arg(long, value_enum, value_name = "PART", num_args = 0..=1, require_equals = true, default_missing_value = "both")]
    decode: Option<SidesArg>,
    /// The context of the registry to which the ids of the records belong [default: the topic's].
    #[arg(long, value_name = "NAME", value_parser = parse_context, requires = "decode")]
    schema_context: Option<String>,
    /// Print and filter keys in this format as JSON: short, int, long, float, double, uuid,
    /// msgpack, connect (JSON with schema and payload), or offsets (as in __consumer_offsets).
    #[arg(long, value_name = "FORMAT", value_parser = parse_format)]
    key_as: Option<FieldFormat>,
    /// Like --key-as, for values.
    #[arg(long, value_name = "FORMAT", value_parser = parse_format)]
    value_as: Option<FieldFormat>,
    /// How decimals, dates and times are printed: readable (12.34) or standard, as in Avro's JSON
    /// [default: readable on a terminal].
    #[arg(long, value_name = "NOTATION", value_parser = parse_notation, requires = "decode")]
    values: Option<ValueNotation>,
    #[command(flatten)]
    registry: RegistryFlags,
}

fn parse_format(text: &str) -> Result<FieldFormat, String> {
    FieldFormat::named(text, to_json).ok_or_else(|| format!("use one of {}", FieldFormat::names().join(", ")))
}

/// The decoding of a command's records.
pub(super) struct RecordDecoding {
    registry: Registry,
    /// The context that the flags name.
    given: Option<String>,
    /// The context of each topic that was read.
    contexts: BTreeMap<String, String>,
    /// The formats of keys and of values.
    formats: [FieldFormat; 2],
    pub(super) notation: ValueNotation,
    /// Whether the output or a filter needs the readable notation.
    needs_readable: bool,
    /// The number of records that could not be decoded.
    failures: i64,
}

impl DecodingFlags {
    /// Returns the decoding that the flags ask for, if any.
    pub(super) fn open(&self, session: &Session, has_filter: bool) -> Result<Option<RecordDecoding>, CommandError> {
        if self.decode.is_none() && self.registry.is_given() {
            return Err(CommandError::usage("--registry has no effect without --decode"));
        }
        if self.decode.is_none() && self.key_as.is_none() && self.value_as.is_none() {
            return Ok(None);
        }
        let format = |(side, given): (SchemaSide, Option<FieldFormat>)| {
            let has_schema = self.decode.is_some_and(|part| part.sides().contains(&side));
            given.unwrap_or(if has_schema { FieldFormat::Schema } else { FieldFormat::Stored })
        };
        let is_for_people = io::stdout().is_terminal() && !session.output.is_json();
        let notation =
            self.values.unwrap_or(if is_for_people { ValueNotation::Readable } else { ValueNotation::Standard });
        Ok(Some(RecordDecoding {
            registry: self.registry.open(session)?,
            given: self.schema_context.clone(),
            contexts: BTreeMap::new(),
            formats: [(SchemaSide::Key, self.key_as), (SchemaSide::Value, self.value_as)].map(format),
            notation,
            needs_readable: has_filter || notation == ValueNotation::Readable,
            failures: 0,
        }))
    }
}

impl RecordDecoding {
    /// Decodes the records from `first` on: at least one, and as many more as suit one step.
    pub(super) async fn decode(
        &mut self,
        session: &Session,
        topic: &str,
        records: &Arc<[Record]>,
        first: usize,
    ) -> Result<Vec<DecodedRecord>, CommandError> {
        let of_topic = |format: FieldFormat| match format.is_schema() && topic == FieldFormat::OFFSETS_TOPIC {
            true => FieldFormat::Offsets(to_json),
            false => format,
        };
        let formats = self.formats.map(of_topic);
        if self.given.is_none() && !self.contexts.contains_key(topic) && formats.into_iter().any(FieldFormat::is_schema)
        {
            self.contexts.insert(topic.to_owned(), context_or_default(&session.client, topic).await?);
        }
        let context = self.given.as_ref().or(self.contexts.get(topic)).map_or("", String::as_str);
        let decoder = self.registry.decoder(context, formats, &records[first..]).await?;
        let (records, needs_readable) = (records.clone(), self.needs_readable);
        Ok(rt::run_blocking(move || decoder.decode(&records[first..], needs_readable)).await)
    }

    /// Counts a record that could not be decoded, and warns about the first ones.
    pub(super) fn note(&mut self, (topic, partition): &TopicPartition, offset: i64, decoded: &DecodedRecord) {
        let Some(why) = decoded.failure() else { return };
        self.failures += 1;
        if self.failures <= WARNINGS_MAX {
            tell(&format!("warning: topic {topic}, partition {partition}, offset {offset}: {why}"));
        }
        if self.failures == WARNINGS_MAX {
            tell(&"warning: further records that cannot be decoded are only counted");
        }
    }

    /// Fails if a record could not be decoded.
    pub(super) fn finish(&self) -> Result<(), CommandError> {
        match self.failures {
            0 => Ok(()),
            count => Err(CommandError::refused(format!("{} could not be decoded", counted(count, "record")))
                .hint("such keys and values were filtered and printed as they are stored; --decode=value skips keys")),
        }
    }
}
