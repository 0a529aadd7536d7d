//! Tests that all formats are read as they were written, and that damaged bytes do no harm.

use ailurus_model::{Index, NodeId, Offset, ReplicaId, ShardId, Term, Voter};
use ailurus_raft::{AppendResponse, EntryId, LogMatch, MessageBody};
use ailurus_record::BatchBuilder;
use ailurus_rpc::{Content, Received};
use ailurus_storage::segment::{self, SegmentFrame};
use ailurus_storage::{CopiedState, SegmentPiece};

use super::control::{ControlEntry, ProgressEntry, ProgressKind};
use super::fields::{FieldReader, FieldWriter};
use super::memos::{Memo, MemoBody, describe};
use super::pieces::{PieceRequest, PieceResponse};
use crate::membership::ReplicaSet;
use crate::transport::pulses::{BundledPulse, Pulse};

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

fn memo(body: MemoBody) -> Memo {
    Memo { to: ReplicaId(1), from: ReplicaId(2), term: Term(3), body }
}

fn append(frames: Vec<SegmentFrame>) -> Memo {
    memo(MemoBody::Core(MessageBody::AppendEntries(describe(LAST, &frames, Index(4)).unwrap()), frames))
}

fn encode(memo: &Memo) -> Content {
    let mut out = FieldWriter::default();
    memo.write(&mut out);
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
fn memos_and_pieces_are_read_as_they_were_written() {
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
    let memos = bodies.into_iter().map(|body| memo(MemoBody::Core(body, Vec::new())));
    let pulse = MemoBody::Pulse(Pulse { shard: ShardId(1), checksum: 2, sent_at: 3, confirmed: 4 });
    let others = [
        MemoBody::Busy,
        MemoBody::Behind,
        MemoBody::Quiesce,
        MemoBody::Resume,
        MemoBody::Deleted(Offset(5)),
        MemoBody::Urgent(Index(6)),
        pulse,
    ]
    .map(memo);
    for memo in memos.chain(others).chain([append(frames())]) {
        assert_eq!(Memo::read(&mut FieldReader::new(&arrived(&encode(&memo)))), Ok(memo));
    }
    assert_eq!(PieceResponse::decode(&arrived(&piece())).unwrap().encode(), piece());
}

#[test]
fn a_heartbeat_has_the_documented_bytes() {
    let bytes = encode(&memo(MemoBody::Core(MessageBody::Heartbeat, Vec::new()))).head;
    assert_eq!(bytes[..], [1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 1]);
}

#[test]
fn batches_are_neither_copied_when_sent_nor_when_received() {
    let address = |memo: &Memo| match &memo.body {
        MemoBody::Core(_, frames) if let segment::FrameBody::Batch(batch) = &frames[1].body => batch.as_ptr(),
        other => panic!("{other:?}"),
    };
    let sent = append(frames());
    assert_eq!(encode(&sent).payload[0].as_ptr(), address(&sent));
    let received = arrived(&encode(&sent));
    assert_eq!(address(&Memo::read(&mut FieldReader::new(&received)).unwrap()), received.payload.as_ptr());
}

#[test]
fn each_flipped_bit_of_a_batch_is_detected() {
    let Received { head, payload } = arrived(&encode(&append(frames())));
    for bit in 0..8 * payload.len() {
        let mut damaged = payload.to_vec();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(
            Memo::read(&mut FieldReader::new(&Received { head: head.clone(), payload: damaged.into() })).is_err(),
            "{bit}"
        );
    }
}

#[test]
fn damaged_heads_cause_no_panic_and_short_ones_are_refused() {
    let is_memo: fn(&Received) -> bool = |received| Memo::read(&mut FieldReader::new(received)).is_ok();
    let is_piece: fn(&Received) -> bool = |received| PieceResponse::decode(received).is_ok();
    for (whole, is_read) in [(arrived(&encode(&append(frames()))), is_memo), (arrived(&piece()), is_piece)] {
        assert!(is_read(&whole));
        let Received { head, payload } = whole;
        for at in 0..head.len() {
            let short = Received { head: head.slice(..at), payload: payload.clone() };
            assert!(!is_read(&short), "{at} of {} bytes", head.len());
            for byte in [0, 1, 0x7f, 0xff] {
                let damaged = [&head[..at], &[byte], &head[at + 1..]].concat();
                let damaged = Received { head: damaged.into(), payload: payload.clone() };
                let _ = Memo::read(&mut FieldReader::new(&damaged));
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

/// These bytes are stored in logs and checkpoints, and are sent to other brokers. Release
/// `03f02289` has the first four forms, and ignores the end of the others.
#[test]
fn progress_entries_have_the_documented_bytes() {
    use ProgressKind::{Import, Offload};
    let head: &[u8] = b"\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0";
    let rest: &[u8] = b"\x02\x05\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\xff\xff\xff\xff\xff\xff\xff\xff";
    let open: &[u8] = b"\x05\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\0";
    let ended: &[u8] = b"\x05\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01\x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0";
    let listed: &[u8] = b"\x04\x01\x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x04\0\0\0list";
    for (kind, has_offsets, payload, bytes) in [
        (Offload, false, Vec::new(), vec![4, 0]),
        (Offload, true, b"list".to_vec(), listed.to_vec()),
        (Import, false, head.to_vec(), open.to_vec()),
        (Import, true, head.to_vec(), ended.to_vec()),
        (Import, false, [head, rest].concat(), [open, rest].concat()),
        (Import, true, [head, rest].concat(), [ended, rest].concat()),
    ] {
        let offsets = has_offsets.then_some(Offset(3)..Offset(4));
        let entry = ControlEntry::Progress(ProgressEntry { kind, offsets, payload: payload.into() });
        assert_eq!(entry.encode(), bytes);
        assert_eq!(ControlEntry::decode(&bytes), Ok(entry));
        assert!(ControlEntry::decode(&bytes[..bytes.len() - 1]).is_err());
    }
    assert!(ControlEntry::decode(&[open, &[5], &rest[1..]].concat()).is_err(), "the tag is unknown");
}

#[test]
fn a_bundled_pulse_has_its_documented_bytes() {
    let pulse = Pulse { shard: ShardId(2), checksum: 3, sent_at: 4, confirmed: 5 };
    let (bundled, mut out) = (BundledPulse { from: ShardId(1), pulse }, FieldWriter::default());
    bundled.write(&mut out);
    let bytes = out.finish().head;
    assert_eq!(
        bytes[..],
        [[1, 0, 0, 0, 2, 0, 0, 0], 3u64.to_le_bytes(), 4u64.to_le_bytes(), 5u64.to_le_bytes()].concat()[..]
    );
    assert_eq!(BundledPulse::read(&mut FieldReader::of_head(&bytes)), Ok(bundled));
    assert!(BundledPulse::read(&mut FieldReader::of_head(&bytes[..31])).is_err());
}
