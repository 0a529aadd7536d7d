//! Notifies tasks that wait for any of several replicas, such as fetches.
//!
//! A fetch can wait for hundreds of replicas at once. It creates one [`Waiter`] and registers it
//! with each of them; the first replica with new records notifies it. Registration costs one entry
//! per replica. A notification costs nothing for the replicas that did not change.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::sync::Notify;
use ailurus_rt::Posted;

/// A task that waits for a change of any of several replicas. A notification that arrives while
/// the task does not wait is kept.
#[derive(Default)]
pub struct Waiter {
    is_notified: Cell<bool>,
    notify: Notify,
    posted: Cell<Option<Posted>>,
}

impl Waiter {
    /// Creates a waiter without a pending notification.
    pub fn new() -> Rc<Waiter> {
        Rc::default()
    }

    /// Notifies the waiting task. If it does not wait at the moment, the next call to
    /// [`Waiter::notified`] returns at once.
    pub fn notify(&self) {
        self.posted.set(None);
        self.is_notified.set(true);
        self.notify.notify_all();
    }

    /// Keeps a notice about the replicas posted until the next notification. The notice is then
    /// withdrawn in the same step as the change, and not only when the waiting task runs.
    pub fn post_until_notified(&self, posted: Posted) {
        self.posted.set(Some(posted));
    }

    /// Waits until [`Waiter::notify`] was called since this function last returned.
    pub async fn notified(&self) {
        self.notify.until(|| self.is_notified.replace(false).then_some(())).await;
    }
}

/// The waiters that are registered with one replica.
#[derive(Default)]
pub(crate) struct WaiterList {
    entries: RefCell<Vec<RegisteredWaiter>>,
}

/// A registered waiter with its position in the list. The position is shared with the registration,
/// so that a waiter can be removed in constant time: thousands may be registered with one
/// replica, and they are removed one by one after a notification.
struct RegisteredWaiter {
    waiter: Rc<Waiter>,
    place: Rc<Cell<usize>>,
}

/// The registration of a waiter with a replica. The waiter is removed when this is dropped.
pub struct WaiterRegistration {
    waiters: Rc<WaiterList>,
    place: Rc<Cell<usize>>,
}

impl WaiterList {
    /// Registers `waiter` with the replica.
    pub(crate) fn register(self: &Rc<Self>, waiter: &Rc<Waiter>) -> WaiterRegistration {
        let mut entries = self.entries.borrow_mut();
        let place = Rc::new(Cell::new(entries.len()));
        entries.push(RegisteredWaiter { waiter: waiter.clone(), place: place.clone() });
        WaiterRegistration { waiters: self.clone(), place }
    }

    /// Notifies all registered waiters.
    pub(crate) fn notify_all(&self) {
        for entry in self.entries.borrow().iter() {
            entry.waiter.notify();
        }
    }
}

impl Drop for WaiterRegistration {
    fn drop(&mut self) {
        let mut entries = self.waiters.entries.borrow_mut();
        entries.swap_remove(self.place.get());
        if let Some(moved) = entries.get(self.place.get()) {
            moved.place.set(self.place.get());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Waker};

    #[test]
    fn a_waiter_is_notified_once_for_many_replicas_and_removed_with_its_registrations() {
        let (waiter, one, two) = (Waiter::new(), Rc::new(WaiterList::default()), Rc::new(WaiterList::default()));
        let registrations = [one.register(&waiter), two.register(&waiter)];
        one.notify_all();
        two.notify_all();
        let mut context = Context::from_waker(Waker::noop());
        assert!(pin!(waiter.notified()).poll(&mut context).is_ready());
        assert!(pin!(waiter.notified()).poll(&mut context).is_pending());
        drop(registrations);
        assert_eq!((one.entries.borrow().len(), two.entries.borrow().len()), (0, 0));
    }

    #[test]
    fn registrations_can_be_dropped_in_any_order() {
        let waiters = Rc::new(WaiterList::default());
        let all: Vec<_> = (0..10).map(|_| Waiter::new()).collect();
        let mut registrations: Vec<_> = all.iter().map(|waiter| Some(waiters.register(waiter))).collect();
        for dropped in [3, 9, 0, 8, 4, 1] {
            registrations[dropped] = None;
            waiters.notify_all();
            for (waiter, registration) in all.iter().zip(&registrations) {
                assert_eq!(waiter.is_notified.take(), registration.is_some(), "after {dropped} was dropped");
            }
        }
        assert_eq!(waiters.entries.borrow().len(), 4);
    }
}
