//! Budgets of bytes, and their permits.

use ailurus_base::sync::{Semaphore, Units};
use std::rc::Rc;

/// A budget of bytes, granted as permits in the order of the requests.
pub struct Memory {
    units: Rc<Semaphore>,
    largest: u64,
}

/// The permission to occupy a number of bytes. Dropping it returns the bytes to their [`Memory`].
pub struct Permit(Units);

impl Memory {
    /// Creates a budget of `bytes`.
    pub fn new(bytes: u64) -> Rc<Memory> {
        Rc::new(Memory { units: Semaphore::new(bytes), largest: bytes / 2 })
    }

    /// Creates a budget of `bytes` that can be granted to a single holder as a whole. Only suitable
    /// for holders that never wait for a second permit.
    fn undivided(bytes: u64) -> Rc<Memory> {
        Rc::new(Memory { units: Semaphore::new(bytes), largest: bytes })
    }

    /// Returns the size of the largest possible permit. This is half of the budget, so that one
    /// request never has to wait until all others are done. A request that needs more must be
    /// refused, because it would never be granted.
    pub fn largest(&self) -> u64 {
        self.largest
    }

    /// Returns the number of free bytes.
    pub fn free(&self) -> u64 {
        self.units.free()
    }

    /// Returns the number of waiting requests.
    pub fn waiting(&self) -> usize {
        self.units.waiting()
    }

    /// Returns a permit for `bytes`, or `None` if the bytes are not free or other requests are
    /// already waiting.
    pub fn try_acquire(self: &Rc<Self>, bytes: u64) -> Option<Permit> {
        self.units.try_acquire(bytes).map(Permit)
    }

    /// Waits for a permit for `bytes`. Permits are granted in the order of the requests.
    ///
    /// # Panics
    /// Panics if `bytes` is above [`Memory::largest`], because such a permit is never granted.
    pub async fn acquire(self: &Rc<Self>, bytes: u64) -> Permit {
        assert!(bytes <= self.largest, "a permit of {bytes} bytes is never granted (largest: {})", self.largest);
        Permit(self.units.acquire(bytes).await)
    }
}

impl Permit {
    /// Returns the number of bytes of this permit.
    pub fn bytes(&self) -> u64 {
        self.0.count()
    }

    /// Adds the bytes of `other` to this permit.
    ///
    /// # Panics
    /// Panics if `other` was granted by another [`Memory`].
    pub fn join(&mut self, other: Permit) {
        self.0.join(other.0);
    }

    /// Moves `bytes` of this permit into a new permit.
    ///
    /// # Panics
    /// Panics if this permit has fewer bytes.
    pub fn split(&mut self, bytes: u64) -> Permit {
        Permit(self.0.split(bytes))
    }
}

/// One shard's budget for the state of decoders and encoders: history windows, tables and buffers.
///
/// The budget has three parts, so that no use waits for a slower one: small decoders of producers
/// never wait for large ones, and neither waits for background work. Within one part, permits are
/// granted in the order of the requests. A holder takes one permit for everything that it needs and
/// never waits for another permit while it holds one, so every wait ends.
///
/// A decoder that is too large for the parts of producers waits with the background work.
pub struct DecompressionMemory {
    small: Rc<Memory>,
    large: Rc<Memory>,
    background: Rc<Memory>,
}

impl DecompressionMemory {
    /// Creates a budget of `bytes` and splits it. Background work gets the largest part because it
    /// also compresses what it has decompressed.
    pub fn new(bytes: u64) -> Rc<DecompressionMemory> {
        let (small, large) = (bytes / 8, bytes / 4);
        Rc::new(DecompressionMemory {
            small: Memory::undivided(small),
            large: Memory::undivided(large),
            background: Memory::undivided(bytes - small - large),
        })
    }

    /// Waits for a permit for `bytes` on behalf of a producer. Returns `None` if `bytes` is above
    /// [`DecompressionMemory::largest`].
    pub async fn acquire(&self, bytes: u64) -> Option<Permit> {
        // Only decoders that need at most a quarter of the small part use it, so that several of
        // them can run concurrently.
        if bytes <= self.small.largest() / 4 {
            grant(&self.small, bytes).await
        } else {
            self.acquire_large(bytes).await
        }
    }

    /// Like [`DecompressionMemory::acquire`], but never uses the part for small decoders.
    pub async fn acquire_large(&self, bytes: u64) -> Option<Permit> {
        match bytes {
            _ if bytes <= self.large.largest() => grant(&self.large, bytes).await,
            _ if bytes <= self.largest() => grant(&self.background, bytes).await,
            _ => None,
        }
    }

    /// Waits for a permit for `bytes` on behalf of background work. Returns `None` if `bytes` is
    /// more than the whole part for background work.
    pub async fn acquire_background(&self, bytes: u64) -> Option<Permit> {
        grant(&self.background, bytes).await
    }

    /// Returns the size of the largest permit of [`DecompressionMemory::acquire`]. It is half of
    /// the budget, which leaves an eighth for the encoder when compaction rewrites such a batch.
    pub fn largest(&self) -> u64 {
        2 * self.large.largest()
    }

    /// Returns the number of free bytes.
    pub fn free(&self) -> u64 {
        self.small.free() + self.large.free() + self.background.free()
    }
}

async fn grant(memory: &Rc<Memory>, bytes: u64) -> Option<Permit> {
    if bytes > memory.largest() { None } else { Some(memory.acquire(bytes).await) }
}
