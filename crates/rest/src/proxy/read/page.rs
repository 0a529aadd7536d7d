//! Turns fetched batches into the text of one response.

use ailurus_registry_client::SchemaSide;
use ailurus_schema::{JsonStyle, SchemaKey, ValueNotation};

use super::decode::{PageRoom, PartitionBatches, PartitionRecords};
use super::fetch::FETCH_BYTES_MAX;
use super::render::{PageSchemas, PageStyle, PageWriter, RecordPage};
use crate::error::RestError;
use crate::memory::ByteGrant;
use crate::proxy::context::{ProxyContext, schema_error};
use crate::proxy::format::EmbeddedFormat;
use crate::proxy::input::{UrlQuery, invalid_parameter};

/// The size of a response, and of its decoded records, after which no further record is added.
pub(in crate::proxy) const TEXT_BYTES_MAX: usize = 1 << 20;
/// The same while memory is scarce. Clients that do not take their responses then hold little.
const SCARCE_TEXT_BYTES_MAX: usize = 64 << 10;
/// The number of schemas that are loaded for one response. Other data may look like many ids.
const SCHEMAS_MAX: usize = 16;

/// The form and the size of a response.
#[derive(Clone, Copy)]
pub(in crate::proxy) struct PageOptions {
    /// The formats of keys and of values.
    pub(in crate::proxy) formats: [EmbeddedFormat; 2],
    pub(in crate::proxy) json_style: JsonStyle,
    pub(in crate::proxy) records_max: usize,
    /// Bytes of keys and values, after which no further record is added.
    pub(in crate::proxy) bytes_max: usize,
    pub(in crate::proxy) text_bytes_max: usize,
}

impl PageOptions {
    /// Reads `format`, `key_format`, `values`, `max_records` and `max_bytes`.
    pub(in crate::proxy) fn parse(
        context: &ProxyContext,
        query: UrlQuery<'_>,
        records_default: usize,
    ) -> Result<Self, RestError> {
        let format = query.get("format")?.unwrap_or(EmbeddedFormat::Binary);
        let records_max = query.get("max_records")?.unwrap_or(records_default);
        if records_max == 0 {
            return Err(invalid_parameter("max_records", "0"));
        }
        // Confluent's clients ask for no limit with -1.
        let bytes_max = query.get::<i64>("max_bytes")?.and_then(|bytes| usize::try_from(bytes).ok());
        let formats = [query.get("key_format")?.unwrap_or(format), format];
        let text_bytes_max = if context.shared.responses.is_scarce() { SCARCE_TEXT_BYTES_MAX } else { TEXT_BYTES_MAX };
        let json_style =
            if query.notation()? == Some(ValueNotation::Readable) { JsonStyle::Readable } else { JsonStyle::Tagged };
        Ok(PageOptions {
            formats,
            json_style,
            records_max,
            bytes_max: bytes_max.unwrap_or(usize::MAX).max(1),
            text_bytes_max,
        })
    }

    /// Takes the memory for a page whose batches are not fetched yet.
    pub(in crate::proxy) fn grant_ahead(&self, context: &ProxyContext) -> Result<ByteGrant, RestError> {
        context.shared.responses.try_take(FETCH_BYTES_MAX + 2 * self.text_bytes_max)
    }

    /// Takes the memory for a page of these batches.
    pub(in crate::proxy) fn grant(
        &self,
        context: &ProxyContext,
        batches: &[PartitionBatches],
    ) -> Result<ByteGrant, RestError> {
        let fetched: usize = batches.iter().map(|partition| partition.batches.size_in_bytes()).sum();
        let may_expand = fetched > 0 && self.formats.iter().any(|format| format.language().is_some());
        let decoded: Option<usize> = batches.iter().map(PartitionBatches::decoded_bytes).sum();
        // The text is up to twice as large as the decoded records.
        let working = decoded.filter(|_| !may_expand).map_or(usize::MAX, |bytes| 3 * bytes);
        context.shared.responses.try_take(fetched + working.min(2 * self.text_bytes_max))
    }
}

/// Writes the first records of `batches`, and lets `grant` cover their text.
///
/// # Errors
/// The registry or the memory is unavailable, or there is no record before one that cannot be
/// written.
pub(in crate::proxy) async fn page(
    context: &ProxyContext,
    mut batches: Vec<PartitionBatches>,
    options: PageOptions,
    style: PageStyle,
    grant: &mut ByteGrant,
) -> Result<RecordPage, RestError> {
    batches.retain(|partition| !partition.batches.is_empty());
    if batches.is_empty() {
        return PageWriter::new(options.formats, options.json_style, style, PageSchemas::new(), 0).write(Vec::new());
    }
    let decoded = context.compute(Box::new(move || {
        let mut room =
            PageRoom { records: options.records_max, bytes: options.bytes_max, memory: options.text_bytes_max };
        let partitions: Vec<_> = batches.into_iter().map(|partition| partition.decode(&mut room)).collect();
        (named_schemas(&partitions, options.formats), partitions)
    }));
    let (keys, partitions) = decoded.await;
    let mut schemas = PageSchemas::new();
    for (topic, key) in keys {
        match context.caller.schemas.schema_in(&context.schema_context(&topic), key).await {
            Err(failure) if !failure.is_of_one_schema() => return Err(schema_error(failure)),
            loaded => schemas.push(((topic, key), loaded.map_err(schema_error))),
        }
    }
    let write = move || {
        PageWriter::new(options.formats, options.json_style, style, schemas, options.text_bytes_max).write(partitions)
    };
    let page = context.compute(Box::new(write)).await?;
    // The last record of a page can be far larger than the estimate.
    context.shared.responses.try_grow(grant, page.text.len()).map(|()| page)
}

/// Returns the first [`SCHEMAS_MAX`] schemas that the records name, each with its topic.
fn named_schemas(partitions: &[PartitionRecords], formats: [EmbeddedFormat; 2]) -> Vec<(String, SchemaKey)> {
    let sides = SchemaSide::BOTH.iter().zip(formats).filter(|(_, format)| format.language().is_some());
    let mut keys: Vec<(String, SchemaKey)> = Vec::new();
    for PartitionRecords { source, records, .. } in partitions {
        let topic = &source.partition.0;
        for (key, _) in records.iter().flat_map(|record| sides.clone().filter_map(|(side, _)| side.split(record))) {
            if keys.len() < SCHEMAS_MAX && !keys.iter().any(|known| known.1 == key && known.0 == *topic) {
                keys.push((topic.clone(), key));
            }
        }
    }
    keys
}
