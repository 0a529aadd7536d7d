//! Access to transactions from any shard, for the Kafka API.
//!
//! The requests of clients are served only by the broker that coordinates their id. They are sent
//! to the shard that leads its partition, and wait there.

use std::rc::Rc;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::TransactionOutcome;
use ailurus_partition::producers::ids::ProducerOwner;
use ailurus_rt::{self as rt, Instant, Lane, Sharded};
use ailurus_security::Principal;
use ailurus_service::routing;

use super::driver::{self, TransactionRuntime};
use super::messages::{MarkerError, MarkerRequest, TransactionRequest, TransactionResponse};
use super::offsets::{self, TransactionalCommit};
use super::owners::{assigns_owners, idempotent_id};
use super::request::{AddPartitionsToTxn, TransactionError, TransactionFilter};
use super::rules::{EndTxn, InitProducerId};
use super::service::TransactionService;
use super::state::{ProducerIdAndEpoch, TransactionMetadata, TransactionState, TransactionVersion};
use super::stm::{TransactionCounts, TransactionStm};
use crate::error::CoordinatorError;
use crate::group::handle::Groups;
use crate::group::request::PartitionErrors;

/// A handle to the transaction coordinator of the whole broker. It can be copied freely and used on
/// any shard.
#[derive(Clone, Copy)]
pub struct Transactions {
    parts: Sharded<TransactionService>,
    groups: Groups,
}

/// A transactional id in the reply to ListTransactions, with its producer id and its state.
pub type TransactionOverview = (String, i64, TransactionState);

impl Transactions {
    /// Starts the coordinator on every shard.
    pub fn start(groups: Groups) -> rt::LocalBoxFuture<Self> {
        Box::pin(async move {
            let parts = Sharded::start(move |_| TransactionService::new(groups.here())).await;
            parts.map(Lane::Cluster, move |part: &Rc<TransactionService>| part.start(parts)).await;
            Transactions { parts, groups }
        })
    }

    /// Stops the coordinator. Must be called before `groups` is stopped.
    pub fn stop(self) -> rt::LocalBoxFuture<()> {
        Box::pin(async move {
            self.parts.map_async(Lane::Cluster, async |part: Rc<TransactionService>| part.close().await).await;
            routing::stop(self.parts).await;
        })
    }

    /// Returns the partition of `__transaction_state` that stores this id, or `None` if the topic
    /// does not exist. The leader of the partition coordinates the id.
    pub fn partition_of(&self, id: &str) -> Option<TopicIdPartition> {
        self.parts.local().shard.runtimes.partition_of(id)
    }

    /// Returns an unused producer id for a producer of `principal` without transactions, or `None`
    /// if the controller cannot be reached.
    pub async fn next_producer_id(&self, principal: &Principal) -> Option<i64> {
        let part = self.parts.local();
        let serial = part.shard.next_producer_id().await?;
        Some(idempotent_id(&part.shard.cluster, principal, serial))
    }

