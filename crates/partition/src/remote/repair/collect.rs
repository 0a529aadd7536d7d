//! Fills the segment that replaces a damaged one, from the best source for each offset.

use std::ops::Range;

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchHeader, filler};
use ailurus_replica::refoundings_before;
use ailurus_rt::{self as rt, ObjectStore};
use ailurus_tier::{
    ObjectSizes, RemoteBatch, RemoteBlock, RemoteSegmentBuilder, Salvage, TierDamage, TierError, TierRow, TierTree,
    salvage,
};

use crate::remote::upload::{PartitionUpload, UploadError};

/// The new segment, and what it lacks.
pub(super) struct Collected {
    pub(super) segment: RemoteSegmentBuilder,
    /// The offsets without a good copy.
    pub(super) lost: Vec<TierDamage>,
    /// The first offset that was taken from a copy, which compaction may not have seen.
    pub(super) copied_from: Option<Offset>,
    /// The number of offsets that were saved from damaged rows that could not be saved as a whole.
    /// They alone are no reason for a repair: the damaged object keeps them, and may be put back.
    salvaged_count: i64,
}

impl Collected {
    /// Returns the number of offsets whose only source is a damaged row.
    pub(super) fn lost_count(&self) -> i64 {
        self.salvaged_count + self.lost.iter().map(|lost| lost.offsets.end.since(lost.offsets.start)).sum::<i64>()
    }
}

/// Collects the records of one repair.
pub(super) struct SegmentCollector<'a> {
    upload: &'a PartitionUpload,
    tree: TierTree<'a>,
    copies: &'a [TierRow],
    sizes: ObjectSizes,
    skips: bool,
    /// Whether the segment may replace only a part of its row. A lost row may stand for any number
    /// of objects.
    may_split: bool,
    /// Whether the segment ends before its row does.
    has_ended: bool,
    found: Collected,
}

