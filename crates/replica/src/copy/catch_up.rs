//! Brings a follower to the end of the leader's segments. From there on, the leader sends it the
//! entries of its tail.
//!
//! Each step begins at the follower's committed position, so a catch-up can end at any time, and
//! the next one continues with any leader.
//!
//! Pieces become a new segment, which must follow the other segments directly. A follower with a
//! [backlog](ailurus_storage::Log::has_backlog) would have to gather all of it first, so it appends
//! the pieces to its journal instead.

use std::time::Duration;

use ailurus_model::{Offset, ReplicaId, Term};
use ailurus_raft::{AppendEntries, MessageBody};
use ailurus_record::BatchHeader;
use ailurus_rt as rt;
use ailurus_storage::segment::SegmentFrame;
use ailurus_storage::{CopiedState, LogPosition, SegmentPiece, StorageError};

use super::copier::{CopyError, CopyThrottle, SegmentCopier};
use crate::format::fields::entry_before;
use crate::format::memos::describe;
use crate::format::pieces::PieceResponse;
use crate::replica::Replica;

/// The time between two looks of a piece that waits for memory in the tails.
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// A follower that copies from the leader of one term.
struct CatchUp<'a> {
    replica: &'a Replica,
    leader: ReplicaId,
    term: Term,
    copier: SegmentCopier<'a>,
    /// The end of the piece that the last step has appended to the journal. The next piece is
    /// requested during its flush, or a follower could be slower than its leader for ever.
    appended_end: Option<LogPosition>,
}

/// Copies the segments of `leader` while it leads in `term`. The future must not be dropped while
/// the replica is open.
pub(crate) async fn catch_up(
    replica: &Replica,
    leader: ReplicaId,
    term: Term,
    throttle: &CopyThrottle,
) -> Result<(), CopyError> {
    let copier = SegmentCopier::new(replica, leader, throttle);
    let mut catch_up = CatchUp { replica, leader, term, copier, appended_end: None };
    let kept_turn = if throttle.keeps_turns { throttle.turn(replica.log()).await } else { None };
    loop {
        let from = match catch_up.appended_end.take() {
            Some(end) => end,
            None => catch_up.committed_position().await?,
        };
        // A turn that is not kept ends after each segment, so that a long log does not delay the
        // short ones.
        let _turn = if kept_turn.is_none() { throttle.turn(replica.log()).await } else { None };
        let step = catch_up.step(from).await;
        replica.staged_bytes.take();
        match step {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            Err(CopyError::MissedTombstones) => catch_up.copier.refill(from.offset).await?,
            Err(error) => return Err(error),
        }
    }
}

