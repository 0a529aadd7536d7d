//! Requests for pieces of another replica's segments, and their responses.

use ailurus_model::{Offset, ReplicaId, Term};
use ailurus_rpc::{Content, Received};
use ailurus_storage::{CopiedState, LogPosition, SegmentPiece};

use super::control::ControlEntry;
use super::fields::{FieldReader, FieldWriter, Malformed};

const UNAVAILABLE: u8 = 1;
const DELETED: u8 = 2;
const PIECE: u8 = 3;

/// A request for the committed entries from one position on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PieceRequest {
    /// The replica that is asked.
    pub(crate) source: ReplicaId,
    /// The term of the sender. A source in a later term refuses the request (S20).
    pub(crate) term: Term,
    pub(crate) from: LogPosition,
    /// The end of the wanted entries. `None` stands for the end of the source's segments.
    pub(crate) until: Option<LogPosition>,
    pub(crate) bytes: u32,
}

/// The response to a [`PieceRequest`].
pub(crate) enum PieceResponse {
    /// The source cannot provide the entries now, for this reason.
    Unavailable(String),
    /// The source has deleted the entries. Its stored entries begin at `first`, where its log has
    /// the given state, and its log start is `log_start`.
    Deleted { first: LogPosition, log_start: Offset, state: CopiedState },
    /// The entries. `is_last` says that the source's segments end with this piece. `state` is the
    /// state at the end of the piece, if it ends a segment and the request had no `until`.
    Piece { piece: SegmentPiece, is_last: bool, state: Option<CopiedState> },
}

impl PieceRequest {
    pub(crate) fn encode(&self) -> Content {
        let mut out = FieldWriter::default();
        out.u64(self.source.0).i32(self.term.0).position(self.from).u32(self.bytes).flag(self.until.is_some());
        if let Some(until) = self.until {
            out.position(until);
        }
        out.finish()
    }

    pub(crate) fn decode(received: &Received) -> Result<PieceRequest, Malformed> {
        let mut reader = FieldReader::new(received);
        let (source, term, from, bytes) = (reader.replica()?, reader.term()?, reader.position()?, reader.u32()?);
        let until = reader.flag()?.then(|| reader.position()).transpose()?;
        Ok(PieceRequest { source, term, from, until, bytes })
    }
}

impl PieceResponse {
    pub(crate) fn encode(&self) -> Content {
        let mut out = FieldWriter::default();
        match self {
            PieceResponse::Unavailable(reason) => _ = out.u8(UNAVAILABLE).blob(reason.as_bytes()),
            PieceResponse::Deleted { first, log_start, state } => {
                write_state(out.u8(DELETED).position(*first).i64(log_start.0), state);
            }
            PieceResponse::Piece { piece, is_last, state } => {
                out.u8(PIECE).frames(&piece.frames).position(piece.end).flag(piece.ends_segment);
                out.i64(piece.tombstones_removed_below.0).i64(piece.compacted_below.0);
                out.flag(*is_last).flag(state.is_some());
                if let Some(state) = state {
                    write_state(&mut out, state);
                }
            }
        }
        out.finish()
    }

    pub(crate) fn decode(received: &Received) -> Result<PieceResponse, Malformed> {
        let reader = &mut FieldReader::new(received);
        Ok(match reader.u8()? {
            UNAVAILABLE => PieceResponse::Unavailable(String::from_utf8_lossy(&reader.blob()?).into_owned()),
            DELETED => PieceResponse::Deleted {
                first: reader.position()?,
                log_start: reader.offset()?,
                state: read_state(reader)?,
            },
            PIECE => PieceResponse::Piece {
                piece: SegmentPiece {
                    frames: reader.frames()?,
                    end: reader.position()?,
                    ends_segment: reader.flag()?,
                    tombstones_removed_below: reader.offset()?,
                    compacted_below: reader.offset()?,
                },
                is_last: reader.flag()?,
                state: reader.flag()?.then(|| read_state(reader)).transpose()?,
            },
            _ => return Err(Malformed("a response is of an unknown kind")),
        })
    }
}

fn write_state(out: &mut FieldWriter, state: &CopiedState) {
    out.count(state.controls.len());
    for (index, payload) in &state.controls {
        out.i64(index.0).blob(payload);
    }
    out.blob(state.producers.as_deref().unwrap_or_default());
}

fn read_state(reader: &mut FieldReader<'_>) -> Result<CopiedState, Malformed> {
    let controls = reader.list(|reader| {
        let (index, payload) = (reader.index()?, reader.blob()?);
        ControlEntry::decode(&payload).map(|_| (index, payload))
    })?;
    Ok(CopiedState { controls, producers: Some(reader.blob()?).filter(|state| !state.is_empty()) })
}
