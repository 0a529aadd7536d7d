//! The `ailurus` binary: the broker and the command line.
//!
//! The binary makes no decisions about data. It reads settings and flags, runs an
//! [`ailurus_broker::Broker`], and prints what [`ailurus_client::Client`] returns. All state of the
//! process belongs here: signals, limits, the umask, the logger and the allocator.
//!
//! Invariants: results go to standard output, everything else to standard error. A failure is an
//! error message with a hint and an exit code for its class ([`output::error`]). Commands that
//! delete or move something ask for confirmation first ([`output::consent`]).
//!
//! Reading order: [`cli`] parses the command line, with the shared arguments of [`args`].
//! [`session`] connects a command to a cluster, [`commands`] carries it out, and [`output`] shows
//! the result.

mod args;
mod cli;
mod commands;
#[cfg(test)]
mod interface;
mod output;
mod session;
mod version;

use std::io::IsTerminal;
use std::process::ExitCode;

use clap::CommandFactory;
use tracing_subscriber::EnvFilter;

use cli::{Cli, CliCommand};
use commands::config::Config;
use commands::{doctor, start};
use output::report::{self, tell};

/// Shards often free memory that another shard allocated. mimalloc returns it without a lock. The
/// allocator of the C library would take a lock, and the two shards would wait for each other.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let Cli { global, command } = Cli::from_arguments();
    log_to_stderr(global.verbose, matches!(command, CliCommand::Start(_)));
    match command {
        CliCommand::Start(start) => start::run(&global, &start),
        CliCommand::Doctor(doctor) => doctor::run(&global, doctor),
        CliCommand::Topic(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Partition(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Group(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Quota(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Transaction(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Acl(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Role(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Produce(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Consume(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Cluster(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Explain(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Config(Config::Check(check)) => check.run(report::Output::new(global.format)),
        CliCommand::Config(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::User(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Security(verb) => session::finish(verb.run(report::Output::new(global.format))),
        CliCommand::Probe(probe) => session::finish(session::on_one_shard(async move || probe.run(&global).await)),
        CliCommand::Kubernetes(verb) => {
            session::finish(session::on_one_shard(async move || verb.run(report::Output::new(global.format)).await))
        }
        CliCommand::Completions(shell) => session::finish(shell.run(Cli::command())),
        CliCommand::Man(pages) => session::finish(pages.run(Cli::command())),
    }
}

/// Sets up logging. The broker logs normal events, other commands only warnings and errors.
/// `AILURUS_LOG` overrides both levels.
fn log_to_stderr(verbose: u8, broker: bool) {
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
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).with_ansi(ansi);
    log.log_internal_errors(false).fmt_fields(report::log::EscapedFields).init();
}

/// Returns a word of a log filter that is a misspelt level. The filter would take it for the name
/// of a module and log nothing.
fn unknown_level(filter: &str) -> Option<&str> {
    let is_level = |word: &&str| word.parse::<tracing::Level>().is_ok() || word.eq_ignore_ascii_case("off");
    let is_module = |word: &&str| word.contains(['=', ':', '[']) || word.starts_with("ailurus");
    filter.split(',').map(str::trim).find(|word| !word.is_empty() && !is_level(word) && !is_module(word))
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
}
