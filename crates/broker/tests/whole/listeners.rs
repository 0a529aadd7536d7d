//! Brokers with several listeners, and connections that do not authenticate.

use std::net::Ipv4Addr;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Security, Target};
use ailurus_kafka::stats::Handshake;
use ailurus_rt::{self as rt, Conn, Lane};
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_wire::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use ailurus_wire::describe_cluster::DescribeClusterRequest;
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::metadata::MetadataRequest;
use ailurus_wire::{ErrorCode, Request};

use super::produce::record;
use super::trio::on_three;
use super::{Broker, PORT, on_shards_with};

/// The port of the second listener.
const OUTSIDE: u16 = 9192;
const LISTENERS: (&str, &str) = ("listeners", "PLAINTEXT://:9092,OUTSIDE://:9192");
const PLAIN: (&str, &str) = ("listener.security.protocol.map", "OUTSIDE:PLAINTEXT");
const SASL: (&str, &str) = ("listener.security.protocol.map", "OUTSIDE:SASL_PLAINTEXT");

fn client(host: &str, port: u16) -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("{host}:{port}")], ..ClientConfig::default() })
}

async fn call<R: Request>(client: &Client, version: i16, request: &R) -> R::Response {
    client.call_in(Target::Any, version..=version, request).await.unwrap()
}

fn all_topics() -> MetadataRequest {
    MetadataRequest { topics: None, ..Default::default() }
}

/// Creates topic `t`, whose only replica is on `broker`.
async fn create_on(through: &Client, broker: i32) {
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![broker] }],
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    assert_eq!(call(through, 4, &request).await.topics[0].error_code, ErrorCode::None);
    while call(through, 9, &all_topics())
        .await
        .topics
        .iter()
        .all(|it| it.name.as_deref() != Some("t") || it.partitions[0].leader_id != broker)
    {
        rt::sleep(Duration::from_millis(100)).await;
    }
}

