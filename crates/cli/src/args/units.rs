//! Durations, times and sizes: parsing of user input, and formatting for reports.
//!
//! Times are shown in UTC, so a time without a zone is read as UTC too. Kafka's own tools do the
//! same. Ambiguous input is refused with an example of the correct form.

use std::time::Duration;

pub(crate) use ailurus_base::text::show_bytes;

/// Parses `250ms`, `90s`, `15m`, `2h` or `7d`. The unit is required, because Kafka's tools read a
/// plain number as milliseconds and most others as seconds.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let milliseconds = match unit.trim() {
        "ms" => 1,
        "s" => 1000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        "" if !number.is_empty() => return Err(format!("unit missing: write {number}s or {number}ms")),
        _ => return Err(format!("`{text}` is not a duration: write for example 500ms, 90s, 15m, 2h or 7d")),
    };
    let too_long = || format!("`{text}` is too long");
    let number: u64 = match number {
        "" => return Err(format!("`{text}` is not a duration: write for example 500ms, 90s, 15m, 2h or 7d")),
        number => number.parse().map_err(|_| too_long())?,
    };
    let total = number.checked_mul(milliseconds).filter(|total| i64::try_from(*total).is_ok());
    total.map(Duration::from_millis).ok_or_else(too_long)
}

/// Parses a time limit. It is a duration with a unit in either case, or a number of seconds.
pub(crate) fn parse_timeout(text: &str) -> Result<Duration, String> {
    let is_plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    parse_duration(&if is_plain { format!("{text}s") } else { text.to_ascii_lowercase() })
}

/// Parses a point in time and returns it in milliseconds since 1970.
///
/// Accepts RFC 3339 (`2026-01-31T12:00:00Z`, `2026-01-31 12:00+01:00`), a date with or without a
/// time in UTC (`2026-01-31T12:00`, `2026-01-31`), `-15m` for 15 minutes before `now`, and the Unix
/// time in seconds (up to 10 digits), milliseconds, microseconds (16) or nanoseconds (19).
pub(crate) fn parse_time(text: &str, now: i64) -> Result<i64, String> {
    if let Some(ago) = text.strip_prefix('-') {
        if ago.ends_with('M') {
            return Err(format!("`{text}` could be minutes or months: write m for minutes, or d for days"));
        }
        // No record is older than 1970, and brokers give negative times other meanings.
        return Ok(now.saturating_sub(parse_timeout(ago)?.as_millis() as i64).max(0));
    }
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        return parse_unix_time(text);
    }
    let with_zone = text.parse::<jiff::Timestamp>().ok();
    let time = with_zone.or_else(|| parse_in_utc(text)).map(jiff::Timestamp::as_millisecond);
    time.ok_or_else(|| {
        format!("`{text}` is not a time: write 2026-01-31T12:00:00Z, 2026-01-31, or -15m for 15 minutes ago")
    })
}

/// Parses a Unix time. Numbers that look like dates are refused, because `2026` and `20260131`
/// would be times in 1970.
fn parse_unix_time(digits: &str) -> Result<i64, String> {
    let is_like_date = matches!(digits.len(), 4 | 6 | 8 | 12) && ["19", "20"].contains(&&digits[..2]);
    match digits.parse::<i64>().ok().filter(|_| !is_like_date) {
        Some(seconds) if digits.len() <= 10 => Ok(seconds * 1000),
        Some(milliseconds) if digits.len() <= 13 => Ok(milliseconds),
        Some(microseconds) if digits.len() == 16 => Ok(microseconds / 1000),
        Some(nanoseconds) if digits.len() == 19 => Ok(nanoseconds / 1_000_000),
        _ => Err(format!(
            "`{digits}` is not a time: Unix time has 10 digits in seconds or 13 in milliseconds; write a date as 2026-01-31"
        )),
    }
}

