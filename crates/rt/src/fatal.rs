//! Errors of the environment in which the process cannot continue. Each has its own exit code.

use crate::shard::Shard;
use std::io::Write;

/// The reason why the process ends. The number is the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[repr(u8)]
pub enum Fatal {
    /// The configuration is invalid.
    #[error("the configuration is wrong")]
    Config = 64,
    /// A write or flush of the journal failed, so the content of the disk is unknown.
    #[error("the disk failed")]
    DiskFailed = 65,
    /// The data directory was written by an incompatible version.
    #[error("the data directory has another version")]
    DataDirVersion = 66,
    /// Another process uses the data directory.
    #[error("the data directory is in use by another process")]
    DataDirInUse = 67,
    /// Data that had been flushed is damaged, and no replica can repair it.
    #[error("the data directory is damaged")]
    DataDirCorrupt = 68,
    /// Another process listens on the port.
    #[error("the port is taken")]
    PortTaken = 69,
    /// The disk has too little free space for data that must be written before the broker can
    /// serve.
    #[error("the disk is full")]
    DiskFull = 70,
    /// The operating system refuses an I/O driver, a thread or a file descriptor.
    #[error("the operating system refuses something that the broker needs")]
    System = 71,
    /// The broker has left its cluster for good.
    #[error("the broker was decommissioned")]
    Decommissioned = 72,
    /// A second signal requested an immediate end. The number is the exit code that shells use for
    /// SIGTERM.
    #[error("ended by a second signal")]
    Killed = 143,
}

impl Fatal {
    /// Returns the exit code of the process.
    pub fn exit_code(self) -> i32 {
        i32::from(self as u8)
    }
}

/// The panic payload with which a simulated process ends itself.
#[cfg(feature = "sim")]
pub(crate) struct FatalInSim(pub(crate) Fatal);

/// Ends the process immediately, without flushing any data. Writes `why` to standard error and
/// exits with [`Fatal::exit_code`]. In simulation, only the simulated process ends.
pub fn fatal(why: Fatal) -> ! {
    let simulated = Shard::try_with(|shard| shard.driver().is_none()).unwrap_or(false);
    if simulated {
        #[cfg(feature = "sim")]
        std::panic::resume_unwind(Box::new(FatalInSim(why)));
    }
    // If standard error is closed, the message cannot be written and the logger may panic. The exit
    // code still shows the reason.
    _ = writeln!(std::io::stderr(), "fatal: {why}");
    _ = std::panic::catch_unwind(|| tracing::error!(exit_code = why.exit_code(), "{why}"));
    std::process::exit(why.exit_code())
}
