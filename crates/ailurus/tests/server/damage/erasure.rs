//! Tests that search the data directory for deleted records.

use std::path::Path;
use std::time::Duration;

use super::place_of;
use crate::support::{Broker, fresh, until_within};

/// Returns whether a file below `path` contains `text`.
fn contains(path: &Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => place_of(&std::fs::read(path).unwrap_or_default(), text).is_some(),
    }
}

#[test]
fn deleted_records_leave_the_data_directory() {
    let dir = fresh("erasure");
    // With the default, the records would stay for longer than the test waits.
    let soon = ["--set", "log.segment.delete.delay.ms=0", "--set", "journal.file.bytes=1048576"];
    let broker = Broker::start(&dir, &soon);
    broker.feed(&["produce", "trimmed"], "secret one\nharmless\n");
    broker.feed(&["produce", "deleted"], "secret two\n");
    assert!(contains(&dir, "secret one") && contains(&dir, "secret two"));
    broker.out(&["topic", "trim", "trimmed", "-o", "1", "--yes"]);
    broker.out(&["topic", "delete", "deleted", "--yes"]);
    until_within(Duration::from_secs(30), "the records are erased", || !contains(&dir, "secret "));
    broker.end("-KILL");
    assert_eq!(Broker::start(&dir, &soon).out(&["consume", "trimmed", "-e"]), "harmless\n");
}
