//! The latest value of one key in the log of a group.

use std::mem::replace;

/// The value of a record. Without a record, it is the default value.
#[derive(Default, Debug)]
pub(super) struct RecordValue<T> {
    pub(super) value: T,
    pub(super) is_stored: bool,
}

impl<T: Default> RecordValue<T> {
    /// Applies a record or a tombstone, and returns the value that was stored before.
    pub(super) fn replace(&mut self, value: Option<T>) -> Option<T> {
        let was_stored = replace(&mut self.is_stored, value.is_some());
        let before = replace(&mut self.value, value.unwrap_or_default());
        was_stored.then_some(before)
    }
}
