//! The commands for mirrors, between two brokers that run as processes.

use serde_json::json;

use crate::command_lines::{fails, listed_json, says, words};
use crate::support::{Broker, fresh, until};

fn start(name: &str) -> Broker {
    Broker::start(&fresh(name), &words("-s shards=1 -s offsets.topic.num.partitions=2"))
}

#[test]
fn an_operator_mirrors_verifies_and_promotes_a_cluster() {
    let (old, new) = (start("mirror-old"), start("mirror-new"));
    old.out(&words("topic create t u"));
    old.feed(&words("produce t"), "a\nb\n");
    old.out(&words("group reset g -t t --to-latest --yes"));
    create(&old, &new);
    verify(&new);
    pause_and_alter(&old, &new);
    recreate(&old, &new);
    listed_json(&new, "mirror remove", "old --dry-run");
    promote(&new);
    assert_eq!(new.out(&words("consume t -g g --exit-at-end")), "c\nd\n");
    says(&new, "mirror verify old", &["both sides are equal"]);
    old.out(&words("group reset late -t t --to-latest --yes"));
    fails(&new, "mirror verify old", 1, "group late: the source has committed offsets that this cluster lacks");

    assert_eq!(new.json(&words("mirror remove old --dry-run"))["topics"], json!([]));
    says(&new, "mirror remove old", &["removed mirror old"]);
    says(&new, "mirror status", &["no mirrors"]);
    fails(&new, "mirror status old", 1, "there is no mirror `old`");
}

fn create(old: &Broker, new: &Broker) {
    let rest = format!("old --from {}", old.address());
    fails(new, "mirror create old", 2, "--from");
    fails(new, &format!("mirror create old --from {}", new.address()), 1, "needs two clusters");
    says(new, &format!("mirror create {rest} --dry-run"), &["space needed", "RECORDS", "transactional ids"]);
    let plan = listed_json(new, "mirror create --dry-run", &rest);
    assert_eq!(json!([plan["topics"][0]["topic"], plan["topics"][0]["records"], plan["groups"]]), json!(["t", 2, 1]));
    assert_eq!(listed_json(new, "mirror create", &rest)["source_cluster_id"], plan["source_cluster_id"]);
    fails(new, &format!("mirror create {rest}"), 1, "exists already");
}

fn verify(new: &Broker) {
    says(new, "mirror verify old", &["both sides are equal in 2 topics"]);
    let verified = listed_json(new, "mirror verify", "old --topics t");
    assert!(verified["equal"] == true && verified["topics"][0]["source_checksum"].is_string(), "{verified}");
    assert_eq!(verified["topics"][0]["source_checksum"], verified["topics"][0]["mirror_checksum"]);
    until("nothing is missing", || new.json(&words("mirror status old"))["total"]["remaining_ms"] == 0);
    says(new, "mirror status", &["old (copying", "100%, nothing is missing", "up to date"]);
    let status = listed_json(new, "mirror status", "old --partitions");
    assert_eq!(
        json!([status["total"]["copied_records"], status["topics"][0]["by_partition"][0]["end"]]),
        json!([2, 2])
    );
    assert!(new.get("/metrics").contains("ailurus_mirror_lag_seconds{"));
    assert!(new.get("/metrics").contains("ailurus_mirror_unchecked_partitions{"));
    let refused = new.run(&words("produce t"), "x\n");
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("mirror"), "{refused:?}");
}

fn pause_and_alter(old: &Broker, new: &Broker) {
    says(new, "mirror pause old", &["mirror old is paused"]);
    old.feed(&words("produce t"), "c\n");
    fails(new, "mirror verify old", 1, "t:0: the mirror lacks the offsets from 2 to 2");
    fails(new, "mirror promote old", 1, "paused");
    says(new, "cluster health", &["mirror old copies nothing"]);
    listed_json(new, "mirror alter", "old --limit 5MiB --exclude tmp-*");
    says(new, "mirror status old", &["old (paused", "without tmp-*", "limited to 5"]);
    assert_eq!(new.json(&words("mirror status"))[0]["limit_bytes_per_second"], 5 << 20);
    says(new, "mirror alter old --limit none", &["changed mirror old"]);
    assert_eq!(listed_json(new, "mirror resume", "old")["state"], "copying");
    says(new, "mirror recopy old", &["no partition differs"]);
}

fn recreate(old: &Broker, new: &Broker) {
    old.out(&words("topic delete u --yes"));
    for command in ["mirror verify old", "mirror recopy old --yes"] {
        fails(new, command, 1, "`ailurus mirror promote --now` keeps the records here");
    }
    old.out(&words("topic create u"));
    says(new, "mirror recopy old --yes", &["the source has created the topic again", "copying 1 partition again"]);
    says(new, "mirror verify old", &["both sides are equal in 2 topics"]);
}

fn promote(new: &Broker) {
    fails(new, "mirror promote old --topics missing", 1, "has no topic `missing`");
    let promoted = listed_json(new, "mirror promote", "old --topics u --now --yes");
    assert_eq!(json!([promoted["promoted"], promoted["topics"][0]["missing"]]), json!([true, 0]));
    says(new, "mirror promote old --quiet 100ms", &["promoted 1 topic with the offsets of 1 group"]);
    assert_eq!(new.json(&words("mirror status old"))["state"], "promoted");
    new.feed(&words("produce t"), "d\n");
}
