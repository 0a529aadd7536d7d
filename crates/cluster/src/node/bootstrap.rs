//! The first half of a start: the broker finds out who it is, opens its replica of the controller's
//! log, and registers with the controller. Afterwards it knows the current state of the cluster.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{FormatLevel, NodeId, OwnerEpoch, ReplicaId};
use ailurus_partition::Partition;
use ailurus_replica::ReplicaHost;
use ailurus_rt::{self as rt, Sharded};
use ailurus_settings::{BrokerSettings, TopicOverrides};
use ailurus_storage::{DataDir, Log, LogConfig, LogId, StorageConfig, StorageError};

use super::error::{NodeStartError, RescuePlan};
use super::stores::Stores;
use crate::controller::command::{Command, Reply};
use crate::controller::{self, Controller, features};
use crate::metadata::brokers::{Address, BrokerRegistration, Candidate};
use crate::metadata::change::{CONTROLLER, CONTROLLER_REPLICA};
use crate::metadata::state::ClusterState;
use crate::node::housekeeping;
use crate::node::identity::{self, Identity, IdentityError, PartialIdentity};
use crate::node::options::{ClusterOptions, Peering, Rescue};
use crate::peers::gateway::{GatewayStage, Services};
use crate::peers::joining::{self, Contacts, JoinRefused};
use crate::peers::transport::Transport;
use crate::upgrade::directory::DirectoryLevel;

/// Value of `segment.bytes` for the controller's log.
const CONTROLLER_SEGMENT_BYTES: u64 = 4 << 20;
/// Number of election timeouts within which the other brokers elect a controller, if they can.
const ELECTION_TIMEOUTS_MAX: u32 = 5;

/// A broker that is registered with the controller.
pub(super) struct Bootstrapped {
    pub(super) stores: Stores,
    pub(super) identity: Identity,
    pub(super) hosts: Sharded<ReplicaHost>,
    pub(super) controller: Rc<Controller>,
    /// The state that the controller has published. Publishing is paused.
    pub(super) state: ClusterState,
    pub(super) directory_level: DirectoryLevel,
}

/// The inputs of a start.
pub(super) struct Bootstrap<'a> {
    pub(super) options: &'a ClusterOptions,
    pub(super) transport: &'a Transport,
}

