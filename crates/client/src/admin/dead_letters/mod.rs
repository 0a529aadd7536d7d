//! Counts the dead letters of a share group (KIP-1191), and sends them back to the partitions that
//! they came from. Only Kafka's own requests are needed for this, all with the client's rights.
//!
//! # Invariants
//!
//! - The progress in the queue is the committed offset of the consumer group `GROUP.send-back`. It
//!   is committed in one transaction with the records, under a transactional id of the same name.
//! - Nothing is deleted from the queue, which other groups may share.
//! - Any writer of the queue can forge headers. So a record goes only to a partition in
//!   which the group has offsets, and a copy is used only on request, if its original is gone.
//! - A copy without a value is never sent, and neither is a record that may be aborted.
//! - The progress never passes a dead letter whose original waits for the end of a transaction.
//!
//! # Reading order
//!
//! `tally` has the results, `letter` the rules for one record, and `recent` finds duplicates.
//! `reader`, `originals` and `writer` make the requests. `queue` finds a group's queue, and `pass`
//! goes through it.

mod letter;
mod originals;
mod pass;
mod queue;
mod reader;
mod recent;
mod tally;
mod writer;

pub use pass::{PassOptions, PassPurpose};
pub use queue::GroupQueue;
pub use reader::ReadingProcess;
pub use tally::{LetterTally, Unsendable, UnsendableLetter};
