//! Compares the readable notation of decimals, times, durations and UUIDs by what it means.

use std::cmp::Ordering;

use jiff::civil::{DateTime, Time};
use jiff::fmt::temporal::Pieces;
use jiff::{SignedDuration, Span, SpanRelativeTo};

use crate::number::DecimalNumber;

/// No time, duration or UUID is longer.
const TEXT_BYTES_MAX: usize = 64;

/// Compares the JSON of a decoded field with a text of the filter, if both are of one kind.
///
/// Unless the field `is_logical`, it may be an ordinary string. Then only Protobuf's forms count,
/// which are the same in both notations: a time in UTC, and a number of seconds.
pub(crate) fn compare(json: &str, wanted: &str, is_logical: bool) -> Option<Ordering> {
    let Some(text) = json.strip_prefix('"').and_then(|text| text.strip_suffix('"')) else {
        return is_logical.then_some(DecimalNumber::parse(json)?.compare(&DecimalNumber::parse(wanted)?.into_owned()));
    };
    let is_of_protobuf = text.ends_with('Z') || text.strip_suffix('s').and_then(DecimalNumber::parse).is_some();
    if text.len() > TEXT_BYTES_MAX || !(is_logical || is_of_protobuf) {
        return None;
    }
    let by = |parse: fn(&str) -> Option<SignedDuration>| Some(parse(text)?.cmp(&parse(wanted)?));
    by(instant)
        .or_else(|| by(time_of_day))
        .or_else(|| by(duration))
        .or_else(|| (is_logical && text.eq_ignore_ascii_case(wanted)).then_some(Ordering::Equal))
}

/// Returns the time since 1970. A date is its midnight, and a time without an offset is in UTC.
fn instant(text: &str) -> Option<SignedDuration> {
    let pieces = Pieces::parse(text).ok()?;
    let offset = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
    let civil = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    Some(civil.duration_since(DateTime::constant(1970, 1, 1, 0, 0, 0, 0)) - SignedDuration::from_secs(offset.into()))
}

fn time_of_day(text: &str) -> Option<SignedDuration> {
    let time: Time = text.parse().ok().filter(|_| text.as_bytes().get(2) == Some(&b':'))?;
    Some(time.duration_since(Time::midnight()))
}

fn duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok().or_else(|| text.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok())
}
