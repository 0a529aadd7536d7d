//! The transactions of a partition (KIP-98, KIP-890): which ones are open, and which were aborted.
//!
//! The first transactional batch of a producer opens a transaction, and the producer's next marker
//! ends it. The state is derived from the log, on leaders and on followers.
//!
//! # Verification
//!
//! A batch that arrives after the marker of its transaction would open a transaction that no
//! coordinator ever ends. So a transaction is opened only after its coordinator has confirmed it.
//! The marker may arrive between this answer and the append. A [`VerificationGuard`] detects that:
//! it is the position of the log before the question, and is invalid if a marker of the producer
//! follows it.
//!
//! # Truncations
//!
//! A transaction is remembered until its marker is committed, because it is open again if the
//! marker is truncated. Only then does an aborted transaction enter the [`AbortIndex`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use ailurus_model::{Offset, Term};
pub use ailurus_record::TransactionOutcome;
use ailurus_storage::{AbortIndex, AbortedRange, Decided, Unlisted};

use crate::fields::take;

/// Open transactions per partition. They cannot be forgotten, and each one is a part of every
/// checkpoint, so further ones are refused until some have ended.
pub const OPEN_TRANSACTIONS_MAX: usize = 200_000;

/// The decision about a transaction, as it is sent to each of its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionMarker {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch. It may be higher than that of the transaction's batches.
    pub producer_epoch: i16,
    /// The epoch of the coordinator; -1 for the marker of an operator.
    pub coordinator_epoch: i32,
    /// Whether the transaction is committed.
    pub outcome: TransactionOutcome,
    /// The end of the coordinator's log after the decision was appended; `None` for the
    /// marker of an operator.
    pub decided_at: Option<Offset>,
}

/// The position of a partition before its leader asks a coordinator about a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VerificationGuard {
    pub(crate) term: Term,
    /// The end of the log.
    pub(crate) end: Offset,
}

/// The confirmation of a coordinator that a transaction is open and includes the partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionConfirmed {
    /// The guard that was made before the coordinator was asked.
    pub guard: VerificationGuard,
    /// The position in the coordinator's log at which the transaction was open.
    pub opened_at: Offset,
}

/// A transaction that has records in the partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PartitionTransaction {
    /// The offset of its first record.
    pub(crate) first: Offset,
    /// The producer epoch of its batches.
    pub(crate) epoch: i16,
    /// No marker of the producer lies between this offset and `first`.
    pub(crate) unmarked_from: Offset,
    /// See [`TransactionConfirmed::opened_at`]. Only the replica that verified the transaction
    /// knows it.
    pub(crate) opened_at: Option<Offset>,
    /// When this replica learned of the transaction, in milliseconds since 1970.
    pub(crate) since_ms: i64,
}

/// A transaction whose marker may still be truncated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct EndedTransaction {
    producer_id: i64,
    transaction: PartitionTransaction,
    marker: Offset,
    outcome: TransactionOutcome,
}

/// All transactions of one partition.
#[derive(Default, Clone, PartialEq, Eq, Debug)]
pub(crate) struct PartitionTransactions {
    /// By producer id.
    open: BTreeMap<i64, PartitionTransaction>,
    /// The first offset and the producer of each open transaction.
    by_first: BTreeSet<(Offset, i64)>,
    /// Ordered by the offset of the marker.
    ended: VecDeque<EndedTransaction>,
    aborts: AbortIndex,
}

impl PartitionTransaction {
    /// Returns a transaction that no coordinator has confirmed to this replica.
    pub(crate) fn new(first: Offset, epoch: i16, since_ms: i64) -> PartitionTransaction {
        PartitionTransaction { first, epoch, unmarked_from: first, opened_at: None, since_ms }
    }
}

impl EndedTransaction {
    fn abort(&self) -> Option<AbortedRange> {
        let abort = AbortedRange { producer_id: self.producer_id, first: self.transaction.first, marker: self.marker };
        (self.outcome == TransactionOutcome::Abort).then_some(abort)
    }
}

