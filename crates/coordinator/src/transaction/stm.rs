//! The transactional ids of one partition of `__transaction_state`, as a pure state machine.
//!
//! Operations add records to [`TransactionEffects`], and only [`TransactionStm::replay`] changes
//! the stored state. Beside it there are the deadlines of open transactions, and the memory that
//! the ids use.
//!
//! In version 1 of the protocol, [`CurrentConnection`] keeps a late request from ending or opening
//! the next transaction.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::rc::Rc;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_rt::{Instant, Limit};
use ailurus_stm::{Now, Tick};

use super::format::TransactionRecord;
use super::request::{AddMode, AddPartitionsToTxn, TransactionError};
use super::rules::{EndTxn, InitProducerId, new_producer};
use super::state::{ProducerIdAndEpoch, TransactionMetadata, TransactionState, TransactionVersion};
use crate::codec::string_fits;
use crate::late_requests::{CurrentConnection, RequestArrival};

/// Delay before a timeout is decided again if the log has refused its record, in milliseconds.
const TIMEOUT_RETRY_MS: u64 = 1000;
/// Maximum number of ids that one decision aborts or removes, so that each step is short.
const STEP_IDS_MAX: usize = 500;
/// The partitions of one transaction may take an eighth of the shard's memory for transactions,
/// within these bounds in bytes. The lower one is enough for more than 100,000 partitions, and the
/// upper one limits the size of a record.
const PARTITION_BYTES: (u64, u64) = (2 << 20, 64 << 20);
/// Number of inactive ids that are removed for a new one when the memory is used up.
const DISPLACED_MAX: usize = 16;

/// The settings on which decisions depend.
#[derive(Clone, Copy)]
pub(super) struct TransactionConfig {
    /// `transaction.max.timeout.ms`.
    pub(super) timeout_ms_max: i32,
    /// `transactional.id.expiration.ms`.
    pub(super) expiration_ms: i64,
    /// Memory for all ids of the shard, in bytes. New ids get three quarters of it. Partitions can
    /// always use one quarter, also if the shard has loaded more ids than it would have accepted.
    pub(super) bytes_max: u64,
    /// The connections of a loaded transaction are unknown. Those that were accepted before this
    /// time count as old.
    pub(super) old_before: Instant,
}

/// The memory that all state machines of a shard use, in bytes.
#[derive(Default, PartialEq, Eq, Debug)]
pub(super) struct TransactionMemory {
    ids: Cell<u64>,
    partitions: Cell<u64>,
}

impl TransactionMemory {
    fn total(&self) -> u64 {
        self.ids.get() + self.partitions.get()
    }

    fn add(&self, id: &str, transaction: &TransactionMetadata) {
        self.ids.update(|bytes| bytes + id_bytes(id));
        self.partitions.update(|bytes| bytes + partition_bytes(transaction));
    }

    fn subtract(&self, id: &str, transaction: &TransactionMetadata) {
        self.ids.update(|bytes| bytes - id_bytes(id));
        self.partitions.update(|bytes| bytes - partition_bytes(transaction));
    }
}

/// The results of a decision.
#[derive(Default, Debug)]
pub(super) struct TransactionEffects {
    /// Records to append and then to replay.
    pub(super) records: Vec<TransactionRecord>,
    /// The ids whose markers must be sent once the records are committed.
    pub(super) ending: Vec<Rc<str>>,
    /// The ids whose transactions were aborted because of their timeouts.
    pub(super) timed_out: Vec<Rc<str>>,
    /// Whether requests that wait for the end of a transaction should be decided again.
    pub(super) wakes: bool,
}

/// The numbers of ids and of their transactions, for metrics.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct TransactionCounts {
    /// Transactional ids.
    pub ids: usize,
    /// Transactions that are open.
    pub ongoing: usize,
    /// Transactions whose markers are being written.
    pub ending: usize,
}

/// The transactional ids of one partition.
pub(super) struct TransactionStm {
    config: TransactionConfig,
    slots: BTreeMap<Rc<str>, TransactionSlot>,
    /// The deadline of each open transaction.
    deadlines: BTreeSet<(Tick, Rc<str>)>,
    /// The time of the last change of each id that has no transaction.
    idle: BTreeSet<(i64, Rc<str>)>,
    held: Rc<TransactionMemory>,
}

