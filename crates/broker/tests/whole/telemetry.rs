//! Settings of groups and subscriptions, and the telemetry of clients.

use ailurus_kafka::telemetry::{OWNER, Report, Scrape, Unreadable};
use ailurus_record::Codec;
use ailurus_wire::ApiKey;
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::get_telemetry_subscriptions::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse};
use ailurus_wire::list_config_resources::ListConfigResourcesRequest;
use ailurus_wire::push_telemetry::PushTelemetryRequest;

use super::*;

const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;
const ENABLED: &[(&str, &str)] =
    &[("telemetry.enable", "true"), ("telemetry.max.bytes", "4096"), ("telemetry.memory.bytes", "1MiB")];

/// Sets values of a resource. An empty value is deleted.
async fn set(broker: Broker, resource_type: i8, name: &str, pairs: &[(&str, &str)]) -> ErrorCode {
    let config = |&(name, value): &(&str, &str)| AlterableConfig {
        name: name.into(),
        config_operation: value.is_empty().into(),
        value: Some(value.into()),
    };
    let configs = pairs.iter().map(config).collect();
    let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
    broker.call(1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await.responses[0].error_code
}

async fn subscribe(broker: Broker, name: &str, pairs: &[(&str, &str)]) {
    assert_eq!(set(broker, CLIENT_METRICS, name, pairs).await, ErrorCode::None);
}

async fn ask(broker: Broker, client_instance_id: u128) -> GetTelemetrySubscriptionsResponse {
    broker.call(0, &GetTelemetrySubscriptionsRequest { client_instance_id }).await
}

fn push_of(told: &GetTelemetrySubscriptionsResponse, codec: Codec, data: &[u8]) -> PushTelemetryRequest {
    PushTelemetryRequest {
        client_instance_id: told.client_instance_id,
        subscription_id: told.subscription_id,
        terminating: false,
        compression_type: codec.id() as i8,
        metrics: codec.compress(data).into(),
    }
}

async fn scrape(broker: Broker) -> Scrape {
    broker.shards.on(OWNER, Lane::Kafka, |owner: &Rc<KafkaShard>| owner.telemetry().scrape(rt::now())).await
}

async fn values(broker: Broker) -> Vec<f64> {
    scrape(broker).await.reports.iter().flat_map(|report| report.series().map(|(_, _, value)| value)).collect()
}

/// Encodes a field that is a text or a message.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![number << 3 | 2], content.len());
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    [&bytes[..], &[length as u8], content].concat()
}

fn attribute(number: u8, key: &str, value: &str) -> Vec<u8> {
    field(number, &[field(1, key.as_bytes()), field(2, &field(1, value.as_bytes()))].concat())
}

fn point(attributes: &[(&str, &str)], value: f64) -> Vec<u8> {
    let attributes = attributes.iter().flat_map(|(key, value)| attribute(7, key, value));
    field(1, &[4 << 3 | 1].into_iter().chain(value.to_le_bytes()).chain(attributes).collect::<Vec<_>>())
}

/// Encodes one metric of the `kind` that is its field number. Metrics can be concatenated.
fn metric(resource: &[u8], name: &str, kind: u8, points: &[u8]) -> Vec<u8> {
    let metric = [field(1, name.as_bytes()), field(kind, points)].concat();
    field(1, &[field(2, &field(2, &metric)), field(1, resource)].concat())
}

fn gauge(name: &str, value: f64) -> Vec<u8> {
    metric(&[], name, 5, &point(&[], value))
}

fn decoded(data: &[u8]) -> Result<Report, Unreadable> {
    ailurus_kafka::testing::decode_metrics(2, "c", data)
}

#[test]
fn the_settings_of_a_group_reach_every_shard() {
    on_shards(2, |broker| async move {
        let timeouts = async || {
            let ask = |cluster: &Rc<ClusterShard>| {
                ["g", "h"].map(|group| cluster.group_config(group).consumer_session_timeout_ms)
            };
            broker.cluster.map(Lane::Kafka, ask).await
        };
        let listed = async || {
            let answer = broker.call(1, &ListConfigResourcesRequest { resource_types: vec![GROUP] }).await;
            answer.config_resources.iter().map(|one| one.resource_name.to_string()).collect::<Vec<_>>()
        };
        for (value, code, timeout) in [
            ("50000", ErrorCode::None, 50_000),
            ("55000", ErrorCode::None, 55_000),
            ("1", ErrorCode::InvalidConfig, 55_000),
            ("", ErrorCode::None, 45_000),
        ] {
            assert_eq!(set(broker, GROUP, "g", &[("consumer.session.timeout.ms", value)]).await, code);
            assert_eq!(timeouts().await, [[timeout, 45_000]; 2]);
            assert_eq!(listed().await == ["g"], !value.is_empty());
        }
    });
}

