//! `ailurus group dead-letters`: shows the dead letters of a share group, and sends them back.

use std::cell::Cell;
use std::collections::BTreeMap;

use ailurus_client::admin::dead_letters::{GroupQueue, LetterTally, PassOptions, PassPurpose, ReadingProcess};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::units::counted;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// Commands for the dead-letter queue of a share group.
#[derive(Debug, Subcommand)]
pub(crate) enum DeadLettersCommand {
    /// Show how many dead letters wait, their causes, and whether the queue is blocked.
    Describe(DescribeQueueArgs),
    /// Write the waiting dead letters to the partitions that they came from.
    #[command(visible_alias = "redrive")]
    SendBack(SendBackArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus group dead-letters describe workers")]
pub(crate) struct DescribeQueueArgs {
    /// Name of the share group.
    group: String,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus group dead-letters send-back workers --dry-run\n  \
    ailurus group dead-letters send-back workers --yes\n\n\
    Every group that reads these topics gets the records again.\n\
    The next run continues where this one has ended.")]
pub(crate) struct SendBackArgs {
    /// Name of the share group.
    group: String,
    /// Send the copy if the original is gone. Any writer of the queue can forge such a copy.
    #[arg(long)]
    from_copies: bool,
    /// Skip dead letters that cannot be sent back. Later runs do not try them again.
    #[arg(long)]
    skip_unsendable: bool,
    #[command(flatten)]
    consent: Consent,
}

impl DeadLettersCommand {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            DeadLettersCommand::Describe(describe) => describe.run(session).await,
            DeadLettersCommand::SendBack(send) => send.run(session).await,
        }
    }
}

impl DescribeQueueArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let queue = find(session, &self.group).await?;
        let (tally, blockages) = (pass(session, &queue, PassPurpose::Count, false).await?, queue.blockages().await?);
        let mut json = tally_json(&queue, &tally);
        json["waiting"] = json!(tally.waiting());
        json["blocked"] = json!(blockages.as_ref().map(|reasons| !reasons.is_empty()));
        json["blocked_by"] = json!(blockages.as_deref().unwrap_or_default());
        let blocked = match blockages.as_deref() {
            None => "unknown".to_owned(),
            Some([]) => "no".to_owned(),
            Some(reasons) => format!("yes: {}", reasons.join("; ")),
        };
        let waiting = tally.waiting().to_string();
        let facts = vec![("group", queue.group), ("queue", queue.topic), ("waiting", waiting), ("blocked", blocked)];
        session.output.show(&json, &[vec![Section::Facts(facts)], tables(&tally)].concat())
    }
}

impl SendBackArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let queue = find(session, &self.group).await?;
        if queue.ends.is_empty() {
            return Err(CommandError::refused(format!("the queue's topic `{}` does not exist", queue.topic)));
        }
        let planned = pass(session, &queue, PassPurpose::DryRun, self.from_copies).await?;
        warn(&planned);
        if self.consent.dry_run || self.is_stopped_by(&planned) {
            return self.conclude(session, &queue, &planned, true);
        }
        if planned.waiting() == 0 {
            return self.conclude(session, &queue, &planned, false);
        }
        let action = format!("send {} of group `{}` back", counted(planned.letters, "dead letter"), self.group);
        self.consent.ask(&action, &tables(&planned)).await?;
        let sent =
            pass(session, &queue, PassPurpose::Send { skips_unsendable: self.skip_unsendable }, self.from_copies)
                .await?;
        self.conclude(session, &queue, &sent, false)
    }

    fn is_stopped_by(&self, tally: &LetterTally) -> bool {
        tally.unsendable_count > 0 && !self.skip_unsendable
    }

    fn conclude(
        &self,
        session: &Session,
        queue: &GroupQueue,
        tally: &LetterTally,
        is_dry_run: bool,
    ) -> Result<(), CommandError> {
        let mut json = tally_json(queue, tally);
        json["dry_run"] = json!(is_dry_run);
        json["sent"] = json!(if is_dry_run { 0 } else { tally.letters });
        json["sendable"] = json!(tally.letters);
        json["from_copies"] = json!(tally.from_copies);
        json["postponed"] = json!(tally.postponed);
        let verb = if is_dry_run { "would send" } else { "sent" };
        let line = format!("{verb} {} of group {} back", counted(tally.letters, "dead letter"), self.group);
        session.output.show(&json, &[vec![Section::line(line)], tables(tally)].concat())?;
        let unsendable = counted(tally.unsendable_count, "dead letter");
        if self.is_stopped_by(tally) {
            let effect = if is_dry_run { "nothing was changed" } else { "the command has stopped before it" };
            return Err(CommandError::refused(format!("{unsendable} cannot be sent back; {effect}")).hint(
                "--from-copies sends copies of originals that are gone, and --skip-unsendable skips the others",
            ));
        }
        if tally.unsendable_count > 0 {
            tell(&format!("warning: this skips {unsendable}, which later runs do not try again"));
            let id = queue.progress_id();
            tell(&format!("   note: a reset of group `{id}` returns to them, and repeats the later dead letters"));
        }
        if tally.postponed > 0 {
            let why = format!(
                "in {} of the queue, dead letters wait for open transactions",
                counted(tally.postponed, "partition")
            );
            return Err(CommandError::refused(why)
                .hint("repeat the command when these have ended; `ailurus transaction list` shows them"));
        }
        Ok(())
    }
}

