//! `ailurus schema diff`: shows the lines in which two schemas differ, and what that means for
//! their readers.

use ailurus_registry_client::{DifferenceLine, LineChange, Registry, SchemaDifference, context_of};
use clap::{Args, ValueHint::FilePath};
use serde_json::{Value, json};

use super::change::about_file;
use super::file::{SchemaFileFlags, shown};
use crate::args::registry::RegistryFlags;
use crate::args::subjects::{parse_number, parse_subject};
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// The unchanged lines that are shown before and after each change.
const CONTEXT_LINES: usize = 3;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema diff orders-value                    the last two versions\n  \
    ailurus schema diff orders-value 1 3\n  \
    ailurus schema diff orders-value --file order.avsc  the latest and a file")]
pub(crate) struct DiffSchemasArgs {
    /// The subject.
    #[arg(value_parser = parse_subject)]
    subject: String,
    /// The old version [default: the one before the latest; with --file, the latest].
    #[arg(value_parser = parse_number)]
    old: Option<i32>,
    /// The new version [default: the latest].
    #[arg(value_parser = parse_number, conflicts_with = "file")]
    new: Option<i32>,
    /// A file with the new schema, or - for standard input.
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    file: Option<String>,
    #[command(flatten)]
    content: SchemaFileFlags,
    #[command(flatten)]
    registry: RegistryFlags,
}

impl DiffSchemasArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open(session)?, &self.subject);
        let (old, new_version, new) = match &self.file {
            Some(file) => {
                let new = self.content.read(&registry, subject, file).await?;
                registry.parse(context_of(subject), &new).await.map_err(|failure| about_file(file, failure))?;
                (self.old, None, new)
            }
            None => {
                let new = registry.stored(subject, self.new).await?;
                let old =
                    if let Some(old) = self.old { old } else { previous(&registry, subject, new.version).await? };
                (Some(old), Some(new.version), new.source)
            }
        };
        let old = registry.stored(subject, old).await?;
        let difference = registry.difference(context_of(subject), &old.source, &new).await?;
        let line = |line: &DifferenceLine| json!({ "change": line.change.name(), "text": line.text });
        let json = json!({
            "subject": subject, "old": old.version, "new": new_version,
            "lines": difference.lines.iter().map(line).collect::<Value>(),
            "backward_problems": difference.backward_problems, "forward_problems": difference.forward_problems,
        });
        let name = |version: i32| format!("version {version}");
        let new_name = new_version.map_or_else(|| shown(self.file.as_deref().unwrap_or_default()).to_owned(), name);
        session.output.show(&json, &report(&name(old.version), &new_name, &difference))
    }
}

/// Returns the last version before `version` that is not deleted.
async fn previous(registry: &Registry, subject: &str, version: i32) -> Result<i32, CommandError> {
    let found = registry.versions(subject).await?.into_iter().rfind(|(it, is_deleted)| *it < version && !is_deleted);
    found.map(|(version, _)| version).ok_or_else(|| {
        CommandError::refused(format!("subject {subject} has only one version")).hint("--file compares it with a file")
    })
}

fn report(old: &str, new: &str, difference: &SchemaDifference) -> Vec<Section> {
    if difference.lines.iter().all(|line| line.change == LineChange::Same) {
        return vec![Section::line(format!("{old} and {new} do not differ"))];
    }
    let mut sections = vec![Section::line(format!("--- {old}")), Section::line(format!("+++ {new}"))];
    sections.extend([Section::Lines(changed_parts(&difference.lines)), Section::line("")]);
    for (direction, reader, writer, problems) in
        [("backward", new, old, &difference.backward_problems), ("forward", old, new, &difference.forward_problems)]
    {
        let can = if problems.is_empty() { "can" } else { "cannot" };
        sections.push(Section::line(format!("{direction}: {reader} {can} read all data of {writer}")));
        sections.extend(problems.iter().cloned().map(Section::Text));
    }
    sections
}

/// Returns the changed lines with their marks and their neighbours. `...` stands for other lines.
fn changed_parts(lines: &[DifferenceLine]) -> String {
    let mut shown: Vec<String> = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let near = &lines[at.saturating_sub(CONTEXT_LINES)..lines.len().min(at + CONTEXT_LINES + 1)];
        let mark = match line.change {
            LineChange::Same => ' ',
            LineChange::Removed => '-',
            LineChange::Added => '+',
        };
        if near.iter().any(|line| line.change != LineChange::Same) {
            shown.push(format!("{mark}{}", line.text.replace('\t', "  ")));
        } else if shown.last().is_none_or(|last| last != "...") {
            shown.push("...".to_owned());
        }
    }
    shown.join("\n")
}
