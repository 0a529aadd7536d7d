//! Searches in a partition's list of objects.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt as rt;
use bytes::Bytes;

use crate::block::RemoteBlock;
use crate::error::TierError;
use crate::names::ObjectName;
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::{BLOCK_HEIGHT, SEGMENT_HEIGHT, TierRow, decode_rows, recount};

/// Maximum number of blocks that are read ahead of one reader. Each needs a connection.
const AHEAD_BLOCKS_MAX: usize = 32;
/// The least number of segments after those blocks whose rows are read ahead. Otherwise the reader
/// would wait for two requests in a row at each object.
const AHEAD_SEGMENTS_MIN: usize = 3;
/// The largest number of such segments.
const AHEAD_SEGMENTS_MAX: usize = 10;
/// A segment counts as at least this multiple of the memory of its rows, so that the rows of small
/// segments do not fill the cache.
const BYTES_PER_BYTE_OF_ROWS: u64 = 16;

/// One root with the nodes below it. All methods that wait may fail with [`TierError`].
#[derive(Clone, Copy)]
pub struct TierTree<'a> {
    root: &'a TierRoot,
    cache: &'a Rc<SectionCache>,
}

impl<'a> TierTree<'a> {
    /// Returns the tree of `root`, whose nodes are read through `cache`.
    pub fn new(root: &'a TierRoot, cache: &'a Rc<SectionCache>) -> TierTree<'a> {
        TierTree { root, cache }
    }

    /// Returns the root.
    pub fn root(self) -> &'a TierRoot {
        self.root
    }

    /// Returns the row of the first block that ends after `from` and `is_wanted`. That function
    /// must also return true for each row above a block for which it does.
    pub async fn find_block(
        self,
        from: Offset,
        is_wanted: &dyn Fn(&TierRow) -> bool,
    ) -> Result<Option<TierRow>, TierError> {
        self.find(from, BLOCK_HEIGHT, is_wanted).await
    }

    /// Like [`TierTree::find_block`], for the row of a whole segment.
    pub async fn find_segment(
        self,
        from: Offset,
        is_wanted: &dyn Fn(&TierRow) -> bool,
    ) -> Result<Option<TierRow>, TierError> {
        self.find(from, SEGMENT_HEIGHT, is_wanted).await
    }

    async fn find(
        self,
        mut from: Offset,
        height: u8,
        is_wanted: &dyn Fn(&TierRow) -> bool,
    ) -> Result<Option<TierRow>, TierError> {
        let first = |rows: &[TierRow], from| rows.iter().find(|row| row.end > from && is_wanted(row)).copied();
        let mut found = first(self.root.rows(), from);
        while let Some(row) = found.filter(|row| row.height > height) {
            found = first(&self.children(&row, &self.cache.get(&row).await?)?, from);
            // The wanted part of this row lies before `from`.
            if found.is_none() {
                from = row.end;
                found = first(self.root.rows(), from);
            }
        }
        Ok(found)
    }

    /// Like [`TierRow::bytes_before`], for the batches that end before `offset`. The result is too
    /// low if the object at that offset is damaged.
    pub async fn bytes_before(self, offset: Offset) -> Result<u64, TierError> {
        let rows = self.root.rows();
        let Some(top) = rows.iter().find(|row| row.end > offset) else {
            return Ok(rows.last().map_or(0, TierRow::bytes_through));
        };
        if top.base >= offset {
            return Ok(top.bytes_before);
        }
        match self.next_block(offset, offset).await {
            Ok((row, block)) => {
                let earlier = block.batches().take_while(|batch| batch.header.next_offset() <= offset);
                Ok(row.bytes_before + earlier.map(|batch| batch.bytes.len() as u64).sum::<u64>())
            }
            Err(TierError::Damaged { .. }) => Ok(top.bytes_before),
            Err(error) => Err(error),
        }
    }

    /// Returns the largest timestamp of the blocks that begin in `offsets`, or -1.
    pub async fn max_timestamp(self, offsets: Range<Offset>) -> Result<i64, TierError> {
        let (mut largest, mut rows) = (-1, self.root.rows().to_vec());
        while let Some(row) = rows.pop() {
            if row.end <= offsets.start || row.base >= offsets.end || row.max_timestamp <= largest {
                continue;
            }
            if row.height > BLOCK_HEIGHT && (row.base < offsets.start || row.end > offsets.end) {
                rows.extend(self.children(&row, &self.cache.get(&row).await?)?);
            } else if row.base >= offsets.start {
                largest = row.max_timestamp;
            }
        }
        Ok(largest)
    }

    /// Reads the block that contains `offset`, and reads ahead up to `below`.
    ///
    /// # Panics
    /// If the list ends at or before `offset`.
    pub async fn next_block(self, offset: Offset, below: Offset) -> Result<(TierRow, RemoteBlock), TierError> {
        let row = self.find_block(offset, &|_| true).await?.expect("the list has each offset before its end");
        self.read_ahead(row.base, below);
        Ok((row, self.block(&row).await?))
    }

    /// Reads the block of a row from [`TierTree::find_block`].
    pub async fn block(self, row: &TierRow) -> Result<RemoteBlock, TierError> {
        parse_block(row, self.cache.get(row).await?)
    }

    /// Like [`TierTree::block`], and also checks each batch.
    pub async fn sound_block(self, row: &TierRow) -> Result<RemoteBlock, TierError> {
        let block = Some(self.block(row).await?).filter(|block| block.is_sound(row.base..row.end));
        block.ok_or_else(|| TierError::damaged(row, "has an invalid batch"))
    }

    /// Returns the rows in the section of `row`, or the row itself if it is that of a block.
    pub async fn rows_below(self, row: &TierRow) -> Result<Vec<TierRow>, TierError> {
        match row.height {
            BLOCK_HEIGHT => Ok(vec![*row]),
            _ => self.children(row, &self.cache.get(row).await?),
        }
    }

    /// Waits until the cache has the block that contains `offset`, and returns its row.
    pub async fn load(self, offset: Offset) -> Result<Option<TierRow>, TierError> {
        let Some(row) = self.find_block(offset, &|_| true).await? else { return Ok(None) };
        self.cache.load(&row).await.map(|()| Some(row))
    }

    /// Returns the block that contains `offset` with its row, if the cache has it. With the `known`
    /// row from [`TierTree::load`], the cache need not have kept the nodes above the block.
    pub fn cached_block(
        self,
        offset: Offset,
        known: Option<TierRow>,
    ) -> Result<Option<(TierRow, RemoteBlock)>, TierError> {
        let row = match known.filter(|row| self.cache.cached(row).is_some()) {
            None => self.descend(offset, BLOCK_HEIGHT)?.filter(|row| row.height == BLOCK_HEIGHT),
            known => known,
        };
        let Some((row, section)) = row.and_then(|row| Some((row, self.cache.cached(&row)?))) else { return Ok(None) };
        Ok(Some((row, parse_block(&row, section)?)))
    }

    /// Begins to load the next blocks from `from` on that begin before `below`, for work that will
    /// read all of them.
    pub fn read_ahead(self, from: Offset, below: Offset) {
        let from = self.load_blocks(from..below, self.cache.ahead_bytes_max());
        self.load_rows(from..below, 0);
    }

    /// Records that a consumer has finished the block of `row`. Begins to load further blocks that
    /// begin before `below`, as many as the consumer's speed and its share of the cache allow.
    pub fn continue_after(self, row: &TierRow, below: Offset) {
        let bytes = self.cache.advance_stream(self.root.partition(), row, below.min(self.root.end()));
        let from = self.load_blocks(row.end..below, bytes);
        // The request for a page and that for a segment's rows may follow each other.
        self.load_rows(from..below, 2 * bytes);
    }

    /// Begins to load the first blocks in `offsets`, up to `bytes` in total. Returns the offset at
    /// which the loads end.
    fn load_blocks(self, mut offsets: Range<Offset>, bytes: u64) -> Offset {
        let mut charged = 0;
        for _ in 0..AHEAD_BLOCKS_MAX {
            let known = self.known_row(&offsets, BLOCK_HEIGHT);
            let Some(row) = known.filter(|row| row.height == BLOCK_HEIGHT) else { break };
            charged += self.cache.charge_of(&row.section);
            if charged > bytes || !self.cache.read_ahead(row) {
                break;
            }
            offsets.start = row.end;
        }
        offsets.start
    }

    /// Begins to load the rows of the first segments in `offsets`, which have about `bytes`.
    fn load_rows(self, mut offsets: Range<Offset>, bytes: u64) {
        let mut covered = 0;
        for count in 1..=AHEAD_SEGMENTS_MAX {
            let Some(row) = self.known_row(&offsets, SEGMENT_HEIGHT) else { return };
            // A segment with one block has no rows, and the segments of a page are not known yet.
            if (row.height > BLOCK_HEIGHT && !self.cache.read_ahead(row)) || row.height > SEGMENT_HEIGHT {
                return;
            }
            offsets.start = row.end;
            covered += row.bytes.max(BYTES_PER_BYTE_OF_ROWS * self.cache.charge_of(&row.section));
            if count >= AHEAD_SEGMENTS_MIN && covered >= bytes {
                return;
            }
        }
    }

    /// Like [`TierTree::descend`], for the first row in `offsets`. The reader that needs a damaged
    /// node reports it.
    fn known_row(self, offsets: &Range<Offset>, height: u8) -> Option<TierRow> {
        self.descend(offsets.start, height).ok().flatten().filter(|row| row.base < offsets.end)
    }

    /// Returns the same list with a root in which no page continues across one of `offsets`.
    pub async fn unfolded(self, offsets: &[Offset]) -> Result<TierRoot, TierError> {
        let mut rows = self.root.rows().to_vec();
        let is_across = |row: &TierRow| offsets.iter().any(|offset| row.base < *offset && *offset < row.end);
        while let Some(place) = rows.iter().position(|row| row.height > SEGMENT_HEIGHT && is_across(row)) {
            let children = self.children(&rows[place], &self.cache.get(&rows[place]).await?)?;
            rows.splice(place..=place, children.into_iter().filter(|child| child.end > self.root.start()));
        }
        Ok(self.root.with_rows(rows, &[]))
    }

    /// Returns whether the list needs the object `name`. That includes an object whose records a
    /// repair could not copy, because it may be put back.
    pub async fn needs(self, name: ObjectName) -> Result<bool, TierError> {
        let ObjectName::Own { base, .. } = name else {
            return Ok(self.root.own_and_shared().1.iter().any(|row| row.object() == name));
        };
        if rt::planted!("keep objects that no list has") && base >= self.root.start() {
            return Ok(true);
        }
        let Some(segment) = self.find_segment(base.max(self.root.start()), &|_| true).await? else { return Ok(false) };
        // Each repair counts as a step.
        if segment.object() == name || self.root.compaction().steps == 0 {
            return Ok(segment.object() == name);
        }
        let lacks = |row: &TierRow| row.is_lost() && row.object() == name && row.end > self.root.start();
        if self.root.rows().iter().any(lacks) {
            return Ok(true);
        }
        match self.rows_below(&segment).await {
            Ok(blocks) => Ok(blocks.iter().any(lacks)),
            // The object may be the only good copy of its successor.
            Err(TierError::Damaged { .. }) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Returns the lowest row for `offset` down to `height` that can be found without the store.
    fn descend(self, offset: Offset, height: u8) -> Result<Option<TierRow>, TierError> {
        let within = |rows: &[TierRow]| rows.iter().find(|row| row.end > offset).copied();
        let mut found = within(self.root.rows());
        while let Some(row) = found.filter(|row| row.height > height)
            && let Some(section) = self.cache.cached(&row)
        {
            found = within(&self.children(&row, &section)?);
        }
        Ok(found)
    }

    fn children(self, row: &TierRow, section: &[u8]) -> Result<Vec<TierRow>, TierError> {
        let fits = |rows: &Vec<TierRow>| {
            rows.first().zip(rows.last()).is_some_and(|(first, last)| (first.base, last.end) == (row.base, row.end))
                && rows.iter().all(|child| child.height < row.height)
        };
        let rows = decode_rows(self.root.partition(), section).filter(fits);
        let mut rows = rows.ok_or_else(|| TierError::damaged(row, "has an invalid index"))?;
        recount(&mut rows, row.bytes_before);
        Ok(rows)
    }
}

fn parse_block(row: &TierRow, section: Bytes) -> Result<RemoteBlock, TierError> {
    RemoteBlock::parse(section).ok_or_else(|| TierError::damaged(row, "has an invalid block"))
}
