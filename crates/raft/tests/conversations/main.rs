//! Conversations between replicas as text files, with everything that each replica wants from its
//! host.
//!
//! A line that begins with `>` is a command (`stage`), and the lines after it are the complete
//! result. A line `# Finds: S9` names a planted bug with which the conversation goes another way;
//! `planted.rs` checks these lines.
//!
//! `AILURUS_RAFT_WRITE=1 cargo test -p ailurus-raft --test conversations` writes the results into
//! the files. The changes to the files are part of the review.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

mod run;
mod stage;
mod text;

use std::panic::catch_unwind;

use run::{files, perform};

/// Returns whether the host has a planted bug. It has one only under the root `planted.rs`.
fn is_planted(_bug: &str) -> bool {
    false
}

#[test]
fn conversations_go_as_written() {
    let files = files();
    assert!(files.len() > 10, "the conversations are not found");
    let mut different = Vec::new();
    for file in files {
        let expected = std::fs::read_to_string(&file).unwrap();
        match catch_unwind(|| perform(&expected)) {
            Ok(actual) if std::env::var_os("AILURUS_RAFT_WRITE").is_some() => std::fs::write(&file, actual).unwrap(),
            Ok(actual) if actual == expected => {}
            Ok(actual) => {
                let line = expected.lines().zip(actual.lines()).position(|(expected, actual)| expected != actual);
                let line = line.unwrap_or(expected.lines().count().min(actual.lines().count())) + 1;
                println!("{}:{line} has another result:\n{actual}", file.display());
                different.push(file);
            }
            Err(_) => different.push(file),
        }
    }
    assert!(different.is_empty(), "these conversations go another way: {different:?}");
}
