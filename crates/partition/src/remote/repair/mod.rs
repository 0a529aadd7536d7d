//! Replaces a damaged remote segment by a new object. The caller writes the object.
//!
//! The new object has every record of the segment that can be found: in its intact blocks, on the
//! disk, in objects that have left the list but are still in the store, or as an intact batch of a
//! damaged block. The other offsets get lost rows, or become gaps if an operator skips them.
//!
//! Invariants:
//! - A repair drops no record that can be read. Only a skip turns lost offsets into a gap.
//! - A copy from before a compaction is used only where no tombstone has expired since, and its
//!   records are compacted again.
//!
//! `copies` searches the store for other objects, and `collect` fills the new segment.

mod collect;
mod copies;

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt as rt;
use ailurus_tier::{
    ObjectName, ObjectSizes, RebuiltPage, SegmentPlace, TierDamage, TierError, TierRoot, TierRow, TierTree, own_object,
    replacing_object,
};
use bytes::Bytes;

use super::checks::CheckDepth;
use super::compaction::{UPLOAD_POLL, UploadReservation};
use super::state::RemoteState;
use super::upload::{PartitionUpload, UploadError};
use crate::Partition;
use collect::{Collected, SegmentCollector};
pub use copies::CopySearch;

/// Rows of a root beyond which no page is unfolded for a repair. One entry of the log holds about
/// 11,000, and uploads need the remainder.
const ROOT_ROWS_MAX: usize = 8000;
/// Time for which a skip waits for the upload of its partition. A repair waits for its end.
const UPLOAD_TIME_MAX: Duration = Duration::from_secs(15);

/// The repair of one damaged segment. All shared rows of a list count as one segment.
pub struct RemoteRepair {
    remote: Rc<RemoteState>,
    /// The upload that keeps other writers from the list.
    upload: PartitionUpload,
    /// The list, in which the rows of the segment are not below a page.
    root: TierRoot,
    rows: Vec<TierRow>,
    /// The segments of a page that cannot be read. The last one is repaired.
    page: Option<RebuiltPage>,
    /// The segments of other objects that may have some of the same records.
    copies: Vec<TierRow>,
    /// Whether lost offsets become gaps.
    skips: bool,
}

/// The result of a repair, which is not in the list yet.
pub struct RepairedObject {
    /// The name of the object.
    pub name: ObjectName,
    /// The content of the object.
    pub parts: Vec<Bytes>,
    root: TierRoot,
    /// The offsets of the new list that cannot be read.
    remaining: Vec<TierDamage>,
}

