//! The state of one log, the queries on its positions, and how it goes offline.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{Index, Offset, Term};
use bytes::Bytes;

use super::budget::{TailAccount, TailBudget};
use super::early_state::EarlyState;
use super::erasure::ErasureSchedule;
use super::frontiers::Frontiers;
use super::hooks::LogHooks;
use super::maintenance::state::MaintenanceState;
use super::state::{LogState, LogStatus};
use crate::config::{LogConfig, WriteCaching};
use crate::disk_error::{disk_failed, is_full};
use crate::entry::{JournalTicket, LogId, StoredHardState};
use crate::erasures::LogErasure;
use crate::error::{LogReadError, StorageError};
use crate::journal::journaled_log::{CommitMark, CommitSlot, EarlyFlush, JournalPlace, JournaledLog};
use crate::position::{LogPosition, LogStart};
use crate::recovery::collect::RecoveredLog;
use crate::segment::{DamagedRange, SegmentCheckpoint, SegmentError, SegmentFrame, SegmentSet};
use crate::shared::SharedStorage;
use crate::spill::FoundExtents;

/// The log of one partition replica. It is used only on the shard that owns it.
///
/// This type answers queries about positions, and takes note of commits, settings and failures.
/// Each other job has a type of its own, which borrows the log: [`Log::writer`], [`Log::reader`],
/// [`Log::copy_source`], [`Log::copy_receiver`], [`Log::repair`], [`Log::checkpointer`] and
/// [`Log::retention`] return them.
pub struct Log {
    /// The log itself, for the journal entries that a failure causes.
    this: Weak<Log>,
    id: LogId,
    shared: Rc<SharedStorage>,
    segments: SegmentSet,
    config: RefCell<LogConfig>,
    state: RefCell<LogState>,
    progress: Notify,
    commit_slot: CommitSlot,
    account: TailAccount,
    early: EarlyState,
    maintenance: MaintenanceState,
    /// When the records before the log start are to be erased.
    erasure: Cell<LogErasure>,
    hooks: LogHooks,
}

impl Log {
    /// Creates a log from its recovered state. All of its entries are flushed.
    pub(crate) fn assemble(
        shared: &Rc<SharedStorage>,
        id: LogId,
        config: LogConfig,
        found: RecoveredLog,
        (segments, segment_checkpoint): (SegmentSet, SegmentCheckpoint),
        extents: FoundExtents,
    ) -> Rc<Self> {
        let chunk_bytes = shared.config.tail_chunk_bytes;
        let early = EarlyState::recovered(found.early_end.map(|end| end.index), found.checkpoint.spilled.is_some());
        let state = LogState::recovered(found, chunk_bytes, segments.failed(), segment_checkpoint, extents.list);
        assert_eq!(segments.end().index, state.segments_end().index, "the segments end where the checkpoint does");
        let log = Rc::new_cyclic(|this| Log {
            this: this.clone(),
            id,
            shared: shared.clone(),
            segments,
            config: RefCell::new(config),
            state: RefCell::new(state),
            progress: Notify::new(),
            commit_slot: CommitSlot::default(),
            account: TailAccount::default(),
            early,
            maintenance: MaintenanceState::new(),
            erasure: Cell::default(),
            hooks: LogHooks::default(),
        });
        log.charge(&log.state.borrow());
        extents.error.inspect(|error| log.fail(error));
        log
    }

    /// Returns the identity of the log.
    pub fn id(&self) -> LogId {
        self.id
    }

    /// Returns the log's current configuration.
    pub fn config(&self) -> LogConfig {
        self.config.borrow().clone()
    }

    /// Changes the configuration. It applies from the next append and the next cleaning on. If
    /// write caching ends or its limits change, cached appends are flushed at once. If write
    /// caching begins, appends that still wait for their flush may be acknowledged without it.
    pub fn set_config(&self, config: LogConfig) {
        self.segments.set_config(config.clone());
        let limits = || self.write_caching().map(|caching| (caching, self.config.borrow().flush_records));
        let before = limits();
        // Records that have expired under the old limits may be kept under the new ones.
        self.maintenance.set_expired(None);
        *self.config.borrow_mut() = config;
        self.request_gathering_if_compacted();
        if before.is_some() && limits() != before {
            self.shared.journal.flush_now();
        }
    }

