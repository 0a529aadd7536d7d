//! The decisions about one transactional id. Each returns the next state and changes nothing.
//!
//! Clients repeat requests whose replies were lost. A request that has changed the epoch is
//! recognized by [`TransactionMetadata::previous`], and gets the same reply again.

use std::ops::Range;

use ailurus_partition::TransactionOutcome;
use ailurus_partition::producers::ids::{ProducerOwner, serial_of};

use super::request::{AddMode, AddPartitionsToTxn, TransactionError};
use super::state::TransactionState::{Complete, Empty, Ongoing, Prepare};
use super::state::{ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions, TransactionVersion};

/// The highest epoch that a client gets. The next one is left for the markers that fence it.
pub(super) const EPOCH_MAX: i16 = i16::MAX - 1;

/// The next state, or `None` if the request succeeds without a change.
pub(super) type TransactionDecision = Result<Option<TransactionMetadata>, TransactionError>;

/// An InitProducerId request.
#[derive(Clone, Copy)]
pub(super) struct InitProducerId {
    pub(super) timeout_ms: i32,
    /// The id and epoch of a running producer that only needs a new epoch (KIP-360).
    pub(super) resumes: Option<ProducerIdAndEpoch>,
    /// The owner that the producer id gets, unless it has one. Its serial number stays the same.
    pub(super) owner: ProducerOwner,
}

/// An EndTxn request.
#[derive(Clone, Copy)]
pub(super) struct EndTxn {
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) outcome: TransactionOutcome,
    pub(super) version: TransactionVersion,
}

impl TransactionMetadata {
    /// Returns the state after InitProducerId has assigned `producer`.
    pub(super) fn initialized(
        producer: ProducerIdAndEpoch,
        request: InitProducerId,
        now_ms: i64,
    ) -> TransactionMetadata {
        TransactionMetadata {
            producer: ProducerIdAndEpoch { id: request.owner.id(producer.id), ..producer },
            previous: request.resumes,
            next_id: None,
            timeout_ms: request.timeout_ms,
            state: Empty,
            version: TransactionVersion::One,
            partitions: TransactionPartitions::new(),
            started_ms: -1,
            updated_ms: now_ms,
        }
    }

    /// Decides InitProducerId. An open transaction is aborted instead; the request must be decided
    /// again when the abort is complete. `ids` are unused producer ids.
    pub(super) fn init(&self, request: InitProducerId, ids: &mut Range<i64>, now_ms: i64) -> TransactionDecision {
        let is_repeated = request.resumes.is_some() && request.resumes == self.previous;
        if !is_repeated && request.resumes.is_some_and(|resumes| resumes != self.successor()) {
            return Err(TransactionError::Fenced);
        }
        match self.state {
            Prepare(_) => Err(TransactionError::Ending),
            Ongoing => Ok(Some(self.fenced(request.resumes, now_ms))),
            Empty if is_repeated => Ok(None),
            Empty | Complete(_) => {
                Ok(Some(TransactionMetadata::initialized(next_producer(self.producer, ids)?, request, now_ms)))
            }
        }
    }

    /// Decides whether partitions are, or become, part of the open transaction.
    pub(super) fn add_partitions(&self, request: &AddPartitionsToTxn, now_ms: i64) -> TransactionDecision {
        self.check(request.producer)?;
        match (request.how, self.state) {
            (_, Ongoing) if self.contains(&request.partitions) => Ok(None),
            (AddMode::Verify, _) if ailurus_rt::planted!("verify a write of a transaction that has ended") => Ok(None),
            (AddMode::Verify, _) => Err(TransactionError::PartitionNotAdded),
            (AddMode::Add(_), Prepare(_)) => Err(TransactionError::Ending),
            (AddMode::Add(version), _) => Ok(Some(self.with_partitions(&request.partitions, version, now_ms))),
        }
    }

    /// Decides EndTxn.
    pub(super) fn end(&self, request: EndTxn, ids: &mut Range<i64>, now_ms: i64) -> TransactionDecision {
        let EndTxn { producer, outcome, version } = request;
        if Some(producer) == self.previous {
            return self.end_again(request);
        }
        self.check(producer)?;
        let ended = TransactionMetadata { state: Prepare(outcome), version, updated_ms: now_ms, ..self.clone() };
        match (version, self.state, outcome) {
            (TransactionVersion::One, Ongoing, _) => Ok(Some(ended)),
            (TransactionVersion::One, state, _) if state.outcome() == Some(outcome) => Ok(None),
            (TransactionVersion::Two, Ongoing, _) => Ok(Some(ended.in_next_epoch(ids)?)),
            (TransactionVersion::Two, Prepare(_), _) => Err(TransactionError::Ending),
            // The client cannot know whether one of its writes has opened a transaction. The new
            // epoch keeps such a write from opening one later.
            (TransactionVersion::Two, Empty | Complete(_), TransactionOutcome::Abort) => {
                Ok(Some(TransactionMetadata { started_ms: now_ms, ..ended }.in_next_epoch(ids)?.completed(now_ms)))
            }
            _ => Err(TransactionError::InvalidState),
        }
    }

