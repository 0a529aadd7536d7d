//! Produces with Confluent's v3 API, in which each record has its own formats and its own result.

use std::collections::BTreeSet;

use ailurus_registry_client::SchemaSide;
use ailurus_rt as rt;
use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::batches::{BatchCollector, BatchPlace, OutgoingRecord};
use super::encoding::PostedEncoding;
use super::producers::{BatchOutcomes, ProducerPool};
use super::splitter::objects;
use super::v3_fields::{FieldPlans, FieldSpec, PostedField};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::input::{BoundedList, JsonTime, LooseNumber, parse_body, slice_of};
use crate::proxy::request::ProxyReply;

/// The number of records in a batch, and in one step of a stream.
pub(in crate::proxy) const ENTRIES_MAX: usize = 1000;
/// The number of headers of a record.
const HEADERS_MAX: usize = 1000;
/// Bytes of the id of a record in a batch.
const ID_BYTES_MAX: usize = 80;
/// The memory of a record beside its bytes: its parsed form, and its part of the response.
const RECORD_STATE_BYTES: usize = 1024;

#[derive(Deserialize)]
struct ProduceBatchBody<'a> {
    #[serde(borrow)]
    entries: BoundedList<&'a RawValue, ENTRIES_MAX>,
}

#[derive(Deserialize)]
struct BatchEntryId {
    id: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostedEntry<'a> {
    /// [`BatchEntryId`] reads it.
    #[serde(rename = "id")]
    _id: Option<IgnoredAny>,
    partition_id: Option<LooseNumber<i32>>,
    timestamp: Option<JsonTime>,
    #[serde(borrow)]
    headers: Option<&'a RawValue>,
    #[serde(borrow)]
    key: Option<PostedField<'a>>,
    #[serde(borrow)]
    value: Option<PostedField<'a>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostedHeader<'a> {
    name: String,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
}

/// A parsed record.
struct ParsedEntry {
    partition: Option<i32>,
    timestamp: Option<i64>,
    /// The JSON text of the headers.
    headers: Option<Bytes>,
    /// The key and the value, each with its JSON text.
    fields: [Option<(FieldSpec, Option<Bytes>)>; 2],
}

/// A record that is in a batch, with the sizes of its key and its value.
struct CollectedEntry {
    place: BatchPlace,
    /// `None` if the broker sets it.
    timestamp: Option<i64>,
    sizes: [usize; 2],
}

type Parsed = Result<ParsedEntry, RestError>;

/// Writes concatenated records, and returns one line for each.
pub(in crate::proxy) async fn produce_stream(
    context: &ProxyContext,
    producers: &ProducerPool,
    body: Bytes,
    topic: &str,
) -> Result<ProxyReply, RestError> {
    let entries = context.compute(Box::new(move || objects(&body).map(|text| parse(&body, text)).collect())).await;
    Ok(ProxyReply::new(200, write(context, producers, topic, entries, None).await?))
}

pub(in crate::proxy) async fn produce_batch(
    context: &ProxyContext,
    producers: &ProducerPool,
    body: Bytes,
    topic: &str,
) -> Result<ProxyReply, RestError> {
    let (ids, entries) = context.compute(Box::new(move || parse_batch(&body))).await?;
    Ok(ProxyReply::new(207, write(context, producers, topic, entries, Some(ids)).await?))
}

fn parse_batch(body: &Bytes) -> Result<(Vec<String>, Vec<Parsed>), RestError> {
    let texts = parse_body::<ProduceBatchBody<'_>>(body)?.entries.0;
    let id = |text: &&RawValue| parse_body::<BatchEntryId>(text.get().as_bytes()).map(|entry| entry.id).ok();
    let ids: Vec<String> = texts.iter().filter_map(id).filter(|id| (1..=ID_BYTES_MAX).contains(&id.len())).collect();
    if texts.is_empty() || BTreeSet::from_iter(&ids).len() != texts.len() {
        let rule = format!("a batch needs entries, each with its own id: a string of 1 to {ID_BYTES_MAX} bytes");
        return Err(RestError::new(42208, rule));
    }
    Ok((ids, texts.iter().map(|text| parse(body, text.get().as_bytes())).collect()))
}

fn parse(body: &Bytes, text: &[u8]) -> Parsed {
    let PostedEntry { partition_id, timestamp, headers, key, value, .. } = parse_body(text)?;
    let field = |field: Option<PostedField<'_>>| field.map(|field| field.into_parts(body)).transpose();
    Ok(ParsedEntry {
        partition: partition_id.map(|number| number.0),
        timestamp: timestamp.map(|time| time.0),
        headers: headers.map(|text| slice_of(body, text)),
        fields: [field(key)?, field(value)?],
    })
}

/// Writes the valid entries, and returns the response. Only a batch has `ids`.
async fn write(
    context: &ProxyContext,
    producers: &ProducerPool,
    topic: &str,
    entries: Vec<Parsed>,
    ids: Option<Vec<String>>,
) -> Result<Bytes, RestError> {
    let grant = context.shared.responses.take_soon(entries.len() * RECORD_STATE_BYTES).await?;
    let mut plans = FieldPlans::default();
    for entry in entries.iter().flatten() {
        for (side, field) in SchemaSide::BOTH.iter().zip(&entry.fields) {
            if let Some((spec, _)) = field {
                plans.load(context, topic, *side, spec).await?;
            }
        }
    }
    let highest = entries.iter().flatten().filter_map(|entry| entry.partition).max();
    let (mut collector, now) = (producers.collector(context, topic, highest).await?, rt::unix_ms());
    let collected = context.compute(Box::new(move || {
        let add = |entry: Parsed| entry.and_then(|entry| Ok((collect(&mut collector, &plans, &entry, now)?, entry)));
        let entries: Vec<_> = entries.into_iter().map(add).collect();
        (collector.finish(), entries, plans)
    }));
    let (batches, entries, plans) = collected.await;
    let outcomes = producers.send(context, batches).await;
    let names = json!({ "cluster_id": context.shared.shard.kafka.cluster().cluster_id(), "topic_name": topic });
    let text = context.compute(Box::new(move || {
        let result = |entry: Result<_, RestError>| entry.and_then(|it| report(&names, &plans, &outcomes, &it));
        response(&mut entries.into_iter().map(result), ids)
    }));
    Ok(grant.cover(text.await))
}

fn collect(
    collector: &mut BatchCollector,
    plans: &FieldPlans,
    entry: &ParsedEntry,
    now: i64,
) -> Result<CollectedEntry, RestError> {
    let (mut scratches, mut fields) = ([Vec::new(), Vec::new()], [None, None]);
    for (place, scratch) in scratches.iter_mut().enumerate() {
        let (side, Some((spec, text))) = (SchemaSide::BOTH[place], &entry.fields[place]) else { continue };
        let (encoding, refusal) = (plans.encoding(side, spec)?, |why| format!("the {}: {why}", side.name()));
        let encoded = text.as_ref().map(|text| encoding.encode(text, scratch));
        fields[place] = encoded.transpose().map_err(|why| RestError::new(400, refusal(why)))?;
    }
    let headers = entry.headers.as_deref().map(decode_headers).transpose()?.unwrap_or_default();
    let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref())).collect();
    let ([key, value], timestamp) = (fields, entry.timestamp.unwrap_or(now));
    let record = OutgoingRecord { partition: entry.partition, timestamp, key, value, headers: &headers };
    collector.rules.check(&record)?;
    let (place, timestamp) = (collector.push(&record)?, collector.rules.keeps_timestamps.then_some(timestamp));
    Ok(CollectedEntry { place, timestamp, sizes: fields.map(|field| field.map_or(0, <[u8]>::len)) })
}

