//! Tests of `ailurus group dead-letters`. They write the queue themselves, to get the
//! copies that Kafka, a failover or a faulty producer would leave.

use ailurus_record::{BatchBuilder, Codec};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use serde_json::{Value, json};

use super::secured::Home;
use super::{WITH_ACLS, start, words};
use crate::open_transaction;
use crate::support::client::{Client, batch};
use crate::support::interface::check_json;
use crate::support::{BINARY, Broker, fresh, until};

const SEND: &str = "group dead-letters send-back g --yes";
const DESCRIBE: &str = "group dead-letters describe g";

/// A broker whose share groups `g` and `h` read the topic `t`, and share the queue `dlq.q`.
struct Scene {
    broker: Broker,
    client: Client,
}

impl Scene {
    fn on(broker: Broker) -> Scene {
        let mut client = Client::connect(broker.address());
        client.create("t", 2);
        client.call(3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() });
        broker.out(&words("topic create dlq.q --partitions 1 -c errors.deadletterqueue.group.enable=true"));
        for group in ["g", "h"] {
            let partition =
                |partition_index| AlterShareGroupOffsetsRequestPartition { partition_index, start_offset: 0 };
            let partitions = vec![partition(0), partition(1)];
            let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
            let request = AlterShareGroupOffsetsRequest { group_id: group.into(), topics };
            until("the group has offsets", || {
                let response = client.call(0, &request);
                response.error_code.is_none()
                    && response.responses[0].partitions.iter().all(|it| it.error_code.is_none())
            });
            broker.out(&words(&format!("config alter group {group} --set errors.deadletterqueue.topic.name=dlq.q")));
        }
        Scene { broker, client }
    }

    /// Writes copies, each given as `GROUP TOPIC PARTITION OFFSET [VALUE [TOPIC-ID]]`. The id of
    /// the queue, the timestamp and the state of the transaction may follow.
    fn queue(&mut self, copies: &[impl AsRef<str>]) {
        let mut batch = BatchBuilder::new();
        for copy in copies {
            let fields = Vec::from_iter(copy.as_ref().split(' ').map(str::as_bytes));
            let names = [
                "group",
                "topic",
                "partition",
                "offset",
                "message",
                "topic.id",
                "queue.id",
                "timestamp",
                "transaction",
            ];
            let names = names.map(|name| format!("__dlq.errors.{name}"));
            let mut headers = Vec::from_iter(names.iter().zip(&fields).map(|(name, it)| (name.as_bytes(), Some(*it))));
            headers.rotate_left(1);
            batch.push(jiff::Timestamp::now().as_millisecond(), None, fields.get(4).copied(), &headers);
        }
        assert_eq!(self.client.produce("dlq.q", batch.build()), ErrorCode::None);
    }

    #[track_caller]
    fn report(&self, line: &str, code: i32) -> Value {
        let output = self.broker.run(&words(&format!("{line} --format json")), "");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    }

    /// Returns the records of a partition of `t`, including aborted ones.
    fn records(&self, partition: i32) -> Vec<Value> {
        let lines = self.broker.out(&words(&format!("consume t -p {partition} -e --format json")));
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn values(&self) -> String {
        Vec::from_iter(self.records(0).iter().map(|it| it["value"].as_str().unwrap())).join(" ")
    }
}

#[test]
fn originals_go_back_once_with_their_keys_and_headers() {
    let mut scene = Scene::on(start("send-back"));
    scene.broker.feed(&words("produce t -p 0"), "a\nb\nc\n");
    scene.broker.feed(&words("produce t -p 1 -k key -H own=1 -H __dlq.errors.topic=earlier"), "x\n");
    scene.queue(&["g t 0 2", "g t 0 2", "h t 0 1", "g t 1 0", "g t 0 0 a"]);
    scene.broker.feed(&words("produce dlq.q"), "foreign\n");
    let queue = scene.report(DESCRIBE, 0);
    assert_eq!(
        json!([queue["waiting"], queue["duplicates"], queue["foreign"], queue["blocked"]]),
        json!([3, 1, 2, false])
    );
    assert_eq!(scene.report(&format!("{SEND} --dry-run"), 0)["sendable"], 3);
    let (code, said) = scene.broker.fault(&words("group dead-letters send-back g"));
    assert!(code == 2 && said.contains("all groups that read t get these records again"), "{said}");
    assert_eq!(scene.values(), "a b c");

    assert_eq!(scene.report(SEND, 0)["sent"], 3);
    let contents = Vec::from_iter(scene.records(1).iter().map(|it| json!([it["key"], it["value"], it["headers"]])));
    assert_eq!(contents[..1], contents[1..]);
    // A new leader repeats a copy after the run.
    scene.queue(&["g t 0 2"]);
    assert_eq!(scene.report(SEND, 0)["sent"], 0);
    assert_eq!(scene.report("group dead-letters send-back h --yes", 0)["sent"], 1);
    assert_eq!(scene.values(), "a b c c a b");

    scene.broker.out(&words("topic delete dlq.q"));
    assert_eq!(scene.report(DESCRIBE, 0)["blocked"], true);
    assert!(scene.broker.fault(&words(SEND)).1.contains("does not exist"));
    assert!(scene.broker.fault(&words("group dlq describe other")).1.contains("has no dead-letter queue"));
}

