//! The payload of control entries.

use ailurus_model::{NodeId, Offset, Voter};
use bytes::Bytes;

use super::fields::{FieldReader, FieldWriter, Malformed};
use crate::membership::ReplicaSet;

const TERM_START: u8 = 1;
const MEMBERS: u8 = 2;
const LOG_START: u8 = 3;
/// Only clusters from the second format level on have entries of this kind.
const TIER: u8 = 4;
/// Like [`TIER`], from the second format level on.
const MIRROR: u8 = 5;

/// The records of a log that are in an object store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TierEntry {
    /// The first offset that is retained there.
    pub start: Offset,
    /// The offset after the last record there, or `start` if there is none.
    pub end: Offset,
    /// The list of the objects. The replica does not read it.
    pub list: Bytes,
}

/// The beginning or the end of the part of a log that is copied from another cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MirrorEntry {
    /// Rises each time that the topic becomes a copy.
    pub epoch: u64,
    /// The number of offsets that the source has deleted before they were copied.
    pub missed: u64,
    /// Set if the copy has ended.
    pub seal: Option<MirrorSeal>,
    /// `None` in the entries of release `03f02289`, which ignores these last fields when it reads.
    pub standing: Option<CopyStanding>,
}

/// What the leaders of a copy have learned about its relation to the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyStanding {
    /// Whether consumers get the same from both sides.
    pub exactness: CopyExactness,
    /// An end that the source has had. The seal gives no offset before it to clients.
    pub source_end: Offset,
    /// The offset after the last copied batch, once the seal is being prepared.
    pub copied_end: Option<Offset>,
}

/// Whether consumers get the same from a copy as from its source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CopyExactness {
    /// Nothing suggests a difference.
    Exact,
    /// The copy may have missed a tombstone. A comparison of both sides decides.
    Unchecked,
    /// The source has removed the marker of the transaction that begins at this offset.
    MissedMarker(Offset),
    /// The key of the record at this offset has another latest value on each side.
    OtherValue(Offset),
    /// The sides have other records at this offset.
    OtherRecords(Offset),
}

/// The offsets at which a copy has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MirrorSeal {
    /// The offset after the last copied batch.
    pub copied_end: Offset,
    /// The offset after the markers that have aborted the open transactions.
    pub end: Offset,
}

/// The content of a control entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ControlEntry {
    /// The first entry of a term, with the broker of its leader.
    TermStart(NodeId),
    /// Sets the members, as soon as the entry is appended (S13).
    Members(ReplicaSet),
    /// Deletes the records before this offset, once the entry is committed.
    LogStart(Offset),
    /// Replaces the tier or ends it, once the entry is committed.
    Tier(Option<TierEntry>),
    /// Begins or ends a copy, as soon as the entry is appended.
    Mirror(MirrorEntry),
}

impl ControlEntry {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = FieldWriter::default();
        match self {
            ControlEntry::TermStart(leader) => out.u8(TERM_START).i32(leader.0),
            ControlEntry::Members(members) => {
                put_members(put_members(out.u8(MEMBERS), &members.voters), &members.learners)
            }
            ControlEntry::LogStart(offset) => out.u8(LOG_START).i64(offset.0),
            ControlEntry::Tier(None) => out.u8(TIER).flag(false),
            ControlEntry::Tier(Some(tier)) => {
                out.u8(TIER).flag(true).i64(tier.start.0).i64(tier.end.0).blob(&tier.list)
            }
            ControlEntry::Mirror(entry) => put_mirror(out.u8(MIRROR), entry),
        };
        out.finish().head
    }

    pub(crate) fn decode(payload: &[u8]) -> Result<ControlEntry, Malformed> {
        let mut reader = FieldReader::of_head(payload);
        let member =
            |reader: &mut FieldReader<'_>| Ok(Voter { node: NodeId(reader.i32()?), replica: reader.replica()? });
        Ok(match reader.u8()? {
            TERM_START => ControlEntry::TermStart(NodeId(reader.i32()?)),
            MEMBERS => {
                ControlEntry::Members(ReplicaSet { voters: reader.list(member)?, learners: reader.list(member)? })
            }
            LOG_START => ControlEntry::LogStart(reader.offset()?),
            TIER if reader.flag()? => ControlEntry::Tier(Some(TierEntry {
                start: reader.offset()?,
                end: reader.offset()?,
                list: reader.blob()?,
            })),
            TIER => ControlEntry::Tier(None),
            MIRROR => ControlEntry::Mirror(MirrorEntry {
                epoch: reader.u64()?,
                missed: reader.u64()?,
                seal: match reader.flag()? {
                    true => Some(MirrorSeal { copied_end: reader.offset()?, end: reader.offset()? }),
                    false => None,
                },
                standing: if reader.is_empty() { None } else { Some(read_standing(&mut reader)?) },
            }),
            _ => return Err(Malformed("a control entry is of an unknown kind")),
        })
    }
}

fn put_members<'a>(out: &'a mut FieldWriter, members: &[Voter]) -> &'a mut FieldWriter {
    members.iter().fold(out.count(members.len()), |out, member| out.i32(member.node.0).u64(member.replica.0))
}

fn put_mirror<'a>(out: &'a mut FieldWriter, entry: &MirrorEntry) -> &'a mut FieldWriter {
    out.u64(entry.epoch).u64(entry.missed).flag(entry.seal.is_some());
    if let Some(seal) = entry.seal {
        out.i64(seal.copied_end.0).i64(seal.end.0);
    }
    let Some(standing) = entry.standing else { return out };
    let (kind, offset) = match standing.exactness {
        CopyExactness::Exact => (0, Offset::ZERO),
        CopyExactness::Unchecked => (1, Offset::ZERO),
        CopyExactness::MissedMarker(offset) => (2, offset),
        CopyExactness::OtherValue(offset) => (3, offset),
        CopyExactness::OtherRecords(offset) => (4, offset),
    };
    out.u8(kind).i64(offset.0).i64(standing.source_end.0).i64(standing.copied_end.map_or(-1, |end| end.0))
}

fn read_standing(reader: &mut FieldReader<'_>) -> Result<CopyStanding, Malformed> {
    let exactness = match (reader.u8()?, reader.offset()?) {
        (0, _) => CopyExactness::Exact,
        (1, _) => CopyExactness::Unchecked,
        (2, offset) => CopyExactness::MissedMarker(offset),
        (3, offset) => CopyExactness::OtherValue(offset),
        (4, offset) => CopyExactness::OtherRecords(offset),
        _ => return Err(Malformed("the exactness of a copy is of an unknown kind")),
    };
    let (source_end, copied_end) = (reader.offset()?, reader.offset()?);
    Ok(CopyStanding { exactness, source_end, copied_end: Some(copied_end).filter(|end| *end >= Offset::ZERO) })
}
