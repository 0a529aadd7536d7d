//! A topic's overrides and its resulting configuration.

use crate::registry::{self, nearest};
use crate::resources::broker::chain;
use crate::schema::setting::{Setting, excerpt};
use crate::table::TopicConfig;
use crate::{BrokerSettings, ConfigSource, ConfigSynonym, Invalid, Texts};

/// The settings of the topic itself. Every name is a topic setting, and every value has passed its
/// check.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TopicOverrides {
    texts: Texts,
}

impl TopicOverrides {
    /// Parses name-value pairs, as in CreateTopics and in the controller's log. The text of an
    /// error is sent to the client with INVALID_CONFIG (40). Rules that also concern the broker's
    /// defaults are checked by [`TopicOverrides::check_with`].
    pub fn parse<N: AsRef<str>, V: AsRef<str>>(
        pairs: impl IntoIterator<Item = (N, V)>,
    ) -> Result<TopicOverrides, Invalid> {
        let mut overrides = TopicOverrides::default();
        for (name, value) in pairs {
            overrides.set(name.as_ref(), value.as_ref())?;
        }
        Ok(overrides)
    }

    /// Sets one override.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), Invalid> {
        let row = registry::topic(name).ok_or_else(|| unknown(name))?;
        // In Kafka, every negative size means no limit.
        let is_unlimited = name == "retention.bytes" && value.trim().parse::<i64>().is_ok_and(i64::is_negative);
        let value = row.check(if is_unlimited { "-1" } else { value })?;
        self.texts.insert(name.to_owned(), value);
        Ok(())
    }

    /// Removes one override.
    pub fn remove(&mut self, name: &str) {
        self.texts.remove(name);
    }

    /// Returns the overrides as text by name, the form in which they are stored.
    pub fn texts(&self) -> &Texts {
        &self.texts
    }

    /// Returns the configuration of the topic: the overrides combined with the broker's defaults.
    pub fn config(&self, broker: &BrokerSettings) -> TopicConfig {
        let first = |name| {
            let row = registry::topic(name).expect("the view is made of rows");
            self.synonyms(row, broker).into_iter().next()
        };
        let mut config = TopicConfig::from_texts(|name| first(name).map(|(_, value)| value));
        if let Some(difference) = config.message_timestamp_difference_max_ms {
            let bounds = [
                ("message.timestamp.before.max.ms", &mut config.message_timestamp_before_max_ms),
                ("message.timestamp.after.max.ms", &mut config.message_timestamp_after_max_ms),
            ];
            // In Kafka 3, the largest number is the default of both, and stands for "not set".
            for (name, bound) in bounds {
                if *bound == i64::MAX || first(name).is_none_or(|(set, _)| set.source == ConfigSource::Default) {
                    *bound = difference;
                }
            }
        }
        config
    }

    /// Checks rules that concern several settings of the resulting configuration.
    pub fn check_with(&self, broker: &BrokerSettings) -> Result<(), Invalid> {
        let config = self.config(broker);
        if config.min_compaction_lag_ms > config.max_compaction_lag_ms {
            return Err(Invalid {
                name: "min.compaction.lag.ms".into(),
                reason: format!(
                    "is {}, which is more than max.compaction.lag.ms ({})",
                    config.min_compaction_lag_ms, config.max_compaction_lag_ms
                ),
            });
        }
        Ok(())
    }

    /// Returns all values that apply to a topic setting, in order of precedence, each also in the
    /// setting's units.
    pub(crate) fn synonyms(&self, row: &'static Setting, broker: &BrokerSettings) -> Vec<(ConfigSynonym, String)> {
        let own = self.texts.get(row.name).map(|value| {
            let source = ConfigSource::DynamicTopic;
            (ConfigSynonym { name: row.name.to_owned(), value: Some(value.clone()), source }, value.clone())
        });
        let behind: Vec<_> = match row.broker {
            [] => row
                .default
                .map(|value| {
                    let source = ConfigSource::Default;
                    (
                        ConfigSynonym { name: row.name.to_owned(), value: Some(value.to_owned()), source },
                        value.to_owned(),
                    )
                })
                .into_iter()
                .collect(),
            [(first, _), ..] => {
                // The broker settings behind a topic setting are synonyms of each other, in the
                // topic setting's units.
                let first = registry::broker(first).expect("the broker's defaults are rows");
                broker.candidates(&chain(first)).into_iter().map(|c| (c.synonym, c.value)).collect()
            }
        };
        own.into_iter().chain(behind).collect()
    }
}

/// Returns the error for a name that is not a topic setting.
pub(crate) fn unknown(name: &str) -> Invalid {
    let reason = match nearest(name, registry::topic_settings()) {
        Some(near) => format!("is not a setting of topics; did you mean {near}?"),
        None => "is not a setting of topics".to_owned(),
    };
    Invalid { name: excerpt(name), reason }
}
