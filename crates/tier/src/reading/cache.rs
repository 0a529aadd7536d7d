//! The sections that a shard has read from the store.
//!
//! Invariants:
//! - Sections in the cache and on their way to it stay within the capacity, except for a single
//!   larger one. The capacity includes borrowed memory, until [`SectionCache::reclaim`] returns.
//! - A section is requested once, however many readers wait for it.
//! - A new block stays until it is read, or for [`KEEP_TIME`]. So more readers than the cache has
//!   room for take turns, instead of evicting each other's sections. Only a block that
//!   was read ahead gives way earlier, to a reader or an upload that waits.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::crc::crc32c_append;
use ailurus_base::sync::{Notify, Semaphore};
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use bytes::Bytes;

use crate::error::{TierDamage, TierError};
use crate::names::{OWNER_FOLDER, ObjectName};
use crate::reading::loan::{LoanClaim, MemoryLoan};
use crate::reading::quota::ByteQuota;
use crate::reading::streams::BlockStreams;
use crate::row::{BLOCK_HEIGHT, ObjectSection, TierRow};

/// Time for which a section that nobody has read is not evicted.
const KEEP_TIME: Duration = Duration::from_secs(2);
/// Reads of a section with a wrong checksum, after which the object counts as damaged. The fault
/// may have happened on the way.
const ATTEMPTS_MAX: u32 = 3;
/// The least memory that a section is charged, in bytes. It covers the buffers of its request, so
/// the capacity also limits the number of requests.
const CHARGE_MIN: u64 = 16 << 10;
/// Consumers read ahead into all but the capacity divided by this number. The remainder is for
/// lists of rows, and for the first blocks of other readers.
const RESERVE_PART: u64 = 8;
/// Bytes whose checksum is computed without yielding.
const CHECK_STEP_BYTES: usize = 128 << 10;

/// The reason why a section is loaded, or memory is needed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LoadNeed {
    /// A task waits.
    Awaited,
    /// A reader is likely to come.
    Ahead,
}

enum CachedSection {
    /// A request is under way. Each reader that waits for it holds a clone of `waiters`.
    Loading { waiters: Rc<()> },
    Ready {
        bytes: Bytes,
        /// The key in `SectionCache::order`.
        used: u64,
        keep_until: rt::Instant,
        need: LoadNeed,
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

    /// Returns whether the section is not spare only because it was read ahead recently.
    fn is_kept_ahead(&self, now: rt::Instant) -> bool {
        matches!(self, CachedSection::Ready { keep_until, need: LoadNeed::Ahead, .. } if *keep_until > now)
            && Rc::strong_count(self.waiters()) == 1
    }
}

/// A shard's access to the objects, with the sections that it has read recently.
pub struct SectionCache {
    store: ObjectStore,
    /// The capacity without borrowed memory.
    own_bytes: u64,
    loan: Rc<MemoryLoan>,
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
    streams: RefCell<BlockStreams>,
    /// The number of [`PatientLoads`] that exist.
    patient_guards: Cell<u32>,
}

/// A guard under which a cache loads all sections with a [patient](ObjectStore::patient) handle.
#[must_use]
pub struct PatientLoads<'a>(&'a SectionCache);

impl Drop for PatientLoads<'_> {
    fn drop(&mut self) {
        self.0.patient_guards.update(|count| count - 1);
    }
}