impl<'a> SegmentCollector<'a> {
    pub(super) fn new(
        upload: &'a PartitionUpload,
        tree: TierTree<'a>,
        copies: &'a [TierRow],
        sizes: ObjectSizes,
        skips: bool,
        may_split: bool,
    ) -> SegmentCollector<'a> {
        let segment = RemoteSegmentBuilder::new(Offset::ZERO, sizes.block_bytes, 0);
        let found = Collected { segment, lost: Vec::new(), copied_from: None, salvaged_count: 0 };
        SegmentCollector { upload, tree, copies, sizes, skips, may_split, has_ended: false, found }
    }

    /// Collects the retained records of consecutive `segments`.
    pub(super) async fn run(mut self, store: &ObjectStore, segments: &[TierRow]) -> Result<Collected, UploadError> {
        let start = self.tree.root().start();
        self.begin_at(segments[0].base.max(start));
        for segment in segments {
            let rows = match self.tree.rows_below(segment).await {
                Ok(rows) => rows,
                Err(error) => {
                    self.fill(store, segment, error).await?;
                    Vec::new()
                }
            };
            for row in rows.iter().filter(|row| row.end > start) {
                match self.tree.sound_block(row).await {
                    Ok(block) => self.push_all(block.batches(), row.end),
                    Err(error) => self.fill(store, row, error).await?,
                }
                rt::yield_if_needed().await;
            }
            self.found.segment.inherit_age(segment);
        }
        Ok(self.found)
    }

    fn begin_at(&mut self, base: Offset) {
        self.found.segment = RemoteSegmentBuilder::new(base, self.sizes.block_bytes, 0);
    }

    fn next(&self) -> Offset {
        self.found.segment.end()
    }

    /// Adds those of `batches` that continue the segment, and then continues at `end`.
    fn push_all(&mut self, batches: impl Iterator<Item = RemoteBatch>, end: Offset) {
        let from = self.next();
        let wanted = batches.filter(|batch| (from..end).contains(&batch.header.last_offset()));
        wanted.for_each(|batch| self.found.segment.push(&batch));
        self.found.segment.skip_to(end);
    }

    /// Continues up to the end of `row`, which cannot be read because of `error`.
    async fn fill(&mut self, store: &ObjectStore, row: &TierRow, error: TierError) -> Result<(), UploadError> {
        let (damage, partition) = (error.into_damage().map_err(TierError::from)?, self.upload.partition());
        // An expired tombstone may be in the middle of a batch, so no part of its row is copied.
        let has_expired = partition.remote().unexpired_from(self.tree.root()) > self.next();
        let copies_from = if has_expired { row.end } else { partition.remote().copies_from(self.tree.root()) };
        let (mut blocks, mut salvaged) = (self.copied_blocks(row).await?, None);
        while self.next() < row.end && !self.has_ended {
            let (from, local_from) = (self.next(), partition.local_start().max(copies_from));
            // The object that the row names has exactly the row's records, if it was put back.
            let usable_from =
                |it: &TierRow| if it.object() == row.object() { it.base } else { it.base.max(copies_from) };
            if from >= local_from {
                self.upload.add_local(&mut self.found.segment, row.end, self.sizes.block_bytes).await?;
                self.found.copied_from.get_or_insert(from);
            } else if let Some(place) = blocks.iter().position(|it| (usable_from(it)..it.end).contains(&from)) {
                self.add_copy(row, &blocks.remove(place)).await?;
            } else {
                let end = blocks.iter().map(usable_from).filter(|base| *base > from).fold(local_from, Offset::min);
                let intact = match salvaged.take() {
                    Some(intact) => intact,
                    None => salvage(store, self.tree.root(), row).await.map_err(TierError::from)?,
                };
                self.add_salvaged(row, &damage, &intact, end.min(row.end));
                salvaged = Some(intact);
            }
            self.has_ended |= self.may_split && self.found.segment.bytes() >= self.sizes.object_bytes;
            rt::yield_if_needed().await;
        }
        if self.next() > row.end { Err(UploadError::Unreadable(row.end)) } else { Ok(()) }
    }

    /// Returns the blocks of the copies that have offsets of `row`. Those of the object that the
    /// row names come first.
    async fn copied_blocks(&self, row: &TierRow) -> Result<Vec<TierRow>, UploadError> {
        let (overlaps, mut blocks) = (|it: &TierRow| it.base < row.end && it.end > self.next(), Vec::new());
        for copy in self.copies.iter().filter(|it| overlaps(it) && (row.is_lost() || it.object() != row.object())) {
            match self.tree.rows_below(copy).await {
                Ok(rows) => blocks.extend(rows.into_iter().filter(|it| overlaps(it) && !it.is_lost())),
                Err(TierError::Damaged { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        blocks.sort_by_key(|it| it.object() != row.object());
        Ok(blocks)
    }

    /// Continues `row` with the block of `copy`, unless that is damaged too, or has other records.
    async fn add_copy(&mut self, row: &TierRow, copy: &TierRow) -> Result<(), UploadError> {
        let block = match self.tree.sound_block(copy).await {
            Err(TierError::Damaged { .. }) => return Ok(()),
            block => block?,
        };
        let (from, end) = (self.next(), copy.end.min(row.end));
        if copy.object() != row.object() {
            if !self.has_same_history(row, copy, &block, from..end) {
                return Ok(());
            }
            self.found.copied_from.get_or_insert(from);
        }
        self.push_all(block.batches(), end);
        Ok(())
    }

    /// Returns whether the batches of `copy` are those that were uploaded for these `offsets` of
    /// `row`. A refounding gives offsets out again, and a restore may end a list within a batch.
    fn has_same_history(&self, row: &TierRow, copy: &TierRow, block: &RemoteBlock, offsets: Range<Offset>) -> bool {
        let is_same = |written: u16| row.object().own_refoundings().is_none_or(|listed| listed == written);
        let terms =
            block.batches().map(|batch| (batch.header.last_offset(), Term(batch.header.partition_leader_epoch)));
        let terms: Vec<_> = terms.filter(|(last, _)| offsets.contains(last)).collect();
        let written = copy.object().own_refoundings().or(terms.first().map(|(_, term)| refoundings_before(*term)));
        written.is_some_and(is_same) && terms.iter().all(|(last, term)| self.tree.root().term_of(*last) == Some(*term))
    }

    /// Continues `row` up to `end` with its intact batches.
    fn add_salvaged(&mut self, row: &TierRow, damage: &TierDamage, intact: &Salvage, end: Offset) {
        let (from, lost_before) = (self.next(), self.found.lost.len());
        let mut count = 0;
        let first = if self.found.segment.is_empty() { Offset::ZERO } else { from };
        let fits = |header: &BatchHeader| header.base_offset >= first.0 && (from..end).contains(&header.last_offset());
        for (batch, follows) in intact.batches.iter().filter(|(batch, _)| fits(&batch.header)) {
            if !follows && !intact.is_complete {
                self.lose(row, damage, Offset(batch.header.base_offset));
            }
            if self.has_ended {
                return;
            }
            count += batch.header.next_offset().since(self.next());
            self.found.segment.push(batch);
        }
        if intact.is_complete {
            count += end.since(self.next());
            self.found.segment.skip_to(end);
        }
        self.lose(row, damage, end);
        if self.found.lost.len() > lost_before && !row.is_lost() {
            self.found.salvaged_count += count;
        }
    }

    /// Continues at `end` without the records of `row` before it.
    fn lose(&mut self, row: &TierRow, damage: &TierDamage, end: Offset) {
        let offsets = self.next()..end;
        if offsets.is_empty() {
            return;
        }
        if self.skips && end < row.end {
            // The next batch may begin before `end`, which leaves no room for a filler.
            self.found.segment.skip_to(end);
        } else if self.skips {
            // Consumers advance only with a batch, and no later one may exist.
            let last = end.plus(-1);
            let bytes = filler(last, end, self.tree.root().term_of(last).unwrap_or(Term(0)));
            let header = BatchHeader::parse(&bytes).expect("the batch was just built");
            self.found.segment.push(&RemoteBatch { header, bytes, is_aborted: false });
        } else if !self.may_split {
            self.found.segment.push_lost(&row.lost_block(offsets.clone()));
        } else if self.found.segment.is_empty() {
            self.begin_at(end);
        } else {
            self.has_ended = true;
            return;
        }
        self.found.lost.push(TierDamage { offsets, ..damage.clone() });
    }
}
