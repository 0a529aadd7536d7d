//! The audit log: its records, the protection of its topic, and what it guarantees through faults.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_record::{BatchBuilder, Batches, Limits, records};
use ailurus_rt as rt;
use ailurus_rt::sim::World;
use ailurus_security::audit::TOPIC;
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_security::users::ScramHash;
use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::alter_roles::AlterRolesRequest;
use ailurus_wire::alter_user_scram_credentials::{AlterUserScramCredentialsRequest, ScramCredentialUpsertion};
use ailurus_wire::create_acls::{AclCreation, CreateAclsRequest};
use ailurus_wire::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use ailurus_wire::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ailurus_wire::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::{ErrorCode, Request};
use bytes::Bytes;
use serde_json::{Value, json};

use super::fetch::fetch;
use super::sasl::attempt;
use super::trio::{Trio, on_three};
use super::user::User;
use super::{PORT, on_shards_with};

const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;

/// The host of a broker that is alone.
const ALONE: &str = "localhost";

/// Sends a request on a new connection. Returns `None` if it is not answered.
async fn ask<R: Request>(host: &str, client_id: &str, version: i16, request: &R) -> Option<R::Response> {
    let (bootstrap, client_id) = (vec![format!("{host}:{PORT}")], client_id.to_owned());
    let client = Client::new(ClientConfig { bootstrap, client_id, ..ClientConfig::default() });
    client.call_in(Target::Any, version..=version, request).await.ok()
}

/// Returns the records of the first partition of `topic`, which `host` leads.
async fn values(host: &str, topic: &str) -> Vec<Bytes> {
    let mut values = Vec::new();
    loop {
        let mut request = fetch(&[(0, values.len() as i64)], 0);
        request.topics[0].topic = topic.into();
        let mut response = ask(host, "reader", 11, &request).await.unwrap();
        let partition = response.responses[0].partitions.remove(0);
        assert_eq!(partition.error_code, ErrorCode::None);
        let all = partition.records.unwrap_or_default().to_bytes();
        if all.is_empty() {
            return values;
        }
        for batch in Batches::new(&all) {
            let batch = all.slice_ref(batch.unwrap().1);
            values.extend(records(&batch, &Limits::STORED).unwrap().map(|record| record.unwrap().value.unwrap()));
        }
    }
}

pub(super) async fn log(host: &str) -> Vec<Value> {
    values(host, TOPIC).await.iter().map(|value| serde_json::from_slice(value).unwrap()).collect()
}

/// Returns the records that have all fields of `pattern`.
fn matching<'a>(log: &'a [Value], pattern: &Value) -> Vec<&'a Value> {
    let fields = pattern.as_object().unwrap();
    log.iter().filter(|record| fields.iter().all(|(name, value)| record[name] == *value)).collect()
}

pub(super) fn count(log: &[Value], pattern: &Value) -> u64 {
    matching(log, pattern).iter().map(|record| record["count"].as_u64().unwrap()).sum()
}

fn create(name: &str, replication_factor: i16) -> CreateTopicsRequest {
    let topic = CreatableTopic { name: name.into(), num_partitions: 1, replication_factor, ..Default::default() };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, ..Default::default() }
}

fn delete(names: impl Iterator<Item = String>) -> DeleteTopicsRequest {
    DeleteTopicsRequest { topic_names: names.map(Into::into).collect(), timeout_ms: 5000, ..Default::default() }
}

fn produce(topic: &str, value: &str) -> ProduceRequest {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(value.as_bytes()), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 5000, topic_data, ..Default::default() }
}

async fn set(host: &str, (resource_type, resource): (i8, &str), name: &str, value: &str) -> Option<ErrorCode> {
    let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    Some(ask(host, "admin", 1, &request).await?.responses[0].error_code)
}

/// Returns the broker that leads the first partition of `topic`, or `None` if the topic is unknown.
pub(super) async fn leader(host: &str, topic: &str) -> Option<i32> {
    let topics = Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    Some(ask(host, "reader", 9, &request).await.unwrap().topics[0].partitions.first()?.leader_id)
}

fn host(broker: i32) -> String {
    format!("b{broker}")
}

async fn pause(seconds: u64) {
    rt::sleep(Duration::from_secs(seconds)).await;
}

