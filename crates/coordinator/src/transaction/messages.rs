//! The requests between transaction coordinators and the leaders of partitions.

use ailurus_model::{Offset, Term, TopicId};
use ailurus_partition::{TransactionMarker, TransactionOutcome};
use serde::{Deserialize, Serialize};

use super::request::{AddPartitionsToTxn, TransactionError};
use super::state::ProducerIdAndEpoch;

/// A request to the leader of a partition.
#[derive(Serialize, Deserialize)]
pub(super) enum TransactionRequest {
    /// Asks the coordinator whether a partition may open a transaction. The ids are those of the
    /// named topics, as the sender knows them.
    AddPartitions(AddPartitionsToTxn, Vec<TopicId>),
    /// Asks a partition to end a transaction.
    Mark(MarkerRequest),
}

/// The response to the [`TransactionRequest`] of the same name.
#[derive(Serialize, Deserialize)]
pub(super) enum TransactionResponse {
    /// The end of the coordinator's log while the transaction was open.
    AddPartitions(Result<Offset, TransactionError>),
    Mark(Result<(), MarkerError>),
}

/// A request to append a marker.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct MarkerRequest {
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) commits: bool,
    pub(super) coordinator_epoch: i32,
    /// The end of the coordinator's log after the decision, and the only term in which the
    /// partition may accept the request. Together they keep a delayed request from ending a later
    /// transaction. `None` for the marker of an operator.
    pub(super) fence: Option<(Offset, Term)>,
}

impl MarkerRequest {
    pub(super) fn marker(&self) -> TransactionMarker {
        TransactionMarker {
            producer_id: self.producer.id,
            producer_epoch: self.producer.epoch,
            coordinator_epoch: self.coordinator_epoch,
            outcome: if self.commits { TransactionOutcome::Commit } else { TransactionOutcome::Abort },
            decided_at: self.fence.map(|(decided_at, _)| decided_at),
        }
    }
}

/// The reason why a marker was not written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MarkerError {
    /// This broker does not lead the partition, or not in the expected term.
    NotLeader,
    /// The partition cannot store the marker at present.
    Unavailable,
    /// The partition knows a later epoch of the producer.
    ProducerFenced,
    /// The partition has a marker of a later coordinator.
    CoordinatorFenced,
}
