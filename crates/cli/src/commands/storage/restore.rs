//! `ailurus storage restore`: shows the plan of a restore, and performs its steps.

use ailurus_rt as rt;
use ailurus_wire::restore_store::{RestoreStoreRequest, RestoreStoreResponse, TopicOutcome};
use clap::Args;
use serde_json::{Value, json};

use super::status::fault;
use crate::args::flags::parse_pair;
use crate::args::units::{counted, parse_time, show_age, show_bytes, show_time, show_time_beside};
use crate::commands::config::warn_of_units;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The kind of restore in which the owner of the store brings deleted topics back.
const UNDELETE: &str = "undelete";
/// The kind of restore that leaves the store alone.
const READ_ONLY: &str = "read-only";

/// The brokers must have the remote.storage.url of the lost cluster. They take the store over, so
/// that the lost cluster can no longer write to it. Start clients only afterwards.
///
/// Brokers with remote.storage.read.only=true take nothing over. In the cluster that owns the
/// store, the command brings deleted topics back, and --dry-run lists them.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus storage restore --dry-run\n  \
    ailurus storage restore\n  \
    ailurus storage restore orders --to 2026-01-31T12:00:00Z\n  \
    ailurus storage restore --finish")]
pub(crate) struct RestoreArgs {
    /// Only these topics with their committed offsets, without users, ACLs and other settings.
    #[arg(value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    /// End each partition before its first record after this time.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
    /// Give the tiered topics this setting instead of the saved one. May be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Give the only topic this name instead of its former one.
    #[arg(long = "as", value_name = "NAME", requires = "topics")]
    new_name: Option<String>,
    /// Leave out the records that another cluster has appended during a restore that it has not
    /// finished, and restore those of the cluster before it.
    #[arg(long)]
    discard_unfinished: bool,
    /// Take the store over although its owner has written to it a moment ago. With --to, give up
    /// the later records of a deleted topic.
    #[arg(long)]
    force: bool,
    /// Restore nothing more, and let the cluster delete the objects that it has not restored.
    #[arg(long, conflicts_with_all = ["topics", "to", "force", "settings", "new_name", "discard_unfinished"])]
    finish: bool,
    #[command(flatten)]
    consent: Consent,
}

