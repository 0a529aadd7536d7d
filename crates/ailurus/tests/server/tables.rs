//! The commands, the findings and the metrics of Iceberg tables, with a broker that is a process.

use serde_json::{Value, json};

use crate::command_lines::{fails, listed_json, says, words};
use crate::support::{Broker, fresh, until};

const CREATE: &str = "topic create a.b -p 2 -c iceberg.mode=raw -c iceberg.target.lag.ms=200";

fn start(name: &str, settings: &str) -> Broker {
    let store = fresh(&format!("{name}-store"));
    let flags = format!("-s shards=2 -s iceberg.storage.url=file://{} {settings}", store.display());
    let broker = Broker::start(&fresh(name), &words(&flags));
    says(&broker, "table list", &["no tables"]);
    assert!(!broker.get("/metrics").contains("ailurus_table_"));
    broker.out(&words(CREATE));
    broker.feed(&words("produce a.b"), "1\n2\n3\n");
    until_status(&broker, &json!({ "state": "following", "rows": 3, "lag_records": 0 }));
    broker
}

/// Waits until the description of the table has these fields.
fn until_status(broker: &Broker, fields: &Value) {
    until(&format!("the table has {fields}"), || {
        let status = broker.json(&words("table describe a.b"));
        fields.as_object().expect("the fields have names").iter().all(|(name, value)| status[name] == *value)
    });
}

#[test]
fn an_operator_inspects_a_table_drops_it_and_takes_it_back() {
    let broker = start("tables-commands", "-s iceberg.listener=127.0.0.1:0");
    assert_eq!(listed_json(&broker, "table list", "")[0]["table"], "kafka.a_b");
    let url = format!("http://{}", broker.banner["iceberg"].as_str().unwrap());
    assert_eq!(listed_json(&broker, "table describe", "a.b")["catalog"], url);
    listed_json(&broker, "table connect", "a.b");
    listed_json(&broker, "table retry", "a.b");
    says(&broker, "table describe a.b", &["following", "3 rows"]);
    says(&broker, "table connect a.b --rejected --reader pyiceberg", &["\"kafka_rejected.a_b\""]);
    assert!(broker.get("/metrics").contains("ailurus_table_rows{topic=\"a.b\"} 3\n"));
    // This name leads to the same name of a table.
    fails(&broker, "table drop a_b --yes", 1, "there is no table");
    fails(&broker, "table drop a.b", 2, "add --yes to drop the table kafka.a_b with 3 rows");

    broker.out(&words("topic alter a.b --set iceberg.mode=none"));
    until_status(&broker, &json!({ "state": "detached", "rows": 3, "lag_records": null }));
    says(&broker, "table list", &["detached"]);
    fails(&broker, "table retry a.b", 1, "iceberg.mode");
    let folders = listed_json(&broker, "table drop", "a.b --yes")["folders"].take();
    says(&broker, "table list", &["no tables"]);
    for (place, flag) in ["", "--rejected"].into_iter().enumerate() {
        listed_json(&broker, "table register", &format!("a.b {} {flag}", folders[place].as_str().unwrap()));
    }
    // Only the registered table still has the first records.
    broker.out(&words("topic trim a.b -o latest --yes"));
    broker.out(&words("topic alter a.b --set iceberg.mode=raw"));
    broker.feed(&words("produce a.b"), "4\n");
    until_status(&broker, &json!({ "state": "following", "rows": 4 }));
}

#[test]
fn the_table_of_a_recreated_topic_stops_until_it_is_dropped() {
    let broker = start("tables-stopped", "--iceberg-addr off");
    fails(&broker, "table connect a.b", 1, "set iceberg.listener");
    broker.out(&words("topic delete a.b"));
    broker.out(&words(CREATE));
    broker.feed(&words("produce a.b"), "new\n");
    until_status(&broker, &json!({ "state": "stopped" }));
    says(&broker, "table describe a.b", &["`ailurus table drop a.b`"]);
    fails(&broker, "cluster health", 1, "the table of a.b has stopped");
    assert!(broker.get("/metrics").contains("ailurus_table_stopped{topic=\"a.b\"} 1\n"));

    says(&broker, "table drop a.b --yes", &["a new table", "the files stay"]);
    until_status(&broker, &json!({ "state": "following", "rows": 1 }));
    broker.out(&words("cluster health"));
}

#[test]
fn rights_on_the_topic_guard_its_table_and_a_drop_is_audited() {
    let authorizer = "-s authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker =
        start("tables-rights", &format!("{authorizer} -s allow.everyone.if.no.acl.found=true -s audit.enable=true"));
    broker.out(&words("topic alter a.b --set iceberg.mode=none"));
    broker.out(&words("acl add --allow User:other --topic a.b --operation all"));
    says(&broker, "table list", &["no tables"]);
    broker.out(&words("acl add --allow User:ANONYMOUS --topic a.b --operation delete"));
    says(&broker, "table drop a.b --yes", &["dropped"]);
    let consume = format!("consume {} -e", ailurus_security::audit::TOPIC);
    let is_drop = |line: &str| ["AlterTable", "Delete", "a.b"].iter().all(|word| line.contains(word));
    until("the drop is audited", || broker.out(&words(&consume)).lines().any(is_drop));
}
