//! The random generator of the simulated disk, and the probabilities that it draws for a crash.

use std::time::Duration;

/// The SplitMix64 generator. It has one word of state, every seed is equally good, and the numbers
/// are the same on every platform. Not suitable for secrets.
#[derive(Clone, Debug)]
pub(super) struct DiskRandom(u64);

impl DiskRandom {
    pub(super) fn new(seed: u64) -> DiskRandom {
        DiskRandom(seed)
    }

    pub(super) fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// Returns a uniformly distributed number below `n`, which must be at least 1.
    pub(super) fn below(&mut self, n: u64) -> u64 {
        assert!(n > 0, "a die needs a side");
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u64
    }

    /// Returns true with a probability of `ppm` parts per million.
    pub(super) fn chance(&mut self, ppm: u32) -> bool {
        // A rate of 0 must not draw a number. Otherwise, disabling a fault would change all later
        // choices of the same seed.
        ppm > 0 && self.below(1_000_000) < u64::from(ppm)
    }

    /// Returns a random duration between 0.5 and 1.5 times `usual`.
    pub(super) fn around(&mut self, usual: Duration) -> Duration {
        let nanos = usual.as_nanos() as u64;
        if nanos == 0 { Duration::ZERO } else { Duration::from_nanos(nanos / 2 + self.below(nanos)) }
    }
}

/// The probabilities with which one crash keeps unflushed data. They are drawn once per crash, so
/// that the extreme cases "all lost" and "all kept" occur as often as each mixture.
#[derive(Clone, Copy, Debug)]
pub(super) struct CrashOdds {
    pub(super) kept_ppm: u32,
    pub(super) reordered_ppm: u32,
}

impl CrashOdds {
    pub(super) fn draw(dice: &mut DiskRandom) -> CrashOdds {
        let kept_ppm = [0, 100_000, 500_000, 900_000, 1_000_000][dice.below(5) as usize];
        let reordered_ppm = [0, 0, 100_000, 500_000][dice.below(4) as usize];
        CrashOdds { kept_ppm, reordered_ppm }
    }
}