#[test]
fn changes_are_recorded_with_details_and_without_secrets() {
    on_shards_with(2, &[("audit.enable", "true")], |_| async {
        ask(ALONE, "admin", 5, &create("t", 1)).await.unwrap();
        set(ALONE, (TOPIC_RESOURCE, "t"), "retention.ms", "5000").await.unwrap();
        for name in ["sasl.jaas.config", "pasword"] {
            assert!(set(ALONE, (BROKER_RESOURCE, ""), name, "hunter2").await.unwrap().is_error());
        }
        ask(ALONE, "admin", 5, &delete(["t".to_owned()].into_iter())).await.unwrap();
        pause(1).await;
        let log = log(ALONE).await;
        let steps = |pattern| -> Vec<_> { matching(&log, &pattern).iter().map(|it| it["outcome"].clone()).collect() };
        let about =
            |operation| json!({ "type": "change", "operation": operation, "resource": "t", "client_id": "admin" });
        for operation in ["Create", "AlterConfigs", "Delete"] {
            assert_eq!(steps(about(operation)), ["requested", "succeeded"], "{operation}");
        }
        assert_eq!(steps(json!({ "details": { "set": { "retention.ms": "5000" } } })).len(), 2);
        assert_eq!(steps(json!({ "details": { "set": { "pasword": "[hidden]" } } })), ["requested", "failed"]);
        assert!(!json!(log).to_string().contains("hunter2"));
        assert_eq!(count(&log, &json!({ "type": "started" })), 1);
    });
}