impl Bootstrap<'_> {
    /// Opens the data directory and enters the cluster.
    pub(super) async fn enter(&self) -> Result<Bootstrapped, NodeStartError> {
        let (stores, dir) = (self.open_stores().await?, &self.options.storage.dir);
        let stored = match PartialIdentity::load(dir, self.wanted()).await? {
            None => self.found_or_join(&stores).await?.map(Into::into),
            stored => stored,
        };
        let (is_new, is_complete) =
            (stored.is_none(), stored.as_ref().is_some_and(|stored| stored.directory.is_some()));
        let wanted_cluster = self.wanted_cluster();
        let stored = stored.unwrap_or_else(|| PartialIdentity::invent(self.wanted(), wanted_cluster.as_deref()));
        if let Some(wanted) = wanted_cluster.filter(|wanted| *wanted != stored.cluster_id) {
            tracing::warn!(wanted, kept = stored.cluster_id, "cluster.id has no effect, because the cluster has an id");
        }
        let log = controller_log(&stores, stored.controller_replica, is_new).await?;
        // Logs why the controller's log cannot be read. Other offline logs are reported later, when
        // the names of their topics are known.
        let log_offline = |_: &_| housekeeping::log_offline(&stores.storage(), &ClusterState::default());
        let may_repair = is_complete && !self.seeds().is_empty() && self.rescue() == Rescue::No;
        let latest = match controller::latest_state(&log).await {
            // Start with an empty state. The seeds provide the addresses, and the repair restores
            // the records.
            Err(_) if may_repair && !log.repair().known_damage().is_empty() => ClusterState::default(),
            latest => latest.inspect_err(log_offline)?,
        };
        let identity = stored.clone().complete(latest.broker(stored.node).and_then(|broker| broker.directory));
        if is_new {
            check_unused(&identity, &latest, stores.has_partitions(CONTROLLER_REPLICA).await?)?;
        } else if !is_complete {
            // The directory id must be durable before the controller learns it.
            identity.keep(dir).await?;
        }
        self.learn_addresses(&identity, &latest)?;
        self.prepare_rescue(&stores, &identity, &log, &latest).await?;
        // A broker that is too old must not help to elect a controller, or get its log. The level
        // may be uncommitted, so the registration corrects it.
        self.transport.gateway.addresses.set_level(latest.format_level());
        drop(latest);
        let (hosts, controller) = self.open_controller(&identity, log).await?;
        let (host, storage) = (hosts.local(), stores.storage());
        let _repairing = rt::spawn(rt::TaskClass::Recovery, async move { host.repair_damage(&storage).await });
        self.register(&identity, &controller, is_new).await?;
        let state = controller.pause();
        let level = state.format_level();
        features::check_broker(level, &self.options.release.levels).map_err(JoinRefused)?;
        ailurus_settings::levels::check_start(&self.options.settings, level).map_err(JoinRefused)?;
        let directory_level = DirectoryLevel::new(stores.data_dir.clone(), level).await?;
        self.transport.gateway.addresses.set_level(level);
        Ok(Bootstrapped { stores, identity, hosts, controller, state, directory_level })
    }

    /// Returns the broker id in the settings, if there is one.
    fn wanted(&self) -> Option<NodeId> {
        Some(NodeId(self.options.settings.config().node_id)).filter(|id| id.0 >= 0)
    }

    /// Returns the cluster id in the settings, if there is one.
    fn wanted_cluster(&self) -> Option<String> {
        self.options.settings.config().cluster_id
    }

    fn seeds(&self) -> &[Address] {
        self.options.peering.as_ref().map_or(&[], |peering| &peering.seeds)
    }

    fn rescue(&self) -> Rescue {
        self.options.peering.as_ref().map_or(Rescue::No, |peering| peering.rescue)
    }

    /// Opens the storage. If a journal is damaged and the cluster works without this broker, the
    /// broker sets its data aside and returns with an empty directory.
    async fn open_stores(&self) -> Result<Stores, NodeStartError> {
        // An empty directory that may join a cluster must not be above the level of that cluster.
        let may_join = |peering: &Peering| !peering.seeds.is_empty() || !peering.invitation_wait.is_zero();
        let level_max = self.options.release.level_max();
        let level_initial =
            if self.options.peering.as_ref().is_some_and(may_join) { FormatLevel::FIRST } else { level_max };
        let config = &StorageConfig { level_initial, level_max, ..self.options.storage.clone() };
        match Stores::open(config).await {
            Err(error @ StorageError::Corrupt { .. }) if self.rescue() == Rescue::No => {
                let Ok(Some(stored)) = PartialIdentity::load(&config.dir, self.wanted()).await else {
                    return Err(error.into());
                };
                if !self.cluster_works(self.seeds().to_vec(), &stored.cluster_id, stored.node).await {
                    return Err(error.into());
                }
                let aside = DataDir::set_aside(config).await?;
                tracing::error!(%error, aside = %aside.display(), "the data was set aside; other brokers restore the replicas");
                Ok(Stores::open(config).await?)
            }
            opened => Ok(opened?),
        }
    }

    /// Returns whether the brokers at `addresses` have a controller other than the broker `own`.
    async fn cluster_works(&self, addresses: Vec<Address>, cluster_id: &str, own: NodeId) -> bool {
        let peering = self.options.peering.as_ref().filter(|_| !addresses.is_empty());
        let time_max =
            peering.map_or(Duration::ZERO, |peering| peering.replication.election_timeout * ELECTION_TIMEOUTS_MAX);
        let contacts = Contacts::new(&self.transport.gateway, addresses);
        rt::timeout(time_max, contacts.until_other_controller(cluster_id, own)).await.is_ok()
    }

    /// Waits for an invitation and returns its seeds, unless the settings name another broker as a
    /// seed.
    async fn invitation(&self) -> Option<Vec<Address>> {
        let is_alone = self.seeds().iter().all(|seed| Some(seed) == self.transport.address.as_ref());
        let wait = Some(self.options.peering.as_ref()?.invitation_wait).filter(|wait| is_alone && !wait.is_zero())?;
        let seeds = rt::timeout(wait, self.transport.gateway.until_invited(self.wanted())).await.ok()?;
        tracing::warn!("joining a cluster that expects a broker at this address; set cluster.seeds");
        Some(seeds)
    }

    /// Makes an empty data directory part of a cluster, and stores its identity. Returns `None` if
    /// there are no seeds.
    async fn found_or_join(&self, stores: &Stores) -> Result<Option<Identity>, NodeStartError> {
        let seeds = self.invitation().await.unwrap_or_else(|| self.seeds().to_vec());
        if seeds.is_empty() {
            return Ok(None);
        }
        let dir = &self.options.storage.dir;
        let pending = identity::pending_directory(dir).await?;
        if pending.is_none() && (!stores.logs.is_empty() || stores.has_partitions(CONTROLLER_REPLICA).await?) {
            return Err(IdentityError::Missing.into());
        }
        let directory = match pending {
            Some(directory) => directory,
            None => identity::keep_pending_directory(dir).await?,
        };
        let address = self.transport.address.clone().expect("a broker with seeds listens for other brokers");
        let candidate = Candidate { wanted: self.wanted(), directory, address };
        let identity =
            joining::found_or_join(&self.transport.gateway, candidate, &seeds, self.wanted_cluster()).await?;
        controller_log(stores, identity.controller_replica, true).await?;
        stores.storage().flush_all().await;
        identity.keep(dir).await?;
        Ok(Some(identity))
    }

    /// Learns where the other brokers were when this broker last ran, and opens a reserved port if
    /// there are any.
    fn learn_addresses(&self, identity: &Identity, latest: &ClusterState) -> Result<(), JoinRefused> {
        let others =
            identity.known_founders().chain(latest.known_brokers()).filter(|known| known.broker != identity.node);
        let others: Vec<_> = others.collect();
        let before = latest.broker(identity.node).and_then(|own| own.address.as_ref());
        let was_remote = !others.is_empty() && before.is_some_and(|before| !before.is_loopback());
        let has_peers = !others.is_empty() || identity.controller_founders().is_empty();
        let is_unreachable = match &self.transport.address {
            Some(own) => was_remote && own.is_loopback() && self.seeds().is_empty() && self.rescue() == Rescue::No,
            None => has_peers,
        };
        if is_unreachable {
            return Err(JoinRefused(
                "this data directory belongs to a cluster of several brokers: set --cluster-addr".to_owned(),
            ));
        }
        self.transport.open_reserved(has_peers);
        others.into_iter().for_each(|known| self.transport.gateway.addresses.guess(known));
        Ok(())
    }

    /// Makes this broker the only member of the controller's log, if the options ask for it.
    async fn prepare_rescue(
        &self,
        stores: &Stores,
        own: &Identity,
        log: &Rc<Log>,
        latest: &ClusterState,
    ) -> Result<(), NodeStartError> {
        if self.rescue() == Rescue::No {
            return Ok(());
        }
        let others = latest.known_brokers().filter(|known| known.broker != own.node).map(|known| known.address);
        if self.cluster_works(others.collect(), &own.cluster_id, own.node).await {
            return Err(
                JoinRefused("the other brokers have a controller, so the cluster needs no rescue".to_owned()).into()
            );
        }
        if self.rescue() == Rescue::Plan {
            return Err(NodeStartError::RescuePlanned(self.rescue_plan(stores, own.node, latest).await?));
        }
        Ok(ailurus_replica::refound(log, own.node, ailurus_replica::refoundings(log) + 1).await?)
    }

    async fn rescue_plan(
        &self,
        stores: &Stores,
        own: NodeId,
        state: &ClusterState,
    ) -> Result<RescuePlan, StorageError> {
        let mut partitions = Vec::new();
        for topic in state.topics() {
            for (partition, placed) in topic.iter() {
                let end = match placed.replica_on(own) {
                    Some(replica) => stores.end_of(partition, replica).await?,
                    None => None,
                };
                partitions.push((topic.name.to_string(), partition.partition, end));
            }
        }
        Ok(RescuePlan { others: state.nodes().filter(|node| *node != own).collect(), partitions })
    }

    /// Opens the controller. Until the second half of the start, its deltas are only used to learn
    /// addresses.
    async fn open_controller(
        &self,
        identity: &Identity,
        log: Rc<Log>,
    ) -> Result<(Sharded<ReplicaHost>, Rc<Controller>), NodeStartError> {
        let hosts = self.transport.start_hosts(identity).await;
        // Use Kafka's defaults regardless of the broker's settings. The latter are meant for users'
        // topics and may not suit this log, whose records have no keys, for example.
        let settings = Rc::new(TopicOverrides::default().config(&BrokerSettings::default()));
        hosts.local().elect_first(log.id().replica);
        let partition = Partition::open(log, &hosts.local(), &identity.controller_founders(), settings).await?;
        partition.lead_if_alone().await?;
        // The log stays small relative to the journal, so that its replay adds little time to a
        // start.
        let controller = Controller::new(partition, self.options.storage.journal_file_bytes / 64);
        let (gateway, own) = (self.transport.gateway.clone(), identity.node);
        controller.start(move |delta| {
            delta.known_brokers().filter(|known| known.broker != own).for_each(|known| gateway.addresses.learn(known));
            features::format_level_of(&delta.changes).into_iter().for_each(|level| gateway.addresses.set_level(level));
            async {}
        });
        Ok((hosts, controller))
    }

    /// Registers this broker, and makes the gateway answer as a member. A broker that `is_new`
    /// founds a cluster of one, and stores its identity before any other broker learns of it.
    async fn register(
        &self,
        identity: &Identity,
        controller: &Rc<Controller>,
        is_new: bool,
    ) -> Result<(), NodeStartError> {
        let (gateway, dir) = (&self.transport.gateway, &self.options.storage.dir);
        let registration = BrokerRegistration {
            broker: identity.node,
            directory: Some(identity.directory),
            endpoints: self.options.endpoints.clone(),
            rack: self.options.settings.config().broker_rack,
            address: self.transport.open_address(),
        };
        let registration = Command::RegisterBroker(registration.announcing(&self.options.release));
        let decide_here = async |command| match controller.submit(command, &self.options.settings, &[]).await {
            Ok(Reply::Refused(reason)) => Err(NodeStartError::Refused(JoinRefused(reason))),
            reply => reply.map(drop).map_err(|_| NodeStartError::Unavailable),
        };
        if self.rescue() == Rescue::Perform {
            decide_here(Command::KeepOnly(identity.node)).await?;
        }
        let is_alone =
            self.seeds().is_empty() && controller.accepts() && controller.replica().members().iter().count() == 1;
        if is_alone {
            decide_here(registration.clone()).await?;
        }
        if is_new {
            identity.keep(dir).await?;
        }
        identity::forget_pending_directory(dir).await?;
        let services = Rc::new(Services { identity: identity.clone(), controller: controller.clone(), running: None });
        gateway.enter(GatewayStage::Member(services.clone()));
        if !is_alone {
            joining::register(gateway, &services, &registration, self.seeds()).await?;
        }
        Ok(())
    }
}

