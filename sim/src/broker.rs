//! The broker's process on a simulated machine: the [`Broker`] of production, with tiny limits and
//! without the HTTP server for operators.

use std::cell::RefCell;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use ailurus_broker::{Broker, BrokerOptions, ServiceRow, StartError};
use ailurus_cluster::{ClientLimits, ClusterShard, ReplicationConfig, Rescue, node};
use ailurus_model::FormatLevel;
use ailurus_record::{Batches, Limits, records};
use ailurus_rt::{self as rt, Lane, ObjectStore, Sharded};
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::{Log, StorageConfig};
use ailurus_tiering::{ObjectSizes, TieringOptions};
use sim_server::{ServerControl, SimServer};

use crate::history::{Content, History, RecordId, TopicPartition};
use crate::monitor;

/// The data directory on the simulated disk.
const DATA_DIR: &str = "/data";
/// The port for other brokers.
const CLUSTER_PORT: u16 = 9192;
/// Interval of the storage's background work in a cluster, whose many shards would otherwise take
/// most steps of a run.
const BACKGROUND_INTERVAL: Duration = Duration::from_millis(200);
/// Interval at which a broker looks whether it is to stop.
const STOP_INTERVAL: Duration = Duration::from_millis(20);

/// The settings of a broker with an object store.
const STORE_SETTINGS: [(&str, &str); 4] = [
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "600"),
    ("remote.storage.sweep.interval.ms", "300"),
    ("log.retention.check.interval.ms", "500"),
];

/// A broker's process. It offers its cluster service while it serves clients.
pub type BrokerProcess = SimServer<Sharded<ClusterShard>, Result<(), StartError>>;

/// Set by the run: the process is to add the content of its replicas to this history. The process
/// clears the value afterwards.
pub type AuditRequest = Rc<RefCell<Option<History>>>;

/// The command line of a broker.
#[derive(Clone, Debug)]
pub struct Arguments {
    /// The first address for clients.
    pub addr: SocketAddr,
    /// Whether each shard is a Kafka node of its own.
    pub direct: bool,
    /// The machines of the seeds. `None` if the broker runs alone.
    pub seeds: Option<Vec<IpAddr>>,
    /// The highest format level of the program.
    pub level_max: FormatLevel,
    /// Whether the broker has an object store.
    pub has_store: bool,
    /// Whether a [`monitor::Monitor`] watches the machine.
    pub is_monitored: bool,
    /// The service for Iceberg tables. Other runs lack it, so that it changes none of their seeds.
    pub tables: Option<TablesService>,
}

/// The service for Iceberg tables, with simulated effects.
#[derive(Clone, Debug)]
pub struct TablesService {
    /// The settings that switch the service on.
    pub settings: Vec<(&'static str, &'static str)>,
    /// Returns the row of the service.
    pub row: fn() -> ServiceRow,
}

/// Runs a broker until it is told to stop.
///
/// # Errors
/// Returns the reason if the broker cannot start.
pub async fn run(
    arguments: Arguments,
    audit: AuditRequest,
    control: Rc<ServerControl<Sharded<ClusterShard>>>,
) -> Result<(), StartError> {
    let broker = Broker::start(options(&arguments)).await?;
    let cluster = broker.cluster();
    control.offer(cluster);
    while !control.must_stop() {
        rt::sleep(STOP_INTERVAL).await;
        let requested = audit.borrow().clone();
        if let Some(history) = requested {
            for (partition, content, local_start) in cluster.map_async(Lane::Admin, read_replicas).await.concat() {
                history.replica(partition, cluster.local().node().0, content, local_start);
            }
            audit.take();
        }
    }
    control.withdraw();
    broker.stop().await;
    Ok(())
}

/// Makes the broker the only member of all its logs, as `ailurus start --rescue` does.
///
/// # Errors
/// Returns the reason if the broker cannot start.
pub async fn rescue(arguments: Arguments) -> Result<(), StartError> {
    let prepared = ailurus_broker::prepare(&options(&arguments), Rescue::Perform).await?;
    node::stop(node::start(prepared.cluster_options).await?).await;
    Ok(())
}

/// Returns the content of all replicas of this shard, and the local starts of the tiered ones.
async fn read_replicas(cluster: Rc<ClusterShard>) -> Vec<(TopicPartition, Content, Option<i64>)> {
    let mut contents = Vec::new();
    for partition in cluster.partitions() {
        let name = cluster.state().topic_by_id(partition.id().topic).map(|topic| topic.name.to_string());
        let mut content = read_log(partition.replica().log()).await;
        let local_start = partition.remote().offsets().map(|_| content.start);
        content.start = content.start.min(partition.log_start().0);
        contents.extend(name.map(|name| ((name, partition.id().partition.0), content, local_start)));
    }
    contents
}

