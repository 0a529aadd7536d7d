//! Decides when the growing segment is closed. This is a pure computation.

use crate::segment::compaction::plan::{COMPACT_ROLL_BYTES_MIN, roll_age_ms, roll_bytes};
use crate::segment::format::frame::FrameHeader;
use crate::segment::list::SegmentList;

/// Minimum size at which further segments are closed after `ROLLS_MAX` small ones. This is
/// Kafka's minimum for `segment.bytes` since 4.0 (KIP-1030).
pub(super) const HURRIED_BYTES: u64 = 1 << 20;

/// Size and age of the entries of a log that are not drained yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TailFacts {
    /// Size in bytes; 0 if there are no entries to drain.
    pub(crate) bytes: u64,
    /// Time at which the oldest entry was appended, in ms since 1970.
    pub(crate) since_ms: i64,
    /// Whether some of the entries are in spill files.
    pub(crate) is_spilled: bool,
}

/// Returns the size above which a segment is closed: the configured size if `exact`, otherwise
/// at least [`HURRIED_BYTES`].
pub(super) fn close_at(list: &SegmentList, exact: bool) -> u64 {
    let wanted = roll_bytes(list.config(), list.closed_bytes());
    if exact { wanted } else { wanted.max(HURRIED_BYTES) }
}

/// Returns whether a frame of `bytes` bytes must be written to a new segment.
pub(super) fn must_roll(list: &SegmentList, bytes: u64, now_ms: i64, exact: bool) -> bool {
    list.growing().is_some_and(|growing| {
        let full = growing.summary().bytes + bytes > close_at(list, exact);
        let old = now_ms.saturating_sub(growing.summary().created_ms) >= roll_age_ms(list.config());
        growing.has_records() && (full || old)
    })
}

/// Returns whether the growing segment, together with `tail` if given, is due to be closed
/// although nothing is appended.
pub(super) fn is_overdue(list: &SegmentList, now_ms: i64, tail: Option<TailFacts>) -> bool {
    let growing = list.growing().filter(|growing| growing.has_records());
    let growing = growing.map(|growing| (growing.summary().bytes, growing.summary().created_ms));
    let parts = growing.into_iter().chain(tail.map(|tail| (tail.bytes, tail.since_ms)));
    let whole = parts.reduce(|one, other| (one.0 + other.0, one.1.min(other.1)));
    whole.is_some_and(|(bytes, since_ms)| {
        let dirty = list.config().is_loaded_whole() && bytes > COMPACT_ROLL_BYTES_MIN.max(list.clean_bytes() / 2);
        let old = now_ms.saturating_sub(since_ms) >= roll_age_ms(list.config());
        bytes > close_at(list, true) || old || dirty
    })
}

/// Returns how many of the frames fit into the growing segment before it must be closed; at
/// least one.
pub(super) fn how_many_fit(list: &SegmentList, headers: &[FrameHeader], exact: bool) -> usize {
    let growing = list.growing().expect("frames are about to be written to it");
    let limit = close_at(list, exact);
    let (mut bytes, mut records) = (growing.summary().bytes, growing.has_records());
    for (count, header) in headers.iter().enumerate() {
        bytes += header.frame_len();
        if count > 0 && records && bytes > limit {
            return count;
        }
        records |= header.batch.is_some();
    }
    headers.len()
}
