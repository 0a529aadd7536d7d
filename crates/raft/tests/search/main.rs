//! Visits every state that three replicas of the real core can reach within bounds.
//! `docs/proof.md` states what is searched, and why the reductions miss nothing.
//!
//! `AILURUS_RAFT_SEARCH` chooses the bounds: `all`, or for example `3,2,1,1,entries` (see
//! `bounds`). Without it, the search takes a few seconds.
//!
//! Reading order: `bounds`, `truth` (what must hold), `machine`, `links`, `steps`, `states`.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod bounds;
mod links;
mod machine;
mod states;
mod steps;
mod table;
mod truth;

use std::panic::{AssertUnwindSafe, catch_unwind};

use ailurus_raft::planted::{is_planted, plant};
use bounds::Bounds;
use states::{Mode, Search};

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

/// Planted bugs, each with bounds within which it must be found.
const BUGS: &[(&str, &str)] = &[
    ("second vote", "1,1,0,1,nothing"),
    ("compare terms", "2,2,0,1,nothing"),
    ("S1", "1,2,0,1,nothing"),
    ("S2", "1,2,0,1,nothing"),
    ("S4", "2,1,0,1,entries"),
    ("S4 host", "2,1,0,1,everything"),
    ("S9", "3,2,1,1,nothing"),
    ("S11", "1,1,0,1,everything"),
    ("S11 vote", "1,1,0,1,everything"),
    ("S19", "3,2,0,1,nothing"),
];

/// Runs a search, and returns it with its violation.
fn search(bounds: &str, mode: Mode) -> (Search, Option<String>) {
    let mut search = Search::new(Bounds::parse(bounds), mode);
    let violation =
        catch_unwind(AssertUnwindSafe(|| search.run())).err().map(|panic| match panic.downcast::<String>() {
            Ok(text) => *text,
            Err(panic) => panic.downcast::<&str>().expect("a panic has a text").to_string(),
        });
    (search, violation)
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

#[test]
fn planted_bugs_are_found() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if is_planted("") {
            report(panic);
        }
    }));
    let mut missed = Vec::new();
    for ((bug, bounds), mode) in BUGS.iter().flat_map(|bug| [(bug, Mode::Exact), (bug, Mode::Merging)]) {
        plant(bug);
        let (search, violation) = search(bounds, mode);
        plant("");
        // A bug that only invalidates a reduction has not been shown to do harm.
        match violation.filter(|text| !text.contains("reduction: ")) {
            Some(text) => println!("{bug}, {mode:?}: found after {} states: {text}", search.size()),
            None => missed.push((bug, mode)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
    println!("raft result: {} planted bugs found", BUGS.len());
}
