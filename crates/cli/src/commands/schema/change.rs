//! `ailurus schema register`, `check` and `delete`.

use ailurus_registry_client::{Registry, RegistryFailure, RegistrySetting, SoftDeleted, context_of};
use clap::{Args, ValueHint::FilePath};
use serde_json::json;

use super::file::{SchemaFileFlags, shown};
use crate::args::names::nearest;
use crate::args::registry::RegistryFlags;
use crate::args::subjects::{parse_number, parse_subject};
use crate::args::units::show_ids;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema register orders-value order.avsc\n  \
    ailurus schema register bills bill.proto --reference money.proto=money@1\n  \
    ailurus schema register events-value - --type json < event.json")]
pub(crate) struct RegisterSchemaArgs {
    /// The subject. Serializers use TOPIC-key and TOPIC-value.
    #[arg(value_parser = parse_subject)]
    subject: String,
    /// The file with the schema, or - for standard input.
    #[arg(value_hint = FilePath)]
    file: String,
    #[command(flatten)]
    content: SchemaFileFlags,
    /// Store the schema in its normal form.
    #[arg(long)]
    normalize: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema check orders-value order.avsc\n  \
    ailurus schema check orders-value order.avsc --against 1\n\n\
    The exit code is 1 if the schema is incompatible, and 2 if it is invalid.")]
pub(crate) struct CheckSchemaArgs {
    /// The subject.
    #[arg(value_parser = parse_subject)]
    subject: String,
    /// The file with the schema, or - for standard input.
    #[arg(value_hint = FilePath)]
    file: String,
    #[command(flatten)]
    content: SchemaFileFlags,
    /// Compare only with this version [default: those that the subject's level concerns].
    #[arg(long, value_name = "VERSION", value_parser = parse_number)]
    against: Option<i32>,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema delete orders-value 3\n  \
    ailurus schema delete test-value --permanent --yes")]
pub(crate) struct DeleteSchemaArgs {
    /// The subject.
    #[arg(value_parser = parse_subject)]
    subject: String,
    /// The number of a version [default: all].
    #[arg(value_name = "VERSION", value_parser = parse_number)]
    number: Option<i32>,
    /// Also remove the schemas. Records that were written with them can no longer be decoded.
    #[arg(long)]
    permanent: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    registry: RegistryFlags,
}

impl RegisterSchemaArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open(session)?, &self.subject);
        let source = self.content.read(&registry, subject, &self.file).await?;
        let id = registry.add(subject, &source, self.normalize).await.map_err(|it| about_file(&self.file, it))?;
        let version = match registry.look_up(subject, &source, self.normalize).await {
            Ok(found) => found.map(|found| found.version),
            Err(failure) => {
                tell(&format!("warning: the schema is registered, but its version is unknown: {failure}"));
                None
            }
        };
        if version == Some(1) {
            self.warn_of_new_subject(session, &registry).await;
        }
        let as_version = version.map_or(String::new(), |version| format!(" as version {version}"));
        let line = Section::line(format!("subject {subject} has the schema{as_version}, with the id {id}"));
        session.output.show(&json!({ "subject": subject, "version": version, "id": id }), &[line])
    }

    /// Warns if a subject with one version is probably a slip: no serializer will look at it, and
    /// its schema was compared with no other. The schema is stored, so a failure is not reported.
    async fn warn_of_new_subject(&self, session: &Session, registry: &Registry) {
        let subject = &self.subject;
        let stem = |name: &str| name.trim_end_matches("-key").trim_end_matches("-value").to_owned();
        if stem(subject) == *subject && !self.registry.is_given() {
            let topics = session.client.metadata(Some(std::slice::from_ref(subject)), false).await;
            if topics.is_ok_and(|metadata| metadata.topics.iter().any(|topic| topic.error.is_none())) {
                return tell(&format!("warning: serializers of topic {subject} use the subject {subject}-value"));
            }
        }
        let Ok(subjects) = registry.subjects("", SoftDeleted::Hidden).await else { return };
        let is_sibling = |other: &str| other == subject || (stem(subject) != *subject && stem(other) == stem(subject));
        let others = subjects.iter().map(String::as_str).filter(|other| !is_sibling(other));
        if let Some(near) = nearest(subject, others)
            .filter(|near| strsim::damerau_levenshtein(subject, near) <= 2 || stem(near) == *subject)
        {
            tell(&format!("note: this is the first version of subject {subject}; did you mean {near}?"));
        }
    }
}

