//! `ailurus start`: reads flags, file and environment, and runs a broker until it is stopped.
//!
//! The order of precedence is: flags and `--set`, environment, file, `--mode`, built-in defaults.
//! All settings are checked before the broker touches any of its files.

mod banner;
mod dev_cluster;
mod file;
mod rescue;
mod secrets;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_client::error::plain;
use ailurus_cluster::Release;
use ailurus_rt as rt;
use ailurus_settings::{BrokerSettings, Endpoint, Layer, Profile, kafka_variables_warning};
use clap::{Args, ValueEnum};

use self::banner::Banner;
use crate::args::client_options;
use crate::args::flags::{Global, hidden_connection};
use crate::commands::user;
use crate::output::consent::Consent;
use crate::output::report::{Output, print, tell};
use crate::session;
use ailurus_broker::{Broker, BrokerOptions, Mode, StartError, memory};

/// Environment variables with the prefix `AILURUS_` that are not settings.
pub(crate) const NOT_SETTINGS: &[&str] =
    &["AILURUS_BOOTSTRAP", "AILURUS_CONFIG", "AILURUS_LOG", "AILURUS_MODE", user::PASSWORD_VARIABLE];

/// Further signals within this time after the first one count as the same signal.
const ECHO: Duration = Duration::from_millis(500);

/// Heading of the flags for a cluster of several brokers.
const CLUSTER: &str = "Cluster";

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
    ailurus start --data-dir /var/lib/ailurus --kafka-addr 0.0.0.0:9092\n  \
    ailurus start --node-id 1 --cluster-addr a:7092 --seeds a:7092,b:7092,c:7092\n  \
    ailurus start --config /etc/ailurus.toml --set num.partitions=4\n\n\
    The broker uses the first of these sources that contains a setting:\n  \
    --set num.partitions=4            the command line\n  \
    AILURUS_NUM_PARTITIONS=4          the environment\n  \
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
    /// Configuration file: TOML, or a server.properties of Apache Kafka if its name ends in
    /// .properties.
    #[arg(short, long, value_name = "FILE", env = "AILURUS_CONFIG", value_hint = clap::ValueHint::FilePath)]
    config: Option<PathBuf>,
    /// Set of defaults. `dev` suits a developer's machine: consumer groups start at once. Both are
    /// equally durable.
    #[arg(long, value_enum, default_value = "production", env = "AILURUS_MODE")]
    mode: ModeArg,
    /// Data directory (log.dirs) [default: ./ailurus-data].
    #[arg(short, long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    data_dir: Option<String>,
    /// Address to listen on for Kafka clients, or several as NAME://HOST:PORT,... (listeners). Port
    /// 0 selects a free port.
    #[arg(long, value_name = "HOST:PORT")]
    kafka_addr: Option<String>,
    /// Address to which clients connect (advertised.listeners).
    #[arg(long, value_name = "HOST:PORT")]
    advertise_kafka_addr: Option<String>,
    /// Address to serve metrics and health checks on, over HTTP (admin.listener); `off` for none.
    #[arg(long, value_name = "HOST:PORT")]
    admin_addr: Option<String>,
    /// Id of this broker (node.id) [default: the id in the data directory, or a free one].
    #[arg(long, value_name = "N", help_heading = CLUSTER)]
    node_id: Option<String>,
    /// Address to listen on for other brokers (cluster.listener); cluster.ssl.mode protects it
    /// [default: 127.0.0.1 with the Kafka port minus 2000].
    #[arg(long, value_name = "HOST:PORT", help_heading = CLUSTER)]
    cluster_addr: Option<String>,
    /// Address to which other brokers connect (cluster.advertised.listener).
    #[arg(long, value_name = "HOST:PORT", help_heading = CLUSTER)]
    advertise_cluster_addr: Option<String>,
    /// Cluster addresses of the brokers with which to found a cluster, or whose cluster to join
    /// (cluster.seeds).
    #[arg(long, value_name = "HOST:PORT,...", help_heading = CLUSTER)]
    seeds: Option<String>,
    /// Number of shards, one per core; 0 for all CPUs that this process may use.
    #[arg(long, value_name = "N")]
    shards: Option<String>,
    /// Number of shards to which the broker can grow while it runs (shards.max).
    #[arg(long, value_name = "N")]
    shards_max: Option<String>,
    /// Memory that the whole process may use (memory.bytes), like 512MiB [default: depends on the
    /// machine or container].
    #[arg(short, long, value_name = "SIZE")]
    memory: Option<String>,
    /// Any setting; can be repeated.
    #[arg(short, long = "set", value_name = "NAME=VALUE")]
    sets: Vec<String>,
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
    #[command(flatten)]
    consent: Consent,
}