#[test]
fn clients_are_told_the_addresses_of_their_listener() {
    on_three(&[LISTENERS, PLAIN], |_| async {
        create_on(&client("b1", PORT), 2).await;
        for port in [PORT, OUTSIDE] {
            let (client, port) = (client("b1", port), i32::from(port));
            let metadata = call(&client, 9, &all_topics()).await;
            assert_eq!(metadata.brokers.iter().map(|node| node.port).collect::<Vec<_>>(), [port; 3]);
            let cluster = call(&client, 0, &DescribeClusterRequest::default()).await;
            assert_eq!(cluster.brokers.iter().map(|node| node.port).collect::<Vec<_>>(), [port; 3]);
            let found = call(&client, 3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await;
            assert_eq!(found.port, port);
            let refused = call(&client, 10, &record(0, 10, -1, 10_000)).await;
            assert_eq!((&*refused.node_endpoints[0].host, refused.node_endpoints[0].port), ("b2", port));
        }
    });
}

#[test]
fn a_broker_without_the_listener_is_left_out() {
    on_three(&[LISTENERS, PLAIN], |trio| async move {
        let (inside, outside) = (client("b1", PORT), client("b1", OUTSIDE));
        trio.kill(3);
        trio.start(3, &[1, 2, 3]);
        let is_listed = async |client| call(client, 9, &all_topics()).await.brokers.iter().any(|it| it.node_id == 3);
        while self::client("b3", PORT).broker_versions().await.is_err() || !is_listed(&inside).await {
            rt::sleep(Duration::from_millis(100)).await;
        }
        create_on(&inside, 3).await;
        for (version, error) in [(5, ErrorCode::LeaderNotAvailable), (6, ErrorCode::ListenerNotFound)] {
            let told = call(&outside, version, &all_topics()).await;
            assert_eq!(told.brokers.iter().map(|node| node.node_id).collect::<Vec<_>>(), [1, 2]);
            assert_ne!(told.controller_id, 3);
            let partition = &told.topics[0].partitions[0];
            assert_eq!((partition.error_code, partition.leader_id), (error, -1));
            assert_eq!(partition.offline_replicas, [3]);
        }
        assert!(call(&outside, 10, &record(0, 10, -1, 10_000)).await.node_endpoints.is_empty());
    });
}

#[test]
fn each_shard_has_a_port_in_each_listener() {
    on_shards_with(2, &[LISTENERS, PLAIN, ("shard.direct", "true")], |_| async {
        let client = client("localhost", OUTSIDE + 1);
        let nodes = call(&client, 9, &all_topics()).await.brokers;
        assert_eq!(nodes.iter().map(|it| (it.node_id, it.port)).collect::<Vec<_>>(), [(1000, 9192), (1001, 9193)]);
        let configuration_keys = Some(vec!["advertised.listeners".into()]);
        let resources =
            vec![DescribeConfigsResource { resource_type: 4, resource_name: "1001".into(), configuration_keys }];
        let described = call(&client, 4, &DescribeConfigsRequest { resources, ..Default::default() }).await;
        let value = described.results[0].configs[0].value.as_deref();
        assert_eq!(value, Some("PLAINTEXT://localhost:9093,OUTSIDE://localhost:9193"));
    });
}

#[test]
fn a_listener_has_its_own_limit_of_connections() {
    on_shards_with(2, &[LISTENERS, PLAIN, ("listener.name.outside.max.connections", "2")], |_| async {
        let connect = async |port| {
            let client = client("localhost", port);
            client.broker_versions().await.ok().map(|_| client)
        };
        let held = [connect(OUTSIDE).await.unwrap(), connect(OUTSIDE).await.unwrap()];
        assert!(connect(OUTSIDE).await.is_none());
        assert!(connect(PORT).await.is_some());
        drop(held);
        rt::sleep(Duration::from_secs(1)).await;
        assert!(connect(OUTSIDE).await.is_some());
    });
}

/// Returns the number of handshakes of the second listener with this outcome.
async fn handshakes(broker: Broker, outcome: Handshake) -> u64 {
    let count = move |shard: &std::rc::Rc<ailurus_kafka::KafkaShard>| shard.stats().handshakes(1, outcome);
    broker.shards.map(Lane::Kafka, count).await.iter().sum()
}

#[test]
fn silent_connections_are_few_take_no_places_and_end() {
    const SETTINGS: &[(&str, &str)] = &[
        LISTENERS,
        SASL,
        ("max.connections", "1"),
        ("max.connections.unauthenticated", "4"),
        ("listener.name.outside.connection.authentication.timeout.ms", "3000"),
    ];
    on_shards_with(1, SETTINGS, |broker| async move {
        let (begun, mut silent) = (rt::now(), Vec::new());
        for _ in 0..10 {
            silent.push(Conn::connect((Ipv4Addr::LOCALHOST, OUTSIDE).into()).await.unwrap().split());
        }
        rt::sleep(Duration::from_secs(1)).await;
        assert_eq!(broker.shards.local().unauthenticated_count(), 4);
        assert_eq!(handshakes(broker, Handshake::Displaced).await, 6);
        assert!(client("localhost", PORT).broker_versions().await.is_ok());
        for (rx, _) in &mut silent {
            assert!(!matches!(rx.read(1).await, Ok(Some(_))));
        }
        assert!((3000..3500).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
        assert_eq!(handshakes(broker, Handshake::TimedOut).await, 4);
        assert_eq!(broker.shards.local().unauthenticated_count(), 0);
    });
}

#[test]
fn the_client_authenticates_again_on_the_same_connection() {
    const SETTINGS: &[(&str, &str)] = &[
        LISTENERS,
        SASL,
        ("sasl.enabled.mechanisms", "PLAIN"),
        (
            "listener.name.outside.plain.sasl.jaas.config",
            r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";"#,
        ),
        ("listener.name.outside.plain.connections.max.reauth.ms", "1000"),
    ];
    on_shards_with(2, SETTINGS, |broker| async move {
        let security =
            Security { login: Some(Login::password(Mechanism::Plain, "ann", "secret")), ..Security::default() };
        let client = Client::new(ClientConfig { security, ..client("localhost", OUTSIDE).config().clone() });
        for pause_ms in [300, 300, 300, 300, 300, 5000, 0] {
            call(&client, 9, &all_topics()).await;
            rt::sleep(Duration::from_millis(pause_ms)).await;
        }
        assert_eq!(handshakes(broker, Handshake::Succeeded).await, 1);
    });
}
