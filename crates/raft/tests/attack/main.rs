//! Attacks the core: up to seven replicas, a network that loses, delays, repeats and reorders
//! messages, and machines that crash and keep any legal part of what they had not flushed.
//!
//! | variable | meaning |
//! |---|---|
//! | `AILURUS_RAFT_STEPS` | number of steps, 2 million unless it is set |
//! | `AILURUS_RAFT_THREADS` | number of threads that share the steps |
//! | `AILURUS_RAFT_SEED` | the first seed; a failure names its seed |
//! | `AILURUS_RAFT_TRACE` | shows every event |
//! | `AILURUS_RAFT_BUGS` | the planted bugs to look for: `all`, or names such as `S9,S11` |
//!
//! Reading order: `truth` (what must hold), `faults`, `world`, `healing`, then `log` and `host`.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod faults;
mod healing;
mod host;
mod log;
mod planted;
mod random;
mod truth;
mod world;

use std::sync::atomic::{AtomicU64, Ordering};

use world::{Totals, World};

/// Steps of one seed. Then the world heals and must progress.
const STEPS_PER_SEED: u64 = 5_000;

/// A long run tells after so many seeds that it still runs.
const SEEDS_PER_REPORT: u64 = 50_000;

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().expect("a number"))
}

/// Prints the seed of a world that fails.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() && ailurus_raft::planted::is_planted("") {
            eprintln!("repeat this with AILURUS_RAFT_SEED={} AILURUS_RAFT_STEPS=1", self.0);
        }
    }
}

/// Attacks the world of a seed, and returns what has happened.
fn attack(seed: u64) -> Totals {
    let _seed = Seed(seed);
    let mut world = World::new(seed);
    world.is_traced = std::env::var_os("AILURUS_RAFT_TRACE").is_some();
    world.run(STEPS_PER_SEED);
    world.heal();
    world.disturb();
    world.totals
}

/// Attacks the worlds of successive seeds, until none are left.
fn attack_all(next: &AtomicU64, end: u64) -> Totals {
    let mut totals = Totals::default();
    loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= end {
            return totals;
        }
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
