//! The memory of share groups on one shard. It is a part of the memory of all groups.

use std::cell::Cell;
use std::rc::Rc;

/// The memory of all groups of a shard, with its limit.
#[derive(Clone, Debug)]
pub struct GroupBudget {
    held: Rc<Cell<u64>>,
    bytes_max: u64,
}

/// The memory that one object takes of a [`GroupBudget`]. It is returned when this value is
/// dropped.
#[derive(Debug)]
pub struct Charge {
    budget: GroupBudget,
    bytes: u64,
}

impl GroupBudget {
    pub(crate) fn new(held: Rc<Cell<u64>>, bytes_max: u64) -> Self {
        GroupBudget { held, bytes_max }
    }

    /// Returns whether `more` bytes fit within the limit.
    pub fn has_space(&self, more: u64) -> bool {
        more == 0 || crate::group::config::admits_memory(self.held.get().saturating_add(more) <= self.bytes_max)
    }

    /// Takes `bytes` bytes, even beyond the limit.
    pub fn charge(&self, bytes: u64) -> Charge {
        self.held.set(self.held.get() + bytes);
        Charge { budget: self.clone(), bytes }
    }
}

impl Charge {
    /// Returns whether the charge may become `bytes` bytes. It may always shrink.
    pub fn may_become(&self, bytes: u64) -> bool {
        self.budget.has_space(bytes.saturating_sub(self.bytes))
    }

    /// Returns whether the charge may grow by `more` bytes.
    pub(super) fn may_grow(&self, more: u64) -> bool {
        self.budget.has_space(more)
    }

    /// Changes the charge, even beyond the limit.
    pub fn set(&mut self, bytes: u64) {
        self.budget.held.set(self.budget.held.get() + bytes - self.bytes);
        self.bytes = bytes;
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}