#[test]
fn changes_of_acls_and_roles_are_recorded_with_details() {
    let settings = &[
        ("audit.enable", "true"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    on_shards_with(1, settings, |broker| async move {
        let creations = vec![AclCreation {
            resource_type: 2,
            resource_name: "ord".into(),
            resource_pattern_type: 4,
            principal: "Role:r".into(),
            host: "*".into(),
            operation: 3,
            permission_type: 3,
        }];
        ask(ALONE, "admin", 3, &CreateAclsRequest { creations }).await.unwrap();
        // The filter matches every ACL. The record must name the ACL that was deleted.
        let filters = vec![DeleteAclsFilter {
            resource_type_filter: 1,
            resource_name_filter: None,
            pattern_type_filter: 1,
            principal_filter: None,
            host_filter: None,
            operation: 1,
            permission_type: 1,
        }];
        ask(ALONE, "admin", 3, &DeleteAclsRequest { filters }).await.unwrap();
        let admin = User::with(broker, "ANONYMOUS", &[]).await;
        for (added, removed) in [(vec!["User:b".into()], vec![]), (vec![], vec!["User:b".into()])] {
            admin.call(0, &AlterRolesRequest { role: "r".into(), added, removed }).await;
        }
        pause(1).await;
        let (log, member) = (log(ALONE).await, json!({ "member": "User:b" }));
        let acl = json!({
            "permission": "Allow", "principal": "Role:r", "host": "*",
            "operation": "Read", "resource_type": "Topic", "pattern_type": "Prefixed",
        });
        assert_changed(&log, "Create", ("Acl", "ord"), &acl);
        assert_changed(&log, "Delete", ("Acl", "ord"), &acl);
        assert_changed(&log, "AddMember", ("Role", "r"), &member);
        assert_changed(&log, "RemoveMember", ("Role", "r"), &member);
    });
}

#[test]
fn changes_of_quotas_are_recorded_with_details() {
    on_shards_with(1, &[("audit.enable", "true")], |_| async {
        let entity = vec![EntityData { entity_type: "user".into(), entity_name: Some("b".into()) }];
        let ops = vec![
            OpData { key: "producer_byte_rate".into(), value: 1000.0, remove: false },
            OpData { key: "consumer_byte_rate".into(), value: 0.0, remove: true },
        ];
        let request = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false };
        ask(ALONE, "admin", 1, &request).await.unwrap();
        pause(1).await;
        let details = json!({ "set": { "producer_byte_rate": 1000.0 }, "delete": ["consumer_byte_rate"] });
        assert_changed(&log(ALONE).await, "Alter", ("Quota", "user=b"), &details);
    });
}

/// Asserts that `log` has both records of a successful change.
fn assert_changed(log: &[Value], operation: &str, (resource_type, resource): (&str, &str), details: &Value) {
    let pattern = json!({ "operation": operation, "resource_type": resource_type, "resource": resource });
    let steps: Vec<_> = matching(log, &pattern).iter().map(|it| json!([it["outcome"], it["details"]])).collect();
    assert_eq!(steps, [json!(["requested", details]), json!(["succeeded", details])], "{pattern}");
}

#[test]
fn users_and_their_logins_are_recorded_without_secrets() {
    let settings = &[
        ("audit.enable", "true"),
        ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
    ];
    on_shards_with(1, settings, |_| async {
        let (hash, salt) = (ScramHash::Sha256, Bytes::from_static(b"sixteen bytes..."));
        let salted_password = Bytes::copy_from_slice(&hash.salt_password("hunter2", &salt, 4096));
        let (name, mechanism) = ("bob".into(), hash.code());
        let upsertions = vec![ScramCredentialUpsertion { name, mechanism, iterations: 4096, salt, salted_password }];
        ask(ALONE, "admin", 0, &AlterUserScramCredentialsRequest { upsertions, ..Default::default() }).await.unwrap();
        for (user, password, is_right) in
            [("bob", "hunter2", true), ("bob", "hunter3", false), ("hunter2", "bob", false)]
        {
            assert_eq!(attempt(Login::password(Mechanism::ScramSha256, user, password)).await.is_ok(), is_right);
        }
        pause(1).await;
        let log = log(ALONE).await;
        let details = json!({ "set": { "SCRAM-SHA-256": { "iterations": 4096 } }, "delete": [] });
        let expected = [
            json!({ "resource_type": "User", "resource": "bob", "details": details, "outcome": "succeeded" }),
            json!({ "type": "authentication", "principal": "User:bob", "listener": "SASL_PLAINTEXT" }),
            json!({ "mechanism": "SCRAM-SHA-256", "outcome": "failed", "user": "bob", "principal": null }),
            json!({ "mechanism": "SCRAM-SHA-256", "outcome": "failed", "user": null }),
        ];
        for pattern in expected {
            assert_eq!(count(&log, &pattern), 1, "{pattern}");
        }
        assert!(!json!(log).to_string().contains("hunter"));
    });
}

#[test]
fn no_client_changes_the_records_of_the_audit_topic() {
    let settings =
        &[("audit.enable", "true"), ("audit.classes", "refusals"), ("log.retention.check.interval.ms", "1000")];
    on_shards_with(1, settings, |_| async {
        pause(1).await;
        let produced = ask(ALONE, "__admin_client", 9, &produce(TOPIC, "{}")).await.unwrap();
        assert_eq!(produced.responses[0].partition_responses[0].error_code, ErrorCode::InvalidTopicException);
        let deleted = ask(ALONE, "admin", 5, &delete([TOPIC.to_owned()].into_iter())).await.unwrap();
        assert_eq!(deleted.responses[0].error_code, ErrorCode::PolicyViolation);
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: -1 }];
        let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
        let cut = ask(ALONE, "admin", 2, &DeleteRecordsRequest { topics, timeout_ms: 1000 }).await.unwrap();
        assert_eq!(cut.topics[0].partitions[0].error_code, ErrorCode::InvalidTopicException);
        let settings = [
            ("retention.ms", "1000", ErrorCode::InvalidConfig),
            ("retention.bytes", "1", ErrorCode::InvalidConfig),
            ("cleanup.policy", "compact", ErrorCode::InvalidConfig),
            ("max.message.bytes", "100", ErrorCode::InvalidConfig),
            ("retention.ms", "-1", ErrorCode::None),
        ];
        for (name, value, code) in settings {
            assert_eq!(set(ALONE, (TOPIC_RESOURCE, TOPIC), name, value).await, Some(code), "{name}");
        }
        for name in ["log.retention.ms", "log.retention.bytes", "message.max.bytes"] {
            assert_eq!(set(ALONE, (BROKER_RESOURCE, ""), name, "1").await, Some(ErrorCode::None));
        }
        pause(20).await;
        // These attempts are recorded although their class is not selected.
        let log = log(ALONE).await;
        assert_eq!(count(&log, &json!({ "resource": TOPIC, "outcome": "failed" })), 5);
        assert_eq!(count(&log, &json!({ "resource_type": "Broker", "outcome": "succeeded" })), 3);
    });
}

