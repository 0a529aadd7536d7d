//! Bugs that the attack must find. Otherwise a sound run proves nothing.
//!
//! This file is a part of the test `planted`. A bug is planted where the core or its host would
//! have it. Its name is the safety rule that it breaks, or a few words. `AILURUS_RAFT_BUGS` chooses
//! the bugs to look for: `all`, or names such as `S9,S11`.

mod faults;
mod healing;
mod host;
mod log;
mod random;
mod run;
mod truth;
mod world;

use ailurus_raft::planted::{CORE_BUGS, is_planted};

use crate::with_bug;
use run::{STEPS_PER_SEED, attack, variable};

/// The bugs, each with the number of thousands of steps within which it must be found.
const BUGS: &[(&str, u64)] = &[
    ("S1", 1_000),
    ("S2", 1_000),
    ("S3", 20_000),
    ("S4", 1_000),
    ("S4 host", 1_000),
    ("S5", 1_000),
    ("S6", 1_000),
    ("S7", 1_000),
    ("S8", 20_000),
    ("S9", 1_000_000),
    ("S10", 1_000),
    ("S11", 20_000),
    ("S11 vote", 1_000),
    ("S11 own vote", 1_000),
    ("S12", 1_000),
    ("S13", 20_000),
    ("S14", 1_000),
    ("S15", 1_000),
    ("S16", 1_000),
    ("S17", 1_000),
    ("S18", 1_000),
    ("S19", 1_000),
    ("S20 disk", 100_000),
    ("S20 copy", 100_000),
    ("old answers", 20_000),
    ("old votes", 20_000),
    ("compare offsets", 1_000_000),
    ("compare terms", 1_000),
    ("flushed at the leader", 1_000),
    ("flushed at a follower", 1_000),
    ("second vote", 1_000),
    ("repeated vote", 1_000_000),
    ("half of the votes", 1_000),
    ("half of the disks", 1_000),
    ("two changes", 1_000),
    ("two voters", 20_000),
    ("change before commit", 1_000_000),
    ("early read", 1_000),
    ("unconfirmed read", 20_000),
    ("copy not flushed", 1_000),
    ("impatient", 1_000),
    ("silent disk", 1_000),
    ("deaf leader", 1_000),
    ("no protection", 20_000),
    ("lost message", 1_000),
    ("search from unflushed", 20_000),
    ("early transfer", 1_000),
    ("reads move the timer", 1_000),
];

/// Bugs that need at most so many thousands of steps are found by each run of the tests.
const QUICK: u64 = 1_000;

/// Returns the number of steps after which the attack finds a bug, or `None` if it needs more.
fn find(bug: &'static str, steps_max: u64) -> Option<u64> {
    let first = variable("AILURUS_RAFT_SEED").unwrap_or(0);
    let seeds = first..first + steps_max.div_ceil(STEPS_PER_SEED);
    let found = seeds.clone().find(|seed| with_bug(bug, || attack(*seed)).is_err());
    found.map(|seed| (seed - first + 1) * STEPS_PER_SEED)
}

/// Otherwise a fault of the copy itself would count as the discovery of each bug.
#[test]
fn the_copy_without_a_bug_has_no_violation() {
    assert_eq!(find("", QUICK * 1000), None);
}

#[test]
fn every_bug_of_the_core_has_a_limit() {
    let unlisted: Vec<_> = CORE_BUGS.iter().filter(|bug| BUGS.iter().all(|(listed, _)| listed != *bug)).collect();
    assert!(unlisted.is_empty(), "the attack does not look for {unlisted:?}");
}

#[test]
fn planted_bugs_are_found() {
    let wanted = std::env::var("AILURUS_RAFT_BUGS").unwrap_or_default();
    let is_wanted = |(bug, thousands): &&(&str, u64)| match wanted.as_str() {
        "" => *thousands <= QUICK,
        "all" => true,
        names => names.split(',').any(|name| name == *bug),
    };
    let bugs: Vec<_> = BUGS.iter().filter(is_wanted).collect();
    let mut missed = Vec::new();
    for (bug, thousands) in &bugs {
        match find(bug, thousands * 1000) {
            Some(steps) => println!("{bug}: found after {steps} steps"),
            None => missed.push(*bug),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
    println!("raft result: {} planted bugs found by the attack", bugs.len());
}
