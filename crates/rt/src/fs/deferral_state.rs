//! The state on a shard by which deferring work gives way to commits. Times are in nanoseconds.

use ailurus_base::sync::{Notify, Semaphore, Units};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// Maximum size of a rationed read, in bytes.
pub(crate) const RATIONED_PIECE_BYTES: usize = 128 << 10;
/// Time after an operation of a commit during which producers count as active.
pub(super) const ACTIVE_TIME: Duration = Duration::from_secs(1);
/// The longest pause.
pub(super) const CREDIT_MAX: Duration = Duration::from_millis(20);
/// Time for which work may pause per unit of time without a pause.
const PAUSE_PER_RUN: u32 = 3;
/// Time without rationed reads per unit of time that such a read has taken.
const REST_PER_READ: u64 = 3;
/// The longest rest. It keeps one stalled read from stopping all searches for much longer.
const REST_MAX_NS: u64 = 100_000_000;

/// The commits of a shard, as far as deferring work needs to know them.
pub(crate) struct Deferral {
    /// If the running code is deferring work, the time at which its task was polled after its
    /// latest wake-up. A pause may lie between that time and the present.
    pub(super) woken_ns: Cell<Option<u64>>,
    /// Number of operations of commits at the disk.
    operations: Cell<u32>,
    /// The beginning of the latest of these operations.
    latest_ns: Cell<Option<u64>>,
    quiet: Notify,
    /// Number of tasks that are pausing.
    pauses: Cell<u32>,
    /// The time for which work could still pause at `accounted_ns`.
    credit: Cell<Duration>,
    accounted_ns: Cell<u64>,
    /// The time from which the next rationed read may begin.
    rested_ns: Cell<u64>,
    /// Held during a rationed read.
    read: Rc<Semaphore>,
}

impl Deferral {
    pub(crate) fn new() -> Self {
        let (woken_ns, operations, latest_ns, quiet, pauses, credit, accounted_ns, rested_ns) = Default::default();
        Deferral {
            woken_ns,
            operations,
            latest_ns,
            quiet,
            pauses,
            credit,
            accounted_ns,
            rested_ns,
            read: Semaphore::new(1),
        }
    }

    /// Counts an operation of a commit until the result is dropped.
    pub(crate) fn begin_operation(&self, now_ns: u64) -> CommitOperation<'_> {
        self.operations.update(|count| count + 1);
        self.latest_ns.set(Some(now_ns));
        CommitOperation(self)
    }

    /// Returns whether producers count as active.
    pub(super) fn has_producers(&self, now_ns: u64) -> bool {
        self.latest_ns
            .get()
            .is_some_and(|latest_ns| Duration::from_nanos(now_ns.saturating_sub(latest_ns)) < ACTIVE_TIME)
    }

    /// Waits until no other rationed read is at the disk.
    pub(super) fn read_turn(&self) -> impl Future<Output = Units> + use<> {
        self.read.acquire(1)
    }

    /// Returns the time until the next rationed read may begin, unless it may begin at once.
    pub(super) fn rest_left(&self, now_ns: u64) -> Option<Duration> {
        (now_ns < self.rested_ns.get()).then(|| Duration::from_nanos(self.rested_ns.get() - now_ns))
    }

    /// Begins the rest after a rationed read. The read counts as ended at `woken_ns`, so a pause
    /// after that time counts towards the rest.
    pub(super) fn end_read(&self, begun_ns: u64) {
        let Some(ended_ns) = self.woken_ns.get() else { return };
        let rest_ns = ended_ns.saturating_sub(begun_ns) * REST_PER_READ;
        self.rested_ns.set(ended_ns + rest_ns.min(REST_MAX_NS));
    }

    /// Begins a pause if a commit is at the disk, and returns the longest time that it may take.
    pub(super) fn begin_pause(&self, now_ns: u64) -> Option<Duration> {
        (self.operations.get() > 0).then(|| {
            self.account(now_ns);
            self.pauses.update(|count| count + 1);
            self.credit.get()
        })
    }

    /// Waits until no commit is at the disk.
    pub(super) async fn until_quiet(&self) {
        self.quiet.until(|| (self.operations.get() == 0).then_some(())).await;
    }

    /// Charges a pause to the credit.
    pub(super) fn end_pause(&self, now_ns: u64) {
        self.account(now_ns);
        self.pauses.update(|count| count - 1);
    }

    /// Brings the credit up to date. It falls while any task pauses, and otherwise grows.
    fn account(&self, now_ns: u64) {
        let elapsed = Duration::from_nanos(now_ns.saturating_sub(self.accounted_ns.replace(now_ns)));
        self.credit.update(|credit| match self.pauses.get() {
            0 => (credit + elapsed * PAUSE_PER_RUN).min(CREDIT_MAX),
            _ => credit.saturating_sub(elapsed),
        });
    }
}

/// An operation of a commit that is at the disk.
pub(crate) struct CommitOperation<'a>(&'a Deferral);

impl Drop for CommitOperation<'_> {
    fn drop(&mut self) {
        self.0.operations.update(|count| count - 1);
        if self.0.operations.get() == 0 {
            self.0.quiet.notify_all();
        }
    }
}
