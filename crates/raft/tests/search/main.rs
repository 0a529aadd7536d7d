//! Visits every state that three replicas of the real core can reach within bounds.
//! `docs/proof.md` states what is searched, and why the reductions miss nothing.
//!
//! `AILURUS_RAFT_SEARCH` chooses the bounds: `all`, or for example `3,2,1,1,entries` (see
//! `bounds`). Without it, the search takes a few seconds.
//!
//! Reading order: `bounds`, `truth` (what must hold), `machine`, `links`, `steps`, `states`, `run`.
//! `planted.rs` runs the same search against planted bugs.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod bounds;
mod links;
mod machine;
mod run;
mod states;
mod steps;
mod table;
mod truth;

use run::search;
use states::Mode;

/// The bounds of each run of the tests.
const QUICK: &[&str] = &["3,2,1,1,nothing", "2,2,0,1,entries", "2,1,0,1,everything"];

/// The bounds of the long run.
const ALL: &[&str] = &[
    "3,3,1,1,nothing",
    "2,2,2,2,nothing",
    "3,2,0,1,entries",
    "1,2,1,1,entries",
    "3,1,0,1,everything",
    "2,2,0,1,everything",
];

/// Returns whether the host has a planted bug. It has one only under the root `planted.rs`.
fn is_planted(_bug: &str) -> bool {
    false
}

#[test]
fn no_state_within_the_bounds_violates_an_invariant() {
    let wanted = std::env::var("AILURUS_RAFT_SEARCH").unwrap_or_default();
    let list = match wanted.as_str() {
        "" => QUICK,
        "all" => ALL,
        bounds => &[bounds],
    };
    for bounds in list {
        let (search, violation) = search(bounds, Mode::Merging);
        if let Some(violation) = violation {
            drop(search);
            let (exact, confirmed) = self::search(bounds, Mode::Exact);
            panic!("{bounds}: {violation}\nwithout merging: {confirmed:?}, one step after:\n{}", exact.path());
        }
        println!("raft result: `{bounds}` complete, {} states", search.size());
    }
}
