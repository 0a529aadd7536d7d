//! The errors that prevent the start of a broker, each with its exit code and a hint.

use std::fmt;
use std::io;
use std::net::SocketAddr;

use ailurus_client::error::plain;
use ailurus_cluster::node::NodeStartError;
use ailurus_cluster::node::identity::IdentityError;
use ailurus_model::{Format, FormatLevel};
use ailurus_rt as rt;
use ailurus_storage::StorageError;

/// The reason why the broker cannot start or serve.
#[derive(Debug)]
pub struct StartError {
    fatal: rt::Fatal,
    sentence: String,
    hint: Option<String>,
    is_decommissioned: bool,
}

impl StartError {
    /// Creates an error of the class `fatal`, without a hint.
    pub fn new(fatal: rt::Fatal, sentence: impl fmt::Display) -> Self {
        StartError { fatal, sentence: sentence.to_string(), hint: None, is_decommissioned: false }
    }

    /// Creates the error for wrong settings.
    pub fn settings(sentence: impl fmt::Display) -> Self {
        StartError::new(rt::Fatal::Config, sentence)
    }

    /// Creates the error for a folder or a store that a setting names, and that cannot be opened.
    /// A fault of the machine is not a wrong setting, because a later start can succeed.
    pub(crate) fn unusable(cause: io::ErrorKind, sentence: impl fmt::Display) -> Self {
        match cause {
            io::ErrorKind::AlreadyExists
            | io::ErrorKind::InvalidFilename
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::IsADirectory
            | io::ErrorKind::NotADirectory
            | io::ErrorKind::NotFound
            | io::ErrorKind::PermissionDenied => StartError::settings(sentence),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StartError::new(rt::Fatal::DiskFull, sentence),
            io::ErrorKind::ReadOnlyFilesystem => StartError::new(rt::Fatal::System, sentence)
                .hint("mount the file system with write access; under systemd, add the folder to ReadWritePaths="),
            _ => StartError::new(rt::Fatal::System, sentence),
        }
    }

    /// Adds advice for the operator.
    pub fn hint(mut self, hint: impl fmt::Display) -> Self {
        self.hint = Some(hint.to_string());
        self
    }

    /// Removes the values that `settings` have from config providers.
    pub fn concealed(self, settings: &ailurus_settings::BrokerSettings) -> Self {
        let hint = self.hint.as_deref().map(|hint| settings.conceal(hint));
        StartError { sentence: settings.conceal(&self.sentence), hint, ..self }
    }

    /// Returns the description of the error, without the hint.
    pub fn message(&self) -> &str {
        &self.sentence
    }

    /// Returns whether the data directory is refused, because its broker was decommissioned.
    pub fn is_decommissioned(&self) -> bool {
        self.is_decommissioned
    }

    /// Returns the class of the error, whose number is the exit code of the binary.
    pub fn reason(&self) -> rt::Fatal {
        self.fatal
    }
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}", self.sentence)?;
        self.hint.iter().try_for_each(|hint| write!(f, "\n hint: {hint}"))?;
        if self.fatal == rt::Fatal::DataDirCorrupt {
            f.write_str(
                "\n note: in a cluster, do not restore a backup; if other brokers have replicas of all partitions, \
                 start with an empty directory",
            )?;
        }
        Ok(())
    }
}

impl From<rt::RuntimeError> for StartError {
    fn from(error: rt::RuntimeError) -> Self {
        match error {
            rt::RuntimeError::Config(why) => StartError::settings(why),
            rt::RuntimeError::Fatal(why) => StartError::new(why, why),
            error => {
                StartError::new(rt::Fatal::System, error).hint("`ailurus doctor` shows what is missing on this machine")
            }
        }
    }
}

