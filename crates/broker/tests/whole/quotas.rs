//! Quotas: their APIs, and the rates that clients achieve who ignore the throttle time. Connections
//! are spread over two shards.

use std::cell::Cell;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::describe_client_quotas::DescribeClientQuotasRequest;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ailurus_wire::list_groups::ListGroupsRequest;

use super::share_member::{ACCEPT, Member, shown};
use super::*;

const SECOND: Duration = Duration::from_secs(1);
/// Settings for a burst of one second.
const SHORT: &[(&str, &str)] = &[("quota.window.num", "2")];
const EACH_USER: (&str, Option<&str>) = ("user", None);

/// Runs `test` with one seed, because the tests send many requests.
fn on_two_shards<F: Future<Output = ()>>(settings: &'static [(&str, &str)], test: impl FnOnce(Broker) -> F + 'static) {
    let mut sim = Sim::new(0, SimConfig { shards: 2, ..SimConfig::default() });
    sim.run(move || async move { test(Broker::start(settings).await).await }).finished();
}

fn client(id: &str) -> Client {
    let timeout = 3600 * SECOND;
    Client::new(ClientConfig { client_id: id.into(), timeout, honors_throttle: false, ..ClientConfig::default() })
}

async fn call<R: ailurus_wire::Request>(client: &Client, version: i16, request: &R) -> R::Response {
    client.call_in(Target::Any, version..=version, request).await.unwrap()
}

/// Returns an entry that sets a quota. The value 0 removes it.
fn entry((entity_type, name): (&str, Option<&str>), key: &str, value: f64) -> EntryData {
    let entity = vec![EntityData { entity_type: entity_type.into(), entity_name: name.map(Into::into) }];
    EntryData { entity, ops: vec![OpData { key: key.into(), value, remove: value == 0.0 }] }
}

async fn set(broker: Broker, entity: (&str, Option<&str>), key: &str, value: f64) {
    let request = AlterClientQuotasRequest { entries: vec![entry(entity, key, value)], validate_only: false };
    assert_eq!(broker.call(1, &request).await.entries[0].error_code, ErrorCode::None);
    rt::sleep(SECOND / 10).await;
}

/// Returns a request with about `bytes` bytes for the topic `t`.
fn produce(bytes: usize, acks: i16) -> ProduceRequest {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(&vec![0; bytes - 120]), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks, timeout_ms: 10_000, topic_data, ..Default::default() }
}

/// Returns a request for the first batch of the topic `t`.
fn fetch() -> FetchRequest {
    let partitions = vec![FetchPartition { partition_max_bytes: 1, ..Default::default() }];
    let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
    FetchRequest { max_bytes: 1 << 20, topics, ..Default::default() }
}

/// Repeats `step` on one connection for each client id, for `seconds`. Returns how often it
/// succeeded on each.
async fn repeat(ids: &[&str], seconds: u32, step: impl AsyncFn(&Client) -> bool + Copy + 'static) -> Vec<u32> {
    let start = |id: &&str| {
        let (client, count) = (client(id), Rc::new(Cell::new(0)));
        let counted = count.clone();
        let work = async move {
            loop {
                let is_done = step(&client).await;
                counted.update(|count| count + u32::from(is_done));
            }
        };
        (count, rt::spawn::<()>(rt::TaskClass::Kafka, work))
    };
    let running: Vec<_> = ids.iter().map(start).collect();
    rt::sleep(seconds * SECOND).await;
    running.iter().map(|(count, _)| count.get()).collect()
}

#[track_caller]
fn assert_total(counts: &[u32], expected: std::ops::RangeInclusive<u32>) {
    assert!(expected.contains(&counts.iter().sum()), "{counts:?} is not within {expected:?}");
}

async fn produce_once(client: &Client) -> bool {
    call(client, 9, &produce(4000, 1)).await.responses[0].partition_responses[0].error_code == ErrorCode::None
}

async fn fetch_once(client: &Client) -> bool {
    let response = call(client, 12, &fetch()).await;
    assert_eq!(response.responses.is_empty(), response.throttle_time_ms > 0, "a throttled fetch is empty");
    !response.responses.is_empty()
}

#[test]
fn entries_are_validated_one_by_one() {
    on_two_shards(&[], async |broker| {
        let [a, b, c] = ["a", "b", "c"].map(|name| entry(("user", Some(name)), "producer_byte_rate", 5.0));
        let entries = vec![b.clone(), entry(EACH_USER, "bytes", 1.0), a, b, c];
        for (validate_only, stored) in [(true, 0), (false, 2)] {
            let response = broker.call(1, &AlterClientQuotasRequest { entries: entries.clone(), validate_only }).await;
            let codes: Vec<_> = response.entries.iter().map(|result| result.error_code.code()).collect();
            assert_eq!(codes, [42, 42, 0, 42, 0]);
            let described = broker.call(1, &DescribeClientQuotasRequest::default()).await.entries.unwrap();
            assert_eq!(described.iter().filter(|entry| entry.values[0].value == 5.0).count(), stored);
        }
    });
}

