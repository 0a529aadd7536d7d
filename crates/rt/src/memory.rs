//! Memory limits: each request holds a permit for the bytes that it may occupy.

pub(crate) mod budget;

use crate::shard::Shard;
use std::rc::Rc;

pub use budget::{DecompressionMemory, Memory, Permit};

/// Returns this shard's share of the memory for requests.
///
/// # Panics
/// Panics outside a shard.
pub fn memory() -> Rc<Memory> {
    Shard::with(|shard| shard.memory.clone())
}

/// Returns this shard's budget for decompression.
///
/// # Panics
/// Panics outside a shard.
pub fn decompression_memory() -> Rc<DecompressionMemory> {
    Shard::with(|shard| shard.decompression.clone())
}
