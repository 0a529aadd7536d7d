//! Decides when a partition uploads, and into which kind of object. This is a pure computation.
//!
//! A partition with enough records writes an object of its own. Other partitions share an object
//! once in each interval. Shared objects are temporary: a partition later rewrites its records to
//! an object of its own, so old records are read in large requests, and are deleted by themselves.

use crate::object::ObjectSizes;
use crate::root::TierRoot;

/// Time after which records leave shared objects, in milliseconds. Until then they keep the deleted
/// records of other partitions in the store.
pub const SHARED_TIME_MAX_MS: i64 = 3_600_000;

/// The settings that decide about the uploads of a partition.
#[derive(Clone, Copy, Debug)]
pub struct UploadRules {
    /// The sizes of this shard.
    pub sizes: ObjectSizes,
    /// Whether new records are uploaded.
    pub copies: bool,
    /// `segment.bytes`. An object is written as soon as a segment would be full.
    pub segment_bytes: u64,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// Time after which records leave shared objects. It is at most [`SHARED_TIME_MAX_MS`].
    pub shared_ms: i64,
    /// Records wait until they are this old, or have `lag_bytes`.
    pub lag_ms: i64,
    /// See `lag_ms`.
    pub lag_bytes: u64,
}

/// The state of a partition beside its root.
#[derive(Clone, Copy, Debug)]
pub struct UploadFacts {
    /// The size of the stable records that are not uploaded. It may be too high, unless it is 0.
    pub pending_bytes: u64,
    /// Whether the interval has passed after which all slow partitions upload.
    pub is_round: bool,
    /// The time in milliseconds since 1970.
    pub now_ms: i64,
}

/// An upload that is due.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UploadKind {
    /// An object of the partition alone, with the records of its shared rows and new ones.
    Own,
    /// An object of the partition alone, with only the records of its shared rows.
    Rewrite,
    /// A part of a shared object.
    Shared,
}

impl UploadRules {
    /// Returns the upload that is due for a partition with this root.
    pub fn decide(&self, root: &TierRoot, facts: UploadFacts) -> Option<UploadKind> {
        let UploadFacts { pending_bytes, is_round, now_ms } = facts;
        let (shared, waited_ms) = (root.own_and_shared().1, now_ms.saturating_sub(root.caught_up_ms).max(0));
        let is_stale = !shared.is_empty() && now_ms.saturating_sub(root.shared_since_ms) >= self.shared_ms;
        if !self.copies || pending_bytes == 0 || (waited_ms < self.lag_ms && pending_bytes < self.lag_bytes) {
            return is_stale.then_some(UploadKind::Rewrite);
        }
        let bytes = shared.iter().map(|row| row.bytes).sum::<u64>() + pending_bytes;
        let is_full =
            bytes >= self.segment_bytes.max(self.sizes.block_bytes as u64).min(self.sizes.object_bytes as u64);
        let is_due = is_round || waited_ms >= self.segment_ms;
        let may_share = pending_bytes <= self.sizes.block_bytes as u64 && shared.len() < self.sizes.shared_rows_max;
        match (is_full || is_stale, is_due, may_share) {
            (true, _, _) | (false, true, false) => Some(UploadKind::Own),
            (false, true, true) => Some(UploadKind::Shared),
            (false, false, _) => None,
        }
    }
}
