//! Flushes the files of a log, and produces the checkpoints that describe flushed files.

use ailurus_rt::{File, IoClass, fs};

use crate::segment::SegmentError;
use crate::segment::files::SegmentFiles;
use crate::segment::format::checkpoint::SegmentCheckpoint;
use crate::segment::list::{PendingFlush, Unflushed};

/// Flushes the segments of one log.
pub(crate) struct SegmentFlusher<'a> {
    files: &'a SegmentFiles,
}

impl<'a> SegmentFlusher<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles) -> Self {
        SegmentFlusher { files }
    }

    /// Returns the checkpoint if everything that it lists is flushed: data, file sizes and names.
    /// Returns `None` if a flush is needed first, or if the log is offline.
    pub(crate) fn checkpoint(&self) -> Option<SegmentCheckpoint> {
        let list = self.files.list();
        (list.is_flushed() && !list.failed()).then(|| list.checkpoint())
    }

    /// Returns the number of files that [`SegmentFlusher::flush`] would flush now.
    pub(crate) fn unflushed_files(&self) -> usize {
        self.files.list().unflushed_files()
    }

    /// Returns the open files among those that [`SegmentFlusher::flush`] would flush now.
    pub(crate) fn open_unflushed(&self) -> Vec<File> {
        self.files.list().unflushed().files.iter().filter_map(|(id, _)| self.files.shard().open_file(*id)).collect()
    }

    /// Flushes all entries up to the end, and returns the checkpoint to write to the journal.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline. [`SegmentError::Offline`] if the log is offline
    /// already.
    pub(crate) async fn flush(&self) -> Result<SegmentCheckpoint, SegmentError> {
        loop {
            self.files.check_online()?;
            let pending = self.begin_flush();
            let flushed = self.flush_files().await;
            self.files.fail_on_error(flushed)?;
            if let Some(checkpoint) = self.end_flush(pending) {
                return Ok(checkpoint);
            }
        }
    }

    /// Records the current end, before one flush of the whole file system serves many logs. The
    /// caller then calls [`SegmentFlusher::end_flush`].
    pub(crate) fn begin_flush(&self) -> PendingFlush {
        self.files.list().begin_flush()
    }

    /// Completes a flush that returned without an error. Returns `None` if segments were removed or
    /// compacted meanwhile, or the log has gone offline, because the flush proves nothing then.
    pub(crate) fn end_flush(&self, pending: PendingFlush) -> Option<SegmentCheckpoint> {
        self.files.list_mut().end_flush(pending)
    }

    /// Reports that `checkpoint` is durable in the journal. From now on, the segments that it lists
    /// as closed may be compacted. If they were compacted earlier, a restart could look for a
    /// position in a file that has been replaced.
    pub(crate) fn checkpoint_durable(&self, checkpoint: &SegmentCheckpoint) {
        // Segments that failed while a copy was installed are behind their checkpoint.
        if !self.files.failed() {
            self.files.list_mut().on_checkpoint_durable(checkpoint);
        }
    }

    async fn flush_files(&self) -> Result<(), SegmentError> {
        let Unflushed { files, names, dir } = self.files.list().unflushed();
        for (id, path) in files {
            let file = self.files.shard().file(id, &path).await.map_err(SegmentError::io("open", &path))?;
            self.files.flush_segment(&file, &path, IoClass::Raft).await?;
        }
        if names {
            fs::sync_dir(self.files.dir().path()).await.map_err(SegmentError::io("flush", self.files.dir().path()))?;
        }
        // The topic's directory may be as new as the log's directory.
        for parent in self.files.dir().path().ancestors().skip(1).take(if dir { 2 } else { 0 }) {
            fs::sync_dir(parent).await.map_err(SegmentError::io("flush", parent))?;
        }
        Ok(())
    }
}
