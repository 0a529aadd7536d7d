//! Divides the memory of the listeners, and grants it to bodies and responses.
//!
//! Invariants:
//! - An amount that exceeds a whole budget is granted only while it is alone.
//! - One grant at a time may grow beyond its budget, so that growing grants never wait for each
//!   other forever.

use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_kafka::listener::HttpListener;
use ailurus_rt as rt;
use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::RestError;

/// Amounts up to this size need no grant. The number of connections bounds their memory.
const SMALL_BYTES: usize = 8 << 10;
/// The memory that is planned for a connection: its buffers, and a small body or response.
const CONNECTION_BYTES: usize = 32 << 10;
/// The memory that is planned for a consumer instance or a member of a share group.
const INSTANCE_BYTES: usize = 16 << 10;
/// The connections of each listener and the instances that even the smallest broker allows.
const COUNT_MIN: usize = 8;
/// The connections may take the open files of the process divided by this number.
const FILES_PART: usize = 8;

/// The longest wait for memory.
pub(crate) const MEMORY_WAIT_MAX: Duration = Duration::from_secs(10);
/// The interval at which a task of a shard looks for free memory.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// The limits that follow from the memory of the listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestLimits {
    /// The number of connections of each listener.
    pub connections_max: usize,
    pub(crate) instances_max: usize,
    body_bytes: usize,
    response_bytes: usize,
    listeners: usize,
}

impl RestLimits {
    /// Divides `bytes` for this number of `listeners`. The process may open `files_max` files.
    pub fn new(bytes: u64, listeners: usize, files_max: usize) -> Self {
        let eighth = (bytes / 8) as usize;
        let connections = (2 * eighth / CONNECTION_BYTES).min(files_max / FILES_PART);
        RestLimits {
            connections_max: (connections / listeners.max(1)).max(COUNT_MIN),
            body_bytes: 3 * eighth,
            response_bytes: 2 * eighth,
            instances_max: (eighth / INSTANCE_BYTES).max(COUNT_MIN),
            listeners,
        }
    }

    /// Returns the budgets of a listener for bodies and for responses. Each listener has its own,
    /// so that the load of the proxy cannot stall the registry.
    pub(crate) fn budgets(&self, listener: HttpListener) -> [ByteBudget; 2] {
        let quarters = match listener {
            _ if self.listeners == 1 => 4,
            HttpListener::Proxy => 4 - (self.listeners - 1),
            _ => 1,
        };
        [self.body_bytes, self.response_bytes].map(|bytes| ByteBudget::new(bytes / 4 * quarters))
    }
}

/// Bytes that requests share. Any thread may use it.
#[derive(Clone)]
pub(crate) struct ByteBudget {
    free: Arc<Semaphore>,
    /// Has one permit: the right to grow without waiting.
    overdraft: Arc<Semaphore>,
    bytes: usize,
}

/// A part of a [`ByteBudget`], which returns when it is dropped.
#[derive(Default)]
pub(crate) struct ByteGrant {
    held: Option<OwnedSemaphorePermit>,
    overdraft: Option<OwnedSemaphorePermit>,
}

impl ByteBudget {
    fn new(bytes: usize) -> Self {
        let bytes = bytes.clamp(SMALL_BYTES, u32::MAX as usize);
        ByteBudget { free: Arc::new(Semaphore::new(bytes)), overdraft: Arc::new(Semaphore::new(1)), bytes }
    }

    /// Returns whether more than half of the budget is in use.
    pub(crate) fn is_scarce(&self) -> bool {
        self.free.available_permits() < self.bytes / 2
    }

    /// Takes `bytes` without waiting.
    pub(crate) fn try_take(&self, bytes: usize) -> Result<ByteGrant, RestError> {
        if bytes <= SMALL_BYTES {
            return Ok(ByteGrant::default());
        }
        let taken = self.free.clone().try_acquire_many_owned(bytes.min(self.bytes) as u32);
        let refusal = |_| RestError::unavailable("other responses use the memory for HTTP; try again");
        taken.map(|permit| ByteGrant { held: Some(permit), overdraft: None }).map_err(refusal)
    }

