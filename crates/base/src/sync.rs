//! Synchronization between tasks of the same shard.
//!
//! Invariants: waiting tasks are woken in the order in which they began to wait. No notification is
//! lost between the check of a condition and the wait for it, because both happen in the same poll.
//! Dropping a waiting future removes it from the queue.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

/// A queue of tasks that wait for a change. Check the condition, await `notified()`, and then check
/// the condition again, because a notification does not say what has changed.
#[derive(Default)]
pub struct Notify {
    waiters: RefCell<Waiters>,
}

#[derive(Default)]
struct Waiters {
    next_ticket: u64,
    queue: VecDeque<(u64, Option<Waker>)>,
}

impl Notify {
    /// Creates an empty queue.
    pub fn new() -> Self {
        Self::default()
    }

    /// Wakes all tasks that are waiting now.
    pub fn notify_all(&self) {
        if self.is_idle() {
            return;
        }
        let woken = std::mem::take(&mut self.waiters.borrow_mut().queue);
        for waker in woken.into_iter().filter_map(|(_, waker)| waker) {
            waker.wake();
        }
    }

    /// Returns true if no task is waiting.
    pub fn is_idle(&self) -> bool {
        self.waiters.borrow().queue.is_empty()
    }

    /// Returns a future that completes at the first `notify_all` after this call. It does not need
    /// to be polled before that.
    pub fn notified(&self) -> Notified<'_> {
        let mut waiters = self.waiters.borrow_mut();
        let ticket = waiters.next_ticket;
        waiters.next_ticket += 1;
        waiters.queue.push_back((ticket, None));
        Notified { notify: self, ticket }
    }

    /// Waits until `condition` returns a value. The condition is checked immediately and after
    /// every `notify_all` that happens outside the condition itself.
    pub async fn until<T>(&self, mut condition: impl FnMut() -> Option<T>) -> T {
        loop {
            if let Some(answer) = condition() {
                return answer;
            }
            self.notified().await;
        }
    }
}

/// The future returned by [`Notify::notified`].
pub struct Notified<'a> {
    notify: &'a Notify,
    ticket: u64,
}

impl Future for Notified<'_> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut waiters = self.notify.waiters.borrow_mut();
        match waiters.queue.binary_search_by_key(&self.ticket, |(ticket, _)| *ticket) {
            Ok(place) => {
                let waker = &mut waiters.queue[place].1;
                if !waker.as_ref().is_some_and(|waker| waker.will_wake(context.waker())) {
                    *waker = Some(context.waker().clone());
                }
                Poll::Pending
            }
            Err(_) => Poll::Ready(()),
        }
    }
}

impl Drop for Notified<'_> {
    fn drop(&mut self) {
        let mut waiters = self.notify.waiters.borrow_mut();
        if let Ok(place) = waiters.queue.binary_search_by_key(&self.ticket, |(ticket, _)| *ticket) {
            waiters.queue.remove(place);
        }
    }
}

/// A value that other tasks of the shard can watch, such as a high watermark.
#[derive(Default)]
pub struct Watch<T> {
    value: Cell<T>,
    changed: Notify,
}

impl<T: Copy + PartialEq> Watch<T> {
    /// Creates a watched value.
    pub fn new(value: T) -> Self {
        Watch { value: Cell::new(value), changed: Notify::new() }
    }

    /// Returns the current value.
    pub fn get(&self) -> T {
        self.value.get()
    }

    /// Sets the value. Wakes all watching tasks if the new value differs from the old one.
    pub fn set(&self, value: T) {
        if self.value.replace(value) != value {
            self.changed.notify_all();
        }
    }

    /// Waits until `wanted` returns true for the value, and returns the value.
    pub async fn until(&self, mut wanted: impl FnMut(T) -> bool) -> T {
        self.changed
            .until(|| {
                let value = self.get();
                wanted(value).then_some(value)
            })
            .await
    }

    /// Returns the queue that is notified of each change. For tasks that wait for several
    /// conditions.
    pub fn changed(&self) -> &Notify {
        &self.changed
    }
}

/// A channel that passes a single value from one task to another task of the same shard.
pub mod oneshot {
    use super::*;

    struct Slot<T> {
        value: Option<T>,
        waker: Option<Waker>,
        closed: bool,
    }

    /// The sending end. If it is dropped without a value, the receiver returns [`Dropped`].
    pub struct Sender<T>(Rc<RefCell<Slot<T>>>);

    /// The receiving end: a future of the value.
    pub struct Receiver<T>(Rc<RefCell<Slot<T>>>);

    /// The error of [`Receiver`]: the sender was dropped without a value.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct Dropped;

