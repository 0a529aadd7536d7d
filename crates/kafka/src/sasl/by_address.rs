//! A limit for each address, so that one stranger cannot fill a queue that all clients share.

use std::cell::RefCell;
use std::net::IpAddr;
use std::rc::{Rc, Weak};

use ailurus_base::HashMap;
use ailurus_base::sync::{Semaphore, Units};

/// A semaphore for each address that holds units or waits for them.
pub(super) struct AddressSemaphores {
    units_max: u64,
    semaphores: RefCell<HashMap<IpAddr, Weak<Semaphore>>>,
}

impl AddressSemaphores {
    pub(super) fn new(units_max: u64) -> Self {
        AddressSemaphores { units_max, semaphores: RefCell::default() }
    }

    /// Waits for `units` of an address, or for all of its units if it has fewer.
    pub(super) async fn acquire(&self, address: IpAddr, units: u64) -> Units {
        self.of(address).acquire(units.min(self.units_max)).await
    }

    fn of(&self, address: IpAddr) -> Rc<Semaphore> {
        let mut semaphores = self.semaphores.borrow_mut();
        if let Some(semaphore) = semaphores.get(&address).and_then(Weak::upgrade) {
            return semaphore;
        }
        if semaphores.len() == semaphores.capacity() {
            semaphores.retain(|_, semaphore| semaphore.strong_count() > 0);
        }
        let semaphore = Semaphore::new(self.units_max);
        semaphores.insert(address, Rc::downgrade(&semaphore));
        semaphore
    }
}
