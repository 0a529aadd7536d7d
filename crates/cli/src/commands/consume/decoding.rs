//! Decodes the keys and values that name a schema, and reports those that cannot be decoded.

use std::collections::BTreeMap;
use std::sync::Arc;

use ailurus_client::TopicPartition;
use ailurus_record::Record;
use ailurus_registry_client::{DecodedRecord, Registry, SchemaSide};
use ailurus_rt as rt;
use clap::Args;

use crate::args::registry::RegistryFlags;
use crate::args::subjects::{SidesArg, context_or_default, parse_context};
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
    #[command(flatten)]
    registry: RegistryFlags,
}

/// The decoding of a command's records.
pub(super) struct RecordDecoding {
    registry: Registry,
    /// The context that the flags name.
    given: Option<String>,
    /// The context of each topic that was read.
    contexts: BTreeMap<String, String>,
    sides: &'static [SchemaSide],
    /// The number of records that could not be decoded.
    failures: i64,
}

impl DecodingFlags {
    /// Returns the decoding that the flags ask for, if any.
    pub(super) fn open(&self, session: &Session) -> Result<Option<RecordDecoding>, CommandError> {
        match self.decode {
            None if self.registry.is_given() => Err(CommandError::usage("--registry has no effect without --decode")),
            None => Ok(None),
            Some(part) => {
                let (registry, given, contexts) =
                    (self.registry.open(session)?, self.schema_context.clone(), BTreeMap::new());
                Ok(Some(RecordDecoding { registry, given, contexts, sides: part.sides(), failures: 0 }))
            }
        }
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
        if self.given.is_none() && !self.contexts.contains_key(topic) {
            self.contexts.insert(topic.to_owned(), context_or_default(&session.client, topic).await?);
        }
        let context = self.given.as_ref().unwrap_or_else(|| &self.contexts[topic]);
        let decoder = self.registry.decoder(context, self.sides, &records[first..]).await?;
        let records = records.clone();
        Ok(rt::run_blocking(move || decoder.decode(&records[first..])).await)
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
