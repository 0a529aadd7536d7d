//! Tests of `memory.bytes`: its parts are shown, the number of partitions is limited, and a start
//! needs no more memory than the previous run.
#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_methods, reason = "tests look at the broker from outside")]

mod support;

use support::{Broker, failed_start, fresh};

#[test]
fn a_limit_that_is_too_small_is_refused_with_its_parts() {
    let dir = fresh("memory-too-small");
    let (code, said) = failed_start(&dir, &["--memory", "40MiB"]);
    assert_eq!(code, 64, "{said}");
    for part in
        ["memory.bytes is 40.0 MiB", "needs at least", "tails", "partitions", "configured: requests", "--memory"]
    {
        assert!(said.contains(part), "{part} is missing: {said}");
    }
    assert!(!dir.exists());
}

#[test]
fn the_banner_shows_parts_that_fit_into_the_limit() {
    let broker = Broker::start(&fresh("memory-banner"), &["--memory", "300MiB"]);
    let parts = broker.banner["memory_parts"].as_object().unwrap();
    let total: u64 = parts.values().map(|bytes| bytes.as_u64().unwrap()).sum();
    assert_eq!(broker.banner["memory"], 300 << 20);
    assert!(parts["requests"].as_u64().unwrap() >= 64 << 20 && total <= 300 << 20, "{parts:?}");
}

#[test]
fn partitions_beyond_the_limit_are_refused_and_those_that_exist_are_served() {
    let dir = fresh("memory-partitions");
    let broker = Broker::start(&dir, &["--set", "max.partitions=5"]);
    broker.out(&["topic", "create", "four", "-p", "4"]);
    let (_, said) = broker.fault(&["topic", "create", "two", "-p", "2"]);
    assert!(said.contains(" has 4, and max.partitions is 5"), "{said}");
    assert!(said.contains("memory.bytes (--memory)"), "{said}");
    drop(broker);
    let broker = Broker::start(&dir, &["--set", "max.partitions=1"]);
    broker.feed(&["produce", "four"], "still there\n");
    assert_eq!(broker.out(&["consume", "four", "-n", "1", "-f", "%v\n"]), "still there\n");
}

/// Bytes for partitions that are being opened. Their number at any time depends on the load of the
/// machine, not on the number of partitions.
const OPENING: u64 = 16 << 20;

/// Every partition begins a new term when it is opened. These entries must not take much memory in
/// total.
#[test]
fn a_start_needs_no_more_memory_than_the_run_before_it() {
    let dir = fresh("memory-start");
    let topic = |number: u32| format!("t{number}");
    let broker = Broker::start(&dir, &[]);
    let idle = broker.resident_peak();
    for number in 0..6 {
        broker.out(&["topic", "create", &topic(number), "-p", "1000"]);
    }
    let before = broker.resident_peak() - idle;
    drop(broker);
    let broker = Broker::start(&dir, &[]);
    broker.feed(&["produce", &topic(5)], "x\n");
    let after = broker.resident_peak() - idle;
    assert!(after <= before * 5 / 4 + OPENING, "6,000 partitions took {before} bytes, and {after} after a restart");
}
