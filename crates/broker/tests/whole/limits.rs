//! The limits that settings raise, their log lines, and the page that lists them.

use ailurus_record::BatchBuilder;
use ailurus_rt::{self as rt, Limit};
use ailurus_settings::registry;
use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::alter_roles::AlterRolesRequest;
use ailurus_wire::alter_user_scram_credentials::{AlterUserScramCredentialsRequest, ScramCredentialUpsertion};
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::create_acls::{AclCreation, CreateAclsRequest};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::{ErrorCode, Str};

use super::Broker;
use super::compression::{once, send, zeros};
use super::user::User;

const PAGE: &str = include_str!("../../../../docs/reference/limits.md");

#[test]
fn the_page_has_each_limit_with_its_setting_and_the_default() {
    let rows = PAGE.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let rows: Vec<(&str, Vec<&str>)> = rows.map(|(name, rest)| (name, rest.split(" | ").collect())).collect();
    let mut names: Vec<&str> = rows.iter().map(|(name, _)| *name).collect();
    let mut expected: Vec<&str> = Limit::ALL.iter().map(|limit| limit.name()).collect();
    names.sort_unstable();
    expected.sort_unstable();
    assert_eq!(names, expected);
    for limit in Limit::ALL {
        let (name, columns) = rows.iter().find(|(name, _)| *name == limit.name()).unwrap();
        let Some(setting) = limit.setting() else { continue };
        assert!(columns[2].starts_with(&format!("`{setting}`")), "{name} is raised by {setting}");
        let row = registry::broker(setting).or_else(|| registry::topic(setting)).unwrap();
        assert!(row.active, "{setting}");
        if let Some(default) = row.default.filter(|default| *default != "-1") {
            assert!(columns[1].replace(',', "").starts_with(default), "{name} is {default} by default");
        }
    }
}

/// Checks that `refused` ends with `code` and logs `limit`.
async fn assert_refused(limit: Limit, code: ErrorCode, refused: impl Future<Output = ErrorCode>) {
    let logged = limit.count();
    assert_eq!(refused.await, code, "{limit:?}");
    assert!(limit.count() > logged, "{limit:?} is not logged");
}

async fn coordinated(broker: Broker, group: &str) {
    let find = FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
    while broker.call(4, &find).await.coordinators[0].error_code.is_error() {
        rt::sleep(std::time::Duration::from_millis(10)).await;
    }
}

async fn join(broker: Broker, group: &str, protocols: usize, bytes: usize) -> ErrorCode {
    coordinated(broker, group).await;
    let protocol =
        |name: usize| JoinGroupRequestProtocol { name: name.to_string().into(), metadata: vec![0; bytes].into() };
    let request = JoinGroupRequest {
        group_id: group.into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: "connect".into(),
        protocols: (0..protocols).map(protocol).collect(),
        ..Default::default()
    };
    broker.call(3, &request).await.error_code
}

#[test]
fn settings_raise_the_limits_of_members() {
    once(&[("group.max.member.bytes", "1200000"), ("group.max.member.protocols", "200")], async |broker| {
        assert_eq!(join(broker, "a", 200, 1).await, ErrorCode::None);
        assert_eq!(join(broker, "b", 1, 1_200_000).await, ErrorCode::None);
        assert_refused(Limit::MemberProtocols, ErrorCode::InvalidRequest, join(broker, "c", 201, 1)).await;
        assert_refused(Limit::MemberBytes, ErrorCode::InvalidRequest, join(broker, "c", 1, 1_200_001)).await;
    });
}

#[test]
fn a_setting_limits_the_offsets_of_one_request() {
    once(&[("group.max.write.bytes", "1024")], async |broker| {
        broker.create("t", 20, &[]).await;
        coordinated(broker, "g").await;
        let commit = async |count| {
            let partition = |partition_index| OffsetCommitRequestPartition { partition_index, ..Default::default() };
            let partitions = (0..count).map(partition).collect();
            let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
            let request = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
            broker.call(8, &request).await.topics[0].partitions[0].error_code
        };
        assert_eq!(commit(10).await, ErrorCode::None);
        assert_refused(Limit::GroupWriteBytes, ErrorCode::InvalidCommitOffsetSize, commit(20)).await;
    });
}

