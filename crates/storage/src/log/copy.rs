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

use ailurus_model::{Index, Offset};
use ailurus_rt as rt;
use bytes::Bytes;

use super::epochs::EpochTable;
use super::hold::Hold;
use super::state::LogStatus;
use super::{Log, StateSink};
use crate::entry::Ticket;
use crate::error::{ReadError, StorageError};
use crate::journal::format::EntryKind;
use crate::position::{LogStart, Position};
use crate::recovery::checkpoint::Checkpoint;
use crate::segment::{CopyFile, Damage, DrainRound, Piece, PieceRange, Replaced, SegmentCheckpoint, SegmentError};

/// The state of a log that a receiver cannot derive from the entries that it copies.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CopiedState {
    /// See [`Log::kept_controls`].
    pub controls: Vec<(Index, Bytes)>,
    /// The encoded producer state, if the log has one.
    pub producers: Option<Bytes>,
}

/// A segment that is being copied from another replica. It is a temporary file and not yet a part
/// of the log. If the copy is dropped, the next round of retention or the next copy removes the
/// file.
pub struct SegmentCopy {
    file: CopyFile,
    base: Position,
    replaced: Option<Replaced>,
    /// The log's [`Log::tombstones_removed_below`] when the copy began.
    expired_before: Offset,
    /// The lowest [`Piece::compacted_below`] of all pieces with entries.
    compacted_below: Offset,
}

impl SegmentCopy {
    /// Returns the position at which the next piece begins.
    pub fn end(&self) -> Position {
        self.file.end()
    }

    /// Returns the end of the segment that this copy replaces; `None` for an extension.
    pub fn until(&self) -> Option<Position> {
        self.replaced.as_ref().map(|replaced| replaced.until)
    }

    /// Appends a piece that begins at [`SegmentCopy::end`]. The caller has checked the CRCs of its
    /// batches.
    ///
    /// # Errors
    /// [`SegmentError::InvalidCopy`] if the entries are out of order or outside the range; the copy
    /// is then unchanged. After any other error, and after a cancellation, it can only be dropped.
    pub async fn append(&mut self, piece: &Piece) -> Result<(), StorageError> {
        if let Some(until) = self.until().filter(|until| !piece.end.leads_to(*until)) {
            return Err(self.file.invalid(format!("a piece ends at {}, the segment at {until}", piece.end)).into());
        }
        self.file.append(piece).await?;
        if !piece.frames.is_empty() {
            self.compacted_below = self.compacted_below.min(piece.compacted_below);
        }
        Ok(())
    }

    /// Flushes the file. No piece can be appended afterwards.
    ///
    /// # Errors
    /// An error of the disk. The copy can then only be dropped.
    pub async fn finish(&mut self) -> Result<(), StorageError> {
        Ok(self.file.finish().await?)
    }
}

/// The source of a copy.
impl Log {
    /// Returns the latest control entry of each kind that has left the tail, with its index, in the
    /// order of the log. The kind is the first byte. Entries that start a term are not kept.
    pub fn kept_controls(&self) -> Vec<(Index, Bytes)> {
        self.state.borrow().controls.entries().to_vec()
    }

    /// Returns the offset after the last tombstone that has expired in this log, or that may have
    /// expired before it was copied here; 0 if there is none. A tombstone that a later record of
    /// its key supersedes does not count, because that record deletes the same values.
    pub fn tombstones_removed_below(&self) -> Offset {
        self.segments.markers().tombstones_removed_below()
    }

    /// Returns the state for a replica whose copy of this log ends at `end`.
    pub fn state_at(&self, end: Position) -> CopiedState {
        let clamped = |(index, payload): (Index, Bytes)| (index.min(end.index.plus(-1)), payload);
        let controls = self.kept_controls().into_iter().map(clamped).collect();
        let source = self.state_source.borrow().clone();
        CopiedState { controls, producers: source.map(|source| source(end.offset)) }
    }

