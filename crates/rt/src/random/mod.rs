//! Random numbers from a seed per shard. The generator is fast, but not suitable for secrets. Those
//! come from the kernel ([`secret_bytes`]).

pub(crate) mod generator;

use crate::reactor::shard::Shard;
use rustix::rand::GetRandomFlags;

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

/// Returns bytes that nobody can predict, for keys, salts and nonces. On a simulated machine, they
/// follow from the seed.
///
/// # Panics
/// Panics if the kernel has no random generator.
pub fn secret_bytes<const N: usize>() -> [u8; N] {
    const { assert!(N <= 256, "the kernel returns up to 256 bytes in one call") };
    if Shard::try_with(|shard| shard.driver().is_none()) == Some(true) {
        return std::array::from_fn(|_| random_u64() as u8);
    }
    let mut bytes = [0; N];
    let filled = rustix::io::retry_on_intr(|| rustix::rand::getrandom(&mut bytes[..], GetRandomFlags::empty()));
    assert_eq!(filled, Ok(N), "the kernel provides random bytes");
    bytes
}
