//! The entries of a log that have left the tail for [extents](crate::spill), and are not in
//! segments yet.
//!
//! Invariant: the extents have all entries from the end of the flushed segments to the beginning of
//! the tail. The first extent may begin earlier, if a drain has stopped in its middle.

use std::collections::VecDeque;

use ailurus_model::{Index, Offset};

use crate::position::LogPosition;
use crate::spill::{ExtentList, HeldExtent, OwnedExtent};

/// The spilled entries of one log.
#[derive(Default)]
pub(super) struct Spilled(Option<Box<Extents>>);

struct Extents {
    /// The end of the flushed segments.
    base: LogPosition,
    /// The extents, each with the bytes up to its end. Only differences of these have a meaning.
    list: VecDeque<(OwnedExtent, u64)>,
}

/// Consecutive extents of a log, for a read.
pub(crate) struct ExtentSpan {
    /// The position from which the extents have the log's entries.
    pub(crate) base: LogPosition,
    /// The extents. There is at least one.
    pub(crate) extents: Vec<HeldExtent>,
    /// The bytes of the extents that the log has had before these.
    bytes_before: u64,
}

impl ExtentSpan {
    /// Returns the bytes of the entries.
    pub(crate) fn bytes(&self) -> u64 {
        self.extents.iter().map(|held| u64::from(held.bytes)).sum()
    }

    /// Returns whether the extents contain a multiple of `bytes`, counted along the log.
    pub(super) fn reaches_multiple_of(&self, bytes: u64) -> bool {
        self.bytes_before / bytes != (self.bytes_before + self.bytes()) / bytes
    }

    /// Returns the position after the last extent.
    pub(super) fn end(&self) -> LogPosition {
        self.extents[self.extents.len() - 1].end
    }
}

impl Spilled {
    /// Returns the entries that a start has found after segments that end at `base`.
    pub(super) fn recovered(base: LogPosition, list: Vec<OwnedExtent>) -> Self {
        let mut spilled = Spilled::default();
        list.into_iter().for_each(|extent| spilled.push(base, extent));
        spilled
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the end of the flushed segments, unless there are no spilled entries.
    pub(super) fn base(&self) -> Option<LogPosition> {
        self.0.as_ref().map(|extents| extents.base)
    }

    /// Returns the extents in the order of the log.
    pub(super) fn extents(&self) -> impl DoubleEndedIterator<Item = &HeldExtent> {
        self.0.iter().flat_map(|extents| &extents.list).map(|(owned, _)| &**owned)
    }

    /// Returns whether the extents are those of format level 2, to which none can be added.
    pub(super) fn is_listed(&self) -> bool {
        self.extents().next().is_some_and(|first| first.listed().is_some())
    }

    /// Returns the extents that end after `index` as a checkpoint names them, if there are any.
    pub(super) fn list_after(&self, index: Index) -> Option<ExtentList> {
        let last = self.extents().next_back().filter(|last| last.end.index > index)?;
        let listed = || self.extents().filter(|held| held.end.index > index).filter_map(HeldExtent::listed).collect();
        Some(if self.is_listed() { ExtentList::Listed(listed()) } else { ExtentList::EndsIn(last.file_number()) })
    }

    /// Returns the extent within which `index` lies, if that is not where the segments end.
    pub(super) fn divided_by(&self, index: Index) -> Option<&HeldExtent> {
        let (Extents { base, list }, place) = (&**self.0.as_ref()?, self.place_of_index(index));
        let begin = place.checked_sub(1).map_or(*base, |before| list[before].0.end);
        list.get(place).filter(|_| begin.index < index).map(|(owned, _)| &**owned)
    }

    /// Returns the place of the first extent that ends after `offset`.
    pub(super) fn place_of(&self, offset: Offset) -> usize {
        self.place_where(|end| end.offset <= offset)
    }

    /// Returns the place of the first extent that ends after `index`.
    pub(super) fn place_of_index(&self, index: Index) -> usize {
        self.place_where(|end| end.index <= index)
    }

    fn place_where(&self, is_before: impl Fn(LogPosition) -> bool) -> usize {
        self.0.as_ref().map_or(0, |extents| extents.list.partition_point(|(owned, _)| is_before(owned.end)))
    }

    /// Returns the extents from `place` on that have at most `bytes` together, or the first one if
    /// it is larger. Returns `None` if there is no extent at `place`.
    pub(super) fn span(&self, place: usize, bytes: u64) -> Option<ExtentSpan> {
        let Extents { base, list } = &**self.0.as_ref()?;
        let (first, until_end) = list.get(place)?;
        let bytes_before = until_end - u64::from(first.bytes);
        let limit = bytes_before.saturating_add(bytes).max(*until_end);
        let extents = list.range(place..).take_while(|(_, until_end)| *until_end <= limit);
        let base = place.checked_sub(1).map_or(*base, |before| list[before].0.end);
        Some(ExtentSpan { base, bytes_before, extents: extents.map(|(owned, _)| HeldExtent::clone(owned)).collect() })
    }

    /// Returns the bytes of the entries in the extents from `place` on.
    pub(super) fn bytes_from(&self, place: usize) -> u64 {
        let ends = self.0.as_ref().and_then(|extents| extents.list.get(place).zip(extents.list.back()));
        ends.map_or(0, |((first, from), (_, to))| to - from + u64::from(first.bytes))
    }

    /// Returns the bytes of the entries in all extents.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes_from(0)
    }

    /// Returns the memory of the list of extents in bytes, without its unused capacity.
    pub(super) fn memory(&self) -> u64 {
        let of = |extents: &Extents| size_of::<Extents>() + extents.list.len() * size_of::<(OwnedExtent, u64)>();
        self.0.as_deref().map_or(0, of) as u64
    }

    /// Adds an extent. If it is the first one, the segments end at `from`.
    pub(super) fn push(&mut self, from: LogPosition, extent: OwnedExtent) {
        let list = &mut self.0.get_or_insert_with(|| Box::new(Extents { base: from, list: VecDeque::new() })).list;
        let until_end = list.back().map_or(0, |(_, bytes)| *bytes) + u64::from(extent.bytes);
        if list.len() == list.capacity() {
            list.reserve_exact(1 + list.len() / SPARE_SHARE);
        }
        list.push_back((extent, until_end));
    }

    /// Drops the extents that the flushed segments cover, which end at `end`. Returns the time
    /// before which the entries of the last dropped one were appended, in ms since 1970.
    pub(super) fn on_drained(&mut self, end: LogPosition) -> Option<i64> {
        let count = self.place_of_index(end.index);
        let Extents { base, list } = &mut **self.0.as_mut()?;
        assert!(end.index >= base.index, "the segments end at {base}, not before at {end}");
        *base = end;
        let dropped_ms = list.drain(..count).map(|(owned, _)| owned.spilled_ms()).max();
        if list.capacity() - list.len() > 2 * (1 + list.len() / SPARE_SHARE) {
            list.shrink_to_fit();
        }
        self.0.take_if(|extents| extents.list.is_empty());
        dropped_ms
    }
}

/// A list of extents grows by its length divided by this number.
const SPARE_SHARE: usize = 8;
