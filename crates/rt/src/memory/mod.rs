//! Memory limits: each request holds a permit for the bytes that it may occupy.
//!
//! The buffers are in [`dma`] (aligned, for direct I/O), `chunk` (shared while it is filled) and
//! `parts` (several for one write). `allocator` configures the global allocator.

#[cfg(feature = "mimalloc")]
pub mod allocator;
pub(crate) mod budget;
pub(crate) mod chunk;
pub mod dma;
pub(crate) mod parts;

use crate::reactor::shard::Shard;
use std::rc::Rc;

pub use budget::{DecompressionMemory, Memory, Permit};

/// Returns this shard's share of the memory for requests.
///
/// # Panics
/// Panics outside a shard.
pub fn memory() -> Rc<Memory> {
    Shard::with(|shard| shard.memory.clone())
}

/// Returns whether the machine is about to run out of memory, for example because of other
/// processes. This takes a few system calls. A simulated machine always has enough memory.
///
/// # Panics
/// Panics outside a shard.
pub fn is_scarce() -> bool {
    !Shard::with(|shard| shard.is_simulated()) && crate::process::cgroup::is_memory_scarce()
}

/// Returns this shard's budget for decompression.
///
/// # Panics
/// Panics outside a shard.
pub fn decompression_memory() -> Rc<DecompressionMemory> {
    Shard::with(|shard| shard.decompression.clone())
}