struct TransactionSlot {
    transaction: TransactionMetadata,
    /// The time of the entry in `deadlines`.
    deadline: Option<Tick>,
    /// The connection that has added partitions last.
    connection: CurrentConnection,
    /// When the coordinator of the group that was added last has verified the transaction, which it
    /// does for the first offsets that it gets. `None` if it has not, or if this is not known.
    offsets_arrived_at: Option<Instant>,
}

impl TransactionStm {
    /// Creates a state machine without ids, which adds its memory to the shard's counter `held`.
    pub(super) fn new(config: TransactionConfig, held: Rc<TransactionMemory>) -> Self {
        TransactionStm { config, slots: BTreeMap::new(), deadlines: BTreeSet::new(), idle: BTreeSet::new(), held }
    }

    /// Handles InitProducerId. `ids` are unused producer ids.
    pub(super) fn init(
        &self,
        now: Now,
        id: &str,
        request: InitProducerId,
        ids: &mut Range<i64>,
        effects: &mut TransactionEffects,
    ) -> Result<ProducerIdAndEpoch, TransactionError> {
        if id.is_empty() || !string_fits(id) {
            return Err(TransactionError::InvalidId);
        }
        if !(1..=self.config.timeout_ms_max).contains(&request.timeout_ms) {
            return Err(TransactionError::InvalidTimeout);
        }
        let Some(current) = self.get(id) else {
            self.make_room(now, id, effects)?;
            let first = TransactionMetadata::initialized(new_producer(ids)?, request, now.unix_ms);
            let producer = first.producer;
            effects.store(id, Some(first));
            return Ok(producer);
        };
        let next = current.init(request, ids, now.unix_ms)?;
        let TransactionMetadata { producer, state, .. } = *next.as_ref().unwrap_or(current);
        effects.store(id, next);
        if state.is_ending() { Err(TransactionError::Ending) } else { Ok(producer) }
    }

    /// Checks that there is memory for a new id. If there is none, ids are removed that have been
    /// idle for longer than any transaction may last, as if they had expired.
    fn make_room(&self, now: Now, id: &str, effects: &mut TransactionEffects) -> Result<(), TransactionError> {
        let needed = id_bytes(id);
        if self.held.total() + needed <= self.config.bytes_max / 4 * 3 {
            return Ok(());
        }
        let inactive = self.idle_for(now, self.config.timeout_ms_max.into()).take(DISPLACED_MAX);
        let freed: u64 = inactive.inspect(|id| effects.remove(id)).map(|id| id_bytes(id)).sum();
        let fits = Limit::TransactionMemory.admits(freed >= needed, "a new transactional id is refused");
        if fits { Ok(()) } else { Err(TransactionError::NoMemory) }
    }

    /// Adds partitions to a transaction, or verifies them. `arrival` is set if the producer has
    /// sent the request to this broker.
    pub(super) fn add_partitions(
        &mut self,
        now: Now,
        request: &AddPartitionsToTxn,
        arrival: Option<RequestArrival>,
        effects: &mut TransactionEffects,
    ) -> Result<(), TransactionError> {
        let slot = self.slots.get_mut(request.id.as_str()).ok_or(TransactionError::UnknownProducer)?;
        let next = slot.transaction.add_partitions(request, now.unix_ms)?;
        // A delayed copy from the previous transaction would open one that the producer does not
        // know. An abort would then succeed although that previous transaction was committed.
        let has_ended = matches!(slot.transaction.state, TransactionState::Complete(_));
        let may_be_delayed = arrival.is_some_and(|it| !slot.connection.admits(it.connected_at));
        if has_ended && slot.connection.is_known() && may_be_delayed {
            return Err(TransactionError::OldConnection);
        }
        if let Some(next) = &next {
            let (bytes, most) = (partition_bytes(next), self.config.bytes_max);
            let more = bytes - partition_bytes(&slot.transaction);
            let fits = self.held.total() + more <= most || self.held.partitions.get() + more <= most / 4;
            if !fits || bytes > (most / 8).clamp(PARTITION_BYTES.0, PARTITION_BYTES.1) {
                Limit::TransactionMemory.reached("a transaction cannot get further partitions");
                return Err(TransactionError::NoMemory);
            }
        }
        if slot.transaction.state.is_idle() {
            slot.connection = CurrentConnection::default();
        }
        if let Some(arrival) = arrival {
            slot.connection.follow(arrival);
        }
        if next.is_some() && request.partitions.contains_key(OFFSETS_TOPIC) {
            slot.offsets_arrived_at = None;
        }
        effects.store(&request.id, next);
        Ok(())
    }

