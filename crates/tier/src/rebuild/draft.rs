//! A list that is chosen, but may still need some new objects.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_rt as rt;

use super::candidate::root_of;
use crate::error::TierError;
use crate::names::ObjectName;
use crate::object::{ObjectSizes, RemoteSegmentBuilder, own_object};
use crate::reading::cache::SectionCache;
use crate::root::{TierCompaction, TierRoot};
use crate::row::{SEGMENT_HEIGHT, TierRow, recount};
use crate::tree::TierTree;

/// Rows in a root that cannot have new pages. A control entry must hold them.
const FLAT_ROWS_MAX: usize = 4096;

/// One part of a list.
#[derive(Clone, Debug)]
pub(super) enum ListPiece {
    /// A segment that is listed as it is.
    Whole(TierRow),
    /// Offsets of a segment that are copied to a new object.
    Copied(TierRow, Range<Offset>),
    /// Offsets that no object has. They get an object without records.
    Gap(Range<Offset>),
}

/// A list of objects that [`ListDraft::write`] completes.
#[derive(Clone, Debug)]
pub struct ListDraft {
    /// The rows that the pieces follow.
    pub(super) base: TierRoot,
    pub(super) pieces: Vec<ListPiece>,
    /// The leader epochs of the pieces, in rising order.
    pub(super) epochs: Vec<(Term, Offset)>,
}

impl ListPiece {
    fn end(&self) -> Offset {
        match self {
            ListPiece::Whole(row) => row.end,
            ListPiece::Copied(_, offsets) | ListPiece::Gap(offsets) => offsets.end,
        }
    }

    fn whole(&self) -> Option<TierRow> {
        if let ListPiece::Whole(row) = self { Some(*row) } else { None }
    }
}

impl From<TierRoot> for ListDraft {
    fn from(base: TierRoot) -> ListDraft {
        ListDraft { base, pieces: Vec::new(), epochs: Vec::new() }
    }
}

impl ListDraft {
    /// Returns the first offset.
    pub fn start(&self) -> Offset {
        self.base.start()
    }

    /// Returns the offset after the last record.
    pub fn end(&self) -> Offset {
        self.pieces.last().map_or(self.base.end(), ListPiece::end)
    }

    /// Returns the offset from which only shared objects are listed.
    pub fn own_end(&self) -> Offset {
        let is_own = |piece: &&ListPiece| piece.whole().is_none_or(|row| !row.object().is_shared());
        self.pieces.iter().rfind(is_own).map_or(self.base.own_end(), ListPiece::end)
    }

    /// Returns the state of compaction. A rebuilt list has the default one.
    pub fn compaction(&self) -> TierCompaction {
        self.base.compaction()
    }

    /// Returns the leader epoch of the last record, if it is known.
    pub fn last_term(&self) -> Option<Term> {
        self.epochs.last().map(|(term, _)| *term).max(self.base.term_of(self.base.end()))
    }

    /// Returns the ranges of offsets that no object has.
    pub fn gaps(&self) -> impl Iterator<Item = Range<Offset>> {
        self.pieces.iter().filter_map(|piece| if let ListPiece::Gap(gap) = piece { Some(gap.clone()) } else { None })
    }

    /// Returns the objects of the top rows.
    pub fn objects(&self) -> impl Iterator<Item = ObjectName> {
        let rows = self.base.rows().iter().copied().chain(self.pieces.iter().filter_map(ListPiece::whole));
        rows.map(|row| row.object())
    }

    /// Returns whether records must be copied, or gaps be filled.
    pub fn needs_objects(&self) -> bool {
        self.pieces.iter().any(|piece| piece.whole().is_none())
    }

    /// Returns the latest part of the list that needs no new object.
    #[must_use]
    pub fn without_new_objects(mut self) -> ListDraft {
        let after_copies = self.pieces.iter().rposition(|piece| piece.whole().is_none()).map_or(0, |place| place + 1);
        let first = after_copies.max(self.pieces.len().saturating_sub(FLAT_ROWS_MAX));
        if let Some(dropped) = self.pieces.drain(..first).next_back() {
            self.base = self.base.trimmed(dropped.end());
        }
        self
    }