#[test]
fn unsendable_dead_letters_are_skipped_only_on_request() {
    let mut scene = Scene::on(start("send-back-unsendable"));
    scene.client.create("other", 1);
    scene.broker.feed(&words("produce t -p 0"), "a\nb\nc\n");
    let abort = open_transaction(&mut scene.client, "aborted");
    assert_eq!(scene.client.call(5, &abort).error_code, ErrorCode::None);
    scene.broker.out(&words("topic trim t -p 0 -o 2"));
    let cases = [
        ("g t 0 0", "the copy has no value"),
        ("g t 0 1 b", "only on request"),
        ("g t 0 2 forged", "does not belong"),
        ("g t 0 99 forged", "does not belong"),
        ("g t 0 2 c AAAAAAAAAAAAAAAAAAAAAQ", "does not belong"),
        ("g t 0 3", "not a committed record"),
        ("g other 0 0 forged", "the group has no offset"),
        ("g t 7 0 forged", "the group has no offset"),
        ("g gone 0 0 a", "its topic is gone"),
        ("g t 0 -1", "headers do not name"),
        ("g t 0 9223372036854775807", "headers do not name"),
        ("g t", "headers do not name"),
    ];
    scene.queue(&cases.map(|(copy, _)| copy));
    scene.queue(&["g t 0 2"]);
    check_json("group dead-letters describe", &[&scene.report(DESCRIBE, 0)]);
    let refused = scene.report(SEND, 1);
    check_json("group dead-letters send-back", &[&refused]);
    for (index, (copy, reason)) in cases.into_iter().enumerate() {
        assert!(refused["unsendable"][index]["reason"].as_str().unwrap().contains(reason), "{copy}: {refused:#}");
    }
    assert_eq!(scene.values(), "c aborted");
    assert_eq!(scene.report(&format!("{SEND} --skip-unsendable --from-copies"), 0)["from_copies"], 1);
    assert_eq!(scene.values(), "c aborted b c");
    assert!(!json!(scene.records(0)).to_string().contains("__dlq"));
    assert_eq!(scene.report(DESCRIBE, 0)["waiting"], 0);
}

#[test]
fn dead_letters_from_another_cluster_are_matched_by_their_timestamps() {
    let mut scene = Scene::on(start("send-back-mirrored"));
    let (mut originals, now) = (BatchBuilder::new(), jiff::Timestamp::now().as_millisecond());
    for (timestamp, value) in [(now, b"a"), (now, b"b"), (now, b"c"), (now + 1_800_000, b"d")] {
        originals.push(timestamp, None, Some(value), &[]);
    }
    assert_eq!(scene.client.produce("t", originals.build()), ErrorCode::None);
    let queue = scene.broker.json(&words("topic describe dlq.q"));
    scene.queue(&[
        &format!("g t 0 0 a other other {now}"),
        "g t 0 1 b other other",
        "g t 0 2 c other other 77",
        &format!("g t 0 2 c other {} {now}", queue[0]["id"].as_str().unwrap()),
        "g t 0 3 d other other",
    ]);
    assert_eq!(scene.report(&format!("{SEND} --skip-unsendable"), 0)["unsendable_count"], 3);
    assert_eq!(scene.values(), "a b c d a b");
}

#[test]
fn a_dead_letter_waits_for_its_open_transaction_and_is_not_skipped() {
    for (committed, values) in [(true, "open a b a open b"), (false, "open a b a b")] {
        let mut scene = Scene::on(start(&format!("send-back-open-{committed}")));
        let end = EndTxnRequest { committed, ..open_transaction(&mut scene.client, "open") };
        scene.broker.feed(&words("produce t -p 0"), "a\nb\n");
        scene.queue(&["g t 0 1", "g t 0 0", "g t 0 2"]);
        let skipping = format!("{SEND} --skip-unsendable");
        for (line, sent) in [(&*skipping, 1), (SEND, 0)] {
            let report = scene.report(line, 1);
            assert_eq!(json!([report["sent"], report["postponed"]]), json!([sent, 1]));
        }
        assert_eq!(scene.client.call(5, &end).error_code, ErrorCode::None);
        until("the transaction has ended", || scene.broker.run(&words(&skipping), "").status.success());
        assert_eq!(scene.values(), values);
    }
}

