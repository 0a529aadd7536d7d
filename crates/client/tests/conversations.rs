//! Tests of the client against a scripted broker on a real socket. They cover brokers that are old,
//! slow, faulty or unreachable.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ailurus_client::consumer::member::{Member, MemberConfig};
use ailurus_client::{
    Client, ClientConfig, ClientError, ConnectionChange, Delivered, Producer, ProducerConfig, ProducerRecord, Target,
};
use ailurus_record::{BatchHeader, crc_ok};
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ailurus_wire::find_coordinator::FindCoordinatorResponse;
use ailurus_wire::heartbeat::HeartbeatRequest;
use ailurus_wire::init_producer_id::InitProducerIdResponse;
use ailurus_wire::join_group::JoinGroupResponse;
use ailurus_wire::metadata::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ailurus_wire::produce::{PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse};
use ailurus_wire::sync_group::SyncGroupResponse;
use ailurus_wire::{ApiKey, ErrorCode, Message, RequestHeader, encode_response};
use bytes::{Buf, Bytes};

/// The scripted reaction to a request.
enum Reply {
    Frame(Vec<Bytes>),
    Late(Duration, Vec<Bytes>),
    Silence,
    HangUp,
}

type Script = Arc<dyn Fn(SocketAddr, RequestHeader, Bytes) -> Reply + Send + Sync>;

/// Runs `test` with a client of a broker that answers as `script` says.
fn with_broker<F: Future<Output = ()> + 'static>(script: Script, test: impl FnOnce(Client) -> F + Send + 'static) {
    let config = rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() };
    rt::run(config, move || converse(script, test)).unwrap();
}

/// Like [`with_broker`], but in simulation, where long waits take no time.
fn with_simulated_broker<F: Future<Output = ()> + 'static>(script: Script, test: impl FnOnce(Client) -> F + 'static) {
    Sim::new(1, SimConfig::default()).run(move || converse(script, test)).finished();
}

async fn converse<F: Future<Output = ()>>(script: Script, test: impl FnOnce(Client) -> F) {
    let listener = rt::Listener::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let addr = listener.local_addr();
    let stop = rt::StopRequest::new();
    let serve = move |conn| serve(conn, addr, script.clone());
    let accepting = rt::spawn(rt::TaskClass::Kafka, listener.serve(rt::Lane::Kafka, stop.clone(), serve));
    let client = Client::new(ClientConfig {
        bootstrap: vec![addr.to_string()],
        timeout: Duration::from_secs(10),
        retry_pause: Duration::from_millis(1),
        frame_max: 1 << 20,
        ..ClientConfig::default()
    });
    test(client).await;
    stop.request();
    accepting.await;
}

async fn serve(conn: rt::Conn, addr: SocketAddr, script: Script) {
    let (mut rx, mut tx) = conn.split();
    while let Ok(Some(mut head)) = rx.read(4).await {
        let mut frame = rx.read(head.get_i32() as usize).await.unwrap().unwrap();
        let header = RequestHeader::decode(&mut frame).unwrap();
        match script(addr, header, frame) {
            Reply::Frame(parts) => tx.write(parts).await.unwrap(),
            Reply::Late(delay, parts) => {
                rt::sleep(delay).await;
                tx.write(parts).await.unwrap();
            }
            Reply::Silence => {}
            Reply::HangUp => return,
        }
    }
}

fn reply<R: ailurus_wire::Response>(header: &RequestHeader, response: &R) -> Reply {
    Reply::Frame(encode_response(header.correlation_id, header.api_version, response).unwrap())
}

/// Answers as a current broker that supports all versions of every API.
fn versions(header: &RequestHeader) -> Reply {
    let range = |api: &ApiKey| {
        let versions = api.versions();
        ApiVersion { api_key: api.code(), min_version: *versions.start(), max_version: *versions.end() }
    };
    let api_keys = ApiKey::ALL.iter().map(range).collect();
    reply(header, &ApiVersionsResponse { api_keys, ..Default::default() })
}

/// Describes a cluster of one broker and one topic "t" with `partitions` partitions.
fn metadata(addr: SocketAddr, header: &RequestHeader, partitions: i32) -> Reply {
    let partition = |index| MetadataResponsePartition {
        partition_index: index,
        leader_id: 7,
        replica_nodes: vec![7],
        isr_nodes: vec![7],
        ..Default::default()
    };
    let broker = MetadataResponseBroker {
        node_id: 7,
        host: addr.ip().to_string().into(),
        port: i32::from(addr.port()),
        rack: None,
    };
    let topic = MetadataResponseTopic {
        name: Some("t".into()),
        partitions: (0..partitions).map(partition).collect(),
        ..Default::default()
    };
    let response =
        MetadataResponse { brokers: vec![broker], controller_id: 7, topics: vec![topic], ..Default::default() };
    reply(header, &response)
}

