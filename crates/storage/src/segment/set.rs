//! The segments of one log. This module owns their state and hands out one type for each job.
//!
//! Each of these types borrows only the parts of the state that its job needs, and costs nothing to
//! create.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_model::{Offset, ReplicaId};
use ailurus_rt::fs;

use super::compaction::pass::SegmentCompactor;
use super::copy::extend::SegmentExtender;
use super::copy::install::CopyStaging;
use super::copy::piece::PieceReader;
use super::copy::replace::SegmentReplacer;
use super::files::SegmentFiles;
use super::format::checkpoint::SegmentCheckpoint;
use super::list::{EarlyEnd, SegmentList};
use super::markers::Markers;
use super::open::{OpenAt, SegmentOpener};
use super::read::log_cache::LogCache;
use super::read::reader::SegmentReader;
use super::read::source::LocalSource;
use super::read::time::TimeSearch;
use super::retention::truncate::SegmentRetention;
use super::rewrite::erase::PrefixEraser;
use super::rewrite::install::RewriteInstaller;
use super::rewrite::skip::DamageRemover;
use super::scrub::SegmentChecker;
use super::shard::SegmentShard;
use super::write::append::SegmentWriter;
use super::write::early::EarlyFrames;
use super::write::flush::SegmentFlusher;
use super::{LogPosition, SegmentError};
use crate::config::LogConfig;

/// The segments of one log. Lives on the shard that owns the log.
pub struct SegmentSet {
    files: Rc<SegmentFiles>,
    reader: Rc<SegmentReader>,
    markers: Markers,
}

impl SegmentSet {
    /// Opens the segments in `dir`, which need not exist. They end where the checkpoint does.
    ///
    /// # Errors
    /// [`SegmentError::Missing`] if a file that the checkpoint needs does not exist;
    /// [`SegmentError::Io`].
    pub async fn open(
        shard: Rc<SegmentShard>,
        dir: PathBuf,
        replica: ReplicaId,
        config: LogConfig,
        at: OpenAt<'_>,
    ) -> Result<SegmentSet, SegmentError> {
        SegmentSet::open_with_early(shard, dir, replica, config, (at, None)).await
    }

    /// Like [`SegmentSet::open`], and keeps the early frames that [`super::read_early`] has read.
    pub(crate) async fn open_with_early(
        shard: Rc<SegmentShard>,
        dir: PathBuf,
        replica: ReplicaId,
        config: LogConfig,
        (at, early): (OpenAt<'_>, Option<EarlyEnd>),
    ) -> Result<SegmentSet, SegmentError> {
        let start = at.checkpoint.map_or(at.start, |checkpoint| checkpoint.end);
        let dir_exists = fs::exists(&dir).await.map_err(SegmentError::io("open", &dir))?;
        let closed_below = at.checkpoint.map_or(Offset(0), SegmentCheckpoint::closed_below);
        let list = SegmentList::new(config, start, closed_below, dir_exists);
        let set = SegmentSet::assemble(shard, dir, replica, list);
        set.opener().recover(at, early).await?;
        Ok(set)
    }

    /// Opens segments that another shard has flushed up to `checkpoint`, and no longer changes.
    /// Unlike [`SegmentSet::open`], this changes no segment, so the other shard may still continue.
    pub(crate) async fn open_frozen(
        shard: Rc<SegmentShard>,
        dir: PathBuf,
        replica: ReplicaId,
        config: LogConfig,
        (checkpoint, start): (&SegmentCheckpoint, LogPosition),
    ) -> Result<SegmentSet, SegmentError> {
        let dir_exists = fs::exists(&dir).await.map_err(SegmentError::io("open", &dir))?;
        let list = SegmentList::new(config, checkpoint.end, checkpoint.closed_below(), dir_exists);
        let set = SegmentSet::assemble(shard, dir, replica, list);
        set.opener().adopt(checkpoint, start).await?;
        Ok(set)
    }

    /// Returns the set of a log whose files cannot be opened. It is offline until the files are
    /// repaired and opened again.
    pub(crate) fn offline(
        shard: Rc<SegmentShard>,
        dir: PathBuf,
        replica: ReplicaId,
        config: LogConfig,
        end: LogPosition,
    ) -> SegmentSet {
        let mut list = SegmentList::new(config, end, Offset(0), true);
        list.fail();
        SegmentSet::assemble(shard, dir, replica, list)
    }

    fn assemble(shard: Rc<SegmentShard>, dir: PathBuf, replica: ReplicaId, list: SegmentList) -> Self {
        let cache = LogCache::new(shard.clone(), replica);
        let files = Rc::new(SegmentFiles::new(shard, dir, replica, list));
        let reader = Rc::new(SegmentReader::new(LocalSource::new(files.clone()), cache));
        SegmentSet { reader, markers: Markers::new(files.clone()), files }
    }

    /// Replaces the log's configuration. The new one applies from the next append on.
    pub fn set_config(&self, config: LogConfig) {
        self.files.list_mut().set_config(config);
    }

    /// Returns the position up to which all entries are flushed. It is at most [`SegmentSet::end`].
    pub fn flushed(&self) -> LogPosition {
        self.files.list().flushed()
    }

    /// Returns the total size of all segments in bytes, without space that is reserved for appends.
    pub fn size_bytes(&self) -> u64 {
        self.files.list().size_bytes()
    }

    /// Returns the directory of the log.
    pub fn dir(&self) -> &Path {
        self.files.dir().path()
    }

    /// Returns the position after the last entry that was written to a segment.
    pub fn end(&self) -> LogPosition {
        self.files.end()
    }

    /// Returns the lowest offset that the files can contain, or the end offset if there are no
    /// files.
    pub fn start_offset(&self) -> Offset {
        self.files.start_offset()
    }

    /// Returns the number of segments, including the growing one.
    pub fn segments_count(&self) -> usize {
        self.files.list().segments_count()
    }

    /// Returns an upper bound for the number of bytes from the record at `offset` to the end. For
    /// an offset in a closed segment, this is the size of all segments. In the growing segment, the
    /// result is too large by at most the distance between two rows of the index.
    pub(crate) fn bytes_from(&self, offset: Offset) -> u64 {
        self.files.list().bytes_from(offset)
    }

    /// Returns a number that changes whenever files are removed or replaced.
    pub(crate) fn revision(&self) -> u64 {
        self.files.revision()
    }

    /// Returns whether a write or flush failed. If so, the log is offline until it is opened again.
    pub fn failed(&self) -> bool {
        self.files.failed()
    }
}

impl SegmentSet {
    pub(crate) fn files(&self) -> &Rc<SegmentFiles> {
        &self.files
    }

