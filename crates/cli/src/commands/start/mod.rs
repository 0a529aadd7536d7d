//! `ailurus start`: reads flags, file and environment, and runs a broker until it is stopped.
//!
//! All settings are checked before the broker touches any of its files.
//!
//! - `sources`, `file`, `data_dir`: where the settings come from; `check`: checks them and ends.
//! - `banner`, `secrets`: what a start prints, and what it protects.
//! - `dev_cluster`, `dev_ports`, `ephemeral`: brokers for trials and tests.
//! - `redpanda`: the start command of Redpanda's Compose files.
//! - `rescue`, `rejoin`: starts that change the membership.

mod banner;
pub(crate) mod check;
mod data_dir;
mod dev_cluster;
mod dev_ports;
mod ephemeral;
mod file;
pub(crate) mod redpanda;
mod rejoin;
mod rescue;
mod secrets;
pub(crate) mod sources;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_broker::{Broker, BrokerOptions, Mode, StartError, TemporaryDirectory, memory};
use ailurus_cluster::Release;
use ailurus_rt as rt;
use clap::Args;

use self::banner::Banner;
use self::redpanda::RedpandaStart;
use self::sources::{CLUSTER, CONTAINERS, LoadedSettings, SettingFlags};
use crate::args::flags::{Global, hidden_connection};
use crate::commands::apply::at_start::StartContentFlags;
use crate::output::consent::Consent;
use crate::output::report::{Output, print, tell};
use crate::session;

/// Further signals within this time after the first one count as the same signal.
const ECHO: Duration = Duration::from_millis(500);

/// The time for which a broker of an ephemeral cluster waits until it sees all others.
const PEERS_WAIT: Duration = Duration::from_secs(30);

/// Run a broker.
#[derive(Clone, Debug, Args)]
#[command(args(hidden_connection()))]
// `--brokers` is a flag of this command, so it cannot also be another name of `--bootstrap`.
#[command(mut_arg("bootstrap", |flag| flag.alias(None).alias("bootstrap-server")))]
#[command(mut_arg("yes", only_for_rescue), mut_arg("dry_run", only_for_rescue))]
#[allow(clippy::duplicated_attributes, reason = "two flags are changed by the same function")]
#[command(after_help = "Examples:\n  \
    ailurus start --mode dev\n  \
    ailurus start --mode dev --brokers 3\n  \
    ailurus start --mode dev --apply topics.yaml\n  \
    ailurus start --mode dev --ephemeral --stop-with-stdin --format json\n  \
    ailurus start --data-dir /var/lib/ailurus --kafka-addr 0.0.0.0:9092\n  \
    ailurus start --node-id 1 --cluster-addr a:7092 --seeds a:7092,b:7092,c:7092\n  \
    ailurus start --config /etc/ailurus.toml --set num.partitions=4\n\n\
    The broker uses the first of these sources that contains a setting:\n  \
    --set num.partitions=4            the command line\n  \
    AILURUS_NUM_PARTITIONS=4          the environment\n  \
    KAFKA_NUM_PARTITIONS=4            the environment of Kafka's images\n  \
    num.partitions = 4                the file given with --config\n\n\
    `ailurus config reference` explains all settings.\n\n\
    Exit codes:\n  \
    0   stopped in an orderly way\n  \
    2   wrong command line\n  \
    64  wrong settings, or refused by the cluster\n  \
    65  disk failure\n  \
    66  data directory of another version\n  \
    67  data directory in use\n  \
    68  data directory damaged\n  \
    69  port in use\n  \
    70  disk full\n  \
    71  refused by the operating system\n  \
    72  decommissioned\n  \
    143 ended at once by a second signal")]
pub(crate) struct Start {
    #[command(flatten)]
    flags: SettingFlags,
    /// With --mode dev: run a cluster of this many brokers on the loopback address. Their ports
    /// count up from those of one broker.
    #[arg(long, value_name = "N", help_heading = CLUSTER, value_parser = clap::value_parser!(u16).range(1..=9))]
    #[arg(conflicts_with_all = ["node_id", "cluster_addr", "advertise_cluster_addr", "advertise_kafka_addr", "seeds"])]
    brokers: Option<u16>,
    /// The process that has started this broker for --brokers.
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<i32>,
    /// After most brokers have lost their data for good: prepare the cluster to continue with the
    /// data of this broker alone, and end. Shows what may be lost, and asks first.
    #[arg(long, help_heading = CLUSTER, conflicts_with = "brokers")]
    rescue: bool,
    /// For tests: use free ports, little memory, and a temporary data directory that is removed at
    /// the end.
    #[arg(long, help_heading = CONTAINERS, conflicts_with_all = ["rescue", "data_dir"])]
    ephemeral: bool,
    /// Stop when standard input ends, as it does when the process at the other end of a pipe ends.
    #[arg(long, help_heading = CONTAINERS, conflicts_with = "rescue")]
    stop_with_stdin: bool,
    /// Print this line after the banner, for programs that wait for a certain line.
    #[arg(long, value_name = "TEXT", env = "AILURUS_READY_LINE", help_heading = CONTAINERS, hide_env_values = true)]
    ready_line: Option<String>,
    /// Create this file once the broker serves. While it is missing, a broker that was
    /// decommissioned sets its data aside and joins as a new one.
    #[arg(long, value_name = "FILE", help_heading = CONTAINERS, conflicts_with_all = ["rescue", "brokers"])]
    rejoin_marker: Option<PathBuf>,
    #[command(flatten)]
    content: StartContentFlags,
    #[command(flatten)]
    consent: Consent,
}