fn only_for_rescue(flag: clap::Arg) -> clap::Arg {
    flag.requires("rescue").help_heading(CLUSTER)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ModeArg {
    Production,
    Dev,
}

impl ModeArg {
    fn profile(self) -> Profile {
        match self {
            ModeArg::Production => Profile::Production,
            ModeArg::Dev => Profile::Dev,
        }
    }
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
    let outcome = start.options().and_then(|options| start.perform(options, output));
    match outcome {
        Ok(code) => code,
        Err(error) => {
            tell(&error);
            ExitCode::from(error.reason() as u8)
        }
    }
}

impl Start {
    fn perform(&self, options: BrokerOptions, output: Output) -> Result<ExitCode, StartError> {
        raise_file_limit();
        secrets::protect_at_start(&options.settings)?;
        self.parent.map_or(Ok(()), dev_cluster::end_with)?;
        match self.children() {
            Some(_) if self.mode != ModeArg::Dev => Err(StartError::settings("--brokers needs --mode dev")
                .hint("in production, start one broker on each machine with --cluster-addr and --seeds")),
            Some(count) => {
                let reactor = rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() };
                on_reactor(reactor, async move || dev_cluster::run(options, count, output).await)?;
                Ok(ExitCode::SUCCESS)
            }
            None if self.rescue => run_rescue(options, self.consent, output),
            None => on_reactor(reactor(&options), async move || serve(options, output).await),
        }
    }

    /// Returns the number of brokers that this process is to start as its children.
    fn children(&self) -> Option<u16> {
        self.brokers.filter(|_| self.parent.is_none())
    }

    fn options(&self) -> Result<BrokerOptions, StartError> {
        let settings = self.settings(std::env::vars_os())?;
        if self.brokers.is_none() {
            file::check_membership(&settings, has_identity)?;
        }
        // The brokers of --brokers have the settings of their parent, which has warned about them.
        if self.parent.is_none() {
            settings.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
        }
        let available = memory::available().map(|bytes| bytes / u64::from(self.children().unwrap_or(1)));
        let mode = if self.mode == ModeArg::Dev { Mode::Dev } else { Mode::Production };
        Ok(BrokerOptions {
            release: Release { name: crate::version::RELEASE.to_owned(), ..Release::default() },
            companion: Some(|cluster| Box::pin(secrets::protect_when_needed(cluster))),
            ..BrokerOptions::new(settings, mode, available)?
        })
    }

    fn settings(&self, environment: impl Iterator<Item = (OsString, OsString)>) -> Result<BrokerSettings, StartError> {
        let mut settings = BrokerSettings::new(self.mode.profile());
        if let Some(path) = &self.config {
            file::load(&mut settings, path, &read(path)?)?;
        }
        let others = [NOT_SETTINGS, &client_options::VARIABLES.map(|(name, _)| name)].concat();
        let variables = readable(environment)?;
        if let Some(warning) = kafka_variables_warning(&variables).filter(|_| self.parent.is_none()) {
            tracing::warn!("{warning}");
        }
        for stranger in settings.load_environment(variables, &others).map_err(StartError::settings)? {
            tracing::warn!("{stranger} (ignored)");
        }
        self.check_addresses()?;
        for (flag, name, value) in self.flags() {
            let set = settings.set(Layer::Flags, name, &value);
            set.map_err(|error| StartError::settings(format!("{flag}: {error}")))?;
        }
        for pair in &self.sets {
            // The value may be a secret, even if the name is misspelled.
            let name = pair.split('=').next().unwrap_or_default();
            settings.set_pair(pair).map_err(|error| StartError::settings(format!("--set {name}: {error}")))?;
        }
        settings.respell_overrides();
        settings.check().map_err(StartError::settings)?;
        Ok(settings)
    }

    /// Checks the addresses as they were given as flags, so that errors quote that form.
    fn check_addresses(&self) -> Result<(), StartError> {
        let flags = [("--kafka-addr", &self.kafka_addr), ("--advertise-kafka-addr", &self.advertise_kafka_addr)];
        for (flag, address) in flags {
            let checked = Endpoint::parse_all(address.as_deref().unwrap_or_default());
            checked.map_err(|why| StartError::settings(format!("{flag}: {why}")))?;
        }
        Ok(())
    }

    /// Returns the flags that correspond to settings, each as flag, setting and value.
    fn flags(&self) -> Vec<(&'static str, &'static str, String)> {
        let listener = |addr: &String| match addr.contains("://") {
            true => addr.clone(),
            false => format!("PLAINTEXT://{addr}"),
        };
        let admin = |addr: &String| if addr == "off" { String::new() } else { addr.clone() };
        let flags = [
            ("--data-dir", "log.dirs", self.data_dir.clone()),
            ("--kafka-addr", "listeners", self.kafka_addr.as_ref().map(listener)),
            ("--advertise-kafka-addr", "advertised.listeners", self.advertise_kafka_addr.as_ref().map(listener)),
            ("--admin-addr", "admin.listener", self.admin_addr.as_ref().map(admin)),
            ("--node-id", "node.id", self.node_id.clone()),
            ("--cluster-addr", "cluster.listener", self.cluster_addr.clone()),
            ("--advertise-cluster-addr", "cluster.advertised.listener", self.advertise_cluster_addr.clone()),
            ("--seeds", "cluster.seeds", self.seeds.clone()),
            ("--shards", "shards", self.shards.clone()),
            ("--shards-max", "shards.max", self.shards_max.clone()),
            ("--memory", "memory.bytes", self.memory.clone()),
        ];
        flags.into_iter().filter_map(|(flag, name, value)| Some((flag, name, value?))).collect()
    }
}

