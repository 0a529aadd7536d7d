//! Requests pieces of another replica's log, and replaces segments of this log by them.
//!
//! # Deleted keys
//!
//! Each replica compacts its log by itself. Compaction first removes the values that a tombstone
//! deletes, and after `delete.retention.ms` the tombstone. A log that is put together from two
//! replicas could get a value from one, and a gap in place of its tombstone from the other. The key
//! would then exist again. So each piece is checked in both directions:
//!
//! - If the source may have removed tombstones within the piece, this log must not have their
//!   values. Otherwise this log is copied again from its beginning ([`SegmentCopier::refill`]).
//! - If this log may have removed tombstones after the start of the piece, the source must not have
//!   their values. Otherwise the piece is refused until the source has compacted its log.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_model::{Offset, ReplicaId};
use ailurus_rpc::{CallError, Received};
use ailurus_rt as rt;
use ailurus_storage::{Log, LogPosition, SegmentCopy, SegmentPiece, StorageError};

use crate::config::ReplicationConfig;
use crate::format::fields::Malformed;
use crate::format::pieces::{PieceRequest, PieceResponse};
use crate::replica::Replica;

/// Size in bytes of the largest response: the largest request of a client, and the producer state.
const RESPONSE_BYTES_MAX: u32 = 101 << 20;
/// Size in bytes of a response for which a connection has room beside its other calls. The largest
/// one needs the whole connection, and waits for the polls that stay open there for a second.
const RESPONSE_BYTES_SHARED: u32 = 4 << 20;

/// The reason why a copy has ended early. Segments that were installed before are kept.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("the response is not valid: {0}")]
    Malformed(#[from] Malformed),
    #[error(transparent)]
    Log(#[from] StorageError),
    #[error("the other replica cannot provide the entries: {0}")]
    Unavailable(String),
    #[error("the other replica has removed tombstones whose values this replica may still have")]
    MissedTombstones,
    #[error("the leader or the log has changed during the copy")]
    Outdated,
}

/// Limits how many replicas of a shard copy at a time, and how fast.
pub(crate) struct CopyThrottle {
    turns: Rc<Semaphore>,
    /// Whether a replica keeps its turn until it has caught up.
    pub(super) keeps_turns: bool,
    bytes_per_second: Cell<u64>,
    /// The time at which all bytes so far are paid for.
    paid_at: Cell<rt::Instant>,
    copied_bytes: Cell<u64>,
}

impl CopyThrottle {
    pub(crate) fn new(config: &ReplicationConfig) -> CopyThrottle {
        CopyThrottle {
            turns: Semaphore::new(config.copies_max),
            keeps_turns: false,
            bytes_per_second: Cell::new(config.copy_bytes_per_second),
            paid_at: Cell::new(rt::Instant::ZERO),
            copied_bytes: Cell::new(0),
        }
    }

    /// Returns a throttle under which copies end one after the other, because only a complete move
    /// relieves a broker.
    pub(crate) fn of_moves(config: &ReplicationConfig) -> CopyThrottle {
        CopyThrottle { keeps_turns: true, ..CopyThrottle::new(config) }
    }

    /// Changes the rate, from the next piece on.
    pub(crate) fn set_rate(&self, bytes_per_second: u64) {
        if bytes_per_second > 2 * self.bytes_per_second.replace(bytes_per_second.max(1)) {
            self.paid_at.set(rt::now());
        }
    }

    /// Returns the number of bytes that were copied since the start of the process.
    pub(crate) fn copied_bytes(&self) -> u64 {
        self.copied_bytes.get()
    }

    /// Waits until one more replica may copy. The broker's own logs do not wait, because everything
    /// else depends on them.
    pub(crate) async fn turn(&self, log: &Log) -> Option<Units> {
        if log.config().internal { None } else { Some(self.turns.acquire(1).await) }
    }

    /// Waits for the time that `bytes` may take, counted from `begun`.
    async fn pay(&self, begun: rt::Instant, bytes: u64) {
        self.copied_bytes.update(|copied| copied + bytes);
        let cost = Duration::from_nanos(bytes * 1_000_000_000 / self.bytes_per_second.get());
        self.paid_at.update(|paid_at| paid_at.max(begun) + cost);
        rt::sleep(self.paid_at.get() - rt::now()).await;
    }
}

/// The state of a replica that copies from one source.
pub(crate) struct SegmentCopier<'a> {
    replica: &'a Replica,
    source: ReplicaId,
    throttle: &'a CopyThrottle,
    /// The records before the next piece contain no value that a tombstone before this offset
    /// deletes.
    compacted_below: Offset,
    /// The offset up to which the source's entries have become a part of the log.
    installed_end: Offset,
}

impl<'a> SegmentCopier<'a> {
    pub(crate) fn new(replica: &'a Replica, source: ReplicaId, throttle: &'a CopyThrottle) -> Self {
        SegmentCopier { replica, source, throttle, compacted_below: Offset::ZERO, installed_end: Offset::ZERO }
    }

    /// Resets `compacted_below` if the log has records before `from` that did not come from the
    /// source, such as entries of its own tail. These records may contain any deleted value.
    pub(super) fn continue_at(&mut self, from: Offset) {
        if from > self.installed_end {
            self.compacted_below = Offset::ZERO;
        }
    }

    /// Records that the pieces before `end` have become a part of the log.
    pub(super) fn note_installed(&mut self, end: Offset) {
        self.installed_end = end;
    }

