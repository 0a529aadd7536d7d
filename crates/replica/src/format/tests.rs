//! Tests that all formats are read as they were written, and that damaged bytes do no harm.

use ailurus_model::{Index, NodeId, Offset, ReplicaId, ShardId, Term, Voter};
use ailurus_raft::{AppendResponse, EntryId, LogMatch, MessageBody};
use ailurus_record::BatchBuilder;
use ailurus_rpc::{Content, Received};
use ailurus_storage::segment::{self, SegmentFrame};
use ailurus_storage::{CopiedState, SegmentPiece};

use super::control::ControlEntry;
use super::fields::{FieldReader, FieldWriter};
use super::pieces::{PieceRequest, PieceResponse};
use super::rows::{MessageRow, RowBody, describe};
use crate::membership::ReplicaSet;
use crate::transport::pulses::Pulse;

const LAST: EntryId = EntryId { term: Term(2), index: Index(4) };

fn frames() -> Vec<SegmentFrame> {
    let members = ReplicaSet::of_voters(&[Voter { node: NodeId(1), replica: ReplicaId(7) }]);
    let control = segment::FrameBody::Control { offset: Offset(0), payload: ControlEntry::Members(members).encode() };
    let mut batch = BatchBuilder::new();
    batch.push(1, None, Some(b"value"), &[]);
    let batch = segment::FrameBody::Batch(batch.build());
    vec![
        SegmentFrame { term: Term(3), index: Index(5), body: control },
        SegmentFrame { term: Term(3), index: Index(6), body: batch },
    ]
}

fn row(body: RowBody) -> MessageRow {
    MessageRow { to: ReplicaId(1), from: ReplicaId(2), term: Term(3), body }
}

fn append(frames: Vec<SegmentFrame>) -> MessageRow {
    row(RowBody::Core(MessageBody::AppendEntries(describe(LAST, &frames, Index(4)).unwrap()), frames))
}

fn encode(row: &MessageRow) -> Content {
    let mut out = FieldWriter::default();
    row.write(&mut out);
    out.finish()
}

fn arrived(content: &Content) -> Received {
    Received { head: content.head.clone(), payload: content.payload.concat().into() }
}

fn piece() -> Content {
    let (end, below) = (segment::LogPosition::START, Offset(3));
    let piece = SegmentPiece {
        frames: frames(),
        end,
        ends_segment: true,
        tombstones_removed_below: below,
        compacted_below: below.next(),
    };
    let controls = vec![(Index(1), ControlEntry::LogStart(below).encode())];
    PieceResponse::Piece { piece, is_last: false, state: Some(CopiedState { controls, producers: Some("p".into()) }) }
        .encode()
}

#[test]
fn rows_and_pieces_are_read_as_they_were_written() {
    let answer = |position| MessageBody::AppendResponse(AppendResponse { position, attempt: 8, round: 9 });
    let bodies = [
        MessageBody::Heartbeat,
        MessageBody::HeartbeatResponse { complete: true },
        answer(LogMatch::Agrees { appended: Index(3), flushed: Index(-1) }),
        answer(LogMatch::Differs { candidate: LAST }),
        MessageBody::RequestPreVote { last: LAST },
        MessageBody::PreVoteResponse { granted: true },
        MessageBody::RequestVote { last: LAST, transfer: true },
        MessageBody::VoteResponse { granted: false },
        MessageBody::Outdated,
        MessageBody::TimeoutNow,
    ];
    let rows = bodies.into_iter().map(|body| row(RowBody::Core(body, Vec::new())));
    let pulse = RowBody::Pulse(Pulse { shard: ShardId(1), checksum: 2, sent_at: 3, confirmed: 4 });
    let others = [
        RowBody::Busy,
        RowBody::Behind,
        RowBody::Quiesce,
        RowBody::Resume,
        RowBody::Deleted(Offset(5)),
        RowBody::Urgent(Index(6)),
        pulse,
    ]
    .map(row);
    for row in rows.chain(others).chain([append(frames())]) {
        assert_eq!(MessageRow::read(&mut FieldReader::new(&arrived(&encode(&row)))), Ok(row));
    }
    assert_eq!(PieceResponse::decode(&arrived(&piece())).unwrap().encode(), piece());
}

#[test]
fn a_heartbeat_has_the_documented_bytes() {
    let bytes = encode(&row(RowBody::Core(MessageBody::Heartbeat, Vec::new()))).head;
    assert_eq!(bytes[..], [1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 1]);
}

