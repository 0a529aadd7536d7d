//! Limits the memory of fetch responses.
//!
//! A source returns the first batch of a response whatever its size (KIP-74), so the size that a
//! fetch requests is no limit. Each shard has one permit for a large response. Until a fetcher has
//! it, such a response stays in the source and in the socket.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_client::Client;
use ailurus_rt::{self as rt, Instant};

/// A response is large if it exceeds the requested bytes by more than this. A batch within the
/// default of `max.message.bytes` never makes it large.
pub(crate) const EXCESS_BYTES_MAX: usize = (1 << 20) + (64 << 10);
/// The bytes of a response beside its records, for each partition.
const PARTITION_OVERHEAD: usize = 512;

/// Admits the responses of one client, which makes one request at a time.
pub(super) struct ResponseAdmission {
    shard_permit: Rc<Semaphore>,
    permit: RefCell<Option<Units>>,
    /// The largest response that needs no permit, in bytes.
    ordinary_bytes: Cell<usize>,
    announced_bytes: Cell<usize>,
    /// When the fetch began, or its wait for the permit ended. `None` during that wait.
    timed_from: Cell<Option<Instant>>,
}

impl ResponseAdmission {
    pub(super) fn attach(client: &Client, shard_permit: Rc<Semaphore>) -> Rc<Self> {
        let admission = Rc::new(ResponseAdmission {
            shard_permit,
            permit: RefCell::default(),
            ordinary_bytes: Cell::new(EXCESS_BYTES_MAX),
            announced_bytes: Cell::new(0),
            timed_from: Cell::new(Some(Instant::ZERO)),
        });
        let attached = admission.clone();
        client.admit_responses(Rc::new(move |bytes| Box::pin(attached.clone().admit(bytes))));
        admission
    }

    async fn admit(self: Rc<Self>, bytes: usize) {
        self.announced_bytes.set(bytes);
        if bytes > self.ordinary_bytes.get() && !self.has_permit() {
            self.timed_from.set(None);
            self.permit.replace(Some(self.shard_permit.acquire(1).await));
            self.timed_from.set(Some(rt::now()));
        }
    }

    /// Prepares for the response to a fetch of `requested_bytes` from `partitions` partitions.
    pub(super) fn expect(&self, requested_bytes: usize, partitions: usize) {
        self.ordinary_bytes.set(requested_bytes + EXCESS_BYTES_MAX + partitions * PARTITION_OVERHEAD);
        self.announced_bytes.set(0);
        self.timed_from.set(Some(rt::now()));
    }

    /// Returns the time that the fetch has taken, counted from its admission if it needed one.
    pub(super) fn elapsed(&self) -> Duration {
        self.timed_from.get().map_or(Duration::ZERO, |from| from.elapsed())
    }

    /// Returns the result of `call`, or `None` if [`Self::elapsed`] reaches `time_max` first.
    pub(super) async fn within<T>(&self, time_max: Duration, call: impl Future<Output = T>) -> Option<T> {
        let mut call = pin!(call);
        while self.elapsed() < time_max {
            if let Ok(outcome) = rt::timeout(time_max.saturating_sub(self.elapsed()), call.as_mut()).await {
                return Some(outcome);
            }
        }
        None
    }

    /// Returns the size in bytes of the last response that has begun to arrive during the fetch.
    pub(super) fn announced_bytes(&self) -> usize {
        self.announced_bytes.get()
    }

    pub(super) fn has_permit(&self) -> bool {
        self.permit.borrow().is_some()
    }

    /// Returns the permit to the shard. The caller has dropped the response.
    pub(super) fn release(&self) {
        self.permit.take();
    }
}
