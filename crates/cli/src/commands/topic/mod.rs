//! `ailurus topic`: creates, lists, describes, alters and deletes topics, adds partitions, trims
//! logs and skips damaged records.

mod damage;

use std::collections::BTreeMap;

use ailurus_client::admin::{DescribedConfig, DescribedSource, Resource, TopicSpec};
use ailurus_client::{ClientError, Isolation, TopicMetadata, TopicPartition};
use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_wire::ErrorCode;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use self::damage::SkipDamage;
use crate::args::flags::parse_pair;
use crate::args::names;
use crate::args::position::Position;
use crate::args::resolve::{Bounds, Offsets, bounds, partitions_of, resolve};
use crate::args::units::{as_unix_time, counted, show_bytes, show_time_beside};
use crate::commands::config::{ConfigEdits, alter, in_units, source, split_lists, warn_of_units};
use crate::commands::storage;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::output::unknown::{self, UNKNOWN};
use crate::session::Session;

/// A time that is further ahead than this cannot be explained by clocks that differ.
const CLOCK_SKEW_MS: i64 = 60_000;

/// Commands for topics.
#[derive(Debug, Subcommand)]
pub(crate) enum TopicCommand {
    /// Create topics.
    Create(CreateTopicArgs),
    /// List topics with their size.
    #[command(visible_alias = "ls")]
    List(ListTopicsArgs),
    /// Show the partitions, offsets and settings of topics.
    Describe(DescribeTopicArgs),
    /// Change the settings of topics.
    #[command(visible_alias = "alter-config")]
    Alter(AlterTopicArgs),
    /// Delete topics with all their records.
    #[command(visible_alias = "rm")]
    Delete(DeleteTopicArgs),
    /// Add partitions to a topic.
    AddPartitions(AddPartitions),
    /// Delete the records before a position.
    #[command(visible_alias = "trim-prefix", visible_alias = "delete-records")]
    Trim(Trim),
    /// Remove damaged records, so that consumers can continue after them.
    SkipDamage(SkipDamage),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus topic create orders\n  \
    ailurus topic create orders -p 12 -c retention.ms=7d")]
pub(crate) struct CreateTopicArgs {
    /// Names of the topics.
    #[arg(required = true, value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    /// Number of partitions of each topic [default: the broker's num.partitions].
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas of each partition [default: the broker's default.replication.factor].
    #[arg(short, long, visible_alias = "replication-factor", value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// A setting of the topics; can be repeated. Times and sizes may have a unit: 7d, 64MiB.
    #[arg(short, long = "config", visible_alias = "topic-config", value_name = "NAME=VALUE", value_parser = parse_pair)]
    configs: Vec<(String, String)>,
    /// Do not fail if a topic already exists.
    #[arg(long)]
    if_not_exists: bool,
    /// Only check whether the topics could be created.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus topic list\n  ailurus topic list 'orders-*'")]
pub(crate) struct ListTopicsArgs {
    /// Only these topics. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(value_name = "TOPIC", value_delimiter = ',')]
    patterns: Vec<String>,
    /// Also list internal topics like __consumer_offsets.
    #[arg(short, long)]
    internal: bool,
    /// Leave out the size, and the requests for it.
    #[arg(long)]
    no_size: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus topic describe orders\n  ailurus topic describe 'orders-*' --all")]
pub(crate) struct DescribeTopicArgs {
    /// Topics to show. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(required = true, value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    /// Show all settings, not only those that are set on the topic.
    #[arg(short, long)]
    all: bool,
}

#[derive(Debug, Args)]
#[command(override_usage = "ailurus topic alter <TOPIC>... --set <NAME=VALUE> [OPTIONS]")]
#[command(after_help = "Examples:\n  \
    ailurus topic alter orders --set retention.ms=7d\n  \
    ailurus topic alter orders --delete retention.ms")]
pub(crate) struct AlterTopicArgs {
    /// Names of the topics.
    #[arg(required = true, value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    #[command(flatten)]
    change: ConfigEdits,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus topic delete orders\n  \
    ailurus topic delete 'test-*' --dry-run\n  \
    ailurus topic delete 'test-*' --yes")]
pub(crate) struct DeleteTopicArgs {
    /// Topics to delete. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(required = true, value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    /// Do not fail if a topic does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("count").required(true).args(["add", "partitions"])))]
#[command(after_help = "Examples:\n  \
    ailurus topic add-partitions orders --add 4\n  \
    ailurus topic add-partitions orders --partitions 12")]
pub(crate) struct AddPartitions {
    /// Name of the topic.
    topic: String,
    /// Number of partitions to add.
    #[arg(short = 'n', long, visible_alias = "num", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    add: Option<i32>,
    /// Number of partitions that the topic has afterwards.
    #[arg(short, long, visible_alias = "total", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Only check whether the partitions could be added.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus topic trim orders -o 1000      delete the records before offset 1000\n  \
    ailurus topic trim orders -o @-7d      delete what is older than a week\n  \
    ailurus topic trim orders -o latest    delete all records")]
pub(crate) struct Trim {
    /// Name of the topic.
    topic: String,
    /// Only these partitions, separated by commas.
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// The first record to keep: an offset, -N for the last N records, @TIME, or latest for none.
    #[arg(short, long, value_name = "POSITION", allow_hyphen_values = true)]
    offset: String,
    #[command(flatten)]
    consent: Consent,
}

impl TopicCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            TopicCommand::Create(create) => create.run(session).await,
            TopicCommand::List(list) => list.run(session).await,
            TopicCommand::Describe(describe) => describe.run(session).await,
            TopicCommand::Alter(change) => {
                let topics = change.topics.into_iter().map(Resource::Topic).collect();
                alter(session, topics, &change.change).await
            }
            TopicCommand::Delete(delete) => delete.run(session).await,
            TopicCommand::AddPartitions(add) => add.run(session).await,
            TopicCommand::Trim(trim) => trim.run(session).await,
            TopicCommand::SkipDamage(skip) => skip.run(session).await,
        }
    }
}

impl CreateTopicArgs {
    /// Looks for values that lack their flag, and so count as further topics.
    fn check_names(&self) -> Result<(), CommandError> {
        let is_setting = |name: &&str| ailurus_settings::registry::topic(name).is_some();
        if let Some(name) = self.topics.iter().find_map(|word| Some(word.split_once('=')?.0).filter(is_setting)) {
            let fault = CommandError::refused(format!("{name} is a setting, not a topic"));
            return Err(fault.hint(format!("nothing was created; write --config {name}=VALUE")));
        }
        let is_number = |name: &&String| name.parse::<u32>().is_ok();
        if let Some(number) = self.topics.iter().find(is_number).filter(|_| !is_number(&&self.topics[0])) {
            tell(&format!("warning: `{number}` is the name of a further topic; --partitions {number} sets a number"));
        }
        Ok(())
    }

    /// Keeps the last value of each setting, so that a script can override its own defaults.
    fn drop_overridden(&mut self) {
        for (name, value) in std::mem::take(&mut self.configs) {
            if let Some(at) = self.configs.iter().position(|(known, _)| *known == name) {
                tell(&format!("warning: {name} is specified twice; the last value applies"));
                self.configs.remove(at);
            }
            self.configs.push((name, value));
        }
    }

    async fn run(mut self, session: &Session) -> Result<(), CommandError> {
        self.check_names()?;
        self.configs = split_lists(ailurus_settings::registry::topic, &self.configs);
        self.drop_overridden();
        let configs = in_units(ailurus_settings::registry::topic, &self.configs)?;
        warn_of_units(ailurus_settings::registry::topic, &self.configs);
        activity::set(format!("creating {}", counted(self.topics.len() as i64, "topic")));
        let new = |name: &String| TopicSpec {
            name: name.clone(),
            partitions: self.partitions.unwrap_or(-1),
            replicas: self.replicas.unwrap_or(-1),
            configs: configs.clone(),
        };
        let topics: Vec<TopicSpec> = self.topics.iter().map(new).collect();
        let outcomes = session.client.create_topics(&topics, self.dry_run).await?;
        if outcomes.iter().any(|(_, outcome)| outcome.is_ok()) {
            crate::commands::config::warn(
                configs.iter().filter_map(|(name, _)| ailurus_settings::NoEffect::of_topic(name)),
            );
        }
        let is_one = outcomes.len() == 1;
        let outcomes = outcomes.into_iter().map(|(name, outcome)| {
            let mut value = json!({ "topic": name });
            let outcome = match outcome {
                Ok(created) => {
                    value["partitions"] = json!(created.partitions);
                    value["replicas"] = json!(created.replicas);
                    let verb = if self.dry_run { "could create" } else { "created" };
                    let size = size(created.partitions, created.replicas);
                    Ok(format!("{verb} topic {name}{size}"))
                }
                Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => match self.if_not_exists {
                    true => Ok(format!("topic {name} already exists")),
                    false => Err(already_exists(&name, is_one, error)),
                },
                Err(error) => Err(error.into()),
            };
            (value, outcome)
        });
        session.show_outcomes(outcomes.collect()).await
    }
}

/// Returns the fault for a topic that already exists. It names the topic only if the command has
/// several.
fn already_exists(name: &str, is_one: bool, error: ClientError) -> CommandError {
    let subject = if is_one { "topic".to_owned() } else { format!("topic `{name}`") };
    CommandError::from(error).reworded(format!("{subject} already exists; add --if-not-exists to ignore this"))
}

fn size(partitions: i32, replicas: i16) -> String {
    if partitions < 0 {
        return String::new();
    }
    let partitions = counted(partitions.into(), "partition");
    match replicas {
        1 => format!(" with {partitions}"),
        replicas => format!(" with {partitions}, {} each", counted(replicas.into(), "replica")),
    }
}

impl ListTopicsArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let metadata = session.client.metadata(None, false).await?;
        let wanted = |topic: &&TopicMetadata| match self.patterns.is_empty() {
            true => self.internal || !topic.internal,
            false => self.patterns.iter().any(|pattern| names::selects(pattern, topic, self.internal)),
        };
        let topics: Vec<TopicMetadata> = metadata.topics.iter().filter(wanted).cloned().collect();
        let sizes = if self.no_size { None } else { Some(session.client.topic_sizes(&topics).await) };
        let (json, sections) = list_report(&topics, sizes.as_deref());
        session.output.show(&json, &sections)?;
        unknown::warn("size", "topic", &sizes.unwrap_or_default());
        Ok(())
    }
}

/// Reports topics, with their `sizes` in the same order if there are any.
pub(crate) fn list_report(
    topics: &[TopicMetadata],
    sizes: Option<&[Result<i64, ClientError>]>,
) -> (Value, Vec<Section>) {
    let (mut values, mut rows) = (Vec::new(), Vec::new());
    for (place, topic) in topics.iter().enumerate() {
        let replicas = topic.partitions.first().map_or(0, |first| first.replicas.len());
        let mut value = json!({
            "topic": topic.name, "id": topic.id.to_string(), "internal": topic.internal,
            "partitions": topic.partitions.len(), "replicas": replicas,
        });
        let mut row = vec![topic.name.clone(), topic.partitions.len().to_string(), replicas.to_string()];
        if let Some(size) = sizes.map(|sizes| &sizes[place]) {
            value["bytes"] = json!(size.as_ref().ok());
            value["bytes_error"] = json!(unknown::reason(size));
            row.push(size.as_ref().map_or(UNKNOWN.to_owned(), |bytes| show_bytes(bytes.unsigned_abs())));
        }
        values.push(value);
        rows.push(row);
    }
    let mut headings = vec!["TOPIC", "#PARTITIONS", "#REPLICAS"];
    headings.extend(sizes.map(|_| "#SIZE"));
    let section = if rows.is_empty() { Section::line("no topics") } else { Section::Table { headings, rows } };
    (values.into(), vec![section])
}

impl DescribeTopicArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let names = names::expand(&session.client, &self.topics, false).await?;
        let metadata = session.client.metadata(Some(&names), false).await?;
        let mut values = Vec::new();
        let mut sections = Vec::new();
        let mut fault = None;
        for topic in &metadata.topics {
            activity::set(format!("describing topic {} of {}", values.len() + 1, metadata.topics.len()));
            if let Err(error) = existing(topic) {
                fault = Some(CommandError::from(error));
                continue;
            }
            let bounds = bounds(&session.client, &led_partitions(topic), Isolation::ReadUncommitted).await?;
            let configs = session.client.describe_configs(&Resource::Topic(topic.name.clone()), false).await?;
            let (mut value, mut page) = describe_report(topic, &bounds, &configs, self.all);
            if configs.iter().any(|it| it.name == "remote.storage.enable" && it.value.as_deref() == Some("true")) {
                match session.client.describe_health(Some(&topic.name)).await {
                    // Kafka does not tell the sizes of its tiers.
                    Ok(health) => page
                        .extend(health.map(|it| storage::status::of_partitions(&it.tiers, &mut value["partitions"]))),
                    Err(error) => tell(&format!("warning: the tiers of topic {} are left out: {error}", topic.name)),
                }
            }
            values.push(value);
            sections.extend(page);
        }
        if !values.is_empty() || session.output.is_json() {
            session.output.show(&Value::Array(values), &sections)?;
        }
        fault.map_or(Ok(()), Err)
    }
}

