//! Slips of the hand and other units: a command does what was meant, refuses, or says what it did.

use serde_json::json;

use super::{start, text, words};
use crate::support::Broker;

/// Runs a command, and checks its exit code and a part of its standard error. Nothing may be said
/// if that part is empty.
#[track_caller]
fn check(broker: &Broker, line: &str, input: &str, code: i32, part: &str) {
    let output = broker.run(&words(line), input);
    let said = text(&output.stderr);
    assert!(output.status.code() == Some(code) && said.contains(part), "{line}: {output:?}");
    assert_eq!(said.is_empty(), part.is_empty(), "{line}: {said}");
}

/// Starts a broker whose topic `orders` has the values 0 to 9, one for each of the last ten hours.
/// Returns it with a time in seconds between the records 1 and 2.
fn with_orders(name: &str) -> (Broker, i64) {
    let (broker, first) = (start(name), ailurus_rt::unix_ms() / 1000 - 36_000 + 1800);
    let input: String = (0..10).map(|n| format!("{} {n}\n", (first + 3600 * n) * 1000)).collect();
    broker.feed(&["produce", "orders", "-f", "%T %s\\n"], &input);
    (broker, first + 5400)
}

#[test]
fn a_reset_takes_a_unix_time_for_a_time_and_counts_the_records() {
    let (broker, time) = with_orders("slips-reset");
    for (flags, code, part, offset) in [
        (format!("--to {time}"), 0, "read 4 records again, and leaves 8", 2),
        (format!("--to {time}000"), 0, "read as Unix time", 2),
        (format!("--to {time}000000"), 0, "read as Unix time", 2),
        (format!("--to {time}000000000"), 0, "read as Unix time", 2),
        (format!("--to-offset {time}"), 2, "looks like a time", 6),
        (format!("--to {time}0"), 2, "looks like a time", 6),
        ("--to 20260131".into(), 2, "looks like a time", 6),
        ("--to -2h".into(), 0, "skips 2 unread records", 8),
        ("--to 2020-01-31".into(), 0, "read 6 records again", 0),
        ("--to 600".into(), 0, "warning: this reset skips 4 unread records", 10),
        ("--to @2100-01-01".into(), 0, "warning: this reset skips 4 unread records", 10),
        ("--shift-by 100 --topics orders,orders".into(), 0, "skips 4 unread records", 10),
    ] {
        broker.out(&words("group reset billing -t orders --to-offset 6"));
        check(&broker, &format!("group seek billing {flags}"), "", code, part);
        assert_eq!(broker.json(&words("group describe billing"))[0]["partitions"][0]["committed"], offset, "{flags}");
    }
    let report = broker.json(&words("group reset billing --to 7"));
    assert_eq!([&report["skipped"], &report["repeated"]], [0, 3]);
    check(&broker, "group reset biling -t orders --to end", "", 0, "creates it; did you mean `billing`?");
    assert_eq!(broker.out(&words("consume orders -e -f %s -o :1700000000")), "0123456789");
    check(&broker, "consume orders -g billing -o end -e --no-commit", "", 0, "--offset is ignored in 1 partition");
    check(&broker, "consume orders -g billing -o 1 -e", "", 0, "--offset is ignored in 1 partition");
    for flags in ["", "-g new"] {
        assert_eq!(broker.out(&words(&format!("consume orders -e -f %s -o {time} {flags}"))), "23456789");
    }
    assert_eq!(broker.out(&words(&format!("consume orders -f %s -o {time}:{}", time + 7200))), "23");
}

#[test]
fn a_trim_refuses_the_future_and_counts_the_records() {
    let (broker, time) = with_orders("slips-trim");
    for (flags, code, part) in [
        (format!("-o {time}"), 1, "write -o @"),
        (format!("-o @{}", time + 86_400), 2, "in the future"),
        ("-o @2100-01-01 --yes".into(), 2, "in the future"),
        (format!("-o @{time}000000000 --dry-run"), 0, "would delete 2 of the 10 records"),
        (format!("-o @{time}"), 0, "deleted 2 of the 10 records"),
    ] {
        check(&broker, &format!("topic trim orders {flags}"), "", code, part);
    }
}

#[test]
fn the_conditions_of_a_rule_do_not_become_settings_of_the_brokers() {
    let (broker, conditions) = (start("slips-rule"), "retention.ms<=30d,compression.type=zstd,write.caching=false");
    for typed in [conditions.to_owned(), format!("[{conditions}]")] {
        broker.out(&words(&format!(
            "config alter broker all --set topic.rules.configs={typed},topic.rules.replicas.max=3"
        )));
        let expected = json!({ "topic.rules.configs": conditions, "topic.rules.replicas.max": 3 });
        assert_eq!(broker.json(&words("export --only settings"))["settings"], expected);
    }
}

