//! Gives each broker of an embedded cluster its settings and its ports.

use std::net::SocketAddr;
use std::path::Path;

use ailurus_rt::net::PortReservation;
use ailurus_settings::{BrokerSettings, Endpoint, Layer, Profile};

use super::error::EmbeddedError;
use crate::options::{BrokerOptions, Mode};
use crate::{ephemeral, memory};

/// The settings that the application cannot choose, because they determine the directory, the id or
/// the ports of each broker.
const MANAGED: [&str; 9] = [
    "node.id",
    "broker.id",
    "log.dirs",
    "log.dir",
    "advertised.listeners",
    "cluster.listener",
    "cluster.advertised.listener",
    "cluster.seeds",
    "shard.direct",
];

/// Everything that stays the same in all starts of one broker.
pub(super) struct BrokerSetup {
    pub(super) options: BrokerOptions,
    /// The address of the first listener for clients.
    pub(super) address: String,
    /// The URL of the schema registry, if it is on.
    pub(super) registry_url: Option<String>,
    /// The URL of the HTTP proxy, if it is on.
    pub(super) proxy_url: Option<String>,
    /// The URL of the catalog of tables, if it is on.
    pub(super) iceberg_url: Option<String>,
    _ports: Vec<PortReservation>,
}

/// Returns the setups of the brokers 1 to `count`, whose data directories are in `dir`.
pub(super) fn for_cluster(
    count: usize,
    chosen: &[(String, String)],
    dir: &Path,
) -> Result<Vec<BrokerSetup>, EmbeddedError> {
    let common = common(chosen)?;
    let unusable = || EmbeddedError::invalid(format!("TMPDIR must be UTF-8 without a comma, unlike {dir:?}"));
    let dir = dir.to_str().filter(|dir| !dir.contains(',')).ok_or_else(unusable)?;
    let ports = (0..count).map(|_| reserve()).collect::<Result<Vec<_>, _>>()?;
    let seeds: Vec<SocketAddr> = ports.iter().map(PortReservation::addr).collect();
    (1..).zip(ports).map(|(id, port)| for_broker(common.clone(), id, port, &seeds, dir)).collect()
}

fn common(chosen: &[(String, String)]) -> Result<BrokerSettings, EmbeddedError> {
    let mut settings = BrokerSettings::new(Profile::Dev);
    for (name, value) in ephemeral::DEFAULTS.into_iter().chain([("admin.listener", "")]) {
        settings.set(Layer::File, name, value).expect("the defaults are valid");
    }
    for (name, value) in chosen {
        if MANAGED.contains(&name.as_str()) {
            return Err(EmbeddedError::invalid(format!("{name} cannot be set for an embedded broker")));
        }
        settings.set(Layer::Flags, name, value).map_err(EmbeddedError::invalid)?;
    }
    Ok(settings)
}

fn for_broker(
    mut settings: BrokerSettings,
    id: i32,
    cluster_port: PortReservation,
    seeds: &[SocketAddr],
    dir: &str,
) -> Result<BrokerSetup, EmbeddedError> {
    let mut listeners = settings.config().listeners;
    let mut own = vec![("node.id", id.to_string()), ("cluster.listener", cluster_port.addr().to_string())];
    let mut ports = vec![cluster_port];
    for listener in listeners.iter_mut().filter(|listener| listener.port == 0) {
        let port = reserve()?;
        listener.port = port.addr().port();
        ports.push(port);
    }
    let config = settings.config();
    let mut http_url = |name, address: Option<String>, has_tls: bool| {
        let Some(mut address) = address else { return Ok(None) };
        if let Some(host) = address.strip_suffix(":0") {
            let port = reserve()?;
            address = format!("{host}:{}", port.addr().port());
            ports.push(port);
            own.push((name, address.clone()));
        }
        let host = if address.starts_with(':') { "127.0.0.1" } else { "" };
        Ok::<_, EmbeddedError>(Some(format!("{}://{host}{address}", if has_tls { "https" } else { "http" })))
    };
    let registry_url = http_url("registry.listener", config.registry_listener, config.registry_tls_enable)?;
    let proxy_url = http_url("proxy.listener", config.proxy_listener, config.proxy_tls_enable)?;
    let iceberg_url = http_url("iceberg.listener", config.iceberg_listener, config.iceberg_tls_enable)?;
    own.push(("listeners", comma_separated(&listeners)));
    own.push(("log.dirs", format!("{dir}/broker-{id}")));
    // Brokers that share a folder would overwrite each other's records.
    own.extend(settings.config().audit_file_dir.map(|shared| ("audit.file.dir", format!("{shared}/broker-{id}"))));
    own.extend((seeds.len() > 1).then(|| ("cluster.seeds", comma_separated(seeds))));
    for (name, value) in own {
        settings.set(Layer::Flags, name, &value).map_err(EmbeddedError::invalid)?;
    }
    settings.check().map_err(EmbeddedError::invalid)?;
    let mut options = BrokerOptions::new(settings, Mode::Dev, memory::available()).map_err(EmbeddedError::of_start)?;
    ephemeral::shorten_waits(&mut options);
    let first = options.config.client_listeners().map_err(EmbeddedError::invalid)?.remove(0);
    let address = address_of(&first.endpoint);
    Ok(BrokerSetup { options, address, registry_url, proxy_url, iceberg_url, _ports: ports })
}

/// Returns the address at which a client on this machine reaches a listener.
fn address_of(Endpoint { host, port, .. }: &Endpoint) -> String {
    match host {
        host if host.is_empty() || crate::listen::is_nowhere(host) => format!("127.0.0.1:{port}"),
        host if host.contains(':') => format!("[{host}]:{port}"),
        host => format!("{host}:{port}"),
    }
}

fn reserve() -> Result<PortReservation, EmbeddedError> {
    PortReservation::on_loopback().map_err(|error| EmbeddedError::system(format!("cannot reserve a port: {error}")))
}

fn comma_separated(items: &[impl ToString]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broker_has_its_own_audit_files() {
        let setups = for_cluster(2, &[("audit.file.dir".into(), "/audit".into())], "/tmp".as_ref()).unwrap();
        let folders: Vec<_> = setups.iter().filter_map(|setup| setup.options.config.audit_file_dir.clone()).collect();
        assert_eq!(folders, ["/audit/broker-1", "/audit/broker-2"]);
    }

    #[test]
    fn a_directory_that_no_setting_can_name_is_refused() {
        assert!(for_cluster(1, &[], "/a,b".as_ref()).err().unwrap().to_string().contains("TMPDIR"));
    }
}
