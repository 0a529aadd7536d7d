//! Opens the listeners for Kafka clients: binds their sockets, finds the addresses that their
//! clients are told, and loads their certificates.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use ailurus_kafka::{BoundListener, ClientListener, NodeEndpoint};
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings, ListenerSetting};

use crate::error::{StartError, cannot_listen};
use crate::listen::addresses::{
    PORT_WAIT, bind, everywhere, everywhere_without_ipv6, first_address, is_nowhere, until_resolved,
};
use crate::listen::certificates::Certificates;
use crate::listen::keystore::tls_settings;
use crate::options::Mode;

/// Binds all listeners, which accept no connections yet. Together they will have at most
/// `connections_max` connections.
pub(crate) async fn open(
    settings: &BrokerSettings,
    mode: Mode,
    connections_max: usize,
    certificates: &Certificates,
) -> Result<Vec<BoundListener>, StartError> {
    let config = settings.config();
    let described = config.client_listeners().map_err(StartError::settings)?;
    let count = if config.shard_direct { rt::shard_count() } else { 1 };
    check_ranges(&described, count, "shard.direct")?;
    let mut all = Vec::new();
    for (mut listener, setting) in ClientListener::all(settings).into_iter().zip(&described) {
        let sockets = bind_sockets(&config, &setting.endpoint, count).await?;
        let advertised = advertised(setting, mode, &sockets).await?;
        listener.bound_ip = Some(sockets[0].local_addr().ip());
        if listener.protocol.has_tls() {
            let tls =
                certificates.open(&listener.name, &tls_settings(settings, &listener), &[&advertised[0].host]).await;
            listener.tls = Some(tls.map_err(StartError::settings)?);
        }
        let sockets = sockets.into_iter().map(|socket| socket.at_most(connections_max)).collect();
        all.push(BoundListener { listener, sockets, advertised });
    }
    Ok(all)
}

/// Checks the settings and the certificates of a broker with this many `shards`, and opens no port.
pub(crate) async fn check(
    settings: &BrokerSettings,
    shards: u16,
    certificates: &Certificates,
) -> Result<(), StartError> {
    let config = settings.config();
    let described = config.client_listeners().map_err(StartError::settings)?;
    check_ranges(&described, if config.shard_direct { shards } else { 1 }, "shard.direct")?;
    for (listener, setting) in ClientListener::all(settings).into_iter().zip(&described) {
        let host = advertised_host(setting)?;
        if listener.protocol.has_tls() {
            let tls = certificates.open(&listener.name, &tls_settings(settings, &listener), host.as_slice()).await;
            tls.map_err(StartError::settings)?;
        }
    }
    Ok(())
}

/// Checks that the ports of the listeners do not overlap, if each listener has `count` of them
/// because of `cause`.
pub fn check_ranges(listeners: &[ListenerSetting], count: u16, cause: &str) -> Result<(), StartError> {
    let endpoints = || listeners.iter().map(|listener| &listener.endpoint).filter(|endpoint| endpoint.port != 0);
    for one in endpoints() {
        let follows = |port: u16| port > one.port && port - one.port < count;
        if let Some(other) = endpoints().find(|other| other.host == one.host && follows(other.port)) {
            return Err(StartError::settings(format!(
                "listeners: with {cause}, {} needs {count} ports from {} on, but {} has port {}",
                one.listener, one.port, other.listener, other.port
            )));
        }
    }
    Ok(())
}

