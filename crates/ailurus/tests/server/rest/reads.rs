//! Reads by offset, and server-sent events.

use ailurus_record::{BatchBuilder, Codec};
use ailurus_wire::ErrorCode;
use serde_json::{Value, json};

use super::http::HttpClient;
use super::{column, start, words, write};
use crate::support::client::Client;
use crate::support::until;

#[test]
fn a_partition_is_read_page_by_page() {
    let (broker, mut proxy) = start("read", "");
    broker.out(&words("topic create t --config compression.type=zstd"));
    let values: Vec<Value> = (0..30).map(|number| json!(format!("{number}{}", "x".repeat(60_000)))).collect();
    values.chunks(15).for_each(|some| write(&mut proxy, "t", 0, some));
    let (mut found, mut offset, mut pages) = (Vec::new(), json!("earliest"), 0);
    while offset != 30 {
        let path =
            format!("/topics/t/partitions/0/records?format=json&offset={}", offset.to_string().trim_matches('"'));
        let mut page = proxy.get(&path).ok();
        found.append(page["records"].as_array_mut().unwrap());
        (offset, pages) = (page["next_offset"].take(), pages + 1);
        assert!(page["end_offset"] == 30 && pages <= 30, "{page}");
    }
    assert!(pages > 1 && column(&found, "value") == json!(values));
    let page = proxy.get("/topics/t/partitions/0/records?offset=7&max_records=2&format=avro").ok();
    assert!(page["next_offset"] == 9 && page["records"][0]["value_error"].is_string());

    let mut waiting = HttpClient::new(&broker.banner["proxy"]);
    waiting.begin("GET", "/topics/t/partitions/0/records?offset=30&timeout=30000", "");
    write(&mut proxy, "t", 0, &[json!(7)]);
    assert_eq!(waiting.answer().ok()["records"][0]["value"], "Nw==");
    let refused = [
        ("0/records?offset=99", 41601),
        ("0/records?offset=-1", 400),
        ("0/records?format=xml", 400),
        ("1/records", 40402),
    ];
    for (rest, code) in refused {
        assert_eq!(proxy.get(&format!("/topics/t/partitions/{rest}")).error().1, code, "{rest}");
    }
}

#[test]
fn a_stream_of_events_continues_after_its_last_id() {
    let (broker, mut proxy) = start("events", "");
    broker.out(&words("topic create t -p 2"));
    write(&mut proxy, "t", 0, &[json!("old")]);
    let follow = |headers: &str| {
        let mut client = HttpClient::new(&broker.banner["proxy"]);
        client.begin("GET", "/topics/t/events?format=json", headers);
        assert!(client.head().head.contains("content-type: text/event-stream"));
        client
    };
    let mut first = follow("");
    assert_eq!(first.chunk(), "id: 0:1,1:0\n\n");
    write(&mut proxy, "t", 1, &[json!("one"), json!("two")]);
    let events = first.chunk();
    let lines: Vec<&str> = events.lines().collect();
    let record: Value = serde_json::from_str(lines[0].strip_prefix("data: ").unwrap()).unwrap();
    assert_eq!((&record["value"], lines[1], lines[4]), (&json!("one"), "id: 0:1,1:1", "id: 0:1,1:2"));
    let resumed = follow("last-event-id: 0:1,1:1\r\n").chunk();
    assert!(resumed.contains("\"two\"") && !resumed.contains("\"one\"") && !resumed.contains("\"old\""), "{resumed}");
    assert_eq!(proxy.send("GET", "/topics/t/events", "last-event-id: soon\r\n", "").error(), (400, 400));
    assert_eq!(proxy.get("/topics/missing/events").error(), (404, 40401));
    // An open stream does not keep the broker from stopping.
    assert!(broker.end("-TERM").success());
}

#[test]
fn a_response_that_is_far_larger_than_its_batch_holds_its_memory() {
    let (broker, mut proxy) = start("expanded", "--memory 256MiB");
    broker.out(&words("topic create t"));
    broker.feed(&words("produce t --whole --compression gzip"), &"\0".repeat(4_000_000));
    let path = "/topics/t/partitions/0/records?format=string";
    let mut unread = HttpClient::new(&broker.banner["proxy"]);
    unread.begin("GET", path, "");
    assert_eq!(unread.head().status, 200);
    let mut registry = HttpClient::new(&broker.banner["registry"]);
    assert_eq!((proxy.get(path).error(), registry.get("/subjects").status), ((503, 50003), 200));
}

