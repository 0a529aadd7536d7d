//! `ailurus cluster balance`, `ailurus cluster moves` and `ailurus explain`: show what moves, what
//! does not, and why.

use std::collections::BTreeMap;

use ailurus_cluster::metadata::state::is_internal;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_balance::{BrokerBalance, DescribeBalanceResponse, PartitionBalance, ReplicaBalance};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::resolve::{parse_topic_partitions, partitions_of};
use crate::args::units::{counted, show_age, show_bytes, show_ids};
use crate::commands::dry_run;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Maximum number of topics that a summary names.
const TOPICS_NAMED_MAX: usize = 20;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus cluster balance --dry-run\n\n\
    The cluster does this by itself, unless balance.enable is false.")]
pub(crate) struct Balance {
    /// Only show which moves would begin.
    #[arg(long)]
    dry_run: bool,
}

/// The things that can be explained.
#[derive(Debug, Subcommand)]
pub(crate) enum Explain {
    /// Show where a partition is, its load, and why it moves or stays.
    #[command(after_help = "Examples:\n  ailurus explain partition orders/3\n  ailurus explain partition orders")]
    Partition {
        /// A topic, or some of its partitions like orders/0,2.
        #[arg(value_name = "TOPIC[/N,...]", value_parser = parse_topic_partitions)]
        choice: (String, Option<Vec<i32>>),
    },
}

impl Balance {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        session.client.require_majority().await?;
        let balance = session.client.describe_balance(None, true).await?;
        let (json, mut sections) = report(&balance);
        let has_proposals = balance.partitions.iter().any(|partition| &*partition.state == "proposed");
        if has_proposals && self.dry_run {
            // The plan is also of use to a person who may not begin it.
            session.output.show(&json, &sections)?;
            return dry_run::change_of_cluster(session).await;
        }
        if has_proposals {
            session
                .client
                .alter_balance(&AlterBalanceRequest { action: "balance".into(), ..Default::default() })
                .await?;
            sections.push(Section::line("balancing has begun; `ailurus cluster moves` shows the actual moves"));
        }
        session.output.show(&json, &sections)
    }
}

/// Reports the load of the brokers, and the partitions that move or should move.
pub(crate) fn report(balance: &DescribeBalanceResponse) -> (Value, Vec<Section>) {
    let json = json!({
        "pause": balance.pause.as_deref(),
        "brokers": balance.brokers.iter().map(broker_value).collect::<Value>(),
        "moves": balance.partitions.iter().map(partition_value).collect::<Value>(),
    });
    let headings = vec!["#BROKER", "MODE", "#SHARDS", "#LEADERS", "#REPLICAS", "#CPU", "#DISK"];
    let mut sections = vec![Section::Table { headings, rows: balance.brokers.iter().map(broker_row).collect() }];
    sections.extend(move_sections(&balance.partitions));
    sections.extend(balance.pause.iter().map(|why| Section::line(format!("nothing is evened out, because {why}"))));
    (json, sections)
}

/// Returns whether a partition should move, and does not before something else has changed.
pub(crate) fn is_held_up(partition: &PartitionBalance) -> bool {
    matches!(&*partition.state, "blocked" | "waiting")
}

/// Returns a row for each partition. Partitions that are held up for the same reason share a
/// summary instead.
pub(crate) fn move_sections(partitions: &[PartitionBalance]) -> Vec<Section> {
    if partitions.is_empty() {
        return vec![Section::line("no partition is moving")];
    }
    let mut by_reason: BTreeMap<(&str, &str), Vec<&PartitionBalance>> = BTreeMap::new();
    for partition in partitions.iter().filter(|partition| is_held_up(partition)) {
        by_reason.entry((&partition.state, &partition.reason)).or_default().push(partition);
    }
    by_reason.retain(|_, alike| alike.len() > 1);
    let single = partitions.iter().filter(|it| !by_reason.contains_key(&(&*it.state, &*it.reason)));
    let rows: Vec<_> = single.map(move_row).collect();
    let headings = vec!["PARTITION", "FROM", "TO", "STATE", "#LEFT", "#ENDS IN", "REASON"];
    let table = (!rows.is_empty()).then_some(Section::Table { headings, rows });
    let summary = |((state, reason), alike): (&(&str, &str), &Vec<&PartitionBalance>)| {
        let names = summarize(alike.iter().map(|it| (&*it.topic, it.partition_index)));
        [Section::line(format!("{} partitions are {state}: {names}", alike.len())), Section::Text((*reason).to_owned())]
    };
    table.into_iter().chain(by_reason.iter().flat_map(summary)).collect()
}

/// Names partitions by topic and ranges, as in `orders:0-2,5`. Internal topics come last.
fn summarize<'a>(partitions: impl Iterator<Item = (&'a str, i32)>) -> String {
    let mut topics: BTreeMap<(bool, &str), Vec<i32>> = BTreeMap::new();
    partitions.for_each(|(topic, number)| topics.entry((is_internal(topic), topic)).or_default().push(number));
    let range = |run: &[i32]| match run {
        [first, .., last] => format!("{first}-{last}"),
        one => show_ids(one),
    };
    let name = |((_, topic), numbers): (&(bool, &str), &Vec<i32>)| {
        format!("{topic}:{}", show_ids(&numbers.chunk_by(|one, next| one + 1 == *next).map(range).collect::<Vec<_>>()))
    };
    let named = topics.iter().take(TOPICS_NAMED_MAX).map(name).collect::<Vec<_>>().join(", ");
    match topics.len().saturating_sub(TOPICS_NAMED_MAX) {
        0 => named,
        more => format!("{named} and {}, which --format json lists", counted(more as i64, "more topic")),
    }
}

