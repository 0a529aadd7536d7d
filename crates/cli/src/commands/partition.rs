//! `ailurus partition`: shows partitions and their replicas, moves leaderships, and recovers
//! partitions that have lost their majority.

use std::time::Duration;

use ailurus_client::{Client, ClientError, PartitionMetadata, no_partition};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_health::ReplicaHealth;
use ailurus_wire::recover_partition::RecoverPartitionResponse;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::resolve::parse_topic_partitions;
use crate::args::units::{counted, show_bytes, show_ids};
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The interval at which a command looks for a new leader.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A topic, with the numbers of some partitions or `None` for all.
type PartitionSelection = (String, Option<Vec<i32>>);
/// A partition with the name of its topic.
type Named = (String, PartitionMetadata);

/// Commands for partitions.
#[derive(Debug, Subcommand)]
pub(crate) enum PartitionCommand {
    /// List partitions with their leaders and replicas.
    List(ListPartitionsArgs),
    /// Show the condition and the offsets of each replica.
    Describe(DescribePartitionArgs),
    /// Make another replica the leader, and pin the partition.
    TransferLeadership(Transfer),
    /// Move partitions to other brokers, and pin them there.
    Move(MovePartitionArgs),
    /// Let the cluster move pinned partitions by itself again.
    Release(ReleasePartitionArgs),
    /// Let partitions that have lost most of their replicas for good continue with one.
    Recover(Recover),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus partition list orders\n  ailurus partition list --unhealthy")]
pub(crate) struct ListPartitionsArgs {
    /// A topic, or some of its partitions like orders:0,2 [default: all topics].
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: Option<PartitionSelection>,
    /// Only partitions without a leader or with a replica that is not in sync.
    #[arg(short, long)]
    unhealthy: bool,
    /// Also show healthy partitions of internal topics like __consumer_offsets.
    #[arg(short, long)]
    internal: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus partition describe orders:3")]
pub(crate) struct DescribePartitionArgs {
    /// A topic, or some of its partitions like orders:0,2.
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: PartitionSelection,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus partition transfer-leadership orders:3 --to 2")]
pub(crate) struct Transfer {
    /// A topic, or some of its partitions like orders:0,2.
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: PartitionSelection,
    /// The new leader: one of the in-sync replicas that `partition list` shows.
    #[arg(long, value_name = "ID")]
    to: i32,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus partition recover --dry-run\n  ailurus partition recover orders:3\n\n\
    Acknowledged records may be lost. If a missing broker still has its data,\nstart that broker instead.")]
pub(crate) struct Recover {
    /// A topic, or some of its partitions like orders:0,2 [default: all without a leader].
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: Option<PartitionSelection>,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ailurus partition move orders:3 --to 4,2,3\n  ailurus partition move orders:3 --cancel"
)]
pub(crate) struct MovePartitionArgs {
    /// A topic, or some of its partitions like orders:0,2.
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: PartitionSelection,
    /// All brokers that hold a replica afterwards, beginning with the preferred leader.
    #[arg(long, value_name = "ID,...", value_delimiter = ',', required_unless_present = "cancel")]
    to: Option<Vec<i32>>,
    /// Return to the brokers that the partitions had before their present moves.
    #[arg(long, conflicts_with = "to")]
    cancel: bool,
    /// Do not ask before the number of replicas is reduced.
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus partition release orders")]
pub(crate) struct ReleasePartitionArgs {
    /// A topic, or some of its partitions like orders:0,2.
    #[arg(value_name = "TOPIC[:N,...]", value_parser = parse_topic_partitions)]
    choice: PartitionSelection,
}

impl PartitionCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            PartitionCommand::List(list) => list.run(session).await,
            PartitionCommand::Describe(describe) => describe.run(session).await,
            PartitionCommand::TransferLeadership(transfer) => transfer.run(session).await,
            PartitionCommand::Move(wish) => wish.run(session).await,
            PartitionCommand::Release(release) => release.run(session).await,
            PartitionCommand::Recover(recover) => recover.run(session).await,
        }
    }
}

/// Returns the current metadata of the chosen partitions, or of those of all topics.
async fn chosen(
    client: &Client,
    choice: Option<&PartitionSelection>,
    internal: bool,
) -> Result<Vec<Named>, ClientError> {
    let numbers = choice.and_then(|(_, numbers)| numbers.as_ref());
    let metadata = client.metadata(choice.map(|(topic, _)| std::slice::from_ref(topic)), false).await?;
    let mut all = Vec::new();
    for topic in metadata.topics.into_iter().filter(|topic| internal || !topic.internal) {
        if topic.error.is_error() {
            return Err(ClientError::refused(format!("topic {}", topic.name), topic.error, None));
        }
        let count = topic.partitions.len() as i32;
        if let Some(missing) = numbers.into_iter().flatten().find(|number| **number >= count) {
            return Err(no_partition(&topic.name, *missing, count));
        }
        all.extend(topic.partitions.into_iter().map(|partition| (topic.name.clone(), partition)));
    }
    all.retain(|(_, p)| numbers.is_none_or(|numbers| numbers.contains(&p.partition)));
    Ok(all)
}

/// Waits until the leader of a partition satisfies `is_wanted`.
async fn until_leader(
    client: &Client,
    (topic, p): &Named,
    is_wanted: impl Fn(i32) -> bool,
) -> Result<(), CommandError> {
    let (choice, deadline) = ((topic.clone(), Some(vec![p.partition])), rt::now() + client.config().timeout);
    activity::set(format!("waiting for the new leader of {topic}:{}", p.partition));
    while !chosen(client, Some(&choice), true).await?.iter().all(|(_, now)| is_wanted(now.leader)) {
        if rt::now() >= deadline {
            let sentence =
                format!("the change is stored, but {topic}:{} does not have its new leader yet", p.partition);
            return Err(
                CommandError::new(Class::Timeout, sentence).hint("`ailurus cluster health` shows what is missing")
            );
        }
        rt::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

fn show_list(session: &Session, partitions: &[Named]) -> Result<(), CommandError> {
    let value = |(topic, p): &Named| {
        json!({
            "topic": topic, "partition": p.partition, "leader": p.leader, "epoch": p.leader_epoch,
            "replicas": p.replicas, "isr": p.isr, "offline": p.offline,
        })
    };
    let row = |(topic, p): &Named| {
        let leader = if p.leader < 0 { "none".to_owned() } else { p.leader.to_string() };
        vec![
            topic.clone(),
            p.partition.to_string(),
            leader,
            show_ids(&p.replicas),
            show_ids(&p.isr),
            show_ids(&p.offline),
        ]
    };
    let headings = vec!["TOPIC", "#PARTITION", "#LEADER", "REPLICAS", "IN-SYNC", "OFFLINE"];
    let section = match partitions {
        [] => Section::line("no partitions"),
        _ => Section::Table { headings, rows: partitions.iter().map(row).collect() },
    };
    session.output.show(&partitions.iter().map(value).collect(), &[section])
}

impl ListPartitionsArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let internal = self.internal || self.unhealthy || self.choice.is_some();
        let mut partitions = chosen(&session.client, self.choice.as_ref(), internal).await?;
        partitions.retain(|(_, p)| !self.unhealthy || p.leader < 0 || p.isr.len() < p.replicas.len());
        show_list(session, &partitions)
    }
}

impl DescribePartitionArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        // Reports a topic or a partition that does not exist.
        chosen(&session.client, Some(&self.choice), true).await?;
        let (topic, numbers) = self.choice;
        let unsupported = || {
            CommandError::refused("only Ailurus describes its replicas")
                .hint("`ailurus partition list` works with any broker")
        };
        let mut replicas = session.client.describe_health(Some(&topic)).await?.ok_or_else(unsupported)?.replicas;
        replicas.retain(|replica| numbers.as_ref().is_none_or(|numbers| numbers.contains(&replica.partition_index)));
        let headings = vec!["#PARTITION", "#BROKER", "CONDITION", "#START", "#COMMITTED", "#END", "#SIZE"];
        let table = Section::Table { headings, rows: replicas.iter().map(replica_row).collect() };
        session.output.show(&replicas.iter().map(replica_value).collect(), &[table])
    }
}

