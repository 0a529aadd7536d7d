//! Brokers with a further service, and brokers that lack one.

mod example;

use std::sync::Arc;

use ailurus_broker::ServiceRow;
use ailurus_service::Service;
use ailurus_service::metric::Number;

use self::example::EmptyPartitions;
use super::*;

const STORE: (&str, &str) = ("remote.storage.url", "file:///simulated");
const LAKE: (&str, &str) = ("iceberg.storage.url", "s3://sim/tables");
const REQUIRES_SCHEMAS: (&str, &str) = ("confluent.value.schema.validation", "true");

fn client() -> ailurus_client::Client {
    registry::client_of("localhost")
}

fn machine() -> Sim {
    Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() })
}

/// Runs one process on the machine, whose disk stays for the next one.
fn run(machine: &mut Sim, process: impl AsyncFn() + Copy + 'static) {
    machine.run(async move || process().await).finished();
    machine.crash();
}

fn with_all(settings: &[(&str, &str)]) -> BrokerOptions {
    options("localhost", settings, None, FormatLevel::NEWEST)
}

fn without(service: &str, settings: &[(&str, &str)]) -> BrokerOptions {
    let mut options = with_all(settings);
    options.services.retain(|row| row.name != service);
    options
}

/// Starts a broker, and returns it with the handle for requests.
pub(super) async fn start(options: BrokerOptions) -> (ailurus_broker::Broker, Broker) {
    let running = ailurus_broker::Broker::start(options).await.unwrap();
    let (cluster, parts, shards) = (running.cluster(), running.parts(), running.kafka().shards());
    (running, Broker { cluster, parts, shards, clients: Sharded::start(|_| Clients::default()).await })
}

async fn refusal(options: BrokerOptions) -> String {
    ailurus_broker::Broker::start(options).await.err().expect("the broker must not start").message().to_owned()
}

#[test]
fn one_row_adds_a_service() {
    run(&mut machine(), async || {
        let mut options = with_all(&[]);
        options.services.push(ServiceRow::new("empty-partitions", EmptyPartitions::start));
        let (running, broker) = start(options).await;
        broker.create("t", 3, &[]).await;
        broker.produce("t", 0, &[(None, b"value")]).await;
        rt::sleep(Duration::from_secs(1)).await;

        let findings = client().describe_health(None).await.unwrap().unwrap().findings;
        let found = findings.iter().find(|finding| &*finding.what == "partitions are empty");
        assert_eq!(found.map(|finding| finding.partition_count), Some(2), "{findings:?}");
        let service = *broker.shards.local().services().find::<EmptyPartitions>().unwrap();
        assert_eq!(service.metrics().await[0].samples[0].number, Number::Level(2.0));
        running.stop().await;
    });
}

#[test]
fn the_status_of_an_upgrade_names_the_gains_of_the_services() {
    let machine = &mut machine();
    run(machine, async || start(options("localhost", &[], None, FormatLevel::FIRST)).await.0.stop().await);
    run(machine, async || {
        let _running = start(with_all(&[])).await;
        let gains = client().describe_upgrade().await.unwrap().unwrap().gains;
        for words in ["busy partitions", "object store", "schema registry", "mirrors"] {
            assert!(gains.iter().any(|gain| gain.contains(words)), "{words}: {gains:?}");
        }
    });
}

#[test]
fn the_settings_of_a_missing_service_are_refused() {
    run(&mut machine(), async || {
        let (registry, mirror) = (("registry.listener", "localhost:8081"), ("mirror.fetch.bytes", "4096"));
        for (service, setting) in [("tiering", STORE), ("registry", registry), ("mirror", mirror), ("iceberg", LAKE)] {
            let message = refusal(without(service, &[setting])).await;
            assert!(message.starts_with(setting.0) && message.contains(&format!("`{service}`")), "{message}");
        }
    });
}

