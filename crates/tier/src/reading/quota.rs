//! One shard's share of a byte rate for the store.
//!
//! A transfer may begin while the shard has credit, and may leave a debt. So a transfer of any size
//! gets its turn, and the next one waits until later grants have paid for it.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore};

/// The bytes that a shard may transfer. There is no limit at first.
pub struct ByteQuota {
    /// `None` while there is no limit. A debt is negative.
    credit: Cell<Option<i64>>,
    granted: Notify,
    /// Held by the first transfer that waits, so that transfers begin in order.
    turn: Rc<Semaphore>,
}

impl Default for ByteQuota {
    fn default() -> ByteQuota {
        ByteQuota { credit: Cell::new(None), granted: Notify::new(), turn: Semaphore::new(1) }
    }
}

impl ByteQuota {
    /// Waits until the shard has credit, and charges `bytes`.
    pub async fn take(&self, bytes: u64) {
        if self.credit.get().is_some() {
            let _turn = self.turn.acquire(1).await;
            self.granted.until(|| self.credit.get().is_none_or(|credit| credit > 0).then_some(())).await;
            self.credit.update(|credit| credit.map(|credit| credit.saturating_sub_unsigned(bytes)));
        }
    }

    /// Returns whether a transfer would have to wait.
    pub fn is_exhausted(&self) -> bool {
        self.credit.get().is_some_and(|credit| credit <= 0)
    }

    /// Returns whether there is a limit.
    pub(crate) fn is_limited(&self) -> bool {
        self.credit.get().is_some()
    }

    /// Sets whether there is a limit. A new limit begins without credit.
    pub fn set_limited(&self, is_limited: bool) {
        self.credit.update(|credit| is_limited.then(|| credit.unwrap_or(0)));
        self.granted.notify_all();
    }

    /// Adds `bytes` to the credit, if there is a limit.
    pub fn grant(&self, bytes: u64) {
        self.credit.update(|credit| credit.map(|credit| credit.saturating_add_unsigned(bytes)));
        self.granted.notify_all();
    }
}
