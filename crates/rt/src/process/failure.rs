//! The reasons for which a process cannot continue. Each has its own exit code.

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

/// The panic payload with which a simulated process or a contained runtime ends itself.
pub(crate) struct FatalPayload(pub(crate) Fatal);