    /// Returns the limits within which batches may be acknowledged from memory, or `None` if they
    /// may not. Logs of the broker itself never cache writes, because consumer groups and the
    /// controller rely on acknowledged entries.
    pub(super) fn write_caching(&self) -> Option<WriteCaching> {
        let config = self.config.borrow();
        config.write_caching.filter(|_| !config.internal)
    }

    /// See [`crate::LogConfig::is_loaded_whole`].
    pub(crate) fn is_loaded_whole(&self) -> bool {
        self.config.borrow().is_loaded_whole()
    }

    /// Returns whether the format level and the log's configuration let its batches stay in the
    /// journal. Compaction would soon rewrite them.
    pub(crate) fn may_keep(&self) -> bool {
        let config = self.config.borrow();
        self.shared.spill.is_keeping_allowed() && !config.internal && !config.compact
    }

    /// Returns whether the log has a *backlog*: more extents than one drain can move to segments.
    /// Its tail can then only be spilled.
    pub fn has_backlog(&self) -> bool {
        let (spilled, config) = (&self.state.borrow().spilled, &self.shared.config);
        !spilled.is_empty()
            && spilled.bytes() > config.slow_log_bytes_max() + config.spill_tail_bytes_max
            && !spilled.is_listed()
    }

    /// Returns whether compaction waits for a backlog, because it works only on segments.
    pub(crate) fn has_backlog_to_compact(&self) -> bool {
        self.config.borrow().compact && self.has_backlog()
    }

    /// Wakes the gathering if [`Log::has_backlog_to_compact`].
    pub(super) fn request_gathering_if_compacted(&self) {
        if self.has_backlog_to_compact() {
            self.shared.spill.has_compacted_logs.set(true);
            self.shared.wake_drain();
        }
    }

    /// Records damage in an extent.
    pub(super) fn note_damage(&self, damage: &DamagedRange) {
        if !self.shared.config.is_hollow {
            self.shared.segments.damages.note(self.id.replica, damage);
        }
    }

    /// Returns the progress of the log on this disk.
    pub fn frontiers(&self) -> Frontiers {
        self.state.borrow().frontiers
    }

    /// Returns the last index up to which appends may be acknowledged now. After write caching was
    /// turned off, entries that were acknowledged from memory count again only once they are
    /// flushed. This matters when a producer repeats such a batch.
    pub fn acknowledgeable(&self) -> Index {
        let frontiers = self.frontiers();
        if self.write_caching().is_some() { frontiers.visible } else { frontiers.durable }
    }

    /// Returns the last index up to which appends with `acks=1` may be acknowledged now. They must
    /// be written, or cached within the limits, and `flush.messages` may require their flush.
    pub fn acknowledgeable_by_leader(&self) -> Index {
        let frontiers = self.frontiers();
        if self.caches() {
            return frontiers.visible;
        }
        let unflushed_max = self.config.borrow().flush_records.saturating_sub(1);
        frontiers.written.min(Index(frontiers.durable.0.saturating_add_unsigned(unflushed_max)))
    }

    /// Announces a wait for [`Log::acknowledgeable_by_leader`]. The entries so far may otherwise be
    /// written and flushed in one operation, so that the wait would include the flush.
    pub fn expect_leader_acknowledgement(&self) {
        if !self.caches() {
            self.shared.journal.report_write_first();
        }
    }

    /// Returns whether appends may be acknowledged from memory now.
    pub fn caches(&self) -> bool {
        self.write_caching().is_some()
    }

    /// Begins the next flush at once instead of when it is due. Only entries that were acknowledged
    /// from memory can have a later flush.
    pub fn flush_soon(&self) {
        self.shared.journal.flush_now();
    }

    /// Returns whether acknowledged entries may be missing: the log acknowledges from memory, and
    /// the previous run did not end with a clean stop.
    pub fn may_have_lost(&self) -> bool {
        self.caches() && !self.shared.found_clean
    }

    /// Notified when the written or durable position moves, when the log is truncated, when the log
    /// start moves, when records have expired and when the log fails. Not notified when an append
    /// moves [`Frontiers::visible`]; see `LogWriter::append`.
    pub fn progress(&self) -> &Notify {
        &self.progress
    }