/// Returns the time in milliseconds that `number` is as Unix time in any unit, if that is between
/// September 2001 and a year after `now`.
pub(crate) fn as_unix_time(number: i64, now: i64) -> Option<i64> {
    let usual = 1_000_000_000_001..now.saturating_add(366 * 86_400_000);
    parse_unix_time(&number.to_string()).ok().filter(|time| usual.contains(time))
}

/// Returns whether a number looks like a date without separators, or like a Unix time of these
/// months that has lost or gained digits.
pub(crate) fn is_garbled_time(number: i64, now: i64) -> bool {
    let digits = number.to_string();
    let is_date = matches!(digits.len(), 8 | 12 | 14) && digits.starts_with("20");
    (is_date && digits[..8].parse::<jiff::civil::Date>().is_ok())
        || (digits.len() >= 9 && now.to_string().starts_with(&digits[..2]))
}

/// Parses a date, or a date and a time, without a zone.
fn parse_in_utc(text: &str) -> Option<jiff::Timestamp> {
    // jiff ignores a zone after a civil time. Text with a zone that is not a valid timestamp must
    // be refused, not read without its zone.
    let is_bare = text.bytes().all(|b| b.is_ascii_digit() || b"-:.Tt ".contains(&b)) && text.matches('-').count() == 2;
    let civil = text.parse::<jiff::civil::DateTime>().ok().filter(|_| is_bare)?;
    jiff::tz::Offset::UTC.to_timestamp(civil).ok()
}

/// Formats a time as `2026-01-31T12:00:00.123Z`, or as the plain number if it is outside the
/// calendar's range.
pub(crate) fn show_time(unix_ms: i64) -> String {
    match jiff::Timestamp::from_millisecond(unix_ms) {
        Ok(time) => format!("{time:.3}"),
        Err(_) => unix_ms.to_string(),
    }
}

/// Formats a time as `2026-01-31T12:00:00Z (UTC, 2 hours ago)`. The distance from `now` makes a
/// wrong time zone obvious.
pub(crate) fn show_time_beside(unix_ms: i64, now: i64) -> String {
    let time = jiff::Timestamp::from_millisecond(unix_ms).map_or_else(|_| unix_ms.to_string(), |time| time.to_string());
    let distance = show_seconds(now.abs_diff(unix_ms) / 1000);
    match unix_ms > now {
        true => format!("{time} (UTC, in {distance})"),
        false => format!("{time} (UTC, {distance} ago)"),
    }
}

/// Formats a length of time in milliseconds, rounded down: `7 ms`, `86 seconds`, `7 days`.
pub(crate) fn show_span(ms: i64) -> String {
    if ms < 1000 { format!("{ms} ms") } else { show_seconds(ms.unsigned_abs() / 1000) }
}

fn show_seconds(seconds: u64) -> String {
    let (count, unit) = match seconds {
        0..120 => (seconds, "second"),
        120..7200 => (seconds / 60, "minute"),
        7200..172_800 => (seconds / 3600, "hour"),
        _ => (seconds / 86_400, "day"),
    };
    counted(count as i64, unit)
}

/// Formats a count: `1 record`, `2 records`.
pub(crate) fn counted(count: i64, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}

