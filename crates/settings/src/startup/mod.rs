//! Reads the configuration file, the environment and flags into layers.
//!
//! Each form is only a syntax for pairs of a name and a value. One function judges all pairs, so a
//! setting means the same in each form. A pair is applied, noted for a warning, or refused with its
//! place. An unknown setting of security is always refused, because a broker that ignored it might
//! be open.
//!
//! - `environment` and `toml_file`: the forms that need more than a few lines.
//! - `kafka`: the variables of Kafka's container images.
//! - `membership`: recognizing the settings of a member of a Kafka cluster.
//! - `providers`: values that refer to files and variables.
//! - `tolerated`: the wrong values that only cause a warning.
//! - `candidates`: where each value came from.
//! - `warnings`: the settings that do not do what they seem to say.

pub(crate) mod candidates;
mod environment;
pub(crate) mod error;
mod kafka;
mod membership;
mod pair;
pub(crate) mod providers;
mod tolerated;
mod toml_file;
pub(crate) mod unknown_names;
mod warnings;

pub use environment::ReadFile;

use self::pair::SettingSyntax;
use crate::resources::{group, listeners};
use crate::{BrokerSettings, Invalid, StartupError, TopicOverrides, TopicRules, parse_properties};

impl BrokerSettings {
    /// Applies a `NAME=VALUE` argument of `--set`.
    pub fn set_pair(&mut self, pair: &str) -> Result<(), StartupError> {
        let (name, value) = pair.split_once('=').ok_or_else(|| StartupError::NotAPair(pair.to_owned()))?;
        self.apply(SettingSyntax::Flag, name.trim(), value, "--set")
    }

    /// Applies a configuration file of Apache Kafka. `file` is the name of the file for error
    /// messages.
    ///
    /// # Errors
    /// All properties that cannot be applied, each with the reason.
    pub fn load_properties(&mut self, file: &str, bytes: &[u8]) -> Result<(), StartupError> {
        let mut errors = Vec::new();
        for property in parse_properties(file, bytes)? {
            let place = format!("{file}:{}", property.line);
            let applied = self.apply(SettingSyntax::Properties, &property.name, &property.value, &place);
            errors.extend(applied.err().map(|error| error.at(place)));
        }
        StartupError::all(errors)
    }

    /// Checks rules that concern several settings, possibly of different layers. Called at the end
    /// of startup.
    pub fn check(&self) -> Result<(), StartupError> {
        let config = self.config();
        if config.group_min_session_timeout_ms > config.group_max_session_timeout_ms {
            let (min, max) = (config.group_min_session_timeout_ms, config.group_max_session_timeout_ms);
            let reason = format!("is {min}, which is more than group.max.session.timeout.ms ({max})");
            return Err(Invalid { name: "group.min.session.timeout.ms".into(), reason }.into());
        }
        let (heartbeat, election) = (config.raft_heartbeat_interval_ms, config.raft_election_timeout_ms);
        if heartbeat > election / 3 {
            let reason = format!("is {heartbeat}, which is more than a third of raft.election.timeout.ms ({election})");
            return Err(Invalid { name: "raft.heartbeat.interval.ms".into(), reason }.into());
        }
        if config.group_consumer_assignors.is_empty() {
            return Err(Invalid { name: "group.consumer.assignors".into(), reason: "must have a value".into() }.into());
        }
        let (sessions, size) = (config.group_share_max_share_sessions, config.group_share_max_size);
        if sessions < size {
            let reason = format!("is {sessions}, which is less than group.share.max.size ({size})");
            return Err(Invalid { name: "group.share.max.share.sessions".into(), reason }.into());
        }
        check_totals(&config)?;
        crate::resources::catalog::check(&config)?;
        TopicRules::new(self, &config)?;
        listeners::check(self, &config)?;
        group::check_defaults(self)?;
        TopicOverrides::default().check_with(self).map_err(StartupError::from)
    }
}

/// Checks that a raised size does not let all items of a kind grow beyond their greatest number at
/// the default size. A snapshot of the controller's log has all users and quotas in one record, and
/// each shard compiles all telemetry subscriptions.
fn check_totals(config: &crate::BrokerConfig) -> Result<(), Invalid> {
    let names = ("max.name.bytes", config.max_name_bytes);
    let patterns = ("telemetry.max.regex.bytes", config.telemetry_max_regex_bytes);
    let totals = [
        ("max.users", config.max_users, names, 100_000 * 255),
        ("max.quota.entities", config.max_quota_entities, names, 100_000 * 512),
        ("telemetry.max.subscriptions", config.telemetry_max_subscriptions, patterns, 10_000 * 16_384),
    ];
    for (name, count, (size_name, size), total_max) in totals {
        let count_max = total_max / size;
        if count > count_max {
            let reason = format!("is {count}, but {size_name}={size} allows at most {count_max}");
            return Err(Invalid { name: name.into(), reason });
        }
    }
    Ok(())
}
