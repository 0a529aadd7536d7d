//! Tells a heavy load from a light one, by the rate at which a shard's slab lends blocks.

use std::cell::Cell;

/// The clock is read once for this many lent bytes.
const STEP_BYTES: u64 = 32 << 20;
/// The load is heavy if a step takes at most this time, which means 200 MiB/s. A record passes
/// several buffers, so the rate of producers is lower.
const STEP_NS_MAX: u64 = 160_000_000;

/// The load of one slab.
#[derive(Default)]
pub(super) struct SlabLoad {
    /// The bytes that were lent in this step.
    bytes: Cell<u64>,
    /// The time at which this step began; `None` in the first one.
    begun_ns: Cell<Option<u64>>,
    is_heavy: Cell<bool>,
}

impl SlabLoad {
    /// Records that a block of `bytes` bytes was lent.
    pub(super) fn on_lent(&self, bytes: u64, now_ns: impl FnOnce() -> u64) {
        self.bytes.update(|sum| sum + bytes);
        if self.bytes.get() >= STEP_BYTES {
            let now_ns = now_ns();
            self.bytes.set(0);
            self.is_heavy.set(self.begun_ns.replace(Some(now_ns)).is_some_and(|begun| now_ns - begun <= STEP_NS_MAX));
        }
    }

    /// Records that the load has ended.
    pub(super) fn on_ended(&self) {
        self.is_heavy.set(false);
    }

    /// Makes the load heavy until the next step ends.
    #[cfg(test)]
    pub(super) fn assume_heavy(&self) {
        self.is_heavy.set(true);
    }

    /// Returns whether the last step was fast.
    pub(super) fn is_heavy(&self) -> bool {
        self.is_heavy.get()
    }
}
