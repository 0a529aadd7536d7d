//! Makes a copy a segment: the new last one, or the replacement of a closed one.
//!
//! ```text
//! rename the flushed copy to <name>.<index>.<offset>.copied, flush dir
//! write a checkpoint that reaches <index>    <- the commit; a replacement has index 0 and needs none
//! raise the marker of expired tombstones to <offset>, flush dir
//! rename to <name>.log, flush dir
//! write <name>.index
//! ```
//! After a crash before the commit, opening the log removes the file. After a later crash it
//! completes the steps.

use std::rc::Rc;

use ailurus_model::{Index, Offset};

use super::file::CopyFile;
use super::piece::PieceRange;
use crate::segment::format::checkpoint::{GrowingCheckpoint, SegmentCheckpoint};
use crate::segment::format::index::CHECKPOINT_ROWS_MAX;
use crate::segment::format::name::{CopiedName, MarkerKind};
use crate::segment::list::{Growing, Segment};
use crate::segment::set::SegmentSet;
use crate::segment::{Position, SegmentError};

/// A closed segment that a copy is to replace.
pub(crate) struct Replaced {
    segment: Rc<Segment>,
    /// The end of the segment.
    pub(crate) until: Position,
}

/// Extension. The caller keeps drains and the removal of segments away during each step, and from
/// [`SegmentSet::stage_extension`] to [`SegmentSet::complete_extension`].
impl SegmentSet {
    /// Begins a copy that continues at the end of the segments.
    pub(crate) async fn begin_extension(self: &Rc<Self>) -> Result<CopyFile, SegmentError> {
        let until = self.end();
        // A growing segment without records cannot be closed. The copy takes over its control
        // entries and its name.
        let taken_over = {
            let state = self.state.borrow();
            let growing = state.growing().filter(|growing| !growing.has_records() && !growing.summary().is_empty());
            growing.map(|growing| (growing.summary().base, growing.name().term))
        };
        let mut copy = self.create_copy(taken_over.map_or(until, |(base, _)| base)).await?;
        copy.name_term = taken_over.map(|(_, term)| term);
        while copy.end().index < until.index {
            let range = PieceRange { from: copy.end(), until, stored_from: copy.end().index };
            let piece =
                self.retry_if_changed(async || self.try_piece(range, self.shard.limits.read_bytes.1).await).await?;
            copy.append(&piece).await?;
        }
        Ok(copy)
    }

    /// Takes the steps before the commit, and returns the checkpoint that commits the copy.
    pub(crate) async fn stage_extension(&self, copy: &CopyFile) -> Result<SegmentCheckpoint, SegmentError> {
        let lock = self.lock().await?;
        let empty = self.state.borrow_mut().drop_empty();
        if let Some((id, name)) = empty {
            self.fail_on_any(self.remove_segment(id, name).await)?;
        }
        if self.state.borrow().growing().is_some_and(Growing::has_records) {
            self.fail_on_error(self.roll(&lock).await)?;
        }
        self.flush().await?;
        self.stage(copy, copy.end().index).await?;
        let growing = (!copy.has_records()).then(|| GrowingCheckpoint {
            name: copy.name(),
            summary: copy.summary,
            rows: copy.index.sample(CHECKPOINT_ROWS_MAX),
        });
        Ok(SegmentCheckpoint { end: copy.end(), growing })
    }

    /// Takes the steps after the commit. The segments change in memory in the step in which this
    /// returns. After an error they are offline.
    pub(crate) async fn complete_extension(&self, copy: &CopyFile) -> Result<(), SegmentError> {
        let _lock = self.lock().await?;
        self.fail_on_any(self.complete_copy(staged_name(copy, copy.end().index)).await)?;
        let (id, name, summary) = (self.shard.new_id(), copy.name(), copy.summary);
        if copy.has_records() {
            self.write_index_file(name, &summary, &copy.index).await;
        }
        let last = Growing::reopen(id, name, self.path_of(&name.log()), summary, copy.index.clone(), summary.bytes);
        let taken_over = self.state.borrow_mut().extend(last);
        taken_over.into_iter().for_each(|id| self.shard.forget(id));
        Ok(())
    }
}

/// Replacement.
impl SegmentSet {
    /// Begins a copy for the closed segment that contains `offset`. If the files do not tell where
    /// the segment begins or ends, `boundary_from` must return the first known entry boundary at or
    /// after an offset.
    pub(crate) async fn begin_replacement(
        self: &Rc<Self>,
        offset: Offset,
        boundary_from: &dyn Fn(Offset) -> Position,
    ) -> Result<Option<(CopyFile, Replaced)>, SegmentError> {
        let find = async || {
            let Some((segment, end)) = self.closed_at(offset.max(self.start_offset())) else { return Ok(None) };
            let in_files = self.boundary_at(segment.name.base).await?;
            // If the log knows only later boundaries, the header may have the estimate that an
            // earlier replacement has made below.
            let known = boundary_from(segment.name.base);
            let from = in_files.filter(|_| known.offset <= segment.name.base).unwrap_or(known);
            let until = self.boundary_at(end).await?.unwrap_or_else(|| boundary_from(end));
            // Otherwise the segment lies before the log start, and is about to be removed.
            Ok((from.offset < end && until.offset == end).then_some((from, Replaced { segment, until })))
        };
        let Some((from, replaced)) = self.retry_if_changed(find).await? else { return Ok(None) };
        let name = replaced.segment.name;
        let base = Position { index: from.index.plus(name.base.0 - from.offset.0), offset: name.base, ..from };
        let mut copy = self.create_copy(base).await?;
        copy.name_term = Some(name.term);
        if let Some(old) = replaced.segment.summary() {
            copy.summary.created_ms = old.created_ms;
        }
        copy.summary.end = from;
        Ok(Some((copy, replaced)))
    }

