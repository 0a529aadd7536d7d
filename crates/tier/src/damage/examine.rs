//! Checks the object of one remote segment.

use ailurus_model::Offset;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

use crate::error::{TierDamage, TierError};
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::{SEGMENT_HEIGHT, TierRow};
use crate::tree::TierTree;
use crate::unlisted::read_directory;

/// The size of the cache of an examination. It reads each section once, so one at a time is enough.
const CACHE_BYTES: u64 = 16 << 10;

/// The way from a root to the remote segment that contains an offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SegmentPlace {
    /// The segment was found.
    Found {
        /// The pages above the segment that are stored in its object.
        pages: Vec<TierRow>,
        /// The row of the segment.
        row: TierRow,
    },
    /// The page of this row cannot be read.
    Hidden(TierRow, TierDamage),
}

/// The result for one segment.
#[derive(Default, Debug)]
pub struct Examination {
    /// The damaged parts of the segment's object.
    pub damage: Vec<TierDamage>,
    /// The number of bytes that were read from the store.
    pub read_bytes: u64,
}

impl SegmentPlace {
    /// Finds the segment that contains `offset`.
    ///
    /// # Errors
    /// The store does not answer.
    ///
    /// # Panics
    /// If the list ends at or before `offset`.
    pub async fn find(tree: TierTree<'_>, offset: Offset) -> Result<SegmentPlace, ObjectStoreError> {
        let within = |rows: &[TierRow]| *rows.iter().find(|row| row.end > offset).expect("the list has the offset");
        let (mut pages, mut row) = (Vec::new(), within(tree.root().rows()));
        while row.height > SEGMENT_HEIGHT {
            pages.push(row);
            row = match tree.rows_below(&row).await {
                Ok(rows) => within(&rows),
                Err(error) => return Ok(SegmentPlace::Hidden(row, error.into_damage()?)),
            };
        }
        pages.retain(|page| page.object() == row.object());
        Ok(SegmentPlace::Found { pages, row })
    }

    /// Returns the row of the segment, or that of the page that hides it.
    pub fn row(&self) -> &TierRow {
        let (SegmentPlace::Found { row, .. } | SegmentPlace::Hidden(row, _)) = self;
        row
    }
}

/// Returns whether the object of `row` is known to exist, and to be long enough for the row. This
/// takes one request, and downloads nothing.
///
/// # Errors
/// The store does not answer.
pub async fn is_present(store: &ObjectStore, row: &TierRow) -> Result<bool, ObjectStoreError> {
    match store.size(row.object().to_string()).await {
        Ok(size) => Ok(!row.is_lost() && size > u64::from(row.section.position) + u64::from(row.section.length)),
        Err(ObjectStoreError::NotFound | ObjectStoreError::Denied(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads the retained blocks of a segment from the store, and everything else in its object. Of a
/// shared object, only the segment is read.
///
/// # Errors
/// The store does not answer.
pub async fn examine(
    store: &ObjectStore,
    root: &TierRoot,
    place: &SegmentPlace,
) -> Result<Examination, ObjectStoreError> {
    let (pages, segment) = match place {
        SegmentPlace::Found { pages, row } => (pages, row),
        SegmentPlace::Hidden(_, damage) => return Ok(Examination { damage: vec![damage.clone()], read_bytes: 0 }),
    };
    let cache = SectionCache::new(store.clone(), CACHE_BYTES);
    let (tree, mut damage) = (TierTree::new(root, &cache), Vec::new());
    for page in pages {
        damage.extend(tree.rows_below(page).await.err().map(TierError::into_damage).transpose()?);
    }
    let blocks = match tree.rows_below(segment).await {
        Ok(blocks) => blocks,
        Err(error) => {
            damage.push(error.into_damage()?);
            Vec::new()
        }
    };
    for row in blocks.iter().filter(|row| row.end > root.start()) {
        match tree.sound_block(row).await {
            // The block was lost when its segment was rewritten, and is back. No list keeps it.
            Ok(_) if row.object() != segment.object() => damage.push(TierDamage::readable(row, "is not kept")),
            Ok(_) => {}
            Err(error) => damage.push(error.into_damage()?),
        }
        rt::yield_if_needed().await;
    }
    if damage.is_empty() && !segment.object().is_shared() && read_directory(store, segment.object()).await?.is_none() {
        damage.push(TierDamage::readable(segment, "has a damaged end"));
    }
    Ok(Examination { damage, read_bytes: cache.read_bytes() })
}
