//! `ailurus table list`, `describe` and `connect`.

use std::time::Duration;

use ailurus_client::admin::tables::{QueryEngine, TableQuery, advice, known, progress};
use ailurus_rt as rt;
use ailurus_wire::describe_tables::{DescribedCatalog, DescribedTable};
use clap::Args;
use serde_json::{Value, json};

use crate::args::units::{counted, show_age, show_bytes, show_time};
use crate::commands::storage::status::fault;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The longest time for which `connect` waits for a new table.
const CREATION_TIME_MAX: Duration = Duration::from_secs(10);
const CREATION_POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus table describe orders")]
pub(crate) struct DescribeTableArgs {
    /// The topic of the table.
    topic: String,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus table connect orders | duckdb\n  \
                        ailurus table connect orders --reader pyiceberg | python3")]
pub(crate) struct ConnectTableArgs {
    /// The topic of the table.
    topic: String,
    /// The program that reads the table.
    #[arg(long, default_value = QueryEngine::ALL[0].id, value_parser = QueryEngine::ALL.map(|engine| engine.id))]
    reader: String,
    /// Read the rejected records.
    #[arg(long)]
    rejected: bool,
}

pub(super) async fn list(session: &Session) -> Result<(), CommandError> {
    let response = session.client.describe_tables(None).await.map_err(fault)?;
    if let Some(error) = &response.catalog.error {
        tell(&format!("warning: detached tables may be missing: {error}"));
    }
    let tables = &response.tables;
    let mut sections = vec![match tables.is_empty() {
        true => Section::line("no tables; `ailurus topic alter TOPIC --set iceberg.mode=raw` makes one"),
        false => Section::Table {
            headings: vec!["TOPIC", "MODE", "#ROWS", "#SIZE", "#REJECTED", "#LAG", "#BEHIND", "STATE"],
            rows: tables.iter().map(row).collect(),
        },
    }];
    sections
        .extend(tables.iter().filter_map(|it| Some(Section::line(format!("{}: {}", it.topic, it.error.as_ref()?)))));
    session.output.show(&tables.iter().map(value).collect(), &sections)
}

impl DescribeTableArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (catalog, table) = find(session, &self.topic).await?;
        let mut value = value(&table);
        value["catalog"] = json!(Some(&*catalog.url).filter(|url| !url.is_empty()));
        let query = || format!("`ailurus table connect {}` prints the lines for a reader", self.topic);
        let next = Section::line(advice(&table).unwrap_or_else(query));
        session.output.show(&value, &[Section::Facts(facts(&catalog, &table)), next])
    }
}

impl ConnectTableArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (catalog, mut table) = find_created(session, &self.topic).await?;
        if let Some(warning) = warning_for_readers(&table) {
            tell(&format!("warning: {warning}; see `ailurus table describe {}`", self.topic));
        }
        if self.rejected {
            table.namespace = table.rejected_namespace.clone();
        }
        let query = TableQuery::new(&catalog, &table).map_err(CommandError::refused)?;
        let engine = QueryEngine::ALL.into_iter().find(|engine| engine.id == self.reader);
        let lines = engine.expect("the parser accepts only known readers").lines(&query);
        let value = json!({ "topic": self.topic, "reader": self.reader, "lines": lines });
        session.output.show(&value, &[Section::Lines(lines)])
    }
}

/// Describes the table of a topic, which must have one.
pub(super) async fn find(session: &Session, topic: &str) -> Result<(DescribedCatalog, DescribedTable), CommandError> {
    let mut response = session.client.describe_tables(Some(topic)).await.map_err(fault)?;
    match (response.tables.pop(), &response.catalog.error) {
        (Some(table), _) => Ok((response.catalog, table)),
        (None, Some(error)) => Err(CommandError::new(Class::Unreachable, error)),
        (None, None) => Err(CommandError::refused(format!("there is no table of a topic `{topic}`"))
            .hint("`ailurus table list` shows the tables, and a topic's setting iceberg.mode makes one")),
    }
}

/// Like [`find`], but gives the brokers some time to enter a new table into the catalog.
async fn find_created(session: &Session, topic: &str) -> Result<(DescribedCatalog, DescribedTable), CommandError> {
    let deadline = rt::now() + CREATION_TIME_MAX.min(session.client.config().timeout);
    loop {
        let (catalog, table) = find(session, topic).await?;
        if !table.metadata_location.is_empty() || &*table.state == "stopped" || rt::now() >= deadline {
            return Ok((catalog, table));
        }
        rt::sleep(CREATION_POLL_INTERVAL).await;
    }
}

