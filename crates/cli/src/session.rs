//! Runs a command that talks to a broker, with a client and an output for its report.

use std::process::ExitCode;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig, ConnectionChange};
use ailurus_rt as rt;
use serde_json::{Value, json};

use crate::args::connection::{BrokerAccess, ConnectionSources};
use crate::args::flags::Global;
use crate::args::names;
use crate::args::units::show_span;
use crate::output::error::{Class, CommandError, NO_MAJORITY};
use crate::output::report::{Output, Section, tell};
use crate::output::{activity, consent};

/// Memory limit in bytes for responses in progress.
const MEMORY_BYTES: u64 = 256 << 20;

/// More outcomes than this are counted in a summary.
const SUMMARIZED_ABOVE: usize = 3;

/// The client and the output of a command.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) output: Output,
    /// The time limit of a long task, if `--timeout` is given.
    pub(crate) wait_limit: Option<Duration>,
}

/// Returns the configuration of a command's client.
pub(crate) fn client_config(global: &Global, access: &BrokerAccess) -> Result<ClientConfig, CommandError> {
    let options = &access.options;
    Ok(ClientConfig {
        bootstrap: access.bootstrap.clone(),
        client_id: options.get("client.id").unwrap_or("ailurus-cli").to_owned(),
        timeout: global.timeout,
        security: options.security()?,
        probes_for_sasl: true,
        watches_cluster: true,
        ..ClientConfig::default()
    })
}

/// Runs a command on one shard and returns its exit code.
pub(crate) fn run<F>(global: Global, verb: F) -> ExitCode
where
    F: AsyncFnOnce(Session) -> Result<(), CommandError> + Send + 'static,
{
    run_boxed(global, Box::new(move |session| Box::pin(async move { verb(session).await })))
}

type BoxedVerb = Box<dyn FnOnce(Session) -> rt::LocalBoxFuture<Result<(), CommandError>> + Send>;

/// The part of [`run`] that is not compiled again for each command.
fn run_boxed(global: Global, verb: BoxedVerb) -> ExitCode {
    finish(on_one_shard(async move || {
        let access = ConnectionSources::read(&global)?.for_brokers()?;
        access.profile.iter().for_each(|name| consent::name_profile(name));
        let session = Session::new(&global, &access)?;
        let client = session.client.clone();
        client.observe_connection(|change| {
            if let ConnectionChange::NoMajority(why) = change {
                warn_of_minority(why, "waiting for it until --timeout");
            }
        });
        let outcome = watched(&global, verb(session)).await;
        tell_gaps(&client, &outcome);
        match outcome {
            Ok(()) => Ok(()),
            Err(fault) => Err(names::suggest(&client, fault).await),
        }
    }))
}

/// Runs a command that makes its own connections, and returns its exit code.
pub(crate) fn run_alone<F>(global: Global, verb: F) -> ExitCode
where
    F: AsyncFnOnce(&Global) -> Result<(), CommandError> + Send + 'static,
{
    finish(on_one_shard(async move || watched(&global, verb(&global)).await))
}

/// Runs `work`, and shows its progress unless a log shares the terminal.
async fn watched<T>(global: &Global, work: impl Future<Output = T>) -> T {
    activity::watch(Output::new(global.format).is_watched() && global.verbose == 0, work).await
}

/// Tells what the output of a command lacks because brokers are missing.
fn tell_gaps(client: &Client, outcome: &Result<(), CommandError>) {
    for (broker, why) in client.take_left_out() {
        tell(&format!("warning: broker {broker} is left out, because {why}; see `ailurus cluster health`"));
    }
    // `cluster health` keeps to its broker, and reports the lost majority itself.
    let is_told = client.keeps_to_first_broker() || outcome.as_ref().is_err_and(CommandError::names_lost_majority);
    if let Some(why) = client.lost_majority().filter(|_| !is_told) {
        warn_of_minority(why, "this broker's own state may be out of date");
    }
}

