//! A broker on the simulated machine. It receives request frames as a connection would deliver
//! them.

use std::time::Duration;

use ailurus_broker::BrokerOptions;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_kafka::{KafkaShard, in_process};
use ailurus_model::PartitionId;
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::StorageConfig;
use ailurus_wire::{Request, decode_response, encode_request};
use bytes::Bytes;

use crate::SEED;

/// Runs `main` on a machine with this number of shards. Its memory and the number of calls between
/// shards are those of production.
pub(crate) fn on_machine<F: Future<Output = u64> + 'static>(shards: u16, main: impl FnOnce() -> F + 'static) -> u64 {
    let production = rt::RuntimeConfig::default();
    let config = SimConfig {
        shards,
        lane_credits: production.lane_credits,
        memory: production.memory,
        steps_max: u64::MAX,
        ..SimConfig::default()
    };
    Sim::new(SEED, config).run(main).finished()
}

/// Returns production's storage configuration without periodic background work. Nothing is drained
/// and no journal file becomes full within 16 MiB per shard and an hour of virtual time, which no
/// case exceeds.
pub(crate) fn storage() -> StorageConfig {
    const FILE_BYTES: u64 = 16 << 20;
    let hour = Duration::from_secs(3600);
    StorageConfig {
        journal_file_bytes: FILE_BYTES,
        journal_first_file_bytes: FILE_BYTES,
        drain_bytes: 2 * FILE_BYTES,
        drain_idle: hour,
        housekeeping_interval: hour,
        clean_interval: hour,
        ..StorageConfig::new("/data")
    }
}

/// Waits long enough for the background work of a start to finish.
pub(crate) async fn until_idle() {
    rt::sleep(Duration::from_secs(60)).await;
}

/// Returns an uncompressed batch of 16 records of 1 KiB with keys.
pub(crate) fn batch() -> Bytes {
    let mut batch = BatchBuilder::new();
    for number in 0..16u8 {
        batch.push(rt::unix_ms(), Some(&[number; 8]), Some(&[number; 1016]), &[]);
    }
    batch.build()
}

/// A broker whose requests bypass its sockets. They are made on shard 0.
#[derive(Clone, Copy)]
pub(crate) struct Broker {
    cluster: Sharded<ClusterShard>,
    shards: Sharded<KafkaShard>,
}

impl Broker {
    pub(crate) async fn start() -> Broker {
        let mut settings = BrokerSettings::default();
        for (name, value) in [("log.dirs", "/data"), ("advertised.listeners", "PLAINTEXT://localhost:9092")] {
            settings.set(Layer::Flags, name, value).expect("a valid setting");
        }
        let options = BrokerOptions::simulated(settings, |options| {
            (options.storage, options.limits, options.peering) = (storage(), Default::default(), None);
        });
        let broker = ailurus_broker::Broker::start(options).await.expect("the directory is empty");
        let handles = Broker { cluster: broker.cluster(), shards: broker.kafka().shards() };
        rt::spawn(rt::TaskClass::Admin, async move {
            let _serves_until_the_machine_ends = broker;
            std::future::pending::<()>().await;
        })
        .detach();
        handles
    }

    /// Creates topics and waits until every partition has a leader.
    pub(crate) async fn create(self, names: &[String], partitions: i32) {
        let topic = |name: &String| NewTopic {
            name: name.as_str().into(),
            partitions: Some(partitions),
            ..NewTopic::default()
        };
        let local = self.cluster.local();
        let reply = local.submit(Command::CreateTopics(names.iter().map(topic).collect())).await.expect("it is taken");
        assert!(matches!(&reply, Reply::Topics(results) if results.iter().all(Result::is_ok)), "{reply:?}");
        for name in names {
            assert!(local.until_led(name, Duration::from_secs(60)).await, "{name} has no leaders");
        }
    }

    /// Returns the response frame, in parts.
    pub(crate) async fn answer(self, frame: Bytes) -> Vec<Bytes> {
        in_process::answer(self.shards.local(), frame).await.expect("there is an answer")
    }

    /// Sends a request and returns the decoded response.
    pub(crate) async fn call<R: Request>(self, version: i16, request: &R) -> R::Response {
        decoded::<R>(version, self.answer(frame(version, request)).await)
    }

    /// Returns the high watermark of a partition.
    pub(crate) async fn high_watermark(self, topic: &str, partition: i32) -> i64 {
        let local = self.cluster.local();
        let target = local.state().topic(topic).expect("it was made").partition(PartitionId(partition));
        let owner = local.shard_of(target).expect("it is led");
        let ask =
            move |owner: &std::rc::Rc<ClusterShard>| owner.partition(target).expect("it owns it").high_watermark();
        self.cluster.on(owner, Lane::Kafka, ask).await.expect("it leads").0
    }
}

/// Returns a request frame as a connection would have read it.
pub(crate) fn frame<R: Request>(version: i16, request: &R) -> Bytes {
    encode_request(1, Some(&"micro".into()), version, request).expect("it can be encoded").concat().into()
}

/// Decodes a response frame.
pub(crate) fn decoded<R: Request>(version: i16, parts: Vec<Bytes>) -> R::Response {
    let mut frame = Bytes::from(parts.concat()).slice(4..);
    decode_response(&mut frame, version).expect("the broker's answers can be decoded").1
}
