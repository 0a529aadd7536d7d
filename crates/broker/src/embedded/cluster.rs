//! A cluster of embedded brokers, and its builder.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use super::directory::TemporaryDirectory;
use super::error::{EmbeddedError, EmbeddedErrorKind};
use super::settings::{self, BrokerSetup};
use super::thread::BrokerThread;
use crate::broker::StoppingBrokers;

/// The possible numbers of brokers, as for `ailurus start --brokers`.
const BROKERS: RangeInclusive<usize> = 1..=9;

/// The default limit for a start. It is far above the usual time, because tests share their CPUs.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Brokers in this process, on free loopback ports and with a temporary directory. Their ids count
/// from 1. Dropping this value stops them and removes the directory.
///
/// The brokers have their own threads. All methods block the calling thread and need no
/// asynchronous runtime, so they work in any kind of test.
#[must_use = "the brokers stop when this value is dropped"]
pub struct EmbeddedCluster {
    brokers: Vec<BrokerSlot>,
    bootstrap_servers: String,
    start_timeout: Duration,
    directory: TemporaryDirectory,
}

/// One broker of a cluster.
struct BrokerSlot {
    setup: BrokerSetup,
    /// `None` while the broker is stopped.
    thread: Option<BrokerThread>,
    /// Whether the broker was decommissioned, and so cannot start again.
    has_left: bool,
}

/// The options of an [`EmbeddedCluster`].
#[derive(Clone)]
#[must_use = "no broker runs before `start`"]
pub struct EmbeddedClusterBuilder {
    brokers: usize,
    settings: Vec<(String, String)>,
    start_timeout: Duration,
}

impl EmbeddedClusterBuilder {
    /// Sets the number of brokers, from 1 to 9. The default is 1.
    pub fn brokers(self, brokers: usize) -> Self {
        EmbeddedClusterBuilder { brokers, ..self }
    }

    /// Changes a setting of all brokers, as `ailurus start --set` does.
    pub fn set(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.push((name.into(), value.into()));
        self
    }

    /// Limits the time of this start and of each later one. The default is one minute.
    pub fn start_timeout(self, start_timeout: Duration) -> Self {
        EmbeddedClusterBuilder { start_timeout, ..self }
    }

    /// Starts the brokers, and waits until all of them serve clients.
    ///
    /// # Errors
    /// Returns the first failure. No broker runs then, and the directory is removed.
    pub fn start(self) -> Result<EmbeddedCluster, EmbeddedError> {
        let EmbeddedClusterBuilder { brokers, settings, start_timeout } = self;
        if !BROKERS.contains(&brokers) {
            let (least, most) = BROKERS.into_inner();
            return Err(EmbeddedError::invalid(format!("a cluster has {least} to {most} brokers, not {brokers}")));
        }
        let directory = TemporaryDirectory::create()?;
        let setups = settings::for_cluster(brokers, &settings, directory.path())?;
        let bootstrap_servers = setups.iter().map(|setup| setup.address.as_str()).collect::<Vec<_>>().join(",");
        let brokers = setups.into_iter().map(|setup| BrokerSlot { setup, thread: None, has_left: false }).collect();
        let mut cluster = EmbeddedCluster { brokers, bootstrap_servers, start_timeout, directory };
        cluster.start_all()?;
        Ok(cluster)
    }
}

impl EmbeddedCluster {
    /// Starts this number of brokers with the default settings.
    ///
    /// # Errors
    /// See [`EmbeddedClusterBuilder::start`].
    pub fn start(brokers: usize) -> Result<EmbeddedCluster, EmbeddedError> {
        EmbeddedCluster::builder().brokers(brokers).start()
    }

    /// Returns a builder for a cluster with other settings.
    pub fn builder() -> EmbeddedClusterBuilder {
        EmbeddedClusterBuilder { brokers: 1, settings: Vec::new(), start_timeout: START_TIMEOUT }
    }

    /// Returns the value for a client's `bootstrap.servers`: the address of each broker's first
    /// listener, in the order of the ids and separated by commas. It never changes.
    pub fn bootstrap_servers(&self) -> &str {
        &self.bootstrap_servers
    }

    /// Returns the URL of the schema registry at each broker, in the order of the ids. There are
    /// none unless `registry.listener` is set, for example to `127.0.0.1:0`. They never change.
    pub fn registry_urls(&self) -> Vec<&str> {
        self.brokers.iter().filter_map(|broker| broker.setup.registry_url.as_deref()).collect()
    }

    /// Like [`Self::registry_urls`], for the HTTP proxy and `proxy.listener`.
    pub fn proxy_urls(&self) -> Vec<&str> {
        self.brokers.iter().filter_map(|broker| broker.setup.proxy_url.as_deref()).collect()
    }

    /// Like [`Self::registry_urls`], for the catalog of tables and `iceberg.listener`.
    pub fn iceberg_urls(&self) -> Vec<&str> {
        self.brokers.iter().filter_map(|broker| broker.setup.iceberg_url.as_deref()).collect()
    }

    /// Checks that no broker has ended by itself.
    ///
    /// # Errors
    /// Returns the failure of a broker, until [`Self::stop_broker`] has returned it.
    pub fn check(&self) -> Result<(), EmbeddedError> {
        let mut threads = self.brokers.iter().filter_map(|broker| broker.thread.as_ref());
        threads.find_map(BrokerThread::failure).cloned().map_or(Ok(()), Err)
    }

