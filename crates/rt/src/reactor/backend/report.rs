//! The I/O backends, and the report about the one in use.

use std::fmt;

/// An I/O backend, in order of preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rung {
    /// io_uring with a single issuer, whose task work runs when the shard asks for it (Linux 6.1).
    UringDeferred,
    /// io_uring whose task work does not interrupt the shard (Linux 5.19).
    UringCooperative,
    /// io_uring with only the features that the driver requires: waiting with a timeout, and a
    /// wake-up event that stays armed (Linux 5.13).
    UringPlain,
    /// epoll, with file operations on the small thread pool.
    Epoll,
    /// The simulated machine.
    Simulated,
}

impl Rung {
    pub(super) const REAL: [Rung; 4] = [Rung::UringDeferred, Rung::UringCooperative, Rung::UringPlain, Rung::Epoll];

    /// Returns true for the backends that use io_uring.
    pub fn is_uring(self) -> bool {
        matches!(self, Rung::UringDeferred | Rung::UringCooperative | Rung::UringPlain)
    }
}

impl fmt::Display for Rung {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rung::UringDeferred => "io_uring",
            Rung::UringCooperative => "io_uring (cooperative task work)",
            Rung::UringPlain => "io_uring (plain)",
            Rung::Epoll => "epoll",
            Rung::Simulated => "simulated",
        })
    }
}

/// The I/O backend of a shard, and why no better one is used.
#[derive(Clone, Debug)]
pub struct BackendReport {
    /// The backend in use.
    pub rung: Rung,
    /// Entries in the submission queue. With epoll, events per poll.
    pub entries: u32,
    /// The better backends that were refused, each with the kernel's error.
    pub refused: Vec<String>,
}

impl fmt::Display for BackendReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.rung)?;
        if !self.refused.is_empty() {
            write!(f, " ({})", self.refused.join("; "))?;
        }
        Ok(())
    }
}
