//! Ends the process after an error of the environment in which it cannot continue.

use crate::process::containment::Containment;
pub use crate::process::failure::Fatal;
use crate::process::failure::FatalPayload;
use crate::reactor::shard::Shard;
use std::io::Write;

/// Ends the process immediately, without flushing any data. Writes `why` to standard error and
/// exits with [`Fatal::exit_code`]. In simulation, only the simulated process ends. Within
/// [`crate::run_contained`], only that runtime ends.
pub fn fatal(why: Fatal) -> ! {
    if Shard::try_with(|shard| shard.is_simulated()).unwrap_or(false) || Containment::current().is_some() {
        std::panic::resume_unwind(Box::new(FatalPayload(why)));
    }
    // If standard error is closed, the message cannot be written and the logger may panic. The exit
    // code still shows the reason.
    _ = writeln!(std::io::stderr(), "fatal: {why}");
    _ = std::panic::catch_unwind(|| tracing::error!(exit_code = why.exit_code(), "{why}"));
    std::process::exit(why.exit_code())
}