    /// Stops one broker in an orderly way, as SIGTERM stops the binary. Does nothing if it is
    /// stopped.
    ///
    /// # Errors
    /// There is no such broker, or it has failed since its start. It is stopped in either case.
    pub fn stop_broker(&mut self, id: i32) -> Result<(), EmbeddedError> {
        let slot = self.slot(id)?;
        let stopped = slot.thread.take().map_or(Ok(()), |thread| thread.stop(StoppingBrokers::Alone));
        stopped.inspect_err(|error| slot.has_left |= error.kind() == EmbeddedErrorKind::Decommissioned)
    }

    /// Starts a stopped broker with its data and its ports, and waits until it serves clients. Does
    /// nothing if it runs. A majority, counting this broker, must run; otherwise use
    /// [`Self::start_all`].
    ///
    /// # Errors
    /// There is no such broker, [`Self::check`] fails, or the start fails. The broker then stays
    /// stopped.
    pub fn start_broker(&mut self, id: i32) -> Result<(), EmbeddedError> {
        self.slot(id)?;
        self.start_stopped(|candidate| candidate == id)
    }

    /// Starts all stopped brokers together, except decommissioned ones, and waits until they serve
    /// clients.
    ///
    /// # Errors
    /// [`Self::check`] fails, or a start fails. These brokers then all stay stopped.
    pub fn start_all(&mut self) -> Result<(), EmbeddedError> {
        let left: Vec<i32> = self.slots().filter(|(_, slot)| slot.has_left).map(|(id, _)| id).collect();
        self.start_stopped(|id| !left.contains(&id))
    }

    /// Stops all brokers and removes the directory. Dropping the cluster does the same, but can
    /// only log errors.
    ///
    /// # Errors
    /// A broker has failed since its start, or the directory cannot be removed.
    pub fn stop(mut self) -> Result<(), EmbeddedError> {
        self.stop_together(|_| true).and(self.directory.remove())
    }

    fn slot(&mut self, id: i32) -> Result<&mut BrokerSlot, EmbeddedError> {
        let count = self.brokers.len();
        let found = self.slots().find_map(|(candidate, slot)| (candidate == id).then_some(slot));
        found.ok_or_else(|| EmbeddedError::invalid(format!("there is no broker {id}; the ids are 1 to {count}")))
    }

    fn slots(&mut self) -> impl Iterator<Item = (i32, &mut BrokerSlot)> {
        (1..).zip(&mut self.brokers)
    }

    fn start_stopped(&mut self, is_wanted: impl Fn(i32) -> bool) -> Result<(), EmbeddedError> {
        self.check()?;
        let stopped = self.slots().filter(|(id, slot)| is_wanted(*id) && slot.thread.is_none());
        let ids: Vec<i32> = stopped.map(|(id, _)| id).collect();
        self.start_together(&ids).inspect_err(|_| {
            // Other failures of this start are consequences of the first one.
            _ = self.stop_together(|id| ids.contains(&id));
        })
    }

    fn start_together(&mut self, ids: &[i32]) -> Result<(), EmbeddedError> {
        let (began, (progress, events)) = (Instant::now(), mpsc::channel());
        let running = self.slots().filter(|(id, slot)| slot.thread.is_some() || ids.contains(id));
        let running: Vec<i32> = running.map(|(id, _)| id).collect();
        for (id, slot) in self.slots().filter(|(id, _)| ids.contains(id)) {
            slot.thread = Some(BrokerThread::spawn(id, slot.setup.options.clone(), running.clone(), progress.clone())?);
        }
        let mut waiting = ids.to_vec();
        while let Some(&first) = waiting.first() {
            let Ok(event) = events.recv_timeout(self.start_timeout.saturating_sub(began.elapsed())) else {
                let message = format!("not ready after {:?}; a majority of the brokers must run", self.start_timeout);
                return Err(EmbeddedError::new(EmbeddedErrorKind::TimedOut, message).of_broker(first));
            };
            let ready = event?;
            waiting.retain(|id| *id != ready);
        }
        Ok(())
    }

    /// Stops brokers at the same time, and returns the first failure among them.
    fn stop_together(&mut self, is_wanted: impl Fn(i32) -> bool) -> Result<(), EmbeddedError> {
        let wanted = self.slots().filter(|(id, _)| is_wanted(*id));
        let mut threads: Vec<BrokerThread> = wanted.filter_map(|(_, slot)| slot.thread.take()).collect();
        threads.iter_mut().for_each(|thread| thread.request_stop(StoppingBrokers::WithCluster));
        let outcomes: Vec<_> = threads.into_iter().map(|thread| thread.stop(StoppingBrokers::WithCluster)).collect();
        outcomes.into_iter().collect()
    }
}

impl Drop for EmbeddedCluster {
    fn drop(&mut self) {
        if let Err(error) = self.stop_together(|_| true) {
            tracing::error!("{error}");
        }
    }
}

impl fmt::Debug for EmbeddedCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("EmbeddedCluster");
        fields.field("bootstrap_servers", &self.bootstrap_servers).field("directory", &self.directory.path());
        fields.finish_non_exhaustive()
    }
}

/// Leaves out the settings, which may contain secrets.
impl fmt::Debug for EmbeddedClusterBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmbeddedClusterBuilder").field("brokers", &self.brokers).finish_non_exhaustive()
    }
}

#[cfg(test)]
impl EmbeddedCluster {
    pub(super) fn directory(&self) -> std::path::PathBuf {
        self.directory.path().to_owned()
    }

    pub(super) fn set_start_timeout(&mut self, start_timeout: Duration) {
        self.start_timeout = start_timeout;
    }

    /// Returns the options for the next start of a broker.
    pub(super) fn options(&mut self, id: i32) -> &mut crate::options::BrokerOptions {
        &mut self.slot(id).expect("the broker exists").setup.options
    }
}
