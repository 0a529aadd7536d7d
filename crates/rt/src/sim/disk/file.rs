//! One file of the simulated disk: its pages and its size, each with its changes since the last
//! flush.
//!
//! ```text
//!   page   durable block | unflushed versions, oldest first      live = the newest version, or else the durable block
//!   size   durable size  | unflushed sizes, oldest first         live = likewise
//! ```
//!
//! Invariants: the versions of a value have increasing sequence numbers. A flush up to a sequence
//! number leaves no version at or below that number, except those for which an earlier flush failed
//! (see [`FileState::abandon`]).

use std::collections::BTreeMap;
use std::ops::Range;

use super::dice::{CrashOdds, DiskRandom};

/// Size of a page in bytes: the unit in which the disk caches, allocates and loses data.
pub const PAGE_BYTES: usize = 4096;

/// The content of a page. `None` reads as zeros.
type PageContent = Option<Box<[u8; PAGE_BYTES]>>;

/// Maximum number of unflushed versions that are kept per page or size. This is enough to simulate
/// reordered writes, and it limits the memory for values that are overwritten forever without a
/// flush.
const VERSIONS_MAX: usize = 6;

#[derive(Clone, Debug)]
struct Version<T> {
    seq: u64,
    value: T,
    /// True if a flush of this version failed. The kernel then considers the page clean, so later
    /// flushes ignore this version.
    abandoned: bool,
}

/// A durable value and its unflushed versions.
#[derive(Clone, Debug, Default)]
struct VersionHistory<T> {
    durable: T,
    unflushed: Vec<Version<T>>,
}

impl<T> VersionHistory<T> {
    fn live(&self) -> &T {
        self.unflushed.last().map_or(&self.durable, |version| &version.value)
    }

    fn push(&mut self, seq: u64, value: T, bounded: bool) {
        if bounded && self.unflushed.len() >= VERSIONS_MAX {
            self.unflushed.remove(0);
        }
        self.unflushed.push(Version { seq, value, abandoned: false });
    }

    fn flush(&mut self, upto: u64) {
        let newest = self.unflushed.iter().rposition(|version| version.seq <= upto && !version.abandoned);
        if let Some(at) = newest {
            self.durable = self.unflushed.drain(..=at).next_back().expect("`at` is inside").value;
        }
    }

    fn abandon(&mut self, upto: u64) {
        self.unflushed.iter_mut().filter(|version| version.seq <= upto).for_each(|version| version.abandoned = true);
    }

    /// Chooses the version that survives a crash: 0 is the durable value, and `n` is the n-th
    /// unflushed version.
    fn survivor(&self, dice: &mut DiskRandom, odds: CrashOdds) -> usize {
        let newest = self.unflushed.len();
        if newest == 0 || !dice.chance(odds.kept_ppm) {
            0
        } else if newest > 1 && dice.chance(odds.reordered_ppm) {
            1 + dice.below(newest as u64 - 1) as usize
        } else {
            newest
        }
    }

    fn version(&self, survivor: usize) -> &T {
        if survivor == 0 { &self.durable } else { &self.unflushed[survivor - 1].value }
    }
}

#[derive(Clone, Debug, Default)]
struct Page {
    history: VersionHistory<PageContent>,
    /// True if the page uses disk space. This is the case if it was written or reserved and is
    /// below the live size.
    allocated: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct FileState {
    pages: BTreeMap<u64, Page>,
    size: VersionHistory<u64>,
    allocated: u64,
    /// Number of flushes in progress. Until they complete, the versions that they cover must be
    /// kept.
    pub(super) flushing: u32,
}

impl FileState {
    pub(super) fn size(&self) -> u64 {
        *self.size.live()
    }

    pub(super) fn pages_allocated(&self) -> u64 {
        self.allocated
    }

    pub(super) fn is_allocated(&self, page: u64) -> bool {
        self.pages.get(&page).is_some_and(|page| page.allocated)
    }

