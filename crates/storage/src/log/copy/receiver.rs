//! Copies segments between replicas, bypassing the journal.
//!
//! The source reads its segments in pieces. The receiver writes them to a [`SegmentCopy`], which
//! then extends its log or replaces one of its segments. Replicas have the same entry boundaries,
//! but not the same segment boundaries.
//!
//! An extension or a restart is one journal commit: a truncation of the whole tail, and a
//! checkpoint of the new log. The log changes in memory only after this commit is durable. The
//! maintenance lock is held until then, so no checkpoint of the old log can follow the commit.

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt as rt;

use super::source::CopiedState;
use crate::entry::JournalTicket;
use crate::error::StorageError;
use crate::journal::format::EntryKind;
use crate::log::epochs::EpochTable;
use crate::log::replica_log::Log;
use crate::log::state::LogStatus;
use crate::position::{LogPosition, LogStart};
use crate::recovery::checkpoint::Checkpoint;
use crate::segment::{CopyFile, Replaced, SegmentCheckpoint, SegmentError, SegmentPiece};

/// A segment that is being copied from another replica. It is a temporary file and not yet a part
/// of the log. If the copy is dropped, the next round of retention or the next copy removes the
/// file.
pub struct SegmentCopy {
    file: CopyFile,
    base: LogPosition,
    replaced: Option<Replaced>,
    /// The log's `CopySource::tombstones_removed_below` when the copy began.
    expired_before: Offset,
    /// The lowest [`SegmentPiece::compacted_below`] of all pieces with entries.
    compacted_below: Offset,
}

impl SegmentCopy {
    /// Returns the position at which the next piece begins.
    pub fn end(&self) -> LogPosition {
        self.file.end()
    }

    /// Returns the end of the segment that this copy replaces; `None` for an extension.
    pub fn until(&self) -> Option<LogPosition> {
        self.replaced.as_ref().map(|replaced| replaced.until)
    }

    /// Appends a piece that begins at [`SegmentCopy::end`]. The caller has checked the CRCs of its
    /// batches.
    ///
    /// # Errors
    /// [`SegmentError::InvalidCopy`] if the entries are out of order or outside the range; the copy
    /// is then unchanged. After any other error, and after a cancellation, it can only be dropped.
    pub fn append<'a>(&'a mut self, piece: &'a SegmentPiece) -> rt::BorrowingFuture<'a, Result<(), StorageError>> {
        Box::pin(async move {
            if let Some(until) = self.until().filter(|until| !piece.end.leads_to(*until)) {
                return Err(self.file.invalid(format!("a piece ends at {}, the segment at {until}", piece.end)).into());
            }
            self.file.append(piece).await?;
            if !piece.frames.is_empty() {
                self.compacted_below = self.compacted_below.min(piece.compacted_below);
            }
            Ok(())
        })
    }

    /// Flushes the file. No piece can be appended afterwards.
    ///
    /// # Errors
    /// An error of the disk. The copy can then only be dropped.
    pub fn finish(&mut self) -> rt::BorrowingFuture<'_, Result<(), StorageError>> {
        Box::pin(async move { Ok(self.file.finish().await?) })
    }
}

/// The side of a copy that receives the entries: replaces a segment, extends the log, or restarts
/// it.
#[derive(Clone, Copy)]
pub struct CopyReceiver<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations that install copies from another replica.
    pub fn copy_receiver(self: &Rc<Self>) -> CopyReceiver<'_> {
        CopyReceiver { log: self }
    }
}