fn warn_of_minority(why: String, consequence: &str) {
    tell(&format!("warning: {NO_MAJORITY}"));
    tell(&format!("   note: {why}; {consequence}"));
}

/// Runs `main` on a single shard that is not pinned to a CPU.
pub(crate) fn on_one_shard<F>(main: F) -> Result<(), CommandError>
where
    F: AsyncFnOnce() -> Result<(), CommandError> + Send + 'static,
{
    let config = rt::RuntimeConfig { shards: 1, memory: MEMORY_BYTES, ..rt::RuntimeConfig::small() };
    match rt::run(config, move || async move { main().await }) {
        Ok(outcome) => outcome,
        Err(error) => Err(CommandError::local(format!("cannot start: {error}"))
            .hint("`ailurus doctor` shows what is missing on this machine")),
    }
}

/// Prints the failure, if there is one, and returns the exit code.
pub(crate) fn finish(outcome: Result<(), CommandError>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(fault) => {
            if !fault.is_silent() {
                tell(&fault);
            }
            fault.exit_code()
        }
    }
}

impl Session {
    pub(crate) fn new(global: &Global, access: &BrokerAccess) -> Result<Session, CommandError> {
        let client = Client::new(client_config(global, access)?);
        Ok(Session { client, output: Output::new(global.format), wait_limit: global.wait_limit })
    }

    /// Waits for a long `task`. Returns `None` if `--timeout` is given and passes first.
    pub(crate) async fn wait_for<T>(&self, task: impl Future<Output = T>) -> Option<T> {
        match self.wait_limit {
            Some(limit) => rt::timeout(limit, task).await.ok(),
            None => Some(task.await),
        }
    }

    /// Returns the failure of a [`Session::wait_for`] that has left things in this `state`.
    pub(crate) fn gave_up(&self, state: &str) -> CommandError {
        let limit = show_span(self.client.config().timeout.as_millis() as i64);
        CommandError::new(Class::Timeout, format!("--timeout has passed after {limit}: {state}"))
            .hint("without --timeout, the command waits until the end")
    }

    /// Reports what a command would do, and then fails as the command would for the `others`.
    pub(crate) async fn show_preview(
        &self,
        values: Vec<Value>,
        sections: &[Section],
        others: Vec<(Value, Result<String, CommandError>)>,
    ) -> Result<(), CommandError> {
        let mut outcomes = Vec::new();
        match self.output.is_json() {
            true => outcomes.extend(values.into_iter().map(|value| (value, Ok(String::new())))),
            false => self.output.show(&Value::Null, sections)?,
        }
        outcomes.extend(others.into_iter().filter(|(_, outcome)| outcome.is_err()));
        self.show_outcomes(outcomes).await
    }

    /// Reports the outcome for several objects: one line for each success, then the faults.
    pub(crate) async fn show_outcomes(
        &self,
        outcomes: Vec<(Value, Result<String, CommandError>)>,
    ) -> Result<(), CommandError> {
        let mut lines = Vec::new();
        let mut values = Vec::new();
        let mut faults = Vec::new();
        for (mut value, outcome) in outcomes {
            match outcome {
                Ok(line) => lines.push(Section::line(line)),
                Err(fault) => {
                    let fault = names::suggest(&self.client, fault).await;
                    value["error"] = json!(fault.sentence());
                    value["code"] = json!(fault.code());
                    faults.push(fault);
                }
            }
            values.push(value);
        }
        if !lines.is_empty() || self.output.is_json() {
            self.output.show(&Value::Array(values), &lines)?;
        }
        if lines.len() + faults.len() > SUMMARIZED_ABOVE {
            self.output.conclude(&format!("{} succeeded, {} failed", lines.len(), faults.len()));
        }
        // The caller prints the last fault when the program ends.
        let last = faults.pop();
        faults.iter().for_each(tell);
        last.map_or(Ok(()), Err)
    }
}
