//! The stages of slow requests, and the findings about their steady causes. Each test slows one
//! part, and compares the stages with the time that the client has measured.

use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientConfig, Target};
use ailurus_kafka::slow::recorded_after;
use ailurus_kafka::testing::memory_for_decoding;
use ailurus_rt::sim::{DiskFaults, Sim, SimConfig, SimDisk, StoreFaults, with_disk, with_store};
use ailurus_rt::{self as rt, Lane};
use ailurus_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::describe_slow_requests::{DescribeSlowRequestsRequest, DescribeSlowRequestsResponse, TimedRequest};
use ailurus_wire::fetch::FetchRequest;
use ailurus_wire::list_groups::ListGroupsRequest;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::{ErrorCode, Request};

use super::cluster::{FAILOVER, NEWS, create};
use super::fetch::fetch;
use super::groups::join_as;
use super::harness::host;
use super::produce::record;
use super::trio::{Trio, on_three};
use super::user::{User, with_authorizer};
use super::{Broker, PORT, on_shards, on_shards_with};

const SECOND: Duration = Duration::from_secs(1);
/// Long enough that even half of it exceeds the default threshold.
const SLOW: Duration = Duration::from_millis(300);
/// The time within which health names a steady cause, and forgets one that has ended.
const NOTICED: Duration = Duration::from_secs(35);
const FORGOTTEN: Duration = Duration::from_secs(20);

fn client_of(host: &str, honors_throttle: bool) -> Client {
    let (bootstrap, client_id) = (vec![format!("{host}:{PORT}")], "billing".into());
    Client::new(ClientConfig { bootstrap, client_id, honors_throttle, ..ClientConfig::default() })
}

/// Returns a client whose connection is open.
async fn connect(host: &str) -> Client {
    let client = client_of(host, false);
    send(&client, 4, &ListGroupsRequest::default()).await;
    client
}

async fn send<R: Request>(client: &Client, version: i16, request: &R) -> R::Response {
    client.call_in(Target::Any, version..=version, request).await.unwrap()
}

/// Asks the broker to which `client` has first connected.
async fn describe(client: &Client, request: &DescribeSlowRequestsRequest) -> DescribeSlowRequestsResponse {
    let broker = host_of(client).strip_prefix('b').map_or(1, |id| id.parse().unwrap());
    client.describe_slow_requests(broker, request).await.unwrap()
}

async fn slow_requests(client: &Client) -> DescribeSlowRequestsResponse {
    describe(client, &DescribeSlowRequestsRequest { max_count: 1000, ..Default::default() }).await
}

/// Returns the latest slow request of this API.
async fn latest(client: &Client, api: &str) -> Option<TimedRequest> {
    slow_requests(client).await.requests.into_iter().filter(|it| &*it.api == api).max_by_key(|it| it.start_us)
}

fn time_in(timed: &TimedRequest, stage: &str) -> i64 {
    timed.stages.iter().filter(|it| &*it.name == stage).map(|it| it.duration_us).sum()
}

/// Sends a request that is slow, and returns its record. The stages must have no gap, and `cause`
/// alone must explain 95 % of the time that the client has measured.
async fn explained<R: Request>(client: &Client, version: i16, request: &R, cause: &str) -> TimedRequest {
    let begun = rt::now();
    send(client, version, request).await;
    let measured_us = begun.elapsed().as_micros() as i64;
    let timed = latest(&client_of(host_of(client), false), R::API.name()).await.expect("the request is slow");
    let end = timed.stages.iter().fold(0, |end, stage| {
        assert_eq!(stage.offset_us, end, "{timed:?}");
        end + stage.duration_us
    });
    assert_eq!((end, &*timed.cause), (timed.duration_us, cause), "{timed:?}");
    assert!(end <= measured_us && 100 * time_in(&timed, cause) >= 95 * measured_us, "{measured_us}: {timed:?}");
    assert_eq!((timed.client_id.as_deref(), timed.is_abandoned), (Some("billing"), false));
    timed
}

fn host_of(client: &Client) -> &str {
    client.config().bootstrap[0].split_once(':').unwrap().0
}

async fn produce_explained(client: &Client, cause: &str) -> TimedRequest {
    let timed = explained(client, 9, &record(0, 100, -1, 10_000), cause).await;
    assert_eq!((timed.topic.as_deref(), timed.partition_index, timed.partition_count), (Some("t"), 0, 1));
    timed
}

