//! The request and the response of a search.

use std::sync::Arc;
use std::time::Duration;

use ailurus_client::Isolation;
use ailurus_filter::Filter;
use ailurus_registry_client::FieldFormat;
use serde::{Deserialize, Serialize};

use super::cursor::SearchCursor;
use super::decoding::formats_of;
use super::shown::{ShownExtent, ShownRecord};

const LIMIT_DEFAULT: usize = 50;
/// Records in one response.
const LIMIT_MAX: usize = 500;
/// The wait and the scan after it must end within the time limit of a request.
const WAIT_MS_MAX: u64 = 10_000;

/// A search for records. Partitions are merged by timestamp; each keeps the order of its offsets.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct RecordSearch {
    #[serde(default)]
    start: SearchStart,
    /// The first offset in each partition. Required with `start: offset`.
    #[cfg_attr(test, schema(minimum = 0))]
    offset: Option<i64>,
    /// The first time, in milliseconds since 1970. Required with `start: time`.
    #[cfg_attr(test, schema(minimum = 0))]
    timestamp_ms: Option<i64>,
    /// The partitions to search. All, if absent or empty.
    partitions: Option<Vec<i32>>,
    /// A condition in the language of `ailurus consume --filter`. Without it, all records match.
    filter: Option<String>,
    /// The largest number of records to return; 50 by default.
    #[cfg_attr(test, schema(minimum = 1, maximum = 500))]
    limit: Option<usize>,
    #[serde(default)]
    isolation: SearchIsolation,
    /// Whether to return all bytes. Otherwise keys and values are cut at 4096 bytes.
    #[serde(default)]
    whole: bool,
    /// Whether keys and values that name a schema are decoded. The filter then sees their JSON.
    #[serde(default)]
    decode: bool,
    /// Decodes all keys in a format of `ailurus consume --key-as`, such as `long` or `msgpack`.
    key_as: Option<String>,
    /// Decodes all values in a format of `ailurus consume --value-as`.
    value_as: Option<String>,
    /// Makes the search follow new records, and wait this long for a match. Not with `newest`.
    #[cfg_attr(test, schema(minimum = 0, maximum = 10000))]
    wait_ms: Option<u64>,
    /// The cursor of the previous response.
    cursor: Option<String>,
}

/// The way in which one record is read.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct RecordReading {
    /// Whether a key or a value that names a schema is decoded.
    #[serde(default)]
    decode: bool,
    /// Decodes the key in a format of `ailurus consume --key-as`, such as `long` or `msgpack`.
    key_as: Option<String>,
    /// Decodes the value in a format of `ailurus consume --value-as`.
    value_as: Option<String>,
}

impl RecordReading {
    /// Returns the formats of the key and the value, or a sentence that says what is wrong.
    pub(super) fn formats(&self) -> Result<Option<[FieldFormat; 2]>, String> {
        formats_of(self.decode, [self.key_as.as_deref(), self.value_as.as_deref()])
    }
}

/// Where a search starts. From `newest` it reads backwards; from all others it reads forwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum SearchStart {
    #[default]
    Newest,
    Oldest,
    Offset,
    Time,
    End,
}

/// `read_committed` hides aborted transactions, and ends before the first open transaction.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum SearchIsolation {
    #[default]
    ReadCommitted,
    ReadUncommitted,
}

/// The next matches of a search.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct RecordSearchPage {
    pub(super) records: Vec<ShownRecord>,
    pub(super) outcome: SearchOutcome,
    /// Continues the search when it is sent with the same request.
    pub(super) cursor: String,
    pub(super) progress: SearchProgress,
    /// Sentences about records that the search could not read.
    pub(super) notes: Vec<String>,
}

/// Why a request has ended: the response is full (`limit`), its time is up (`budget`), all records
/// were read (`end`), or only partitions that cannot be read at present are left (`unavailable`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(super) enum SearchOutcome {
    Limit,
    Budget,
    End,
    Unavailable,
}

