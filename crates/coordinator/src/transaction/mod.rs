//! The transaction coordinator (KIP-98, KIP-890), with its state in `__transaction_state`.
//!
//! ```text
//!          first partition            EndTxn, timeout or            all markers are
//!          is added                   a new instance                committed
//!   Empty ─────────────────▶ Ongoing ────────────────────▶ Prepare ─────────────────▶ Complete
//!     ▲                         ▲                                                       │  │
//!     │                         └───────────── first partition is added ────────────────┘  │
//!     └─────────────────────────────────────── InitProducerId ─────────────────────────────┘
//! ```
//!
//! Invariants:
//!
//! - The outcome of a transaction is decided when its Prepare record is committed. No marker and no
//!   reply is sent earlier. Every later coordinator sends the markers until Complete is stored.
//! - A partition opens a transaction only after the current coordinator has confirmed that the
//!   transaction is Ongoing and contains the partition. So each open transaction gets its marker.
//! - No transaction begins before the previous one of its id is Complete.
//!
//! Reading order:
//!
//! - `request`: requests, replies and errors; `state`: the stored state of a transactional id;
//!   `format`: its record
//! - `rules`: the decisions about one id; `stm`: all ids of a partition, with timers and memory
//! - `driver`: runs this state machine; `messages`: the requests between brokers
//! - `shard`: the state machines of a shard; `markers`: appends markers; `service`: loads
//!   partitions, sends markers and serves other brokers; `offsets`: commits offsets in a
//!   transaction
//! - `owners`: the owners of producer ids; `handle`: the interface for the Kafka API

mod driver;
mod format;
mod handle;
mod markers;
mod messages;
mod offsets;
mod owners;
mod request;
mod rules;
mod service;
mod shard;
mod state;
mod stm;
#[cfg(test)]
mod tests;

pub use format::TransactionRecord;
pub use handle::{TransactionOverview, Transactions};
pub use messages::MarkerError;
pub use offsets::TransactionalCommit;
pub use owners::{is_protected_serial, producer_id_of};
pub use request::{AddMode, AddPartitionsToTxn, TransactionError, TransactionFilter, VERIFICATIONS_MAX};
pub use state::{ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions, TransactionState, TransactionVersion};
pub use stm::TransactionCounts;
