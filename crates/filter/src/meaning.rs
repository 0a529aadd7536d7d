//! Compares the readable notation of decimals, times, durations and UUIDs by what it means.

use std::cmp::Ordering;

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::temporal::Pieces;
use jiff::{SignedDuration, Span};

use crate::number::DecimalNumber;

/// No time, duration or UUID is longer.
const TEXT_BYTES_MAX: usize = 64;

/// Compares the JSON of a decoded field with a text of the filter, if both are of one kind.
///
/// Unless the field `is_logical`, it may be an ordinary string. Then only the forms count that
/// are the same in both notations: a time with an offset, a number of seconds, and a UUID.
pub(crate) fn compare(json: &str, wanted: &str, is_logical: bool) -> Option<Ordering> {
    let Some(text) = json.strip_prefix('"').and_then(|text| text.strip_suffix('"')) else {
        return is_logical.then_some(DecimalNumber::parse(json)?.compare(&DecimalNumber::parse(wanted)?.into_owned()));
    };
    let has_offset = matches!(text.as_bytes(), [.., b'Z'] | [_, _, _, _, b'-', .., b'+' | b'-', _, _, b':', _, _]);
    let is_evident = has_offset || text.strip_suffix('s').and_then(DecimalNumber::parse).is_some();
    let is_logical = is_logical || is_uuid(text);
    if text.len() > TEXT_BYTES_MAX || !(is_logical || is_evident) {
        return None;
    }
    let by = |parse: fn(&str) -> Option<SignedDuration>| Some(parse(text)?.cmp(&parse(wanted)?));
    by(instant)
        .or_else(|| by(time_of_day))
        .or_else(|| by(duration))
        .or_else(|| (is_logical && text.eq_ignore_ascii_case(wanted)).then_some(Ordering::Equal))
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && text.bytes().all(|it| it == b'-' || it.is_ascii_hexdigit())
}

/// Returns the time since 1970. A date is its midnight, and a time without an offset is in UTC.
fn instant(text: &str) -> Option<SignedDuration> {
    let pieces = Pieces::parse(text).ok()?;
    let offset = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
    let civil = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    Some(civil.duration_since(DateTime::constant(1970, 1, 1, 0, 0, 0, 0)) - SignedDuration::from_secs(offset.into()))
}

fn time_of_day(text: &str) -> Option<SignedDuration> {
    let time: Time = match text.find(':')? {
        1 => format!("0{text}").parse().ok()?,
        2 => text.parse().ok()?,
        _ => return None,
    };
    Some(time.duration_since(Time::midnight()))
}

/// Months and years have the lengths of those from January 1970 on.
fn duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok().or_else(|| text.parse::<Span>().ok()?.to_duration(Date::constant(1970, 1, 1)).ok())
}