/// Returns a request for the offset at `timestamp` in the first `count` partitions.
fn lookup(count: i32, timestamp: i64) -> ListOffsetsRequest {
    let partition = |partition_index| ListOffsetsPartition { partition_index, current_leader_epoch: -1, timestamp };
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions: (0..count).map(partition).collect() }];
    ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }
}

fn set_latency(disk: &mut SimDisk, latency: Duration) {
    disk.set_faults(DiskFaults { latency, ..disk.faults().clone() });
}

async fn slow_disk(trio: &Trio, broker: i32, latency: Duration) {
    trio.on_machine(broker, move |world, machine| set_latency(&mut world.disk(machine), latency));
    rt::sleep(SECOND / 100).await;
}

async fn slow_link(trio: &Trio, brokers: [i32; 2], delay: Duration) {
    trio.change(move |harness| {
        let [a, b] = brokers.map(|broker| harness.machine(&host(broker)));
        harness.world.network().slow_down(a, b, delay);
    });
    rt::sleep(SECOND / 100).await;
}

async fn set_topic(name: &str, value: &str) {
    let change = [ConfigUpdate::Set(name.into(), value.into())];
    client_of("b1", false).alter_configs(&Resource::Topic("t".into()), &change, false).await.unwrap();
    rt::sleep(NEWS).await;
}

/// Returns the findings of `broker` about slowness. None of them may be a problem.
async fn findings(broker: i32) -> Vec<String> {
    let mut findings = client_of(&host(broker), false).describe_health(None).await.unwrap().unwrap().findings;
    findings.retain(|it| it.what.contains("is slow") || it.what.contains("wait for"));
    assert!(findings.iter().all(|it| !it.is_problem), "{findings:?}");
    findings.iter().map(|it| it.what.to_string()).collect()
}

/// Produces until all `brokers` have exactly the `expected` findings. No new other one may appear.
async fn produce_until(client: &Client, brokers: &[i32], expected: &[&str], time_max: Duration) {
    let (deadline, mut before) = (rt::now() + time_max, None);
    loop {
        for _ in 0..5 {
            send(client, 9, &record(0, 100, -1, 10_000)).await;
            rt::sleep(SECOND / 10).await;
        }
        let mut all = Vec::new();
        for broker in brokers {
            all.push(findings(*broker).await);
        }
        if all.iter().all(|found| found == expected) {
            return;
        }
        let before = before.get_or_insert_with(|| all[0].clone());
        let is_wrong = all.iter().any(|found| !found.is_empty() && found != expected && found != before);
        assert!(!is_wrong && rt::now() < deadline, "{all:?} instead of {expected:?}");
    }
}

#[test]
fn the_slow_disk_of_a_leader_is_named() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        let client = connect("b1").await;
        slow_disk(&trio, 1, SLOW).await;
        produce_explained(&client, "flush").await;
        produce_until(&client, &[1, 2, 3], &["the disk of broker 1 is slow"], NOTICED).await;
        slow_disk(&trio, 1, SECOND / 1000).await;
        produce_until(&client, &[1, 2, 3], &[], FORGOTTEN).await;
    });
}

#[test]
fn the_slow_disk_of_a_needed_follower_is_named() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        set_topic("min.insync.replicas", "3").await;
        let client = connect("b1").await;
        slow_disk(&trio, 3, SLOW).await;
        let timed = produce_explained(&client, "follower").await;
        assert_eq!((timed.cause_broker_id, timed.lagging_ids), (3, vec![]));
        produce_until(&client, &[1, 2, 3], &["the disk of broker 3 is slow"], NOTICED).await;
        slow_disk(&trio, 3, SECOND / 1000).await;
        produce_until(&client, &[1, 2, 3], &[], FORGOTTEN).await;
    });
}

#[test]
fn a_slow_disk_that_the_majority_hides_delays_no_request_but_is_named() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        let client = connect("b1").await;
        slow_disk(&trio, 2, SLOW).await;
        produce_until(&client, &[1, 2, 3], &["the disk of broker 2 is slow"], NOTICED).await;
        assert_eq!(latest(&client, "Produce").await, None);
    });
}

