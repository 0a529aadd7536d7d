//! The marker files of a log, and the two offsets that tell other replicas how far it is compacted.
//!
//! A marker is an empty file with an offset in its name. It is changed by a rename, which is atomic
//! and needs no disk space. It is not part of the checkpoint, because compaction changes it and
//! must not wait for a drain.
//!
//! The `.dirty` marker stays at the first records that a pass has skipped, because later tombstones
//! have not removed their values. [`SkipProgress`] lets further passes continue with new records.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt::fs;

use super::SegmentError;
use super::compaction::plan::SkipProgress;
use super::files::SegmentFiles;
use super::format::name::MarkerKind;
use super::format::summary::Summary;
use super::index_files::IndexFiles;

/// The marker files of one log, and their values.
pub(crate) struct Markers {
    files: Rc<SegmentFiles>,
    /// The value of each [`MarkerKind`] that has a file.
    values: [Cell<Option<Offset>>; 2],
    /// The progress beyond skipped records, with the id of the segment that has the first of them.
    progress: Cell<Option<(SkipProgress, u64)>>,
}

impl Markers {
    /// Returns the markers of a log before its directory is read.
    pub(super) fn new(files: Rc<SegmentFiles>) -> Self {
        Markers { files, values: Default::default(), progress: Cell::default() }
    }

    /// Returns the offset below which the records of a segment were compacted against all older
    /// records that the log has now.
    pub(super) fn cleaned_below(&self, summary: &Summary) -> Offset {
        self.passed_below(summary, None)
    }

    /// Returns the offset below which a pass need not read the keys of a segment.
    pub(super) fn passed_below(&self, summary: &Summary, progress: Option<SkipProgress>) -> Offset {
        let dirty = progress.map(|progress| progress.passed_below).or(self.get(MarkerKind::Dirty));
        dirty.map_or(summary.cleaned_below, |dirty| summary.cleaned_below.min(dirty.max(summary.base.offset)))
    }

    /// Returns the progress beyond skipped records. Returns `None` if they must be tried again,
    /// because their segment was repaired, erased or removed, or `max.message.bytes` has changed.
    pub(super) fn skip_progress(&self) -> Option<SkipProgress> {
        let (progress, id) = self.progress.get()?;
        let is_unchanged = self.segment_id_at(progress.skipped_from) == Some(id)
            && self.files.list().config().max_message_bytes == progress.batch_bytes_max;
        is_unchanged.then_some(progress)
    }

    /// Replaces the progress beyond skipped records.
    pub(super) fn set_skip_progress(&self, progress: Option<SkipProgress>) {
        self.progress.set(progress.and_then(|progress| Some((progress, self.segment_id_at(progress.skipped_from)?))));
    }

    fn segment_id_at(&self, offset: Offset) -> Option<u64> {
        self.files.closed_at(offset).map(|(segment, _)| segment.id)
    }

    /// Returns the offset after the last tombstone that has expired; 0 if none has.
    pub(crate) fn tombstones_removed_below(&self) -> Offset {
        self.get(MarkerKind::Tombstones).unwrap_or(Offset::ZERO)
    }

    /// Returns an offset such that the log has no value that a tombstone before it deletes.
    pub(super) async fn compacted_below(&self) -> Result<Offset, SegmentError> {
        let closed = self.files.list().closed().to_vec();
        let mut clean = self.files.start_offset();
        for segment in &closed {
            if segment.name.base != clean || segment.is_damaged() {
                break;
            }
            let Some(summary) = self.indexes().readable_summary(segment).await? else { break };
            clean = self.cleaned_below(&summary);
        }
        // A tombstone expires only in the clean part of a log. Copied segments count as dirty, but
        // they were clean that far on the replica from which they came.
        Ok(clean.max(self.tombstones_removed_below()))
    }

    /// Returns the value of a marker, if it has a file.
    pub(super) fn get(&self, marker: MarkerKind) -> Option<Offset> {
        self.values[marker as usize].get()
    }

    /// Sets a marker. The caller holds the writer lock, and flushes the directory afterwards.
    pub(super) async fn set(&self, marker: MarkerKind, offset: Offset) -> Result<(), SegmentError> {
        let path = self.files.dir().path_of(&marker.name(offset));
        match self.get(marker) {
            Some(old) if old == offset => {}
            Some(old) => self.files.dir().rename(&marker.name(old), &marker.name(offset)).await?,
            None => fs::write(&path, &[]).await.map_err(SegmentError::io("create", &path))?,
        }
        self.values[marker as usize].set(Some(offset));
        Ok(())
    }

    /// Takes over a marker file that was found when the log was opened. If there are two files for
    /// one marker, the more cautious one remains.
    pub(super) async fn adopt(&self, marker: MarkerKind, offset: Offset) -> Result<(), SegmentError> {
        let other = self.get(marker).unwrap_or(offset);
        let (kept, removed) = match marker {
            MarkerKind::Tombstones => (offset.max(other), offset.min(other)),
            MarkerKind::Dirty => (offset.min(other), offset.max(other)),
        };
        self.values[marker as usize].set(Some(kept));
        if removed == kept { Ok(()) } else { self.files.dir().remove_file(&marker.name(removed)).await }
    }

    /// Raises the marker of expired tombstones to at least `below`; see [`Markers::set`].
    pub(super) async fn raise_tombstones(&self, below: Offset) -> Result<(), SegmentError> {
        if below > self.tombstones_removed_below() { self.set(MarkerKind::Tombstones, below).await } else { Ok(()) }
    }

    /// Records durably that tombstones before `below` are about to be removed.
    pub(super) async fn record_expiry(&self, below: Offset) -> Result<(), SegmentError> {
        if below == Offset::ZERO {
            return Ok(());
        }
        let _lock = self.files.lock().await?;
        self.files.fail_on_error(self.raise_tombstones(below).await)?;
        self.files.fail_on_error(self.files.dir().sync().await)
    }

    /// Records durably that the records from `from` on must be compacted again. The caller holds
    /// the writer lock.
    pub(super) async fn lower_dirty(&self, from: Offset) -> Result<(), SegmentError> {
        let dirty = self.get(MarkerKind::Dirty).map_or(from, |dirty| dirty.min(from));
        self.files.fail_on_error(self.set(MarkerKind::Dirty, dirty).await)?;
        self.files.fail_on_error(self.files.dir().sync().await)
    }

    /// Records durably that a pass has skipped records at `from`, and is about to rewrite others.
    pub(super) async fn record_skip(&self, from: Offset) -> Result<(), SegmentError> {
        let _lock = self.files.lock().await?;
        self.lower_dirty(from).await
    }

    /// Records that a pass has compacted all records before `below`. This is not flushed: if a
    /// crash undoes it, the pass is repeated.
    pub(super) async fn on_compacted(&self, below: Offset) -> Result<(), SegmentError> {
        let Some(dirty) = self.get(MarkerKind::Dirty).filter(|dirty| *dirty < below) else { return Ok(()) };
        let _lock = self.files.lock().await?;
        let is_needed = self.files.list().closed().iter().any(|segment| {
            segment.summary().is_none_or(|summary| summary.cleaned_below > below.max(summary.base.offset))
        });
        if is_needed {
            return self.files.fail_on_error(self.set(MarkerKind::Dirty, below).await);
        }
        self.files.fail_on_error(self.files.dir().remove_file(&MarkerKind::Dirty.name(dirty)).await)?;
        self.values[MarkerKind::Dirty as usize].set(None);
        Ok(())
    }

    fn indexes(&self) -> IndexFiles<'_> {
        IndexFiles::new(&self.files)
    }
}
