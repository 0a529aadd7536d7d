//! `ailurus table retry`, `drop` and `register`.

use ailurus_client::ClientError;
use ailurus_client::admin::tables::known;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_table::AlterTableRequest;
use clap::Args;
use serde_json::json;

use super::status::find;
use crate::args::units::counted;
use crate::commands::storage::status::fault;
use crate::output::consent::Consent;
use crate::output::error::{Class, CommandError};
use crate::output::report::Section;
use crate::session::Session;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus table retry orders")]
pub(crate) struct RetryTableArgs {
    /// The topic of the table.
    topic: String,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus table drop orders --dry-run\n  ailurus table drop orders --yes")]
pub(crate) struct DropTableArgs {
    /// The topic of the table. It need not exist any more.
    topic: String,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus table register orders s3://lake/kafka/orders-5f1c9a0e --yes")]
pub(crate) struct RegisterTableArgs {
    /// The topic of the table.
    topic: String,
    /// The URL of the table's metadata file or, for the built-in catalog, of its folder.
    location: String,
    /// The table is that of the rejected records.
    #[arg(long)]
    rejected: bool,
    /// Do not ask for a confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl RetryTableArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (_, table) = find(session, &self.topic).await?;
        send(session, &request("retry", &self.topic)).await?;
        let rejected = known(&table, table.rejected_rows);
        let records = rejected.map_or("the rejected records".to_owned(), |count| counted(count, "rejected record"));
        let line = format!("converting {records} again; `ailurus table describe {}` shows the result", self.topic);
        session.output.show(&json!({ "topic": self.topic, "rejected_records": rejected }), &[Section::line(line)])
    }
}

impl DropTableArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (_, table) = find(session, &self.topic).await?;
        let rows = known(&table, table.rows).map(|rows| format!(" with {}", counted(rows, "row")));
        let what = format!("the table {}.{}{}", table.namespace, table.name, rows.unwrap_or_default());
        let (request, is_real) = (request("drop", &self.topic), !self.consent.dry_run);
        let mut folders = send(session, &AlterTableRequest { validate_only: true, ..request.clone() }).await?;
        if is_real {
            self.consent.ask(&format!("drop {what}"), &[]).await?;
            folders = send(session, &request).await?;
        }
        let is_rebuilt = &*table.mode != "none";
        let mut sections = vec![Section::line(format!("{} {what}", if is_real { "dropped" } else { "would drop" }))];
        sections.extend(is_rebuilt.then(|| Section::line("a new table gets the records that the topic retains")));
        sections.extend(folders.iter().map(|it| Section::line(format!("the files stay until you delete {it}/"))));
        let value = json!({ "topic": self.topic, "dropped": is_real, "rebuilt": is_rebuilt, "folders": folders });
        session.output.show(&value, &sections)
    }
}

impl RegisterTableArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let role = if self.rejected { "the rejected records" } else { "the table" };
        let what = format!("{} as {role} of {}", self.location, self.topic);
        Consent::by_name(self.yes).ask(&format!("register {what}"), &[]).await?;
        let (location, is_for_rejected) = (self.location.into(), self.rejected);
        let request = AlterTableRequest { location, is_for_rejected, ..request("register", &self.topic) };
        let value = json!({ "topic": self.topic, "folder": send(session, &request).await?.first() });
        session.output.show(&value, &[Section::line(format!("registered {what}"))])
    }
}

fn request(action: &str, topic: &str) -> AlterTableRequest {
    AlterTableRequest { action: action.into(), topic: topic.into(), ..Default::default() }
}

/// Sends a request, and returns the folders of the tables that it concerns.
async fn send(session: &Session, request: &AlterTableRequest) -> Result<Vec<String>, CommandError> {
    match session.client.alter_table(request).await {
        Ok(response) => Ok(response.folders.iter().map(ToString::to_string).collect()),
        Err(ClientError::Refused {
            code: ErrorCode::InvalidRequest | ErrorCode::ResourceNotFound, message, ..
        }) => Err(CommandError::refused(message)),
        Err(ClientError::Refused { code: ErrorCode::NetworkException, message, .. }) => {
            Err(CommandError::new(Class::Unreachable, message).hint("see `ailurus table list` before you try again"))
        }
        Err(error) => Err(fault(error)),
    }
}
