//! Reads the parameters of a query, and the parts of bodies that several routes share.

use std::fmt::{self, Display};
use std::marker::PhantomData;
use std::str::FromStr;
use std::time::Duration;

use ailurus_client::Isolation;
use ailurus_schema::ValueNotation;
use bytes::Bytes;
use serde::de::{self, Deserialize, Deserializer, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::error::RestError;

/// The longest time for which a request waits for records. A longer timeout is shortened, because
/// reverse proxies commonly give up after a minute without an answer.
const WAIT_MAX: Duration = Duration::from_secs(55);

/// The digits of a Unix time in seconds from 2001 to 2286.
const SECONDS_DIGITS: usize = 10;

/// Replaces the percent escapes in a part of a path or a query.
pub(super) fn unescape(text: &str) -> Result<String, RestError> {
    let decode = || {
        let mut pieces = text.split('%');
        let mut bytes = pieces.next()?.as_bytes().to_vec();
        for piece in pieces {
            let (digits, rest) = piece.split_at_checked(2).filter(|(digits, _)| !digits.starts_with('+'))?;
            bytes.push(u8::from_str_radix(digits, 16).ok()?);
            bytes.extend_from_slice(rest.as_bytes());
        }
        String::from_utf8(bytes).ok()
    };
    decode().ok_or_else(|| RestError::new(400, "the URL has an invalid escape, or is not UTF-8"))
}

/// The query of a URL.
#[derive(Clone, Copy)]
pub(super) struct UrlQuery<'a>(pub(super) &'a str);

impl UrlQuery<'_> {
    /// Returns all values of a parameter.
    pub(super) fn all(self, name: &str) -> Result<Vec<String>, RestError> {
        let pairs = self.0.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.filter(|(found, _)| *found == name).map(|(_, value)| unescape(value)).collect()
    }

    /// Returns the last value of a parameter, if there is one.
    pub(super) fn get<T: FromStr>(self, name: &str) -> Result<Option<T>, RestError> {
        let parse = |text: String| text.parse().map_err(|_| invalid_parameter(name, &text));
        self.all(name)?.pop().map(parse).transpose()
    }

    /// Returns the parameter `timeout`, or else `default`.
    pub(super) fn wait(self, default: Duration) -> Result<Duration, RestError> {
        // Confluent's clients ask for the default with -1.
        let requested = self.get::<i64>("timeout")?.and_then(|millis| u64::try_from(millis).ok());
        Ok(requested.map_or(default, Duration::from_millis).min(WAIT_MAX))
    }

    /// Returns the parameter `values`, which chooses the notation of logical types.
    pub(super) fn notation(self) -> Result<Option<ValueNotation>, RestError> {
        let parse = |name: String| ValueNotation::named(&name).ok_or_else(|| invalid_parameter("values", &name));
        self.get("values")?.map(parse).transpose()
    }

    pub(super) fn isolation(self) -> Result<Isolation, RestError> {
        let parse = |name: String| isolation(&name).ok_or_else(|| invalid_parameter("isolation", &name));
        self.get("isolation")?.map_or(Ok(Isolation::default()), parse)
    }
}

pub(super) fn invalid_parameter(name: &str, value: &str) -> RestError {
    RestError::new(400, format_args!("`{value}` is not a valid value for {name}"))
}

pub(super) fn isolation(name: &str) -> Option<Isolation> {
    match name {
        "read_committed" => Some(Isolation::ReadCommitted),
        "read_uncommitted" => Some(Isolation::ReadUncommitted),
        _ => None,
    }
}

/// Parses a body, which may begin with a byte order mark.
pub(super) fn parse_body<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, RestError> {
    let text = str::from_utf8(body).map_err(|_| RestError::new(400, "the body is not UTF-8"))?;
    serde_json::from_str(text.strip_prefix('\u{feff}').unwrap_or(text)).map_err(RestError::of_json)
}

/// Returns the text of a value that was parsed from `body`, without a copy.
pub(super) fn slice_of(body: &Bytes, value: &RawValue) -> Bytes {
    body.slice_ref(value.get().as_bytes())
}

/// An integer, which Confluent's clients may write as a string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LooseNumber<T>(pub(super) T);

impl<'de, T: FromStr<Err: Display>> Deserialize<'de> for LooseNumber<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get().trim_matches('"');
        text.parse().map(LooseNumber).map_err(|error| de::Error::custom(format_args!("expected an integer: {error}")))
    }
}

/// A time in the form of RFC 3339 or in milliseconds, as milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct JsonTime(pub(super) i64);

impl<'de> Deserialize<'de> for JsonTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get().trim_matches('"');
        if text.len() == SECONDS_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(de::Error::custom(format_args!(
                "the time {text} would be in 1970: write milliseconds, not seconds"
            )));
        }
        let time = text.parse().map_or_else(|_| text.parse(), jiff::Timestamp::from_millisecond).ok();
        let millis = time.map(jiff::Timestamp::as_millisecond).filter(|millis| *millis >= 0);
        millis.map(JsonTime).ok_or_else(|| de::Error::custom("expected a time since 1970, like 2030-01-31T12:00:00Z"))
    }
}

/// A list whose parsing ends at its first item beyond `MAX`.
pub(super) struct BoundedList<T, const MAX: usize>(pub(super) Vec<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for BoundedList<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(BoundedListVisitor(MAX, PhantomData)).map(BoundedList)
    }
}

struct BoundedListVisitor<T>(usize, PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for BoundedListVisitor<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<T>, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element()? {
            if list.len() == self.0 {
                return Err(de::Error::custom(format_args!("the list has more than {} items", self.0)));
            }
            list.push(item);
        }
        Ok(list)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_read_and_checked() {
        let query = UrlQuery("topic=a&topic=b%2Ec&timeout=-1&n=x&flag");
        assert_eq!(query.all("topic").unwrap(), ["a", "b.c"]);
        assert_eq!(query.wait(Duration::from_secs(1)), Ok(Duration::from_secs(1)));
        assert_eq!(UrlQuery("timeout=99999999").wait(Duration::ZERO), Ok(WAIT_MAX));
        assert_eq!((query.get::<i32>("other"), query.get::<i32>("n").is_err()), (Ok(None), true));
        assert!(["%", "%4", "%+4", "%é"].iter().all(|text| unescape(text).is_err()));
    }

    #[test]
    fn numbers_and_times_have_two_spellings() {
        let numbers: Vec<LooseNumber<i32>> = parse_body("\u{feff}[7, \"7\"]".as_bytes()).unwrap();
        assert_eq!(numbers, [LooseNumber(7); 2]);
        let times: Vec<JsonTime> = parse_body(br#"[1500, "1970-01-01T01:00:01.5+01:00"]"#).unwrap();
        assert_eq!(times, [JsonTime(1500); 2]);
        assert!(
            ["-1", "\"soon\"", "1e3", "1700000000"].iter().all(|text| parse_body::<JsonTime>(text.as_bytes()).is_err())
        );
    }

    #[test]
    fn a_list_ends_at_its_limit() {
        assert!(parse_body::<BoundedList<u8, 2>>(b"[1, 2]").is_ok());
        assert_eq!(parse_body::<BoundedList<u8, 2>>(b"[1, 2, 3").err().unwrap().code, 422);
    }
}