    /// Takes `bytes` on a shard, and waits for them for a while.
    pub(crate) async fn take_soon(&self, bytes: usize) -> Result<ByteGrant, RestError> {
        let began = rt::now();
        loop {
            match self.try_take(bytes) {
                Err(_) if began.elapsed() < MEMORY_WAIT_MAX => rt::sleep(RETRY_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    /// Makes `grant` cover `bytes` without waiting. After a failure, it covers nothing.
    pub(crate) fn try_grow(&self, grant: &mut ByteGrant, bytes: usize) -> Result<(), RestError> {
        if bytes > grant.bytes() {
            *grant = ByteGrant::default();
            *grant = self.try_take(bytes)?;
        }
        Ok(())
    }

    /// Waits until `grant` covers `bytes`.
    pub(crate) async fn grow(&self, grant: &mut ByteGrant, bytes: usize) {
        let missing = bytes.min(self.bytes).saturating_sub(grant.bytes());
        if bytes <= SMALL_BYTES || missing == 0 || grant.overdraft.is_some() {
            return;
        }
        let more = async { self.free.clone().acquire_many_owned(missing as u32).await.expect("it is never closed") };
        let Some(held) = &mut grant.held else {
            grant.held = Some(more.await);
            return;
        };
        let overdraw = async { grant.overdraft = self.overdraft.clone().acquire_owned().await.ok() };
        if let Some(more) = race(more, overdraw).await {
            held.merge(more);
        }
    }
}

impl ByteGrant {
    fn bytes(&self) -> usize {
        self.held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits)
    }

    /// Returns a buffer with `bytes` that holds up to `kept_bytes` of this grant until its drop.
    pub(crate) fn attach(self, bytes: Bytes, kept_bytes: usize) -> Bytes {
        let kept_bytes = kept_bytes.min(self.bytes());
        match self.held.filter(|_| kept_bytes > SMALL_BYTES).and_then(|mut held| held.split(kept_bytes)) {
            None => bytes,
            held => Bytes::from_owner(GrantedBytes { bytes, _grant: ByteGrant { held, overdraft: self.overdraft } }),
        }
    }

    /// Returns a finished response, which keeps the part of this grant that it needs.
    pub(crate) fn cover(self, mut text: Vec<u8>) -> Bytes {
        text.shrink_to_fit();
        let length = text.len();
        self.attach(text.into(), length)
    }
}

struct GrantedBytes {
    bytes: Bytes,
    _grant: ByteGrant,
}

impl AsRef<[u8]> for GrantedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_keeps_its_memory_until_it_is_dropped() {
        let budget = ByteBudget::new(100_000);
        let response = budget.try_take(usize::MAX).unwrap().cover(vec![0; 60_000]);
        assert!(budget.try_take(40_000).is_ok() && budget.try_take(40_001).is_err());
        let rest = budget.try_take(40_000).unwrap();
        assert!(budget.try_take(SMALL_BYTES).is_ok());
        drop((response, rest));
        assert!(budget.try_take(100_000).is_ok());
    }

    #[test]
    fn one_of_the_grants_that_fill_a_budget_may_grow() {
        let budget = ByteBudget::new(100_000);
        let grows = |grant: &mut ByteGrant| {
            let context = &mut std::task::Context::from_waker(std::task::Waker::noop());
            std::pin::pin!(budget.grow(grant, 80_000)).poll(context).is_ready()
        };
        let [mut one, mut other] = [50_000; 2].map(|bytes| budget.try_take(bytes).unwrap());
        assert!(grows(&mut one) && !grows(&mut other) && !grows(&mut ByteGrant::default()));
        drop(one);
        assert!(grows(&mut other));
    }

    #[test]
    fn the_limits_follow_the_memory_and_the_files() {
        let limits = RestLimits::new(32 << 20, 2, 1 << 20);
        assert_eq!((limits.connections_max, limits.instances_max, limits.body_bytes), (128, 256, 12 << 20));
        assert_eq!(limits.budgets(HttpListener::Registry).map(|budget| budget.bytes), [3 << 20, 2 << 20]);
        assert_eq!(RestLimits::new(32 << 20, 1, 1024).connections_max, 128);
        assert_eq!(RestLimits::new(0, 2, 1024).connections_max, COUNT_MIN);
    }
}
