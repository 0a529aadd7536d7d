//! The broker's process on a simulated machine: the same parts as in production, in the same order,
//! without the HTTP server for operators.

use std::cell::{Cell, RefCell};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::node::{self, NodeStartError};
use ailurus_cluster::{ClientLimits, Cluster, ClusterOptions, Peering, ReplicationConfig, Rescue, brokers};
use ailurus_coordinator::Groups;
use ailurus_kafka::listener::registration;
use ailurus_kafka::{BoundListener, ClientListener, Endpoint, KafkaServer};
use ailurus_record::{Batches, Limits, records};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::{Log, StorageConfig};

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
/// Time that connections have to end when the broker stops.
const GOODBYE: Duration = Duration::from_secs(3);

/// The state of a broker's process, as the run sees it.
#[derive(Default)]
pub struct Control {
    /// Set by the run: the process is to shut down in an orderly way.
    pub stop: Cell<bool>,
    /// Set by the process while clients are served.
    pub serving: Cell<Option<Sharded<Cluster>>>,
    /// Set by the run: the process is to add the content of its replicas to this history. The
    /// process clears the value afterwards.
    pub audit: RefCell<Option<History>>,
}

/// The command line of a broker.
#[derive(Clone, Debug)]
pub struct Arguments {
    /// The first address for clients.
    pub addr: SocketAddr,
    /// Whether each shard is a Kafka node of its own.
    pub direct: bool,
    /// The machines of the seeds. `None` if the broker does not listen for other brokers.
    pub seeds: Option<Vec<IpAddr>>,
}

/// Runs a broker until [`Control::stop`] is set.
///
/// # Errors
/// Returns the reason if the broker cannot start.
pub async fn run(arguments: Arguments, control: Rc<Control>) -> Result<(), NodeStartError> {
    let Arguments { addr, direct, seeds } = arguments;
    let shards = if direct { rt::shard_count() } else { 1 };
    let mut sockets = Vec::new();
    for shard in 0..shards {
        let addr = SocketAddr::new(addr.ip(), addr.port() + shard);
        sockets.push(rt::Listener::reserve(addr).await.expect("no other process uses the machine's ports"));
    }
    let endpoint = |addr: SocketAddr| Endpoint { host: addr.ip().to_string(), port: addr.port() };
    let advertised = sockets.iter().map(|socket| endpoint(socket.local_addr())).collect();
    let listeners = vec![BoundListener { listener: ClientListener::plaintext(), sockets, advertised }];
    // The disk may have faults from the first moment.
    while rt::fs::create_dir_all(DATA_DIR.as_ref()).await.is_err() {
        rt::sleep(STOP_INTERVAL).await;
    }
    let mut storage = StorageConfig::tiny(DATA_DIR);
    if seeds.is_some() {
        (storage.housekeeping_interval, storage.clean_interval) = (BACKGROUND_INTERVAL, BACKGROUND_INTERVAL);
        storage.drain_idle = 5 * BACKGROUND_INTERVAL;
    }
    let options = ClusterOptions {
        settings: settings(),
        storage,
        limits: ClientLimits::default(),
        peering: seeds.map(|seeds| peering(addr.ip(), &seeds)),
        endpoints: registration(&listeners, direct),
    };
    let cluster = node::start(options).await?;
    let groups = Groups::start(cluster).await;
    for socket in &listeners[0].sockets {
        socket.listen().expect("the address was reserved");
    }
    let kafka = KafkaServer::start(cluster, groups, listeners, direct).await;
    control.serving.set(Some(cluster));
    while !control.stop.get() {
        rt::sleep(STOP_INTERVAL).await;
        let audit = control.audit.borrow().clone();
        if let Some(history) = audit {
            for (partition, content) in cluster.map_async(Lane::Admin, read_replicas).await.concat() {
                history.replica(partition, cluster.local().node().0, content);
            }
            control.audit.take();
        }
    }
    control.serving.set(None);
    node::hand_over(cluster).await;
    kafka.stop(GOODBYE).await;
    groups.stop().await;
    node::stop(cluster).await;
    Ok(())
}

fn peering(own: IpAddr, seeds: &[IpAddr]) -> Peering {
    let address = |ip: &IpAddr| brokers::Address { host: ip.to_string(), port: CLUSTER_PORT };
    Peering {
        is_closed_if_alone: false,
        listen: SocketAddr::new(own, CLUSTER_PORT),
        advertised: address(&own),
        seeds: seeds.iter().map(address).collect(),
        replication: ReplicationConfig { inspect: Some(monitor::inspect), ..ReplicationConfig::tiny() },
        protection: Default::default(),
        invitation_wait: Duration::ZERO,
        rescue: Rescue::No,
    }
}

/// Returns the content of all replicas of this shard.
async fn read_replicas(cluster: Rc<Cluster>) -> Vec<(TopicPartition, Content)> {
    let mut contents = Vec::new();
    for partition in cluster.partitions() {
        let name = cluster.state().topic_by_id(partition.id().topic).map(|topic| topic.name.to_string());
        let content = read_log(partition.replica().log()).await;
        contents.extend(name.map(|name| ((name, partition.id().partition.0), content)));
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

/// Returns settings for a small broker whose groups rebalance quickly.
fn settings() -> Arc<BrokerSettings> {
    let mut settings = BrokerSettings::default();
    for (name, value) in [
        ("group.initial.rebalance.delay.ms", "100"),
        ("group.consumer.min.session.timeout.ms", "6000"),
        ("group.consumer.session.timeout.ms", "6000"),
        ("group.consumer.min.heartbeat.interval.ms", "1000"),
        ("group.consumer.heartbeat.interval.ms", "1000"),
        ("offsets.topic.num.partitions", "3"),
        ("transaction.state.log.num.partitions", "2"),
    ] {
        settings.set(Layer::Flags, name, value).expect("a valid setting");
    }
    Arc::new(settings)
}
