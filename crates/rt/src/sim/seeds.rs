//! The seeds that a test on the simulated machine uses.

/// Returns the seeds for one test, which are `few` by default. `AILURUS_SIM_TIMES=10` makes every
/// test that calls this function use ten times as many seeds, and `AILURUS_SIM_SKIP=1` leaves out
/// the first tenth of those. `AILURUS_SIM_SEED=17` selects only seed 17, to investigate a failure.
///
/// # Panics
/// Panics if one of these variables is set and is not a number, or if they leave no seed. A run
/// with other seeds than requested would prove nothing.
pub fn seeds(few: u64) -> std::ops::Range<u64> {
    if let Some(one) = number("AILURUS_SIM_SEED") {
        return one..one + 1;
    }
    let (skip, times) = (number("AILURUS_SIM_SKIP").unwrap_or(0), number("AILURUS_SIM_TIMES").unwrap_or(1));
    assert!(skip < times, "AILURUS_SIM_SKIP must be less than AILURUS_SIM_TIMES");
    few * skip..few * times
}

/// Returns the number in `AILURUS_SIM_VARIANT`, which is 0 by default. Each variant gives each seed
/// another run, so that a test with a fixed seed also meets other orders of events.
pub(super) fn variant() -> u64 {
    number("AILURUS_SIM_VARIANT").unwrap_or(0)
}

/// Returns the seed that replaces `seed` in the current [`variant`]. This is its own inverse.
pub(super) fn varied(seed: u64) -> u64 {
    seed ^ variant().rotate_left(32)
}

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is a number, not {text:?}")))
}
