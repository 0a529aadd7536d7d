//! Tests that send requests to a whole broker on a simulated machine. As in production, clients
//! send them over connections to the server. Time is virtual.

#![allow(clippy::unwrap_used, reason = "tests")]

mod acks;
mod acls;
mod admin;
mod answers;
mod audit;
mod balance;
mod brokers;
mod caching;
mod clients;
mod cluster;
mod compression;
mod connection_moves;
#[cfg(feature = "console")]
mod console;
mod dead_letters;
mod delegation;
mod denials;
mod denials_in_groups;
mod empty_batches;
mod failures;
mod features;
mod fetch;
mod groups;
mod harness;
mod health;
mod issuer;
mod kerberos;
mod lasting;
mod levels;
mod limits;
mod listeners;
mod memory;
mod mirror;
mod nodes;
mod partitions;
mod pipelining;
mod produce;
mod producer_ids;
mod quotas;
mod reassignments;
mod registry;
mod releases;
mod replica_reads;
mod rights;
mod sasl;
mod services;
mod share;
mod share_failover;
mod share_member;
mod slow;
mod sockets;
mod streams;
mod tables;
mod telemetry;
mod tiering;
mod topic_rules;
mod transactions;
mod trio;
mod user;
mod watchlists;

use std::rc::Rc;
use std::time::Duration;

use ailurus_broker::{BrokerOptions, StartError};
use ailurus_client::ClientError;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::{ClusterShard, Peering};
use ailurus_kafka::{KafkaParts, KafkaShard};
use ailurus_model::{FormatLevel, PartitionId, TopicIdPartition};
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, Endpoint, Layer};
use ailurus_storage::StorageConfig;
use ailurus_tiering::{ObjectSizes, TieringOptions};
use ailurus_wire::ErrorCode;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use self::clients::Clients;

/// The data directory on the simulated disk.
const DATA_DIR: &str = "/data";
/// The port of the broker, or of its first shard in shard-direct mode.
const PORT: u16 = 9092;

/// Runs `test` on a machine with `shards` shards, with a few seeds.
fn on_shards<F: Future<Output = ()>>(shards: u16, test: impl Fn(Broker) -> F + Copy + 'static) {
    on_machine(SimConfig { shards, ..SimConfig::default() }, test);
}

/// Runs `test` on a machine with this configuration, with a few seeds.
fn on_machine<F: Future<Output = ()>>(config: SimConfig, test: impl Fn(Broker) -> F + Copy + 'static) {
    for_seeds(config, &[], test);
}

/// Runs `test` on a machine with `shards` shards and with settings of the broker, with a few seeds.
fn on_shards_with<F: Future<Output = ()>>(
    shards: u16,
    settings: &'static [(&str, &str)],
    test: impl Fn(Broker) -> F + Copy + 'static,
) {
    for_seeds(SimConfig { shards, ..SimConfig::default() }, settings, test);
}

fn for_seeds<F: Future<Output = ()>>(
    config: SimConfig,
    settings: &'static [(&str, &str)],
    test: impl Fn(Broker) -> F + Copy + 'static,
) {
    for seed in 0..5 {
        let mut sim = Sim::new(seed, config.clone());
        sim.run(move || async move { test(Broker::start(settings).await).await }).finished();
    }
}

/// Returns the options of a broker that advertises `host`, and has tiny limits of storage.
fn options(host: &str, settings: &[(&str, &str)], peering: Option<Peering>, level_max: FormatLevel) -> BrokerOptions {
    let mut layers = BrokerSettings::default();
    for (name, value) in settings {
        layers.set(Layer::Flags, name, value).unwrap();
    }
    let advertised = |listener: Endpoint| Endpoint { host: host.into(), ..listener }.to_string();
    let advertised: Vec<String> = layers.config().listeners.into_iter().map(advertised).collect();
    layers.set(Layer::Profile, "advertised.listeners", &advertised.join(",")).unwrap();
    layers.set(Layer::Profile, "log.dirs", DATA_DIR).unwrap();
    tables::simulate(BrokerOptions::simulated(layers, move |options| {
        options.storage = StorageConfig::tiny(DATA_DIR);
        options.limits = Default::default();
        let tiering =
            TieringOptions { store: rt::ObjectStore::simulated(), sizes: ObjectSizes::tiny(), cache_bytes: 256 << 10 };
        options.tiering = options.settings.get("remote.storage.url").map(|_| ailurus_tiering::opener(tiering));
        options.peering = peering.clone();
        options.release.levels = FormatLevel::FIRST..=level_max;
    }))
}

