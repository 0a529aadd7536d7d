//! Dates, times and durations that are stored as integers, and their texts in ISO 8601.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::temporal::Pieces;
use jiff::{SignedDuration, Span};

use crate::error::{Checked, InputFault, excerpt, refuse};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
const SECOND_NANOS: i128 = 1_000_000_000;
const DAY_NANOS: i128 = 86_400 * SECOND_NANOS;

/// No type can store this second, and the library would read it as the one before.
const LEAP_SECOND: &str = ":60";

/// A fraction of a second. Its value is its number of decimal places.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeUnit {
    Millis = 3,
    Micros = 6,
    Nanos = 9,
}

/// The meaning of an integer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeType {
    /// Days since 1970.
    Date,
    /// The time since midnight.
    OfDay(TimeUnit),
    /// Like `OfDay`, but any integer is allowed, as in MySQL's `TIME`.
    Unbounded(TimeUnit),
    /// The time since 1970 in UTC.
    Instant(TimeUnit),
    /// The time since 1970 on a clock without a zone.
    Local(TimeUnit),
    Elapsed(TimeUnit),
}

impl TimeType {
    /// Returns the readable notation, unless `count` is outside of the calendar or the day.
    pub(crate) fn text(self, count: i64) -> Option<String> {
        let nanos = i128::from(count) * self.unit_nanos();
        let duration = SignedDuration::new((nanos / SECOND_NANOS).try_into().ok()?, (nanos % SECOND_NANOS) as i32);
        let moment = || EPOCH.checked_add(duration).ok();
        Some(match self {
            TimeType::Date => moment()?.date().to_string(),
            TimeType::OfDay(unit) | TimeType::Unbounded(unit) => {
                format!("{:.*}", unit as usize, Time::midnight().checked_add(duration).ok()?)
            }
            TimeType::Instant(unit) => format!("{:.*}Z", unit as usize, moment()?),
            TimeType::Local(unit) => format!("{:.*}", unit as usize, moment()?),
            TimeType::Elapsed(_) => duration.to_string(),
        })
    }

    /// Returns the integer for the readable notation. An instant without an offset is in UTC.
    pub(crate) fn parse(self, text: &str) -> Checked<i64> {
        let written = || WrittenTime::parse(text);
        let (nanos, example) = match self {
            TimeType::Date => (written().filter(|it| it.is_date).map(|it| it.nanos()), "a date such as 2026-01-31"),
            TimeType::OfDay(_) | TimeType::Unbounded(_) => (time_of_day(text), "a time of day such as 12:00:00"),
            TimeType::Instant(_) => (written().map(|it| it.nanos()), "a time such as 2026-01-31T12:00:00Z"),
            TimeType::Local(_) => {
                let local = written().filter(|it| it.offset_seconds.is_none());
                (local.map(|it| it.nanos()), "a time without a zone, such as 2026-01-31T12:00:00")
            }
            TimeType::Elapsed(_) => (parse_duration(text).map(|it| it.as_nanos()), "a duration such as PT1H30M or 90s"),
        };
        let Some(nanos) = nanos else { refuse!("\"{}\" is not {example}", excerpt(text)) };
        if nanos % self.unit_nanos() != 0 {
            refuse!("\"{}\" has more decimal places than the type can store", excerpt(text));
        }
        i64::try_from(nanos / self.unit_nanos())
            .map_err(|_| InputFault::new(format!("\"{}\" is out of range for the type", excerpt(text))))
    }

    /// Checks that the type allows `count`.
    pub(crate) fn check(self, count: i64) -> Checked<()> {
        let end = DAY_NANOS / self.unit_nanos();
        if matches!(self, TimeType::OfDay(_)) && !(0..end).contains(&count.into()) {
            refuse!("a time of day is from 0 to {}, but this one is {count}", end - 1);
        }
        Ok(())
    }

    fn unit_nanos(self) -> i128 {
        use TimeType::{Date, Elapsed, Instant, Local, OfDay, Unbounded};
        match self {
            Date => DAY_NANOS,
            OfDay(unit) | Unbounded(unit) | Instant(unit) | Local(unit) | Elapsed(unit) => 10_i128.pow(9 - unit as u32),
        }
    }
}

