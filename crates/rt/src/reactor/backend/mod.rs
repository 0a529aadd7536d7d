//! The selection of the I/O backend: io_uring with as many useful features as possible, or else
//! epoll.
//!
//! Each backend is tested before it is used: it is set up, waited on once and woken once. A kernel
//! may provide an io_uring instance that does not work in the way this crate uses it. The reasons
//! for which better backends were refused are kept for the startup message and for `doctor`.

pub(crate) mod report;

use crate::config::{Backend, RuntimeConfig, RuntimeError};
use crate::reactor::driver::Driver;
use crate::reactor::shard::{Machine, Shard};
use compio::driver::op::OpCodeFlag;
use compio::driver::{DriverType, Proactor, ProactorBuilder};
use std::io;
use std::rc::Rc;
use std::time::Duration;

pub use report::{BackendReport, Rung};

/// The smallest submission queue that is still useful.
const ENTRIES_MIN: u32 = 16;
/// ENOMEM: the kernel's error when the limit of locked memory is reached (before Linux 5.12).
const ENOMEM: i32 = 12;
/// Number of polls of a new io_uring instance, at least one of which must find no event.
const TRIALS: u32 = 4;
/// How long a wake-up may take to end a wait.
const WAKE_MAX: Duration = Duration::from_secs(1);

/// Returns the I/O backend of the current shard.
///
/// # Panics
/// Panics outside a shard.
pub fn backend() -> BackendReport {
    Shard::with(|shard| match &shard.machine {
        Machine::Real(driver) => driver.report.clone(),
        #[cfg(feature = "sim")]
        Machine::Sim(_) => BackendReport { rung: Rung::Simulated, entries: 0, refused: Vec::new() },
    })
}

/// Sets up the best available backend. This must run on the shard's own thread, because an io_uring
/// instance with a single issuer accepts operations only from the thread that created it.
pub(crate) fn climb(config: &RuntimeConfig) -> Result<Rc<Driver>, RuntimeError> {
    let mut refused = Vec::new();
    for rung in Rung::REAL {
        match config.backend {
            Backend::Epoll if rung.is_uring() => continue,
            Backend::Uring if !rung.is_uring() => continue,
            Backend::Exactly(wanted) if rung != wanted => continue,
            _ => {}
        }
        match build(rung, config.ring_entries) {
            Ok((proactor, entries)) => return Ok(Driver::new(proactor, BackendReport { rung, entries, refused })),
            Err(error) => refused.push(format!("{rung}: {error}")),
        }
    }
    Err(RuntimeError::NoDriver(refused.join("; ")))
}

fn build(rung: Rung, entries: u32) -> io::Result<(Proactor, u32)> {
    let mut entries = entries.max(ENTRIES_MIN).next_power_of_two();
    loop {
        match set_up(rung, entries) {
            Ok(proactor) => return Ok((proactor, entries)),
            Err(error) if error.raw_os_error() == Some(ENOMEM) && entries > ENTRIES_MIN => entries /= 2,
            Err(error) => return Err(error),
        }
    }
}

/// Creates a driver and checks that it works.
fn set_up(rung: Rung, entries: u32) -> io::Result<Proactor> {
    if !rung.is_uring() {
        return builder(rung, entries).build();
    }
    let operations = OpCodeFlag::basic() | OpCodeFlag::AsyncCancel;
    match builder(rung, entries).detect_opcode_support(operations).build() {
        Ok(mut proactor) => {
            try_out(&mut proactor)?;
            Ok(proactor)
        }
        Err(error) => {
            // compio queries the supported operations on a separate io_uring instance. If the
            // kernel provides no instance at all, compio reports that no operation is supported.
            // Building without this query returns the kernel's own error.
            builder(rung, entries).build()?;
            Err(error)
        }
    }
}

/// Waits with a timeout and is woken once, as a shard does during operation.
fn try_out(proactor: &mut Proactor) -> io::Result<()> {
    // Nothing has woken the driver yet, so one of these waits must time out. Before Linux 5.13, the
    // wake-up event does not stay armed, which ends every wait immediately. Before 5.11, there is
    // no waiting with a timeout.
    let mut quiet = false;
    for _ in 0..TRIALS {
        quiet |= !wait(proactor, Duration::ZERO)?;
    }
    if !quiet {
        return Err(io::Error::new(io::ErrorKind::Unsupported, "the wake-up event does not stay armed"));
    }
    proactor.waker().wake();
    if wait(proactor, WAKE_MAX)? {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::Unsupported, "the wake-up event does not end a wait"))
}

/// Returns true if an event ended the wait, and false if the wait timed out.
fn wait(proactor: &mut Proactor, most: Duration) -> io::Result<bool> {
    match proactor.poll(Some(most)) {
        Ok(()) => Ok(true),
        Err(error) if matches!(error.kind(), io::ErrorKind::TimedOut | io::ErrorKind::Interrupted) => Ok(false),
        Err(error) => Err(error),
    }
}

fn builder(rung: Rung, entries: u32) -> ProactorBuilder {
    let mut builder = ProactorBuilder::new();
    // compio's own thread pool is not used. Blocking work runs in `blocking::pool`, which never
    // makes a shard wait for a free place.
    builder.capacity(entries).thread_pool_limit(1);
    match rung {
        Rung::UringDeferred => builder.single_issuer(true).defer_taskrun(true).taskrun_flag(true),
        Rung::UringCooperative => builder.coop_taskrun(true).taskrun_flag(true),
        _ => &mut builder,
    };
    if rung.is_uring() {
        builder.driver_type(DriverType::IoUring);
    } else {
        builder.driver_type(DriverType::Poll);
    }
    builder
}