#[test]
fn an_old_broker_gets_requests_of_version_0() {
    let asked = Arc::new(AtomicUsize::new(0));
    let script: Script = {
        let asked = asked.clone();
        Arc::new(move |_, header, _| {
            assert_eq!(header.api(), Some(ApiKey::ApiVersions));
            asked.fetch_add(1, Ordering::Relaxed);
            let ranges = vec![ApiVersion { api_key: 3, min_version: 0, max_version: 1 }];
            let error_code = match header.api_version {
                0 => ErrorCode::None,
                _ => ErrorCode::UnsupportedVersion,
            };
            let response = ApiVersionsResponse { error_code, api_keys: ranges, ..Default::default() };
            Reply::Frame(encode_response(header.correlation_id, 0, &response).unwrap())
        })
    };
    with_broker(script, async |client| {
        let (_, versions) = client.broker_versions().await.unwrap();
        assert_eq!(versions, [(3, 0..=1)]);
        let error = client.call(Target::Any, &HeartbeatRequest::default()).await.unwrap_err();
        assert!(matches!(error, ClientError::Unsupported { api: ApiKey::Heartbeat, .. }), "{error}");
    });
    assert_eq!(asked.load(Ordering::Relaxed), 2);
}

#[test]
fn an_unreachable_broker_is_reported_at_once() {
    rt::run(rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() }, || async {
        let listener = rt::Listener::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let addr = listener.local_addr().to_string();
        drop(listener);
        let client = Client::new(ClientConfig { bootstrap: vec![addr.clone()], ..ClientConfig::default() });
        let error = client.metadata(None, false).await.unwrap_err();
        assert!(matches!(&error, ClientError::Unreachable { addresses, .. } if *addresses == addr), "{error}");
    })
    .unwrap();
}

#[test]
fn a_lost_and_a_restored_connection_are_reported_once() {
    let asked = Arc::new(AtomicUsize::new(0));
    let script: Script = Arc::new(move |addr, header, _| match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        // The broker closes the second and the third connection.
        _ if (1..=2).contains(&asked.fetch_add(1, Ordering::Relaxed)) => Reply::HangUp,
        _ => metadata(addr, &header, 1),
    });
    with_broker(script, async |client| {
        let seen = std::rc::Rc::new(std::cell::RefCell::new(Vec::new()));
        let observer = seen.clone();
        client.observe_connection(move |change| observer.borrow_mut().push(change));
        client.metadata(None, false).await.unwrap();
        assert!(seen.borrow().is_empty());
        client.metadata(None, false).await.unwrap();
        let lost = ConnectionChange::Lost("the broker closed the connection".to_owned());
        assert_eq!(*seen.borrow(), [lost, ConnectionChange::Restored]);
    });
}

#[test]
fn a_peer_that_is_not_a_kafka_broker_is_reported() {
    let script: Script =
        Arc::new(|_, _, _| Reply::Frame(vec![Bytes::from_static(b"HTTP/1.1 400 Bad Request\r\n\r\n")]));
    with_broker(script, async |client| {
        let error = client.metadata(None, false).await.unwrap_err();
        assert!(error.to_string().contains("is this the Kafka port?"), "{error}");
    });
}

#[test]
fn a_broken_connection_is_opened_again() {
    let asked = Arc::new(AtomicUsize::new(0));
    let script: Script = {
        let asked = asked.clone();
        Arc::new(move |addr, header, _| match header.api() {
            Some(ApiKey::ApiVersions) => versions(&header),
            // The first request is answered. The connection is closed during the second.
            _ if asked.fetch_add(1, Ordering::Relaxed) == 1 => Reply::HangUp,
            _ => metadata(addr, &header, 1),
        })
    };
    with_broker(script, async |client| {
        client.metadata(None, false).await.unwrap();
        let again = client.metadata(None, false).await.unwrap();
        assert_eq!(again.topics[0].name, "t");
    });
    assert_eq!(asked.load(Ordering::Relaxed), 3);
}

#[test]
fn a_timeout_names_the_request_without_response() {
    let script: Script = Arc::new(move |_, header, _| match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        _ => Reply::Silence,
    });
    with_broker(script, async |client| {
        let config = ClientConfig { timeout: Duration::from_millis(30), ..client.config().clone() };
        let error = Client::new(config).metadata(None, false).await.unwrap_err();
        assert_eq!(error.to_string(), "asking for metadata took longer than 30 ms");
    });
}