async fn add_quotas(broker: Broker, users: std::ops::Range<u32>) -> ErrorCode {
    let entry = |user: u32| EntryData {
        entity: vec![EntityData { entity_type: "user".into(), entity_name: Some(user.to_string().into()) }],
        ops: vec![OpData { key: "producer_byte_rate".into(), value: 1000.0, remove: false }],
    };
    let request = AlterClientQuotasRequest { entries: users.map(entry).collect(), validate_only: false };
    broker.call(1, &request).await.entries.last().unwrap().error_code
}

async fn add_user(broker: Broker, name: &str) -> ErrorCode {
    let (salt, salted_password) = (vec![1; 16].into(), vec![2; 32].into());
    let user = ScramCredentialUpsertion { name: name.into(), mechanism: 1, iterations: 4096, salt, salted_password };
    broker.call(0, &AlterUserScramCredentialsRequest { upsertions: vec![user], deletions: vec![] }).await.results[0]
        .error_code
}

async fn add_acl(broker: Broker, topic: &str) -> ErrorCode {
    let acl = AclCreation {
        resource_type: 2,
        resource_name: topic.into(),
        resource_pattern_type: 3,
        principal: "User:a".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    };
    broker.call(3, &CreateAclsRequest { creations: vec![acl] }).await.results[0].error_code
}

#[test]
fn settings_limit_the_rules_of_security() {
    const SETTINGS: &[(&str, &str)] = &[
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
        ("max.acls", "1"),
        ("max.users", "1"),
        ("max.quota.entities", "1500"),
    ];
    once(SETTINGS, async |broker| {
        let added = [add_acl(broker, "a").await, add_user(broker, "a").await, add_quotas(broker, 0..1500).await];
        assert_eq!(added, [ErrorCode::None; 3]);
        assert_refused(Limit::Acls, ErrorCode::PolicyViolation, add_acl(broker, "b")).await;
        assert_refused(Limit::Users, ErrorCode::PolicyViolation, add_user(broker, "b")).await;
        assert_refused(Limit::Quotas, ErrorCode::PolicyViolation, add_quotas(broker, 1500..1501)).await;
        assert_refused(Limit::NameBytes, ErrorCode::InvalidRequest, add_acl(broker, &"n".repeat(513))).await;
    });
}

#[test]
fn settings_raise_the_lengths_of_names_and_the_number_of_roles() {
    const SETTINGS: &[(&str, &str)] = &[
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
        ("max.name.bytes", "2048"),
        ("max.principal.roles", "40"),
    ];
    once(SETTINGS, async |broker| {
        let (longest, too_long) = ("n".repeat(2048), "n".repeat(2049));
        assert_eq!([add_acl(broker, &longest).await, add_user(broker, &longest).await], [ErrorCode::None; 2]);
        assert_refused(Limit::NameBytes, ErrorCode::InvalidRequest, add_acl(broker, &too_long)).await;
        assert_refused(Limit::NameBytes, ErrorCode::UnacceptableCredential, add_user(broker, &too_long)).await;
        let admin = User::with(broker, "ANONYMOUS", &[]).await;
        let add_role = async |role: u32| {
            let (role, added) = (role.to_string().into(), vec!["User:a".into()]);
            admin.call(0, &AlterRolesRequest { role, added, removed: vec![] }).await.error_code
        };
        for role in 0..40 {
            assert_eq!(add_role(role).await, ErrorCode::None);
        }
        assert_refused(Limit::MemberRoles, ErrorCode::PolicyViolation, add_role(40)).await;
    });
}

