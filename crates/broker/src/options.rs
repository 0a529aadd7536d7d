//! The options with which a broker starts.

use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::text::show_bytes;
use ailurus_cluster::{ClusterOptions, ClusterShard, Release};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::RelayTransport;
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings, IoBackend};

use crate::error::StartError;
use crate::memory::plan::Chosen;
use crate::memory::shortfall::divide_or_raise;
use crate::memory::{self, MemoryPlan, Part};
use crate::services::{self, ServiceRow};

/// The memory in bytes of a broker on a simulated machine. It is so large that it limits nothing.
const SIMULATED_MEMORY_BYTES: u64 = 64 << 30;

/// The most threads that work for tables. A pool has fewer than 64 threads.
const TABLE_THREADS_MAX: u64 = 63;

/// A function that creates the task of [`BrokerOptions::companion`].
type Companion = fn(Rc<ClusterShard>) -> rt::LocalBoxFuture<()>;

/// A function that gets a way to send requests with all rights, and prepares the cluster.
type FirstTask = Arc<dyn Fn(RelayTransport) -> rt::LocalBoxFuture<Result<(), StartError>> + Send + Sync>;

/// The checked input for starting a broker.
#[derive(Clone)]
pub struct BrokerOptions {
    /// All layers of settings.
    pub settings: Arc<BrokerSettings>,
    /// The values of `settings`, with their types.
    pub config: BrokerConfig,
    /// The division of `memory.bytes` among its uses.
    pub memory: MemoryPlan,
    /// The mode, which the banner shows and which affects the advertised address.
    pub mode: Mode,
    /// The program, as the broker announces it to its cluster.
    pub release: Release,
    /// The services, in the order of their start. Tests change the list; the memory plan covers
    /// those of the build.
    pub services: Vec<ServiceRow>,
    /// A task of the caller, which runs on shard 0 for as long as clients can be connected.
    pub companion: Option<Companion>,
    /// A task of the caller that runs once the broker serves, and before it reports that it is
    /// ready. Its failure is that of the start.
    pub before_ready: Option<FirstTask>,
    /// Changes the options of the cluster service after they were derived from the settings. Tests
    /// use this for limits of storage and replication that are smaller than any setting allows.
    pub adjust: Arc<dyn Fn(&mut ClusterOptions) + Send + Sync>,
}

/// The mode that the broker runs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The defaults of Apache Kafka.
    Production,
    /// The defaults for a developer's machine.
    Dev,
}

impl BrokerOptions {
    /// Returns the options for a broker on this machine, with checked `settings`. `available` is
    /// the memory in bytes that the machine has for the broker, if that is known.
    pub fn new(mut settings: BrokerSettings, mode: Mode, available: Option<u64>) -> Result<Self, StartError> {
        let memory = divide_or_raise(&mut settings, available, rt::process::cgroup::cpus() as u64, cpus_present());
        let memory = memory.map_err(|error| {
            StartError::settings(error).hint("increase --memory, reduce --shards, or reduce the configured parts")
        })?;
        warn_of_memory(&memory, available);
        Ok(BrokerOptions::with_memory(settings, mode, memory))
    }

    /// Returns the options for a broker on the simulated machine of the calling shard. They depend
    /// on nothing of the real machine, so no setting is derived from its memory or its CPUs, and
    /// there is neither an HTTP server nor a real object store.
    pub fn simulated(settings: BrokerSettings, adjust: impl Fn(&mut ClusterOptions) + Send + Sync + 'static) -> Self {
        let memory = MemoryPlan::new(SIMULATED_MEMORY_BYTES, rt::shard_count().into(), &Chosen::default());
        let memory = memory.expect("the memory is enough for any number of shards");
        let mut options = BrokerOptions::with_memory(settings, Mode::Production, memory);
        (options.config.admin_listener, options.config.remote_storage_url) = (None, None);
        (options.config.registry_listener, options.config.proxy_listener) = (None, None);
        (options.config.iceberg_listener, options.config.iceberg_storage_url) = (None, None);
        BrokerOptions { adjust: Arc::new(adjust), ..options }
    }

    fn with_memory(settings: BrokerSettings, mode: Mode, memory: MemoryPlan) -> Self {
        let config = settings.config();
        let release = Release::default();
        BrokerOptions {
            settings: Arc::new(settings),
            config,
            memory,
            mode,
            release,
            services: services::built_in(),
            companion: None,
            before_ready: None,
            adjust: Arc::new(|_| ()),
        }
    }

    pub(crate) fn has_service(&self, name: &str) -> bool {
        self.services.iter().any(|row| row.name == name)
    }

    /// Returns the addresses of the HTTP listeners for applications, as far as they are on.
    pub(crate) fn rest_listeners(&self) -> Vec<(HttpListener, &str)> {
        let BrokerConfig { registry_listener, proxy_listener, iceberg_listener, .. } = &self.config;
        let all = [
            (HttpListener::Registry, registry_listener),
            (HttpListener::Proxy, proxy_listener),
            (HttpListener::Iceberg, iceberg_listener),
        ];
        all.into_iter().filter_map(|(kind, addr)| Some((kind, addr.as_deref()?))).collect()
    }

    /// Returns the configuration of the runtime on which the broker is to start.
    pub fn runtime(&self) -> rt::RuntimeConfig {
        let BrokerOptions { config, memory, .. } = self;
        // Each shard encodes on one thread at a time.
        let for_tables = config.iceberg_storage_url.as_ref().map_or(0, |_| memory.shards().min(TABLE_THREADS_MAX));
        rt::RuntimeConfig {
            background_threads: for_tables as usize,
            shards: memory.shards() as usize,
            backend: match config.io_backend {
                IoBackend::Auto => rt::Backend::Auto,
                IoBackend::Uring => rt::Backend::Uring,
                IoBackend::Epoll => rt::Backend::Epoll,
            },
            memory: memory.requests_in_progress(),
            decompression_memory: memory.size(Part::Compression),
            storage_memory: memory.storage_buffers(),
            pin: match config.shard_pin {
                None => rt::Pinning::Auto,
                Some(true) => rt::Pinning::Always,
                Some(false) => rt::Pinning::Never,
            },
            direct_io: config.io_direct,
            disk_space_max: config.storage_max_bytes.map(|bytes| bytes as u64),
            disk_space_root: config.storage_max_bytes.and_then(|_| config.log_dirs.first().map(PathBuf::from)),
            ..rt::RuntimeConfig::default()
        }
    }
}

/// Returns the number of CPUs on which this process may run, whatever its quota is.
fn cpus_present() -> u64 {
    rustix::thread::sched_getaffinity(None).map_or(1, |cpus| cpus.count().into())
}

/// Warns if the limit leaves no memory for the kernel. The kernel would then kill the broker and
/// report it only in its own log.
fn warn_of_memory(plan: &MemoryPlan, available: Option<u64>) {
    if let Some(available) = available
        && plan.limit() > memory::default_limit(Some(available))
    {
        let (limit, available, wanted) =
            (show_bytes(plan.limit()), show_bytes(available), show_bytes(memory::default_limit(Some(available))));
        tracing::warn!(
            limit,
            available,
            "memory.bytes leaves too little for socket buffers and other memory of the kernel: set it to {wanted} or \
             less"
        );
    }
}
