//! What all connections of one shard share.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{FormatLevel, NodeId};
use ailurus_rt::LogLimit;

use crate::config::RpcConfig;
use crate::connection::{CloseReason, Connection, Opened};
use crate::handlers::Handlers;
use crate::protocol::hello::{PeerIdentity, PeerLimits, Registration};
use crate::stats::RpcStats;

/// The address on which a broker accepts connections of other brokers. The host name is resolved
/// again at each attempt to connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl std::fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// What a shard knows of another broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteBroker {
    /// Its address for other brokers.
    pub address: PeerAddress,
    /// The latest registration of its data directory, or `None` if it is unknown.
    pub registration: Option<Registration>,
}

pub(crate) struct Core {
    pub(crate) config: RpcConfig,
    pub(crate) identity: RefCell<PeerIdentity>,
    /// The format level of the cluster, as far as this broker knows.
    pub(crate) level: Cell<FormatLevel>,
    pub(crate) brokers: RefCell<HashMap<NodeId, RemoteBroker>>,
    pub(crate) handlers: Handlers,
    pub(crate) stats: Rc<RpcStats>,
    open: RefCell<Vec<Rc<Connection>>>,
    refusals: LogLimit<(IpAddr, String)>,
    problems: LogLimit<(String, String)>,
}

impl Core {
    pub(crate) fn new(config: RpcConfig, identity: PeerIdentity) -> Rc<Core> {
        assert!(config.message_bytes_max <= 1 << 30, "the lengths of a frame are below 4 GiB");
        let refusals = LogLimit::new(1, |key: Option<&(IpAddr, String)>, repeated| match key {
            Some((host, reason)) => {
                tracing::warn!(%host, reason, repeated, "connection to the port for brokers refused again")
            }
            None => tracing::warn!(repeated, "more connections to the port for brokers refused"),
        });
        let problems = LogLimit::new(1, |key: Option<&(String, String)>, repeated| match key {
            Some((broker, reason)) => {
                tracing::warn!(broker, reason, repeated, "the connection with a broker failed again")
            }
            None => tracing::warn!(repeated, "more connections with brokers failed"),
        });
        Rc::new(Core {
            config,
            identity: RefCell::new(identity),
            level: Cell::default(),
            brokers: RefCell::default(),
            handlers: Handlers::default(),
            stats: Rc::default(),
            open: RefCell::default(),
            refusals,
            problems,
        })
    }

    pub(crate) fn limits(&self) -> PeerLimits {
        let RpcConfig { message_bytes_max, calls_bytes_max, level_max, .. } = self.config;
        PeerLimits { message_bytes_max, calls_bytes_max, level_max }
    }

    /// Returns the latest known registration of a broker.
    pub(crate) fn registration(&self, node: Option<NodeId>) -> Option<Registration> {
        self.brokers.borrow().get(&node?)?.registration
    }

    /// Logs and counts an incoming connection that is not accepted.
    pub(crate) fn note_refusal(&self, host: IpAddr, reason: &str) {
        self.stats.refused.add(1);
        if self.refusals.admits((host, reason.to_owned())) {
            tracing::warn!(%host, reason, "connection to the port for brokers refused");
        }
    }

    /// Logs why a connection with `broker` ended or could not be opened.
    pub(crate) fn note_problem(&self, broker: &str, reason: &str) {
        if self.problems.admits((broker.to_owned(), reason.to_owned())) {
            tracing::warn!(broker, reason, "the connection with a broker failed");
        }
    }

    /// Returns whether one more connection may be accepted.
    pub(crate) fn has_place(&self) -> bool {
        self.open.borrow().iter().filter(|connection| connection.opened() != Opened::Here).count()
            < self.config.accepted_max
    }

    /// Registers an open connection. An accepted connection replaces an older one of the same
    /// shard, whose messages would otherwise arrive late.
    pub(crate) fn add(&self, connection: &Rc<Connection>) {
        if connection.opened() != Opened::Here {
            let ends = |of: &Connection| (of.opened(), of.remote().broker.registration.directory, of.remote().shard);
            self.end_where(CloseReason::Replaced, |older| ends(older) == ends(connection));
        }
        self.open.borrow_mut().push(connection.clone());
    }

    pub(crate) fn remove(&self, connection: &Rc<Connection>) {
        self.open.borrow_mut().retain(|open| !Rc::ptr_eq(open, connection));
    }

    /// Returns the number of open connections.
    pub(crate) fn open_count(&self) -> usize {
        self.open.borrow().len()
    }

    /// Probes the connections with a broker.
    pub(crate) fn probe(&self, node: NodeId) {
        let open = self.open.borrow();
        open.iter().filter(|it| it.remote().broker.node == Some(node)).for_each(|it| it.probe());
    }

    /// Ends the connections for which `condition` is true.
    pub(crate) fn end_where(&self, reason: CloseReason, condition: impl Fn(&Connection) -> bool) {
        // The end of a connection may wake tasks, but it runs none of them.
        for connection in self.open.borrow().iter().filter(|connection| condition(connection)) {
            connection.end(reason.clone());
        }
    }
}
