//! `ailurus schema list`, `versions` and `show`.

use ailurus_base::text::escaped_except;
use ailurus_registry_client::{RegisteredVersion, RegistrySetting, SchemaReference, SoftDeleted, context_of};
use ailurus_schema::SchemaKey;
use clap::Args;
use serde_json::{Value, json};

use crate::args::names;
use crate::args::registry::RegistryFlags;
use crate::args::subjects::{parse_context, parse_number, parse_subject};
use crate::args::units::counted;
use crate::output::error::CommandError;
use crate::output::report::{ProgressUnit, Section, print, tell};
use crate::session::Session;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema list\n  \
    ailurus schema list 'orders-*' --deleted\n  \
    ailurus schema list --registry http://localhost:8081")]
pub(crate) struct ListSubjectsArgs {
    /// Only these subjects. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(value_name = "PATTERN")]
    patterns: Vec<String>,
    /// Also list subjects whose versions are all deleted, but not permanently.
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema versions orders-value")]
pub(crate) struct ListVersionsArgs {
    /// The subject.
    #[arg(value_parser = parse_subject)]
    subject: String,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema show orders-value                 the latest version\n  \
    ailurus schema show orders-value 2 > order.avsc\n  \
    ailurus schema show --id 17")]
pub(crate) struct ShowSchemaArgs {
    /// The subject.
    #[arg(value_parser = parse_subject, required_unless_present = "id")]
    subject: Option<String>,
    /// The number of the version [default: the latest].
    #[arg(value_name = "VERSION", value_parser = parse_number)]
    number: Option<i32>,
    /// The id of a schema, as records have it.
    #[arg(long, value_name = "ID", value_parser = parse_number, conflicts_with = "subject")]
    id: Option<i32>,
    /// The context of the registry to which the id belongs.
    #[arg(long, value_name = "NAME", value_parser = parse_context, conflicts_with = "subject")]
    schema_context: Option<String>,
    #[command(flatten)]
    registry: RegistryFlags,
}

impl ListSubjectsArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let registry = self.registry.open(session)?;
        let deletions = if self.deleted { SoftDeleted::Included } else { SoftDeleted::Hidden };
        let mut subjects = registry.subjects("", deletions).await?;
        subjects.retain(|name| self.patterns.is_empty() || self.patterns.iter().any(|it| names::matches(it, name)));
        let bar = session.output.progress(ProgressUnit::Steps { total: Some(subjects.len() as u64), unit: "subjects" });
        let (mut values, mut rows, mut unknown) = (Vec::new(), Vec::new(), Vec::new());
        for subject in subjects {
            let (latest, absence) = match registry.stored(&subject, None).await {
                Ok(latest) => (Some(latest), ""),
                Err(failure) if failure.status() == 404 => (None, "-"),
                Err(failure) if failure.is_of_one_schema() => {
                    unknown.push(failure);
                    (None, "?")
                }
                Err(failure) => return Err(failure.into()),
            };
            let mut value = summary(latest.as_ref());
            value["subject"] = json!(subject);
            value["deleted"] = json!(absence == "-");
            values.push(value);
            rows.push([vec![subject], latest.as_ref().map_or(vec![absence.to_owned(); 3], cells)].concat());
            bar.inc(1);
        }
        bar.finish_and_clear();
        if let Some(first) = unknown.first() {
            let count = counted(unknown.len() as i64, "subject");
            tell(&format!("warning: the latest version of {count} is unknown: {first}"));
        }
        let section = match rows.is_empty() {
            true => Section::line("no subjects"),
            false => Section::Table { headings: vec!["SUBJECT", "#VERSION", "#ID", "TYPE"], rows },
        };
        session.output.show(&Value::Array(values), &[section])
    }
}

impl ListVersionsArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open(session)?, &self.subject);
        let (mut values, mut rows) = (Vec::new(), Vec::new());
        for (number, is_deleted) in registry.versions(subject).await? {
            let version = registry.stored(subject, Some(number)).await?;
            let mut value = summary(Some(&version));
            value["deleted"] = json!(is_deleted);
            value["references"] = version.source.references.iter().map(SchemaReference::to_json).collect();
            values.push(value);
            let references = version.source.references.iter().map(|it| format!("{}@{}", it.subject, it.version));
            let state = if is_deleted { "deleted" } else { "active" };
            rows.push([cells(&version), vec![state.to_owned(), Vec::from_iter(references).join(", ")]].concat());
        }
        let level = registry.effective(RegistrySetting::Compatibility, subject).await?;
        let json = json!({ "subject": subject, "compatibility": level, "versions": values });
        let sections = [
            Section::Facts(vec![("subject", subject.clone()), ("compatibility", level)]),
            Section::Table { headings: vec!["#VERSION", "#ID", "TYPE", "STATE", "REFERENCES"], rows },
        ];
        session.output.show(&json, &sections)
    }
}

impl ShowSchemaArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let registry = self.registry.open(session)?;
        let context = self.subject.as_deref().map(context_of).or(self.schema_context.as_deref()).unwrap_or_default();
        let (id, version, source) = match (&self.subject, self.id) {
            (Some(subject), _) => {
                let stored = registry.stored(subject, self.number).await?;
                (stored.id, Some(stored.version), stored.source)
            }
            (None, id) => {
                let id = id.expect("clap requires a subject or an id");
                (id, None, registry.source(context, SchemaKey::Id(id)).await?)
            }
        };
        if session.output.is_json() {
            let references: Value = source.references.iter().map(SchemaReference::to_json).collect();
            let json = json!({
                "subject": self.subject, "version": version, "id": id, "type": source.format.name(),
                "references": references, "schema": source.text,
            });
            return session.output.show(&json, &[]);
        }
        let text = match registry.parse(context, &source).await {
            Ok(schema) => schema.pretty_text(),
            Err(failure) if failure.is_of_one_schema() => {
                tell(&format!("warning: the schema is shown as it is stored: {failure}"));
                source.text
            }
            Err(failure) => return Err(failure.into()),
        };
        for SchemaReference { name, subject, version } in &source.references {
            tell(&format!("note: it is registered with --reference {name}={subject}@{version}"));
        }
        // A file gets the true text, so that it can be registered again.
        let is_terminal = std::io::IsTerminal::is_terminal(&std::io::stdout());
        let text = if is_terminal { escaped_except(&text, &['\n', '\t']) } else { text.as_str().into() };
        print(format!("{}\n", text.trim_end()).as_bytes())
    }
}

fn summary(version: Option<&RegisteredVersion>) -> Value {
    let (number, id) = version.map(|it| (it.version, it.id)).unzip();
    json!({ "version": number, "id": id, "type": version.map(|it| it.source.format.name()) })
}

fn cells(version: &RegisteredVersion) -> Vec<String> {
    vec![version.version.to_string(), version.id.to_string(), version.source.format.name().to_owned()]
}