    /// Records that all entries up to `upto` are committed: a majority of the replicas has flushed
    /// them, among them this one. They may be drained and are never truncated.
    pub fn committed(&self, upto: Index) {
        let mut state = self.state.borrow_mut();
        state.on_committed(upto);
        self.charge(&state);
    }

    /// Returns the last index that is known to be committed.
    pub fn last_committed(&self) -> Index {
        self.state.borrow().committed()
    }

    /// Returns the last index of the last entry that is known to be committed. An entry of which
    /// some records were deleted is committed as a whole.
    pub fn last_committed_entry(&self) -> Index {
        let state = self.state.borrow();
        let committed = state.committed();
        let entry = state.tail.entries().iter().find(|entry| entry.last >= committed);
        entry.filter(|entry| entry.frame.index <= committed).map_or(committed, |entry| entry.last)
    }

    /// Returns the offset after the last committed record.
    pub(super) fn committed_end(&self) -> Offset {
        self.offset_after(self.last_committed())
    }

    /// Returns the term and vote that were saved last.
    pub fn hard_state(&self) -> StoredHardState {
        self.state.borrow().hard_state
    }

    /// Returns whether everything up to `ticket` is durable; see [`Log::until_durable`].
    pub fn is_durable(&self, ticket: JournalTicket) -> bool {
        self.state.borrow().journal.is_durable(ticket.0)
    }

    /// Returns whether all journal entries of the log are durable.
    pub(crate) fn is_flushed(&self) -> bool {
        self.state.borrow().journal.is_flushed()
    }

    /// Waits until everything up to `ticket` is durable.
    ///
    /// # Errors
    /// [`StorageError::Offline`] if the log was removed or the storage was shut down first. It is
    /// then unknown whether the entry is durable.
    pub async fn until_durable(&self, ticket: JournalTicket) -> Result<(), StorageError> {
        let durable = || {
            let state = self.state.borrow();
            let gone = ticket == JournalTicket::NEVER
                || matches!(state.status, LogStatus::Gone(_))
                || self.shared.journal.is_closed();
            state.journal.is_durable(ticket.0).then_some(Ok(())).or(gone.then_some(Err(StorageError::Offline)))
        };
        self.progress.until(durable).await
    }

    /// Returns the log start.
    #[inline]
    pub fn log_start(&self) -> LogStart {
        self.state.borrow().start()
    }

    /// Returns the log start that would leave half of `count_max` control entries and terms, if the
    /// log has more than `count_max`.
    pub fn offset_halving_controls(&self, count_max: usize) -> Option<Offset> {
        let state = self.state.borrow();
        let rows = state.epochs.rows();
        (rows.len() > count_max).then(|| rows[rows.len() - count_max / 2].offset)
    }

    /// Returns the first position from which all entries are stored and their terms are known. It
    /// lies between two entries, at or before the log start and the end of the drained entries. The
    /// log start itself may lie inside a batch whose first records were deleted.
    pub fn first_boundary(&self) -> LogStart {
        let state = self.state.borrow();
        let (start, stored) = (state.start(), self.segments.start_offset());
        if state.drained().index <= start.index {
            return state.drained();
        }
        let row = state.epochs.row_at(start.index).filter(|row| row.index < start.index && stored < start.offset);
        match row {
            // The log start is the beginning of a segment or of a term.
            None => start,
            Some(row) if stored > row.offset => {
                LogStart { index: state.epochs.index_of(stored, start), offset: stored, term: row.term }
            }
            Some(row) if row.control => LogStart { index: row.index.next(), offset: row.offset, term: row.term },
            Some(row) => {
                // Without an earlier row, the batch is the log's first entry or continues a term.
                let assumed = if row.index == Index::ZERO { LogStart::START.term } else { row.term };
                let term = state.epochs.term_before(row.index).unwrap_or(assumed);
                LogStart { index: row.index, offset: row.offset, term }
            }
        }
    }

    /// Returns the position before which all entries have left the tail for segments or extents.
    pub fn drained(&self) -> LogPosition {
        self.state.borrow().drained()
    }

    /// Returns the position before which all entries are flushed in segments.
    pub fn segments_end(&self) -> LogPosition {
        self.state.borrow().segments_end()
    }