    /// Returns the position between the segments that meet at `offset`, if one of them tells it.
    async fn boundary_at(&self, offset: Offset) -> Result<Option<Position>, SegmentError> {
        let Some((after, _)) = self.closed_at(offset) else {
            let state = self.state.borrow();
            return Ok(Some(state.growing().map_or(state.end(), |growing| growing.summary().base)));
        };
        // If all of a segment was removed as damage, its base index is an estimate.
        if let Some(summary) = self.readable_summary(&after).await?.filter(|summary| !summary.is_empty()) {
            return Ok(Some(summary.base));
        }
        let Some((before, _)) = self.closed_at(Offset(offset.0 - 1)) else { return Ok(None) };
        Ok(self.readable_summary(&before).await?.map(|summary| summary.end).filter(|end| end.offset == offset))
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
        let (turns, _) = self.shard.compaction_lane(self.state.borrow().config().internal);
        let _turn = turns.acquire(1).await;
        let _lock = self.lock().await?;
        let (name, end) = (old.segment.name, old.until.offset);
        let places = self.state.borrow().places_of(std::slice::from_ref(&old.segment));
        let Some(places) = places.filter(|_| self.tombstones_removed_below() <= expiry_max) else { return Ok(false) };
        if self.closed_at(end).is_some() {
            let dirty = self.marker(MarkerKind::Dirty).map_or(end, |dirty| dirty.min(end));
            self.fail_on_error(self.set_marker(MarkerKind::Dirty, dirty).await)?;
            self.fail_on_error(self.sync_dir().await)?;
        }
        let staged = self.stage(copy, Index::ZERO).await?;
        self.fail_on_any(self.raise_tombstones(staged.tombstones_removed_below).await)?;
        let segment = Segment::known(self.shard.new_id(), name, self.path_of(&staged.file()), copy.summary);
        segment.pin(copy.file.clone());
        self.shard.indexes.borrow_mut().put(segment.id, Rc::new(copy.index.clone()), copy.index.memory() as u64);
        self.state.borrow_mut().replace(places, segment.clone());
        self.shard.cache.borrow_mut().forget(self.replica, name.base, end);
        self.readers.forget_cursors();
        self.fail_on_any(self.complete_copy(staged).await)?;
        segment.renamed(self.path_of(&name.log()));
        self.write_index_file(name, &copy.summary, &copy.index).await;
        self.shard.forget(old.segment.id);
        self.shard.damages.forget(self.replica, name.base, end);
        Ok(true)
    }
}

/// The steps on the disk.
impl SegmentSet {
    /// Gives a copy the name with which it becomes a segment once a checkpoint reaches `valid_at`.
    async fn stage(&self, copy: &CopyFile, valid_at: Index) -> Result<CopiedName, SegmentError> {
        let staged = staged_name(copy, valid_at);
        if staged.tombstones_removed_below > Offset::ZERO {
            // The marker file is created now, so that no step after the commit needs disk space.
            self.fail_on_error(self.set_marker(MarkerKind::Tombstones, self.tombstones_removed_below()).await)?;
        }
        self.fail_on_any(self.rename(&copy.temporary.name, &staged.file()).await)?;
        self.fail_on_any(self.sync_names().await)?;
        Ok(staged)
    }

    /// Gives a committed copy the name of its segment.
    async fn complete_copy(&self, staged: CopiedName) -> Result<(), SegmentError> {
        self.raise_tombstones(staged.tombstones_removed_below).await?;
        self.remove_file(&staged.segment.index()).await?;
        self.sync_names().await?;
        self.rename(&staged.file(), &staged.segment.log()).await?;
        self.sync_names().await
    }

    /// Completes or removes a copy that was found when the log was opened.
    pub(crate) async fn recover_copy(&self, staged: CopiedName) -> Result<(), SegmentError> {
        if staged.valid_at <= self.end().index {
            // If only the process has ended, the name of the copy may not be durable yet.
            self.sync_dir().await?;
            return self.complete_copy(staged).await;
        }
        // The file must not return after a crash, because a later checkpoint would commit it.
        self.remove_file(&staged.file()).await?;
        self.sync_dir().await
    }

    /// Returns `result`. Any error takes the log offline, because its files are then uncertain.
    fn fail_on_any<T>(&self, result: Result<T, SegmentError>) -> Result<T, SegmentError> {
        result.inspect_err(|_| self.state.borrow_mut().fail())
    }
}

fn staged_name(copy: &CopyFile, valid_at: Index) -> CopiedName {
    CopiedName { segment: copy.name(), valid_at, tombstones_removed_below: copy.tombstones_removed_below }
}