impl RestoreArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let until = self.to.as_deref().map(|time| parse_time(time, rt::unix_ms())).transpose();
        let request = RestoreStoreRequest {
            topics: (!self.topics.is_empty()).then(|| self.topics.iter().map(Into::into).collect()),
            until_ms: until.map_err(CommandError::usage)?.map_or(-1, |time| time.max(0)),
            is_forced: self.force,
            configs: self.settings.iter().map(Into::into).collect(),
            new_name: self.new_name.as_ref().map(Into::into),
            discards_unfinished: self.discard_unfinished,
            ..Default::default()
        };
        if request.until_ms >= 0 {
            tell(&format!("the last record to restore is from {}", show_time_beside(request.until_ms, rt::unix_ms())));
        }
        let settings: Vec<_> = self.settings.iter().filter_map(|pair| parse_pair(pair).ok()).collect();
        warn_of_units(ailurus_settings::registry::topic, &settings);
        let plan = step(session, &request, "plan").await?;
        if plan.kind.is_empty() && (!self.settings.is_empty() || self.new_name.is_some() || self.discard_unfinished) {
            return Err(CommandError::refused("the broker is too old for --set, --as and --discard-unfinished"));
        }
        if self.finish {
            return self.finish(session, &request, &plan).await;
        }
        let lists_deleted = &*plan.kind == UNDELETE && self.topics.is_empty();
        if lists_deleted && !self.consent.dry_run {
            return Err(CommandError::refused("the cluster owns the object store, and restores only deleted topics")
                .hint("name them; --dry-run lists those that can be brought back"));
        }
        let sections = self.sections(&plan, if lists_deleted { "deleted, and can be restored" } else { "to restore" });
        warn(&plan);
        if self.consent.dry_run {
            session.output.show(&self.value(&plan, &texts(&plan), false), &sections)?;
        }
        if plan.silent_in_ms > 0 && !self.force {
            let running =
                format!("the cluster that owns the store has written to it {} ago, and may still run", age(&plan));
            let wait = show_age(plan.silent_in_ms + 999);
            return Err(CommandError::refused(running)
                .hint(format!("make sure that it is stopped; then wait for {wait}, or add --force")));
        }
        if self.consent.dry_run {
            return if lists_deleted || is_sound(&plan, &texts(&plan)) {
                Ok(())
            } else {
                Err(CommandError::reported())
            };
        }
        let topics = counted(plan.topics.iter().filter(|topic| is_new(topic)).count() as i64, "topic");
        let action = if plan.is_open || !takes_over(&plan) {
            format!("restore {topics}")
        } else {
            format!("take the store over and restore {topics}")
        };
        self.consent.ask(&action, &sections).await?;
        self.restore(session, &request, &plan).await
    }

    async fn restore(
        &self,
        session: &Session,
        request: &RestoreStoreRequest,
        plan: &RestoreStoreResponse,
    ) -> Result<(), CommandError> {
        let done = step(session, request, "topics").await?;
        done.warnings.iter().filter(|it| !plan.warnings.contains(it)).for_each(|it| tell(&format!("warning: {it}")));
        let mut problems = texts(&done);
        for offsets in done.offsets.chunk_by(|one, next| one.group_id == next.group_id) {
            activity::set(format!("restoring the offsets of group {}", offsets[0].group_id));
            problems.extend(
                session.client.restore_offsets(&offsets[0].group_id, offsets).await.err().map(|it| it.to_string()),
            );
        }

        if self.topics.is_empty() {
            problems.extend(texts(&step(session, request, "rules").await?));
        }
        let mut is_finished = self.topics.is_empty() && self.to.is_none() && is_sound(&done, &problems);
        // A topic that is present may have been restored to a time, and would lose its later
        // records.
        is_finished &= !done.was_restoring && !done.topics.iter().any(|topic| topic.is_present && topic.is_tiered);
        is_finished &= takes_over(&done) && !done.stays_open && !plan.stays_open;
        if is_finished && let Err(error) = step(session, request, "finish").await {
            problems.push(error.sentence().to_owned());
            is_finished = false;
        }
        let mut sections = self.sections(&done, "restored");
        sections.extend(problems.iter().map(|problem| Section::line(format!("not restored: {problem}"))));
        sections.push(Section::line(match &*done.kind {
            READ_ONLY => "the store is unchanged; to see later records, delete a topic here and restore it again",
            UNDELETE if is_sound(&done, &problems) => "the restore is finished",
            UNDELETE => "the restore is incomplete, and can be repeated",
            _ if is_finished => "the restore is finished",
            _ => "the restore stays open, and no object is deleted until `ailurus storage restore --finish`",
        }));
        is_finished |= !takes_over(&done) && is_sound(&done, &problems);
        session.output.show(&self.value(&done, &problems, is_finished), &sections)?;
        if is_sound(&done, &problems) { Ok(()) } else { Err(CommandError::reported()) }
    }

    async fn finish(
        &self,
        session: &Session,
        request: &RestoreStoreRequest,
        plan: &RestoreStoreResponse,
    ) -> Result<(), CommandError> {
        if !plan.is_open {
            return Err(CommandError::refused("the cluster has no open restore"));
        }
        let lost: Vec<_> = plan.topics.iter().filter(|topic| topic.is_tiered && !topic.is_present).cloned().collect();
        let names: Vec<&str> = lost.iter().map(|topic| &*topic.name).collect();
        let json = json!({ "finished": !self.consent.dry_run, "given_up": names });
        let sections: Vec<_> = (!lost.is_empty()).then(|| table(&lost, "given up")).into_iter().collect();
        warn(plan);
        let what = format!(
            "everything that was not restored: {}, and any other records, settings, users and ACLs",
            counted(lost.len() as i64, "tiered topic")
        );
        if self.consent.dry_run {
            return session
                .output
                .show(&json, &[sections, vec![Section::line(format!("would delete {what}"))]].concat());
        }
        self.consent.ask(&format!("delete {what}"), &sections).await?;
        step(session, request, "finish").await?;
        session.output.show(&json, &[sections, vec![Section::line("the restore is finished")]].concat())
    }

    fn sections(&self, report: &RestoreStoreResponse, verb: &str) -> Vec<Section> {
        if &*report.kind == UNDELETE {
            return vec![table(&report.topics, verb)];
        }
        let (cluster, saved) = match &*report.source_cluster_id {
            "" => ("unknown".to_owned(), "unknown".to_owned()),
            id => (id.to_owned(), format!("{} ({} ago)", show_time(report.saved_ms), age(report))),
        };
        let mut facts = vec![("cluster", cluster), ("saved", saved), ("groups", report.groups.to_string())];
        if self.topics.is_empty() {
            facts.extend(
                [("users", report.users), ("ACLs", report.acls), ("quotas", report.quotas)]
                    .map(|(name, count)| (name, count.to_string())),
            );
        }
        let continued = "note: that cluster had an open restore, so the state of the cluster before it counts too";
        let notes = report.was_restoring.then(|| Section::line(continued));
        [Section::Facts(facts), table(&report.topics, verb)].into_iter().chain(notes).collect()
    }

    fn value(&self, report: &RestoreStoreResponse, problems: &[String], is_finished: bool) -> Value {
        let topic = |topic: &TopicOutcome| {
            json!({
                "topic": &*topic.name, "partitions": topic.partitions, "tiered": topic.is_tiered, "present": topic.is_present,
                "error": topic.failure.as_deref(), "records": topic.records, "bytes": topic.size_bytes,
                "notes": topic.notes.iter().map(|note| &**note).collect::<Vec<_>>(),
                "expired_records": topic.expired_records, "rebuilt_partitions": topic.rebuilt_partitions,
            })
        };
        let of_all = |count: i32| self.topics.is_empty().then_some(count);
        json!({
            "cluster_id": &*report.source_cluster_id, "saved_ms": report.saved_ms, "owner_may_run": report.silent_in_ms > 0,
            "topics": report.topics.iter().map(topic).collect::<Vec<_>>(), "groups": report.groups,
            "users": of_all(report.users), "acls": of_all(report.acls), "quotas": of_all(report.quotas),
            "problems": problems, "finished": is_finished,
            "warnings": report.warnings.iter().map(|warning| &**warning).collect::<Vec<_>>(),
            "unlisted_objects": report.unlisted_objects.iter().map(|name| &**name).collect::<Vec<_>>(),
        })
    }
}

