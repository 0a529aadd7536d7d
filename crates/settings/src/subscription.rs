//! A telemetry subscription (KIP-714): the clients that it selects, and the metrics that it asks
//! them for.

use std::collections::BTreeMap;

use regex_lite::{Regex, RegexBuilder};

use crate::setting::excerpt;
use crate::table::SubscriptionConfig;
use crate::{Invalid, Texts, re2, registry};

/// Maximum size of a compiled expression. The time for a match grows with it.
const REGEX_BYTES_MAX: usize = 16 << 10;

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
pub struct Subscription {
    /// The settings.
    pub config: SubscriptionConfig,
    conditions: Vec<(ClientProperty, Regex)>,
}

impl Subscription {
    /// Checks and compiles the settings of a subscription.
    ///
    /// # Errors
    /// A value or a condition is invalid.
    pub fn new(texts: &Texts) -> Result<Subscription, Invalid> {
        let mut checked = BTreeMap::new();
        for row in registry::subscription_settings() {
            let text = texts.get(row.name).map(String::as_str).or(row.default).unwrap_or_default();
            checked.insert(row.name, row.check(text)?);
        }
        let config = SubscriptionConfig::from_texts(|name| checked.remove(name));
        let conditions = compile(&config.conditions).map_err(|reason| Invalid { name: "match".into(), reason })?;
        Ok(Subscription { config, conditions })
    }

    /// Returns whether a client meets all conditions. `property` returns the client's properties.
    pub fn matches<'a>(&self, property: impl Fn(ClientProperty) -> &'a str) -> bool {
        self.conditions.iter().all(|(name, regex)| regex.is_match(property(*name)))
    }
}

/// Compiles conditions. As in Kafka, the last condition for a property replaces earlier ones.
fn compile(conditions: &[String]) -> Result<Vec<(ClientProperty, Regex)>, String> {
    let mut expressions = BTreeMap::new();
    for condition in conditions {
        let shape = || format!("needs conditions like client_id=orders-.*, not `{}`", excerpt(condition));
        let (name, expression) = condition.split_once('=').ok_or_else(shape)?;
        let property = ClientProperty::from_name(name.trim());
        let property = property.ok_or_else(|| format!("names `{}`, which is no property of clients", excerpt(name)))?;
        expressions.insert(property, Some(expression.trim()).filter(|text| !text.is_empty()).ok_or_else(shape)?);
    }
    expressions.into_iter().map(|(property, expression)| Ok((property, whole_match(expression)?))).collect()
}

/// Compiles an expression so that it matches only a whole text. Kafka reads it with
/// `java.util.regex`. The syntax of RE2 adds the parts of that which `regex_lite` lacks, such as
/// `\Q...\E` and `\p{Lu}`.
fn whole_match(expression: &str) -> Result<Regex, String> {
    let build = |text: &str| RegexBuilder::new(text).size_limit(REGEX_BYTES_MAX).build();
    // The expression is first compiled alone, because `a)(b` would be valid within parentheses.
    let regex = build(expression).and_then(|_| build(&format!("^(?:{expression})$")));
    let regex = regex.or_else(|error| match re2::translate(expression) {
        Ok(translation) if !translation.differs_in_java => build(&format!("^(?:{})$", translation.text)),
        _ => Err(error),
    });
    regex.map_err(|error| format!("has the invalid expression `{}`: {error}", excerpt(expression)))
}
