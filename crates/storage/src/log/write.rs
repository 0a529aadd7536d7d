//! Changes a log: appends, truncations, hard states and log starts. They reach the journal in the
//! order of the calls.

use std::rc::Rc;

use ailurus_model::{Index, Offset, Term};
use ailurus_record::BatchHeader;
use ailurus_rt as rt;
use bytes::Bytes;

use super::replica_log::Log;
use super::state::LogState;
use crate::config::WriteCaching;
use crate::entry::{JournalTicket, LogEntry, StoredHardState, encode_vote};
use crate::error::StorageError;
use crate::journal::format::{BLOCK, ENTRY_HEAD_LEN, EntryKind};
use crate::journal::open_commit::Due;
use crate::position::LogStart;
use crate::segment::format::frame::{CONTROL_BYTES_MAX, FRAME_HEADER_LEN, PAYLOAD_BYTES_MAX};
use crate::segment::{FrameBody, SegmentFrame};

/// Changes one log, in memory and in the journal.
#[derive(Clone, Copy)]
pub struct LogWriter<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the writer, which appends to the log and truncates it.
    pub fn writer(self: &Rc<Self>) -> LogWriter<'_> {
        LogWriter { log: self }
    }
}

impl<'a> LogWriter<'a> {
    /// Appends one entry to the log: to the tail and to the shard's next commit. Never waits. The
    /// caller must have verified the checksum of a batch, because the journal relies on it.
    ///
    /// Returns the last index of the entry. The entry is durable when [`crate::Frontiers::durable`]
    /// has reached this index and `truncations` is unchanged. Consumers may read it when
    /// [`crate::Frontiers::visible`] has reached this index. With `write.caching` this is already
    /// so when this function returns, as long as the number of unflushed bytes and records is
    /// within its limits. [`Log::progress`] is not notified in that case, because it would wake the
    /// tasks that follow the log for each append from memory. The caller must check
    /// [`crate::Frontiers::visible`] itself, in the same step.
    ///
    /// # Errors
    /// [`StorageError::Full`] and [`StorageError::Stalled`] (only for batches other than
    /// transaction markers), [`StorageError::Offline`], [`StorageError::TooLarge`]. The log is
    /// unchanged after an error.
    ///
    /// # Panics
    /// If the base offset of a batch is not the log's end offset, or the term is lower than the
    /// log's last term.
    pub fn append(self, term: Term, entry: LogEntry) -> Result<Index, StorageError> {
        if matches!(&entry, LogEntry::Batch { header, .. } if !header.is_control()) {
            self.log.check_open()?;
            self.log.check_space()?;
            if self.log.is_stalled() {
                return Err(StorageError::Stalled);
            }
        }
        self.append_regardless(term, entry)
    }

    /// Appends an entry of another replica, unchanged. It is accepted without disk space and with
    /// any number of uncommitted entries, because the other replica has decided that the log
    /// contains it; see [`Log::check_space`].
    ///
    /// # Errors
    /// [`StorageError::Offline`], [`StorageError::TooLarge`]. The log is unchanged after an error.
    ///
    /// # Panics
    /// If the entry does not follow the log's end, or is not a valid batch.
    pub fn append_replicated(self, frame: &SegmentFrame) -> Result<Index, StorageError> {
        assert_eq!(
            frame.index,
            self.log.frontiers().appended.next(),
            "an entry of another replica follows the log's end"
        );
        let entry = match &frame.body {
            FrameBody::Batch(bytes) => {
                let header = BatchHeader::parse(bytes).expect("the entries of a message are checked when it arrives");
                LogEntry::Batch { header, bytes: bytes.clone() }
            }
            FrameBody::Control { payload, .. } => LogEntry::Control { payload: payload.clone() },
        };
        self.append_regardless(frame.term, entry)
    }

