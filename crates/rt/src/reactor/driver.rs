//! The I/O driver of a shard (from compio), and the future of one I/O operation. Apart from this
//! module, only `backend`, `net`, `file` and `signal` use compio.
//!
//! This crate uses compio 0.20 (beta) because of defects in 0.19: completion queue entries could be
//! lost when the submission queue was full, and keys of multishot operations were freed twice
//! (compio #1025, #1035, #1036).
//!
//! Invariant: an operation owns its buffers until the kernel has finished with it. Dropping
//! [`Submit`] requests cancellation, but the operation may still have taken effect. No caller may
//! assume that it has not.

use crate::reactor::backend::report::BackendReport;
use crate::time::kernel::monotonic_ns;
use compio::BufResult;
use compio::driver::{Key, OpCode, Proactor, PushEntry};
use std::cell::{Cell, RefCell};
use std::future::Future;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// The I/O driver of one shard.
pub(crate) struct Driver {
    proactor: RefCell<Proactor>,
    waker: Waker,
    /// Number of operations that the kernel may still be working on.
    flying: Rc<Cell<usize>>,
    /// Upper bound of the entries that were added to the submission queue since it was last
    /// submitted to the kernel.
    queued: Cell<u32>,
    polled_ns: Cell<u64>,
    /// Number of system calls that may still bypass the driver before the shard sleeps again.
    bypasses_left: Cell<u32>,
    pub(crate) report: BackendReport,
}

impl Driver {
    pub(crate) fn new(proactor: Proactor, report: BackendReport) -> Rc<Driver> {
        let waker = proactor.waker();
        Rc::new(Driver {
            waker,
            proactor: RefCell::new(proactor),
            flying: Rc::default(),
            queued: Cell::new(0),
            polled_ns: Cell::new(0),
            bypasses_left: Cell::new(BYPASSES_MAX),
            report,
        })
    }

    /// Returns true if reads, writes and flushes of files use io_uring. If false, they run on the
    /// thread pool and sockets must be non-blocking.
    pub(crate) fn is_uring(&self) -> bool {
        self.report.rung.is_uring()
    }

    /// Returns a waker that ends [`Driver::poll`] from any thread.
    pub(crate) fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Submits the queued operations, waits for at most `timeout` (`None`: until an event arrives),
    /// and wakes the tasks whose operations have completed.
    pub(crate) fn poll(&self, timeout: Option<Duration>) {
        self.queued.set(0);
        if timeout == Some(Duration::ZERO) {
            // compio would wait for one completion until a deadline that has already passed, and
            // the kernel then yields the CPU. A driver that has been woken does not wait at all.
            // Waking a driver that is awake needs no system call.
            self.waker.wake_by_ref();
        } else {
            self.bypasses_left.set(BYPASSES_MAX);
        }
        // Wakers are called while the proactor is borrowed. This is safe because they only add
        // tasks to queues.
        match self.proactor.borrow_mut().poll(timeout) {
            Ok(()) => {}
            Err(error) if matches!(error.kind(), io::ErrorKind::TimedOut | io::ErrorKind::Interrupted) => {}
            Err(error) => panic!("the I/O driver failed: {error}"),
        }
    }

    /// Submits the queued operations, and polls for completions every [`POLL_PERIOD_NS`]. Used by a
    /// shard that has other work. Each poll is a system call, which costs as much as several calls
    /// to another shard.
    pub(crate) fn poll_if_due(&self, now_ns: u64) {
        if self.queued.get() > 0 || now_ns - self.polled_ns.get() >= POLL_PERIOD_NS {
            self.polled_ns.set(now_ns);
            self.poll(Some(Duration::ZERO));
        }
    }

    /// Returns whether the caller should make its own non-blocking system call instead of an
    /// operation. For a few operations this is cheaper, because the shard needs no further turn for
    /// their completions. Many operations are cheaper together. With epoll, the driver tries such a
    /// call by itself.
    pub(crate) fn take_bypass(&self) -> bool {
        let left = self.bypasses_left.get();
        self.bypasses_left.set(left.saturating_sub(1));
        left > 0 && self.is_uring()
    }

