//! A value that one shard posts for another one, which reads it without a call or a wake-up.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// A place for one value, which is posted at most once and withdrawn later. Clones refer to the
/// same place. No task can wait for either event.
///
/// If a shard withdraws the value and then sends a message, no reader that knows of this message
/// gets the value.
pub struct Notice<T>(Arc<NoticeSlot<T>>);

/// Withdraws the value of a [`Notice`] when it is dropped.
#[must_use = "the value is withdrawn at once"]
pub struct Posted(Arc<dyn Withdraw>);

struct NoticeSlot<T> {
    value: OnceLock<T>,
    is_withdrawn: AtomicBool,
}

/// Hides the type of the value from the holder of a [`Posted`].
trait Withdraw {
    fn withdraw(&self);
}

impl<T> Default for Notice<T> {
    fn default() -> Self {
        Notice(Arc::new(NoticeSlot { value: OnceLock::new(), is_withdrawn: AtomicBool::new(false) }))
    }
}

impl<T> Clone for Notice<T> {
    fn clone(&self) -> Self {
        Notice(self.0.clone())
    }
}

impl<T: 'static> Notice<T> {
    /// Posts `value` until the result is dropped.
    ///
    /// # Panics
    /// Panics if a value was posted before.
    pub fn post(self, value: T) -> Posted {
        assert!(self.0.value.set(value).is_ok(), "a notice is posted once");
        Posted(self.0)
    }

    /// Returns the value if it is posted now.
    pub fn get(&self) -> Option<&T> {
        self.0.value.get().filter(|_| !self.0.is_withdrawn.load(Ordering::SeqCst))
    }
}

impl<T> Withdraw for NoticeSlot<T> {
    fn withdraw(&self) {
        self.is_withdrawn.store(true, Ordering::SeqCst);
    }
}

impl Drop for Posted {
    fn drop(&mut self) {
        self.0.withdraw();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_can_be_read_only_while_it_is_posted() {
        let notice = Notice::default();
        assert_eq!(notice.get(), None);
        let posted = notice.clone().post(7);
        assert_eq!(notice.get(), Some(&7));
        drop(posted);
        assert_eq!(notice.get(), None);
    }
}
