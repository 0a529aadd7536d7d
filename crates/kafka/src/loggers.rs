//! The levels of the process's log, which clients read and change as Kafka's `BROKER_LOGGER`.
//!
//! A process has one subscriber of `tracing`, whatever the number of its brokers. The program that
//! owns the subscriber may [`install`] a [`LogControl`] for it. Levels are never stored.

use std::sync::OnceLock;

/// The logger whose level applies to all loggers that have none of their own.
pub const ROOT_LOGGER: &str = "root";

static CONTROL: OnceLock<Box<dyn LogControl>> = OnceLock::new();

/// The least severe events that a logger writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    /// None, because no event is more severe than an error.
    Fatal,
    /// Errors.
    Error,
    /// Warnings.
    Warn,
    /// Normal events.
    Info,
    /// Details for the search for a fault.
    Debug,
    /// All events.
    Trace,
}

impl LogLevel {
    /// All levels, from the fewest events to the most.
    pub const ALL: [LogLevel; 6] = [Self::Fatal, Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// Returns Kafka's name of the level.
    pub fn name(self) -> &'static str {
        match self {
            LogLevel::Fatal => "FATAL",
            LogLevel::Error => "ERROR",
            LogLevel::Warn => "WARN",
            LogLevel::Info => "INFO",
            LogLevel::Debug => "DEBUG",
            LogLevel::Trace => "TRACE",
        }
    }
}

/// A change of one logger.
#[derive(Clone, Debug)]
pub struct LogLevelChange {
    /// One of the names of [`LogControl::levels`].
    pub logger: String,
    /// The new level. `None` removes the logger's own level, and is not allowed for the root.
    pub level: Option<LogLevel>,
}

/// The access to the subscriber of the process. Any shard may call it.
pub trait LogControl: Send + Sync {
    /// Returns the name of each logger with the level that is in effect for it.
    fn levels(&self) -> Vec<(String, LogLevel)>;

    /// Makes all changes at once.
    fn change(&self, changes: &[LogLevelChange]);
}

/// Lets all brokers of the process serve requests for their loggers with `control`.
///
/// # Panics
/// If it was called before.
pub fn install(control: impl LogControl + 'static) {
    assert!(CONTROL.set(Box::new(control)).is_ok(), "a process has one subscriber");
}

/// Returns the control of the log levels, if the program has installed one.
pub fn installed() -> Option<&'static dyn LogControl> {
    CONTROL.get().map(Box::as_ref)
}
