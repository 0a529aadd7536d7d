//! The state of a runtime that runs in the process of another program. See
//! [`crate::run_contained`].
//!
//! Invariant: each thread of a contained runtime has that runtime's [`Containment`], because a new
//! thread inherits it from the thread that starts it. All other threads have none.

use crate::config::RuntimeError;
use crate::process::failure::FatalPayload;
use crossbeam_queue::SegQueue;
use rustix::fs::FlockOperation;
use std::any::Any;
use std::cell::RefCell;
use std::os::fd::OwnedFd;
use std::sync::{Arc, OnceLock, Weak, mpsc};

thread_local! {
    static CURRENT: RefCell<Option<Containment>> = const { RefCell::new(None) };
}

/// A thread's membership in a contained runtime.
#[derive(Clone)]
pub(crate) struct Containment {
    findings: Arc<Findings>,
    /// Nothing is sent. The channel closes when the last thread has ended.
    _alive: mpsc::Sender<()>,
}

/// The facts that are needed after all threads have ended.
#[derive(Default)]
struct Findings {
    /// The first failure. Later ones are usually its consequences.
    failure: OnceLock<RuntimeError>,
    locks: SegQueue<Weak<OwnedFd>>,
}

impl Containment {
    /// Returns the containment of this thread, if it belongs to a contained runtime.
    pub(crate) fn current() -> Option<Containment> {
        CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
    }

    /// Runs `f` while this thread belongs to `containment`.
    pub(crate) fn enter<T>(containment: Option<Containment>, f: impl FnOnce() -> T) -> T {
        struct Leave(Option<Containment>);
        impl Drop for Leave {
            fn drop(&mut self) {
                CURRENT.set(self.0.take());
            }
        }
        let _leave = Leave(CURRENT.replace(containment));
        f()
    }

    /// Records a panic or a call of [`crate::fatal()`] as the failure of the runtime.
    pub(crate) fn record_failure(&self, payload: &(dyn Any + Send)) {
        self.findings.failure.get_or_init(|| match payload.downcast_ref::<FatalPayload>() {
            Some(FatalPayload(why)) => RuntimeError::Fatal(*why),
            None => {
                let text = payload.downcast_ref::<String>().map(String::as_str);
                RuntimeError::Panicked(
                    text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("no message").to_owned(),
                )
            }
        });
    }

    /// Notes a locked file. Services that were not stopped may refer to each other and are then
    /// never dropped, but their locks must not outlive the runtime.
    pub(crate) fn unlock_at_end(&self, file: &Arc<OwnedFd>) {
        self.findings.locks.push(Arc::downgrade(file));
    }
}

/// Runs `f` in a new containment, and waits until all threads that it has started have ended.
/// Returns the first failure, or else the result of `f`.
pub(crate) fn contain<T>(f: impl FnOnce() -> Result<T, RuntimeError>) -> Result<T, RuntimeError> {
    let (alive, ended) = mpsc::channel();
    let mut findings = Arc::<Findings>::default();
    let containment = Containment { findings: findings.clone(), _alive: alive };
    let guarded = || std::panic::catch_unwind(std::panic::AssertUnwindSafe(f));
    let result = Containment::enter(Some(containment.clone()), guarded).unwrap_or_else(|payload| {
        containment.record_failure(&*payload);
        Err(RuntimeError::Lost)
    });
    drop(containment);
    #[allow(clippy::disallowed_methods, reason = "this thread is no shard")]
    let _closed = ended.recv();
    // Each thread has dropped its `findings` before its `_alive`, in the order of the fields.
    let Findings { failure, locks } = std::mem::take(Arc::get_mut(&mut findings).expect("all threads have ended"));
    for file in locks.into_iter().filter_map(|file| file.upgrade()) {
        if let Err(error) = rustix::fs::flock(&file, FlockOperation::Unlock) {
            tracing::error!(%error, "a file stays locked until the process ends");
        }
    }
    failure.into_inner().map_or(result, Err)
}
