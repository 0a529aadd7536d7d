//! The topic `_schemas`: its protection, its takeover, and its leader among three brokers.

use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_model::{Acks, FormatLevel};
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::*;
use crate::trio::on_three;

const TOPIC: &str = "_schemas";

async fn alter(client: &Client, topic: &str, change: ConfigUpdate) -> Result<(), ClientError> {
    client.alter_configs(&Resource::Topic(topic.to_owned()), &[change], false).await
}

fn set(name: &str, value: &str) -> ConfigUpdate {
    ConfigUpdate::Set(name.to_owned(), value.to_owned())
}

/// Writes a version as an outside registry does.
async fn write_version(client: &Client, subject: &str, id: i32, schema: &str) -> Result<(), ClientError> {
    let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1 }).to_string();
    let value = json!({ "subject": subject, "version": 1, "id": id, "schema": schema, "deleted": false }).to_string();
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), Some(key.as_bytes()), Some(value.as_bytes()), &[]);
    client.produce(TOPIC, 0, batch.build(), Acks::All).await.map(drop)
}

#[test]
fn clients_and_retention_cannot_damage_the_topic() {
    with_settings(&[ON, ("log.retention.ms", "1"), ("write.caching", "true")], async |broker| {
        let client = client_of("localhost");
        register(&client, "s", "\"int\"").await;
        let refused = write_version(&client, "t", 1, "\"long\"").await.unwrap_err();
        assert_eq!(refused.code(), Some(ErrorCode::InvalidTopicException));
        let trimmed = client.delete_records(&[((TOPIC.to_owned(), 0), 1)].into()).await.unwrap();
        assert!(trimmed.into_iter().all(|(_, result)| result.is_err()));
        let deleted = client.delete_topics(&[TOPIC.to_owned()]).await.unwrap().remove(0).1;
        assert_eq!(deleted.unwrap_err().code(), Some(ErrorCode::PolicyViolation));
        for change in [
            set("cleanup.policy", "delete"),
            set("write.caching", "true"),
            ConfigUpdate::Delete("registry.managed".into()),
        ] {
            assert_eq!(alter(&client, TOPIC, change).await.unwrap_err().code(), Some(ErrorCode::InvalidConfig));
        }
        alter(&client, TOPIC, ConfigUpdate::Delete("cleanup.policy".into())).await.unwrap();
        let config =
            broker.at_owner(TOPIC, 0, |it| (it.config().cleanup_policy.delete, it.config().write_caching)).await;
        assert_eq!(config, (false, false));
        broker.create("other", 1, &[]).await;
        assert!(alter(&client, "other", set("registry.managed", "true")).await.is_err());

        alter(&client, TOPIC, set("registry.managed", "false")).await.unwrap();
        client.delete_topics(&[TOPIC.to_owned()]).await.unwrap().remove(0).1.unwrap();
        assert_eq!(get(&client, "/subjects").await, json!([]));
    });
}

#[test]
fn the_topic_of_an_outside_registry_is_taken_over_only_on_request() {
    with_registry(async |broker| {
        let client = client_of("localhost");
        broker.create(TOPIC, 1, &[]).await;
        let text =
            r#"{"fields": [{"default": 0, "type": {"type": "int"}, "name": "a"}], "name": "R", "type": "record"}"#;
        write_version(&client, "s", 41, text).await.unwrap();
        let (status, answer) = call(&client, "POST /subjects/s/versions", &json!({ "schema": "\"int\"" })).await;
        assert!(status == 503 && answer["message"].as_str().unwrap().contains("take-over"), "{answer}");

        alter(&client, TOPIC, set("registry.managed", "true")).await.unwrap();
        assert!(!broker.at_owner(TOPIC, 0, |it| it.config().cleanup_policy.delete).await);
        assert_eq!(register(&client, "s", &record("a")).await, 41, "another spelling of the schema is found");
        assert_eq!(register(&client, "s2", text).await, 41, "the same text is found in another subject");
        assert_eq!(register(&client, "s", &record("b")).await, 42);

        alter(&client, TOPIC, set("registry.managed", "false")).await.unwrap();
        write_version(&client, "t", 43, "\"long\"").await.unwrap();
        alter(&client, TOPIC, set("registry.managed", "true")).await.unwrap();
        assert_eq!((register(&client, "u", "\"long\"").await, register(&client, "v", "\"int\"").await), (43, 44));
    });
}