/// The progress of a search.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct SearchProgress {
    /// Records that this request has compared with the filter.
    pub(super) scanned_records: u64,
    /// The size of their keys and values.
    pub(super) scanned_bytes: u64,
    /// Offsets that the whole search covers.
    pub(super) offsets_total: u64,
    /// Offsets that later requests have to read.
    pub(super) offsets_left: u64,
}

/// The first record of a search in each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartPoint {
    Newest,
    Offset(i64),
    Time(i64),
    End,
}

/// A valid search.
pub(super) struct SearchQuery {
    pub(super) start: StartPoint,
    /// Sorted and without duplicates. Empty for all partitions.
    pub(super) partitions: Vec<i32>,
    pub(super) filter: Option<Arc<Filter>>,
    pub(super) limit: usize,
    pub(super) isolation: Isolation,
    pub(super) extent: ShownExtent,
    /// The formats of keys and of values, if they are decoded.
    pub(super) formats: Option<[FieldFormat; 2]>,
    pub(super) wait: Option<Duration>,
    pub(super) cursor: Option<SearchCursor>,
}

impl RecordSearch {
    /// Returns the search, or a sentence that says what is wrong with it.
    pub(super) fn check(self) -> Result<SearchQuery, String> {
        let start = self.checked_start()?;
        let limit = self.limit.unwrap_or(LIMIT_DEFAULT);
        if !(1..=LIMIT_MAX).contains(&limit) {
            return Err(format!("The limit must be between 1 and {LIMIT_MAX}."));
        }
        match self.wait_ms {
            Some(_) if start == StartPoint::Newest => return Err("To wait for new records, use `start: end`.".into()),
            Some(wait) if wait > WAIT_MS_MAX => return Err(format!("`wait_ms` must be at most {WAIT_MS_MAX}.")),
            _ => {}
        }
        let filter = self.filter.as_deref().filter(|text| !text.trim().is_empty());
        let filter = filter.map(Filter::parse).transpose().map_err(|error| format!("The filter is wrong {error}."))?;
        let of_this_search = |cursor: &SearchCursor| cursor.is_backwards == (start == StartPoint::Newest);
        let decode =
            |text| SearchCursor::decode(text).filter(of_this_search).ok_or("The cursor is not from this search.");
        let cursor = self.cursor.as_deref().map(decode).transpose()?;
        let mut partitions = self.partitions.unwrap_or_default();
        partitions.sort_unstable();
        partitions.dedup();
        let isolation = match self.isolation {
            SearchIsolation::ReadCommitted => Isolation::ReadCommitted,
            SearchIsolation::ReadUncommitted => Isolation::ReadUncommitted,
        };
        let extent = if self.whole { ShownExtent::Whole } else { ShownExtent::Listed };
        let wait = self.wait_ms.map(Duration::from_millis);
        let formats = formats_of(self.decode, [self.key_as.as_deref(), self.value_as.as_deref()])?;
        let filter = filter.map(Arc::new);
        Ok(SearchQuery { start, partitions, filter, limit, isolation, extent, formats, wait, cursor })
    }

    fn checked_start(&self) -> Result<StartPoint, &'static str> {
        match (self.start, self.offset, self.timestamp_ms) {
            (SearchStart::Newest, None, None) => Ok(StartPoint::Newest),
            (SearchStart::Oldest, None, None) => Ok(StartPoint::Offset(0)),
            (SearchStart::End, None, None) => Ok(StartPoint::End),
            (SearchStart::Offset, Some(offset @ 0..), None) => Ok(StartPoint::Offset(offset)),
            (SearchStart::Time, None, Some(time @ 0..)) => Ok(StartPoint::Time(time)),
            (SearchStart::Offset, _, None) => Err("`start: offset` needs an `offset` of 0 or more."),
            (SearchStart::Time, None, _) => Err("`start: time` needs a `timestamp_ms` of 0 or more."),
            _ => Err("`offset` belongs to `start: offset`, and `timestamp_ms` to `start: time`."),
        }
    }
}
