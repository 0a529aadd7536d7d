//! The HTTP servers of a build without the feature `admin`. Every use of them is an error.

use std::net::SocketAddr;

use ailurus_cluster::{ClusterShard, WaitObserver};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::Relay;
use ailurus_rt::{self as rt, Sharded};
use ailurus_settings::BrokerSettings;

use crate::error::StartError;
use crate::listen::certificates::Certificates;
use crate::options::BrokerOptions;

const NO_HTTP: &str = "HTTP needs the feature `admin` of the crate ailurus-broker";

/// A server that cannot exist.
pub(crate) enum NoAdminServer {}

impl NoAdminServer {
    pub(crate) async fn start(_: &str, _: &BrokerSettings, _: &Certificates) -> Result<NoAdminServer, StartError> {
        Err(StartError::settings(format!("admin.listener: {NO_HTTP}")))
    }

    pub(crate) async fn check(
        addr: &str,
        settings: &BrokerSettings,
        certificates: &Certificates,
    ) -> Result<(), StartError> {
        Self::start(addr, settings, certificates).await.map(drop)
    }

    pub(crate) fn wait_observer(&self) -> WaitObserver {
        match *self {}
    }

    pub(crate) fn attach(
        &self,
        _: Sharded<ClusterShard>,
        _: Sharded<KafkaShard>,
        _: &Certificates,
        _: &NoConsole,
        _: &NoRestListeners,
    ) {
        match *self {}
    }

    pub(crate) fn local_addr(&self) -> SocketAddr {
        match *self {}
    }

    pub(crate) async fn stop(self) {
        match self {}
    }
}

/// The console of a build that has none.
pub(crate) struct NoConsole;

impl NoConsole {
    pub(crate) async fn start(_: Sharded<KafkaShard>, _: Sharded<Relay>) -> NoConsole {
        NoConsole
    }

    pub(crate) async fn stop(self) {}
}

/// The listeners of the registry and the proxy in a build that has none.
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

pub(crate) fn download(_url: String) -> rt::LocalBoxFuture<Result<Vec<u8>, String>> {
    Box::pin(std::future::ready(Err(NO_HTTP.to_owned())))
}
