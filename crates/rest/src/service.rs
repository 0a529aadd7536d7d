//! Starts and stops the listeners.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use ailurus_http::{Bound, HttpPort, HttpThread, ShardCalls};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::Relay;
use ailurus_rt::{self as rt, LocalBoxFuture, Sharded};
use ailurus_security::tls::Tls;

use crate::catalog::{CATALOG_CALLS_MAX, CatalogFront};
use crate::http::caller::Gatekeeper;
use crate::http::connection::{ListenerState, RestApi};
use crate::http::counts::ListenerCounts;
use crate::memory::RestLimits;
use crate::proxy::{PROXY_CALLS_MAX, ProxyFront, ProxyShard};
use crate::registry::{REGISTRY_CALLS_MAX, RegistryFront};
use crate::shard::RestShard;

/// A listener that is to be served.
pub struct RestListener {
    /// The API of the listener.
    pub kind: HttpListener,
    /// The socket.
    pub bound: Bound,
    /// The certificates, if connections use TLS.
    pub tls: Option<Tls>,
}

/// The running listeners. Dropping them before [`RestServer::attach`] ends their thread.
pub struct RestServer {
    thread: HttpThread,
    listeners: Vec<Arc<ListenerState>>,
    limits: RestLimits,
    shards: Option<Sharded<RestShard>>,
    proxy: Option<Sharded<ProxyShard>>,
}

impl RestServer {
    /// Starts the thread. It answers each request with 503 until the server is attached.
    ///
    /// # Errors
    /// The operating system cannot create the thread.
    pub fn start(listeners: Vec<RestListener>, limits: RestLimits) -> io::Result<RestServer> {
        let (mut states, mut ports) = (Vec::new(), Vec::new());
        for RestListener { kind, bound, tls } in listeners {
            let [bodies, _] = limits.budgets(kind);
            let state = Arc::new(ListenerState::new(kind, bound.local_addr(), tls, bodies));
            ports.push(HttpPort { bound, connections_max: limits.connections_max, converse: state.converse() });
            states.push(state);
        }
        let thread = HttpThread::start("rest", ports)?;
        Ok(RestServer { thread, listeners: states, limits, shards: None, proxy: None })
    }

    /// Begins to serve requests. Must be called once on shard 0, after the relay has started.
    pub fn attach(&mut self, kafka: Sharded<KafkaShard>, relays: Sharded<Relay>) -> rt::BorrowingFuture<'_, ()> {
        Box::pin(async move {
            let shards = Sharded::start(move |_| RestShard::new(kafka.local(), relays.local())).await;
            for listener in &self.listeners {
                let [_, responses] = self.limits.budgets(listener.kind);
                let url = advertised_url(&kafka.local(), listener.kind);
                let api: Arc<dyn RestApi> = match listener.kind {
                    HttpListener::Proxy => {
                        let proxy = ProxyShard::start(shards, responses, self.limits.instances_max).await;
                        self.proxy = Some(proxy);
                        Arc::new(ProxyFront::new(ShardCalls::new(shards, PROXY_CALLS_MAX), proxy, url.clone()))
                    }
                    HttpListener::Registry => {
                        Arc::new(RegistryFront { calls: ShardCalls::new(shards, REGISTRY_CALLS_MAX), responses })
                    }
                    HttpListener::Iceberg => {
                        Arc::new(CatalogFront { calls: ShardCalls::new(shards, CATALOG_CALLS_MAX), responses })
                    }
                    HttpListener::Admin => unreachable!("the admin listener has its own server"),
                };
                listener.attach(Gatekeeper::new(listener.kind, listener.addr.ip(), url.as_deref(), shards), api);
            }
            self.shards = Some(shards);
        })
    }

    /// Returns the address of a listener, if it is on.
    pub fn local_addr(&self, kind: HttpListener) -> Option<SocketAddr> {
        self.listeners.iter().find(|listener| listener.kind == kind).map(|listener| listener.addr)
    }

    /// Returns the name and the counts of each listener.
    pub fn counts(&self) -> Vec<(&'static str, Arc<ListenerCounts>)> {
        self.listeners.iter().map(|listener| (listener.kind.name(), listener.counts.clone())).collect()
    }

    /// Closes the connections, lets the consumers leave their groups, and drops all other work.
    /// Must be called before the relay stops.
    pub fn stop(self) -> LocalBoxFuture<()> {
        let RestServer { thread, shards, proxy, .. } = self;
        Box::pin(async move {
            // The thread waits for requests that need this shard.
            rt::run_blocking(move || thread.stop()).await;
            let Some(shards) = shards else { return };
            if let Some(proxy) = proxy {
                proxy.local().close_instances().await;
            }
            shards.local().work.abort().await;
            if let Some(proxy) = proxy {
                proxy.stop().await;
            }
            shards.stop().await;
        })
    }
}

/// Returns the URL at which a reverse proxy offers a listener, without a slash at its end.
fn advertised_url(kafka: &KafkaShard, kind: HttpListener) -> Option<String> {
    let settings = kafka.cluster().settings();
    let url = match kind {
        HttpListener::Proxy => &settings.proxy_advertised_url,
        HttpListener::Iceberg => &settings.iceberg_advertised_url,
        _ => &settings.registry_advertised_url,
    };
    url.as_deref().filter(|url| !url.is_empty()).map(|url| url.trim_end_matches('/').to_owned())
}
