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
//! damaged objects, `damage` remembers them, and `repair` replaces them.

mod checks;
mod compaction;
mod damage;
mod read;
mod repair;
mod retention;
mod saving;
mod search;
pub(crate) mod state;
mod upload;

use std::ops::Range;

use ailurus_model::{Offset, Term};
use ailurus_replica::{ProposeError, Receipt, TierEntry};
use ailurus_rt as rt;
use ailurus_tier::{TierCompaction, TierRoot};

use crate::Partition;
pub use checks::{CheckDepth, SegmentCheck};
pub use compaction::{CompactedSegment, RemoteCompaction};
pub use repair::{CopySearch, RemoteRepair, RepairedObject};
pub use upload::{PartitionUpload, UploadError};

impl Partition {
    /// Returns the first offset on this broker's disk.
    #[inline]
    pub fn local_start(&self) -> Offset {
        self.replica().log_start()
    }

    /// Returns the offsets in the object store, or `None` if the partition is not tiered.
    pub fn remote_offsets(&self) -> Option<Range<Offset>> {
        let tier = self.replica().tier()?;
        Some(self.log_start()..tier.end.max(self.log_start()))
    }

    /// Returns the offset from which records await their upload.
    pub fn uploaded_end(&self) -> Offset {
        self.remote_offsets().map_or(Offset::ZERO, |offsets| offsets.end).max(self.local_start())
    }

    /// Returns the committed list of objects, or `None` if the partition is not tiered.
    pub fn remote_root(&self) -> Option<TierRoot> {
        Some(self.decode_root(&self.replica().tier()?).trimmed(self.log_start()))
    }

    /// Returns the leader epoch of the record at `offset`, if it is known.
    pub fn epoch_of(&self, offset: Offset) -> Option<Term> {
        match offset < self.local_start() {
            true => self.remote_root()?.term_of(offset),
            false => Some(self.replica().log().term_of(offset)),
        }
    }

    /// Like [`ailurus_replica::Replica::epoch_end`], for both tiers.
    #[inline]
    pub fn epoch_end(&self, epoch: Term) -> Option<(Term, Offset)> {
        let local = self.replica().epoch_end(epoch)?;
        // The local log knows no end before its own start.
        if self.log_start() < local.1 && local.1 <= self.local_start() {
            return self.remote_epoch_end(epoch).or(Some(local));
        }
        Some(local)
    }

    #[cold]
    fn remote_epoch_end(&self, epoch: Term) -> Option<(Term, Offset)> {
        self.remote_root()?.epoch_end(epoch).filter(|(_, end)| *end <= self.local_start())
    }

    /// Begins an empty tier at the log start, unless the log has one that this replica may
    /// continue.
    ///
    /// # Errors
    /// The log is offline, or the partition does not lead.
    pub fn begin_tier(&self) -> Result<(), ProposeError> {
        let (replica, source) = (self.replica(), self.replica().log().id().replica);
        let diverse_below = match replica.logged_tier() {
            None if self.config().cleanup_policy.compact => replica.next_offset(),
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
        let mut root = TierRoot::empty(self.id(), replica.proposed_start(), rt::unix_ms());
        if diverse_below > root.start() {
            root = root.with_compaction(TierCompaction { diverse_below, source, ..TierCompaction::default() });
        }
        self.propose_root(&root).map(drop)
    }

    /// Returns whether this replica's records may follow those in `root`.
    fn may_continue(&self, root: &TierRoot) -> bool {
        !root.is_tentative() || root.compaction().source == self.replica().log().id().replica
    }

    /// Forgets all objects. The log then starts at its first local record.
    ///
    /// # Errors
    /// The log is offline, or the partition does not lead.
    pub fn end_tier(&self) -> Result<(), ProposeError> {
        if self.replica().logged_tier().is_some() {
            self.align_starts()?;
            self.replica().propose_tier(None)?;
        }
        Ok(())
    }

    /// Raises the start of the list to `offset`, if there is a list.
    pub(crate) fn trim_tier(&self, offset: Offset) -> Result<(), ProposeError> {
        if let Some(root) = self.logged_root().filter(|root| root.start() < offset) {
            self.propose_root(&root.trimmed(offset))?;
        }
        Ok(())
    }

    /// Completes a deletion whose leader failed between the entries for the two tiers.
    fn align_starts(&self) -> Result<(), ProposeError> {
        if let Some(tier) = self.replica().logged_tier().filter(|tier| tier.start > self.replica().proposed_start()) {
            self.replica().truncate_prefix(tier.start.min(self.replica().next_offset()))?;
        }
        Ok(())
    }

    /// Returns the list from which the next one must be derived.
    fn logged_root(&self) -> Option<TierRoot> {
        let tier = self.replica().logged_tier()?;
        let root = self.decode_root(&tier);
        // While uploads are paused, retention may delete records that follow an empty list.
        Some(if tier.start == tier.end { root.trimmed(self.replica().proposed_start()) } else { root })
    }

    fn propose_root(&self, root: &TierRoot) -> Result<Receipt, ProposeError> {
        // The replicas delete no record for a list that may be begun again.
        let end = if root.is_tentative() { root.start() } else { root.end() };
        self.replica().propose_tier(Some(TierEntry { start: root.start(), end, list: root.encode() }))
    }

    fn decode_root(&self, entry: &TierEntry) -> TierRoot {
        TierRoot::decode(self.id(), &entry.list).expect("a leader writes only lists that the cluster's level allows")
    }
}