    /// Returns lists that can be read at once, and have the same records together. Each counts only
    /// up to the offset beside it.
    pub fn parts(&self) -> Vec<(TierRoot, Offset)> {
        let (mut parts, mut root, mut rows) = (Vec::new(), self.base.clone(), Vec::new());
        for piece in &self.pieces {
            if let ListPiece::Whole(row) = piece {
                rows.push(*row);
                continue;
            }
            let before = extended(&root, std::mem::take(&mut rows), &[]);
            parts.push((before.clone(), before.end()));
            if let ListPiece::Copied(row, offsets) = piece {
                parts.push((root_of(root.partition(), *row).trimmed(offsets.start), offsets.end));
            }
            root = TierRoot::empty(root.partition(), piece.end(), 0);
        }
        parts.push((extended(&root, rows, &[]), self.end()));
        parts
    }

    /// Writes the objects that the list needs, and returns its root. `refoundings` is that of the
    /// partition which will begin with the list.
    ///
    /// A page must be in the object of its last segment. So in a long list, one segment of many is
    /// copied to make room for a page, unless the store is read-only.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn write(
        self,
        cache: &Rc<SectionCache>,
        sizes: ObjectSizes,
        refoundings: u16,
    ) -> Result<TierRoot, TierError> {
        let _patient = cache.load_patiently();
        let (mut root, sizes) = (self.base, ObjectSizes { page_rows: sizes.page_rows * sizes.page_rows, ..sizes });
        let mut segment_rows = root.rows().iter().rev().take_while(|row| row.height <= SEGMENT_HEIGHT).count();
        for piece in self.pieces {
            let mut segment = RemoteSegmentBuilder::new(root.end(), sizes.block_bytes, 0);
            let completes_page = segment_rows + 1 >= sizes.page_rows && !cache.store().is_read_only();
            match &piece {
                ListPiece::Gap(offsets) => segment.skip_to(offsets.end),
                ListPiece::Copied(row, offsets) => copy(&root, *row, offsets.end, cache, &mut segment).await?,
                ListPiece::Whole(row) => {
                    let is_copied = completes_page
                        && !row.object().is_shared()
                        && match copy(&root, *row, row.end, cache, &mut segment).await {
                            Err(TierError::Damaged { .. }) => false,
                            copied => copied.map(|()| true)?,
                        };
                    if !is_copied {
                        (root, segment_rows) = (extended(&root, vec![*row], &[]), segment_rows + 1);
                        rt::yield_if_needed().await;
                        continue;
                    }
                }
            }
            let id = ObjectName::own_id(refoundings, rt::random_u128());
            let (name, parts, next) = own_object(&root, segment.without_epochs(), id, sizes);
            cache.store().patient().put(name.to_string(), parts).await?;
            (root, segment_rows) = (next, if completes_page { 0 } else { segment_rows + 1 });
        }
        Ok(extended(&root, Vec::new(), &self.epochs))
    }
}

/// Returns `root` with further `rows` and `epochs`.
fn extended(root: &TierRoot, mut rows: Vec<TierRow>, epochs: &[(Term, Offset)]) -> TierRoot {
    recount(&mut rows, root.rows().last().map_or(0, TierRow::bytes_through));
    root.with_rows([root.rows(), &rows].concat(), epochs)
}

/// Continues `segment`, which follows `root`, with the batches of `row` up to `end`.
async fn copy(
    root: &TierRoot,
    row: TierRow,
    end: Offset,
    cache: &Rc<SectionCache>,
    segment: &mut RemoteSegmentBuilder,
) -> Result<(), TierError> {
    let source = root_of(root.partition(), row);
    while segment.end() < end {
        let from = segment.end();
        let (row, block) = TierTree::new(&source, cache).next_block(from, end).await?;
        segment.inherit_age(&row);
        block.batches().filter(|it| (from..end).contains(&it.header.last_offset())).for_each(|it| segment.push(&it));
        segment.skip_to(row.end.min(end));
    }
    Ok(())
}
