//! The admin server of a build without the feature `monitoring`. Every use of it is an error.

use std::net::SocketAddr;

use ailurus_cluster::{ClusterShard, WaitObserver};
use ailurus_kafka::KafkaShard;
use ailurus_rt::{self as rt, Sharded};
use ailurus_settings::BrokerSettings;

use super::console::NoConsole;
use super::rest::NoRestListeners;
use crate::error::StartError;
use crate::listen::certificates::Certificates;

pub(super) const NO_HTTP: &str = "HTTP needs the feature `monitoring` of the crate ailurus-broker";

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

pub(crate) fn download(_url: String) -> rt::LocalBoxFuture<Result<Vec<u8>, String>> {
    Box::pin(std::future::ready(Err(NO_HTTP.to_owned())))
}
