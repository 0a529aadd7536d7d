//! Blocks of aligned memory, and the pool (slab) in which a shard keeps them for reuse.
//!
//! If a heavy load needs many blocks of 64 KiB or more, they are cut from arenas of one huge page
//! each, if the operating system has huge pages. A direct read or write pins each page of its
//! buffer, and huge pages reduce their number. A light load gets none, because the first access to
//! a huge page stalls the shard, in a virtual machine for several milliseconds.
//!
//! A fresh page costs a fault and its zeroing, which is more than copying its bytes. So a slab
//! frees a block only if it has no space for it, or if the block was not needed between two trims.

use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::ptr::NonNull;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::load::SlabLoad;

/// Alignment of every buffer, and the granularity of its capacity, in bytes.
pub const PAGE: usize = 4096;

/// Number of size classes that are powers of two: 4 KiB, 8 KiB, ... 1 MiB.
const SMALL_CLASSES: usize = 9;
/// Size of the largest blocks that are cut from arenas, in bytes.
pub(super) const CUT_MAX: usize = PAGE << (SMALL_CLASSES - 1);
/// Size of the largest blocks that a slab keeps, in bytes. A produce request with 16 KiB for each
/// of 2,000 partitions fits.
const KEPT_MAX: usize = 32 << 20;
/// Number of size classes between two powers of two above [`CUT_MAX`]. A block of these classes is
/// at most a quarter larger than it needs to be.
const STEPS: usize = 4;
const CLASSES: usize = SMALL_CLASSES + STEPS * (KEPT_MAX / CUT_MAX).ilog2() as usize;
/// Blocks of at least this size are not allocated from the heap. Up to [`CUT_MAX`] they may be cut
/// from arenas. All others are mapped one by one.
pub(super) const MAPPED_MIN: usize = 64 << 10;
/// Size of an arena, which is one huge page.
pub(super) const ARENA: usize = 2 << 20;
// An arena is divided into blocks of one size class, without a remainder.
const _: () = assert!(MAPPED_MIN <= CUT_MAX && ARENA.is_multiple_of(CUT_MAX));
/// A slab is busy if it has lent this many bytes since its last trim.
const BUSY_BYTES: u64 = 64 << 20;

/// Memory that is mapped from the operating system, and unmapped when dropped.
struct Mapping {
    start: NonNull<u8>,
    len: usize,
    /// Whether all blocks are being dropped together, so that none needs to return its own pages.
    is_ending: AtomicBool,
}

// SAFETY: a mapping is the only owner of its memory, which any thread may unmap.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Send for Mapping {}
// SAFETY: `&Mapping` gives access only to the address, the size and an atomic flag.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Sync for Mapping {}

impl Mapping {
    /// Maps `len` bytes. The kernel allocates and zeroes each page when it is first accessed, so a
    /// request that announces many bytes and sends few of them uses little memory. Unmapped memory
    /// is free immediately and leaves no gap in the heap.
    fn new(len: usize) -> Mapping {
        // SAFETY: this creates a new private mapping at an address that the kernel chooses, so it
        // overlaps no other memory.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let start = unsafe {
            rustix::mm::mmap_anonymous(
                std::ptr::null_mut(),
                len,
                rustix::mm::ProtFlags::READ | rustix::mm::ProtFlags::WRITE,
                rustix::mm::MapFlags::PRIVATE,
            )
        };
        match start.ok().and_then(|start| NonNull::new(start.cast())) {
            Some(start) => Mapping { start, len, is_ending: AtomicBool::new(false) },
            None => handle_alloc_error(PageBlock::layout(len)),
        }
    }

    /// Maps [`ARENA`] bytes that are aligned for one huge page. If the operating system has no huge
    /// page, the arena consists of ordinary pages.
    fn arena() -> Mapping {
        let wide = Mapping::new(2 * ARENA);
        let before = wide.start.align_offset(ARENA);
        let after = ARENA - before;
        let Mapping { start, .. } = *std::mem::ManuallyDrop::new(wide);
        // SAFETY: `before + ARENA + after` bytes are mapped from `start` on, and no other code has
        // their address. Both ends are whole pages and are unmapped. The remaining part is a
        // mapping of its own.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            let arena = start.add(before);
            if before > 0 {
                _ = rustix::mm::munmap(start.as_ptr().cast(), before);
            }
            if after > 0 {
                _ = rustix::mm::munmap(arena.add(ARENA).as_ptr().cast(), after);
            }
            _ = rustix::mm::madvise(arena.as_ptr().cast(), ARENA, rustix::mm::Advice::LinuxHugepage);
            Mapping { start: arena, len: ARENA, is_ending: AtomicBool::new(false) }
        }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: the memory was mapped in `new`, and `arena` has unmapped everything outside this
        // range. It is unmapped only once, and no other code has the address. Unmapping a mapping
        // that exists does not fail.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            _ = rustix::mm::munmap(self.start.as_ptr().cast(), self.len);
        }
    }
}

