//! `ailurus mirror promote`, `recopy` and `remove`: the commands that end a copy.

use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterMirrorResponse};
use clap::Args;
use serde_json::json;

use super::report::{self, words};
use crate::args::units::{counted, parse_duration, show_age};
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The pause between two attempts of a promotion.
const ATTEMPT_PAUSE: Duration = Duration::from_millis(200);
/// The default of `--wait`.
const WAIT_DEFAULT: Duration = Duration::from_secs(600);
/// The interval at which a promotion says why it waits.
const TELL_INTERVAL: Duration = Duration::from_secs(10);

/// Stop the producers on the source first. The command waits until the source is quiet and
/// everything is copied, including the committed offsets.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus mirror promote old\n  \
    ailurus mirror promote old --topics 'orders-*'\n  \
    ailurus mirror promote old --now")]
pub(crate) struct PromoteArgs {
    /// The name of the mirror.
    name: String,
    /// Only these topics or patterns, separated by commas. The mirror keeps copying the others.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',', visible_alias = "topic")]
    topics: Vec<String>,
    /// Do not wait for the source, because it is lost. Records may be missing, and open
    /// transactions are aborted.
    #[arg(long, conflicts_with_all = ["quiet", "wait"])]
    now: bool,
    /// Time for which the source must get no record.
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = parse_duration)]
    quiet: Duration,
    /// Time after which the command gives up, and the mirror keeps copying. --timeout replaces the
    /// default.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = parse_duration)]
    wait: Duration,
    #[command(flatten)]
    consent: Consent,
}

/// Only partitions that `status` or `verify` shows as differing from the source are concerned, and
/// topics that the source has created again. The records that only this cluster has are lost.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus mirror recopy old --dry-run\n  ailurus mirror recopy old --topics orders")]
pub(crate) struct RecopyArgs {
    /// The name of the mirror.
    name: String,
    /// Only in these topics or patterns, separated by commas.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',', visible_alias = "topic")]
    topics: Vec<String>,
    #[command(flatten)]
    consent: Consent,
}

/// Topics that are not promoted yet keep their records and become writable, as with `promote
/// --now`. Copied offsets and ACLs stay.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus mirror remove old\n  ailurus mirror remove trial --delete-topics")]
pub(crate) struct RemoveMirrorArgs {
    /// The name of the mirror.
    name: String,
    /// Delete the topics that are not promoted.
    #[arg(long)]
    delete_topics: bool,
    #[command(flatten)]
    consent: Consent,
}

impl PromoteArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let request = AlterMirrorRequest {
            topics: words(&self.topics),
            is_forced: self.now,
            quiet_ms: i32::try_from(self.quiet.as_millis()).unwrap_or(i32::MAX),
            validate_only: self.consent.dry_run,
            ..report::request("promote", &self.name)
        };
        if self.now && !self.consent.dry_run && self.consent.asks() {
            let plan = preview(session, &request).await?;
            let action = format!("promote {} although records may be missing", topics(&plan));
            self.consent.ask(&action, &report::sections(&plan, "#MISSING")).await?;
        }
        let response = self.until_promoted(session, &request).await?;
        let mut sections = match self.now {
            true => report::sections(&response, "#MISSING"),
            false => report::note_lines(report::notes(&response)),
        };
        let what = format!("{} with the offsets of {}", topics(&response), counted(response.groups.into(), "group"));
        sections.push(Section::line(match (&response.obstacle, self.consent.dry_run) {
            (Some(obstacle), _) => format!("would wait: {obstacle}"),
            (None, true) => format!("would promote {what}"),
            (None, false) if response.topics.is_empty() => "no topic was left to promote".to_owned(),
            (None, false) if self.now => format!("promoted {}; clients can write", topics(&response)),
            (None, false) => format!("promoted {what}; clients can write"),
        }));
        let mut value = report::value(&self.name, &response, "missing");
        (value["groups"], value["obstacle"]) = (json!(response.groups), json!(response.obstacle.as_deref()));
        value["promoted"] = json!(!self.consent.dry_run);
        session.output.show(&value, &sections)
    }

    /// Repeats the request until it has no obstacle. A dry run sends it once.
    async fn until_promoted(
        &self,
        session: &Session,
        request: &AlterMirrorRequest,
    ) -> Result<AlterMirrorResponse, CommandError> {
        let (began, timeout) = (rt::now(), session.client.config().timeout);
        let wait = session.wait_limit.filter(|_| self.wait == WAIT_DEFAULT).unwrap_or(self.wait);
        let (mut answered_at, mut told_at) = (began, None::<rt::Instant>);
        activity::set("waiting until the source is quiet, and everything is copied");
        loop {
            // An attempt is never cut off, because the broker could still promote the topics.
            let obstacle = match session.client.alter_mirror(request).await {
                Ok(AlterMirrorResponse { obstacle: Some(obstacle), .. }) if !request.validate_only => {
                    answered_at = rt::now();
                    obstacle.to_string()
                }
                Ok(response) => return Ok(response),
                Err(error) if error.is_retriable() && answered_at.elapsed() < timeout.min(wait) => error.to_string(),
                Err(error @ ClientError::Refused { code: ErrorCode::NetworkException, .. }) => {
                    return Err(report::explained(error, &self.name).hint("if the source is lost for good, add --now"));
                }
                Err(error) => return Err(report::explained(error, &self.name)),
            };
            if began.elapsed() >= wait {
                let waited = show_age(began.elapsed().as_millis() as i64);
                return Err(CommandError::new(Class::Timeout, format!("not promoted after {waited}: {obstacle}"))
                    .hint("the mirror keeps copying; stop the producers on the source, and try again"));
            }
            activity::set(format!("waiting: {obstacle}"));
            if told_at.is_none_or(|at| at.elapsed() >= TELL_INTERVAL) {
                told_at = Some(rt::now());
                tell(&format!("waiting: {obstacle}"));
            }
            rt::sleep(ATTEMPT_PAUSE).await;
        }
    }
}

