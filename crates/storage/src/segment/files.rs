//! The segment files of one log on the local disk, and the rules for who may use them.
//!
//! Invariants:
//! - The list of files and all positions change only through the methods of [`SegmentList`], which
//!   keep its invariants.
//! - Only the task that holds the writer lock changes files. Readers take it only to wait for the
//!   end of an extension. They try again if segments were removed or compacted while they waited
//!   for the disk. The only file that a reader writes is a lost index file.
//! - After a failed write or flush nothing is written until the log is opened again.
//! - The flushes of one log's segments do not overlap. The kernel reports a lost write once for
//!   each open file, so one of two flushes would report success for lost bytes. For the same
//!   reason, a flush continues if its caller is cancelled, and its error takes the log offline.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Semaphore, Units, oneshot};
use ailurus_model::{Offset, ReplicaId};
use ailurus_rt::{File, Gate, IoClass, Pass, TaskClass};

use super::dir::{SegmentDir, create_log_dir};
use super::format::index::{INDEX_ROWS_MAX, SparseIndex};
use super::format::name::SegmentName;
use super::list::{Segment, SegmentList};
use super::shard::SegmentShard;
use super::{DamagedRange, LogPosition, SegmentError};

/// Time to wait for a free file handle in a step that must be completed.
pub(crate) const HANDLE_RETRY: Duration = Duration::from_millis(200);

/// The segment files of one log: their list, their directory, and the lock for changing them.
pub(crate) struct SegmentFiles {
    shard: Rc<SegmentShard>,
    dir: SegmentDir,
    replica: ReplicaId,
    list: Rc<RefCell<SegmentList>>,
    /// Held by the task that changes files.
    writer: Rc<Semaphore>,
    /// Held by the task that flushes a segment.
    flusher: Rc<Semaphore>,
    /// Counts the background tasks that work on these files.
    gate: Gate,
    /// Whether the growing segment may get a [large reservation](super::write::reserve).
    pub(super) is_busy: Cell<bool>,
}

impl SegmentFiles {
    pub(super) fn new(shard: Rc<SegmentShard>, dir: PathBuf, replica: ReplicaId, list: SegmentList) -> Self {
        let (dir, list) = (SegmentDir::new(dir), Rc::new(RefCell::new(list)));
        SegmentFiles {
            shard,
            dir,
            replica,
            list,
            writer: Semaphore::new(1),
            flusher: Semaphore::new(1),
            gate: Gate::new(),
            is_busy: Cell::new(false),
        }
    }

    pub(super) fn shard(&self) -> &SegmentShard {
        &self.shard
    }

    pub(crate) fn dir(&self) -> &SegmentDir {
        &self.dir
    }

    pub(super) fn replica(&self) -> ReplicaId {
        self.replica
    }

