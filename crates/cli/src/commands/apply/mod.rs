//! `ailurus apply`: makes a cluster match files. The crate `content` reads them and plans.
//!
//! - `files`: reads the files and their secrets; `observe`: reads the cluster.
//! - `remarks`: finds valid input that was probably meant otherwise.
//! - `losses`: measures what a plan deletes; `report`: shows the plan; `execute`: carries it out.
//! - [`export`]: the reverse direction; `kinds`: the flag that both have.
//! - [`at_start`]: the same steps inside a broker.

pub(crate) mod at_start;
mod execute;
pub(crate) mod export;
mod files;
mod kinds;
mod losses;
mod observe;
mod remarks;
mod report;

use std::path::PathBuf;

use ailurus_content::{ContentPlan, PlanOptions, plan};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use clap::{Args, ValueHint};
use serde_json::Value;

use self::execute::{ChangeStatus, PlanExecution};
use self::files::{ContentInput, LoadedContent};
use self::kinds::KindFlags;
use self::observe::TargetCluster;
use crate::args::names::remarks::warn;
use crate::args::registry::RegistryFlags;
use crate::args::units::counted;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::{Class, CommandError};
use crate::output::report::{ProgressUnit, Section, tell};
use crate::session::Session;

/// The maximum number of plans in one run. A plan is made again if a topic has appeared since.
const PLANS_MAX: u32 = 3;

/// Shows the difference, and then makes the changes. A change that deletes something, or lets a
/// topic keep less, needs a confirmation. Strimzi's KafkaTopic and KafkaUser files work too.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus apply -f cluster.yaml\n  \
    ailurus apply -f kafka/ --dry-run\n  \
    ailurus apply -f kafka/ --prune --only topics\n\n\
    With --dry-run, the exit code is 6 if the cluster differs from the files.\n\
    `ailurus export` writes such a file.")]
pub(crate) struct ApplyArgs {
    /// A YAML file, a folder with such files, or - for standard input. May be repeated.
    #[arg(short, long, value_name = "PATH", required = true, num_args = 1.., value_hint = ValueHint::AnyPath)]
    file: Vec<PathBuf>,
    /// Delete the objects that the files lack, of each kind of which they have at least one.
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    kinds: KindFlags,
    /// A folder with a file NAME/KEY for each Kubernetes Secret that the files name.
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    secrets: Option<PathBuf>,
    /// Also send the secrets that cannot be compared with those of the cluster.
    #[arg(long)]
    resend_secrets: bool,
    /// Skip Strimzi's resources whose label strimzi.io/cluster has another value.
    #[arg(long, value_name = "NAME")]
    strimzi_cluster: Option<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    registry: RegistryFlags,
}

/// Prints all errors but the last one, which ends the command.
fn fail(mut errors: Vec<CommandError>) -> Result<(), CommandError> {
    let last = errors.pop();
    errors.iter().for_each(tell);
    last.map_or(Ok(()), Err)
}

