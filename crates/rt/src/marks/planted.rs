//! Planted bugs, which show what the simulator can find.

/// Returns whether the simulated world has this bug ([`crate::sim::World::plant`]). Outside a
/// simulation the result is always `false`, and the compiler removes the bug.
///
/// ```
/// # fn flush() {}
/// if !ailurus_rt::planted!("example: forget to flush") {
///     flush();
/// }
/// ```
#[macro_export]
macro_rules! planted {
    ($name:literal) => {
        $crate::marks::planted::is_planted($name)
    };
}

/// Returns whether the simulated world has the bug `name`. See [`planted!`].
#[doc(hidden)]
#[inline(always)]
#[cfg_attr(not(feature = "sim"), allow(unused_variables))]
pub fn is_planted(name: &'static str) -> bool {
    #[cfg(feature = "sim")]
    return crate::reactor::shard::Shard::try_with(|shard| {
        shard.sim_machine().is_some_and(|machine| machine.shared.planted.get() == Some(name))
    })
    .unwrap_or(false);
    #[cfg(not(feature = "sim"))]
    false
}
