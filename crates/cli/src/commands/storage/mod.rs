//! `ailurus storage`: shows, fills and verifies the object store, and restores a cluster from it.

mod restore;
pub(crate) mod status;
mod upload;
mod verify;

use clap::Subcommand;

use crate::output::error::CommandError;
use crate::session::Session;

/// Commands for the object store.
#[derive(Debug, Subcommand)]
pub(crate) enum StorageCommand {
    /// Show the size of each tier, and the age of what is not uploaded.
    Status(status::StorageStatusArgs),
    /// Upload all records and manifests now, and wait until the store has them.
    Upload(upload::UploadArgs),
    /// Read all objects, and check that none is missing, damaged or foreign.
    Verify(verify::VerifyStorageArgs),
    /// Bring topics, offsets, users and ACLs of a lost cluster back from its object store.
    Restore(restore::RestoreArgs),
}

impl StorageCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            StorageCommand::Status(status) => status.run(session).await,
            StorageCommand::Upload(upload) => upload.run(session).await,
            StorageCommand::Verify(verify) => verify.run(session).await,
            StorageCommand::Restore(restore) => restore.run(session).await,
        }
    }
}
