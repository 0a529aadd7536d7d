//! A readable timeline of a run: the log lines of the run and of all machines, with their virtual
//! time.

use std::cell::Cell;
use std::fmt;
use std::io;
use std::time::Duration;

use ailurus_rt::{Instant, sim};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

thread_local! {
    /// The virtual time of lines that the run writes outside the machines.
    static TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Sets the virtual time of the next lines that the run writes outside the machines.
pub(crate) fn set_time(now: Instant) {
    TIME.set(now - Instant::ZERO);
}

/// Writes the virtual time, the machine and the shard at the beginning of each line.
struct VirtualTime;

impl FormatTime for VirtualTime {
    fn format_time(&self, line: &mut Writer<'_>) -> fmt::Result {
        match sim::here() {
            Some((machine, shard, time)) => {
                write!(line, "{:>10.6} machine {:>2} shard {shard}", time.as_secs_f64(), machine.0)
            }
            None => write!(line, "{:>10.6} {:18}", TIME.get().as_secs_f64(), "the run"),
        }
    }
}

/// Prints the timeline of all later runs of this process. `AILURUS_LOG` selects other lines, as for
/// a real broker.
pub fn print() {
    let filter = EnvFilter::try_from_env("AILURUS_LOG").unwrap_or_else(|_| EnvFilter::new("info"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_timer(VirtualTime)
        .with_target(false)
        .with_ansi(false)
        .with_writer(io::stdout)
        .init();
}
