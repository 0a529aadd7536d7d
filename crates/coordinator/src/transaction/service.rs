//! The running transaction coordinator of one shard: loads the partitions that the shard leads,
//! sends the markers of their transactions, and serves the requests of other shards and brokers.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, PartitionId, TopicId, TopicIdPartition};
use ailurus_partition::{Partition, TransactionOutcome};
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, Instant, Lane, LocalBoxFuture, Sharded};
use ailurus_service::routing::{self, LeaderService};
use ailurus_stm::Runtime;

use super::driver::{self, TransactionEffectSink, TransactionRuntime};
use super::markers;
use super::messages::{MarkerError, MarkerRequest, TransactionRequest, TransactionResponse};
use super::request::{AddPartitionsToTxn, TransactionError};
use super::shard::TransactionShard;
use super::state::{TransactionMetadata, TransactionState};
use super::stm::{TransactionEffects, TransactionStm};
use crate::error::CoordinatorError;
use crate::group::coordinator::GroupCoordinator;

/// The first pause before markers are sent again. Each further pause is twice as long.
const RETRY_MIN: Duration = Duration::from_millis(2);
/// The longest such pause.
const RETRY_MAX: Duration = Duration::from_millis(200);

/// Time after which a transaction whose markers are not accepted is logged.
const STUCK_TIME: Duration = Duration::from_secs(30);

/// The transaction coordinator on one shard, with its tasks.
pub(super) struct TransactionService {
    pub(super) shard: TransactionShard,
    /// The group coordinator of this shard, which keeps the offsets of transactions.
    pub(super) groups: Rc<GroupCoordinator>,
    parts: OnceCell<Sharded<TransactionService>>,
    reconciler: Cell<Option<rt::Task<()>>>,
    gate: rt::Gate,
}

impl LeaderService for TransactionService {
    const CHANNEL: Channel = Channel::Transactions;
    const RESPONSE_BYTES_MAX: u32 = 16;
    type Request = TransactionRequest;
    type Response = TransactionResponse;

    fn cluster(&self) -> &Rc<ClusterShard> {
        &self.shard.cluster
    }

    fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    fn serve(
        self: Rc<Self>,
        partition: TopicIdPartition,
        request: TransactionRequest,
    ) -> LocalBoxFuture<TransactionResponse> {
        Box::pin(async move {
            match request {
                TransactionRequest::AddPartitions(request, topics) => {
                    TransactionResponse::AddPartitions(self.add_partitions_here(&request, &topics).await)
                }
                TransactionRequest::Mark(request) => {
                    TransactionResponse::Mark(markers::write(&self.groups, partition, request).await)
                }
            }
        })
    }
}

impl TransactionService {
    pub(super) fn new(groups: Rc<GroupCoordinator>) -> Self {
        let shard = TransactionShard::new(groups.cluster().clone());
        TransactionService { shard, groups, parts: OnceCell::new(), reconciler: Cell::new(None), gate: rt::Gate::new() }
    }

    /// Begins to load partitions and to serve other brokers. `parts` is the service on all shards.
    pub(super) fn start(self: &Rc<Self>, parts: Sharded<TransactionService>) {
        assert!(self.parts.set(parts).is_ok(), "a service is started once");
        routing::listen(parts);
        self.reconciler.set(Some(rt::spawn(rt::TaskClass::Cluster, self.clone().run_reconciler())));
    }

    /// Closes all runtimes, and waits for the requests that are being served.
    pub(super) async fn close(&self) {
        self.reconciler.set(None);
        self.shard.runtimes.close();
        self.gate.close().await;
    }

    /// Asks the coordinator of a transaction, on whichever broker it is; see
    /// [`TransactionShard::add_partitions`].
    pub(super) async fn add_partitions_anywhere(
        &self,
        request: AddPartitionsToTxn,
    ) -> Result<Offset, TransactionError> {
        let unavailable = CoordinatorError::CoordinatorNotAvailable;
        let _pass = self.gate.enter().map_err(|_| unavailable)?;
        let find = || self.shard.runtimes.partition_of(&request.id);
        if find().is_none() && !self.cluster().catch_up().await {
            return Err(unavailable.into());
        }
        let partition = find().ok_or(TransactionError::UnknownProducer)?;
        let topics =
            request.partitions.keys().filter_map(|name| Some(self.cluster().state().topic(name)?.id)).collect();
        match routing::ask_leader(self.parts(), partition, TransactionRequest::AddPartitions(request, topics)).await {
            Some(TransactionResponse::AddPartitions(result)) => result,
            _ => Err(unavailable.into()),
        }
    }

