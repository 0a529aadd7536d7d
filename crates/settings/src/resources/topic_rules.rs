//! The rules for topics (`topic.rules.*`): a pattern for names, and bounds for partitions, replicas
//! and settings. They replace Kafka's policy classes.
//!
//! A change is refused only if it leads further from a rule than the topic is already, so a topic
//! that is older than a rule can still be changed. The controller decides which topics and which
//! requests are checked.

use std::fmt::Display;

use regex_lite::Regex;

use crate::registry;
use crate::resources::topic;
use crate::schema::setting::{ConfigType, Setting, Unit, excerpt};
use crate::schema::value::list;
use crate::{BrokerConfig, BrokerSettings, Invalid, TopicOverrides, re2};

/// The beginning of the names of all rules.
pub(crate) const PREFIX: &str = "topic.rules.";

const NAME_PATTERN: &str = "topic.rules.name.pattern";
const EXEMPT_PATTERN: &str = "topic.rules.exempt.pattern";
const CONFIGS: &str = "topic.rules.configs";

/// Maximum compiled size of a pattern. The controller compiles it for each command.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// Maximum number of conditions. The controller evaluates all of them for each topic of a command.
const CONDITIONS_MAX: usize = 100;

/// The values that stand for the value of another setting.
const STAND_INS: [(&str, &str, &str); 4] = [
    ("local.retention.ms", "-2", "retention.ms"),
    ("local.retention.bytes", "-2", "retention.bytes"),
    ("remote.copy.lag.ms", "-1", "local.retention.ms"),
    ("remote.copy.lag.bytes", "-1", "local.retention.bytes"),
];

/// The rules of a cluster. Each check fails with a sentence for users that names the rule.
pub struct TopicRules<'a> {
    broker: &'a BrokerSettings,
    name: Option<(String, Regex)>,
    exempt: Option<Regex>,
    partitions: CountBounds,
    replicas: CountBounds,
    conditions: Vec<SettingCondition>,
}

/// The rules `topic.rules.NOUN.min` and `topic.rules.NOUN.max`.
struct CountBounds {
    noun: &'static str,
    min: Option<i32>,
    max: Option<i32>,
}

/// One element of `topic.rules.configs`.
struct SettingCondition {
    /// The element as it was written.
    text: String,
    row: &'static Setting,
    allowed: AllowedValues,
}

enum AllowedValues {
    AtLeast(f64),
    AtMost(f64),
    OneOf(Vec<String>),
}

