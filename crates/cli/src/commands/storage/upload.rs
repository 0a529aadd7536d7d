//! `ailurus storage upload`: brings the store up to date, so that a restore would lack nothing.

use std::cell::Cell;
use std::time::Duration;

use ailurus_client::admin::cluster::upload::UploadOutcome;
use ailurus_rt as rt;
use clap::Args;
use serde_json::json;

use super::status::{fault, tiered_topics};
use crate::args::units::{counted, show_bytes};
use crate::output::error::CommandError;
use crate::output::report::{ProgressUnit, Section, tell};
use crate::session::Session;

/// The time between two lines of progress, where there is no terminal for a bar.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// The time after `--timeout` in which the upload may still report its obstacles.
const REPORT_TIME: Duration = Duration::from_secs(2);
/// Problems that the text names. The JSON report has all.
const SHOWN_MAX: usize = 50;

/// The command covers the records and commits that exist when it begins. It gives up if the store
/// fails, and nothing advances for the time of --timeout.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus storage upload\n  ailurus storage upload 'orders-*'\n\n\
                        Exit codes: 0 the store has everything; 1 it lacks what the report names.")]
pub(crate) struct UploadArgs {
    /// Only the records of these topics. In a quoted pattern `*` matches any characters and `?`
    /// matches one.
    #[arg(value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
}

impl UploadArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let names: Vec<_> = tiered_topics(session, &self.topics).await?.iter().map(|it| it.topic.to_string()).collect();
        let (bar, told_at) = (session.output.progress(ProgressUnit::Bytes { total: Some(0) }), Cell::new(rt::now()));
        let on_progress = |done, total| {
            bar.set_length(total);
            bar.set_position(done);
            if bar.is_hidden() && !session.output.is_json() && told_at.get().elapsed() >= LINE_INTERVAL {
                told_at.set(rt::now());
                tell(&format!("uploaded {} of {}", show_bytes(done), show_bytes(total)));
            }
        };
        let upload = session.client.upload_store((!self.topics.is_empty()).then_some(&names), &on_progress);
        // The upload gives up by itself after --timeout if the store fails, and then says why.
        let outcome = match session.wait_limit {
            Some(limit) => rt::timeout(limit + REPORT_TIME, upload).await.ok(),
            None => Some(upload.await),
        };
        bar.finish_and_clear();
        let outcome = outcome.ok_or_else(|| {
            let (done, total) = (show_bytes(bar.position()), show_bytes(bar.length().unwrap_or(0)));
            session.gave_up(&format!("{done} of {total} are uploaded, and the brokers continue"))
        })?;
        show(session, &outcome.map_err(fault)?)
    }
}

/// Prints the report. With problems, fails without a message, so that only the exit code is added.
fn show(session: &Session, outcome: &UploadOutcome) -> Result<(), CommandError> {
    let UploadOutcome { topics, partitions, bytes, problems } = outcome;
    if topics.is_empty() {
        return Err(CommandError::refused("there is no tiered topic to upload")
            .hint("set remote.storage.enable=true on topics"));
    }
    let json = json!({
        "complete": problems.is_empty(), "problems": problems, "topics": topics, "partitions": partitions, "bytes": bytes,
    });
    let scope =
        format!("{} of {}", counted(*partitions as i64, "partition"), counted(topics.len() as i64, "tiered topic"));
    let mut sections = vec![Section::line(match problems.is_empty() {
        true => format!("complete: uploaded {}; the store has {scope}, with the offsets of groups", show_bytes(*bytes)),
        false => format!("not complete: uploaded {} for {scope}", show_bytes(*bytes)),
    })];
    sections.extend(problems.iter().take(SHOWN_MAX).map(|problem| Section::line(format!("  {problem}"))));
    if problems.len() > SHOWN_MAX {
        sections.push(Section::line(format!("  and {} more; --format json has all", problems.len() - SHOWN_MAX)));
    }
    session.output.show(&json, &sections)?;
    if problems.is_empty() { Ok(()) } else { Err(CommandError::reported()) }
}
