//! Producing a record, and replaying records.
//!
//! Batches are written with a producer id, so that a retry after a lost response stores them once.

use std::collections::BTreeMap;

use ailurus_client::{Client, ClientError, Isolation, partition_of_key};
use ailurus_model::Acks;
use ailurus_record::{BatchBuilder, Codec};
use ailurus_registry_client::{Registry, SchemaChoice, SchemaSide};
use ailurus_rt as rt;
use ailurus_schema::ValueNotation;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::source::TopicReader;
use crate::http::ApiError;

/// Records in one replay: as many as one page of a search.
const REPLAY_RECORDS_MAX: usize = 500;
/// Size of a batch of several records. Topics may have a `max.message.bytes` far below the default.
const BATCH_BYTES_MAX: usize = 16 << 10;
/// Size from which a replayed record is compressed. It may only have fitted its topic that way.
const COMPRESSED_FROM_BYTES: usize = 1 << 20;

/// A record to write.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NewRecord {
    key: Option<NewField>,
    /// Required, because null is a tombstone, which deletes the key on a compacted topic.
    #[serde(deserialize_with = "Option::deserialize")]
    #[cfg_attr(test, schema(required = true))]
    value: Option<NewField>,
    #[serde(default)]
    headers: Vec<NewHeader>,
    /// By default, the partition that Java's producer chooses for the key, or any without a key.
    #[cfg_attr(test, schema(minimum = 0))]
    partition: Option<i32>,
    /// If present, the key is JSON, and is encoded with this schema.
    pub(super) key_schema: Option<WritingSchema>,
    /// If present, the value is JSON, and is encoded with this schema.
    pub(super) value_schema: Option<WritingSchema>,
}

/// A schema of the registry with which a key or a value is written.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct WritingSchema {
    #[cfg_attr(test, schema(min_length = 1))]
    subject: String,
    /// By default, the latest.
    #[cfg_attr(test, schema(minimum = 1))]
    version: Option<i32>,
    /// The name of a Protobuf message. By default, the first of the schema.
    message: Option<String>,
    /// Whether a string such as "12" is an amount. By default, it is refused if it could be bytes.
    #[serde(default)]
    readable: bool,
    /// Whether logical types are written only as the types in which they are stored.
    #[serde(default)]
    standard: bool,
}

/// A header of a record to write.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct NewHeader {
    key: String,
    value: Option<NewField>,
}

/// The bytes of a key or a value: `{"text": "..."}` or `{"base64": "..."}`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum NewField {
    Text(String),
    Base64(String),
}

/// Records to write again.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Replay {
    /// The records, with at most 8 MiB together. The copies of one partition keep their order.
    #[cfg_attr(test, schema(min_items = 1, max_items = 500))]
    records: Vec<RecordPlace>,
    /// An existing topic for the copies. By default, the topic of the records.
    target_topic: Option<String>,
    /// Whether each copy goes to the partition with the original's number. Otherwise keys decide.
    #[serde(default)]
    keep_partitions: bool,
    /// Whether the copies get the originals' timestamps. Otherwise they get the current time.
    #[serde(default)]
    keep_timestamps: bool,
}

/// The result of a replay.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct Replayed {
    /// The copies, in the order of the request.
    written: Vec<RecordPlace>,
}

/// The partition and the offset of a record.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct RecordPlace {
    partition: i32,
    /// In a response, -1 if the record was stored but the leader's answer was lost.
    offset: i64,
}

/// The content of a record to write.
pub(super) struct Draft {
    partition: Option<i32>,
    timestamp: Option<i64>,
    key: Option<Bytes>,
    value: Option<Bytes>,
    headers: Vec<(Bytes, Option<Bytes>)>,
}