/// Reads a log up to its end or to the first error. The checks notice records that are missing.
async fn read_log(log: &Rc<Log>) -> Content {
    let (mut next, end, mut found) = (log.log_start().offset, log.end_offset(), Vec::new());
    while next < end {
        let from = next;
        for batch in log.reader().read(from, end, 1 << 20, true).await.into_iter().flat_map(|read| read.batches) {
            let is_marker = Batches::new(&batch).flatten().any(|(header, _)| header.is_control());
            for record in records(&batch, &Limits::STORED).expect("a stored batch is valid").filter(|_| !is_marker) {
                let record = record.expect("a stored record is valid");
                found.push((record.offset.0, record.value.as_deref().and_then(RecordId::from_value)));
            }
            next = Batches::new(&batch).flatten().fold(next, |_, (header, _)| header.next_offset());
        }
        next = next.max(log.log_start().offset);
        if next == from {
            break;
        }
    }
    Content { start: log.log_start().offset.0, end: end.0, records: found }
}

/// Returns the options of a broker with tiny limits, whose replicas the monitor inspects.
fn options(arguments: &Arguments) -> BrokerOptions {
    let (is_member, level_max) = (arguments.seeds.is_some(), arguments.level_max);
    let inspect = arguments.is_monitored.then_some(monitor::inspect as _);
    let tiering =
        TieringOptions { store: ObjectStore::simulated(), sizes: ObjectSizes::tiny(), cache_bytes: 256 << 10 };
    let tiering = arguments.has_store.then(|| ailurus_tiering::opener(tiering));
    let mut options = BrokerOptions::simulated(settings(arguments), move |options| {
        options.tiering = tiering.clone();
        options.storage = StorageConfig::tiny(DATA_DIR);
        options.release.levels = FormatLevel::FIRST..=level_max;
        options.limits = ClientLimits::default();
        if let Some(peering) = options.peering.as_mut().filter(|_| is_member) {
            peering.replication = ReplicationConfig { inspect, ..ReplicationConfig::tiny() };
            peering.invitation_wait = Duration::ZERO;
            let storage = &mut options.storage;
            (storage.housekeeping_interval, storage.clean_interval) = (BACKGROUND_INTERVAL, BACKGROUND_INTERVAL);
            storage.drain_idle = 5 * BACKGROUND_INTERVAL;
        }
    });
    options.services.retain(|row| row.name != "iceberg");
    options.services.extend(arguments.tables.as_ref().map(|tables| (tables.row)()));
    options
}

/// Returns settings for a small broker whose groups rebalance quickly.
fn settings(Arguments { addr, direct, seeds, has_store, tables, .. }: &Arguments) -> BrokerSettings {
    let mut settings = BrokerSettings::default();
    let mut set = |name: &str, value: &str| settings.set(Layer::Flags, name, value).expect("a valid setting");
    set("log.dirs", DATA_DIR);
    set("listeners", &format!("PLAINTEXT://{addr}"));
    set("shard.direct", &direct.to_string());
    if let Some(seeds) = seeds {
        let cluster_addr = |ip: &IpAddr| SocketAddr::new(*ip, CLUSTER_PORT).to_string();
        set("cluster.listener", &cluster_addr(&addr.ip()));
        set("cluster.seeds", &seeds.iter().map(cluster_addr).collect::<Vec<_>>().join(","));
    }
    STORE_SETTINGS.iter().filter(|_| *has_store).for_each(|(name, value)| set(name, value));
    tables.iter().flat_map(|tables| &tables.settings).for_each(|(name, value)| set(name, value));
    // A delay hides some deletions that come too early, so a broker that runs alone has none.
    set("log.remote.delete.delay.ms", if seeds.is_some() { "1000" } else { "0" });
    set("group.initial.rebalance.delay.ms", "100");
    set("group.consumer.min.session.timeout.ms", "6000");
    set("group.consumer.session.timeout.ms", "6000");
    set("group.consumer.min.heartbeat.interval.ms", "1000");
    set("group.consumer.heartbeat.interval.ms", "1000");
    set("group.share.min.session.timeout.ms", "3000");
    set("group.share.min.heartbeat.interval.ms", "500");
    set("group.share.min.record.lock.duration.ms", "1000");
    set("group.streams.min.session.timeout.ms", "3000");
    set("group.streams.min.heartbeat.interval.ms", "500");
    set("offsets.topic.num.partitions", "3");
    // A simulated broker opens no HTTP port. Clients reach its registry through Kafka requests.
    set("registry.listener", "127.0.0.1:8081");
    set("transaction.state.log.num.partitions", "2");
    settings
}
