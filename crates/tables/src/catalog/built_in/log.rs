//! Runs the state of the catalog on the leader of its topic, and reaches it from any shard.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::controller::catalog_topic;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_cluster::{CATALOG_TOPIC, ClusterShard};
use ailurus_model::{FormatLevel, PartitionId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, Lane, LocalBoxFuture, Sharded};
use ailurus_service::protocol;
use ailurus_service::routing::{self, LeaderService};
use ailurus_stm::{Runtime, Runtimes, StmError, until_space};

use super::pointers::{KEY_BYTES_MAX, PointerRequest, PointerResponse, PointerStm, TEXT_BYTES_MAX, TablePointer};
use crate::catalog::names::TableName;
use crate::error::TableError;

/// The time for which a read is repeated. It is longer than a failover usually takes.
const READ_TIME_MAX: Duration = Duration::from_secs(4);
/// The pause before a read is repeated.
const READ_PAUSE: Duration = Duration::from_millis(100);

/// A handle to the replicated pointers. It can be used on any shard.
#[derive(Clone, Copy)]
pub(crate) struct PointerLog(Sharded<PointerService>);

/// The part of the log on one shard.
struct PointerService {
    cluster: Rc<ClusterShard>,
    runtimes: Runtimes<PointerStm>,
    reconciler: Cell<Option<rt::Task<()>>>,
    gate: rt::Gate,
}

impl PointerLog {
    pub(crate) async fn start(cluster: Sharded<ClusterShard>) -> Self {
        let parts = Sharded::start(move |_| PointerService::new(cluster.local())).await;
        parts.map(Lane::Cluster, move |part: &Rc<PointerService>| part.start(parts)).await;
        PointerLog(parts)
    }

    pub(crate) async fn stop(self) {
        self.0.map_async(Lane::Cluster, async |part: Rc<PointerService>| part.close().await).await;
        routing::stop(self.0).await;
    }

    /// Creates the topic if it is missing.
    pub(super) async fn create_topic(self) -> Result<(), TableError> {
        if self.partition().is_some() {
            return Ok(());
        }
        let cluster = self.0.local().cluster.clone();
        cluster
            .state()
            .format_level()
            .allows(FormatLevel::THIRD, "The catalog of tables")
            .map_err(TableError::Stopped)?;
        let command = Command::CreateTopics(vec![catalog_topic::definition(&cluster.settings())]);
        let Ok(Reply::Topics(mut results)) = cluster.submit_audited(command).await else { return Err(unanswered()) };
        match results.pop().ok_or_else(unanswered)? {
            Ok(_) | Err(TopicRefusal::Exists) => Ok(()),
            Err(refusal) => {
                let (code, reason) = protocol::of_topic(&refusal);
                let reason = reason.as_deref().unwrap_or(code.message());
                Err(TableError::Unavailable(format!("the topic {CATALOG_TOPIC} cannot be created: {reason}")))
            }
        }
    }

    /// Returns the current entry of a table.
    pub(crate) async fn get(self, namespace: &str, name: &str) -> Result<Option<TablePointer>, TableError> {
        if namespace.len() + name.len() >= KEY_BYTES_MAX {
            return Ok(None);
        }
        match self.read(PointerRequest::Get { key: format!("{namespace}.{name}") }).await? {
            PointerResponse::Current(pointer) => Ok(pointer),
            PointerResponse::Page(..) => Err(unanswered()),
        }
    }

    /// Returns all tables in the order of their names.
    pub(crate) async fn list(self) -> Result<Vec<TableName>, TableError> {
        let mut all = Vec::new();
        loop {
            let request = PointerRequest::List { after: all.last().map(TableName::to_string).unwrap_or_default() };
            let PointerResponse::Page(names, has_more) = self.read(request).await? else { return Err(unanswered()) };
            all.extend(names);
            if !has_more {
                return Ok(all);
            }
        }
    }

