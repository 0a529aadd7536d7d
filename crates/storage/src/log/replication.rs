//! The operations of a log that only its replication needs.

use std::rc::Rc;

use ailurus_model::Index;
use ailurus_record::BatchHeader;

use super::Log;
use crate::StorageError;
use crate::entry::{Entry, Ticket};
use crate::journal::format::EntryKind;
use crate::position::LogStart;
use crate::segment::{Body, Frame};

impl Log {
    /// Returns whether everything up to `ticket` is durable; see [`Log::until_durable`].
    pub fn is_durable(&self, ticket: Ticket) -> bool {
        self.state.borrow().durable_sequence >= ticket.0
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

    /// Returns the last index of the last entry that is known to be committed. An entry of which
    /// some records were deleted is committed as a whole.
    pub fn last_committed_entry(&self) -> Index {
        let state = self.state.borrow();
        let committed = state.committed();
        let entry = state.tail.entries().iter().find(|entry| entry.last >= committed);
        entry.filter(|entry| entry.frame.index <= committed).map_or(committed, |entry| entry.last)
    }

    /// Calls `visit` with each entry of the tail after the index `after`, and with the position
    /// after this entry, until `visit` returns false. `visit` must not change the log.
    pub fn visit_tail(&self, after: Index, mut visit: impl FnMut(&Frame, LogStart) -> bool) {
        let state = self.state.borrow();
        let entries = state.tail.entries();
        let first = entries.partition_point(|entry| entry.last <= after);
        entries.range(first..).all(|entry| visit(&entry.frame, entry.end()));
    }

    /// Returns whether there is disk space for batches of clients.
    ///
    /// # Errors
    /// [`StorageError::Full`].
    pub fn check_space(&self) -> Result<(), StorageError> {
        let is_refused = self.shared.is_full() && !self.config.borrow().internal;
        if is_refused { Err(StorageError::Full) } else { Ok(()) }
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
    pub fn append_replicated(self: &Rc<Self>, frame: &Frame) -> Result<Index, StorageError> {
        assert_eq!(frame.index, self.frontiers().appended.next(), "an entry of another replica follows the log's end");
        let entry = match &frame.body {
            Body::Batch(bytes) => {
                let header = BatchHeader::parse(bytes).expect("the entries of a message are checked when it arrives");
                Entry::Batch { header, bytes: bytes.clone() }
            }
            Body::Control { payload, .. } => Entry::Control { payload: payload.clone() },
        };
        self.append_regardless(frame.term, entry)
    }

    /// Truncates the log like [`Log::truncate_suffix`], but does not wait. The truncation is
    /// durable when the ticket is.
    ///
    /// # Errors
    /// [`StorageError::Offline`].
    ///
    /// # Panics
    /// As [`Log::truncate_suffix`].
    pub fn begin_truncation(self: &Rc<Self>, to: Index) -> Result<Ticket, StorageError> {
        self.check_open()?;
        let end = self.end_offset();
        if !self.cut(to) {
            return Ok(Ticket(0));
        }
        if self.end_offset() < end {
            self.erase_from_journal_soon();
        }
        let ticket = self.journal(EntryKind::TruncateSuffix, self.last_term(), to, &[]);
        self.progress.notify_all();
        Ok(ticket)
    }
}