/// Returns an error if the broker reported one for this topic.
fn existing(topic: &TopicMetadata) -> Result<&TopicMetadata, ClientError> {
    match topic.error.is_error() {
        true => Err(ClientError::refused(format!("topic {}", topic.name), topic.error, None)),
        false => Ok(topic),
    }
}

/// Returns the partitions that have a leader. Only a leader knows the offsets of its partition.
fn led_partitions(topic: &TopicMetadata) -> Vec<TopicPartition> {
    let led = topic.partitions.iter().filter(|partition| partition.leader >= 0);
    led.map(|partition| (topic.name.clone(), partition.partition)).collect()
}

fn describe_report(
    topic: &TopicMetadata,
    bounds: &Bounds,
    configs: &[DescribedConfig],
    all: bool,
) -> (Value, Vec<Section>) {
    let set = |config: &&DescribedConfig| all || config.source == DescribedSource::Topic;
    let configs: Vec<&DescribedConfig> = configs.iter().filter(set).collect();
    let offset =
        |offsets: &BTreeMap<TopicPartition, i64>, partition| offsets.get(&(topic.name.clone(), partition)).copied();
    let partitions = topic.partitions.iter().map(|p| {
        json!({
            "partition": p.partition, "leader": p.leader, "leader_epoch": p.leader_epoch, "replicas": p.replicas,
            "isr": p.isr, "offline": p.offline, "start": offset(&bounds.start, p.partition),
            "end": offset(&bounds.end, p.partition),
        })
    });
    let json = json!({
        "topic": topic.name, "id": topic.id.to_string(), "internal": topic.internal,
        "configs": configs.iter().map(|c| (c.name.clone(), json!(c.value))).collect::<serde_json::Map<_, _>>(),
        "partitions": partitions.collect::<Vec<_>>(),
    });
    let shown = |offset: Option<i64>| offset.map_or("-".to_owned(), |offset| offset.to_string());
    let rows = topic.partitions.iter().map(|p| {
        let (start, end) = (offset(&bounds.start, p.partition), offset(&bounds.end, p.partition));
        vec![
            p.partition.to_string(),
            if p.leader < 0 { "none".to_owned() } else { p.leader.to_string() },
            p.leader_epoch.to_string(),
            list(&p.replicas),
            list(&p.isr),
            shown(start),
            shown(end),
            shown(start.zip(end).map(|(start, end)| end - start)),
        ]
    });
    let headings = vec!["#PARTITION", "#LEADER", "#EPOCH", "REPLICAS", "IN-SYNC", "#START", "#END", "#RECORDS"];
    let mut facts = vec![
        ("topic", topic.name.clone()),
        ("id", topic.id.to_string()),
        ("partitions", topic.partitions.len().to_string()),
    ];
    if topic.internal {
        facts.push(("internal", "yes".to_owned()));
    }
    let mut sections = vec![Section::Facts(facts)];
    if !configs.is_empty() {
        let row = |config: &&DescribedConfig| {
            vec![config.name.clone(), config.value.clone().unwrap_or_default(), source(config.source).to_owned()]
        };
        let rows = configs.iter().map(row).collect();
        sections.push(Section::Table { headings: vec!["SETTING", "VALUE", "SET BY"], rows });
    }
    sections.push(Section::Table { headings, rows: rows.collect() });
    (json, sections)
}

