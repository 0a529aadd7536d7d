//! A shard's copy of the public keys with which one listener verifies tokens.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Watch;
use ailurus_model::ShardId;
use ailurus_rt::Instant;
use ailurus_security::sasl::KeySet;

/// The shard that loads the keys for all shards.
pub(super) const LOADER: ShardId = ShardId(0);

/// Tokens with unknown keys cause at most one load within this time. Any stranger can send such a
/// token, and must not flood the issuer through the broker.
const DEMAND_INTERVAL_MIN: Duration = Duration::from_secs(5);

/// The keys of one listener on one shard.
pub(super) struct Keys {
    /// `None` until the first load has succeeded.
    set: RefCell<Option<Arc<KeySet>>>,
    /// The number of loads that have ended, with or without success.
    pub(super) loads: Watch<u64>,
    /// On [`LOADER`]: whether a load is due or running.
    pub(super) is_loading: Watch<bool>,
    /// On [`LOADER`]: when a token last caused a load.
    demanded_at: Cell<Option<Instant>>,
}

impl Keys {
    pub(super) fn new() -> Self {
        Keys {
            set: RefCell::default(),
            loads: Watch::new(0),
            is_loading: Watch::new(true),
            demanded_at: Cell::new(None),
        }
    }

    pub(super) fn set(&self) -> Option<Arc<KeySet>> {
        self.set.borrow().clone()
    }

    /// Records the end of a load. After a failure, the earlier keys stay in use.
    pub(super) fn on_loaded(&self, set: Option<Arc<KeySet>>) {
        if set.is_some() {
            self.set.replace(set);
        }
        self.loads.set(self.loads.get() + 1);
    }

    /// Asks for a load because of an unknown key. Returns whether one is under way.
    pub(super) fn demand_load(&self, now: Instant) -> bool {
        if !self.is_loading.get() && self.demanded_at.get().is_none_or(|then| now - then >= DEMAND_INTERVAL_MIN) {
            self.demanded_at.set(Some(now));
            self.is_loading.set(true);
        }
        self.is_loading.get()
    }
}
