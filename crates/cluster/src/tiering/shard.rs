//! One shard's part of tiered storage: the store, the memory for it, and its counters.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{self as rt, ObjectStore};
use ailurus_tier::{ObjectSizes, SectionCache};

/// Objects that a shard builds or writes at the same time. They share half of its memory.
const UPLOADS_MAX: u64 = 2;
/// The least time between two log lines about the failures of one activity.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The object store of a broker, and each shard's limits for it.
#[derive(Clone)]
pub struct TieringOptions {
    /// The store.
    pub store: ObjectStore,
    /// The sizes of objects.
    pub sizes: ObjectSizes,
    /// The memory for sections that were read, in bytes.
    pub cache_bytes: u64,
}

impl TieringOptions {
    /// Divides the `memory_bytes` of a shard evenly between uploads and reads.
    pub fn new(store: ObjectStore, memory_bytes: u64) -> TieringOptions {
        let sizes = ObjectSizes::within((memory_bytes / 2 / UPLOADS_MAX) as usize);
        TieringOptions { store, sizes, cache_bytes: memory_bytes / 2 }
    }
}

/// The counters of a shard since its start.
#[derive(Clone, Copy, Default, Debug)]
pub struct TieringStats {
    /// Objects written.
    pub uploads: u64,
    /// Bytes written.
    pub uploaded_bytes: u64,
    /// Bytes read.
    pub read_bytes: u64,
    /// Objects deleted.
    pub deletions: u64,
    /// Uploads, sweeps and checks of the store's owner that have failed.
    pub failures: u64,
}

/// One shard's state of tiered storage.
pub(crate) struct Tiering {
    pub(crate) cache: Rc<SectionCache>,
    pub(super) sizes: ObjectSizes,
    /// One unit for each upload that may run.
    pub(super) upload_turns: Rc<Semaphore>,
    /// When the store last showed that it belongs to this cluster.
    pub(super) claimed_at: Cell<Option<rt::Instant>>,
    stats: Cell<TieringStats>,
    /// The activities whose failures were logged in the window that began at this time.
    logged: RefCell<(rt::Instant, BTreeSet<&'static str>)>,
}

impl Tiering {
    pub(crate) fn new(options: &TieringOptions) -> Rc<Tiering> {
        Rc::new(Tiering {
            cache: SectionCache::new(options.store.clone(), options.cache_bytes),
            sizes: options.sizes,
            upload_turns: Semaphore::new(UPLOADS_MAX),
            claimed_at: Cell::new(None),
            stats: Cell::default(),
            logged: RefCell::new((rt::now(), BTreeSet::new())),
        })
    }

    pub(super) fn store(&self) -> &ObjectStore {
        self.cache.store()
    }

    pub(crate) fn stats(&self) -> TieringStats {
        TieringStats { read_bytes: self.cache.read_bytes(), ..self.stats.get() }
    }

    pub(super) fn count(&self, change: impl FnOnce(&mut TieringStats)) {
        let mut stats = self.stats.get();
        change(&mut stats);
        self.stats.set(stats);
    }

    /// Counts a failure of `activity`, and logs it unless one was logged recently.
    pub(super) fn note_failure(&self, activity: &'static str, error: &dyn Display) {
        self.count(|stats| stats.failures += 1);
        let mut logged = self.logged.borrow_mut();
        if logged.0.elapsed() >= LOG_INTERVAL {
            *logged = (rt::now(), BTreeSet::new());
        }
        if logged.1.insert(activity) {
            tracing::warn!(%error, "{activity} has failed, and is repeated");
        }
    }
}