    /// Returns the `n`-th page that has an entry. Misdirected writes go to one of these pages.
    pub(super) fn nth_page(&self, n: u64) -> Option<u64> {
        self.pages.keys().nth(n as usize).copied()
    }

    pub(super) fn pages_known(&self) -> u64 {
        self.pages.len() as u64
    }

    pub(super) fn pages_unflushed(&self) -> u64 {
        self.pages.values().filter(|page| !page.history.unflushed.is_empty()).count() as u64
    }

    pub(super) fn read(&self, offset: u64, buf: &mut [u8]) -> usize {
        let len = self.size().saturating_sub(offset).min(buf.len() as u64) as usize;
        for part in parts(offset, len) {
            let out = &mut buf[part.at..part.at + part.len];
            match self.pages.get(&part.page).and_then(|page| page.history.live().as_ref()) {
                Some(block) => out.copy_from_slice(&block[part.within..part.within + part.len]),
                None => out.fill(0),
            }
        }
        len
    }

    /// Allocates space for a page. The page reads as zeros until it is written.
    pub(super) fn allocate(&mut self, page: u64) {
        let page = self.pages.entry(page).or_default();
        if !page.allocated {
            page.allocated = true;
            self.allocated += 1;
        }
    }

    /// Writes into one page. The other bytes keep their live content, because pages are written to
    /// the disk as a whole.
    pub(super) fn write_page(&mut self, page: u64, within: usize, bytes: &[u8], seq: u64) {
        let bounded = self.flushing == 0;
        // A flush that stores this page also stores the size, as on ext4 and XFS.
        if self.size.unflushed.last().is_some_and(|size| size.abandoned) {
            self.size.push(seq, self.size(), bounded);
        }
        let page = self.pages.entry(page).or_default();
        let mut block = page.history.live().clone().unwrap_or_else(|| Box::new([0; PAGE_BYTES]));
        block[within..within + bytes.len()].copy_from_slice(bytes);
        page.history.push(seq, Some(block), bounded);
    }

    /// Truncates or extends the file. Bytes beyond a truncated size read as zeros if the file grows
    /// again.
    pub(super) fn set_size(&mut self, size: u64, seq: u64) {
        let bounded = self.flushing == 0;
        let was = self.size();
        if size == was {
            return;
        }
        self.size.push(seq, size, bounded);
        if size > was {
            return;
        }
        let edge = size / PAGE_BYTES as u64;
        let within = (size % PAGE_BYTES as u64) as usize;
        if within > 0 && self.pages.get(&edge).is_some_and(|page| page.history.live().is_some()) {
            self.write_page(edge, within, &[0; PAGE_BYTES][within..], seq);
        }
        self.free_pages(size.div_ceil(PAGE_BYTES as u64)..u64::MAX, seq);
    }

    /// Frees the space of `pages`, which then read as zeros. A crash may restore each of them.
    pub(super) fn free_pages(&mut self, pages: Range<u64>, seq: u64) {
        let bounded = self.flushing == 0;
        for (_, page) in self.pages.range_mut(pages) {
            if std::mem::take(&mut page.allocated) {
                self.allocated -= 1;
            }
            if page.history.live().is_some() {
                page.history.push(seq, None, bounded);
            }
        }
    }

    /// Makes all versions up to `upto` of the size and of these `pages` durable.
    pub(super) fn flush(&mut self, pages: Range<u64>, upto: u64) {
        self.size.flush(upto);
        self.pages.range_mut(pages).for_each(|(_, page)| page.history.flush(upto));
        self.forget_empty_pages();
    }

    /// Records that a flush failed. The kernel reports the error once and then considers the pages
    /// clean. Their data may or may not be on the disk, reads still return it, and **no later flush
    /// makes it durable**. Retrying a failed flush therefore loses data.
    pub(super) fn abandon(&mut self, pages: Range<u64>, upto: u64) {
        self.size.abandon(upto);
        self.pages.range_mut(pages).for_each(|(_, page)| page.history.abandon(upto));
    }

