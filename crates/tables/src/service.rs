//! The tables on one shard: keeps a translator for each topic with a replica here, and a committer
//! for each one whose partition 0 leads here. It also carries their calls.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_registry::SchemaRegistry;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture, Sharded};
use ailurus_service::routing::{self, LeaderService};

use crate::catalog::TableCatalog;
use crate::committer::{self, TableCommitter};
use crate::convert::schemas::RecordSchemas;
use crate::error::TableError;
use crate::messages::{ANSWER_BYTES_MAX, LedOffsets, SendReport, TableAnswer, TableCall};
use crate::status::{TableOrder, TableState, TableStatus};
use crate::table::{TableResources, layout_of};
use crate::translator::Translator;

/// The shortest time between two comparisons with the cluster's state.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The interval at which a shard with tables releases records to retention.
const RELEASE_INTERVAL: Duration = Duration::from_secs(1);
/// The calls of a shard at a time. Their answers leave half of a connection to other channels.
const CALLS_MAX: u64 = 2;

/// A translator or a committer for each of some topics, with its task.
type Workers<T> = RefCell<BTreeMap<TopicId, (Rc<T>, rt::Task<()>)>>;

/// The tables on one shard.
pub(crate) struct TableService {
    pub cluster: Rc<ClusterShard>,
    pub catalog: TableCatalog,
    /// The address at which this broker serves the built-in catalog to readers.
    pub listener: Cell<Option<SocketAddr>>,
    /// An error is the reason why this broker writes no tables.
    resources: Result<TableResources, &'static str>,
    registry: Option<SchemaRegistry>,
    translators: Workers<Translator>,
    committers: Workers<TableCommitter>,
    calls: Rc<Semaphore>,
    all: OnceCell<Sharded<TableService>>,
    reconciler: Cell<Option<rt::Task<()>>>,
    gate: rt::Gate,
}

impl TableService {
    pub(crate) fn new(
        cluster: Rc<ClusterShard>,
        catalog: TableCatalog,
        resources: Result<TableResources, &'static str>,
        registry: Option<SchemaRegistry>,
    ) -> Self {
        let (listener, translators, committers, all, reconciler) = Default::default();
        let (calls, gate) = (Semaphore::new(CALLS_MAX), rt::Gate::new());
        TableService {
            cluster,
            catalog,
            listener,
            resources,
            registry,
            translators,
            committers,
            calls,
            all,
            reconciler,
            gate,
        }
    }

    /// Begins to follow the cluster's state. `all` is the service on all shards.
    pub(crate) fn start(self: &Rc<Self>, all: Sharded<TableService>) {
        assert!(self.all.set(all).is_ok(), "a service starts once");
        routing::listen(all);
        if let Ok(resources) = self.resources.clone() {
            self.reconciler.set(Some(rt::spawn(rt::TaskClass::Cluster, self.clone().reconcile(resources))));
        }
    }

    /// Ends all tasks wherever they wait. The next committer finds out what has taken effect.
    pub(crate) async fn close(&self) {
        if let Some(task) = self.reconciler.take() {
            task.cancel().await;
        }
        let translating = self.translators.take().into_values().map(|(_, task)| task);
        for task in translating.chain(self.committers.take().into_values().map(|(_, task)| task)) {
            task.cancel().await;
        }
        self.gate.close().await;
    }

    /// Returns the topics that have a table.
    pub(crate) fn topics(&self) -> Vec<(TopicId, Rc<str>)> {
        self.cluster.state().topics().filter(|topic| has_table(topic)).map(|it| (it.id, it.name.clone())).collect()
    }

    /// Returns the status of the tables that this shard commits, by topic.
    pub(crate) fn local_statuses(&self) -> Vec<(String, TableStatus)> {
        self.committers.borrow().values().map(|(it, _)| (it.tables[0].name.topic.clone(), it.status())).collect()
    }

