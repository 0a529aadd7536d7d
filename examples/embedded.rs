//! Starts three brokers in this process, and reads a record back while one of them is stopped.
//!
//! `cargo run -p ailurus-broker --example embedded`
//!
//! Any Kafka client can take the place of the project's own, which needs the runtime `ailurus_rt`.

use std::error::Error;

use ailurus_broker::embedded::EmbeddedCluster;
use ailurus_client::admin::TopicSpec;
use ailurus_client::{
    Client, ClientConfig, ClientError, Fetcher, FetcherConfig, Producer, ProducerConfig, ProducerRecord,
};
use ailurus_rt as rt;

const TOPIC: &str = "greetings";

fn main() -> Result<(), Box<dyn Error>> {
    let mut cluster = EmbeddedCluster::start(3)?;
    println!("bootstrap.servers={}", cluster.bootstrap_servers());

    with_client(&cluster, produce)?;
    cluster.stop_broker(1)?;
    println!("read without broker 1: {}", with_client(&cluster, consume)?);
    cluster.start_broker(1)?;

    Ok(cluster.stop()?)
}

async fn produce(client: Client) -> Result<(), ClientError> {
    let topic = TopicSpec { name: TOPIC.into(), partitions: 1, replicas: 3, configs: Vec::new() };
    for (_, created) in client.create_topics(&[topic], false).await? {
        created?;
    }
    let mut producer = Producer::new(client, ProducerConfig::default(), |_| ()).await?;
    producer.send(TOPIC, ProducerRecord { value: Some("hello".into()), ..ProducerRecord::default() }).await?;
    producer.flush().await
}

async fn consume(client: Client) -> Result<String, ClientError> {
    let mut fetcher = Fetcher::new(client, FetcherConfig::default());
    fetcher.seek(TOPIC, 0, 0);
    loop {
        if let Some(record) = fetcher.poll().await?.into_iter().flat_map(|fetched| fetched.records).next() {
            return Ok(String::from_utf8_lossy(&record.value.unwrap_or_default()).into_owned());
        }
    }
}

/// Runs `work` with a new client of the cluster.
fn with_client<T: Send + 'static>(
    cluster: &EmbeddedCluster,
    work: impl AsyncFnOnce(Client) -> Result<T, ClientError> + Send + 'static,
) -> Result<T, Box<dyn Error>> {
    let bootstrap = cluster.bootstrap_servers().split(',').map(str::to_owned).collect();
    let main = move || async move {
        let client = Client::new(ClientConfig { bootstrap, ..ClientConfig::default() });
        work(client).await.map_err(|error| error.to_string())
    };
    Ok(rt::run(rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() }, main)??)
}
