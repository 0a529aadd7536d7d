//! The state of a log's remote tier, stored as a progress entry of the kind
//! [`ProgressKind::Offload`].

use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_replica::{ProgressEntry, ProgressKind, Replica};
use ailurus_storage::{Log, StorageError};
use bytes::Bytes;

use crate::mirror::entry::after_jump;

/// The records of a log that are in an object store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TierEntry {
    /// The first offset that is retained there.
    pub start: Offset,
    /// The offset after the last record there, or `start` if there is none.
    pub end: Offset,
    /// The encoded root of the list of objects.
    pub list: Bytes,
}

impl TierEntry {
    /// Returns the latest tier in `log`, whether it is committed or not.
    pub fn last_in(log: &Log) -> Option<TierEntry> {
        TierEntry::decode(&ailurus_replica::stored_progress(log, ProgressKind::Offload).next()?)
    }

    /// Lets an empty log begin at the end of this restored tier. See
    /// [`ailurus_replica::begin_after_offload`].
    ///
    /// # Errors
    /// The log is offline.
    pub async fn restore(self, log: &Rc<Log>, term: Term) -> Result<(), StorageError> {
        ailurus_replica::begin_after_offload(log, self.start..self.end, self.list, term).await
    }

    /// Gives `log` this tier, which lost replicas have listed. See
    /// [`ailurus_replica::adopt_offload`].
    ///
    /// # Errors
    /// The log is offline.
    pub async fn adopt(self, log: &Rc<Log>, term: Term, refoundings: u16) -> Result<(), StorageError> {
        ailurus_replica::adopt_offload(log, self.start..self.end, self.list, term, refoundings, after_jump).await
    }

    /// Returns the tier according to the committed entries.
    pub fn committed(replica: &Replica) -> Option<TierEntry> {
        replica.progress(ProgressKind::Offload).committed().and_then(TierEntry::decode)
    }

    /// Returns the tier according to all entries. The next entry must be derived from this one.
    pub(crate) fn logged(replica: &Replica) -> Option<TierEntry> {
        replica.progress(ProgressKind::Offload).logged().and_then(TierEntry::decode)
    }

    /// Returns the committed tier, and all that may still be committed.
    pub(super) fn possible(replica: &Replica) -> Vec<TierEntry> {
        replica.progress(ProgressKind::Offload).possible().filter_map(TierEntry::decode).collect()
    }

    /// Returns the entry that replaces the tier by `tier`, or ends it.
    pub(super) fn encode(tier: Option<TierEntry>) -> ProgressEntry {
        let (offsets, payload) = tier.map(|tier| (tier.start..tier.end, tier.list)).unzip();
        ProgressEntry { kind: ProgressKind::Offload, offsets, payload: payload.unwrap_or_default() }
    }

    fn decode(entry: &ProgressEntry) -> Option<TierEntry> {
        let offsets = entry.offsets.as_ref()?;
        Some(TierEntry { start: offsets.start, end: offsets.end, list: entry.payload.clone() })
    }
}
