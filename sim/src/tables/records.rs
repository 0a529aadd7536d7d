//! The records that producers write, and the row that each one must become.
//!
//! A header names the kind of the value and the number from which its fields follow. The checks
//! therefore need no decoder.

use std::collections::BTreeMap;

use ailurus_record::{BatchBuilder, Record};
use ailurus_rt as rt;
use serde_json::{Value, json};
use sim_server::table::text_of;

use super::plan::TablePlan;
use crate::actor::any;

/// The id of the schema that is registered after its first records, which are rejected until then.
pub(super) const LATE_SCHEMA: u8 = 4;
/// The kind of a value that never decodes.
const GARBAGE: u8 = 0;
/// The kind of a null value.
const TOMBSTONE: u8 = 5;
/// The kinds of values by their frequency. The numbers from 1 to 4 are the ids of schemas.
const KINDS: [u8; 12] = [1, 1, 1, 1, 2, 2, 3, 3, LATE_SCHEMA, GARBAGE, TOMBSTONE, TOMBSTONE];
/// The number of keys. Some are replaced within a file, and others only after many merges.
const KEYS: u64 = 24;
const DAY_MS: i64 = 86_400_000;

/// Records by their partitions and offsets.
pub(super) type TopicRecords = BTreeMap<(i64, i64), Record>;

/// Returns an Avro schema. Each one replaces the last field, and all but the first widen `id`.
pub(super) fn schema(id: u8) -> String {
    let field = |name: &str, kind: Value| json!({"name": name, "type": kind});
    let record = |name: &str, fields: &[Value]| json!({"type": "record", "name": name, "fields": fields});
    let last = match id {
        1 => field("note", json!("string")),
        2 => field("address", record("Address", &[field("city", json!("string"))])),
        3 => field("Score", json!("long")),
        _ => field("extra", json!("long")),
    };
    let number = field("id", json!(if id == 1 { "int" } else { "long" }));
    record("Event", &[number, field("Region", json!("string")), last]).to_string()
}

/// Returns a batch of random records. The later kinds appear as the count of `written` ones grows.
pub(super) fn draw_batch(topic: &TablePlan, written: usize) -> BatchBuilder {
    let mut builder = BatchBuilder::new();
    for _ in 0..*any(&[1, 2, 5]) {
        let (kind, number) = (*any(&KINDS[..KINDS.len().min(4 + written / 4)]), rt::random_below(64) as u8);
        let key = format!("k{}", rt::random_below(KEYS).min(rt::random_below(KEYS)));
        let key = (topic.is_compacted() || rt::random_below(8) > 0).then_some(key.as_bytes());
        let timestamp = rt::unix_ms() - *any(&[0, 0, DAY_MS]);
        builder.push(timestamp, key, encode(kind, number).as_deref(), &[(&b"origin"[..], Some(&[kind, number][..]))]);
    }
    builder
}

/// Avro writes a number or a length below 64 as one byte with twice its value.
fn encode(kind: u8, number: u8) -> Option<Vec<u8>> {
    let start = |id| [0, 0, 0, 0, id, 2 * number, 2, region(number)];
    match kind {
        TOMBSTONE => None,
        GARBAGE if number.is_multiple_of(2) => Some(b"no frame".to_vec()),
        GARBAGE => Some(start(1).to_vec()),
        1 | 2 => Some([&start(kind)[..], &[2, number]].concat()),
        _ => Some([&start(kind)[..], &[2 * number]].concat()),
    }
}

fn region(number: u8) -> u8 {
    b'a' + number % 2
}

/// Returns the kind of a record's value, and its number.
fn origin(record: &Record) -> (u8, u8) {
    let header = record.headers.iter().find_map(|(_, value)| value).expect("each record has a header");
    (header[0], header[1])
}

/// Returns whether the record can never become a row of the main table.
pub(super) fn is_garbage(topic: &TablePlan, record: &Record) -> bool {
    topic.has_schema && origin(record).0 == GARBAGE
}

/// Returns whether the record may be in the table of rejected records at some time.
pub(super) fn may_be_rejected(topic: &TablePlan, record: &Record) -> bool {
    topic.has_schema && [GARBAGE, LATE_SCHEMA].contains(&origin(record).0)
}

/// Returns the row of a record, with names in lower case, and without its position and a reason.
pub(super) fn row_of(topic: &TablePlan, record: &Record, is_rejected: bool) -> Value {
    let (kind, number) = origin(record);
    let mut row = match kind {
        _ if is_rejected || !topic.has_schema => json!({"value": record.value.as_deref().map(text_of)}),
        GARBAGE | TOMBSTONE => json!({}),
        _ => json!({
            "id": number,
            "region": text_of(&[region(number)]),
            "note": (kind == 1).then(|| text_of(&[number])),
            "address": (kind == 2).then(|| json!({"city": text_of(&[number])})),
            "score": (kind == 3).then_some(number),
            "extra": (kind == LATE_SCHEMA).then_some(number),
        }),
    };
    row["timestamp"] = json!(record.timestamp * 1000);
    row["key"] = json!(record.key.as_deref().map(text_of));
    row["headers"] = json!([{"key": "origin", "value": text_of(&[kind, number])}]);
    row["tombstone"] = json!((!is_rejected).then_some(kind == TOMBSTONE));
    row
}