    /// Reads drained entries from `from` on, without the cache: the first one, and further ones up
    /// to `max_bytes`. The piece ends at `until`, at the end of the drained entries, or at the end
    /// of a segment at the latest. It ends after `from` if that is before the first two.
    ///
    /// # Errors
    /// [`ReadError::OutOfRange`] if `from` is before the stored entries, or if `from` or `until`
    /// lies inside an entry; [`ReadError::Damaged`] if the next records are damaged.
    pub async fn read_piece(
        self: &Rc<Self>,
        from: Position,
        until: Option<Position>,
        max_bytes: usize,
    ) -> Result<Piece, ReadError> {
        loop {
            self.check_open_for_read()?;
            let version = || (self.segments.revision(), self.tombstones_removed_below());
            let (before, drained) = (version(), self.drained());
            let until = until.filter(|until| until.index < drained.index).unwrap_or(drained);
            let range = PieceRange { from, until, stored_from: self.first_boundary().index };
            return match self.segments.pieces().try_piece(range, max_bytes).await {
                _ if version() != before => continue,
                Ok(piece) => {
                    Ok(Piece { ends_segment: piece.ends_segment || piece.end.index >= drained.index, ..piece })
                }
                Err(SegmentError::Damaged(damage)) => Err(self.segments.pieces().damaged(*damage).into()),
                Err(other) => Err(other.into()),
            };
        }
    }
}

/// The receiver of a copy: the replacement of a segment.
impl Log {
    /// Returns the damage that readers have found in this log and that ends after the log start.
    pub fn known_damage(&self) -> Vec<Damage> {
        let mut known = self.shared.segments.damages.of(self.id.replica);
        known.retain(|damage| damage.to > self.log_start().offset);
        known
    }

    /// Begins a copy for [`Log::replace_segment`], for the segment that holds the offset `at`, or
    /// for the first segment if `at` is before it. The segment may be damaged. Committed entries
    /// are drained and the growing segment is closed if this is necessary. Returns `None` if no
    /// segment holds the offset. The call may be cancelled.
    ///
    /// # Errors
    /// [`StorageError::Offline`], or an error of the disk.
    pub async fn begin_replacement(self: &Rc<Self>, at: Offset) -> Result<Option<SegmentCopy>, StorageError> {
        self.to_completion(async move |log| {
            let offset = || at.max(log.segments.start_offset());
            if offset() >= log.drained().offset {
                log.drain_committed().await?;
            }
            while offset() < log.drained().offset {
                let wanted = offset();
                log.segments.writer().close_segment(wanted).await?;
                let begun =
                    log.segments.replacer().begin_replacement(wanted, &|offset| log.boundary_from(offset)).await?;
                match begun {
                    Some((file, replaced)) => {
                        log.checkpoint_below(replaced.until.offset).await?;
                        return Ok(Some(log.copy_of(file, Some(replaced))));
                    }
                    // Retention has removed the segment, or is about to.
                    None => log.drop_before_start().await?,
                }
                if offset() == wanted {
                    break;
                }
            }
            Ok(None)
        })
        .await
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
    /// If the copy is not from [`Log::begin_replacement`] of this log.
    pub async fn replace_segment(self: &Rc<Self>, copy: SegmentCopy) -> Result<bool, StorageError> {
        let SegmentCopy { mut file, base, replaced, expired_before, compacted_below } = copy;
        let old = replaced
            .filter(|_| file.belongs_to(self.segments.files()))
            .expect("the copy replaces a segment of this log");
        if file.end() != old.until {
            return Err(file.invalid(format!("it ends at {}, the segment at {}", file.end(), old.until)).into());
        }
        let expiry_max = expired_before.max(compacted_below).max(base.offset);
        self.to_completion(async move |log| {
            file.finish().await?;
            let is_replaced = log.segments.replacer().replace(&old, &file, expiry_max).await?;
            // The copy may have deleted records, and may lack records that the journal has.
            log.erase_before_start_soon();
            Ok(is_replaced)
        })
        .await
    }

    /// Returns the position of the segment boundary at `offset` according to the epoch table, or
    /// [`Log::first_boundary`] if that is later.
    fn boundary_from(&self, offset: Offset) -> Position {
        let first = self.first_boundary();
        if offset <= first.offset { first } else { self.start_at(offset) }
    }

    /// Waits until a durable checkpoint lists the closed segment that ends at `end`.
    pub(super) async fn checkpoint_below(self: &Rc<Self>, end: Offset) -> Result<(), StorageError> {
        while !self.segments.files().is_checkpointed(Offset(end.0 - 1)) {
            self.check_open()?;
            self.checkpoint_closed().await?;
            rt::yield_now().await;
        }
        Ok(())
    }
}

/// The receiver of a copy: extension and restart.
impl Log {
    /// Sets the function that receives the producer state of [`Log::extend`] and
    /// [`Log::restart_at`], in the step in which the log changes. It must not call the log.
    pub fn set_state_sink(&self, sink: StateSink) {
        *self.state_sink.borrow_mut() = Some(sink);
    }