    /// Creates a channel.
    pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
        let slot = Rc::new(RefCell::new(Slot { value: None, waker: None, closed: false }));
        (Sender(slot.clone()), Receiver(slot))
    }

    impl<T> Sender<T> {
        /// Sends the value. Returns the value as an error if the receiver was dropped.
        pub fn send(self, value: T) -> Result<(), T> {
            if self.is_abandoned() {
                return Err(value);
            }
            self.0.borrow_mut().value = Some(value);
            Ok(())
        }

        /// Returns true if the receiver was dropped.
        fn is_abandoned(&self) -> bool {
            Rc::strong_count(&self.0) == 1
        }
    }

    impl<T> Drop for Sender<T> {
        fn drop(&mut self) {
            let waker = {
                let mut slot = self.0.borrow_mut();
                slot.closed = true;
                slot.waker.take()
            };
            if let Some(waker) = waker {
                waker.wake();
            }
        }
    }

    impl<T> Future for Receiver<T> {
        type Output = Result<T, Dropped>;

        fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
            let mut slot = self.0.borrow_mut();
            if let Some(value) = slot.value.take() {
                return Poll::Ready(Ok(value));
            }
            if slot.closed {
                return Poll::Ready(Err(Dropped));
            }
            slot.waker = Some(context.waker().clone());
            Poll::Pending
        }
    }
}

/// A semaphore that grants units strictly in the order of the requests.
///
/// Small requests never overtake a large request that is first in the queue, so no request starves.
pub struct Semaphore {
    state: RefCell<SemaphoreState>,
}

struct SemaphoreState {
    free: u64,
    next_ticket: u64,
    queue: VecDeque<SemaphoreWaiter>,
}

struct SemaphoreWaiter {
    ticket: u64,
    units: u64,
    granted: bool,
    waker: Option<Waker>,
}

impl Semaphore {
    /// Creates a semaphore with `units` free units.
    pub fn new(units: u64) -> Rc<Self> {
        Rc::new(Semaphore {
            state: RefCell::new(SemaphoreState { free: units, next_ticket: 0, queue: VecDeque::new() }),
        })
    }

    /// Returns the number of free units.
    pub fn free(&self) -> u64 {
        self.state.borrow().free
    }

    /// Returns the number of waiting requests.
    pub fn waiting(&self) -> usize {
        let state = self.state.borrow();
        state.queue.len() - state.granted()
    }

    /// Takes `units` immediately. Returns `None` if they are not free or if other requests are
    /// already waiting.
    pub fn try_acquire(self: &Rc<Self>, units: u64) -> Option<Units> {
        let mut state = self.state.borrow_mut();
        if state.free < units || state.queue.back().is_some_and(|waiter| !waiter.granted) {
            return None;
        }
        state.free -= units;
        Some(Units { semaphore: self.clone(), units })
    }

    /// Waits for `units`. Never completes if `units` exceeds the total number of units, so the
    /// caller must check this first.
    pub fn acquire(self: &Rc<Self>, units: u64) -> Acquire {
        let mut state = self.state.borrow_mut();
        let ticket = state.next_ticket;
        state.next_ticket += 1;
        state.queue.push_back(SemaphoreWaiter { ticket, units, granted: false, waker: None });
        state.grant();
        Acquire { semaphore: self.clone(), ticket: Some(ticket) }
    }

    fn put_back(&self, units: u64) {
        let mut state = self.state.borrow_mut();
        state.free += units;
        state.grant();
    }
}

impl SemaphoreState {
    /// Returns the number of waiters that have their units. They are the first ones in the queue.
    fn granted(&self) -> usize {
        self.queue.partition_point(|waiter| waiter.granted)
    }

    fn grant(&mut self) {
        for waiter in self.queue.range_mut(self.granted()..) {
            if self.free < waiter.units {
                break;
            }
            self.free -= waiter.units;
            waiter.granted = true;
            if let Some(waker) = waiter.waker.take() {
                waker.wake();
            }
        }
    }

    fn place(&self, ticket: u64) -> usize {
        self.queue
            .binary_search_by_key(&ticket, |waiter| waiter.ticket)
            .expect("a waiter stays queued until it is done")
    }
}

/// Units taken from a [`Semaphore`]. Dropping them returns them to the semaphore.
pub struct Units {
    semaphore: Rc<Semaphore>,
    units: u64,
}

impl Units {
    /// Returns the number of units.
    pub fn count(&self) -> u64 {
        self.units
    }

    /// Adds the units of `other` to these.
    ///
    /// # Panics
    /// Panics if `other` belongs to another semaphore.
    pub fn join(&mut self, mut other: Units) {
        assert!(Rc::ptr_eq(&self.semaphore, &other.semaphore), "joined units must belong to the same semaphore");
        self.units += std::mem::take(&mut other.units);
    }

