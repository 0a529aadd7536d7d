//! The log of the process: its filter at the start, and the changes that clients make later.
//!
//! The filter is behind a lock, but a disabled statement does not take it: `tracing` caches for
//! each statement whether it is enabled, and a change of the filter renews that cache. Only a
//! directive about spans in `AILURUS_LOG` makes statements ask the filter each time.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use ailurus_kafka::loggers::{self, LogControl, LogLevel, LogLevelChange, ROOT_LOGGER};
use tracing_subscriber::{EnvFilter, reload};

use crate::output::report::log::EscapedFields;
use crate::output::report::tell;

/// The libraries of the broker that log. Each one is a logger.
const CRATES: &[&str] = &[
    "ailurus_admin",
    "ailurus_broker",
    "ailurus_cluster",
    "ailurus_coordinator",
    "ailurus_http",
    "ailurus_kafka",
    "ailurus_kafka_control",
    "ailurus_mirror",
    "ailurus_partition",
    "ailurus_registry",
    "ailurus_replica",
    "ailurus_rest",
    "ailurus_rpc",
    "ailurus_rt",
    "ailurus_stm",
    "ailurus_storage",
    "ailurus_tables",
    "ailurus_tiering",
];

/// Sets up logging. The broker logs normal events, other commands only warnings and errors.
/// `AILURUS_LOG` overrides both levels.
pub(crate) fn log_to_stderr(verbose: u8, broker: bool) {
    let level = match verbose + u8::from(broker) {
        // Warnings about a busy shard are disabled: a command has only one shard, and keeps it busy
        // when it prints a lot or to a slow reader.
        0 => "warn,ailurus_rt=off",
        1 => "info",
        2 => "debug",
        _ => "trace",
    };
    let asked = std::env::var("AILURUS_LOG").ok();
    let filter = EnvFilter::new(asked.as_deref().unwrap_or(level));
    if let Some(word) = asked.as_deref().and_then(unknown_level) {
        tell(&format!("AILURUS_LOG: `{word}` is not a level: use error, warn, info, debug, trace or off"));
    }
    let ansi = std::io::stderr().is_terminal();
    // Internal errors are not logged: without this, a failed write to standard error would be
    // reported by a panic. A log that cannot be written is no reason to end.
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(ansi).log_internal_errors(false);
    let log = log.fmt_fields(EscapedFields).with_env_filter(filter).with_filter_reloading();
    loggers::install(ReloadedFilter(log.reload_handle()));
    log.init();
}

/// Returns a word of a log filter that is a misspelt level. The filter would take it for the name
/// of a module and log nothing.
fn unknown_level(filter: &str) -> Option<&str> {
    let is_level = |word: &&str| word.parse::<tracing::Level>().is_ok() || word.eq_ignore_ascii_case("off");
    let is_module = |word: &&str| word.contains(['=', ':', '[']) || word.starts_with("ailurus");
    filter.split(',').map(str::trim).find(|word| !word.is_empty() && !is_level(word) && !is_module(word))
}

/// The filter of the global subscriber. It is the only place that knows the levels.
struct ReloadedFilter<S>(reload::Handle<EnvFilter, S>);

impl<S> LogControl for ReloadedFilter<S> {
    fn levels(&self) -> Vec<(String, LogLevel)> {
        self.0.with_current(levels_of).expect("the global subscriber is never dropped")
    }

    fn change(&self, changes: &[LogLevelChange]) {
        self.0.modify(|filter| *filter = changed(filter, changes)).expect("the global subscriber is never dropped");
    }
}

/// Returns the name of a level in a filter.
fn filter_word(level: LogLevel) -> &'static str {
    if level == LogLevel::Fatal { "off" } else { level.name() }
}

/// Returns the target and the level of a directive. The target of the root is empty. A directive
/// about spans or fields belongs to no logger.
fn parse_directive(directive: &str) -> Option<(&str, LogLevel)> {
    let (target, word) = directive.split_once('=').unwrap_or(("", directive));
    let level = LogLevel::ALL.into_iter().find(|level| filter_word(*level).eq_ignore_ascii_case(word))?;
    (!target.contains(['[', ']'])).then_some((target, level))
}

