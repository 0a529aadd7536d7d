//! The clocks and timers: a monotonic clock for durations, and a wall clock for timestamps in
//! records.
//!
//! Invariants: [`now`] never decreases. A sleep never ends early. Timers with the same deadline
//! fire in the order in which they were set. A dropped [`Sleep`] removes its timer.

pub(crate) mod kernel;
pub(crate) mod timers;

#[cfg(feature = "sim")]
use crate::reactor::shard::Machine;
use crate::reactor::shard::Shard;
use kernel::{monotonic_ns, wall_ms};
use std::future::Future;
use std::marker::PhantomData;
use std::num::NonZeroU64;
use std::ops::{Add, Sub};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

/// A point in time of the monotonic clock, in nanoseconds since an unspecified moment before the
/// runtime started.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Instant(u64);

impl Instant {
    /// The start of the clock. Used in tests of pure code that run outside a shard.
    pub const ZERO: Instant = Instant(0);

    /// Returns the nanoseconds since the start of the clock.
    pub fn as_nanos(self) -> u64 {
        self.0
    }

    /// Creates an instant from the result of [`Instant::as_nanos`].
    pub fn from_nanos(nanos: u64) -> Self {
        Instant(nanos)
    }

    /// Returns the time that has passed since this instant, or zero if the instant is in the
    /// future.
    pub fn elapsed(self) -> Duration {
        now() - self
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    /// Saturates at the largest instant (584 years).
    fn add(self, duration: Duration) -> Instant {
        Instant(self.0.saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl Sub for Instant {
    type Output = Duration;

    /// Returns zero if `earlier` is later than `self`.
    fn sub(self, earlier: Instant) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// Returns the current time of the monotonic clock. Outside a shard, this is the clock of the
/// process.
pub fn now() -> Instant {
    Instant(Shard::try_with(|shard| shard.now_ns()).unwrap_or_else(monotonic_ns))
}

/// Returns the wall clock time in milliseconds since 1970. The wall clock may jump, so use it only
/// for timestamps. Outside a shard, this is the clock of the process.
pub fn unix_ms() -> i64 {
    Shard::try_with(|shard| match &shard.machine {
        #[cfg(feature = "sim")]
        Machine::Sim(machine) => machine.unix_ms(),
        _ => wall_ms(),
    })
    .unwrap_or_else(wall_ms)
}

/// A future that completes at its deadline, never earlier. Dropping it is cheap.
#[must_use = "a sleep does nothing until it is awaited"]
pub struct Sleep {
    deadline: Instant,
    ticket: Option<NonZeroU64>,
    is_lazy: bool,
    _on_its_shard: PhantomData<*const ()>,
}

impl Sleep {
    /// Returns the deadline.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        Shard::with(|shard| {
            if shard.now_ns() >= self.deadline.0 {
                return Poll::Ready(());
            }
            let mut timers = shard.timers.borrow_mut();
            let ticket = *self.ticket.get_or_insert_with(|| timers.ticket());
            timers.set(self.deadline.0, self.is_lazy, ticket, context.waker().clone());
            #[cfg(feature = "sim")]
            if let Machine::Sim(machine) = &shard.machine {
                machine.arm_timer(shard.id, timers::latest_ns(self.deadline.0, self.is_lazy));
            }
            Poll::Pending
        })
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            let waker =
                Shard::try_with(|shard| shard.timers.borrow_mut().remove(self.deadline.0, self.is_lazy, ticket));
            drop(waker);
        }
    }
}

/// Sleeps for `duration`.
pub fn sleep(duration: Duration) -> Sleep {
    sleep_until(now() + duration)
}

/// Sleeps until `deadline`.
pub(crate) fn sleep_until(deadline: Instant) -> Sleep {
    Sleep { deadline, ticket: None, is_lazy: false, _on_its_shard: PhantomData }
}

/// Sleeps for `duration`, rounded up to a multiple of 10 ms on the clock. Thousands of idle
/// timeouts then wake the shard together instead of one by one.
pub fn sleep_coarse(duration: Duration) -> Sleep {
    const GRID_NS: u64 = 10_000_000;
    let exact = (now() + duration).0;
    sleep_until(Instant(exact.div_ceil(GRID_NS).saturating_mul(GRID_NS)))
}

/// Sleeps for `duration`, and then until the shard is awake for another reason, but for at most
/// [`crate::LAZY_DELAY_MAX`] longer. The periodic tasks of an idle shard then share its wake-ups.
pub fn sleep_lazily(duration: Duration) -> Sleep {
    Sleep { deadline: now() + duration, ticket: None, is_lazy: true, _on_its_shard: PhantomData }
}

/// The error of [`timeout`]: the time limit passed before the future was ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the time is over")]
pub struct Elapsed;

/// Runs `future` for at most `duration`, then drops it. Do not use this for a read from a
/// connection: a read that is dropped midway may already have consumed bytes. Use [`crate::Closer`]
/// instead.
pub async fn timeout<F: Future>(duration: Duration, future: F) -> Result<F::Output, Elapsed> {
    let mut future = pin!(future);
    let mut sleep = pin!(sleep(duration));
    std::future::poll_fn(|context| poll_until(future.as_mut(), sleep.as_mut(), context)).await
}

/// Like [`timeout`], until `deadline`. The clock is not read if `future` is ready at once.
pub async fn timeout_at<F: Future>(deadline: Instant, future: F) -> Result<F::Output, Elapsed> {
    let mut future = pin!(future);
    let mut sleep = pin!(sleep_until(deadline));
    std::future::poll_fn(|context| poll_until(future.as_mut(), sleep.as_mut(), context)).await
}

/// Like [`timeout`], with the timer of [`sleep_lazily`].
pub async fn timeout_lazily<F: Future>(duration: Duration, future: F) -> Result<F::Output, Elapsed> {
    let mut future = pin!(future);
    let mut sleep = pin!(sleep_lazily(duration));
    std::future::poll_fn(|context| poll_until(future.as_mut(), sleep.as_mut(), context)).await
}

#[inline]
fn poll_until<F: Future>(
    future: Pin<&mut F>,
    sleep: Pin<&mut Sleep>,
    context: &mut Context<'_>,
) -> Poll<Result<F::Output, Elapsed>> {
    if let Poll::Ready(output) = future.poll(context) {
        return Poll::Ready(Ok(output));
    }
    sleep.poll(context).map(|()| Err(Elapsed))
}