fn replica_value(replica: &ReplicaHealth) -> Value {
    let known = |number: i64| u64::try_from(number).ok();
    json!({
        "partition": replica.partition_index, "broker": replica.broker_id, "condition": &*replica.condition,
        "start": known(replica.log_start_offset), "committed": known(replica.committed_offset),
        "end": known(replica.log_end_offset), "bytes": known(replica.size_bytes),
    })
}

fn replica_row(replica: &ReplicaHealth) -> Vec<String> {
    let offset = |offset: i64| if offset < 0 { "?".to_owned() } else { offset.to_string() };
    vec![
        replica.partition_index.to_string(),
        replica.broker_id.to_string(),
        replica.condition.to_string(),
        offset(replica.log_start_offset),
        offset(replica.committed_offset),
        offset(replica.log_end_offset),
        u64::try_from(replica.size_bytes).map_or("?".to_owned(), show_bytes),
    ]
}

impl Transfer {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (client, to) = (&session.client, self.to);
        let partitions = chosen(client, Some(&self.choice), true).await?;
        if let Some((topic, p)) = partitions.iter().find(|(_, p)| !p.isr.contains(&to)) {
            return Err(CommandError::refused(format!(
                "broker {to} has no in-sync replica of {topic}:{}",
                p.partition
            ))
            .hint(format!("`ailurus partition list {topic}` shows the replicas")));
        }
        // During a move, the list has the old and the new replicas, and all of them would stay.
        let moving = client.moving_partitions(&self.choice.0).await?;
        if let Some((topic, p)) = partitions.iter().find(|(_, p)| moving.contains(&p.partition)) {
            return Err(
                CommandError::refused(format!("{topic}:{} is moving", p.partition)).hint("try again after its move")
            );
        }
        for (topic, p) in &partitions {
            let mut replicas = p.replicas.clone();
            replicas.sort_by_key(|replica| *replica != to);
            client.reassign(topic, p.partition, Some(&replicas)).await?;
        }
        for partition in &partitions {
            until_leader(client, partition, |leader| leader == to).await?;
        }
        show_list(session, &chosen(client, Some(&self.choice), true).await?)?;
        session.output.conclude(&format!("broker {to} leads {}", counted(partitions.len() as i64, "partition")));
        Ok(())
    }
}