pub(crate) fn broker_value(broker: &BrokerBalance) -> Value {
    let shards =
        broker.shards.iter().map(|shard| json!({ "replicas": shard.replicas, "cpu_micros": shard.cpu_micros }));
    json!({
        "id": broker.broker_id, "mode": broker.mode.as_deref(), "leaders": broker.leaders, "replicas": broker.replicas,
        "disk_percent": u32::try_from(broker.disk_percent).ok(), "active_shards": broker.active_shards,
        "shards": shards.collect::<Value>(),
    })
}

fn broker_row(broker: &BrokerBalance) -> Vec<String> {
    let known = |text: String| if broker.active_shards > 0 { text } else { "?".to_owned() };
    let cpu: i64 = broker.shards.iter().map(|shard| shard.cpu_micros).sum();
    vec![
        broker.broker_id.to_string(),
        broker.mode.as_deref().unwrap_or("normal").to_owned(),
        known(broker.active_shards.to_string()),
        broker.leaders.to_string(),
        broker.replicas.to_string(),
        known(show_cpu(cpu / i64::from(broker.active_shards.max(1)))),
        u32::try_from(broker.disk_percent).map_or("?".to_owned(), |percent| format!("{percent} %")),
    ]
}

/// Formats microseconds of CPU time per second as a share of one core.
pub(crate) fn show_cpu(micros: i64) -> String {
    format!("{:.1} %", micros as f64 / 10_000.0)
}

pub(crate) fn partition_value(partition: &PartitionBalance) -> Value {
    let replica = |replica: &ReplicaBalance| {
        json!({
            "broker": replica.broker_id, "shard": u32::try_from(replica.shard).ok(), "cpu_micros": replica.cpu_micros,
            "bytes_in": replica.bytes_in, "bytes_out": replica.bytes_out, "bytes": replica.size_bytes,
            "relocation": replica.relocation.as_deref(),
        })
    };
    json!({
        "topic": &*partition.topic, "partition": partition.partition_index, "leader": partition.leader_id,
        "from": partition.origin, "to": partition.target, "state": &*partition.state, "reason": &*partition.reason,
        "bytes_left": partition.bytes_left, "time_left_ms": u64::try_from(partition.time_left_ms).ok(),
        "last_move": partition.last_move.as_deref(),
        "replicas": partition.replicas.iter().map(replica).collect::<Value>(),
    })
}

fn move_row(partition: &PartitionBalance) -> Vec<String> {
    vec![
        format!("{}:{}", partition.topic, partition.partition_index),
        show_ids(&partition.origin),
        show_ids(&partition.target),
        partition.state.to_string(),
        show_bytes(partition.bytes_left as u64),
        if partition.time_left_ms < 0 { String::new() } else { show_age(partition.time_left_ms) },
        partition.reason.to_string(),
    ]
}

impl Explain {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let Explain::Partition { choice: (topic, numbers) } = self;
        // Reports a topic or a partition that does not exist.
        partitions_of(&session.client, &topic, numbers.as_deref(), false).await?;
        let mut partitions = session.client.describe_balance(Some(&topic), false).await?.partitions;
        partitions.retain(|it| numbers.as_ref().is_none_or(|numbers| numbers.contains(&it.partition_index)));
        let sections: Vec<Section> = partitions.iter().flat_map(explanation).collect();
        session.output.show(&partitions.iter().map(partition_value).collect(), &sections)
    }
}

fn explanation(partition: &PartitionBalance) -> [Section; 2] {
    let names = ["partition", "brokers", "moves to", "state", "left", "ends in", "why"];
    let is_shown = |(name, value): &(&str, String)| {
        !value.is_empty() && (partition.origin != partition.target || !["moves to", "left"].contains(name))
    };
    let last = partition
        .last_move
        .iter()
        .map(|why| ("last move", format!("{} ago: {why}", show_age(partition.last_move_age_ms))));
    let facts = names.into_iter().zip(move_row(partition)).filter(is_shown).chain(last).collect();
    let row = |replica: &ReplicaBalance| {
        vec![
            replica.broker_id.to_string(),
            if replica.shard < 0 { "?".to_owned() } else { replica.shard.to_string() },
            if replica.broker_id == partition.leader_id { "yes" } else { "" }.to_owned(),
            show_cpu(replica.cpu_micros),
            show_bytes(replica.bytes_in as u64),
            show_bytes(replica.bytes_out as u64),
            show_bytes(replica.size_bytes as u64),
            replica.relocation.as_deref().unwrap_or_default().to_owned(),
        ]
    };
    let headings = vec!["#BROKER", "#SHARD", "LEADS", "#CPU", "#IN/S", "#OUT/S", "#SIZE", "RELOCATED BECAUSE"];
    [Section::Facts(facts), Section::Table { headings, rows: partition.replicas.iter().map(row).collect() }]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    #[test]
    fn partitions_that_are_blocked_alike_share_a_summary() {
        let partition = |topic: &str, partition_index, reason: &str| PartitionBalance {
            topic: topic.into(),
            partition_index,
            state: "blocked".into(),
            reason: reason.into(),
            ..Default::default()
        };
        let mut all: Vec<_> = (0..50).map(|number| partition("__consumer_offsets", number, "no broker")).collect();
        all.extend([0, 1, 2, 5].map(|number| partition("orders", number, "no broker")));
        all.push(partition("single", 0, "no leader"));
        let expected = "\
PARTITION  FROM  TO  STATE    LEFT  ENDS IN  REASON
single:0             blocked   0 B           no leader

54 partitions are blocked: orders:0-2,5, __consumer_offsets:0-49
    no broker
";
        assert_eq!(render(&move_sections(&all)), expected);
    }
}