fn list(ids: &[i32]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

impl DeleteTopicArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let wanted = names::expand(&session.client, &self.topics, self.if_exists).await?;
        let described = match wanted.is_empty() {
            true => Vec::new(),
            false => session.client.metadata(Some(&wanted), false).await?.topics,
        };
        // A name that is wrong fails by itself, and the other topics are deleted.
        let (found, missing): (Vec<_>, Vec<_>) = described.into_iter().partition(|topic| topic.error.is_none());
        let mut results: Vec<_> = missing.iter().map(|topic| (topic.name.clone(), existing(topic).map(drop))).collect();
        if self.consent.dry_run {
            let mut found = found;
            let refused = crate::commands::dry_run::deletion_of_topics(session, &mut found).await?;
            let (json, sections) = self.preview(session, &found).await?;
            let others = results.into_iter().map(|result| self.outcome(result));
            let refused = refused.into_iter().map(|(name, fault)| (json!({ "topic": name }), Err(fault)));
            return session.show_preview(json, &sections, others.chain(refused).collect()).await;
        }
        if !found.is_empty() {
            self.confirm(session, &found).await?;
            let names: Vec<String> = found.into_iter().map(|topic| topic.name).collect();
            activity::set(format!("deleting {}", counted(names.len() as i64, "topic")));
            results.extend(session.client.delete_topics(&names).await?);
        }
        results.sort_by_cached_key(|(name, _)| wanted.iter().position(|wanted| wanted == name));
        session.show_outcomes(results.into_iter().map(|result| self.outcome(result)).collect()).await
    }

    async fn confirm(&self, session: &Session, topics: &[TopicMetadata]) -> Result<(), CommandError> {
        let action = match topics {
            [one] => format!("delete topic `{}` with all its records", one.name),
            several => format!("delete {} topics with all their records", several.len()),
        };
        if topics.iter().any(|topic| topic.name == OFFSETS_TOPIC) {
            tell(&format!("{OFFSETS_TOPIC} holds the committed offsets of all consumer groups"));
        }
        let has_pattern = self.topics.iter().any(|word| names::is_pattern(word));
        let consent = if has_pattern { self.consent } else { self.consent.for_explicit_names() };
        let preview = if consent.asks() { self.preview(session, topics).await?.1 } else { Vec::new() };
        consent.ask(&action, &preview).await
    }

    fn outcome(&self, (name, result): (String, Result<(), ClientError>)) -> (Value, Result<String, CommandError>) {
        let is_absent = |error: &ClientError| {
            error.missing_topic().is_some() || error.code() == Some(ErrorCode::InvalidTopicException)
        };
        let line = match result {
            Ok(()) => Ok(format!("deleted topic {name}")),
            Err(error) if self.if_exists && is_absent(&error) => Ok(format!("topic {name} does not exist")),
            Err(error) => Err(error.into()),
        };
        (json!({ "topic": name }), line)
    }

    /// Returns the report on what would be deleted: the topics with their number of records.
    async fn preview(
        &self,
        session: &Session,
        topics: &[TopicMetadata],
    ) -> Result<(Vec<Value>, Vec<Section>), CommandError> {
        let mut counts = Vec::new();
        for topic in topics {
            activity::set(format!("counting the records of topic {} of {}", counts.len() + 1, topics.len()));
            let bounds = bounds(&session.client, &led_partitions(topic), Isolation::ReadUncommitted).await?;
            let records: i64 = bounds.end.iter().map(|(place, end)| end - bounds.start[place]).sum();
            counts.push((topic.name.clone(), topic.partitions.len(), records));
        }
        let json = counts.iter().map(|(topic, partitions, records)| {
            json!({ "topic": topic, "partitions": partitions, "records": records, "dry_run": true })
        });
        let rows = counts
            .iter()
            .map(|(topic, partitions, records)| vec![topic.clone(), partitions.to_string(), records.to_string()]);
        let table = Section::Table { headings: vec!["TOPIC", "#PARTITIONS", "#RECORDS"], rows: rows.collect() };
        let sections = match counts.len() {
            0 => vec![Section::line("no topic would be deleted")],
            count => vec![Section::line(format!("would delete {}", counted(count as i64, "topic"))), table],
        };
        Ok((json.collect(), sections))
    }
}