/// Returns the environment variables that are valid UTF-8. Others are ignored, unless their name
/// begins with `AILURUS_`, which is an error.
fn readable(variables: impl Iterator<Item = (OsString, OsString)>) -> Result<Vec<(String, String)>, StartError> {
    let text = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok()?;
        match value.into_string() {
            Ok(value) => Some(Ok((name, value))),
            Err(_) if name.starts_with("AILURUS_") => {
                Some(Err(StartError::settings(format!("{name}: the value is not UTF-8"))))
            }
            Err(_) => None,
        }
    };
    variables.filter_map(text).collect()
}

fn read(file: &Path) -> Result<Vec<u8>, StartError> {
    #[allow(clippy::disallowed_methods, reason = "read before there is a reactor to read it with")]
    let bytes = std::fs::read(file);
    bytes.map_err(|error| StartError::settings(format!("cannot read {}: {}", file.display(), plain(&error))))
}

/// Returns whether a data directory belongs to a cluster. One that cannot be read counts as such,
/// because it stops the start later, with a more exact error.
fn has_identity(dir: &Path) -> bool {
    #[allow(clippy::disallowed_methods, reason = "checked before there is a reactor to check it with")]
    let exists = dir.join(ailurus_cluster::node::identity::FILE).try_exists();
    exists.unwrap_or(true)
}

