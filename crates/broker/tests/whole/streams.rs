//! Streams groups in whole brokers: internal topics, rights, transactions, failover and levels.

use ailurus_security::acl::Operation::{Create, Describe, Read};
use ailurus_security::acl::ResourceType::{Group, Topic};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::streams_group_describe::StreamsGroupDescribeRequest;
use ailurus_wire::streams_group_heartbeat::{
    CopartitionGroup, KeyValue, StreamsGroupHeartbeatRequest as Heartbeat, StreamsGroupHeartbeatResponse as Told,
    Subtopology, TaskIds, TopicInfo, Topology,
};
use ailurus_wire::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use super::cluster::{FAILOVER, NEWS};
use super::compression::once;
use super::features::{DOWNGRADE, UPGRADE, level, update};
use super::trio::{call, on_three};
use super::user::{User, with_authorizer};
use super::*;

const OK: ErrorCode = ErrorCode::None;
const SETTINGS: &[(&str, &str)] = &[
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("topic.rules.name.pattern", "[a-z]+"),
];

/// Returns the join of a member with its own process, whose topology has one subtopology.
pub(super) fn joining(group: &str, member: &str, source: &str, changelogs: &[&str]) -> Heartbeat {
    let changelog = |name: &&str| TopicInfo {
        name: (*name).into(),
        partitions: 0,
        replication_factor: -1,
        topic_configs: vec![KeyValue { key: "cleanup.policy".into(), value: "compact".into() }],
    };
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec![source.into()],
        state_changelog_topics: changelogs.iter().map(changelog).collect(),
        ..Default::default()
    };
    Heartbeat {
        group_id: group.into(),
        rebalance_timeout_ms: 60_000,
        process_id: Some(member.into()),
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        ..running(member, 0, &[])
    }
}

pub(super) fn describing(group: &str) -> StreamsGroupDescribeRequest {
    StreamsGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() }
}