    /// Returns the offset of the next record.
    pub fn end_offset(&self) -> Offset {
        self.state.borrow().end_offset
    }

    /// Returns the term of the last entry. If there is none, returns the term of the entry before
    /// the log start.
    pub fn last_term(&self) -> Term {
        let state = self.state.borrow();
        state.epochs.latest().unwrap_or(state.start().term)
    }

    /// Returns the index of the record with this offset.
    pub fn index_of(&self, offset: Offset) -> Index {
        let state = self.state.borrow();
        state.epochs.index_of(offset, state.start())
    }

    /// Returns the offset of the first record after `index`.
    pub fn offset_after(&self, index: Index) -> Offset {
        let state = self.state.borrow();
        state.epochs.offset_after(index, state.start())
    }

    /// Returns the term of the record at `offset`.
    pub fn term_of(&self, offset: Offset) -> Term {
        let state = self.state.borrow();
        state.epochs.term_of(offset).unwrap_or(state.start().term)
    }

    /// Returns the term of the entry that contains `index`. For the index before the log start,
    /// returns the term of the entry that was there. Returns `None` if the log ends before `index`,
    /// or if `index` is so far before the log start that its term is no longer known.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        let state = self.state.borrow();
        if index > state.frontiers.appended { None } else { state.epochs.term_at(index, state.start()) }
    }

    /// Returns the largest known term that is not above `term`, and the last index of its entries;
    /// see [`crate::EpochTable::last_of_term`].
    pub fn last_of_term(&self, term: Term) -> Option<(Term, Index)> {
        let state = self.state.borrow();
        state.epochs.last_of_term(term, state.start(), state.frontiers.appended)
    }

    /// Returns the log start for `offset`. It lies before the control entries at this offset that
    /// are not committed yet.
    pub fn start_at(&self, offset: Offset) -> LogStart {
        let state = self.state.borrow();
        let index = state.epochs.index_of(offset, state.start()).min(state.committed().next());
        LogStart { index, offset, term: state.epochs.term_before(index).unwrap_or(state.start().term) }
    }

    /// Answers Kafka's OffsetForLeaderEpoch, see [`crate::EpochTable::end_offset_for`].
    pub fn epoch_end(&self, term: Term) -> Option<(Term, Offset)> {
        let state = self.state.borrow();
        let start = state.start();
        if state.epochs.latest().is_none() {
            // A truncation at the log start has removed the last row, or there never was an entry.
            return (start.index > Index::ZERO && term <= start.term).then_some((term, start.offset));
        }
        // Terms that ended before the log start are not reported to clients.
        state.epochs.end_offset_since(start.index, term, start.offset, state.end_offset)
    }

    /// Calls `visit` with each entry of the tail after the index `after`, and with the position
    /// after this entry, until `visit` returns false. `visit` must not change the log.
    pub fn visit_tail(&self, after: Index, mut visit: impl FnMut(&SegmentFrame, LogStart) -> bool) {
        let state = self.state.borrow();
        let entries = state.tail.entries();
        let first = entries.partition_point(|entry| entry.last <= after);
        entries.range(first..).all(|entry| visit(&entry.frame, entry.end()));
    }

    /// Returns a number that changes whenever stored batches are removed or replaced.
    pub fn revision(&self) -> u64 {
        self.segments.revision() + u64::from(self.frontiers().truncations)
    }

    /// Returns the size of the log in bytes: in segments, in extents and in the tail.
    pub fn size_bytes(&self) -> u64 {
        let state = self.state.borrow();
        self.segments.size_bytes() + state.spilled.bytes() + state.tail.cost()
    }

    /// Returns the producer state of the last checkpoint, and the last index that it includes. The
    /// entries after this index must be replayed.
    pub fn recovered_state(&self) -> Option<(Index, Bytes)> {
        self.state.borrow().recovered.clone()
    }

    /// Frees the state that [`Log::recovered_state`] returned. The state source has taken it over.
    pub fn forget_recovered_state(&self) {
        assert!(self.hooks.has_state_source(), "the next checkpoint needs the state of producers");
        self.state.borrow_mut().recovered = None;
    }

    /// Returns whether the log has as many uncommitted entries as it may have.
    pub fn is_stalled(&self) -> bool {
        let stalled = self.account.stalled_bytes();
        stalled > 0 && stalled > self.shared.stalled_bytes_max()
    }

    /// Holds the entries after `after` in the tail, because a leader still has to send them. `None`
    /// ends the hold. This is cheap enough to be called for each append.
    ///
    /// Drains that are due only to the tail's size or to idleness leave these entries in the tail,
    /// until the tail costs four times [`crate::StorageConfig::drain_bytes`]. All other drains
    /// ignore the hold, and so does retention.
    pub fn hold_tail(&self, after: Option<Index>) {
        self.budget().hold(after, &self.state.borrow());
    }

    /// Returns whether there is disk space for batches of clients.
    ///
    /// # Errors
    /// [`StorageError::Full`].
    pub fn check_space(&self) -> Result<(), StorageError> {
        let is_refused = self.shared.is_full() && !self.config.borrow().internal;
        if is_refused { Err(StorageError::Full) } else { Ok(()) }
    }

    /// Returns whether there are disk space and memory for entries of another replica. The broker's
    /// own logs always have both.
    ///
    /// The uncommitted bytes of stalled logs do not count. Such a log may need further entries
    /// before it can commit, so waiting would never free its memory.
    pub fn has_space_for_replicated(&self) -> bool {
        self.check_space().is_ok() && self.has_memory_for_replicated()
    }

    /// Like [`Log::has_space_for_replicated`], but the entries may take the reserve of a full disk.
    pub fn has_reserve_for_replicated(&self) -> bool {
        !self.shared.journal.out_of_space() && self.has_memory_for_replicated()
    }

    fn has_memory_for_replicated(&self) -> bool {
        let has_memory = self.config.borrow().internal || self.shared.has_space_without_stalled();
        if !has_memory {
            // Only flushed entries can be drained, so the flush must not be delayed.
            self.shared.journal.flush_now();
        }
        has_memory
    }

    /// Returns for how long the journal's current commit has made no progress on the disk.
    pub fn disk_wait(&self) -> Duration {
        self.shared.journal.disk_wait()
    }

    /// Requests compaction of this log now instead of in the next round.
    pub(crate) fn compact_soon(&self) {
        self.maintenance.request_compaction();
        self.shared.compact.notify_all();
    }

    /// Returns whether the log's files failed, or the log was removed or released. Such a log
    /// accepts and serves nothing until it is opened again.
    pub fn failed(&self) -> bool {
        self.state.borrow().status != LogStatus::Open
    }

    /// Logs the `error` of background work, unless the log is offline. Such a log has left the
    /// shard while the work waited, or its failure is in the list of offline logs.
    pub(crate) fn warn(&self, what: &str, error: &dyn std::fmt::Display) {
        if !self.failed() {
            tracing::warn!(replica = %self.id.replica, topic = %self.id.topic, %error, "{what}");
        }
    }

    /// Returns whether the log was removed or released.
    pub(super) fn is_gone(&self) -> bool {
        matches!(self.state.borrow().status, LogStatus::Gone(_))
    }

    /// Returns [`StorageError::Offline`] unless the log accepts entries.
    pub(super) fn check_open(&self) -> Result<(), StorageError> {
        let refuses = self.failed() || self.state.borrow().leaving || self.shared.journal.is_closed();
        if refuses { Err(StorageError::Offline) } else { Ok(()) }
    }

    /// Returns [`LogReadError::Offline`] unless the log serves entries.
    pub(super) fn check_open_for_read(&self) -> Result<(), LogReadError> {
        if self.failed() { Err(LogReadError::Offline) } else { Ok(()) }
    }

    /// Takes the log offline only if the error left its files in an uncertain state. Other errors
    /// of background work, such as a failed read, leave the log unchanged. Readers detect damage by
    /// themselves.
    pub(super) fn failed_with_segments(&self, error: SegmentError) -> SegmentError {
        if self.segments.failed() {
            self.fail(&error);
        }
        error
    }

    /// Returns `error`, and takes the log offline unless the error is temporary.
    pub(super) fn failed_if(&self, error: SegmentError) -> SegmentError {
        if !error.is_passing() {
            self.fail(&error);
        }
        error
    }

    /// Takes the log offline, and reports `error` as the reason.
    pub(super) fn fail(&self, error: &SegmentError) {
        if self.state.borrow().status == LogStatus::Open {
            // The files are uncertain, but the disk is sound. The next start recovers the log.
            if let SegmentError::Io { doing, path, source } = error
                && is_full(source)
            {
                disk_failed(doing, path, source);
            }
            self.shared.offline.add(self.id, error.to_string());
            let mut state = self.state.borrow_mut();
            state.status = LogStatus::Failed;
            self.charge(&state);
            drop(state);
            // The next start must not depend on files that have failed.
            self.this.upgrade().expect("the log is in use").early_writer().journal_referenced();
            self.progress.notify_all();
        }
    }
}

