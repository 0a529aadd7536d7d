//! Tests of the lag in `group list` and the size in `topic list`.

use ailurus_wire::ErrorCode;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::share_group_heartbeat::ShareGroupHeartbeatRequest;
use serde_json::{Value, json};

use super::secured::Home;
use super::{start, words};
use crate::support::client::Client;
use crate::support::{Broker, until};

fn lags(broker: &Broker) -> Value {
    let groups = broker.json(&words("group list"));
    let groups = groups.as_array().unwrap().iter().inspect(|group| assert!(group["lag_error"].is_null(), "{group}"));
    Value::Object(groups.map(|group| (group["group"].as_str().unwrap().to_owned(), group["lag"].clone())).collect())
}

#[test]
fn the_lists_agree_with_the_detailed_commands() {
    let broker = start("lists");
    broker.out(&words("topic create t -p 2"));
    broker.feed(&words("produce t -p 0"), "a\nb\nc\n");
    broker.feed(&words("produce t -p 1"), "d\ne\n");
    broker.out(&words("group reset behind -t t --to-earliest"));
    broker.out(&words("group reset done -t t --to-latest"));
    let (group_id, member_id, subscribed_topic_names) = ("share".into(), "m".into(), Some(vec!["t".into()]));
    let join =
        ShareGroupHeartbeatRequest { group_id, member_id, member_epoch: 0, subscribed_topic_names, rack_id: None };
    let mut client = Client::connect(broker.address());
    until("the member has joined", || client.call(1, &join).error_code == ErrorCode::None);
    assert_eq!(lags(&broker), json!({ "behind": 5, "done": 0, "share": null }));
    assert!(broker.out(&words("group list")).ends_with(" -\n"));

    until("the member has left", || {
        client.call(1, &ShareGroupHeartbeatRequest { member_epoch: -1, ..join.clone() }).error_code == ErrorCode::None
    });
    start_share_group_at(&mut client, 1);
    assert_eq!(lags(&broker)["share"], 2);
    broker.out(&words("topic trim t -p 0 -o 2"));
    assert_eq!(lags(&broker)["behind"], 3, "deleted records are no lag");
    for group in ["behind", "done", "share"] {
        assert_eq!(lags(&broker)[group], broker.json(&["group", "describe", group])[0]["lag"], "{group}");
    }
    assert_eq!(broker.json(&words("group list --no-lag"))[0].get("lag"), None);

    until("both commands show the same size", || {
        let dirs = broker.json(&words("cluster log-dirs"));
        let replicas = dirs[0]["partitions"].as_array().unwrap().iter().filter(|replica| replica["topic"] == "t");
        let bytes: i64 = replicas.map(|replica| replica["bytes"].as_i64().unwrap()).sum();
        bytes > 0 && broker.json(&words("topic list t"))[0]["bytes"] == bytes
    });
    let table = broker.out(&words("topic list t"));
    assert!(table.contains(" SIZE\n") && table.ends_with("B\n"), "{table}");
}

/// Sets the start offset of the group `share` in partition 0 of the topic `t`.
fn start_share_group_at(client: &mut Client, start_offset: i64) {
    use ailurus_wire::alter_share_group_offsets::{
        AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    };
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
    let response = client.call(0, &AlterShareGroupOffsetsRequest { group_id: "share".into(), topics });
    assert_eq!(response.error_code, ErrorCode::None);
}

#[test]
fn many_groups_share_their_requests() {
    const GROUPS: i64 = 1100;
    let broker = start("lists-many");
    broker.feed(&words("produce t"), &"x\n".repeat(GROUPS as usize));
    broker.out(&words("group reset g0 -t t --to-earliest"));
    let mut client = Client::connect(broker.address());
    for number in 1..GROUPS {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: number, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        client.send(8, &OffsetCommitRequest { group_id: format!("g{number}").into(), topics, ..Default::default() });
    }
    (1..GROUPS).for_each(|_| drop(client.answer().unwrap()));
    let requests = || {
        let metrics = broker.get("/metrics");
        let counts = metrics.lines().filter(|line| line.contains("requests_total") && line.contains("\"OffsetFetch\""));
        counts.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum::<f64>()
    };
    let (before, lags) = (requests(), lags(&broker));
    assert_eq!(requests() - before, 3.0);
    (0..GROUPS).for_each(|number| assert_eq!(lags[format!("g{number}")], GROUPS - number));
}

#[test]
fn a_user_without_the_rights_gets_the_lists() {
    let home = Home::new("lists-rights");
    let (broker, secured) = home.start_broker(&[]);
    broker.feed(&words("produce t"), "a\n");
    broker.out(&words("group reset g -t t --to-earliest"));
    broker.feed(&words("user create ann --password-stdin"), "pw");
    broker.out(&words("acl add --allow User:ann --operation describe --topic t"));
    let as_ann = |line: &str| format!("AILURUS_SASL_PASSWORD=pw {line} -b {secured} --sasl-user ann");
    home.says(&as_ann("topic list"), 0, " ?\nwarning: the size of 1 topic is unknown");
    let topics = home.json(&as_ann("topic list"));
    assert!(
        topics[0]["bytes"].is_null() && topics[0]["bytes_error"].as_str().unwrap().contains("Describe"),
        "{topics}"
    );

    broker.out(&words("acl add --allow User:ann --operation describe --cluster"));
    assert!(home.json(&as_ann("topic list"))[0]["bytes"].is_number());
    home.says(&as_ann("group list"), 0, " ?\nwarning: the lag of 1 group is unknown");
    broker.out(&words("acl add --allow User:ann --operation describe --group g"));
    assert_eq!(home.json(&as_ann("group list"))[0]["lag"], 1);
}

#[test]
fn slow_requests_of_an_unknown_topic_are_refused() {
    let broker = Broker::start(&crate::support::fresh("slow-unknown-topic"), &[]);
    let output = broker.run(&words("cluster slow-requests --topic ordres"), "");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && said.contains("does not exist"), "{output:?}");
}

#[test]
fn slow_requests_list_a_broker_once_whose_shards_are_nodes() {
    for id in [0, 1] {
        let flags = format!("--set shard.direct=true --set node.id={id}");
        let broker = Broker::start(&crate::support::fresh("slow-direct"), &words(&flags));
        for choice in [String::new(), format!("--broker {id}")] {
            let report = broker.json(&words(format!("cluster slow-requests {choice}").trim()));
            let brokers: Vec<_> = report["brokers"].as_array().unwrap().iter().map(|it| &it["broker"]).collect();
            assert_eq!(brokers, [id]);
        }
    }
}