#[test]
fn a_change_cannot_hide_among_many_and_files_are_bounded() {
    let settings = &[
        ("audit.enable", "true"),
        ("audit.memory.bytes", "1MiB"),
        ("audit.file.dir", "/audit"),
        ("audit.file.bytes", "100000"),
        ("audit.file.count", "2"),
    ];
    on_shards_with(2, settings, |broker| async move {
        broker.create("t", 1, &[]).await;
        let names = (0..600).map(|number| format!("decoy-{number}")).chain(["t".to_owned()]);
        ask(ALONE, "admin", 5, &delete(names)).await.unwrap();
        broker.parts.audit.stop(Duration::from_secs(3)).await;
        let log = log(ALONE).await;
        assert_eq!(count(&log, &json!({ "type": "change", "outcome": "requested" })), 601);
        assert_eq!(count(&log, &json!({ "resource": "t", "outcome": "succeeded" })), 1);
        assert_eq!(log.last().unwrap()["type"], "stopped");
        let files = rt::fs::read_dir("/audit".as_ref()).await.unwrap();
        let names: Vec<_> = files.iter().map(|file| file.name.to_string_lossy()).collect();
        // The start has created the file for refusals, to check that it can be written.
        assert!(names.len() == 4 && names[3] == "refused.jsonl" && files[3].len == 0, "{names:?}");
        let newest = String::from_utf8(rt::fs::read("/audit/audit.jsonl".as_ref()).await.unwrap()).unwrap();
        let lines: Vec<Value> = newest.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert!(newest.len() <= 100_000 && lines.last().unwrap()["type"] == "stopped");
    });
}

#[test]
fn repeated_requests_are_merged_and_a_stop_writes_their_count() {
    let settings = &[("audit.enable", "true"), ("audit.classes", "produce"), ("audit.merge.ms", "1h")];
    on_shards_with(1, settings, |broker| async move {
        broker.create("t", 1, &[]).await;
        for _ in 0..50 {
            broker.produce("t", 0, &[(None, b"v")]).await;
        }
        broker.parts.audit.stop(Duration::from_secs(3)).await;
        let (log, writes) = (log(ALONE).await, json!({ "operation": "Write", "resource": "t", "api": "Produce" }));
        assert_eq!((matching(&log, &writes).len(), count(&log, &writes)), (2, 50));
    });
}

#[test]
fn a_flood_of_refusals_is_counted_and_hides_no_other_client() {
    let settings = &[
        ("audit.enable", "true"),
        ("audit.memory.bytes", "1MiB"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    on_shards_with(1, settings, |broker| async move {
        let (mallory, bob) = (User::with(broker, "mallory", &[]).await, User::with(broker, "bob", &[]).await);
        let topics = |count| {
            (0..count)
                .map(|number| MetadataRequestTopic { name: Some(format!("t{number}").into()), ..Default::default() })
        };
        mallory.call(9, &MetadataRequest { topics: Some(topics(1000).collect()), ..Default::default() }).await;
        bob.call(9, &produce("t", "v")).await;
        pause(11).await;
        let log = log(ALONE).await;
        let recorded = count(&log, &json!({ "outcome": "denied", "principal": "User:mallory" }));
        let dropped = count(&log, &json!({ "type": "dropped", "category": "refusal", "source": "User:mallory" }));
        assert!((1..20).contains(&recorded) && recorded + dropped == 1000, "{recorded} {dropped}");
        assert_eq!(count(&log, &json!({ "outcome": "denied", "principal": "User:bob", "operation": "Write" })), 1);
    });
}

/// Writes numbers to the topic `t` through `broker`, each under its own client id, and creates a
/// topic for some of them. Ends when the broker does not answer, or at `until`.
async fn act(broker: i32, until: rt::Instant) {
    for number in (0..).take_while(|_| rt::now() < until) {
        let name = format!("n{broker}-{number}");
        if ask(&host(broker), &name, 9, &produce("t", &name)).await.is_none() {
            return;
        }
        if number % 8 == 0 {
            ask(&host(broker), &name, 5, &create(&name, 3)).await;
        }
        rt::sleep(Duration::from_millis(rt::random_below(40))).await;
    }
}

#[test]
fn in_lossless_mode_every_effect_has_its_record_after_crashes_during_a_failover() {
    let settings = &[("audit.enable", "true"), ("audit.lossless", "true"), ("audit.classes", "management,produce")];
    on_three(settings, |trio| async move {
        pause(1).await;
        let first = leader("b1", TOPIC).await.unwrap();
        let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1);
        let mut request = create("t", -1);
        request.topics[0].num_partitions = -1;
        request.topics[0].assignments =
            vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![second, third, first] }];
        ask("b1", "admin", 5, &request).await.unwrap();
        assert_eq!(leader("b1", "t").await, Some(second));
        let until = rt::now() + Duration::from_secs(3);
        let mut actors: Vec<_> = (1..=3).map(|broker| rt::spawn(rt::TaskClass::Kafka, act(broker, until))).collect();
        rt::sleep(Duration::from_millis(1500 + rt::random_below(500))).await;
        // The second broker crashes during the failover, with events that it could not write.
        trio.on_machine(first, World::crash);
        rt::sleep(Duration::from_millis(500)).await;
        trio.on_machine(second, World::crash);
        trio.start(first, &[1, 2, 3]);
        pause(10).await;
        // A crashed machine does not close its connections, so only one actor is sure to end.
        actors.swap_remove(third as usize - 1).await;
        let survivor = host(third);
        let log = log(&host(leader(&survivor, TOPIC).await.unwrap())).await;
        let written = values(&host(leader(&survivor, "t").await.unwrap()), "t").await;
        assert!(written.len() > 10, "{}", written.len());
        for value in written {
            let pattern = json!({ "operation": "Write", "client_id": str::from_utf8(&value).unwrap() });
            assert!(count(&log, &pattern) > 0, "{pattern}");
        }
        let all = ask(&survivor, "reader", 9, &MetadataRequest { topics: None, ..Default::default() }).await.unwrap();
        let names: BTreeSet<_> = all.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
        for name in names.into_iter().filter(|name| *name != TOPIC) {
            assert!(count(&log, &json!({ "resource": name, "outcome": "requested" })) > 0, "{name}");
        }
    });
}

