//! Tests of the whole server with a real client, on two simulated machines with a network between
//! them.

use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_client::{
    Client, ClientConfig, ClientError, Fetcher, FetcherConfig, Producer, ProducerConfig, ProducerRecord,
};
use ailurus_rt::sim::{MachineConfig, NetworkFaults, Outcome, World, WorldConfig};
use ailurus_rt::{self as rt};

use super::{Broker, PORT};

/// The name of the broker's machine.
const HOST: &str = "broker";
const RECORDS: i64 = 200;

/// Runs a broker until the machine crashes.
async fn broker() {
    Broker::start_as(HOST, &[], None).await;
    std::future::pending::<()>().await;
}

/// Waits for the first answer of the broker. Until then, a client does not retry by itself, because
/// its address may be wrong.
async fn until_reachable(client: &Client) {
    while let Err(error) = client.metadata(None, false).await {
        assert!(matches!(error, ClientError::Unreachable { .. }), "{error}");
        rt::sleep(Duration::from_millis(100)).await;
    }
}

/// Writes numbered records with an idempotent producer and reads them back.
async fn produce_and_fetch() -> Vec<i64> {
    let config = ClientConfig {
        bootstrap: vec![format!("{HOST}:{PORT}")],
        timeout: Duration::from_secs(300),
        ..ClientConfig::default()
    };
    let client = Client::new(config);
    until_reachable(&client).await;
    let topic = TopicSpec { name: "t".into(), partitions: 1, replicas: 1, configs: vec![] };
    // If the first answer is lost, the topic exists when the request is repeated.
    _ = client.create_topics(&[topic], false).await.unwrap();
    let mut producer = Producer::new(client.clone(), ProducerConfig::default(), |_| ()).await.unwrap();
    for number in 0..RECORDS {
        let value = Some(number.to_be_bytes().to_vec().into());
        producer.send("t", ProducerRecord { value, ..ProducerRecord::default() }).await.unwrap();
        if number % 10 == 9 {
            producer.flush().await.unwrap();
        }
    }
    let mut fetcher = Fetcher::new(client, FetcherConfig::default());
    fetcher.seek("t", 0, 0);
    let mut found = Vec::new();
    while (found.len() as i64) < RECORDS {
        for fetched in fetcher.poll().await.unwrap() {
            let number = |value: &[u8]| i64::from_be_bytes(value.try_into().unwrap());
            found.extend(fetched.records.iter().map(|record| number(record.value.as_ref().unwrap())));
        }
    }
    found
}

#[test]
fn a_client_writes_and_reads_each_record_once() {
    for seed in 0..6 {
        let faults = NetworkFaults { reset_ppm: 20_000, refused_ppm: 50_000, slow_ppm: 5_000, ..Default::default() };
        let network = if seed % 2 == 0 { NetworkFaults::default() } else { faults };
        let mut world = World::new(seed, WorldConfig { network, ..WorldConfig::default() });
        let server = world.add_machine(MachineConfig { name: HOST.into(), ..MachineConfig::default() });
        let client = world.add_machine(MachineConfig { name: "client".into(), ..MachineConfig::default() });
        let serving = world.start(server, broker);
        let run = world.start(client, produce_and_fetch);
        let deadline = world.now() + Duration::from_secs(600);
        assert!(world.run_until(deadline, || !run.is_running()), "seed {seed}: the client is done in time");
        assert_eq!(run.outcome(), Some(Outcome::Finished((0..RECORDS).collect())), "seed {seed}");
        assert!(serving.is_running());
    }
}
