//! Random numbers for tests, separate from those of the simulated machine.

use crate::random::generator::{Random, mix};
use std::time::Duration;

/// A random generator for the decisions of a test, such as the steps of its model or the moment of
/// a power failure.
///
/// The generator is independent of the machine's own. The machine's decisions therefore stay the
/// same if the test draws more numbers. It also keeps its state across a simulated crash.
pub struct Dice(Random);

impl Dice {
    /// Creates a generator. The same seed always results in the same numbers, which differ from
    /// those of a machine with that seed.
    pub fn new(seed: u64) -> Self {
        Dice(Random::new(mix(!seed)))
    }

    /// Returns a number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.below(bound)
    }

    /// Returns true with a probability of `ppm` parts per million.
    pub fn chance(&mut self, ppm: u32) -> bool {
        // A rate of 0 must not draw a number. Otherwise, disabling a fault would change all later
        // choices of the same seed.
        ppm > 0 && self.below(1_000_000) < u64::from(ppm)
    }

    /// Returns a random duration between 0.5 and 1.5 times `usual`.
    pub fn around(&mut self, usual: Duration) -> Duration {
        let nanos = usual.as_nanos() as u64;
        if nanos == 0 { Duration::ZERO } else { Duration::from_nanos(nanos / 2 + self.below(nanos)) }
    }
}
