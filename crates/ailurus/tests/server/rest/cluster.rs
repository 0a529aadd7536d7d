//! Three brokers behind a load balancer that sends each request to the next one.

use std::process::Command;

use serde_json::{Value, json};

use super::http::HttpClient;
use super::{FLAGS, column, create_consumer, words, write};
use crate::support::{Broker, fresh, until};

/// Sends each request to the next broker.
struct Balancer(Vec<HttpClient>);

impl Balancer {
    fn next(&mut self) -> &mut HttpClient {
        self.0.rotate_left(1);
        &mut self.0[0]
    }

    /// Asks for records until there are `count`, and returns their values in order.
    fn values(&mut self, consumer: &str, count: usize) -> Vec<i64> {
        let mut values = Vec::new();
        until("the records have arrived", || {
            let records = self.next().get(&format!("{consumer}/records?max_bytes=1&timeout=200")).ok();
            values.extend(records.as_array().unwrap().iter().map(|record| record["value"].as_i64().unwrap()));
            values.len() >= count
        });
        values.sort_unstable();
        values
    }
}

#[test]
fn any_broker_serves_any_instance_until_its_broker_is_killed() {
    let quick = "-s raft.election.timeout.ms=400 -s raft.heartbeat.interval.ms=50 -s shards=1 --brokers 3";
    let parent = Broker::start(&fresh("rest-cluster"), &words(&format!("{FLAGS} {quick}")));
    let brokers = parent.banner["brokers"].as_array().unwrap();
    until("all brokers have joined", || parent.run(&words("topic create t -p 3 -r 3"), "").status.success());
    let mut all = Balancer(brokers.iter().map(|broker| HttpClient::new(&broker["proxy"])).collect());
    let mut registries = Balancer(brokers.iter().map(|broker| HttpClient::new(&broker["registry"])).collect());
    let id = registries.next().post("/subjects/s/versions", &json!({ "schema": "\"int\"" })).ok()["id"].take();
    (0..3).for_each(|_| assert_eq!(registries.next().get(&format!("/schemas/ids/{id}")).ok()["schema"], "\"int\""));

    let settings = json!({ "name": "mine", "format": "json", "auto.commit.enable": false });
    let consumer = create_consumer(&mut all.0[0], "g", settings.clone());
    (0..3).for_each(|_| assert_eq!(all.next().post("/consumers/g", &settings).error(), (409, 40902)));
    let subscribe =
        |all: &mut Balancer| all.next().post(&format!("{consumer}/subscription"), &json!({ "topics": ["t"] })).ok();
    subscribe(&mut all);
    let take = "/share-groups/q/members/m/take?topic=t&format=json";
    assert_eq!(all.next().post(&format!("{take}&timeout=500"), &Value::Null).ok()["records"], json!([]));
    (0..6).for_each(|number| write(all.next(), "t", number / 2, &[json!(number)]));
    assert_eq!(all.values(&consumer, 6), [0, 1, 2, 3, 4, 5]);
    all.next().send("POST", &format!("{consumer}/offsets"), "", "").ok();
    let taken = all.next().post(&format!("{take}&timeout=30000"), &Value::Null).ok();
    assert_eq!(column(taken["records"].as_array().unwrap(), "delivery_count")[0], 1);
    all.next().post("/share-groups/q/members/m/acknowledge", &taken).ok();

    let signal = |name: &str, broker: &Value| {
        assert!(Command::new("kill").args([name, &broker["pid"].to_string()]).status().unwrap().success());
    };
    let paused = json!({ "name": "paused" });
    let older = create_consumer(&mut all.0[0], "h", paused.clone());
    let owner = brokers.iter().position(|broker| broker["proxy"] == all.0[0].address).unwrap();
    signal("-STOP", &brokers[owner]);
    until("the name is free", || all.0[1].post("/consumers/h", &paused).status == 200);
    signal("-CONT", &brokers[owner]);
    let assignment = json!({ "partitions": [{ "topic": "t", "partition": 0 }] });
    until("the new one has a partition", || all.0[1].post(&format!("{older}/assignments"), &assignment).status == 204);
    until("the older instance has ended", || all.0[0].get(&format!("{older}/assignments")).json() == assignment);

    signal("-KILL", &brokers[0]);
    all.0 = brokers[1..].iter().map(|broker| HttpClient::new(&broker["proxy"])).collect();
    until("both know that the instance is gone", || {
        let answers = [(); 2].map(|()| all.next().get(&format!("{consumer}/records")).error());
        assert!(
            answers.iter().all(|answer| [(404, 40403), (503, 50003), (500, 50004)].contains(answer)),
            "{answers:?}"
        );
        answers == [(404, 40403); 2]
    });
    (0..3).for_each(|partition| write(all.next(), "t", partition, &[json!(6 + partition)]));
    assert_eq!(HttpClient::new(&brokers[1]["registry"]).get(&format!("/schemas/ids/{id}")).status, 200);
    // The group keeps the lost member's partitions until its session ends, so these are assigned.
    assert_eq!(create_consumer(all.next(), "g", settings), consumer);
    let partitions: Value = (0..3).map(|partition| json!({ "topic": "t", "partition": partition })).collect();
    all.next().post(&format!("{consumer}/assignments"), &json!({ "partitions": partitions })).ok();
    assert_eq!(all.values(&consumer, 3), [6, 7, 8]);
}