/// Formats a time in milliseconds in a unit that suits it, rounded down.
pub(crate) fn show_age(ms: i64) -> String {
    match ms / 1000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

/// Formats ids as `1,2,3`.
pub(crate) fn show_ids(ids: &[impl ToString]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        let cases = [("250ms", 250), ("90s", 90_000), ("15m", 900_000), ("2 h", 7_200_000), ("7d", 604_800_000)];
        for (text, ms) in cases {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        assert_eq!(parse_duration("90").unwrap_err(), "unit missing: write 90s or 90ms");
        for bad in ["", "s", "3 weeks", "7M", "1.5h", "-1s", "99999999999999999999s", "999999999999999d"] {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_time_limit_without_a_unit_is_in_seconds() {
        for (text, ms) in [("5", 5000), ("5S", 5000), ("500MS", 500), ("2M", 120_000), ("2m", 120_000)] {
            assert_eq!(parse_timeout(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        assert!(["", "-1", "1.5", "99999999999999999999"].iter().all(|bad| parse_timeout(bad).is_err()));
    }

    const NOW: i64 = 1_700_000_100_000;

    #[test]
    fn times() {
        let cases = [
            ("1700000000000", 1_700_000_000_000),
            ("1700000000", 1_700_000_000_000),
            ("1700000000000999", 1_700_000_000_000),
            ("1700000000000999999", 1_700_000_000_000),
            ("2023-11-14T22:13:20Z", 1_700_000_000_000),
            ("2023-11-14 22:13:20.5Z", 1_700_000_000_500),
            ("2023-11-14T23:13:20+01:00", 1_700_000_000_000),
            ("2023-11-14T22:13:20", 1_700_000_000_000),
            ("2023-11-14 22:13:20.250", 1_700_000_000_250),
            ("2023-11-14T22:13", 1_699_999_980_000),
            ("2023-11-14", 1_699_920_000_000),
            ("-100s", 1_700_000_000_000),
            ("-100", 1_700_000_000_000),
            ("-100S", 1_700_000_000_000),
            ("-36500d", 0),
            ("0", 0),
            ("999999999", 999_999_999_000),
            ("999999999999", 999_999_999_999),
        ];
        for (text, ms) in cases {
            assert_eq!(parse_time(text, NOW), Ok(ms), "{text}");
        }
        assert_eq!(show_time(1_700_000_000_123), "2023-11-14T22:13:20.123Z");
        assert_eq!(show_time(i64::MAX), i64::MAX.to_string());
    }

    #[test]
    fn numbers_that_are_times_are_recognized() {
        for (number, is_time, is_garbled) in [
            (1_600_000_000, true, false),
            (1_600_000_000_000, true, false),
            (1_600_000_000_000_000, true, false),
            (1_600_000_000_000_000_000, true, false),
            (170_000_000, false, true),
            (17_000_000_000, false, true),
            (20_231_114, false, true),
            (20_231_114_221_320, false, true),
            (20_000_000, false, false),
            (1_000_000_000, false, false),
            (2_147_483_647, false, false),
            (999_999_999_999, false, false),
            (i64::MAX, false, false),
            (0, false, false),
        ] {
            assert_eq!(as_unix_time(number, NOW), is_time.then_some(1_600_000_000_000), "{number}");
            assert_eq!(is_garbled_time(number, NOW), is_garbled, "{number}");
        }
    }

    #[test]
    fn ambiguous_times_are_refused() {
        let cases = [
            ("yesterday", "is not a time"),
            ("", "is not a time"),
            ("12:50", "is not a time"),
            ("2023", "13 in milliseconds"),
            ("20231114", "write a date as"),
            ("2023-11-14T22:13:20+99:00", "is not a time"),
            ("2023-11-14T22:13:20[Europe/Berlin]", "is not a time"),
            ("2023-11-14T22:13:20 CET", "is not a time"),
            ("2023-11-14T25:00", "is not a time"),
            ("2023-11", "is not a time"),
            ("14.11.2023", "is not a time"),
            ("-15M", "minutes or months"),
            ("17000000000000000", "13 in milliseconds"),
        ];
        for (text, part) in cases {
            let why = parse_time(text, NOW).unwrap_err();
            assert!(why.contains(part), "{text}: {why}");
        }
    }

    #[test]
    fn times_are_shown_relative_to_now() {
        let cases = [
            (NOW, "2023-11-14T22:15:00Z (UTC, 0 seconds ago)"),
            (NOW - 1000, "2023-11-14T22:14:59Z (UTC, 1 second ago)"),
            (NOW - 7_200_000, "2023-11-14T20:15:00Z (UTC, 2 hours ago)"),
            (NOW + 3_600_000, "2023-11-14T23:15:00Z (UTC, in 60 minutes)"),
            (0, "1970-01-01T00:00:00Z (UTC, 19675 days ago)"),
        ];
        for (time, shown) in cases {
            assert_eq!(show_time_beside(time, NOW), shown);
        }
    }
}