    /// Returns the status of a table, whose lag includes all records that were stable before the
    /// call. Returns `None` if its committer does not answer.
    pub(crate) async fn status(&self, topic: TopicId) -> Option<TableStatus> {
        let surveys = self.one_partition_per_leader(topic).into_iter().map(|id| (id, TableCall::Survey)).collect();
        let led = |answer| if let TableAnswer::Survey(led) = answer { led } else { Vec::new() };
        let led = self.ask(surveys).await.into_iter().flat_map(led).collect();
        self.status_after(topic, led).await
    }

    /// Returns the status of a table from the latest reports of its leaders, and from `led`.
    pub(crate) async fn status_after(&self, topic: TopicId, led: Vec<LedOffsets>) -> Option<TableStatus> {
        let TableAnswer::Status(status) = self.ask_committer(topic, TableCall::Status(led)).await? else { return None };
        Some(status)
    }

    /// Passes an order to the committer of a table.
    pub(crate) async fn order(&self, topic: TopicId, order: TableOrder) -> Result<(), String> {
        match self.ask_committer(topic, TableCall::Order(order)).await {
            Some(TableAnswer::Done(result)) => result,
            _ => Err("the leader of partition 0 has not answered in time".to_owned()),
        }
    }

    async fn reconcile(self: Rc<Self>, resources: TableResources) {
        loop {
            let changed = self.cluster.changed().notified();
            self.reconcile_translators(&resources);
            self.reconcile_committers(&resources);
            rt::sleep(PAUSE_MIN).await;
            if self.translators.borrow().is_empty() {
                changed.await;
            } else {
                _ = rt::timeout(RELEASE_INTERVAL, changed).await;
            }
        }
    }

    fn reconcile_translators(self: &Rc<Self>, resources: &TableResources) {
        let (state, mut known) = (self.cluster.state(), self.translators.take());
        // During a restore, a topic may be back before the schemas of its records.
        for topic in state.topics().filter(|topic| has_table(topic) && !state.is_restoring()) {
            let partitions = Vec::from_iter(topic.iter().filter_map(|(id, _)| self.cluster.partition(id)));
            if partitions.is_empty() {
                continue;
            }
            let (translator, task) = known.remove(&topic.id).unwrap_or_else(|| {
                let translator = Translator::new(self.cluster.clone(), topic.id);
                let work = translator.clone().run(
                    resources.clone(),
                    RecordSchemas::new(self.registry),
                    self.reporter(topic.id),
                );
                (translator, rt::spawn(rt::TaskClass::Compaction, work))
            });
            translator.reconcile(partitions);
            self.translators.borrow_mut().insert(topic.id, (translator, task));
        }
    }

    fn reconcile_committers(&self, resources: &TableResources) {
        let (state, mut known) = (self.cluster.state(), self.committers.take());
        let leads = |id: &&TopicId| self.cluster.partition(first_of(**id)).is_some_and(|it| it.is_leader());
        for topic in self.translators.borrow().keys().filter(leads).filter_map(|id| state.topic_by_id(*id)) {
            let layout = layout_of(&self.cluster.topic_config(topic));
            let same = known.remove(&topic.id).filter(|(committer, _)| committer.tables[0].layout == layout);
            let (committer, task) = same.unwrap_or_else(|| {
                let committer = TableCommitter::new(self.cluster.clone(), resources, topic);
                (committer.clone(), rt::spawn(rt::TaskClass::Compaction, committer::run(committer, self.registry)))
            });
            committer.configure(topic);
            self.committers.borrow_mut().insert(topic.id, (committer, task));
        }
    }

    fn reporter(self: &Rc<Self>, topic: TopicId) -> SendReport {
        let service = self.clone();
        Rc::new(move |report| {
            let service = service.clone();
            Box::pin(async move {
                let answer = service.ask_committer(topic, TableCall::Report(Box::new(report))).await?;
                if let TableAnswer::Plan(plan) = answer { Some(plan) } else { None }
            })
        })
    }

