//! The log of one partition replica: appending, truncating and reading.
//!
//! Invariants:
//! - Appends, truncations, hard states and log starts reach the journal in the order of the calls.
//!   Each gets the next sequence number.
//! - [`Frontiers`] never claim more than what this disk holds. A truncation invalidates the results
//!   of writes and flushes that are in progress (S4).
//! - Entries up to and including `committed` are never truncated (S3). Only they are drained, so
//!   segments are never truncated at their end.
//! - `committed <= durable <= visible`. With `write.caching`, entries are visible before they are
//!   durable, and a truncation may remove them. Logs of the broker itself never cache writes.
//!
//! Modules in reading order: this file has the operations of a replica, and `replication` those
//! that only the consensus core needs; [`read`] serves readers; `damage` handles records that
//! cannot be read; `journal` writes the log's entries to the journal and records their progress;
//! [`maintenance`] has the operations of the background tasks; [`retention`] deletes old records;
//! `state` has the positions; [`spans`] tracks which journal files a log needs; `copy` copies
//! segments between replicas; [`hold`] keeps entries in the tail for a leader; `outcomes` finds the
//! batches of aborted transactions; `erasure` removes deleted records from the files.

pub(crate) mod aborts;
pub(crate) mod controls;
mod copy;
mod damage;
pub(crate) mod epochs;
mod erasure;
pub(crate) mod frontiers;
pub(crate) mod hold;
mod journal;
pub(crate) mod maintenance;
mod outcomes;
mod read;
mod replication;
mod retention;
pub(crate) mod spans;
mod state;
pub(crate) mod tail;

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_model::{Index, Offset, Term};
use ailurus_rt as rt;
use bytes::Bytes;

pub use copy::{CopiedState, SegmentCopy};
pub use outcomes::{AbortedRuns, Lookahead};
pub use read::{FoundByTime, LogRead};

use crate::StorageError;
use crate::config::{LogConfig, WriteCaching};
use crate::entry::{Entry, HardState, LogId, Ticket, encode_vote};
use crate::erasures::LogErasure;
use crate::journal::format::{BLOCK, ENTRY_HEAD_LEN, EntryKind};
use crate::journal::gather::Due;
use crate::journal::journaled_log::CommitSlot;
use crate::position::LogStart;
use crate::recovery::collect::RecoveredLog;
use crate::segment::format::frame::{CONTROL_BYTES_MAX, FRAME_HEADER_LEN, PAYLOAD_BYTES_MAX};
use crate::segment::{SegmentCheckpoint, SegmentSet};
use crate::shared::SharedStorage;
use aborts::Decided;
use frontiers::Frontiers;
use state::{LogState, LogStatus};

/// A function that returns the encoded producer state at the end of the committed records, whose
/// offset is passed to it; see [`Log::set_state_source`].
pub type StateSource = Rc<dyn Fn(Offset) -> Bytes>;

/// A function that replaces the producer state by that of another replica; see
/// [`Log::set_state_sink`].
pub type StateSink = Rc<dyn Fn(Option<Bytes>)>;

/// A function that returns all producers that are still known, each with the last offset of its
/// last committed batch. The offset at which the committed records end is passed to it; see
/// [`Log::set_producer_source`].
pub type ProducerSource = Rc<dyn Fn(Offset) -> Vec<(i64, Offset)>>;

/// A function that returns the part of the log whose transactions are decided. The offset at which
/// the committed records end is passed to it; see [`Log::set_transaction_source`].
pub type TransactionSource = Rc<dyn Fn(Offset) -> Decided>;

/// The log of one partition replica. It is used only on the shard that owns it.
pub struct Log {
    id: LogId,
    shared: Rc<SharedStorage>,
    pub(crate) segments: SegmentSet,
    config: RefCell<LogConfig>,
    state: RefCell<LogState>,
    progress: Notify,
    commit_slot: CommitSlot,
    /// Held while the log is drained or checkpointed, so that the two never overlap.
    pub(crate) maintenance_lock: Rc<Semaphore>,
    /// Whether the log should be compacted before the next round of compaction.
    pub(crate) to_compact: Cell<bool>,
    /// See [`Log::take_expired`].
    expired: Cell<Option<Offset>>,
    /// Whether a relocation holds the maintenance lock. Drains skip the log, so that other logs
    /// need not wait.
    pub(crate) is_frozen: Cell<bool>,
    /// When the records before the log start are to be erased.
    pub(crate) erasure: Cell<LogErasure>,
    state_source: RefCell<Option<StateSource>>,
    state_sink: RefCell<Option<StateSink>>,
    producer_source: RefCell<Option<ProducerSource>>,
    transaction_source: RefCell<Option<TransactionSource>>,
}