impl<'a> TopicRules<'a> {
    /// Reads the rules from the settings of a broker. `config` is the typed view of `broker`.
    ///
    /// # Errors
    /// A rule is malformed, or two rules contradict each other.
    pub fn new(broker: &'a BrokerSettings, config: &BrokerConfig) -> Result<TopicRules<'a>, Invalid> {
        let name = |text: &String| Ok((text.clone(), pattern(NAME_PATTERN, text)?));
        let exempt = |text: &String| pattern(EXEMPT_PATTERN, text);
        let (partitions_min, partitions_max) = (config.topic_rules_partitions_min, config.topic_rules_partitions_max);
        let read = || {
            Ok(TopicRules {
                broker,
                name: config.topic_rules_name_pattern.as_ref().map(name).transpose()?,
                exempt: config.topic_rules_exempt_pattern.as_ref().map(exempt).transpose()?,
                partitions: CountBounds::new("partitions", partitions_min, partitions_max)?,
                replicas: CountBounds::new(
                    "replicas",
                    config.topic_rules_replicas_min,
                    config.topic_rules_replicas_max,
                )?,
                conditions: conditions(&config.topic_rules_configs)?,
            })
        };
        read().map_err(|invalid: Invalid| match broker.is_provided(&invalid.name) {
            true => Invalid { reason: "has a value from a config provider that is no valid rule".into(), ..invalid },
            false => invalid,
        })
    }

    /// Returns whether no rule applies to the topic with this name.
    pub fn exempts(&self, topic: &str) -> bool {
        self.exempt.as_ref().is_some_and(|pattern| pattern.is_match(topic))
    }

    /// Checks the name of a new topic.
    pub fn check_name(&self, topic: &str) -> Result<(), String> {
        match &self.name {
            Some((text, pattern)) if !pattern.is_match(topic) => {
                Err(format!("the name '{topic}' does not match {}", self.cite(NAME_PATTERN, &excerpt(text))))
            }
            _ => Ok(()),
        }
    }

    /// Checks a number of partitions. `before` is `None` for a new topic.
    pub fn check_partitions(&self, before: Option<usize>, count: usize) -> Result<(), String> {
        self.check_count(&self.partitions, before, count)
    }

    /// Checks the number of replicas of a partition. `before` is `None` for a new topic.
    pub fn check_replicas(&self, before: Option<usize>, count: usize) -> Result<(), String> {
        self.check_count(&self.replicas, before, count)
    }

    /// Checks the settings in effect, which include defaults. `before` is `None` for a new topic.
    pub fn check_configs(&self, before: Option<&TopicOverrides>, after: &TopicOverrides) -> Result<(), String> {
        for condition in &self.conditions {
            let (row, new) = (condition.row, self.value(condition.row, after));
            if condition.accepts(before.map(|before| self.value(row, before)).as_deref(), &new) {
                continue;
            }
            let is_own = after.texts().contains_key(row.name);
            let limit = if magnitude(row, &new) == Some(f64::INFINITY) { " (no limit)" } else { "" };
            let origin = if is_own { "" } else { ", which applies because the topic does not set it," };
            let rule = self.cite(CONFIGS, &condition.text);
            return Err(format!("{}={}{limit}{origin} breaks {rule}", row.name, excerpt(&new)));
        }
        Ok(())
    }

    fn check_count(&self, bounds: &CountBounds, before: Option<usize>, count: usize) -> Result<(), String> {
        let is_below = |min: &i32| count < *min as usize && before.is_none_or(|before| count < before);
        let is_above = |max: &i32| count > *max as usize && before.is_none_or(|before| count > before);
        let (side, end, bound) = match (bounds.min.filter(is_below), bounds.max.filter(is_above)) {
            (Some(min), _) => ("below", "min", min),
            (_, Some(max)) => ("above", "max", max),
            (None, None) => return Ok(()),
        };
        let rule = self.cite(&format!("{PREFIX}{}.{end}", bounds.noun), &bound);
        Err(format!("the number of {}, {count}, is {side} {rule}", bounds.noun))
    }

    /// Returns the value that is in effect, or the empty text if there is none.
    fn value(&self, row: &'static Setting, overrides: &TopicOverrides) -> String {
        let first = overrides.synonyms(row, self.broker).into_iter().next();
        let value = first.map(|(_, value)| value).unwrap_or_default();
        match (row.name, stands_for(row, &value)) {
            (_, Some(other)) => self.value(other, overrides),
            // `message.timestamp.difference.max.ms` may replace these two.
            ("message.timestamp.before.max.ms", _) => {
                overrides.config(self.broker).message_timestamp_before_max_ms.to_string()
            }
            ("message.timestamp.after.max.ms", _) => {
                overrides.config(self.broker).message_timestamp_after_max_ms.to_string()
            }
            _ => value,
        }
    }

    /// Names a rule, with its value unless that comes from a config provider.
    fn cite(&self, rule: &str, value: &dyn Display) -> String {
        if self.broker.is_provided(rule) { format!("the rule {rule}") } else { format!("the rule {rule} ({value})") }
    }
}

impl CountBounds {
    fn new(noun: &'static str, min: Option<i32>, max: Option<i32>) -> Result<CountBounds, Invalid> {
        if min.zip(max).is_some_and(|(min, max)| min > max) {
            let reason = format!("is more than {PREFIX}{noun}.max, so no topic could be created");
            return Err(Invalid { name: format!("{PREFIX}{noun}.min"), reason });
        }
        Ok(CountBounds { noun, min, max })
    }
}

impl SettingCondition {
    fn parse(text: &str) -> Result<SettingCondition, String> {
        let form = || "write SETTING>=VALUE, SETTING<=VALUE or SETTING=VALUE|VALUE, separated by commas".to_owned();
        let (name, rest) = text.split_at(text.find(['<', '>', '=', '!']).ok_or_else(form)?);
        let (operator, value) = rest.split_at(rest.find(|c| !"<>=!".contains(c)).unwrap_or(rest.len()));
        let row = registry::topic(name.trim()).ok_or_else(|| topic::unknown(name.trim()).to_string())?;
        if row.name == "replication.factor" {
            return Err(format!("use {PREFIX}replicas.min and {PREFIX}replicas.max"));
        }
        let checked = |value: &str| {
            let value = row.check_human(value).map_err(|invalid| invalid.to_string())?;
            match stands_for(row, &value) {
                Some(other) => Err(format!("{value} stands for {}; write a value", other.name)),
                None => Ok(value),
            }
        };
        let no_number = || format!("{0} is no number; write {0}=VALUE|VALUE", row.name);
        let bound = || magnitude(row, &checked(value)?).ok_or_else(no_number);
        let allowed = match operator {
            ">=" => AllowedValues::AtLeast(bound()?),
            "<=" => AllowedValues::AtMost(bound()?),
            "=" => AllowedValues::OneOf(value.split('|').map(checked).collect::<Result<_, _>>()?),
            _ => return Err(form()),
        };
        Ok(SettingCondition { text: text.to_owned(), row, allowed })
    }

