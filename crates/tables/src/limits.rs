//! The times and sizes that no setting changes.

use std::time::Duration;

/// The limits of all tables of a broker.
#[derive(Clone, Copy, Debug)]
pub struct TableLimits {
    /// A file that is older is never committed, so a sweep can tell that it is an orphan.
    pub file_age_max: Duration,
    /// The interval at which an idle table is loaded again, and at which idle shards report.
    pub idle_interval: Duration,
    /// The longest pause after a failure.
    pub pause_max: Duration,
    /// The time after which a translator delivers its files, although more records are waiting.
    pub pass_time_max: Duration,
}

impl Default for TableLimits {
    fn default() -> Self {
        TableLimits {
            file_age_max: Duration::from_secs(3600),
            idle_interval: Duration::from_secs(20),
            pause_max: Duration::from_secs(5),
            pass_time_max: Duration::from_secs(4),
        }
    }
}

impl TableLimits {
    /// Returns limits that a test reaches within seconds.
    pub fn tiny() -> Self {
        TableLimits {
            file_age_max: Duration::from_secs(8),
            idle_interval: Duration::from_secs(2),
            pause_max: Duration::from_secs(1),
            pass_time_max: Duration::from_secs(1),
        }
    }
}
