//! The remote tier of a partition: the records that are in an object store.
//!
//! Offsets from the local start on are read from the disk, and earlier ones from the store. Only
//! the leader reads from the store and changes the list of objects.
//!
//! Invariants:
//! - Only stable, committed records are uploaded, so no object is ever truncated, and each knows
//!   which of its batches were aborted.
//! - An object enters the list only after the store has confirmed it.
//! - A partition writes one object at a time. Every other change of its list only raises the start.
//! - The disk has the records of a tiered partition as they were appended. Only objects are
//!   compacted.
//!
//! This file has the offsets and the changes of the list. `read` serves fetches, `search` finds
//! records by time, `upload` fills objects, `compaction` rewrites them, `saving` knows the copies
//! of the list in the store, and `retention` ends the life of records and objects. `checks` finds
//! damaged objects, `confirmation` rules out retired ones, `damage` remembers the others, and
//! `repair` replaces them. `entry` has what the log records, and `state` what is only in memory.

mod checks;
mod compaction;
mod confirmation;
mod damage;
pub(crate) mod entry;
mod read;
mod repair;
mod retention;
mod saving;
mod search;
pub(crate) mod state;
mod upload;

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_replica::{ProposeError, Receipt, Replica};
use ailurus_rt as rt;
use ailurus_tier::{SectionCache, TierCompaction, TierRoot};

use crate::Partition;
pub use checks::{CheckDepth, SegmentCheck};
pub use compaction::{CompactedSegment, RemoteCompaction};
use entry::TierEntry;
pub use repair::{CopySearch, RemoteRepair, RepairedObject};
use state::RemoteState;
pub use upload::{PartitionUpload, UploadError};

/// The operations on the remote tier of a partition.
#[derive(Clone, Copy)]
pub struct RemoteTier<'a> {
    partition: &'a Partition,
}

impl Partition {
    /// Returns the operations on the records in the object store.
    #[inline]
    pub fn remote(&self) -> RemoteTier<'_> {
        RemoteTier { partition: self }
    }
}

impl<'a> RemoteTier<'a> {
    /// Reads the remote tier through the shard's `cache` from now on.
    pub fn use_store(self, cache: &Rc<SectionCache>) {
        self.partition.remote.get_or_init(|| Rc::new(RemoteState::new(cache.clone())));
        self.replica().defer_expiry();
    }

    /// Returns the offsets in the object store, or `None` if the partition is not tiered.
    pub fn offsets(self) -> Option<Range<Offset>> {
        let tier = TierEntry::committed(self.replica())?;
        Some(self.partition.log_start()..tier.end.max(self.partition.log_start()))
    }

    /// Returns the offset from which records await their upload.
    pub fn uploaded_end(self) -> Offset {
        self.offsets().map_or(Offset::ZERO, |offsets| offsets.end).max(self.partition.local_start())
    }

    /// Returns the committed list of objects, or `None` if the partition is not tiered.
    pub fn root(self) -> Option<TierRoot> {
        Some(self.decode_root(&TierEntry::committed(self.replica())?).trimmed(self.partition.log_start()))
    }

    /// Returns the end of `epoch`, if it is before the local start.
    #[cold]
    pub(crate) fn epoch_end(self, epoch: Term) -> Option<(Term, Offset)> {
        self.root()?.epoch_end(epoch).filter(|(_, end)| *end <= self.partition.local_start())
    }

    /// Begins an empty tier at the log start, unless the log has one that this replica may
    /// continue.
    ///
    /// # Errors
    /// The log is offline, or the partition does not lead.
    pub fn begin(self) -> Result<(), ProposeError> {
        let (replica, source) = (self.replica(), self.replica().log().id().replica);
        let diverse_below = match TierEntry::logged(replica) {
            None if self.partition.config().cleanup_policy.compact => replica.next_offset(),
            None => Offset::ZERO,
            Some(tier) if tier.start < tier.end => return Ok(()),
            Some(tier) => match self.decode_root(&tier) {
                // Retention has passed an empty list. A sweep needs the new start as its evidence.
                root if root.rows().is_empty() && !root.is_tentative() && root.start() < replica.proposed_start() => {
                    return self.propose_root(&root.trimmed(replica.proposed_start())).map(drop);
                }
                root if self.may_continue(&root) => return Ok(()),
                root => root.compaction().diverse_below,
            },
        };
        let mut root = TierRoot::empty(self.partition.id(), replica.proposed_start(), rt::unix_ms());
        if diverse_below > root.start() {
            root = root.with_compaction(TierCompaction { diverse_below, source, ..TierCompaction::default() });
        }
        self.propose_root(&root).map(drop)
    }

    /// Returns whether this replica's records may follow those in `root`.
    fn may_continue(self, root: &TierRoot) -> bool {
        !root.is_tentative() || root.compaction().source == self.replica().log().id().replica
    }

    /// Forgets all objects. The log then starts at its first local record.
    ///
    /// # Errors
    /// The log is offline, or the partition does not lead.
    pub fn end(self) -> Result<(), ProposeError> {
        if TierEntry::logged(self.replica()).is_some() {
            self.align_starts()?;
            self.replica().propose_progress(TierEntry::encode(None))?;
        }
        Ok(())
    }

    /// Raises the start of the list to `offset`, if there is a list.
    pub(crate) fn trim(self, offset: Offset) -> Result<(), ProposeError> {
        if let Some(root) = self.logged_root().filter(|root| root.start() < offset) {
            self.propose_root(&root.trimmed(offset))?;
        }
        Ok(())
    }

    /// Completes a deletion whose leader failed between the entries for the two tiers.
    fn align_starts(self) -> Result<(), ProposeError> {
        let replica = self.replica();
        if let Some(tier) = TierEntry::logged(replica).filter(|tier| tier.start > replica.proposed_start()) {
            replica.truncate_prefix(tier.start.min(replica.next_offset()))?;
        }
        Ok(())
    }

    /// Returns the list from which the next one must be derived.
    fn logged_root(self) -> Option<TierRoot> {
        let tier = TierEntry::logged(self.replica())?;
        let root = self.decode_root(&tier);
        // While uploads are paused, retention may delete records that follow an empty list.
        Some(if tier.start == tier.end { root.trimmed(self.replica().proposed_start()) } else { root })
    }

    fn propose_root(self, root: &TierRoot) -> Result<Receipt, ProposeError> {
        // The replicas delete no record for a list that may be begun again.
        let end = if root.is_tentative() { root.start() } else { root.end() };
        let tier = TierEntry { start: root.start(), end, list: root.encode() };
        self.replica().propose_progress(TierEntry::encode(Some(tier)))
    }

    fn decode_root(self, entry: &TierEntry) -> TierRoot {
        TierRoot::decode(self.partition.id(), &entry.list)
            .expect("a leader writes only lists that the cluster's level allows")
    }

    fn replica(self) -> &'a Rc<Replica> {
        self.partition.replica()
    }

    /// Returns `None` if the broker has no object store.
    fn state(self) -> Option<&'a Rc<RemoteState>> {
        self.partition.remote.get()
    }
}