async fn step(
    session: &Session,
    request: &RestoreStoreRequest,
    step: &str,
) -> Result<RestoreStoreResponse, CommandError> {
    let doing = match step {
        "plan" => "reading the object store",
        "topics" => "restoring the topics",
        "rules" => "restoring users, ACLs and settings",
        _ => "finishing the restore",
    };
    activity::set(doing);
    let request = RestoreStoreRequest { step: step.into(), ..request.clone() };
    let response = session.wait_for(session.client.restore_store(&request)).await.ok_or_else(|| {
        session
            .gave_up(&format!("the broker is still {doing}"))
            .hint("repeat the command without --timeout to continue")
    });
    response?.map_err(fault)
}

fn texts(report: &RestoreStoreResponse) -> Vec<String> {
    report.problems.iter().map(ToString::to_string).collect()
}

fn takes_over(report: &RestoreStoreResponse) -> bool {
    ![UNDELETE, READ_ONLY].contains(&&*report.kind)
}

fn is_sound(report: &RestoreStoreResponse, problems: &[String]) -> bool {
    problems.is_empty() && report.topics.iter().all(|topic| topic.failure.is_none())
}

fn warn(plan: &RestoreStoreResponse) {
    plan.problems.iter().chain(&plan.warnings).for_each(|problem| tell(&format!("warning: {problem}")));
}

fn age(report: &RestoreStoreResponse) -> String {
    show_age((rt::unix_ms() - report.saved_ms).max(0))
}

fn is_new(topic: &TopicOutcome) -> bool {
    !topic.is_present && topic.failure.is_none()
}

/// Returns the table of `topics`. `verb` describes the new ones.
fn table(topics: &[TopicOutcome], verb: &str) -> Section {
    let row = |topic: &TopicOutcome| {
        let outcome = match &topic.failure {
            Some(why) => format!("not restored: {why}"),
            None if topic.is_present => "exists, and is left alone".to_owned(),
            None if topic.is_tiered => verb.to_owned(),
            None => format!("{verb} without records, because it was not tiered"),
        };
        let figure = |text: String| if topic.is_tiered && is_new(topic) { text } else { "-".to_owned() };
        let (records, size) = (figure(topic.records.to_string()), figure(show_bytes(topic.size_bytes.unsigned_abs())));
        let outcome = topic.notes.iter().fold(outcome, |text, note| format!("{text}; {note}"));
        vec![topic.name.to_string(), topic.partitions.to_string(), records, size, outcome]
    };
    Section::Table {
        headings: vec!["TOPIC", "#PARTITIONS", "#RECORDS", "#SIZE", "OUTCOME"],
        rows: topics.iter().map(row).collect(),
    }
}