/// A broker with its clients.
#[derive(Clone, Copy)]
struct Broker {
    cluster: Sharded<ClusterShard>,
    parts: KafkaParts,
    shards: Sharded<KafkaShard>,
    clients: Sharded<Clients>,
}

impl Broker {
    /// Starts a broker for clients on the same machine.
    async fn start(settings: &[(&str, &str)]) -> Broker {
        Broker::start_as("localhost", settings, None).await
    }

    /// Starts a broker that advertises this host name to its clients.
    async fn start_as(host: &str, settings: &[(&str, &str)], peering: Option<Peering>) -> Broker {
        Broker::try_start(host, settings, peering, FormatLevel::NEWEST).await.unwrap()
    }

    /// Starts a broker whose release supports the format levels up to `level_max`.
    async fn try_start(
        host: &str,
        settings: &[(&str, &str)],
        peering: Option<Peering>,
        level_max: FormatLevel,
    ) -> Result<Broker, StartError> {
        let broker = ailurus_broker::Broker::start(issuer::attach(options(host, settings, peering, level_max))).await?;
        let (cluster, parts, shards) = (broker.cluster(), broker.parts(), broker.kafka().shards());
        rt::spawn(rt::TaskClass::Admin, async move {
            let _serves_until_the_machine_ends = broker;
            std::future::pending::<()>().await;
        })
        .detach();
        Ok(Broker { cluster, parts, shards, clients: Sharded::start(|_| Clients::default()).await })
    }

    /// Creates a topic with these settings. Every partition has a leader when this returns.
    async fn create(self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let configs = configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let topic = NewTopic { name: name.into(), partitions: Some(partitions), configs, ..NewTopic::default() };
        let local = self.cluster.local();
        let reply = local.submit(Command::CreateTopics(vec![topic])).await.unwrap();
        assert!(matches!(&reply, Reply::Topics(results) if results[0].is_ok()), "{reply:?}");
        assert!(local.until_led(name, Duration::from_secs(60)).await);
    }

    /// Changes one setting of a topic.
    async fn alter(self, topic: &str, name: &str, value: &str) {
        let config = AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() };
        let resource = AlterConfigsResource { resource_type: 2, resource_name: topic.into(), configs: vec![config] };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        assert_eq!(self.call(1, &request).await.responses[0].error_code, ErrorCode::None);
    }

    /// Sends a request and returns the response.
    async fn call<R: ailurus_wire::Request>(self, version: i16, request: &R) -> R::Response {
        self.try_call(version, request).await.unwrap()
    }

    /// Sends a request. Returns the response, or an error if the broker closes the connection.
    async fn try_call<R: ailurus_wire::Request>(self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        self.clients.local().call(version, request).await
    }

    /// Appends records with acks=all. Each is given as (key, value).
    async fn produce(self, topic: &str, index: i32, records: &[(Option<&[u8]>, &[u8])]) {
        let mut batch = BatchBuilder::new();
        for (key, value) in records {
            batch.push(rt::unix_ms(), *key, Some(value), &[]);
        }
        let partition_data = vec![PartitionProduceData { index, records: Some(batch.build()) }];
        let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
        let response = self.call(9, &request).await;
        assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::None);
    }

    /// Returns this shard's part of tiered storage.
    fn tiering(self) -> Rc<ailurus_tiering::TieringShard> {
        self.shards.local().services().find::<ailurus_tiering::TieredStorage>().unwrap().local()
    }

    fn target(self, topic: &str, partition: i32) -> TopicIdPartition {
        self.cluster.local().state().topic(topic).unwrap().partition(PartitionId(partition))
    }

    /// Calls `ask` with the partition, on the shard that owns it. `ask` cannot wait.
    async fn at_owner<R: Send + 'static>(
        self,
        topic: &str,
        partition: i32,
        ask: impl FnOnce(&ailurus_partition::Partition) -> R + Send + 'static,
    ) -> R {
        let target = self.target(topic, partition);
        let owner = self.cluster.local().shard_of(target).unwrap();
        let ask = move |owner: &Rc<ClusterShard>| ask(&owner.partition(target).unwrap());
        self.cluster.on(owner, Lane::Kafka, ask).await
    }
}
