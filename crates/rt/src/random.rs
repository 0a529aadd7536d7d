//! Random numbers from a seed per shard. The generator is fast, but not suitable for secrets.

pub(crate) mod generator;

use crate::shard::Shard;

/// Returns 64 random bits.
///
/// # Panics
/// Panics outside a shard.
pub fn random_u64() -> u64 {
    Shard::with(|shard| shard.random.next())
}

/// Returns a random number below `bound`.
///
/// # Panics
/// Panics if `bound` is 0, or outside a shard.
pub fn random_below(bound: u64) -> u64 {
    assert!(bound > 0, "there is no number below 0");
    Shard::with(|shard| shard.random.below(bound))
}

/// Returns 128 random bits, for ids.
///
/// # Panics
/// Panics outside a shard.
pub fn random_u128() -> u128 {
    Shard::with(|shard| u128::from(shard.random.next()) << 64 | u128::from(shard.random.next()))
}