#[test]
fn all_connections_of_a_user_share_its_rate_and_are_explained() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, EACH_USER, "producer_byte_rate", 8000.0).await;
        let begun_ms = rt::unix_ms();
        let counts = repeat(&["a", "b", "c", "d"], 60, produce_once).await;
        assert_total(&counts, 120..=128);
        assert!(counts.iter().all(|count| *count >= 25), "{counts:?}");
        let clients = client("x").describe_throttling(broker.cluster.local().node().0).await.unwrap().clients;
        let [it] = &clients[..] else { panic!("{clients:?}") };
        let expected = ("user=ANONYMOUS", "producer_byte_rate", "user=<default>", 8000.0);
        assert_eq!((&*it.client, &*it.quota, &*it.rule, it.limit), expected);
        assert!((it.since_ms - begun_ms).abs() < 1000 && it.count > 110, "{it:?}");
        rt::sleep(40 * SECOND).await;
        let is_empty = |shard: &Rc<KafkaShard>| shard.quota_ledger().is_empty();
        assert_eq!(broker.shards.map(Lane::Kafka, is_empty).await, [true, true]);
    });
}

#[test]
fn a_shard_keeps_reporting_after_charges_that_are_repaid_at_once() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, EACH_USER, "producer_byte_rate", 1e12).await;
        let client = client("a");
        // Each sweep finds a charge that is repaid, but not yet reported.
        for _ in 0..150 {
            produce_once(&client).await;
            rt::sleep(SECOND / 100).await;
        }
        rt::sleep(3 * SECOND).await;
        let is_done = |shard: &Rc<KafkaShard>| !shard.quota_ledger().has_report();
        assert_eq!(broker.shards.map(Lane::Kafka, is_done).await, [true, true]);
    });
}

#[test]
fn requests_without_acknowledgement_are_read_at_the_rate() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, EACH_USER, "producer_byte_rate", 4000.0).await;
        let (client, mut request) = (client("a"), produce(4000, 0));
        request.topic_data[0].topic_id = broker.target("t", 0).topic;
        let _sending = rt::spawn(rt::TaskClass::Kafka, async move {
            for _ in 0..60 {
                client.send(Target::Any, &request).await.unwrap();
            }
            std::future::pending::<()>().await;
        });
        rt::sleep(30 * SECOND).await;
        let end = broker.at_owner("t", 0, |partition| partition.high_watermark().unwrap().0).await;
        assert_total(&[end as u32], 30..=33);
    });
}

#[test]
fn new_connections_and_client_ids_do_not_evade_the_quota_of_a_user() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, EACH_USER, "producer_byte_rate", 20_000.0).await;
        let anew = async |_: &Client| {
            call(&client(&rt::random_u64().to_string()), 9, &produce(20_000, 1)).await;
            true
        };
        // The first requests have a further burst of 1 MiB, which is 52 requests.
        assert_total(&repeat(&["a", "b"], 30, anew).await, 80..=90);
    });
}

#[test]
fn connections_that_were_opened_beforehand_do_not_multiply_the_burst() {
    for has_produced in [false, true] {
        on_two_shards(SHORT, async move |broker| {
            broker.create("t", 1, &[]).await;
            set(broker, EACH_USER, "producer_byte_rate", 10_000.0).await;
            let clients: Vec<_> = (0..20).map(|_| client("a")).collect();
            for client in &clients {
                call(client, 4, &ListGroupsRequest::default()).await;
                if has_produced {
                    call(client, 9, &produce(200, 1)).await;
                }
            }
            let end = async || broker.at_owner("t", 0, |it| it.high_watermark().unwrap().0).await as u32;
            let before = end().await;
            let send = |client| async move { drop(call(&client, 9, &produce(500_000, 1)).await) };
            let _sending: Vec<_> = clients.into_iter().map(|it| rt::spawn(rt::TaskClass::Kafka, send(it))).collect();
            rt::sleep(10 * SECOND).await;
            // Each shard admits the burst of first requests before it hears from the other one.
            assert_total(&[end().await - before], 3..=6);
            rt::sleep(1000 * SECOND).await;
            assert_eq!(end().await - before, 20);
        });
    }
}