    /// Returns whether `new` meets the condition, or is not further from it than `old`.
    fn accepts(&self, old: Option<&str>, new: &str) -> bool {
        let number = |text: &str| magnitude(self.row, text);
        let (old_number, new_number) = (old.and_then(number), number(new));
        match &self.allowed {
            AllowedValues::AtLeast(min) => new_number.is_none_or(|new| new >= old_number.unwrap_or(*min).min(*min)),
            AllowedValues::AtMost(max) => new_number.is_none_or(|new| new <= old_number.unwrap_or(*max).max(*max)),
            AllowedValues::OneOf(values) => {
                let had = old.map(|old| elements(self.row, old)).unwrap_or_default();
                let accepted = || values.iter().map(String::as_str).chain(had.iter().copied());
                let is_same =
                    |one: &str, other: &str| one == other || number(one).is_some_and(|it| Some(it) == number(other));
                elements(self.row, new).into_iter().all(|part| accepted().any(|other| is_same(part, other)))
            }
        }
    }

    /// Returns why this condition cannot stand beside `other`.
    fn conflict_with(&self, other: &SettingCondition) -> Option<&'static str> {
        use AllowedValues::{AtLeast, AtMost, OneOf};
        match (&self.allowed, &other.allowed) {
            _ if self.row.name != other.row.name => None,
            (OneOf(_), _) | (_, OneOf(_)) => {
                Some("a setting with = has only one condition; separate its values with |")
            }
            (AtLeast(min), AtMost(max)) | (AtMost(max), AtLeast(min)) if min > max => Some("no value meets both"),
            _ => None,
        }
    }
}

fn conditions(texts: &[String]) -> Result<Vec<SettingCondition>, Invalid> {
    let refuse = |reason| Invalid { name: CONFIGS.into(), reason };
    if texts.len() > CONDITIONS_MAX {
        return Err(refuse(format!("has {} conditions; {CONDITIONS_MAX} are allowed", texts.len())));
    }
    let mut all: Vec<SettingCondition> = Vec::new();
    for text in texts {
        let shown = excerpt(text);
        let new = SettingCondition::parse(text).map_err(|why| refuse(format!("cannot have `{shown}`: {why}")))?;
        if let Some((other, why)) = all.iter().find_map(|other| Some((other, new.conflict_with(other)?))) {
            return Err(refuse(format!("cannot have both `{}` and `{shown}`: {why}", excerpt(&other.text))));
        }
        all.push(new);
    }
    Ok(all)
}

fn pattern(rule: &str, text: &str) -> Result<Regex, Invalid> {
    let refuse = |why| Invalid { name: rule.into(), reason: format!("is not a valid regular expression: {why}") };
    re2::build_whole(text, PATTERN_BYTES_MAX).map_err(refuse)
}

fn stands_for(row: &Setting, value: &str) -> Option<&'static Setting> {
    let (.., other) = STAND_INS.iter().find(|(name, stand_in, _)| *name == row.name && *stand_in == value)?;
    registry::topic(other)
}

/// Returns the number by which a value is compared with bounds. A negative size or time means that
/// there is no limit.
fn magnitude(row: &Setting, text: &str) -> Option<f64> {
    let is_number = matches!(row.kind, ConfigType::Short | ConfigType::Int | ConfigType::Long | ConfigType::Double);
    let number: f64 = text.parse().ok().filter(|_| is_number)?;
    Some(if number < 0.0 && row.unit != Unit::None { f64::INFINITY } else { number })
}

/// Returns the parts of a value that must each be allowed. An empty list has one empty part.
fn elements<'t>(row: &Setting, text: &'t str) -> Vec<&'t str> {
    if row.kind == ConfigType::List && !text.is_empty() { list(text).collect() } else { vec![text] }
}