/// Creates the topic `t`, and kills the only replica of the audit topic. Returns its broker, and
/// the host of the broker that leads `t`.
async fn stall(trio: &Trio) -> (i32, String) {
    ask("b1", "admin", 5, &create("t", 3)).await.unwrap();
    pause(1).await;
    let victim = leader("b1", TOPIC).await.unwrap();
    trio.kill(victim);
    pause(5).await;
    (victim, host(leader(&host(victim % 3 + 1), "t").await.unwrap()))
}

#[test]
fn in_lossless_mode_nothing_happens_without_the_log() {
    let settings = &[
        ("audit.enable", "true"),
        ("audit.lossless", "true"),
        ("audit.classes", "management,produce"),
        ("audit.replication.factor", "1"),
        ("audit.timeout.ms", "1000"),
    ];
    on_three(settings, |trio| async move {
        let (victim, host) = stall(&trio).await;
        // The first round waits for the log, and the second one finds it stalled.
        for _ in 0..2 {
            assert!(ask(&host, "app", 9, &produce("t", "v")).await.is_none());
            assert!(ask(&host, "admin", 5, &create("u", 1)).await.is_none());
        }
        assert_eq!(set(&host, (BROKER_RESOURCE, ""), "audit.lossless", "false").await, None);
        assert_eq!((values(&host, "t").await.len(), leader(&host, "u").await), (0, None));
        trio.start(victim, &[1, 2, 3]);
        pause(5).await;
        assert_eq!(ask(&host, "admin", 5, &create("u", 1)).await.unwrap().topics[0].error_code, ErrorCode::None);
    });
}

#[test]
fn an_operator_turns_lossless_mode_off_and_the_records_follow_later() {
    let settings = &[
        ("audit.enable", "true"),
        ("audit.lossless", "true"),
        ("audit.classes", "produce"),
        ("audit.replication.factor", "1"),
        ("audit.timeout.ms", "1000"),
        ("audit.operators", "User:ANONYMOUS"),
    ];
    on_three(settings, |trio| async move {
        let (victim, leader) = stall(&trio).await;
        assert!(ask(&leader, "app", 9, &produce("t", "v")).await.is_none());
        assert_eq!(set(&leader, (BROKER_RESOURCE, ""), "audit.lossless", "false").await, Some(ErrorCode::None));
        ask(&leader, "later", 9, &produce("t", "v")).await.unwrap();
        trio.start(victim, &[1, 2, 3]);
        pause(5).await;
        let log = log(&host(victim)).await;
        let turned_off = json!({ "outcome": "succeeded", "details": { "set": { "audit.lossless": "false" } } });
        assert_eq!((count(&log, &turned_off), count(&log, &json!({ "client_id": "later" }))), (1, 1));
    });
}

#[test]
fn in_lossless_mode_an_operator_is_not_exempt_while_the_log_works() {
    let settings = &[
        ("audit.enable", "true"),
        ("audit.lossless", "true"),
        ("audit.classes", "describe"),
        ("audit.memory.bytes", "1MiB"),
        ("audit.operators", "User:ANONYMOUS"),
    ];
    on_shards_with(1, settings, |_| async {
        for (topics, is_answered) in [(10, true), (1000, false)] {
            let topic = |number| MetadataRequestTopic { name: Some(format!("t{number}").into()), ..Default::default() };
            let topics = Some((0..topics).map(topic).collect());
            let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
            assert_eq!(ask(ALONE, "admin", 9, &request).await.is_some(), is_answered);
        }
    });
}
