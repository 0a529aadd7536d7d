//! Settings of the global allocator: when it returns free pages, and the use of huge pages.

use std::ffi::{c_int, c_long};

/// `mi_option_purge_delay` in `mimalloc.h`.
const PURGE_DELAY_OPTION: c_int = 15;
/// The time in milliseconds after which a busy process returns free pages, with
/// [`delay_mimalloc_purges`].
const PURGE_DELAY_MS: c_long = 60_000;

// SAFETY: these are the signatures in `mimalloc.h`. Any thread may call the functions at any time.
// `mi_collect` releases only memory that is free. `mi_option_set` checks the option, and stores one
// word, of which other threads read the old or the new value.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_option_set(option: c_int, value: c_long);
}

/// Lets the slabs of [`super::dma`] get the huge pages that they request. With its feature
/// `no_thp`, mimalloc requests none for the heap, but it also disables them for the whole process
/// before `main` begins.
pub fn allow_huge_pages() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(false) {
        tracing::warn!(%error, "huge pages cannot be enabled, so direct I/O needs more CPU time");
    }
}

/// Lets mimalloc keep free pages for a minute instead of a second, unless [`trim_mimalloc`] is
/// called. Small tails lie on the heap, and are freed and allocated again several times a second.
///
/// A program that uses this function must link mimalloc.
#[inline]
pub fn delay_mimalloc_purges() {
    mi_option_set(PURGE_DELAY_OPTION, PURGE_DELAY_MS);
}

/// Returns this thread's free pages of mimalloc, for [`crate::RuntimeConfig::trim_allocator`].
/// mimalloc does this by itself only during later allocations, which an idle shard does not make.
///
/// A program that uses this function must link mimalloc.
#[inline]
pub fn trim_mimalloc() {
    mi_collect(true);
}