impl MovePartitionArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let partitions = chosen(&session.client, Some(&self.choice), true).await?;
        if let Some(to) = &self.to {
            self.confirm_fewer_replicas(session, &partitions, to.len()).await?;
        }
        for (topic, p) in partitions {
            activity::set(format!("beginning the move of {topic}:{}", p.partition));
            match session.client.reassign(&topic, p.partition, self.to.as_deref()).await {
                Err(error) if error.code() == Some(ErrorCode::NoReassignmentInProgress) && self.choice.1.is_none() => {}
                outcome => outcome?,
            }
        }
        if !session.output.is_json() {
            tell(&"the list has the old and the new replicas until `ailurus cluster moves` no longer shows the move");
        }
        show_list(session, &chosen(&session.client, Some(&self.choice), true).await?)
    }

    /// Warns if `--to` names fewer brokers than hold a replica, as when it names only the new one.
    async fn confirm_fewer_replicas(&self, session: &Session, all: &[Named], count: usize) -> Result<(), CommandError> {
        let mut shrunk: Vec<_> = all.iter().map(|(_, p)| p).filter(|p| p.replicas.len() > count).collect();
        if !shrunk.is_empty() {
            // A partition that moves has its old and its new replicas.
            let moving = session.client.moving_partitions(&self.choice.0).await?;
            shrunk.retain(|p| !moving.contains(&p.partition));
        }
        let Some(before) = shrunk.iter().map(|p| p.replicas.len()).max() else { return Ok(()) };
        let (partitions, replicas) = (counted(shrunk.len() as i64, "partition"), counted(count as i64, "replica"));
        tell(&format!(
            "warning: --to names all brokers of a partition, so {partitions} will have {replicas}, not {before}"
        ));
        let consent = Consent::by_name(self.yes);
        consent.ask(&format!("reduce {partitions} to {replicas}"), &[]).await
    }
}