fn only_for_rescue(flag: clap::Arg) -> clap::Arg {
    flag.requires("rescue").help_heading(CLUSTER)
}

pub(crate) fn run(global: &Global, start: &Start) -> ExitCode {
    let output = Output::new(global.format);
    // This must come first: in a container, the kernel drops signals to process 1 that have no
    // handler. A rescue asks a question, which Ctrl-C must interrupt.
    if !start.rescue
        && let Err(error) = rt::catch_shutdown_signals()
    {
        tracing::warn!(%error, "signals cannot be handled, so the broker will not stop in an orderly way");
    }
    if start.parent.is_none() {
        warn_of_client_flags(global);
    }
    let outcome = start.options().and_then(|(options, temporary)| start.perform(options, temporary, output));
    match outcome {
        Ok(code) => code,
        Err(error) => {
            tell(&error);
            ExitCode::from(error.reason() as u8)
        }
    }
}

/// Warns of the flags of clients, which all commands accept. They could pass for the broker's own.
fn warn_of_client_flags(global: &Global) {
    if !global.flagged_brokers().is_empty() {
        tracing::warn!(
            "--bootstrap has no effect on a broker; --kafka-addr is its address, and --seeds names a cluster"
        );
    }
    for flag in global.security.named().keys() {
        tracing::warn!(
            "--{flag} is for clients, and does not protect a broker; see docs/operations/securing-a-cluster.md"
        );
    }
}

impl Start {
    /// Adopts Redpanda's defaults for a command line that was translated, and says what has
    /// changed.
    pub(crate) fn take_over_from(&mut self, redpanda: &RedpandaStart) {
        self.flags.has_plain_listeners = true;
        redpanda.notes.iter().filter(|_| self.parent.is_none()).for_each(|note| tell(&format!("note: {note}")));
    }

    fn perform(
        &self,
        options: BrokerOptions,
        temporary: Option<TemporaryDirectory>,
        output: Output,
    ) -> Result<ExitCode, StartError> {
        raise_file_limit();
        secrets::protect_at_start(&options.settings)?;
        match self.parent {
            Some(parent) => dev_cluster::end_with(parent)?,
            None if self.stop_with_stdin => ephemeral::stop_with_stdin()?,
            None => {}
        }
        let run = Run { start: self.clone(), options, output, temporary: temporary.map(Arc::new) };
        match self.children() {
            Some(_) if self.flags.mode() != Mode::Dev => Err(StartError::settings("--brokers needs --mode dev")
                .hint("in production, start one broker on each machine with --cluster-addr and --seeds")),
            Some(count) => {
                let reactor = rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() };
                on_reactor(reactor, async move || {
                    let announce = |banner: String| run.announce(banner);
                    dev_cluster::run(&run.options, count, run.start.ephemeral, output, &announce).await
                })?;
                Ok(ExitCode::SUCCESS)
            }
            None if self.rescue => run_rescue(run.options, self.consent, output),
            None => run.serve_or_rejoin(),
        }
    }

    /// Returns the number of brokers that this process is to start as its children.
    fn children(&self) -> Option<u16> {
        self.brokers.filter(|_| self.parent.is_none())
    }

    /// Returns the options, and the directory of `--ephemeral`.
    fn options(&self) -> Result<(BrokerOptions, Option<TemporaryDirectory>), StartError> {
        let defaults = if self.ephemeral { ephemeral::defaults() } else { Vec::new() };
        let LoadedSettings { mut settings, mut warnings } = self.flags.load(std::env::vars_os(), &defaults)?;
        let is_first = self.parent.is_none();
        let temporary = (self.ephemeral && is_first).then(|| ephemeral::create_data_dir(&mut settings)).transpose()?;
        if self.brokers.is_none() {
            warnings.extend(file::check_membership(&settings, data_dir::has_identity)?);
        }
        // The brokers of --brokers have the settings of their parent, which has warned about them.
        warnings.iter().filter(|_| is_first).for_each(|warning| tracing::warn!("{warning}"));
        let available = memory::available().map(|bytes| bytes / u64::from(self.children().unwrap_or(1)));
        let mut options = BrokerOptions {
            release: Release { name: crate::version::RELEASE.to_owned(), ..Release::default() },
            companion: Some(|cluster| Box::pin(secrets::protect_when_needed(cluster))),
            ..BrokerOptions::new(settings.clone(), self.flags.mode(), available)
                .map_err(|it| it.concealed(&settings))?
        };
        if self.ephemeral {
            ailurus_broker::ephemeral::shorten_waits(&mut options);
        }
        if !self.rescue {
            let is_new = !options.config.log_dirs.iter().any(|dir| data_dir::has_identity(dir.as_ref()));
            self.content.prepare(&mut options, is_new)?;
        }
        Ok((options, temporary))
    }
}

