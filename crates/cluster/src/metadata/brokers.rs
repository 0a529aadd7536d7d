//! The brokers of the cluster, as they registered with the controller.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ailurus_model::{DirectoryId, NodeId, ReplicaId};
use serde::{Deserialize, Serialize};

/// The properties that a broker reports to the controller at each start.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BrokerRegistration {
    /// The broker's id.
    pub broker: NodeId,
    /// The broker's data directory. `None` if the broker has not started since versions that had no
    /// directory ids.
    pub directory: Option<DirectoryId>,
    /// The addresses at which clients reach the broker, followed by the announcement of its
    /// [release](crate::metadata::release). Empty until its first start is complete.
    pub endpoints: Vec<RegisteredEndpoint>,
    /// The broker's rack (`broker.rack`).
    pub rack: Option<String>,
    /// The address to which other brokers connect, if the broker listens for them.
    pub address: Option<Address>,
}

impl BrokerRegistration {
    /// Returns the properties of a broker that is admitted and has not registered yet.
    pub(crate) fn admitted(broker: NodeId, directory: DirectoryId, address: Address) -> Self {
        BrokerRegistration {
            broker,
            directory: Some(directory),
            endpoints: Vec::new(),
            rack: None,
            address: Some(address),
        }
    }

    /// Returns whether the broker has registered addresses, but none for this listener.
    pub fn lacks(&self, listener: &str) -> bool {
        !self.endpoints.is_empty() && self.endpoints.iter().all(|endpoint| endpoint.listener.name() != listener)
    }
}

/// The address on which a broker accepts other brokers. It is written `HOST:PORT`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Address {
    /// A host name, which is resolved at each attempt to connect, or an IP address.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl Address {
    /// Returns whether only programs on the same machine can connect to this address.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Address { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Address, String> {
        let parse = || {
            let (host, port) = text.rsplit_once(':')?;
            let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
            let is_legal =
                |c: char| c.is_ascii_alphanumeric() || ".-_%".contains(c) || c == ':' && in_brackets.is_some();
            let host =
                Some(in_brackets.unwrap_or(host)).filter(|host| !host.is_empty() && host.chars().all(is_legal))?;
            Some(Address { host: host.to_owned(), port: port.parse().ok()? })
        };
        parse().ok_or_else(|| format!("`{text}` is not an address: write HOST:PORT"))
    }
}

/// A broker with an empty data directory that wants to be part of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Candidate {
    /// The broker id in its settings.
    pub wanted: Option<NodeId>,
    /// The id of its data directory.
    pub directory: DirectoryId,
    /// The address to which other brokers connect.
    pub address: Address,
}

/// One of the brokers that found a cluster together. Its place among them is the id of its replica
/// of the controller's log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Founder {
    /// The broker's id.
    pub broker: NodeId,
    /// The id of its data directory.
    pub directory: DirectoryId,
    /// The broker's cluster address at the founding.
    pub address: Address,
}

/// The address and the identity of another broker.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct KnownBroker {
    pub(crate) broker: NodeId,
    pub(crate) directory: DirectoryId,
    /// The broker's replica of the controller's log.
    pub(crate) replica: ReplicaId,
    pub(crate) address: Address,
}

/// A network address of a broker. Its encoding is part of the format of the controller's log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RegisteredEndpoint {
    /// The listener that has this address.
    pub listener: RegisteredListener,
    /// A host name or address.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The name of the listener that a broker has by default.
const DEFAULT_LISTENER: &str = "PLAINTEXT";

/// The listener to which a [`RegisteredEndpoint`] belongs. New variants are only added at the end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RegisteredListener {
    /// The default listener of a broker that is one node to clients.
    Broker,
    /// The default listener of this shard, which is a node of its own to clients (`shard.direct`).
    Shard(u16),
    /// Any other listener, with its shard if each shard is a node. Needs version 5 of the log.
    Named(String, Option<u16>),
}

impl RegisteredListener {
    /// Returns the listener with this name, in the oldest form that can represent it.
    pub fn new(name: &str, shard: Option<u16>) -> RegisteredListener {
        match name {
            DEFAULT_LISTENER => shard.map_or(RegisteredListener::Broker, RegisteredListener::Shard),
            name => RegisteredListener::Named(name.to_owned(), shard),
        }
    }

    /// Returns the listener's name in `listeners`.
    pub fn name(&self) -> &str {
        match self {
            RegisteredListener::Broker | RegisteredListener::Shard(_) => DEFAULT_LISTENER,
            RegisteredListener::Named(name, _) => name,
        }
    }

    /// Returns the shard that the listener belongs to, if each shard is a node.
    pub fn shard(&self) -> Option<u16> {
        match *self {
            RegisteredListener::Broker => None,
            RegisteredListener::Shard(shard) => Some(shard),
            RegisteredListener::Named(_, shard) => shard,
        }
    }
}
