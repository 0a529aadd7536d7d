//! Answers the requests of other replicas for committed entries. Any replica can be a source.

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_storage::{Log, LogPosition, LogReadError, SegmentPiece};

use crate::format::pieces::{PieceRequest, PieceResponse};
use crate::replica::Replica;

/// Maximum size of a piece in bytes, whatever a request asks for. A single entry may be larger.
const PIECE_BYTES_MAX: u32 = 4 << 20;

/// Returns the entries that a request asks for.
pub(crate) async fn answer(replica: &Replica, request: PieceRequest) -> PieceResponse {
    let response = from_log(replica.log(), request).await;
    // The other replica must not hold entries as committed that the leader of its term may lack
    // (S20).
    if replica.term() > request.term {
        PieceResponse::Unavailable("it is in a later term".to_owned())
    } else {
        response
    }
}

async fn from_log(log: &Rc<Log>, request: PieceRequest) -> PieceResponse {
    let deleted = |first| PieceResponse::Deleted {
        first,
        log_start: log.log_start().offset,
        state: log.copy_source().state_at(first),
    };
    if request.from.index < log.first_boundary().index {
        return deleted(log.first_boundary());
    }
    match read(log, request).await {
        Ok(piece) => PieceResponse::Piece {
            is_last: piece.end.index >= log.drained().index,
            state: (piece.ends_segment && request.until.is_none()).then(|| log.copy_source().state_at(piece.end)),
            piece,
        },
        // Damage in deleted records is never repaired, so the other replica continues after it.
        Err(LogReadError::Damaged(damage)) if damage.to <= log.log_start().offset => {
            deleted(boundary_at(log, damage.to))
        }
        Err(error) => PieceResponse::Unavailable(error.to_string()),
    }
}

/// Returns the position of the entry that begins at `offset`, limited to the stored and drained
/// entries.
fn boundary_at(log: &Log, offset: Offset) -> LogPosition {
    match (log.first_boundary(), log.drained()) {
        (first, _) if offset <= first.offset => first,
        (_, drained) if offset >= drained.offset => drained,
        _ => log.start_at(offset),
    }
}

async fn read(log: &Rc<Log>, request: PieceRequest) -> Result<SegmentPiece, LogReadError> {
    let bytes = request.bytes.min(PIECE_BYTES_MAX) as usize;
    let mut piece = log.copy_source().read_piece(request.from, request.until, bytes).await?;
    // Entries that are in a segment of the other replica may still be in the tail here.
    if let Some(until) = request.until.filter(|_| piece.end == request.from) {
        add_from_tail(log, &mut piece, until, bytes);
    }
    Ok(piece)
}

/// Adds the committed entries of the tail that follow the piece, up to `until` and about `bytes`.
fn add_from_tail(log: &Log, piece: &mut SegmentPiece, until: LogPosition, mut bytes: usize) {
    let limit = until.index.min(log.last_committed().next());
    log.visit_tail(piece.end.index.plus(-1), |frame, end| {
        let is_wanted = bytes > 0 && frame.index == piece.end.index && end.index <= limit;
        if is_wanted {
            bytes = bytes.saturating_sub(frame.payload_len());
            piece.frames.push(frame.clone());
            piece.end = end;
        }
        is_wanted
    });
}