    /// Appends one entry like [`LogWriter::append`], whether or not there is disk space for it.
    fn append_regardless(self, term: Term, entry: LogEntry) -> Result<Index, StorageError> {
        self.log.check_open()?;
        self.check_size(&entry)?;
        // Batches and markers of transactions are acknowledged only after their flush, so the flush
        // must not be delayed.
        let is_awaited = matches!(&entry, LogEntry::Batch { header, .. } if header.is_transactional());
        let (kind, index, payload, offset) = self.push(term, entry);
        match (offset, self.log.write_caching().filter(|_| !is_awaited)) {
            (Some(offset), _) => _ = self.log.journal().add(kind, term, index, &[&offset.0.to_le_bytes(), &payload]),
            (None, None) => self.log.journal().add_batch(Due::Now, term, index, &payload),
            (None, Some(caching)) => self.journal_cached(&caching, term, index, &payload),
        }
        Ok(self.log.state().frontiers.appended)
    }

    /// Adds a batch that was just pushed to a commit that is not flushed at once, if the limits of
    /// write caching allow it. Otherwise the batch waits for its flush like any other.
    fn journal_cached(self, caching: &WriteCaching, term: Term, index: Index, payload: &Bytes) {
        let (unflushed, due) = {
            let state = self.log.state();
            let unflushed = state.frontiers.appended.0 - state.frontiers.durable.0;
            (unflushed.unsigned_abs(), Due::By(state.last_append + caching.flush_after))
        };
        let gap_max = if self.log.journal().is_large_batch(payload) { BLOCK } else { 0 };
        let bytes = self.log.shared().journal.unflushed_bytes() + (ENTRY_HEAD_LEN + gap_max + payload.len()) as u64;
        let records_max = self.log.borrow_config().flush_records;
        let cached = bytes <= self.log.shared().config.write_caching_bytes_max && unflushed < records_max;
        let due = if cached { due } else { Due::Now };
        self.log.journal().add_batch(due, term, index, payload);
        if cached {
            self.log.state_mut().frontiers.on_cached();
        }
    }

    /// Adds the entry to the tail and updates all positions. For a control entry, also returns its
    /// offset.
    fn push(self, term: Term, entry: LogEntry) -> (EntryKind, Index, Bytes, Option<Offset>) {
        let mut state = self.log.state_mut();
        let state = &mut *state;
        let (index, offset, sequence) =
            (state.frontiers.appended.next(), state.end_offset, state.journal.sequence() + 1);
        let (before, shared) = (state.tail.cost(), self.log.shared());
        let pushed = match entry {
            LogEntry::Batch { header, bytes } => {
                assert_eq!(Offset(header.base_offset), offset, "a batch carries the log's end offset");
                assert_eq!(header.size_in_bytes(), bytes.len(), "a batch is as long as its header says");
                state.epochs.on_appended(index, offset, term, false);
                let position = self.log.journal().is_large_batch(&bytes).then(|| self.next_batch_position(state));
                if let Some(delay) = shared.delay_for(bytes.len())
                    && !self.log.borrow_config().internal
                {
                    shared.journal.delay.add(delay);
                }
                let payload = state.tail.push_batch(sequence, term, index, &header, &bytes, position);
                state.frontiers.on_appended(index.plus(header.offsets_count() - 1));
                state.end_offset = header.next_offset();
                (EntryKind::Batch, index, payload, None)
            }
            LogEntry::Control { payload } => {
                state.epochs.on_appended(index, offset, term, true);
                let payload = state.tail.push_control(sequence, term, index, offset, &payload);
                state.frontiers.on_appended(index);
                (EntryKind::Control, index, payload, Some(offset))
            }
        };
        state.last_append = rt::now();
        if before == 0 {
            state.growing_since = state.last_append;
            if state.spilled.is_empty() {
                state.tail_since_ms = rt::unix_ms();
            }
        }
        self.log.charge(state);
        if state.tail.cost() >= shared.config.drain_bytes && before < shared.config.drain_bytes {
            shared.wake_drain();
        }
        pushed
    }

    /// Returns the position in its segment file that the next batch will have. This is wrong if the
    /// growing segment is closed first; the drain then copies the batch.
    fn next_batch_position(self, state: &LogState) -> u64 {
        let undrained = state.tail.encoded_len_after(self.log.segments().end().index.plus(-1));
        self.log.segments().writer().next_position() + state.spilled.bytes() + undrained + FRAME_HEADER_LEN as u64
    }

