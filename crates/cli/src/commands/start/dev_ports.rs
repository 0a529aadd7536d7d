//! The listeners of the schema registry, the proxy and the catalog, which `--mode dev` turns on.

use ailurus_broker::StartError;
use ailurus_broker::listen::default_port;
use ailurus_kafka::listener::HttpListener;
use ailurus_settings::{BrokerSettings, Layer};

/// Gives the listeners their defaults, on the host of the first listener for Kafka clients. If
/// that one takes a free port, as in tests, they do so too.
pub(super) fn set_defaults(settings: &mut BrokerSettings) -> Result<(), StartError> {
    let config = settings.config();
    let first = config.client_listeners().map_err(StartError::settings)?.remove(0).endpoint;
    let host = if first.host.contains(':') { format!("[{}]", first.host) } else { first.host };
    let catalog = config.has_built_in_catalog().then_some(HttpListener::Iceberg);
    for listener in [HttpListener::Registry, HttpListener::Proxy].into_iter().chain(catalog) {
        let usual = listener.usual_port();
        // The broker's other ports are only reserved at first, so a second bind would succeed.
        let is_own = config.listeners.iter().any(|it| it.port == usual)
            || default_port(first.port) == usual
            || config.cluster_listener.as_ref().is_some_and(|it| it.ends_with(&format!(":{usual}")));
        let address = format!("{host}:{}", if first.port == 0 || is_own { 0 } else { usual });
        let set = settings.set_from(Layer::Profile, &format!("{}.listener", listener.name()), &address, "--mode dev");
        set.map_err(StartError::settings)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_listeners_follow_the_one_for_kafka_clients() {
        let cases = [
            ("PLAINTEXT://:9092", ":8081", ":8082"),
            ("PLAINTEXT://[::1]:9092", "[::1]:8081", "[::1]:8082"),
            ("PLAINTEXT://127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"),
            ("PLAINTEXT://localhost:8081", "localhost:0", "localhost:8082"),
        ];
        for (kafka, registry, proxy) in cases {
            let mut settings = BrokerSettings::default();
            settings.set(Layer::Flags, "listeners", kafka).unwrap();
            set_defaults(&mut settings).unwrap();
            let config = settings.config();
            assert_eq!([config.registry_listener.unwrap(), config.proxy_listener.unwrap()], [registry, proxy]);
        }
    }
}
