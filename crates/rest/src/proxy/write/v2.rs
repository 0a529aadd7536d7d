//! Produces with Confluent's v2 API: many records in one format.
//!
//! Invariant: if a record of a request cannot be encoded, none is written.

use std::io::Write;

use ailurus_registry_client::{SchemaSide, context_of};
use ailurus_rt as rt;
use ailurus_schema::SchemaKey;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::batches::{BatchCollector, BatchPlace, OutgoingRecord};
use super::encoding::PostedEncoding;
use super::producers::{BatchOutcomes, ProducerPool};
use crate::error::RestError;
use crate::proxy::context::{ProxyContext, schema_error};
use crate::proxy::format::EmbeddedFormat;
use crate::proxy::input::{BoundedList, LooseNumber, parse_body, slice_of};
use crate::proxy::request::{ProxyReply, ProxyRequest};

/// The number of records in a request.
const RECORDS_MAX: usize = 20_000;
/// The memory of a record beside its bytes: its slices, its place, and its part of the response.
const RECORD_STATE_BYTES: usize = 176;
/// The size of a response from which failed records get no message of their own.
const EXPLAINED_BYTES_MAX: usize = 64 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProduceBody<'a> {
    key_schema: Option<String>,
    key_schema_id: Option<LooseNumber<i32>>,
    value_schema: Option<String>,
    value_schema_id: Option<LooseNumber<i32>>,
    #[serde(borrow)]
    records: BoundedList<PostedRecord<'a>, RECORDS_MAX>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostedRecord<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    partition: Option<LooseNumber<i32>>,
}

/// A parsed body. Its arrays have the key first and the value second.
struct PostedRecords {
    /// The id or the text of the schemas.
    schemas: [(Option<i32>, Option<String>); 2],
    /// The partition of each record, and its JSON texts.
    records: Vec<(Option<i32>, [Option<Bytes>; 2])>,
    has_data: [bool; 2],
    highest_partition: Option<i32>,
}

pub(in crate::proxy) async fn produce(
    context: &ProxyContext,
    producers: &ProducerPool,
    request: &ProxyRequest,
    topic: &str,
    partition: Option<i32>,
) -> Result<ProxyReply, RestError> {
    let (body, format) = (request.body.clone(), request.format.unwrap_or(EmbeddedFormat::Binary));
    let posted = context.compute(Box::new(move || parse(&body, partition))).await?;
    let grant = context.shared.responses.take_soon(posted.records.len() * RECORD_STATE_BYTES).await?;
    let mut encodings = [None, None];
    for (place, side) in SchemaSide::BOTH.iter().enumerate() {
        let (id, text) = &posted.schemas[place];
        let subject = context.schema_context(topic) + &side.subject_of(topic);
        encodings[place] = encoding(context, format, &subject, *id, text.as_deref()).await?;
        if encodings[place].is_none() && posted.has_data[place] {
            let message = format!("this format needs {0}_schema or {0}_schema_id", side.name());
            return Err(RestError::new([42201, 42202][place], message));
        }
    }
    let schema_ids = encodings.each_ref().map(|encoding| encoding.as_ref().and_then(PostedEncoding::schema_id));
    let mut collector = producers.collector(context, topic, posted.highest_partition).await?;
    let now = rt::unix_ms();
    let collected = context.compute(Box::new(move || match collect(&mut collector, posted, &encodings, now) {
        Ok(places) => Ok((collector.finish(), places)),
        Err(error) => Err((collector.abandon(), error)),
    }));
    let (batches, places) = collected.await.map_err(|(producer, error)| {
        producers.give_back(context, producer);
        error
    })?;
    let outcomes = producers.send(context, batches).await;
    if let Some(failure) = outcomes.total_failure() {
        return Err(failure.clone());
    }
    let text = context.compute(Box::new(move || response(schema_ids, &places, &outcomes))).await;
    Ok(ProxyReply::new(200, grant.cover(text)))
}

