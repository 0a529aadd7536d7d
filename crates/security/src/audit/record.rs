//! The text of records: the fields of an event, with its times, its count and an id.

use jiff::Timestamp;

use super::category::Category;
use super::event::JsonFields;

/// One record of the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRecord {
    /// The category of its events.
    pub category: Category,
    /// A JSON object in one line.
    pub json: Vec<u8>,
}

/// Equal events that no record has reported yet.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Occurrences {
    pub(super) count: u64,
    first_unix_ms: i64,
    last_unix_ms: i64,
}

impl Occurrences {
    pub(super) fn add(&mut self, unix_ms: i64) {
        if self.count == 0 {
            self.first_unix_ms = unix_ms;
        }
        self.count += 1;
        self.last_unix_ms = unix_ms;
    }
}

/// Numbers the records that one shard writes during one run of a broker. Readers recognize
/// duplicates and gaps by these numbers.
#[derive(Clone, Debug)]
pub struct Stream {
    broker: i32,
    run: u64,
    shard: u16,
    next: u64,
}

impl Stream {
    /// Creates the stream of a shard. `run` is a random number of the process.
    pub fn new(broker: i32, run: u64, shard: u16) -> Stream {
        Stream { broker, run, shard, next: 0 }
    }

    /// Returns the next record. `fields` are members of an object, each with a comma before it.
    pub(super) fn record(&mut self, category: Category, fields: &[u8], seen: Occurrences) -> AuditRecord {
        let mut json = format!("{{\"time\":\"{}\"", time(seen.first_unix_ms)).into_bytes();
        json.extend_from_slice(fields);
        JsonFields(&mut json)
            .value("count", &seen.count)
            .value("last_time", &time(seen.last_unix_ms))
            .value("broker", &self.broker)
            .value("id", &format_args!("{:016x}-{}-{}", self.run, self.shard, self.next));
        json.push(b'}');
        self.next += 1;
        AuditRecord { category, json }
    }
}

/// Returns a time in the format of RFC 3339. It always has three decimals, so that the texts sort.
fn time(unix_ms: i64) -> String {
    format!("{:.3}", Timestamp::from_millisecond(unix_ms).unwrap_or(Timestamp::MAX))
}