    /// Replaces the entry of a table if it is the `expected` one.
    pub(super) async fn swap(
        self,
        name: &TableName,
        expected: Option<TablePointer>,
        new: Option<TablePointer>,
    ) -> Result<(), TableError> {
        if new.as_ref().is_some_and(|pointer| pointer.location.len() > TEXT_BYTES_MAX) {
            return Err(TableError::Stopped(format!("the location of {name} has more than {TEXT_BYTES_MAX} bytes")));
        }
        let request = PointerRequest::Swap { key: name.to_string(), expected, new: new.clone() };
        let response = self.ask(request).await.ok_or_else(unanswered)?;
        if response == PointerResponse::Current(new) { Ok(()) } else { Err(TableError::Conflict) }
    }

    fn read(self, request: PointerRequest) -> LocalBoxFuture<Result<PointerResponse, TableError>> {
        Box::pin(async move {
            let (cluster, began) = (self.0.local().cluster.clone(), rt::now());
            while began.elapsed() < READ_TIME_MAX {
                // Another broker may just have created the topic.
                if self.partition().is_none() && cluster.catch_up().await && self.partition().is_none() {
                    return Ok(PointerStm::default().decide(request, &mut Vec::new()));
                }
                match self.ask(request.clone()).await {
                    Some(response) => return Ok(response),
                    None => rt::sleep(READ_PAUSE).await,
                }
            }
            Err(unanswered())
        })
    }

    async fn ask(self, request: PointerRequest) -> Option<PointerResponse> {
        routing::ask_leader(self.0, self.partition()?, request).await?
    }

    fn partition(self) -> Option<TopicIdPartition> {
        self.0.local().cluster.state().topic(CATALOG_TOPIC).map(|topic| topic.partition(PartitionId(0)))
    }
}

fn unanswered() -> TableError {
    TableError::Unavailable(format!("the catalog is unavailable: no leader of {CATALOG_TOPIC} has answered"))
}

impl PointerService {
    fn new(cluster: Rc<ClusterShard>) -> Self {
        let runtimes = Runtimes::new(cluster.clone(), CATALOG_TOPIC);
        PointerService { cluster, runtimes, reconciler: Cell::new(None), gate: rt::Gate::new() }
    }

    fn start(self: &Rc<Self>, parts: Sharded<PointerService>) {
        routing::listen(parts);
        if self.cluster.settings().has_built_in_catalog() {
            self.reconciler.set(Some(rt::spawn(rt::TaskClass::Cluster, self.clone().reconcile())));
        }
    }

    async fn close(&self) {
        self.reconciler.set(None);
        self.runtimes.close();
        self.gate.close().await;
    }

    async fn reconcile(self: Rc<Self>) {
        loop {
            let changed = self.runtimes.changed();
            self.runtimes.reconcile(|partition| self.begin(partition));
            changed.await;
        }
    }

    /// Loads the state from a partition that this shard has begun to lead.
    fn begin(&self, partition: Rc<Partition>) -> Rc<Runtime<PointerStm>> {
        let runtime = Runtime::new(partition, (), self.runtimes.attention());
        let loading = runtime.clone();
        runtime.spawn(rt::TaskClass::Cluster, async move {
            if let Some(stm) = loading.read_log(PointerStm::default).await {
                loading.serve(stm);
            }
        });
        runtime
    }
}

impl LeaderService for PointerService {
    const CHANNEL: Channel = Channel::Catalog;
    const RESPONSE_BYTES_MAX: u32 = (TEXT_BYTES_MAX + KEY_BYTES_MAX) as u32;
    type Request = PointerRequest;
    type Response = Option<PointerResponse>;

    fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    fn serve(self: Rc<Self>, at: TopicIdPartition, request: PointerRequest) -> LocalBoxFuture<Self::Response> {
        Box::pin(async move {
            if matches!(request, PointerRequest::Swap { .. }) {
                until_space(&self.cluster).await.ok()?;
            }
            let runtime = self.runtimes.get(at.partition)?;
            let decided =
                runtime.ask(|stm, _, records| Ok::<_, StmError>((stm.decide(request, records), !records.is_empty())));
            let (response, has_appended) = decided.await.ok()?.ok()?;
            // A replaced leader would return an old pointer, by which a sweep deletes live files.
            (has_appended || runtime.confirm_leadership().await).then_some(response)
        })
    }
}
