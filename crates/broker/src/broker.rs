//! Starts the parts of the broker in order: admin HTTP server, data directory and storage, cluster,
//! coordinators, services, audit log, Kafka API. A stop hands the leaderships over first.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ailurus_cluster::{ClusterShard, Rescue, node};
use ailurus_coordinator::Groups;
use ailurus_coordinator::transaction::Transactions;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::{Relay, RelayedUser};
use ailurus_kafka::{AuditLog, KafkaParts, KafkaServer};
use ailurus_rt as rt;
use ailurus_service::ServiceList;

use crate::admin::{self, AdminServer, Console, RestListeners, SpanExport};
use crate::data_dir::{self, SegmentFileAccess};
use crate::error::{StartError, cannot_listen};
use crate::listen::certificates::Certificates;
use crate::options::BrokerOptions;
use crate::prepare::{Prepared, have_ids, prepare};
use crate::services::{self, BrokerCore};

/// Time that connections have to end when the broker stops, and each batch of audit records.
const GOODBYE: Duration = Duration::from_secs(3);

/// Time for which clients are still served after the leaderships were handed over. Their next
/// request tells them the new leader, which is faster and safer than a closed connection.
const REDIRECT_TIME: Duration = Duration::from_millis(500);

/// The brokers that stop at the same time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StoppingBrokers {
    /// Other brokers may continue, so they take over the leaderships.
    Alone,
    /// All brokers stop, so none of them could take over a leadership.
    WithCluster,
}

/// A running broker.
pub struct Broker {
    cluster: rt::Sharded<ClusterShard>,
    parts: KafkaParts,
    services: ServiceList,
    kafka: KafkaServer,
    /// See [`BrokerOptions::companion`].
    companion: Option<rt::Task<()>>,
    admin: Option<AdminServer>,
    rest: RestListeners,
    spans: SpanExport,
    relays: rt::Sharded<Relay>,
    console: Console,
    data_dir: PathBuf,
    files: SegmentFileAccess,
    /// The address on which the broker listens for other brokers.
    cluster_ip: IpAddr,
    /// Reloads the certificates for as long as the broker runs.
    certificates: Certificates,
}

impl Broker {
    /// Starts all parts of the broker. Must be called on shard 0.
    ///
    /// Clients can connect only after everything else has started, because some of them treat a
    /// connection that ends without an answer as a different protocol. A member of a cluster waits
    /// for a controller, however long that takes.
    pub fn start(options: BrokerOptions) -> rt::LocalBoxFuture<Result<Broker, StartError>> {
        Box::pin(async move {
            let Prepared {
                cluster_options,
                listeners,
                admin,
                mut rest,
                mut spans,
                cluster_ip,
                certificates,
                table_store,
            } = prepare(&options, Rescue::No).await?;
            let (config, data_dir) = (&options.config, cluster_options.storage.dir.clone());
            let cluster = node::start(cluster_options).await?;
            let checked = check_cluster(&options, &cluster.local());
            if let Err(error) = checked {
                node::stop(cluster).await;
                return Err(error);
            }
            let groups = Groups::start(cluster).await;
            let refused = |listener: &rt::Listener| Some((listener.local_addr(), listener.listen().err()?));
            if let Some((addr, error)) = listeners.iter().flat_map(|bound| &bound.sockets).find_map(refused) {
                groups.stop().await;
                node::stop(cluster).await;
                return Err(cannot_listen(addr, &error, "--kafka-addr"));
            }
            let companion = options.companion.map(|task| rt::spawn(rt::TaskClass::Admin, task(cluster.local())));
            let transactions = Transactions::start(groups).await;
            let services = services::start(&options.services, BrokerCore { cluster, groups }, table_store).await;
            #[cfg(feature = "iceberg")]
            if let Some((tables, address)) = services.find().zip(rest.local_addr(HttpListener::Iceberg)) {
                ailurus_tables::Tables::set_listener(*tables, address).await;
            }
            let parts = KafkaParts { groups, transactions, audit: AuditLog::start(cluster).await };
            let control = ailurus_kafka_control::handle;
            let kafka =
                KafkaServer::start(cluster, parts, control, services.clone(), listeners, config.shard_direct).await;
            kafka.load_token_keys(admin::download);
            let files = data_dir::files(config, &data_dir).await;
            let relays = Relay::start(kafka.shards()).await;
            let console = Console::start(kafka.shards(), relays).await;
            rest.attach(kafka.shards(), relays).await;
            spans.attach(kafka.shards());
            let broker = Broker {
                cluster,
                parts,
                services,
                kafka,
                companion,
                admin,
                rest,
                spans,
                relays,
                console,
                data_dir,
                files,
                cluster_ip,
                certificates,
            };
            broker.become_ready(&options).await
        })
    }

