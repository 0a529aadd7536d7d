//! The errors of a state machine's runtime, and replies that such an error can replace.

use ailurus_partition::AppendRefusal;

/// The reason why a runtime could not serve a request, or could not store its records.
///
/// Each state machine translates it into the errors of its own protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StmError {
    /// The state is still being read from the log. Retriable.
    #[error("the state is being loaded")]
    Loading,
    /// The partition does not lead in the term of the runtime. Retriable at the leader.
    #[error("the partition has another leader")]
    NotLeader,
    /// The log takes no records at present, or it is unknown whether they are committed. Retriable.
    #[error("the log is unavailable")]
    Unavailable,
    /// The records were written for a producer of which the partition knows a later epoch.
    #[error("the producer is fenced")]
    ProducerFenced,
    /// The partition has refused the records for a permanent reason.
    #[error("the log has rejected the records")]
    Rejected,
}

impl From<AppendRefusal> for StmError {
    fn from(refusal: AppendRefusal) -> Self {
        match refusal {
            AppendRefusal::NotLeader | AppendRefusal::MayOvertake => StmError::NotLeader,
            AppendRefusal::DiskFull
            | AppendRefusal::Offline
            | AppendRefusal::Stalled
            | AppendRefusal::Mirrored
            | AppendRefusal::Promoting
            | AppendRefusal::Unverified(_)
            | AppendRefusal::TooManyTransactions => StmError::Unavailable,
            AppendRefusal::ProducerFenced { .. } => StmError::ProducerFenced,
            AppendRefusal::TooLarge { .. }
            | AppendRefusal::InvalidRecord(_)
            | AppendRefusal::TransactionOpen
            | AppendRefusal::CoordinatorFenced { .. }
            | AppendRefusal::KeyMissing { .. }
            | AppendRefusal::InvalidTimestamp { .. }
            | AppendRefusal::OutOfOrderSequence { .. } => StmError::Rejected,
        }
    }
}

/// A reply that can be turned into a refusal with an error of type `E`, in case the records on
/// which it depends are not committed.
pub trait Refuse<E> {
    /// Replaces the content of the reply with `error`.
    fn refuse(&mut self, error: E);
}

/// For operations that have no reply, or that send it through their effects.
impl<E> Refuse<E> for () {
    fn refuse(&mut self, _: E) {}
}

impl<T, E, F: From<E>> Refuse<E> for Result<T, F> {
    fn refuse(&mut self, error: E) {
        *self = Err(error.into());
    }
}
