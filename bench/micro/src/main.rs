//! Microbenchmarks that count instructions. `bench/micro/run` runs each case under callgrind,
//! compares the counts with `docs/benchmarks.md`, and fails if one has become worse.
//!
//! `ailurus-micro CASE` prepares the case, warms up, calls [`count_begins`], performs its
//! operations, calls [`count_ends`], and prints the number of operations. Callgrind resets its
//! counters at the first call and writes them out at the second (`--zero-before`, `--dump-before`).
//! A count and its profile therefore contain only the operations, however long the preparation
//! takes.
//!
//! Cases that need a disk or a second shard run on the simulated machine, which has one thread, a
//! virtual clock, all random numbers from one seed, and no system calls that valgrind would have to
//! support. A count is therefore reproducible to the instruction on every machine whose processor
//! has the same instruction set extensions (valgrind presents its own processor, not that of the
//! machine). The work of the simulated machine itself, such as its random choices and its pages, is
//! part of a count and the same for all versions of the broker.
//!
//! A count does not include sockets, system calls, cache misses, or anything else that takes time
//! without being an instruction. Background work is excluded on purpose ([`broker::storage`]).
//! Otherwise a count would depend on whether a drain happens during the operations or just after
//! them.
//!
//! gungraun (formerly iai-callgrind) does all this and more. It is not used because it needs a
//! runner of exactly its version installed beside cargo, and keeps the reference counts under
//! `target/`. Here they are checked in, so that a fresh clone can compare with them.
//!
//! Reading order: this file with the table of cases, [`cases`], [`journal`] and [`between`] (the
//! cases), [`broker`] (a broker on the simulated machine).
#![allow(clippy::disallowed_methods, reason = "a program beside the broker")]

mod between;
mod broker;
mod cases;
mod journal;

use std::hint::black_box;
use std::process::ExitCode;

/// The name of a case, the description of one operation, and the function that performs the
/// operations. It returns the number of operations between [`count_begins`] and [`count_ends`].
type Case = (&'static str, &'static str, fn() -> u64);

const CASES: &[Case] = &[
    ("produce", "Produce, acks=all, 1 batch of 16 records of 1 KiB, until the answer", || cases::produce(1, 1)),
    ("produce-100", "the same with 100 partitions on 2 shards", || cases::produce(100, 2)),
    ("fetch", "Fetch of 1 partition with 16 KiB in memory", || cases::fetch(1, 1)),
    ("fetch-100", "the same of 100 partitions on 2 shards", || cases::fetch(100, 2)),
    (
        "fetch-idle",
        "Fetch in a session of 1,000 partitions on 2 shards: waits 500 ms, nothing is new",
        cases::fetch_idle,
    ),
    ("metadata-1000", "Metadata of 1,000 topics of 1 partition", cases::metadata),
    ("crossing", "a call to another shard and back, one at a time", || cases::crossing(1)),
    ("crossing-64", "the same with 64 in progress, per call", || cases::crossing(64)),
    ("journal", "an append of a batch of 4 KiB until it is durable", || journal::append(1)),
    ("journal-100", "the same in 100 logs at once, in one commit", || journal::append(100)),
    ("drain", "1 MiB of batches of 16 KiB from memory into a segment", journal::drain),
    ("message", "a message of 100 bytes to another broker", || between::messages(1, 0)),
    ("message-64", "the same with 64 in one frame, per message", || between::messages(64, 0)),
    ("validation", "proof of a batch of 16 records of 1 KiB", cases::validation),
];

/// The seed of the simulated machine in every case.
const SEED: u64 = 1;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["--list"] => {
            for (name, operation, _) in CASES {
                println!("{name}\t{operation}");
            }
            ExitCode::SUCCESS
        }
        [wanted] if let Some((.., case)) = CASES.iter().find(|(name, ..)| *name == wanted) => {
            println!("{}", case());
            ExitCode::SUCCESS
        }
        _ => {
            eprintln!("usage: ailurus-micro CASE | --list       (see `cargo xtask bench instructions`)");
            ExitCode::from(2)
        }
    }
}

/// Marks the beginning of the count. Callgrind finds this function by its name.
#[inline(never)]
fn count_begins() {
    black_box("begins");
}

/// Marks the end of the count. Callgrind finds this function by its name.
#[inline(never)]
fn count_ends() {
    black_box("ends");
}