    /// Moves `units` of these units into a separate value.
    ///
    /// # Panics
    /// Panics if there are fewer units.
    pub fn split(&mut self, units: u64) -> Units {
        self.units = self.units.checked_sub(units).expect("no more can be split off than is held");
        Units { semaphore: self.semaphore.clone(), units }
    }
}

impl Drop for Units {
    fn drop(&mut self) {
        self.semaphore.put_back(self.units);
    }
}

/// The future returned by [`Semaphore::acquire`].
pub struct Acquire {
    semaphore: Rc<Semaphore>,
    ticket: Option<u64>,
}

impl Future for Acquire {
    type Output = Units;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Units> {
        let ticket = self.ticket.expect("a completed future is not polled again");
        let mut state = self.semaphore.state.borrow_mut();
        let place = state.place(ticket);
        if !state.queue[place].granted {
            state.queue[place].waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        let units = state.queue.remove(place).expect("the waiter was found at this place").units;
        drop(state);
        self.ticket = None;
        Poll::Ready(Units { semaphore: self.semaphore.clone(), units })
    }
}

impl Drop for Acquire {
    fn drop(&mut self) {
        let Some(ticket) = self.ticket else { return };
        let mut state = self.semaphore.state.borrow_mut();
        let place = state.place(ticket);
        let waiter = state.queue.remove(place).expect("the waiter was found at this place");
        if waiter.granted {
            state.free += waiter.units;
        }
        state.grant();
    }
}

/// Returns the result of `work`, or `None` if `stop` completes first.
pub async fn race<T>(work: impl Future<Output = T>, stop: impl Future) -> Option<T> {
    let (mut work, mut stop) = (std::pin::pin!(work), std::pin::pin!(stop));
    std::future::poll_fn(|cx| match work.as_mut().poll(cx) {
        std::task::Poll::Ready(done) => std::task::Poll::Ready(Some(done)),
        std::task::Poll::Pending => stop.as_mut().poll(cx).map(|_| None),
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    fn poll<F: Future>(future: Pin<&mut F>) -> Poll<F::Output> {
        future.poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn a_notification_between_check_and_wait_is_not_lost() {
        let notify = Notify::new();
        let mut notified = pin!(notify.notified());
        notify.notify_all();
        assert!(poll(notified.as_mut()).is_ready());
    }

    #[test]
    fn a_dropped_waiter_leaves_the_queue() {
        let notify = Notify::new();
        drop(notify.notified());
        assert!(notify.is_idle());
    }

    #[test]
    fn a_watch_wakes_at_the_wanted_value() {
        let watch = Watch::new(1);
        let mut wait = pin!(watch.until(|value| value >= 3));
        assert!(poll(wait.as_mut()).is_pending());
        watch.set(2);
        assert!(poll(wait.as_mut()).is_pending());
        watch.set(3);
        assert_eq!(poll(wait.as_mut()), Poll::Ready(3));
    }

    #[test]
    fn a_oneshot_reports_a_dropped_sender() {
        let (sender, receiver) = oneshot::channel::<u8>();
        drop(sender);
        assert_eq!(poll(pin!(receiver)), Poll::Ready(Err(oneshot::Dropped)));
        let (sender, receiver) = oneshot::channel();
        assert_eq!(sender.send(7), Ok(()));
        assert_eq!(poll(pin!(receiver)), Poll::Ready(Ok(7)));
    }

    #[test]
    fn a_large_request_is_not_overtaken() {
        let semaphore = Semaphore::new(10);
        let held = semaphore.try_acquire(6).expect("free");
        let mut large = pin!(semaphore.acquire(8));
        assert!(poll(large.as_mut()).is_pending());
        assert!(semaphore.try_acquire(1).is_none());
        let mut small = pin!(semaphore.acquire(1));
        assert!(poll(small.as_mut()).is_pending());
        drop(held);
        assert!(poll(large.as_mut()).is_ready());
        assert!(poll(small.as_mut()).is_ready());
    }

    #[test]
    fn joined_units_are_returned_once() {
        let semaphore = Semaphore::new(10);
        let mut held = semaphore.try_acquire(3).expect("free");
        held.join(semaphore.try_acquire(4).expect("free"));
        assert_eq!((held.count(), semaphore.free()), (7, 3));
        drop(held);
        assert_eq!(semaphore.free(), 10);
    }

    #[test]
    fn a_cancelled_request_returns_its_permits() {
        let semaphore = Semaphore::new(4);
        let waiting = semaphore.acquire(4);
        assert_eq!(semaphore.free(), 0);
        drop(waiting);
        assert_eq!(semaphore.free(), 4);
    }
}