impl CheckSchemaArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, subject, file) = (self.registry.open(session)?, &self.subject, shown(&self.file));
        let source = self.content.read(&registry, subject, &self.file).await?;
        // Registries call an invalid schema incompatible, or do not look at it for a new subject.
        registry.parse(context_of(subject), &source).await.map_err(|failure| about_file(file, failure))?;
        let is_new = match registry.stored(subject, self.against).await {
            Err(failure) if failure.status() == 404 && self.against.is_none() => true,
            stored => stored.map(|_| false)?,
        };
        let present =
            if is_new || self.against.is_some() { None } else { registry.look_up(subject, &source, false).await? };
        let reasons = match is_new || present.is_some() {
            true => Vec::new(),
            false => {
                registry.incompatibilities(subject, self.against, &source).await.map_err(|it| about_file(file, it))?
            }
        };
        let level = registry.effective(RegistrySetting::Compatibility, subject).await?;
        let verdict = match (present, reasons.is_empty()) {
            (Some(present), _) => format!("{file} is already version {} of subject {subject}", present.version),
            _ if is_new => format!("{file} is valid, and subject {subject} has no version to compare it with"),
            (_, true) => format!("{file} is compatible with subject {subject} at the level {level}"),
            (_, false) => format!("{file} is not compatible with subject {subject} at the level {level}"),
        };
        let sections =
            Vec::from_iter([Section::Line(verdict)].into_iter().chain(reasons.iter().cloned().map(Section::Text)));
        let json =
            json!({ "subject": subject, "compatibility": level, "compatible": reasons.is_empty(), "reasons": reasons });
        session.output.show(&json, &sections)?;
        if reasons.is_empty() { Ok(()) } else { Err(CommandError::reported()) }
    }
}

/// Returns the failure of a request about a file. An invalid schema is wrong input.
pub(super) fn about_file(file: &str, failure: RegistryFailure) -> CommandError {
    match (failure.status(), failure.code()) {
        (_, 42201) => {
            let fault = CommandError::usage(format!("{}: {failure}", shown(file)));
            match ["not defined", "reference", "$ref"].iter().any(|words| failure.to_string().contains(words)) {
                true => fault.hint("--reference NAME=SUBJECT names a schema that the file uses"),
                false => fault,
            }
        }
        (409, _) => CommandError::from(failure)
            .hint("`ailurus schema diff` shows the changes, and `ailurus schema compatibility` sets the level"),
        _ => failure.into(),
    }
}

impl DeleteSchemaArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open(session)?, &self.subject);
        super::settings::refuse_alias(&registry, subject).await?;
        let what = self.number.map_or(format!("subject {subject}"), |it| format!("version {it} of subject {subject}"));
        let chosen = self.chosen(&registry, &what).await?;
        let how = if self.permanent { " permanently" } else { "" };
        if self.consent.dry_run {
            predict_deletion(&registry, subject, &chosen).await?;
        } else {
            let consent = if self.permanent { self.consent } else { self.consent.for_explicit_names() };
            consent.ask(&format!("delete {what}{how}"), &[]).await?;
            if chosen.iter().any(|(_, is_deleted)| !is_deleted) {
                registry.delete(subject, self.number, false).await?;
            }
            if self.permanent {
                registry.delete(subject, self.number, true).await?;
            }
        }
        let versions = Vec::from_iter(chosen.iter().map(|(version, _)| *version));
        let verb = if self.consent.dry_run { "would delete" } else { "deleted" };
        let json = json!({ "subject": subject, "versions": versions, "permanent": self.permanent, "dry_run": self.consent.dry_run });
        session.output.show(&json, &[Section::line(format!("{verb} {what}{how}"))])
    }

    /// Returns the versions that the command changes, each with whether it is soft-deleted.
    async fn chosen(&self, registry: &Registry, what: &str) -> Result<Vec<(i32, bool)>, CommandError> {
        let mut versions = registry.versions(&self.subject).await?;
        versions.retain(|(version, _)| self.number.is_none_or(|number| number == *version));
        if versions.is_empty() {
            return Err(CommandError::refused(format!("{what} does not exist")).hint("see `ailurus schema versions`"));
        }
        versions.retain(|(_, is_deleted)| self.permanent || !is_deleted);
        if versions.is_empty() {
            return Err(CommandError::refused(format!("{what} is already deleted")).hint("--permanent removes it"));
        }
        Ok(versions)
    }
}

/// Fails if the registry would refuse to delete these versions.
async fn predict_deletion(registry: &Registry, subject: &str, versions: &[(i32, bool)]) -> Result<(), CommandError> {
    let mode = registry.effective(RegistrySetting::Mode, subject).await?;
    if mode.starts_with("READONLY") {
        return Err(CommandError::refused(format!("subject {subject} has the mode {mode}")));
    }
    for (version, _) in versions.iter().filter(|(_, is_deleted)| !is_deleted) {
        let ids = registry.referrers(subject, *version).await?;
        if !ids.is_empty() {
            return Err(CommandError::refused(format!(
                "version {version} of subject {subject} is referenced by the schemas with the ids {}",
                show_ids(&ids)
            )));
        }
    }
    tell(&"warning: the right to delete was not checked, because a registry has no request for that");
    Ok(())
}
