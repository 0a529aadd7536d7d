//! `ailurus cluster`: shows health, brokers, partitions, log directories and supported requests.

pub(crate) mod balance;
mod decommission;
pub(crate) mod health;
mod maintenance;
pub(crate) mod slow;
pub(crate) mod upgrade;

use ailurus_client::admin::LogDir;
use ailurus_client::{BrokerMetadata, Metadata};
use ailurus_wire::ApiKey;
use ailurus_wire::describe_health::BrokerHealth;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use self::decommission::Decommission;
use self::maintenance::{OneBroker, Shards};
use crate::args::units::{show_age, show_bytes, show_ids};
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Commands for clusters.
#[derive(Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Show whether the cluster is healthy, and the reasons if it is not.
    #[command(after_help = "Examples:\n  ailurus cluster health\n\n\
        Exit codes: 0 healthy; 1 unhealthy; 3 no broker can be reached.")]
    Health,
    /// Show the cluster and its brokers.
    #[command(visible_alias = "describe", after_help = "Examples:\n  ailurus cluster info")]
    Info,
    /// Show the slowest requests, and the stages in which they spent their time.
    SlowRequests(slow::SlowRequests),
    /// Show the load of the brokers, and the partitions that move or are unable to.
    #[command(after_help = "Examples:\n  ailurus cluster moves")]
    Moves,
    /// Begin the moves that the planner proposes now.
    Balance(balance::Balance),
    /// Move all leaderships away from a broker, for maintenance.
    #[command(after_help = "Examples:\n  ailurus cluster drain 2\n  ailurus cluster resume 2")]
    Drain(OneBroker),
    /// Move all replicas away from a broker, and remove it from the cluster.
    Decommission(Decommission),
    /// Return a broker to normal service after `drain`, or stop its decommission.
    #[command(visible_alias = "undrain", after_help = "Examples:\n  ailurus cluster resume 2")]
    Resume(OneBroker),
    /// Show the shards of the brokers, or change their number without a restart.
    Shards(Shards),
    /// Show the state of an upgrade to a new release, or finalize it.
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    /// Show all brokers, topics and partitions.
    Metadata(ShowMetadata),
    /// Show how much disk space the brokers use.
    #[command(visible_alias = "logdirs")]
    LogDirs(LogDirs),
    /// Show which requests a broker supports, and in which versions.
    #[command(visible_alias = "api-versions", after_help = "Examples:\n  ailurus cluster versions")]
    Versions,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus cluster metadata\n  ailurus cluster metadata --internal")]
pub(crate) struct ShowMetadata {
    /// Also show internal topics like __consumer_offsets.
    #[arg(short, long)]
    internal: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus cluster log-dirs\n  ailurus cluster log-dirs --partitions")]
pub(crate) struct LogDirs {
    /// Only this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Show each partition, the largest first.
    #[arg(short, long)]
    partitions: bool,
    /// Also show the partitions of internal topics like __consumer_offsets.
    #[arg(short, long, requires = "partitions")]
    internal: bool,
}

impl Cluster {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (json, sections) = match self {
            Cluster::Health => return health::run(session).await,
            Cluster::SlowRequests(choice) => return choice.run(session).await,
            Cluster::Moves => balance::report(&session.client.describe_balance(None, false).await?),
            Cluster::Balance(balance) => return balance.run(session).await,
            Cluster::Drain(broker) => return broker.drain(session).await,
            Cluster::Decommission(broker) => return broker.run(session).await,
            Cluster::Resume(broker) => return broker.resume(session).await,
            Cluster::Shards(shards) => return shards.run(session).await,
            Cluster::Upgrade(upgrade) => return upgrade.run(session).await,
            Cluster::Info => info(session).await?,
            Cluster::Metadata(show) => {
                // Notes the brokers that the metadata leaves out.
                session.client.present_brokers().await?;
                let mut metadata = session.client.metadata(None, false).await?;
                metadata.topics.retain(|topic| show.internal || !topic.internal);
                metadata_report(&metadata)
            }
            Cluster::LogDirs(which) => which.report(session).await?,
            Cluster::Versions => versions(session).await?,
        };
        session.output.show(&json, &sections)
    }
}

/// Reports the requests that one broker supports.
pub(crate) async fn versions(session: &Session) -> Result<(Value, Vec<Section>), CommandError> {
    let (peer, versions) = session.client.broker_versions().await?;
    let versions: Vec<_> = versions.into_iter().map(|(key, range)| (key, *range.start(), *range.end())).collect();
    Ok(versions_report(&peer, &versions))
}

/// Returns the log directories of all brokers as JSON.
pub(crate) async fn log_dirs(session: &Session) -> Result<Value, CommandError> {
    Ok(LogDirs { broker: None, partitions: false, internal: false }.report(session).await?.0)
}