    /// Serves [`TransactionRequest::AddPartitions`]. Transactions store the names of topics. If
    /// this broker still knew a deleted topic of the same name, it would send the markers there.
    async fn add_partitions_here(
        &self,
        request: &AddPartitionsToTxn,
        topics: &[TopicId],
    ) -> Result<Offset, TransactionError> {
        let are_known = topics.iter().all(|topic| self.cluster().state().topic_by_id(*topic).is_some());
        if !are_known && !self.cluster().catch_up().await {
            return Err(CoordinatorError::CoordinatorNotAvailable.into());
        }
        self.shard.add_partitions(request, None).await
    }

    /// Returns the time before which connections may carry a delayed EndTxn for a partition that
    /// loads now. Clients have sent such requests here only if this broker has led the partition
    /// before.
    async fn old_before(&self, partition: PartitionId) -> Instant {
        let has_led = move |part: &Rc<TransactionService>| part.shard.ever_led.borrow().contains(&partition);
        let has_led = self.parts().map(Lane::Kafka, has_led).await.contains(&true);
        self.shard.ever_led.borrow_mut().insert(partition);
        if has_led { rt::now() } else { Instant::ZERO }
    }

    /// Returns whether this broker has loaded a partition of groups more than once since its start.
    pub(super) async fn has_reloaded_groups(&self, partition: PartitionId) -> bool {
        let loads = move |part: &Rc<TransactionService>| part.groups.loads_of(partition);
        self.parts().map(Lane::Kafka, loads).await.iter().sum::<u64>() > 1
    }

    fn parts(&self) -> Sharded<TransactionService> {
        *self.parts.get().expect("the service is started before it is used")
    }

    async fn run_reconciler(self: Rc<Self>) {
        loop {
            let changed = self.shard.runtimes.changed();
            self.shard.runtimes.reconcile(|partition| self.begin(partition));
            changed.await;
        }
    }

    fn begin(self: &Rc<Self>, partition: Rc<Partition>) -> Rc<TransactionRuntime> {
        let runtime = Runtime::new(partition, TransactionEffectSink::new(), self.shard.runtimes.attention());
        // Consumers wait for the markers of loaded transactions, so this is no background work.
        runtime.spawn(rt::TaskClass::Cluster, self.clone().run_stm(runtime.clone()));
        runtime
    }

    /// Loads a partition, and then ends its transactions as they are decided.
    async fn run_stm(self: Rc<Self>, runtime: Rc<TransactionRuntime>) {
        let old_before = self.old_before(runtime.log().partition().id().partition).await;
        let Some(stm) = runtime.read_log(|| self.shard.empty_stm(old_before)).await else { return };
        let ending = stm.after("").filter(|(_, transaction)| transaction.state.is_ending());
        let mut ending: Vec<Rc<str>> = ending.map(|(id, _)| id.clone()).collect();
        stm.after("").for_each(|(_, transaction)| mark_loaded(transaction.state));
        runtime.serve(stm);
        let interval = self.cluster().settings().transaction_remove_expired_transaction_cleanup_interval_ms;
        runtime
            .spawn(rt::TaskClass::Compaction, driver::sweep(runtime.clone(), Duration::from_millis(interval as u64)));
        loop {
            for id in ending {
                runtime.spawn(rt::TaskClass::Kafka, self.clone().finish(runtime.clone(), id));
            }
            ending = runtime.sink.take_ending().await;
        }
    }