    /// Ensures that the submission queue has space for one more entry. compio makes space for an
    /// operation by itself, but it drops a cancellation if the queue is full. The operation would
    /// then hold its file or socket forever.
    fn make_space(&self) {
        self.queued.set(self.queued.get() + 1);
        if self.queued.get() >= self.report.entries {
            self.queued.set(1);
            // `flush` returns true if the driver was woken in the meantime. This wake-up must not
            // be lost before the shard sleeps.
            if self.proactor.borrow_mut().flush() {
                self.waker.wake_by_ref();
            }
        }
    }

    /// Wraps the `handle` that an operation uses. The operation counts as in progress until the
    /// returned value is dropped.
    pub(crate) fn hold<H>(&self, handle: H) -> HeldDescriptor<H> {
        self.flying.set(self.flying.get() + 1);
        HeldDescriptor { handle, flying: self.flying.clone() }
    }

    /// Waits until the kernel has finished all operations. The kernel continues to work for a while
    /// after an io_uring instance is closed, and would read from and write to buffers that have
    /// since been reused.
    ///
    /// If operations are still unfinished after [`LANDING_MAX`] (for example because a disk hangs),
    /// the driver is leaked so that their buffers are never freed.
    pub(crate) fn land(self: &Rc<Self>) {
        let begun = monotonic_ns();
        while self.flying.get() > 0 {
            if Duration::from_nanos(monotonic_ns() - begun) > LANDING_MAX {
                tracing::error!(
                    operations = self.flying.get(),
                    "the kernel has not finished these operations; their buffers are never freed"
                );
                std::mem::forget(self.clone());
                return;
            }
            self.poll(Some(Duration::from_millis(1)));
        }
    }

    /// Returns the future of `operation`. The operation is submitted when the future is first
    /// polled.
    pub(crate) fn submit<T: OpCode + 'static>(self: &Rc<Self>, operation: T) -> Submit<T> {
        Submit { driver: self.clone(), state: OperationState::Idle(operation) }
    }
}

/// How long a completion may wait until a busy shard polls for it.
const POLL_PERIOD_NS: u64 = 10_000;
/// Number of system calls that may bypass the driver between two sleeps.
const BYPASSES_MAX: u32 = 4;
/// How long a shard that shuts down waits for the kernel.
const LANDING_MAX: Duration = Duration::from_secs(10);

/// A file or socket that is in use by an operation.
pub(crate) struct HeldDescriptor<H> {
    handle: H,
    flying: Rc<Cell<usize>>,
}

impl<H: AsFd> AsFd for HeldDescriptor<H> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.handle.as_fd()
    }
}

impl<H> Drop for HeldDescriptor<H> {
    fn drop(&mut self) {
        self.flying.set(self.flying.get() - 1);
    }
}

/// The future of one operation. If it is dropped before completion, the operation is cancelled if
/// the kernel can still do so.
pub(crate) struct Submit<T: OpCode> {
    driver: Rc<Driver>,
    state: OperationState<T>,
}

enum OperationState<T> {
    Idle(T),
    Flying(Key<T>),
    Done,
}

impl<T: OpCode> Unpin for Submit<T> {}

impl<T: OpCode + 'static> Future for Submit<T> {
    type Output = BufResult<usize, T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = &mut *self;
        if matches!(this.state, OperationState::Idle(_)) {
            this.driver.make_space();
        }
        let mut proactor = this.driver.proactor.borrow_mut();
        let entry = match std::mem::replace(&mut this.state, OperationState::Done) {
            OperationState::Idle(operation) => proactor.push(operation),
            OperationState::Flying(key) => proactor.pop(key),
            OperationState::Done => panic!("polled after it was done"),
        };
        match entry {
            PushEntry::Ready(result) => Poll::Ready(result),
            PushEntry::Pending(key) => {
                proactor.update_waker(&key, context.waker());
                this.state = OperationState::Flying(key);
                Poll::Pending
            }
        }
    }
}

impl<T: OpCode> Drop for Submit<T> {
    fn drop(&mut self) {
        if let OperationState::Flying(key) = std::mem::replace(&mut self.state, OperationState::Done) {
            self.driver.make_space();
            let done = self.driver.proactor.borrow_mut().cancel(key);
            // The operation's buffers are dropped after the proactor's borrow has ended.
            drop(done);
        }
    }
}
