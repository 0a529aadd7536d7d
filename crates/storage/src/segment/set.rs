//! The segments of one log: opening, flushing and closing their files.
//!
//! Invariants:
//! - The list of files and all positions change only through the methods of [`SegmentList`], which
//!   keep its invariants.
//! - Only the task that holds the writer lock changes files. Readers take no lock. They try again
//!   if segments were removed or compacted while they waited for the disk. The only file that a
//!   reader writes is a lost index file.
//! - After a failed write or flush nothing is written until the log is opened again.

use std::cell::{Cell, RefCell};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use ailurus_base::sync::{Semaphore, Units};
use ailurus_model::{Offset, ReplicaId};
use ailurus_rt::{File, Gate, IoClass, fs};

use super::compaction::plan;
use super::format::checkpoint::SegmentCheckpoint;
use super::format::frame::Seal;
use super::format::header::{FILE_HEADER_LEN, FileHeader};
use super::format::index::{INDEX_ROWS_MAX, SparseIndex};
use super::format::name::SegmentName;
use super::format::summary::{self, Summary};
use super::list::{PendingFlush, Segment, SegmentList, Unflushed};
use super::read::readers::Readers;
use super::read::walker::{FrameOrDamage, OffsetSpan, Walk, Walker, read_head};
use super::shard::SegmentShard;
use super::{Position, SegmentError};
use crate::config::LogConfig;
use crate::disk_error::is_out_of_handles;

/// The segments of one log. Lives on the shard that owns the log.
pub struct SegmentSet {
    pub(super) shard: Rc<SegmentShard>,
    pub(super) dir: PathBuf,
    pub(super) replica: ReplicaId,
    pub(super) state: RefCell<SegmentList>,
    pub(super) readers: Readers,
    /// Held by the task that changes files.
    pub(super) writer: Rc<Semaphore>,
    /// Counts the background tasks that work on this set.
    pub(super) gate: Gate,
    /// Names of the temporary files of copies that were dropped.
    pub(super) abandoned: RefCell<Vec<String>>,
    /// Whether the directory had a file that is not one of the segments' when it was opened.
    pub(crate) found_other_files: Cell<bool>,
    pub(super) me: Weak<SegmentSet>,
}

/// The result of reading the index file of a closed segment.
enum IndexFile {
    /// The index file is valid and belongs to this segment file.
    Sound(Summary, SparseIndex),
    /// The index file is missing, damaged, or belongs to another segment file. It may be written
    /// again.
    Lost,
    /// The operating system cannot read the index file. The file may still be valid.
    Unreadable,
}

impl SegmentSet {
    pub(crate) fn assemble(shard: Rc<SegmentShard>, dir: PathBuf, replica: ReplicaId, state: SegmentList) -> Rc<Self> {
        Rc::new_cyclic(|me| SegmentSet {
            shard,
            dir,
            replica,
            state: RefCell::new(state),
            readers: Readers::default(),
            writer: Semaphore::new(1),
            gate: Gate::new(),
            abandoned: RefCell::default(),
            found_other_files: Cell::new(false),
            me: me.clone(),
        })
    }

    /// Replaces the log's configuration. The new one applies from the next append on.
    pub fn set_config(&self, config: LogConfig) {
        self.state.borrow_mut().set_config(config);
    }

    /// Returns the position after the last entry that was written to a segment.
    pub fn end(&self) -> Position {
        self.state.borrow().end()
    }

    /// Returns the position up to which all entries are flushed. It is at most [`SegmentSet::end`].
    pub fn flushed(&self) -> Position {
        self.state.borrow().flushed()
    }

    /// Returns the lowest offset that the files can contain, or the end offset if there are no
    /// files.
    pub fn start_offset(&self) -> Offset {
        self.state.borrow().start_offset()
    }

    /// Returns the total size of all segments in bytes, without space that is reserved for appends.
    pub fn size_bytes(&self) -> u64 {
        self.state.borrow().size_bytes()
    }

    /// Returns the size in bytes at which the growing segment is currently closed.
    pub fn roll_bytes(&self) -> u64 {
        let state = self.state.borrow();
        plan::roll_bytes(state.config(), state.closed_bytes())
    }

    /// Returns the number of segments, including the growing one.
    pub fn segments_count(&self) -> usize {
        let state = self.state.borrow();
        state.closed().len() + usize::from(state.growing().is_some())
    }

