//! Memos: the messages between the replicas of a log. One message between two shards carries the
//! memos of all their logs.

use ailurus_model::{Index, Offset, ReplicaId, ShardId, Term};
use ailurus_raft::{AppendEntries, AppendResponse, EntryId, LogMatch, MessageBody, TermSpan};
use ailurus_storage::segment::{self, SegmentFrame};

use super::control::ControlEntry;
use super::fields::{FieldReader, FieldWriter, Malformed, entry_before, require};
use crate::transport::pulses::{BundledPulse, Pulse};

const HEARTBEAT: u8 = 1;
const ALIVE: u8 = 2;
const APPEND: u8 = 3;
const AGREES: u8 = 4;
const DIFFERS: u8 = 5;
const ASK_PRE_VOTE: u8 = 6;
const PRE_VOTE: u8 = 7;
const ASK_VOTE: u8 = 8;
const VOTE: u8 = 9;
const OUTDATED: u8 = 10;
const TAKE_OVER: u8 = 11;
const BUSY: u8 = 12;
const BEHIND: u8 = 13;
const QUIESCE: u8 = 14;
const RESUME: u8 = 15;
const PULSE: u8 = 16;
const DELETED: u8 = 17;
const URGENT: u8 = 18;

/// A message of one replica to another one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Memo {
    pub(crate) to: ReplicaId,
    pub(crate) from: ReplicaId,
    pub(crate) term: Term,
    pub(crate) body: MemoBody,
}

/// The content of a memo.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum MemoBody {
    /// A message of the consensus core, with the entries that it names.
    Core(MessageBody, Vec<SegmentFrame>),
    /// The follower has no space for batches now.
    Busy,
    /// The follower needs entries that have left the leader's tail, and must copy them.
    Behind,
    /// The leader has become quiescent, and asks the follower to do the same.
    Quiesce,
    /// The sender is not quiescent.
    Resume,
    /// A memo for the receiving shard. The replicas and the term of the memo have no meaning.
    Pulse(Pulse),
    /// Answers [`MemoBody::Busy`]: the leader has deleted the records before this offset.
    Deleted(Offset),
    /// Answers [`MemoBody::Busy`]: the entry at this index lets the replicas delete offloaded
    /// records, so the follower is to accept the entries up to it.
    Urgent(Index),
}

impl Memo {
    pub(crate) fn of_pulse(pulse: Pulse) -> Memo {
        Memo { to: ReplicaId(0), from: ReplicaId(0), term: Term(0), body: MemoBody::Pulse(pulse) }
    }

    pub(crate) fn write(&self, out: &mut FieldWriter) {
        out.u64(self.to.0).u64(self.from.0).i32(self.term.0);
        match &self.body {
            MemoBody::Core(body, frames) => write_core(out, body, frames),
            MemoBody::Busy => out.u8(BUSY),
            MemoBody::Behind => out.u8(BEHIND),
            MemoBody::Quiesce => out.u8(QUIESCE),
            MemoBody::Resume => out.u8(RESUME),
            MemoBody::Deleted(start) => out.u8(DELETED).i64(start.0),
            MemoBody::Urgent(index) => out.u8(URGENT).i64(index.0),
            MemoBody::Pulse(pulse) => write_pulse(out.u8(PULSE), *pulse),
        };
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>) -> Result<Memo, Malformed> {
        let (to, from, term) = (reader.replica()?, reader.replica()?, reader.term()?);
        let body = match reader.u8()? {
            BUSY => MemoBody::Busy,
            BEHIND => MemoBody::Behind,
            QUIESCE => MemoBody::Quiesce,
            RESUME => MemoBody::Resume,
            DELETED => MemoBody::Deleted(reader.offset()?),
            URGENT => MemoBody::Urgent(reader.index()?),
            PULSE => MemoBody::Pulse(read_pulse(reader)?),
            APPEND => read_append(reader, term)?,
            kind => MemoBody::Core(read_core(reader, kind)?, Vec::new()),
        };
        Ok(Memo { to, from, term, body })
    }
}

impl BundledPulse {
    pub(crate) fn write(self, out: &mut FieldWriter) {
        write_pulse(out.u32(self.from.0.into()), self.pulse);
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>) -> Result<BundledPulse, Malformed> {
        Ok(BundledPulse { from: read_shard(reader)?, pulse: read_pulse(reader)? })
    }
}

fn write_pulse(out: &mut FieldWriter, pulse: Pulse) -> &mut FieldWriter {
    out.u32(pulse.shard.0.into()).u64(pulse.checksum).u64(pulse.sent_at).u64(pulse.confirmed)
}

