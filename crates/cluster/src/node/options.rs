//! The options with which the cluster service of a broker starts.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ailurus_settings::BrokerSettings;
use ailurus_storage::StorageConfig;

use crate::metadata::brokers::{Address, RegisteredEndpoint};
use crate::metadata::release::Release;
use crate::shard::limits::ClientLimits;
use crate::store::StoreOpener;

/// The usual value of [`Peering::retry_pause`].
pub const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Options for starting the cluster service of a broker.
#[derive(Clone)]
pub struct ClusterOptions {
    /// The broker's settings as of the start, without those altered at run time.
    pub settings: Arc<BrokerSettings>,
    /// The program that the broker runs.
    pub release: Release,
    /// Configuration of the storage, including the data directory.
    pub storage: StorageConfig,
    /// Memory limits of each shard for the state it keeps about clients.
    pub limits: ClientLimits,
    /// The addresses at which clients reach the broker.
    pub endpoints: Vec<RegisteredEndpoint>,
    /// How the broker meets other brokers. Without this, it is a cluster of one that no broker can
    /// join.
    pub peering: Option<Peering>,
    /// The object store for tiered topics, if the broker has one.
    pub tiering: Option<StoreOpener>,
    /// Whether retention leaves all records of tiered topics on the disk. A broker without the
    /// service for them sets this, because it learns of such topics only after they are open.
    pub keeps_tiered_records: bool,
}

/// How a broker meets the other brokers of its cluster.
#[derive(Clone, Debug)]
pub struct Peering {
    /// The address on which the broker listens for other brokers.
    pub listen: SocketAddr,
    /// Whether the broker listens only if its data directory belongs to a cluster of several
    /// brokers.
    pub is_closed_if_alone: bool,
    /// The address to which other brokers connect. Port 0 stands for the port of the listener.
    pub advertised: Address,
    /// The use of TLS between brokers.
    pub protection: ailurus_rpc::Protection,
    /// Brokers through which an empty data directory founds or joins a cluster. Without seeds, it
    /// founds a cluster of one.
    pub seeds: Vec<Address>,
    /// The time for which an empty data directory waits for an invitation before it founds a
    /// cluster of one. See [`crate::INVITATION_TIME_MAX`].
    pub invitation_wait: Duration,
    /// The pause between two attempts of a start to reach other brokers.
    pub retry_pause: Duration,
    /// Is told what a start waits for.
    pub on_wait: WaitObserver,
    /// The timeouts and limits of replication.
    pub replication: ailurus_replica::ReplicationConfig,
    /// Whether the cluster is to continue with the data of this broker alone.
    pub rescue: Rescue,
}

/// A function that is given the reason each time that a start waits for other brokers.
#[derive(Clone, Default)]
pub struct WaitObserver(Option<Arc<ObserveWait>>);

type ObserveWait = dyn Fn(&str) + Send + Sync;

impl WaitObserver {
    /// Wraps a function, which must not block.
    pub fn new(observe: impl Fn(&str) + Send + Sync + 'static) -> Self {
        WaitObserver(Some(Arc::new(observe)))
    }

    pub(crate) fn tell(&self, reason: &str) {
        if let Some(observe) = &self.0 {
            observe(reason);
        }
    }
}

impl fmt::Debug for WaitObserver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WaitObserver")
    }
}

/// The repair of a cluster whose other brokers have lost their data for good.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rescue {
    /// An ordinary start.
    No,
    /// The start changes nothing, and ends with a description of what a rescue would do.
    Plan,
    /// This broker becomes the only member of all its logs. Records that it lacks are lost, and all
    /// other brokers must return with empty data directories.
    Perform,
}
