//! A telemetry subscription (KIP-714): the clients that it selects, and the metrics that it asks
//! them for.

use std::collections::BTreeMap;

use ailurus_model::FormatLevel;
use regex_lite::Regex;

use crate::re2::RegexError;
use crate::schema::setting::excerpt;
use crate::table::SubscriptionConfig;
use crate::{Invalid, Texts, re2, registry};

/// Maximum compiled size of an expression that keeps its capture groups. A match needs memory for
/// each pair of a state and a group. A larger expression is translated, which removes the groups.
const CAPTURING_BYTES_MAX: usize = 16 << 10;

/// The reason why the settings of a subscription are refused.
pub(crate) enum SubscriptionError {
    Invalid(Invalid),
    /// An expression is well-formed, but its compiled form is too large.
    TooLarge(Invalid),
}

/// A property of a client that a subscription can match.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ClientProperty {
    /// The client id in the header of requests.
    Id,
    /// The client instance id.
    InstanceId,
    /// The name of the client library.
    SoftwareName,
    /// The version of the client library.
    SoftwareVersion,
    /// The address that the client connects from.
    SourceAddress,
    /// The port that the client connects from.
    SourcePort,
}

impl ClientProperty {
    fn from_name(name: &str) -> Option<ClientProperty> {
        Some(match name {
            "client_id" => ClientProperty::Id,
            "client_instance_id" => ClientProperty::InstanceId,
            "client_software_name" => ClientProperty::SoftwareName,
            "client_software_version" => ClientProperty::SoftwareVersion,
            "client_source_address" => ClientProperty::SourceAddress,
            "client_source_port" => ClientProperty::SourcePort,
            _ => return None,
        })
    }
}

/// A telemetry subscription whose conditions are compiled.
#[derive(Clone, Debug)]
pub struct TelemetrySubscription {
    /// The settings.
    pub config: SubscriptionConfig,
    conditions: Vec<(ClientProperty, Regex)>,
}

impl TelemetrySubscription {
    /// Compiles the stored settings of a subscription, whatever limit applied when they were set.
    ///
    /// # Errors
    /// A value or a condition is invalid.
    pub fn new(texts: &Texts) -> Result<TelemetrySubscription, Invalid> {
        TelemetrySubscription::within(texts, re2::COMPILED_BYTES_MAX)
            .map_err(|(SubscriptionError::Invalid(invalid) | SubscriptionError::TooLarge(invalid))| invalid)
    }

    /// Checks and compiles the settings of a subscription. Each expression may take `bytes_max`.
    pub(crate) fn within(texts: &Texts, bytes_max: usize) -> Result<TelemetrySubscription, SubscriptionError> {
        let mut checked = BTreeMap::new();
        for row in registry::subscription_settings() {
            let text = texts.get(row.name).map(String::as_str).or(row.default).unwrap_or_default();
            checked.insert(row.name, row.check(text).map_err(SubscriptionError::Invalid)?);
        }
        let config = SubscriptionConfig::from_texts(|name| checked.remove(name));
        let invalid = |reason| Invalid { name: "match".into(), reason };
        let mut conditions = Vec::new();
        for (property, expression) in parse(&config.conditions).map_err(invalid).map_err(SubscriptionError::Invalid)? {
            let regex = whole_match(expression, bytes_max).map_err(|error| {
                let invalid = invalid(format!("has the invalid expression `{}`: {error}", excerpt(expression)));
                match error {
                    RegexError::TooLarge => SubscriptionError::TooLarge(invalid),
                    RegexError::Malformed(_) => SubscriptionError::Invalid(invalid),
                }
            })?;
            conditions.push((property, regex));
        }
        Ok(TelemetrySubscription { config, conditions })
    }

    /// Returns the format level from which brokers compile the conditions in the checked `texts`.
    /// Those of the first level translate no expression.
    pub fn level_to_store(texts: &Texts) -> FormatLevel {
        let Ok(subscription) = TelemetrySubscription::new(texts) else { return FormatLevel::FIRST };
        let conditions = parse(&subscription.config.conditions).expect("the conditions were just compiled");
        match conditions.values().all(|expression| as_written(expression, CAPTURING_BYTES_MAX).is_ok()) {
            true => FormatLevel::FIRST,
            false => FormatLevel::SECOND,
        }
    }

    /// Returns whether a client meets all conditions. `property` returns the client's properties.
    pub fn matches<'a>(&self, property: impl Fn(ClientProperty) -> &'a str) -> bool {
        self.conditions.iter().all(|(name, regex)| regex.is_match(property(*name)))
    }
}

/// Returns the expression for each property. As in Kafka, the last condition for a property
/// replaces earlier ones.
fn parse(conditions: &[String]) -> Result<BTreeMap<ClientProperty, &str>, String> {
    let mut expressions = BTreeMap::new();
    for condition in conditions {
        let shape = || format!("needs conditions like client_id=orders-.*, not `{}`", excerpt(condition));
        let (name, expression) = condition.split_once('=').ok_or_else(shape)?;
        let property = ClientProperty::from_name(name.trim());
        let property = property.ok_or_else(|| format!("names `{}`, which is no property of clients", excerpt(name)))?;
        expressions.insert(property, Some(expression.trim()).filter(|text| !text.is_empty()).ok_or_else(shape)?);
    }
    Ok(expressions)
}

/// Compiles an expression so that it matches only a whole text. Kafka reads it with
/// `java.util.regex`. The syntax of RE2 adds the parts of that which `regex_lite` lacks, such as
/// `\Q...\E` and `\p{Lu}`.
fn whole_match(expression: &str, bytes_max: usize) -> Result<Regex, RegexError> {
    let build = |text: &str| re2::build(text, bytes_max);
    let regex = as_written(expression, bytes_max.min(CAPTURING_BYTES_MAX));
    regex.or_else(|error| match re2::translate(expression, bytes_max) {
        Ok(translation) if !translation.differs_in_java => build(&format!("^(?:{})$", translation.text)),
        _ => Err(error),
    })
}

/// Compiles an expression in the syntax of `regex_lite`, so that it matches only a whole text.
fn as_written(expression: &str, bytes_max: usize) -> Result<Regex, RegexError> {
    // The expression is first compiled alone, because `a)(b` would be valid within parentheses.
    re2::build(expression, bytes_max).and_then(|_| re2::build(&format!("^(?:{expression})$"), bytes_max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_expression_captures_nothing() {
        for expression in ["(a)".repeat(2300), format!("(?:{}){{0}}()a{{400}}", "()".repeat(16_000))] {
            assert_eq!(whole_match(&expression, re2::COMPILED_BYTES_MAX).unwrap().captures_len(), 1);
        }
    }
}
