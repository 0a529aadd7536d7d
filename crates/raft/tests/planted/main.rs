//! Shows that the tests of the core can find something: the attack, the conversations and the
//! search run against a copy of the core with planted bugs, and must find each bug.
//!
//! The copy is the package in `core`, and `core/bugs.rs` lists its bugs. Each of the three tests
//! has two roots over the same modules: its `main.rs` uses the real core and has no bugs, and its
//! `planted.rs` is a part of this program.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]
#![allow(dead_code, reason = "some items of the shared modules serve only the runs without bugs")]

// In this program, the shared modules get the copy when they import the core.
extern crate planted_raft as ailurus_raft;

#[path = "../attack/planted.rs"]
mod attack;
#[path = "../conversations/planted.rs"]
mod conversations;
#[path = "../search/planted.rs"]
mod search;

use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use ailurus_raft::planted::{is_planted, plant};

/// Runs `test` with one bug switched on. A panic is expected then, so it is returned and not
/// printed.
fn with_bug<T>(bug: &'static str, test: impl FnOnce() -> T) -> std::thread::Result<T> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let report = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if is_planted("") {
                report(panic);
            }
        }));
    });
    plant(bug);
    let result = panic::catch_unwind(AssertUnwindSafe(test));
    plant("");
    result
}