/// Binds `count` sockets for one listener, in the order of the shards.
async fn bind_sockets(
    config: &BrokerConfig,
    endpoint: &ailurus_settings::Endpoint,
    count: u16,
) -> Result<Vec<rt::Listener>, StartError> {
    let addr = match &endpoint.host[..] {
        "" => everywhere(endpoint.port),
        host if config.cluster_listener.is_some() => until_resolved("listeners", host, endpoint.port).await,
        host => first_address("listeners", host, endpoint.port).await?,
    };
    let bound = match bind(addr, PORT_WAIT).await {
        Err(error) if endpoint.host.is_empty() && error.kind() != io::ErrorKind::AddrInUse => {
            bind(everywhere_without_ipv6(endpoint.port), PORT_WAIT).await
        }
        bound => bound,
    };
    let first = bound.map_err(|error| cannot_listen(addr, &error, "--kafka-addr"))?;
    let host = first.local_addr().ip();
    let mut sockets = vec![first];
    for shard in 1..count {
        let addr = SocketAddr::new(host, port_of("listeners", endpoint.port, shard)?);
        let bound = bind(addr, PORT_WAIT).await.map_err(|error| {
            cannot_listen(addr, &error, "--kafka-addr").hint(format!(
                "with shard.direct, each shard has its own port, starting with that of --kafka-addr; this is the port \
                 of shard {shard}"
            ))
        });
        sockets.push(bound?);
    }
    Ok(sockets)
}

/// Returns the port of a shard in a range that begins at `first`. If `first` is 0, every shard uses
/// port 0, which means any free port.
fn port_of(setting: &str, first: u16, shard: u16) -> Result<u16, StartError> {
    let port = if first == 0 { Some(0) } else { first.checked_add(shard) };
    port.ok_or_else(|| {
        let port = u32::from(first) + u32::from(shard);
        StartError::settings(format!(
            "{setting}: with shard.direct shard {shard} would need port {port}; the highest port is 65535"
        ))
    })
}

/// Returns the advertised address of each socket. The default is the listening address. If that
/// stands for all addresses, it is replaced by one that clients can connect to: localhost in dev
/// mode, otherwise the address from which this machine reaches others.
async fn advertised(
    setting: &ListenerSetting,
    mode: Mode,
    sockets: &[rt::Listener],
) -> Result<Vec<NodeEndpoint>, StartError> {
    let own = || host_of(&setting.endpoint.host, mode, sockets[0].local_addr());
    let host = match advertised_host(setting)? {
        Some(host) => host.to_owned(),
        None if setting.advertised.is_some() => machine_name().await.unwrap_or_else(own),
        None => own(),
    };
    let first = setting.advertised.as_ref().map_or(0, |one| one.port);
    let endpoint = |(shard, socket): (u16, &rt::Listener)| {
        let port = match port_of("advertised.listeners", first, shard)? {
            0 => socket.local_addr().port(),
            port => port,
        };
        Ok(NodeEndpoint { host: host.clone(), port })
    };
    (0..).zip(sockets).map(endpoint).collect()
}

/// Returns the name of this machine, which Kafka advertises for an entry without a host. Returns
/// `None`, with a warning, if the name does not resolve.
async fn machine_name() -> Option<String> {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if first_address("advertised.listeners", &name, 0).await.is_err() {
        tracing::warn!(name, "the name of this machine does not resolve, so its address is advertised");
        return None;
    }
    Some(name)
}

/// Returns the host of a listener in `advertised.listeners`, if it has one.
fn advertised_host(setting: &ListenerSetting) -> Result<Option<&str>, StartError> {
    match setting.advertised.as_ref().map(|one| &one.host[..]).filter(|host| !host.is_empty()) {
        Some(host) if is_nowhere(host) => Err(StartError::settings(format!(
            "advertised.listeners: clients cannot connect to {host}, which means all addresses"
        ))
        .hint("--advertise-kafka-addr must be an address at which clients reach this machine")),
        host => Ok(host),
    }
}

/// Returns the host to advertise for the listening address `local`, whose host in the settings is
/// `named`.
fn host_of(named: &str, mode: Mode, local: SocketAddr) -> String {
    match local.ip() {
        ip if ip.is_unspecified() && mode == Mode::Dev => Ipv4Addr::LOCALHOST.to_string(),
        ip if ip.is_unspecified() => rt::net::outward_address().to_string(),
        // Keep a host name: clients on other machines may resolve it to an address that reaches
        // this broker.
        _ if !named.is_empty() => named.to_owned(),
        ip => ip.to_string(),
    }
}
