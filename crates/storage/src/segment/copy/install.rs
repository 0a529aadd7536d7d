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

use ailurus_model::{Index, Offset};

use super::file::CopyFile;
use crate::segment::SegmentError;
use crate::segment::files::SegmentFiles;
use crate::segment::format::name::{CopiedName, MarkerKind};
use crate::segment::markers::Markers;

/// Takes the steps on the disk that make a copy a segment of one log.
pub(crate) struct CopyStaging<'a> {
    files: &'a SegmentFiles,
    markers: &'a Markers,
}

impl<'a> CopyStaging<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, markers: &'a Markers) -> Self {
        CopyStaging { files, markers }
    }

    /// Gives a copy the name with which it becomes a segment once a checkpoint reaches `valid_at`.
    pub(super) async fn stage(&self, copy: &CopyFile, valid_at: Index) -> Result<CopiedName, SegmentError> {
        let staged = staged_name(copy, valid_at);
        if staged.tombstones_removed_below > Offset::ZERO {
            // The marker file is created now, so that no step after the commit needs disk space.
            self.files.fail_on_error(
                self.markers.set(MarkerKind::Tombstones, self.markers.tombstones_removed_below()).await,
            )?;
        }
        self.files.fail_on_any(self.files.dir().rename(&copy.temporary.name, &staged.file()).await)?;
        self.files.fail_on_any(self.files.sync_names().await)?;
        Ok(staged)
    }

    /// Gives a committed copy the name of its segment.
    pub(super) async fn complete_copy(&self, staged: CopiedName) -> Result<(), SegmentError> {
        self.markers.raise_tombstones(staged.tombstones_removed_below).await?;
        self.files.dir().remove_file(&staged.segment.index()).await?;
        self.files.sync_names().await?;
        self.files.dir().rename(&staged.file(), &staged.segment.log()).await?;
        self.files.sync_names().await
    }

    /// Completes or removes a copy that was found when the log was opened.
    pub(in crate::segment) async fn recover_copy(&self, staged: CopiedName) -> Result<(), SegmentError> {
        if staged.valid_at <= self.files.end().index {
            // If only the process has ended, the name of the copy may not be durable yet.
            self.files.dir().sync().await?;
            return self.complete_copy(staged).await;
        }
        // The file must not return after a crash, because a later checkpoint would commit it.
        self.files.dir().remove_file(&staged.file()).await?;
        self.files.dir().sync().await
    }
}

/// Returns the name of a copy that becomes a segment once a checkpoint reaches `valid_at`.
pub(super) fn staged_name(copy: &CopyFile, valid_at: Index) -> CopiedName {
    CopiedName { segment: copy.name(), valid_at, tombstones_removed_below: copy.tombstones_removed_below }
}