#[test]
fn producers_that_share_a_quota_wait_only_as_long_as_they_are_told() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, EACH_USER, "producer_byte_rate", 100_000.0).await;
        let begun = rt::now();
        let step = async move |client: &Client| {
            let sent = rt::now();
            let told = call(client, 9, &produce(300_000, 1)).await.throttle_time_ms;
            assert!(sent - begun < 20 * SECOND || sent.elapsed() < SECOND, "{:?}", sent.elapsed());
            rt::sleep(Duration::from_millis(told as u64)).await;
            true
        };
        let counts = repeat(&["a"; 8], 150, step).await;
        assert_total(&counts, 47..=52);
        assert!(counts.iter().all(|count| *count >= 4), "{counts:?}");
    });
}

#[test]
fn the_throttle_time_is_told_and_kept_and_is_no_idle_time() {
    on_two_shards(&[("quota.window.num", "2"), ("connections.max.idle.ms", "2000")], async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, ("client-id", None), "producer_byte_rate", 1000.0).await;
        // The version, and whether the response is delayed.
        for (version, is_delayed) in [(9, false), (5, true)] {
            let (client, begun) = (client(&version.to_string()), rt::now());
            let told = call(&client, version, &produce(11_000, 1)).await.throttle_time_ms;
            assert!((9900..10_100).contains(&told), "{told}");
            assert_eq!(begun.elapsed() > 9 * SECOND, is_delayed);
            rt::sleep(if is_delayed { Duration::ZERO } else { 5 * SECOND }).await;
            call(&client, 4, &ListGroupsRequest::default()).await;
            assert_eq!(begun.elapsed().as_secs_f64().round(), 10.0, "the same connection waited");
        }
    });
}

#[test]
fn the_removal_of_a_quota_ends_its_waits() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        set(broker, ("client-id", Some("other")), "producer_byte_rate", 1.0).await;
        set(broker, EACH_USER, "producer_byte_rate", 1.0).await;
        let client = client("a");
        assert!(call(&client, 9, &produce(1000, 1)).await.throttle_time_ms > 900_000);
        let next = rt::spawn(rt::TaskClass::Kafka, async move { produce_once(&client).await });
        set(broker, ("client-id", Some("other")), "producer_byte_rate", 2.0).await;
        assert!(!next.is_finished());
        set(broker, EACH_USER, "producer_byte_rate", 0.0).await;
        assert_eq!(rt::timeout(SECOND, next).await, Ok(true));
        set(broker, EACH_USER, "producer_byte_rate", 300.0).await;
        assert_eq!(broker.call(9, &produce(120, 1)).await.throttle_time_ms, 0, "the old debt is forgotten");
    });
}

#[test]
fn fetches_get_the_rate_even_if_one_batch_exceeds_the_burst() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        broker.call(9, &produce(10_000, -1)).await;
        set(broker, EACH_USER, "consumer_byte_rate", 5000.0).await;
        let counts = repeat(&["a", "b", "c"], 120, fetch_once).await;
        assert_total(&counts, 58..=64);
        assert!(counts.iter().all(|count| *count >= 15), "no consumer starves: {counts:?}");
        rt::sleep(20 * SECOND).await;
        let anew = async |_: &Client| {
            rt::sleep(SECOND / 5).await;
            fetch_once(&client("a")).await
        };
        assert_total(&repeat(&["a"], 20, anew).await, 9..=12);
    });
}

#[test]
fn fetches_that_are_sent_together_do_not_exceed_the_burst() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        broker.call(9, &produce(10_000, -1)).await;
        let client = client("a");
        fetch_once(&client).await;
        set(broker, EACH_USER, "consumer_byte_rate", 5000.0).await;
        let start = |client: Client| rt::spawn(rt::TaskClass::Kafka, async move { fetch_once(&client).await });
        let (begun, mut served) = (rt::now(), 0);
        for task in (0..20).map(|_| start(client.clone())).collect::<Vec<_>>() {
            served += u32::from(task.await);
        }
        assert_total(&[served], 1..=2 + begun.elapsed().as_secs() as u32 / 2);
    });
}

#[test]
fn a_throttled_share_fetch_acquires_nothing() {
    on_two_shards(&[("quota.window.num", "2"), ("offsets.topic.num.partitions", "1")], async |broker| {
        broker.create("t", 1, &[]).await;
        let mut member = Member::at("localhost", "a").await;
        member.configure("share.auto.offset.reset", "earliest").await;
        member.join().await;
        for _ in 0..2 {
            broker.call(9, &produce(4000, -1)).await;
        }
        set(broker, EACH_USER, "consumer_byte_rate", 1000.0).await;
        assert_eq!(member.poll(1, SECOND).await, "0:0-0#1");
        let request = member.request(1);
        let throttled = member.call(2, &request).await;
        assert_eq!((&*shown(&throttled), (throttled.throttle_time_ms + 500) / 1000), ("", 3));
        assert_eq!(member.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::None);
        assert_eq!(member.fetch(1).await, "0:1-1#1");
    });
}