    /// Drains all committed entries, and begins a copy for [`Log::extend`] at their end. The call
    /// may be cancelled.
    ///
    /// # Errors
    /// [`StorageError::Offline`], or an error of the disk.
    pub async fn begin_extension(self: &Rc<Self>) -> Result<SegmentCopy, StorageError> {
        self.to_completion(async |log| {
            // A directory without a log in the journal would be taken for that of another shard.
            let first_checkpoint = Ticket(1);
            if !log.is_durable(first_checkpoint) {
                log.flush_soon();
                log.until_durable(first_checkpoint).await?;
            }
            log.drain_committed().await?;
            let _maintenance = log.maintenance_lock.acquire(1).await;
            log.check_open()?;
            if log.segments.end() != log.drained() {
                log.checkpoint().await?;
            }
            Ok(log.copy_of(log.segments.extender().begin_extension().await?, None))
        })
        .await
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
    /// If the copy is not from [`Log::begin_extension`] of this log.
    pub async fn extend(self: &Rc<Self>, mut copy: SegmentCopy, state: CopiedState) -> Result<bool, StorageError> {
        assert!(copy.replaced.is_none() && copy.file.belongs_to(self.segments.files()), "the copy extends this log");
        self.check_open()?;
        copy.finish().await?;
        let _maintenance = self.maintenance_lock.acquire(1).await;
        self.check_open()?;
        let continues = self.drained() == copy.base && self.segments.end() == copy.base;
        if !continues || copy.end().index <= self.last_committed().next() {
            return Ok(false);
        }
        let staged = self.segments.extender().stage_extension(&copy.file).await;
        let segments = staged.map_err(|error| self.failed_with_segments(error))?;
        let epochs = self.state.borrow().epochs.continued(copy.base, copy.file.epochs());
        let checkpoint = self.commit_copied(self.log_start(), &segments, epochs, state).await?;
        let completed = self.segments.extender().complete_extension(&copy.file).await;
        // Even a log that has failed must repeat the new checkpoint from now on.
        self.adopt_copied(checkpoint, &segments)?;
        completed.inspect_err(|error| self.fail(error))?;
        self.segments.flusher().checkpoint_durable(&segments);
        if self.is_loaded_whole() {
            self.compact_soon();
        }
        Ok(true)
    }

    /// Drops the tail and all segments, atomically and durably. The log is then empty and starts at
    /// `start`. This counts as one truncation. The rules of [`Log::extend`] for the caller apply.
    ///
    /// # Errors
    /// [`SegmentError::InvalidCopy`] if `start` is not after the committed entries. After an error
    /// the log is unchanged or offline.
    pub async fn restart_at(self: &Rc<Self>, start: Position, state: CopiedState) -> Result<(), StorageError> {
        let _maintenance = self.maintenance_lock.acquire(1).await;
        self.check_open()?;
        let committed = self.start_at(self.offset_after(self.last_committed()));
        if start.index <= committed.index || !committed.leads_to(start) {
            let what = format!("it starts at {start}, but the committed entries end at {committed}");
            return Err(SegmentError::InvalidCopy { path: self.segments.dir().to_owned(), what }.into());
        }
        let segments = SegmentCheckpoint::empty(start);
        let checkpoint = self.commit_copied(start, &segments, EpochTable::starting_at(start), state).await?;
        self.adopt_copied(checkpoint, &segments)?;
        self.segments.retention().truncate_prefix(start).await.inspect_err(|error| self.fail(error))?;
        self.segments.flusher().checkpoint_durable(&segments);
        Ok(())
    }

    /// Writes the commit that replaces the log by one without a tail, and waits for its flush.
    async fn commit_copied(
        self: &Rc<Self>,
        start: LogStart,
        segments: &SegmentCheckpoint,
        epochs: EpochTable,
        copied: CopiedState,
    ) -> Result<Checkpoint, StorageError> {
        let (old, end, before) = (self.drained(), segments.end, self.frontiers());
        let checkpoint = Checkpoint {
            start,
            hard_state: self.hard_state(),
            drained: end,
            epochs,
            state: copied.producers.map(|bytes| (end.index.plus(-1), bytes)),
            controls: copied.controls.into_iter().collect(),
            ..Checkpoint::genesis(self.id.topic, self.config.borrow().internal, segments.encode().into())
        };
        let (encoded, mut ticket) = (checkpoint.encode(), Ticket::NEVER);
        self.shared.journal.in_one_commit(|| {
            self.journal(EntryKind::TruncateSuffix, old.term, old.index, &[]);
            ticket = self.journal(EntryKind::Checkpoint, end.term, end.index, &[&encoded]);
        });
        let durable = self.until_durable(ticket).await;
        let mut state = self.state.borrow_mut();
        let is_unchanged =
            (state.frontiers.appended, state.frontiers.truncations) == (before.appended, before.truncations);
        assert!(is_unchanged, "the tail has changed while it was being dropped");
        state.checkpoint_bytes = encoded.len() as u64;
        if durable.is_err() && state.status == LogStatus::Open {
            // The storage was shut down, and it is not known which of the two logs is on the disk.
            state.status = LogStatus::Failed;
            self.charge(&mut state);
        }
        durable.map(|()| checkpoint)
    }

    /// Changes the log in memory to the one that a durable checkpoint describes.
    fn adopt_copied(&self, mut checkpoint: Checkpoint, segments: &SegmentCheckpoint) -> Result<(), StorageError> {
        if self.is_gone() {
            return Err(StorageError::Offline);
        }
        let producers = checkpoint.state.as_ref().map(|(_, bytes)| bytes.clone());
        // The log itself keeps the producer state only while there is no state source.
        checkpoint.state.take_if(|_| self.state_source.borrow().is_some());
        {
            let mut state = self.state.borrow_mut();
            state.on_copied(checkpoint, segments.clone());
            self.charge(&mut state);
        }
        self.erase_before_start_soon();
        let sink = self.state_sink.borrow().clone();
        if let Some(sink) = sink {
            sink(producers);
        }
        self.progress.notify_all();
        Ok(())
    }

    async fn drain_committed(self: &Rc<Self>) -> Result<(), StorageError> {
        if let Some(_drained) = self.drain(Hold::Ignore, &mut DrainRound::new(false)).await? {
            self.finish_drain(self.flush_segments().await?);
        }
        self.check_open()
    }

    fn copy_of(&self, file: CopyFile, replaced: Option<Replaced>) -> SegmentCopy {
        let expired_before = self.tombstones_removed_below();
        SegmentCopy { base: file.end(), file, replaced, expired_before, compacted_below: Offset(i64::MAX) }
    }

    /// Runs `work` in a task that continues if the caller is cancelled, because a change of the
    /// files must not stop halfway. Takes the log offline if its segments have failed.
    async fn to_completion<T: 'static>(
        self: &Rc<Self>,
        work: impl AsyncFnOnce(Rc<Log>) -> Result<T, StorageError> + 'static,
    ) -> Result<T, StorageError> {
        self.check_open()?;
        let log = self.clone();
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
