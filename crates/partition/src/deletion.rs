//! Begins deletions of records, and checks the offsets of those that clients request.

use ailurus_model::Offset;
use ailurus_replica::{ProposeError, Receipt};

use crate::partition::Partition;

/// The reason why a deletion of records was not begun.
#[derive(Debug)]
pub enum DeletionRefusal {
    /// The offset is negative, or after the high watermark.
    OutOfRange,
    /// The log is offline, or the partition does not lead.
    Propose(ProposeError),
}

impl Partition {
    /// Begins to delete the records before `offset` on all replicas, and in the object store.
    /// [`Partition::records_deleted`] waits until the deletion is committed. Many deletions can be
    /// begun first, so that they share one flush.
    ///
    /// The caller must have checked that `offset` is not after the high watermark. If the log start
    /// is already after `offset`, it does not change.
    ///
    /// # Errors
    /// The log is offline, or the partition does not lead.
    pub fn delete_records(&self, offset: Offset) -> Result<Receipt, ProposeError> {
        // The tier comes first: alone, the second entry would leave the records in the store.
        self.remote().trim(offset)?;
        self.replica().truncate_prefix(offset)
    }

    /// Begins to delete the records before `offset`, or before the high watermark if it is `None`.
    /// [`Partition::records_deleted`] waits until the deletion is committed.
    ///
    /// # Errors
    /// [`DeletionRefusal`].
    pub fn delete_committed_records(&self, offset: Option<Offset>) -> Result<Receipt, DeletionRefusal> {
        let high_watermark = self.high_watermark().ok_or(DeletionRefusal::Propose(ProposeError::NotLeader))?;
        let offset = offset.unwrap_or(high_watermark);
        if !(Offset::ZERO..=high_watermark).contains(&offset) {
            return Err(DeletionRefusal::OutOfRange);
        }
        self.delete_records(offset).map_err(DeletionRefusal::Propose)
    }
}
