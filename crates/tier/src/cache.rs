//! The sections that a shard has read from the store.
//!
//! Invariants:
//! - Sections in the cache and on their way to it stay within the capacity, except for a single
//!   larger one.
//! - A section is requested once, however many readers wait for it.
//! - A new block stays until it is read, or for [`KEEP_TIME`]. So more readers than the cache has
//!   room for take turns, instead of evicting each other's sections.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::crc::crc32c;
use ailurus_base::sync::{Notify, Semaphore};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use bytes::Bytes;

use crate::error::{TierDamage, TierError};
use crate::names::{OWNER_FOLDER, ObjectName};
use crate::quota::ByteQuota;
use crate::row::{BLOCK_HEIGHT, ObjectSection, TierRow};

/// Time for which a section that nobody has read is not evicted.
const KEEP_TIME: Duration = Duration::from_secs(2);
/// Reads of a section with a wrong checksum, after which the object counts as damaged. The fault
/// may have happened on the way.
const ATTEMPTS_MAX: u32 = 3;
/// The least memory that a section is charged, in bytes. It covers the buffers of its request, so
/// the capacity also limits the number of requests.
const CHARGE_MIN: u64 = 16 << 10;

enum CachedSection {
    /// A request is under way. Each reader that waits for it holds a clone of `waiters`.
    Loading { waiters: Rc<()> },
    Ready {
        bytes: Bytes,
        /// The key in `SectionCache::order`.
        used: u64,
        keep_until: rt::Instant,
        waiters: Rc<()>,
    },
}

impl CachedSection {
    fn waiters(&self) -> &Rc<()> {
        let (CachedSection::Loading { waiters } | CachedSection::Ready { waiters, .. }) = self;
        waiters
    }

    /// Returns whether the section may be evicted. Readers that waited for it must see it first.
    fn is_spare(&self, now: rt::Instant) -> bool {
        matches!(self, CachedSection::Ready { keep_until, .. } if *keep_until <= now)
            && Rc::strong_count(self.waiters()) == 1
    }
}

/// A shard's access to the objects, with the sections that it has read recently.
pub struct SectionCache {
    store: ObjectStore,
    capacity: u64,
    charged: Cell<u64>,
    sections: RefCell<BTreeMap<ObjectSection, CachedSection>>,
    /// The ready sections, the least recently used one first.
    order: RefCell<BTreeMap<u64, ObjectSection>>,
    uses: Cell<u64>,
    /// Held by the reader that waits for memory, so that readers get it in order.
    admission: Rc<Semaphore>,
    /// Notified when a request has ended or a section may be evicted.
    changed: Notify,
    read_bytes: Cell<u64>,
    quota: ByteQuota,
}

/// The loading of a section. If it is dropped before the section is ready, the section is
/// forgotten, and another reader takes over.
struct SectionLoad<'a> {
    cache: &'a SectionCache,
    section: ObjectSection,
    charge: u64,
}

impl Drop for SectionLoad<'_> {
    fn drop(&mut self) {
        let mut sections = self.cache.sections.borrow_mut();
        if let Some(CachedSection::Loading { .. }) = sections.get(&self.section) {
            sections.remove(&self.section);
            self.cache.charged.update(|charged| charged - self.charge);
        }
        self.cache.changed.notify_all();
    }
}

impl SectionCache {
    /// Creates a cache of `capacity` bytes.
    pub fn new(store: ObjectStore, capacity: u64) -> Rc<SectionCache> {
        let (charged, sections, order, uses, changed, read_bytes, quota) = Default::default();
        let admission = Semaphore::new(1);
        Rc::new(SectionCache { store, capacity, charged, sections, order, uses, admission, changed, read_bytes, quota })
    }

    /// Returns the store.
    pub fn store(&self) -> &ObjectStore {
        &self.store
    }

    /// Returns the quota for blocks. Lists of rows are small, and retention must not wait for them.
    pub fn quota(&self) -> &ByteQuota {
        &self.quota
    }

    /// Returns the number of bytes that were read from the store.
    pub fn read_bytes(&self) -> u64 {
        self.read_bytes.get()
    }

    /// Returns the section of `row` if it is in the cache, and notes that it was read.
    pub(crate) fn cached(&self, row: &TierRow) -> Option<Bytes> {
        let mut sections = self.sections.borrow_mut();
        let CachedSection::Ready { bytes, used, keep_until, .. } = sections.get_mut(&row.section)? else { return None };
        self.order.borrow_mut().remove(used);
        (*used, *keep_until) = (self.note_use(row.section), rt::Instant::ZERO);
        self.changed.notify_all();
        Some(bytes.clone())
    }

    /// Returns the section of `row`, from the cache or from the store.
    pub(crate) async fn get(&self, row: &TierRow) -> Result<Bytes, TierError> {
        self.load(row).await?;
        Ok(self.cached(row).expect("the section was ready in this step"))
    }

    /// Waits until the section of `row` is in the cache.
    pub(crate) async fn load(&self, row: &TierRow) -> Result<(), TierError> {
        let is_ready = || match self.sections.borrow().get(&row.section) {
            Some(CachedSection::Loading { .. }) => None,
            known => Some(known.is_some()),
        };
        let _waiter = self.sections.borrow().get(&row.section).map(|known| known.waiters().clone());
        if self.changed.until(is_ready).await {
            return Ok(());
        }
        let mut pending = self.begin_load(row);
        let turn = self.admission.acquire(1).await;
        while !self.charge(&mut pending) {
            let _changed_or_expired = rt::timeout(KEEP_TIME / 4, self.changed.notified()).await;
        }
        drop(turn);
        self.request(row, pending, KEEP_TIME).await
    }

