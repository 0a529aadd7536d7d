//! The memory of uploads, which a shard's cache borrows while they do not need it.
//!
//! The rate of a reader is its bytes in flight divided by the store's latency, so it grows with
//! the memory of the cache.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

/// Time for which memory is not lent after a claim has ended. A series of uploads therefore waits
/// for readers only once.
const WITHHELD_TIME: Duration = Duration::from_secs(2);

/// Memory that a cache may use unless its owner claims it.
pub(crate) struct MemoryLoan {
    bytes: u64,
    claimed: Cell<u64>,
    /// The most bytes that were claimed recently, and until when they are not lent.
    withheld: Cell<(u64, Instant)>,
}

/// A part of the memory that a cache may borrow. It is not lent while this value exists.
pub struct LoanClaim {
    loan: Rc<MemoryLoan>,
    bytes: u64,
}

impl MemoryLoan {
    pub(crate) fn new(bytes: u64) -> Rc<MemoryLoan> {
        Rc::new(MemoryLoan { bytes, claimed: Cell::new(0), withheld: Cell::new((0, Instant::ZERO)) })
    }

    /// Returns the bytes that the cache may use.
    pub(crate) fn available(&self) -> u64 {
        self.bytes - self.claimed.get().max(self.withheld_bytes())
    }

    /// Stops lending `bytes`. The cache may still hold them.
    pub(crate) fn claim(self: &Rc<Self>, bytes: u64) -> LoanClaim {
        self.claimed.update(|claimed| claimed + bytes);
        assert!(self.claimed.get() <= self.bytes, "more memory is claimed than was lent");
        LoanClaim { loan: self.clone(), bytes }
    }

    fn withheld_bytes(&self) -> u64 {
        let (bytes, until) = self.withheld.get();
        if rt::now() < until { bytes } else { 0 }
    }
}

impl Drop for LoanClaim {
    fn drop(&mut self) {
        let claimed = self.loan.claimed.get();
        if claimed >= self.loan.withheld_bytes() {
            self.loan.withheld.set((claimed, rt::now() + WITHHELD_TIME));
        }
        self.loan.claimed.set(claimed - self.bytes);
    }
}
