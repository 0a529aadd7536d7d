//! The first half of a start: reserves the ports, and derives the options of the cluster service
//! from the settings and the limits of the machine.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ailurus_client::error::plain;
use ailurus_cluster::{ClientLimits, ClusterOptions, Rescue};
use ailurus_kafka::listener::registration;
use ailurus_kafka::routing::nodes::why_not_direct;
use ailurus_kafka::{BoundListener, sasl};
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings, Layer};
use ailurus_storage::StorageConfig;

use crate::admin::{AdminServer, RestListeners, SpanExport};
use crate::data_dir::{self, disk_reserve};
use crate::error::StartError;
use crate::listen::certificates::Certificates;
use crate::listen::{listeners, peering};
use crate::memory::{MemoryPlan, Part};
use crate::options::BrokerOptions;
use crate::services::optional;
use crate::store;

/// Open files reserved for uses other than client connections and segments: journals, io_uring
/// instances, checkpoints, the admin listener.
const FILES_KEPT: usize = 256;

/// The memory in bytes that is planned for a connection that is not authenticated yet. This is a
/// message of the largest size with its buffer; honest clients need a fraction of it.
const UNAUTHENTICATED_BYTES: u64 = rt::net::TLS_HANDSHAKE_MEMORY_MAX as u64 / 2;

/// A broker that has its ports and has not opened its data directory yet.
pub struct Prepared {
    /// The options of the cluster service.
    pub cluster_options: ClusterOptions,
    pub(crate) listeners: Vec<BoundListener>,
    pub(crate) admin: Option<AdminServer>,
    pub(crate) rest: RestListeners,
    pub(crate) spans: SpanExport,
    pub(crate) cluster_ip: IpAddr,
    pub(crate) certificates: Certificates,
    pub(crate) table_store: Option<rt::ObjectStore>,
}

/// Reserves the ports, so that a wrong or used address is reported before the data directory is
/// changed. From here on, the admin server answers the liveness probe.
pub fn prepare(options: &BrokerOptions, rescue: Rescue) -> rt::BorrowingFuture<'_, Result<Prepared, StartError>> {
    Box::pin(async move {
        let config = &options.config;
        optional::check_settings(options)?;
        if config.shard_direct {
            have_ids(NodeId(config.node_id), rt::shard_count())?;
        }
        let settings = with_unauthenticated_max(options)?;
        let certificates = Certificates::default();
        sasl::startup::check(&settings).await.map_err(StartError::settings)?;
        let listeners = listeners::open(&settings, options.mode, connections_max(options), &certificates).await?;
        let admin = match &config.admin_listener {
            Some(addr) => Some(AdminServer::start(addr, &settings, &certificates).await?),
            None => None,
        };
        let mut peering = peering::prepare(config, listeners[0].sockets[0].local_addr(), &certificates, rescue).await?;
        peering.on_wait = admin.as_ref().map(AdminServer::wait_observer).unwrap_or_default();
        if settings.is_single_kafka_node() {
            peering.invitation_wait = Duration::ZERO;
        }
        let rest = RestListeners::start(options, &certificates).await?;
        let spans = SpanExport::prepare(config)?;
        let cluster_ip = peering.listen.ip();
        let files = ailurus_kafka::audit::files::check(config).await;
        files.map_err(|error| {
            StartError::unusable(error.kind(), format!("audit.file.dir cannot be written: {}", plain(&error)))
        })?;
        let tiering = store::open(config).await?;
        let table_store = store::open_for_tables(config).await?;
        let data_dir = data_dir::create(config).await?;
        let mut cluster_options = ClusterOptions {
            settings: Arc::new(settings),
            release: options.release.clone(),
            storage: storage(options, &data_dir),
            limits: limits(&options.memory),
            peering: Some(peering),
            tiering,
            keeps_tiered_records: !options.has_service("tiering"),
            endpoints: registration(&listeners, config.shard_direct),
        };
        (options.adjust)(&mut cluster_options);
        Ok(Prepared { cluster_options, listeners, admin, rest, spans, cluster_ip, certificates, table_store })
    })
}

/// Makes the checks of [`prepare`] that open no port and change no file. Names are not resolved.
/// Returns the warnings that a start would give about the port for other brokers and the store.
pub fn check(options: &BrokerOptions) -> rt::BorrowingFuture<'_, Result<Vec<String>, StartError>> {
    Box::pin(async move {
        let BrokerOptions { config, settings, memory, .. } = options;
        let (shards, certificates) = (memory.shards() as u16, Certificates::default());
        optional::check_settings(options)?;
        if config.shard_direct {
            have_ids(NodeId(config.node_id), shards)?;
        }
        sasl::startup::check(settings).await.map_err(StartError::settings)?;
        listeners::check(settings, shards, &certificates).await?;
        if let Some(addr) = &config.admin_listener {
            AdminServer::check(addr, settings, &certificates).await?;
        }
        RestListeners::check(options, &certificates).await?;
        SpanExport::check(config)?;
        let warnings = [peering::check(config, &certificates).await?, store::check(config).await?];
        data_dir::check(config).await?;
        Ok(warnings.into_iter().flatten().collect())
    })
}

/// Checks that each shard of this broker can have its own node id.
pub(crate) fn have_ids(broker: NodeId, shards: u16) -> Result<(), StartError> {
    why_not_direct(broker, shards.into()).map_or(Ok(()), |why| Err(StartError::settings(why)))
}

/// Returns the number of connections for which there are files and memory.
fn connections_max(options: &BrokerOptions) -> usize {
    let files = rt::fs::open_files_max();
    let has_tls = options.config.client_listeners().is_ok_and(|all| all.iter().any(|it| it.protocol.ends_with("SSL")));
    (files - FILES_KEPT.min(files / 4) - segment_files_max(&options.config))
        .saturating_sub(RestListeners::files_max(options))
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
        tail_bytes_max: config.storage_tail_max_bytes as u64 + config.storage_tail_extra_bytes as u64,
        spill_bytes_max: config.storage_spill_max_bytes as u64,
        kept_bytes_max: config.storage_kept_max_bytes as u64,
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