    /// Notes the arrival of offsets if the accepted `request` comes from a group's coordinator.
    pub(super) fn note_offsets(&mut self, request: &AddPartitionsToTxn, now: Instant) {
        if request.how == AddMode::Verify
            && request.partitions.contains_key(OFFSETS_TOPIC)
            && let Some(slot) = self.slots.get_mut(request.id.as_str())
        {
            slot.offsets_arrived_at = Some(now);
        }
    }

    /// Returns when the group that was added last to a transaction of `id` got its first offsets.
    pub(super) fn offsets_arrived_at(&self, id: &str) -> Option<Instant> {
        self.slots.get(id)?.offsets_arrived_at
    }

    /// Handles EndTxn. Returns the id and epoch for the producer's next transaction.
    pub(super) fn end(
        &self,
        now: Now,
        id: &str,
        (request, connected_at): (EndTxn, Instant),
        ids: &mut Range<i64>,
        effects: &mut TransactionEffects,
    ) -> Result<ProducerIdAndEpoch, TransactionError> {
        let slot = self.slots.get(id).ok_or(TransactionError::UnknownProducer)?;
        let next = slot.transaction.end(request, ids, now.unix_ms)?;
        let may_be_delayed = request.version == TransactionVersion::One && !slot.connection.admits(connected_at);
        if next.is_some() && may_be_delayed && !ailurus_rt::planted!("end a transaction on an old connection") {
            return Err(TransactionError::OldConnection);
        }
        let successor = next.as_ref().unwrap_or(&slot.transaction).successor();
        effects.store(id, next);
        Ok(successor)
    }

    /// Completes a transaction whose markers are all committed.
    pub(super) fn complete(&self, now: Now, id: &str, effects: &mut TransactionEffects) {
        let transaction = self.get(id).expect("an id is not removed while its transaction ends");
        effects.store(id, Some(transaction.completed(now.unix_ms)));
    }

    /// Aborts transactions that have timed out.
    pub(super) fn abort_overdue(&mut self, now: Now, effects: &mut TransactionEffects) {
        let due = self.deadlines.iter().take_while(|(deadline, _)| *deadline <= now.tick).take(STEP_IDS_MAX);
        for (deadline, id) in due.cloned().collect::<Vec<_>>() {
            let slot = self.slots.get_mut(&id).expect("an id with a deadline has a slot");
            let retry = now.tick.plus_ms(TIMEOUT_RETRY_MS);
            slot.deadline = Some(retry);
            self.deadlines.remove(&(deadline, id.clone()));
            self.deadlines.insert((retry, id.clone()));
            effects.store(&id, Some(slot.transaction.timed_out(now.unix_ms)));
            effects.timed_out.push(id);
        }
    }

    /// Removes some of the ids that have expired, and returns their number.
    pub(super) fn expire(&self, now: Now, effects: &mut TransactionEffects) -> usize {
        self.idle_for(now, self.config.expiration_ms).take(STEP_IDS_MAX).inspect(|id| effects.remove(id)).count()
    }

    /// Returns the earliest deadline of an open transaction.
    pub(super) fn first_deadline(&self) -> Option<Tick> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Returns the state of an id.
    pub(super) fn get(&self, id: &str) -> Option<&TransactionMetadata> {
        self.slots.get(id).map(|slot| &slot.transaction)
    }

