//! The rules for topics hold for each request that creates or changes a topic.

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{Client, ClientConfig, ClientError};
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_configs::{AlterConfigsRequest, AlterConfigsResource};
use ailurus_wire::metadata::MetadataRequest;

use super::cluster::{NEWS, metadata, try_create};
use super::trio::{call, on_three};
use super::{Broker, PORT, on_shards_with};

const RULES: &[(&str, &str)] = &[
    ("topic.rules.name.pattern", "app[.].+"),
    ("topic.rules.exempt.pattern", "free.*"),
    ("topic.rules.partitions.min", "2"),
    ("topic.rules.partitions.max", "4"),
    ("topic.rules.configs", "retention.ms<=1d,cleanup.policy=delete"),
    ("offsets.topic.num.partitions", "1"),
];

fn client_of(host: &str) -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("{host}:{PORT}")], ..ClientConfig::default() })
}

fn set(name: &str, value: &str) -> ConfigUpdate {
    ConfigUpdate::Set(name.into(), value.into())
}

/// Returns the end of the name of the rule that has refused a request, or `ok`.
fn rule_of<T>(outcome: Result<T, ClientError>) -> String {
    let Err(error) = outcome else { return "ok".to_owned() };
    assert_eq!(error.code(), Some(ErrorCode::PolicyViolation), "{error}");
    error.to_string().split_once("the rule topic.rules.").unwrap().1.split(' ').next().unwrap().to_owned()
}

/// Sends a request with and without `validate_only`, which must have the same outcome.
async fn both<T>(send: impl AsyncFn(bool) -> Result<T, ClientError>) -> String {
    let (checked, made) = (rule_of(send(true).await), rule_of(send(false).await));
    assert_eq!(checked, made);
    made
}

async fn create(client: &Client, name: &str, (partitions, replicas): (i32, i16), configs: &[(&str, &str)]) -> String {
    let configs = configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    let topics = [TopicSpec { name: name.into(), partitions, replicas, configs }];
    both(async |only| client.create_topics(&topics, only).await?.remove(0).1).await
}

async fn grow(client: &Client, name: &str, count: i32) -> String {
    both(async |only| client.create_partitions(&[(name.into(), count)], only).await?.remove(0).1).await
}

async fn alter(client: &Client, name: &str, change: ConfigUpdate) -> String {
    let (topic, changes) = (Resource::Topic(name.into()), [change]);
    both(async |only| client.alter_configs(&topic, &changes, only).await).await
}

async fn set_rules(client: &Client, rules: &[(&str, &str)]) {
    let changes: Vec<_> = rules.iter().map(|(name, value)| set(&format!("topic.rules.{name}"), value)).collect();
    client.alter_configs(&Resource::Brokers, &changes, false).await.unwrap();
    rt::sleep(NEWS).await;
}

#[test]
fn new_topics_and_their_changes_follow_the_rules() {
    on_shards_with(2, RULES, async |broker| {
        let (client, short) = (client_of("localhost"), &[("retention.ms", "1000")]);
        assert_eq!(create(&client, "other", (2, 1), short).await, "name.pattern");
        assert_eq!(create(&client, "app.a", (-1, -1), short).await, "partitions.min");
        assert_eq!(create(&client, "app.a", (5, 1), short).await, "partitions.max");
        assert_eq!(create(&client, "app.a", (2, 1), &[]).await, "configs");
        assert_eq!(create(&client, "app.a", (2, 1), short).await, "ok");
        assert_eq!([grow(&client, "app.a", 5).await, grow(&client, "app.a", 4).await], ["partitions.max", "ok"]);
        for (change, rule) in [
            (set("retention.ms", "-1"), "configs"),
            (ConfigUpdate::Delete("retention.ms".into()), "configs"),
            (ConfigUpdate::Append("cleanup.policy".into(), "compact".into()), "configs"),
            (ConfigUpdate::Subtract("cleanup.policy".into(), "delete".into()), "configs"),
            (set("retention.ms", "2000"), "ok"),
        ] {
            assert_eq!(alter(&client, "app.a", change).await, rule);
        }
        for validate_only in [true, false] {
            let resources =
                vec![AlterConfigsResource { resource_type: 2, resource_name: "app.a".into(), configs: vec![] }];
            let replaced = broker.call(2, &AlterConfigsRequest { resources, validate_only }).await;
            assert_eq!(replaced.responses[0].error_code, ErrorCode::PolicyViolation);
        }
        let automatic = MetadataRequest { allow_auto_topic_creation: true, ..metadata(&["app.b"]) };
        assert_eq!(broker.call(12, &automatic).await.topics[0].error_code, ErrorCode::PolicyViolation);
        assert_eq!(rule_of(client.topic("other", true).await), "name.pattern");
        assert_eq!(broker.cluster.local().state().topics().len(), 1);
    });
}