impl<'a> CopyReceiver<'a> {
    /// Begins a copy for [`CopyReceiver::replace_segment`], for the segment that holds the offset
    /// `at`, or for the first segment if `at` is before it. The segment may be damaged. Committed
    /// entries are drained and the growing segment is closed if this is necessary. Returns `None`
    /// if no segment holds the offset. The call may be cancelled.
    ///
    /// # Errors
    /// [`StorageError::Offline`], or an error of the disk.
    pub fn begin_replacement(self, at: Offset) -> rt::BorrowingFuture<'a, Result<Option<SegmentCopy>, StorageError>> {
        Box::pin(async move {
            self.run_to_completion(async move |log| {
                let offset = || at.max(log.segments().start_offset());
                if offset() >= log.segments_end().offset {
                    log.drainer().drain_through(offset()).await?;
                    log.check_open()?;
                }
                while offset() < log.segments_end().offset {
                    let wanted = offset();
                    log.early_writer().close_segment(wanted).await?;
                    let begun = log
                        .segments()
                        .replacer()
                        .begin_replacement(wanted, &|offset| log.copy_receiver().boundary_from(offset))
                        .await?;
                    match begun {
                        Some((file, replaced)) => {
                            log.checkpointer().checkpoint_below(replaced.until.offset).await?;
                            return Ok(Some(log.copy_receiver().copy_of(file, Some(replaced))));
                        }
                        // Retention has removed the segment, or is about to.
                        None => log.retention().drop_before_start().await?,
                    }
                    if offset() == wanted {
                        break;
                    }
                }
                Ok(None)
            })
            .await
        })
    }

    /// Replaces a segment by its copy, atomically and durably, while the log is in use. The copy
    /// and all later segments count as dirty afterwards. If the call is cancelled, the replacement
    /// continues in the background.
    ///
    /// Returns false and changes nothing if the old segment was removed or compacted since the copy
    /// began, or if tombstones have expired here since then whose values the copy may contain. The
    /// caller is responsible for tombstones that had expired before.
    ///
    /// # Errors
    /// [`SegmentError::InvalidCopy`] if the copy is not complete. After other errors the log is
    /// unchanged or offline.
    ///
    /// # Panics
    /// If the copy is not from [`CopyReceiver::begin_replacement`] of this log.
    pub fn replace_segment(self, copy: SegmentCopy) -> rt::BorrowingFuture<'a, Result<bool, StorageError>> {
        Box::pin(async move {
            let SegmentCopy { mut file, base, replaced, expired_before, compacted_below } = copy;
            let old = replaced
                .filter(|_| file.belongs_to(self.log.segments().files()))
                .expect("the copy replaces a segment of this log");
            if file.end() != old.until {
                return Err(file.invalid(format!("it ends at {}, the segment at {}", file.end(), old.until)).into());
            }
            let expiry_max = expired_before.max(compacted_below).max(base.offset);
            self.run_to_completion(async move |log| {
                file.finish().await?;
                let is_replaced = log.segments().replacer().replace(&old, &file, expiry_max).await?;
                // The copy may have deleted records, and may lack records that the journal has.
                log.erasure().erase_before_start_soon();
                Ok(is_replaced)
            })
            .await
        })
    }

    /// Returns the position of the segment boundary at `offset` according to the epoch table, or
    /// [`Log::first_boundary`] if that is later.
    fn boundary_from(self, offset: Offset) -> LogPosition {
        let first = self.log.first_boundary();
        if offset <= first.offset { first } else { self.log.start_at(offset) }
    }

    /// Drains all committed entries, and begins a copy for [`CopyReceiver::extend`] at their end.
    /// The call may be cancelled.
    ///
    /// # Errors
    /// [`StorageError::Offline`], or an error of the disk.
    pub fn begin_extension(self) -> rt::BorrowingFuture<'a, Result<SegmentCopy, StorageError>> {
        Box::pin(async move {
            self.run_to_completion(async |log| {
                // A directory without a log in the journal would be taken for that of another
                // shard.
                let first_checkpoint = JournalTicket(1);
                if !log.is_durable(first_checkpoint) {
                    log.flush_soon();
                    log.until_durable(first_checkpoint).await?;
                }
                log.drainer().drain_committed().await?;
                let _maintenance = log.maintenance().lock().await;
                log.check_open()?;
                if log.segments().end() != log.drained() {
                    log.checkpointer().checkpoint().await?;
                }
                Ok(log.copy_receiver().copy_of(log.segments().extender().begin_extension().await?, None))
            })
            .await
        })
    }

    /// Drops the whole tail and adds the copy to the segments, atomically and durably. The log then
    /// ends at the end of the copy, and all of its entries are committed. This counts as one
    /// truncation. Returns false and changes nothing if entries were drained since the copy began,
    /// or if the last entry of the copy is committed here already.
    ///
    /// The caller must not append, truncate or commit during the call, and must not cancel it.
    ///
    /// # Errors
    /// After an error the log is unchanged or offline.
    ///
    /// # Panics
    /// If the copy is not from [`CopyReceiver::begin_extension`] of this log.
    pub fn extend(
        self,
        mut copy: SegmentCopy,
        state: CopiedState,
    ) -> rt::BorrowingFuture<'a, Result<bool, StorageError>> {
        Box::pin(async move {
            assert!(
                copy.replaced.is_none() && copy.file.belongs_to(self.log.segments().files()),
                "the copy extends this log"
            );
            self.log.check_open()?;
            copy.finish().await?;
            let _maintenance = self.log.maintenance().lock().await;
            let _pause = self.log.early_writer().withdraw().await;
            self.log.check_open()?;
            let continues = self.log.drained() == copy.base && self.log.segments().end() == copy.base;
            if !continues || copy.end().index <= self.log.last_committed().next() {
                return Ok(false);
            }
            let staged = self.log.segments().extender().stage_extension(&copy.file).await;
            let segments = staged.map_err(|error| self.log.failed_with_segments(error))?;
            let epochs = self.log.state().epochs.continued(copy.base, copy.file.epochs());
            let checkpoint = self.commit_copied(self.log.log_start(), &segments, epochs, state).await?;
            let completed = self.log.segments().extender().complete_extension(&copy.file).await;
            // Even a log that has failed must repeat the new checkpoint from now on.
            self.adopt_copied(checkpoint, &segments)?;
            completed.inspect_err(|error| self.log.fail(error))?;
            self.log.segments().flusher().checkpoint_durable(&segments);
            if self.log.is_loaded_whole() {
                self.log.compact_soon();
            }
            Ok(true)
        })
    }

    /// Drops the tail and all segments, atomically and durably. The log is then empty and starts at
    /// `start`. This counts as one truncation. The rules of [`CopyReceiver::extend`] for the caller
    /// apply.
    ///
    /// # Errors
    /// [`SegmentError::InvalidCopy`] if `start` is not after the committed entries. After an error
    /// the log is unchanged or offline.
    pub fn restart_at(
        self,
        start: LogPosition,
        state: CopiedState,
    ) -> rt::BorrowingFuture<'a, Result<(), StorageError>> {
        Box::pin(async move {
            let _maintenance = self.log.maintenance().lock().await;
            let _pause = self.log.early_writer().withdraw().await;
            self.log.check_open()?;
            let committed = self.log.start_at(self.log.offset_after(self.log.last_committed()));
            if start.index <= committed.index || !committed.leads_to(start) {
                let what = format!("it starts at {start}, but the committed entries end at {committed}");
                return Err(SegmentError::InvalidCopy { path: self.log.segments().dir().to_owned(), what }.into());
            }
            let segments = SegmentCheckpoint::empty(start);
            let checkpoint = self.commit_copied(start, &segments, EpochTable::starting_at(start), state).await?;
            self.adopt_copied(checkpoint, &segments)?;
            self.log.segments().retention().truncate_prefix(start).await.inspect_err(|error| self.log.fail(error))?;
            self.log.segments().flusher().checkpoint_durable(&segments);
            Ok(())
        })
    }

    /// Writes the commit that replaces the log by one without a tail, and waits for its flush.
    async fn commit_copied(
        self,
        start: LogStart,
        segments: &SegmentCheckpoint,
        epochs: EpochTable,
        copied: CopiedState,
    ) -> Result<Checkpoint, StorageError> {
        let (old, end, before) = (self.log.drained(), segments.end, self.log.frontiers());
        let checkpoint = Checkpoint {
            start,
            hard_state: self.log.hard_state(),
            drained: end,
            epochs,
            state: copied.producers.map(|bytes| (end.index.plus(-1), bytes)),
            controls: copied.controls.into_iter().collect(),
            ..Checkpoint::genesis(self.log.id().topic, self.log.borrow_config().internal, segments.encode().into())
        };
        let (encoded, mut ticket) = (checkpoint.encode(), JournalTicket::NEVER);
        self.log.shared().journal.in_one_commit(|| {
            self.log.journal().add(EntryKind::TruncateSuffix, old.term, old.index, &[]);
            ticket = self.log.journal().add(EntryKind::Checkpoint, end.term, end.index, &[&encoded]);
        });
        // This keeps `save_state_before` from adding a checkpoint of the old log after the new one.
        self.log.state_mut().saved_state_end = end.index;
        let durable = self.log.until_durable(ticket).await;
        let mut state = self.log.state_mut();
        let is_unchanged =
            (state.frontiers.appended, state.frontiers.truncations) == (before.appended, before.truncations);
        assert!(is_unchanged, "the tail has changed while it was being dropped");
        state.journal.set_checkpoint_bytes(encoded.len() as u64);
        if durable.is_err() && state.status == LogStatus::Open {
            // The storage was shut down, and it is not known which of the two logs is on the disk.
            state.status = LogStatus::Failed;
            self.log.charge(&state);
        }
        durable.map(|()| checkpoint)
    }

    /// Changes the log in memory to the one that a durable checkpoint describes.
    fn adopt_copied(self, mut checkpoint: Checkpoint, segments: &SegmentCheckpoint) -> Result<(), StorageError> {
        if self.log.is_gone() {
            return Err(StorageError::Offline);
        }
        let producers = checkpoint.state.as_ref().map(|(_, bytes)| bytes.clone());
        // The log itself keeps the producer state only while there is no state source.
        checkpoint.state.take_if(|_| self.log.hooks().has_state_source());
        {
            let mut state = self.log.state_mut();
            state.on_copied(checkpoint, segments.clone());
            self.log.charge(&state);
        }
        self.log.erasure().erase_before_start_soon();
        self.log.hooks().replace_state(producers);
        self.log.progress().notify_all();
        Ok(())
    }

    fn copy_of(self, file: CopyFile, replaced: Option<Replaced>) -> SegmentCopy {
        let expired_before = self.log.copy_source().tombstones_removed_below();
        SegmentCopy { base: file.end(), file, replaced, expired_before, compacted_below: Offset(i64::MAX) }
    }

    /// Runs `work` in a task that continues if the caller is cancelled, because a change of the
    /// files must not stop halfway. Takes the log offline if its segments have failed.
    async fn run_to_completion<T: 'static>(
        self,
        work: impl AsyncFnOnce(Rc<Log>) -> Result<T, StorageError> + 'static,
    ) -> Result<T, StorageError> {
        self.log.check_open()?;
        let log = self.log.clone();
        let task = rt::spawn(rt::TaskClass::Recovery, async move {
            match work(log.clone()).await {
                Err(StorageError::Segment(error)) => Err(log.failed_with_segments(error).into()),
                other => other,
            }
        });
        let mut guard = DetachOnDrop(None);
        guard.0.insert(task).await
    }
}

/// A task that is not cancelled when its handle is dropped.
struct DetachOnDrop<T>(Option<rt::Task<T>>);

impl<T> Drop for DetachOnDrop<T> {
    fn drop(&mut self) {
        if let Some(task) = self.0.take() {
            task.detach();
        }
    }
}