/// A number of contiguous pages, initially zero. The memory is freed when the block is dropped, on
/// any thread.
pub(crate) struct PageBlock {
    start: NonNull<u8>,
    capacity: usize,
    /// The mapping that contains the pages, or `None` if they are on the heap.
    mapping: Option<Arc<Mapping>>,
}

// SAFETY: a block is the only owner of its memory, and the global allocator accepts freed memory on
// any thread.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Send for PageBlock {}
// SAFETY: `&PageBlock` gives access only to the address and the size.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Sync for PageBlock {}

impl PageBlock {
    /// Creates a block that shares no mapping with other blocks.
    pub(super) fn new(capacity: usize) -> PageBlock {
        if capacity >= MAPPED_MIN {
            let mapping = Mapping::new(capacity);
            return PageBlock { start: mapping.start, capacity, mapping: Some(Arc::new(mapping)) };
        }
        let layout = PageBlock::layout(capacity);
        // SAFETY: the layout's size is not zero, because `DmaBuf::new` rounds up to at least one
        // page.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let start = unsafe { alloc_zeroed(layout) };
        match NonNull::new(start) {
            Some(start) => PageBlock { start, capacity, mapping: None },
            None => handle_alloc_error(layout),
        }
    }

    /// Creates an arena and returns the blocks that fill it.
    fn arena(capacity: usize) -> impl Iterator<Item = PageBlock> {
        let arena = Arc::new(Mapping::arena());
        (0..ARENA / capacity).map(move |place| {
            // SAFETY: `place * capacity` lies inside the arena.
            #[allow(unsafe_code, reason = "see SAFETY")]
            let start = unsafe { arena.start.add(place * capacity) };
            PageBlock { start, capacity, mapping: Some(arena.clone()) }
        })
    }

    /// Returns the address of the first byte.
    pub(super) fn start(&self) -> NonNull<u8> {
        self.start
    }

    /// Returns the size in bytes.
    pub(super) fn capacity(&self) -> usize {
        self.capacity
    }

    fn layout(capacity: usize) -> Layout {
        Layout::from_size_align(capacity, PAGE).expect("a buffer is smaller than the address space")
    }
}

impl Drop for PageBlock {
    fn drop(&mut self) {
        let Some(mapping) = &self.mapping else {
            // SAFETY: the memory was allocated in `new` with this layout. It is freed only once,
            // and no other code has the address.
            #[allow(unsafe_code, reason = "see SAFETY")]
            unsafe {
                dealloc(self.start.as_ptr(), PageBlock::layout(self.capacity));
            }
            return;
        };
        if mapping.len > self.capacity && Arc::strong_count(mapping) > 1 && !mapping.is_ending.load(Ordering::Relaxed) {
            // Other blocks still use the arena. This returns only the pages of this block to the
            // operating system. The arena must stop asking for a huge page, or the kernel would
            // fill the gap again in the background.
            // SAFETY: the first advice changes no content. The range of the second one consists of
            // whole pages that belong only to this block, and they are never read again.
            #[allow(unsafe_code, reason = "see SAFETY")]
            unsafe {
                _ = rustix::mm::madvise(
                    mapping.start.as_ptr().cast(),
                    mapping.len,
                    rustix::mm::Advice::LinuxNoHugepage,
                );
                _ = rustix::mm::madvise(self.start.as_ptr().cast(), self.capacity, rustix::mm::Advice::LinuxDontNeed);
            }
        }
    }
}