#[test]
fn responses_in_any_order_reach_their_callers() {
    // The first of two requests on one connection is answered after the second.
    let parked: Arc<AtomicUsize> = Arc::new(AtomicUsize::new(0));
    let script: Script = {
        let parked = parked.clone();
        Arc::new(move |addr, header, _| {
            if header.api() == Some(ApiKey::ApiVersions) && header.correlation_id == 0 {
                return versions(&header);
            }
            match header.api() {
                Some(ApiKey::ApiVersions) => {
                    parked.store(header.correlation_id as usize, Ordering::Relaxed);
                    Reply::Silence
                }
                _ => {
                    let Reply::Frame(mut parts) = metadata(addr, &header, 3) else { unreachable!() };
                    let late = RequestHeader { correlation_id: parked.load(Ordering::Relaxed) as i32, ..header };
                    let late = RequestHeader { api_version: 0, ..late };
                    let Reply::Frame(late) = versions(&late) else { unreachable!() };
                    parts.extend(late);
                    Reply::Frame(parts)
                }
            }
        })
    };
    with_broker(script, async move |client| {
        let first = {
            let client = client.clone();
            rt::spawn(rt::TaskClass::Kafka, async move {
                client.broker_versions().await.unwrap();
                client.call_in(Target::Any, 0..=0, &ApiVersionsRequest::default()).await.unwrap()
            })
        };
        while parked.load(Ordering::Relaxed) == 0 {
            rt::yield_now().await;
            rt::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(client.metadata(None, false).await.unwrap().topics[0].partitions.len(), 3);
        assert!(!first.await.api_keys.is_empty());
    });
}

/// A broker that stores the first batch but loses the response, and then works normally. It checks
/// sequence numbers as Kafka does.
fn forgetful(produced: Arc<AtomicUsize>) -> Script {
    let next_sequence = Arc::new(AtomicUsize::new(0));
    Arc::new(move |addr, header, mut frame| match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        Some(ApiKey::Metadata) => metadata(addr, &header, 1),
        Some(ApiKey::InitProducerId) => {
            reply(&header, &InitProducerIdResponse { producer_id: 42, producer_epoch: 3, ..Default::default() })
        }
        Some(ApiKey::Produce) => {
            let request = ProduceRequest::decode(&mut frame, header.api_version).unwrap();
            let records = request.topic_data[0].partition_data[0].records.clone().unwrap();
            assert!(crc_ok(&records));
            let batch = BatchHeader::parse(&records).unwrap();
            assert_eq!((batch.producer_id, batch.producer_epoch), (42, 3));
            let expected = next_sequence.load(Ordering::Relaxed);
            let again = (batch.base_sequence as usize) < expected;
            assert!(again || batch.base_sequence as usize == expected, "{} {expected}", batch.base_sequence);
            next_sequence.store(batch.base_sequence as usize + batch.records_count as usize, Ordering::Relaxed);
            if produced.fetch_add(1, Ordering::Relaxed) == 0 {
                return Reply::HangUp;
            }
            let answer = PartitionProduceResponse { base_offset: i64::from(batch.base_sequence), ..Default::default() };
            let topic =
                TopicProduceResponse { name: "t".into(), partition_responses: vec![answer], ..Default::default() };
            reply(&header, &ProduceResponse { responses: vec![topic], ..Default::default() })
        }
        other => panic!("{other:?} was not expected"),
    })
}

#[test]
fn a_batch_without_response_is_sent_again_with_its_sequence() {
    let produced = Arc::new(AtomicUsize::new(0));
    with_broker(forgetful(produced.clone()), async |client| {
        let delivered = std::rc::Rc::new(std::cell::RefCell::new(Vec::new()));
        let tell = {
            let delivered = delivered.clone();
            move |batch: Delivered| delivered.borrow_mut().push((batch.base, batch.records))
        };
        let mut producer = Producer::new(client, ProducerConfig::default(), tell).await.unwrap();
        for value in ["a", "b", "c"] {
            producer.send("t", ProducerRecord { value: Some(value.into()), ..Default::default() }).await.unwrap();
        }
        producer.flush().await.unwrap();
        producer.send("t", ProducerRecord { value: Some("d".into()), ..Default::default() }).await.unwrap();
        producer.flush().await.unwrap();
        assert_eq!(*delivered.borrow(), [(Some(0), 3), (Some(3), 1)]);
    });
    assert_eq!(produced.load(Ordering::Relaxed), 3, "the first batch went twice");
}

/// A broker that refuses every batch as too large.
fn narrow() -> Script {
    Arc::new(|addr, header, _| match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        Some(ApiKey::Metadata) => metadata(addr, &header, 1),
        Some(ApiKey::InitProducerId) => reply(&header, &InitProducerIdResponse::default()),
        _ => {
            let answer = PartitionProduceResponse {
                error_code: ErrorCode::MessageTooLarge,
                error_message: Some("too much".into()),
                ..Default::default()
            };
            let topic =
                TopicProduceResponse { name: "t".into(), partition_responses: vec![answer], ..Default::default() };
            reply(&header, &ProduceResponse { responses: vec![topic], ..Default::default() })
        }
    })
}

