//! `ailurus schema import`: copies another registry with its ids and versions.
//!
//! The command reads the `contents` of both registries, and makes a `plan` from them. While it
//! carries the plan out, the target has the mode `IMPORT`, so that no client takes an id that is
//! still needed. Afterwards it reads the target again, for which the plan must then be empty.

mod contents;
mod plan;

use std::collections::{BTreeMap, BTreeSet};

use ailurus_base::sync::race;
use ailurus_registry_client::{
    RegisteredVersion, Registry, RegistryFailure, RegistrySetting, SchemaSource, context_of,
};
use ailurus_rt as rt;
use ailurus_schema::SchemaFormat;
use clap::Args;
use serde_json::json;

use self::contents::RegistryContents;
use self::plan::{ImportPlan, ImportStep, placeholder, referenced, with_same_id};
use super::settings::parse_mode;
use crate::args::registry::{RegistryFlags, SourceRegistryFlags};
use crate::args::units::counted;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Output, ProgressUnit, Section, tell};
use crate::session::Session;

const IMPORT: &str = "IMPORT";
/// The number of conflicts and of warnings that people are shown. JSON has all.
const SENTENCES_MAX: usize = 20;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema import --from http://old-registry:8081 --dry-run\n  \
    ailurus schema import --from https://old --from-token-file token --yes\n\n\
    Nothing is overwritten. Run the command again after an interruption, or to\n\
    copy the versions that were registered in the meantime.")]
pub(crate) struct ImportRegistryArgs {
    #[command(flatten)]
    source: SourceRegistryFlags,
    /// The mode of the target after the import [default: the mode before; readwrite instead of
    /// import].
    #[arg(long, value_name = "MODE", value_parser = parse_mode)]
    mode_after: Option<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    registry: RegistryFlags,
}

/// The registries of an import, and the contents that are copied.
struct RegistryImport {
    source: Registry,
    target: Registry,
    contents: RegistryContents,
    output: Output,
}

impl ImportRegistryArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (source, target, output) = (self.source.open(session)?, self.registry.open(session)?, session.output);
        let mode = target.global(RegistrySetting::Mode).await?;
        let bar = output.progress(ProgressUnit::Steps { total: None, unit: "versions read from the origin" });
        let contents = session.wait_for(Box::pin(RegistryContents::read(&source, Vec::new(), bar))).await;
        let contents = contents.ok_or_else(|| session.gave_up("the import has not begun"))?;
        let contents = contents.map_err(|it| it.about("the origin"))?;
        let import = RegistryImport { source, target, contents, output };
        let mut plan = import.plan().await?;
        let mut unparsed = std::mem::take(&mut plan.broken);
        if self.registry.is_given() {
            plan.conflicts.append(&mut unparsed);
        } else {
            unparsed.extend(import.unparsed(&plan).await?);
        }
        let unparsed = Vec::from_iter(
            unparsed.iter().map(|it| format!("{it}; it is served as it is, but decodes no record here")),
        );
        plan.warnings.extend(unparsed.iter().cloned());
        if !plan.conflicts.is_empty() {
            show(output, &plan, &plan.warnings, "has not begun", self.consent.dry_run)?;
            return Err(refusal(&plan));
        }
        // An import that was killed has left its mode behind.
        let mode_after = self.mode_after.unwrap_or_else(|| if mode == IMPORT { "READWRITE" } else { &mode }.to_owned());
        if self.consent.dry_run {
            tell(&"warning: the rights to write were not checked, because a registry has no request for that");
            return show(output, &plan, &plan.warnings, "would be made", true);
        }
        if plan.steps.is_empty() && mode == mode_after {
            return show(output, &plan, &plan.warnings, "is complete", false);
        }
        let action = format!("import {}, and then set the mode {mode_after}", counted(additions(&plan), "version"));
        self.consent.ask(&action, &[table(&plan)]).await?;
        import.carry_out(session, &plan, &mode_after).await?;
        let rest = import.plan().await?;
        if let Some(difference) = rest.conflicts.first().cloned().or_else(|| rest.steps.first().map(ImportStep::shown))
        {
            return Err(CommandError::refused(format!("after the import, the target still differs: {difference}")));
        }
        show(output, &plan, &[rest.warnings, unparsed].concat(), "is complete and verified", false)
    }
}

impl RegistryImport {
    /// Reads the target, and returns what it lacks.
    async fn plan(&self) -> Result<ImportPlan, CommandError> {
        let bar = self.output.progress(ProgressUnit::Steps { total: None, unit: "versions read from the target" });
        let there =
            RegistryContents::read(&self.target, self.contents.settings.keys().flat_map(|it| &it.0).collect(), bar)
                .await?;
        let mut plan = ImportPlan::new(&self.contents, &there);
        for (own, other) in with_same_id(&self.contents, &there) {
            if !self.is_same_schema(own, other).await? {
                let (id, subject, other) = (own.id, &own.subject, &other.subject);
                plan.conflicts
                    .push(format!("the id {id} of subject {subject} is another schema in the target's {other}"));
            }
        }
        Ok(plan)
    }

