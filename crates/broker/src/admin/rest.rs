//! Starts and stops the HTTP listeners of the schema registry, the proxy and the catalog of tables.

use std::net::SocketAddr;
use std::sync::Arc;

use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::Relay;
use ailurus_rest::{ListenerCounts, RestLimits, RestListener, RestServer};
use ailurus_rt::{self as rt, Sharded};
use ailurus_security::tls::Tls;
use ailurus_settings::BrokerSettings;

use super::ports::{bind, check_complete};
use crate::error::StartError;
use crate::listen::certificates::Certificates;
use crate::memory::Part;
use crate::options::BrokerOptions;

/// The listeners that are on. Without any, there is no thread.
pub(crate) struct RestListeners(Option<RestServer>);

impl RestListeners {
    /// Opens the ports. They refuse all requests until they are attached.
    pub(crate) async fn start(options: &BrokerOptions, certificates: &Certificates) -> Result<Self, StartError> {
        let is_default = |kind: HttpListener| options.settings.chosen(&format!("{}.listener", kind.name())).is_none();
        let (mut wanted, mut listeners) = (options.rest_listeners(), Vec::new());
        // A default port must not take the place of a chosen one.
        wanted.sort_by_key(|(kind, _)| is_default(*kind));
        for (kind, addr) in wanted {
            let tls = tls(kind, &options.settings, certificates).await?;
            let free_port = addr.rsplit_once(':').filter(|_| is_default(kind)).map(|(host, _)| format!("{host}:0"));
            listeners.push(RestListener { kind, bound: bind(kind, addr, free_port.as_deref()).await?, tls });
        }
        let started = (!listeners.is_empty()).then(|| RestServer::start(listeners, limits(options))).transpose();
        let failed = |error| StartError::new(rt::Fatal::System, format!("cannot start the thread for HTTP: {error}"));
        started.map(RestListeners).map_err(failed)
    }

    /// Checks the settings of the listeners, and opens no port.
    pub(crate) async fn check(options: &BrokerOptions, certificates: &Certificates) -> Result<(), StartError> {
        for (kind, addr) in options.rest_listeners() {
            check_complete(kind, addr)?;
            tls(kind, &options.settings, certificates).await?;
        }
        Ok(())
    }

    /// Returns the number of files that the connections may take.
    pub(crate) fn files_max(options: &BrokerOptions) -> usize {
        options.rest_listeners().len() * limits(options).connections_max
    }

    pub(crate) async fn attach(&mut self, kafka: Sharded<KafkaShard>, relays: Sharded<Relay>) {
        if let Some(server) = &mut self.0 {
            server.attach(kafka, relays).await;
        }
    }

    pub(crate) fn local_addr(&self, kind: HttpListener) -> Option<SocketAddr> {
        self.0.as_ref()?.local_addr(kind)
    }

    pub(crate) fn counts(&self) -> Vec<(&'static str, Arc<ListenerCounts>)> {
        self.0.as_ref().map(RestServer::counts).unwrap_or_default()
    }

    pub(crate) async fn stop(self) {
        if let Some(server) = self.0 {
            server.stop().await;
        }
    }
}

fn limits(options: &BrokerOptions) -> RestLimits {
    RestLimits::new(options.memory.size(Part::Http), options.rest_listeners().len(), rt::fs::open_files_max())
}

/// Loads the certificates of a listener, if it has TLS.
async fn tls(
    kind: HttpListener,
    settings: &BrokerSettings,
    certificates: &Certificates,
) -> Result<Option<Tls>, StartError> {
    let config = settings.of_listener(kind.name()).config();
    match config.http_has_tls(kind.name()) {
        true => certificates.open(kind.name(), &config, &[]).await.map(Some).map_err(StartError::settings),
        false => Ok(None),
    }
}
