//! Reads, verifies and writes Kafka's v2 record batches (KIP-98).
//!
//! A batch is transferred and stored as the bytes that its producer sent. This crate reads batches
//! without copying them, verifies them before they are stored, and sets in place the fields that
//! the broker decides. Only compaction and `compression.type` rewrite batches.
//!
//! This crate does not support the message formats v0 and v1, which clients since Kafka 0.11 do not
//! send. It keeps no state of offsets, sequences or transactions (see `partition`), and writes no
//! files (see `storage`).
//!
//! Invariants:
//! - Input from clients never causes a panic. Compressed records are decompressed within
//!   [`Limits`], as a stream with a bounded window (`stream`), and with memory that a
//!   [`Workspace`] has granted.
//! - A [`VerifiedBatch`] is exactly one batch whose CRC32C, counts, lengths and offset deltas are
//!   correct.
//! - A rewritten batch ([`retain`](mod@retain)) keeps its base and last offset, and its producer's
//!   id, epoch and sequences.
//!
//! Modules, in reading order:
//! - [`header`]: the 61 bytes at the start of every batch.
//! - [`error`]: the errors of a batch, and Kafka's error codes for them.
//! - `batches`: iterates over consecutive batches.
//! - [`stamp`](mod@stamp): sets the fields of a batch that the broker decides: offset, epoch and
//!   timestamps.
//! - `codec`: gzip, snappy, lz4 and zstd, with bounded memory.
//! - `layout`: the positions of the fields of a record.
//! - `workspace`, `stream`: memory and pauses for readers, and reading records one window at a
//!   time.
//! - [`verify`](mod@verify): verifies a batch that a client sent.
//! - [`record`]: the records of a batch, and searches by timestamp.
//! - `builder`: creates new batches.
//! - `marker`: the control batch that ends a transaction.
//! - `filler`: batches that stand for the gaps of a copied log.
//! - `recompress`: gives a batch another codec.
//! - [`retain`](mod@retain): removes records from a batch, for compaction.

mod batches;
mod builder;
mod codec;
pub mod error;
mod filler;
pub mod header;
mod layout;
mod marker;
mod recompress;
pub mod record;
pub mod retain;
pub mod stamp;
mod stream;
mod varint;
pub mod verify;
mod workspace;

pub use batches::{Batches, crc_ok};
pub use builder::BatchBuilder;
pub use codec::{Codec, Compression, Limits};
pub use error::{ErrorKind, RecordError};
pub use filler::{filler, is_filler};
pub use header::{BatchHeader, HEADER_LEN};
pub use marker::{MarkerRecord, TransactionOutcome};
pub use recompress::recompress;
pub use record::{
    OversizedRecord, Record, RecordHeaders, RecordIter, RecordTime, RecordView, WholeRecords, find_by_time,
    find_max_timestamp, read_fitting_records, read_records, records,
};
pub use retain::{Judge, Retained, clear_codec_if_empty, retain};
pub use stamp::{BatchTime, stamp};
pub use stream::{RecordFacts, RecordStream};
pub use verify::{VerifiedBatch, verify, verify_and_show, verify_in};
pub use workspace::{Unlimited, Workspace, at_once};