#[test]
fn exempt_and_internal_topics_follow_no_rule() {
    on_shards_with(1, RULES, async |_| {
        let client = client_of("localhost");
        assert_eq!(create(&client, "free", (1, 1), &[]).await, "ok");
        assert_eq!(grow(&client, "free", 5).await, "ok");
        client.commit("g", &[(("free".to_owned(), 0), 0)].into()).await.unwrap();
        for topic in ["free", "__consumer_offsets"] {
            assert_eq!(alter(&client, topic, set("retention.ms", "-1")).await, "ok");
        }
    });
}

#[test]
fn a_topic_that_is_older_than_a_rule_can_move_towards_it() {
    on_shards_with(1, &[], async |broker| {
        let client = client_of("localhost");
        broker.create("old", 1, &[("retention.ms", "-1")]).await;
        set_rules(&client, &[("name.pattern", "new"), ("partitions.min", "3"), ("configs", "retention.ms<=1s")]).await;
        assert_eq!(grow(&client, "old", 2).await, "ok");
        assert_eq!(alter(&client, "old", set("segment.ms", "9000")).await, "ok");
        assert_eq!(alter(&client, "old", set("retention.ms", "9000")).await, "ok");
        assert_eq!(alter(&client, "old", set("retention.ms", "9001")).await, "configs");
        let removal = ConfigUpdate::Subtract("topic.rules.configs".into(), "retention.ms<=1s".into());
        client.alter_configs(&Resource::Brokers, &[removal], false).await.unwrap();
        assert_eq!(alter(&client, "old", set("retention.ms", "9001")).await, "ok");
    });
}

#[test]
fn each_way_to_choose_replicas_follows_the_rules() {
    on_three(&[], async |_| {
        let client = client_of("b1");
        assert_eq!(create(&client, "old", (1, 1), &[]).await, "ok");
        set_rules(&client, &[("replicas.min", "2"), ("replicas.max", "2")]).await;
        assert_eq!(create(&client, "t", (1, -1), &[]).await, "replicas.max");
        assert_eq!(create(&client, "t", (1, 2), &[("replication.factor", "1")]).await, "replicas.min");
        // Brokers that are not the controller pass its refusal on.
        for broker in 1..=3 {
            assert_eq!(try_create(broker, "t", &[&[1]]).await, ErrorCode::PolicyViolation);
        }
        assert_eq!(try_create(1, "t", &[&[1, 2]]).await, ErrorCode::None);
        rt::sleep(NEWS).await;
        for broker in 1..=3 {
            let resources = vec![AlterConfigsResource {
                resource_type: 2,
                resource_name: "t".into(),
                configs: vec![ailurus_wire::alter_configs::AlterableConfig {
                    name: "replication.factor".into(),
                    value: Some("3".into()),
                }],
            }];
            let replaced = call(broker, 2, &AlterConfigsRequest { resources, validate_only: false }).await;
            assert_eq!(replaced.responses[0].error_code, ErrorCode::PolicyViolation);
        }
        assert_eq!(alter(&client, "t", set("replication.factor", "1")).await, "replicas.min");
        let moves: [(_, &[i32], _); 5] = [
            ("t", &[1], "replicas.min"),
            ("t", &[1, 2, 3], "replicas.max"),
            ("t", &[2, 3], "ok"),
            ("old", &[3], "ok"),
            ("old", &[3, 1], "ok"),
        ];
        for (topic, replicas, rule) in moves {
            assert_eq!(rule_of(client.reassign(topic, 0, Some(replicas)).await), rule, "{topic} {replicas:?}");
        }
    });
}

#[test]
fn rules_need_the_third_format_level() {
    let main = async || {
        Broker::try_start("localhost", &[], None, FormatLevel::SECOND).await.unwrap();
        let changes = [set("topic.rules.partitions.max", "1")];
        let error = client_of("localhost").alter_configs(&Resource::Brokers, &changes, false).await.unwrap_err();
        assert!(error.to_string().contains("upgrade finalize"), "{error}");
    };
    Sim::new(0, SimConfig::default()).run(main).finished();
    let main = async || {
        let Err(error) = Broker::try_start("localhost", RULES, None, FormatLevel::SECOND).await else { panic!() };
        assert!(error.message().contains("topic.rules."), "{error}");
    };
    Sim::new(0, SimConfig::default()).run(main).finished();
}
