//! Appends a batch: makes all checks that need the partition, in Kafka's order, then adds the batch
//! to the log in one step.

use ailurus_model::{Acks, TimestampType};
use ailurus_record::VerifiedBatch;
use ailurus_replica::{AckOutcome, ProposeError, Receipt};
use ailurus_settings::TopicConfig;
use ailurus_storage::{LogEntry, StorageError};

use crate::Partition;
use crate::producers::{ProducerBatch, SequenceCheck, is_ahead};
use crate::transactions::{TransactionConfirmed, VerificationGuard};

/// The author of an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendAuthor {
    /// A producer that is connected over the network.
    Client,
    /// A coordinator of this broker, which writes its own state. Its sequence numbers are ignored.
    Coordinator,
}

/// The result of an append.
#[derive(Debug)]
pub enum AppendOutcome {
    /// The batch was added to the log. [`Partition::until_acked`] waits until it is acknowledged.
    Appended(AppendedBatch),
    /// The log already contains the batch. [`Partition::until_acked`] waits until the original is
    /// acknowledged.
    Duplicate(AppendedBatch),
    /// The batch was refused, and the partition is unchanged.
    Refused(AppendRefusal),
}

/// The position of a batch in the log.
#[derive(Clone, Copy, Debug)]
pub struct AppendedBatch {
    /// The receipt, with which the caller waits for the acknowledgement.
    pub receipt: Receipt,
    /// The timestamp that the broker set, in milliseconds since 1970, if the topic uses
    /// LogAppendTime.
    pub log_append_time: Option<i64>,
    /// Whether the batch belongs to a transaction.
    pub is_transactional: bool,
}

