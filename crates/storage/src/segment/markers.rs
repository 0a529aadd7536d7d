//! The marker files of a log, and the two offsets that tell other replicas how far it is compacted.
//!
//! A marker is an empty file with an offset in its name. It is changed by a rename, which is atomic
//! and needs no disk space. It is not part of the checkpoint, because compaction changes it and
//! must not wait for a drain.

use ailurus_model::Offset;
use ailurus_rt::fs;

use super::SegmentError;
use super::format::name::MarkerKind;
use super::set::SegmentSet;

impl SegmentSet {
    /// Returns the offset after the last tombstone that has expired; 0 if none has.
    pub(crate) fn tombstones_removed_below(&self) -> Offset {
        self.marker(MarkerKind::Tombstones).unwrap_or(Offset::ZERO)
    }

    /// Returns an offset such that the log has no value that a tombstone before it deletes.
    pub(crate) async fn compacted_below(&self) -> Result<Offset, SegmentError> {
        let closed = self.state.borrow().closed().to_vec();
        let mut clean = self.start_offset();
        for segment in &closed {
            if segment.name.base != clean || segment.is_damaged() {
                break;
            }
            let Some(summary) = self.readable_summary(segment).await? else { break };
            clean = self.state.borrow().cleaned_below(&summary);
        }
        // A tombstone expires only in the clean part of a log. Copied segments count as dirty, but
        // they were clean that far on the replica from which they came.
        Ok(clean.max(self.tombstones_removed_below()))
    }

    pub(super) fn marker(&self, marker: MarkerKind) -> Option<Offset> {
        self.state.borrow().marker(marker)
    }

    /// Sets a marker. The caller holds the writer lock, and flushes the directory afterwards.
    pub(super) async fn set_marker(&self, marker: MarkerKind, offset: Offset) -> Result<(), SegmentError> {
        let path = self.path_of(&marker.name(offset));
        match self.marker(marker) {
            Some(old) if old == offset => {}
            Some(old) => self.rename(&marker.name(old), &marker.name(offset)).await?,
            None => fs::write(&path, &[]).await.map_err(SegmentError::io("create", &path))?,
        }
        self.state.borrow_mut().set_marker(marker, Some(offset));
        Ok(())
    }

    /// Takes over a marker file that was found when the log was opened. If there are two files for
    /// one marker, the more cautious one remains.
    pub(super) async fn adopt_marker(&self, marker: MarkerKind, offset: Offset) -> Result<(), SegmentError> {
        let other = self.marker(marker).unwrap_or(offset);
        let (kept, removed) = match marker {
            MarkerKind::Tombstones => (offset.max(other), offset.min(other)),
            MarkerKind::Dirty => (offset.min(other), offset.max(other)),
        };
        self.state.borrow_mut().set_marker(marker, Some(kept));
        if removed == kept { Ok(()) } else { self.remove_file(&marker.name(removed)).await }
    }

    /// Raises the marker of expired tombstones to at least `below`; see [`SegmentSet::set_marker`].
    pub(super) async fn raise_tombstones(&self, below: Offset) -> Result<(), SegmentError> {
        if below > self.tombstones_removed_below() {
            self.set_marker(MarkerKind::Tombstones, below).await
        } else {
            Ok(())
        }
    }

    /// Records durably that tombstones before `below` are about to be removed.
    pub(super) async fn record_expiry(&self, below: Offset) -> Result<(), SegmentError> {
        if below == Offset::ZERO {
            return Ok(());
        }
        let _lock = self.lock().await?;
        self.fail_on_error(self.raise_tombstones(below).await)?;
        self.fail_on_error(self.sync_dir().await)
    }

    /// Records that a pass has compacted all records before `below`. This is not flushed: if a
    /// crash undoes it, the pass is repeated.
    pub(super) async fn on_compacted(&self, below: Offset) -> Result<(), SegmentError> {
        let Some(dirty) = self.marker(MarkerKind::Dirty).filter(|dirty| *dirty < below) else { return Ok(()) };
        let _lock = self.lock().await?;
        let is_needed = self.state.borrow().closed().iter().any(|segment| {
            segment.summary().is_none_or(|summary| summary.cleaned_below > below.max(summary.base.offset))
        });
        if is_needed {
            return self.fail_on_error(self.set_marker(MarkerKind::Dirty, below).await);
        }
        self.fail_on_error(self.remove_file(&MarkerKind::Dirty.name(dirty)).await)?;
        self.state.borrow_mut().set_marker(MarkerKind::Dirty, None);
        Ok(())
    }
}