/// The free blocks that a shard keeps for its next buffers.
///
/// The slab has a budget of its own. It also uses the part of the storage's memory that is not in
/// lent blocks, because tails are emptied all at once and then need the same blocks again.
pub(crate) struct Slab {
    classes: RefCell<[SizeClass; CLASSES]>,
    kept_bytes: Cell<u64>,
    /// Size of the blocks that are in use and will be given back.
    lent_bytes: Cell<u64>,
    /// Size of all blocks that were lent since the last trim.
    turnover_bytes: Cell<u64>,
    pub(super) load: SlabLoad,
    /// The sizes of the lent blocks that are chunks, by their addresses.
    chunks: RefCell<BTreeMap<usize, usize>>,
    budget: u64,
    storage_bytes: u64,
}

#[derive(Default)]
struct SizeClass {
    kept: Vec<PageBlock>,
    /// The lowest number of kept blocks since the last trim. This many blocks were not needed.
    spare: usize,
    /// Number of requests since the last trim for which no block was kept.
    missed: usize,
    /// Whether a kept block was taken since the last trim.
    is_used: bool,
}

impl SizeClass {
    /// Frees `count` kept blocks, and returns their size in bytes.
    fn free(&mut self, count: usize) -> u64 {
        // Blocks of one arena are freed together, because the remaining part of an arena loses its
        // huge page. Blocks are always freed from the lowest address on, so that the arenas at
        // higher addresses are the ones in use.
        self.kept.sort_unstable_by_key(|block| block.start);
        self.spare = self.spare.saturating_sub(count);
        let mapping_of = |block: &PageBlock| block.mapping.as_ref().map(Arc::as_ptr);
        for blocks in self.kept[..count].chunk_by(|left, right| mapping_of(left) == mapping_of(right)) {
            if let Some(mapping) = blocks[0].mapping.as_ref().filter(|it| Arc::strong_count(it) == blocks.len()) {
                mapping.is_ending.store(true, Ordering::Relaxed);
            }
        }
        self.kept.drain(..count).map(|block| block.capacity as u64).sum()
    }

    fn kept_bytes(&self) -> usize {
        self.kept.first().map_or(0, |block| block.capacity * self.kept.len())
    }
}

impl Slab {
    pub(crate) fn new(budget: u64, storage_bytes: u64) -> Self {
        Slab {
            classes: RefCell::default(),
            kept_bytes: Cell::new(0),
            lent_bytes: Cell::new(0),
            turnover_bytes: Cell::new(0),
            load: SlabLoad::default(),
            chunks: RefCell::default(),
            budget,
            storage_bytes,
        }
    }

    /// Returns a block, which must be given back if it has a size class.
    pub(super) fn lend(&self, capacity: usize, now_ns: impl FnOnce() -> u64) -> PageBlock {
        self.count_lent(capacity, now_ns);
        self.take_or_make(capacity)
    }

    /// Like [`Slab::lend`], for a block that may never be written.
    pub(super) fn lend_announced(&self, capacity: usize, now_ns: impl FnOnce() -> u64) -> PageBlock {
        self.count_lent(capacity, now_ns);
        self.take_or_join_growth(capacity).unwrap_or_else(|| PageBlock::new(capacity))
    }

    fn count_lent(&self, capacity: usize, now_ns: impl FnOnce() -> u64) {
        if class(capacity).is_some() {
            self.load.on_lent(capacity as u64, now_ns);
            self.lent_bytes.set(self.lent_bytes.get() + capacity as u64);
            self.turnover_bytes.set(self.turnover_bytes.get() + capacity as u64);
        }
    }

    /// Takes back a block that this slab has lent.
    pub(crate) fn give_back(&self, block: PageBlock) {
        self.lent_bytes.set(self.lent_bytes.get() - block.capacity as u64);
        self.chunks.borrow_mut().remove(&block.start.as_ptr().addr());
        self.put(block);
    }

    /// Lists a lent block as a chunk until it is given back.
    pub(super) fn list_chunk(&self, block: &PageBlock) {
        if class(block.capacity).is_some() {
            self.chunks.borrow_mut().insert(block.start.as_ptr().addr(), block.capacity);
        }
    }