    /// Begins to load the section of `row`, unless that would delay another reader.
    pub(crate) fn read_ahead(self: &Rc<Self>, row: TierRow) {
        if self.sections.borrow().contains_key(&row.section) || self.quota.is_exhausted() {
            return;
        }
        // A list of rows is small, and would hold a reader of large blocks up.
        let (cache, keep_time) = (self.clone(), if row.height == BLOCK_HEIGHT { KEEP_TIME } else { Duration::ZERO });
        let load = async move {
            let mut pending = cache.begin_load(&row);
            if cache.admission.free() > 0 && cache.charge(&mut pending) {
                // The reader that needs the section gets the same error, and reports it.
                let _ = cache.request(&row, pending, keep_time).await;
            }
        };
        // The load begins in this step, so that no other reader requests the section.
        rt::spawn_now(rt::TaskClass::Fetch, load).detach();
    }

    /// Returns the bytes that one reader may read ahead.
    pub(crate) fn ahead_bytes_max(&self) -> u64 {
        self.capacity / 3 * 2
    }

    fn begin_load(&self, row: &TierRow) -> SectionLoad<'_> {
        let loading = CachedSection::Loading { waiters: Rc::default() };
        assert!(self.sections.borrow_mut().insert(row.section, loading).is_none(), "one load at a time");
        SectionLoad { cache: self, section: row.section, charge: 0 }
    }

    /// Takes the memory for a load, and evicts sections for it. Returns false if there is none.
    fn charge(&self, pending: &mut SectionLoad<'_>) -> bool {
        let (mut sections, mut order) = (self.sections.borrow_mut(), self.order.borrow_mut());
        let (charge, now) = (self.charge_of(&pending.section), rt::now());
        while self.charged.get() + charge > self.capacity {
            let spare = order.iter().find(|(_, section)| sections[*section].is_spare(now));
            let Some((&used, &section)) = spare else { return false };
            order.remove(&used);
            sections.remove(&section);
            self.charged.update(|charged| charged - self.charge_of(&section));
        }
        self.charged.update(|charged| charged + charge);
        pending.charge = charge;
        true
    }

    /// Returns the memory that a section takes in the cache.
    pub(crate) fn charge_of(&self, section: &ObjectSection) -> u64 {
        u64::from(section.length).max(CHARGE_MIN).min(self.capacity)
    }

    fn note_use(&self, section: ObjectSection) -> u64 {
        self.uses.update(|uses| uses + 1);
        self.order.borrow_mut().insert(self.uses.get(), section);
        self.uses.get()
    }

    async fn request(&self, row: &TierRow, pending: SectionLoad<'_>, keep_time: Duration) -> Result<(), TierError> {
        let ObjectSection { object, position, length, crc } = row.section;
        let range = u64::from(position)..u64::from(position) + u64::from(length);
        if row.height == BLOCK_HEIGHT {
            self.quota.take(length.into()).await;
        }
        for _ in 0..ATTEMPTS_MAX {
            let bytes = match self.store.get(object.to_string(), range.clone()).await {
                Err(ObjectStoreError::NotFound) => return Err(self.explain_absence(row).await),
                Err(ObjectStoreError::Unavailable(_))
                    if self.store.size(object.to_string()).await.is_ok_and(|size| size < range.end) =>
                {
                    return Err(TierError::damaged(row, "is too short"));
                }
                Err(ObjectStoreError::Denied(_))
                    if is_refused_alone(&self.store, row.object(), range.clone()).await =>
                {
                    return Err(TierError::damaged(row, TierDamage::REFUSED));
                }
                bytes => bytes?,
            };
            self.read_bytes.update(|sum| sum + u64::from(length));
            if crc32c(&bytes) == crc {
                let (used, keep_until) = (self.note_use(row.section), rt::now() + keep_time);
                let mut sections = self.sections.borrow_mut();
                let waiters = sections[&pending.section].waiters().clone();
                sections.insert(pending.section, CachedSection::Ready { bytes, used, keep_until, waiters });
                return Ok(());
            }
        }
        Err(TierError::damaged(row, "does not match its checksum"))
    }

    /// An object counts as lost only in a place that has an owner. Any other is the wrong place.
    async fn explain_absence(&self, row: &TierRow) -> TierError {
        match self.store.list(OWNER_FOLDER, None).await {
            Ok(owners) if owners.names.is_empty() && owners.next.is_none() => {
                let why = format!("it has neither {} nor an owner; check remote.storage.url", row.object());
                ObjectStoreError::Unavailable(why).into()
            }
            Ok(_) => TierError::damaged(row, "is missing"),
            Err(error) => error.into(),
        }
    }
}

/// Returns whether the store denies this `range` of the object `name` while it serves the object of
/// its owner. Wrong credentials say nothing about an object.
pub(crate) async fn is_refused_alone(store: &ObjectStore, name: ObjectName, range: Range<u64>) -> bool {
    let Ok(Some(owner)) = store.list(OWNER_FOLDER, None).await.map(|mut owners| owners.names.pop()) else {
        return false;
    };
    store.get(owner.clone(), 0..1).await.is_ok()
        && matches!(store.get(name.to_string(), range).await, Err(ObjectStoreError::Denied(_)))
        && store.get(owner, 0..1).await.is_ok()
}