#[test]
fn a_topic_with_several_partitions_is_not_taken_over() {
    with_registry(async |broker| {
        broker.create(TOPIC, 2, &[]).await;
        let refusal = alter(&client_of("localhost"), TOPIC, set("registry.managed", "true")).await.unwrap_err();
        assert!(refusal.to_string().contains("one partition"), "{refusal}");
    });
}

#[test]
fn no_registry_begins_without_its_listener_or_its_format_level() {
    for (settings, level, reason) in
        [(&[][..], FormatLevel::NEWEST, "registry.listener"), (&[ON], FormatLevel::FIRST, "format level 2")]
    {
        let main = async move || {
            let broker = Broker::try_start("localhost", settings, None, level).await.unwrap();
            let (status, answer) =
                call(&client_of("localhost"), "POST /subjects/s/versions", &json!({ "schema": "\"int\"" })).await;
            assert!(status == 503 && answer["message"].as_str().unwrap().contains(reason), "{answer}");
            assert!(broker.cluster.local().state().topic(TOPIC).is_none());
        };
        Sim::new(1, SimConfig::default()).run(main).finished();
    }
}

#[test]
fn a_replaced_leader_gives_no_old_answer() {
    on_three(&[ON], async |trio| {
        let client = |broker: i32| client_of(&format!("b{broker}"));
        assert_eq!(register(&client(1), "s", &record("a")).await, 1);
        for broker in 1..=3 {
            assert_eq!(get(&client(broker), "/subjects/s/versions").await, json!([1]));
        }
        let old = client(1).topic(TOPIC, false).await.unwrap().partitions[0].leader;
        let others: Vec<i32> = (1..=3).filter(|broker| *broker != old).collect();
        trio.cut(old, &others);
        rt::sleep(Duration::from_millis(10)).await;
        // The old leader does not know yet that it is cut off.
        let stale = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::timeout(
                Duration::from_secs(5),
                client(old).call_registry("GET", "/subjects/s/versions", Default::default()),
            )
            .await
        });
        assert_eq!(register(&client(others[0]), "s", &record("b")).await, 2);
        assert!(!matches!(stale.await, Ok(Ok(response)) if response.body == "[1]"));
        trio.heal();
        assert_eq!(get(&client(old), "/subjects/s/versions").await, json!([1, 2]));
    });
}

#[test]
fn the_id_of_an_unreadable_record_is_not_given_again() {
    with_registry(async |broker| {
        let client = client_of("localhost");
        broker.create(TOPIC, 1, &[]).await;
        write_version(&client, "s", 1, "\"int\"").await.unwrap();
        let key = br#"{"keytype":"SCHEMA","subject":"t","version":1,"magic":1}"#;
        broker.produce(TOPIC, 0, &[(Some(key), br#"{"id":2,"schemaType":"THRIFT","schema":""}"#)]).await;
        alter(&client, TOPIC, set("registry.managed", "true")).await.unwrap();
        assert_eq!(register(&client, "u", "\"long\"").await, 3);
    });
}

#[test]
fn a_repeated_deletion_of_the_latest_version_deletes_one() {
    /// Loses the answer to the first deletion.
    struct Lossy(Broker, std::cell::Cell<bool>);
    impl ailurus_client::RequestTransport for Lossy {
        fn exchange(
            &self,
            _: Option<i32>,
            request: bytes::Bytes,
        ) -> rt::BorrowingFuture<'_, Result<bytes::Bytes, String>> {
            Box::pin(async move {
                let is_lost = request.windows(6).any(|word| word == b"DELETE") && !self.1.replace(true);
                let client = ailurus_kafka::testing::InProcessClient::new(ailurus_security::Principal::ANONYMOUS);
                let frame = [&(request.len() as u32).to_be_bytes()[..], &request].concat();
                let parts = client.answer(self.0.shards.local(), frame.into()).await.unwrap();
                if is_lost {
                    Err("the answer is lost".to_owned())
                } else {
                    Ok(bytes::Bytes::from(parts.concat()).slice(4..))
                }
            })
        }
    }
    with_registry(async |broker| {
        let client = Client::over(std::rc::Rc::new(Lossy(broker, false.into())), ClientConfig::default());
        for field in ["a", "b", "c"] {
            register(&client, "s", &record(field)).await;
        }
        call(&client, "DELETE /subjects/s/versions/latest", &Value::Null).await;
        assert_eq!(get(&client, "/subjects/s/versions").await, json!([1, 2]));
    });
}
