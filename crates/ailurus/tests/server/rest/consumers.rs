//! Consumer instances, and members of share groups.

use serde_json::{Value, json};

use super::http::HttpClient;
use super::{column, create_consumer, poll, start, words, write};
use crate::support::until;

/// Returns the group's committed offset for partition 0 of the topic `t`.
fn committed(proxy: &mut HttpClient, consumer: &str) -> Value {
    let body = json!({ "partitions": [{ "topic": "t", "partition": 0 }] }).to_string();
    proxy.send("GET", &format!("{consumer}/offsets"), "", &body).ok()["offsets"][0]["offset"].clone()
}

#[test]
fn a_consumer_seeks_and_commits() {
    let (_broker, mut proxy) = start("consumer", "");
    write(&mut proxy, "t", 0, &[json!("a"), json!("b"), json!("c")]);
    let settings = json!({ "name": "a b/c", "format": "json", "auto.commit.enable": "false" });
    let consumer = create_consumer(&mut proxy, "g", settings.clone());
    let path = |rest: &str| format!("{consumer}/{rest}");
    let (zero, at_one) = (
        json!({ "partitions": [{ "topic": "t", "partition": 0 }] }),
        json!({ "offsets": [{ "topic": "t", "partition": 0, "offset": 1 }] }),
    );
    assert_eq!(proxy.post("/consumers/g", &settings).error(), (409, 40902));
    assert_eq!(proxy.post(&path("positions"), &at_one).error(), (409, 40903));
    assert_eq!(
        proxy.post(&path("assignments"), &json!({ "partitions": [{ "topic": "t", "partition": 1 }] })).error(),
        (404, 40402)
    );
    proxy.post(&path("assignments"), &zero).ok();
    assert_eq!(proxy.get(&path("assignments")).ok(), zero);
    assert_eq!(proxy.post(&path("subscription"), &json!({ "topics": ["t"] })).error(), (409, 40903));
    assert_eq!(
        proxy.send("GET", &path("records"), "accept: application/vnd.kafka.avro.v2+json\r\n", "").error(),
        (406, 40601)
    );

    let first = proxy.get(&path("records?max_bytes=1")).ok();
    assert_eq!(first, json!([{ "topic": "t", "partition": 0, "offset": 0, "key": null, "value": "a" }]));
    assert_eq!(committed(&mut proxy, &consumer), Value::Null);
    for body in [&zero, &json!({ "offset": [] })] {
        assert_eq!(proxy.post(&path("offsets"), body).error(), (422, 422));
    }
    proxy.send("POST", &path("offsets"), "", "").ok();
    assert_eq!(committed(&mut proxy, &consumer), 1);
    proxy.post(&path("offsets"), &at_one).ok();
    assert_eq!(committed(&mut proxy, &consumer), 2);
    let by_time = json!({ "timestamps": [{ "topic": "t", "partition": 0, "timestamp": "2200-01-01T00:00:00Z" }] });
    let seeks = [
        ("positions/end", &zero, 0),
        ("positions", &at_one, 2),
        ("positions/beginning", &zero, 3),
        ("positions", &by_time, 0),
    ];
    for (route, body, count) in seeks {
        proxy.post(&path(route), body).ok();
        assert_eq!(proxy.get(&path("records?timeout=0")).ok().as_array().unwrap().len(), count, "{route} {body}");
    }

    proxy.produce("t", "binary", &json!({ "records": [{ "value": "ew==" }] })).ok();
    let stuck = proxy.get(&path("records"));
    assert!(stuck.error() == (422, 42207) && stuck.body.contains("offset 3 of t partition 0"), "{stuck:?}");
    proxy.delete(&consumer).ok();
    assert_eq!(proxy.get(&path("records")).error(), (404, 40403));
}

#[test]
fn positions_outlast_a_subscription_but_not_their_topic() {
    let (broker, mut proxy) = start("positions", "");
    ["t", "u"].iter().for_each(|topic| write(&mut proxy, topic, 0, &[json!(0), json!(1)]));
    let settings = json!({ "name": "i", "format": "json", "auto.commit.enable": false });
    let [member, assigned] = ["g", "h"].map(|group| create_consumer(&mut proxy, group, settings.clone()));
    let subscription = format!("{member}/subscription");
    proxy.post(&subscription, &json!({ "topics": ["t"] })).ok();
    poll(&mut proxy, &member, 2);
    assert_eq!(proxy.post(&subscription, &json!({ "topic_pattern": "(" })).error().0, 400);
    assert_eq!(proxy.get(&subscription).ok(), json!({ "topics": ["t"] }));
    proxy.post(&subscription, &json!({ "topics": ["t", "u"] })).ok();
    assert_eq!(column(&poll(&mut proxy, &member, 2), "topic"), json!(["u", "u"]));
    assert_eq!(proxy.delete("/share-groups/g/members/i").error(), (409, 40903));
    proxy.delete(&member).ok();

    proxy.post(&format!("{assigned}/assignments"), &json!({ "partitions": [{ "topic": "t", "partition": 0 }] })).ok();
    poll(&mut proxy, &assigned, 2);
    broker.out(&words("topic delete t"));
    broker.out(&words("topic create t"));
    broker.feed(&words("produce t"), "7\n8\n9\n");
    assert_eq!(column(&poll(&mut proxy, &assigned, 1), "value"), json!([7, 8, 9]));
}