/// A date, perhaps with a time, an offset and a zone.
pub(crate) struct WrittenTime {
    pub(crate) civil: DateTime,
    pub(crate) offset_seconds: Option<i32>,
    /// Whether the text has only a date.
    pub(crate) is_date: bool,
}

impl WrittenTime {
    pub(crate) fn parse(text: &str) -> Option<WrittenTime> {
        // Without hyphens, a number in a string could pass for a date.
        let pieces =
            Pieces::parse(text).ok().filter(|_| text.matches('-').count() >= 2 && !text.contains(LEAP_SECOND))?;
        let offset_seconds = pieces.to_numeric_offset().map(|offset| offset.seconds());
        // The name of a zone alone would need a database of zones.
        (offset_seconds.is_some() || pieces.time_zone_annotation().is_none()).then(|| WrittenTime {
            civil: pieces.date().to_datetime(pieces.time().unwrap_or_default()),
            offset_seconds,
            is_date: pieces.time().is_none(),
        })
    }

    /// Returns the date of a year, a month and a day, if it exists.
    pub(crate) fn date([year, month, day]: [i64; 3]) -> Option<Date> {
        Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok()
    }

    /// Returns the time of hours, minutes, seconds and nanoseconds, if it exists.
    pub(crate) fn time([hour, minute, second, nanos]: [i64; 4]) -> Option<Time> {
        Time::new(hour.try_into().ok()?, minute.try_into().ok()?, second.try_into().ok()?, nanos.try_into().ok()?).ok()
    }

    /// Returns the nanoseconds since 1970.
    pub(crate) fn nanos(&self) -> i128 {
        self.civil.duration_since(EPOCH).as_nanos() - i128::from(self.offset_seconds.unwrap_or(0)) * SECOND_NANOS
    }
}

fn time_of_day(text: &str) -> Option<i128> {
    // The library would ignore a date or an offset.
    let is_bare = text.contains(':') && text.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte));
    Some(
        text.parse::<Time>()
            .ok()
            .filter(|_| is_bare && !text.contains(LEAP_SECOND))?
            .duration_since(Time::midnight())
            .as_nanos(),
    )
}

/// Reads a duration such as `PT1H30M`, `90s` or `2d`. A day has 24 hours.
pub(crate) fn parse_duration(text: &str) -> Option<SignedDuration> {
    let with_days = || text.parse::<Span>().ok()?.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok();
    text.parse().ok().or_else(with_days)
}

/// Avro's `duration`. Its parts are independent, because months and days differ in length.
pub(crate) struct CalendarDuration {
    months: u32,
    days: u32,
    millis: u32,
}

impl CalendarDuration {
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<CalendarDuration> {
        let ([months, days, millis], []) = bytes.as_chunks() else { return None };
        let [months, days, millis] = [months, days, millis].map(|part| u32::from_le_bytes(*part));
        Some(CalendarDuration { months, days, millis })
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        [self.months, self.days, self.millis].map(u32::to_le_bytes).concat()
    }

    /// Reads a duration such as `P1M2DT3.5S` or `90s`.
    pub(crate) fn parse(text: &str) -> Checked<CalendarDuration> {
        let parts = |span: Span| {
            let rest = span.years(0).months(0).weeks(0).days(0);
            let nanos = SignedDuration::try_from(rest).ok()?.as_nanos();
            Some(CalendarDuration {
                months: (i32::from(span.get_years()) * 12 + span.get_months()).try_into().ok()?,
                days: (span.get_weeks() * 7 + span.get_days()).try_into().ok()?,
                millis: (nanos / 1_000_000).try_into().ok().filter(|_| nanos % 1_000_000 == 0)?,
            })
        };
        let Some(duration) = text.parse().ok().and_then(parts) else {
            refuse!("\"{}\" is not a duration of months, days and milliseconds, such as P1M2DT3.5S", excerpt(text));
        };
        Ok(duration)
    }

    /// Returns the readable notation, unless a part exceeds the range of the calendar.
    pub(crate) fn text(&self) -> Option<String> {
        let span = Span::new().try_months(self.months).ok()?.try_days(self.days).ok()?;
        Some(span.try_milliseconds(self.millis).ok()?.to_string())
    }
}