#[test]
fn a_refused_batch_fails_all_later_ones() {
    with_broker(narrow(), async |client| {
        let mut producer =
            Producer::new(client, ProducerConfig::default(), |_| panic!("nothing arrives")).await.unwrap();
        producer.send("t", ProducerRecord::default()).await.unwrap();
        let error = producer.flush().await.unwrap_err();
        assert_eq!(error.to_string(), "producing to t partition 0: too much (MESSAGE_TOO_LARGE)");
        assert_eq!(producer.send("t", ProducerRecord::default()).await.unwrap_err().to_string(), error.to_string());
        let beyond = ProducerRecord { partition: Some(1), ..Default::default() };
        assert!(producer.send("t", beyond).await.is_err());
    });
}

#[test]
fn a_failure_reaches_callers_that_wait_for_space() {
    with_broker(narrow(), async |client| {
        // Each record is a batch. The buffer has space for two, so the third waits, and it needs
        // more than the first one releases.
        let config = ProducerConfig { batch_bytes: 1, buffer_bytes: 1000, ..ProducerConfig::default() };
        let mut producer = Producer::new(client, config, |_| panic!("nothing arrives")).await.unwrap();
        let record = |bytes| ProducerRecord { value: Some(vec![7; bytes].into()), ..Default::default() };
        producer.send("t", record(100)).await.unwrap();
        producer.send("t", record(700)).await.unwrap();
        let third = rt::timeout(Duration::from_secs(10), producer.send("t", record(500))).await;
        let error = third.expect("the memory of abandoned records is released").unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::MessageTooLarge));
    });
}

/// A group coordinator for groups with one member. It answers joins late and never answers a leave
/// request.
fn slow_coordinator(addr: SocketAddr, header: RequestHeader) -> Reply {
    let found = FindCoordinatorResponse {
        node_id: 7,
        host: addr.ip().to_string().into(),
        port: i32::from(addr.port()),
        ..Default::default()
    };
    let joined =
        JoinGroupResponse { leader: "m".into(), member_id: "m".into(), generation_id: 1, ..Default::default() };
    match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        Some(ApiKey::Metadata) => metadata(addr, &header, 1),
        Some(ApiKey::FindCoordinator) => reply(&header, &found),
        Some(ApiKey::JoinGroup) => {
            let Reply::Frame(parts) = reply(&header, &joined) else { unreachable!() };
            Reply::Late(Duration::from_millis(200), parts)
        }
        Some(ApiKey::SyncGroup) => {
            let assignment = ailurus_client::consumer::assignor::encode_assignment(&Default::default());
            reply(&header, &SyncGroupResponse { assignment, ..Default::default() })
        }
        Some(ApiKey::LeaveGroup) => Reply::Silence,
        other => panic!("{other:?} was not expected"),
    }
}

#[test]
fn a_join_may_exceed_the_timeout_and_leaving_may_not() {
    with_broker(Arc::new(|addr, header, _| slow_coordinator(addr, header)), async |client| {
        let config = ClientConfig { timeout: Duration::from_millis(100), ..client.config().clone() };
        let group = MemberConfig { group: "g".into(), topics: vec!["t".into()], ..MemberConfig::default() };
        let member = Member::start(Client::new(config), group).await.unwrap();
        let left = rt::timeout(Duration::from_secs(10), member.leave()).await.expect("it ends");
        assert_eq!(left.unwrap_err().to_string(), "leaving group g took longer than 100 ms");
    });
}

#[test]
fn a_connection_without_responses_is_replaced() {
    let connections = Arc::new(AtomicUsize::new(0));
    let script = move |addr, header: RequestHeader, _| match header.api().unwrap() {
        ApiKey::ApiVersions => {
            connections.fetch_add(1, Ordering::Relaxed);
            versions(&header)
        }
        // As if a firewall had forgotten the first connection.
        _ if connections.load(Ordering::Relaxed) == 1 => Reply::Silence,
        _ => metadata(addr, &header, 1),
    };
    with_simulated_broker(Arc::new(script), |client| async move {
        assert!(matches!(client.metadata(None, false).await, Err(ClientError::Timeout { .. })));
        assert_eq!(client.metadata(None, false).await.unwrap().topics.len(), 1);
    });
}

#[test]
fn no_request_is_sent_during_a_throttle_time() {
    let script: Script = Arc::new(|_, header, _| match header.api() {
        Some(ApiKey::ApiVersions) => versions(&header),
        _ => reply(&header, &MetadataResponse { throttle_time_ms: 2000, ..Default::default() }),
    });
    with_simulated_broker(script, async |client| {
        let begun = rt::now();
        for seconds in [0, 2, 4] {
            client.metadata(None, false).await.unwrap();
            assert_eq!(begun.elapsed().as_secs(), seconds);
        }
    });
}