#[test]
fn members_share_the_partitions_and_an_idle_one_expires() {
    let (broker, mut proxy) = start("members", "-s proxy.instance.idle.ms=2500");
    broker.out(&words("topic create t -p 2"));
    write(&mut proxy, "t", 0, &[json!(1), json!(2)]);
    let [one, other] = [(); 2].map(|()| create_consumer(&mut proxy, "g", json!({ "format": "json" })));
    proxy.post(&format!("{one}/subscription"), &json!({ "topics": ["t"] })).ok();
    assert_eq!(column(&poll(&mut proxy, &one, 2), "value"), json!([1, 2]));
    until("the next request has confirmed the records", || {
        assert_eq!(proxy.get(&format!("{one}/records?timeout=0")).ok(), json!([]));
        proxy.get(&format!("{other}/subscription")).ok();
        committed(&mut proxy, &one) == 2
    });

    assert_eq!(proxy.post(&format!("{other}/subscription"), &json!({ "topic_pattern": "(" })).error().0, 400);
    proxy.post(&format!("{other}/subscription"), &json!({ "topic_pattern": "[s-u]" })).ok();
    let mut count =
        |consumer: &str| proxy.get(&format!("{consumer}/assignments")).ok()["partitions"].as_array().unwrap().len();
    until("each has a partition", || [count(&one), count(&other)] == [1, 1]);
    until("the first one has expired", || count(&other) == 2);
    assert_eq!(proxy.get(&format!("{one}/records")).error(), (404, 40403));
    assert_eq!(proxy.get(&format!("{other}/subscription")).ok(), json!({ "topics": ["t"] }));
    write(&mut proxy, "t", 0, &[json!(3)]);
    assert_eq!(column(&poll(&mut proxy, &other, 1), "value"), json!([3]));
    proxy.delete(&other).ok();
    let third = create_consumer(&mut proxy, "g", json!({}));
    assert_eq!(committed(&mut proxy, &third), 3);
}

#[test]
fn a_share_group_delivers_each_record_until_it_is_accepted_or_rejected() {
    let (broker, mut proxy) = start("share", "");
    broker.out(&words("topic create t"));
    let mut take = |member: &str, more: &str| {
        let path = format!("/share-groups/q/members/{member}/take?topic=t&format=json&{more}");
        proxy.post(&path, &Value::Null).ok()["records"].as_array().unwrap().clone()
    };
    // The group begins at the end that the topic has at its first take.
    assert!(take("a", "timeout=0").is_empty());
    let mut other = HttpClient::new(&broker.banner["proxy"]);
    write(&mut other, "t", 0, &[0, 1, 2, 3, 4].map(Value::from));
    assert_eq!(column(&take("a", "max_records=3&timeout=30000"), "value"), json!([0, 1, 2]));
    // The record that does not fit the response stays locked.
    assert_eq!(column(&take("b", "max_bytes=1&timeout=30000"), "value"), json!([3]));

    let verdict = |offset: i64, kind: &str| json!({ "topic": "t", "partition": 0, "offset": offset, "type": kind });
    let path = "/share-groups/q/members/a/acknowledge";
    other.post(path, &json!({ "records": [verdict(2, "reject"), verdict(0, "accept"), verdict(1, "release")] })).ok();
    assert_eq!(other.post(path, &json!({ "records": [verdict(3, "accept")] })).error(), (409, 40903));
    assert_eq!(other.post(path, &json!({ "records": [verdict(3, "keep")] })).error(), (422, 422));
    other.post("/share-groups/q/members/b/acknowledge", &json!({ "records": [verdict(3, "renew")] })).ok();
    other.delete("/share-groups/q/members/b").ok();
    let again = take("a", "timeout=30000");
    assert_eq!((column(&again, "value"), column(&again, "delivery_count")), (json!([1, 3, 4]), json!([2, 2, 2])));
    assert_eq!(other.post("/share-groups/q/members/b/acknowledge", &json!({ "records": [] })).error(), (404, 40403));
    for query in ["", "?topic=t&isolation=read_committed"] {
        assert_eq!(other.post(&format!("/share-groups/q/members/c/take{query}"), &Value::Null).error(), (400, 400));
    }

    write(&mut other, "t", 0, &[5, 6, 7].map(Value::from));
    let singly: Vec<Value> = (0..3).flat_map(|_| take("a", "max_bytes=1&timeout=30000")).collect();
    assert_eq!((column(&singly, "value"), column(&singly, "delivery_count")), (json!([5, 6, 7]), json!([1, 1, 1])));
}