/// Returns the levels of the root, of the crates, and of all other targets that the filter names.
fn levels_of(filter: &EnvFilter) -> Vec<(String, LogLevel)> {
    let text = filter.to_string();
    let directives: Vec<_> = text.split(',').filter_map(parse_directive).collect();
    let targets: BTreeSet<&str> =
        directives.iter().map(|(target, _)| *target).chain(CRATES.iter().copied()).chain([""]).collect();
    let logger = |target: &str| {
        let applying = directives.iter().filter(|(prefix, _)| target.starts_with(prefix));
        let level = applying.max_by_key(|(prefix, _)| prefix.len()).map_or(LogLevel::Fatal, |(_, level)| *level);
        (if target.is_empty() { ROOT_LOGGER } else { target }.to_owned(), level)
    };
    targets.into_iter().filter(|target| *target != ROOT_LOGGER).map(logger).collect()
}

/// Returns the filter with the directives of the changed loggers replaced.
fn changed(filter: &EnvFilter, changes: &[LogLevelChange]) -> EnvFilter {
    // The root gets a directive in any case, because an empty filter would log errors.
    let mut directives: Vec<String> = format!("off,{filter}").split(',').map(str::to_owned).collect();
    for LogLevelChange { logger, level } in changes {
        let (target, sign) = if logger == ROOT_LOGGER { ("", "") } else { (logger.as_str(), "=") };
        directives.retain(|directive| parse_directive(directive).is_none_or(|(known, _)| known != target));
        directives.extend(level.map(|level| format!("{target}{sign}{}", filter_word(level))));
    }
    EnvFilter::new(directives.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_level_is_found() {
        for (filter, found) in [
            ("info", None),
            ("", None),
            ("warn,ailurus_rt=debug", None),
            ("ailurus_kafka", None),
            ("INFO,off", None),
            ("warning", Some("warning")),
            ("ailurus_rt=debug,verbose", Some("verbose")),
        ] {
            assert_eq!(unknown_level(filter), found, "{filter}");
        }
    }

    #[test]
    fn a_logger_has_the_level_of_its_longest_prefix() {
        for (filter, logger, level) in [
            ("info", "ailurus_rt", LogLevel::Info),
            ("", "root", LogLevel::Error),
            ("ailurus_rt", "root", LogLevel::Fatal),
            ("ailurus_rt", "ailurus_rt", LogLevel::Trace),
            ("warn,ailurus=debug", "ailurus_stm", LogLevel::Debug),
            ("warn,ailurus_stm::runtime=debug", "ailurus_stm", LogLevel::Warn),
            ("warn,ailurus_stm::runtime=debug", "ailurus_stm::runtime", LogLevel::Debug),
            ("warn,ailurus_rt[span]=trace", "ailurus_rt", LogLevel::Warn),
        ] {
            assert!(levels_of(&EnvFilter::new(filter)).contains(&(logger.to_owned(), level)), "{filter}: {logger}");
        }
    }

    #[test]
    fn a_change_keeps_the_other_directives() {
        for (before, logger, level, after) in [
            ("info,ailurus_rt=warn", "root", Some(LogLevel::Debug), "debug,ailurus_rt=warn"),
            ("info,ailurus_rt=warn", "ailurus_rt", Some(LogLevel::Fatal), "info,ailurus_rt=off"),
            ("info,ailurus_rt=warn,a[b]=trace", "ailurus_rt", None, "info,a[b]=trace"),
            ("ailurus_rt=warn", "ailurus_rt", None, "off"),
        ] {
            let filter = changed(&EnvFilter::new(before), &[LogLevelChange { logger: logger.to_owned(), level }]);
            assert_eq!(filter.to_string(), EnvFilter::new(after).to_string(), "{before}");
        }
    }
}