fn write_core<'a>(out: &'a mut FieldWriter, body: &MessageBody, frames: &[SegmentFrame]) -> &'a mut FieldWriter {
    match body {
        MessageBody::Heartbeat => out.u8(HEARTBEAT),
        MessageBody::HeartbeatResponse { complete } => out.u8(ALIVE).flag(*complete),
        MessageBody::AppendEntries(AppendEntries { previous, committed, attempt, round, .. }) => {
            out.u8(APPEND).entry_id(*previous).i64(committed.0).frames(frames).u32(*attempt).u64(*round)
        }
        MessageBody::AppendResponse(AppendResponse { position, attempt, round }) => {
            let out = match position {
                LogMatch::Agrees { appended, flushed } => out.u8(AGREES).i64(appended.0).i64(flushed.0),
                LogMatch::Differs { candidate } => out.u8(DIFFERS).entry_id(*candidate),
            };
            out.u32(*attempt).u64(*round)
        }
        MessageBody::RequestPreVote { last } => out.u8(ASK_PRE_VOTE).entry_id(*last),
        MessageBody::PreVoteResponse { granted } => out.u8(PRE_VOTE).flag(*granted),
        MessageBody::RequestVote { last, transfer } => out.u8(ASK_VOTE).entry_id(*last).flag(*transfer),
        MessageBody::VoteResponse { granted } => out.u8(VOTE).flag(*granted),
        MessageBody::Outdated => out.u8(OUTDATED),
        MessageBody::TimeoutNow => out.u8(TAKE_OVER),
    }
}

fn read_core(reader: &mut FieldReader<'_>, kind: u8) -> Result<MessageBody, Malformed> {
    let answer = |position, reader: &mut FieldReader<'_>| {
        Ok(MessageBody::AppendResponse(AppendResponse { position, attempt: reader.u32()?, round: reader.u64()? }))
    };
    Ok(match kind {
        HEARTBEAT => MessageBody::Heartbeat,
        ALIVE => MessageBody::HeartbeatResponse { complete: reader.flag()? },
        AGREES => answer(LogMatch::Agrees { appended: reader.index()?, flushed: reader.index()? }, reader)?,
        DIFFERS => answer(LogMatch::Differs { candidate: reader.entry_id()? }, reader)?,
        ASK_PRE_VOTE => MessageBody::RequestPreVote { last: reader.entry_id()? },
        PRE_VOTE => MessageBody::PreVoteResponse { granted: reader.flag()? },
        ASK_VOTE => MessageBody::RequestVote { last: reader.entry_id()?, transfer: reader.flag()? },
        VOTE => MessageBody::VoteResponse { granted: reader.flag()? },
        OUTDATED => MessageBody::Outdated,
        TAKE_OVER => MessageBody::TimeoutNow,
        _ => return Err(Malformed("a memo is of an unknown kind")),
    })
}

fn read_shard(reader: &mut FieldReader<'_>) -> Result<ShardId, Malformed> {
    Ok(ShardId(reader.u32()?.try_into().map_err(|_| Malformed("a shard is out of range"))?))
}

fn read_pulse(reader: &mut FieldReader<'_>) -> Result<Pulse, Malformed> {
    let shard = read_shard(reader)?;
    Ok(Pulse { shard, checksum: reader.u64()?, sent_at: reader.u64()?, confirmed: reader.u64()? })
}

fn read_append(reader: &mut FieldReader<'_>, term: Term) -> Result<MemoBody, Malformed> {
    let (previous, committed, frames) = (reader.entry_id()?, reader.index()?, reader.frames()?);
    require(frames.last().map_or(previous.term, |last| last.term) <= term, "an entry is newer than its leader")?;
    let append =
        AppendEntries { attempt: reader.u32()?, round: reader.u64()?, ..describe(previous, &frames, committed)? };
    Ok(MemoBody::Core(MessageBody::AppendEntries(append), frames))
}

/// Returns the message that describes `frames` to the consensus core. It belongs to no attempt and
/// no round of the leader.
///
/// # Errors
/// The entries do not follow `previous` and each other without a gap.
pub(crate) fn describe(
    previous: EntryId,
    frames: &[SegmentFrame],
    committed: Index,
) -> Result<AppendEntries, Malformed> {
    let (mut entries, mut members, mut last) = (Vec::<TermSpan>::new(), Vec::new(), previous);
    for frame in frames {
        require(frame.index == last.index.next() && frame.term >= last.term, "entries do not follow each other")?;
        last = entry_before(frame.header().end());
        entries.pop_if(|span| span.term == last.term);
        entries.push(TermSpan { term: last.term, last: last.index });
        if let segment::FrameBody::Control { payload, .. } = &frame.body
            && let ControlEntry::Members(membership) = ControlEntry::decode(payload)?
        {
            members.push((frame.index, membership.ids()));
        }
    }
    Ok(AppendEntries { previous, entries, members, committed, attempt: u32::MAX, round: 0 })
}
