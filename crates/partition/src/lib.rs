//! A Kafka partition on the shard that owns it: idempotent and transactional appends, reads up to
//! the high watermark or the last stable offset, offsets by timestamp and leader epoch, and
//! DeleteRecords.
//!
//! Invariants:
//! - An append is checked and enqueued in one step without waiting, so the order of the calls to
//!   [`Partition::append`] is the order of the log.
//! - Records after the high watermark are never read. A follower reads only committed records.
//! - A transaction is opened only after its coordinator has confirmed it.
//! - The producer state is derived from the log, except for the time at which producers are
//!   forgotten.
//!
//! This crate does not know connections, topic names or clients: the `kafka` crate translates
//! requests, and the `cluster` crate decides which partitions exist and on which shards.
//!
//! A feature reads with [`Partition::read`], copies records elsewhere with [`Partition::follow`],
//! and records its state in an [`ailurus_replica::ProgressEntry`]. [`Partition::remote`] and
//! [`Partition::mirror`] have the operations of tiered storage and of mirrors.
//!
//! Reading order: [`Partition`], [`append`], `acks`, [`read`], [`producers`], [`transactions`],
//! `marker`, `deletion`, `cursor`, `remote`, `mirror`, [`ProducerBudget`], `backlog`.

mod acks;
pub mod append;
mod backlog;
mod cursor;
mod deletion;
mod fields;
mod marker;
mod mirror;
mod partition;
mod producer_budget;
pub mod producers;
pub mod read;
mod remote;
pub mod transactions;

pub use acks::{AckPolicy, NotEnoughReplicasAfterAppend};
pub use ailurus_replica::{FollowerWait, LeadError, NAMED_FOLLOWERS_MAX, ProposeError, Waiter, WaiterRegistration};
pub use ailurus_settings::IsolationLevel;
pub use ailurus_storage::{Background, DamagedRange};
pub use append::{AppendOutcome, AppendRefusal, AppendedBatch};
pub use backlog::BacklogSlot;
pub use cursor::{StableCursor, mark_aborted};
pub use deletion::DeletionRefusal;
pub use mirror::entry::{CopyExactness, CopyStanding, MirrorSeal};
pub use mirror::{CopiedTransaction, PartitionMirror};
pub use partition::{EpochMismatch, MirrorRole, Partition, PartitionInTransit, PartitionOpenError, Traffic};
pub use producer_budget::ProducerBudget;
pub use read::{AbortedTransaction, BatchesRead, Divergence, OffsetAt, PartitionReadError, ReadOutcome};
pub use remote::entry::TierEntry;
pub use remote::{CheckDepth, CopySearch, RemoteRepair, RemoteTier, RepairedObject, SegmentCheck};
pub use remote::{CompactedSegment, PartitionUpload, RemoteCompaction, UploadError};
pub use transactions::{TransactionConfirmed, TransactionMarker, TransactionOutcome, VerificationGuard};