    /// Handles InitProducerId: fences earlier producers of the id, and aborts their transaction.
    /// `resumes` is the id and epoch of a running producer that only needs a new epoch.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub async fn init(
        &self,
        id: String,
        timeout_ms: i32,
        resumes: Option<ProducerIdAndEpoch>,
    ) -> Result<ProducerIdAndEpoch, TransactionError> {
        let has_owner = assigns_owners(&self.parts.local().shard.cluster);
        let owner = if has_owner { ProducerOwner::TransactionalId } else { ProducerOwner::Nobody };
        let request = InitProducerId { timeout_ms, resumes, owner };
        self.on_owner(self.partition_of(&id), async move |part| {
            part.shard.decide(&id, |stm, now, ids, effects| stm.init(now, &id, request, ids, effects)).await
        })
        .await
    }

    /// Handles AddPartitionsToTxn and AddOffsetsToTxn, from a connection that was accepted at
    /// `connected_at`. The caller must have checked that the partitions exist.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub async fn add(&self, request: AddPartitionsToTxn, connected_at: Instant) -> Result<(), TransactionError> {
        let partition = self.partition_of(&request.id);
        let add =
            async move |part: Rc<TransactionService>| part.shard.add_partitions(&request, Some(connected_at)).await;
        self.on_owner(partition, add).await.map(drop)
    }

    /// Asks the coordinator, on whichever broker it is, whether partitions of this broker may open
    /// a transaction. Returns the value for [`ailurus_partition::TransactionConfirmed::opened_at`].
    ///
    /// # Errors
    /// [`TransactionError`].
    pub async fn add_partitions(&self, request: AddPartitionsToTxn) -> Result<Offset, TransactionError> {
        self.parts.local().add_partitions_anywhere(request).await
    }

    /// Handles EndTxn. Returns the id and epoch for the next transaction as soon as the decision is
    /// committed. The markers are written afterwards.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub async fn end(
        &self,
        id: String,
        producer: ProducerIdAndEpoch,
        outcome: TransactionOutcome,
        version: TransactionVersion,
        connected_at: Instant,
    ) -> Result<ProducerIdAndEpoch, TransactionError> {
        let request = (EndTxn { producer, outcome, version }, connected_at);
        self.on_owner(self.partition_of(&id), async move |part| {
            part.shard.decide(&id, |stm, now, ids, effects| stm.end(now, &id, request, ids, effects)).await
        })
        .await
    }

    /// Handles TxnOffsetCommit. The caller must have removed partitions that do not exist.
    ///
    /// # Errors
    /// The error for all partitions.
    pub async fn commit_offsets(
        &self,
        mut request: TransactionalCommit,
        connected_at: Instant,
    ) -> Result<PartitionErrors, TransactionError> {
        let checked_at = self.groups.note_topics(&mut request.offsets);
        let partition = self.groups.partition_of(&request.offsets.group_id);
        self.on_owner(partition, async move |part| offsets::commit(&part, request, checked_at, connected_at).await)
            .await
    }

    /// Returns when the group that a producer of protocol version 1 has added last got its first
    /// offsets of that transaction. Returns `None` if this broker does not know that it got any.
    pub async fn offsets_arrived_at(&self, id: String) -> Option<Instant> {
        let partition = self.partition_of(&id);
        let look = async move |part: Rc<TransactionService>| {
            Ok(part.shard.runtime_of(&id)?.look(|stm| stm.offsets_arrived_at(&id))?)
        };
        self.on_owner(partition, look).await.ok()?
    }

    /// Handles WriteTxnMarkers for partitions of this broker, with which an operator ends a
    /// transaction that no coordinator knows. The results are in the order of the partitions.
    pub async fn write_markers(
        &self,
        producer: ProducerIdAndEpoch,
        outcome: TransactionOutcome,
        coordinator_epoch: i32,
        partitions: Vec<TopicIdPartition>,
    ) -> Vec<Result<(), MarkerError>> {
        let marker =
            MarkerRequest { producer, commits: outcome == TransactionOutcome::Commit, coordinator_epoch, fence: None };
        let requests = partitions.into_iter().map(|partition| (partition, TransactionRequest::Mark(marker))).collect();
        let result = |response| match response {
            Some(TransactionResponse::Mark(result)) => result,
            _ => Err(MarkerError::NotLeader),
        };
        routing::ask_here(self.parts, requests).await.into_iter().map(result).collect()
    }

    /// Handles DescribeTransactions for one id.
    ///
    /// # Errors
    /// [`TransactionError::UnknownProducer`] if the id is unknown, or an error of the coordinator.
    pub async fn describe(&self, id: String) -> Result<TransactionMetadata, TransactionError> {
        self.on_owner(self.partition_of(&id), async move |part| {
            let runtime = part.shard.runtime_of(&id)?;
            driver::decide(&runtime, &id, |stm, _, _| stm.get(&id).cloned().ok_or(TransactionError::UnknownProducer))
                .await
        })
        .await
    }

    /// Handles ListTransactions for the ids of all shards.
    ///
    /// # Errors
    /// A partition is still loading.
    pub async fn list(&self, filter: TransactionFilter) -> Result<Vec<TransactionOverview>, CoordinatorError> {
        let this = *self;
        let list = move |_| {
            let filter = filter.clone();
            async move { this.list_here(&filter).await }
        };
        let lists: Result<Vec<_>, _> = self.parts.map_async(Lane::Kafka, list).await.into_iter().collect();
        Ok(lists?.concat())
    }

    /// Handles ListTransactions for the ids of this shard.
    ///
    /// # Errors
    /// A partition is still loading.
    pub async fn list_here(&self, filter: &TransactionFilter) -> Result<Vec<TransactionOverview>, CoordinatorError> {
        let mut listed = Vec::new();
        for runtime in self.parts.local().shard.runtimes.all() {
            match list_ids(&runtime, filter, &mut listed).await {
                // Another broker leads this partition and lists its ids.
                Ok(()) | Err(CoordinatorError::NotCoordinator) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(listed)
    }

    /// Returns the numbers of ids and transactions that this shard coordinates.
    pub fn counts_here(&self) -> TransactionCounts {
        let runtimes = self.parts.local().shard.runtimes.all();
        let counts = runtimes.iter().filter_map(|runtime| runtime.look(TransactionStm::counts).ok());
        counts.fold(TransactionCounts::default(), |sum, more| TransactionCounts {
            ids: sum.ids + more.ids,
            ongoing: sum.ongoing + more.ongoing,
            ending: sum.ending + more.ending,
        })
    }

    /// Runs `ask` on the shard that owns this partition of an internal topic.
    async fn on_owner<R, F>(
        &self,
        partition: Option<TopicIdPartition>,
        ask: impl FnOnce(Rc<TransactionService>) -> F + Send + 'static,
    ) -> Result<R, TransactionError>
    where
        R: Send + 'static,
        F: Future<Output = Result<R, TransactionError>> + 'static,
    {
        let partition = partition.ok_or(CoordinatorError::CoordinatorNotAvailable)?;
        let shard = self.parts.local().shard.cluster.shard_of(partition).ok_or(CoordinatorError::NotCoordinator)?;
        self.parts.on_async(shard, Lane::Kafka, ask).await
    }
}

/// Adds the matching ids of a partition to `listed`. Other tasks may run between two ids, because a
/// pattern may be slow.
async fn list_ids(
    runtime: &TransactionRuntime,
    filter: &TransactionFilter,
    listed: &mut Vec<TransactionOverview>,
) -> Result<(), CoordinatorError> {
    let mut last: Rc<str> = Rc::from("");
    loop {
        let next = runtime.look(|stm| {
            let (id, transaction) = stm.after(&last).next()?;
            if filter.matches(id, transaction, rt::unix_ms()) {
                listed.push((id.to_string(), transaction.producer.id, transaction.state));
            }
            Some(id.clone())
        })?;
        let Some(next) = next else { return Ok(()) };
        last = next;
        rt::yield_if_needed().await;
    }
}
