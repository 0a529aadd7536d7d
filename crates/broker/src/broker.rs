//! Starts the parts of the broker in order: admin HTTP server, data directory and storage, cluster,
//! coordinator, Kafka API. A stop hands the leaderships over first.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ailurus_admin::{Admin, AdminError, Bound};
use ailurus_client::address;
use ailurus_client::error::plain;
use ailurus_cluster::node;
use ailurus_cluster::{ClientLimits, Cluster, ClusterOptions, Rescue};
use ailurus_coordinator::Groups;
use ailurus_kafka::listener::registration;
use ailurus_kafka::nodes::why_not_direct;
use ailurus_kafka::{BoundListener, KafkaServer, sasl};
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings, Layer};
use ailurus_storage::StorageConfig;

use crate::access;
use crate::admin::guard;
use crate::error::{StartError, cannot_listen};
use crate::listen::addresses::{everywhere, everywhere_without_ipv6, first_address};
use crate::listen::certificates::Certificates;
use crate::listen::{listeners, peering};
use crate::memory::{MemoryPlan, Part};
use crate::metrics;
use crate::options::BrokerOptions;

/// Time that connections have to end when the broker stops.
const GOODBYE: Duration = Duration::from_secs(3);

/// Time for which clients are still served after the leaderships were handed over. Their next
/// request tells them the new leader, which is faster and safer than a closed connection.
const REDIRECT_TIME: Duration = Duration::from_millis(500);

/// Open files reserved for uses other than client connections and segments: journals, io_uring
/// instances, checkpoints, the admin listener.
const FILES_KEPT: usize = 256;

/// The memory in bytes that is planned for a connection that is not authenticated yet. This is a
/// message of the largest size with its buffer; honest clients need a fraction of it.
const UNAUTHENTICATED_BYTES: u64 = rt::net::TLS_HANDSHAKE_MEMORY_MAX as u64 / 2;

/// How segment files are read and written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Files {
    /// With direct I/O, without the page cache.
    Direct,
    /// Through the page cache, because `io.direct` is off.
    BufferedByChoice,
    /// Through the page cache, because the file system does not support direct I/O.
    BufferedByNeed,
    /// Unknown, because the file system could not be checked.
    Unknown,
}

/// A running broker.
pub struct Broker {
    cluster: rt::Sharded<Cluster>,
    groups: Groups,
    kafka: KafkaServer,
    /// See [`BrokerOptions::companion`].
    companion: Option<rt::Task<()>>,
    admin: Option<Admin>,
    data_dir: PathBuf,
    files: Files,
    /// The address on which the broker listens for other brokers.
    cluster_ip: IpAddr,
    /// Reloads the certificates for as long as the broker runs.
    _certificates: Certificates,
}

/// A broker that has its ports and has not opened its data directory yet.
pub struct Prepared {
    /// The options of the cluster service.
    pub cluster_options: ClusterOptions,
    listeners: Vec<BoundListener>,
    admin: Option<Admin>,
    cluster_ip: IpAddr,
    certificates: Certificates,
}

/// Reserves the ports, so that a wrong or used address is reported before the data directory is
/// changed. From here on, the admin server answers the liveness probe.
pub async fn prepare(options: &BrokerOptions, rescue: Rescue) -> Result<Prepared, StartError> {
    let config = &options.config;
    if config.shard_direct {
        have_ids(NodeId(config.node_id), rt::shard_count())?;
    }
    let settings = with_unauthenticated_max(options)?;
    let certificates = Certificates::default();
    sasl::startup::check(&settings).await.map_err(StartError::settings)?;
    let listeners = listeners::open(&settings, options.mode, connections_max(options), &certificates).await?;
    let admin = match &config.admin_listener {
        Some(addr) => {
            Some(Admin::start(listen_admin(addr).await?, guard::protection(&settings, &certificates).await?)?)
        }
        None => None,
    };
    let peering = peering::prepare(config, listeners[0].sockets[0].local_addr(), &certificates, rescue).await?;
    let cluster_ip = peering.listen.ip();
    let files = ailurus_kafka::audit::files::check(config).await;
    files.map_err(|error| StartError::settings(format!("audit.file.dir cannot be written: {}", plain(&error))))?;
    let data_dir = data_dir(config).await?;
    let cluster_options = ClusterOptions {
        settings: Arc::new(settings),
        storage: storage(options, &data_dir),
        limits: limits(&options.memory),
        peering: Some(peering),
        endpoints: registration(&listeners, config.shard_direct),
    };
    Ok(Prepared { cluster_options, listeners, admin, cluster_ip, certificates })
}