impl RemoteRepair {
    /// Checks the segment that contains `offset` again, and begins its repair if it is damaged.
    /// With `skips`, the offsets without a good copy become gaps.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn begin(
        partition: &Rc<Partition>,
        offset: Offset,
        skips: bool,
        search: &mut CopySearch,
    ) -> Result<Option<RemoteRepair>, UploadError> {
        partition.remote().check(offset, CheckDepth::Content).await.map_err(TierError::from)?;
        let (remote, root) = partition.remote().readable().map_err(|_| UploadError::Outdated)?;
        if !(root.start()..root.end()).contains(&offset) {
            return Ok(None);
        }
        let place = SegmentPlace::find(TierTree::new(&root, &remote.cache), offset).await.map_err(TierError::from)?;
        let (row, mut known) = (*place.row(), partition.remote().damage());
        let offsets = if row.object().is_shared() { root.own_end()..root.end() } else { row.base..row.end };
        known.retain(|(damage, _)| offsets.contains(&damage.offsets.end.plus(-1)));
        if known.is_empty() {
            return Ok(None);
        }
        let page = match place {
            SegmentPlace::Found { .. } => None,
            SegmentPlace::Hidden(..) => Some(search.rebuild(remote, &root, &row).await.map_err(TierError::from)?),
        };
        let last = page.as_ref().and_then(|page| page.rows().last()).unwrap_or(&row);
        let copies = search.find(partition, remote, &root, last, &known).await.map_err(TierError::from)?;
        let upload = until_upload(partition, remote, !skips).await?;
        let tree = TierTree::new(upload.root(), &remote.cache);
        let root = match &page {
            Some(page) => page.apply(tree).await?.ok_or(UploadError::Outdated)?,
            None => tree.unfolded(&[row.base.max(upload.root().start()), row.end]).await?,
        };
        if root.rows().len() > ROOT_ROWS_MAX.max(upload.root().rows().len()) {
            return Err(UploadError::LongRoot(ROOT_ROWS_MAX));
        }
        let is_repaired = |it: &&TierRow| match last.object().is_shared() {
            true => it.object().is_shared(),
            false => (it.object(), it.end) == (last.object(), last.end),
        };
        let rows: Vec<TierRow> = root.rows().iter().filter(is_repaired).copied().collect();
        if rows.is_empty() {
            return Err(UploadError::Outdated);
        }
        Ok(Some(RemoteRepair { remote: remote.clone(), upload, root, rows, page, copies, skips }))
    }

    /// Collects the records. Returns the offsets without a good copy, and a new object unless it
    /// would be no better than the damaged one.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn collect(&self, sizes: ObjectSizes) -> Result<(Vec<TierDamage>, Option<RepairedObject>), UploadError> {
        let (partition, tree) = (self.upload.partition(), TierTree::new(&self.root, &self.remote.cache));
        let may_split = self.page.is_none() && self.rows[0].is_lost();
        let collector = SegmentCollector::new(&self.upload, tree, &self.copies, sizes, self.skips, may_split);
        let collected = collector.run(self.remote.cache.store(), &self.rows).await?;
        let hidden = self.page.iter().flat_map(|page| page.rows().split_last().map_or(&[][..], |(_, before)| before));
        let unknown: Vec<_> =
            hidden.filter(|row| row.is_lost()).map(|row| TierDamage::unreadable(row, "is missing")).collect();
        let lost = [&unknown[..], &collected.lost].concat();
        // The new list would not know these objects again if they were put back.
        let forgets = unknown.iter().any(|damage| damage.offsets.start < partition.remote().copies_from(&self.root));
        let gains = self.page.is_some() || collected.lost.is_empty() || collected.lost_count() < self.damaged_count();
        if !self.skips && (forgets || !gains || collected.segment.is_empty()) {
            partition.remote().damage_list().into_iter().for_each(|mut list| list.give_up(&self.offsets()));
            return Ok((lost, None));
        }
        let remaining = if self.skips { unknown } else { lost.clone() };
        Ok((lost, Some(self.object(collected, remaining, sizes))))
    }

    /// Returns the offsets of the repaired segment.
    fn offsets(&self) -> Range<Offset> {
        self.rows[0].base.max(self.root.start())..self.rows[self.rows.len() - 1].end
    }

    /// Returns the number of offsets that are known to be unreadable because of this segment.
    fn damaged_count(&self) -> i64 {
        let mut known = self.upload.partition().remote().damage();
        known.retain(|(damage, _)| !damage.is_readable && self.offsets().contains(&damage.offsets.end.plus(-1)));
        known.sort_by_key(|(damage, _)| damage.offsets.start);
        let add = |(count, from): (i64, Offset), (damage, _): &(TierDamage, bool)| {
            let Range { start, end } = damage.offsets;
            (count + end.since(start.max(from)).max(0), from.max(end))
        };
        known.iter().fold((0, Offset::ZERO), add).0
    }

    fn object(&self, collected: Collected, mut remaining: Vec<TierDamage>, sizes: ObjectSizes) -> RepairedObject {
        let Collected { segment, copied_from, .. } = collected;
        let (id, offsets, mut state) = (self.upload.new_object_id(), self.offsets(), self.root.compaction());
        if segment.end() < offsets.end {
            remaining.push(TierDamage::unreadable(&self.rows[0].lost_block(segment.end()..offsets.end), "is missing"));
        }
        let root = self.root.clone().with_lost_split(segment.base()).with_lost_split(segment.end());
        // The segments of a rebuilt page become one page again, however many they are.
        let page_rows = self.page.as_ref().map_or(0, |page| page.rows().len()).max(sizes.page_rows);
        let (name, parts, root) = match self.rows[0].object().is_shared() {
            true => own_object(&root, segment, id, sizes),
            false => replacing_object(&root, segment, id, ObjectSizes { page_rows, ..sizes }),
        };
        // The step ends a pass of compaction that is under way, and lets sweeps retire the object.
        state.steps += 1;
        state.clean_below = copied_from.map_or(state.clean_below, |from| from.min(state.clean_below));
        self.upload.announce(name);
        RepairedObject { name, parts, root: root.with_compaction(state), remaining }
    }

    /// Lists an object that the store has confirmed, and waits until its entry is committed.
    ///
    /// # Errors
    /// [`UploadError::Outdated`].
    pub async fn list(self, object: RepairedObject) -> Result<(), UploadError> {
        self.upload.until_listed(self.upload.list(object.root)?).await?;
        let partition = self.upload.partition();
        self.remote.failed.take();
        self.remote.deleted_bytes.take();
        self.remote.damaged_since.take();
        if let Some(mut list) = partition.remote().damage_list() {
            list.replace(partition.id(), &self.offsets(), &object.remaining);
        }
        Ok(())
    }
}

/// Waits until the partition's upload has ended, and takes its place.
async fn until_upload(
    partition: &Rc<Partition>,
    remote: &RemoteState,
    is_patient: bool,
) -> Result<PartitionUpload, UploadError> {
    let (mut since, _reservation) = (rt::now(), UploadReservation(remote));
    while since.elapsed() < UPLOAD_TIME_MAX && partition.is_leader() {
        if is_patient && remote.is_uploading.get() {
            since = rt::now();
        }
        remote.is_reserved.set(true);
        match PartitionUpload::take(partition) {
            Some(upload) => return Ok(upload),
            None => rt::sleep(UPLOAD_POLL).await,
        }
    }
    Err(UploadError::Outdated)
}