/// Describes the nodes that clients see and, for Ailurus, all brokers of the cluster.
pub(crate) async fn info(session: &Session) -> Result<(Value, Vec<Section>), CommandError> {
    let (mut json, mut sections) = info_report(&session.client.metadata(Some(&[]), false).await?);
    if let Some(health) = session.client.describe_health(None).await? {
        json["members"] = health.brokers.iter().map(member_value).collect();
        let headings = vec!["#BROKER", "CLUSTER ADDRESS", "STATE", "#FOR", "VOTER", "#LEADERS", "#REPLICAS", "MODE"];
        sections.push(Section::Table { headings, rows: health.brokers.iter().map(member_row).collect() });
    }
    Ok((json, sections))
}

fn member_value(broker: &BrokerHealth) -> Value {
    json!({
        "id": broker.broker_id, "cluster_addr": broker.cluster_address.as_deref(), "state": &*broker.presence,
        "age_ms": broker.age_ms, "voter": broker.is_voter, "leaders": broker.leaders, "replicas": broker.replicas,
        "mode": broker.mode.as_deref(),
    })
}

fn member_row(broker: &BrokerHealth) -> Vec<String> {
    vec![
        broker.broker_id.to_string(),
        broker.cluster_address.as_deref().unwrap_or_default().to_owned(),
        broker.presence.to_string(),
        show_age(broker.age_ms),
        if broker.is_voter { "yes" } else { "no" }.to_owned(),
        broker.leaders.to_string(),
        broker.replicas.to_string(),
        broker.mode.as_deref().unwrap_or_default().to_owned(),
    ]
}

fn info_report(metadata: &Metadata) -> (Value, Vec<Section>) {
    let broker = |broker: &BrokerMetadata| json!({ "id": broker.id, "host": broker.host, "port": broker.port, "rack": broker.rack });
    let json = json!({
        "cluster_id": metadata.cluster_id, "controller": metadata.controller,
        "brokers": metadata.brokers.iter().map(broker).collect::<Vec<_>>(),
    });
    let row = |broker: &BrokerMetadata| {
        let controller = if broker.id == metadata.controller { "yes" } else { "" };
        let address = format!("{}:{}", broker.host, broker.port);
        vec![broker.id.to_string(), address, broker.rack.clone().unwrap_or_default(), controller.to_owned()]
    };
    let rows = metadata.brokers.iter().map(row).collect();
    let facts = Section::Facts(vec![
        ("cluster", metadata.cluster_id.clone().unwrap_or_else(|| "(it has no id)".to_owned())),
        ("brokers", metadata.brokers.len().to_string()),
    ]);
    (json, vec![facts, Section::Table { headings: vec!["#ID", "ADDRESS", "RACK", "CONTROLLER"], rows }])
}

/// Reports the brokers, and the partitions of all topics.
pub(crate) fn metadata_report(metadata: &Metadata) -> (Value, Vec<Section>) {
    let (mut json, mut sections) = info_report(metadata);
    let mut rows = Vec::new();
    let mut topics = Vec::new();
    for topic in &metadata.topics {
        rows.extend(topic.partitions.iter().map(|p| {
            vec![
                topic.name.clone(),
                p.partition.to_string(),
                p.leader.to_string(),
                show_ids(&p.replicas),
                show_ids(&p.isr),
            ]
        }));
        let partitions = topic
            .partitions
            .iter()
            .map(|p| json!({ "partition": p.partition, "leader": p.leader, "replicas": p.replicas, "isr": p.isr }));
        topics.push(json!({
            "topic": topic.name, "id": topic.id.to_string(), "internal": topic.internal,
            "partitions": partitions.collect::<Vec<_>>(),
        }));
    }
    json["topics"] = topics.into();
    sections.push(if rows.is_empty() {
        Section::line("no topics")
    } else {
        Section::Table { headings: vec!["TOPIC", "#PARTITION", "#LEADER", "REPLICAS", "IN-SYNC"], rows }
    });
    (json, sections)
}

impl LogDirs {
    async fn report(self, session: &Session) -> Result<(Value, Vec<Section>), CommandError> {
        let ask = async |broker| session.client.describe_log_dirs(broker).await;
        let dirs = match self.broker {
            Some(id) => ask(id).await?,
            None => session.client.ask_each_broker(ask).await?.into_iter().flat_map(|(_, dirs)| dirs).collect(),
        };
        let topics = session.client.metadata(None, false).await?.topics;
        let is_shown = |name: &str| self.internal || !topics.iter().any(|topic| topic.internal && topic.name == name);
        Ok(log_dirs_report(&dirs, self.partitions.then_some(&is_shown)))
    }
}