    /// Ends a transaction: waits until its decision is committed, writes the markers, and stores
    /// that it is complete. Gives up only if the runtime is closed.
    async fn finish(self: Rc<Self>, runtime: Rc<TransactionRuntime>, id: Rc<str>) {
        let Ok(Some(transaction)) = runtime.look(|stm| stm.get(&id).cloned()) else { return };
        let (decided_at, mut decided) = (runtime.log().end(), Ok::<(), CoordinatorError>(()));
        if !rt::planted!("send markers before the decision is committed") {
            runtime.until_acked(&mut decided).await;
        }
        if decided.is_err() {
            return;
        }
        let mut unmarked = self.partitions_of(&transaction).await;
        let marker = MarkerRequest {
            producer: transaction.producer,
            commits: transaction.state.outcome() == Some(TransactionOutcome::Commit),
            coordinator_epoch: runtime.log().term().0,
            fence: None,
        };
        let complete = |stm: &mut TransactionStm, now, effects: &mut TransactionEffects| {
            stm.complete(now, &id, effects);
            Ok::<(), CoordinatorError>(())
        };
        let (mut pause, mut stuck_at) = (RETRY_MIN, Some(rt::now() + STUCK_TIME));
        while runtime.check_serving().is_ok() {
            // A deleted topic may have a successor of the same name, to which the producer wrote.
            if unmarked.iter().any(|partition| self.cluster().state().topic_by_id(partition.topic).is_none()) {
                unmarked = self.partitions_of(&transaction).await;
            }
            unmarked = self.send_markers(unmarked, marker, decided_at).await;
            if unmarked.is_empty() && runtime.carry_out(complete).flatten().is_ok() {
                return;
            }
            if let Some(partition) = unmarked.first().filter(|_| stuck_at.take_if(|at| *at <= rt::now()).is_some()) {
                let transactional_id = rt::log_excerpt(&id);
                tracing::warn!(transactional_id, %partition, "a transaction cannot end: a partition takes no marker");
            }
            rt::sleep(pause).await;
            pause = RETRY_MAX.min(2 * pause);
        }
    }

    /// Returns those partitions of a transaction that still exist.
    async fn partitions_of(&self, transaction: &TransactionMetadata) -> Vec<TopicIdPartition> {
        let mut is_current = false;
        loop {
            let named =
                transaction.partitions.iter().flat_map(|(topic, numbers)| numbers.iter().map(move |n| (topic, n)));
            let found: Vec<_> = named.map(|(topic, number)| self.find(topic, *number)).collect();
            if is_current || found.iter().all(Option::is_some) {
                return found.into_iter().flatten().collect();
            }
            is_current = self.cluster().catch_up().await;
            if !is_current {
                rt::sleep(RETRY_MAX).await;
            }
        }
    }

    fn find(&self, topic: &str, number: i32) -> Option<TopicIdPartition> {
        let state = self.cluster().state();
        let topic = state.topic(topic)?;
        (usize::try_from(number).ok()? < topic.partitions.len()).then(|| topic.partition(PartitionId(number)))
    }

    /// Sends the marker to each partition once. Returns the partitions that still need it.
    async fn send_markers(
        &self,
        partitions: Vec<TopicIdPartition>,
        marker: MarkerRequest,
        decided_at: Offset,
    ) -> Vec<TopicIdPartition> {
        let cluster = self.cluster();
        let request = |partition: &TopicIdPartition| {
            let term = cluster.leader(*partition).map(|(_, term)| term).unwrap_or_default();
            (*partition, TransactionRequest::Mark(MarkerRequest { fence: Some((decided_at, term)), ..marker }))
        };
        let responses = routing::ask_leaders(self.parts(), partitions.iter().map(request).collect()).await;
        // A partition learns a later epoch only after the transaction has ended there.
        let is_marked = |response: &_| {
            matches!(response, Some(TransactionResponse::Mark(Ok(()) | Err(MarkerError::ProducerFenced))))
        };
        let unmarked = partitions.into_iter().zip(responses).filter(|(_, response)| !is_marked(response));
        unmarked.map(|(partition, _)| partition).collect()
    }
}

/// Marks the unfinished states in which the simulator must move a coordinator.
fn mark_loaded(state: TransactionState) {
    match state {
        TransactionState::Ongoing => rt::rare!("transactions: an open transaction is loaded"),
        TransactionState::Prepare(TransactionOutcome::Commit) => {
            rt::rare!("transactions: an unfinished commit is loaded")
        }
        TransactionState::Prepare(TransactionOutcome::Abort) => {
            rt::rare!("transactions: an unfinished abort is loaded")
        }
        TransactionState::Empty | TransactionState::Complete(_) => {}
    }
}
