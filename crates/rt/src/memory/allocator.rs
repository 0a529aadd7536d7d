//! Returns the free pages of the global allocator to the operating system.

// SAFETY: this is the signature in `mimalloc.h`. Any thread may call the function at any time, and
// it releases only memory that is free.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Returns this thread's free pages of mimalloc, for [`crate::RuntimeConfig::trim_allocator`].
/// mimalloc does this by itself only during later allocations, which an idle shard does not make.
///
/// A program that uses this function must link mimalloc.
#[inline]
pub fn trim_mimalloc() {
    mi_collect(true);
}