impl NewRecord {
    /// Returns the bytes of the record, or a sentence that says what is wrong with them.
    pub(super) fn decode(self) -> Result<Draft, String> {
        let header = |header: NewHeader| Ok((header.key.into(), decode(header.value, "value of a header")?));
        Ok(Draft {
            partition: self.partition,
            timestamp: None,
            key: decode(self.key, "key")?,
            value: decode(self.value, "value")?,
            headers: self.headers.into_iter().map(header).collect::<Result<_, String>>()?,
        })
    }
}

fn decode(field: Option<NewField>, what: &str) -> Result<Option<Bytes>, String> {
    let bytes = field.map(|field| match field {
        NewField::Text(text) => Ok(text.into()),
        NewField::Base64(text) => BASE64.decode(text).map(Bytes::from),
    });
    bytes.transpose().map_err(|_| format!("The {what} is not valid Base64."))
}

impl Replay {
    /// Refuses too few or too many records.
    pub(super) fn check(&self) -> Result<(), String> {
        match self.records.len() {
            1..=REPLAY_RECORDS_MAX => Ok(()),
            count => Err(format!("A replay takes 1 to {REPLAY_RECORDS_MAX} records, not {count}.")),
        }
    }
}

impl Draft {
    /// Encodes the JSON in the key and in the value with their schemas. Null stays null.
    pub(super) async fn encode(
        &mut self,
        registry: &Registry,
        schemas: [Option<WritingSchema>; 2],
    ) -> Result<(), ApiError> {
        for ((side, field), schema) in SchemaSide::BOTH.iter().zip([&mut self.key, &mut self.value]).zip(schemas) {
            let Some((json, WritingSchema { subject, version, message, readable, standard })) =
                field.clone().zip(schema)
            else {
                continue;
            };
            if subject.is_empty() {
                return Err(ApiError::invalid(format!("Name the subject of the {}.", side.name())));
            }
            let notation = match (readable, standard) {
                (true, true) => return Err(ApiError::invalid("Choose `readable` or `standard`, not both.")),
                (true, false) => Some(ValueNotation::Readable),
                (false, true) => Some(ValueNotation::Standard),
                (false, false) => None,
            };
            let encoder = registry.encoder(&SchemaChoice::Version(subject, version), message.as_deref()).await?;
            let encoder = encoder.reading(notation);
            let misfit = |why| ApiError::invalid(format!("The {} does not fit its schema: {why}.", side.name()));
            *field = Some(rt::run_blocking(move || encoder.encode(&json)).await.map_err(misfit)?);
        }
        Ok(())
    }

    fn size(&self) -> usize {
        let of_headers = self.headers.iter().flat_map(|(key, value)| [key].into_iter().chain(value));
        self.key.iter().chain(&self.value).chain(of_headers).map(Bytes::len).sum()
    }

    /// Returns the partition in `target`. `keyless` chooses one for a record without a key.
    fn partition_in(&self, target: &TopicReader, keyless: i32) -> Result<i32, ApiError> {
        let count = target.partitions_count().max(1);
        let by_key = || self.key.as_ref().map_or(keyless % count, |key| partition_of_key(key, count));
        let partition = self.partition.unwrap_or_else(by_key);
        target.check_partition(partition).map(|()| partition).map_err(ApiError::invalid)
    }

    fn add_to(&self, batch: &mut BatchBuilder) {
        let headers: Vec<_> = self.headers.iter().map(|(key, value)| (&key[..], value.as_deref())).collect();
        batch.push(self.timestamp.unwrap_or_else(rt::unix_ms), self.key.as_deref(), self.value.as_deref(), &headers);
    }
}

/// Writes one record to an existing topic.
pub(super) async fn produce(client: &Client, topic: &str, draft: Draft) -> Result<RecordPlace, ApiError> {
    let target = TopicReader::open(client, topic, Isolation::default()).await?;
    let partition = draft.partition_in(&target, rt::random_below(i32::MAX as u64) as i32)?;
    let (id, epoch) = client.init_producer_id().await?;
    let mut batch = BatchBuilder::new().producer(id, epoch, 0);
    draft.add_to(&mut batch);
    let offset = client.produce(topic, partition, batch.build(), Acks::All).await?;
    Ok(RecordPlace { partition, offset: offset.unwrap_or(-1) })
}

