//! Calls that a simulated network delivers after their caller has given them up.

use std::time::Duration;

/// Returns the time for which the next call is stuck on its way, if it is. The caller must treat
/// the call as unanswered, and still send it after this time.
///
/// Faults of connections seldom let a call arrive after its repetition. A protocol that must
/// tolerate this order asks here before each call. Outside a simulation the result is always
/// `None`, and the compiler removes the branch.
#[inline(always)]
pub fn stuck_call() -> Option<Duration> {
    #[cfg(feature = "sim")]
    return crate::reactor::shard::Shard::try_with(|shard| {
        shard.sim_machine()?.shared.with_network(crate::sim::SimNetwork::draw_stuck_call)
    })
    .flatten();
    #[cfg(not(feature = "sim"))]
    None
}