impl AddPartitions {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let now = session.client.topic(&self.topic, false).await?.partitions.len() as i32;
        let total = self.partitions.unwrap_or_else(|| now.saturating_add(self.add.unwrap_or(0)));
        if total <= now {
            let sentence = format!("topic `{}` already has {}", self.topic, counted(now.into(), "partition"));
            let fault = CommandError::refused(sentence).hint(format!(
                "the number of partitions can only grow; --partitions is the total, and --add {total} adds {total}"
            ));
            let value = json!({ "topic": self.topic, "before": now, "partitions": total });
            return session.show_outcomes(vec![(value, Err(fault))]).await;
        }
        let outcomes = session.client.create_partitions(&[(self.topic.clone(), total)], self.dry_run).await?;
        if outcomes.iter().any(|(_, outcome)| outcome.is_ok()) {
            let added = counted((total - now).into(), "partition");
            tell(&format!(
                "note: this adds {added} for good, and producers then choose other partitions for most keys"
            ));
        }
        let verb = if self.dry_run { "could have" } else { "now has" };
        let outcomes = outcomes.into_iter().map(|(name, outcome)| {
            let line = format!("topic {name} {verb} {total} partitions instead of {now}");
            (
                json!({ "topic": name, "before": now, "partitions": total }),
                outcome.map(|()| line).map_err(CommandError::from),
            )
        });
        session.show_outcomes(outcomes.collect()).await
    }
}