impl Log {
    /// Creates a log from its recovered state. All of its entries are flushed.
    pub(crate) fn assemble(
        shared: &Rc<SharedStorage>,
        id: LogId,
        config: LogConfig,
        found: RecoveredLog,
        segments: SegmentSet,
        segment_checkpoint: SegmentCheckpoint,
    ) -> Rc<Self> {
        let chunk_bytes = shared.config.tail_chunk_bytes;
        let mut state = LogState::recovered(found, chunk_bytes, segments.failed(), segment_checkpoint);
        assert!(segments.end().index >= state.drained().index, "the segments end before the checkpoint does");
        // Only committed entries are drained, also those that no checkpoint has recorded yet.
        state.on_committed(segments.end().index.plus(-1).min(state.frontiers.durable));
        let log = Rc::new(Log {
            id,
            shared: shared.clone(),
            segments,
            config: RefCell::new(config),
            state: RefCell::new(state),
            progress: Notify::new(),
            commit_slot: CommitSlot::default(),
            to_compact: Cell::new(false),
            expired: Cell::new(None),
            is_frozen: Cell::new(false),
            maintenance_lock: Semaphore::new(1),
            erasure: Cell::default(),
            state_source: RefCell::new(None),
            state_sink: RefCell::new(None),
            producer_source: RefCell::new(None),
            transaction_source: RefCell::new(None),
        });
        log.charge(&mut log.state.borrow_mut());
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
        self.expired.set(None);
        *self.config.borrow_mut() = config;
        if before.is_some() && limits() != before {
            self.shared.journal.flush_now();
        }
    }

    /// Returns the limits within which batches may be acknowledged from memory, or `None` if they
    /// may not. Logs of the broker itself never cache writes, because consumer groups and the
    /// controller rely on acknowledged entries.
    fn write_caching(&self) -> Option<WriteCaching> {
        let config = self.config.borrow();
        config.write_caching.filter(|_| !config.internal)
    }

    /// Appends one entry to the log: to the tail and to the shard's next commit. Never waits. The
    /// caller must have verified the checksum of a batch, because the journal relies on it.
    ///
    /// Returns the last index of the entry. The entry is durable when [`Frontiers::durable`] has
    /// reached this index and `truncations` is unchanged. Consumers may read it when
    /// [`Frontiers::visible`] has reached this index. With `write.caching` this is already so
    /// when this function returns, as long as the number of unflushed bytes and records is within
    /// its limits. [`Log::progress`] is not notified in that case, because it would wake the tasks
    /// that follow the log for each append from memory. The caller must check
    /// [`Frontiers::visible`] itself, in the same step.
    ///
    /// # Errors
    /// [`StorageError::Full`] and [`StorageError::Stalled`] (only for batches other than
    /// transaction markers), [`StorageError::Offline`], [`StorageError::TooLarge`]. The log is
    /// unchanged after an error.
    ///
    /// # Panics
    /// If the base offset of a batch is not the log's end offset, or the term is lower than the
    /// log's last term.
    pub fn append(self: &Rc<Self>, term: Term, entry: Entry) -> Result<Index, StorageError> {
        if matches!(&entry, Entry::Batch { header, .. } if !header.is_control()) {
            self.check_open()?;
            self.check_space()?;
            if self.is_stalled() {
                return Err(StorageError::Stalled);
            }
        }
        self.append_regardless(term, entry)
    }

    /// Appends one entry like [`Log::append`], whether or not there is disk space for it.
    fn append_regardless(self: &Rc<Self>, term: Term, entry: Entry) -> Result<Index, StorageError> {
        self.check_open()?;
        self.check_size(&entry)?;
        // Batches and markers of transactions are acknowledged only after their flush, so the flush
        // must not be delayed.
        let is_awaited = matches!(&entry, Entry::Batch { header, .. } if header.is_transactional());
        let (kind, index, payload, offset) = self.push(term, entry);
        match (offset, self.write_caching().filter(|_| !is_awaited)) {
            (Some(offset), _) => _ = self.journal(kind, term, index, &[&offset.0.to_le_bytes(), &payload]),
            (None, None) => self.journal_batch(Due::Now, term, index, &payload),
            (None, Some(caching)) => self.journal_cached(&caching, term, index, &payload),
        }
        Ok(self.state.borrow().frontiers.appended)
    }

