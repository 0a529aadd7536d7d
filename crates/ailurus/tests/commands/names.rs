//! Names with control characters, in the output of all commands, in the metrics and in the log.

use ailurus_base::text::needs_escape;
use serde_json::Value;

use super::{WITH_ACLS, text, words};
use crate::open_transaction;
use crate::support::client::Client;
use crate::support::{Broker, fresh};

const NAME: &str = "billing\nFORGED\r\u{1b}[31m\u{9b}\u{202e}\u{2028}";

#[track_caller]
fn assert_escaped(what: &str, shown: &str) {
    let is_raw = shown.contains("\nFORGED") || shown.contains(|c| c != '\n' && needs_escape(c));
    assert!(!is_raw && shown.contains("FORGED"), "{what}: {shown:?}");
}

/// Runs a command line in which `@` stands for the name, and returns all of its output.
fn run(broker: &Broker, line: &str, format: &str) -> String {
    let words: Vec<String> = words(line).iter().map(|word| word.replace('@', NAME)).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).chain(["--format", format]).collect();
    let output = broker.run(&words, "");
    if format == "json" && !output.stdout.is_empty() {
        serde_json::from_slice::<Value>(&output.stdout).unwrap_or_else(|error| panic!("{line}: {error}"));
    }
    format!("{}{}", text(&output.stdout), text(&output.stderr))
}

#[test]
fn names_are_escaped_wherever_they_are_shown() {
    let log = fresh("names.log");
    let broker = Broker::with_log("debug", &log, &fresh("names"), &WITH_ACLS);
    broker.feed(&["produce", "t", "-k", NAME], "a\n");
    open_transaction(&mut Client::connect(broker.address()), NAME);
    broker.out(&["consume", "t", "-g", NAME, "-e"]);
    for line in [
        "group list",
        "group describe @ --members",
        "group describe x@",
        "group reset @ --to-earliest",
        "group delete-offsets @ -t other",
        "group delete @ --dry-run",
        "transaction list",
        "transaction describe @",
        "transaction describe x@",
        "topic create @",
        "topic alter t --set preferred.leader.racks=@ --set @=1",
        "config alter group @ --set consumer.session.timeout.ms=50000 --set @=1",
        "topic list --timeout @",
        "@",
        "acl add --allow User:@ --consumer --topic @ --group @",
        "acl list",
        "acl check User:@ --operation read --group @",
        "acl remove --allow User:@ --dry-run",
        "role add r User:@",
        "role delete r --dry-run",
        "quota set --client-id @ producer_byte_rate=1GiB",
        "quota list",
        "user delete @ --yes",
        "partition list @",
    ] {
        for format in ["table", "json"] {
            assert_escaped(line, &run(&broker, line, format));
        }
    }
    assert!(run(&broker, "group describe x@", "table").contains("did you mean `billing\\nFORGED"));
    assert_eq!(broker.json(&["group", "describe", NAME])[0]["group"], NAME);
    assert_escaped("consume", &run(&broker, "consume t -n 1", "json"));
    assert_escaped("metrics", broker.get("/metrics").split_once("\r\n\r\n").unwrap().1);
    for line in ["topic alter t --set preferred.leader.racks=@", "topic describe t", "config describe topic t --docs"] {
        assert_escaped(line, &run(&broker, line, "table"));
    }
    assert_escaped("group delete", &run(&broker, "group delete @", "table"));
    assert!(broker.end("-TERM").success());
    let log = std::fs::read_to_string(log).unwrap();
    assert!(log.contains("new=billing\\nFORGED"), "{log}");
    assert_escaped("the log", &log);
}
