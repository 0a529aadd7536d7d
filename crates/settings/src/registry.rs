//! Finds the rows of settings by name.
//!
//! The broker settings that are defaults of topic settings are not in the tables.
//! `log.retention.ms`, `log.retention.minutes` and `log.retention.hours` are derived from the row
//! of `retention.ms`, and aliases such as `broker.id` from the row that names them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::schema::setting::{ConfigType, Scope, Setting, Unit};
use crate::table::accepted::{BROKER_ACCEPTED, GROUP_ACCEPTED, TOPIC_ACCEPTED};
use crate::table::broker::BROKER;
use crate::table::group::GROUP;
use crate::table::subscription::SUBSCRIPTION;
use crate::table::topic::TOPIC;

type Rows = BTreeMap<&'static str, Setting>;

static TOPIC_ROWS: LazyLock<Rows> =
    LazyLock::new(|| TOPIC.iter().chain(TOPIC_ACCEPTED).map(|row| (row.name, *row)).collect());

static GROUP_ROWS: LazyLock<Rows> =
    LazyLock::new(|| GROUP.iter().chain(GROUP_ACCEPTED).map(|row| (row.name, *row)).collect());

static SUBSCRIPTION_ROWS: LazyLock<Rows> = LazyLock::new(|| SUBSCRIPTION.iter().map(|row| (row.name, *row)).collect());

static BROKER_ROWS: LazyLock<Rows> = LazyLock::new(|| {
    let own = BROKER.iter().chain(BROKER_ACCEPTED);
    let aliases = own.clone().flat_map(aliases);
    let defaults = TOPIC_ROWS.values().flat_map(defaults);
    own.copied().chain(aliases).chain(defaults).map(|row| (row.name, row)).collect()
});

/// Returns the topic setting with this name.
pub fn topic(name: &str) -> Option<&'static Setting> {
    TOPIC_ROWS.get(name)
}

/// Returns the broker setting with this name.
pub fn broker(name: &str) -> Option<&'static Setting> {
    BROKER_ROWS.get(name)
}

/// Returns the group setting with this name.
pub fn group(name: &str) -> Option<&'static Setting> {
    GROUP_ROWS.get(name)
}

/// Returns the setting of telemetry subscriptions with this name.
pub fn subscription(name: &str) -> Option<&'static Setting> {
    SUBSCRIPTION_ROWS.get(name)
}

/// Returns all group settings, sorted by name.
pub fn group_settings() -> impl Iterator<Item = &'static Setting> {
    GROUP_ROWS.values()
}

/// Returns all settings of telemetry subscriptions, sorted by name.
pub fn subscription_settings() -> impl Iterator<Item = &'static Setting> {
    SUBSCRIPTION_ROWS.values()
}

/// Returns all topic settings, sorted by name.
pub fn topic_settings() -> impl Iterator<Item = &'static Setting> {
    TOPIC_ROWS.values()
}

/// Returns all broker settings, sorted by name, including those that are defaults of topic
/// settings.
pub fn broker_settings() -> impl Iterator<Item = &'static Setting> {
    BROKER_ROWS.values()
}

/// Returns the most similar name of a setting, as a suggestion for an unknown `name`. The cost of a
/// comparison is the product of both lengths, so a text that is much longer than any name is not
/// compared.
pub fn nearest(name: &str, among: impl Iterator<Item = &'static Setting>) -> Option<&'static str> {
    if name.len() > TYPO_BYTES_MAX {
        return None;
    }
    let typos = |row: &Setting| strsim::damerau_levenshtein(&name.to_ascii_lowercase(), row.name);
    let (distance, row) = among.map(|row| (typos(row), row)).min_by_key(|(distance, _)| *distance)?;
    (distance <= 2.max(name.len() / 4)).then_some(row.name)
}

/// The maximum length in bytes of a text that is compared with names. No name comes near it, even
/// with typos.
pub(crate) const TYPO_BYTES_MAX: usize = 120;

/// Returns the rows of the broker settings behind one topic setting. The first one can be changed
/// while the broker runs; the last one has the default.
fn defaults(of: &'static Setting) -> Vec<Setting> {
    let last = of.broker.len().saturating_sub(1);
    let row = |(at, &(name, factor)): (usize, &(&'static str, i64))| Setting {
        name,
        kind: if factor == 1 { of.kind } else { ConfigType::Int },
        unit: match factor {
            60_000 => Unit::Minutes,
            3_600_000 => Unit::Hours,
            _ => of.unit,
        },
        default: of.default.filter(|_| at == last).map(|text| unscaled(text, factor)),
        valid: of.valid,
        scope: if at == 0 { Scope::BrokerDynamic } else { Scope::BrokerStatic },
        active: of.active,
        unlisted: of.unlisted,
        broker: &[],
        min: None,
        max: None,
        synonyms: leak(of.broker[at + 1..].iter().map(|(name, coarser)| (*name, coarser / factor)).collect()),
        example: unscaled(of.example, factor),
        doc: String::leak(format!("For topics that do not set `{}`. {}", of.name, of.doc)),
    };
    of.broker.iter().enumerate().map(row).collect()
}

/// Returns the rows of a broker setting's other names. An alias applies if the setting itself is
/// not set.
fn aliases(of: &Setting) -> Vec<Setting> {
    let row = |&(name, _): &(&'static str, i64)| Setting {
        name,
        default: None,
        synonyms: leak(vec![(of.name, 1)]),
        doc: String::leak(format!("Another name of `{}`, which takes precedence. {}", of.name, of.doc)),
        ..*of
    };
    of.synonyms.iter().map(row).collect()
}

fn unscaled(text: &'static str, factor: i64) -> &'static str {
    match text.parse::<i64>() {
        Ok(number) if factor != 1 => String::leak((number / factor).to_string()),
        _ => text,
    }
}

/// Makes rows `'static`. They are created once and live as long as the process.
fn leak<T>(rows: Vec<T>) -> &'static [T] {
    Vec::leak(rows)
}