/// The name and the value of a header.
type DecodedHeader = (String, Option<Vec<u8>>);

fn decode_headers(text: &[u8]) -> Result<Vec<DecodedHeader>, RestError> {
    let decode = |PostedHeader { name, value }| {
        let bytes =
            |text: &RawValue| PostedEncoding::Binary.encode(text.get().as_bytes(), &mut Vec::new()).map(Vec::from);
        let value = value.map(bytes).transpose();
        Ok((name, value.map_err(|why| RestError::new(400, format_args!("the value of a header: {why}")))?))
    };
    parse_body::<BoundedList<PostedHeader<'_>, HEADERS_MAX>>(text)?.0.into_iter().map(decode).collect()
}

/// Returns the report of a record that was sent. It begins with `names`.
fn report(
    names: &Value,
    plans: &FieldPlans,
    outcomes: &BatchOutcomes,
    (collected, entry): &(CollectedEntry, ParsedEntry),
) -> Result<Value, RestError> {
    let mut report = names.clone();
    report["offset"] = outcomes.of(collected.place)?.into();
    report["partition_id"] = collected.place.partition.into();
    let time = collected.timestamp.and_then(|millis| jiff::Timestamp::from_millisecond(millis).ok());
    report["timestamp"] = time.map(|it| it.to_string()).into();
    for (place, side) in SchemaSide::BOTH.iter().enumerate() {
        if let Some((spec, _)) = &entry.fields[place] {
            report[side.name()] = plans.report(*side, spec, collected.sizes[place])?;
        }
    }
    Ok(report)
}

fn response(results: &mut dyn Iterator<Item = Result<Value, RestError>>, ids: Option<Vec<String>>) -> Vec<u8> {
    // Here the code of a record is a plain HTTP status.
    let failure = |error: RestError| json!({ "error_code": error.status, "message": error.message });
    let Some(ids) = ids else {
        let success = |mut report: Value| {
            report["error_code"] = 200.into();
            report
        };
        return results
            .map(|result| format!("{}\r\n", result.map_or_else(failure, success)))
            .collect::<String>()
            .into();
    };
    let mut lists = [Vec::new(), Vec::new()];
    for (result, id) in results.zip(ids) {
        let (list, mut report) = (usize::from(result.is_err()), result.unwrap_or_else(failure));
        report["id"] = id.into();
        lists[list].push(report.to_string());
    }
    format!(r#"{{"successes":[{}],"failures":[{}]}}"#, lists[0].join(","), lists[1].join(",")).into()
}
