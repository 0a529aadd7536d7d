//! Collects a broker's settings from the flags, the environment and the file.
//!
//! The order of precedence is: flags and `--set`, `AILURUS_*`, the variables of Kafka's images, the
//! file, `--mode`, built-in defaults.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use ailurus_broker::{Mode, StartError};
use ailurus_client::error::plain;
use ailurus_security::SecurityProtocol;
use ailurus_settings::{BrokerSettings, Endpoint, Layer, Profile, ProviderDeclarations};
use clap::{Args, ValueEnum};

use super::{data_dir, dev_ports, file};
use crate::args::providers::LocalHost;
use crate::args::{amounts, client_options};
use crate::commands::user;

/// Environment variables with the prefix `AILURUS_` that are not settings.
pub(crate) const NOT_SETTINGS: &[&str] = &[
    "AILURUS_APPLY",
    "AILURUS_APPLY_SECRETS",
    "AILURUS_APPLY_TEXT",
    "AILURUS_BOOTSTRAP",
    "AILURUS_CONFIG",
    "AILURUS_DATA_DIR_CHOICES",
    "AILURUS_KAFKA_ENVIRONMENT",
    "AILURUS_LOG",
    "AILURUS_MODE",
    "AILURUS_PROFILE",
    "AILURUS_READY_LINE",
    user::PASSWORD_VARIABLE,
];

/// Heading of the flags for a cluster of several brokers.
pub(super) const CLUSTER: &str = "Cluster";

/// Heading of the flags for images and tests.
pub(super) const CONTAINERS: &str = "Containers and tests";

