//! Decodes records by their schemas or formats, so that a search filters and shows them as JSON.

use std::collections::BTreeMap;
use std::sync::Arc;

use ailurus_client::Client;
use ailurus_coordinator::format::json::to_json;
use ailurus_filter::Filter;
use ailurus_record::Record;
use ailurus_registry_client::{FieldFormat, Registry, RegistryFailure, SchemaDecoder, context_of_topic};
use ailurus_rt as rt;

use super::pool::PoolThread;
use super::shown::{ShownExtent, ShownRecord};

/// Returns the formats of keys and of values that a request asks for, unless it asks for none.
pub(super) fn formats_of(decodes: bool, names: [Option<&str>; 2]) -> Result<Option<[FieldFormat; 2]>, String> {
    let [key, value] = names.map(|name| match name {
        None => Ok(if decodes { FieldFormat::Schema } else { FieldFormat::Stored }),
        Some(name) => FieldFormat::named(name, to_json)
            .ok_or_else(|| format!("The formats are {}.", FieldFormat::names().join(", "))),
    });
    Ok(Some([key?, value?]).filter(|formats| !matches!(formats, [FieldFormat::Stored, FieldFormat::Stored])))
}

/// The formats of one topic's keys and values, and the source of its schemas.
pub(super) struct TopicSchemas {
    formats: [FieldFormat; 2],
    registry: Registry,
    context: String,
}

impl TopicSchemas {
    pub(super) async fn open(client: &Client, topic: &str, formats: [FieldFormat; 2]) -> Result<Self, RegistryFailure> {
        let is_of_offsets = topic == FieldFormat::OFFSETS_TOPIC;
        let formats =
            formats.map(|it| if it.is_schema() && is_of_offsets { FieldFormat::Offsets(to_json) } else { it });
        let needs_context = formats.into_iter().any(FieldFormat::is_schema);
        let context = if needs_context { context_of_topic(client, topic).await? } else { String::new() };
        Ok(TopicSchemas { formats, registry: Registry::of(client.clone()), context })
    }
}

/// The way in which the records of one partition are decoded and selected.
#[derive(Clone)]
pub(super) struct DecodedSelection {
    pub(super) partition: i32,
    pub(super) filter: Option<Arc<Filter>>,
    pub(super) extent: ShownExtent,
}

/// The outcome for some records.
#[derive(Default)]
pub(super) struct DecodedMatches {
    /// The records that match, by their offsets.
    pub(super) records: BTreeMap<i64, ShownRecord>,
    /// The memory that they take, in bytes.
    pub(super) weight: usize,
    /// Why the filter has seen a record as it is stored, for the first such record.
    pub(super) failure: Option<String>,
}

impl DecodedSelection {
    /// Decodes the first of `records`, at least one, and removes them. Adds those that match to
    /// `matches`.
    pub(super) async fn step(
        &self,
        schemas: &TopicSchemas,
        records: &mut Vec<Record>,
        matches: &mut DecodedMatches,
    ) -> Result<(), RegistryFailure> {
        let decoder = schemas.registry.decoder(&schemas.context, schemas.formats, records).await?;
        let thread = PoolThread::acquire().await;
        let (selection, mut rest, mut found) = (self.clone(), std::mem::take(records), std::mem::take(matches));
        let select = move || {
            let _thread = thread;
            selection.select(&decoder, &mut rest, &mut found);
            (rest, found)
        };
        (*records, *matches) = rt::run_blocking(select).await;
        Ok(())
    }

    fn select(&self, decoder: &SchemaDecoder, records: &mut Vec<Record>, matches: &mut DecodedMatches) {
        let decoded = decoder.decode(records, true);
        for (record, decoded) in records.drain(..decoded.len()).zip(decoded) {
            if let Some(filter) = &self.filter {
                matches.failure = matches.failure.take().or_else(|| decoded.failure());
                let standard = decoded.standard(&record);
                if !filter.matches_decoded(self.partition, &standard, decoded.readable()) {
                    continue;
                }
            }
            let shown = ShownRecord::new(self.partition, &record, self.extent).with(decoded, self.extent);
            matches.weight += shown.weight();
            matches.records.insert(record.offset.0, shown);
        }
    }
}

/// Returns one record with all its bytes, and with all that its schemas decode.
pub(super) async fn whole(
    schemas: &TopicSchemas,
    partition: i32,
    record: Record,
) -> Result<ShownRecord, RegistryFailure> {
    let selection = DecodedSelection { partition, filter: None, extent: ShownExtent::Whole };
    let mut matches = DecodedMatches::default();
    selection.step(schemas, &mut vec![record], &mut matches).await?;
    Ok(matches.records.into_values().next().expect("without a filter, the record matches"))
}