#[test]
fn a_slow_link_is_named() {
    on_three(&[], async |trio| {
        create("t", &[1, 2]).await;
        let client = connect("b1").await;
        slow_link(&trio, [1, 2], SLOW / 3).await;
        assert_eq!(produce_explained(&client, "follower").await.cause_broker_id, 2);
        produce_until(&client, &[1, 2, 3], &["requests to broker 1 wait for broker 2"], NOTICED).await;
        slow_link(&trio, [1, 2], Duration::ZERO).await;
        produce_until(&client, &[1, 2, 3], &[], FORGOTTEN).await;
    });
}

#[test]
fn a_finding_does_not_inherit_the_age_of_another_one() {
    on_three(&[], async |trio| {
        create("t", &[1, 2]).await;
        let client = connect("b1").await;
        slow_link(&trio, [1, 2], SLOW / 3).await;
        let changed = rt::now() + NOTICED;
        while rt::now() < changed {
            send(&client, 9, &record(0, 100, -1, 10_000)).await;
        }
        slow_disk(&trio, 1, SLOW / 3).await;
        while changed.elapsed() < NOTICED {
            send(&client, 9, &record(0, 100, -1, 10_000)).await;
        }
        let findings = client.describe_health(None).await.unwrap().unwrap().findings;
        let disk = findings.iter().find(|it| &*it.what == "the disk of broker 1 is slow").unwrap();
        assert!((1..=changed.elapsed().as_millis() as i64).contains(&disk.age_ms), "{disk:?}");
    });
}

#[test]
fn a_follower_that_is_down_lags_and_the_slow_one_is_the_cause() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        trio.kill(2);
        rt::sleep(FAILOVER).await;
        let client = connect("b1").await;
        slow_link(&trio, [1, 3], SLOW / 3).await;
        for caches in ["false", "true"] {
            set_topic("write.caching", caches).await;
            let timed = produce_explained(&client, "follower").await;
            assert_eq!((timed.cause_broker_id, timed.lagging_ids), (3, vec![2]));
        }
        produce_until(&client, &[1, 3], &["requests to broker 1 wait for broker 3"], NOTICED).await;
    });
}

#[test]
fn a_disk_that_is_slow_for_a_moment_is_no_finding() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        let client = connect("b1").await;
        for round in 0..50 {
            slow_disk(&trio, 1, if round % 30 == 0 { SLOW } else { SECOND / 1000 }).await;
            produce_until(&client, &[2], &[], Duration::ZERO).await;
            rt::sleep(SECOND / 2).await;
        }
        assert_eq!(&*describe(&client, &DescribeSlowRequestsRequest::default()).await.causes[0].stage, "flush");
    });
}

#[test]
fn a_quota_is_named_whether_the_client_waits_or_not() {
    on_shards_with(2, &[("quota.window.num", "2")], async |broker| {
        broker.create("t", 1, &[]).await;
        let entity = vec![EntityData { entity_type: "client-id".into(), entity_name: Some("billing".into()) }];
        let ops = vec![OpData { key: "producer_byte_rate".into(), value: 2000.0, remove: false }];
        broker
            .call(1, &AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false })
            .await;
        let (client, observer) = (connect("localhost").await, connect("localhost").await);
        let told_ms = send(&client, 9, &record(0, 6000, -1, 10_000)).await.throttle_time_ms;
        let timed = latest(&observer, "Produce").await.unwrap();
        assert_eq!((&*timed.cause, timed.throttle_us), ("quota", 1000 * i64::from(told_ms)));
        assert!(timed.duration_us < timed.throttle_us && timed.delay_us > timed.throttle_us, "{timed:?}");

        // This client ignores the throttle time, so its next request is held back.
        send(&client, 9, &record(0, 1000, -1, 10_000)).await;
        let timed = produce_explained(&client, "quota").await;
        assert_eq!((timed.throttle_us, timed.delay_us), (0, timed.duration_us));
    });
}

/// Runs `test` with a topic whose only record is in a slow store.
fn with_slow_store(test: impl AsyncFn(Client) + Copy + 'static) {
    const STORE: &[(&str, &str)] = &[
        ("remote.storage.url", "file:///simulated"),
        ("remote.storage.upload.interval.ms", "1000"),
        ("log.retention.check.interval.ms", "200"),
    ];
    on_shards_with(2, STORE, move |broker| async move {
        broker.create("t", 1, &[("remote.storage.enable", "true"), ("local.retention.bytes", "0")]).await;
        broker.produce("t", 0, &[(None, b"value")]).await;
        let deadline = rt::now() + 60 * SECOND;
        while broker.at_owner("t", 0, |partition| partition.local_start().0 == 0).await {
            assert!(rt::now() < deadline, "the record has left the disk");
            rt::sleep(SECOND).await;
        }
        with_store(|store| store.set_faults(StoreFaults { latency: SLOW, ..Default::default() }));
        test(connect("localhost").await).await;
    });
}