    /// Returns the addresses of the listed chunk that contains `address`.
    pub(super) fn chunk_around(&self, address: usize) -> Option<Range<usize>> {
        let chunks = self.chunks.borrow();
        let (start, capacity) = chunks.range(..=address).next_back()?;
        Some(*start..start + capacity).filter(|chunk| chunk.contains(&address))
    }

    fn take(&self, capacity: usize) -> Option<PageBlock> {
        let mut classes = self.classes.borrow_mut();
        let class = &mut classes[class(capacity)?];
        let block = class.kept.pop()?;
        (class.spare, class.is_used) = (class.spare.min(class.kept.len()), true);
        self.kept_bytes.set(self.kept_bytes.get() - block.capacity as u64);
        Some(block)
    }

    /// Returns a kept block if there is one. Otherwise creates a block, or an arena whose other
    /// blocks are then kept.
    fn take_or_make(&self, capacity: usize) -> PageBlock {
        if let Some(kept) = self.take(capacity) {
            return kept;
        }
        while self.kept_bytes.get() > self.kept_bytes_max() {
            self.free_from_fullest();
        }
        if !self.wants_arena(capacity) {
            return PageBlock::new(capacity);
        }
        let mut blocks = PageBlock::arena(capacity);
        let first = blocks.next().expect("an arena has space for two blocks");
        blocks.for_each(|block| self.put(block));
        first
    }

    /// Like [`Slab::take`], but makes a block if the class is growing by arenas. Single blocks
    /// would join the class as well, and cost a page fault for each of their pages.
    fn take_or_join_growth(&self, capacity: usize) -> Option<PageBlock> {
        let grows = |class: usize| capacity >= MAPPED_MIN && self.classes.borrow()[class].missed * capacity > ARENA;
        if class(capacity).is_some_and(grows) { Some(self.take_or_make(capacity)) } else { self.take(capacity) }
    }

    /// Frees the size of an arena, or one larger block, from the class that keeps the most bytes.
    fn free_from_fullest(&self) {
        let mut classes = self.classes.borrow_mut();
        let class = classes.iter_mut().max_by_key(|class| class.kept_bytes()).expect("there are classes");
        let count = class.kept.first().map_or(0, |block| class.kept.len().min(ARENA.div_ceil(block.capacity)));
        self.kept_bytes.set(self.kept_bytes.get() - class.free(count));
    }

    /// Returns true if an arena should be created. The load must be heavy, and the slab must have
    /// space for all of the arena. Also, the blocks that were requested since the last trim and
    /// could not be reused must be larger together than an arena: a huge page uses all of its
    /// memory as soon as it is accessed.
    fn wants_arena(&self, capacity: usize) -> bool {
        let may_cut = self.load.is_heavy() && (MAPPED_MIN..=CUT_MAX).contains(&capacity);
        let Some(class) = class(capacity).filter(|_| may_cut) else { return false };
        let mut classes = self.classes.borrow_mut();
        classes[class].missed += 1;
        classes[class].missed * capacity > ARENA
            && self.kept_bytes.get() + (ARENA - capacity) as u64 <= self.kept_bytes_max()
    }

    /// Keeps a block if there is space for it, and frees it otherwise.
    fn put(&self, block: PageBlock) {
        let Some(class) = class(block.capacity) else { return };
        let bytes = self.kept_bytes.get() + block.capacity as u64;
        if bytes <= self.kept_bytes_max() {
            self.kept_bytes.set(bytes);
            self.classes.borrow_mut()[class].kept.push(block);
        }
    }

    /// Frees half of the blocks that were not needed since the last trim. Load arrives in bursts,
    /// and freed memory would cause page faults in the next burst. Frees all of them if their class
    /// was not used at all.
    pub(crate) fn trim(&self) {
        if !self.is_busy() {
            self.load.on_ended();
        }
        self.turnover_bytes.set(0);
        for class in self.classes.borrow_mut().iter_mut() {
            let count = if class.is_used { class.spare.div_ceil(2) } else { class.spare };
            self.kept_bytes.set(self.kept_bytes.get() - class.free(count));
            (class.spare, class.missed, class.is_used) = (class.kept.len(), 0, false);
        }
    }