#[test]
fn a_request_names_a_limited_number_of_groups() {
    on_shards(1, |broker| async move {
        let names = || (0..1001).map(|number: i32| number.to_string().into());
        let expected = [vec![ErrorCode::None; 1000], vec![ErrorCode::InvalidRequest]].concat();

        let resource = |resource_name| DescribeConfigsResource {
            resource_type: GROUP,
            resource_name,
            configuration_keys: Some(vec!["share.isolation.level".into()]),
        };
        let describe = DescribeConfigsRequest { resources: names().map(resource).collect(), ..Default::default() };
        let results = broker.call(4, &describe).await.results;
        assert_eq!(results.iter().map(|result| result.error_code).collect::<Vec<_>>(), expected);

        let resource = |resource_name| AlterConfigsResource { resource_type: GROUP, resource_name, configs: vec![] };
        let alter = IncrementalAlterConfigsRequest { resources: names().map(resource).collect(), ..Default::default() };
        let results = broker.call(1, &alter).await.responses;
        assert_eq!(results.iter().map(|result| result.error_code).collect::<Vec<_>>(), expected);
    });
}

#[test]
fn telemetry_is_advertised_only_if_it_is_enabled() {
    let is_advertised = async |broker: Broker| {
        let apis = broker.call(0, &ApiVersionsRequest::default()).await.api_keys;
        apis.iter().any(|api| api.api_key == ApiKey::PushTelemetry.code())
    };
    on_shards(1, move |broker| async move { assert!(!is_advertised(broker).await) });
    on_shards_with(1, ENABLED, move |broker| async move { assert!(is_advertised(broker).await) });
}

#[test]
fn a_client_follows_the_subscriptions_that_match_it() {
    on_shards_with(2, ENABLED, |broker| async move {
        let idle = ask(broker, 0).await;
        assert!(idle.client_instance_id > 1 && idle.requested_metrics.is_empty());
        assert_eq!((idle.push_interval_ms, scrape(broker).await.instances), (300_000, 0));

        let ours = "client_software_name=ailurus.*,client_source_address=127.0.0.1";
        subscribe(broker, "ours", &[("metrics", "a."), ("interval.ms", "1000"), ("match", ours)]).await;
        subscribe(broker, "theirs", &[("metrics", "*"), ("match", "client_id=another")]).await;
        let told = ask(broker, idle.client_instance_id).await;
        assert_eq!((told.client_instance_id, told.push_interval_ms), (idle.client_instance_id, 1000));
        assert_eq!(told.requested_metrics, ["a."]);
        let push = push_of(&told, Codec::None, &[gauge("a.x", 1.0), gauge("b.unasked", 2.0)].concat());
        assert_eq!(broker.call(0, &push).await.error_code, ErrorCode::None);
        assert_eq!(values(broker).await, [1.0]);

        subscribe(broker, "ours", &[("metrics", "b.")]).await;
        assert_eq!(broker.call(0, &push).await.error_code, ErrorCode::UnknownSubscriptionId);
        assert_eq!(ask(broker, told.client_instance_id).await.requested_metrics, ["b."]);
    });
}

#[test]
fn a_client_is_throttled_and_its_series_expire_with_it() {
    on_shards_with(2, ENABLED, |broker| async move {
        subscribe(broker, "all", &[("metrics", "*"), ("interval.ms", "100000")]).await;
        let told = ask(broker, 0).await;
        let push = async |codec, value, terminating| {
            let request = PushTelemetryRequest { terminating, ..push_of(&told, codec, &gauge("a", value)) };
            broker.call(0, &request).await.error_code
        };
        assert_eq!(ask(broker, told.client_instance_id).await.error_code, ErrorCode::ThrottlingQuotaExceeded);
        for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
            assert_eq!(push(codec, codec.id().into(), false).await, ErrorCode::None);
            assert_eq!(push(codec, 9.0, false).await, ErrorCode::ThrottlingQuotaExceeded);
            rt::sleep(Duration::from_secs(100)).await;
            assert_eq!(values(broker).await, [f64::from(codec.id())]);
        }
        rt::sleep(Duration::from_secs(201)).await;
        assert_eq!(scrape(broker).await.bytes, 0);

        // The broker has forgotten the client, like a broker that the client has never asked.
        assert_eq!(push(Codec::None, 5.0, false).await, ErrorCode::None);
        assert_eq!(push(Codec::None, 6.0, true).await, ErrorCode::None);
        assert_eq!(push(Codec::None, 7.0, true).await, ErrorCode::InvalidRequest);
        assert_eq!(values(broker).await, [6.0]);
        rt::sleep(Duration::from_secs(61)).await;
        assert_eq!(scrape(broker).await.instances, 0);
    });
}

