//! The wrong values that do not stop a start, because release `03f02289` ignores them.

use crate::resources::overrides::row_of;

/// The settings of which that release ignores every value. The default of each one is safe.
const ANY_VALUE: &[&str] = &[
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "group.coordinator.rebalance.protocols",
    "group.streams.acceptable.recovery.lag",
    "group.streams.max.size",
    "group.streams.rack.aware.assignment.tags",
    "group.streams.task.offset.interval.ms",
    "remote.log.manager.copy.max.bytes.per.second",
    "remote.log.manager.fetch.max.bytes.per.second",
    "remote.storage.new.topics.enable",
    "remote.storage.scrub.bytes.per.second",
    "remote.storage.scrub.interval.ms",
];

/// Prefixes of the settings that protect something. Only an empty value is tolerated, because it
/// asks for no protection.
const EMPTY_VALUE: &[&str] =
    &["delegation.token.", "max.delegation.tokens", "remote.storage.read.only", "sasl.kerberos."];

/// Returns whether a wrong value or a typo in the name of this setting is only worth a warning.
pub(super) fn is_lenient(setting: &str) -> bool {
    ANY_VALUE.contains(&setting)
}

/// Returns the warning about a wrong value that the start ignores.
pub(super) fn warning(name: &str, value: &str) -> Option<String> {
    let row = row_of(name)?;
    let may_be_empty = EMPTY_VALUE.iter().any(|prefix| row.name.starts_with(prefix));
    let is_tolerated = is_lenient(row.name) || (value.is_empty() && may_be_empty);
    let invalid = is_tolerated.then(|| row.check_human(value))?.err()?;
    Some(format!("{invalid} (ignored)"))
}
