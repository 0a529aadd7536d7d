//! Writes records as JSON, without I/O.

use std::collections::BTreeMap;
use std::io::Write;

use ailurus_client::TopicPartition;
use ailurus_record::Record;
use ailurus_registry_client::SchemaSide;
use ailurus_schema::{JsonStyle, Schema, SchemaKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;

use super::decode::{PartitionBatches, PartitionRecords, UnreadableRecords};
use crate::error::RestError;
use crate::proxy::format::EmbeddedFormat;

/// The schemas that were loaded for the topics of a page, or the reasons why they were not.
pub(super) type PageSchemas = Vec<((String, SchemaKey), Result<Schema, RestError>)>;

/// The next offset of each partition of one topic.
pub(super) type TopicCursor = BTreeMap<i32, i64>;

/// The layout of a page.
pub(in crate::proxy) enum PageStyle {
    /// The list of Confluent's v2 API. It ends before a record that does not have the format.
    Confluent,
    /// An object whose list `records` has timestamps and headers. The caller closes the object. A
    /// record that does not have the format is written in base64, with the reason.
    Detailed,
    /// One server-sent event for each detailed record. The event ids continue this cursor.
    Events(TopicCursor),
}

/// The text of a response, and the progress that it stands for.
pub(in crate::proxy) struct RecordPage {
    pub(in crate::proxy) text: Vec<u8>,
    /// For each partition that had batches: the written offsets, and the one at which to continue.
    pub(in crate::proxy) progress: BTreeMap<TopicPartition, (Vec<i64>, i64)>,
    /// For a share group: the offsets that were passed over although they may have records.
    pub(in crate::proxy) unreadable: Vec<UnreadableRecords>,
}

impl RecordPage {
    pub(in crate::proxy) fn is_empty(&self) -> bool {
        self.progress.values().all(|(offsets, _)| offsets.is_empty())
    }
}

/// The reason why a record is not written as it was asked for.
enum RenderRefusal {
    /// The record belongs in the next page, because this page is full or lacks its schema.
    Later,
    Unfit(RestError),
}

/// Writes one page.
pub(super) struct PageWriter {
    formats: [EmbeddedFormat; 2],
    json_style: JsonStyle,
    style: PageStyle,
    schemas: PageSchemas,
    text: Vec<u8>,
    /// The size of the text after which no further record is added.
    text_bytes_max: usize,
    count: usize,
}

impl PageWriter {
    pub(super) fn new(
        formats: [EmbeddedFormat; 2],
        json_style: JsonStyle,
        style: PageStyle,
        schemas: PageSchemas,
        text_bytes_max: usize,
    ) -> Self {
        let text = match style {
            PageStyle::Confluent => "[",
            PageStyle::Detailed => r#"{"records":["#,
            PageStyle::Events(_) => "",
        };
        PageWriter { formats, json_style, style, schemas, text: text.into(), text_bytes_max, count: 0 }
    }

    /// # Errors
    /// There is no record before one that cannot be written.
    pub(super) fn write(mut self, partitions: Vec<PartitionRecords>) -> Result<RecordPage, RestError> {
        let (mut progress, mut first_failure, mut unreadable) = (BTreeMap::new(), None, Vec::new());
        for PartitionRecords { source, records, mut next, mut failure, unreadable: passed } in partitions {
            unreadable.extend(passed);
            let mut offsets = Vec::new();
            for record in &records {
                if let Err(refusal) = self.add(&source, record) {
                    next = record.offset.0;
                    failure = if let RenderRefusal::Unfit(error) = refusal { Some(error) } else { None };
                    break;
                }
                offsets.push(record.offset.0);
            }
            first_failure = first_failure.or(failure);
            progress.insert(source.partition, (offsets, next));
        }
        if !matches!(self.style, PageStyle::Events(_)) {
            self.text.push(b']');
        }
        first_failure.filter(|_| self.count == 0).map_or(Ok(RecordPage { text: self.text, progress, unreadable }), Err)
    }

    /// Adds a record, or leaves the text as it is.
    fn add(&mut self, source: &PartitionBatches, record: &Record) -> Result<(), RenderRefusal> {
        if self.text.len() >= self.text_bytes_max {
            return Err(RenderRefusal::Later);
        }
        let (start, (topic, partition), offset) = (self.text.len(), &source.partition, record.offset.0);
        match self.style {
            PageStyle::Events(_) => self.put(format_args!("data: ")),
            _ if self.count > 0 => self.text.push(b','),
            _ => {}
        }
        // The name of a topic that exists needs no escapes.
        self.put(format_args!(r#"{{"topic":"{topic}","partition":{partition},"offset":{offset}"#));
        if let Err(refusal) = self.put_fields(source, record) {
            self.text.truncate(start);
            return Err(refusal);
        }
        if !matches!(self.style, PageStyle::Confluent) {
            self.put_details(source, record);
        }
        self.text.push(b'}');
        if let PageStyle::Events(cursor) = &mut self.style {
            cursor.insert(*partition, offset + 1);
            let id = show_cursor(cursor);
            self.put(format_args!("\nid: {id}\n\n"));
        }
        self.count += 1;
        Ok(())
    }

    fn put_fields(&mut self, source: &PartitionBatches, record: &Record) -> Result<(), RenderRefusal> {
        for (place, (side, bytes)) in SchemaSide::BOTH.iter().zip([&record.key, &record.value]).enumerate() {
            self.put(format_args!(r#","{}":"#, side.name()));
            let Some(bytes) = bytes else {
                self.put(format_args!("null"));
                continue;
            };
            match self.put_field(&source.partition.0, record, *side, bytes, self.formats[place]) {
                Err(RenderRefusal::Unfit(error)) if matches!(self.style, PageStyle::Confluent) => {
                    let ((topic, partition), offset, side) = (&source.partition, record.offset.0, side.name());
                    let message =
                        format!("the {side} at offset {offset} of {topic} partition {partition}: {}", error.message);
                    return Err(RenderRefusal::Unfit(RestError { message, ..error }));
                }
                Err(RenderRefusal::Unfit(error)) => {
                    self.put_base64(bytes);
                    self.put(format_args!(r#","{}_error":"#, side.name()));
                    self.put_string(&error.message);
                }
                other => other?,
            }
        }
        Ok(())
    }

    /// Writes a key or a value, or nothing.
    fn put_field(
        &mut self,
        topic: &str,
        record: &Record,
        side: SchemaSide,
        bytes: &[u8],
        format: EmbeddedFormat,
    ) -> Result<(), RenderRefusal> {
        let unfit = |why: &dyn std::fmt::Display| {
            RenderRefusal::Unfit(RestError::new(
                42207,
                format_args!("it does not have the format {}: {why}", format.name()),
            ))
        };
        match format {
            EmbeddedFormat::Binary => self.put_base64(bytes),
            EmbeddedFormat::Text => self.put_string(str::from_utf8(bytes).map_err(|error| unfit(&error))?),
            EmbeddedFormat::Json => {
                self.put_json(serde_json::from_slice::<&RawValue>(bytes).map_err(|error| unfit(&error))?.get());
            }
            EmbeddedFormat::Avro | EmbeddedFormat::JsonSchema | EmbeddedFormat::Protobuf => {
                let (key, payload) = side.split(record).ok_or_else(|| unfit(&"it names no schema"))?;
                let found = self.schemas.iter().find(|(known, _)| known.1 == key && known.0 == topic);
                let (_, schema) = found.ok_or(RenderRefusal::Later)?;
                let schema = schema.as_ref().map_err(|error| RenderRefusal::Unfit(error.clone()))?;
                self.put_json(&schema.decode(&payload, self.json_style).map_err(|error| unfit(&error))?);
            }
        }
        Ok(())
    }

    fn put_details(&mut self, source: &PartitionBatches, record: &Record) {
        if let Some(count) = source.delivery_count(record.offset.0) {
            self.put(format_args!(r#","delivery_count":{count}"#));
        }
        self.put(format_args!(r#","timestamp":{},"headers":["#, record.timestamp));
        for (place, (name, value)) in record.headers.iter().enumerate() {
            self.put(format_args!(r#"{}{{"name":"#, if place > 0 { "," } else { "" }));
            self.put_string(&String::from_utf8_lossy(&name));
            self.put(format_args!(r#","value":"#));
            match value {
                Some(value) => self.put_base64(&value),
                None => self.put(format_args!("null")),
            }
            self.text.push(b'}');
        }
        self.text.push(b']');
    }

    fn put(&mut self, text: std::fmt::Arguments<'_>) {
        self.text.write_fmt(text).expect("a vector grows");
    }

    fn put_string(&mut self, text: &str) {
        serde_json::to_writer(&mut self.text, text).expect("a vector grows");
    }

    /// Writes valid JSON on one line. Its line breaks are outside of strings, and would end an
    /// event.
    fn put_json(&mut self, json: &str) {
        self.text.extend(json.bytes().map(|byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte }));
    }

    fn put_base64(&mut self, bytes: &[u8]) {
        let start = self.text.len() + 1;
        self.text.resize(start + bytes.len().div_ceil(3) * 4 + 1, b'"');
        STANDARD.encode_slice(bytes, &mut self.text[start..]).expect("there is room for the text");
    }
}

/// Returns a cursor as `PARTITION:OFFSET,...`.
pub(super) fn show_cursor(cursor: &TopicCursor) -> String {
    cursor.iter().map(|(partition, offset)| format!("{partition}:{offset}")).collect::<Vec<_>>().join(",")
}

pub(super) fn parse_cursor(text: &str) -> Option<TopicCursor> {
    let position = |pair: &str| {
        let (partition, offset) = pair.split_once(':')?;
        Some((partition.parse().ok()?, offset.parse().ok().filter(|offset| *offset >= 0)?))
    };
    text.split(',').map(position).collect()
}

#[cfg(test)]
mod tests {
    use ailurus_model::Offset;
    use bytes::Bytes;

    use super::*;

    fn written(style: PageStyle, values: &[&'static str]) -> Result<(String, i64), i32> {
        let record = |(offset, value): (i64, &&'static str)| {
            let (offset, value) = (Offset(offset), Some(Bytes::from(*value)));
            Record { offset, timestamp: 9, key: None, value, headers: Default::default() }
        };
        let partition = ("t".to_owned(), 1);
        let source = PartitionBatches { partition, from: 0, end: 9, batches: Default::default(), acquired: None };
        let records = PartitionRecords {
            source,
            records: (0..).zip(values).map(record).collect(),
            next: 9,
            failure: None,
            unreadable: vec![],
        };
        let page =
            PageWriter::new([EmbeddedFormat::Json; 2], JsonStyle::Tagged, style, Vec::new(), 1000).write(vec![records]);
        let page = page.map_err(|error| error.code)?;
        Ok((String::from_utf8(page.text).unwrap(), page.progress.values().next().unwrap().1))
    }

    #[test]
    fn a_consumer_stops_before_a_record_of_another_format() {
        let first = r#"[{"topic":"t","partition":1,"offset":0,"key":null,"value":7}]"#;
        assert_eq!(written(PageStyle::Confluent, &["7", "7]}", "8"]), Ok((first.to_owned(), 1)));
        assert_eq!(written(PageStyle::Confluent, &["", "8"]), Err(42207));
    }

    #[test]
    fn no_value_can_end_its_event() {
        let (text, next) = written(PageStyle::Events([(0, 5)].into()), &["[1,\r\n\n2]", "\n\nid: x"]).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!((lines.len(), lines[1], lines[4], next), (6, "id: 0:5,1:1", "id: 0:5,1:2", 9));
        assert!(
            lines[0].contains(r#""value":[1,   2]"#) && lines[3].contains(r#""value":"CgppZDogeA==","value_error":"#)
        );
        assert_eq!(parse_cursor("0:5,1:2"), Some([(0, 5), (1, 2)].into()));
        assert!(["0", "0:-1", "0:1,"].iter().all(|text| parse_cursor(text).is_none()));
    }
}