#[test]
fn the_copy_of_a_record_that_may_be_aborted_is_not_sent() {
    let mut scene = Scene::on(start("send-back-aborted"));
    scene.broker.feed(&words("produce t -p 0"), "a\nb\nc\n");
    scene.broker.out(&words("topic trim t -p 0 -o 3"));
    scene.queue(&["g t 0 0 a x x 1 aborted", "g t 0 1 b x x 1 open", "g t 0 2 c x x 1"]);
    let reasons = scene.report(&format!("{SEND} --from-copies --skip-unsendable"), 0)["unsendable"].to_string();
    assert!(reasons.contains("not a committed record") && reasons.contains("not known to be committed"), "{reasons}");
    assert_eq!(scene.values(), "c");
}

#[test]
fn a_record_that_its_topic_refuses_does_not_abort_the_others() {
    // The text beside the progress is refused, too.
    let settings = [&WITH_ACLS[..], &["--set=offset.metadata.max.bytes=8"]].concat();
    let mut scene = Scene::on(Broker::start(&fresh("send-back-refused"), &settings));
    let (mut originals, large) = (BatchBuilder::new().codec(Codec::Zstd), "0".repeat(2 << 20));
    for (key, value) in [(Some("1"), &*large), (Some("2"), "a"), (None, "keyless"), (Some("3"), "b")] {
        originals.push(jiff::Timestamp::now().as_millisecond(), key.map(str::as_bytes), Some(value.as_bytes()), &[]);
    }
    assert_eq!(scene.client.produce("t", originals.build()), ErrorCode::None);
    scene.broker.out(&words("topic alter t --set cleanup.policy=compact --set min.compaction.lag.ms=1d"));
    scene.queue(&["g t 0 0", "g t 0 1", "g t 0 2", "g t 0 3"]);
    assert_eq!(scene.report(SEND, 1)["sent"], 2);
    assert_eq!(scene.report(SEND, 1)["sent"], 0);
    assert_eq!(scene.report(&format!("{SEND} --skip-unsendable"), 0)["sent"], 1);
    assert_eq!(scene.values().replace(&large, "large"), "large a keyless b large a b");
}

#[test]
fn a_killed_run_neither_loses_nor_repeats_a_committed_record() {
    let mut scene = Scene::on(start("send-back-killed"));
    let values = Vec::from_iter((0..2500).map(|number| number.to_string()));
    let originals = batch(&Vec::from_iter(values.iter().map(String::as_bytes)));
    assert_eq!(scene.client.produce("t", originals), ErrorCode::None);
    scene.queue(&Vec::from_iter(values.iter().map(|offset| format!("g t 0 {offset}"))));
    // The run waits for this quota after its first batch, within the transaction.
    scene.broker.out(&words("quota set --client-id slow producer_byte_rate=100"));
    let home = Home::new("send-back-killed-home");
    std::fs::write(home.dir.join("slow"), "client.id=slow").unwrap();
    let line = format!("{SEND} --command-config slow -b {}", scene.broker.address());
    let mut run = home.command(BINARY).args(words(&line)).spawn().unwrap();
    until("the run has written a batch", || !scene.broker.out(&words("consume t -p 0 -o 2500 -n 1 -e")).is_empty());
    run.kill().and_then(|()| run.wait()).unwrap();
    assert_ne!(scene.report(SEND, 0)["sent"], 0);
    let committed = || scene.broker.out(&words("consume t -p 0 -o 2500 -e --isolation committed"));
    until("the last transaction is visible", || committed().ends_with("2499\n"));
    assert_eq!(words(&committed()), values);
}

#[test]
fn each_right_is_needed_before_a_record_is_written() {
    let home = Home::new("send-back-rights");
    let (broker, secured) = home.start_broker(&["--set=transaction.state.log.num.partitions=1"]);
    let mut scene = Scene::on(broker);
    scene.broker.feed(&words("user create ann --password-stdin"), "secret");
    scene.broker.feed(&words("produce t -p 0"), "a\n");
    scene.queue(&["g t 0 0"]);
    let line = format!("AILURUS_SASL_PASSWORD=secret {SEND} --sasl-user ann -b {secured}");
    for (right, refusal) in [
        ("describe-configs --group g", "group g"),
        ("read --topic dlq.q", "dlq.q"),
        ("describe --group g", "group g"),
        ("read --group g.send-back", "g.send-back"),
        ("read --topic t", "you may not describe it"),
        ("write --topic t", "the right Write is missing"),
        ("write --transactional-id g.send-back", "transactional id g.send-back"),
    ] {
        home.says(&line, 1, refusal);
        scene.broker.out(&words(&format!("acl add --allow User:ann --operation {right}")));
    }
    home.says(&line, 0, "sent 1 dead letter");
    assert_eq!(scene.values(), "a a");
}