impl Log {
    /// Returns the functions through which the log asks for the state of producers.
    pub fn hooks(&self) -> &LogHooks {
        &self.hooks
    }

    pub(crate) fn segments(&self) -> &SegmentSet {
        &self.segments
    }

    pub(crate) fn maintenance(&self) -> &MaintenanceState {
        &self.maintenance
    }

    pub(super) fn shared(&self) -> &SharedStorage {
        &self.shared
    }

    /// Borrows the configuration. The borrow must end before the next await.
    pub(super) fn borrow_config(&self) -> Ref<'_, LogConfig> {
        self.config.borrow()
    }

    /// Borrows the state. The borrow must end before the next await.
    pub(super) fn state(&self) -> Ref<'_, LogState> {
        self.state.borrow()
    }

    /// Borrows the state for a change. A change of the tail, the committed index or the status must
    /// be followed by [`Log::charge`]. The borrow must end before the next await.
    pub(super) fn state_mut(&self) -> RefMut<'_, LogState> {
        self.state.borrow_mut()
    }

    /// Updates the shard's memory budget after `state` has changed.
    pub(super) fn charge(&self, state: &LogState) {
        self.budget().charge(state);
    }

    pub(super) fn early_state(&self) -> &EarlyState {
        &self.early
    }

    pub(super) fn account(&self) -> &TailAccount {
        &self.account
    }

    pub(super) fn budget(&self) -> TailBudget<'_> {
        TailBudget::new(self.id().replica, &self.account, &self.shared, &self.config, &self.segments)
    }

    pub(super) fn erasure(&self) -> ErasureSchedule<'_> {
        ErasureSchedule::new(&self.erasure, &self.shared, &self.config)
    }
}

