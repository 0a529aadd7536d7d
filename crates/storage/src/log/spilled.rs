//! The entries of a log that have left the tail for [spill files](crate::spill), and are not in
//! segments yet.
//!
//! Invariant: the extents have all entries from the end of the flushed segments to the beginning of
//! the tail. The first extent may begin earlier, if a drain has stopped in its middle.

use ailurus_model::Offset;

use crate::position::LogPosition;
use crate::spill::HeldExtent;

/// The spilled entries of one log.
#[derive(Default)]
pub(super) struct Spilled(Option<Box<Extents>>);

struct Extents {
    /// The end of the flushed segments.
    base: LogPosition,
    list: Vec<HeldExtent>,
    /// The size of `list` on the disk.
    bytes: u64,
    /// No record has a larger timestamp.
    max_timestamp: i64,
}

impl Spilled {
    /// Returns the entries that a checkpoint lists after segments that end at `base`.
    pub(super) fn recovered(base: LogPosition, list: Vec<HeldExtent>) -> Self {
        let bytes = bytes_of(&list);
        Spilled((!list.is_empty()).then(|| Box::new(Extents { base, list, bytes, max_timestamp: i64::MAX })))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the end of the flushed segments, unless there are no spilled entries.
    pub(super) fn base(&self) -> Option<LogPosition> {
        self.0.as_ref().map(|extents| extents.base)
    }

    /// Returns the extents in the order of the log.
    pub(super) fn extents(&self) -> &[HeldExtent] {
        self.0.as_ref().map_or(&[], |extents| &extents.list)
    }

    /// Returns the extents that end after `offset`.
    pub(super) fn extents_from(&self, offset: Offset) -> &[HeldExtent] {
        &self.extents()[self.extents().partition_point(|held| held.extent.end_offset <= offset)..]
    }

    /// Returns a timestamp that no spilled record exceeds, unless there are no spilled entries.
    pub(super) fn max_timestamp(&self) -> Option<i64> {
        self.0.as_ref().map(|extents| extents.max_timestamp)
    }

    /// Returns the size of the extents on the disk, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.0.as_ref().map_or(0, |extents| extents.bytes)
    }

    /// Returns the memory of the list of extents in bytes.
    pub(super) fn memory(&self) -> u64 {
        self.0.as_ref().map_or(0, |extents| size_of::<Extents>() + extents.list.capacity() * size_of::<HeldExtent>())
            as u64
    }

    /// Adds an extent that begins at `from`, and in which no record is later than `max_timestamp`.
    pub(super) fn push(&mut self, from: LogPosition, extent: HeldExtent, max_timestamp: i64) {
        let extents =
            self.0.get_or_insert_with(|| Box::new(Extents { base: from, list: Vec::new(), bytes: 0, max_timestamp }));
        extents.bytes += u64::from(extent.extent.len);
        extents.list.reserve_exact(1);
        extents.list.push(extent);
        extents.max_timestamp = extents.max_timestamp.max(max_timestamp);
    }

    /// Drops the extents that the flushed segments cover, which end at `end`.
    pub(super) fn on_drained(&mut self, end: LogPosition) {
        let Some(extents) = &mut self.0 else { return };
        assert!(end.index >= extents.base.index, "the segments end at {}, not before at {end}", extents.base);
        extents.base = end;
        extents.list.retain(|held| held.extent.end_index > end.index);
        extents.bytes = bytes_of(&extents.list);
        self.0.take_if(|extents| extents.list.is_empty());
    }
}

/// Returns the size of `extents` on the disk, in bytes.
pub(super) fn bytes_of(extents: &[HeldExtent]) -> u64 {
    extents.iter().map(|held| u64::from(held.extent.len)).sum()
}

/// Returns as many of the first `extents` as have `bytes` bytes, and at least one if there is any.
pub(super) fn first_with(extents: &[HeldExtent], bytes: usize) -> Vec<HeldExtent> {
    let mut taken = 0;
    let is_needed = |held: &&HeldExtent| {
        let before = taken;
        taken += held.extent.len as usize;
        before < bytes.max(1)
    };
    extents.iter().take_while(is_needed).cloned().collect()
}
