//! A copy of the consensus core in which a test can switch on one planted bug at a time.
//!
//! The build script copies the sources of `ailurus-raft`, and puts each expression that `bugs.rs`
//! names behind a switch. So one compilation serves all bugs, and while none is switched on, the
//! copy evaluates the same expressions as the core.

#![allow(clippy::all, reason = "the sources are checked in `ailurus-raft`, and the bugs are wrong on purpose")]

/// Evaluates `$wrong` if this thread has the bug, and `$correct` otherwise.
macro_rules! switch {
    ($bug:literal, $correct:expr, $wrong:expr) => {
        if $crate::planted::is_planted($bug) { $wrong } else { $correct }
    };
}

include!(concat!(env!("OUT_DIR"), "/src/lib.rs"));

/// The switch for the bugs of the core and of the hosts in its tests.
pub mod planted {
    use std::cell::Cell;

    /// The names of the bugs in the core.
    pub const CORE_BUGS: &[&str] = &include!(concat!(env!("OUT_DIR"), "/names.rs"));

    thread_local! {
        static PLANTED: Cell<&'static str> = const { Cell::new("") };
    }

    /// Switches on one bug for this thread. An empty name switches it off.
    pub fn plant(name: &'static str) {
        PLANTED.set(name);
    }

    /// Returns whether this thread has the bug `name`.
    #[inline(always)]
    pub fn is_planted(name: &'static str) -> bool {
        PLANTED.get() == name
    }
}