/// Builds the report on log directories. If `is_shown` is given, the report lists the partitions of
/// the topics for which it returns true.
fn log_dirs_report(dirs: &[LogDir], is_shown: Option<&dyn Fn(&str) -> bool>) -> (Value, Vec<Section>) {
    let used = |dir: &LogDir| dir.partitions.iter().map(|(_, _, size)| *size).sum::<i64>();
    let json = dirs.iter().map(|dir| {
        let partitions = dir.partitions.iter();
        let partitions = partitions.map(|(t, p, size)| json!({ "topic": t, "partition": p, "bytes": size }));
        json!({
            "broker": dir.broker, "path": dir.path, "error": dir.error.is_error().then(|| dir.error.name()),
            "bytes": used(dir), "journal_bytes": dir.journal, "usable_bytes": dir.usable, "total_bytes": dir.total,
            "partitions": partitions.collect::<Vec<_>>(),
        })
    });
    let bytes = |bytes: i64| u64::try_from(bytes).map_or("?".to_owned(), show_bytes);
    let summary = dirs.iter().map(|dir| {
        let state = if dir.error.is_error() { dir.error.name() } else { "online" };
        vec![
            dir.broker.to_string(),
            dir.path.clone(),
            state.to_owned(),
            dir.partitions.len().to_string(),
            bytes(used(dir)),
            bytes(dir.journal),
            bytes(dir.usable),
            bytes(dir.total),
        ]
    });
    let headings =
        vec!["#BROKER", "DIRECTORY", "STATE", "#PARTITIONS", "#RECORDS", "#JOURNAL", "#DISK FREE", "#DISK SIZE"];
    let mut sections = vec![Section::Table { headings, rows: summary.collect() }];
    if let Some(is_shown) = is_shown {
        let mut all: Vec<(i32, &(String, i32, i64))> =
            dirs.iter().flat_map(|dir| dir.partitions.iter().map(|partition| (dir.broker, partition))).collect();
        all.retain(|(_, (topic, _, _))| is_shown(topic));
        all.sort_by_key(|(_, (topic, partition, size))| (-size, topic.clone(), *partition));
        let row = |(broker, (topic, partition, size)): &(i32, &(String, i32, i64))| {
            vec![broker.to_string(), topic.clone(), partition.to_string(), bytes(*size)]
        };
        let headings = vec!["#BROKER", "TOPIC", "#PARTITION", "#SIZE"];
        sections.push(Section::Table { headings, rows: all.iter().map(row).collect() });
    }
    (json.collect(), sections)
}

fn versions_report(peer: &str, versions: &[(i16, i16, i16)]) -> (Value, Vec<Section>) {
    let name = |key: i16| ApiKey::from_code(key).map_or_else(|| format!("(unknown, {key})"), |api| api.to_string());
    let json = versions.iter().map(|(key, min, max)| json!({ "key": key, "api": name(*key), "min": min, "max": max }));
    let rows =
        versions.iter().map(|(key, min, max)| vec![key.to_string(), name(*key), min.to_string(), max.to_string()]);
    let table = Section::Table { headings: vec!["#KEY", "API", "#FROM", "#TO"], rows: rows.collect() };
    (
        json!({ "broker": peer, "apis": json.collect::<Vec<_>>() }),
        vec![Section::Facts(vec![("broker", peer.to_owned())]), table],
    )
}

#[cfg(test)]
mod tests {
    use ailurus_wire::ErrorCode;

    use super::*;
    use crate::output::report::render;

    #[test]
    fn info_names_the_controller() {
        let broker = |id, port| BrokerMetadata { id, host: "127.0.0.1".into(), port, rack: None };
        let metadata = Metadata {
            cluster_id: Some("abc".into()),
            controller: 2,
            brokers: vec![broker(1, 9092), broker(2, 9093)],
            topics: vec![],
        };
        let expected = "\
cluster  abc
brokers  2

ID  ADDRESS         RACK  CONTROLLER
 1  127.0.0.1:9092
 2  127.0.0.1:9093        yes
";
        assert_eq!(render(&info_report(&metadata).1), expected);
    }

    #[test]
    fn log_dirs_shows_one_line_per_directory() {
        let dir = LogDir {
            broker: 1,
            path: "/data".into(),
            error: ErrorCode::None,
            total: -1,
            usable: 1 << 30,
            journal: 64 << 20,
            partitions: vec![("a".into(), 0, 1024), ("b".into(), 3, 4096)],
        };
        let expected = "\
BROKER  DIRECTORY  STATE   PARTITIONS  RECORDS   JOURNAL  DISK FREE  DISK SIZE
     1  /data      online           2  5.0 KiB  64.0 MiB    1.0 GiB          ?

BROKER  TOPIC  PARTITION     SIZE
     1  b              3  4.0 KiB
     1  a              0  1.0 KiB
";
        assert_eq!(render(&log_dirs_report(&[dir], Some(&|_| true)).1), expected);
    }
}
