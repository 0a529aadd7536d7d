//! `ailurus mirror create` and `ailurus mirror alter`: define what a mirror copies, and from where.

use ailurus_settings::Unit;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorRequest, AlterMirrorResponse, MirrorSetting};
use clap::{ArgGroup, Args, ValueHint::FilePath};
use serde_json::json;

use super::report::{self, cell, known, words};
use crate::args::amounts;
use crate::args::client_options::ClientProperties;
use crate::args::flags::{parse_pair, split_addresses};
use crate::args::names::remarks;
use crate::args::units::{counted, show_bytes};
use crate::commands::config::warn_of_units;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// The flags that `create` and `alter` share.
#[derive(Debug, Args)]
struct SourceFlags {
    /// Addresses of brokers of the source, separated by commas. The brokers of this cluster connect
    /// to them.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    from: Vec<String>,
    /// File with the properties of a Kafka client for the source, like security.protocol and
    /// sasl.jaas.config. The cluster stores the credentials and certificates.
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    from_config: Option<String>,
    /// Topics to copy, separated by commas. In a quoted pattern `*` matches any characters and `?`
    /// matches one [default: all].
    #[arg(long, value_name = "TOPIC", value_delimiter = ',', visible_alias = "topic")]
    topics: Vec<String>,
    /// Topics or patterns to leave out.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    exclude: Vec<String>,
    /// Bytes per second that all brokers together fetch, like 50MiB; `none` removes the limit.
    #[arg(long, value_name = "SIZE", value_parser = parse_limit)]
    limit: Option<i64>,
}

/// The source is only read. The copies keep their offsets, and are read-only until `promote`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus mirror create old --from kafka-1:9092 --topics '*' --dry-run\n  \
    ailurus mirror create old --from kafka-1:9093 --from-config client.properties\n  \
    ailurus mirror create back --from new-1:9092 --adopt")]
pub(crate) struct CreateMirrorArgs {
    /// A name for the mirror.
    name: String,
    #[command(flatten)]
    source: SourceFlags,
    /// A setting for all copies, in place of that of the source, like remote.storage.enable=true.
    #[arg(long, value_name = "NAME=VALUE")]
    set: Vec<String>,
    /// Do not copy the committed offsets of groups.
    #[arg(long)]
    no_groups: bool,
    /// Do not copy ACLs.
    #[arg(long)]
    no_acls: bool,
    /// Do not copy the schema registry's topic `_schemas`.
    #[arg(long)]
    no_schemas: bool,
    /// Continue the topics that exist here, to reverse the direction of a promoted mirror.
    #[arg(long)]
    adopt: bool,
    #[command(flatten)]
    consent: Consent,
}

/// Topics that are being copied stay in the mirror. The addresses and the credentials are replaced
/// together.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["from", "from_config", "topics", "exclude", "limit"])
    .required(true).multiple(true)))]
#[command(override_usage = "ailurus mirror alter <NAME> <--limit|--topics|--exclude|--from ...>")]
#[command(after_help = "Examples:\n  \
    ailurus mirror alter old --limit 200MiB\n  \
    ailurus mirror alter old --from kafka-1:9093 --from-config client.properties")]
pub(crate) struct AlterMirrorArgs {
    /// The name of the mirror.
    name: String,
    #[command(flatten)]
    source: SourceFlags,
}

fn parse_limit(text: &str) -> Result<i64, String> {
    let text = text.trim().trim_end_matches("/s");
    let bytes = if text == "none" { Some(0) } else { Unit::Bytes.read(text)?.or(text.parse().ok()) };
    bytes.filter(|bytes| *bytes >= 0).ok_or_else(|| "write bytes per second, like 50MiB, or `none`".to_owned())
}

impl SourceFlags {
    fn request(&self, action: &str, name: &str) -> Result<AlterMirrorRequest, CommandError> {
        let properties = self.from_config.as_deref().map(ClientProperties::of_file).transpose()?.unwrap_or_default();
        let named = properties.get("bootstrap.servers").map(|addresses| split_addresses(Some(addresses)));
        let addresses = words(&self.from).or_else(|| words(&named?));
        if addresses.is_none() && (action == "create" || self.from_config.is_some()) {
            return Err(CommandError::usage("the source is missing").hint("name a broker of it with --from HOST:PORT"));
        }
        remarks::warn(self.limit.and_then(|limit| amounts::on_rate("--limit", &limit.to_string())));
        Ok(AlterMirrorRequest {
            addresses,
            credentials: properties.for_mirror()?,
            topics: words(&self.topics),
            // An empty word leaves nothing out any more.
            excluded: words(&self.exclude).map(|all| all.into_iter().filter(|word| !word.is_empty()).collect()),
            bytes_per_second: self.limit.unwrap_or(-1),
            ..report::request(action, name)
        })
    }
}

impl AlterMirrorArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        report::send(session, &self.source.request("alter", &self.name)?).await?;
        session.output.show(&json!({ "mirror": self.name }), &[Section::line(format!("changed mirror {}", self.name))])
    }
}

