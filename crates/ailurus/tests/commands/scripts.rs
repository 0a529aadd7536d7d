//! Command lines of scripts, which have no terminal.

use serde_json::{Value, json};

use super::{start, text, words};
use crate::support::{Broker, fresh};

/// Returns the exit code of a command, and for each row its `field` and whether it has an error.
fn rows(broker: &Broker, line: &str, field: &str) -> (Option<i32>, Value) {
    let output = broker.run(&words(&format!("{line} --format json")), "");
    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"));
    (output.status.code(), rows.iter().map(|row| json!([row[field], row.get("error").is_some()])).collect())
}

#[test]
fn explicit_names_need_no_confirmation_and_fail_one_by_one() {
    let broker = start("scripts-names");
    broker.out(&words("topic create a b t -p 2 --timeout 30 -c retention.ms=1 -c retention.ms=-1"));
    assert_eq!(broker.json(&words("topic describe t"))[0]["configs"]["retention.ms"], "-1");
    broker.feed(&words("produce t -p 1"), "x\ny\n");
    for group in ["g", "h"] {
        broker.out(&["group", "reset", group, "-t", "t", "--to-latest"]);
    }
    broker.out(&words("group delete-offsets g -t t:0"));
    for (line, field, expected) in [
        ("topic delete a missing", "topic", json!([["a", false], ["missing", true]])),
        ("topic trim t -o 1", "partition", json!([[0, true], [1, false]])),
        ("group delete g missing", "group", json!([["g", false], ["missing", true]])),
        ("topic add-partitions t -p 2", "topic", json!([["t", true]])),
    ] {
        assert_eq!(rows(&broker, &format!("{line} --dry-run"), field), (Some(1), expected.clone()), "{line}");
        assert_eq!(rows(&broker, line, field), (Some(1), expected), "{line}");
    }
    assert_eq!(rows(&broker, "topic delete b ! --if-exists", "topic"), (Some(0), json!([["b", false], ["!", false]])));
    assert_eq!(rows(&broker, "topic list", "topic").1, json!([["t", false]]));
    assert_eq!(rows(&broker, "group list", "group").1, json!([["h", false]]));

    let output = broker.run(&words("consume t -e -o @0:@2100-01-01T00:00"), "");
    let said = text(&output.stderr);
    assert!(said.contains("1970-01-01T00:00:00Z (UTC, ") && said.contains("2100-01-01T00:00:00Z (UTC, in "), "{said}");
    assert_eq!(text(&output.stdout), "y\n");
}

#[test]
fn names_that_miss_their_client_are_stored_with_a_warning() {
    let broker = start("scripts-remarks");
    for (line, remark) in [
        ("quota set --user User:shop producer_byte_rate=1MiB", "write --user shop"),
        ("acl add --allow User:shop --producer --topic logs-*", "write logs- --prefixed"),
        ("acl add --deny User:a,User:b --consumer --topic t", "not a list"),
        ("role add r User:a,User:b", "not a list"),
    ] {
        let output = broker.run(&words(line), "");
        assert!(output.status.success() && text(&output.stderr).contains(remark), "{line}: {output:?}");
    }
    assert_eq!(text(&broker.run(&words("acl add --allow User:shop --producer --topic t"), "").stderr), "");
    broker.out(&words("acl check User:shop --operation create,write,describe --topic t"));
}

#[test]
fn the_hint_for_too_many_replicas_fits_produce() {
    let broker = Broker::start(&fresh("scripts-replicas"), &["--set", "default.replication.factor=2"]);
    let said = broker.run(&words("produce t"), "a\n").stderr;
    assert!(text(&said).contains("`ailurus topic create --replicas N`"), "{}", text(&said));
}
