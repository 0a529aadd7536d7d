//! The interface through which state that is derived from a log follows this log.

use ailurus_model::Offset;
use ailurus_record::BatchHeader;

/// State that is derived from the batches of a log, such as that of idempotent producers.
///
/// The methods are called in the step in which the log changes. They must not call the replica.
/// Copied segments are not reported here; see [`ailurus_storage::LogHooks::set_state_sink`].
pub trait ReplicaObserver {
    /// A batch of the leader was appended. The records before the offset `committed` are committed.
    fn on_replicated(&self, header: &BatchHeader, batch: &[u8], committed: Offset);

    /// The log was truncated, and ends at the offset `end` now.
    fn on_truncated(&self, end: Offset);

    /// An import has ended at the offset `end`. This may be reported repeatedly, and also on the
    /// leader.
    fn on_import_ended(&self, end: Offset);

    /// This replica was elected. `may_have_lost` says that an earlier leader may have acknowledged
    /// batches from memory that this log lacks.
    fn on_elected(&self, may_have_lost: bool);
}