    /// Decides an EndTxn with the previous epoch: it is repeated, or its transaction has timed out.
    fn end_again(&self, request: EndTxn) -> TransactionDecision {
        let learns_epoch = request.version == TransactionVersion::Two && self.successor().epoch <= EPOCH_MAX;
        match (self.state.outcome(), request.outcome) {
            (Some(TransactionOutcome::Commit), TransactionOutcome::Commit) => Ok(None),
            (Some(TransactionOutcome::Commit), TransactionOutcome::Abort) => Err(TransactionError::InvalidState),
            (Some(TransactionOutcome::Abort), TransactionOutcome::Abort) if learns_epoch => Ok(None),
            _ => Err(TransactionError::Fenced),
        }
    }

    /// Returns the state after the open transaction has timed out. The producer may go on once it
    /// has asked for the new epoch.
    pub(super) fn timed_out(&self, now_ms: i64) -> TransactionMetadata {
        self.fenced(Some(self.producer), now_ms)
    }

    /// Returns the state after all markers are committed.
    pub(super) fn completed(&self, now_ms: i64) -> TransactionMetadata {
        let Prepare(outcome) = self.state else { panic!("a transaction is completed in state {:?}", self.state) };
        TransactionMetadata {
            producer: self.successor(),
            next_id: None,
            state: Complete(outcome),
            partitions: TransactionPartitions::new(),
            updated_ms: now_ms,
            ..*self
        }
    }

    /// Checks that `producer` may use the id.
    fn check(&self, producer: ProducerIdAndEpoch) -> Result<(), TransactionError> {
        let current = self.successor();
        // An earlier instance may use the same serial number as an id without an owner.
        let is_same = |known: &ProducerIdAndEpoch| known.id == producer.id || serial_of(known.id) == producer.id;
        let is_known = [Some(current), Some(self.producer), self.previous].iter().flatten().any(is_same);
        match producer == current && current.epoch <= EPOCH_MAX {
            true => Ok(()),
            false if is_known => Err(TransactionError::Fenced),
            false => Err(TransactionError::UnknownProducer),
        }
    }

    fn with_partitions(
        &self,
        partitions: &TransactionPartitions,
        version: TransactionVersion,
        now_ms: i64,
    ) -> TransactionMetadata {
        let started_ms = if self.state == Ongoing { self.started_ms } else { now_ms };
        let mut next = TransactionMetadata {
            previous: None,
            state: Ongoing,
            version,
            started_ms,
            updated_ms: now_ms,
            ..self.clone()
        };
        for (topic, numbers) in partitions {
            next.partitions.entry(topic.clone()).or_default().extend(numbers);
        }
        next
    }

    /// Aborts the open transaction with markers of the next epoch, so that partitions refuse
    /// further writes of the current one.
    fn fenced(&self, previous: Option<ProducerIdAndEpoch>, now_ms: i64) -> TransactionMetadata {
        let producer = ProducerIdAndEpoch { epoch: self.producer.epoch.saturating_add(1), ..self.producer };
        TransactionMetadata {
            producer,
            previous,
            state: Prepare(TransactionOutcome::Abort),
            updated_ms: now_ms,
            ..self.clone()
        }
    }

    /// Moves a transaction that ends to the epoch of its markers, which the next transaction uses.
    fn in_next_epoch(self, ids: &mut Range<i64>) -> Result<TransactionMetadata, TransactionError> {
        let next = next_producer(self.producer, ids)?;
        Ok(TransactionMetadata {
            producer: ProducerIdAndEpoch { epoch: self.producer.epoch + 1, ..self.producer },
            previous: Some(self.producer),
            next_id: (next.id != self.producer.id).then_some(next.id),
            ..self
        })
    }
}

/// Returns a new producer id with its first epoch.
pub(super) fn new_producer(ids: &mut Range<i64>) -> Result<ProducerIdAndEpoch, TransactionError> {
    ids.next().map(|id| ProducerIdAndEpoch { id, epoch: 0 }).ok_or(TransactionError::NoProducerId)
}

/// Returns the next epoch, or a new producer id if the epochs are used up.
fn next_producer(current: ProducerIdAndEpoch, ids: &mut Range<i64>) -> Result<ProducerIdAndEpoch, TransactionError> {
    if current.epoch < EPOCH_MAX {
        Ok(ProducerIdAndEpoch { epoch: current.epoch + 1, ..current })
    } else {
        let (owner, _) = ProducerOwner::split(current.id);
        new_producer(ids).map(|new| ProducerIdAndEpoch { id: owner.id(new.id), ..new })
    }
}