#[test]
fn a_slow_store_is_named() {
    with_slow_store(async |client| {
        let request = FetchRequest { max_wait_ms: 10_000, ..fetch(&[(0, 0)], 1) };
        let timed = explained(&client, 12, &request, "store").await;
        assert_eq!((timed.topic.as_deref(), timed.delay_us), (Some("t"), timed.duration_us));
    });
}

#[test]
fn a_slow_read_is_named_although_another_owner_waits() {
    on_shards(2, async |broker| {
        broker.create("t", 2, &[]).await;
        for _ in 0..100 {
            broker.produce("t", 1, &[(None, &[7; 4000])]).await;
        }
        rt::sleep(60 * SECOND).await;
        let client = connect("localhost").await;
        with_disk(|disk| set_latency(disk, SLOW));
        let request = FetchRequest { max_wait_ms: 60_000, max_bytes: 10_000, ..fetch(&[(0, 0), (1, 0)], 1) };
        assert_eq!(explained(&client, 12, &request, "read").await.partition_index, 1);
    });
}

#[test]
fn a_lookup_of_offsets_names_a_slow_store() {
    with_slow_store(async |client| {
        assert_eq!(explained(&client, 7, &lookup(1, 0), "store").await.topic.as_deref(), Some("t"));
    });
}

#[test]
fn a_lookup_of_offsets_names_a_slow_link() {
    on_three(&[], async |trio| {
        create("t", &[1, 2]).await;
        let client = connect("b1").await;
        slow_link(&trio, [1, 2], SLOW / 3).await;
        assert_eq!(explained(&client, 7, &lookup(1, -1), "follower").await.topic.as_deref(), Some("t"));
    });
}

#[test]
fn a_lookup_of_offsets_names_the_partition_on_a_slow_disk() {
    on_shards(1, async |broker| {
        broker.create("t", 3, &[]).await;
        for _ in 0..100 {
            broker.produce("t", 1, &[(None, &[7; 4000])]).await;
        }
        rt::sleep(60 * SECOND).await;
        let client = connect("localhost").await;
        with_disk(|disk| set_latency(disk, SLOW));
        let timed = explained(&client, 7, &lookup(3, 0), "read").await;
        assert_eq!((timed.partition_index, timed.partition_count), (1, 3));
    });
}

#[test]
fn a_wait_for_memory_is_named() {
    on_shards(1, async |broker| {
        broker.create("t", 1, &[]).await;
        let (client, memory) = (connect("localhost").await, memory_for_decoding(&broker.shards.local()));
        let taken: Vec<_> =
            std::iter::from_fn(|| memory.try_acquire(memory.free().clamp(1, memory.largest()))).collect();
        let _releases = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(SECOND).await;
            drop(taken);
        });
        produce_explained(&client, "memory").await;
    });
}

#[test]
fn a_wait_that_was_asked_for_is_not_slow_but_a_write_behind_it_is() {
    on_shards_with(2, &[("offsets.topic.num.partitions", "1")], async |broker| {
        broker.create("t", 2, &[]).await;
        let client = connect("localhost").await;
        let waiting = |wanted, min_bytes| FetchRequest { max_wait_ms: 2000, ..fetch(wanted, min_bytes) };
        for request in [waiting(&[(0, 0)], 1), waiting(&[(0, 0), (1, 0)], 1), waiting(&[(0, 0), (1, 0)], 500)] {
            send(&client, 12, &request).await;
        }
        // This fetch is abandoned.
        let other = connect("localhost").await;
        assert!(rt::timeout(SECOND, send(&other, 12, &waiting(&[(0, 0)], 1))).await.is_err());
        drop(other);
        broker
            .call(3, &ailurus_wire::find_coordinator::FindCoordinatorRequest { key: "g".into(), ..Default::default() })
            .await;
        rt::sleep(2 * SECOND).await;
        let begun = rt::now();
        assert_eq!(send(&client, 3, &join_as("")).await.error_code, ErrorCode::None);
        assert!(begun.elapsed() > SECOND, "the first rebalance waits for further members");
        assert_eq!((latest(&client, "Fetch").await, latest(&client, "JoinGroup").await), (None, None));

        let (sharing, request) = (client.clone(), waiting(&[(0, 0)], 1));
        let _fetch = rt::spawn(rt::TaskClass::Kafka, async move { send(&sharing, 12, &request).await });
        rt::sleep(SECOND / 10).await;
        send(&client, 4, &ListGroupsRequest::default()).await;
        assert_eq!(latest(&client, "ListGroups").await, None);

        let (sharing, request) = (client.clone(), waiting(&[(0, 0)], 1));
        let _fetch = rt::spawn(rt::TaskClass::Kafka, async move { send(&sharing, 12, &request).await });
        rt::sleep(SECOND / 10).await;
        explained(&client, 9, &record(1, 100, -1, 10_000), "earlier").await;
    });
}