/// The loading of a section. If it is dropped before the section is ready, the section is
/// forgotten, and another reader takes over.
struct SectionLoad<'a> {
    cache: &'a SectionCache,
    section: ObjectSection,
    need: LoadNeed,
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
        SectionCache::borrowing(store, capacity, 0)
    }

    /// Creates a cache of `own_bytes` that also uses `lent_bytes`, unless their owner
    /// [reclaims](SectionCache::reclaim) them.
    pub fn borrowing(store: ObjectStore, own_bytes: u64, lent_bytes: u64) -> Rc<SectionCache> {
        Rc::new(SectionCache {
            store,
            own_bytes,
            loan: MemoryLoan::new(lent_bytes),
            charged: Cell::new(0),
            sections: RefCell::default(),
            order: RefCell::default(),
            uses: Cell::new(0),
            admission: Semaphore::new(1),
            changed: Notify::new(),
            read_bytes: Cell::new(0),
            quota: ByteQuota::default(),
            streams: RefCell::default(),
            patient_guards: Cell::new(0),
        })
    }

    /// Waits until the cache has given `bytes` of the lent memory back. This takes at most until
    /// the current requests have ended, and the blocks that readers awaited are read or expired.
    ///
    /// # Panics
    /// If the claims together exceed the lent memory.
    pub async fn reclaim(&self, bytes: u64) -> LoanClaim {
        let claim = self.loan.claim(bytes);
        while !self.evict_down_to(self.own_bytes + self.loan.available(), LoadNeed::Awaited) {
            rt::rare!("tier: an upload waits for memory that readers have borrowed");
            self.until_changed().await;
        }
        claim
    }

    /// Returns the store.
    pub fn store(&self) -> &ObjectStore {
        &self.store
    }

    /// Makes the loads of all readers patient until the result is dropped.
    pub fn load_patiently(&self) -> PatientLoads<'_> {
        self.patient_guards.update(|count| count + 1);
        PatientLoads(self)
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
        let mut pending = self.begin_load(row, LoadNeed::Awaited);
        let turn = self.admission.acquire(1).await;
        while !self.charge(&mut pending) {
            self.until_changed().await;
        }
        drop(turn);
        self.request(row, pending, KEEP_TIME).await
    }

    /// Begins to load the section of `row`, unless that would delay another reader. Returns whether
    /// the section is in the cache or on its way.
    pub(crate) fn read_ahead(self: &Rc<Self>, row: TierRow) -> bool {
        if let Some(known) = self.sections.borrow_mut().get_mut(&row.section) {
            // The blocks that the reader has passed must be evicted before this section.
            if let CachedSection::Ready { used, .. } = known {
                self.order.borrow_mut().remove(used);
                *used = self.note_use(row.section);
            }
            return true;
        }
        if self.quota.is_exhausted() {
            return false;
        }
        // A list of rows is small, and would hold a reader of large blocks up.
        let (cache, keep_time) = (self.clone(), if row.height == BLOCK_HEIGHT { KEEP_TIME } else { Duration::ZERO });
        let load = async move {
            let mut pending = cache.begin_load(&row, LoadNeed::Ahead);
            if cache.admission.free() > 0 && cache.charge(&mut pending) {
                // The reader that needs the section gets the same error, and reports it.
                let _ = cache.request(&row, pending, keep_time).await;
            }
        };
        // The load begins in this step, so that no other reader requests the section.
        rt::spawn_now(rt::TaskClass::Fetch, load).detach();
        self.sections.borrow().contains_key(&row.section)
    }

    /// Returns the bytes that background work may read ahead.
    pub(crate) fn ahead_bytes_max(&self) -> u64 {
        self.own_bytes / 3 * 2
    }

    /// Records that a consumer has finished the block of `row`, and returns the bytes that it may
    /// read ahead. The consumer leaves the store at `end`.
    pub(crate) fn advance_stream(&self, partition: TopicIdPartition, row: &TierRow, end: Offset) -> u64 {
        let (mut streams, bytes) = (self.streams.borrow_mut(), self.charge_of(&row.section));
        let budget = self.capacity() / RESERVE_PART * (RESERVE_PART - 1);
        let ahead_bytes = streams.advance(partition, row.base..row.end, bytes, budget, rt::now());
        if row.end >= end {
            streams.end(partition, row.end);
        }
        ahead_bytes
    }

    /// Returns the memory of the sections in the cache and on their way to it.
    #[cfg(test)]
    pub(crate) fn charged(&self) -> u64 {
        self.charged.get()
    }

    /// A load that waits for the quota holds its memory, so a cache with a limit borrows none.
    fn capacity(&self) -> u64 {
        self.own_bytes + if self.quota.is_limited() { 0 } else { self.loan.available() }
    }

    /// Waits until a further section may have become spare.
    async fn until_changed(&self) {
        let _changed_or_expired = rt::timeout(KEEP_TIME / 4, self.changed.notified()).await;
    }

    fn begin_load(&self, row: &TierRow, need: LoadNeed) -> SectionLoad<'_> {
        let loading = CachedSection::Loading { waiters: Rc::default() };
        assert!(self.sections.borrow_mut().insert(row.section, loading).is_none(), "one load at a time");
        SectionLoad { cache: self, section: row.section, need, charge: 0 }
    }

    /// Takes the memory for a load, and evicts sections for it. Returns false if there is none.
    fn charge(&self, pending: &mut SectionLoad<'_>) -> bool {
        let charge = self.charge_of(&pending.section);
        let fits = self.evict_down_to(self.capacity() - charge, pending.need);
        if fits {
            self.charged.update(|charged| charged + charge);
            pending.charge = charge;
        }
        fits
    }

    /// Evicts sections until at most `bytes` are charged. If that is impossible, evicts none and
    /// returns false.
    fn evict_down_to(&self, bytes: u64, need: LoadNeed) -> bool {
        let Some(victims) = self.find_victims(self.charged.get().saturating_sub(bytes), need) else { return false };
        for used in victims {
            let section = self.order.borrow_mut().remove(&used).expect("the victim was found in this step");
            self.sections.borrow_mut().remove(&section);
            self.charged.update(|charged| charged - self.charge_of(&section));
        }
        true
    }

    /// Returns the keys in `order` of sections with at least `bytes` that may be evicted: spare
    /// ones, and then the blocks that were read furthest ahead.
    fn find_victims(&self, mut bytes: u64, need: LoadNeed) -> Option<Vec<u64>> {
        let (sections, order, now) = (self.sections.borrow(), self.order.borrow(), rt::now());
        let spare = order.iter().filter(|(_, section)| sections[*section].is_spare(now));
        let ahead = order.iter().rev().take_while(|_| need == LoadNeed::Awaited);
        let mut candidates = spare.chain(ahead.filter(|(_, section)| sections[*section].is_kept_ahead(now)));
        let mut victims = Vec::new();
        while bytes > 0 {
            let (used, section) = candidates.next()?;
            victims.push(*used);
            bytes = bytes.saturating_sub(self.charge_of(section));
        }
        Some(victims)
    }

    /// Returns the memory that a section takes in the cache.
    pub(crate) fn charge_of(&self, section: &ObjectSection) -> u64 {
        u64::from(section.length).max(CHARGE_MIN).min(self.own_bytes)
    }

    fn note_use(&self, section: ObjectSection) -> u64 {
        self.uses.update(|uses| uses + 1);
        self.order.borrow_mut().insert(self.uses.get(), section);
        self.uses.get()
    }

    async fn request(&self, row: &TierRow, pending: SectionLoad<'_>, keep_time: Duration) -> Result<(), TierError> {
        let ObjectSection { length, crc, .. } = row.section;
        if row.height == BLOCK_HEIGHT {
            self.quota.take(length.into()).await;
        }
        for _ in 0..ATTEMPTS_MAX {
            let bytes = self.read(row).await?;
            self.read_bytes.update(|sum| sum + u64::from(length));
            if checksum(&bytes).await == crc {
                let (used, keep_until) = (self.note_use(row.section), rt::now() + keep_time);
                let mut sections = self.sections.borrow_mut();
                let waiters = sections[&pending.section].waiters();
                let need = if Rc::strong_count(waiters) > 1 { LoadNeed::Awaited } else { pending.need };
                let waiters = waiters.clone();
                sections.insert(pending.section, CachedSection::Ready { bytes, used, keep_until, need, waiters });
                return Ok(());
            }
        }
        Err(TierError::damaged(row, "does not match its checksum"))
    }

    /// Reads the section of `row`, and distinguishes damage from a failure of the store.
    async fn read(&self, row: &TierRow) -> Result<Bytes, TierError> {
        let ObjectSection { object, position, length, .. } = row.section;
        let range = u64::from(position)..u64::from(position) + u64::from(length);
        let patient = (self.patient_guards.get() > 0).then(|| self.store.patient());
        let store = patient.as_ref().unwrap_or(&self.store);
        // A truncated object looks like an unavailable store, so the first read is never patient.
        let mut read = self.store.get(object.to_string(), range.clone()).await;
        if let Err(ObjectStoreError::Unavailable(_)) = read {
            match store.size(object.to_string()).await {
                Ok(size) if size < range.end => return Err(TierError::damaged(row, "is too short")),
                Err(ObjectStoreError::Unavailable(_)) => {}
                _ if patient.is_some() => read = store.get(object.to_string(), range.clone()).await,
                _ => {}
            }
        }
        match read {
            Err(ObjectStoreError::NotFound) => Err(SectionCache::explain_absence(store, row).await),
            Err(ObjectStoreError::Denied(_)) if is_refused_alone(store, row.object(), range).await => {
                Err(TierError::damaged(row, TierDamage::REFUSED))
            }
            read => Ok(read?),
        }
    }

    /// An object counts as lost only in a place that has an owner. Any other is the wrong place.
    async fn explain_absence(store: &ObjectStore, row: &TierRow) -> TierError {
        match store.list(OWNER_FOLDER, None).await {
            Ok(owners) if owners.names.is_empty() && owners.next.is_none() => {
                let why = format!("it has neither {} nor an owner; check remote.storage.url", row.object());
                ObjectStoreError::Unavailable(why).into()
            }
            Ok(_) => TierError::damaged(row, "is missing"),
            Err(error) => error.into(),
        }
    }
}

/// Computes the checksum of a section in steps, between which other tasks may run.
async fn checksum(section: &[u8]) -> u32 {
    let mut crc = 0;
    for (number, step) in section.chunks(CHECK_STEP_BYTES).enumerate() {
        if number > 0 {
            rt::yield_if_needed().await;
        }
        crc = crc32c_append(crc, step);
    }
    crc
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
