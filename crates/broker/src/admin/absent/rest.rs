//! The listeners of the registry and the proxy in a build without the feature `rest`.

use std::net::SocketAddr;

use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::Relay;
use ailurus_rt::Sharded;

use crate::error::StartError;
use crate::listen::certificates::Certificates;
use crate::options::BrokerOptions;

const NO_HTTP: &str = "HTTP needs the feature `rest` of the crate ailurus-broker";

/// Listeners that are off. A setting that turns one on is an error.
pub(crate) struct NoRestListeners;

impl NoRestListeners {
    pub(crate) async fn start(options: &BrokerOptions, certificates: &Certificates) -> Result<Self, StartError> {
        Self::check(options, certificates).await.map(|()| NoRestListeners)
    }

    pub(crate) async fn check(options: &BrokerOptions, _: &Certificates) -> Result<(), StartError> {
        match options.rest_listeners().first() {
            Some((kind, _)) => Err(StartError::settings(format!("{}.listener: {NO_HTTP}", kind.name()))),
            None => Ok(()),
        }
    }

    pub(crate) fn files_max(_: &BrokerOptions) -> usize {
        0
    }

    pub(crate) async fn attach(&mut self, _: Sharded<KafkaShard>, _: Sharded<Relay>) {}

    pub(crate) fn local_addr(&self, _: HttpListener) -> Option<SocketAddr> {
        None
    }

    pub(crate) async fn stop(self) {}
}
