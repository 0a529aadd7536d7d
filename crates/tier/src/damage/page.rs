//! Replaces a page that cannot be read by the rows in the directories of the objects below it.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

use crate::error::TierError;
use crate::names::ObjectName;
use crate::reading::cache::is_refused_alone;
use crate::root::TierRoot;
use crate::row::{SEGMENT_HEIGHT, TierRow, recount};
use crate::tree::TierTree;
use crate::unlisted::read_directory;

/// Directories that are read at the same time.
const READS_AT_ONCE: usize = 16;

/// The segments of a page that cannot be read.
#[derive(Clone, Debug)]
pub struct RebuiltPage {
    page: TierRow,
    rows: Vec<TierRow>,
}

/// The best way to cover the offsets from some place on: its cost, and its first row.
#[derive(Clone, Copy)]
struct Cover {
    /// The offsets without a segment, and the size of the segments.
    cost: (i64, u64),
    first: Option<TierRow>,
}

impl RebuiltPage {
    /// Chooses among `segments` those that cover the most offsets of `page` from `start` on. Of
    /// several versions of the same offsets it chooses the smallest, because compaction and skipped
    /// damage only remove records. Offsets without a segment get lost rows. `unread` are the
    /// objects whose directories are damaged.
    pub fn new(page: &TierRow, start: Offset, segments: &[TierRow], unread: &[ObjectName]) -> RebuiltPage {
        // A page is stored in the object of its last segment.
        let ObjectName::Own { partition, base: last_base, .. } = page.object() else {
            unreachable!("a shared object has no page");
        };
        let from = page.base.max(start);
        let lost = |offsets: Range<Offset>| {
            let has_base = |name: &&ObjectName| matches!(name, ObjectName::Own { base, .. } if *base == offsets.start);
            let id = ObjectName::own_id(page.object().own_refoundings().unwrap_or(0), 0);
            let unknown = ObjectName::Own { partition, base: offsets.start, id };
            page.lost(offsets.clone(), *unread.iter().rfind(has_base).unwrap_or(&unknown), SEGMENT_HEIGHT)
        };
        let mut covers = BTreeMap::from([(last_base, Cover { cost: (0, 0), first: None })]);
        let mut usable: Vec<_> =
            segments.iter().filter(|row| row.base >= page.base && from < row.end && row.end <= last_base).collect();
        // Of equal versions, that of the latest refounding is tried first, and stays.
        usable.sort_by_key(|row| std::cmp::Reverse((row.base.max(from), row.object().own_refoundings())));
        for row in usable {
            let (base, (lost_offsets, bytes)) = (row.base.max(from), cost_from(&covers, row.end));
            let is_known = covers.contains_key(&base);
            let cost = (lost_offsets, bytes + row.bytes);
            let known = cost_from(&covers, base);
            let is_older = is_known
                && covers[&base].first.is_some_and(|it| it.object().own_refoundings() > row.object().own_refoundings());
            if cost < known && !(is_older && cost.0 == known.0) {
                covers.insert(base, Cover { cost, first: Some(*row) });
            }
        }
        let (mut rows, mut next) = (Vec::new(), from);
        while next < last_base {
            let (&base, cover) = covers.range(next..).next().expect("the last segment has an entry");
            let row = cover.first.filter(|_| base == next).unwrap_or_else(|| lost(next..base));
            next = row.end;
            rows.push(row);
        }
        let last = segments.iter().find(|row| row.object() == page.object() && row.end == page.end);
        rows.push(last.copied().unwrap_or_else(|| page.lost(last_base..page.end, page.object(), SEGMENT_HEIGHT)));
        RebuiltPage { page: *page, rows }
    }

    /// Returns the rows of the segments. The last one is that of the object with the page.
    pub fn rows(&self) -> &[TierRow] {
        &self.rows
    }

    /// Returns the root of `tree` with the segments in place of the page, or `None` if the list no
    /// longer has the page.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn apply(&self, tree: TierTree<'_>) -> Result<Option<TierRoot>, TierError> {
        let (root, mut rows) = (tree.root(), tree.root().rows().to_vec());
        let contains_page = |row: &TierRow| row.base <= self.page.base && self.page.end <= row.end;
        while let Some(place) = rows.iter().position(|row| row.height > SEGMENT_HEIGHT && contains_page(row)) {
            let (row, bytes_before) = (rows[place], rows[0].bytes_before);
            let is_page = row.section == self.page.section;
            let below = if is_page { self.rows.clone() } else { tree.rows_below(&row).await? };
            rows.splice(place..=place, below.into_iter().filter(|row| row.end > root.start()));
            if is_page {
                recount(&mut rows, bytes_before);
                return Ok(Some(root.with_rows(rows, &[])));
            }
        }
        Ok(None)
    }
}

/// Returns the cost of the best cover from `offset` on, which loses the offsets before its first
/// segment.
fn cost_from(covers: &BTreeMap<Offset, Cover>, offset: Offset) -> (i64, u64) {
    let (base, cover) = covers.range(offset..).next().expect("the last segment has an entry");
    (cover.cost.0 + base.since(offset), cover.cost.1)
}

/// Returns the segments of `partition` in the directories of `names`, and the names without one.
///
/// # Errors
/// The store does not answer.
pub async fn segments_in(
    store: &ObjectStore,
    partition: TopicIdPartition,
    names: &[ObjectName],
) -> Result<(Vec<TierRow>, Vec<ObjectName>), ObjectStoreError> {
    let (mut segments, mut unread) = (Vec::new(), Vec::new());
    for part in names.chunks(READS_AT_ONCE) {
        let read = |&name: &ObjectName| {
            let store = store.clone();
            (name, rt::spawn(rt::TaskClass::Compaction, async move { segment_in(&store, partition, name).await }))
        };
        for (name, task) in part.iter().map(read).collect::<Vec<_>>() {
            match task.await {
                Ok(Some(row)) => segments.push(row),
                Ok(None) => unread.push(name),
                Err(ObjectStoreError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok((segments, unread))
}

async fn segment_in(
    store: &ObjectStore,
    partition: TopicIdPartition,
    name: ObjectName,
) -> Result<Option<TierRow>, ObjectStoreError> {
    let directory = match read_directory(store, name).await {
        Err(ObjectStoreError::Denied(_)) if is_refused_alone(store, name, 0..1).await => Vec::new(),
        directory => directory?.unwrap_or_default(),
    };
    Ok(directory.into_iter().find(|(of, _)| *of == partition).map(|(_, row)| row))
}