    /// Returns a sentence for each new version that the brokers cannot parse.
    async fn unparsed(&self, plan: &ImportPlan) -> Result<Vec<String>, RegistryFailure> {
        let mut sentences = Vec::new();
        for step in &plan.steps {
            let ImportStep::Add(name @ (subject, version)) = step else { continue };
            match self.source.parse(context_of(subject), &self.contents.versions[name].stored.source).await {
                Err(RegistryFailure::Unusable(why)) => {
                    sentences.push(format!("version {version} of subject {subject} cannot be parsed: {why}"));
                }
                Err(failure) if !failure.is_of_one_schema() => return Err(failure),
                // A reference that the source lacks may be in the target.
                _ => {}
            }
        }
        Ok(sentences)
    }

    /// Registries print a schema in different ways, so texts that differ are parsed.
    async fn is_same_schema(
        &self,
        own: &RegisteredVersion,
        other: &RegisteredVersion,
    ) -> Result<bool, RegistryFailure> {
        let has_same_references = BTreeSet::from_iter(referenced(own)) == BTreeSet::from_iter(referenced(other));
        let is_alike = own.source.format == other.source.format && has_same_references;
        if !is_alike || own.source.text == other.source.text {
            return Ok(is_alike);
        }
        let mut texts = Vec::new();
        for version in [own, other] {
            match self.source.parse(context_of(&own.subject), &version.source).await {
                Ok(parsed) => texts.push(parsed.identity()),
                Err(RegistryFailure::Unusable(_)) => return Ok(false),
                Err(failure) => return Err(failure.about(&format!("comparing the schemas with the id {}", own.id))),
            }
        }
        Ok(texts[0] == texts[1])
    }

    /// Takes the steps in the mode `IMPORT`. After a failure, this mode stays, because clients
    /// would otherwise get ids that the rest of the import needs.
    async fn carry_out(&self, session: &Session, plan: &ImportPlan, mode_after: &str) -> Result<(), CommandError> {
        // In some registries, a context does not inherit the mode.
        let mut modes_of_contexts = BTreeMap::new();
        let contexts = self.contents.versions.keys().map(|(subject, _)| context_of(subject));
        for context in BTreeSet::from_iter(contexts.filter(|context| !context.is_empty())) {
            let mode = self.target.own(RegistrySetting::Mode, context).await?;
            modes_of_contexts.insert(context, mode.filter(|mode| mode != IMPORT));
        }
        self.target.set(RegistrySetting::Mode, None, IMPORT, true).await?;
        let steps = self.take_steps(plan, modes_of_contexts.keys().copied().collect());
        let work = Box::pin(async {
            session.wait_for(steps).await.unwrap_or_else(|| Err(session.gave_up("the import is incomplete")))
        });
        let outcome = race(work, rt::interrupt_signal())
            .await
            .unwrap_or(Err(CommandError::refused("the import was interrupted")));
        let restored = async {
            outcome?;
            Ok::<_, CommandError>(self.restore_modes(&modes_of_contexts, mode_after).await?)
        };
        restored.await.map_err(|error| {
            error.hint(
                "the target keeps the mode IMPORT; run the import again, or change the modes of the registry \
                 and its contexts with `ailurus schema mode`",
            )
        })
    }

    async fn take_steps(&self, plan: &ImportPlan, contexts: Vec<&str>) -> Result<(), CommandError> {
        for context in contexts {
            self.target.set(RegistrySetting::Mode, Some(context), IMPORT, true).await?;
        }
        let bar = self.output.progress(ProgressUnit::Steps { total: Some(plan.steps.len() as u64), unit: "changes" });
        for step in &plan.steps {
            self.take(step).await.map_err(|failure| failure.about(&format!("cannot {}", step.shown())))?;
            bar.inc(1);
        }
        bar.finish_and_clear();
        Ok(())
    }

    async fn take(&self, step: &ImportStep) -> Result<(), RegistryFailure> {
        match step {
            ImportStep::Add(name) => {
                let version = &self.contents.versions[name].stored;
                match self.target.import(version).await? {
                    id if id == version.id => Ok(()),
                    id => Err(RegistryFailure::Unusable(format!("it has got the id {id} instead of {}", version.id))),
                }
            }
            ImportStep::Delete((subject, version)) => self.target.delete(subject, Some(*version), false).await,
            ImportStep::Set(subject, setting, value) => {
                self.target.set(*setting, subject.as_deref(), value, false).await
            }
            ImportStep::Reserve(context, id) => {
                let subject = placeholder(context, *id);
                let source = SchemaSource::new(SchemaFormat::Avro, "\"null\"".to_owned(), Vec::new());
                let version = RegisteredVersion { subject, version: 1, id: *id, guid: None, source };
                self.target.import(&version).await?;
                self.target.delete(&version.subject, None, false).await?;
                self.target.delete(&version.subject, None, true).await
            }
        }
    }