/// Starts all parts of the broker. Runs on shard 0. Clients can connect only after everything else
/// has started, because some of them treat a connection that ends without an answer as a different
/// protocol.
pub async fn start(options: &BrokerOptions) -> Result<Broker, StartError> {
    let Prepared { cluster_options, listeners, admin, cluster_ip, certificates } = prepare(options, Rescue::No).await?;
    let (config, data_dir) = (&options.config, cluster_options.storage.dir.clone());
    let cluster = node::start(cluster_options).await?;
    if config.shard_direct
        && let Err(error) = have_ids(cluster.local().node(), rt::shard_count())
    {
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
    let kafka = KafkaServer::start(cluster, groups, listeners, config.shard_direct).await;
    kafka.load_token_keys(|url| Box::pin(ailurus_admin::download(url)));
    let files = files(config, &data_dir).await;
    if let Some(admin) = &admin {
        admin.attach(metrics::sources(cluster, kafka.shards(), &certificates));
    }
    Ok(Broker { cluster, groups, kafka, admin, data_dir, files, cluster_ip, _certificates: certificates, companion })
}

/// Checks that each shard of this broker can have its own node id.
fn have_ids(broker: NodeId, shards: u16) -> Result<(), StartError> {
    why_not_direct(broker, shards.into()).map_or(Ok(()), |why| Err(StartError::settings(why)))
}

impl Broker {
    /// Stops all parts in reverse order. Acknowledged records are flushed, and the data directory
    /// is marked as cleanly closed.
    pub async fn stop(self) {
        // Start flushing the records that `write.caching` acknowledged from memory before waiting
        // for clients and scrapes. A second signal in that time would otherwise lose them.
        node::flush_now(self.cluster);
        self.kafka.flush_now().await;
        self.hand_over().await;
        if let Some(admin) = self.admin {
            // Stopping the admin server blocks, and may wait for a scrape that needs this shard. So
            // it must not run on the shard.
            rt::run_blocking(move || admin.stop()).await;
        }
        self.kafka.stop(GOODBYE).await;
        if let Some(companion) = self.companion {
            companion.cancel().await;
        }
        self.groups.stop().await;
        node::stop(self.cluster).await;
    }

    async fn hand_over(&self) {
        if self.cluster.local().state().nodes().len() > 1 {
            node::hand_over(self.cluster).await;
            rt::sleep(REDIRECT_TIME).await;
        }
    }

    /// Returns the cluster service.
    pub fn cluster(&self) -> rt::Sharded<Cluster> {
        self.cluster
    }

    /// Returns the Kafka server.
    pub fn kafka(&self) -> &KafkaServer {
        &self.kafka
    }

    /// Returns the address of the admin HTTP server, if there is one.
    pub fn admin_addr(&self) -> Option<SocketAddr> {
        self.admin.as_ref().map(|admin| admin.local_addr())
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
    pub fn files(&self) -> Files {
        self.files
    }
}

/// Returns the number of connections for which there are files and memory.
fn connections_max(options: &BrokerOptions) -> usize {
    let files = rt::fs::open_files_max();
    let has_tls = options.config.client_listeners().is_ok_and(|all| all.iter().any(|it| it.protocol.ends_with("SSL")));
    (files - FILES_KEPT.min(files / 4) - segment_files_max(&options.config))
        .min(options.memory.connections_max(has_tls))
}

/// Returns the settings with the default of `max.connections.unauthenticated` for this machine.
fn with_unauthenticated_max(options: &BrokerOptions) -> Result<BrokerSettings, StartError> {
    let with_memory = (options.memory.size(Part::Connections) / UNAUTHENTICATED_BYTES) as usize;
    // Authenticated clients keep at least half of the files.
    let most =
        with_memory.min(connections_max(options) / 2).clamp(1, options.config.max_connections_unauthenticated as usize);
    let mut settings = (*options.settings).clone();
    settings.set(Layer::Profile, "max.connections.unauthenticated", &most.to_string()).map_err(StartError::settings)?;
    Ok(settings)
}

/// Returns the number of segment files that may be open on all shards. It is at most a quarter of
/// all files, so that enough remain for connections.
fn segment_files_max(config: &BrokerConfig) -> usize {
    let wanted = config.storage_handles_max as usize * usize::from(rt::shard_count());
    wanted.min(rt::fs::open_files_max() / 4)
}

/// Returns the free disk space in bytes below which a broker refuses records, given
/// `storage.min.free.bytes` and `storage.max.bytes`. If the size of the directory is limited, the
/// reserve is at most a quarter of that limit, so that most of it can be used.
pub fn disk_reserve(min_free: i64, max: Option<i64>) -> i64 {
    max.map_or(min_free, |max| min_free.min(max / 4))
}

async fn listen_admin(text: &str) -> Result<Bound, StartError> {
    if let Ok(addr) = text.parse() {
        return Ok(Bound::bind(addr)?);
    }
    let wrong = |error| StartError::settings(format!("admin.listener: {error}"));
    if let Some(how) = incomplete_address(text) {
        return Err(StartError::settings(format!("admin.listener: {how}")));
    }
    match text.strip_prefix(':').map(str::parse) {
        Some(Ok(port)) => match Bound::bind(everywhere(port)) {
            Err(AdminError::Bind(_, error)) if error.kind() != io::ErrorKind::AddrInUse => {
                Ok(Bound::bind(everywhere_without_ipv6(port))?)
            }
            bound => Ok(bound?),
        },
        _ => {
            let (host, port) = address::parse(text).map_err(wrong)?;
            Ok(Bound::bind(first_address("admin.listener", &host, port).await?)?)
        }
    }
}

/// Returns advice for an address without a port or a host.
fn incomplete_address(text: &str) -> Option<String> {
    let is_bare_ipv6 = text.matches(':').count() > 1 && !text.contains(']');
    let port = text.rsplit_once(':').filter(|_| !is_bare_ipv6).and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        Some(_) => None,
        None if text.parse::<u16>().is_ok() => Some(format!("host missing: write 127.0.0.1:{text}")),
        None if is_bare_ipv6 => Some(format!("port missing: write [{text}]:9644")),
        None => Some(format!("port missing: write {}:9644", text.trim_end_matches(':'))),
    }
}

async fn data_dir(config: &BrokerConfig) -> Result<PathBuf, StartError> {
    let dir = match &config.log_dirs[..] {
        [dir] => PathBuf::from(dir),
        [] => return Err(StartError::settings("log.dirs: the data directory is missing")),
        _ => {
            return Err(StartError::settings(
                "log.dirs: only one directory is supported; join several disks in one file system",
            ));
        }
    };
    let unusable = |error: io::Error| cannot_use(&dir, &error);
    rt::fs::create_dir_all(&dir).await.map_err(unusable)?;
    rt::fs::check_writable(&dir).await.map_err(unusable)?;
    if rt::fs::exists(&dir.join("meta.properties")).await.map_err(unusable)? {
        let sentence = format!("{} holds data of Apache Kafka, which Ailurus cannot read", dir.display());
        return Err(StartError::settings(sentence).hint(
            "choose another directory with --data-dir; clients can copy topics from the old broker to the new one",
        ));
    }
    std::path::absolute(&dir).map_err(unusable)
}

fn cannot_use(dir: &Path, error: &io::Error) -> StartError {
    match error.kind() {
        io::ErrorKind::PermissionDenied => StartError::new(rt::Fatal::System, access::no_write_access(dir))
            .hint("change its owner, or choose another directory with --data-dir"),
        _ => {
            let sentence = format!("cannot use the data directory {}: {}", dir.display(), plain(error));
            StartError::new(rt::Fatal::System, sentence).hint("choose another directory with --data-dir")
        }
    }
}

/// Checks whether the file system of the data directory supports direct I/O, with a file that
/// always exists.
async fn files(config: &BrokerConfig, dir: &Path) -> Files {
    if !config.io_direct {
        return Files::BufferedByChoice;
    }
    let options = rt::OpenOptions { direct: true, ..rt::OpenOptions::default() };
    let probed = async {
        let file = rt::File::open(&dir.join("ailurus.version"), options).await?;
        let direct = file.is_direct();
        file.close().await.map(|()| direct)
    };
    match probed.await {
        Ok(true) => Files::Direct,
        Ok(false) => {
            tracing::warn!(dir = %dir.display(), "the file system does not support O_DIRECT: files are written \
            through the page cache and flushed");
            Files::BufferedByNeed
        }
        Err(error) => {
            tracing::warn!(%error, "cannot test whether the file system supports O_DIRECT");
            Files::Unknown
        }
    }
}

/// Returns the memory limits of each shard for the state of clients.
fn limits(memory: &MemoryPlan) -> ClientLimits {
    ClientLimits {
        group_bytes: memory.per_shard(Part::Groups),
        session_bytes: memory.per_shard(Part::Sessions),
        producer_bytes: memory.per_shard(Part::Producers),
        transaction_bytes: memory.per_shard(Part::Transactions),
    }
}

fn storage(options: &BrokerOptions, dir: &Path) -> StorageConfig {
    let config = &options.config;
    StorageConfig {
        commit_bytes_max: options.memory.commit_bytes_max(),
        journal_file_bytes: config.journal_file_bytes as u64,
        journal_bytes_max: config.journal_max_bytes as u64,
        write_caching_bytes_max: config.storage_write_caching_max_bytes as u64,
        tail_bytes_max: config.storage_tail_max_bytes as u64,
        cache_bytes: config.storage_cache_bytes as u64,
        handles_max: segment_files_max(config) / usize::from(rt::shard_count()),
        min_free_bytes: disk_reserve(config.storage_min_free_bytes, config.storage_max_bytes) as u64,
        direct_io: config.io_direct,
        clean_interval: config.clean_interval(),
        compaction_map_bytes: config.log_cleaner_dedupe_buffer_size as u64 / u64::from(rt::shard_count()),
        scrub_interval: u64::try_from(config.storage_scrub_interval_ms).ok().map(Duration::from_millis),
        scrub_bytes_per_second: config.storage_scrub_bytes_per_second as u64 / u64::from(rt::shard_count()),
        ..StorageConfig::new(dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_admin_address_needs_a_host_and_a_port() {
        let cases = [
            ("127.0.0.1:9644", None),
            (":9644", None),
            ("[::1]:9644", None),
            ("localhost", Some("port missing: write localhost:9644")),
            ("localhost:", Some("port missing: write localhost:9644")),
            ("::1", Some("port missing: write [::1]:9644")),
            ("9644", Some("host missing: write 127.0.0.1:9644")),
        ];
        for (text, how) in cases {
            assert_eq!(incomplete_address(text).as_deref(), how, "{text}");
        }
    }
}
