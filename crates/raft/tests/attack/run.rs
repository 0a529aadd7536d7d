//! The attack on the world of one seed.

use super::world::{Totals, World};

/// Steps of one seed. Then the world heals and must progress.
pub(crate) const STEPS_PER_SEED: u64 = 5_000;

/// Returns the number in an environment variable, if it is set.
pub(crate) fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().expect("a number"))
}

/// Attacks the world of a seed, and returns what has happened. Panics at a violation.
pub(crate) fn attack(seed: u64) -> Totals {
    let mut world = World::new(seed);
    world.is_traced = std::env::var_os("AILURUS_RAFT_TRACE").is_some();
    world.run(STEPS_PER_SEED);
    world.heal();
    world.disturb();
    world.totals
}
