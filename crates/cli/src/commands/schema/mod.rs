//! `ailurus schema`: works with the schema registry of the brokers, or with any other that has
//! Confluent's API.
//!
//! Reading order: `read` lists and shows, `file` reads the user's schemas, `change` registers,
//! checks and deletes them, and `diff` compares them. `settings` has the compatibility level, the
//! mode and the owner of the registry's topic. `import` copies another registry.

mod change;
mod diff;
mod file;
mod import;
mod read;
mod settings;

use clap::Subcommand;

use crate::output::error::CommandError;
use crate::session::Session;

/// Commands for schemas.
#[derive(Debug, Subcommand)]
pub(crate) enum SchemaCommand {
    /// List subjects with their latest versions.
    #[command(visible_alias = "ls")]
    List(read::ListSubjectsArgs),
    /// List the versions of a subject.
    Versions(read::ListVersionsArgs),
    /// Print a schema.
    #[command(visible_alias = "get")]
    Show(read::ShowSchemaArgs),
    /// Add a schema to a subject.
    Register(change::RegisterSchemaArgs),
    /// Test whether a subject would accept a schema.
    Check(change::CheckSchemaArgs),
    /// Compare two versions of a subject, or a version and a file.
    Diff(diff::DiffSchemasArgs),
    /// Delete a subject, or one of its versions.
    Delete(change::DeleteSchemaArgs),
    /// Show or change which new versions are accepted.
    Compatibility(settings::CompatibilityArgs),
    /// Show or change the subject for which a name stands.
    Alias(settings::SubjectAliasArgs),
    /// Show or change whether schemas can be registered.
    Mode(settings::RegistryModeArgs),
    /// Copy another registry, with its ids and versions.
    Import(import::ImportRegistryArgs),
    /// Let the brokers serve the topic of a registry that has run beside them.
    TakeOver(settings::TakeOverArgs),
}

impl SchemaCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            SchemaCommand::List(list) => list.run(session).await,
            SchemaCommand::Versions(versions) => versions.run(session).await,
            SchemaCommand::Show(show) => show.run(session).await,
            SchemaCommand::Register(register) => register.run(session).await,
            SchemaCommand::Check(check) => check.run(session).await,
            SchemaCommand::Diff(diff) => diff.run(session).await,
            SchemaCommand::Delete(delete) => delete.run(session).await,
            SchemaCommand::Compatibility(level) => level.run(session).await,
            SchemaCommand::Alias(alias) => alias.run(session).await,
            SchemaCommand::Mode(mode) => mode.run(session).await,
            SchemaCommand::Import(import) => Box::pin(import.run(session)).await,
            SchemaCommand::TakeOver(take_over) => take_over.run(session).await,
        }
    }
}