    /// Adds a batch that was just pushed to a commit that is not flushed at once, if the limits of
    /// write caching allow it. Otherwise the batch waits for its flush like any other.
    fn journal_cached(self: &Rc<Self>, caching: &WriteCaching, term: Term, index: Index, payload: &Bytes) {
        let (unflushed, due) = {
            let state = self.state.borrow();
            let unflushed = state.frontiers.appended.0 - state.frontiers.durable.0;
            (unflushed.unsigned_abs(), Due::By(state.last_append + caching.flush_after))
        };
        let gap_max = if self.is_large_batch(payload) { BLOCK } else { 0 };
        let bytes = self.shared.journal.unflushed_bytes() + (ENTRY_HEAD_LEN + gap_max + payload.len()) as u64;
        let records_max = self.config.borrow().flush_records;
        let cached = bytes <= self.shared.config.write_caching_bytes_max && unflushed < records_max;
        let due = if cached { due } else { Due::Now };
        self.journal_batch(due, term, index, payload);
        if cached {
            self.state.borrow_mut().frontiers.on_cached();
        }
    }

    /// Adds the entry to the tail and updates all positions. For a control entry, also returns its
    /// offset.
    fn push(&self, term: Term, entry: Entry) -> (EntryKind, Index, Bytes, Option<Offset>) {
        let mut state = self.state.borrow_mut();
        let state = &mut *state;
        let (index, offset, sequence) = (state.frontiers.appended.next(), state.end_offset, state.sequence + 1);
        let before = state.tail.cost();
        let pushed = match entry {
            Entry::Batch { header, bytes } => {
                assert_eq!(Offset(header.base_offset), offset, "a batch carries the log's end offset");
                assert_eq!(header.size_in_bytes(), bytes.len(), "a batch is as long as its header says");
                state.epochs.on_appended(index, offset, term, false);
                let position = self.is_large_batch(&bytes).then(|| self.next_batch_position(state));
                let payload = state.tail.push_batch(sequence, term, index, &header, &bytes, position);
                state.frontiers.on_appended(index.plus(header.offsets_count() - 1));
                state.end_offset = header.next_offset();
                (EntryKind::Batch, index, payload, None)
            }
            Entry::Control { payload } => {
                state.epochs.on_appended(index, offset, term, true);
                let payload = state.tail.push_control(sequence, term, index, offset, &payload);
                state.frontiers.on_appended(index);
                (EntryKind::Control, index, payload, Some(offset))
            }
        };
        state.last_append = rt::now();
        if before == 0 {
            state.tail_since_ms = rt::unix_ms();
        }
        self.charge(state);
        if state.tail.cost() >= self.shared.config.drain_bytes && before < self.shared.config.drain_bytes {
            self.shared.wake_drain();
        }
        pushed
    }

    /// Returns whether `batch` is large enough to be written without a copy.
    fn is_large_batch(&self, batch: &[u8]) -> bool {
        batch.len() >= self.shared.config.aligned_bytes_min
    }

    /// Returns the position in its segment file that the next batch will have. This is wrong if the
    /// growing segment is closed first; the drain then copies the batch.
    fn next_batch_position(&self, state: &LogState) -> u64 {
        let undrained = state.tail.encoded_len_after(self.segments.end().index.plus(-1));
        self.segments.writer().next_position() + undrained + FRAME_HEADER_LEN as u64
    }