    pub(crate) fn markers(&self) -> &Markers {
        &self.markers
    }

    /// Returns the reader of batches and entries.
    pub fn reader(&self) -> &Rc<SegmentReader> {
        &self.reader
    }

    /// Returns the writer of the growing segment.
    pub fn writer(&self) -> SegmentWriter<'_> {
        SegmentWriter::new(&self.files, self.reader.cache())
    }

    pub(crate) fn early_frames(&self) -> EarlyFrames<'_> {
        EarlyFrames::new(&self.files, self.writer())
    }

    pub(crate) fn flusher(&self) -> SegmentFlusher<'_> {
        SegmentFlusher::new(&self.files)
    }

    pub(crate) fn time_search(&self) -> TimeSearch<'_> {
        TimeSearch::new(self.reader.source())
    }

    pub(crate) fn retention(&self) -> SegmentRetention<'_> {
        SegmentRetention::new(&self.files, self.reader.cache())
    }

    pub(crate) fn compactor(&self) -> SegmentCompactor<'_> {
        SegmentCompactor::new(&self.files, self.reader.source(), &self.markers, self.checker(), self.installer())
    }

    pub(crate) fn checker(&self) -> SegmentChecker<'_> {
        SegmentChecker::new(&self.files, self.reader.source())
    }

    pub(crate) fn damage_remover(&self) -> DamageRemover<'_> {
        DamageRemover::new(&self.files, self.reader.source(), self.checker(), self.installer())
    }

    pub(crate) fn eraser(&self) -> PrefixEraser<'_> {
        PrefixEraser::new(&self.files, self.reader.source(), self.installer())
    }

    pub(crate) fn pieces(&self) -> PieceReader<'_> {
        PieceReader::new(&self.files, self.reader.source(), &self.markers)
    }

    pub(crate) fn extender(&self) -> SegmentExtender<'_> {
        SegmentExtender::new(&self.files, self.pieces(), self.writer(), self.flusher(), self.staging())
    }

    pub(crate) fn replacer(&self) -> SegmentReplacer<'_> {
        SegmentReplacer::new(&self.files, self.reader.cache(), &self.markers, self.staging())
    }

    fn opener(&self) -> SegmentOpener<'_> {
        SegmentOpener::new(&self.files, &self.markers, self.staging(), self.retention())
    }

    fn installer(&self) -> RewriteInstaller<'_> {
        RewriteInstaller::new(&self.files, self.reader.cache())
    }

    fn staging(&self) -> CopyStaging<'_> {
        CopyStaging::new(&self.files, &self.markers)
    }
}
