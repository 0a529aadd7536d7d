//! Bugs that the search must find.
//!
//! This file is a part of the test `planted`.

mod bounds;
mod links;
mod machine;
mod run;
mod states;
mod steps;
mod table;
mod truth;

use ailurus_raft::planted::is_planted;

use crate::with_bug;
use run::search;
use states::Mode;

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

#[test]
fn planted_bugs_are_found() {
    let mut missed = Vec::new();
    for ((bug, bounds), mode) in BUGS.iter().flat_map(|bug| [(bug, Mode::Exact), (bug, Mode::Merging)]) {
        let (search, violation) = with_bug(bug, || search(bounds, mode)).expect("the bounds are valid");
        // A bug that only invalidates a reduction has not been shown to do harm.
        match violation.filter(|text| !text.contains("reduction: ")) {
            Some(text) => println!("{bug}, {mode:?}: found after {} states: {text}", search.size()),
            None => missed.push((bug, mode)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
    println!("raft result: {} planted bugs found by the search", BUGS.len());
}
