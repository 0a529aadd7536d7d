//! `ailurus transaction`: lists and describes transactional ids with their latest transactions.

use std::time::Duration;

use ailurus_client::admin::transactions::{DescribedTransaction, TransactionListing};
use ailurus_rt as rt;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::units::{parse_duration, show_ids, show_time_beside};
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// The states of Kafka's transactions, in lower case.
const STATES: [&str; 8] = [
    "empty",
    "ongoing",
    "preparecommit",
    "prepareabort",
    "completecommit",
    "completeabort",
    "prepareepochfence",
    "dead",
];

/// Commands for transactions.
#[derive(Debug, Subcommand)]
pub(crate) enum Transaction {
    /// List transactional ids with the state of their latest transaction.
    #[command(visible_alias = "ls")]
    List(ListTransactionsArgs),
    /// Show the producer, the start and the partitions of transactions.
    Describe(DescribeTransactionArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus transaction list\n  \
    ailurus transaction list --state ongoing --older-than 1m")]
pub(crate) struct ListTransactionsArgs {
    /// Only transactions in these states, separated by commas: empty, ongoing, preparecommit,
    /// prepareabort, completecommit, completeabort.
    #[arg(long, value_name = "STATE", value_delimiter = ',', value_parser = parse_state)]
    state: Vec<String>,
    /// Only transactions that began longer ago than this: 30s, 5m.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    older_than: Option<Duration>,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus transaction describe billing-0")]
pub(crate) struct DescribeTransactionArgs {
    /// Transactional ids.
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

fn parse_state(text: &str) -> Result<String, String> {
    let state = text.to_ascii_lowercase().replace(['-', '_', ' '], "");
    match STATES.contains(&&state[..]) {
        true => Ok(state),
        false => Err(format!("a transaction is never in the state `{text}`: an open one is ongoing")),
    }
}

impl Transaction {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            Transaction::List(list) => list.run(session).await,
            Transaction::Describe(describe) => describe.run(session).await,
        }
    }
}

impl ListTransactionsArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mut listed = session.client.list_transactions(self.older_than).await?;
        listed.retain(|found| self.state.is_empty() || self.state.contains(&found.state.to_ascii_lowercase()));
        session.output.show(&listed.iter().map(listed_json).collect(), &[list_section(&listed)])
    }
}

fn listed_json(listed: &TransactionListing) -> Value {
    let TransactionListing { id, state, producer_id, coordinator } = listed;
    json!({ "transactional_id": id, "state": state, "producer_id": producer_id, "coordinator": coordinator })
}

fn list_section(listed: &[TransactionListing]) -> Section {
    if listed.is_empty() {
        return Section::line("no transactions");
    }
    let row = |found: &TransactionListing| {
        vec![found.id.clone(), found.state.clone(), found.producer_id.to_string(), found.coordinator.to_string()]
    };
    Section::Table {
        headings: vec!["ID", "STATE", "#PRODUCER", "#COORDINATOR"],
        rows: listed.iter().map(row).collect(),
    }
}

impl DescribeTransactionArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (mut values, mut sections) = (Vec::new(), Vec::new());
        for id in &self.ids {
            let described = session.client.describe_transaction(id).await?;
            values.push(described_json(&described));
            sections.extend(describe_sections(&described, rt::unix_ms()));
        }
        session.output.show(&Value::Array(values), &sections)
    }
}

fn described_json(described: &DescribedTransaction) -> Value {
    let partition = |(topic, partition): &(String, i32)| json!({ "topic": topic, "partition": partition });
    let mut value = listed_json(&described.listed);
    value["producer_epoch"] = json!(described.epoch);
    value["timeout_ms"] = json!(described.timeout_ms);
    value["start_ms"] = json!(described.start_ms);
    value["partitions"] = described.partitions.iter().map(partition).collect();
    value
}

fn describe_sections(described: &DescribedTransaction, now: i64) -> Vec<Section> {
    let listed = &described.listed;
    let mut sections = vec![Section::Facts(vec![
        ("transactional id", listed.id.clone()),
        ("state", listed.state.clone()),
        ("coordinator", listed.coordinator.to_string()),
        ("producer", format!("{}, epoch {}", listed.producer_id, described.epoch)),
        ("timeout", format!("{} ms", described.timeout_ms)),
        ("start", described.start_ms.map_or("-".to_owned(), |start| show_time_beside(start, now))),
    ])];
    let row = |of_topic: &[(String, i32)]| {
        let numbers: Vec<i32> = of_topic.iter().map(|(_, number)| *number).collect();
        vec![of_topic[0].0.clone(), show_ids(&numbers)]
    };
    let rows: Vec<_> = described.partitions.chunk_by(|a, b| a.0 == b.0).map(row).collect();
    if !rows.is_empty() {
        sections.push(Section::Table { headings: vec!["TOPIC", "PARTITIONS"], rows });
    }
    sections
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    #[test]
    fn an_open_transaction_shows_its_age_and_its_partitions_by_topic() {
        let (id, state) = ("billing-0".to_owned(), "Ongoing".to_owned());
        let described = DescribedTransaction {
            listed: TransactionListing { id, state, producer_id: 7, coordinator: 2 },
            epoch: 3,
            timeout_ms: 60_000,
            start_ms: Some(0),
            partitions: [("a", 0), ("a", 2), ("b", 1)].map(|(topic, number)| (topic.to_owned(), number)).into(),
        };
        let expected = "\
transactional id  billing-0
state             Ongoing
coordinator       2
producer          7, epoch 3
timeout           60000 ms
start             1970-01-01T00:00:00Z (UTC, 5 seconds ago)

TOPIC  PARTITIONS
a      0,2
b      1
";
        assert_eq!(render(&describe_sections(&described, 5000)), expected);
    }
}