impl CreateMirrorArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let request = self.request()?;
        if self.consent.dry_run || self.adopt {
            let plan = report::send(session, &AlterMirrorRequest { validate_only: true, ..request.clone() }).await?;
            if self.consent.dry_run {
                return self.show_plan(session, &plan).await;
            }
            let adopted = plan.topics.iter().filter(|topic| topic.remark.is_some()).count() as i64;
            if adopted > 0 {
                let action = format!("let the source decide the records of {}", counted(adopted, "existing topic"));
                self.consent.ask(&action, &[table(&plan)]).await?;
            }
        }
        let created = report::send(session, &request).await?;
        let (name, partitions) = (&self.name, created.topics.iter().map(|topic| i64::from(topic.partitions)).sum());
        let (topics, partitions) = (counted(created.topics.len() as i64, "topic"), counted(partitions, "partition"));
        let mut sections = vec![Section::line(format!("mirror {name} copies {topics} with {partitions}"))];
        sections.extend(report::note_lines(report::notes(&created)));
        sections.push(Section::line(format!("`ailurus mirror status {name}` shows the progress")));
        session.output.show(&self.value(&created), &sections)?;
        succeeded(&created)
    }

    fn request(&self) -> Result<AlterMirrorRequest, CommandError> {
        let setting = |text: &String| {
            let (name, value) = text.split_once('=').ok_or(format!("--set takes NAME=VALUE, not `{text}`"))?;
            let plain = ailurus_settings::registry::topic(name).map(|row| row.without_unit(value)).transpose();
            let value = plain.map_err(|invalid| invalid.to_string())?.unwrap_or_else(|| value.to_owned());
            Ok::<_, String>(MirrorSetting { name: name.into(), value: value.into() })
        };
        let pairs: Vec<_> = self.set.iter().filter_map(|pair| parse_pair(pair).ok()).collect();
        warn_of_units(ailurus_settings::registry::topic, &pairs);
        Ok(AlterMirrorRequest {
            settings: self.set.iter().map(setting).collect::<Result<_, _>>().map_err(CommandError::usage)?,
            skips_groups: self.no_groups,
            skips_acls: self.no_acls,
            skips_schemas: self.no_schemas,
            adopts: self.adopt,
            ..self.source.request("create", &self.name)?
        })
    }

    fn value(&self, response: &AlterMirrorResponse) -> serde_json::Value {
        let mut value = report::value(&self.name, response, "records");
        for (shown, topic) in value["topics"].as_array_mut().into_iter().flatten().zip(&response.topics) {
            (shown["bytes"], shown["replicas"]) = (json!(known(topic.size_bytes)), json!(topic.replication_factor));
        }
        (value["source_cluster_id"], value["acls"]) = (json!(&*response.source_cluster_id), json!(response.acls));
        value
    }

    async fn show_plan(&self, session: &Session, plan: &AlterMirrorResponse) -> Result<(), CommandError> {
        let new = plan.topics.iter().filter(|topic| topic.remark.is_none());
        let space =
            |topic: &AffectedTopic| Some(known(topic.size_bytes)?.saturating_mul(topic.replication_factor.into()));
        let (needed, free) = (new.map(space).sum::<Option<i64>>(), free_bytes(session).await);
        let size = |bytes: Option<i64>| bytes.map_or("unknown".to_owned(), |bytes| show_bytes(bytes.unsigned_abs()));
        let facts = vec![
            ("source", plan.source_cluster_id.to_string()),
            ("topics", plan.topics.len().to_string()),
            ("groups", plan.groups.to_string()),
            ("ACLs", plan.acls.to_string()),
            ("space needed", format!("{}, with all replicas", size(needed))),
            ("space free", format!("{}, on all brokers", size(free))),
        ];
        let mut sections = vec![Section::Facts(facts)];
        sections.extend((!plan.topics.is_empty()).then(|| table(plan)));
        sections.extend(report::note_lines(report::notes(plan)));
        if needed.zip(free).is_some_and(|(needed, free)| needed > free) {
            sections.push(Section::line("note: the topics do not fit; add disks, or --set remote.storage.enable=true"));
        }
        let mut value = self.value(plan);
        (value["groups"], value["needed_bytes"], value["free_bytes"]) =
            (json!(plan.groups), json!(needed), json!(free));
        session.output.show(&value, &sections)?;
        succeeded(plan)
    }
}

fn succeeded(response: &AlterMirrorResponse) -> Result<(), CommandError> {
    if response.notes.iter().any(|note| note.is_problem) { Err(CommandError::reported()) } else { Ok(()) }
}

/// Returns the free disk space of all brokers, if all of them tell it.
async fn free_bytes(session: &Session) -> Option<i64> {
    let (client, mut free) = (&session.client, 0);
    // With `shard.direct`, the metadata lists each broker several times.
    for broker in client.describe_health(None).await.ok()??.brokers {
        let nodes = client.metadata(Some(&[]), false).await.ok()?;
        let node = [broker.broker_id * 1000, broker.broker_id].into_iter().rfind(|id| nodes.broker(*id).is_some())?;
        free += known(client.describe_log_dirs(node).await.ok()?.first()?.usable)?;
    }
    Some(free)
}

fn table(plan: &AlterMirrorResponse) -> Section {
    let row = |topic: &AffectedTopic| {
        vec![
            topic.name.to_string(),
            topic.partitions.to_string(),
            topic.replication_factor.to_string(),
            cell(topic.offsets, |offsets| offsets.to_string()),
            cell(topic.size_bytes, |bytes| show_bytes(bytes.unsigned_abs())),
            topic.remark.as_deref().unwrap_or_default().to_owned(),
        ]
    };
    Section::Table {
        headings: vec!["TOPIC", "#PARTITIONS", "#REPLICAS", "#RECORDS", "#SIZE", "REMARK"],
        rows: plan.topics.iter().map(row).collect(),
    }
}
