//! The stored state of a transactional id.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_partition::TransactionOutcome;
use serde::{Deserialize, Serialize};

/// Partition numbers by topic name.
pub type TransactionPartitions = BTreeMap<String, BTreeSet<i32>>;

/// A producer id with its epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProducerIdAndEpoch {
    /// The producer id.
    pub id: i64,
    /// The producer epoch.
    pub epoch: i16,
}

/// The version of the transaction protocol that a request belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TransactionVersion {
    /// The client adds partitions itself, and keeps its epoch from one transaction to the next.
    One,
    /// Partitions are added by the first write, and each transaction has its own epoch (KIP-890).
    Two,
}

/// The state of the latest transaction of an id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransactionState {
    /// The producer has not begun a transaction since it was initialized.
    Empty,
    /// The transaction is open.
    Ongoing,
    /// The outcome is decided, and the markers are being written.
    Prepare(TransactionOutcome),
    /// All markers are committed.
    Complete(TransactionOutcome),
}

impl TransactionState {
    /// Returns Kafka's name of the state.
    pub fn name(self) -> &'static str {
        match self {
            TransactionState::Empty => "Empty",
            TransactionState::Ongoing => "Ongoing",
            TransactionState::Prepare(TransactionOutcome::Commit) => "PrepareCommit",
            TransactionState::Prepare(TransactionOutcome::Abort) => "PrepareAbort",
            TransactionState::Complete(TransactionOutcome::Commit) => "CompleteCommit",
            TransactionState::Complete(TransactionOutcome::Abort) => "CompleteAbort",
        }
    }

    /// Returns the outcome, if it is decided.
    pub(crate) fn outcome(self) -> Option<TransactionOutcome> {
        match self {
            TransactionState::Prepare(outcome) | TransactionState::Complete(outcome) => Some(outcome),
            TransactionState::Empty | TransactionState::Ongoing => None,
        }
    }

    /// Returns whether markers are being written.
    pub(crate) fn is_ending(self) -> bool {
        matches!(self, TransactionState::Prepare(_))
    }

    /// Returns whether no partition can have an open transaction of this id.
    pub(crate) fn is_idle(self) -> bool {
        matches!(self, TransactionState::Empty | TransactionState::Complete(_))
    }
}

/// The producer of a transactional id, and its latest transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionMetadata {
    /// The current producer. Markers carry this id and epoch.
    pub producer: ProducerIdAndEpoch,
    /// The earlier id and epoch of the same instance of the application, which may not have learnt
    /// the current ones yet. `None` once it has begun a transaction, or has been replaced.
    pub previous: Option<ProducerIdAndEpoch>,
    /// The producer id that follows after the markers, because the epochs are used up.
    pub next_id: Option<i64>,
    /// The time after which an open transaction is aborted, in milliseconds.
    pub timeout_ms: i32,
    /// The state.
    pub state: TransactionState,
    /// The version of the protocol in which the transaction was last changed.
    pub version: TransactionVersion,
    /// The partitions that need a marker. Empty unless the state is Ongoing or Prepare.
    pub partitions: TransactionPartitions,
    /// The start of the transaction in milliseconds since 1970, or -1 if the state is Empty.
    pub started_ms: i64,
    /// The time of the last change in milliseconds since 1970.
    pub updated_ms: i64,
}

impl TransactionMetadata {
    /// Returns the id and epoch with which the producer begins its next transaction.
    pub(crate) fn successor(&self) -> ProducerIdAndEpoch {
        self.next_id.map_or(self.producer, |id| ProducerIdAndEpoch { id, epoch: 0 })
    }

    /// Returns whether the transaction has all of these partitions.
    pub(crate) fn contains(&self, partitions: &TransactionPartitions) -> bool {
        let has = |(topic, wanted): (&String, &BTreeSet<i32>)| {
            wanted.iter().all(|number| self.partitions.get(topic).is_some_and(|known| known.contains(number)))
        };
        partitions.iter().all(has)
    }
}