#[test]
fn a_request_that_is_held_back_shows_its_wait_and_is_slow_only_for_its_own_work() {
    on_shards(1, async |broker| {
        broker.create("t", 1, &[]).await;
        let client = connect("localhost").await;
        let (sharing, request) = (client.clone(), FetchRequest { max_wait_ms: 2000, ..fetch(&[(0, 0)], 1) });
        let _fetch = rt::spawn(rt::TaskClass::Kafka, async move { send(&sharing, 12, &request).await });
        // One simulated second of the fetch is left, and the next request waits for that long.
        rt::sleep(SECOND).await;
        with_disk(|disk| set_latency(disk, SLOW));
        let topics =
            vec![CreatableTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..Default::default() }];
        send(&client, 7, &CreateTopicsRequest { topics, timeout_ms: 30_000, ..Default::default() }).await;
        let timed = latest(&client, "CreateTopics").await.expect("the disk makes the request slow");
        assert!((990_000..=1_010_000).contains(&time_in(&timed, "earlier")), "{timed:?}");
        assert_ne!(&*timed.cause, "earlier", "{timed:?}");
    });
}

#[test]
fn a_request_whose_owner_does_not_answer_in_time_is_recorded() {
    on_shards(2, async |broker| {
        broker.create("t", 1, &[]).await;
        let client = connect("localhost").await;
        with_disk(|disk| set_latency(disk, 3 * SECOND));
        explained(&client, 9, &record(0, 100, -1, 500), "owner").await;
        assert!(race(send(&client, 9, &record(0, 100, -1, 60_000)), rt::sleep(SLOW)).await.is_none());
        broker.shards.map(Lane::Kafka, |shard| ailurus_kafka::testing::close_connections(shard)).await;
        let timed = latest(&connect("localhost").await, "Produce").await.unwrap();
        assert_eq!((&*timed.cause, timed.is_abandoned, timed.topic.as_deref()), ("owner", true, Some("t")));
    });
}

#[test]
fn samples_are_taken_at_their_rate_and_exported_once() {
    on_shards_with(1, &[("slow.request.sample.interval", "10")], async |broker| {
        broker.create("t", 1, &[]).await;
        let (client, mut cursor, mut apis) = (connect("localhost").await, 0, Vec::new());
        for _ in 0..200 {
            send(&client, 9, &record(0, 10, -1, 10_000)).await;
            send(&client, 4, &ListGroupsRequest::default()).await;
            let since = recorded_after(&broker.shards.local(), cursor);
            assert_eq!((since.missed, since.requests.len() as i64), (0, since.last - cursor));
            apis.extend(since.requests.into_iter().map(|it| it.api));
            cursor = since.last;
        }
        assert!((35..=45).contains(&cursor), "{cursor} of 400 requests");
        assert!(["Produce", "ListGroups"].iter().all(|api| apis.iter().any(|it| **it == **api)));
        let wanted = DescribeSlowRequestsRequest { is_sampled: true, topic: Some("t".into()), ..Default::default() };
        let samples = describe(&client, &DescribeSlowRequestsRequest { max_count: 3, ..wanted }).await.requests;
        assert!(samples.len() == 3 && samples.iter().all(|it| &*it.api == "Produce" && !it.is_slow), "{samples:?}");
        assert!(samples.is_sorted_by_key(|it| -it.delay_us));
    });
}

