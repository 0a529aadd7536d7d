//! The command line of the `ailurus` program, including the command that runs a broker.
//!
//! This crate makes no decisions about data. It reads settings and flags, runs an
//! [`ailurus_broker::Broker`], and prints what [`ailurus_client::Client`] returns. All state of the
//! process belongs here: signals, limits, the umask and the logger.
//!
//! Invariants: results go to standard output, everything else to standard error. A failure is an
//! error message with a hint and an exit code for its class (`output::error`). Commands that
//! delete or move something ask for confirmation first (`output::consent`).
//!
//! Reading order: `cli` parses the command line, with the shared arguments of `args`.
//! `session` connects a command to a cluster, `commands` carries it out, and `output` shows
//! the result. `habits` has tips for the command lines of other tools. `logging` owns the log.

mod args;
mod cli;
mod commands;
mod habits;
#[cfg(test)]
mod interface;
mod logging;
mod output;
mod session;
mod version;

use std::process::ExitCode;

use clap::CommandFactory;

use cli::{Cli, CliCommand};
use commands::config::Config;
use commands::{doctor, start};
use output::report;

/// Runs the command in the arguments of the process, and returns its exit code.
pub fn run() -> ExitCode {
    let Cli { global, command } = Cli::from_arguments();
    logging::log_to_stderr(global.verbose, matches!(command, CliCommand::Start(_)));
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
        CliCommand::Schema(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Apply(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Export(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Cluster(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Storage(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Mirror(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Table(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Explain(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Config(Config::Check(check)) => check.run(report::Output::new(global.format)),
        CliCommand::Config(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::LogLevel(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::User(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Token(verb) => session::run(global, async move |session| verb.run(&session).await),
        CliCommand::Security(verb) => session::finish(verb.run(report::Output::new(global.format))),
        CliCommand::Profile(verb) => session::finish(verb.run(&global)),
        CliCommand::Bundle(bundle) => session::run_alone(global, async move |global| bundle.run(global).await),
        CliCommand::Probe(probe) => session::run_alone(global, async move |global| probe.run(global).await),
        CliCommand::Kubernetes(verb) => {
            session::finish(session::on_one_shard(async move || verb.run(report::Output::new(global.format)).await))
        }
        CliCommand::Completions(shell) => session::finish(shell.run(Cli::command())),
        CliCommand::Man(pages) => session::finish(pages.run(Cli::command())),
    }
}
