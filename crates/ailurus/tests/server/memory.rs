//! Tests of `memory.bytes`: its parts are shown, the number of partitions is limited, a start needs
//! no more memory than the previous run, and memory follows the load.
#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_methods, reason = "tests look at the broker from outside")]

use std::time::Duration;

use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchResponse};
use ailurus_wire::produce::PartitionProduceData;

use crate::support::client::{Client, FETCH, PRODUCE, batch, fetch, fetched, from, produce, produce_error};
use crate::support::{Broker, failed_start, fresh, until, until_within};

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
fn the_allocator_does_not_disable_the_huge_pages_of_the_slabs() {
    let broker = Broker::start(&fresh("memory-huge-pages"), &[]);
    let are_enabled = |process: u32| {
        let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
        status.lines().find_map(|line| line.strip_prefix("THP_enabled:")).map(|flag| flag.trim() == "1")
    };
    // This process has no mimalloc, so it shows whether the kernel has huge pages.
    assert!(are_enabled(broker.id()) >= are_enabled(std::process::id()));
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

/// Bytes that may stay resident after a load: code that has run for the first time, and the state
/// of segments.
const AFTER_LOAD: u64 = 12 << 20;

#[test]
fn memory_returns_to_the_idle_figure_after_a_load() {
    const PARTITIONS: i32 = 200;
    // A large cache would keep the unread batches for minutes.
    let broker = Broker::with_memory("512MiB", &fresh("memory-idle-again"), &["--set", "storage.cache.bytes=32MiB"]);
    let mut client = Client::connect(broker.address());
    client.create("t", PARTITIONS);
    // One request writes to all partitions, so that no tail becomes idle on a slow disk.
    let mut write = |partitions, bytes| {
        let mut request = produce("t", 0, -1, batch(&[&vec![7; bytes]]));
        let data = &mut request.topic_data[0].partition_data;
        *data = (0..partitions).map(|index| PartitionProduceData { index, ..data[0].clone() }).collect();
        let response = client.call(PRODUCE, &request);
        assert!(response.responses[0].partition_responses.iter().all(|it| it.error_code == ErrorCode::None));
    };
    write(1, 1);
    let idle = broker.resident();
    // No tail becomes large. Their chunks have several sizes, from the heap and from arenas.
    for bytes in [30 << 10, 30 << 10, 60 << 10, 120 << 10] {
        write(PARTITIONS, bytes);
    }
    assert!(broker.resident() > idle + 3 * AFTER_LOAD, "the load took too little memory");
    until_within(Duration::from_secs(60), "the memory is returned", || broker.resident() <= idle + AFTER_LOAD);
}

#[test]
fn a_connection_reads_only_a_few_megabytes_ahead_of_its_responses() {
    const REQUESTS: usize = 12;
    let broker = Broker::start(&fresh("memory-ahead"), &[]);
    let (mut sender, mut other) = (Client::connect(broker.address()), Client::connect(broker.address()));
    other.create("empty", 1);
    other.create("t", 1);
    let sending = std::thread::spawn(move || {
        sender.send(FETCH, &FetchRequest { min_bytes: 1, max_wait_ms: 60_000, ..fetch("empty", from(0)) });
        let request = produce("t", 0, -1, batch(&[&vec![7; 1_000_000]]));
        (0..REQUESTS).for_each(|_| sender.send(PRODUCE, &request));
        sender.receive::<FetchResponse>(FETCH);
        (0..REQUESTS).all(|_| produce_error(&sender.receive(PRODUCE)) == ErrorCode::None)
    });
    let mut appended = || fetched(&other.call(FETCH, &fetch("t", from(0)))).high_watermark;
    until("8 MiB are appended", || appended() >= 9);
    // Each of these requests gives the broker a chance to read further.
    (0..20).for_each(|_| assert_eq!(appended(), 9, "the response to the fetch is outstanding"));
    assert_eq!(other.produce("empty", batch(&[b"x"])), ErrorCode::None);
    assert!(sending.join().unwrap());
}

#[test]
fn a_nearly_full_response_reads_no_further_partitions_in_vain() {
    let broker = Broker::with_memory("1GiB", &fresh("memory-nearly-full"), &["--set", "shards=1"]);
    let mut client = Client::connect(broker.address());
    client.create("t", 7);
    for partition in 0..7 {
        let bytes = if partition < 6 { 900_000 } else { 1 };
        let request = produce("t", partition, -1, batch(&[&vec![7; bytes]]));
        assert_eq!(produce_error(&client.call(PRODUCE, &request)), ErrorCode::None);
    }
    let mut with_records = |max_bytes| {
        let mut request = FetchRequest { max_bytes, ..fetch("t", from(0)) };
        request.topics[0].partitions = (0..7).map(|partition| FetchPartition { partition, ..from(0) }).collect();
        let response = client.call(FETCH, &request);
        let partitions = response.responses[0].partitions.iter();
        let read = partitions.filter(|read| read.records.as_ref().is_some_and(|records| !records.is_empty()));
        read.map(|read| read.partition_index).collect::<Vec<_>>()
    };
    assert_eq!(with_records(5_000_000), [0, 1, 2, 3, 4]);
    assert_eq!(with_records(1_000_000), [0, 6], "a small response is filled as far as possible");
}