/// Returns this broker's replica of the controller's log. It may be missing only if the broker
/// `is_new`.
async fn controller_log(stores: &Stores, replica: ReplicaId, is_new: bool) -> Result<Rc<Log>, NodeStartError> {
    // The cluster's history is never deleted by age or size, only by a snapshot that covers it. A
    // segment file is deleted when the snapshot covers all of it.
    let config = LogConfig {
        retention_ms: None,
        retention_bytes: None,
        segment_bytes: CONTROLLER_SEGMENT_BYTES,
        internal: true,
        ..LogConfig::default()
    };
    let (storage, id) = (stores.storage(), LogId { replica, topic: CONTROLLER, owner_epoch: OwnerEpoch(1) });
    match storage.find_log(id, config.clone()).await {
        Ok(Some(log)) => Ok(log),
        Ok(None) if is_new => Ok(storage.create_log(id, config).await?),
        // The directory of the log exists, but the journal that refers to it does not.
        Ok(None) | Err(StorageError::NotHere(_)) => Err(NodeStartError::HistoryMissing),
        Err(error) => Err(error.into()),
    }
}

/// Checks that a data directory without an identity has never been used. The directory is new, or
/// its first start ended before it stored the identity. In the latter case the state may contain
/// the registration of this broker, but nothing else.
fn check_unused(identity: &Identity, state: &ClusterState, has_logs: bool) -> Result<(), IdentityError> {
    let other = state.nodes().find(|node| *node != identity.node);
    match other {
        _ if has_logs || !state.is_unused() => Err(IdentityError::Missing),
        Some(kept) => Err(IdentityError::OtherNode { wanted: identity.node, kept }),
        None => Ok(()),
    }
}