/// A start whose settings are checked.
#[derive(Clone)]
struct Run {
    start: Start,
    options: BrokerOptions,
    output: Output,
    /// It is removed when the last clone is dropped.
    temporary: Option<Arc<TemporaryDirectory>>,
}

impl Run {
    fn serve_or_rejoin(&self) -> Result<ExitCode, StartError> {
        let serve = |run: Run| {
            let served = on_reactor(reactor(&self.options), async move || run.serve().await);
            served.map_err(|error| error.concealed(&self.options.settings))
        };
        match (serve(self.clone()), self.start.rejoin_marker.clone()) {
            (Err(refusal), Some(marker)) if refusal.is_decommissioned() => {
                let options = self.options.clone();
                on_reactor(reactor(&options), async move || rejoin::prepare(&marker, &options, refusal).await)?;
                serve(self.clone())
            }
            (outcome, _) => outcome,
        }
    }

    /// Runs the broker until a signal stops it.
    async fn serve(&self) -> Result<ExitCode, StartError> {
        tracing::info!(release = crate::version::RELEASE, "starting");
        let began = rt::now();
        let Some(broker) = race(self.start_broker(), rt::shutdown_signal()).await else {
            tracing::info!("stopped before the broker served clients");
            // Nothing has been acknowledged since this process started, and a start can be repeated
            // from any point. So the process can exit as after a crash, but with exit code 0,
            // because the stop was requested.
            self.discard_data();
            std::process::exit(0);
        };
        let broker = broker?;
        let banner = Banner::new(&broker, &self.options, rt::now() - began);
        if let Some(warning) = banner.exposure().filter(|_| self.output.is_json()) {
            tracing::warn!("{warning}");
        }
        self.announce(banner.text(self.output.is_json()));
        notify(rt::ServiceStatus::Ready);
        let signal = rt::shutdown_signal().await;
        notify(rt::ServiceStatus::Stopping);
        tracing::info!(?signal, "stopping; a second signal ends the process at once");
        if race(broker.stop(), second_signal(signal)).await.is_none() {
            // A second signal asks for an immediate end, so nothing is waited for. Acknowledged
            // records are in the journal. For records that `write.caching` acknowledged from
            // memory, the first signal started the flush. Only later ones can be lost.
            self.discard_data();
            rt::fatal(rt::Fatal::Killed);
        }
        tracing::info!("stopped");
        Ok(ExitCode::SUCCESS)
    }

    async fn start_broker(&self) -> Result<Broker, StartError> {
        let broker = Broker::start(self.options.clone()).await?;
        if let Some(marker) = &self.start.rejoin_marker
            && let Err(error) = rejoin::mark(marker).await
        {
            broker.stop().await;
            return Err(error);
        }
        // A test may ask for as many replicas as there are brokers right after the banner.
        if let Some(count) = self.start.brokers.filter(|_| self.start.ephemeral) {
            let ids: Vec<i32> = (1..=count.into()).collect();
            let all = ailurus_broker::ephemeral::until_serving(broker.cluster().local(), &ids);
            let _a_test_has_killed_one = rt::timeout(PEERS_WAIT, all).await;
        }
        Ok(broker)
    }

    fn announce(&self, mut banner: String) {
        banner.extend(self.start.ready_line.iter().filter(|line| !line.is_empty()).map(|line| format!("{line}\n")));
        // The broker also serves if its banner cannot be written.
        let _ = print(banner.as_bytes());
    }

    /// Removes the directory of `--ephemeral` before an exit that drops nothing.
    fn discard_data(&self) {
        // Other threads may still create a file.
        let remove = |dir: &Arc<TemporaryDirectory>| dir.remove().or_else(|_| dir.remove()).err();
        self.temporary.iter().filter_map(remove).for_each(|error| tracing::warn!("{error}"));
    }
}