    fn check_size(self, entry: &LogEntry) -> Result<(), StorageError> {
        let (bytes, max) = match entry {
            LogEntry::Batch { bytes, .. } => (bytes.len(), PAYLOAD_BYTES_MAX as usize),
            LogEntry::Control { payload } => (payload.len(), CONTROL_BYTES_MAX as usize - 8),
        };
        if bytes > max { Err(StorageError::TooLarge { bytes, max }) } else { Ok(()) }
    }

    /// Saves the term and vote, in order with the entries. Use [`Log::until_durable`] to wait until
    /// they are durable (S11).
    pub fn save_hard_state(self, hard_state: StoredHardState) -> JournalTicket {
        if self.log.state().leaving {
            return JournalTicket::NEVER;
        }
        self.log.state_mut().hard_state = hard_state;
        self.log.journal().add(EntryKind::HardState, hard_state.term, Index::ZERO, &[&encode_vote(hard_state.vote)])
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
    pub async fn set_log_start(self, start: LogStart) -> Result<(), StorageError> {
        let ticket = self.move_log_start(start)?;
        self.log.until_durable(ticket).await
    }

    /// Like [`LogWriter::set_log_start`], but does not wait. Pass the ticket to
    /// [`Log::until_durable`] to wait until this log start, or a later one, is durable.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// If `start` is after the committed entries.
    pub fn move_log_start(self, start: LogStart) -> Result<JournalTicket, StorageError> {
        self.log.check_open()?;
        let committed = self.log.state().committed();
        assert!(start.offset <= self.log.offset_after(committed), "the log start is after the committed entries");
        let start = if start.index > committed.next() { self.log.start_at(start.offset) } else { start };
        {
            let mut state = self.log.state_mut();
            if start.offset <= state.start().offset {
                // An earlier move of the log start may not be durable yet. If it is durable, there
                // is nothing to wait for.
                return Ok(JournalTicket(state.start_under_way(start.offset).unwrap_or(0)));
            }
            state.move_start(start);
        }
        // A producer may repeat a batch that was deleted meanwhile. After a restart, storage may
        // drop such batches before the producer state is rebuilt from them.
        self.log.checkpointer().save_state_before(start.index);
        let offset = start.offset.0.to_le_bytes();
        let ticket = self.log.journal().add(EntryKind::TruncatePrefix, start.term, start.index, &[&offset]);
        self.log.state_mut().on_start_journaled(ticket.0);
        if self.log.borrow_config().shares_start {
            self.log.shared().start_moved.set(true);
        }
        self.log.erasure().erase_before_start_soon();
        self.log.progress().notify_all();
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
    pub fn truncate_suffix(self, to: Index) -> rt::BorrowingFuture<'a, Result<(), StorageError>> {
        Box::pin(async move {
            let ticket = self.begin_truncation(to)?;
            self.log.until_durable(ticket).await
        })
    }

    /// Truncates the log like [`LogWriter::truncate_suffix`], but does not wait. The truncation is
    /// durable when the ticket is.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// As [`LogWriter::truncate_suffix`].
    pub fn begin_truncation(self, to: Index) -> Result<JournalTicket, StorageError> {
        self.log.check_open()?;
        let end = self.log.end_offset();
        if !self.cut(to) {
            return Ok(JournalTicket(0));
        }
        if self.log.end_offset() < end {
            self.log.erasure().erase_from_journal_soon();
            if self.log.early_writer().is_outdated() || self.log.segments().writer().is_soiled() {
                self.log.erasure().erase_after_end_soon();
            }
        }
        let ticket = self.log.journal().add(EntryKind::TruncateSuffix, self.log.last_term(), to, &[]);
        self.log.progress().notify_all();
        Ok(ticket)
    }

    fn cut(self, to: Index) -> bool {
        let mut state = self.log.state_mut();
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
        state.journal.on_truncated(to);
        state.frontiers.on_truncated(Index(to.0 - 1));
        state.durable_before = state.durable_before.min(Index(to.0 - 1));
        if state.recovered.as_ref().is_some_and(|(index, _)| *index >= to) {
            state.recovered = None;
        }
        self.log.charge(&state);
        true
    }
}
