//! Commands against a cluster whose brokers are missing. A command that waits for one of them ends
//! with the exit code 4, which no case expects.

use serde_json::json;

use super::{Site, until_health, words};
use crate::support::{Broker, until};

const NO_MAJORITY: &str = "no majority; see `ailurus cluster health`";

#[track_caller]
fn says(broker: &Broker, command: &str, code: i32, text: &str) -> String {
    let output = broker.run(&words(command), if command.starts_with("produce") { "a\n" } else { "" });
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.code() == Some(code) && said.contains(text), "{command}: {}: {said}", output.status);
    said
}

#[test]
fn commands_name_the_missing_brokers_and_the_missing_majority() {
    let site = Site::new(6, 3);
    std::fs::create_dir_all(&site.dir).unwrap();
    let log = site.dir.join("log");
    let others = [2, 3].map(|id| Broker::launch(&site.dir(id), &words(&site.flags(id, id))));
    let one = Broker::with_log("info", &log, &site.dir(1), &words(&site.flags(1, 1)));
    let [two, three] = others.map(Broker::ready);
    until_health(&one, "\nhealthy: 3 brokers");
    one.out(&words("topic create t"));
    one.out(&words("topic create single -r 1"));
    one.out(&words("partition move single --to 3"));
    until("it has moved", || one.json(&words("partition list single"))[0]["replicas"] == json!([3]));
    says(&one, "cluster health", 0, "note: one lost disk loses all records in 1 partition: single:0");
    one.out(&words("cluster drain 3"));
    assert_eq!(one.json(&words("cluster info"))["members"][2]["mode"], "drained");
    one.out(&words("cluster resume 3"));

    drop(three);
    until_health(&one, "broker 3 is unreachable");
    says(&one, "topic list single", 0, "the size of 1 topic is unknown");
    until("the other replicas tell the size", || one.json(&words("topic list t"))[0]["bytes"].is_number());
    for command in
        ["cluster log-dirs", "cluster metadata", "cluster shards", "group list", "transaction list", "quota explain"]
    {
        says(&one, command, 0, "broker 3 is left out");
    }
    says(&one, "log-level", 0, "broker 3 is left out");
    says(&one, "cluster slow-requests", 0, "broker 3 is left out");
    says(&one, "cluster moves", 0, "because broker 3 is unreachable");
    says(&one, "config describe broker 3", 1, "broker 3: it is unreachable");
    for command in ["produce single", "consume single -e", "topic trim single -o 0 --yes"] {
        says(&one, command, 3, "broker 3 is unreachable");
    }

    drop(two);
    until_health(&one, "no majority: broker 1 reaches 1 of 3 voters");
    commands_without_a_majority(&one);
    let logged = std::fs::read_to_string(log).unwrap();
    assert!(logged.contains("reaches no majority") && !logged.contains("uses SASL"), "{logged}");
}

/// Checks which commands answer from the broker's own state, and which fail.
fn commands_without_a_majority(one: &Broker) {
    for (command, answer) in [
        ("topic list", "single"),
        ("topic describe t", "none"),
        ("partition list t", "none"),
        ("partition describe t", "unreachable"),
        ("cluster info", "unreachable"),
        ("cluster metadata", "single"),
        ("cluster log-dirs", "broker 2 is left out"),
        ("cluster versions", "Metadata"),
        ("config describe topic t", "SETTING"),
        ("config describe broker", "SETTING"),
        ("user list", "no users"),
        ("log-level info --broker 1", "broker 1: root logs at INFO"),
    ] {
        let said = says(one, command, 0, NO_MAJORITY);
        assert!(said.contains(answer) && said.contains("\n   note: "), "{command}: {said}");
    }
    for command in [
        "topic create u",
        "topic delete t --yes",
        "topic alter t --set retention.ms=1d",
        "produce t",
        "produce new",
        "consume t -e",
        "consume t -g g",
        "group list",
        "group describe g",
        "transaction list",
        "transaction describe x",
        "explain partition t",
        "partition recover --dry-run",
        "partition move t --to 1",
        "cluster moves",
        "cluster drain 2",
    ] {
        says(one, command, 3, NO_MAJORITY);
    }
}

#[test]
fn a_broker_that_starts_after_a_loss_names_the_emptied_partition() {
    let site = Site::new(11, 1);
    let [one, two] = site.start([1, 2]);
    one.out(&words("topic create t -r 1"));
    one.out(&words("partition move t --to 2"));
    until("it has moved", || one.json(&words("partition list t"))[0]["replicas"] == json!([2]));
    drop(two);
    std::fs::remove_dir_all(site.dir(2)).unwrap();
    let log = site.dir.join("log");
    let two = Broker::with_log("warn", &log, &site.dir(2), &words(&site.flags(2, 2)));
    assert!(std::fs::read_to_string(log).unwrap().contains("t:0"));
    drop(one);
    let [one] = site.start([1]);
    for broker in [&one, &two] {
        until_health(broker, "note: a lost disk has emptied the log in 1 partition");
    }
}