async fn find(session: &Session, group: &str) -> Result<GroupQueue, CommandError> {
    if let Some(queue) = GroupQueue::find(&session.client, group).await? {
        return Ok(queue);
    }
    Err(CommandError::refused(format!("group `{group}` has no dead-letter queue"))
        .hint(format!("a share group names its queue in the setting {}", GroupQueue::SETTING)))
}

/// Goes through the whole queue, and shows the progress.
async fn pass(
    session: &Session,
    queue: &GroupQueue,
    purpose: PassPurpose,
    trusts_copies: bool,
) -> Result<LetterTally, CommandError> {
    let (sends, letters) = (matches!(purpose, PassPurpose::Send { .. }), Cell::new(0));
    let done = || format!("{} {}", if sends { "sent" } else { "found" }, counted(letters.get(), "dead letter"));
    let observe = |tally: &LetterTally| {
        letters.set(tally.letters);
        activity::set(format!("{}, {} left", done(), counted(tally.unread, "record")));
    };
    let options =
        PassOptions { purpose, trusts_copies, process: ReadingProcess::Command, time_max: session.wait_limit };
    let tally = queue.pass(options, &observe).await.inspect_err(|_| {
        if sends {
            tell(&"note: the progress is stored with the records, so the command can be repeated");
        }
    })?;
    let is_stopped = purpose == PassPurpose::Send { skips_unsendable: false } && tally.unsendable_count > 0;
    if tally.unread > 0 && !is_stopped { Err(session.gave_up(&done())) } else { Ok(tally) }
}

fn warn(planned: &LetterTally) {
    if planned.letters > 0 {
        let topics = Vec::from_iter(planned.topics.keys().cloned()).join(", ");
        tell(&format!("warning: all groups that read {topics} get these records again, as the newest of their keys"));
    }
    if planned.from_copies > 0 {
        let count = counted(planned.from_copies, "dead letter");
        tell(&format!("warning: for {count}, the original is gone, and the copy in the queue takes its place"));
    }
    if planned.maybe_repeated > 0 {
        let count = counted(planned.maybe_repeated, "dead letter");
        tell(&format!(
            "warning: a run more than 7 days ago, whose progress has expired, may have sent {count} of these"
        ));
    }
}

fn tally_json(queue: &GroupQueue, tally: &LetterTally) -> Value {
    let topics = tally.topics.iter().map(|(topic, count)| json!({ "topic": topic, "count": count }));
    let causes = tally.causes.iter().map(|(cause, count)| json!({ "cause": cause, "count": count }));
    let named = tally.unsendable.iter();
    let named =
        named.map(|it| json!({ "partition": it.partition, "offset": it.offset, "reason": it.reason.to_string() }));
    json!({
        "group": queue.group, "queue": queue.topic,
        "topics": Vec::from_iter(topics), "causes": Vec::from_iter(causes),
        "duplicates": tally.duplicates, "foreign": tally.foreign, "maybe_repeated": tally.maybe_repeated,
        "unsendable_count": tally.unsendable_count, "unsendable": Vec::from_iter(named),
    })
}

fn tables(tally: &LetterTally) -> Vec<Section> {
    let table = |headings, rows: Vec<Vec<String>>| (!rows.is_empty()).then_some(Section::Table { headings, rows });
    let counts = |heading, counts: &BTreeMap<String, i64>| {
        let rows = counts.iter().map(|(name, count)| vec![count.to_string(), name.clone()]);
        table(vec!["#RECORDS", heading], rows.collect())
    };
    let named = tally.unsendable.iter();
    let named = named.map(|it| vec![it.partition.to_string(), it.offset.to_string(), it.reason.to_string()]);
    let (duplicates, foreign) = (counted(tally.duplicates, "duplicate"), counted(tally.foreign, "record"));
    let left_out = Section::line(format!("left out: {duplicates}, and {foreign} of other groups or producers"));
    let sections = [
        counts("TOPIC", &tally.topics),
        counts("CAUSE", &tally.causes),
        table(vec!["#PARTITION", "#OFFSET", "UNSENDABLE"], named.collect()),
        (tally.duplicates + tally.foreign > 0).then_some(left_out),
    ];
    sections.into_iter().flatten().collect()
}
