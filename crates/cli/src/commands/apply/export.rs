//! `ailurus export`: writes the content of a cluster as a file for `ailurus apply`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ailurus_base::text::escaped_json;
use ailurus_content::{ContentExport, ContentKind, json_schema};
use clap::{Args, ValueHint::FilePath};

use super::files::replace;
use super::kinds::KindFlags;
use super::observe::TargetCluster;
use crate::args::registry::RegistryFlags;
use crate::output::error::CommandError;
use crate::output::report::{print, tell};
use crate::session::Session;

/// The file has no password and no other secret. Applying it to the same cluster changes nothing.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus export --out cluster.yaml\n  \
    ailurus export --only topics,acls --bootstrap kafka-1:9092\n  \
    ailurus export --json-schema --out ailurus.schema.json")]
pub(crate) struct ExportArgs {
    /// Replace this file once the export is complete [default: standard output].
    #[arg(short, long, value_name = "FILE", value_hint = FilePath)]
    out: Option<PathBuf>,
    #[command(flatten)]
    kinds: KindFlags,
    /// Write the JSON Schema of such files, for editors. It needs no broker.
    #[arg(long, conflicts_with = "only")]
    json_schema: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

impl ExportArgs {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        // With `-o yaml > FILE`, as for kubectl, that file would be empty.
        if let Some(word) = ["yaml", "json"].into_iter().find(|word| self.out.as_deref() == Some(Path::new(word))) {
            let hint = format!("YAML is the default, and --format json prints JSON; for a file, write ./{word}");
            return Err(CommandError::usage("--out names a file, not a format").hint(hint));
        }
        let text = match self.json_schema {
            true => format!("{:#}\n", json_schema()),
            false => Box::pin(self.export(session)).await?,
        };
        match self.out.as_deref().filter(|path| *path != Path::new("-")) {
            Some(path) => {
                replace(path, &text).await?;
                session.output.conclude(&format!("wrote the file {}", path.display()));
                Ok(())
            }
            None => print(text.as_bytes()),
        }
    }

    async fn export(&self, session: &Session) -> Result<String, CommandError> {
        let only = &self.kinds.only;
        let kinds: BTreeSet<ContentKind> =
            ContentKind::ALL.into_iter().filter(|it| only.is_empty() || only.contains(it)).collect();
        let cluster = TargetCluster::of(session, &self.registry)?.observe_all(&kinds).await.map_err(|error| {
            let is_forbidden = error.code().is_some_and(|code| code.ends_with("AUTHORIZATION_FAILED"));
            if is_forbidden { error.hint("--only leaves out the kinds that this user may not read") } else { error }
        })?;
        if let Some((kind, why)) = cluster.unsupported.iter().find(|(kind, _)| only.contains(kind)) {
            return Err(CommandError::refused(format!("the {} cannot be exported: {why}", kind.name())));
        }
        let export = ContentExport::new(&cluster, &kinds);
        export.warnings().iter().for_each(|warning| tell(&format!("warning: {warning}")));
        Ok(match session.output.is_json() {
            true => escaped_json(&format!("{:#}\n", export.to_json())).into_owned(),
            false => export.to_yaml(),
        })
    }
}