    /// Drops the pages whose last flush has failed. Reads then return their durable content.
    pub(super) fn evict(&mut self) {
        for versions in self.pages.values_mut().map(|page| &mut page.history.unflushed) {
            if versions.last().is_some_and(|version| version.abandoned) {
                versions.clear();
            }
        }
    }

    /// Simulates a power failure. The result is chosen separately for each unflushed page, and
    /// within a page for each unit of `sector` bytes.
    pub(super) fn crash(&mut self, dice: &mut DiskRandom, odds: CrashOdds, sector: usize) {
        let size = *self.size.version(self.size.survivor(dice, odds));
        self.size = VersionHistory { durable: size, unflushed: Vec::new() };
        for page in self.pages.values_mut().filter(|page| !page.history.unflushed.is_empty()) {
            page.history =
                VersionHistory { durable: resolve(&page.history, dice, odds, sector), unflushed: Vec::new() };
        }
        self.pages.split_off(&size.div_ceil(PAGE_BYTES as u64));
        self.zero_beyond(size);
        self.pages.values_mut().for_each(|page| page.allocated |= page.history.durable.is_some());
        self.allocated = self.pages.values().filter(|page| page.allocated).count() as u64;
        self.flushing = 0;
        self.forget_empty_pages();
    }

    /// Flips one durable bit. Returns false if no byte is stored at `offset`.
    pub(super) fn flip_bit(&mut self, offset: u64, bit: u8) -> bool {
        let stored = self.pages.get_mut(&(offset / PAGE_BYTES as u64));
        match stored.and_then(|page| page.history.durable.as_mut()) {
            Some(block) if offset < self.size.durable => {
                block[(offset % PAGE_BYTES as u64) as usize] ^= 1 << (bit % 8);
                true
            }
            _ => false,
        }
    }

    /// Returns the durable size. [`FileState::flip_bit`] can change the bytes below it, except for
    /// holes.
    pub(super) fn size_durable(&self) -> u64 {
        self.size.durable
    }

    fn zero_beyond(&mut self, size: u64) {
        let within = (size % PAGE_BYTES as u64) as usize;
        let edge = self.pages.get_mut(&(size / PAGE_BYTES as u64));
        if let Some(block) = edge.and_then(|page| page.history.durable.as_mut()) {
            block[within..].fill(0);
        }
    }

    fn forget_empty_pages(&mut self) {
        self.pages
            .retain(|_, page| page.allocated || page.history.durable.is_some() || !page.history.unflushed.is_empty());
    }
}

/// Combines a page's versions into the block that survives a crash, sector by sector. If a sector
/// is a whole page, a single version is chosen.
fn resolve(
    history: &VersionHistory<PageContent>,
    dice: &mut DiskRandom,
    odds: CrashOdds,
    sector: usize,
) -> PageContent {
    let mut result: PageContent = None;
    for at in (0..PAGE_BYTES).step_by(sector) {
        let survivor = history.version(history.survivor(dice, odds));
        if let Some(block) = survivor {
            let result = result.get_or_insert_with(|| Box::new([0; PAGE_BYTES]));
            result[at..at + sector].copy_from_slice(&block[at..at + sector]);
        }
    }
    result
}

/// The part of a byte range that lies in one page.
pub(super) struct PageRange {
    pub(super) page: u64,
    /// Position within the page.
    pub(super) within: usize,
    /// Position within the caller's bytes.
    pub(super) at: usize,
    pub(super) len: usize,
}

/// Splits `offset..offset + len` at page boundaries.
pub(super) fn parts(offset: u64, len: usize) -> impl Iterator<Item = PageRange> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let position = offset + at as u64;
        let within = (position % PAGE_BYTES as u64) as usize;
        let part =
            PageRange { page: position / PAGE_BYTES as u64, within, at, len: (len - at).min(PAGE_BYTES - within) };
        at += part.len;
        (part.len > 0).then_some(part)
    })
}