    async fn restore_modes(
        &self,
        of_contexts: &BTreeMap<&str, Option<String>>,
        mode: &str,
    ) -> Result<(), RegistryFailure> {
        for (context, mode) in of_contexts {
            match mode {
                Some(mode) => self.target.set(RegistrySetting::Mode, Some(context), mode, true).await?,
                None => self.target.unset(RegistrySetting::Mode, context).await?,
            }
        }
        self.target.set(RegistrySetting::Mode, None, mode, true).await
    }
}

fn refusal(plan: &ImportPlan) -> CommandError {
    CommandError::refused(format!(
        "nothing was imported, because of {}",
        counted(plan.conflicts.len() as i64, "conflict")
    ))
    .hint("an import never overwrites; `ailurus schema delete --permanent` removes a version of the target")
}

fn additions(plan: &ImportPlan) -> i64 {
    plan.steps.iter().filter(|step| matches!(step, ImportStep::Add(_))).count() as i64
}

/// The changes of one subject, one context, or the whole registry.
#[derive(Default)]
struct SubjectChanges<'a> {
    added: Vec<i32>,
    deleted: Vec<i32>,
    level: Option<&'a str>,
    policy: Option<&'a str>,
    alias: Option<&'a str>,
}

fn by_subject(plan: &ImportPlan) -> BTreeMap<Option<&str>, SubjectChanges<'_>> {
    let mut all: BTreeMap<_, SubjectChanges> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| !matches!(step, ImportStep::Reserve(..))) {
        let changes = all.entry(step.subject()).or_default();
        match step {
            ImportStep::Add((_, version)) => changes.added.push(*version),
            ImportStep::Delete((_, version)) => changes.deleted.push(*version),
            ImportStep::Set(_, RegistrySetting::Policy, policy) => changes.policy = Some(policy),
            ImportStep::Set(_, RegistrySetting::Alias, alias) => changes.alias = Some(alias),
            ImportStep::Set(_, _, level) => changes.level = Some(level),
            ImportStep::Reserve(..) => {}
        }
    }
    all
}

fn table(plan: &ImportPlan) -> Section {
    let row = |(subject, changes): (Option<&str>, SubjectChanges)| {
        let (added, deleted) = (changes.added.len().to_string(), changes.deleted.len().to_string());
        let alias = changes.alias.map(|alias| format!("alias of {alias}"));
        let settings = Vec::from_iter([changes.level, changes.policy, alias.as_deref()].into_iter().flatten());
        let settings = if settings.is_empty() { "-".to_owned() } else { settings.join(", ") };
        vec![subject.unwrap_or("(the registry)").to_owned(), added, deleted, settings]
    };
    let headings = vec!["SUBJECT", "#NEW VERSIONS", "#SOFT DELETIONS", "NEW SETTINGS"];
    Section::Table { headings, rows: by_subject(plan).into_iter().map(row).collect() }
}

/// Reports a plan. `state` continues the words "the import".
fn show(
    output: Output,
    plan: &ImportPlan,
    warnings: &[String],
    state: &str,
    dry_run: bool,
) -> Result<(), CommandError> {
    let change = |(subject, it): (Option<&str>, SubjectChanges)| {
        json!({
            "subject": subject, "added": it.added, "deleted": it.deleted, "compatibility": it.level,
            "policy": it.policy, "alias": it.alias,
        })
    };
    let json = json!({
        "changes": Vec::from_iter(by_subject(plan).into_iter().map(change)), "present": plan.present,
        "conflicts": plan.conflicts, "warnings": warnings, "dry_run": dry_run,
    });
    let mut sections = Vec::from_iter((!plan.steps.is_empty() && plan.conflicts.is_empty()).then(|| table(plan)));
    sections.extend(sentences("conflict", &plan.conflicts).map(Section::Line));
    let new = counted(additions(plan), "new version");
    sections.push(Section::line(format!("the import {state}: {new}, {} present before", plan.present)));
    sentences("warning", warnings).for_each(|warning| tell(&warning));
    output.show(&json, &sections)
}

fn sentences(kind: &str, all: &[String]) -> impl Iterator<Item = String> {
    let rest =
        (all.len() > SENTENCES_MAX).then(|| format!("{} more; --format json has all", all.len() - SENTENCES_MAX));
    all.iter().take(SENTENCES_MAX).cloned().chain(rest).map(move |sentence| format!("{kind}: {sentence}"))
}