    /// Requests the piece that begins at `from`.
    pub(super) async fn request(
        &self,
        from: LogPosition,
        until: Option<LogPosition>,
    ) -> Result<PieceResponse, CopyError> {
        let (bytes, begun) = (self.piece_bytes(), rt::now());
        let request = PieceRequest { source: self.source, term: self.replica.term(), from, until, bytes };
        let mut response = self.call(request, bytes + bytes / 2).await;
        for bytes_max in [RESPONSE_BYTES_SHARED, RESPONSE_BYTES_MAX] {
            if matches!(response, Err(CopyError::Call(CallError::TooLarge))) {
                response = self.call(request, bytes_max).await;
            }
        }
        let response = response?;
        self.throttle.pay(begun, response.bytes() as u64).await;
        Ok(PieceResponse::decode(&response)?)
    }

    fn piece_bytes(&self) -> u32 {
        self.replica.consensus().links().config.piece_bytes
    }

    async fn call(&self, request: PieceRequest, response_bytes_max: u32) -> Result<Received, CopyError> {
        let consensus = self.replica.consensus();
        let to = consensus.endpoint(self.source).filter(|_| !consensus.is_stopped()).ok_or(CopyError::Outdated)?;
        Ok(consensus.links().network.call(to, request.encode(), response_bytes_max).await?)
    }

    /// Adds a piece of the source to `copy`, unless a deleted key could return by this.
    pub(super) async fn append(&mut self, copy: &mut SegmentCopy, piece: &SegmentPiece) -> Result<(), CopyError> {
        let (log, from) = (self.replica.log(), copy.end());
        if piece.end.index <= from.index {
            return Err(CopyError::Unavailable("it does not know that they are committed".to_owned()));
        }
        if from.offset <= log.log_start().offset {
            self.compacted_below = piece.compacted_below;
        }
        let is_missed = piece.tombstones_removed_below > from.offset.max(self.compacted_below);
        if is_missed && !rt::planted!("copy across removed tombstones") {
            return Err(CopyError::MissedTombstones);
        }
        if log.copy_source().tombstones_removed_below() > from.offset.max(piece.compacted_below) {
            return Err(CopyError::Unavailable("it has values that this replica has deleted".to_owned()));
        }
        self.note_added(piece);
        Ok(copy.append(piece).await?)
    }

    /// Records that this log gets the values of `piece`, which later tombstones may delete.
    pub(super) fn note_added(&mut self, piece: &SegmentPiece) {
        self.compacted_below = self.compacted_below.min(piece.compacted_below);
    }

    /// Replaces all segments that begin before `end` by the source's entries, oldest first.
    pub(super) async fn refill(&mut self, end: Offset) -> Result<(), CopyError> {
        rt::rare!("replica: a log is copied again because tombstones were removed");
        // Each replaced segment makes all later ones dirty. A pass after each of them would rewrite
        // the rest of the log, and with it the segment that is being copied.
        let _pause = self.replica.log().pause_compaction();
        let mut next = self.replica.log_start();
        while next < end {
            next = self.replace(next, false).await?;
            self.note_installed(next);
        }
        Ok(())
    }

    /// Replaces the segment that holds the offset `at`, and returns the offset at its end. With
    /// `keeps_readable`, only the pieces that cannot be read here are requested.
    pub(super) async fn replace(&mut self, at: Offset, keeps_readable: bool) -> Result<Offset, CopyError> {
        // A pass of compaction or an erasure may rewrite the segment during its copy. A refill does
        // not begin again for this reason.
        loop {
            if let Some(end) = self.try_replace(at, keeps_readable).await? {
                return Ok(end);
            }
        }
    }

    /// Like [`SegmentCopier::replace`], but returns `None` if the segment has changed during the
    /// copy.
    async fn try_replace(&mut self, at: Offset, keeps_readable: bool) -> Result<Option<Offset>, CopyError> {
        let log = self.replica.log();
        let mut copy = log.copy_receiver().begin_replacement(at).await?.ok_or(CopyError::Outdated)?;
        let until = copy.until().expect("a replacement ends where its segment ends");
        while copy.end().index < until.index {
            if keeps_readable
                && let Ok(own) =
                    log.copy_source().read_piece(copy.end(), Some(until), self.piece_bytes() as usize).await
            {
                // Compaction may not have seen the tombstones of a damaged batch.
                self.compacted_below = Offset::ZERO;
                copy.append(&own).await?;
                continue;
            }
            match self.request(copy.end(), Some(until)).await? {
                PieceResponse::Piece { piece, .. } => self.append(&mut copy, &piece).await?,
                PieceResponse::Deleted { first, .. } => {
                    skip_deleted(log, &mut copy, if first.index < until.index { first } else { until }).await?;
                }
                PieceResponse::Unavailable(reason) => return Err(CopyError::Unavailable(reason)),
            }
        }
        copy.finish().await?;
        Ok(log.copy_receiver().replace_segment(copy).await?.then_some(until.offset))
    }
}

/// Deletes the records before `end` as the source has done, and leaves them out of `copy`.
async fn skip_deleted(log: &Rc<Log>, copy: &mut SegmentCopy, end: LogPosition) -> Result<(), StorageError> {
    log.writer().set_log_start(log.start_at(end.offset)).await?;
    let (tombstones_removed_below, compacted_below) = Default::default();
    copy.append(&SegmentPiece {
        frames: Vec::new(),
        end,
        ends_segment: false,
        tombstones_removed_below,
        compacted_below,
    })
    .await
}