    /// Runs [`BrokerOptions::before_ready`], and then lets the probes succeed.
    async fn become_ready(self, options: &BrokerOptions) -> Result<Broker, StartError> {
        if let Some(task) = &options.before_ready
            && let Err(error) = task(self.relays.local().transport(RelayedUser::broker())).await
        {
            self.stop().await;
            return Err(error);
        }
        if let Some(admin) = &self.admin {
            admin.attach(self.cluster, self.kafka.shards(), &self.certificates, &self.console, &self.rest);
        }
        Ok(self)
    }

    /// Stops all parts in reverse order. Acknowledged records are flushed, and the data directory
    /// is marked as cleanly closed.
    pub fn stop(self) -> rt::LocalBoxFuture<()> {
        Box::pin(async move {
            self.stop_as(StoppingBrokers::Alone).await;
        })
    }

    pub(crate) async fn stop_as(self, departure: StoppingBrokers) {
        // Start flushing the records that `write.caching` acknowledged from memory before waiting
        // for clients and scrapes. A second signal in that time would otherwise lose them.
        node::flush_now(self.cluster);
        self.parts.audit.flush_now().await;
        // The consumers of the proxy leave their groups while the coordinators are in place.
        self.rest.stop().await;
        if departure == StoppingBrokers::Alone {
            hand_over(self.cluster).await;
        }
        if let Some(admin) = self.admin {
            admin.stop().await;
        }
        Relay::stop(self.relays).await;
        self.console.stop().await;
        self.kafka.close(GOODBYE).await;
        self.spans.stop().await;
        self.parts.audit.stop(GOODBYE).await;
        self.services.stop().await;
        self.parts.transactions.stop().await;
        self.kafka.stop().await;
        if let Some(companion) = self.companion {
            companion.cancel().await;
        }
        self.parts.groups.stop().await;
        node::stop(self.cluster).await;
    }

    /// Returns the cluster service.
    pub fn cluster(&self) -> rt::Sharded<ClusterShard> {
        self.cluster
    }

    /// Returns the coordinators and the audit log.
    pub fn parts(&self) -> KafkaParts {
        self.parts
    }

    /// Returns the Kafka server.
    pub fn kafka(&self) -> &KafkaServer {
        &self.kafka
    }

    /// Returns the console, which a simulated machine reaches without the admin HTTP server.
    #[cfg(feature = "console")]
    pub fn console(&self) -> &Console {
        &self.console
    }

    /// Returns the address of the admin HTTP server, if there is one.
    pub fn admin_addr(&self) -> Option<SocketAddr> {
        self.admin.as_ref().map(AdminServer::local_addr)
    }

    /// Returns the address of the schema registry's listener, if it is on.
    pub fn registry_addr(&self) -> Option<SocketAddr> {
        self.rest.local_addr(HttpListener::Registry)
    }

    /// Returns the address of the HTTP proxy, if it is on.
    pub fn proxy_addr(&self) -> Option<SocketAddr> {
        self.rest.local_addr(HttpListener::Proxy)
    }

    /// Returns the address of the catalog of Iceberg tables, if it is on.
    pub fn iceberg_addr(&self) -> Option<SocketAddr> {
        self.rest.local_addr(HttpListener::Iceberg)
    }

    /// Returns the address on which the broker listens for other brokers.
    pub fn cluster_ip(&self) -> IpAddr {
        self.cluster_ip
    }

    /// Returns the absolute path of the data directory.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// Returns how segment files are read and written.
    pub fn files(&self) -> SegmentFileAccess {
        self.files
    }
}

/// Makes the checks that need the broker's id or the state of its cluster.
fn check_cluster(options: &BrokerOptions, cluster: &ClusterShard) -> Result<(), StartError> {
    if options.config.shard_direct {
        have_ids(cluster.node(), rt::shard_count())?;
    }
    services::optional::check_data(options, cluster)
}

async fn hand_over(cluster: rt::Sharded<ClusterShard>) {
    if cluster.local().state().nodes().len() > 1 {
        node::hand_over(cluster).await;
        rt::sleep(REDIRECT_TIME).await;
    }
}