impl Trim {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let now = ailurus_rt::unix_ms();
        let position = Position::parse(&self.offset, now).map_err(CommandError::usage)?;
        if position == Position::Committed {
            return Err(CommandError::usage("only a consumer group has committed offsets, a topic has none"));
        }
        let chosen = Some(&self.partitions[..]).filter(|chosen| !chosen.is_empty());
        let partitions = partitions_of(&session.client, &self.topic, chosen, false).await?;
        let isolation = Isolation::ReadUncommitted;
        let bounds = bounds(&session.client, &partitions, isolation).await?;
        let goals = match position {
            // The offset is not limited to the end of the log, because a number that is too large
            // would then delete all records.
            Position::Offset(offset) => partitions.iter().map(|place| (place.clone(), offset)).collect(),
            _ => resolve(&session.client, &bounds, position, &BTreeMap::new(), isolation).await?,
        };
        if let Position::Time(time) = position {
            tell(&format!("the first record to keep is from {} or later", show_time_beside(time, now)));
        }
        let hint = check_goal(position, &bounds, &goals, now)?;
        let outcomes = match self.consent.dry_run {
            true => {
                crate::commands::dry_run::trim(session, &self.topic).await?;
                goals.into_iter().map(|(place, offset)| (place.clone(), would_begin(&bounds, &place, offset))).collect()
            }
            false => {
                // A partition that ends before the offset fails, and the others are trimmed.
                let checked = goals.iter().map(|(place, goal)| (place.clone(), would_begin(&bounds, place, *goal)));
                let mut outcomes: BTreeMap<_, _> = checked.collect();
                let goals: BTreeMap<_, _> = goals.into_iter().filter(|(place, _)| outcomes[place].is_ok()).collect();
                let count: i64 = goals.iter().map(|(place, goal)| (goal - bounds.start[place]).max(0)).sum();
                if count > 0 {
                    let action = format!("delete {} of topic `{}`", counted(count, "record"), self.topic);
                    self.consent.for_explicit_names().ask(&action, &[]).await?;
                }
                outcomes.extend(session.client.delete_records(&goals).await?);
                outcomes
            }
        };
        self.tell_total(&bounds, &outcomes);
        let outcomes = outcomes.into_iter().map(|((topic, partition), outcome)| {
            let verb = if self.consent.dry_run { "would begin" } else { "now begins" };
            let line = |start: &i64| format!("partition {partition} of topic {topic} {verb} at offset {start}");
            let value = json!({ "topic": topic, "partition": partition, "start": outcome.as_ref().ok() });
            (value, outcome.as_ref().map(line).map_err(|error| CommandError::from(error.clone())))
        });
        session
            .show_outcomes(outcomes.collect())
            .await
            .map_err(|fault| hint.into_iter().fold(fault, CommandError::hint))
    }

    /// Says how many records go, given the new first offset of each partition.
    fn tell_total(&self, bounds: &Bounds, outcomes: &BTreeMap<TopicPartition, Result<i64, ClientError>>) {
        let starts: Offsets =
            outcomes.iter().filter_map(|(place, it)| Some((place.clone(), *it.as_ref().ok()?))).collect();
        if !starts.is_empty() {
            let verb = if self.consent.dry_run { "would delete" } else { "deleted" };
            let (gone, all) = (bounds.records_before(&starts), counted(bounds.records_before(&bounds.end), "record"));
            let partitions = counted(bounds.end.len() as i64, "partition");
            tell(&format!("{verb} {gone} of the {all} in {partitions} of topic {}", self.topic));
        }
    }
}

