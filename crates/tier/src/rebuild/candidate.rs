//! A segment that a rebuilt list may use, and what reading it has shown.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Offset, Term, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStoreError};

use crate::error::TierError;
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::TierRow;
use crate::tree::TierTree;

/// A remote segment from the directory of an object.
#[derive(Clone, Debug)]
pub(super) struct ListCandidate {
    pub(super) row: TierRow,
    /// The offsets that a list may take from the segment.
    pub(super) usable: Range<Offset>,
    /// How often the partition had been refounded when the segment was written.
    pub(super) refoundings: u16,
    /// Set once the segment was read.
    pub(super) content: Option<SegmentContent>,
}

/// The summary of a segment's batches.
#[derive(Clone, Default, Debug)]
pub(super) struct SegmentContent {
    pub(super) records: u64,
    /// Each leader epoch, with its first offset in the segment.
    pub(super) epochs: Vec<(Term, Offset)>,
    /// Whether some batches could not be read. The other fields leave them out.
    pub(super) is_damaged: bool,
}

impl ListCandidate {
    pub(super) fn new(row: TierRow) -> ListCandidate {
        ListCandidate { row, usable: row.base..row.end, refoundings: row.object().refoundings(), content: None }
    }

    pub(super) fn is_shared(&self) -> bool {
        self.row.object().is_shared()
    }

    pub(super) fn is_damaged(&self) -> bool {
        self.content.as_ref().is_some_and(|content| content.is_damaged)
    }

    /// Returns the number of the segment's offsets.
    pub(super) fn span(&self) -> u64 {
        self.row.end.since(self.row.base).unsigned_abs()
    }

    /// Returns the number of records as far as compaction may have lowered it.
    pub(super) fn records(&self) -> u64 {
        self.content.as_ref().filter(|_| !self.is_shared()).map_or(self.span(), |content| content.records)
    }

    /// Reads the segment, unless this was done before.
    pub(super) async fn read(
        &mut self,
        partition: TopicIdPartition,
        cache: &Rc<SectionCache>,
    ) -> Result<&SegmentContent, ObjectStoreError> {
        let content = match self.content.take() {
            Some(content) => content,
            None => summarize(TierTree::new(&root_of(partition, self.row), cache)).await?,
        };
        Ok(self.content.insert(content))
    }
}

/// Returns the list that has only the segment of `row`.
pub(super) fn root_of(partition: TopicIdPartition, row: TierRow) -> TierRoot {
    TierRoot::empty(partition, row.base, 0).with_rows(vec![row], &[])
}

async fn summarize(tree: TierTree<'_>) -> Result<SegmentContent, ObjectStoreError> {
    let (mut content, mut from, end) = (SegmentContent::default(), tree.root().start(), tree.root().end());
    while from < end {
        from = match tree.next_block(from, end).await {
            Ok((row, block)) => {
                for header in block.batches().map(|batch| batch.header) {
                    let term = Term(header.partition_leader_epoch);
                    if content.epochs.last().is_none_or(|(latest, _)| *latest < term) {
                        content.epochs.push((term, Offset(header.base_offset).max(row.base)));
                    }
                    content.records += u64::from(header.records_count.unsigned_abs());
                }
                row.end
            }
            Err(TierError::Damaged { offsets, .. }) => {
                content.is_damaged = true;
                offsets.end
            }
            Err(TierError::Store(error)) => return Err(error),
        };
        rt::yield_if_needed().await;
    }
    Ok(content)
}

/// The offsets that some candidates have together, as ordered ranges that do not touch.
pub(super) struct Coverage(Vec<Range<Offset>>);

impl Coverage {
    pub(super) fn of<'a>(candidates: impl Iterator<Item = &'a ListCandidate>) -> Coverage {
        let mut ranges: Vec<_> = candidates.map(|candidate| candidate.usable.clone()).collect();
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, merged| {
            let touches = next.start <= merged.end;
            if touches {
                merged.end = merged.end.max(next.end);
            }
            touches
        });
        Coverage(ranges)
    }

    pub(super) fn contains(&self, range: &Range<Offset>) -> bool {
        self.0[..self.0.partition_point(|it| it.start <= range.start)].last().is_some_and(|it| it.end >= range.end)
    }

    pub(super) fn end(&self) -> Offset {
        self.0.last().map_or(Offset::ZERO, |range| range.end)
    }
}

/// Returns the places of the partition's own segments that overlap another such segment.
/// `candidates` must be ordered by their first offset.
pub(super) fn contested(candidates: &[ListCandidate]) -> Vec<usize> {
    let own: Vec<usize> = (0..candidates.len()).filter(|place| !candidates[*place].is_shared()).collect();
    let (mut reach, mut found) = (Offset::ZERO, Vec::new());
    for (number, place) in own.iter().enumerate() {
        let range = &candidates[*place].usable;
        if range.start < reach || own.get(number + 1).is_some_and(|next| candidates[*next].usable.start < range.end) {
            found.push(*place);
        }
        reach = reach.max(range.end);
    }
    found
}