    /// Returns an upper bound for the number of bytes from the record at `offset` to the end. For
    /// an offset in a closed segment, this is the size of all segments. In the growing segment, the
    /// result is too large by at most the distance between two rows of the index.
    pub(crate) fn bytes_from(&self, offset: Offset) -> u64 {
        let state = self.state.borrow();
        match state.growing().filter(|growing| growing.name().base <= offset) {
            Some(growing) => {
                let from = growing.index().by_offset(offset).map_or(FILE_HEADER_LEN as u64, |row| row.position);
                growing.summary().bytes - from
            }
            None => state.size_bytes(),
        }
    }

    /// Returns the share of the closed segments, in thousandths and rounded up, that was not
    /// compacted against older records. Segments whose state is not known yet count as not
    /// compacted. Returns 0 for a log without compaction.
    pub(crate) fn dirty_permille(&self) -> u64 {
        let state = self.state.borrow();
        let is_clean = |known: Summary| state.cleaned_below(&known) >= known.end.offset;
        let dirty = state.closed().iter().filter(|segment| !segment.summary().is_some_and(is_clean));
        let dirty: u64 = dirty.map(|segment| segment.bytes).sum();
        if state.config().compact { (dirty * 1000).div_ceil(state.closed_bytes().max(1)) } else { 0 }
    }

    /// Returns whether a write or flush failed. If so, the log is offline until it is opened again.
    pub fn failed(&self) -> bool {
        self.state.borrow().failed()
    }

    /// Returns the directory of the log.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the checkpoint if everything that it lists is flushed: data, file sizes and names.
    /// Returns `None` if a flush is needed first, or if the log is offline.
    pub fn checkpoint(&self) -> Option<SegmentCheckpoint> {
        let state = self.state.borrow();
        (state.is_flushed() && !state.failed()).then(|| state.checkpoint())
    }

    /// Returns the number of files that [`SegmentSet::flush`] would flush now.
    pub(crate) fn unflushed_files(&self) -> usize {
        self.state.borrow().unflushed_files()
    }

    /// Returns the open files among those that [`SegmentSet::flush`] would flush now.
    pub(crate) fn open_unflushed(&self) -> Vec<File> {
        self.state.borrow().unflushed().files.iter().filter_map(|(id, _)| self.shard.open_file(*id)).collect()
    }

    /// Flushes all entries up to the end, and returns the checkpoint to write to the journal.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline. [`SegmentError::Offline`] if the log is offline
    /// already.
    pub async fn flush(&self) -> Result<SegmentCheckpoint, SegmentError> {
        loop {
            self.check_online()?;
            let pending = self.begin_flush();
            let flushed = self.flush_files().await;
            self.fail_on_error(flushed)?;
            if let Some(checkpoint) = self.end_flush(pending) {
                return Ok(checkpoint);
            }
        }
    }

    /// Records the current end, before one flush of the whole file system serves many logs. The
    /// caller then calls [`SegmentSet::end_flush`].
    pub fn begin_flush(&self) -> PendingFlush {
        self.state.borrow().begin_flush()
    }

    /// Completes a flush that returned without an error. Returns `None` if segments were removed or
    /// compacted in the meantime, because the flush proves nothing then.
    pub fn end_flush(&self, pending: PendingFlush) -> Option<SegmentCheckpoint> {
        self.state.borrow_mut().end_flush(pending)
    }

    /// Reports that `checkpoint` is durable in the journal. From now on, the segments that it lists
    /// as closed may be compacted. If they were compacted earlier, a restart could look for a
    /// position in a file that has been replaced.
    pub fn checkpoint_durable(&self, checkpoint: &SegmentCheckpoint) {
        // Segments that failed while a copy was installed are behind their checkpoint.
        if !self.failed() {
            self.state.borrow_mut().on_checkpoint_durable(checkpoint);
        }
    }

    async fn flush_files(&self) -> Result<(), SegmentError> {
        let Unflushed { files, names, dir } = self.state.borrow().unflushed();
        for (id, path) in files {
            let file = self.shard.file(id, &path).await.map_err(SegmentError::io("open", &path))?;
            file.sync_data(IoClass::Raft).await.map_err(SegmentError::io("flush", &path))?;
        }
        if names {
            fs::sync_dir(&self.dir).await.map_err(SegmentError::io("flush", &self.dir))?;
        }
        // The topic's directory may be as new as the log's directory.
        for parent in self.dir.ancestors().skip(1).take(if dir { 2 } else { 0 }) {
            fs::sync_dir(parent).await.map_err(SegmentError::io("flush", parent))?;
        }
        Ok(())
    }