impl PartitionTransactions {
    /// Returns whether there is nothing to remember.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.ended.is_empty() && self.aborts.is_empty()
    }

    /// Returns the open transaction of a producer.
    pub(crate) fn of(&self, producer_id: i64) -> Option<&PartitionTransaction> {
        self.open.get(&producer_id)
    }

    /// Returns the open transactions with the ids of their producers.
    pub(crate) fn open(&self) -> impl ExactSizeIterator<Item = (&i64, &PartitionTransaction)> {
        self.open.iter()
    }

    /// Returns the open transaction that holds back the last stable offset.
    pub(crate) fn oldest(&self) -> Option<&PartitionTransaction> {
        self.of(self.by_first.first()?.1)
    }

    /// Opens a transaction. If the producer has an open one, the marker between them was lost to
    /// damage, and the two become one.
    pub(crate) fn begin(&mut self, producer_id: i64, transaction: PartitionTransaction) {
        let open = self.open.entry(producer_id).or_insert(transaction);
        open.epoch = open.epoch.max(transaction.epoch);
        self.by_first.insert((open.first, producer_id));
    }

    /// Records a position in the coordinator's log at which the open transaction of a producer was
    /// not decided yet.
    pub(crate) fn confirm(&mut self, producer_id: i64, opened_at: Offset) {
        let open = self.open.get_mut(&producer_id).expect("a batch has opened the transaction");
        open.opened_at = open.opened_at.max(Some(opened_at));
    }

    /// Ends the open transaction of a producer, if there is one, by the marker at this offset.
    pub(crate) fn end(&mut self, producer_id: i64, marker: Offset, outcome: TransactionOutcome) {
        if let Some(transaction) = self.open.remove(&producer_id) {
            self.by_first.remove(&(transaction.first, producer_id));
            self.ended.push_back(EndedTransaction { producer_id, transaction, marker, outcome });
        }
    }

    /// Records that the markers before `committed` can no longer be truncated.
    pub(crate) fn settle(&mut self, committed: Offset) {
        while let Some(ended) = self.ended.pop_front_if(|ended| ended.marker < committed) {
            ended.abort().into_iter().for_each(|abort| self.aborts.push(abort));
        }
        if self.ended.capacity() > 4 * (self.ended.len() + 1) {
            self.ended.shrink_to(2 * self.ended.len());
        }
    }

    /// Returns to the state before the records from `end` on were appended.
    pub(crate) fn truncate(&mut self, end: Offset) {
        self.open.retain(|_, transaction| transaction.first < end);
        self.by_first.retain(|(first, _)| *first < end);
        while let Some(ended) = self.ended.pop_back_if(|ended| ended.marker >= end) {
            if ended.transaction.first < end {
                self.begin(ended.producer_id, ended.transaction);
            }
        }
    }

    /// Forgets the aborted transactions whose marker is before the log start.
    pub(crate) fn truncate_prefix(&mut self, start: Offset) {
        self.aborts.truncate_prefix(start);
    }

    /// Forgets all transactions. Their records are before `start`, where the log begins.
    pub(crate) fn forget_before(&mut self, start: Offset) {
        if !self.is_empty() {
            let aborts = AbortIndex::new(Unlisted { deleted_below: start, ..Unlisted::default() });
            *self = PartitionTransactions { aborts, ..PartitionTransactions::default() };
        }
    }

    /// Returns the first offset of the oldest transaction that has no marker before `end`, or `end`
    /// if there is none.
    pub(crate) fn stable_below(&self, end: Offset) -> Offset {
        let oldest = self.by_first.first().map_or(end, |(first, _)| end.min(*first));
        let undecided = self.ended.iter().rev().take_while(|ended| ended.marker >= end);
        undecided.fold(oldest, |oldest, ended| oldest.min(ended.transaction.first))
    }

    /// Like [`PartitionTransactions::stable_below`], for a replica that may be catching up.
    pub(crate) fn known_stable_below(&self, end: Offset) -> Offset {
        self.stable_below(end).min(self.aborts.complete_below(end))
    }

    /// Returns what is known about the aborted transactions that have records in `range`.
    pub(crate) fn aborts_within(&self, range: &Range<Offset>) -> AbortIndex {
        let unsettled = self.ended.iter().filter_map(EndedTransaction::abort);
        self.aborts.within(range, unsettled)
    }

    /// Returns the part of a log that may be compacted if it is committed up to `committed`.
    pub(crate) fn decided(&self, committed: Offset) -> Decided {
        let below = self.known_stable_below(committed);
        Decided { below, aborts: self.aborts_within(&(Offset::ZERO..below)) }
    }

    /// Returns the state for a log that ends at `end`, which is committed.
    ///
    /// For a replica that catches up, `end` may lie far back. Committed transactions that were open
    /// there are missing, which is harmless: their records may be read.
    fn at(&self, end: Offset) -> PartitionTransactions {
        let mut earlier = self.clone();
        earlier.settle(end);
        earlier.truncate(end);
        for abort in earlier.aborts.split_off(end).into_iter().filter(|abort| abort.first < end) {
            earlier.begin(abort.producer_id, PartitionTransaction::new(abort.first, 0, ailurus_rt::unix_ms()));
        }
        earlier
    }

    /// Appends the state at the offset `committed` to `out`; see `docs/formats/producer-state.md`.
    pub(crate) fn encode(&self, committed: Offset, out: &mut Vec<u8>) {
        let PartitionTransactions { open, aborts, .. } = self.at(committed);
        out.extend((open.len() as u32).to_le_bytes());
        for (producer_id, transaction) in open {
            out.extend(producer_id.to_le_bytes());
            out.extend(transaction.first.0.to_le_bytes());
            out.extend(transaction.epoch.to_le_bytes());
            out.extend(transaction.since_ms.to_le_bytes());
        }
        let Unlisted { below, span, deleted_below } = aborts.unlisted();
        out.extend([below.0, span, deleted_below.0].map(i64::to_le_bytes).as_flattened());
        out.extend((aborts.listed().len() as u32).to_le_bytes());
        for abort in aborts.listed() {
            out.extend([abort.producer_id, abort.first.0, abort.marker.0].map(i64::to_le_bytes).as_flattened());
        }
    }

    /// Reads what [`PartitionTransactions::encode`] wrote. Returns `None` if the bytes are invalid.
    pub(crate) fn decode(rest: &mut &[u8]) -> Option<PartitionTransactions> {
        let word = |rest: &mut &[u8]| take(rest).map(i64::from_le_bytes);
        let mut transactions = PartitionTransactions::default();
        for _ in 0..u32::from_le_bytes(take(rest)?) {
            let (producer_id, first, epoch) = (word(rest)?, Offset(word(rest)?), i16::from_le_bytes(take(rest)?));
            transactions.begin(producer_id, PartitionTransaction::new(first, epoch, word(rest)?));
        }
        let (below, span, deleted_below) = (Offset(word(rest)?), word(rest)?, Offset(word(rest)?));
        let mut aborts = AbortIndex::new(Unlisted { below, span, deleted_below });
        for _ in 0..u32::from_le_bytes(take(rest)?) {
            let abort =
                AbortedRange { producer_id: word(rest)?, first: Offset(word(rest)?), marker: Offset(word(rest)?) };
            aborts.listed().last().is_none_or(|last| last.marker < abort.marker).then(|| aborts.push(abort))?;
        }
        Some(PartitionTransactions { aborts, ..transactions })
    }
}
