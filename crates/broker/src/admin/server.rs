//! Starts and stops the admin HTTP server.

use std::net::SocketAddr;

use ailurus_admin::Admin;
use ailurus_cluster::{ClusterShard, WaitObserver};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_rt::{self as rt, Sharded};
use ailurus_settings::BrokerSettings;

use super::guard;
use super::ports::{bind, check_complete};
use super::{Console, RestListeners};
use crate::error::StartError;
use crate::listen::certificates::Certificates;
use crate::metrics;

/// The running admin HTTP server.
pub(crate) struct AdminServer(Admin);

impl AdminServer {
    /// Starts the server at `addr`. It answers only the liveness probe until it is attached.
    pub(crate) async fn start(
        addr: &str,
        settings: &BrokerSettings,
        certificates: &Certificates,
    ) -> Result<AdminServer, StartError> {
        // Kafka's nodes may share a machine, and nothing in their environment names this port.
        let may_move = settings.has_kafka_quorum() && settings.chosen("admin.listener").is_none();
        let bound = bind(HttpListener::Admin, addr, may_move.then_some("127.0.0.1:0")).await?;
        let started = Admin::start(bound, guard::protection(settings, certificates).await?);
        let failed = |error| StartError::new(rt::Fatal::System, format!("cannot start the admin thread: {error}"));
        started.map(AdminServer).map_err(failed)
    }

    /// Checks the settings of a server at `addr`, and opens no port.
    pub(crate) async fn check(
        addr: &str,
        settings: &BrokerSettings,
        certificates: &Certificates,
    ) -> Result<(), StartError> {
        check_complete(HttpListener::Admin, addr)?;
        guard::protection(settings, certificates).await.map(drop)
    }

    /// Returns an observer through which the probes tell what a start waits for.
    pub(crate) fn wait_observer(&self) -> WaitObserver {
        WaitObserver::new(self.0.wait_recorder())
    }

    /// Gives the server the metrics and the probes of a broker that has started.
    pub(crate) fn attach(
        &self,
        cluster: Sharded<ClusterShard>,
        kafka: Sharded<KafkaShard>,
        certificates: &Certificates,
        #[cfg_attr(not(feature = "console"), expect(unused_variables))] console: &Console,
        rest: &RestListeners,
    ) {
        #[cfg(feature = "console")]
        if let Some(application) = console.application() {
            self.0.mount(application);
        }
        self.0.attach(metrics::sources(cluster, kafka, certificates, rest));
    }

    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.0.local_addr()
    }

    pub(crate) async fn stop(self) {
        // Stopping the server blocks, and may wait for a scrape that needs this shard. So it must
        // not run on the shard.
        rt::run_blocking(move || self.0.stop()).await;
    }
}

/// Returns the content at an `http:` or `https:` URL.
pub(crate) fn download(url: String) -> rt::LocalBoxFuture<Result<Vec<u8>, String>> {
    Box::pin(ailurus_http_client::download(url))
}
