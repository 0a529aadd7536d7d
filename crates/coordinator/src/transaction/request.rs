//! Requests to the transaction coordinator, and its errors.

use serde::{Deserialize, Serialize};

use super::state::{ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions, TransactionVersion};
use crate::error::CoordinatorError;
use crate::pattern::RegexPattern;

/// Number of times that a write is verified. The marker of the previous transaction may arrive
/// during the first verification, which must then be repeated.
pub const VERIFICATIONS_MAX: usize = 2;

/// The reason why a request about a transaction was refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TransactionError {
    /// The coordinator cannot serve the request at present.
    Coordinator(CoordinatorError),
    /// The transactional id is empty or too long.
    InvalidId,
    /// The timeout is not positive, or above `transaction.max.timeout.ms`.
    InvalidTimeout,
    /// The transactional id is unknown, or has another producer id.
    UnknownProducer,
    /// The epoch is not the current one.
    Fenced,
    /// The request does not fit the state of the transaction.
    InvalidState,
    /// The partition is not part of an open transaction.
    PartitionNotAdded,
    /// The markers of the previous transaction are still being written. Retriable.
    Ending,
    /// The memory for transactions is used up. Retriable.
    NoMemory,
    /// No producer id could be reserved. Retriable.
    NoProducerId,
    /// The producer has used another connection, so the request may be a delayed one of an earlier
    /// transaction. The connection must be closed; a client that still waits then asks again.
    OldConnection,
}

impl From<CoordinatorError> for TransactionError {
    fn from(error: CoordinatorError) -> Self {
        TransactionError::Coordinator(error)
    }
}

/// The ways in which partitions come to be part of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum AddMode {
    /// The partitions are added. The transaction is opened if necessary.
    Add(TransactionVersion),
    /// The partitions must have been added before.
    Verify,
}

/// A request that partitions be part of the producer's open transaction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AddPartitionsToTxn {
    /// The transactional id.
    pub id: String,
    /// The producer.
    pub producer: ProducerIdAndEpoch,
    /// Whether the partitions are added or verified.
    pub how: AddMode,
    /// The partitions.
    pub partitions: TransactionPartitions,
}

/// The filters of ListTransactions. An empty filter matches all transactions.
#[derive(Clone, Debug, Default)]
pub struct TransactionFilter {
    /// Kafka's names of states.
    pub states: Vec<&'static str>,
    /// Producer ids.
    pub producer_ids: std::collections::BTreeSet<i64>,
    /// Matches transactions that began more than this many milliseconds ago.
    pub older_than_ms: Option<i64>,
    /// Matches transactional ids.
    pub pattern: Option<RegexPattern>,
}

impl TransactionFilter {
    pub(super) fn matches(&self, id: &str, transaction: &TransactionMetadata, now_ms: i64) -> bool {
        (self.states.is_empty() || self.states.contains(&transaction.state.name()))
            && (self.producer_ids.is_empty() || self.producer_ids.contains(&transaction.producer.id))
            && self.older_than_ms.is_none_or(|age| now_ms.saturating_sub(transaction.started_ms) > age)
            && self.pattern.as_ref().is_none_or(|pattern| pattern.matches(id))
    }
}
