//! Values that other threads may hold, but that are dropped on the shard that created them.

use crate::calls::crossing::Return;
use crate::calls::hub::Inbox;
use crate::memory::dma::go_home;
use crate::reactor::shard::Shard;
use std::mem::ManuallyDrop;
use std::sync::Arc;

/// A value that belongs to one shard (its home shard) and may be moved to any thread. The value
/// cannot be accessed. Wherever the `Foreign` is dropped, its `T` is dropped on the home shard.
pub struct Foreign<T: 'static> {
    value: ManuallyDrop<Box<T>>,
    home: Arc<Inbox>,
    /// Whether a sleeping home shard is woken to drop the value.
    wakes_home: bool,
}

// SAFETY: a `Foreign<T>` gives no access to its `T`. Its drop sends the box to the home shard,
// where `T` is dropped.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl<T> Send for Foreign<T> {}
// SAFETY: `&Foreign<T>` gives no access to its `T`.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl<T> Sync for Foreign<T> {}

impl<T> Foreign<T> {
    /// Wraps `value` and makes the current shard its home shard.
    ///
    /// # Panics
    /// Panics outside a shard.
    pub fn new(value: T) -> Self {
        let home = Shard::with(|shard| shard.inbox.clone());
        Foreign { value: ManuallyDrop::new(Box::new(value)), home, wakes_home: true }
    }

    /// Like [`Foreign::new`], for a value whose drop no task waits for. A home shard that sleeps
    /// drops the value only when something else wakes it, which saves a wake-up.
    ///
    /// # Panics
    /// Panics outside a shard.
    pub fn unawaited(value: T) -> Self {
        let mut foreign = Foreign::new(value);
        foreign.wakes_home = false;
        foreign
    }
}

impl<T> Drop for Foreign<T> {
    fn drop(&mut self) {
        // SAFETY: the value is taken only once, in this function, and `value` is not used
        // afterwards.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let value = unsafe { ManuallyDrop::take(&mut self.value) };
        let shipped = Box::new(Shipped(value));
        go_home(&self.home, if self.wakes_home { Return::Value(shipped) } else { Return::Unawaited(shipped) });
    }
}

/// A box that is being sent to its home shard.
struct Shipped<T>(#[allow(dead_code, reason = "it is only ever dropped")] Box<T>);

// SAFETY: the content is never accessed on other threads. `Return::arrive` drops the box on the
// home shard, and `Return::home_is_gone` leaks it.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl<T> Send for Shipped<T> {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DmaBuf, Lane, RuntimeConfig, Sharded};
    use ailurus_model::ShardId;
    use std::rc::Rc;

    #[test]
    fn an_unawaited_value_returns_without_a_notification() {
        let case = || async {
            let service = Sharded::start(|_| Rc::new(())).await;
            let count = || service.on(ShardId(1), Lane::Kafka, |part| Rc::strong_count(&**part));
            let notifies = || Shard::with(|shard| shard.crossing.is_dirty());
            drop(service.on(ShardId(1), Lane::Kafka, |part| Foreign::unawaited(Rc::clone(&**part))).await);
            assert!(!notifies());
            let begun = crate::now();
            while count().await > 1 {
                assert!(begun.elapsed().as_secs() < 20, "the value is not dropped");
            }
            drop(service.on(ShardId(1), Lane::Kafka, |part| Foreign::new(Rc::clone(&**part))).await);
            assert!(notifies());
        };
        crate::run(RuntimeConfig::small(), case).unwrap();
    }

    #[test]
    fn a_buffer_returns_without_a_notification() {
        let case = || async {
            let service = Sharded::start(|_| ()).await;
            let kept = || service.on(ShardId(1), Lane::Kafka, |_| crate::stats().slab_kept_now);
            let buffer = service.on(ShardId(1), Lane::Kafka, |_| DmaBuf::new(1)).await;
            let (before, begun) = (kept().await, crate::now());
            drop(buffer);
            assert!(!Shard::with(|shard| shard.crossing.is_dirty()));
            while kept().await == before {
                assert!(begun.elapsed().as_secs() < 20, "the buffer does not return");
            }
        };
        crate::run(RuntimeConfig::small(), case).unwrap();
    }
}