#[test]
fn batches_are_neither_copied_when_sent_nor_when_received() {
    let address = |row: &MessageRow| match &row.body {
        RowBody::Core(_, frames) if let segment::FrameBody::Batch(batch) = &frames[1].body => batch.as_ptr(),
        other => panic!("{other:?}"),
    };
    let sent = append(frames());
    assert_eq!(encode(&sent).payload[0].as_ptr(), address(&sent));
    let received = arrived(&encode(&sent));
    assert_eq!(address(&MessageRow::read(&mut FieldReader::new(&received)).unwrap()), received.payload.as_ptr());
}

#[test]
fn each_flipped_bit_of_a_batch_is_detected() {
    let Received { head, payload } = arrived(&encode(&append(frames())));
    for bit in 0..8 * payload.len() {
        let mut damaged = payload.to_vec();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(
            MessageRow::read(&mut FieldReader::new(&Received { head: head.clone(), payload: damaged.into() })).is_err(),
            "{bit}"
        );
    }
}

#[test]
fn damaged_heads_cause_no_panic_and_short_ones_are_refused() {
    let is_row: fn(&Received) -> bool = |received| MessageRow::read(&mut FieldReader::new(received)).is_ok();
    let is_piece: fn(&Received) -> bool = |received| PieceResponse::decode(received).is_ok();
    for (whole, is_read) in [(arrived(&encode(&append(frames()))), is_row), (arrived(&piece()), is_piece)] {
        assert!(is_read(&whole));
        let Received { head, payload } = whole;
        for at in 0..head.len() {
            let short = Received { head: head.slice(..at), payload: payload.clone() };
            assert!(!is_read(&short), "{at} of {} bytes", head.len());
            for byte in [0, 1, 0x7f, 0xff] {
                let damaged = [&head[..at], &[byte], &head[at + 1..]].concat();
                let damaged = Received { head: damaged.into(), payload: payload.clone() };
                let _ = MessageRow::read(&mut FieldReader::new(&damaged));
                let _ = (PieceRequest::decode(&damaged), PieceResponse::decode(&damaged));
            }
        }
    }
}

#[test]
fn entries_with_a_gap_or_a_falling_term_are_refused() {
    assert!(describe(EntryId { index: Index(3), ..LAST }, &frames(), Index(0)).is_err());
    assert!(describe(EntryId { term: Term(4), ..LAST }, &frames(), Index(0)).is_err());
}

/// These bytes are stored on disks.
#[test]
fn the_entries_of_a_mirror_have_the_documented_format() {
    use crate::format::control::{MirrorEntry, MirrorSeal};
    let number = |value: u64| value.to_le_bytes();
    let head = [&[5][..], &number(7), &number(2)].concat();
    let sealed =
        (Some(MirrorSeal { copied_end: Offset(3), end: Offset(4) }), [&[1][..], &number(3), &number(4)].concat());
    for (seal, rest) in [(None, vec![0]), sealed] {
        let entry = ControlEntry::Mirror(MirrorEntry { epoch: 7, missed: 2, seal, standing: None });
        assert_eq!(entry.encode(), [&head[..], &rest].concat());
        assert_eq!(ControlEntry::decode(&entry.encode()).ok(), Some(entry));
    }
}

/// These bytes are stored on disks. Release `03f02289` reads only those before the standing.
#[test]
fn the_standing_of_a_copy_follows_the_other_fields() {
    use crate::format::control::{CopyExactness, CopyStanding, MirrorEntry};
    let plain = MirrorEntry { epoch: 7, missed: 2, seal: None, standing: None };
    for (exactness, kind, offset, copied_end) in [
        (CopyExactness::Exact, 0, 0, None),
        (CopyExactness::Unchecked, 1, 0, Some(Offset(0))),
        (CopyExactness::MissedMarker(Offset(3)), 2, 3, None),
        (CopyExactness::OtherValue(Offset(4)), 3, 4, None),
        (CopyExactness::OtherRecords(Offset(5)), 4, 5, Some(Offset(8))),
    ] {
        let standing = Some(CopyStanding { exactness, source_end: Offset(9), copied_end });
        let entry = ControlEntry::Mirror(MirrorEntry { standing, ..plain });
        let numbers = [offset, 9, copied_end.map_or(-1, |end| end.0)].map(i64::to_le_bytes);
        assert_eq!(
            entry.encode(),
            [&ControlEntry::Mirror(plain).encode()[..], &[kind], numbers.as_flattened()].concat()
        );
        assert_eq!(ControlEntry::decode(&entry.encode()).ok(), Some(entry));
    }
}