/// Returns the configuration of the reactor.
fn reactor(options: &BrokerOptions) -> rt::RuntimeConfig {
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

/// Runs the broker until a signal stops it.
async fn serve(options: BrokerOptions, output: Output) -> Result<ExitCode, StartError> {
    tracing::info!(release = crate::version::RELEASE, "starting");
    let began = rt::now();
    let Some(broker) = race(Broker::start(options.clone()), rt::shutdown_signal()).await else {
        tracing::info!("stopped before the broker served clients");
        // Nothing has been acknowledged since this process started, and a start can be repeated
        // from any point. So the process can exit as after a crash, but with exit code 0, because
        // the stop was requested.
        std::process::exit(0);
    };
    let broker = broker?;
    let banner = Banner::new(&broker, &options, rt::now() - began);
    if let Some(warning) = banner.exposure().filter(|_| output.is_json()) {
        tracing::warn!("{warning}");
    }
    // The broker also serves if its banner cannot be written.
    let _ = print(banner.text(output.is_json()).as_bytes());
    notify(rt::ServiceStatus::Ready);
    let signal = rt::shutdown_signal().await;
    notify(rt::ServiceStatus::Stopping);
    tracing::info!(?signal, "stopping; a second signal ends the process at once");
    match race(broker.stop(), second_signal(signal)).await {
        Some(()) => {
            tracing::info!("stopped");
            Ok(ExitCode::SUCCESS)
        }
        // A second signal asks for an immediate end, so nothing is waited for. Acknowledged records
        // are in the journal. For records that `write.caching` acknowledged from memory, the first
        // signal started the flush. Only those that arrived after it can be lost.
        None => rt::fatal(rt::Fatal::Killed),
    }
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
    use ailurus_settings::BrokerConfig;
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        start: Start,
    }

    fn settings(words: &[&str], environment: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let line = Line::try_parse_from(["start"].iter().chain(words)).map_err(|error| error.to_string())?;
        let environment = environment.iter().map(|(name, value)| (name.into(), value.into()));
        line.start.settings(environment).map(|settings| settings.config()).map_err(|error| error.to_string())
    }

    #[test]
    fn flags_override_the_environment_and_the_environment_the_mode() {
        let config = settings(&["--mode", "dev", "--set", "num.partitions=4", "--memory", "512MiB"], &[]).unwrap();
        assert_eq!((config.num_partitions, config.memory_bytes), (4, Some(512 << 20)));
        assert_eq!(config.group_initial_rebalance_delay_ms, 0);
        let environment = [
            ("AILURUS_NUM_PARTITIONS", "7"),
            ("AILURUS_GROUP_INITIAL_REBALANCE_DELAY_MS", "9"),
            ("AILURUS_BOOTSTRAP", "x"),
        ];
        let config = settings(&["--mode", "dev", "-s", "num.partitions=4"], &environment).unwrap();
        assert_eq!((config.num_partitions, config.group_initial_rebalance_delay_ms), (4, 9));
        assert_eq!(settings(&[], &environment).unwrap().num_partitions, 7);
    }

    #[test]
    fn variables_of_other_programs_are_ignored() {
        use std::os::unix::ffi::OsStringExt;
        let kubernetes = [("AILURUS_PORT", "tcp://10.0.0.7:9092"), ("AILURUS_SERVICE_HOST", "10.0.0.7")];
        assert_eq!(settings(&[], &kubernetes).unwrap().num_partitions, 1);
        let bytes = || OsString::from_vec(vec![0xff]);
        let read =
            readable([("LS_COLORS".into(), bytes()), (bytes(), "x".into()), ("A".into(), "b".into())].into_iter());
        assert_eq!(read.unwrap(), [("A".to_owned(), "b".to_owned())]);
        let ours = readable([("AILURUS_LOG_DIRS".into(), bytes())].into_iter()).unwrap_err();
        assert!(ours.to_string().contains("AILURUS_LOG_DIRS"), "{ours}");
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
    fn addresses_become_listeners() {
        let words = ["--kafka-addr", "127.0.0.1:0", "--advertise-kafka-addr", "broker:9092", "--admin-addr", "off"];
        let config = settings(&words, &[]).unwrap();
        assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://127.0.0.1:0");
        assert_eq!(config.advertised_listeners[0].host, "broker");
        assert_eq!(config.admin_listener, None);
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

    #[test]
    fn errors_name_the_flag() {
        let near = settings(&["--set", "num.partition=4"], &[]).unwrap_err();
        assert!(near.contains("num.partitions"), "{near}");
        let memory = settings(&["--memory", "lots"], &[]).unwrap_err();
        assert!(memory.contains("--memory"), "{memory}");
        let addr = settings(&["--kafka-addr", "127.0.0.1"], &[]).unwrap_err();
        assert_eq!(addr, "error: --kafka-addr: port missing: write 127.0.0.1:9092");
        let file = settings(&["--config", "/does/not/exist.toml"], &[]).unwrap_err();
        assert!(file.contains("/does/not/exist.toml"), "{file}");
    }
}