#[test]
fn a_change_of_retention_says_what_it_deletes() {
    let (broker, _) = with_orders("slips-retention");
    for (line, part) in [
        ("topic create a -c retention.ms=7", "retention.ms=7 is 7 ms"),
        ("topic alter a --set retention.bytes=10", "is 10 bytes"),
        ("topic alter orders --set retention.ms=1d", ""),
        ("topic alter orders --delete retention.sm --dry-run", "did you mean retention.ms?"),
        ("topic alter orders --set retention.ms=86400 --dry-run", "deletes 10 of the 10 records"),
        ("config alter topic orders --set retention.ms=3h --dry-run", "deletes 7 of the 10 records"),
        ("topic alter orders --set retention.bytes=10 --dry-run", "to keep 10 B per partition"),
        ("topic alter orders --set cleanup.policy=compact --dry-run", "compaction deletes"),
        ("config alter broker all --set log.retention.ms=4h", ""),
        ("topic alter orders --delete retention.ms --dry-run", "deletes 6 of the 10 records"),
        ("config alter broker all --delete log.retention.ms --dry-run", "may delete records"),
        ("config alter broker all --set log.retention.bytes=10 --dry-run", "of topic orders"),
    ] {
        let output = broker.run(&words(line), "");
        let said = text(&output.stderr);
        assert!(said.contains(part) && said.is_empty() == part.is_empty(), "{line}: {said}");
    }
    broker.out(&words("topic create b,c -c cleanup.policy=[compact,delete],retention.ms=1d"));
    let expected = json!({ "cleanup.policy": "compact,delete", "retention.ms": "86400000" });
    assert_eq!(broker.json(&words("topic describe b,c"))[1]["configs"], expected);
}

#[test]
fn other_slips_are_named() {
    let (broker, _) = with_orders("slips-others");
    broker.out(&words("role add billing User:a"));
    broker.out(&words("group reset readers -t orders --to-earliest"));
    for (line, code, part) in [
        ("topic create t 3", 0, "--partitions 3"),
        ("topic create u retention.ms=1d", 1, "--config retention.ms="),
        ("topic describe u", 1, "does not exist"),
        ("topic add-partitions t --partitions 3", 0, "adds 2 partitions"),
        ("topic add-partitions t --partitions 2", 1, "--add 2"),
        ("topic delete t,3 --if-exists", 0, ""),
        ("topic describe t", 1, "does not exist"),
        ("topic list --timeout 30000", 0, "write 30000ms"),
        ("config alter group reader --set consumer.session.timeout.ms=50s", 0, "did you mean `readers`?"),
        ("quota set --user a producer_byte_rate=10", 0, "bytes per second"),
        ("quota set --user a request_percentage=0.5", 0, "half of a CPU is 50"),
        ("quota set --user a producer_byte_rate=1MiB/s,consumer_byte_rate=10KiB", 0, ""),
        ("acl add --allow User:a --consumer --topic t", 0, "--group gives it"),
        ("acl add --allow User:a --operation read,write --group g", 0, "Write is left out"),
        ("role add biling User:b", 0, "did you mean `billing`?"),
        ("consume orders -n 0", 0, "reads no record"),
        ("produce orders -f records.txt", 2, "--file"),
    ] {
        check(&broker, line, "", code, part);
    }
    for (line, part) in [
        ("produce ordrs", "was created; did you mean `orders`?"),
        ("produce orders -k :", "-K splits"),
        ("produce orders -K ;", "1 line without the delimiter"),
        ("produce orders -H a=1,b=2", "one header"),
        ("produce orders -p -1 -H a:1", "partition 0"),
    ] {
        check(&broker, line, "k:v\n", 0, part);
    }
    assert_eq!(broker.out(&words("consume orders -o -1 -e -f %h")), "a=1");
    let printed = broker.out(&words("consume orders -n 1 -f json"));
    check(&broker, "produce orders", &printed, 0, "add -f json");
}

#[test]
fn timestamps_in_seconds_keep_their_date() {
    let (broker, now) = (start("slips-timestamps"), ailurus_rt::unix_ms() / 1000);
    let ms = now * 1000;
    for (flags, input, stored, part) in [
        ("-f %T:%s\\n", format!("{now}:a\n"), ms, "are read as seconds"),
        ("-f json", format!("{{\"timestamp\":{now}000000000,\"value\":\"a\"}}\n"), ms, "are read as nanoseconds"),
        ("-f %T:%s\\n --timestamp-unit s", "5:a\n".into(), 5000, "retention may delete it"),
        ("-f %T:%s\\n --timestamp-unit ms", format!("{now}:a\n"), now, "retention may delete it"),
    ] {
        check(&broker, &format!("produce t {flags}"), &input, 0, part);
        assert_eq!(broker.out(&words("consume t -o -1 -e -f %T")), stored.to_string(), "{flags}");
    }
}

#[test]
fn the_version_of_a_schema_is_not_taken_for_a_question_about_the_program() {
    let home = super::secured::Home::new("slip-version");
    home.says("schema delete money --version 1 --yes", 2, "a schema's version follows its subject");
    home.says("schema delete --version", 0, env!("CARGO_PKG_VERSION"));
}