#[test]
fn the_threshold_changes_while_the_broker_runs_and_an_exporter_learns_what_it_has_missed() {
    let test = async || {
        let broker = Broker::start(&[("slow.request.sample.interval", "0")]).await;
        broker.create("t", 1, &[]).await;
        with_disk(|disk| set_latency(disk, SECOND / 200));
        let (client, change) = (connect("localhost").await, ("slow.request.threshold.ms".into(), "1".into()));
        let this = Resource::Broker(broker.cluster.local().node().0);
        client.alter_configs(&this, &[ConfigUpdate::Set(change.0, change.1)], false).await.unwrap();
        let before = recorded_after(&broker.shards.local(), 0).last;
        for _ in 0..400 {
            send(&client, 9, &record(0, 10, -1, 10_000)).await;
        }
        let since = recorded_after(&broker.shards.local(), before);
        assert!(since.missed > 0 && since.missed + since.requests.len() as u64 == 400, "{}", since.missed);
        rt::sleep(SECOND).await;
        let recent = describe(&client, &DescribeSlowRequestsRequest { max_age_ms: 500, ..Default::default() }).await;
        assert_eq!((recent.threshold_ms, recent.requests), (1, vec![]));
    };
    Sim::new(0, SimConfig { shards: 1, ..SimConfig::default() }).run(test).finished();
}

#[test]
fn nothing_is_recorded_if_the_feature_is_off() {
    on_shards_with(2, &[("slow.request.enable", "false"), ("slow.request.sample.interval", "1")], async |broker| {
        broker.create("t", 1, &[]).await;
        with_disk(|disk| set_latency(disk, SLOW));
        broker.produce("t", 0, &[(None, b"value")]).await;
        assert!(!describe(&connect("localhost").await, &DescribeSlowRequestsRequest::default()).await.is_enabled);
        assert_eq!(broker.shards.map(Lane::Admin, |shard| recorded_after(shard, 0).last).await, [0, 0]);
    });
}

#[test]
fn a_user_sees_only_the_names_that_its_rights_allow() {
    with_authorizer(async |broker| {
        broker.create("t", 1, &[]).await;
        let cluster = |operation| (operation, ResourceType::Cluster, CLUSTER_NAME);
        let (describe, configs) = (cluster(Operation::Describe), cluster(Operation::DescribeConfigs));
        let topic = (Operation::Write, ResourceType::Topic, "t");
        let alice = User::with(broker, "alice", &[topic]).await;
        with_disk(|disk| set_latency(disk, SLOW));
        alice.call(9, &record(0, 100, -1, 10_000)).await;
        with_disk(|disk| set_latency(disk, SECOND / 1000));
        let all = DescribeSlowRequestsRequest::default();
        assert_eq!(alice.call(0, &all).await.error_code, ErrorCode::ClusterAuthorizationFailed);
        for (name, rights, sees_topic, sees_client) in [
            ("alice", &[describe][..], true, true),
            ("bob", &[describe], false, false),
            ("carol", &[describe, topic], true, false),
            ("dave", &[describe, configs], false, false),
            ("erin", &[describe, configs, topic], true, true),
        ] {
            let user = User::with(broker, name, rights).await;
            let timed = user.call(0, &all).await.requests.into_iter().find(|it| &*it.api == "Produce").unwrap();
            assert_eq!((timed.topic.is_some(), timed.partition_index == 0), (sees_topic, sees_topic), "{name}");
            assert_eq!(timed.principal.as_deref(), sees_client.then_some("User:alice"), "{name}");
            assert_eq!((timed.client_id.is_some(), timed.client_address.is_some()), (sees_client, sees_client));
            let of_topic = user.call(0, &DescribeSlowRequestsRequest { topic: Some("t".into()), ..all.clone() }).await;
            assert_eq!(of_topic.requests.len(), usize::from(sees_topic), "{name}");
        }
        let deleted = connect("localhost").await.delete_topics(&["t".to_owned()]).await.unwrap();
        assert!(deleted[0].1.is_ok());
        rt::sleep(SECOND).await;
        let all_topics = (Operation::Describe, ResourceType::Topic, "*");
        for (name, rights, sees_client) in [("dave", &[][..], false), ("fred", &[describe, configs, all_topics], true)]
        {
            let requests = User::with(broker, name, rights).await.call(0, &all).await.requests;
            let timed = requests.into_iter().find(|it| &*it.api == "Produce").unwrap();
            assert_eq!((timed.topic, timed.client_id.is_some()), (None, sees_client), "{name}");
        }
    });
}
