//! Tests of a damaged batch: the records before it can be read, clients receive an error, and an
//! operator finds and removes the damage. The module `erasure` searches the files for deleted
//! records.

#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests look at the broker from outside")]

mod erasure;

use std::path::{Path, PathBuf};

use crate::support::interface::check_json;
use crate::support::{Broker, fresh, until};

/// Returns the segment files of users' topics that contain `text`.
fn segments_with(dir: &Path, text: &str) -> Vec<PathBuf> {
    let list = |dir: &Path| std::fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    let logs = list(&dir.join("topics")).flat_map(|topic| list(&topic).collect::<Vec<_>>());
    let files = logs.flat_map(|log| list(&log).collect::<Vec<_>>());
    let holds = |path: &PathBuf| place_of(&std::fs::read(path).unwrap_or_default(), text).is_some();
    files.filter(|path| path.extension().is_some_and(|extension| extension == "log") && holds(path)).collect()
}

fn place_of(bytes: &[u8], text: &str) -> Option<usize> {
    bytes.windows(text.len()).position(|window| window == text.as_bytes())
}

#[test]
fn a_damaged_batch_is_reported_and_can_be_removed() {
    let dir = fresh("damage");
    let broker = Broker::start(&dir, &[]);
    let words = ["first", "second", "third", "fourth"];
    for word in words {
        broker.feed(&["produce", "t"], &format!("{word}\n"));
    }
    until("the batches are in a segment", || segments_with(&dir, "fourth").len() == 1);
    assert!(broker.end("-TERM").success());

    let path = segments_with(&dir, "third").remove(0);
    let mut bytes = std::fs::read(&path).unwrap();
    let place = place_of(&bytes, "third").unwrap();
    bytes[place] ^= 1;
    std::fs::write(&path, bytes).unwrap();

    let broker = Broker::start(&dir, &["--set", "storage.scrub.interval.ms=1000"]);
    until("the scrubber finds the damage", || broker.get("/metrics").contains("ailurus_damaged_offsets{"));
    assert!(broker.end("-TERM").success());

    let log = dir.join("log.txt");
    let broker = Broker::with_log("info", &log, &dir, &[]);
    assert_eq!(broker.out(&["consume", "t", "-n", "2"]), "first\nsecond\n", "what comes before the damage");
    let (_, error) = broker.fault(&["consume", "t", "-e"]);
    assert!(error.contains("CORRUPT_MESSAGE"), "{error}");
    assert_eq!(broker.out(&["consume", "t", "-e", "-o", "3"]), "fourth\n", "what comes behind it");
    let metric = "ailurus_damaged_offsets{topic=\"t\",partition=\"0\",offset=\"2\"} 1";
    assert!(broker.get("/metrics").contains(metric), "{}", broker.get("/metrics"));
    let told = std::fs::read_to_string(&log).unwrap();
    let told: Vec<&str> = told.lines().filter(|line| line.contains("damaged records cannot be read")).collect();
    assert_eq!(told.len(), 1, "once, not for each fetch: {told:?}");
    assert!(told[0].contains("topic=t ") && told[0].contains("offset=2"), "{told:?}");

    let shown = broker.json(&["topic", "skip-damage", "t", "--dry-run"]);
    assert_eq!((&shown[0]["from"], &shown[0]["to"]), (&2.into(), &2.into()), "{shown}");
    check_json("topic skip-damage", &[&shown]);
    let (code, refused) = broker.fault(&["topic", "skip-damage", "t"]);
    assert!(code == 2 && refused.contains("--yes"), "there is no terminal: {refused}");
    assert!(broker.fault(&["consume", "t", "-e"]).1.contains("CORRUPT_MESSAGE"), "nothing was changed");
    broker.out(&["topic", "skip-damage", "t", "--yes"]);
    let rest = "first\nsecond\nfourth\n";
    assert_eq!(broker.out(&["consume", "t", "-e"]), rest);
    assert!(!broker.get("/metrics").contains("ailurus_damaged_offsets{"));
    broker.end("-KILL");
    let broker = Broker::start(&dir, &[]);
    assert_eq!(broker.out(&["consume", "t", "-e"]), rest, "also after a restart");
    broker.feed(&["produce", "t"], "fifth\n");
    assert_eq!(broker.out(&["consume", "t", "-e"]), format!("{rest}fifth\n"));
}