/// Returns the reason why a query may not show the records of the topic.
fn warning_for_readers(table: &DescribedTable) -> Option<String> {
    match &*table.state {
        state @ ("stopped" | "waiting" | "detached") => Some(format!("the table is {state}, and may be out of date")),
        _ if table.metadata_location.is_empty() => Some("the table may not exist yet".to_owned()),
        "backfilling" => Some("the table does not have all records yet".to_owned()),
        _ if table.rows == 0 && table.rejected_rows > 0 => Some("the table has only rejected records".to_owned()),
        _ => None,
    }
}

/// Returns the JSON of a table.
pub(crate) fn value(table: &DescribedTable) -> Value {
    let known = |number| known(table, number);
    json!({
        "topic": &*table.topic, "table": format!("{}.{}", table.namespace, table.name),
        "rejected_table": format!("{}.{}", table.rejected_namespace, table.name),
        "mode": &*table.mode, "state": &*table.state, "error": table.error.as_deref(),
        "metadata_location": Some(&*table.metadata_location).filter(|location| !location.is_empty()),
        "committed_ms": known(table.committed_at_ms), "lag_records": known(table.lag_offsets),
        "lag_ms": known(table.lag_ms), "covered_records": known(table.covered_offsets), "progress": progress(table),
        "missed_records": known(table.missed_offsets), "rows": known(table.rows),
        "rejected_records": known(table.rejected_rows), "retrying": table.is_retrying, "files": known(table.files),
        "bytes": known(table.size_bytes), "snapshots": known(table.snapshots),
    })
}

fn row(table: &DescribedTable) -> Vec<String> {
    let cell = |number, show: fn(i64) -> String| known(table, number).map_or("-".to_owned(), show);
    let count = |number| cell(number, |number| number.to_string());
    vec![
        table.topic.to_string(),
        table.mode.to_string(),
        count(table.rows),
        cell(table.size_bytes, |bytes| show_bytes(bytes.unsigned_abs())),
        count(table.rejected_rows),
        count(table.lag_offsets),
        cell(table.lag_ms, show_age),
        state(table),
    ]
}

fn state(table: &DescribedTable) -> String {
    match (&*table.state, progress(table)) {
        ("backfilling", Some(share)) => format!("backfilling, {}%", (100.0 * share).floor()),
        (state @ ("waiting" | "stopped"), _) => format!("{state} for {}", show_age(table.error_age_ms)),
        (state, _) => state.to_owned(),
    }
}

fn facts(catalog: &DescribedCatalog, table: &DescribedTable) -> Vec<(&'static str, String)> {
    let known = |number| known(table, number);
    let records = |number| known(number).filter(|count| *count > 0).map(|count| counted(count, "record"));
    let files = format!("{} in {}", show_bytes(table.size_bytes.unsigned_abs()), counted(table.files, "file"));
    let retry = if table.is_retrying { ", being converted again" } else { "" };
    let url = if catalog.url.is_empty() { "built in, without iceberg.listener" } else { &catalog.url };
    let facts = [
        ("table", Some(format!("{}.{}", table.namespace, table.name))),
        ("topic", Some(format!("{} (iceberg.mode={})", table.topic, table.mode))),
        ("state", Some(state(table))),
        ("error", table.error.as_deref().map(str::to_owned)),
        ("lag", known(table.lag_offsets).map(|lag| format!("{}, {}", counted(lag, "record"), show_age(table.lag_ms)))),
        ("size", known(table.rows).map(|rows| format!("{}, {files}", counted(rows, "row")))),
        ("rejected", records(table.rejected_rows).map(|records| records + retry)),
        ("missed", records(table.missed_offsets).map(|records| records + " that the topic has deleted too early")),
        (
            "snapshots",
            known(table.committed_at_ms).map(|at| format!("{}, the last at {}", table.snapshots, show_time(at))),
        ),
        ("catalog", Some(url.to_owned())),
        ("metadata", Some(table.metadata_location.to_string()).filter(|location| !location.is_empty())),
    ];
    facts.into_iter().filter_map(|(name, text)| Some((name, text?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_are_warned_of_a_table_that_differs_from_its_topic() {
        let cases = [
            ("following", "file:///a", 0, None),
            ("following", "file:///a", 1, Some("the table has only rejected records")),
            ("starting", "", 0, Some("the table may not exist yet")),
            ("backfilling", "file:///a", 0, Some("the table does not have all records yet")),
            ("stopped", "", 0, Some("the table is stopped, and may be out of date")),
            ("waiting", "file:///a", 0, Some("the table is waiting, and may be out of date")),
        ];
        for (state, location, rejected_rows, expected) in cases {
            let (state, metadata_location) = (state.into(), location.into());
            let table = DescribedTable { state, metadata_location, rows: 0, rejected_rows, ..Default::default() };
            assert_eq!(warning_for_readers(&table).as_deref(), expected);
        }
    }
}