    /// Returns whether so many bytes were lent since the last trim that a load is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        self.turnover_bytes.get() >= BUSY_BYTES
    }

    fn kept_bytes_max(&self) -> u64 {
        self.budget + self.storage_bytes.saturating_sub(self.lent_bytes.get())
    }

    /// Returns the number of bytes in kept blocks.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.kept_bytes.get()
    }
}

/// Returns the capacity of a buffer for at least `bytes`.
pub(crate) fn rounded(bytes: usize) -> usize {
    let pages = bytes.max(1).next_multiple_of(PAGE);
    if pages <= CUT_MAX { pages.next_power_of_two() } else { pages }
}

/// Like [`rounded`], but also rounds up to the size classes above 1 MiB. Buffers for files do not
/// do that, because a read fills its whole buffer.
pub(crate) fn rounded_to_class(bytes: usize) -> usize {
    if bytes > CUT_MAX && bytes <= KEPT_MAX { bytes.next_multiple_of(step_below(bytes)) } else { rounded(bytes) }
}

/// Returns the distance between the size classes that end at the next power of two from `bytes` on.
fn step_below(bytes: usize) -> usize {
    bytes.next_power_of_two() / (2 * STEPS)
}

/// Returns the size class of `capacity`, or `None` if blocks of this capacity are not kept.
pub(super) fn class(capacity: usize) -> Option<usize> {
    if capacity <= CUT_MAX {
        return capacity.is_power_of_two().then(|| (capacity / PAGE).trailing_zeros() as usize);
    }
    let step = step_below(capacity);
    let doublings = (step * STEPS / CUT_MAX).ilog2() as usize;
    let class = SMALL_CLASSES + doublings * STEPS + (capacity.div_ceil(step) - STEPS - 1);
    (capacity <= KEPT_MAX && capacity.is_multiple_of(step)).then_some(class)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::dma::DmaBuf;

    fn under_heavy_load(budget: u64) -> Slab {
        let slab = Slab::new(budget, 0);
        slab.load.assume_heavy();
        slab
    }

    #[test]
    fn only_a_heavy_load_gets_arenas() {
        let has_arena = |ms_per_block: u64| {
            let slab = Slab::new(16 << 20, 0);
            let blocks: Vec<_> = (0..100).map(|step| slab.lend(CUT_MAX, || step * ms_per_block * 1_000_000)).collect();
            blocks.iter().any(|block| block.mapping.as_ref().is_some_and(|mapping| mapping.len == ARENA))
        };
        assert_eq!([2, 20].map(has_arena), [true, false]);
        let slab = under_heavy_load(16 << 20);
        slab.trim();
        assert!(!slab.load.is_heavy(), "nothing was lent since the last trim");
    }

    #[test]
    fn large_blocks_share_an_arena_and_return_their_pages() {
        let slab = under_heavy_load(4 << 20);
        let plain: Vec<PageBlock> = (0..ARENA / MAPPED_MIN).map(|_| slab.take_or_make(MAPPED_MIN)).collect();
        assert!(plain.iter().all(|block| block.mapping.as_ref().is_some_and(|mapping| mapping.len == MAPPED_MIN)));
        assert_eq!(slab.kept_bytes(), 0, "a few are no reason for an arena");
        let first = slab.take_or_make(MAPPED_MIN);
        assert_eq!(slab.kept_bytes() as usize, ARENA - MAPPED_MIN);
        let arena = first.mapping.clone().expect("not of the heap");
        assert_eq!(arena.start.as_ptr() as usize % ARENA, 0);
        let blocks: Vec<PageBlock> = (1..ARENA / MAPPED_MIN).map(|_| slab.take(MAPPED_MIN).expect("kept")).collect();
        assert!(blocks.iter().all(|block| Arc::ptr_eq(block.mapping.as_ref().expect("mapped"), &arena)));
        assert!(slab.take(MAPPED_MIN).is_none());
        let mut places: Vec<usize> = blocks.iter().map(|block| block.start.as_ptr() as usize).collect();
        places.push(first.start.as_ptr() as usize);
        places.sort_unstable();
        assert!(places.windows(2).all(|pair| pair[1] - pair[0] == MAPPED_MIN));
        let mut buf = DmaBuf { block: Some(first), len: 0, home: None };
        buf.whole_mut().fill(7);
        drop(buf);
        drop(blocks);
        assert_eq!(Arc::strong_count(&arena), 1, "nothing else keeps it");
    }

    #[test]
    fn announced_blocks_come_from_an_arena_only_while_their_class_grows() {
        let slab = under_heavy_load(16 << 20);
        assert!((0..100).all(|_| slab.take_or_join_growth(CUT_MAX).is_none()));
        let _in_use: Vec<PageBlock> = (0..4).map(|_| slab.take_or_make(CUT_MAX)).collect();
        assert_eq!(slab.kept_bytes(), 0);
        let joined = slab.take_or_join_growth(CUT_MAX).expect("the class grows");
        assert!(joined.mapping.as_ref().is_some_and(|mapping| mapping.len == ARENA));
        assert!(slab.take_or_join_growth(CUT_MAX / 2).is_none());
        let _last = slab.take(CUT_MAX);
        slab.trim();
        assert!(slab.take_or_join_growth(CUT_MAX).is_none(), "the growth has ended");
    }

    #[test]
    fn a_slab_keeps_up_to_its_budget() {
        let slab = Slab::new(5 * PAGE as u64, 0);
        for _ in 0..7 {
            slab.put(PageBlock::new(PAGE));
        }
        assert_eq!(slab.kept_bytes(), 5 * PAGE as u64);
        assert!(slab.take(PAGE).is_some());
        assert!(slab.take(2 * PAGE).is_none());
        slab.put(PageBlock::new(PAGE));
        slab.trim();
        assert_eq!(slab.kept_bytes(), 5 * PAGE as u64, "there was a moment when none was spare");
        let used = slab.take(PAGE).expect("kept");
        slab.put(used);
        for left in [3, 0] {
            slab.trim();
            assert_eq!(slab.kept_bytes(), left * PAGE as u64, "half of the unneeded ones, and without use all");
        }
    }

    #[test]
    fn every_frame_up_to_the_largest_kept_size_has_a_class() {
        let mut sizes: Vec<usize> = (1..=KEPT_MAX / PAGE).map(|pages| rounded_to_class(pages * PAGE - 1)).collect();
        sizes.dedup();
        assert!(sizes.iter().map(|size| class(*size)).eq((0..CLASSES).map(Some)), "{sizes:?}");
        assert_eq!(rounded_to_class(CUT_MAX + 1), CUT_MAX + CUT_MAX / 4);
        assert_eq!([CUT_MAX + PAGE, 2 * KEPT_MAX].map(class), [None; 2]);
    }

    #[test]
    fn tails_that_are_emptied_at_once_get_the_same_blocks_again() {
        let slab = Slab::new(1 << 20, 64 << 20);
        let cycle = || {
            let sizes = [MAPPED_MIN, 2 * MAPPED_MIN, 4 * MAPPED_MIN, 8 * MAPPED_MIN];
            let blocks: Vec<PageBlock> =
                sizes.iter().flat_map(|size| [*size; 50]).map(|it| slab.lend(it, || 0)).collect();
            blocks.into_iter().for_each(|block| slab.give_back(block));
        };
        cycle();
        slab.trim();
        cycle();
        assert!(!slab.is_busy());
        cycle();
        assert!(slab.is_busy());
        assert!(slab.classes.borrow().iter().all(|class| class.missed == 0), "no block was created");
        (0..2).for_each(|_| slab.trim());
        assert_eq!((slab.kept_bytes(), slab.is_busy()), (0, false));
    }

    #[test]
    fn blocks_of_one_size_give_way_to_those_of_another() {
        let slab = Slab::new(0, 24 << 20);
        (0..24).for_each(|_| slab.put(PageBlock::new(CUT_MAX)));
        let lent: Vec<PageBlock> = (0..3).map(|_| slab.lend(4 << 20, || 0)).collect();
        assert_eq!(slab.kept_bytes(), 12 << 20);
        lent.into_iter().for_each(|block| slab.give_back(block));
        assert_eq!(slab.kept_bytes(), 24 << 20);
    }
}