impl JournaledLog for Log {
    fn commit_slot(&self) -> &CommitSlot {
        &self.commit_slot
    }

    fn on_written(&self, mark: &CommitMark) {
        self.state.borrow_mut().frontiers.on_written(mark.truncations, mark.upto);
        self.progress.notify_all();
    }

    fn on_durable(&self, mark: &CommitMark, file_seq: u64) {
        let mut state = self.state.borrow_mut();
        state.durable_before = state.frontiers.durable;
        state.frontiers.on_flushed(mark.truncations, mark.upto);
        self.charge(&state);
        state.on_journal_durable(mark.sequence);
        // After a truncation, fewer entries than `upto` may be left, and some of them may be in a
        // later file. This file is then kept longer than necessary, which is safe.
        let upto = mark.upto.min(state.frontiers.appended);
        let undrained = (upto >= state.drained().index).then_some(upto);
        state.journal.on_stored(mark, file_seq, undrained);
        while let Some(checkpoint) = state.journal.take_durable_checkpoint() {
            self.segments.flusher().checkpoint_durable(&checkpoint);
            self.early.on_checkpoint_durable(checkpoint.end.index);
        }
        drop(state);
        self.progress.notify_all();
    }

    fn on_placed(&self, batches: &mut dyn Iterator<Item = (u64, JournalPlace)>) {
        self.state.borrow_mut().tail.on_placed(batches);
    }

    fn prefers_early_write(&self, mean_bytes: u64) -> bool {
        self.state().spilled.is_empty() && (mean_bytes >= self.shared.config.kept_batch_bytes_max || !self.may_keep())
    }

    fn write_early(self: Rc<Self>, sequences: Vec<u64>) -> ailurus_rt::LocalBoxFuture<Option<EarlyFlush>> {
        Box::pin(async move { self.early_writer().write(&sequences).await })
    }
}