impl ReleasePartitionArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let partitions = chosen(&session.client, Some(&self.choice), true).await?;
        let (topic, partition_indexes) = (self.choice.0.into(), partitions.iter().map(|(_, p)| p.partition).collect());
        let request = AlterBalanceRequest { action: "release".into(), topic, partition_indexes, ..Default::default() };
        session.client.alter_balance(&request).await?;
        let line = Section::line(format!("released {}", counted(partitions.len() as i64, "partition")));
        session.output.show(&json!({ "topic": &*request.topic, "released": request.partition_indexes }), &[line])
    }
}

impl Recover {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (plans, outcome) = self.plan(&session.client).await?;
        let (json, table) = plan_report(&plans);
        if self.consent.dry_run {
            let warning = "any records from these offsets on would be lost, even acknowledged ones";
            return session.output.show(&json, &[table, Section::line(warning)]).and(outcome);
        }
        let count = counted(plans.len() as i64, "partition");
        let action = format!("recover {count} and lose the records that only the discarded replicas have");
        self.consent.ask(&action, std::slice::from_ref(&table)).await?;
        for ((topic, p), plan) in &plans {
            session.client.recover_partition(topic, p.partition, Some(plan)).await?;
        }
        for (partition, _) in &plans {
            until_leader(&session.client, partition, |leader| leader >= 0).await?;
        }
        session.output.show(&json, &[table, Section::line(format!("recovered {count}"))]).and(outcome)
    }

    /// Returns at least one plan, and a failure if other partitions were refused.
    async fn plan(&self, client: &Client) -> Result<(Vec<Planned>, Result<(), CommandError>), CommandError> {
        client.require_majority().await?;
        let is_named = matches!(self.choice, Some((_, Some(_))));
        let (mut plans, mut outcome) = (Vec::new(), Ok(()));
        let partitions = chosen(client, self.choice.as_ref(), true).await?;
        for (topic, p) in partitions.into_iter().filter(|(_, p)| is_named || p.leader < 0) {
            match client.recover_partition(&topic, p.partition, None).await {
                Ok(plan) => plans.push(((topic, p), plan)),
                Err(error @ ClientError::Refused { .. }) => {
                    tell(&CommandError::from(error));
                    outcome = Err(CommandError::reported());
                }
                Err(error) => return Err(error.into()),
            }
        }
        if plans.is_empty() {
            outcome?;
            return Err(CommandError::refused("the partitions have leaders, so they need no recovery"));
        }
        Ok((plans, outcome))
    }
}

/// A partition with the plan for its recovery.
type Planned = (Named, RecoverPartitionResponse);

fn plan_report(plans: &[Planned]) -> (Value, Section) {
    let value = |((topic, p), plan): &Planned| {
        json!({
            "topic": topic, "partition": p.partition, "survivor": plan.survivor_id, "discarded": plan.discarded_ids,
            "lost_from": plan.log_end_offset,
        })
    };
    let row = |((topic, p), plan): &Planned| {
        let (survivor, lost_from) = (plan.survivor_id.to_string(), plan.log_end_offset.to_string());
        vec![topic.clone(), p.partition.to_string(), survivor, show_ids(&plan.discarded_ids), lost_from]
    };
    let headings = vec!["TOPIC", "#PARTITION", "#KEPT REPLICA", "DISCARDED", "#LOST FROM OFFSET"];
    (plans.iter().map(value).collect(), Section::Table { headings, rows: plans.iter().map(row).collect() })
}
