//! The signals of the process.
//!
//! SIGTERM, SIGINT and SIGHUP request a shutdown, which a task awaits. The signals in `HARMLESS`
//! have no effect. The runtime of Rust ignores SIGPIPE. All others keep their default action.

use crate::reactor::driver::Driver;
use crate::reactor::shard::Shard;
use compio::driver::op::{Interest, PollOnce};
use libc::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGXFSZ, c_int};
use rustix::event::{EventfdFlags, eventfd};
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Signals that would end the process at once, although their senders do not ask for that.
/// Operators send SIGQUIT to a JVM for a dump of its threads, and tools that rotate logs send
/// SIGUSR1 or SIGUSR2. The write that causes SIGXFSZ also fails with an error that names the cause.
const HARMLESS: [c_int; 4] = [SIGQUIT, SIGUSR1, SIGUSR2, SIGXFSZ];

/// The signals that request a shutdown. If several have arrived, the first of them is reported.
const REQUESTS: [(c_int, Signal); 3] =
    [(SIGTERM, Signal::Terminate), (SIGINT, Signal::Interrupt), (SIGHUP, Signal::Hangup)];

/// The signal that requested the shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGINT, sent by Ctrl-C.
    Interrupt,
    /// SIGTERM, sent by service managers.
    Terminate,
    /// SIGHUP, sent when the terminal is closed.
    Hangup,
}

/// The eventfd to which the signal handlers write, and the signals received, as one bit for each
/// number.
struct Signals {
    fd: OwnedFd,
    arrived: AtomicU64,
}

static SIGNALS: OnceLock<Arc<Signals>> = OnceLock::new();

/// Installs handlers for signals in this process. May be called on any thread. From then on, a
/// [`Signal`] does not end the process but is kept for [`shutdown_signal`].
///
/// # Errors
/// Returns the error of the operating system.
pub fn catch_shutdown_signals() -> std::io::Result<()> {
    if SIGNALS.get().is_none() {
        // Two concurrent callers may both install handlers. This is harmless: all handlers run, and
        // only one of the two eventfds is read.
        _ = SIGNALS.set(install(true)?);
    }
    Ok(())
}

/// Waits for the next [`Signal`] that was not returned before. Installs the signal handlers
/// if [`catch_shutdown_signals`] was not called. Only one task may wait at a time. In simulation,
/// this future never completes.
///
/// # Panics
/// Panics outside a shard, or if the signal handlers cannot be installed.
pub async fn shutdown_signal() -> Signal {
    next_signal(true).await
}

/// Like [`shutdown_signal`], for a command. Only SIGTERM and SIGINT are caught, so that a command
/// that any other signal ends does not report a success.
///
/// # Panics
/// As [`shutdown_signal`].
pub async fn interrupt_signal() -> Signal {
    next_signal(false).await
}

async fn next_signal(is_server: bool) -> Signal {
    let Some(driver) = Shard::with(|shard| shard.driver().cloned()) else {
        return std::future::pending().await;
    };
    let signals = SIGNALS.get_or_init(|| install(is_server).expect("the system lets a process handle its own signals"));
    wait(signals, &driver).await
}

async fn wait(signals: &Arc<Signals>, driver: &Rc<Driver>) -> Signal {
    loop {
        let arrived = signals.arrived.swap(0, Ordering::SeqCst);
        if let Some((_, signal)) = REQUESTS.into_iter().find(|(number, _)| arrived & (1 << number) != 0) {
            return signal;
        }
        _ = driver.submit(PollOnce::new(driver.hold(Fd(signals.clone())), Interest::Readable)).await;
        let mut count = [0u8; 8];
        // The eventfd is non-blocking. This read resets its counter, so that the next poll waits
        // for the next signal.
        _ = rustix::io::read(&signals.fd, &mut count);
    }
}

fn install(is_server: bool) -> std::io::Result<Arc<Signals>> {
    let fd = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
    let signals = Arc::new(Signals { fd, arrived: AtomicU64::new(0) });
    for (signal, _) in REQUESTS {
        // `nohup` asks in this way that the process outlives its terminal.
        if signal == SIGHUP && (!is_server || is_ignored(signal)?) {
            continue;
        }
        let signals = signals.clone();
        let handler = move || {
            signals.arrived.fetch_or(1 << signal, Ordering::SeqCst);
            _ = rustix::io::write(&signals.fd, &1u64.to_ne_bytes());
        };
        // SAFETY: the handler performs only an atomic operation and a write(2), which are both
        // async-signal-safe. It does not allocate, lock or panic.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            signal_hook_registry::register(signal, handler)?;
        }
        unblock(signal)?;
    }
    for signal in HARMLESS.into_iter().filter(|_| is_server) {
        // SAFETY: the handler does nothing.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            signal_hook_registry::register(signal, || ())?;
        }
    }
    Ok(signals)
}

fn is_ignored(signal: c_int) -> std::io::Result<bool> {
    // SAFETY: all fields of `sigaction` are valid as zeros. Without a new action, the call only
    // writes the current one to `action`, which outlives it.
    #[allow(unsafe_code, reason = "see SAFETY")]
    let (result, action) = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        (libc::sigaction(signal, std::ptr::null(), &mut action), action)
    };
    if result == 0 { Ok(action.sa_sigaction == libc::SIG_IGN) } else { Err(std::io::Error::last_os_error()) }
}

/// Lets the calling thread receive `signal`. A process inherits the blocked signals of its parent.
fn unblock(signal: c_int) -> std::io::Result<()> {
    // SAFETY: `sigset_t` is an array of integers, so zeros are valid. The calls access only `set`,
    // which outlives them.
    #[allow(unsafe_code, reason = "see SAFETY")]
    let error = unsafe {
        let mut set: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&mut set);
        libc::sigaddset(&mut set, signal);
        libc::pthread_sigmask(libc::SIG_UNBLOCK, &set, std::ptr::null_mut())
    };
    if error == 0 { Ok(()) } else { Err(std::io::Error::from_raw_os_error(error)) }
}

/// Keeps the eventfd open while an operation uses it.
struct Fd(Arc<Signals>);

impl std::os::fd::AsFd for Fd {
    fn as_fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.0.fd.as_fd()
    }
}