    /// Acquires the writer lock, which is required to change files.
    pub(crate) async fn lock(&self) -> Result<Units, SegmentError> {
        let units = self.writer.acquire(1).await;
        self.check_online()?;
        Ok(units)
    }

    pub(crate) fn check_online(&self) -> Result<(), SegmentError> {
        match self.state.borrow().failed() {
            true => Err(SegmentError::Offline { path: self.dir.clone() }),
            false => Ok(()),
        }
    }

    /// Returns `result`. An error takes the log offline, unless it is a lack of disk space or file
    /// handles.
    pub(crate) fn fail_on_error<T>(&self, result: Result<T, SegmentError>) -> Result<T, SegmentError> {
        if let Err(error) = &result
            && !error.is_passing()
        {
            self.state.borrow_mut().fail();
        }
        result
    }

    pub(crate) fn path_of(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    pub(crate) async fn sync_dir(&self) -> Result<(), SegmentError> {
        fs::sync_dir(&self.dir).await.map_err(SegmentError::io("flush", &self.dir))
    }

    /// Renames a file of the log, and replaces any file with the new name.
    pub(crate) async fn rename(&self, from: &str, to: &str) -> Result<(), SegmentError> {
        let from = self.path_of(from);
        fs::rename(&from, &self.path_of(to)).await.map_err(SegmentError::io("rename", &from))
    }

    /// Removes a file. A missing file is not an error.
    pub(crate) async fn remove_file(&self, name: &str) -> Result<(), SegmentError> {
        remove_file(&self.path_of(name)).await
    }

    /// Removes the segment file and the index file of a segment. Readers that have the file open
    /// can continue.
    pub(crate) async fn remove_segment(&self, id: u64, name: SegmentName) -> Result<(), SegmentError> {
        self.shard.forget(id);
        self.state.borrow_mut().forget_unflushed(id);
        self.remove_file(&name.log()).await?;
        self.remove_file(&name.index()).await
    }

    /// Returns the summary and the index of a closed segment: from memory, from its index file, or
    /// by reading the segment.
    pub(crate) async fn load(&self, segment: &Rc<Segment>) -> Result<(Summary, Rc<SparseIndex>), SegmentError> {
        let known = self.shard.indexes.borrow_mut().get(segment.id);
        if let (Some(summary), Some(index)) = (segment.summary(), known) {
            return Ok((summary, index));
        }
        let (path, pinned) = segment.file();
        let file = match pinned {
            Some(file) => file,
            None => self.shard.file(segment.id, &path).await.map_err(SegmentError::io("open", &path))?,
        };
        let head = read_head(&file, &path, FILE_HEADER_LEN, IoClass::Fetch).await?;
        let header = FileHeader::parse(&head, self.replica).and_then(|header| match header.base.offset {
            base if base == segment.name.base => Ok(header),
            base => Err(format!("begins at offset {base}, which is not the offset in its name")),
        });
        let index_file = self.read_index_file(segment, header.as_ref().ok().map(|header| header.seal)).await?;
        let lost = matches!(index_file, IndexFile::Lost);
        let (summary, index, sound) = match (index_file, header) {
            (IndexFile::Sound(summary, index), header) => {
                // If the header is damaged, assume gaps: it is not known whether the file was
                // compacted.
                let gaps = header.map_or(true, |header| header.end.is_some());
                (Summary { gaps, ..summary }, index, true)
            }
            (IndexFile::Lost | IndexFile::Unreadable, Ok(header)) => {
                self.rebuild(&file, &path, header, segment.bytes).await?
            }
            (IndexFile::Lost | IndexFile::Unreadable, Err(what)) => return Err(SegmentError::corrupt(&path, 0, what)),
        };
        let index = Rc::new(index);
        segment.on_loaded(summary);
        self.shard.indexes.borrow_mut().put(segment.id, index.clone(), index.memory() as u64);
        if lost && sound {
            self.restore_index_file(segment, &summary, &index).await;
        }
        Ok((summary, index))
    }

    /// Reads the index file of a closed segment. It is valid if it has the seal of the segment
    /// file. If the header of the segment file is damaged, only the index file has the seal, and is
    /// trusted. If there is no free file handle, the shard closes one of its open files.
    async fn read_index_file(&self, segment: &Segment, seal: Option<Seal>) -> Result<IndexFile, SegmentError> {
        let path = self.path_of(&segment.name.index());
        let mut read = fs::read(&path).await;
        if read.as_ref().is_err_and(is_out_of_handles) {
            self.shard.close_oldest();
            read = fs::read(&path).await;
        }
        match read {
            Ok(bytes) => {
                let is_of_file = |summary: &Summary| {
                    summary.bytes == segment.bytes
                        && summary.base.offset == segment.name.base
                        && summary.seal.replica == self.replica
                        && seal.is_none_or(|seal| summary.seal == seal)
                };
                let found = summary::decode_index_file(&bytes).filter(|(summary, _)| is_of_file(summary));
                Ok(found.map_or(IndexFile::Lost, |(summary, index)| IndexFile::Sound(summary, index)))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(IndexFile::Lost),
            Err(error) if is_out_of_handles(&error) => Err(SegmentError::NoHandles { path }),
            Err(_) => Ok(IndexFile::Unreadable),
        }
    }

    /// Returns the summary of a closed segment.
    pub(crate) async fn summary(&self, segment: &Rc<Segment>) -> Result<Summary, SegmentError> {
        match segment.summary() {
            Some(summary) => Ok(summary),
            None => Ok(self.load(segment).await?.0),
        }
    }

    /// Returns the summary of a closed segment; `None` if its header and its index file are lost.
    pub(crate) async fn readable_summary(&self, segment: &Rc<Segment>) -> Result<Option<Summary>, SegmentError> {
        match self.summary(segment).await {
            Err(SegmentError::Corrupt { .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Rebuilds the summary and index of a closed segment from its frames, because the index file
    /// is lost. Also returns whether all frames are undamaged. Damaged frames are left out of the
    /// summary.
    async fn rebuild(
        &self,
        file: &File,
        path: &Path,
        header: FileHeader,
        bytes: u64,
    ) -> Result<(Summary, SparseIndex, bool), SegmentError> {
        let mut summary = Summary::of_empty(&header);
        let (mut index, mut sound) = (self.new_index(), true);
        let mut walker = Walker::new(Walk {
            file: file.clone(),
            path: path.to_owned(),
            seal: header.seal,
            position: summary.bytes,
            limit: bytes,
            from: Some(header.base),
            span: OffsetSpan::from(header.base.offset),
            gaps: header.end.is_some(),
            class: IoClass::Fetch,
            pieces: self.shard.limits.read_bytes,
        });
        while let Some(met) = walker.meet(|_| true).await? {
            match met {
                FrameOrDamage::Frame(walked) => {
                    index.note(&walked.header, walked.position, summary.max_timestamp);
                    summary.push(&walked.header);
                }
                // The damage is not recorded here: a reader of this range finds it again and
                // records it.
                FrameOrDamage::Damage(_) => sound = false,
            }
            summary.bytes = walker.position();
            ailurus_rt::yield_if_needed().await;
        }
        summary.end = header.end.unwrap_or(summary.end);
        Ok((summary, index, sound))
    }

    /// Writes the lost index file of a segment again, unless the segment or the log is being
    /// removed.
    async fn restore_index_file(&self, segment: &Rc<Segment>, summary: &Summary, index: &SparseIndex) {
        let Ok(_inside) = self.gate.enter() else { return };
        let is_there = || self.state.borrow().closed().iter().any(|closed| Rc::ptr_eq(closed, segment));
        if !is_there() || self.failed() {
            return;
        }
        self.write_index_file(segment.name, summary, index).await;
        // The segment was removed or compacted during the write. The new index file belongs to no
        // segment, or will be written again.
        if !is_there() {
            let _ = self.remove_file(&segment.name.index()).await;
        }
    }

    /// Writes the index file of a segment. The file only makes reads faster, so it is not flushed,
    /// and a failure is only logged.
    pub(crate) async fn write_index_file(&self, name: SegmentName, summary: &Summary, index: &SparseIndex) {
        let path = self.path_of(&name.index());
        if let Err(error) = fs::write(&path, &summary::encode_index_file(summary, index)).await {
            ailurus_rt::rare!("storage: an index file cannot be written");
            tracing::warn!(path = %path.display(), %error, "an index file could not be written; it is created again when it is needed");
        }
    }

    pub(crate) fn new_index(&self) -> SparseIndex {
        SparseIndex::new(self.state.borrow().config().index_interval_bytes, INDEX_ROWS_MAX)
    }
}

/// Removes a file. A missing file is not an error.
pub(crate) async fn remove_file(path: &Path) -> Result<(), SegmentError> {
    absent_is_fine(fs::remove_file(path).await).map_err(SegmentError::io("remove", path))
}

/// Treats a missing file or directory as success, for operations that remove it.
pub(crate) fn absent_is_fine(done: std::io::Result<()>) -> std::io::Result<()> {
    match done {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
