//! The broker's process on a simulated machine: the same parts as in production, in the same order,
//! without the HTTP server for operators.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::node::{self, StartError};
use ailurus_cluster::{ClientLimits, ClusterOptions, brokers};
use ailurus_coordinator::Groups;
use ailurus_kafka::{Endpoint, KafkaServer, Nodes};
use ailurus_rt as rt;
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::StorageConfig;

/// The data directory on the simulated disk.
const DATA_DIR: &str = "/data";
/// Interval at which a broker looks whether it is to stop.
const STOP_INTERVAL: Duration = Duration::from_millis(20);
/// Time that connections have to end when the broker stops.
const GOODBYE: Duration = Duration::from_secs(3);

/// The state of a broker's process, as the run sees it.
#[derive(Debug, Default)]
pub struct Control {
    /// Set by the run: the process is to shut down in an orderly way.
    pub stop: Cell<bool>,
    /// Set by the process: clients are served.
    pub serving: Cell<bool>,
}

/// Runs a broker until [`Control::stop`] is set.
///
/// # Errors
/// Returns the reason if the broker cannot start.
pub async fn run(addr: SocketAddr, direct: bool, control: Rc<Control>) -> Result<(), StartError> {
    let shards = if direct { rt::shard_count() } else { 1 };
    let mut listeners = Vec::new();
    for shard in 0..shards {
        let addr = SocketAddr::new(addr.ip(), addr.port() + shard);
        listeners.push(rt::Listener::reserve(addr).await.expect("no other process uses the machine's ports"));
    }
    let endpoint = |addr: SocketAddr| Endpoint { host: addr.ip().to_string(), port: addr.port() };
    let endpoints: Vec<Endpoint> = listeners.iter().map(|listener| endpoint(listener.local_addr())).collect();
    let registered = |(shard, Endpoint { host, port }): (u16, &Endpoint)| brokers::Endpoint {
        listener: if direct { brokers::Listener::Shard(shard) } else { brokers::Listener::Broker },
        host: host.clone(),
        port: *port,
    };
    rt::fs::create_dir_all(DATA_DIR.as_ref()).await.expect("the disk takes names");
    let options = ClusterOptions {
        settings: settings(),
        storage: StorageConfig::tiny(DATA_DIR),
        limits: ClientLimits::default(),
        peering: None,
        endpoints: (0..).zip(&endpoints).map(registered).collect(),
    };
    let cluster = node::start(options).await?;
    let broker = cluster.local().node();
    let nodes = match direct {
        true => Nodes::per_shard(broker, endpoints),
        false => Nodes::one(broker, endpoints.into_iter().next().expect("there is a listener")),
    };
    let groups = Groups::start(cluster).await;
    for listener in &listeners {
        listener.listen().expect("the address was reserved");
    }
    let kafka = KafkaServer::start(cluster, groups, listeners, nodes).await;
    control.serving.set(true);
    while !control.stop.get() {
        rt::sleep(STOP_INTERVAL).await;
    }
    control.serving.set(false);
    kafka.stop(GOODBYE).await;
    groups.stop().await;
    node::stop(cluster).await;
    Ok(())
}

/// Returns settings for a small broker whose groups rebalance quickly.
fn settings() -> Arc<BrokerSettings> {
    let mut settings = BrokerSettings::default();
    for (name, value) in [("group.initial.rebalance.delay.ms", "100"), ("offsets.topic.num.partitions", "3")] {
        settings.set(Layer::Flags, name, value).expect("a valid setting");
    }
    Arc::new(settings)
}