/// Refuses a time in the future that would delete all records. For an offset that the partitions
/// will refuse, returns a hint if it looks like a time.
fn check_goal(position: Position, bounds: &Bounds, goals: &Offsets, now: i64) -> Result<Option<String>, CommandError> {
    match position {
        Position::Time(time) if time > now + CLOCK_SKEW_MS && *goals == bounds.end => Err(CommandError::usage(
            "that time is in the future, so all records would be deleted",
        )
        .hint("nothing was changed; a time without a zone is in UTC, @-7d is a week ago, and `latest` deletes all")),
        Position::Offset(number) if bounds.end_before(number) => {
            Ok(as_unix_time(number, now).map(|_| format!("nothing was changed; for a Unix time, write -o @{number}")))
        }
        _ => Ok(None),
    }
}

/// Returns the first offset that a partition would have if `offset` became the first one to keep,
/// or the error with which the broker would refuse it.
fn would_begin(bounds: &Bounds, place: &TopicPartition, offset: i64) -> Result<i64, ClientError> {
    let end = bounds.end[place];
    match offset > end {
        true => {
            let what = format!("partition {} of topic {}", place.1, place.0);
            let message = format!("offset {offset} is after the end of the log, which is {end}");
            Err(ClientError::refused(what, ErrorCode::OffsetOutOfRange, Some(&message)))
        }
        false => Ok(offset.max(bounds.start[place])),
    }
}