/// The reason why a batch was refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AppendRefusal {
    /// MESSAGE_TOO_LARGE.
    TooLarge {
        /// Size of the batch in bytes, as it was sent.
        size: usize,
        /// The topic's `max.message.bytes`.
        max: usize,
    },
    /// INVALID_RECORD, with a description of the reason.
    InvalidRecord(&'static str),
    /// The batch would open a transaction. The caller asks the coordinator, and then passes the
    /// guard to [`Partition::append_confirmed`].
    Unverified(VerificationGuard),
    /// INVALID_TXN_STATE: the batch is not transactional, but its producer has an open transaction.
    TransactionOpen,
    /// NOT_ENOUGH_REPLICAS: there is no memory for a further open transaction until others end.
    TooManyTransactions,
    /// TRANSACTION_COORDINATOR_FENCED: a newer coordinator has sent a marker for this producer.
    CoordinatorFenced {
        /// The epoch of the newer coordinator.
        current: i32,
    },
    /// INVALID_RECORD: a compacted topic needs records with keys.
    KeyMissing {
        /// Index in the batch of the first record without a key.
        record: i32,
    },
    /// INVALID_TIMESTAMP: the timestamp is too far from the broker's clock for this topic.
    InvalidTimestamp {
        /// The invalid timestamp.
        timestamp: i64,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER.
    OutOfOrderSequence {
        /// The sequence number that should follow.
        expected: i32,
        /// The sequence number of the batch.
        got: i32,
    },
    /// An older batch of the producer may still be in flight, and must be appended first. The
    /// answer is NOT_LEADER_OR_FOLLOWER, after which clients send all unacknowledged batches again,
    /// oldest first.
    MayOvertake,
    /// INVALID_PRODUCER_EPOCH.
    ProducerFenced {
        /// The producer's current epoch.
        current: i16,
    },
    /// NOT_LEADER_OR_FOLLOWER: this replica is not the leader.
    NotLeader,
    /// Free disk space is below its reserve. Appends are accepted again when enough space is free.
    DiskFull,
    /// KAFKA_STORAGE_ERROR: the log is offline.
    Offline,
    /// NOT_ENOUGH_REPLICAS: too many earlier records of the partition wait to be committed.
    Stalled,
    /// POLICY_VIOLATION: the partition is the copy of one in another cluster.
    Mirrored,
    /// NOT_ENOUGH_REPLICAS: the partition is about to begin or end being such a copy.
    Promoting,
}

impl Partition {
    /// Appends a batch, or returns why it was refused. Batches are checked and appended in the
    /// order of the calls. Never waits.
    ///
    /// The role is checked before everything else: only the leader knows which batches a producer
    /// has appended, and clients treat some refusals as final.
    ///
    /// The CRC and the structure of the batch have already been verified
    /// ([`ailurus_record::verify`]).
    pub fn append(&self, batch: &VerifiedBatch, author: AppendAuthor, now_ms: i64) -> AppendOutcome {
        self.check_and_append(batch, author, now_ms, None)
    }

    /// Like [`Partition::append`], for a batch whose transaction the coordinator has confirmed.
    ///
    /// The batch is [`AppendRefusal::Unverified`] again if the guard is no longer valid, or if a
    /// transaction of an older epoch still waits for its marker.
    pub fn append_confirmed(
        &self,
        batch: &VerifiedBatch,
        author: AppendAuthor,
        now_ms: i64,
        confirmed: TransactionConfirmed,
    ) -> AppendOutcome {
        assert!(batch.header.is_transactional(), "only transactional batches are verified");
        self.check_and_append(batch, author, now_ms, Some(&confirmed))
    }

    /// Returns a guard, unless the producer has an open transaction here in this epoch.
    pub fn transaction_guard(&self, producer_id: i64, epoch: i16) -> Option<VerificationGuard> {
        let is_open = self.producers().transactions().of(producer_id).is_some_and(|open| open.epoch == epoch);
        (!is_open && !ailurus_rt::planted!("accept a transactional batch without verification")).then(|| self.guard())
    }

    /// Returns whether this replica has led since the guard was made, and has appended no marker of
    /// the producer.
    pub fn is_valid(&self, producer_id: i64, guard: VerificationGuard) -> bool {
        self.is_leader()
            && guard.term == self.leader_epoch()
            && self.producers().unmarked_from(producer_id) <= guard.end
    }

    fn guard(&self) -> VerificationGuard {
        VerificationGuard { term: self.leader_epoch(), end: self.replica().next_offset() }
    }

    fn check_and_append(
        &self,
        batch: &VerifiedBatch,
        author: AppendAuthor,
        now_ms: i64,
        confirmed: Option<&TransactionConfirmed>,
    ) -> AppendOutcome {
        if !self.is_leader() {
            return AppendOutcome::Refused(AppendRefusal::NotLeader);
        }
        if self.is_read_only() {
            return AppendOutcome::Refused(self.refuse_read_only(batch, now_ms));
        }
        let config = self.config();
        if let Err(refusal) = admissible(batch, author, &config, now_ms) {
            return AppendOutcome::Refused(refusal);
        }
        if let Some(producer) = &ProducerBatch::of(&batch.header) {
            let is_transactional = batch.header.is_transactional();
            if author == AppendAuthor::Client
                && let Some(outcome) = self.check_sequence(producer, is_transactional, now_ms)
            {
                return outcome;
            }
            if let Err(refusal) = self.check_transaction(producer, is_transactional, confirmed) {
                if author == AppendAuthor::Client
                    && matches!(refusal, AppendRefusal::Unverified(_) | AppendRefusal::TooManyTransactions)
                {
                    // Later batches of the producer must not be appended before this one.
                    self.note_refused(producer, now_ms);
                }
                return AppendOutcome::Refused(refusal);
            }
        }
        match self.enqueue(batch, stamp_time(&config, now_ms), now_ms) {
            Ok(appended) => {
                if let Some(confirmed) = confirmed {
                    self.producers_mut().confirm_transaction(batch.header.producer_id, confirmed.opened_at);
                }
                AppendOutcome::Appended(appended)
            }
            Err(refusal) => {
                self.refused(batch, now_ms);
                AppendOutcome::Refused(refusal)
            }
        }
    }

    #[cold]
    fn refuse_read_only(&self, batch: &VerifiedBatch, now_ms: i64) -> AppendRefusal {
        if self.mirror().role().is_some_and(|role| !role.is_promoted) {
            return AppendRefusal::Mirrored;
        }
        self.refused(batch, now_ms);
        AppendRefusal::Promoting
    }

    /// Returns the answer to a batch, unless it is the next one of its producer.
    fn check_sequence(&self, batch: &ProducerBatch, is_transactional: bool, now_ms: i64) -> Option<AppendOutcome> {
        let check = self.producers().check(batch);
        let refusal = match check {
            SequenceCheck::Next => return None,
            SequenceCheck::Duplicate { .. } if ailurus_rt::planted!("store a repeated batch again") => return None,
            SequenceCheck::Duplicate { base, last, timestamp } => {
                ailurus_rt::rare!("partition: a producer repeats a batch");
                assert!(base <= last && last < self.replica().next_offset(), "a remembered batch is in the log");
                return Some(AppendOutcome::Duplicate(AppendedBatch {
                    receipt: self.replica().receipt_of(base, last),
                    log_append_time: stamp_time(&self.config(), timestamp),
                    is_transactional,
                }));
            }
            SequenceCheck::MayOvertake => {
                ailurus_rt::rare!("partition: a batch would overtake a refused one");
                self.note_refused(batch, now_ms);
                AppendRefusal::MayOvertake
            }
            SequenceCheck::OutOfOrder { expected } => {
                let got = batch.first_sequence;
                let follows_unverified = is_transactional && self.producers().awaits_older(batch);
                if is_ahead(got, expected) && (follows_unverified || self.awaits_resends()) {
                    AppendRefusal::MayOvertake
                } else {
                    AppendRefusal::OutOfOrderSequence { expected, got }
                }
            }
            SequenceCheck::Fenced { current } => AppendRefusal::ProducerFenced { current },
        };
        Some(AppendOutcome::Refused(refusal))
    }

    /// Checks a batch against its producer's open transaction. A transactional batch must join it,
    /// or have the permission to open one. Other batches are refused while a transaction is open.
    fn check_transaction(
        &self,
        batch: &ProducerBatch,
        is_transactional: bool,
        confirmed: Option<&TransactionConfirmed>,
    ) -> Result<(), AppendRefusal> {
        let (producers, id) = (self.producers(), batch.producer_id);
        let open = producers.transactions().of(id);
        if !is_transactional {
            return if open.is_some() { Err(AppendRefusal::TransactionOpen) } else { Ok(()) };
        }
        if let Some(current) = producers.epoch_of(id).filter(|current| batch.producer_epoch < *current) {
            return Err(AppendRefusal::ProducerFenced { current });
        }
        let is_valid = confirmed.map(|confirmed| self.is_valid(id, confirmed.guard));
        match (open, is_valid) {
            (Some(open), None | Some(true)) if open.epoch == batch.producer_epoch => Ok(()),
            (None, _) if !self.admits_transaction() => Err(AppendRefusal::TooManyTransactions),
            (None, Some(true)) => Ok(()),
            (None, _) if ailurus_rt::planted!("accept a transactional batch without verification") => Ok(()),
            _ => Err(AppendRefusal::Unverified(self.guard())),
        }
    }

    /// Records that a batch was refused for a reason that will pass. Its producer will send it
    /// again, and later batches must not be accepted before it.
    pub fn refused(&self, batch: &VerifiedBatch, now_ms: i64) {
        if let Some(producer) = ProducerBatch::of(&batch.header) {
            self.note_refused(&producer, now_ms);
            self.note_interruption();
        }
    }

    fn note_refused(&self, batch: &ProducerBatch, now_ms: i64) {
        self.producers_mut().refused(batch, now_ms);
        self.producers_changed();
    }

    fn enqueue(
        &self,
        batch: &VerifiedBatch,
        log_append_time: Option<i64>,
        now_ms: i64,
    ) -> Result<AppendedBatch, AppendRefusal> {
        let replica = self.replica();
        let base = replica.next_offset();
        let last = base.plus(i64::from(batch.header.last_offset_delta));
        let time = batch.time(self.config().message_timestamp_type, now_ms);
        let header = batch.stamped(base, replica.term(), time);
        let entry = LogEntry::Batch { header, bytes: batch.bytes.clone() };
        let receipt = replica.propose(base, last, entry).map_err(refusal)?;
        assert_eq!(replica.next_offset(), last.plus(1), "the log ends with the appended batch");
        if header.has_producer() {
            self.producers_mut().observe(&header, &batch.bytes, replica.committed_end(), now_ms);
            self.producers_changed();
        }
        self.count_append(&header);
        Ok(AppendedBatch { receipt, log_append_time, is_transactional: batch.header.is_transactional() })
    }

    /// Waits until the batch is acknowledged at the level that `acks` requests.
    pub async fn until_acked(&self, receipt: Receipt, acks: Acks) -> AckOutcome {
        self.replica().until_acked(receipt, acks).await
    }
}

/// Makes the checks that do not need the producer state.
fn admissible(
    batch: &VerifiedBatch,
    author: AppendAuthor,
    config: &TopicConfig,
    now_ms: i64,
) -> Result<(), AppendRefusal> {
    let header = &batch.header;
    if author == AppendAuthor::Client && header.base_offset != 0 {
        return Err(AppendRefusal::InvalidRecord("the base offset of a batch that is produced must be 0"));
    }
    if header.is_transactional() && (!header.has_producer() || header.producer_epoch < 0) {
        return Err(AppendRefusal::InvalidRecord("a transactional batch needs the id and the epoch of a producer"));
    }
    let (size, max) = (header.size_in_bytes(), config.max_message_bytes as usize);
    if author == AppendAuthor::Client && size > max {
        return Err(AppendRefusal::TooLarge { size, max });
    }
    if config.cleanup_policy.compact
        && let Some(record) = batch.first_null_key
    {
        return Err(AppendRefusal::KeyMissing { record });
    }
    if author == AppendAuthor::Client && config.message_timestamp_type == TimestampType::CreateTime {
        timestamps_near(batch, config, now_ms)?;
    }
    Ok(())
}

/// Checks the timestamps against `message.timestamp.before.max.ms` and
/// `message.timestamp.after.max.ms` (KIP-937).
fn timestamps_near(batch: &VerifiedBatch, config: &TopicConfig, now_ms: i64) -> Result<(), AppendRefusal> {
    let oldest = now_ms.saturating_sub(config.message_timestamp_before_max_ms);
    let newest = now_ms.saturating_add(config.message_timestamp_after_max_ms);
    for (timestamp, _) in [batch.min_timestamp, batch.max_timestamp] {
        // -1 means that the record has no timestamp.
        if timestamp != -1 && (timestamp < oldest || timestamp > newest) {
            return Err(AppendRefusal::InvalidTimestamp { timestamp });
        }
    }
    Ok(())
}

fn stamp_time(config: &TopicConfig, time: i64) -> Option<i64> {
    (config.message_timestamp_type == TimestampType::LogAppendTime).then_some(time)
}

pub(crate) fn refusal(refused: ProposeError) -> AppendRefusal {
    match refused {
        ProposeError::NotLeader => AppendRefusal::NotLeader,
        ProposeError::Log(StorageError::Full) => AppendRefusal::DiskFull,
        ProposeError::Log(StorageError::Stalled) => AppendRefusal::Stalled,
        ProposeError::Log(_) => AppendRefusal::Offline,
    }
}
