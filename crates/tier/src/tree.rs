//! Searches in a partition's list of objects.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::Offset;
use bytes::Bytes;

use crate::block::RemoteBlock;
use crate::cache::SectionCache;
use crate::error::TierError;
use crate::names::ObjectName;
use crate::root::TierRoot;
use crate::row::{BLOCK_HEIGHT, SEGMENT_HEIGHT, TierRow, decode_rows};

/// Blocks that are read ahead of a sequential reader.
const AHEAD_BLOCKS_MAX: usize = 8;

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

    /// Reads the block of a row from [`TierTree::find_block`].
    pub async fn block(self, row: &TierRow) -> Result<RemoteBlock, TierError> {
        parse_block(row, self.cache.get(row).await?)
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
            None => self.descend(offset)?.filter(|row| row.height == BLOCK_HEIGHT),
            known => known,
        };
        let Some((row, section)) = row.and_then(|row| Some((row, self.cache.cached(&row)?))) else { return Ok(None) };
        Ok(Some((row, parse_block(&row, section)?)))
    }

    /// Begins to load the next blocks from `from` on that begin before `below`.
    pub fn read_ahead(self, mut from: Offset, below: Offset) {
        let mut bytes_left = self.cache.ahead_bytes_max();
        for _ in 0..AHEAD_BLOCKS_MAX {
            let Ok(Some(row)) = self.descend(from) else { return };
            let Some(left) = bytes_left.checked_sub(row.section.length.into()).filter(|_| row.base < below) else {
                return;
            };
            self.cache.read_ahead(row);
            if row.height > BLOCK_HEIGHT {
                return;
            }
            (from, bytes_left) = (row.end, left);
        }
    }

    /// Returns whether the list needs the object `name`.
    pub async fn needs(self, name: ObjectName) -> Result<bool, TierError> {
        let ObjectName::Own { base, .. } = name else {
            return Ok(self.root.own_and_shared().1.iter().any(|row| row.object() == name));
        };
        Ok(self.find_segment(base.max(self.root.start()), &|_| true).await?.is_some_and(|row| row.object() == name))
    }

    /// Returns the lowest row for `offset` that can be found without the store.
    fn descend(self, offset: Offset) -> Result<Option<TierRow>, TierError> {
        let within = |rows: &[TierRow]| rows.iter().find(|row| row.end > offset).copied();
        let mut found = within(self.root.rows());
        while let Some(row) = found.filter(|row| row.height > BLOCK_HEIGHT)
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
        decode_rows(self.root.partition(), section)
            .filter(fits)
            .ok_or_else(|| TierError::damaged(row, "has an invalid index"))
    }
}

fn parse_block(row: &TierRow, section: Bytes) -> Result<RemoteBlock, TierError> {
    RemoteBlock::parse(section).ok_or_else(|| TierError::damaged(row, "has an invalid block"))
}
