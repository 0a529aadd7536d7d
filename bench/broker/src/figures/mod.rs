//! The benchmarks, one module for each.

mod commits;
mod crossing;
mod first_ack;
mod flushes;
mod idle;
mod restart;
mod waiting;

use crate::Context;
use crate::report::Row;

/// A benchmark.
pub(crate) struct Figure {
    /// The name on the command line.
    pub(crate) name: &'static str,
    /// A description in one line.
    pub(crate) about: &'static str,
    /// Runs the benchmark. An error means that the measurement failed, not that the goal was
    /// missed.
    pub(crate) measure: fn(&Context) -> Result<Vec<Row>, String>,
}

/// All benchmarks, the fastest ones first.
pub(crate) const ALL: [Figure; 7] = [
    Figure { name: "crossing", about: "a call to another shard and back, both awake", measure: crossing::measure },
    Figure {
        name: "first-ack",
        about: "from exec to the first acknowledged produce on an empty directory, topic creation included",
        measure: first_ack::measure,
    },
    Figure {
        name: "flushes",
        about: "journal flushes for 1,000 partitions x 4 KiB, acks=all, from franz-go",
        measure: flushes::measure,
    },
    Figure {
        name: "waiting",
        about: "how long after it was sent a waiting consumer has a record, at 1,000 records/s, flushed",
        measure: waiting::measure,
    },
    Figure {
        name: "commits",
        about: "what loading a group reads after 1,000,000 commits of 1,000 keys and kill -9",
        measure: commits::measure,
    },
    Figure {
        name: "idle",
        about: "memory and CPU of an idle broker with 1,000 partitions that were each written once",
        measure: idle::measure,
    },
    Figure {
        name: "restart",
        about: "restart after kill -9 with 1,000 partitions and 10 GB",
        measure: restart::measure,
    },
];

/// Returns the benchmark with this name.
pub(crate) fn named(name: &str) -> Result<&'static Figure, String> {
    ALL.iter().find(|figure| figure.name == name).ok_or(format!("no figure {name}; --list names them"))
}

/// Sorts the values and returns the quantile `share`.
fn quantile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[((values.len() - 1) as f64 * share).round() as usize]
}