impl ApplyArgs {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let files = match self.load().await {
            Ok(files) => files,
            Err(errors) => return fail(errors),
        };
        let target = TargetCluster::of(session, &self.registry)?;
        if !files.doubts.is_empty() && target.client.is_ailurus().await? {
            return fail(files::shown(&files.doubts));
        }
        files.doubts.iter().for_each(|doubt| tell(&format!("warning: {doubt} (as far as Ailurus knows)")));
        Box::pin(self.converge(session, &target, &files)).await
    }

    async fn load(&self) -> Result<LoadedContent, Vec<CommandError>> {
        let input = ContentInput {
            paths: self.file.clone(),
            text: None,
            secrets: self.secrets.clone(),
            strimzi_cluster: self.strimzi_cluster.clone(),
            only: self.kinds.only.clone(),
        };
        activity::set("reading the files");
        let files = rt::run_blocking(move || input.load()).await?;
        files.notes.iter().for_each(|note| tell(&format!("note: {note}")));
        files.remarks.iter().for_each(|remark| tell(&format!("warning: {remark}")));
        if let Some(file) = files.skipped_files.first().filter(|_| self.prune) {
            let error = CommandError::usage(format!("{} is not read, so nothing is pruned or changed", file.display()));
            return Err(vec![error.hint("name it with -f, let its name end in .yaml, or move it out of the folder")]);
        }
        // A dry run must not report that a cluster matches an input that was lost.
        let is_lost = !files.empty_files.is_empty() && files.content.kinds().is_empty();
        let empty = files.empty_files.first().map(|file| format!("{file} is empty"));
        match empty.or_else(|| files.content.kinds().is_empty().then(|| "the files declare nothing".to_owned())) {
            Some(why) if self.prune || is_lost => {
                let hint = match files.empty_files.is_empty() {
                    true => "--prune needs at least one object of a kind; delete the last one by hand",
                    false => {
                        "a step that writes the files may have failed; a file that is meant to be empty contains {}"
                    }
                };
                Err(vec![CommandError::usage(format!("{why}, so nothing is pruned or changed")).hint(hint)])
            }
            why => {
                why.iter().for_each(|why| tell(&format!("warning: {why}")));
                Ok(files)
            }
        }
    }

    async fn converge(
        &self,
        session: &Session,
        target: &TargetCluster,
        files: &LoadedContent,
    ) -> Result<(), CommandError> {
        let options = PlanOptions { prunes: self.prune, resends_secrets: self.resend_secrets, is_at_start: false };
        let (output, is_dry_run) = (session.output, self.consent.dry_run);
        let (mut changes, mut plans) = (Vec::new(), 0);
        loop {
            plans += 1;
            let cluster = Box::pin(target.observe(files, self.prune)).await?;
            let plan = plan(&files.content, &cluster, options);
            if cluster.is_ailurus {
                warn(remarks::on_ignored_settings(&plan));
            }
            let losses = Box::pin(losses::measure(&target.client, &plan.losses)).await;
            if !output.is_json() {
                output.show(&Value::Null, &report::sections(&plan))?;
            }
            report::notes(&plan).iter().for_each(|note| tell(&format!("note: {note}")));
            losses.iter().for_each(|loss| tell(&format!("warning: {}", loss.sentence)));
            let (statuses, refusal) = self.perform(session, &PlanExecution { target, files, plan: &plan }).await;
            let has_appeared =
                |it: &ChangeStatus| it.failure().is_some_and(|it| it.code() == Some(ErrorCode::TopicAlreadyExists));
            let is_outdated = !is_dry_run && plans < PLANS_MAX && statuses.iter().any(has_appeared);
            let ended =
                plan.changes.iter().zip(&statuses).filter(|(_, it)| !is_outdated || matches!(it, ChangeStatus::Done));
            changes.extend(ended.map(|(change, status)| report::change_value(change, status)));
            if is_outdated {
                tell(&"note: a topic of the plan exists by now, so the cluster is compared again");
                rt::sleep(target.client.config().retry_pause * 4 * plans).await;
                continue;
            }
            let summary = (!is_dry_run && refusal.is_none()).then(|| summary(&plan, &statuses)).flatten();
            output.show(&report::value(&plan, changes, &losses, is_dry_run), &Vec::from_iter(summary))?;
            fail(report::errors(&plan, &statuses).into_iter().chain(refusal).collect())?;
            return if is_dry_run && !plan.changes.is_empty() {
                Err(CommandError::new(Class::Drift, ""))
            } else {
                Ok(())
            };
        }
    }

    /// Checks or makes the changes. Returns their statuses, and the error if consent is missing.
    async fn perform(
        &self,
        session: &Session,
        execution: &PlanExecution<'_>,
    ) -> (Vec<ChangeStatus>, Option<CommandError>) {
        let plan = execution.plan;
        if self.consent.dry_run {
            activity::set("letting the brokers check the changes");
            return (execution.validate().await, None);
        }
        if let Some(action) = report::question(plan)
            && let Err(refusal) = self.consent.ask(&action, &[]).await
        {
            return (vec![ChangeStatus::Planned; plan.changes.len()], Some(refusal));
        }
        let bar =
            session.output.progress(ProgressUnit::Steps { total: Some(plan.changes.len() as u64), unit: "changes" });
        let statuses = execution.run(&|count| bar.inc(count as u64)).await;
        bar.finish_and_clear();
        (statuses, None)
    }
}

/// Returns the last line of a run that had changes to make.
fn summary(plan: &ContentPlan, statuses: &[ChangeStatus]) -> Option<Section> {
    let done = statuses.iter().filter(|status| matches!(status, ChangeStatus::Done)).count();
    let failed = statuses.iter().filter_map(ChangeStatus::failure).count();
    let made = format!("made {}", counted(done as i64, "change"));
    match plan.changes.len() - done {
        0 => (done > 0).then_some(Section::Line(made)),
        rest if rest == failed => Some(Section::Line(format!("{made}; {failed} failed"))),
        rest => {
            Some(Section::Line(format!("{made}; {failed} failed, and {} were not tried after an error", rest - failed)))
        }
    }
}