    /// Returns the ids after `id` in order, with their states. The empty string returns all ids.
    pub(super) fn after(&self, id: &str) -> impl Iterator<Item = (&Rc<str>, &TransactionMetadata)> + use<'_> {
        let later = self.slots.range::<str, _>((Bound::Excluded(id), Bound::Unbounded));
        later.map(|(id, slot)| (id, &slot.transaction))
    }

    /// Returns the numbers of ids and transactions.
    pub(super) fn counts(&self) -> TransactionCounts {
        let (ids, ongoing) = (self.slots.len(), self.deadlines.len());
        TransactionCounts { ids, ongoing, ending: ids - ongoing - self.idle.len() }
    }

    /// Applies a record of the log, live or while the state machine loads.
    pub(super) fn replay(&mut self, now: Now, record: TransactionRecord, effects: &mut TransactionEffects) {
        let id: Rc<str> = record.id.into();
        let before = self.remove(&id);
        effects.wakes |= before.as_ref().is_some_and(|slot| slot.transaction.state.is_ending());
        let Some(transaction) = record.value else { return };
        let deadline = (transaction.state == TransactionState::Ongoing)
            .then(|| before.as_ref().and_then(|slot| slot.deadline).unwrap_or_else(|| deadline(now, &transaction)));
        self.deadlines.extend(deadline.map(|deadline| (deadline, id.clone())));
        if transaction.state.is_idle() {
            self.idle.insert((transaction.updated_ms, id.clone()));
        } else if transaction.state.is_ending() {
            effects.ending.push(id.clone());
        }
        self.held.add(&id, &transaction);
        let loaded = (CurrentConnection::unknown_until(self.config.old_before), None);
        let (connection, offsets_arrived_at) = before.map_or(loaded, |slot| (slot.connection, slot.offsets_arrived_at));
        self.slots.insert(id, TransactionSlot { transaction, deadline, connection, offsets_arrived_at });
    }

    fn remove(&mut self, id: &Rc<str>) -> Option<TransactionSlot> {
        let slot = self.slots.remove(id)?;
        self.idle.remove(&(slot.transaction.updated_ms, id.clone()));
        if let Some(deadline) = slot.deadline {
            self.deadlines.remove(&(deadline, id.clone()));
        }
        self.held.subtract(id, &slot.transaction);
        Some(slot)
    }

    /// Returns the ids that have had no transaction for at least `ms`, the oldest first.
    fn idle_for(&self, now: Now, ms: i64) -> impl Iterator<Item = &Rc<str>> {
        self.idle.iter().take_while(move |(since, _)| now.unix_ms.saturating_sub(*since) >= ms).map(|(_, id)| id)
    }
}

impl Drop for TransactionStm {
    fn drop(&mut self) {
        self.slots.iter().for_each(|(id, slot)| self.held.subtract(id, &slot.transaction));
    }
}

impl TransactionEffects {
    /// Adds the record for the next state of an id, if it has one.
    fn store(&mut self, id: &str, next: Option<TransactionMetadata>) {
        self.records.extend(next.map(|next| TransactionRecord { id: id.to_owned(), value: Some(next) }));
    }

    fn remove(&mut self, id: &str) {
        self.records.push(TransactionRecord { id: id.to_owned(), value: None });
    }
}

/// Returns the deadline of an open transaction. The clock of the coordinator that opened it may
/// have been ahead, so no more than the whole timeout remains.
fn deadline(now: Now, transaction: &TransactionMetadata) -> Tick {
    let elapsed = now.unix_ms.saturating_sub(transaction.started_ms).max(0);
    now.tick.plus_ms(u64::try_from(i64::from(transaction.timeout_ms).saturating_sub(elapsed)).unwrap_or(0))
}

/// Returns the memory of an id without partitions, in bytes: its entries in two maps, which may be
/// half empty, and its text.
fn id_bytes(id: &str) -> u64 {
    400 + id.len() as u64
}

/// Returns the memory of a transaction's partitions, in bytes.
fn partition_bytes(transaction: &TransactionMetadata) -> u64 {
    let topics = transaction.partitions.iter().map(|(topic, numbers)| 256 + topic.len() + 12 * numbers.len());
    topics.sum::<usize>() as u64
}
