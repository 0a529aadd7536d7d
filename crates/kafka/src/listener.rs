//! The listeners through which clients connect. Each has a name, a security protocol, its own view
//! of the settings, and the addresses that its clients are told.

use ailurus_cluster::metadata::brokers;
use ailurus_rt as rt;
use ailurus_security::SecurityProtocol;
use ailurus_security::tls::Tls;
use ailurus_settings::{BrokerConfig, BrokerSettings, ListenerSetting};
use serde::{Deserialize, Serialize};

use crate::routing::nodes::NodeEndpoint;

/// A listener for HTTP, whose callers reach the Kafka API through the relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HttpListener {
    /// Metrics, probes and the console.
    Admin,
    /// The schema registry.
    Registry,
    /// The HTTP proxy.
    Proxy,
    /// The catalog of Iceberg tables.
    Iceberg,
}

impl HttpListener {
    /// Returns the name in settings, flags, logs and audit records.
    pub fn name(self) -> &'static str {
        match self {
            HttpListener::Admin => "admin",
            HttpListener::Registry => "registry",
            HttpListener::Proxy => "proxy",
            HttpListener::Iceberg => "iceberg",
        }
    }

    /// Returns the port at which clients expect the listener.
    pub fn usual_port(self) -> u16 {
        match self {
            HttpListener::Admin => 9644,
            HttpListener::Registry => 8081,
            HttpListener::Proxy => 8082,
            HttpListener::Iceberg => 8181,
        }
    }
}

/// A listener for Kafka clients. It does not change while the broker runs.
pub struct ClientListener {
    /// The listener's position among the listeners of this broker.
    pub index: usize,
    /// The name in `listeners`, in upper case.
    pub name: String,
    /// The protection of the listener's connections.
    pub protocol: SecurityProtocol,
    /// The broker's settings as of the start, with the overrides for this listener.
    pub config: BrokerConfig,
    /// The certificates. Must be set before the server starts if the protocol has TLS.
    pub tls: Option<Tls>,
    /// The address of the sockets, once they are bound.
    pub bound_ip: Option<std::net::IpAddr>,
    settings: BrokerSettings,
}

impl ClientListener {
    /// Returns the listeners that `settings` describe, in their order.
    ///
    /// # Panics
    /// If [`BrokerSettings::check`] refuses the listeners.
    pub fn all(settings: &BrokerSettings) -> Vec<ClientListener> {
        let described = settings.config().client_listeners().expect("the settings were checked");
        let listener = |(index, ListenerSetting { endpoint, protocol, .. })| ClientListener {
            index,
            protocol: SecurityProtocol::named(protocol).expect("the settings know the same protocols"),
            config: settings.of_listener(&endpoint.listener).config(),
            tls: None,
            bound_ip: None,
            settings: settings.clone(),
            name: endpoint.listener,
        };
        described.into_iter().enumerate().map(listener).collect()
    }

    /// Returns the default listener, which has no protection.
    pub fn plaintext() -> Self {
        ClientListener::all(&BrokerSettings::default()).remove(0)
    }

    /// Returns whether clients may connect without credentials.
    pub fn admits_anonymous(&self) -> bool {
        let needs_certificate = self.protocol.has_tls() && self.config.ssl_client_auth.eq_ignore_ascii_case("required");
        !self.protocol.has_sasl() && !needs_certificate
    }

    /// Returns the settings for one SASL mechanism of this listener. This evaluates all settings,
    /// so it is too slow to be called for each connection.
    pub fn mechanism_config(&self, mechanism: &str) -> BrokerConfig {
        self.settings.of_mechanism(&self.name, mechanism).config()
    }
}

/// A listener with its sockets. It has one socket, or in shard-direct mode one for each shard.
pub struct BoundListener {
    /// The listener.
    pub listener: ClientListener,
    /// The sockets, in the order of the shards.
    pub sockets: Vec<rt::Listener>,
    /// The address that clients are told for each socket.
    pub advertised: Vec<NodeEndpoint>,
}

/// Returns the advertised addresses as the broker registers them with the controller.
pub fn registration(listeners: &[BoundListener], is_direct: bool) -> Vec<brokers::RegisteredEndpoint> {
    let mut endpoints = Vec::new();
    for bound in listeners {
        for (shard, NodeEndpoint { host, port }) in (0..).zip(&bound.advertised) {
            let listener = brokers::RegisteredListener::new(&bound.listener.name, is_direct.then_some(shard));
            endpoints.push(brokers::RegisteredEndpoint { listener, host: host.clone(), port: *port });
        }
    }
    endpoints
}
