//! Attacks the core: up to seven replicas, a network that loses, delays, repeats and reorders
//! messages, and machines that crash and keep any legal part of what they had not flushed.
//!
//! | variable | meaning |
//! |---|---|
//! | `AILURUS_RAFT_STEPS` | number of steps, 2 million unless it is set |
//! | `AILURUS_RAFT_THREADS` | number of threads that share the steps |
//! | `AILURUS_RAFT_SEED` | the first seed; a failure names its seed |
//! | `AILURUS_RAFT_TRACE` | shows every event |
//!
//! Reading order: `truth` (what must hold), `run`, `faults`, `world`, `healing`, then `log` and
//! `host`. `planted.rs` runs the same attack against planted bugs.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod faults;
mod healing;
mod host;
mod log;
mod random;
mod run;
mod truth;
mod world;

use std::sync::atomic::{AtomicU64, Ordering};

use run::{STEPS_PER_SEED, attack, variable};
use world::Totals;

/// A long run tells after so many seeds that it still runs.
const SEEDS_PER_REPORT: u64 = 50_000;

/// Returns whether the host has a planted bug. It has one only under the root `planted.rs`.
fn is_planted(_bug: &str) -> bool {
    false
}

/// Prints the seed of a world that fails.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("repeat this with AILURUS_RAFT_SEED={} AILURUS_RAFT_STEPS=1", self.0);
        }
    }
}

/// Attacks the worlds of successive seeds, until none are left.
fn attack_all(next: &AtomicU64, end: u64) -> Totals {
    let mut totals = Totals::default();
    loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= end {
            return totals;
        }
        let _seed = Seed(seed);
        totals.add(&attack(seed));
        if (seed + 1).is_multiple_of(SEEDS_PER_REPORT) {
            println!("raft: no violation up to seed {seed}");
        }
    }
}

#[test]
fn no_committed_entry_is_ever_lost() {
    let steps = variable("AILURUS_RAFT_STEPS").unwrap_or(2_000_000);
    let first = variable("AILURUS_RAFT_SEED").unwrap_or(0);
    let (next, end) = (AtomicU64::new(first), first + steps.div_ceil(STEPS_PER_SEED));
    let mut totals = Totals::default();
    std::thread::scope(|scope| {
        let threads = variable("AILURUS_RAFT_THREADS").unwrap_or(1);
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(|| attack_all(&next, end))).collect();
        threads.into_iter().for_each(|thread| totals.add(&thread.join().expect("no violation")));
    });
    println!("raft result: no violation in seeds {first} to {}: {totals:?}", end - 1);
    let Totals { committed, acknowledged, elections, crashes, truncations, changes, copies, reads, .. } = totals;
    let happened = [committed, acknowledged, elections, crashes, truncations, changes, copies, reads];
    assert!(steps < 1_000_000 || !happened.contains(&0), "something never happens: {totals:?}");
}