#[test]
fn bad_pushes_get_kafkas_errors() {
    on_shards_with(1, ENABLED, |broker| async move {
        subscribe(broker, "all", &[("metrics", "*")]).await;
        type Make = fn(&GetTelemetrySubscriptionsResponse) -> PushTelemetryRequest;
        let cases: [(Make, ErrorCode); 7] = [
            (
                |told| PushTelemetryRequest { client_instance_id: 0, ..push_of(told, Codec::None, &[]) },
                ErrorCode::InvalidRequest,
            ),
            (
                |told| PushTelemetryRequest { compression_type: -1, ..push_of(told, Codec::None, &[]) },
                ErrorCode::UnsupportedCompressionType,
            ),
            (
                |told| PushTelemetryRequest { compression_type: 1, ..push_of(told, Codec::None, b"not gzip") },
                ErrorCode::InvalidRecord,
            ),
            (|told| push_of(told, Codec::None, &[0x0a, 0x7f]), ErrorCode::InvalidRecord),
            (|told| push_of(told, Codec::None, &[0; 4097]), ErrorCode::TelemetryTooLarge),
            (|told| push_of(told, Codec::Zstd, &vec![0; 1 << 20]), ErrorCode::TelemetryTooLarge),
            (|told| push_of(told, Codec::None, &[]), ErrorCode::None),
        ];
        for (make, code) in cases {
            let told = ask(broker, 0).await;
            assert_eq!(broker.call(0, &make(&told)).await.error_code, code);
            let may_ask = ask(broker, told.client_instance_id).await.error_code == ErrorCode::None;
            assert_eq!(may_ask, code == ErrorCode::UnsupportedCompressionType, "{code:?}");
        }
    });
}

#[test]
fn the_memory_of_all_clients_is_limited() {
    on_shards_with(1, ENABLED, |broker| async move {
        subscribe(broker, "all", &[("metrics", "*")]).await;
        // Each of these small points repeats the long name and the resource.
        let resource: Vec<u8> = ["a", "b", "c"].iter().flat_map(|key| attribute(1, key, &"v".repeat(255))).collect();
        let data = metric(&resource, &"n".repeat(255), 5, &point(&[], 1.0).repeat(250));
        let mut codes = Vec::new();
        for _ in 0..3 {
            codes.push(broker.call(0, &push_of(&ask(broker, 0).await, Codec::None, &data)).await.error_code);
        }
        assert_eq!(codes, [ErrorCode::None, ErrorCode::None, ErrorCode::ThrottlingQuotaExceeded]);
        assert!(scrape(broker).await.bytes <= 1 << 20);
    });
}

#[test]
fn any_names_become_valid_and_distinct_series() {
    let long = "x".repeat(256);
    let hostile =
        [("client.id", "forged"), ("__name__", "up"), ("1", "a"), ("", "b"), ("a-b", "c"), ("a.b", "d"), ("e", "")];
    let integer = field(1, &[&[6 << 3 | 1][..], &(-3_i64).to_le_bytes()].concat());
    let data = [
        metric(&attribute(1, "group_id", "g"), "org.apache.kafka.consumer.poll.total", 7, &integer),
        metric(&[], "a b\n{ä}", 5, &point(&hostile, 1.5)),
        gauge("same.name", 1.0),
        gauge("same-name", 2.0),
        gauge("no.samples", f64::NAN),
        gauge(&long, 1.0),
        metric(&[], "long.label", 5, &point(&[("k", &long)], 1.0)),
        metric(&[], "many.labels", 5, &point(&[("k", "v"); 23], 1.0)),
        metric(&[], "histogram", 9, &[]),
    ];
    let report = decoded(&data.concat()).unwrap();
    let line = |(name, labels, value): (&str, &Vec<(String, String)>, f64)| {
        let labels: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        format!("{name} {} {value}", labels.join(","))
            .replace("client_id=c,client_instance_id=AAAAAAAAAAAAAAAAAAAAAg", "ID")
    };
    let expected = [
        "kafka_client_a_b____ a_b=d,ID,key_=b,key_1=a,key___name__=up 1.5",
        "kafka_client_consumer_poll_total ID,group_id=g -3",
        "kafka_client_same_name ID 2",
    ];
    assert_eq!(report.series().map(line).collect::<Vec<_>>(), expected);
    assert_eq!(report.dropped(), 4);
}

#[test]
fn the_work_and_the_size_of_one_push_are_limited() {
    let report = decoded(&metric(&[], "a", 5, &point(&[], 1.0).repeat(10_000))).unwrap();
    assert!(report.bytes() <= 1 << 20 && report.dropped() > 5000);
    assert_eq!(decoded(&field(1, &[]).repeat(300_000)).unwrap_err(), Unreadable::TooManyFields);
}

#[test]
fn damaged_metrics_never_cause_a_panic() {
    let data = metric(&attribute(1, "r", "s"), "a", 7, &point(&[("k", "v")], 1.0));
    for at in 1..data.len() {
        assert_eq!(decoded(&data[..at]).unwrap_err(), Unreadable::Malformed);
        for byte in 0..=u8::MAX {
            let mut damaged = data.clone();
            damaged[at] = byte;
            assert!(decoded(&damaged).map_or(0, |report| report.series().count()) <= 1);
        }
    }
    let endless = [&[0x0a][..], &[0xff; 20]].concat();
    assert_eq!(decoded(&endless).unwrap_err(), Unreadable::Malformed);
}
