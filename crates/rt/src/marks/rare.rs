//! Marks for rare paths, which show whether simulated runs reach them.

/// Marks a rare path, such as the handling of a full disk. In simulation, the mark counts how often
/// the path is taken ([`crate::sim::World::reached`]). In the broker it compiles to nothing.
///
/// The name must be unique in the code base. `cargo xtask rare` runs the tests and fails if one of
/// the marks was never reached.
///
/// ```
/// # let free_bytes = 0;
/// if free_bytes == 0 {
///     ailurus_rt::rare!("example: the disk is full");
/// }
/// ```
#[macro_export]
macro_rules! rare {
    ($name:literal) => {
        $crate::marks::rare::reached($name)
    };
}

/// Counts a path that is marked with [`rare!`].
#[doc(hidden)]
#[inline(always)]
#[cfg_attr(not(feature = "sim"), allow(unused_variables))]
pub fn reached(name: &'static str) {
    #[cfg(feature = "sim")]
    crate::reactor::shard::Shard::try_with(|shard| {
        if let Some(machine) = shard.sim_machine() {
            machine.shared.reach(name);
        }
    });
}
