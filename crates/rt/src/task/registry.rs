//! The list of a shard's unfinished tasks, with which the shard drops them at shutdown.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::Waker;

/// The wakers of all unfinished tasks of a shard.
#[derive(Default)]
pub(crate) struct Registry {
    slots: RefCell<Slots>,
}

#[derive(Default)]
struct Slots {
    wakers: Vec<Option<Waker>>,
    free: Vec<usize>,
    live: usize,
}

impl Registry {
    /// Adds a task, which stays registered until the entry is dropped. Also returns the place for
    /// [`Registry::fill`].
    pub(super) fn reserve(self: &Rc<Self>) -> (RegistryEntry, usize) {
        let mut slots = self.slots.borrow_mut();
        slots.live += 1;
        let place = slots.free.pop().unwrap_or_else(|| {
            slots.wakers.push(None);
            slots.wakers.len() - 1
        });
        (RegistryEntry { place, registry: self.clone() }, place)
    }

    /// Stores the waker of the task at `place`.
    pub(super) fn fill(&self, place: usize, waker: Waker) {
        self.slots.borrow_mut().wakers[place] = Some(waker);
    }

    /// Returns the number of unfinished tasks.
    pub(crate) fn live(&self) -> usize {
        self.slots.borrow().live
    }

    /// Returns the wakers of all unfinished tasks.
    pub(crate) fn wakers(&self) -> Vec<Waker> {
        self.slots.borrow().wakers.iter().flatten().cloned().collect()
    }
}

/// Removes the task from the registry when the task's future is dropped.
pub(super) struct RegistryEntry {
    place: usize,
    registry: Rc<Registry>,
}

impl Drop for RegistryEntry {
    fn drop(&mut self) {
        let waker = {
            let mut slots = self.registry.slots.borrow_mut();
            slots.live -= 1;
            slots.free.push(self.place);
            slots.wakers[self.place].take()
        };
        drop(waker);
    }
}
