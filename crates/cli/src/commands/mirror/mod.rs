//! `ailurus mirror`: copies another cluster with its offsets, verifies the copy, and promotes it.

mod create;
mod promote;
mod report;
mod status;
mod verify;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Commands for mirrors.
#[derive(Debug, Subcommand)]
pub(crate) enum MirrorCommand {
    /// Copy the topics, offsets, ACLs and schemas of a Kafka-compatible cluster, and keep copying.
    Create(create::CreateMirrorArgs),
    /// Show the lag of mirrors, their progress, and what has stopped them.
    #[command(visible_alias = "list")]
    Status(status::MirrorStatusArgs),
    /// Read both sides, and check that they have the same records.
    Verify(verify::VerifyMirrorArgs),
    /// End the copy when nothing is missing, and let clients write.
    Promote(promote::PromoteArgs),
    /// Stop copying until `resume`.
    Pause(MirrorName),
    /// Continue a paused mirror.
    Resume(MirrorName),
    /// Change the limit of the bandwidth, the topics, or the addresses and credentials.
    Alter(create::AlterMirrorArgs),
    /// Delete the records of partitions that differ from the source, and copy them again.
    Recopy(promote::RecopyArgs),
    /// Remove a mirror and its credentials.
    #[command(visible_alias = "delete")]
    Remove(promote::RemoveMirrorArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus mirror pause old\n  ailurus mirror resume old")]
pub(crate) struct MirrorName {
    /// The name of the mirror.
    name: String,
}

impl MirrorCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            MirrorCommand::Create(create) => create.run(session).await,
            MirrorCommand::Status(status) => status.run(session).await,
            MirrorCommand::Verify(verify) => verify.run(session).await,
            MirrorCommand::Promote(promote) => promote.run(session).await,
            MirrorCommand::Pause(MirrorName { name }) => switch(session, &name, "pause", "paused").await,
            MirrorCommand::Resume(MirrorName { name }) => switch(session, &name, "resume", "copying").await,
            MirrorCommand::Alter(alter) => alter.run(session).await,
            MirrorCommand::Recopy(recopy) => recopy.run(session).await,
            MirrorCommand::Remove(remove) => remove.run(session).await,
        }
    }
}

async fn switch(session: &Session, name: &str, action: &str, state: &str) -> Result<(), CommandError> {
    report::send(session, &report::request(action, name)).await?;
    session
        .output
        .show(&json!({ "mirror": name, "state": state }), &[Section::line(format!("mirror {name} is {state}"))])
}