impl RecopyArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let request = AlterMirrorRequest { topics: words(&self.topics), ..report::request("recopy", &self.name) };
        let mut response = preview(session, &request).await?;
        let count =
            |it: &AlterMirrorResponse| counted(it.topics.iter().map(|it| i64::from(it.partitions)).sum(), "partition");
        if !self.consent.dry_run && !response.topics.is_empty() {
            let action = format!("delete the records of {} here", count(&response));
            self.consent.ask(&action, &report::sections(&response, "#RECORDS")).await?;
            response = report::send(session, &request).await?;
        }
        let is_refused = response.topics.is_empty() && response.notes.iter().any(|note| note.is_problem);
        let mut sections = report::sections(&response, "#RECORDS");
        sections.push(Section::line(match self.consent.dry_run {
            _ if is_refused => "nothing can be copied again".to_owned(),
            _ if response.topics.is_empty() => "no partition differs from the source".to_owned(),
            true => format!("would copy {} again", count(&response)),
            false => format!("copying {} again", count(&response)),
        }));
        session.output.show(&report::value(&self.name, &response, "records"), &sections)?;
        if is_refused { Err(CommandError::reported()) } else { Ok(()) }
    }
}

impl RemoveMirrorArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let request =
            AlterMirrorRequest { deletes_topics: self.delete_topics, ..report::request("remove", &self.name) };
        let (verb, past) = if self.delete_topics { ("delete", "deleted") } else { ("promote", "promoted") };
        let mut response = preview(session, &request).await?;
        if !self.consent.dry_run {
            let consent = if response.topics.is_empty() { self.consent.for_explicit_names() } else { self.consent };
            let action = format!("remove mirror {} and {verb} {}", self.name, topics(&response));
            consent.ask(&action, &report::sections(&response, "#MISSING")).await?;
            response = report::send(session, &request).await?;
        }
        let mut sections =
            if response.topics.is_empty() { Vec::new() } else { report::sections(&response, "#MISSING") };
        sections.push(Section::line(match (self.consent.dry_run, response.topics.is_empty()) {
            (true, _) => format!("would remove mirror {} and {verb} {}", self.name, topics(&response)),
            (false, true) => format!("removed mirror {}", self.name),
            (false, false) => format!("removed mirror {} and {past} {}", self.name, topics(&response)),
        }));
        session.output.show(&report::value(&self.name, &response, "missing"), &sections)
    }
}

async fn preview(session: &Session, request: &AlterMirrorRequest) -> Result<AlterMirrorResponse, CommandError> {
    report::send(session, &AlterMirrorRequest { validate_only: true, ..request.clone() }).await
}

fn topics(response: &AlterMirrorResponse) -> String {
    counted(response.topics.len() as i64, "topic")
}