/// Parses a body. The `partition` of the path overrides those of the records.
fn parse(body: &Bytes, partition: Option<i32>) -> Result<PostedRecords, RestError> {
    let ProduceBody { key_schema, key_schema_id, value_schema, value_schema_id, records } = parse_body(body)?;
    if records.0.is_empty() {
        return Err(RestError::new(422, "the list `records` is empty"));
    }
    let sliced = |record: &PostedRecord<'_>| {
        let texts = [record.key, record.value].map(|text| text.map(|text| slice_of(body, text)));
        (partition.or(record.partition.map(|number| number.0)), texts)
    };
    let records: Vec<_> = records.0.iter().map(sliced).collect();
    Ok(PostedRecords {
        schemas: [(key_schema_id.map(|id| id.0), key_schema), (value_schema_id.map(|id| id.0), value_schema)],
        has_data: [0, 1].map(|place| records.iter().any(|(_, texts)| texts[place].is_some())),
        highest_partition: records.iter().filter_map(|(partition, _)| *partition).max(),
        records,
    })
}

/// Returns the encoding of keys or values, and registers a schema that is given as text. Returns
/// `None` if the format needs a schema and the request names none.
async fn encoding(
    context: &ProxyContext,
    format: EmbeddedFormat,
    subject: &str,
    id: Option<i32>,
    text: Option<&str>,
) -> Result<Option<PostedEncoding>, RestError> {
    let Some(language) = format.language() else { return Ok(PostedEncoding::plain(format)) };
    let schemas = &context.caller.schemas;
    let id = match (id, text) {
        (Some(id), _) => id,
        (None, Some(text)) => schemas.register(subject, language, text, &[]).await.map_err(schema_error)?,
        (None, None) => return Ok(None),
    };
    let schema = schemas.schema_in(context_of(subject), SchemaKey::Id(id)).await.map_err(schema_error)?;
    PostedEncoding::with_schema(context, id, schema, Some(format)).map(Some)
}

fn collect(
    collector: &mut BatchCollector,
    posted: PostedRecords,
    encodings: &[Option<PostedEncoding>; 2],
    timestamp: i64,
) -> Result<Vec<BatchPlace>, RestError> {
    let (mut scratches, mut places) = ([Vec::new(), Vec::new()], Vec::with_capacity(posted.records.len()));
    for (index, (partition, texts)) in posted.records.iter().enumerate() {
        let mut fields = [None, None];
        for (place, scratch) in scratches.iter_mut().enumerate() {
            let Some((text, encoding)) = texts[place].as_ref().zip(encodings[place].as_ref()) else { continue };
            let refusal = |why| {
                let code = if encoding.schema_id().is_some() { 42203 } else { 422 };
                RestError::new(code, format_args!("the {} of record {index}: {why}", SchemaSide::BOTH[place].name()))
            };
            fields[place] = Some(encoding.encode(text, scratch).map_err(refusal)?);
        }
        let [key, value] = fields;
        places.push(collector.push(&OutgoingRecord { partition: *partition, timestamp, key, value, headers: &[] })?);
    }
    Ok(places)
}

fn response([key_id, value_id]: [Option<i32>; 2], places: &[BatchPlace], outcomes: &BatchOutcomes) -> Vec<u8> {
    let mut text = format!(r#"{{"key_schema_id":{},"value_schema_id":{},"offsets":["#, json!(key_id), json!(value_id))
        .into_bytes();
    for place in places {
        let written = match outcomes.of(*place) {
            Ok(offset) => {
                write!(text, r#"{{"partition":{},"offset":{offset},"error_code":null,"error":null}},"#, place.partition)
            }
            Err(error) => {
                // Confluent's codes: 1 for an error that stays, and 2 for one that may pass.
                let code = 1 + u8::from(error.is_transient);
                let message =
                    json!(if text.len() < EXPLAINED_BYTES_MAX { &error.message } else { "see the first errors" });
                write!(text, r#"{{"partition":null,"offset":null,"error_code":{code},"error":{message}}},"#)
            }
        };
        written.expect("a vector grows");
    }
    text.pop();
    text.extend_from_slice(b"]}");
    text
}