/// Configures the allocator, and returns the configuration of the reactor.
fn reactor(options: &BrokerOptions) -> rt::RuntimeConfig {
    rt::memory::allocator::configure_mimalloc();
    if options.memory.has_space_for_free_pages() {
        rt::memory::allocator::delay_mimalloc_purges();
    }
    rt::RuntimeConfig { trim_allocator: rt::memory::allocator::trim_mimalloc, ..options.runtime() }
}

/// Runs `main` on shard 0 of a new reactor.
fn on_reactor<T: Send + 'static>(
    config: rt::RuntimeConfig,
    main: impl AsyncFnOnce() -> Result<T, StartError> + Send + 'static,
) -> Result<T, StartError> {
    rt::run(config, move || async move { main().await })?
}

/// Plans a rescue, and performs it if the user agrees. Each step opens the data directory anew.
fn run_rescue(mut options: BrokerOptions, consent: Consent, output: Output) -> Result<ExitCode, StartError> {
    options.config.admin_listener = None;
    (options.config.registry_listener, options.config.proxy_listener) = (None, None);
    options.config.iceberg_listener = None;
    let stand_in = consent.dry_run.then(rescue::StandIn::new).transpose()?;
    let (broker, copy) = (options.clone(), stand_in.as_ref().map(rescue::StandIn::dir));
    let ask = async move || Ok(rescue::confirm(&rescue::plan(&broker, copy).await?, consent, output).await);
    let confirmed = on_reactor(reactor(&options), ask)?;
    if confirmed == Ok(true) {
        on_reactor(reactor(&options), async move || rescue::perform(&options).await)?;
        tell(&"rescued: start this broker without --rescue, and then the others with empty data directories");
    }
    Ok(session::finish(confirmed.map(drop)))
}

fn notify(service: rt::ServiceStatus) {
    if let Err(error) = rt::notify_supervisor(service) {
        tracing::warn!(%error, ?service, "the service manager could not be notified");
    }
}

/// Waits for a signal that is not a duplicate of the first one. Duplicates are common: `timeout`
/// sends a signal to its child and then to the child's process group, and Ctrl-C reaches a broker
/// both from the terminal and from a parent process that forwards it. SIGHUP counts neither as
/// the first nor as the second one, because a closed terminal does not ask for haste.
async fn second_signal(begun_by: rt::Signal) -> rt::Signal {
    let mut first = (begun_by != rt::Signal::Hangup).then(rt::now);
    loop {
        let signal = rt::shutdown_signal().await;
        if signal != rt::Signal::Hangup && first.get_or_insert_with(rt::now).elapsed() >= ECHO {
            return signal;
        }
    }
}

/// Raises the limit of open files to the maximum that the system allows, because segments and
/// connections need many files.
fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    if limit.current < limit.maximum || limit.maximum.is_none() {
        let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::warn!(%error, "the limit of open files stays at {:?}", limit.current);
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        start: Start,
    }

    #[test]
    fn a_signal_that_is_repeated_at_once_counts_once() {
        use rustix::process::{Signal, getpid, kill_process};
        rt::catch_shutdown_signals().unwrap();
        let outcome = crate::session::on_one_shard(async || {
            let send = || kill_process(getpid(), Signal::TERM).unwrap();
            send();
            assert_eq!(rt::shutdown_signal().await, rt::Signal::Terminate);
            let mut second = std::pin::pin!(second_signal(rt::Signal::Terminate));
            assert!(rt::timeout(Duration::ZERO, second.as_mut()).await.is_err());
            send();
            assert!(rt::timeout(ECHO / 2, second.as_mut()).await.is_err(), "it is the first one again");
            rt::sleep(ECHO).await;
            send();
            assert_eq!(second.await, rt::Signal::Terminate);

            let mut after_hangup = std::pin::pin!(second_signal(rt::Signal::Hangup));
            assert!(rt::timeout(ECHO, after_hangup.as_mut()).await.is_err());
            send();
            assert!(rt::timeout(ECHO / 2, after_hangup).await.is_err(), "it is the first one that counts");
            Ok(())
        });
        assert_eq!(outcome, Ok(()));
    }

    #[test]
    fn the_help_has_all_exit_codes() {
        use clap::CommandFactory;
        let page = include_str!("../../../../../docs/operations/exit-codes.md");
        let codes: Vec<&str> = page
            .lines()
            .filter_map(|line| line.strip_prefix("| ")?.split(' ').next())
            .filter(|code| *code != "code")
            .collect();
        let help = Line::command().get_after_help().map(ToString::to_string).unwrap_or_default();
        let told = help.split("Exit codes:\n").nth(1).unwrap_or_default();
        let told: Vec<&str> = told.lines().filter_map(|line| line.split_whitespace().next()).collect();
        assert_eq!(told, codes);
    }
}