impl CatchUp<'_> {
    /// Copies at most one segment. Returns whether the follower has reached the leader's tail.
    async fn step(&mut self, from: LogPosition) -> Result<bool, CopyError> {
        self.check_leader()?;
        self.replica.log().check_space()?;
        self.copier.continue_at(from.offset);
        match self.copier.request(from, None).await? {
            PieceResponse::Unavailable(reason) => Err(CopyError::Unavailable(reason)),
            PieceResponse::Deleted { first, log_start, state } => {
                self.until_durable().await?;
                self.restart(first, log_start, state).await.map(|()| false)
            }
            PieceResponse::Piece { piece, is_last, .. } if self.has_entry_before(piece.end) => {
                self.confirm(piece.end).map(|()| is_last)
            }
            PieceResponse::Piece { piece, is_last, .. }
                if self.prefers_journal(is_last)
                    && let Some(append) = as_message(from, &piece) =>
            {
                if is_last {
                    rt::rare!("replica: the last piece of a catch-up goes through the journal");
                }
                self.append_to_journal(append, &piece).await.map(|()| is_last)
            }
            first_piece => self.extend(from, first_piece).await,
        }
    }

    /// Waits until the committed entries are durable here.
    async fn until_durable(&self) -> Result<(), CopyError> {
        let (log, consensus) = (self.replica.log(), self.replica.consensus());
        log.flush_soon();
        let is_durable = || consensus.is_stopped() || log.last_committed() >= consensus.core().committed();
        self.replica.moved().until(|| is_durable().then_some(())).await;
        self.check_leader()
    }

    /// Returns the position after the committed entries, once they are durable here.
    async fn committed_position(&self) -> Result<LogPosition, CopyError> {
        self.until_durable().await?;
        let core = self.replica.consensus().core();
        let last = core.log().at(core.committed()).expect("the log has its last committed entry");
        Ok(LogPosition { index: last.index.next(), offset: self.replica.committed_end(), term: last.term })
    }

    /// Returns whether the journal is the cheaper way for a piece. Besides a follower with a
    /// backlog, this holds for one that lacks few entries, which needs no file and flush then.
    fn prefers_journal(&self, is_last: bool) -> bool {
        let log = self.replica.log();
        log.has_backlog() || (is_last && log.has_space_for_replicated())
    }

    /// Appends a piece like entries of the leader's tail, as soon as there is memory for it.
    async fn append_to_journal(&mut self, append: AppendEntries, piece: &SegmentPiece) -> Result<(), CopyError> {
        let log = self.replica.log();
        while !log.has_space_for_replicated() {
            self.check_leader()?;
            log.check_space()?;
            rt::sleep(MEMORY_CHECK_INTERVAL).await;
        }
        self.deliver(append, &piece.frames)?;
        self.copier.note_added(piece);
        if self.has_entry_before(piece.end) {
            self.copier.note_installed(piece.end.offset);
            self.appended_end = Some(piece.end);
        }
        Ok(())
    }

    /// Copies the entries up to the end of the leader's segment. `response` has the first of them.
    async fn extend(&mut self, from: LogPosition, mut response: PieceResponse) -> Result<bool, CopyError> {
        self.until_durable().await?;
        let log = self.replica.log();
        let mut copy = log.copy_receiver().begin_extension().await?;
        if copy.end().index != from.index {
            return Err(CopyError::Outdated);
        }
        let (is_last, state) = loop {
            let (piece, is_last, state) = match response {
                PieceResponse::Piece { piece, is_last, state } => (piece, is_last, state),
                PieceResponse::Deleted { first, log_start, state } => {
                    drop(copy);
                    return self.restart(first, log_start, state).await.map(|()| false);
                }
                PieceResponse::Unavailable(reason) => return Err(CopyError::Unavailable(reason)),
            };
            self.check_leader()?;
            log.check_space()?;
            self.copier.append(&mut copy, &piece).await?;
            self.replica
                .staged_bytes
                .update(|bytes| bytes + piece.frames.iter().map(SegmentFrame::encoded_len).sum::<u64>());
            match state {
                Some(state) => break (is_last, state),
                None => response = self.copier.request(piece.end, None).await?,
            }
        };
        copy.finish().await?;
        rt::rare!("replica: a follower installs a copied segment");
        self.install(copy.end(), log.copy_receiver().extend(copy, state)).await.map(|()| is_last)
    }

    /// Lets the log continue at `first`, because the leader has deleted the entries before it.
    async fn restart(&mut self, first: LogPosition, log_start: Offset, state: CopiedState) -> Result<(), CopyError> {
        rt::rare!("replica: a follower's log starts in the middle");
        let log = self.replica.log();
        self.install(first, async { log.copy_receiver().restart_at(first, state).await.map(|()| true) }).await?;
        self.replica.consensus().adopt_start(log_start);
        Ok(())
    }

    /// Makes the log reach `end`. Awaits `change`, which replaces the tail, unless the log already
    /// has the entry there: the entries after that one may count towards a majority (S3).
    async fn install(
        &mut self,
        end: LogPosition,
        change: impl Future<Output = Result<bool, StorageError>>,
    ) -> Result<(), CopyError> {
        self.check_leader()?;
        if !self.has_entry_before(end) {
            let consensus = self.replica.consensus();
            consensus.suspend();
            let changed = change.await;
            consensus.end_suspension(matches!(changed, Ok(true)));
            self.replica.advance();
            if !changed? {
                return Err(CopyError::Outdated);
            }
            self.copier.note_installed(end.offset);
        }
        self.confirm(end)
    }

    fn has_entry_before(&self, end: LogPosition) -> bool {
        self.replica.consensus().has_entry(entry_before(end))
    }

    /// Commits the entries before `end`, and tells the leader that this log has them.
    fn confirm(&self, end: LogPosition) -> Result<(), CopyError> {
        let last = entry_before(end);
        self.deliver(describe(last, &[], last.index)?, &[])
    }

    /// Passes committed entries to the consensus core, as a message that the leader could have
    /// sent.
    fn deliver(&self, append: AppendEntries, frames: &[SegmentFrame]) -> Result<(), CopyError> {
        self.check_leader()?;
        self.replica.consensus().take_message(self.leader, self.term, MessageBody::AppendEntries(append), frames);
        self.replica.refresh();
        Ok(())
    }

    fn check_leader(&self) -> Result<(), CopyError> {
        if self.replica.follows(self.leader, self.term) { Ok(()) } else { Err(CopyError::Outdated) }
    }
}

/// Returns a piece as a message of the leader, unless it was compacted.
fn as_message(from: LogPosition, piece: &SegmentPiece) -> Option<AppendEntries> {
    // Only the entries show whether compaction has changed them; `compacted_below` does not.
    // `describe` refuses gaps before and between them.
    let is_whole = piece.frames.last()?.header().end() == piece.end
        && piece.frames.iter().filter_map(|frame| frame.header().batch).all(|batch| is_as_appended(&batch));
    describe(entry_before(from), &piece.frames, entry_before(piece.end).index).ok().filter(|_| is_whole)
}

/// Returns whether compaction has neither removed records of a batch nor given it a delete horizon.
fn is_as_appended(batch: &BatchHeader) -> bool {
    i64::from(batch.records_count) == batch.offsets_count() && batch.delete_horizon().is_none()
}

#[cfg(test)]
mod tests {
    use ailurus_record::BatchBuilder;

    use super::*;

    #[test]
    fn a_batch_shows_that_it_was_compacted() {
        let mut builder = BatchBuilder::new();
        (0..4).for_each(|time| _ = builder.push(time, Some(b"key"), None, &[]));
        let whole = BatchHeader::parse(&builder.build()).unwrap();
        assert!(is_as_appended(&whole));
        assert!(!is_as_appended(&BatchHeader { records_count: 1, ..whole }));
        // Bit 6 says that the first timestamp is a delete horizon.
        assert!(!is_as_appended(&BatchHeader { attributes: whole.attributes | 1 << 6, ..whole }));
    }
}