async fn alter(broker: Broker, resource_type: i8, name: &str, pairs: Vec<(String, String)>) -> ErrorCode {
    let config = |(name, value): (String, String)| AlterableConfig {
        name: name.into(),
        value: Some(value.into()),
        ..Default::default()
    };
    let configs = pairs.into_iter().map(config).collect();
    let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
    broker.call(1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await.responses[0].error_code
}

#[test]
fn settings_raise_the_sizes_of_regular_expressions() {
    once(&[("max.regex.bytes", "524288"), ("telemetry.max.regex.bytes", "65536")], async |broker| {
        coordinated(broker, "g").await;
        let subscribe = async |length: usize| {
            let request = ConsumerGroupHeartbeatRequest {
                group_id: "g".into(),
                member_id: length.to_string().into(),
                rebalance_timeout_ms: 60_000,
                subscribed_topic_regex: Some("a".repeat(length).into()),
                topic_partitions: Some(Vec::new()),
                ..Default::default()
            };
            broker.call(1, &request).await.error_code
        };
        assert_eq!(subscribe(10_000).await, ErrorCode::None);
        assert_refused(Limit::RegexBytes, ErrorCode::InvalidRegularExpression, subscribe(20_000)).await;

        let select =
            |length| alter(broker, 16, "s", vec![("match".into(), format!("client_id={}", "a".repeat(length)))]);
        assert_eq!(select(1500).await, ErrorCode::None);
        assert_refused(Limit::TelemetryRegexBytes, ErrorCode::InvalidConfig, select(3000)).await;
    });
}

#[test]
fn a_setting_raises_the_number_of_settings_of_listeners() {
    once(&[("max.listener.configs", "150")], async |broker| {
        let pair = |number| (format!("listener.name.l{number}.max.connections"), "10".to_owned());
        let set = |count: u32| alter(broker, 4, "", (0..count).map(pair).collect());
        assert_eq!(set(150).await, ErrorCode::None);
        assert_refused(Limit::ListenerConfigs, ErrorCode::InvalidConfig, set(151)).await;
    });
}

/// Sets one setting of each of these groups (type 32) or subscriptions (type 16).
async fn configure(broker: Broker, resource_type: i8, names: std::ops::Range<u32>) -> ErrorCode {
    let (name, value) = if resource_type == 16 { ("metrics", "*") } else { ("consumer.session.timeout.ms", "50000") };
    let config = AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() };
    let resource = |name: u32| {
        let resource_name = Str::from(name.to_string());
        AlterConfigsResource { resource_type, resource_name, configs: vec![config.clone()] }
    };
    let request = IncrementalAlterConfigsRequest { resources: names.map(resource).collect(), ..Default::default() };
    broker.call(1, &request).await.responses.last().unwrap().error_code
}

#[test]
fn settings_limit_the_settings_of_groups_and_subscriptions() {
    const SETTINGS: &[(&str, &str)] =
        &[("max.group.configs", "2"), ("telemetry.max.subscriptions", "120"), ("max.request.config.resources", "120")];
    once(SETTINGS, async |broker| {
        assert_eq!([configure(broker, 32, 0..2).await, configure(broker, 16, 0..120).await], [ErrorCode::None; 2]);
        assert_refused(Limit::GroupConfigs, ErrorCode::PolicyViolation, configure(broker, 32, 2..3)).await;
        assert_refused(Limit::Subscriptions, ErrorCode::PolicyViolation, configure(broker, 16, 120..121)).await;
        assert_refused(Limit::RequestResources, ErrorCode::InvalidRequest, configure(broker, 16, 0..121)).await;
    });
}

#[test]
fn the_timestamp_difference_of_kafka_3_applies_in_both_directions() {
    const MINUTE: i64 = 60_000;
    once(&[("log.message.timestamp.difference.max.ms", "120000")], async |broker| {
        broker.create("t", 1, &[]).await;
        let accepted = async || {
            let mut accepted = Vec::new();
            for minutes in [-1000, -100, -10, -1, 1, 10, 100, 1000] {
                match send(broker, zeros(BatchBuilder::new(), rt::unix_ms() + minutes * MINUTE, 1)).await {
                    ErrorCode::None => accepted.push(minutes),
                    code => assert_eq!(code, ErrorCode::InvalidTimestamp),
                }
            }
            accepted
        };
        assert_eq!(accepted().await, [-1, 1]);
        broker.alter("t", "message.timestamp.difference.max.ms", "7200000").await;
        assert_eq!(accepted().await, [-100, -10, -1, 1, 10, 100]);
        broker.alter("t", "message.timestamp.after.max.ms", "120000").await;
        broker.alter("t", "message.timestamp.before.max.ms", "9223372036854775807").await;
        assert_eq!(accepted().await, [-100, -10, -1, 1]);
    });
}
