//! A group's overrides and its resulting configuration.
//!
//! The broker's settings give the default and the bounds of most group settings. A value outside
//! the bounds is refused when it is set. If a broker starts with narrower bounds later, the stored
//! value stays, and the nearest bound is in effect.

use std::ops::RangeInclusive;

use crate::registry;
use crate::resources::broker::chain;
use crate::schema::setting::Setting;
use crate::table::GroupConfig;
use crate::{BrokerSettings, ConfigSource, ConfigSynonym, Invalid, Texts};

/// The heartbeat interval and the session timeout of each type of group.
const HEARTBEATS: [(&str, &str); 3] = [
    ("consumer.heartbeat.interval.ms", "consumer.session.timeout.ms"),
    ("share.heartbeat.interval.ms", "share.session.timeout.ms"),
    ("streams.heartbeat.interval.ms", "streams.session.timeout.ms"),
];

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

impl GroupConfig {
    /// Returns the configuration of a group with the stored `overrides`. Overrides that this
    /// version does not support are ignored.
    pub fn new(overrides: &Texts, broker: &BrokerSettings) -> GroupConfig {
        GroupConfig::from_texts(|name| value(row(name), overrides, broker))
    }
}

impl Default for GroupConfig {
    fn default() -> Self {
        GroupConfig::new(&Texts::new(), &BrokerSettings::default())
    }
}

/// Returns all values that apply to a group setting, in order of precedence. Each is paired with
/// the value that is in effect if it is the first.
pub(crate) fn synonyms(row: &Setting, overrides: &Texts, broker: &BrokerSettings) -> Vec<(ConfigSynonym, String)> {
    let synonym =
        |source, text: &str| ConfigSynonym { name: row.name.to_owned(), value: Some(text.to_owned()), source };
    let own = overrides.get(row.name).and_then(|text| row.check(text).ok());
    let own = own.map(|text| (synonym(ConfigSource::DynamicGroup, &text), clamped(row, text, broker)));
    let behind = row.broker.iter().flat_map(|(name, _)| broker.candidates(&chain(broker_row(name))));
    let default = row.default.map(|text| (synonym(ConfigSource::Default, text), text.to_owned()));
    own.into_iter().chain(behind.map(|candidate| (candidate.synonym, candidate.value))).chain(default).collect()
}

/// Returns the value of a group setting that is in effect.
pub(crate) fn value(row: &Setting, overrides: &Texts, broker: &BrokerSettings) -> Option<String> {
    synonyms(row, overrides, broker).into_iter().next().map(|(_, value)| value)
}

/// Checks a group's overrides against the broker's bounds and against each other.
pub(crate) fn check_overrides(overrides: &Texts, broker: &BrokerSettings) -> Result<(), Invalid> {
    for row in registry::group_settings() {
        if let Some(number) = overrides.get(row.name).and_then(|text| text.parse().ok()) {
            check_bounds(row.name, number, row, broker)?;
        }
    }
    if overrides.get(DEAD_LETTER_TOPIC).is_some_and(|topic| topic.starts_with("__")) {
        let reason = "must not begin with `__`, which marks internal topics".to_owned();
        return Err(Invalid { name: DEAD_LETTER_TOPIC.to_owned(), reason });
    }
    let number = |name| value(row(name), overrides, broker).and_then(|text| text.parse().ok());
    for (heartbeat, session) in HEARTBEATS {
        let number = |name| number(name).expect("the broker has a default");
        check_heartbeat((heartbeat, number(heartbeat)), (session, number(session)))?;
    }
    Ok(())
}

/// Checks the broker's defaults for groups against its bounds and against each other.
pub(crate) fn check_defaults(broker: &BrokerSettings) -> Result<(), Invalid> {
    let default = |row: &Setting| row.broker.first().map(|&(name, _)| (name, number(broker, name)));
    for row in registry::group_settings().filter(|row| row.min.or(row.max).is_some()) {
        if let Some((name, number)) = default(row) {
            check_bounds(name, number, row, broker)?;
        }
    }
    for (heartbeat, session) in HEARTBEATS {
        let default = |name| default(row(name)).expect("the broker has a default");
        check_heartbeat(default(heartbeat), default(session))?;
    }
    Ok(())
}

/// Checks that `value`, which the setting `name` has, is within the broker's bounds for `row`.
fn check_bounds(name: &str, value: i64, row: &Setting, broker: &BrokerSettings) -> Result<(), Invalid> {
    let allowed = bounds(row, broker);
    let reason = match (row.min, row.max) {
        (Some(min), _) if value < *allowed.start() => format!("less than {min} ({})", allowed.start()),
        (_, Some(max)) if value > *allowed.end() => format!("more than {max} ({})", allowed.end()),
        _ => return Ok(()),
    };
    Err(Invalid { name: name.to_owned(), reason: format!("is {value}, which is {reason}") })
}

fn check_heartbeat((name, interval): (&str, i64), (session, timeout): (&str, i64)) -> Result<(), Invalid> {
    if interval < timeout {
        return Ok(());
    }
    Err(Invalid {
        name: name.to_owned(),
        reason: format!("is {interval}, which is not less than {session} ({timeout})"),
    })
}

/// Moves a number into the broker's bounds for `row`. Other texts stay unchanged.
fn clamped(row: &Setting, text: String, broker: &BrokerSettings) -> String {
    let allowed = bounds(row, broker);
    text.parse::<i64>().map_or(text, |number| number.min(*allowed.end()).max(*allowed.start()).to_string())
}

fn bounds(row: &Setting, broker: &BrokerSettings) -> RangeInclusive<i64> {
    row.min.map_or(i64::MIN, |name| number(broker, name))..=row.max.map_or(i64::MAX, |name| number(broker, name))
}

fn number(broker: &BrokerSettings, name: &str) -> i64 {
    broker.get(name).and_then(|text| text.parse().ok()).expect("defaults and bounds of groups are numbers")
}

fn row(name: &str) -> &'static Setting {
    registry::group(name).expect("the name is from the table of group settings")
}

fn broker_row(name: &str) -> &'static Setting {
    registry::broker(name).expect("the broker's defaults are rows")
}