#[test]
fn a_record_that_is_too_large_leaves_the_rest_of_its_batch_readable() {
    let (broker, mut proxy) = start("oversized", "");
    broker.out(&words("topic create t"));
    let take = |proxy: &mut HttpClient, wait: u32| {
        proxy.post(&format!("/share-groups/q/members/a/take?topic=t&format=string&timeout={wait}"), &Value::Null)
    };
    assert_eq!(take(&mut proxy, 0).ok()["records"], json!([]));
    let (mut batch, large) = (BatchBuilder::new().codec(Codec::Lz4), vec![b'x'; (4 << 20) + 1]);
    for value in [&large[..], b"one", &large, b"three", b"four"] {
        batch.push(1, None, Some(value), &[]);
    }
    assert_eq!(Client::connect(broker.address()).produce("t", batch.build()), ErrorCode::None);

    let path = |offset: i64| format!("/topics/t/partitions/0/records?format=string&offset={offset}");
    for (offset, values, next) in [(1, json!(["one"]), 2), (3, json!(["three", "four"]), 5)] {
        assert_eq!(proxy.get(&path(offset - 1)).error(), (500, 50002));
        let page = proxy.get(&path(offset)).ok();
        assert_eq!(
            (column(page["records"].as_array().unwrap(), "value"), &page["next_offset"]),
            (values, &json!(next))
        );
    }

    let page = take(&mut proxy, 30_000).ok();
    let records = page["records"].as_array().unwrap();
    assert_eq!((column(records, "offset"), column(records, "delivery_count")), (json!([1, 3, 4]), json!([1, 1, 1])));
    // The large records are reported, and are delivered again instead of being taken for gaps.
    for _ in 0..2 {
        assert_eq!(take(&mut proxy, 30_000).error(), (500, 50002));
    }
    write(&mut proxy, "t", 0, &[json!(5)]);
    until("a later record is taken", || {
        let answer = take(&mut proxy, 200);
        answer.status == 200 && answer.ok()["records"][0]["offset"] == 5
    });
    let accepted = [1, 3, 4, 5].map(|offset| json!({ "topic": "t", "partition": 0, "offset": offset }));
    proxy.post("/share-groups/q/members/a/acknowledge", &json!({ "records": accepted })).ok();
}

#[test]
fn logical_types_are_written_and_read_in_both_notations() {
    let (_broker, mut proxy) = start("notations", "");
    let decimal = json!({ "type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2 });
    let day = json!({ "type": "int", "logicalType": "date" });
    let fields = json!([{ "name": "total", "type": decimal }, { "name": "day", "type": day }]);
    let schema = json!({ "type": "record", "name": "Order", "fields": fields }).to_string();
    let mut post = |path: &str, total: Value, day: Value| {
        let records = json!([{ "value": { "total": total, "day": day } }]);
        proxy.produce(path, "avro", &json!({ "value_schema": schema, "records": records }))
    };
    post("t", json!("202.99"), json!("1970-01-02")).ok();
    post("t", json!("OK"), json!(1)).ok();
    post("t?values=readable", json!("12"), json!(1)).ok();
    post("t", json!("2"), json!(1)).ok();
    assert_eq!(post("t", json!(1.234), json!(1)).error().0, 422);
    assert_eq!(post("t", json!(1), json!("2026-02-30")).error().0, 422);
    assert_eq!(post("t?values=nice", json!(1), json!(1)).error().0, 400);

    let mut read = |query: &str| {
        let page = proxy.get(&format!("/topics/t/partitions/0/records?offset=0&format=avro{query}")).ok();
        column(page["records"].as_array().unwrap(), "value")
    };
    let orders = |totals: [Value; 4], day: Value| json!(totals.map(|total| json!({ "total": total, "day": day })));
    assert_eq!(read(""), orders([json!("OK"), json!("OK"), json!("\u{4}\u{b0}"), json!("2")], json!(1)));
    assert_eq!(
        read("&values=readable"),
        orders([json!(202.99), json!(202.99), json!(12.0), json!(0.5)], json!("1970-01-02"))
    );
}