/// The flags that say what a broker's settings are.
#[derive(Clone, Debug, Args)]
pub(crate) struct SettingFlags {
    /// Configuration file: TOML, or a server.properties of Apache Kafka if its name ends in
    /// .properties.
    #[arg(short, long, value_name = "FILE", env = "AILURUS_CONFIG", value_hint = clap::ValueHint::FilePath)]
    pub(super) config: Option<PathBuf>,
    /// Set of defaults. `dev` suits a developer's machine: consumer groups start at once, and the
    /// schema registry and the HTTP proxy are on. Both sets are equally durable.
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
    /// Address to serve the schema registry on (registry.listener); `off` for none [default: off,
    /// or port 8081 with --mode dev].
    #[arg(long, value_name = "HOST:PORT")]
    registry_addr: Option<String>,
    /// Address to serve the HTTP proxy on (proxy.listener); `off` for none [default: off, or port
    /// 8082 with --mode dev].
    #[arg(long, value_name = "HOST:PORT")]
    proxy_addr: Option<String>,
    /// Address to serve the catalog of Iceberg tables on (iceberg.listener); `off` for none
    /// [default: off, or port 8181 with --mode dev and iceberg.storage.url].
    #[arg(long, value_name = "HOST:PORT")]
    iceberg_addr: Option<String>,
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
    /// Whether KAFKA_* and CLUSTER_ID configure the broker, as they do in Kafka's images.
    #[arg(long, value_enum, default_value = "read", env = "AILURUS_KAFKA_ENVIRONMENT", help_heading = CONTAINERS)]
    kafka_environment: KafkaEnvironmentArg,
    /// The data directories of an image. The broker takes the first with data, else the one in the
    /// settings, else the first on a volume, else the last.
    #[arg(long, value_name = "DIR,...", value_delimiter = ',', env = "AILURUS_DATA_DIR_CHOICES")]
    #[arg(help_heading = CONTAINERS, hide_env_values = true)]
    data_dir_choices: Vec<String>,
    /// Whether the listeners of `--kafka-addr` need no protocol, as in Redpanda.
    #[arg(skip)]
    pub(super) has_plain_listeners: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ModeArg {
    Production,
    Dev,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum KafkaEnvironmentArg {
    Read,
    Ignore,
}

/// Checked settings, with the warnings about them.
pub(crate) struct LoadedSettings {
    pub(crate) settings: BrokerSettings,
    pub(crate) warnings: Vec<String>,
}

impl SettingFlags {
    pub(crate) fn mode(&self) -> Mode {
        if self.mode == ModeArg::Dev { Mode::Dev } else { Mode::Production }
    }

    /// Reads and checks all sources. `defaults` replace those of the mode.
    pub(crate) fn load(
        &self,
        environment: impl Iterator<Item = (OsString, OsString)>,
        defaults: &[(&str, &str)],
    ) -> Result<LoadedSettings, StartError> {
        let mut settings =
            BrokerSettings::new(if self.mode == ModeArg::Dev { Profile::Dev } else { Profile::Production });
        for (name, value) in defaults {
            settings.set_from(Layer::Profile, name, value, "--ephemeral").expect("the defaults are valid");
        }
        let sources = WrittenSources {
            config: self.config.as_deref(),
            sets: &self.sets,
            reads_kafka_environment: self.kafka_environment == KafkaEnvironmentArg::Read,
        };
        let mut warnings =
            sources.apply(&mut settings, environment.collect(), |settings| self.apply_flags(settings))?;
        warnings.extend(self.sets.iter().filter_map(|pair| doubt(pair)));
        warnings.extend(data_dir::choose(&mut settings, &self.data_dir_choices)?);
        settings.respell_overrides();
        settings.check().map_err(|error| StartError::settings(error).concealed(&settings))?;
        if self.mode == ModeArg::Dev {
            dev_ports::set_defaults(&mut settings)?;
        }
        warnings.extend(settings.warnings());
        Ok(LoadedSettings { settings, warnings })
    }

    fn apply_flags(&self, settings: &mut BrokerSettings) -> Result<(), StartError> {
        self.check_addresses()?;
        for (flag, name, value) in self.flags() {
            let set = settings.set_from(Layer::Flags, name, &value, flag);
            set.map_err(|error| StartError::settings(format!("{flag}: {error}")))?;
        }
        if self.has_plain_listeners {
            self.map_listeners(settings)?;
        }
        Ok(())
    }

    /// Gives the named listeners the protocol PLAINTEXT. This is only a default, so that a file or
    /// a variable that protects them takes precedence.
    fn map_listeners(&self, settings: &mut BrokerSettings) -> Result<(), StartError> {
        let endpoints =
            Endpoint::parse_all(self.kafka_addr.as_deref().unwrap_or_default()).map_err(StartError::settings)?;
        let names = endpoints.iter().map(|it| &it.listener).filter(|name| SecurityProtocol::named(name).is_none());
        let map: Vec<String> = names.map(|name| format!("{name}:PLAINTEXT")).collect();
        if map.is_empty() {
            return Ok(());
        }
        let set = settings.set_from(Layer::Profile, "listener.security.protocol.map", &map.join(","), "--kafka-addr");
        set.map_err(StartError::settings)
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
        let http = |addr: &String| if addr == "off" { String::new() } else { addr.clone() };
        let flags = [
            ("--data-dir", "log.dirs", self.data_dir.clone()),
            ("--kafka-addr", "listeners", self.kafka_addr.as_ref().map(listener)),
            ("--advertise-kafka-addr", "advertised.listeners", self.advertise_kafka_addr.as_ref().map(listener)),
            ("--admin-addr", "admin.listener", self.admin_addr.as_ref().map(http)),
            ("--registry-addr", "registry.listener", self.registry_addr.as_ref().map(http)),
            ("--proxy-addr", "proxy.listener", self.proxy_addr.as_ref().map(http)),
            ("--iceberg-addr", "iceberg.listener", self.iceberg_addr.as_ref().map(http)),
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

/// Reads the settings from a file, the environment and `--set`, for a command that needs only a few
/// of them. It does not check that they suit each other or this machine.
pub(crate) fn read_unchecked(
    config: Option<&Path>,
    environment: impl Iterator<Item = (OsString, OsString)>,
    sets: &[String],
) -> Result<BrokerSettings, StartError> {
    let mut settings = BrokerSettings::new(Profile::Production);
    let environment: Vec<_> = environment.collect();
    let is_ignored = environment.iter().any(|(name, value)| name == "AILURUS_KAFKA_ENVIRONMENT" && value == "ignore");
    WrittenSources { config, sets, reads_kafka_environment: !is_ignored }
        .apply(&mut settings, environment, |_| Ok(()))?;
    Ok(settings)
}

/// The sources whose values may refer to config providers, beside the environment.
struct WrittenSources<'a> {
    config: Option<&'a Path>,
    sets: &'a [String],
    reads_kafka_environment: bool,
}

impl WrittenSources<'_> {
    /// Applies all sources, and returns the warnings about ignored variables. `apply_flags` runs
    /// before `--set` is applied.
    fn apply(
        &self,
        settings: &mut BrokerSettings,
        environment: Vec<(OsString, OsString)>,
        apply_flags: impl FnOnce(&mut BrokerSettings) -> Result<(), StartError>,
    ) -> Result<Vec<String>, StartError> {
        let config = self.config.map(|path| read(path).map(|bytes| (path, bytes)));
        let config = config.transpose().map_err(StartError::settings)?;
        let mut variables = readable(environment.iter().cloned())?;
        let mut declarations = ProviderDeclarations::default();
        if let Some((path, bytes)) = &config {
            file::declare(&mut declarations, path, bytes);
        }
        if self.reads_kafka_environment {
            declarations.add_kafka_environment(&variables);
        }
        declarations.add_environment(&variables);
        declarations.add_pairs(self.sets);
        let load = |settings: &mut BrokerSettings| {
            if let Some((path, bytes)) = &config {
                file::load(settings, path, bytes)?;
            }
            let read_named = |path: &str| read(Path::new(path));
            let others = [NOT_SETTINGS, &client_options::VARIABLES.map(|(name, _)| name)].concat();
            settings.load_value_files(&mut variables, &read_named).map_err(StartError::settings)?;
            let strangers = settings.load_environment(variables.clone(), &others).map_err(StartError::settings)?;
            apply_flags(settings)?;
            apply_sets(settings, self.sets)?;
            if self.reads_kafka_environment {
                let loaded = settings.load_kafka_environment(&variables, &read_named);
                loaded.map_err(|error| StartError::settings(error).concealed(settings))?;
            }
            Ok(strangers.iter().map(|stranger| format!("{stranger} (ignored)")).collect())
        };
        let host = LocalHost::boxed(environment.into_iter());
        settings.with_providers(&declarations, host, load).map_err(StartError::settings)?
    }
}

/// Returns a remark on a `--set` that limits the retention of all topics in a doubtful unit.
fn doubt(pair: &str) -> Option<String> {
    let (name, value) = pair.split_once('=').filter(|(name, _)| amounts::is_retention(name))?;
    amounts::on_setting(ailurus_settings::registry::broker(name)?, value)
}

fn apply_sets(settings: &mut BrokerSettings, sets: &[String]) -> Result<(), StartError> {
    for pair in sets {
        // The value may be a secret, even if the name is misspelled.
        let name = pair.split('=').next().unwrap_or_default();
        settings.set_pair(pair).map_err(|error| StartError::settings(format!("--set {name}: {error}")))?;
    }
    Ok(())
}

/// Returns the environment variables as text. A value that is not UTF-8 is an error for
/// `AILURUS_*`, is marked for `KAFKA_*`, which may be a setting, and is otherwise ignored.
fn readable(variables: impl Iterator<Item = (OsString, OsString)>) -> Result<Vec<(String, String)>, StartError> {
    let text = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok()?;
        match value.into_string() {
            Ok(value) => Some(Ok((name, value))),
            Err(_) if name.starts_with("AILURUS_") => {
                Some(Err(StartError::settings(format!("{name}: the value is not UTF-8"))))
            }
            Err(value) if name.starts_with("KAFKA_") => Some(Ok((name, value.to_string_lossy().into_owned()))),
            Err(_) => None,
        }
    };
    variables.filter_map(text).collect()
}

fn read(file: &Path) -> Result<Vec<u8>, String> {
    #[allow(clippy::disallowed_methods, reason = "read before there is a reactor to read it with")]
    let bytes = std::fs::read(file);
    bytes.map_err(|error| format!("cannot read {}: {}", file.display(), plain(&error)))
}

#[cfg(test)]
mod tests {
    use ailurus_settings::BrokerConfig;
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        flags: SettingFlags,
    }

    fn settings(words: &[&str], environment: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let line = Line::try_parse_from(["start"].iter().chain(words)).map_err(|error| error.to_string())?;
        let environment = environment.iter().map(|(name, value)| (name.into(), value.into()));
        line.flags.load(environment, &[]).map(|loaded| loaded.settings.config()).map_err(|error| error.to_string())
    }

    #[test]
    fn the_variables_of_kafka_can_be_ignored() {
        let environment = [("KAFKA_NUM_PARTITIONS", "7")];
        assert_eq!(settings(&[], &environment).unwrap().num_partitions, 7);
        assert_eq!(settings(&["--kafka-environment", "ignore"], &environment).unwrap().num_partitions, 1);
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
        let load = |name: &str| Line::parse_from(["start"]).flags.load([(name.into(), bytes())].into_iter(), &[]);
        assert!(load("KAFKA_HOME").is_ok() && load("KAFKA_SASL_JAAS_CONFIG").is_err());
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
