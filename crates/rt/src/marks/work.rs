//! Work that takes CPU time in a simulation.

/// Marks one unit of work, such as the handling of one memo. A simulated shard runs no further task
/// until the cost of its work has passed (`World::set_work_cost`). Outside a simulation the
/// compiler removes the call.
#[inline(always)]
pub fn unit_of_work() {
    #[cfg(feature = "sim")]
    crate::reactor::shard::Shard::try_with(|shard| {
        if let Some(machine) = shard.sim_machine() {
            machine.work.update(|units| units + 1);
        }
    });
}