    /// Returns whether the log has as many uncommitted entries as it may have.
    pub fn is_stalled(&self) -> bool {
        let stalled = self.state.borrow().stalled;
        stalled > 0 && stalled > self.shared.stalled_bytes_max()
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
    /// moves [`Frontiers::visible`]; see [`Log::append`].
    pub fn progress(&self) -> &Notify {
        &self.progress
    }

    /// Records that all entries up to `upto` are committed: a majority of the replicas has flushed
    /// them, among them this one. They may be drained and are never truncated.
    pub fn committed(&self, upto: Index) {
        let mut state = self.state.borrow_mut();
        state.on_committed(upto);
        self.charge(&mut state);
    }

    /// Returns the last index that is known to be committed.
    pub fn last_committed(&self) -> Index {
        self.state.borrow().committed()
    }

    /// Returns the term and vote that were saved last.
    pub fn hard_state(&self) -> HardState {
        self.state.borrow().hard_state
    }

    /// Saves the term and vote, in order with the entries. Use [`Log::until_durable`] to wait until
    /// they are durable (S11).
    pub fn save_hard_state(self: &Rc<Self>, hard_state: HardState) -> Ticket {
        if self.state.borrow().leaving {
            return Ticket::NEVER;
        }
        self.state.borrow_mut().hard_state = hard_state;
        self.journal(EntryKind::HardState, hard_state.term, Index::ZERO, &[&encode_vote(hard_state.vote)])
    }

    /// Waits until everything up to `ticket` is durable.
    ///
    /// # Errors
    /// [`StorageError::Offline`] if the log was removed or the storage was shut down first. It is
    /// then unknown whether the entry is durable.
    pub async fn until_durable(&self, ticket: Ticket) -> Result<(), StorageError> {
        let durable = || {
            let state = self.state.borrow();
            let gone = ticket == Ticket::NEVER
                || matches!(state.status, LogStatus::Gone(_))
                || self.shared.journal.is_closed();
            (state.durable_sequence >= ticket.0).then_some(Ok(())).or(gone.then_some(Err(StorageError::Offline)))
        };
        self.progress.until(durable).await
    }

    /// Returns the log start.
    pub fn log_start(&self) -> LogStart {
        self.state.borrow().start()
    }

    /// Moves the log start to `start`, which [`Log::start_at`] returns for an offset. The new start
    /// is durable when this returns; the files before it are deleted in the background. If `start`
    /// is not after the current log start, nothing changes, and this waits until the current start
    /// is durable.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// If `start` is after the committed entries.
    pub async fn set_log_start(self: &Rc<Self>, start: LogStart) -> Result<(), StorageError> {
        let ticket = self.move_log_start(start)?;
        self.until_durable(ticket).await
    }

    /// Like [`Log::set_log_start`], but does not wait. Pass the ticket to [`Log::until_durable`] to
    /// wait until this log start, or a later one, is durable.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// If `start` is after the committed entries.
    pub fn move_log_start(self: &Rc<Self>, start: LogStart) -> Result<Ticket, StorageError> {
        self.check_open()?;
        let committed = self.state.borrow().committed();
        assert!(start.offset <= self.offset_after(committed), "the log start is after the committed entries");
        let start = if start.index > committed.next() { self.start_at(start.offset) } else { start };
        {
            let mut state = self.state.borrow_mut();
            if start.offset <= state.start().offset {
                // An earlier move of the log start may not be durable yet. If it is durable, there
                // is nothing to wait for.
                return Ok(Ticket(state.start_under_way(start.offset).unwrap_or(0)));
            }
            state.move_start(start);
        }
        let ticket = self.journal(EntryKind::TruncatePrefix, start.term, start.index, &[&start.offset.0.to_le_bytes()]);
        self.state.borrow_mut().on_start_journaled(ticket.0);
        if self.config.borrow().shares_start {
            self.shared.start_moved.set(true);
        }
        self.erase_before_start_soon();
        self.progress.notify_all();
        Ok(ticket)
    }

    /// Truncates the log: removes the entries from index `to` on. New entries may be appended at
    /// once, because the truncation precedes them in the journal. The truncation is durable when
    /// this returns.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// If a committed entry would be removed (S3), or if `to` lies inside an entry.
    pub async fn truncate_suffix(self: &Rc<Self>, to: Index) -> Result<(), StorageError> {
        let ticket = self.begin_truncation(to)?;
        self.until_durable(ticket).await
    }

    fn cut(&self, to: Index) -> bool {
        let mut state = self.state.borrow_mut();
        let committed = state.committed();
        assert!(to > committed, "truncating at {to} would remove committed entries, which end at {committed}");
        if to > state.frontiers.appended {
            return false;
        }
        state.tail.truncate_suffix(to);
        let end = state
            .tail
            .entries()
            .back()
            .map_or((state.drained().index, state.drained().offset), |entry| (entry.last.next(), entry.end_offset));
        assert_eq!(end.0, to, "a truncation begins between entries");
        state.end_offset = end.1;
        state.epochs.truncate_suffix(to);
        state.spans.on_truncated(to);
        state.frontiers.on_truncated(Index(to.0 - 1));
        state.durable_before = state.durable_before.min(Index(to.0 - 1));
        if state.recovered.as_ref().is_some_and(|(index, _)| *index >= to) {
            state.recovered = None;
        }
        self.charge(&mut state);
        true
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
        // Terms that ended before the log start are not reported to clients.
        let mut epochs = state.epochs.clone();
        epochs.truncate_prefix(state.start().index);
        epochs.end_offset_for(term, state.start().offset, state.end_offset)
    }

    /// Sets the function that returns the producer state. It is called when a checkpoint is
    /// written. It must not wait, nor call the log.
    pub fn set_state_source(&self, source: StateSource) {
        *self.state_source.borrow_mut() = Some(source);
    }

    /// Sets the function that returns the producers that are still known. It is called when a
    /// compaction begins, which never removes the last batch of such a producer completely. Without
    /// this function the log is not compacted. It must not wait, nor call the log.
    pub fn set_producer_source(&self, source: ProducerSource) {
        *self.producer_source.borrow_mut() = Some(source);
    }

    /// Sets the function that tells compaction about transactions. Without it, no transaction is
    /// open or aborted. It must not wait, nor call the log.
    pub fn set_transaction_source(&self, source: TransactionSource) {
        *self.transaction_source.borrow_mut() = Some(source);
    }

    /// Returns the producer state of the last checkpoint, and the last index that it includes. The
    /// entries after this index must be replayed.
    pub fn recovered_state(&self) -> Option<(Index, Bytes)> {
        self.state.borrow().recovered.clone()
    }

    /// Frees the state that [`Log::recovered_state`] returned. The state source has taken it over.
    pub fn forget_recovered_state(&self) {
        assert!(self.state_source.borrow().is_some(), "the next checkpoint needs the state of producers");
        self.state.borrow_mut().recovered = None;
    }

    /// Returns the size of the log in bytes, in segments and in the tail.
    pub fn size_bytes(&self) -> u64 {
        self.segments.size_bytes() + self.state.borrow().tail.cost()
    }

    /// Returns whether the log's files failed, or the log was removed or released. Such a log
    /// accepts and serves nothing until it is opened again.
    pub fn failed(&self) -> bool {
        self.state.borrow().status != LogStatus::Open
    }

    /// Updates the shard's memory budget after the tail has changed. The tail of a failed log
    /// cannot be drained until the next start, so it does not count. Otherwise one failed log would
    /// make the producers of all other logs wait forever.
    fn charge(&self, state: &mut LogState) {
        let memory = if state.status == LogStatus::Open { state.tail.memory() } else { 0 };
        self.shared.tail_changed(state.charged, memory);
        state.charged = memory;
        let is_stalled = state.status == LogStatus::Open && state.committed() < state.durable_before;
        let stalled = if is_stalled { state.tail.cost_after(state.committed()) } else { 0 };
        self.shared.stalled_changed(state.stalled, stalled);
        state.stalled = stalled;
        self.review_hold(state);
        let cost = if state.status == LogStatus::Open { state.tail.cost() } else { 0 };
        let before = std::mem::replace(&mut state.cost, cost);
        if self.is_loaded_whole() && (before..cost).contains(&(self.drain_bytes() - 1)) {
            self.shared.wake_drain();
        }
    }

    fn is_gone(&self) -> bool {
        matches!(self.state.borrow().status, LogStatus::Gone(_))
    }

    fn check_open(&self) -> Result<(), StorageError> {
        let refuses = self.failed() || self.state.borrow().leaving || self.shared.journal.is_closed();
        if refuses { Err(StorageError::Offline) } else { Ok(()) }
    }

    fn check_size(&self, entry: &Entry) -> Result<(), StorageError> {
        let (bytes, max) = match entry {
            Entry::Batch { bytes, .. } => (bytes.len(), PAYLOAD_BYTES_MAX as usize),
            Entry::Control { payload } => (payload.len(), CONTROL_BYTES_MAX as usize - 8),
        };
        if bytes > max { Err(StorageError::TooLarge { bytes, max }) } else { Ok(()) }
    }
}
