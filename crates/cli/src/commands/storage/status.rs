//! `ailurus storage status`, and the tiers in the reports of other commands.

use ailurus_client::ClientError;
use ailurus_wire::describe_health::TierHealth;
use clap::Args;
use serde_json::{Value, json};

use crate::args::names;
use crate::args::units::{counted, show_age, show_bytes};
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus storage status\n  ailurus storage status 'orders-*'")]
pub(crate) struct StorageStatusArgs {
    /// Only these topics. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
}

impl StorageStatusArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let tiers = tiered_topics(session, &self.topics).await?;
        let value = |tier: &TierHealth| {
            let mut value = value(tier);
            value["topic"] = json!(&*tier.topic);
            value
        };
        let row = |tier: &TierHealth| [vec![tier.topic.to_string()], cells(tier)].concat();
        let section = match tiers.is_empty() {
            true => Section::line("no tiered topics"),
            false => {
                Section::Table { headings: [&["TOPIC"][..], &HEADINGS].concat(), rows: tiers.iter().map(row).collect() }
            }
        };
        session.output.show(&tiers.iter().map(value).collect(), &[section])?;
        for tier in tiers.iter().filter(|tier| tier.unknown_partitions > 0) {
            let missing = counted(tier.unknown_partitions.into(), "partition");
            tell(&format!(
                "warning: the figures of topic {} omit {missing} whose leader did not answer; see `ailurus cluster health`",
                tier.topic
            ));
        }
        Ok(())
    }
}

/// The headings of [`cells`].
const HEADINGS: [&str; 4] = ["#ON DISK", "#IN STORE", "#NOT UPLOADED", "#FOR"];

/// Returns the tiered topics among those that `patterns` select, or all of them.
pub(super) async fn tiered_topics(session: &Session, patterns: &[String]) -> Result<Vec<TierHealth>, CommandError> {
    let health = session.client.describe_health(None).await?;
    let mut tiers = health.ok_or_else(|| CommandError::refused("only Ailurus supports this command"))?.tiers;
    if !patterns.is_empty() {
        let wanted = names::expand(&session.client, patterns, false).await?;
        if let Some(local) =
            patterns.iter().find(|name| wanted.contains(name) && !tiers.iter().any(|it| *it.topic == ***name))
        {
            session.client.topic(local, false).await?;
            return Err(CommandError::refused(format!("topic `{local}` is not tiered")));
        }
        tiers.retain(|tier| wanted.iter().any(|name| **name == *tier.topic));
    }
    Ok(tiers)
}

/// Explains a lost connection, with which a broker answers a request that it does not know.
pub(crate) fn fault(error: ClientError) -> CommandError {
    match error {
        ClientError::Lost { .. } => CommandError::from(error)
            .hint("repeat the command if the broker has failed; Kafka and old releases do not support it"),
        error => error.into(),
    }
}

/// Returns the table of the tiers of a topic's partitions, and adds them to its JSON `partitions`.
pub(crate) fn of_partitions(tiers: &[TierHealth], partitions: &mut Value) -> Section {
    for partition in partitions.as_array_mut().into_iter().flatten() {
        let found =
            tiers.binary_search_by_key(&partition["partition"].as_i64(), |tier| Some(tier.partition_index.into()));
        partition["tiers"] = found.map_or(Value::Null, |place| {
            let mut value = value(&tiers[place]);
            value["local_start"] = json!(tiers[place].local_start_offset);
            value
        });
    }
    let row = |tier: &TierHealth| {
        [vec![tier.partition_index.to_string(), tier.local_start_offset.to_string()], cells(tier)].concat()
    };
    Section::Table {
        headings: [&["#PARTITION", "#LOCAL START"][..], &HEADINGS].concat(),
        rows: tiers.iter().map(row).collect(),
    }
}

/// Returns the sum of all tiered topics, as JSON and as a sentence.
pub(crate) fn summary(tiers: &[TierHealth]) -> (Value, Section) {
    let sum = TierHealth {
        local_bytes: tiers.iter().map(|tier| tier.local_bytes).sum(),
        remote_bytes: tiers.iter().map(|tier| tier.remote_bytes).sum(),
        pending_offsets: tiers.iter().map(|tier| tier.pending_offsets).sum(),
        pending_ms: tiers.iter().map(|tier| tier.pending_ms).max().unwrap_or(0),
        ..TierHealth::default()
    };
    let pending = match sum.pending_offsets {
        0 => "everything is uploaded".to_owned(),
        count => format!("{} not uploaded, for up to {}", counted(count, "offset"), show_age(sum.pending_ms)),
    };
    let (topics, cells) = (counted(tiers.len() as i64, "topic"), cells(&sum));
    (
        value(&sum),
        Section::line(format!("tiered: {topics}, {} on disk, {} in the store; {pending}", cells[0], cells[1])),
    )
}

fn cells(tier: &TierHealth) -> Vec<String> {
    let age = if tier.pending_offsets == 0 { "-".to_owned() } else { show_age(tier.pending_ms) };
    let size = |bytes: i64| show_bytes(bytes.unsigned_abs());
    vec![size(tier.local_bytes), size(tier.remote_bytes), tier.pending_offsets.to_string(), age]
}

fn value(tier: &TierHealth) -> Value {
    json!({
        "local_bytes": tier.local_bytes, "remote_bytes": tier.remote_bytes, "pending_offsets": tier.pending_offsets,
        "pending_ms": tier.pending_ms,
    })
}
