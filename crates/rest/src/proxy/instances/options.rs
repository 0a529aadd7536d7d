//! The settings with which a consumer instance is created.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::{Isolation, When};
use serde_json::value::RawValue;

use crate::error::RestError;
use crate::proxy::format::EmbeddedFormat;
use crate::proxy::input::{isolation, parse_body};
use crate::proxy::route::NAME_BYTES_MAX;

/// The settings of a consumer instance.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ConsumerOptions {
    pub(super) format: EmbeddedFormat,
    /// The place at which a partition without a valid offset begins. `None` makes that an error.
    pub(super) reset: Option<When>,
    pub(super) commits_automatically: bool,
    pub(super) isolation: Isolation,
    /// The time for which a request without `timeout` waits for records.
    pub(super) wait: Duration,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        ConsumerOptions {
            format: EmbeddedFormat::Binary,
            reset: Some(When::Latest),
            commits_automatically: true,
            isolation: Isolation::default(),
            wait: Duration::from_secs(1),
        }
    }
}

impl ConsumerOptions {
    /// Returns the name that a body gives to the instance, and its settings.
    pub(super) fn parse(body: &[u8]) -> Result<(Option<String>, ConsumerOptions), RestError> {
        let fields: Option<BTreeMap<String, Option<&RawValue>>> =
            if body.is_empty() { None } else { parse_body(body)? };
        let (mut name, mut options) = (None, ConsumerOptions::default());
        for (field, value) in fields.iter().flatten().filter_map(|(field, value)| Some((field, (*value)?.get()))) {
            // Clients write numbers and truth values with or without quotes.
            let text = serde_json::from_str(value).unwrap_or_else(|_| value.to_owned());
            let is_valid = match field.as_str() {
                "name" | "id" => (1..=NAME_BYTES_MAX).contains(&name.insert(text).len()),
                _ => options.set(field, &text.to_ascii_lowercase()).is_some(),
            };
            if !is_valid {
                return Err(RestError::new(42204, format_args!("a consumer cannot have the setting {field}={value}")));
            }
        }
        Ok((name, options))
    }

    fn set(&mut self, field: &str, value: &str) -> Option<()> {
        match (field, value) {
            ("format", _) => self.format = value.parse().ok()?,
            ("auto.offset.reset", "earliest" | "smallest") => self.reset = Some(When::Earliest),
            ("auto.offset.reset", "latest" | "largest") => self.reset = Some(When::Latest),
            ("auto.offset.reset", "none") => self.reset = None,
            ("auto.commit.enable" | "enable.auto.commit", _) => self.commits_automatically = value.parse().ok()?,
            ("isolation.level", _) => self.isolation = isolation(value)?,
            ("consumer.request.timeout.ms", _) => self.wait = Duration::from_millis(value.parse().ok()?),
            // A request returns as soon as there is a record.
            ("fetch.min.bytes", _) => _ = value.parse::<i64>().ok()?,
            _ => return None,
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_with_or_without_quotes() {
        let body =
            br#"{"name":"A","format":"JSON","auto.commit.enable":false,"consumer.request.timeout.ms":"5","id":null}"#;
        let (format, wait) = (EmbeddedFormat::Json, Duration::from_millis(5));
        let expected = ConsumerOptions { format, wait, commits_automatically: false, ..Default::default() };
        assert_eq!(ConsumerOptions::parse(body), Ok((Some("A".into()), expected)));
        assert_eq!(ConsumerOptions::parse(b""), Ok((None, ConsumerOptions::default())));
        for body in [r#"{"name":""}"#, r#"{"format":"xml"}"#, r#"{"auto.offset.reset":1}"#, r#"{"auto.comit":true}"#] {
            assert_eq!(ConsumerOptions::parse(body.as_bytes()).unwrap_err().code, 42204, "{body}");
        }
    }
}