    /// Borrows the list of segments. The borrow must end before the next await.
    pub(super) fn list(&self) -> Ref<'_, SegmentList> {
        self.list.borrow()
    }

    /// Borrows the list of segments for a change. The borrow must end before the next await.
    pub(super) fn list_mut(&self) -> RefMut<'_, SegmentList> {
        self.list.borrow_mut()
    }

    /// Returns the position after the last entry that was written to a segment.
    pub(super) fn end(&self) -> LogPosition {
        self.list.borrow().end()
    }

    /// Returns the lowest offset that the files can contain, or the end offset if there are no
    /// files.
    pub(super) fn start_offset(&self) -> Offset {
        self.list.borrow().start_offset()
    }

    /// Returns a number that changes whenever files are removed or replaced.
    pub(super) fn revision(&self) -> u64 {
        self.list.borrow().revision()
    }

    /// Returns whether a write or flush failed. If so, the log is offline until it is opened again.
    pub(super) fn failed(&self) -> bool {
        self.list.borrow().failed()
    }

    /// Returns the closed segment that contains `offset`, and the offset at which the next segment
    /// begins.
    pub(super) fn closed_at(&self, offset: Offset) -> Option<(Rc<Segment>, Offset)> {
        let list = self.list.borrow();
        let place = list.closed().partition_point(|segment| segment.name.base <= offset).checked_sub(1)?;
        let end = list.end_of(place);
        (offset < end).then(|| (list.closed()[place].clone(), end))
    }

    /// Returns whether the last durable checkpoint lists the segment that contains `offset` as
    /// closed.
    pub(crate) fn is_checkpointed(&self, offset: Offset) -> bool {
        self.closed_at(offset).is_none_or(|(_, end)| end <= self.list.borrow().checkpointed())
    }

    /// Returns an empty index with the log's distance between rows.
    pub(super) fn new_index(&self) -> SparseIndex {
        SparseIndex::new(self.list.borrow().config().index_interval_bytes, INDEX_ROWS_MAX)
    }

    /// Acquires the writer lock, which is required to change files.
    pub(crate) async fn lock(&self) -> Result<Units, SegmentError> {
        let units = self.writer.acquire(1).await;
        self.check_online()?;
        Ok(units)
    }

    /// Acquires the writer lock if it is free and the log is online.
    pub(super) fn try_lock(&self) -> Option<Units> {
        self.writer.try_acquire(1).filter(|_| !self.failed())
    }

    /// Returns [`SegmentError::Offline`] if a write or flush failed, or the files were closed.
    pub(crate) fn check_online(&self) -> Result<(), SegmentError> {
        match self.list.borrow().failed() {
            true => Err(SegmentError::Offline { path: self.dir.path().to_owned() }),
            false => Ok(()),
        }
    }

    /// Returns `result`. An error takes the log offline, unless it is a lack of disk space or file
    /// handles.
    pub(super) fn fail_on_error<T>(&self, result: Result<T, SegmentError>) -> Result<T, SegmentError> {
        if let Err(error) = &result
            && !error.is_passing()
        {
            self.list.borrow_mut().fail();
        }
        result
    }

    /// Returns `result`. Any error takes the log offline, because its files are then uncertain.
    pub(super) fn fail_on_any<T>(&self, result: Result<T, SegmentError>) -> Result<T, SegmentError> {
        result.inspect_err(|_| self.list.borrow_mut().fail())
    }

    /// Flushes `file`, which is the segment at `path`. An error takes the log offline.
    pub(super) async fn flush_segment(&self, file: &File, path: &Path, class: IoClass) -> Result<(), SegmentError> {
        let turn = self.flusher.acquire(1).await;
        self.check_online()?;
        let (file, list, (sender, result)) = (file.clone(), self.list.clone(), oneshot::channel());
        let flush = async move {
            _ = sender.send(file.sync_data(class).await.inspect_err(|_| list.borrow_mut().fail()));
            drop(turn);
        };
        ailurus_rt::spawn_now(TaskClass::Raft, flush).detach();
        result.await.expect("a detached task ends only with its shard").map_err(SegmentError::io("flush", path))
    }

    /// Opens the segment `id`, which begins at `base`, for a reader. If the segment is removed or
    /// replaced meanwhile, the handle is not cached, so that the disk space is freed.
    pub(super) async fn open_to_read(&self, id: u64, base: Offset, path: &Path) -> Result<File, SegmentError> {
        let file = self.shard.file(id, path).await.map_err(SegmentError::io("open", path))?;
        if !self.list.borrow().has_segment(id, base) {
            self.shard.forget(id);
        }
        Ok(file)
    }

    /// Records damage that a reader has found in the segment `id`, unless that segment was removed
    /// or replaced during the read.
    pub(super) fn note_damage(&self, id: u64, damage: &DamagedRange) {
        if self.list.borrow().has_id(id) {
            self.shard.damages.note(self.replica, damage);
        }
    }

    /// Repeats an operation until no segments are removed or compacted while it runs, because the
    /// files that it used may be among them.
    pub(super) async fn retry_if_changed<T>(
        &self,
        mut ask: impl AsyncFnMut() -> Result<T, SegmentError>,
    ) -> Result<T, SegmentError> {
        loop {
            let revision = self.revision();
            let answer = ask().await;
            if self.revision() == revision {
                return answer;
            }
        }
    }

    /// Creates the directory of the log unless it exists. The caller holds the writer lock.
    pub(super) async fn make_dir(&self) -> Result<(), SegmentError> {
        if self.list.borrow().dir_exists() {
            return Ok(());
        }
        create_log_dir(self.dir.path()).await.map_err(SegmentError::io("create", self.dir.path()))?;
        self.list.borrow_mut().on_dir_created();
        Ok(())
    }

    /// Flushes the directory while only some of the files are renamed. If there is no free file
    /// handle, the shard closes one of its open files, and this method tries again after a pause.
    /// If the log is being closed, it returns the error: the next opening completes the
    /// replacement.
    pub(super) async fn sync_names(&self) -> Result<(), SegmentError> {
        loop {
            match self.dir.sync().await {
                Err(SegmentError::NoHandles { .. }) if !self.gate.is_closed() => {
                    self.shard.close_oldest();
                    ailurus_rt::sleep(HANDLE_RETRY).await;
                }
                other => return other,
            }
        }
    }

    /// Removes the segment file and the index file of a segment. Readers that have the file open
    /// can continue.
    pub(super) async fn remove_segment(&self, id: u64, name: SegmentName) -> Result<(), SegmentError> {
        self.shard.forget(id);
        self.list.borrow_mut().forget_unflushed(id);
        self.dir.remove_file(&name.log()).await?;
        self.dir.remove_file(&name.index()).await
    }

    /// Returns the semaphore that a task must acquire before it rewrites segments of this log, and
    /// the maximum size of a key map in bytes.
    pub(super) fn compaction_lane(&self) -> (Rc<Semaphore>, u64) {
        self.shard.compaction_lane(self.list.borrow().config().internal)
    }

    /// Registers a background task until the result is dropped. Returns `None` if the log is being
    /// removed, closed or moved.
    pub(super) fn enter(&self) -> Option<Pass> {
        self.gate.enter().ok()
    }

    /// Returns whether background tasks must end, because the log is being removed, closed or
    /// moved.
    pub(super) fn is_closing(&self) -> bool {
        self.gate.is_closed()
    }

    /// Yields to other tasks. Returns an error if the log is being removed or closed, because that
    /// waits for the end of the pass.
    pub(super) async fn pause(&self) -> Result<(), SegmentError> {
        ailurus_rt::yield_if_needed().await;
        match self.gate.is_closed() {
            true => Err(SegmentError::Offline { path: self.dir.path().to_owned() }),
            false => Ok(()),
        }
    }

    /// Waits until all background tasks on these files have ended, and prevents new ones. A running
    /// compaction ends at its next batch.
    pub(crate) async fn end_compaction(&self) {
        self.gate.close().await;
    }

    /// Allows background tasks again after [`SegmentFiles::end_compaction`].
    pub(crate) fn allow_compaction(&self) {
        self.gate.reopen();
    }

    /// Takes the log offline, and removes its files from the caches of the shard.
    pub(crate) fn forget_files(&self) {
        let ids = self.list.borrow_mut().remove_all();
        ids.into_iter().for_each(|id| self.shard.forget(id));
        self.shard.cache.borrow_mut().forget(self.replica, Offset(0), Offset(i64::MAX));
        self.shard.damages.forget(self.replica, Offset(0), Offset(i64::MAX));
    }

    /// Deletes all files durably, after all background tasks on them have ended. A running
    /// compaction ends at its next batch.
    ///
    /// # Errors
    /// The error of the operating system. The caller may call the method again to continue.
    pub(crate) async fn remove(&self) -> Result<(), SegmentError> {
        self.gate.close().await;
        let _units = self.writer.acquire(1).await;
        self.forget_files();
        if self.list.borrow().dir_exists() {
            self.dir.remove().await?;
        }
        Ok(())
    }

    /// Waits for the tasks that work on these files. Afterwards the files do not change any more.
    pub(crate) async fn close(&self) {
        self.gate.close().await;
        let _units = self.writer.acquire(1).await;
        self.list.borrow_mut().fail();
    }
}