/// Reads all records of `request` from `topic`, and then writes their copies.
pub(super) async fn replay(client: &Client, topic: &str, request: &Replay) -> Result<Replayed, ApiError> {
    let source = TopicReader::open(client, topic, Isolation::ReadUncommitted).await?;
    let target =
        TopicReader::open(client, request.target_topic.as_deref().unwrap_or(topic), Isolation::default()).await?;
    let places: Vec<_> = request.records.iter().map(|place| (place.partition, place.offset)).collect();
    let mut copies: BTreeMap<i32, Vec<RecordCopy>> = BTreeMap::new();
    for (place, record) in source.records_at(&places).await? {
        let draft = Draft {
            partition: request.keep_partitions.then_some(place.0),
            timestamp: request.keep_timestamps.then_some(record.timestamp),
            headers: record.headers.iter().collect(),
            key: record.key,
            value: record.value,
        };
        copies.entry(draft.partition_in(&target, place.0)?).or_default().push((place, draft));
    }
    let total: usize = copies.values().map(Vec::len).sum();
    let mut written = BTreeMap::new();
    match write_copies(client, &target.topic().name, &copies, &mut written).await {
        Ok(()) => Ok(Replayed { written: places.iter().map(|place| written[place]).collect() }),
        Err(error) if written.is_empty() => Err(error.into()),
        Err(error) => {
            Err(ApiError::conflict(format!("The replay ended after {} of {total} records: {error}.", written.len())))
        }
    }
}

/// The partition and the offset of an original, and the content of its copy.
type RecordCopy = ((i32, i64), Draft);

/// Writes the copies of each partition, and adds to `written` where each was stored.
async fn write_copies(
    client: &Client,
    topic: &str,
    copies: &BTreeMap<i32, Vec<RecordCopy>>,
    written: &mut BTreeMap<(i32, i64), RecordPlace>,
) -> Result<(), ClientError> {
    let (id, epoch) = client.init_producer_id().await?;
    for (&partition, copies) in copies {
        let mut sent = 0;
        while sent < copies.len() {
            let count = batch_len(copies[sent..].iter().map(|(_, draft)| draft.size()));
            let together = &copies[sent..sent + count];
            let mut batch = BatchBuilder::new().producer(id, epoch, sent as i32);
            together.iter().for_each(|(_, draft)| draft.add_to(&mut batch));
            let codec = if batch.body_len() >= COMPRESSED_FROM_BYTES { Codec::Zstd } else { Codec::None };
            let batch = ailurus_rt::run_blocking(move || batch.codec(codec).build()).await;
            let base = client.produce(topic, partition, batch, Acks::All).await?;
            for (index, (original, _)) in (0..).zip(together) {
                written.insert(*original, RecordPlace { partition, offset: base.map_or(-1, |base| base + index) });
            }
            sent += count;
        }
    }
    Ok(())
}

/// Returns how many records of these sizes the next batch takes: at least one.
fn batch_len(sizes: impl Iterator<Item = usize>) -> usize {
    let totals = sizes.scan(0, |total, size| {
        *total += size;
        Some(*total)
    });
    totals.take_while(|total| *total <= BATCH_BYTES_MAX).count().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_record_gets_a_batch_of_its_own() {
        assert_eq!(batch_len([1, 2, BATCH_BYTES_MAX, 3].into_iter()), 2);
        assert_eq!(batch_len([BATCH_BYTES_MAX + 1, 3].into_iter()), 1);
    }

    #[test]
    fn a_tombstone_must_be_asked_for() {
        assert!(serde_json::from_str::<NewRecord>(r#"{"key": {"text": "k"}}"#).is_err());
        assert!(serde_json::from_str::<NewRecord>(r#"{"value": null}"#).is_ok_and(|record| record.value.is_none()));
    }
}
