//! The flags that several commands have, and the syntax of `NAME=VALUE`.

use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args};

use crate::args::client_options::{SECURITY, SecurityFlags};
use crate::args::units;
use crate::output::report::{OutputFormat, tell};

/// The flags of every command that talks to a broker.
#[derive(Clone, Debug, Args)]
pub(crate) struct Global {
    /// Addresses of one or more brokers of the cluster, separated by commas [default:
    /// AILURUS_BOOTSTRAP in the environment, else the profile's, else 127.0.0.1:9092].
    // clap does not read the environment variable for this flag. It would treat the variable as an
    // argument, show it in each usage line, and print no help for a command without arguments.
    #[arg(
        short = 'b',
        long,
        visible_aliases = ["brokers", "bootstrap-server"],
        value_delimiter = ',',
        value_name = "HOST:PORT",
        global = true,
        help_heading = CONNECTION
    )]
    bootstrap: Vec<String>,
    /// Stored options to connect with, or `none`; see `ailurus profile` [default: AILURUS_PROFILE
    /// in the environment, else the current profile].
    #[arg(long, value_name = "NAME", global = true, help_heading = CONNECTION)]
    pub(crate) profile: Option<String>,
    /// Time limit for one operation, with all attempts: 500ms, 30s, 2m; a plain number is seconds.
    /// If it is given, it also ends the wait for a long task, such as a decommission.
    #[arg(
        long,
        default_value = "30s",
        value_parser = units::parse_timeout,
        value_name = "TIME",
        global = true,
        help_heading = CONNECTION
    )]
    pub(crate) timeout: Duration,
    /// The value of `--timeout`, if the command line has one.
    #[arg(skip)]
    pub(crate) wait_limit: Option<Duration>,
    #[command(flatten)]
    pub(crate) security: SecurityFlags,
    /// Output format.
    #[arg(long, value_enum, default_value = "table", global = true, help_heading = "Output")]
    pub(crate) format: OutputFormat,
    /// Log to standard error; -vv logs more. AILURUS_LOG takes a filter like
    /// `info,ailurus_rt=debug`.
    #[arg(short, long, action = clap::ArgAction::Count, global = true, help_heading = "Output")]
    pub(crate) verbose: u8,
}

/// Heading of the flags that say how to connect to a broker.
const CONNECTION: &str = "Connection";

impl Global {
    /// Sets `wait_limit`, and warns of a `--timeout` that looks like Kafka's milliseconds.
    pub(crate) fn note_timeout(&mut self, matches: &ArgMatches) {
        self.wait_limit = (matches.value_source("timeout") == Some(ValueSource::CommandLine)).then_some(self.timeout);
        let plain = matches.get_raw("timeout").and_then(|mut values| values.next()?.to_str()?.parse::<i64>().ok());
        if let Some(number) = plain.filter(|number| *number >= 1000 && number % 1000 == 0) {
            let span = units::show_span(number.saturating_mul(1000));
            tell(&format!(
                "warning: --timeout {number} is {span}, because a plain number is seconds; write {number}ms"
            ));
        }
    }

    /// Returns the bootstrap addresses. `variable` is the value of AILURUS_BOOTSTRAP, or else of
    /// the property `bootstrap.servers`.
    pub(crate) fn bootstrap(&self, variable: Option<String>) -> Vec<String> {
        if self.bootstrap.is_empty() { split_addresses(variable.as_deref()) } else { self.bootstrap.clone() }
    }

    /// Returns the addresses in `--bootstrap`.
    pub(crate) fn flagged_brokers(&self) -> &[String] {
        &self.bootstrap
    }
}

/// Splits a list of addresses at its commas. Without any, returns the default broker.
pub(crate) fn split_addresses(addresses: Option<&str>) -> Vec<String> {
    let addresses = addresses.filter(|addresses| !addresses.is_empty()).unwrap_or("127.0.0.1:9092");
    addresses.split(',').map(|address| address.trim().to_owned()).collect()
}

/// Returns the flags for the connection to a broker as hidden flags. Commands that do not connect
/// to a broker use them, so that their help does not show these flags.
pub(crate) fn hidden_connection() -> Vec<clap::Arg> {
    let global = Global::augment_args(clap::Command::new("global"));
    let connection =
        global.get_arguments().filter(|flag| matches!(flag.get_help_heading(), Some(CONNECTION | SECURITY)));
    connection.map(|flag| flag.clone().hide(true)).collect()
}

/// Parses `NAME=VALUE`, as in `--set retention.ms=7d`.
pub(crate) fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => Ok((name.trim().to_owned(), value.to_owned())),
        _ => Err(format!("`{text}` has no value: write NAME=VALUE")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs() {
        assert_eq!(parse_pair("a=b=c"), Ok(("a".into(), "b=c".into())));
        assert_eq!(parse_pair("a="), Ok(("a".into(), String::new())));
        assert!(parse_pair("a").is_err());
        assert!(parse_pair("=b").is_err());
    }
}
