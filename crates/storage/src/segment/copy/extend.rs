//! Makes a copy the new last segment of a log; `install` has the steps on the disk.

use std::rc::Rc;

use super::file::CopyFile;
use super::install::{CopyStaging, staged_name};
use super::piece::{PieceRange, PieceReader};
use crate::segment::SegmentError;
use crate::segment::files::SegmentFiles;
use crate::segment::format::checkpoint::{GrowingCheckpoint, SegmentCheckpoint};
use crate::segment::format::index::CHECKPOINT_ROWS_MAX;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Growing;
use crate::segment::write::append::SegmentWriter;
use crate::segment::write::flush::SegmentFlusher;

/// Extends the segments of one log by a copy. The caller keeps drains and the removal of segments
/// away during each step, and from [`SegmentExtender::stage_extension`] to
/// [`SegmentExtender::complete_extension`].
pub(crate) struct SegmentExtender<'a> {
    files: &'a Rc<SegmentFiles>,
    pieces: PieceReader<'a>,
    writer: SegmentWriter<'a>,
    flusher: SegmentFlusher<'a>,
    staging: CopyStaging<'a>,
    indexes: IndexFiles<'a>,
}

impl<'a> SegmentExtender<'a> {
    pub(in crate::segment) fn new(
        files: &'a Rc<SegmentFiles>,
        pieces: PieceReader<'a>,
        writer: SegmentWriter<'a>,
        flusher: SegmentFlusher<'a>,
        staging: CopyStaging<'a>,
    ) -> Self {
        SegmentExtender { files, pieces, writer, flusher, staging, indexes: IndexFiles::new(files) }
    }

    /// Begins a copy that continues at the end of the segments.
    pub(crate) async fn begin_extension(&self) -> Result<CopyFile, SegmentError> {
        let until = self.files.end();
        // A growing segment without records cannot be closed. The copy takes over its control
        // entries and its name.
        let taken_over = {
            let list = self.files.list();
            let growing = list.growing().filter(|growing| !growing.has_records() && !growing.summary().is_empty());
            growing.map(|growing| (growing.summary().base, growing.name().term))
        };
        let mut copy = CopyFile::create(self.files, taken_over.map_or(until, |(base, _)| base)).await?;
        copy.name_term = taken_over.map(|(_, term)| term);
        while copy.end().index < until.index {
            let range = PieceRange { from: copy.end(), until, stored_from: copy.end().index };
            let max_bytes = self.files.shard().limits.read_bytes.1;
            let piece = self.files.retry_if_changed(async || self.pieces.try_piece(range, max_bytes).await).await?;
            copy.append(&piece).await?;
        }
        Ok(copy)
    }

    /// Takes the steps before the commit, and returns the checkpoint that commits the copy.
    pub(crate) async fn stage_extension(&self, copy: &CopyFile) -> Result<SegmentCheckpoint, SegmentError> {
        let lock = self.files.lock().await?;
        let empty = self.files.list_mut().drop_empty();
        if let Some((id, name)) = empty {
            self.files.fail_on_any(self.files.remove_segment(id, name).await)?;
        }
        if self.files.list().growing().is_some_and(Growing::has_records) {
            self.files.fail_on_error(self.writer.roll(&lock).await)?;
        }
        self.flusher.flush().await?;
        self.staging.stage(copy, copy.end().index).await?;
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
        let _lock = self.files.lock().await?;
        self.files.fail_on_any(self.staging.complete_copy(staged_name(copy, copy.end().index)).await)?;
        let (id, name, summary) = (self.files.shard().new_id(), copy.name(), copy.summary);
        if copy.has_records() {
            self.indexes.write(name, &summary, &copy.index).await;
        }
        let path = self.files.dir().path_of(&name.log());
        let last = Growing::reopen(id, name, path, summary, copy.index.clone(), summary.bytes);
        let taken_over = self.files.list_mut().extend(last);
        taken_over.into_iter().for_each(|id| self.files.shard().forget(id));
        Ok(())
    }
}