    /// Returns a partition of `topic` for each shard that leads one, on any broker.
    fn one_partition_per_leader(&self, topic: TopicId) -> Vec<TopicIdPartition> {
        let (cluster, state) = (&self.cluster, self.cluster.state());
        let place_of = |id| {
            let (node, _) = cluster.leader(id)?;
            Some((node, if node == cluster.node() { cluster.shard_of(id) } else { cluster.status(id)?.shard_on(node) }))
        };
        let partitions = state.topic_by_id(topic).into_iter().flat_map(Topic::iter);
        BTreeMap::from_iter(partitions.filter_map(|(id, _)| Some((place_of(id)?, id)))).into_values().collect()
    }

    async fn ask_committer(&self, topic: TopicId, call: TableCall) -> Option<TableAnswer> {
        self.ask(vec![(first_of(topic), call)]).await.pop()
    }

    /// Sends each call to the leader of its partition, and returns the answers that arrive.
    fn ask(&self, calls: Vec<(TopicIdPartition, TableCall)>) -> rt::BorrowingFuture<'_, Vec<TableAnswer>> {
        Box::pin(async move {
            let _turn = self.calls.acquire(1).await;
            let (Ok(_pass), Some(all)) = (self.gate.enter(), self.all.get()) else { return Vec::new() };
            routing::ask_leaders(*all, calls).await.into_iter().flatten().flatten().collect()
        })
    }

    async fn answer(&self, id: TopicIdPartition, call: TableCall) -> Option<TableAnswer> {
        let committer = self.committers.borrow().get(&id.topic).map(|(committer, _)| committer.clone());
        Some(match call {
            TableCall::Report(report) => TableAnswer::Plan(committer?.on_report(*report)?),
            TableCall::Survey => TableAnswer::Survey(self.translators.borrow().get(&id.topic)?.0.led()),
            TableCall::Status(led) => TableAnswer::Status(committer.map_or_else(TableStatus::default, |committer| {
                committer.note_leaders(led);
                committer.status()
            })),
            TableCall::Order(order) => {
                TableAnswer::Done(committer?.obey(order).await.map_err(|error| error.to_string()))
            }
        })
    }

    /// Returns the answer of a broker that writes no tables for a `reason`.
    fn refuse(&self, id: TopicIdPartition, call: &TableCall, reason: &str) -> Option<TableAnswer> {
        let (error, partition) = (format!("broker {} {reason}", self.cluster.node()), self.cluster.partition(id)?);
        Some(match call {
            TableCall::Report(_) => return None,
            TableCall::Survey => TableAnswer::Survey(vec![LedOffsets {
                partition: id.partition,
                start: partition.log_start(),
                end: partition.committed_stable_end(),
                fault: Some(TableError::Stopped(error)),
                is_diverged: false,
            }]),
            TableCall::Status(_) => TableAnswer::Status(TableStatus {
                state: TableState::Stopped,
                error: Some(error),
                ..Default::default()
            }),
            TableCall::Order(_) => TableAnswer::Done(Err(error)),
        })
    }
}

impl LeaderService for TableService {
    const CHANNEL: Channel = Channel::Tables;
    const RESPONSE_BYTES_MAX: u32 = ANSWER_BYTES_MAX;

    type Request = TableCall;
    type Response = Option<TableAnswer>;

    fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    fn serve(self: Rc<Self>, partition: TopicIdPartition, call: TableCall) -> LocalBoxFuture<Option<TableAnswer>> {
        Box::pin(async move {
            match self.resources {
                Ok(_) => self.answer(partition, call).await,
                Err(reason) => self.refuse(partition, &call, reason),
            }
        })
    }
}

/// Reads the topic's own settings, which is cheap. The mode has no default of the broker.
fn has_table(topic: &Topic) -> bool {
    topic.configs.get("iceberg.mode").is_some_and(|mode| mode != "none") && !topic.is_internal()
}

fn first_of(topic: TopicId) -> TopicIdPartition {
    TopicIdPartition { topic, partition: PartitionId(0) }
}