#[cfg(test)]
mod tests {
    use ailurus_client::PartitionMetadata;
    use ailurus_model::TopicId;

    use super::*;
    use crate::output::report::render;

    fn topic() -> TopicMetadata {
        let partition = |partition, leader| PartitionMetadata {
            partition,
            leader,
            leader_epoch: 4,
            replicas: vec![1, 2],
            isr: vec![1],
            offline: vec![],
            error: ErrorCode::None,
        };
        TopicMetadata {
            name: "orders".into(),
            id: TopicId(1),
            internal: false,
            error: ErrorCode::None,
            partitions: vec![partition(0, 1), partition(1, -1)],
        }
    }

    #[test]
    fn describe_shows_a_dash_for_unknown_values() {
        let place = ("orders".to_owned(), 0);
        let bounds = Bounds { start: [(place.clone(), 5)].into(), end: [(place, 105)].into() };
        let config = |name: &str, source| DescribedConfig {
            name: name.into(),
            value: Some("1".into()),
            source,
            read_only: false,
            sensitive: false,
            documentation: None,
        };
        let configs = [config("retention.ms", DescribedSource::Topic), config("segment.ms", DescribedSource::Default)];
        let (json, sections) = describe_report(&topic(), &bounds, &configs, false);
        let expected = "\
topic       orders
id          AAAAAAAAAAAAAAAAAAAAAQ
partitions  2

SETTING       VALUE  SET BY
retention.ms  1      topic

PARTITION  LEADER  EPOCH  REPLICAS  IN-SYNC  START  END  RECORDS
        0       1      4  1,2       1            5  105      100
        1    none      4  1,2       1            -    -        -
";
        assert_eq!(render(&sections), expected);
        assert_eq!(json["partitions"][0]["end"], 105);
        assert_eq!(json["partitions"][1]["end"], Value::Null);
        assert_eq!(json["configs"], json!({ "retention.ms": "1" }));
    }

    #[test]
    fn list_is_a_table() {
        let expected = "\
TOPIC   PARTITIONS  REPLICAS     SIZE
orders           2         2  2.0 KiB
orders           2         2        ?
";
        let sizes = [Ok(2048), Err(ClientError::NoMajority(String::new()))];
        assert_eq!(render(&list_report(&[topic(), topic()], Some(&sizes)).1), expected);
        assert_eq!(render(&list_report(&[], None).1), "no topics\n");
    }

    #[test]
    fn the_size_of_a_new_topic_is_described() {
        assert_eq!(size(1, 1), " with 1 partition");
        assert_eq!(size(12, 3), " with 12 partitions, 3 replicas each");
        assert_eq!(size(-1, -1), "");
    }

    #[test]
    fn an_error_names_the_topic_if_there_are_several() {
        let error = || ClientError::refused("topic a", ErrorCode::TopicAlreadyExists, None);
        let alone = already_exists("a", true, error()).to_string();
        assert_eq!(alone, "error: topic already exists; add --if-not-exists to ignore this");
        assert!(already_exists("a", false, error()).to_string().contains("topic `a` already exists; add"));
    }
}