#[test]
fn the_limits_of_the_broker_are_shared_equally() {
    const LIMITS: &[(&str, &str)] =
        &[("quota.broker.in.bytes.per.second", "16000"), ("quota.broker.out.bytes.per.second", "16000")];
    on_two_shards(LIMITS, async |broker| {
        broker.create("t", 1, &[]).await;
        let ids = ["alone", "crowd", "crowd", "crowd", "crowd"];
        for counts in [repeat(&ids, 60, produce_once).await, repeat(&ids, 60, fetch_once).await] {
            assert_total(&counts[..1], 108..=130);
            assert_total(&counts[1..], 108..=130);
        }
    });
}

#[test]
fn request_time_is_limited_but_waiting_is_free() {
    on_two_shards(SHORT, async |broker| {
        broker.create("t", 1, &[]).await;
        // Simulated code takes no time, so each request costs its overhead of 10 microseconds.
        set(broker, EACH_USER, "request_percentage", 0.005).await;
        let waiting = FetchRequest { min_bytes: 1, max_wait_ms: 1000, ..fetch() };
        let patient = client("a");
        for _ in 0..5 {
            assert_eq!(call(&patient, 12, &waiting).await.throttle_time_ms, 0);
        }
        let ask = async |client: &Client| call(client, 4, &ListGroupsRequest::default()).await.throttle_time_ms <= 1000;
        assert_total(&repeat(&["a"; 10], 60, ask).await, 285..=320);
    });
}

#[test]
fn mutations_are_refused_in_new_versions_and_delayed_in_old_ones() {
    on_two_shards(&[("controller.quota.window.num", "2")], async |broker| {
        set(broker, EACH_USER, "controller_mutation_rate", 0.5).await;
        let create = async |version, names: &[&str], validate_only| {
            let topic = |name: &&str| CreatableTopic {
                name: (*name).into(),
                num_partitions: 4,
                replication_factor: 1,
                ..Default::default()
            };
            let request =
                CreateTopicsRequest { topics: names.iter().map(topic).collect(), timeout_ms: 9000, validate_only };
            let response = call(&client("a"), version, &request).await;
            // The next connection may be on the other shard.
            rt::sleep(SECOND / 10).await;
            let codes: Vec<_> = response.topics.iter().map(|topic| topic.error_code.code()).collect();
            (codes, (response.throttle_time_ms + 999) / 1000)
        };
        assert_eq!(create(7, &["a", "b"], true).await, (vec![0, 0], 0));
        assert_eq!(create(7, &["not valid", "a", "b"], false).await, (vec![17, 0, 89], 6));
        let (codes, seconds) = create(5, &["b"], false).await;
        assert!(codes == [0] && (12..=14).contains(&seconds), "{codes:?} {seconds}");
        let delete = DeleteTopicsRequest { topic_names: vec!["a".into()], timeout_ms: 9000, ..Default::default() };
        for expected in [ErrorCode::ThrottlingQuotaExceeded, ErrorCode::None] {
            assert_eq!(broker.call(5, &delete).await.responses[0].error_code, expected);
        }
    });
}

async fn connect_once(_: &Client) -> bool {
    client("a").call(Target::Any, &ListGroupsRequest::default()).await.is_ok()
}

#[test]
fn connections_above_the_rate_of_an_address_are_closed() {
    on_two_shards(SHORT, async |broker| {
        set(broker, ("ip", None), "connection_creation_rate", 2.0).await;
        assert_total(&repeat(&["a"; 4], 30, connect_once).await, 55..=66);
        let refused = |shard: &Rc<KafkaShard>| shard.stats().turned_away_by_rate.get();
        assert!(broker.shards.map(Lane::Kafka, refused).await.iter().sum::<u64>() > 30);
    });
}

#[test]
fn connections_above_the_rate_of_the_broker_or_a_listener_are_delayed() {
    const OF_BROKER: &[(&str, &str)] = &[("quota.window.num", "2"), ("max.connection.creation.rate", "3")];
    const OF_LISTENER: &[(&str, &str)] =
        &[("quota.window.num", "2"), ("listener.name.plaintext.max.connection.creation.rate", "3")];
    for settings in [OF_BROKER, OF_LISTENER] {
        on_two_shards(settings, async |_| {
            let connect = async |client: &Client| connect_once(client).await || panic!("the connection was closed");
            assert_total(&repeat(&["a"; 4], 30, connect).await, 88..=96);
        });
    }
}
