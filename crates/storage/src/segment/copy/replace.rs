//! Replaces a closed segment by a copy; `install` has the steps on the disk.

use std::rc::Rc;

use ailurus_model::{Index, Offset};

use super::file::CopyFile;
use super::install::CopyStaging;
use crate::segment::files::SegmentFiles;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Segment;
use crate::segment::markers::Markers;
use crate::segment::read::log_cache::LogCache;
use crate::segment::{LogPosition, SegmentError};

/// A closed segment that a copy is to replace.
pub(crate) struct Replaced {
    segment: Rc<Segment>,
    /// The end of the segment.
    pub(crate) until: LogPosition,
}

/// Replaces closed segments of one log by copies.
pub(crate) struct SegmentReplacer<'a> {
    files: &'a Rc<SegmentFiles>,
    cache: &'a LogCache,
    markers: &'a Markers,
    staging: CopyStaging<'a>,
    indexes: IndexFiles<'a>,
}

impl<'a> SegmentReplacer<'a> {
    pub(in crate::segment) fn new(
        files: &'a Rc<SegmentFiles>,
        cache: &'a LogCache,
        markers: &'a Markers,
        staging: CopyStaging<'a>,
    ) -> Self {
        SegmentReplacer { files, cache, markers, staging, indexes: IndexFiles::new(files) }
    }

    /// Begins a copy for the closed segment that contains `offset`. If the files do not tell where
    /// the segment begins or ends, `boundary_from` must return the first known entry boundary at or
    /// after an offset.
    pub(crate) async fn begin_replacement(
        &self,
        offset: Offset,
        boundary_from: &dyn Fn(Offset) -> LogPosition,
    ) -> Result<Option<(CopyFile, Replaced)>, SegmentError> {
        let find = async || {
            let Some((segment, end)) = self.files.closed_at(offset.max(self.files.start_offset())) else {
                return Ok(None);
            };
            let in_files = self.boundary_at(segment.name.base).await?;
            // If the log knows only later boundaries, the header may have the estimate that an
            // earlier replacement has made below.
            let known = boundary_from(segment.name.base);
            let from = in_files.filter(|_| known.offset <= segment.name.base).unwrap_or(known);
            let until = self.boundary_at(end).await?.unwrap_or_else(|| boundary_from(end));
            // Otherwise the segment lies before the log start, and is about to be removed.
            Ok((from.offset < end && until.offset == end).then_some((from, Replaced { segment, until })))
        };
        let Some((from, replaced)) = self.files.retry_if_changed(find).await? else { return Ok(None) };
        let name = replaced.segment.name;
        let base = LogPosition { index: from.index.plus(name.base.0 - from.offset.0), offset: name.base, ..from };
        let mut copy = CopyFile::create(self.files, base).await?;
        copy.name_term = Some(name.term);
        if let Some(old) = replaced.segment.summary() {
            copy.summary.created_ms = old.created_ms;
        }
        copy.summary.end = from;
        Ok(Some((copy, replaced)))
    }

    /// Returns the position between the segments that meet at `offset`, if one of them tells it.
    async fn boundary_at(&self, offset: Offset) -> Result<Option<LogPosition>, SegmentError> {
        let Some((after, _)) = self.files.closed_at(offset) else {
            let list = self.files.list();
            return Ok(Some(list.growing().map_or(list.end(), |growing| growing.summary().base)));
        };
        // If all of a segment was removed as damage, its base index is an estimate.
        if let Some(summary) = self.indexes.readable_summary(&after).await?.filter(|summary| !summary.is_empty()) {
            return Ok(Some(summary.base));
        }
        let Some((before, _)) = self.files.closed_at(Offset(offset.0 - 1)) else { return Ok(None) };
        Ok(self.indexes.readable_summary(&before).await?.map(|summary| summary.end).filter(|end| end.offset == offset))
    }

    /// Replaces a segment by a finished copy. Returns false if the segment no longer exists, or if
    /// tombstones at or after `expiry_max` have expired.
    pub(crate) async fn replace(
        &self,
        old: &Replaced,
        copy: &CopyFile,
        expiry_max: Offset,
    ) -> Result<bool, SegmentError> {
        // A pass that began before the replacement would take the new segment for a clean one.
        let (turns, _) = self.files.compaction_lane();
        let _turn = turns.acquire(1).await;
        let _lock = self.files.lock().await?;
        let (name, end) = (old.segment.name, old.until.offset);
        let places = self.files.list().places_of(std::slice::from_ref(&old.segment));
        let Some(places) = places.filter(|_| self.markers.tombstones_removed_below() <= expiry_max) else {
            return Ok(false);
        };
        if self.files.closed_at(end).is_some() {
            self.markers.set_skip_progress(None);
            self.markers.lower_dirty(end).await?;
        }
        let staged = self.staging.stage(copy, Index::ZERO).await?;
        self.files.fail_on_any(self.markers.raise_tombstones(staged.tombstones_removed_below).await)?;
        let segment =
            Segment::known(self.files.shard().new_id(), name, self.files.dir().path_of(&staged.file()), copy.summary);
        segment.pin(copy.file.clone());
        self.files.shard().indexes.borrow_mut().put(
            segment.id,
            Rc::new(copy.index.clone()),
            copy.index.memory() as u64,
        );
        self.files.list_mut().replace(places, segment.clone());
        self.cache.forget(name.base, end);
        self.files.fail_on_any(self.staging.complete_copy(staged).await)?;
        segment.renamed(self.files.dir().path_of(&name.log()));
        self.indexes.write(name, &copy.summary, &copy.index).await;
        self.files.shard().forget(old.segment.id);
        self.files.shard().damages.forget(self.files.replica(), name.base, end);
        Ok(true)
    }
}
