//! Positions in a partition as users write them, for `consume --offset` and `group reset --to`.
//!
//! The forms are `earliest`, `latest`, `committed`, `42`, `-10` (ten before the end) and `@TIME`. A
//! range is `FROM:UNTIL`, where the end is not included. The equivalent names of rpk (`start`,
//! `end`) and kcat (`beginning`, `stored`, `s@`, `e@`) are accepted as well. A time that is
//! no plain number needs no `@`.

use crate::args::units::parse_time;

/// A position, not yet resolved to an offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    /// The first record that still exists.
    Earliest,
    /// The offset after the last readable record.
    Latest,
    /// The committed offset of the group.
    Committed,
    /// This offset.
    Offset(i64),
    /// This number of records before the end.
    BeforeEnd(i64),
    /// The first record with this timestamp (milliseconds since 1970) or a later one.
    Time(i64),
}

/// A range of positions. Without `until`, it has no end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Range {
    pub(crate) from: Position,
    pub(crate) until: Option<Position>,
}

impl Position {
    /// Parses a position. `now` is the current time in milliseconds since 1970, for relative times.
    pub(crate) fn parse(text: &str, now: i64) -> Result<Position, String> {
        match text {
            "earliest" | "start" | "beginning" | "oldest" => return Ok(Position::Earliest),
            "latest" | "end" | "newest" => return Ok(Position::Latest),
            "committed" | "stored" => return Ok(Position::Committed),
            _ => {}
        }
        if let Some(time) = text.strip_prefix('@').or_else(|| text.strip_prefix("s@")) {
            return Ok(Position::Time(parse_time(time, now)?));
        }
        let (digits, is_before_end) = text.strip_prefix('-').map_or((text, false), |digits| (digits, true));
        // `i64` would also accept a sign, which has no meaning here.
        let number = digits.parse::<i64>().ok().filter(|_| digits.bytes().all(|b| b.is_ascii_digit()));
        match number {
            Some(count) if is_before_end => Ok(Position::BeforeEnd(count)),
            Some(offset) => Ok(Position::Offset(offset)),
            None if text.ends_with(|c: char| !c.is_ascii_digit()) || digits.contains('-') => {
                parse_time(text, now).map(Position::Time).map_err(|_| Position::refusal(text))
            }
            None => Err(Position::refusal(text)),
        }
    }

    fn refusal(text: &str) -> String {
        format!(
            "`{text}` is not a position: write earliest, latest, an offset like 42, -10 for the last ten, or a time \
                 like @2026-01-31T12:00:00Z or @-15m"
        )
    }
}

impl Range {
    pub(crate) fn parse(text: &str, now: i64) -> Result<Range, String> {
        let range = Self::read(text, now)?;
        let is_backwards = match (range.from, range.until) {
            (Position::Offset(from), Some(Position::Offset(until))) => from > until,
            (Position::Time(from), Some(Position::Time(until))) => from > until,
            (Position::BeforeEnd(from), Some(Position::BeforeEnd(until))) => from < until,
            _ => false,
        };
        if is_backwards { Err(format!("`{text}` ends before it begins")) } else { Ok(range) }
    }

    fn read(text: &str, now: i64) -> Result<Range, String> {
        if let Some(until) = text.strip_prefix("e@") {
            let until = Some(Position::Time(parse_time(until, now)?));
            return Ok(Range { from: Position::Earliest, until });
        }
        let whole = Position::parse(text, now);
        if let Ok(from) = whole {
            return Ok(Range { from, until: None });
        }
        // Times contain colons too, so the range is split at the first colon for which both sides
        // are valid. A range from a time to an offset is not accepted, because the end of a
        // mistyped time would be read as an offset: `@2026-01-31T12:00:0`.
        let splits = text.match_indices(':').map(|(at, _)| (&text[..at], &text[at + 1..]));
        let range = splits.filter_map(|(from, until)| Self::of(from, until, now)).next();
        range.map_or_else(|| whole.map(|from| Range { from, until: None }), Ok)
    }

    fn of(from: &str, until: &str, now: i64) -> Option<Range> {
        let from = if from.is_empty() { Position::Earliest } else { Position::parse(from, now).ok()? };
        let until = if until.is_empty() { None } else { Some(Position::parse(until, now).ok()?) };
        let is_mixed = matches!((from, until), (Position::Time(_), Some(Position::Offset(_) | Position::BeforeEnd(_))));
        (!is_mixed).then_some(Range { from, until })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_100_000;

    #[test]
    fn positions() {
        let cases = [
            ("earliest", Position::Earliest),
            ("start", Position::Earliest),
            ("end", Position::Latest),
            ("stored", Position::Committed),
            ("42", Position::Offset(42)),
            ("-10", Position::BeforeEnd(10)),
            ("@1700000000000", Position::Time(1_700_000_000_000)),
            ("@-100s", Position::Time(1_700_000_000_000)),
            ("-100s", Position::Time(1_700_000_000_000)),
            ("2023-11-14T22:13:20", Position::Time(1_700_000_000_000)),
            ("s@1700000000000", Position::Time(1_700_000_000_000)),
        ];
        for (text, position) in cases {
            assert_eq!(Position::parse(text, NOW), Ok(position), "{text}");
        }
        for bad in ["", "first", "4.2", "@", "@noon", "99999999999999999999", "-", "+5", "--5", "-9223372036854775808"]
        {
            assert!(Position::parse(bad, NOW).is_err(), "{bad}");
        }
    }

    #[test]
    fn ranges() {
        let range = |text| Range::parse(text, NOW).map(|r| (r.from, r.until));
        assert_eq!(range("3:10"), Ok((Position::Offset(3), Some(Position::Offset(10)))));
        assert_eq!(range(":end"), Ok((Position::Earliest, Some(Position::Latest))));
        assert_eq!(range("-5:"), Ok((Position::BeforeEnd(5), None)));
        assert_eq!(range("latest"), Ok((Position::Latest, None)));
        let noon = Position::Time(1_700_000_000_000);
        assert_eq!(range("@2023-11-14T22:13:20Z"), Ok((noon, None)));
        assert_eq!(range("@2023-11-14T22:13:20Z:@-100s"), Ok((noon, Some(noon))));
        assert_eq!(range("e@1700000000000"), Ok((Position::Earliest, Some(noon))));
        assert_eq!(range("@2023-11-14T22:13:20"), Ok((noon, None)), "without a zone");
        assert_eq!(range("@2023-11-14T22:13:20:latest"), Ok((noon, Some(Position::Latest))));
        for bad in ["3:x", "10:3", "-3:-10", "@-1m:@-2m", "@2023-11-14T22:13:2", "@2023-11-14:10"] {
            assert!(range(bad).is_err(), "{bad}: {:?}", range(bad));
        }
    }
}