impl From<StorageError> for StartError {
    fn from(error: StorageError) -> Self {
        match &error {
            StorageError::NoSpaceToMove { found, .. } => StartError::new(rt::Fatal::DiskFull, &error).hint(format!(
                "free some disk space, or start with --shards {found} as before, which needs no space; no data was \
                 lost. A start with --shards {found} and storage.kept.max.bytes=0 empties the kept journal files, \
                 which otherwise need their size once more"
            )),
            StorageError::UnreadableSpill { found, .. } => StartError::new(rt::Fatal::DataDirCorrupt, &error)
                .hint(format!("start with --shards {found} as before; only this partition is offline then")),
            error if error.is_full() => StartError::new(rt::Fatal::DiskFull, error)
                .hint("free some space on the disk of the data directory; no data was lost"),
            StorageError::InUse(_) => StartError::new(rt::Fatal::DataDirInUse, &error)
                .hint("stop the other broker, or choose another directory with --data-dir"),
            StorageError::Version { .. } => StartError::new(rt::Fatal::DataDirVersion, &error)
                .hint("use the version of Ailurus that wrote it, or choose another directory with --data-dir"),
            StorageError::Corrupt { path, .. } if path.ends_with("ailurus.version") => {
                StartError::new(rt::Fatal::DataDirCorrupt, &error).hint(format!(
                    "nothing was changed; if this version of Ailurus wrote the directory, `echo {} > {}` repairs it",
                    // This version opens at every level, and the start then corrects it.
                    Format::DataDirectory.version_at(FormatLevel::FIRST),
                    path.display()
                ))
            }
            StorageError::Corrupt { .. } => StartError::new(rt::Fatal::DataDirCorrupt, &error)
                .hint("nothing was changed; make a copy of the directory before you try to repair it"),
            StorageError::Io { source, .. } => refused(&error, source),
            _ => StartError::new(rt::Fatal::System, &error),
        }
    }
}

/// Adds a hint to an operating system error that concerns the data directory.
fn refused(error: &dyn fmt::Display, source: &io::Error) -> StartError {
    match source.kind() {
        io::ErrorKind::PermissionDenied => StartError::new(rt::Fatal::System, error)
            .hint("the user that runs the broker needs read and write access to the whole data directory"),
        io::ErrorKind::ReadOnlyFilesystem => StartError::new(rt::Fatal::System, error)
            .hint("mount the file system of the data directory with write access"),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StartError::new(rt::Fatal::DiskFull, error)
            .hint("free some space on the disk of the data directory; no data was lost"),
        io::ErrorKind::IsADirectory | io::ErrorKind::NotADirectory => StartError::new(rt::Fatal::DataDirCorrupt, error)
            .hint(
                "the data directory contains a directory instead of a file, or a file instead of a directory; \
            restore a backup",
            ),
        _ => StartError::new(rt::Fatal::DiskFailed, error).hint("`ailurus doctor --data-dir DIR` tests the disk"),
    }
}

impl From<NodeStartError> for StartError {
    fn from(error: NodeStartError) -> Self {
        match error {
            NodeStartError::Storage(error) => error.into(),
            NodeStartError::Identity(error) => identity(&error),
            NodeStartError::HistoryMissing => StartError::new(rt::Fatal::DataDirCorrupt, error)
                .hint("nothing was changed; restore a backup of the whole directory"),
            NodeStartError::Unavailable => StartError::new(rt::Fatal::DiskFailed, error),
            NodeStartError::Listen(addr, error) => cannot_listen(addr, &error, "--cluster-addr"),
            // The text of a refusal says what to do.
            NodeStartError::Refused(refusal) => {
                StartError { is_decommissioned: refusal.is_for_decommission(), ..StartError::settings(refusal) }
            }
            NodeStartError::RescuePlanned(_) => StartError::settings(error),
            NodeStartError::Open(_) | NodeStartError::Lead(_) | NodeStartError::Replay(_) => {
                StartError::new(rt::Fatal::DataDirCorrupt, error)
            }
        }
    }
}

fn identity(error: &IdentityError) -> StartError {
    match error {
        IdentityError::OtherNode { .. } => StartError::settings(error)
            .hint("remove --node-id or the setting node.id, or use the directory of that node"),
        IdentityError::Missing => StartError::new(rt::Fatal::DataDirCorrupt, error)
            .hint("nothing was changed; put the file back, or restore a backup of the whole directory"),
        IdentityError::Damaged(_) => StartError::new(rt::Fatal::DataDirCorrupt, error).hint(
            "nothing was changed; restore the file from a backup, or write its three lines again: `version = 1`, \
             `cluster.id = ...` as clients know it, `node.id = ...`",
        ),
        IdentityError::Version(_) => StartError::new(rt::Fatal::DataDirVersion, error)
            .hint("use the version of Ailurus that wrote it, or choose another directory with --data-dir"),
        IdentityError::Io(source) => refused(error, source),
    }
}

/// Returns the error for an address that cannot be bound. `flag` is the flag that changes it.
pub fn cannot_listen(addr: SocketAddr, error: &io::Error, flag: &str) -> StartError {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            StartError::new(rt::Fatal::PortTaken, format!("another process already listens on {addr}"))
                .hint(format!("stop it, or choose another address with {flag}"))
        }
        _ => StartError::new(rt::Fatal::System, format!("cannot listen on {addr}: {}", plain(error)))
            .hint(format!("{flag} must be an address of this machine")),
    }
}
