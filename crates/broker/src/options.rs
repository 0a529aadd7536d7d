//! The options with which a broker starts.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_cluster::Cluster;
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings};

use crate::memory::MemoryPlan;

/// The checked input for starting a broker.
#[derive(Clone)]
pub struct BrokerOptions {
    /// All layers of settings.
    pub settings: Arc<BrokerSettings>,
    /// The values of `settings`, with their types.
    pub config: BrokerConfig,
    /// The division of `memory.bytes` among its uses.
    pub memory: MemoryPlan,
    /// The mode, which the banner shows and which affects the advertised address.
    pub mode: Mode,
    /// A task of the caller, which runs on shard 0 for as long as clients can be connected.
    pub companion: Option<fn(Rc<Cluster>) -> rt::LocalBoxFuture<()>>,
}

/// The mode that the broker runs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The defaults of Apache Kafka.
    Production,
    /// The defaults for a developer's machine.
    Dev,
}