#[test]
fn the_kerberos_settings_of_missing_mirrors_are_refused() {
    run(&mut machine(), async || {
        for name in ["mirror.kerberos.allowed.files", "mirror.kerberos.allowed.hosts"] {
            let message = refusal(without("mirror", &[(name, "example")])).await;
            assert!(message.starts_with(name) && message.contains("`mirror`"), "{message}");
        }
    });
}

#[test]
fn the_data_of_a_missing_service_is_refused() {
    let machine = &mut machine();
    run(machine, async || {
        let (running, broker) = start(with_all(&[STORE])).await;
        broker.create("tiered", 1, &[("remote.storage.enable", "true")]).await;
        broker.create("checked", 1, &[REQUIRES_SCHEMAS]).await;
        running.stop().await;
    });
    // Otherwise no broker would be left to delete the topic that requires schemas.
    run(machine, async || start(without("registry", &[STORE])).await.0.stop().await);
    run(machine, async || {
        let (running, _) = start(with_all(&[STORE, ("registry.listener", "localhost:8081")])).await;
        registry::register(&client(), "s", &registry::record("a")).await;
        running.stop().await;
    });
    for (service, data) in [("tiering", "tiered topics"), ("registry", "schemas")] {
        run(machine, async move || {
            let message = refusal(without(service, &[])).await;
            assert!(message.starts_with(&format!("the cluster has {data}")), "{message}");
        });
    }
    run(machine, async || start(without("mirror", &[STORE])).await.0.stop().await);
}

#[test]
fn a_topic_with_a_table_needs_the_service() {
    let machine = &mut machine();
    run(machine, async || {
        let (running, broker) = start(with_all(&[LAKE])).await;
        broker.create("t", 1, &[("iceberg.mode", "raw")]).await;
        running.stop().await;
    });
    run(machine, async || assert!(refusal(without("iceberg", &[])).await.contains("has topics with tables")));
}

#[test]
fn a_broker_without_tiering_deletes_no_record_of_a_tiered_topic() {
    run(&mut machine(), async || {
        // The controller accepts tiered topics, as that of another broker with a store would.
        let mut options = without("tiering", &[]);
        let (adjust, settings) = (options.adjust.clone(), with_all(&[STORE]).settings);
        options.adjust = Arc::new(move |cluster| {
            adjust(cluster);
            cluster.settings = settings.clone();
        });
        let (_running, broker) = start(options).await;
        // While uploads are paused, retention does not wait for them.
        for (topic, is_tiered) in [("tiered", "true"), ("local", "false")] {
            let configs =
                [("remote.storage.enable", is_tiered), ("remote.log.copy.disable", "true"), ("retention.ms", "1000")];
            broker.create(topic, 1, &configs).await;
            broker.produce(topic, 0, &[(None, b"value")]).await;
        }
        rt::sleep(Duration::from_secs(700)).await;
        let local_start = async |topic| broker.at_owner(topic, 0, |it| it.local_start().0).await;
        assert_eq!((local_start("tiered").await, local_start("local").await), (0, 1));
    });
}

#[test]
fn a_running_broker_refuses_the_work_of_a_missing_service() {
    run(&mut machine(), async || {
        let mut options = without("registry", &[]);
        options.services.retain(|row| row.name != "mirror");
        let (_running, broker) = start(options).await;
        let refusal = client().describe_mirrors(None, false).await.unwrap_err();
        assert!(matches!(refusal, ClientError::Lost { .. }), "{refusal:?}");

        broker.create("t", 1, &[REQUIRES_SCHEMAS]).await;
        let mut batch = BatchBuilder::new();
        batch.push(rt::unix_ms(), None, Some(&b"unchecked"[..]), &[]);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
        let response = broker.call(9, &request).await;
        let answer = &response.responses[0].partition_responses[0];
        assert_eq!(answer.error_code, ErrorCode::InvalidRecord);
        assert!(answer.error_message.as_deref().unwrap().contains("without the schema registry"), "{answer:?}");
    });
}
