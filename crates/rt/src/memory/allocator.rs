//! Settings of the global allocator: when it returns free pages, and the use of huge pages.

use std::ffi::{c_int, c_long};

/// `mi_option_purge_delay` in `mimalloc.h`.
const PURGE_DELAY_OPTION: c_int = 15;
/// `mi_option_arena_purge_mult` in `mimalloc.h`.
const PURGE_MULTIPLIER_OPTION: c_int = 24;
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

/// Corrects two defaults of mimalloc.
///
/// - It keeps free pages four times as long as the configured delay. That is too long for a small
///   memory limit.
/// - With its feature `no_thp`, it disables huge pages for the whole process before `main` begins.
///   The slabs of [`super::dma`] need them.
///
/// A program that uses this function must link mimalloc.
#[inline]
pub fn configure_mimalloc() {
    mi_option_set(PURGE_MULTIPLIER_OPTION, 1);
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

#[cfg(test)]
mod tests {
    use mimalloc as _;

    use super::*;

    // SAFETY: this is the signature in `mimalloc.h`. The function checks the option.
    #[allow(unsafe_code, reason = "see SAFETY above")]
    unsafe extern "C" {
        safe fn mi_option_get(option: c_int) -> c_long;
    }

    #[test]
    fn free_pages_are_kept_for_a_second_or_a_minute() {
        let options = || [PURGE_DELAY_OPTION, PURGE_MULTIPLIER_OPTION].map(|option| mi_option_get(option));
        assert_eq!(options(), [1000, 4], "compare the numbers of the options with mimalloc.h");
        configure_mimalloc();
        assert_eq!(options(), [1000, 1]);
        delay_mimalloc_purges();
        assert_eq!(options(), [60_000, 1]);
    }
}