/// Returns the heartbeat of a member of `g` with these active tasks.
pub(super) fn running(member: &str, member_epoch: i32, tasks: &[i32]) -> Heartbeat {
    let task = |partition: &i32| TaskIds { subtopology_id: "0".into(), partitions: vec![*partition] };
    Heartbeat {
        group_id: "g".into(),
        member_id: member.into(),
        member_epoch,
        active_tasks: Some(tasks.iter().map(task).collect()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    }
}

fn find() -> FindCoordinatorRequest {
    FindCoordinatorRequest { key: "g".into(), ..Default::default() }
}

/// Returns a client with all rights, once `t` exists and the coordinator has loaded.
async fn prepare(broker: Broker) -> User {
    broker.create("t", 2, &[]).await;
    let user = User::with(broker, "ANONYMOUS", &[]).await;
    user.call_until(3, &find(), |found| found.error_code == OK).await;
    user.call_until(1, &describing("g"), |it| it.groups[0].error_code == ErrorCode::GroupIdNotFound).await;
    user
}

fn active(told: &Told) -> Vec<i32> {
    assert_eq!(told.error_code, OK, "{told:?}");
    told.active_tasks.iter().flatten().flat_map(|tasks| tasks.partitions.clone()).collect()
}

fn statuses(told: &Told) -> String {
    assert_eq!(told.error_code, OK, "{told:?}");
    Vec::from_iter(told.status.iter().flatten().map(|it| format!("{} {}", it.status_code, &*it.status_detail)))
        .join("\n")
}

#[test]
fn internal_topics_are_created_with_the_rights_of_the_member() {
    with_authorizer(|broker| async move {
        prepare(broker).await;
        let user = User::with(broker, "app", &[(Read, Group, "g"), (Read, Topic, "t")]).await;
        let join = joining("g", "a", "t", &["counts"]);
        assert_eq!(user.call(1, &join).await.error_code, ErrorCode::TopicAuthorizationFailed);
        user.grant(Describe, Topic, "counts").await;
        assert!(statuses(&user.call(1, &join).await).contains("not authorized to create counts"));
        assert_eq!(&*user.call(1, &describing("g")).await.groups[0].group_state, "NotReady");

        let other = User::with(broker, "other", &[(Read, Group, "g"), (Read, Topic, "t")]).await;
        let mut stale = joining("g", "b", "t", &[]);
        stale.topology.as_mut().unwrap().epoch = -1;
        assert!(!statuses(&other.call(1, &stale).await).contains("counts"));
        assert!(broker.cluster.local().state().topic("counts").is_none());

        user.grant(Create, Topic, "counts").await;
        rt::sleep(Duration::from_secs(3)).await;
        assert_eq!(active(&user.call_until(1, &join, |told| statuses(told).is_empty()).await).len(), 1);
        let cluster = broker.cluster.local();
        let created = cluster.state().topic("counts").map(|it| (it.partitions.len(), format!("{:?}", it.configs)));
        assert!(matches!(&created, Some((2, configs)) if configs.contains("compact")), "{created:?}");
    });
}

#[test]
fn the_status_names_the_rule_that_refuses_an_internal_topic() {
    once(SETTINGS, async |broker| {
        let told = statuses(&prepare(broker).await.call(0, &joining("g", "a", "t", &["Counts"])).await);
        assert!(told.starts_with("3 ") && told.contains("topic.rules.name.pattern"), "{told}");
    });
}

#[test]
fn a_bad_join_creates_no_group() {
    use ErrorCode::{InvalidRequest, StreamsInvalidTopology};
    let valid = || joining("g", "a", "t", &[]);
    let with = |change: fn(&mut Vec<Subtopology>)| {
        let mut join = valid();
        change(&mut join.topology.as_mut().unwrap().subtopologies);
        join
    };
    let cases = [
        (joining("g", "a", "__consumer_offsets", &[]), StreamsInvalidTopology),
        (joining("g", "a", "t", &["a b"]), StreamsInvalidTopology),
        (with(|all| all.push(all[0].clone())), StreamsInvalidTopology),
        (with(|all| all[0].subtopology_id = "0".repeat(256).into()), StreamsInvalidTopology),
        (
            with(|all| {
                all[0].copartition_groups = vec![CopartitionGroup { source_topics: vec![1], ..Default::default() }]
            }),
            StreamsInvalidTopology,
        ),
        (with(|all| all[0].source_topic_regex = vec![".*".into()]), InvalidRequest),
        (joining("g", " ", "t", &[]), InvalidRequest),
        (Heartbeat { warmup_tasks: None, ..valid() }, InvalidRequest),
        (Heartbeat { rebalance_timeout_ms: -1, ..valid() }, InvalidRequest),
    ];
    once(SETTINGS, async move |broker| {
        let user = prepare(broker).await;
        for (request, expected) in &cases {
            assert_eq!(user.call(1, request).await.error_code, *expected, "{request:?}");
        }
        assert_eq!(user.call(0, &describing("g")).await.groups[0].error_code, ErrorCode::GroupIdNotFound);
    });
}

#[test]
fn only_version_1_is_told_about_missing_tags() {
    once(
        &[("offsets.topic.num.partitions", "1"), ("group.streams.rack.aware.assignment.tags", "zone")],
        async |broker| {
            let user = prepare(broker).await;
            for version in [0, 1] {
                assert_eq!(
                    statuses(&user.call(version, &joining("g", "a", "t", &[])).await).contains("zone"),
                    version == 1
                );
            }
        },
    );
}

#[test]
fn a_transaction_with_an_older_epoch_commits_only_for_tasks_that_have_stayed() {
    once(SETTINGS, async |broker| {
        let user = prepare(broker).await;
        let older = user.call(1, &joining("g", "a", "t", &[])).await.member_epoch;
        user.call(1, &joining("g", "b", "t", &[])).await;
        let kept = active(&user.call(1, &running("a", older, &[0, 1])).await);
        assert!(user.call(1, &running("a", older, &kept)).await.member_epoch > older);
        user.call(3, &FindCoordinatorRequest { key_type: 1, ..find() }).await;
        let init = InitProducerIdRequest {
            transactional_id: Some("g".into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let producer = user.call_until(4, &init, |it| it.error_code == OK).await;
        for (partition_index, expected) in [(kept[0], OK), (1 - kept[0], ErrorCode::IllegalGeneration)] {
            let partitions = vec![TxnOffsetCommitRequestPartition { partition_index, ..Default::default() }];
            let commit = TxnOffsetCommitRequest {
                transactional_id: "g".into(),
                group_id: "g".into(),
                producer_id: producer.producer_id,
                producer_epoch: producer.producer_epoch,
                generation_id: older,
                member_id: "a".into(),
                group_instance_id: None,
                topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }],
            };
            assert_eq!(user.call(5, &commit).await.topics[0].partitions[0].error_code, expected);
        }
    });
}

#[test]
fn a_revocation_outlasts_its_coordinator() {
    on_three(SETTINGS, async |trio| {
        assert_eq!(cluster::try_create(1, "t", &[&[1, 2, 3], &[2, 3, 1]]).await, OK);
        call(1, 3, &find()).await;
        rt::sleep(NEWS).await;
        let first = call(1, 3, &find()).await.node_id;
        let a = call(first, 1, &joining("g", "a", "t", &[])).await.member_epoch;
        let b = call(first, 1, &joining("g", "b", "t", &[])).await.member_epoch;
        let kept = active(&call(first, 1, &running("a", a, &[0, 1])).await);
        trio.kill(first);
        rt::sleep(FAILOVER).await;
        let next = call(first % 3 + 1, 3, &find()).await.node_id;
        assert!(active(&call(next, 1, &running("b", b, &[])).await).is_empty());
        assert_eq!(call(next, 1, &running("a", a, &kept)).await.member_epoch, b);
        assert_eq!(active(&call(next, 1, &running("b", b, &[])).await), [1 - kept[0]]);
    });
}

async fn assert_refused(broker: Broker, remedy: &str) {
    let told = broker.call(1, &joining("g", "a", "t", &[])).await;
    let described = broker.call(1, &describing("g")).await;
    assert_eq!([told.error_code, described.groups[0].error_code], [ErrorCode::UnsupportedVersion; 2]);
    assert!(told.error_message.as_ref().unwrap().contains(remedy), "{told:?}");
}

#[test]
fn streams_groups_need_the_level_the_feature_and_the_protocol() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(async || _ = Broker::try_start("localhost", &[], None, FormatLevel::SECOND).await.unwrap()).finished();
    sim.crash();
    sim.run(async || {
        let broker = Broker::start(&[("offsets.topic.num.partitions", "1")]).await;
        assert_refused(broker, "upgrade finalize").await;
        let early = broker.call(2, &update(&[("streams.version", 1, UPGRADE)])).await;
        assert_eq!(early.error_code, ErrorCode::InvalidUpdateVersion);
        assert_eq!(broker.call(2, &update(&[("ailurus.version", 3, UPGRADE)])).await.error_code, OK);
        assert_eq!(level(broker, "streams.version").await.0, 1);
        assert_eq!(prepare(broker).await.call(1, &joining("g", "a", "t", &[])).await.error_code, OK);
        assert_eq!(broker.call(2, &update(&[("streams.version", 0, DOWNGRADE)])).await.error_code, OK);
        assert_refused(broker, "streams.version").await;
    })
    .finished();
    let settings = &[("group.coordinator.rebalance.protocols", "classic,consumer")];
    once(settings, async |broker| assert_refused(broker, "rebalance.protocols").await);
}
